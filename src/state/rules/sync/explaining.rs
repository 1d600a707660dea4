//! Explains differences and questions by the movements that caused them: orders, counts, receipts and transfers.
//!
//! An event from before a reading is a part of the number that it found. So a late order changes the question about that
//! number, or the count that it has become, and is not deducted twice.

use alloc::vec::Vec;

use super::drift::Edit;
use super::polls::lists_within_ms;
use crate::channel::Channel;
use crate::ledger::MovementKind;
use crate::limits::{CLOCK_AHEAD_MS, CLOCKS_APART_MS, COUNTED_KEEP_MS, LISTED_WITHIN_MS};
use crate::listing::{Counted, Listing, ListingId, ListingKey, Overlap, Unexplained};
use crate::machine::data::Data;
use crate::machine::{Engine, Work};
use crate::stock::booking::NewMovement;
use crate::{Millis, PackedRef};

/// A change of the questions that waits for the end of its command, because the movement that caused it is still being recorded.
#[derive(Clone, Debug)]
pub(crate) enum DeferredEdit {
    /// The waiting surplus of a listing has changed.
    Surplus(ListingId),
    /// A movement explains these units of a listing's question.
    Explained(ListingId, i64),
    /// The last count of a listing already had these restocked units.
    Restocked(ListingId, i64),
    /// A restock of these units, at this time, may be the number that was last answered.
    Answered(ListingId, i64, Millis),
}

impl Data {
    /// The last quantity of a listing that became a count: recently by an answer or as a first count, or as the opening count.
    pub(super) fn last_count(&self, id: &ListingId, listing: &Listing) -> Option<Counted> {
        if let Some(count) = listing.discrepancy.counted {
            return (self.now < count.found_at + COUNTED_KEEP_MS).then_some(count);
        }
        let connection = self.connections.by_channel.get(id.channel())?;
        let count = self.standing_count(&id.sku, self.sources_at(id, listing).first()?)?;
        let opening = Counted { change: count.index, shown: None, found_at: connection.opened };
        (connection.opening_change == Some(count.index)).then_some(opening)
    }

    /// A time of a channel by the cluster's clock.
    pub(crate) fn own_time(&self, channel: &str, at: Option<Millis>) -> Option<Millis> {
        at.zip(self.channels.get(channel)).map(|(at, channel)| channel.clock.correct(at))
    }

    /// Returns true if a person has counted all stock of a listing since a time. `counted` is a level that is being counted.
    pub(super) fn is_counted_since(
        &self,
        id: &ListingId,
        since: Option<Millis>,
        counted: Option<(&str, &str, Millis)>,
    ) -> bool {
        let listing = self.listing_at(id).unwrap_or_default();
        let time_of = |sku: &str, location: &str| match counted {
            Some((own, at, time)) if (own, at) == (sku, location) => Some(time),
            _ => self
                .standing_count(sku, location)
                .filter(|count| self.feed_of(count.index).is_none())
                .map(|count| count.at),
        };
        let (parts, sources) = (self.stocked_parts(&id.sku), self.sources_at(id, &listing));
        let mut levels = parts.iter().flat_map(|(sku, _)| sources.iter().map(move |at| (sku, at)));
        levels.all(|(sku, at)| time_of(sku, at).is_some_and(|time| since <= Some(time)))
    }
}

impl Engine {
    /// Adds leeway for units that the channel took off sale, and may have put back. `size` is their
    /// exact number, if a new order reports it.
    pub(crate) fn add_unrecorded_sale(
        &mut self,
        work: &mut Work,
        mut movement: NewMovement<'_>,
        size: Option<i64>,
    ) {
        for units in [-movement.quantity, movement.quantity] {
            movement.quantity = units;
            self.add_unrecorded(work, &movement);
        }
        let Some((channel, size)) = movement.channel.zip(size) else { return };
        let [id] = &self.meant(channel, movement.sku, movement.location, movement.listing)[..]
        else {
            return;
        };
        if self.replays_cancelled(channel) {
            let at = self.data.own_time(channel, movement.ordered_at.or(movement.occurred));
            for units in [-size, size] {
                self.record_own_move(id, units, at);
            }
        } else {
            self.change_listing(id, |listing| listing.count_listed(size));
        }
    }

