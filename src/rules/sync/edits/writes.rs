//! Stock writes that a shop reports with their old quantity, new quantity and author.
//!
//! An accepted write behaves like one of the shop's orders. The ledger follows at once. Its units
//! first explain the listing's differences, and the rest stays open until a reading. Any other
//! write only requests a reading, and names the author of the resulting drift.

use super::EditMode;
use crate::Millis;
use crate::command::{ListingSpec, StockWrite, WriteOrigin};
use crate::limits::{
    DAY_MS, ECHO_WITHIN_MS, QUANTITY_MAX, SAME_DELIVERY_WITHIN_MS, SECOND_MS, SETTING_KEEP_MS,
};
use crate::listing::{AcceptedEdit, Edit, EditUncertainty, Listing, ListingId, Trace};
use crate::machine::{Engine, Work};
use crate::sync::drift::Drift;

/// The plugin deletes writes of this age from its log.
const LOG_KEEP_MS: Millis = 3 * DAY_MS;

/// The assumed error of a write's time.
const CLOCK_ERROR_MS: Millis = 5 * SECOND_MS;

/// The edit from `old` to `new`. A negative quantity reads as 0, so its units count as masked.
fn edit_between(old: i64, new: i64, found_at: Millis) -> Edit {
    let [old, new] = [old, new].map(|quantity| quantity.clamp(-QUANTITY_MAX, QUANTITY_MAX));
    let units = new.max(0) - old.max(0);
    let mut edit = Edit { units, found_at, is_exact: true, ..Edit::default() };
    (edit.marks.typed, edit.marks.masked) = (Some(new.max(0)), new - old - units);
    edit
}

/// Returns true if a write that was left to a reading is not evaluated yet. The next one may correct it.
fn has_waiting_write(listing: &Listing, now: Millis) -> bool {
    listing.discrepancy.traces().recent(now).any(|(trace, at)| {
        let mut edits = listing.discrepancy.unexplained().edits();
        matches!(trace, Trace::Written { .. })
            && (listing.known_at() <= at || edits.any(|found| found.since <= at + SETTING_KEEP_MS))
    })
}

/// Returns true if the ledger may have a write of the time `at` from a reading.
fn may_be_recorded(listing: &Listing, at: Millis, polled_through: Millis, now: Millis) -> bool {
    if at + SAME_DELIVERY_WITHIN_MS <= now && at < polled_through {
        // Polls went on without the log, and the trace of that reading may have expired.
        return true;
    }
    listing.discrepancy.traces().recent(now).any(
        |(trace, _)| matches!(trace, Trace::Accepted(edit) if !edit.is_exact && at <= edit.found_at),
    )
}

/// Returns true if the only open restock is a reported write that no reading or push has met yet.
fn awaits_reported_raise(listing: &Listing, now: Millis) -> bool {
    let restocked = listing.range.open().restocked;
    listing.range.unanswered().is_none()
        && listing.discrepancy.traces().recent(now).any(|(trace, _)| {
            let Trace::Accepted(edit) = trace else { return false };
            edit.is_exact
                && edit.units == restocked
                && listing.known_at() + CLOCK_ERROR_MS < edit.found_at
        })
}

impl Engine {
    /// Applies a reported write, once.
    pub(crate) fn record_write(&mut self, work: &mut Work, channel: &str, write: &StockWrite) {
        let (now, origin) = (work.stamp.now, write.origin);
        let edit = edit_between(write.old, write.new, write.at.min(now));
        let key = alloc::format!("write:{}", write.id);
        if matches!(origin, WriteOrigin::Order | WriteOrigin::Stockraft)
            || edit.size() == 0
            || self.is_move_recorded(channel, &key).is_some()
        {
            return;
        }
        self.record_reported_move(work, channel, &key, true);
        let item = ListingSpec { id: write.listing.clone(), ..ListingSpec::default() };
        let listings = self.data.linked_listings(channel, &item);
        let corrects_barcode = edit_between(write.new, write.old, now).is_implausible();
        for (name, listing) in &listings {
            let id = ListingId::parse(channel, name);
            let is_accepted = listings.len() == 1
                && !corrects_barcode
                && self.follows_writes(&id, listing, edit.found_at)
                && self.is_believed(&id, listing, edit, origin);
            if is_accepted {
                self.accept_write(work, &id, edit);
            } else {
                self.trace(&id, Trace::Reported);
                self.change_listing(&id, |listing| {
                    listing.discrepancy.traces_mut().add_written(origin, edit.size(), now);
                    listing.range.require_reading();
                });
            }
            work.touch(&id.sku, None);
        }
    }

    /// Returns true if a shop's plugin logs its writes.
    pub(super) fn logs_writes(&self, channel: &str) -> bool {
        self.data.protection(channel).logs_writes()
    }

