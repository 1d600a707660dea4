//! Explains differences and questions by the movements that caused them: orders, counts, receipts and transfers.
//!
//! An event from before a reading is a part of the number that it found. So a late order changes the question about that
//! number, or the count that it has become, and is not deducted twice.

use records::channel::Channel;

use super::drift::Edit;
use crate::engine::work::DeferredEdit;
use crate::engine::{Engine, Work};
use crate::ledger::MovementKind;
use crate::listing::{ListingId, Overlap, Unexplained};
use crate::listings::expecting::late_by;
use crate::stock::booking::NewMovement;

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
        for sku in self.data.take_freed_skus() {
            work.touch(&sku, None);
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
}