    /// Returns true if an order that arrives cancelled counts as a sale and a restock. Its missing units would
    /// otherwise wait for minutes. It must not explain an unpaid purchase.
    fn replays_cancelled(&self, channel: &str) -> bool {
        self.data.channels.get(channel).is_some_and(|Channel { definition, .. }| {
            let capabilities = definition.capabilities();
            !capabilities.lists_at_once && !capabilities.lists_when_paid
        })
    }

    /// Adds leeway for a movement that the channel may have made and the ledger never records.
    /// `movement` has the most units that the channel put on sale; below zero, took off sale.
    pub(crate) fn add_unrecorded(&mut self, work: &mut Work, movement: &NewMovement<'_>) {
        let (Some(channel), Some(occurred)) = (movement.channel, movement.occurred) else { return };
        let channel_state = self.data.channels.get(channel);
        let channel_state = channel_state
            .filter(|channel| channel.definition.pushes && !channel.is_before(occurred));
        let Some(lag) = channel_state.and_then(late_by) else { return };
        let placed = self.data.own_time(channel, movement.ordered_at).unwrap_or(0);
        for (id, units) in self.moved_by(channel, movement) {
            let edit = self.data.settled_edit(&id);
            let explains = self.change_listing(&id, |listing| {
                listing.may_have_moved(units, placed, lag, work.stamp);
                edit.found_at.is_some_and(|at| listing.excuse(edit.units, at))
            });
            if explains == Some(true) {
                self.put_edit(work, &id, Edit::default());
                self.withdraw_writer(channel);
            }
            work.touch(&id.sku, None);
        }
    }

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
        // That is well within the wait for orders, so a sale after the wait is not older than the reading.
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

    /// Adds sold units to the surplus in question, or else to the last count, because its number was already without them.
    pub(super) fn include_sales(&mut self, work: &mut Work, id: &ListingId, sold: i64) {
        if sold == 0 {
            return;
        }
        let edit = self.data.settled_edit(id);
        if edit.units > 0 {
            let kept = if edit.kept > 0 { edit.kept + sold } else { 0 };
            self.put_edit(work, id, Edit { units: edit.units + sold, kept, ..edit });
        } else {
            self.correct_count(work, id, sold);
        }
    }

