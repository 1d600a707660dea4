//! The rule of a channel that accepts edits: the shop is right if its listing was quiet and the number is plausible.
//!
//! Otherwise a person answers, and the shop keeps a surplus meanwhile.

use super::EditMode;
use crate::Millis;
use crate::engine::{Engine, Work};
use crate::limits::{
    COUNTED_KEEP_MS, DRIFT_MIN, FALLS_TOGETHER_MIN, MINUTE_MS, UNREPORTED_TOGETHER_MIN,
};
use crate::listing::{Difference, Listing, ListingId, Overlap};
use crate::sync::drift::{AskReason, Edit};

impl Engine {
    /// The reason why a person must answer. Only a channel that accepts edits needs one.
    pub(super) fn reason_to_ask(
        &self,
        id: &ListingId,
        listing: &Listing,
        edit: Edit,
        is_many: bool,
    ) -> Option<AskReason> {
        let data = &self.data;
        if data.edit_mode(id.channel()) != EditMode::Accept {
            return None;
        }
        let is_shipped = edit.units > 0 && self.resells_shipped(id.channel());
        // An earlier edit that waits for a person stays a part of this one.
        self.doubt_of(id, listing, edit)
            .or(is_many.then_some(AskReason::Many))
            .or(self.is_repeated(listing, edit).then_some(AskReason::Repeated))
            .or(edit.reason)
            .or(data.protection(id.channel()).logs_writes().then_some(AskReason::Unlogged))
            .or((edit.overlap != Overlap::Quiet || is_shipped).then_some(AskReason::Busy))
    }

    /// The reason to ask about a number, whoever wrote it.
    pub(super) fn doubt_of(
        &self,
        id: &ListingId,
        listing: &Listing,
        edit: Edit,
    ) -> Option<AskReason> {
        let data = &self.data;
        let is_whole = data.sources_at(id, listing).len() == 1
            && data.safety_stock_change(id, listing, 0, edit.units).is_some();
        if edit.is_implausible() {
            Some(AskReason::Implausible)
        } else if edit.kept < 0 {
            Some(AskReason::Program)
        } else if data.is_beside_master(id, edit.units) {
            Some(AskReason::Managed)
        } else {
            (!is_whole).then_some(AskReason::Partial)
        }
    }

    /// Returns true if the last count was the same increase. A loop with another program would create stock.
    fn is_repeated(&self, listing: &Listing, edit: Edit) -> bool {
        listing.discrepancy.counted.is_some_and(|last| {
            self.data.now < last.found_at + COUNTED_KEEP_MS
                && edit.units > 0
                && last.shown == edit.shown
        })
    }

    fn resells_shipped(&self, channel: &str) -> bool {
        let channel = self.data.channels.get(channel);
        channel.is_some_and(|channel| channel.definition.capabilities().resells_shipped)
    }

    /// Returns true if a shop keeps a surplus until it is answered. One that may be sold units is set back.
    pub(super) fn keeps_surplus(&self, id: &ListingId, listing: &Listing, edit: Edit) -> bool {
        let may_be_sold = edit.overlap != Overlap::Quiet && edit.units < DRIFT_MIN
            || listing.range.has_lost_push()
            || self.resells_shipped(id.channel());
        self.data.edit_mode(id.channel()) == EditMode::Accept
            && edit.units > 0
            && matches!(self.doubt_of(id, listing, edit), None | Some(AskReason::Partial))
            && !self.data.takes_split_stock(&id.sku)
            && !self.is_repeated(listing, edit)
            && listing.discrepancy.overwrite().is_none_or(|last| last.times == 1)
            && !may_be_sold
    }

    /// Returns true for a shop that reports each edit in its admin, but not a restore of its database.
    fn reports_edits(&self, channel: &str) -> bool {
        let channel = self.data.channels.get(channel);
        channel.is_some_and(|channel| channel.definition.capabilities().lists_at_once)
    }

    /// Requests a reading of all listings of a shop after an unreported surplus. Only that shows whether many listings
    /// have changed, as after a restore of the shop's database.
    pub(super) fn seek_restore(&mut self, work: &mut Work, channel: &str) {
        if self.reports_edits(channel) {
            self.reconcile(work, channel, MINUTE_MS);
        }
    }

    /// Returns true if many listings of a channel were emptied, or changed without a report. A poll has found most orders
    /// of the differences up to `polled`.
    pub(crate) fn have_many_changed(
        &self,
        channel: &str,
        waiting: &[ListingId],
        polled: Millis,
    ) -> bool {
        if self.data.edit_mode(channel) != EditMode::Accept {
            return false;
        }
        let count = |is_meant: fn(&Difference) -> bool| {
            let listings = waiting.iter().filter_map(|id| self.data.listing_at(id));
            let changed = listings.filter(|listing| {
                let mut edits = listing.discrepancy.unexplained().edits();
                !listing.discrepancy.is_uncounted()
                    && edits.any(|found| found.since <= polled && is_meant(found))
            });
            changed.count()
        };
        let unreported_min =
            if self.reports_edits(channel) { UNREPORTED_TOGETHER_MIN } else { FALLS_TOGETHER_MIN };
        // The first of them may have become questions at an earlier poll.
        let is_begun = self.data.drifts.of_shop(channel).any(|(_, drift)| {
            drift.edit.reason == Some(AskReason::Many) && self.data.now < drift.since + MINUTE_MS
        });
        is_begun
            || count(|found| !found.note.is_reported) >= unreported_min
            || count(|found| found.note.shown == Some(0)) >= FALLS_TOGETHER_MIN
    }
}
