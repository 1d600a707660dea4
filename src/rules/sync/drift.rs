//! Turns differences that no order explains into drifts, and resolves drifts by late movements.
//!
//! A *reading* fetches a channel's quantity. If the quantity is unexpected, the listing keeps the
//! [difference](crate::listing::Unexplained) while orders may still explain it. *Leeway* then
//! excuses units that late order events may have caused. The rest is an *edit*, a manual change in
//! the shop. Unless the channel [accepts](super::edits) edits, they add up to a *drift*, and a
//! person decides whether the ledger is wrong. Until then, a drift may *withhold* its missing units
//! from all channels.

use alloc::string::ToString;
use alloc::vec::Vec;

use super::edits::EditMode;
use super::polls::lists_within_ms;
use crate::channel::Channel;
use crate::ledger::MovementKind;
use crate::limits::{CLOCKS_APART_MS, DRIFT_MIN, LEVEL_MAX, LISTED_WITHIN_MS};
use crate::listing::{Edit, EditUncertainty, Listing, ListingId, ListingKey};
use crate::machine::{Engine, Work};
use crate::notices::NoticeEvent;
use crate::stock::booking::NewMovement;
use crate::{Millis, PackedRef};

pub use stored::sync::drift::{Drift, DriftEdits, Drifts, ShopDecision};