    /// Requests a recount if an accepted number may be too low. `earlier` sales are dated before that number, so later readings
    /// should not find them gone. If one does, their time is wrong, or it has found newer sales instead.
    pub(super) fn doubt_count(&mut self, work: &mut Work, id: &ListingId, earlier: i64) {
        let listing = (earlier > 0).then(|| self.data.listing_at(id)).flatten();
        let Some(listing) = listing.filter(|it| it.discrepancy.earlier_sales < earlier) else {
            return;
        };
        let edit = self.data.settled_edit(id);
        if edit.units > 0 {
            self.put_edit(work, id, Edit { overlap: Overlap::Inexact, ..edit });
        } else if let Some(answered) = self.data.drifts.answered.get(id)
            && listing.discrepancy.counted.is_some_and(|count| count.change == answered.change)
            && let Some(location) = self.data.sources_at(id, &listing).first().cloned()
        {
            for (part, _) in self.data.stocked_parts(&id.sku) {
                self.request_count(work, &part, &location);
            }
        }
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

    /// Explains differences by stock that was counted, received or transferred. The person who
    /// recorded the movement may also have typed it into the shops.
    pub(crate) fn explain_moved(&mut self, movement: &NewMovement<'_>) {
        let units = match movement.kind {
            MovementKind::Receipt | MovementKind::Adjustment => movement.quantity,
            MovementKind::Transfer => -movement.quantity,
            MovementKind::Return if movement.channel.is_none() => movement.quantity,
            _ => return,
        };
        // Nobody has also typed another shop's adjustment into this one.
        let is_of_master = movement.channel.is_some_and(|name| self.data.shows_on_hand(name))
            || self.data.location_kinds.mirrors.contains_key(movement.location);
        if movement.is_reported && !is_of_master {
            return;
        }
        let now = self.data.now;
        for id in self.listed_at(movement.sku, movement.location) {
            if movement.channel == Some(id.channel()) || self.data.shows_on_hand(id.channel()) {
                continue;
            }
            let edit = self.data.settled_edit(&id);
            let told = if edit.lowered > 0 { self.data.held_before(&id, edit) } else { 0 };
            let asked = self.change_listing(&id, |listing| {
                let is_counted = !listing.discrepancy.is_uncounted();
                let waiting = listing.discrepancy.unexplained_mut();
                // A receipt of another size is for other goods.
                let is_same = |size: i64| size == units || movement.kind != MovementKind::Receipt;
                let is_waiting = !is_counted || waiting.edits().any(|found| is_same(found.units));
                let rest = if is_waiting { waiting.explain(units) } else { units };
                if is_counted {
                    listing.record_absorbed(units - rest, now, now);
                }
                // The number includes the units of older questions, which this movement explains first.
                let own = rest + edit.lowered.min(told).min(-rest).max(0);
                let asked = own.clamp(edit.units.min(0), edit.units.max(0));
                let asked = if !is_counted || is_same(edit.units) { asked } else { 0 };
                if rest < asked && listing.range.drafts() > 0 {
                    listing.range.record_decrease(asked - rest);
                }
                asked
            });
            if let Some(asked) = asked.filter(|asked| *asked != 0) {
                self.deferred_edits.push(DeferredEdit::Explained(id, asked));
            }
        }
    }

    /// Applies the deferred changes of questions, and frees the units of those that a limit has dropped.
    pub(crate) fn settle_edits(&mut self, work: &mut Work) {
        for deferred in core::mem::take(&mut self.deferred_edits) {
            match deferred {
                DeferredEdit::Surplus(id) => self.put_edit(work, &id, self.data.settled_edit(&id)),
                DeferredEdit::Restocked(id, units) => self.correct_count(work, &id, -units),
                DeferredEdit::Answered(id, units, at) => self.reopen_replaced(work, &id, units, at),
                DeferredEdit::Explained(id, units) => {
                    let mut edit = self.data.settled_edit(&id);
                    edit.explain(units);
                    self.put_edit(work, &id, edit);
                    self.withdraw_writer(id.channel());
                }
            }
        }
        for sku in core::mem::take(&mut self.data.drifts_mut().freed) {
            work.touch(&sku, None);
        }
    }

    /// Ends the questions about a level that a person has counted since. The count already allows for their units.
    /// `change` is its id, if it can be undone.
    pub(crate) fn end_questions(
        &mut self,
        work: &mut Work,
        (sku, location): (&str, &str),
        at: Millis,
        change: Option<u64>,
    ) {
        if self.data.drifts.by_listing.entries().is_empty() {
            return;
        }
        let counted = Some((sku, location, at));
        for holder in core::iter::once(sku.into()).chain(self.data.kits.containing(sku)) {
            for id in self.listed_at(&holder, location) {
                let Some(drift) = self.data.drifts.by_listing.get(&id) else { continue };
                let edit = self.data.asked_edit(&id, drift.edit);
                let is_edited = self
                    .data
                    .listing_at(&id)
                    .is_some_and(|listing| self.data.is_edited(&id, &listing));
                if is_edited && self.data.is_counted_since(&id, edit.found_at, counted) {
                    if let Some(change) = change {
                        self.keep_question(&id, change, edit, 0);
                    }
                    self.change_listing(&id, |listing| {
                        listing.discrepancy.unexplained_mut().forget_surplus(at);
                    });
                    self.put_edit(work, &id, Edit::default());
                }
            }
        }
    }

    /// Records opposite edits at two locations of one channel as a transfer, and clears both edits.
    /// Example: 5 units are missing at one location, and another has a surplus of 5.
    pub(crate) fn follow_transfers(
        &mut self,
        work: &mut Work,
        found: &mut [(ListingId, Unexplained)],
    ) {
        for from in 0..found.len() {
            let gone = found.get(from).map(|(id, edit)| (id.clone(), edit.drifting()));
            let Some((ListingId { key, sku }, units)) = gone.filter(|(_, units)| *units < 0) else {
                continue;
            };
            if self.data.kits.components(&sku).is_some() {
                continue;
            }
            // The single location that a listing sells from. `None` for an ERP, a sum, or a listing being removed.
            let at = |id: &ListingId| {
                let listing = self.data.listing_at(id)?;
                let channel = self.data.channels.get(id.channel())?;
                let sells = !channel.definition.shows_on_hand() && !listing.removing;
                let [location] = channel.sources_of(&listing) else { return None };
                sells.then(|| location.clone())
            };
            let source = at(&ListingId { key: key.clone(), sku: sku.clone() });
            let target = found.iter().enumerate().find_map(|(to, (id, more))| {
                let is_same = id.sku == sku && id.channel() == key.channel();
                let target = at(id)?;
                if !is_same || more.drifting() != -units {
                    return None;
                }
                Some((to, target))
            });
            let Some((source, (to, target))) = source.zip(target) else { continue };
            // The next report of a feed, an ERP or a marketplace would take back its half alone.
            let is_reported = |location: &str| self.data.is_managed(&sku, location);
            if source == target || is_reported(&source) != is_reported(&target) {
                continue;
            }
            let followed =
                [(units, &source), (-units, &target)].into_iter().all(|(quantity, location)| {
                    let kind = MovementKind::Adjustment;
                    let movement = NewMovement {
                        channel: Some(key.channel()),
                        is_reported: true,
                        reason: Some("the channel shows them at another of its places"),
                        ..NewMovement::new(work, kind, &sku, quantity, location, "transfer")
                    };
                    let is_recorded = self.record_movement(work, &movement).is_ok();
                    if is_recorded {
                        self.observe(&movement);
                    }
                    is_recorded
                });
            // A level at its limit rejects the movement. A person then has to count it.
            if followed {
                for listing_id in [from, to] {
                    if let Some((_, edit)) = found.get_mut(listing_id) {
                        *edit = Unexplained::default();
                    }
                }
            }
        }
    }

    /// Resumes the pushes that waited for a count of this SKU at a location. That includes kits
    /// whose components are now all counted.
    pub(crate) fn record_counted(&mut self, work: &mut Work, sku: &str, location: &str) {
        for holder in core::iter::once(sku.into()).chain(self.data.kits.containing(sku)) {
            let places = self.listed_at(&holder, location);
            if places.is_empty() || !self.data.is_counted(&holder, location) {
                continue;
            }
            for id in places {
                let was_uncounted = |listing: &mut Listing| listing.discrepancy.mark_counted();
                if self.change_listing(&id, was_uncounted) == Some(true) {
                    self.data.drifts_mut().forget(&id);
                    work.touch(&holder, None);
                }
            }
        }
    }

    /// The listings of a SKU that draw from a location.
    pub(crate) fn listed_at(&self, sku: &str, location: &str) -> Vec<ListingId> {
        let Some(stock) = self.data.stock.get(sku) else { return Vec::new() };
        let is_there = |(key, listing): &(ListingKey, PackedRef<'_, Listing>)| {
            self.data.sources_of(key, listing).iter().any(|source| source == location)
        };
        let listings = stock.listings.packed().filter(is_there);
        listings.map(|(key, _)| ListingId { key, sku: sku.into() }).collect()
    }
}

/// The time by which a channel's orders and its readings may be apart. `None` if its listings have no
/// [leeway](crate::listing::ListingLeeway): an ERP reports each movement by itself.
pub(super) fn late_by(channel: &Channel) -> Option<Millis> {
    (!channel.definition.shows_on_hand()).then(|| lists_within_ms(channel).min(LISTED_WITHIN_MS))
}
