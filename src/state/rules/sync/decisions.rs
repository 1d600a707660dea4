//! Answers to questions. "The shop is right" is a count at the time of the reading, and "my stock is right" moves nothing.
//!
//! A person's answer is a change, and its undo brings the question back, unless a later one about the listing has replaced it.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use records::changes::undo::later_than;

use super::drift::{Answered, Edit, ShopDecision};
use crate::engine::{Engine, Work};
use crate::ledger::{MovementKind, MovementRejection, Occurrence};
use crate::limits::CLOCK_AHEAD_MS;
use crate::listing::{Counted, ListingId, Overlap};
use crate::stock::booking::NewMovement;
use crate::{Millis, Reply};

/// The answer to a question.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Answer {
    /// A person says that the shop is right.
    Accept,
    /// A person says that the stock is right.
    Reject,
    /// The channel accepts the edit by itself.
    ByChannel,
}

impl Engine {
    /// Answers the questions of a shop that the person has seen. Accepting skips implausible
    /// numbers, and those that the ledger cannot follow.
    pub fn decide_all(&mut self, work: &mut Work, decision: &ShopDecision) -> Reply {
        let ShopDecision { channel, through, accept, only } = decision;
        let only: Option<BTreeSet<u64>> =
            only.as_ref().map(|numbers| numbers.iter().copied().collect());
        let data = &self.data;
        let selected = data.drifts.by_listing.entries().iter().filter(|(id, drift)| {
            let is_selected = match (&only, id.key.location()) {
                (None, location) => location.is_none(),
                (Some(only), location) => {
                    only.contains(&drift.number)
                        && location.is_none_or(|at| data.master_of(&id.sku, at).is_some())
                }
            };
            is_selected
                && id.channel() == channel
                && drift.number <= *through
                && !(*accept && data.asked_edit(id, drift.edit).is_implausible())
        });
        for id in selected.map(|(id, _)| id.clone()).collect::<Vec<_>>() {
            // An earlier answer may have settled it.
            if self.data.drifts.by_listing.get(&id).is_some() {
                self.decide_on(work, &id, *accept);
            }
        }
        Reply::Done
    }

    /// Applies a person's answer to the question with this number.
    pub fn decide(&mut self, work: &mut Work, number: u64, accept: bool) -> Reply {
        let drifts = self.data.drifts.by_listing.entries();
        let found = drifts.iter().find(|(_, drift)| drift.number == number);
        let Some(id) = found.map(|(id, _)| id.clone()) else {
            return Reply::Rejected(types::errors::ErrorCode::DriftOutdated.text().into());
        };
        self.decide_on(work, &id, accept)
    }

    fn decide_on(&mut self, work: &mut Work, id: &ListingId, accept: bool) -> Reply {
        let Some(location) = id.key.location() else {
            let answer = if accept { Answer::Accept } else { Answer::Reject };
            return self.answer(work, id, answer).map_or_else(Reply::Rejected, |()| Reply::Done);
        };
        if self.data.master_of(&id.sku, location).is_some() {
            self.decide_followed(work, id, accept);
            return Reply::Done;
        } else if accept {
            self.record_count(id.channel(), &id.sku, location, work.stamp.now);
        } else {
            self.end_dispute(work, &id.sku, location);
        }
        self.data.forget_drift(id);
        Reply::Done
    }

    /// Answers the question about a listing, and those that its number replaces.
    pub(super) fn answer(
        &mut self,
        work: &mut Work,
        id: &ListingId,
        answer: Answer,
    ) -> Result<(), String> {
        let settled = self.data.settled_edit(id);
        // A newer surplus has a wait of its own.
        let (previous, edit) = match answer {
            Answer::ByChannel => (Edit::default(), settled),
            _ => self.data.last_edits(id, settled),
        };
        let found_at = edit.found_at.unwrap_or(work.stamp.now);
        let is_edited =
            self.data.listing_at(id).is_some_and(|listing| self.data.is_edited(id, &listing));
        let left = self.data.after_answer(id, edit, answer != Answer::Reject);
        let adjustment = edit.adjustment(self.data.held_before(id, edit));
        if answer == Answer::Reject {
            self.keep_answer(work, id, work.effects.movements.len());
            self.release_edit(id);
        } else {
            self.adjust_to_edit(work, id, edit, adjustment)?;
            let change = work.stamp.index;
            self.keep_count(id, Counted { change, shown: edit.shown, found_at });
        }
        if is_edited {
            self.change_listing(id, |listing| {
                listing.answer_surplus(found_at, answer != Answer::Reject);
            });
        }
        for (other, left) in left {
            let ended = if other == *id { edit } else { self.data.settled_edit(&other) };
            if answer != Answer::ByChannel && left.units == 0 && ended.units != 0 {
                let adjustment =
                    if other == *id && answer == Answer::Accept { adjustment } else { 0 };
                self.keep_question(&other, work.stamp.index, ended, adjustment);
            }
            self.put_edit(work, &other, left);
        }
        if previous.units > 0
            && previous.kept == 0
            && let Some(answered) = self.data.answered_mut(id)
        {
            answered.replaced = previous;
        }
        Ok(())
    }