impl Engine {
    /// An order counts as older than a reading up to this time after it. That is well within the wait for orders, so a
    /// sale after the wait does not.
    pub(super) fn times_apart_ms(&self, id: &ListingId) -> Millis {
        let channel = self.data.channels.get(id.channel());
        channel.and_then(late_by).map_or(CLOCKS_APART_MS, |wait| wait / 2)
    }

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
            for units in [-size, size] {
                self.record_own_move(id, units, movement.occurred);
            }
        } else {
            self.change_listing(id, |listing| listing.count_listed(size));
        }
    }

    /// Returns true if an order that arrives cancelled counts as a sale and a restock. Its missing units would
    /// otherwise wait for minutes. It must not explain an edit that counts, or an unpaid purchase.
    fn replays_cancelled(&self, channel: &str) -> bool {
        self.data.channels.get(channel).is_some_and(|Channel { definition, .. }| {
            let capabilities = definition.capabilities();
            definition.edit_mode() == EditMode::Overwrite
                && !capabilities.lists_at_once
                && !capabilities.lists_when_paid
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
        let takes_edits = self.data.edit_mode(channel) != EditMode::Overwrite;
        for (id, units) in self.moved_by(channel, movement) {
            let drift = self.data.drifts.by_listing.get(&id).copied();
            let drift = drift.filter(|drift| occurred < drift.since);
            let explains = self.change_listing(&id, |listing| {
                listing.may_have_moved(units, lag, work.stamp);
                if takes_edits {
                    listing.tolerate(-units, work.stamp.now);
                }
                drift.is_some_and(|drift| listing.excuse(drift.units))
            });
            if explains == Some(true) {
                self.data.drifts_mut().forget(&id);
                self.withdraw_writer(channel);
            }
            work.touch(&id.sku, None);
        }
    }

    /// Records units of a listing that no order explained in time.
    pub(crate) fn track_drift(&mut self, work: &mut Work, id: &ListingId, ended: Edit) {
        let edit = self.hold_transferred(id, ended);
        let units = edit.units;
        if units == 0 {
            return;
        }
        let key = &id.key;
        let channel = self.data.channels.get(key.channel());
        let receives_pushes = channel.is_some_and(|channel| {
            channel.definition.receives_pushes() && channel.leaving.is_none()
        });
        let listing =
            self.data.listing_at(id).filter(|listing| receives_pushes && !listing.removing);
        let Some(listing) = listing.filter(|listing| !self.data.is_outdated(listing)) else {
            return;
        };
        if self.data.awaits_first_count(id, &listing) {
            return;
        }
        if self.change_listing(id, |listing| listing.excuse(units)) == Some(true) {
            // Where edits are accepted, an excused edit would be lost silently. But a busy listing
            // often has a small surplus from its orders.
            let is_typed = self.data.edit_mode(key.channel()) == EditMode::Accept;
            if is_typed
                && !self.is_restock_hidden(key.channel(), &listing, units)
                && (!(0..DRIFT_MIN).contains(&units)
                    || listing.discrepancy.leeway().is_of_order(units))
            {
                self.evaluate_edit(work, id, &listing, edit.doubted(Some(EditUncertainty::Orders)));
            } else if self.data.edit_mode(key.channel()) != EditMode::Overwrite {
                self.change_listing(id, |listing| {
                    listing.record_unaccounted(units, work.stamp.now);
                });
            }
            return;
        }
        // An order may have shrunk after the reading, and its units were taken for a restock that was never made.
        let beyond = (units + edit.marks.restocked).min(0);
        let may_be_order = units < beyond
            && self.change_listing(id, |listing| listing.excuse(beyond)) == Some(true);
        if may_be_order && self.data.edit_mode(key.channel()) == EditMode::Overwrite {
            return;
        }
        self.confirm_writer(key.channel(), &listing, units);
        if !self.data.shows_on_hand(key.channel()) {
            let edit = edit.doubted(may_be_order.then_some(EditUncertainty::Orders));
            return self.evaluate_edit(work, id, &listing, edit);
        }
        self.record_drift_once(work, id, units);
    }

    /// Returns true if missing units belong to an order that arrived cancelled, and another sale has hidden its restock.
    /// Where a push can overwrite a sale, the same surplus proves nothing.
    fn is_restock_hidden(&self, channel: &str, listing: &Listing, units: i64) -> bool {
        let channel = self.data.channels.get(channel);
        channel.is_some_and(|channel| channel.definition.capabilities().sets_atomically)
            && units < 0
            && listing.discrepancy.leeway().is_of_order(units)
            && listing.has_absorbed_opposite(units)
    }

    /// Records a drift unless the listing has an equal one. A second writer repeats the same
    /// difference, and the drift must keep its number so that a person can accept it.
    fn record_drift_once(&mut self, work: &mut Work, id: &ListingId, units: i64) {
        if self.data.drifts.by_listing.get(id).is_none_or(|drift| drift.units != units) {
            self.data.drifts_mut().record(id, units, work.stamp.now);
            let event = NoticeEvent::Drift { channel: id.channel().to_string(), units };
            work.notices.push((id.sku.to_string(), event));
        }
    }

    /// Adds an edit to the drift of its listing. If the edit `stands`, it is not set back.
    pub(super) fn add_edit_to_drift(
        &mut self,
        work: &mut Work,
        id: &ListingId,
        edit: Edit,
        stands: bool,
    ) {
        let (size, was_off_sale) = (edit.size(), self.data.withheld(&id.key, &id.sku));
        let before = self.data.undecided(&id.key, &id.sku);
        let (was_withheld, was_kept) = (before.withheld, before.kept);
        let kept_max = if stands && edit.marks.is_carried { LEVEL_MAX } else { was_kept };
        let discrepancy = self.data.listing_at(id).map(|listing| listing.discrepancy);
        let is_set_back = discrepancy.as_ref().is_some_and(|found| !found.is_uncounted());
        let existing = self.data.drifts_mut().by_listing.get_mut(id);
        let retained = existing
            .as_deref()
            .map_or(0, |drift| if is_set_back { drift.retained_beside(edit) } else { drift.units });
        let repeated = existing.as_deref().map_or(0, |drift| drift.units - retained);
        let units = (retained + size).clamp(-LEVEL_MAX, LEVEL_MAX);
        // The units by which the shop goes on differing from the ledger.
        let adds = stands || was_withheld > 0 || was_kept > 0 && size < 0;
        let standing = was_kept - was_withheld + if adds { size } else { 0 };
        // After the shop was set back, an edit finds the same unshown units again.
        let unshown = match (edit.marks.unshown, before.standing()) {
            (0, _) if retained != 0 => before.unshown,
            (new, (_, old)) => old + new,
        };
        let edits = DriftEdits {
            unshown: if unshown.signum() == units.signum() { unshown } else { 0 },
            withheld: (-standing).min(-units).max(0),
            kept: standing.min(units).clamp(0, kept_max),
            last_units: size,
            found_at: Some(edit.found_at),
            typed: edit.marks.typed,
            uncertainty: edit
                .is_implausible()
                .then_some(EditUncertainty::Implausible)
                .or(edit.marks.uncertainty),
            origin: discrepancy.and_then(|found| found.traces().author_of(size, work.stamp.now)),
        };
        // A second writer causes the same difference again and again. It keeps its number, so that it can be accepted.
        if let Some(drift) = existing.filter(|drift| drift.units == units) {
            drift.edits = edits;
        } else {
            self.data
                .drifts_mut()
                .store(id, Drift { number: 0, units, since: work.stamp.now, edits });
            let event = NoticeEvent::Drift { channel: id.channel().to_string(), units: size };
            work.notices.push((id.sku.to_string(), event));
        }
        if edit.marks.uncertainty == Some(EditUncertainty::Orders) {
            // Among orders, two parts of one edit can look like a repetition.
            self.change_listing(id, |listing| {
                listing.record_unaccounted(repeated, work.stamp.now);
            });
        }
        self.record_withheld(work, id, was_off_sale);
    }

    /// Ends the drifts that withhold or keep units of a level, if a person counted the level after the
    /// edit. The count already allows for those units.
    pub(crate) fn end_withholding(
        &mut self,
        work: &mut Work,
        sku: &str,
        location: &str,
        counted: Millis,
    ) {
        if self.data.drifts.by_listing.entries().is_empty() {
            return;
        }
        for id in self.listed_at(sku, location) {
            let is_older = self
                .data
                .drifts
                .by_listing
                .get(&id)
                .is_some_and(|drift| drift.edits.found_at <= Some(counted));
            let is_complete = self
                .data
                .listing_at(&id)
                .is_some_and(|listing| self.data.sources_at(&id, &listing).len() == 1);
            if self.data.has_standing_edit(&id) && is_older && is_complete {
                self.end_drift(work, &id);
            }
        }
    }

    /// Removes a drift, and reallocates the units that it withheld or kept.
    pub(super) fn end_drift(&mut self, work: &mut Work, id: &ListingId) {
        let withheld = self.data.withheld(&id.key, &id.sku);
        if self.data.kept(&id.key, &id.sku) > 0 {
            work.touch(&id.sku, None);
        }
        self.data.drifts_mut().forget(id);
        self.record_withheld(work, id, withheld);
    }

    /// Reallocates after the withheld units changed from `before`. In `split` they come off the
    /// listing's own share, and return to it.
    pub(super) fn record_withheld(&self, work: &mut Work, id: &ListingId, before: i64) {
        let freed = before - self.data.withheld(&id.key, &id.sku);
        if freed != 0 {
            work.shares.charge(&id.sku, &id.key, freed);
            work.touch(&id.sku, None);
        }
    }

    /// Records opposite edits at two locations of one channel as a transfer, and clears both edits.
    /// Example: 5 units are missing at one location, and another has a surplus of 5.
    pub(crate) fn follow_transfers(&mut self, work: &mut Work, found: &mut [(ListingId, Edit)]) {
        for from in 0..found.len() {
            let gone = found.get(from).map(|(id, edit)| (id.clone(), edit.size()));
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
                if !is_same || more.size() != -units {
                    return None;
                }
                Some((to, target))
            });
            let Some((source, (to, target))) = source.zip(target) else { continue };
            // The next report of a feed, an ERP or a marketplace would take back its half alone.
            let is_reported = |location: &str| {
                self.data.is_managed(&sku, location) || self.data.check_writable(location).is_err()
            };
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
                        *edit = Edit::default();
                    }
                }
            }
        }
    }

    /// Records units that the channel moved itself. The listing may already show the change, may
    /// show it later, or a push may have overwritten it.
    pub(crate) fn record_own_move(&mut self, id: &ListingId, units: i64, occurred: Option<Millis>) {
        let now = self.data.now;
        let rest =
            self.change_listing(id, |listing| listing.moved(units, 0, None, now)).unwrap_or(0);
        self.record_explained(id, units, rest, occurred);
    }

    /// Updates drifts, edits and the evidence of a second writer after the channel moved `units`.
    /// `rest` is the part that explained no difference of the listing, and may explain its drift.
    pub(crate) fn record_explained(
        &mut self,
        id: &ListingId,
        units: i64,
        rest: i64,
        occurred: Option<Millis>,
    ) {
        let now = self.data.now;
        let had_drift = self.data.drifts.by_listing.get(id).is_some();
        let apart = if had_drift { self.times_apart_ms(id) } else { 0 };
        // `open` is the part of `rest` that does not explain the drift either.
        let open = self.data.drifts_mut().explain(id, rest, occurred, apart);
        // A drift that is now fully explained is no evidence of a second writer.
        let mut is_refuted = had_drift && self.data.drifts.by_listing.get(id).is_none();
        // `units < rest` means that a sale (below zero) explained missing units.
        if units < rest
            && let Some(channel) = self.data.channel_mut(id.channel())
        {
            channel.second_writer.record_explained(now);
            is_refuted |= channel.second_writer.is_reported_early()
                && self.dues.counts(id.channel()).missing == 0;
        }
        if is_refuted {
            self.withdraw_writer(id.channel());
        }
        if self.data.shows_on_hand(id.channel()) {
            return;
        }
        let may_be_edit = self.data.edit_mode(id.channel()) != EditMode::Overwrite;
        if may_be_edit && open != rest {
            // The units that explain a drift stay open, so the next reading absorbs them.
            self.change_listing(id, |listing| listing.record_unaccounted(rest - open, now));
        }
        if units != rest {
            // The order may be later than an edit. Then a reading finds its units again.
            self.change_listing(id, |listing| {
                if may_be_edit {
                    listing.range.require_reading();
                }
                if units < 0 {
                    listing.record_partly_sold(rest - units);
                }
            });
        }
        if open != 0
            && let Some(occurred) = occurred
        {
            // The remaining units may have hidden part of an edit, or may have been mistaken for one.
            self.record_open_units(id, open, occurred);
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
        for id in self.listed_at(movement.sku, movement.location) {
            let channel = id.channel();
            if movement.channel == Some(channel) || self.data.shows_on_hand(channel) {
                continue;
            }
            // Nobody has also typed another channel's adjustment, or the reversal of an edit, into
            // this shop.
            let is_unrelated = match movement.kind {
                MovementKind::Receipt => !self.match_receipt(&id, units),
                _ => movement.is_reported && self.data.edit_mode(channel) != EditMode::Overwrite,
            };
            if is_unrelated {
                continue;
            }
            let rest = self.explain_by_movement(&id, units).unwrap_or(0);
            let open = self.data.drifts_mut().explain(&id, rest, None, 0);
            if open < 0
                && self.data.listing_at(&id).is_some_and(|listing| listing.range.drafts() > 0)
            {
                self.change_listing(&id, |listing| listing.range.record_decrease(-open));
            }
        }
    }

    /// Explains the differences of a listing by moved units. Returns the units that explain nothing.
    fn explain_by_movement(&mut self, id: &ListingId, units: i64) -> Option<i64> {
        let now = self.data.now;
        self.change_listing(id, |listing| {
            let rest = listing.discrepancy.unexplained_mut().explain(units);
            if !listing.discrepancy.is_uncounted() {
                listing.record_absorbed(units - rest, now);
            }
            rest
        })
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
