//! Notes movements on the listings that they concern.
//!
//! A channel changes its *listings*, the quantities that it shows, by itself: a shop deducts its own sales. To *observe* a movement is to
//! note this on the listings, so that the new quantity is expected.

use alloc::vec::Vec;

use crate::engine::work::DeferredEdit;
use crate::engine::{Engine, Work};
use crate::ledger::MovementKind;
use crate::listing::ListingId;
use crate::stock::booking::NewMovement;

impl Engine {
    /// Notes which listings a movement may have changed on their channel.
    pub(crate) fn observe(&mut self, movement: &NewMovement<'_>) {
        self.record_on_hand(movement);
        self.record_on_sale(movement);
        if !movement.is_reported {
            self.record_for_master(movement);
        }
    }

    /// Notes stock that came, left or was counted, whoever reported it. A channel that shows the stock on hand may have
    /// changed its quantity already, may do so later, or may need a push. Only a reading can tell.
    pub(crate) fn record_on_hand(&mut self, movement: &NewMovement<'_>) {
        let Some(sign) = movement.kind.on_hand_sign() else { return };
        for (sku, units) in movement.moves() {
            for id in self.listed_at(sku, movement.location) {
                if self.data.shows_on_hand(id.channel()) {
                    self.record_own_move(&id, sign * units, movement.occurred);
                }
            }
        }
    }

    /// Notes units that a channel itself took off sale or put back. It does that with its own sales and returns.
    pub(crate) fn record_on_sale(&mut self, movement: &NewMovement<'_>) {
        self.move_drafts(movement);
        self.explain_moved(movement);
        let Some(channel) = movement.channel else { return };
        let Some(channel_state) = self.data.channels.get(channel) else { return };
        if movement.occurred.is_some_and(|at| channel_state.is_before(at)) {
            return;
        }
        let sign = match movement.kind {
            MovementKind::Sale | MovementKind::Transfer => -1,
            MovementKind::Cancellation
            | MovementKind::Return
            | MovementKind::Receipt
            | MovementKind::Adjustment => 1,
            _ => return,
        };
        let shows_on_hand = channel_state.definition.shows_on_hand();
        let is_sale = movement.kind == MovementKind::Sale;
        let at = movement.ordered_at.filter(|_| is_sale).or(movement.occurred);
        let at = self.data.own_time(channel, at);
        let moved = self.moved_by(channel, movement);
        let paced = if is_sale { paced(movement, &moved) } else { None };
        let now = self.data.now;
        for (id, units) in &moved {
            let (units, is_paced) = (sign * units, paced == Some(id));
            if shows_on_hand && !is_paced {
                continue;
            }
            let is_uncertain = units < 0 && is_uncertain(movement, id, &moved);
            // One change for both, because each unpacks the listing and packs it again.
            let rest = self.change_listing(id, |listing| {
                // A first count is a level, so any order explains it.
                let at = at.filter(|_| !listing.discrepancy.is_uncounted());
                if is_paced {
                    listing.velocity.sold = listing.velocity.sold.saturating_add(sold(movement));
                }
                match (shows_on_hand, is_uncertain) {
                    (true, _) => None,
                    (false, true) => Some(-listing.maybe_sold(-units, at, now)),
                    (false, false) => Some(listing.moved(units, at, now)),
                }
            });
            if let Some(rest) = rest.flatten() {
                self.record_explained(id, units, rest, at);
            }
        }
    }

    /// Notes that a channel did not make these sales at the booking's location, as was assumed, but at another one.
    pub(crate) fn record_sold_elsewhere(&mut self, order: &str, movement: &NewMovement<'_>) {
        let Some(channel) = movement.channel else { return };
        // An order without a location is requested when it arrives.
        let request = self.data.reloads.get(&(channel.into(), order.into()));
        let arrived = request.map(|request| request.since);
        let at = self.data.own_time(channel, movement.ordered_at.or(movement.occurred));
        let moved = self.moved_by(channel, movement);
        for (id, units) in &moved {
            if is_uncertain(movement, id, &moved) {
                continue;
            }
            let existing = self.data.channels.get(channel).zip(self.data.listing_at(id));
            let Some((channel, listing)) = existing else { continue };
            let (terms, now) = (self.reading_terms(channel, &listing), self.data.now);
            let included = self.change_listing(id, |listing| {
                let included = listing.retract_sale(*units, at, arrived, terms, now);
                listing.range.recheck_hidden_drafts();
                included
            });
            if let Some(included @ 1..) = included {
                self.exclude_sales(id, included, at);
            }
        }
        if let Some(id) = paced(movement, &moved) {
            self.change_listing(id, |listing| {
                listing.velocity.sold = listing.velocity.sold.saturating_sub(sold(movement));
            });
        }
    }

