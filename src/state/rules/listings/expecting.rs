//! Notes the units that a channel has moved itself, so that its new quantity is expected.
//!
//! If they explain a difference that was found earlier, the question about it changes at the end of the command: see `DeferredEdit`.

use records::channel::Channel;
use records::sync::writers::SecondWriter;

use crate::engine::Engine;
use crate::engine::data::Data;
use crate::engine::work::DeferredEdit;
use crate::limits::{CLOCK_AHEAD_MS, CLOCKS_APART_MS, COUNTED_KEEP_MS, LISTED_WITHIN_MS};
use crate::listing::{Counted, Listing, ListingId, ReadingTerms};
use crate::{Millis, limits};

impl Data {
    /// The last quantity of a listing that became a count: recently by an answer or as a first count, or as the opening count.
    pub(crate) fn last_count(&self, id: &ListingId, listing: &Listing) -> Option<Counted> {
        if let Some(count) = listing.discrepancy.counted {
            return (self.now < count.found_at + COUNTED_KEEP_MS).then_some(count);
        }
        let connection = self.connections.by_channel.get(id.channel())?;
        let count = self.standing_count(&id.sku, self.sources_at(id, listing).first()?)?;
        let opening = Counted { change: count.index, shown: None, found_at: connection.opened };
        (connection.opening_change == Some(count.index)).then_some(opening)
    }
}

impl Engine {
    /// Records units that the channel moved itself, at the time `at` of its clock. The listing may already show the
    /// change, may show it later, or a push may have overwritten it.
    pub(crate) fn record_own_move(&mut self, id: &ListingId, units: i64, at: Option<Millis>) {
        let now = self.data.now;
        // An ERP's quantity also follows the movements of others, whenever they happened.
        let timed = at.filter(|_| !self.data.shows_on_hand(id.channel()));
        let rest = self.change_listing(id, |listing| listing.moved(units, timed, now));
        self.record_explained(id, units, rest.unwrap_or(0), at);
    }

    /// Follows up on `units` that the channel moved at the time `at`. `rest` is the part that explained no difference of the
    /// listing. It may be a part of its question, or of its last count.
    pub(crate) fn record_explained(
        &mut self,
        id: &ListingId,
        units: i64,
        rest: i64,
        at: Option<Millis>,
    ) {
        let Some(channel) = self.data.channels.get(id.channel()) else { return };
        if let Some(at) = at.filter(|_| units > 0 && self.data.drifts.answered.get(id).is_some()) {
            self.deferred_edits.push(DeferredEdit::Answered(id.clone(), units, at));
        }
        let is_shop = !channel.definition.shows_on_hand();
        // This tolerance is half the wait for orders, so a sale after that wait never counts as older than the reading.
        let apart = late_by(channel).map_or(CLOCKS_APART_MS, |wait| wait / 2);
        let drift = self.data.drifts.by_listing.get(id);
        let edit = drift.map(|drift| drift.edit).unwrap_or_default();
        let found_at = drift.map(|drift| edit.found_at.unwrap_or(drift.since));
        let is_included = found_at.is_some_and(|found_at| at <= Some(found_at + apart));
        let asked = if is_included { rest.clamp(edit.units.min(0), edit.units.max(0)) } else { 0 };
        if asked != 0 {
            self.deferred_edits.push(DeferredEdit::Explained(id.clone(), asked));
        }
        let precedes = |found_at: Millis| at.is_some_and(|at| at <= found_at + CLOCK_AHEAD_MS);
        let is_asked = edit.units != 0 && found_at.is_some_and(precedes);
        let count = precedes(channel.counted_at)
            .then(|| self.data.last_count(id, &self.data.listing_at(id)?));
        let is_counted = !is_asked && count.flatten().is_some_and(|count| precedes(count.found_at));
        if !is_shop || units == rest && asked == 0 && !is_asked && !is_counted {
            return;
        }
        // A sale from before a count may have explained the units of a later sale, which no reading will find gone.
        let sold = (asked - if is_counted { units } else { rest }).max(0);
        let restocked = (rest - asked).max(0);
        self.change_listing(id, |listing| {
            // The order may be later than the reading. Then the next one finds its units again.
            listing.range.require_reading();
            listing.close_units(asked + if is_counted { restocked } else { 0 });
            if is_counted || is_asked && edit.units > 0 {
                listing.discrepancy.earlier_sales += sold;
            }
            if is_asked && edit.units < 0 {
                listing.range.confirm_restock(restocked);
            }
        });
        if is_counted && restocked > 0 {
            self.deferred_edits.push(DeferredEdit::Restocked(id.clone(), restocked));
        }
        self.withdraw_writer(id.channel());
    }

    /// Takes back [included](Self::include_sales) units, because they were sold at another channel location at the time `at`.
    pub(crate) fn exclude_sales(&mut self, id: &ListingId, sold: i64, at: Option<Millis>) {
        let asked = sold.min(self.data.settled_edit(id).units);
        let count = self.data.listing_at(id).and_then(|listing| self.data.last_count(id, &listing));
        if asked > 0 {
            self.deferred_edits.push(DeferredEdit::Explained(id.clone(), asked));
        } else if count.zip(at).is_some_and(|(count, at)| at <= count.found_at + CLOCK_AHEAD_MS) {
            self.deferred_edits.push(DeferredEdit::Restocked(id.clone(), sold));
        }
    }

    /// Collects the properties that decide how a reading of this listing is evaluated.
    pub(crate) fn reading_terms(&self, channel: &Channel, listing: &Listing) -> ReadingTerms {
        ReadingTerms {
            timeout_ms: channel.order_timeout_ms(),
            is_first: self.data.is_outdated(listing),
            has_writer: channel
                .second_writer
                .emptied_at
                .is_some_and(|at| self.data.now < at + channel.order_timeout_ms()),
            late_by: late_by(channel),
        }
    }

    /// Withdraws the report of a second writer after a late order, if the channel has no missing units or questions left.
    pub(crate) fn withdraw_writer(&mut self, name: &str) {
        let channel = self.data.channels.get(name);
        if channel.is_some_and(|channel| channel.second_writer.seen_at.is_some())
            && self.counts(name).missing == 0
            && self.data.drifts.of_shop(name).next().is_none()
            && let Some(channel) = self.data.channel_mut(name)
        {
            channel.second_writer = SecondWriter::default();
        }
    }
}

/// The time by which a channel's orders and its readings may be apart. `None` if its listings have no
/// [leeway](crate::listing::ListingLeeway): an ERP reports each movement by itself.
pub(crate) fn late_by(channel: &Channel) -> Option<Millis> {
    (!channel.definition.shows_on_hand()).then(|| lists_within_ms(channel).min(LISTED_WITHIN_MS))
}

/// The longest time that a channel takes to list an order.
pub(crate) fn lists_within_ms(channel: &Channel) -> Millis {
    if channel.definition.capabilities().lists_at_once {
        limits::LISTED_AT_ONCE_MS
    } else {
        channel.lists_within_ms()
    }
}