    /// Reopens the question that the last answered number had replaced, if that number was only a restock of `units` at `at`.
    pub(super) fn reopen_replaced(
        &mut self,
        work: &mut Work,
        id: &ListingId,
        units: i64,
        at: Millis,
    ) {
        let is_restock = |old: &Answered| {
            old.replaced.units > 0
                && old.edit.units <= units
                && old.edit.found_at.is_some_and(|found_at| at <= found_at + CLOCK_AHEAD_MS)
        };
        let answered = self.data.answered_mut(id).filter(|old| is_restock(old));
        let Some(edit) = answered.map(|old| core::mem::take(&mut old.replaced)) else { return };
        if self.data.settled_edit(id).units == 0
            && !self.data.is_counted_since(id, edit.found_at, None)
        {
            self.put_edit(work, id, edit);
        }
    }

    /// Returns the missing units of an edit to sale, because its channel overwrites edits. A person may still accept it.
    pub(super) fn overwrite(&mut self, work: &mut Work, id: &ListingId, edit: Edit) {
        self.release_edit(id);
        for (other, newer) in self.data.after_answer(id, edit, false) {
            if newer.units != 0 {
                self.put_edit(work, &other, newer);
            }
        }
        self.put_edit(work, id, Edit { withheld: 0, ..edit });
    }

    /// Notes on the waiting edits that the withheld units of a listing return to sale.
    fn release_edit(&mut self, id: &ListingId) {
        let released = self.data.withheld(&id.key, &id.sku);
        for other in self.data.same_stock(id) {
            self.change_listing(&other, |listing| {
                listing.allow_for_release(released, other == *id);
            });
        }
    }

    /// Adjusts the stock so that a listing shows the number of its edit, as a change that can be undone.
    pub(super) fn adjust_to_edit(
        &mut self,
        work: &mut Work,
        id: &ListingId,
        edit: Edit,
        adjustment: i64,
    ) -> Result<(), String> {
        let (channel, sku) = (id.channel(), id.sku.as_str());
        let Some(listing) = self.data.listing_at(id) else {
            return Err(alloc::format!("{channel} has no listing of {sku:?} any more"));
        };
        if self.data.is_beside_master(id, adjustment) {
            return Err(alloc::format!(
                "an ERP, a feed or a marketplace counts the stock of {sku:?}: correct it there"
            ));
        } else if adjustment > 0 && self.data.kits.components(sku).is_some() {
            return Err(MovementRejection::Kit.reason().into());
        }
        let change = work.stamp.index;
        let (cause, reason) =
            (alloc::format!("edit:{change}"), alloc::format!("edited in {channel}"));
        let places = self.data.spread_adjustment(id, adjustment).into_iter();
        let places: Vec<(String, i64)> = places.map(|(at, units)| (at.into(), units)).collect();
        let (first, parts) = (work.effects.movements.len(), self.data.stocked_parts(sku));
        for ((location, units), (part, each)) in
            places.iter().flat_map(|place| parts.iter().map(move |part| (place, part)))
        {
            let movement = NewMovement {
                channel: Some(channel),
                is_reported: work.token.is_none(),
                reference: Some(alloc::format!("change {change}")),
                reason: Some(&reason),
                occurred: edit.found_at,
                ..NewMovement::new(work, MovementKind::Adjustment, part, 0, location, &cause)
                    .of_amount(*each * *units)
            };
            if *units != 0 {
                self.record_movement(work, &movement).map_err(MovementRejection::reason)?;
                self.record_on_hand(&movement);
            }
            if listing.discrepancy.is_uncounted() {
                // The first count of a SKU explains the differences of all its channels.
                self.explain_moved(&NewMovement { is_reported: false, ..movement });
            }
            self.count_in(work, part, location);
            if edit.overlap == Overlap::Inexact {
                self.request_count(work, part, location);
            }
        }
        if !listing.discrepancy.is_uncounted() && adjustment != 0 {
            self.keep_answer(work, id, first);
        }
        let was_lowered = edit.lowered > self.data.held_before(id, edit);
        for other in self.data.same_stock(id).into_iter().filter(|other| other != id) {
            self.change_listing(&other, |listing| listing.allow_for_count(adjustment, was_lowered));
        }
        self.change_listing(id, |listing| {
            listing.discrepancy.clear_overwrite();
            // Later differences are on top of an edit that stands.
            if edit.kept == edit.withheld {
                listing.allow_for_count(adjustment, false);
            }
        });
        Ok(())
    }

    /// Remembers that a listing's quantity became a count, so that an earlier order is not deducted again.
    pub(super) fn keep_count(&mut self, id: &ListingId, count: Counted) {
        self.change_listing(id, |listing| listing.discrepancy.counted = Some(count));
        if let Some(channel) = self.data.channel_mut(id.channel()) {
            channel.counted_at = channel.counted_at.max(count.found_at);
        }
    }