    /// Explains the restocked units that readings lacked. `unseen` sold units were not found gone.
    pub(super) fn review_missed_restock(&mut self, id: &ListingId, before: &Listing, unseen: i64) {
        let now = self.data.now;
        if awaits_reported_raise(before, now) {
            // The raise would otherwise hide an unlogged decrease.
            self.change_listing(id, |listing| {
                listing.discrepancy.unexplained_mut().confirm_restock(now);
            });
        }
        if unseen > 0 {
            // No push through the plugin overwrites a sale, so an earlier reading included these.
            self.change_listing(id, |listing| {
                listing.discrepancy.unexplained_mut().explain_missed_restock(unseen, now);
            });
        }
    }

    /// Remembers an accepted drift, so that a late report of its writes does not count again.
    pub(crate) fn trace_accepted_drift(&mut self, id: &ListingId, drift: &Drift, change: u64) {
        let listing = self.data.listing_at(id).unwrap_or_default();
        if self.logs_writes(id.channel())
            && self.data.edit_mode(id.channel()) == EditMode::Accept
            && self.data.sources_at(id, &listing).len() == 1
            && self.data.kits.components(&id.sku).is_none()
            && let Some(found_at) = drift.edits.found_at
        {
            let edit = AcceptedEdit { change, units: drift.units, found_at, is_exact: false };
            self.trace(id, Trace::Accepted(edit));
        }
    }

    /// Uses up logged writes for an edit that readings found. Returns false if they do not cover it.
    pub(super) fn match_with_log(&mut self, id: &ListingId, edit: Edit) -> bool {
        let (size, now) = (edit.size(), self.data.now);
        let covered = self
            .change_listing(id, |listing| listing.discrepancy.traces_mut().take_written(size, now));
        covered == Some(size.abs())
    }

    /// Returns true if a listing accepts edits, its log is complete, and no count or edit includes a write of this time.
    fn follows_writes(&self, id: &ListingId, listing: &Listing, at: Millis) -> bool {
        let data = &self.data;
        let Some(channel) = data.channels.get(id.channel()) else { return false };
        let counts = data.counts(&id.sku, channel.location_of(listing));
        // A deleted write may have cancelled this one out, which only a reading shows.
        let has_gap = (1..data.now.saturating_sub(LOG_KEEP_MS)).contains(&channel.polled_through);
        channel.definition.edit_mode() == EditMode::Accept
            && !has_gap
            && !may_be_recorded(listing, at, channel.polled_through, data.now)
            && channel.definition.receives_pushes()
            && channel.leaving.is_none()
            && channel.since <= at
            && !listing.removing
            && listing.range.shown().is_some()
            && !listing.discrepancy.is_uncounted()
            && counts.iter().all(|retained| retained.count.at < at)
    }

    /// Returns true if a write needs neither a wait for orders nor a person's decision.
    fn is_believed(
        &self,
        id: &ListingId,
        listing: &Listing,
        edit: Edit,
        origin: WriteOrigin,
    ) -> bool {
        if has_waiting_write(listing, self.data.now) || self.is_twin(id, listing, edit) {
            return false;
        }
        match (origin, self.uncertainty_of(id, listing, edit)) {
            (
                WriteOrigin::Person,
                None | Some(EditUncertainty::Repeated | EditUncertainty::LatePush),
            ) => !self.data.has_standing_edit(id),
            // Only the other listings show whether an import empties the shop.
            (WriteOrigin::Import, None) => edit.marks.typed != Some(0),
            // An app may deduct for an order, or copy a push.
            _ => false,
        }
    }

    /// Returns true if another listing got the same number, and no push had updated this one before its write.
    fn is_twin(&self, id: &ListingId, listing: &Listing, edit: Edit) -> bool {
        let now = self.data.now;
        let pushed = listing.push.confirmed().map_or(0, |(_, at)| at);
        let updated = pushed.min(edit.found_at).max(now.saturating_sub(ECHO_WITHIN_MS));
        self.siblings(id)
            .iter()
            .filter_map(|(_, sibling)| sibling.discrepancy.traces().time_of(edit.trace()?, now))
            .any(|at| updated <= at)
    }

    fn accept_write(&mut self, work: &mut Work, id: &ListingId, mut edit: Edit) {
        let now = work.stamp.now;
        // With a time above 0, the oldest differences come first. Later orders can explain only the newer ones.
        let rest = self.change_listing(id, |listing| listing.moved(edit.units, 1, None, now));
        self.record_explained(id, edit.units, rest.unwrap_or(0), Some(edit.found_at));
        // A reading may have recorded this write already.
        self.settle_edits(work);
        self.merge_twins(id, edit);
        edit.marks.unshown = self.unshown_units(id, edit);
        if !self.accept_edit(work, id, edit) {
            self.add_edit_to_drift(work, id, edit, false);
        }
    }
}