    /// The listings that the channel may lower itself, and by how many units. Units that it sold at another
    /// location, such as a shop, are not in these quantities.
    pub(crate) fn moved_by(
        &self,
        channel: &str,
        movement: &NewMovement<'_>,
    ) -> Vec<(ListingId, i64)> {
        // A channel that knows the components of a kit takes them off sale too.
        let parts = movement.moves().filter(|(part, _)| *part != movement.sku);
        let all = parts.chain(core::iter::once((movement.sku, movement.quantity)));
        let places = all.flat_map(|(sku, units)| {
            self.meant(channel, sku, movement.location, movement.listing)
                .into_iter()
                .map(move |id| (id, units))
        });
        places.collect()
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
        // Skip other shops' adjustments: nobody types those into this shop too.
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

    /// Adapts the drafts to a movement of an order, before its units become open.
    fn move_drafts(&mut self, movement: &NewMovement<'_>) {
        let Some(name) = movement.channel else { return };
        let may_matter = match movement.kind {
            MovementKind::Sale => self.counts(name).held > 0,
            MovementKind::Cancellation | MovementKind::Fulfilment => true,
            _ => false,
        };
        if !may_matter {
            return;
        }
        let Some(channel) = self.data.channels.get(name) else { return };
        let opens = movement.occurred.is_none_or(|at| !channel.is_before(at));
        let (units, placed) = (movement.quantity, movement.ordered_at.or(movement.occurred));
        for id in self.meant(name, movement.sku, movement.location, movement.listing) {
            if self.data.listing_at(&id).is_some_and(|listing| listing.range.may_have_drafts()) {
                self.change_listing(&id, |listing| match movement.kind {
                    MovementKind::Sale => listing.range.sell_drafts(units, placed, opens),
                    // The confirmation of a push would replace the adapted quantity.
                    MovementKind::Cancellation if opens && listing.push.in_flight().is_none() => {
                        listing.range.restore_drafts(units);
                    }
                    _ => listing.range.recheck_hidden_drafts(),
                });
            }
        }
    }

    /// Notes how a movement changes shares.
    pub(super) fn record_share(&self, work: &mut Work, movement: &NewMovement<'_>) {
        let NewMovement { kind, channel, .. } = *movement;
        let sign = match kind {
            MovementKind::Sale | MovementKind::Hold | MovementKind::Grant => -1,
            MovementKind::Cancellation
            | MovementKind::Return
            | MovementKind::Release
            | MovementKind::Surrender => 1,
            MovementKind::Receipt => {
                for (sku, _) in movement.moves() {
                    work.shares.full.insert(sku.into());
                }
                return;
            }
            _ => return,
        };
        let sells = |name: &&str| {
            let channel = self.data.channels.get(*name);
            channel.is_some_and(|channel| !channel.definition.shows_on_hand())
        };
        let Some(channel) = channel.filter(sells) else { return };
        let kit = (!movement.parts.is_empty()).then_some((movement.sku, movement.quantity));
        for (sku, units) in movement.moves().chain(kit) {
            // If several listings may have sold it, the first one is charged. The next rebalance evens that out.
            let site = movement.site.unwrap_or(movement.location);
            let Some(ListingId { key, sku }) =
                self.meant(channel, sku, site, movement.listing).into_iter().next()
            else {
                continue;
            };
            work.shares.charge(&sku, &key, sign * units);
        }
    }
}

/// The listing whose velocity follows a sale: the first one of the sold SKU.
fn paced<'a>(movement: &NewMovement<'_>, moved: &'a [(ListingId, i64)]) -> Option<&'a ListingId> {
    moved.iter().map(|(id, _)| id).find(|ListingId { sku, .. }| *sku == movement.sku)
}

fn sold(movement: &NewMovement<'_>) -> u64 {
    u64::try_from(movement.quantity).unwrap_or(0)
}

/// Returns true for a listing that the channel may or may not have lowered: that of a kit's component, or one of several.
fn is_uncertain(
    movement: &NewMovement<'_>,
    ListingId { sku, .. }: &ListingId,
    all: &[(ListingId, i64)],
) -> bool {
    let has_several = || {
        all.iter()
            .filter(|(ListingId { sku: listed_sku, .. }, _)| listed_sku == sku)
            .nth(1)
            .is_some()
    };
    *sku != movement.sku || has_several()
}