    /// Takes back the units of an order that the last count of a listing already had: `sold` ones, or below zero restocked ones.
    pub(super) fn correct_count(&mut self, work: &mut Work, id: &ListingId, sold: i64) {
        let listing = self.data.listing_at(id).unwrap_or_default();
        let Some(Counted { change, found_at, .. }) = self.data.last_count(id, &listing) else {
            return;
        };
        let location = self.data.sources_at(id, &listing).first().cloned();
        let is_undone =
            self.data.changes.by_id().get(&change).is_some_and(|own| own.undo.is_some());
        let Some(location) = location.filter(|_| !is_undone) else { return };
        let reason = alloc::format!("the count in {} includes this order", id.channel());
        let (cause, first) = (alloc::format!("edit:{change}"), work.effects.movements.len());
        for (part, each) in self.data.stocked_parts(&id.sku) {
            let movement = NewMovement {
                is_reported: true,
                reference: Some(alloc::format!("change {change}")),
                reason: Some(&reason),
                occurred: Some(found_at),
                ..NewMovement::new(work, MovementKind::Adjustment, &part, 0, &location, &cause)
                    .of_amount(each * sold)
            };
            let at = later_than(Some(found_at), work.stamp.now);
            // A level at its limit keeps the lower quantity.
            let _ = self.correct(work, &movement, &Occurrence::new(&part, change, at));
        }
        self.add_to_change(work, change, first);
    }

    /// Keeps released units as an answered question, so that an undo takes them off sale again.
    pub(super) fn keep_released(&mut self, work: &mut Work, id: &ListingId, units: i64) {
        let (change, now) = (work.stamp.index, work.stamp.now);
        let edit = Edit { units: -units, withheld: units, found_at: Some(now), ..Edit::default() };
        self.keep_question(id, change, edit, 0);
        self.keep_answer(work, id, work.effects.movements.len());
    }

    /// Brings back the questions that a change has answered, unless a count or a lower number has replaced them.
    pub(crate) fn reopen_questions(&mut self, work: &mut Work, change: u64) {
        let all = self.data.drifts.answered.entries().iter();
        let own = all.filter(|(_, old)| old.change == change).map(|(id, old)| (id.clone(), *old));
        for (id, Answered { edit, adjustment, .. }) in own.collect::<Vec<_>>() {
            self.data.forget_answered(&id);
            if self.data.is_counted_since(&id, edit.found_at.map(|at| at + 1), None) {
                continue;
            }
            // The newer questions keep their numbers. The undo's movement already explains those of the opposite sign.
            self.change_newer(work, &id, edit.found_at, |newer, _| {
                let is_explained = (newer.units < 0) != (adjustment < 0);
                Edit { offset: newer.offset + if is_explained { 0 } else { adjustment }, ..newer }
            });
            let newer = self.data.settled_edit(&id);
            // Released units were missing on top of an older question.
            let edit = if newer.withheld > 0 && newer.found_at < edit.found_at {
                let (units, withheld) = (newer.units + edit.units, newer.withheld + edit.withheld);
                Edit { units, withheld, shown: None, ..newer }
            } else {
                edit
            };
            let is_replaced =
                newer.units != 0 && (adjustment != 0 || newer.withheld >= edit.withheld);
            if self.data.listing_at(&id).is_some() && !is_replaced {
                self.put_edit(work, &id, edit);
            }
        }
    }

    /// Keeps the withheld and missing units of a listing that is removed off sale, until a count.
    pub(crate) fn hold_for_count(&mut self, work: &mut Work, id: &ListingId) {
        let listing = self.data.listing_at(id).filter(|_| !self.data.is_on_trial(id.channel()));
        let Some(listing) = listing.filter(|_| !self.data.shows_on_hand(id.channel())) else {
            return;
        };
        let missing = listing.missing() - listing.discrepancy.unexplained().overwritten();
        let before = self.data.withheld_of_stock(id);
        self.put_edit(work, id, Edit::default());
        let units = before - self.data.withheld_of_stock(id) + missing;
        let places = self.data.spread_adjustment(id, -units).into_iter();
        let places: Vec<(String, i64)> = places.map(|(at, units)| (at.into(), -units)).collect();
        let reason = alloc::format!("missing in {}: off sale until it is counted", id.channel());
        for (part, each) in self.data.stocked_parts(&id.sku) {
            for (location, units) in &places {
                let amount = (each * *units).min(self.data.available_part(&part, location));
                let hold = NewMovement {
                    reason: Some(&reason),
                    ..NewMovement::new(work, MovementKind::Hold, &part, 0, location, "missing")
                        .of_amount(amount)
                };
                if amount > 0 {
                    self.hold_unfound(work, &hold, work.stamp.now);
                }
            }
        }
    }
}
