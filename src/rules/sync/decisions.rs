//! A person's decisions on drifts: differences between a channel and the ledger that no order
//! explained.
//!
//! Accepting a drift adjusts the ledger. Either decision removes the drift, and ends the
//! *withholding* that kept its missing units off sale.

use alloc::string::String;
use alloc::vec::Vec;

use super::drift::{Drift, ShopDecision};
use crate::Reply;
use crate::allocation::sums::spread;
use crate::ledger::{MovementKind, MovementRejection};
use crate::listing::{EditUncertainty, Listing, ListingId};
use crate::machine::{Engine, Work};
use crate::stock::booking::NewMovement;

impl Engine {
    /// Decides on all drifts of a shop that the person has seen. Accepting skips implausible
    /// drifts, and those that the ledger cannot follow.
    pub fn decide_all(&mut self, work: &mut Work, decision: &ShopDecision) -> Reply {
        let ShopDecision { channel, through, accept } = decision;
        let drifts = self.data.drifts.of_shop(channel).filter(|(_, drift)| {
            drift.number <= *through
                && !(*accept && drift.edits.uncertainty == Some(EditUncertainty::Implausible))
        });
        for id in drifts.map(|(id, _)| id.clone()).collect::<Vec<_>>() {
            // An earlier decision may have settled it.
            if let Some(drift) = self.data.drifts.by_listing.get(&id).copied() {
                self.decide_on(work, &id, drift, *accept);
            }
        }
        Reply::Done
    }

    /// Applies a person's decision on a drift. If the channel was right, the ledger follows it; otherwise nothing
    /// moves.
    pub fn decide(&mut self, work: &mut Work, number: u64, accept: bool) -> Reply {
        let drifts = self.data.drifts.by_listing.entries();
        let found = drifts.iter().find(|(_, drift)| drift.number == number);
        let Some((id, drift)) = found.map(|(id, drift)| (id.clone(), *drift)) else {
            let reason =
                "there is no such drift: it was decided on, or has changed since; list them again";
            return Reply::Rejected(reason.into());
        };
        self.decide_on(work, &id, drift, accept)
    }

    fn decide_on(&mut self, work: &mut Work, id: &ListingId, drift: Drift, accept: bool) -> Reply {
        if let Some(location) = id.key.location() {
            if self.data.master_of(&id.sku, location).is_some() {
                self.decide_followed(work, id, accept);
                return Reply::Done;
            } else if accept {
                self.record_count(id.channel(), &id.sku, location, work.stamp.now);
            } else {
                self.end_dispute(work, &id.sku, location);
            }
        } else if accept && let Err(reason) = self.follow(work, id, drift) {
            return Reply::Rejected(reason);
        }
        self.end_drift(work, id);
        Reply::Done
    }

    /// Adjusts the stock on hand by the units of a drift.
    fn follow(&mut self, work: &mut Work, id: &ListingId, drift: Drift) -> Result<(), String> {
        let (channel, sku) = (id.channel(), id.sku.as_str());
        let Some(channel_state) = self.data.channels.get(channel) else {
            return Err(alloc::format!("there is no channel {channel:?} any more"));
        };
        let listing = self.data.listing_at(id).unwrap_or_default();
        // Missing units come off the locations as an order's would. A surplus goes to the first
        // location.
        let has = |location: &str| {
            if drift.units < 0 { self.data.available(sku, location) } else { i64::MAX }
        };
        let parts =
            spread(channel_state.sources_of(&listing), drift.adjustment().saturating_abs(), has)
                .into_iter();
        let parts: Vec<(String, i64)> =
            parts.map(|(at, units)| (at.clone(), units * drift.units.signum())).collect();
        let again = self.repeated_units(id, &listing, &drift);
        if ![0, drift.units, drift.edits.last_units].contains(&again) {
            let shown = listing.range.shown().unwrap_or(0);
            return Err(alloc::format!(
                "{channel} shows {shown} by now, which differs by {again} from what its orders explain. Wait until an \
                 order explains that or it is listed as a drift, or count the stock"
            ));
        }
        let (recipe, cause) =
            (self.data.kits.recipe(sku), alloc::format!("drift:{}", drift.number));
        let occurred = Some(drift.since);
        let bookings = parts.iter().map(|(location, units)| NewMovement {
            parts: &recipe,
            channel: Some(channel),
            reason: Some("a person found that the channel was right"),
            occurred,
            ..NewMovement::new(work, MovementKind::Adjustment, sku, *units, location, &cause)
        });
        let bookings: Vec<NewMovement<'_>> = bookings.collect();
        let first = work.effects.movements.len();
        for movement in &bookings {
            self.record_movement(work, movement).map_err(MovementRejection::reason)?;
        }
        if !listing.discrepancy.is_uncounted() {
            self.store_as_edit(work, id, &drift, first);
        }
        // The channel shows the accepted number again, so that is no difference any more.
        if again != 0 && !self.data.shows_on_hand(channel) {
            self.change_listing(id, |listing| listing.discrepancy.unexplained_mut().explain(again));
        }
        for movement in &bookings {
            self.record_on_hand(movement);
            if self.data.listing_at(id).is_some_and(|listing| listing.discrepancy.is_uncounted()) {
                // The first count of a SKU explains the differences of all its channels.
                self.explain_moved(movement);
            }
            self.count_in(work, sku, movement.location);
        }
        Ok(())
    }

    /// Stores an accepted drift as an edit that can be undone. Its movements begin at index `first`.
    fn store_as_edit(&mut self, work: &mut Work, id: &ListingId, drift: &Drift, first: usize) {
        self.keep_edit(work, id.channel(), first);
        self.trace_accepted_drift(id, drift, work.stamp.index);
        self.mark_recorded(id, drift.units, drift.edits.typed);
    }

    /// The units of waiting differences that may repeat the drift's edit, after a push set the shop
    /// back.
    fn repeated_units(&self, id: &ListingId, listing: &Listing, drift: &Drift) -> i64 {
        // The shop was not set back, so a new difference is no repetition.
        if self.data.has_standing_edit(id) {
            return 0;
        }
        // A difference from before a lowering was set back is no repetition either. It is another
        // edit, or another part of this one.
        let is_lowering = drift.units < 0
            && drift.edits.found_at.is_some()
            && !listing.discrepancy.is_uncounted();
        let set_back = if is_lowering { drift.since } else { 0 };
        let later =
            listing.discrepancy.unexplained().edits().filter(|found| set_back <= found.since);
        later.map(|found| found.units).sum()
    }
}
