//! Mirrors the free quantity of an ERP, and its purchase orders.
//!
//! *Free* units are those that the ERP can still promise. A *level* is the stock of a SKU at a
//! location. Its *part*, an `ErpLevel`, holds the ERP's last report and the units blocked by it.
//!
//! The ledger commits the units of orders by itself. Other units that the ERP does not call free are *blocked*: they count as
//! reserved, so that no channel offers them. A poll reads movements first and stock last, and a webhook may overtake it. So:
//!
//! - A reservation or an expected receipt has the id of its movement, and ends when that is booked.
//! - Units that are not free for an unknown reason are blocked once two polls find them. Their order may be on its way.
//! - Blocked units return to sale only when the ERP calls them free.

use alloc::string::String;
use alloc::vec::Vec;

use records::channel::connections::Stage;

use super::{FreeStock, OnHand, OpenMove};
use crate::engine::order_index::OrderSet;
use crate::engine::{Engine, Work};
use crate::ledger::{Comparison, ErpLevel, MovementKind};
use crate::order::Order;
use crate::stock::booking::NewMovement;
use crate::{Amount, Id, Millis};

pub use records::erp::free::BlockReason;

impl Engine {
    /// Returns true if a row of a poll can change the ledger. A node leaves the other rows out of the log.
    #[must_use]
    pub fn is_stock_news(&self, channel: &str, row: &OnHand, began: Millis) -> bool {
        if self.data.can_be_master(channel) {
            return self.is_master_news(channel, row, began);
        }
        self.compared_sku(channel, row, began).is_some()
            || self.next_erp_level(channel, row, began).is_some()
    }

    /// The SKU of a row and the part that its level must have; `None` if it has that already.
    fn next_erp_level(
        &self,
        channel: &str,
        row: &OnHand,
        began: Millis,
    ) -> Option<(String, Option<ErpLevel>)> {
        let data = &self.data;
        let mut free = row.free.clone()?;
        data.channels.get(channel).filter(|channel| channel.leaving.is_none())?;
        let sku = data.names.resolve(channel, Some(&row.listing), row.sku.as_deref())?;
        data.stock.get(sku.as_str()).filter(|stock| !stock.status.is_stockless)?;
        if data.kits.components(&sku).is_some() {
            return None;
        }
        let level = data.level(&sku, &row.location).unwrap_or_default();
        let last = level.erp.as_deref().cloned().unwrap_or_default();
        let compared = level.compared_with(channel);
        if compared.is_some_and(|comparison| comparison.units > 0 && comparison.since > began)
            && free.incoming_units() < last.free.incoming_units()
        {
            // Goods arrived during the poll. Their pre-orders stay covered until the next poll books the receipt.
            free.incoming.clone_from(&last.free.incoming);
        }
        self.drop_recorded_moves(channel, &mut free);
        // The ledger's surplus is for sale if it is pushed, if a person said that it is right, or until the opening count.
        let is_doubted = compared.is_some_and(|compared| compared.is_disputed)
            && data.connections.stage(channel) == Stage::Done;
        let own = level.exact_on_hand();
        if let Some(ordered) = free.ordered.take() {
            // A shop may have shipped a kit whose delivery is still open in the ERP.
            let shipped =
                row.units - own + compared.map(Comparison::others_sum).unwrap_or_default();
            let counted = self.committed_with_erp(&sku, &row.location) + shipped.positive();
            free.other += (ordered.remainders - (counted - ordered.units).positive()).positive();
        }
        // A part of a unit that has left the ERP stays blocked until the comparison has booked it.
        let is_rounded = compared
            .is_some_and(|comparison| comparison.units == 0 && comparison.rounded.is_some());
        let on_hand = if is_doubted || is_rounded { own } else { own.min(row.units) };
        let excess = on_hand - level.exact_committed() - free.units.positive();
        let (taken, excess) = (free.taken(), excess.positive());
        let confirmed = (taken + free.archived).max(last.excess).max(last.blocked);
        let blocked = taken.max(excess.min(confirmed)).min(own).positive();
        let is_needed = blocked > 0 || excess > 0 || !free.incoming.is_empty();
        let mut next =
            ErpLevel { channel: channel.into(), free, blocked, excess, unexplained_since: None };
        if next.unexplained() > 0 {
            next.unexplained_since = last.unexplained_since.or(Some(data.now));
        }
        let next = is_needed.then_some(next);
        (!level.follows(next.as_ref())).then_some((sku, next))
    }

    /// Removes the planned movements that were made after a reading.
    pub(super) fn drop_recorded_moves(&self, channel: &str, free: &mut FreeStock) {
        for moves in [&mut free.reservations, &mut free.promised, &mut free.incoming] {
            moves.retain(|one| {
                one.units > 0 && self.is_move_recorded(channel, &one.id) != Some(true)
            });
        }
    }

    /// The amount of a SKU that is committed at a location by sales that an ERP also has.
    pub(super) fn committed_with_erp(&self, sku: &str, location: &str) -> Amount {
        let is_in_erp = |order: Order| {
            order.erp.is_some()
                || order.same_sale.iter().any(|sibling| self.data.shows_on_hand(&sibling.channel))
        };
        let open = self.order_index.ranks(OrderSet::OpenOf(sku), None).filter(|rank| {
            self.data
                .orders
                .entries()
                .at_rank(*rank)
                .is_some_and(|(_, order)| is_in_erp(order.get()))
        });
        let mut all = self.data.ordered_units(&open.collect::<Vec<_>>());
        all.remove(&(sku.into(), location.into())).unwrap_or_default()
    }

    /// Makes a level follow a row of a poll that began at this time, after its comparison.
    pub(crate) fn follow_free(&mut self, work: &mut Work, erp: &str, row: &OnHand, began: Millis) {
        if let Some((sku, next)) = self.next_erp_level(erp, row, began) {
            self.put_erp_level(work, erp, (&sku, &row.location), next);
        }
    }

    /// Stores `next` as the level's `ErpLevel`, and records the resulting changes of its incoming and blocked units.
    pub(super) fn put_erp_level(
        &mut self,
        work: &mut Work,
        channel: &str,
        (sku, location): (&str, &str),
        next: Option<ErpLevel>,
    ) {
        let level = self.data.level(sku, location).unwrap_or_default();
        let cause = alloc::format!("{channel}:stock");
        for (reference, units) in level.incoming_changes(next.as_ref()) {
            let movement = NewMovement {
                channel: Some(channel),
                is_reported: true,
                reference: (!reference.is_empty()).then(|| reference.into()),
                ..NewMovement::new(work, MovementKind::Incoming, sku, units, location, &cause)
            };
            // A level with too many references takes no further one. The next poll tries again.
            let _ = self.write_lines(work, &movement);
        }
        self.block(work, channel, (sku, location), next);
    }

    /// Stores `next` as the level's `ErpLevel`, and records the resulting change of its blocked units.
    pub(super) fn block(
        &mut self,
        work: &mut Work,
        channel: &str,
        (sku, location): (&str, &str),
        next: Option<ErpLevel>,
    ) {
        let before = self.data.level(sku, location).unwrap_or_default().blocked();
        let (kind, units, reason) =
            match next.as_ref().map_or(Amount::ZERO, |next| next.blocked) - before {
                more if more > 0 => (MovementKind::Hold, more, "not free in the ERP"),
                more => (MovementKind::Release, -more, "no longer blocked by the ERP"),
            };
        let cause = alloc::format!("{channel}:stock");
        let movement = NewMovement {
            channel: Some(channel),
            is_reported: true,
            reason: Some(reason),
            ..NewMovement::new(work, kind, sku, 0, location, &cause).of_amount(units)
        };
        if units == 0 || self.write_lines(work, &movement).is_ok() {
            self.stock_mut(sku).levels.entry(location).erp = next.map(Into::into);
        }
    }

    /// Follows a movement that an ERP has made, and that was just booked. Units that leave end their reservation. Units that
    /// arrive go to the reservations that lacked them.
    pub(crate) fn follow_reserved(
        &mut self,
        work: &mut Work,
        id: &str,
        movement: &NewMovement<'_>,
    ) {
        let NewMovement { sku, location, quantity, .. } = *movement;
        let left = movement.kind.on_hand_sign().map_or(0, |sign| -sign * quantity);
        let Some(level) = self.data.level(sku, location) else { return };
        if left == 0 {
            return;
        }
        let own = level.erp.as_deref().filter(|erp| movement.channel == Some(erp.channel.as_str()));
        let Some(mut next) = own.cloned() else { return };
        let channel = next.channel.clone();
        if left < 0 {
            next.blocked = next.blocked.max(next.free.taken().min(level.exact_on_hand()));
            return self.block(work, &channel, (sku, location), Some(next));
        }
        let mut ended = 0;
        for moves in [&mut next.free.reservations, &mut next.free.promised] {
            if let Some(planned) = moves.iter_mut().find(|one| one.id == id) {
                let units = planned.units.min(left - ended);
                planned.units -= units;
                ended += units;
            }
        }
        if ended == 0 && movement.kind == MovementKind::Fulfilment && level.followed().is_some() {
            // An unplanned shipment may close a till session. If it does not, the reading that follows it blocks the units again.
            let all = next.free.reservations.iter_mut();
            for sold in all.filter(|one| one.id.starts_with(OpenMove::TILL_PREFIX)) {
                let units = sold.units.min(left - ended);
                sold.units -= units;
                ended += units;
            }
        }
        // Blocked units may have left otherwise, as when an expired lot is scrapped. They are no shortfall.
        let released =
            (-level.exact_available()).min(left.into()).max(ended.into()).min(next.blocked);
        (next.blocked, next.excess) =
            (next.blocked - released, (next.excess - released).positive());
        if released > ended && level.followed().is_none() {
            self.request_poll(&channel, work.stamp.now);
        }
        self.block(work, &channel, (sku, location), Some(next));
    }

    /// Frees a level for which an ERP reports no product any more. Its pending shipments are still tracked.
    pub(crate) fn end_erp_level(&mut self, work: &mut Work, erp: &str, sku: &str, location: &str) {
        let own = self.data.level(sku, location).and_then(|level| level.erp);
        if own.is_some_and(|own| own.channel == erp) {
            self.put_erp_level(work, erp, (sku, location), None);
        }
        if self.data.master_of(sku, location).is_some_and(|master| master == erp)
            && let Some(compared) = self.stock_mut(sku).levels.entry(location).compared.as_mut()
        {
            compared.followed.get_or_insert_default().is_unreported = true;
        }
    }

    /// Frees the levels of a SKU that follow a removed ERP.
    pub(crate) fn end_levels_of_removed_erps(&mut self, work: &mut Work, sku: &str) {
        let stock = self.data.stock.get(sku);
        let levels = stock.into_iter().flat_map(|stock| stock.levels.iter());
        let stays = |erp: &Id| {
            self.data.channels.get(erp.as_str()).is_some_and(|channel| channel.leaving.is_none())
        };
        let followed = levels.filter_map(|(at, level)| Some((at, level.erp?.channel)));
        for (location, erp) in followed.filter(|(_, erp)| !stays(erp)).collect::<Vec<_>>() {
            self.put_erp_level(work, &erp, (sku, &location), None);
        }
    }
}
