//! Tracks what happens at a [master's](super::master) levels between its readings.
//!
//! A *pending shipment* has left the ledger, but the ERP has not booked it. It stays deducted from the ERP's stock until the
//! ERP ships the same sale, the units come back, or the ERP counts the product. One order of each sale keeps the sale's part.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use records::erp::master::PendingShipment;

use crate::engine::Engine;
use crate::ledger::{Comparison, MovementKind};
use crate::limits::DAY_MS;
use crate::order::{Order, OrderId, OrderLine, OrderSet};
use crate::stock::booking::NewMovement;
use crate::{Amount, Id, Millis};

/// A followed level before a sale is settled.
pub(crate) struct LevelBefore {
    on_hand: Amount,
    /// The sale's part of the unclaimed shipments.
    claim: Amount,
}

/// Followed levels by SKU and location.
pub(crate) type FollowedLevels = BTreeMap<(String, Id), LevelBefore>;

/// The amount of a SKU in some units of a line, of which the first may have left as other goods.
fn amount_in(line: &OrderLine, sku: &str, units: i64) -> Amount {
    let each = |parts: Vec<(String, Amount)>| {
        parts.into_iter().find(|(part, _)| part == sku).map_or(Amount::ZERO, |(_, each)| each)
    };
    let own = each(line.takes());
    let others = line.shipped_as_others(units).map(|(other, n)| (each(other.takes()) - own) * n);
    own * units + others.sum::<Amount>()
}

/// The amount of a SKU that a sale has shipped in the ledger, and not in the ERP.
pub(super) fn unbooked(sale: &[(OrderId, Order)], sku: &str) -> Amount {
    let [mut in_ledger, mut in_erp, mut wanted] = [Amount::ZERO; 3];
    for (_, order) in sale {
        for line in order.lines.values() {
            // The ERP never ships units that a shop wrote off.
            let shipped = line.moved.fulfilled - line.written_off(order.complete_version);
            in_ledger += amount_in(line, sku, shipped.max(0));
            if order.erp.is_some() {
                let units = line.decided(order.complete_version);
                in_erp += amount_in(line, sku, line.implied(order.complete_version).fulfilled);
                wanted += amount_in(line, sku, units.sold - units.cancelled);
            }
        }
        for (_, part) in order.erp_remainders().filter(|(line, _)| line.sku.as_deref() == Some(sku))
        {
            in_erp += part.shipped;
            wanted += part.wanted;
        }
    }
    let mut traits = sale.iter().filter_map(|(_, order)| order.erp.as_deref());
    let due = if traits.any(|erp| erp.ships_elsewhere) { in_ledger.min(wanted) } else { in_ledger };
    // The ERP rounds to its step.
    if in_erp > 0 && due - in_erp < Amount::ERP_STEP { Amount::ZERO } else { due - in_erp }
}

impl Engine {
    /// Changes the comparison of a level that follows a master.
    fn change_followed<T>(
        &mut self,
        (sku, location): (&str, &str),
        change: impl FnOnce(&mut Comparison) -> T,
    ) -> Option<T> {
        self.data.level(sku, location)?.followed()?;
        let mut level = self.stock_mut(sku).levels.entry(location);
        level.compared.as_deref_mut().map(change)
    }

    /// The pending shipments of a level whose orders the ERP has, and so counts as demand.
    pub(super) fn pending_with_erp(
        &self,
        sku: &str,
        location: &str,
        compared: &Comparison,
    ) -> Amount {
        let ended_through = compared.followed.unwrap_or_default().ended_through;
        let orders = self.orders_in(OrderSet::PendingOf(sku)).map(|(_, order)| order.get());
        let in_erp = orders
            .filter(|order| order.same_sale.iter().any(|copy| copy.channel == compared.channel));
        let all = in_erp.flat_map(|order| order.pending_shipments);
        let own =
            all.filter(|one| one.sku == sku && one.location == location && one.at > ended_through);
        own.map(|shipment| shipment.amount).sum()
    }

    /// The time up to which the pending shipments of a SKU's level are overdue. Late delivery orders have their own
    /// conditions, so it ends before the first shipment that awaits one.
    pub(super) fn overdue_through(&self, sku: &str, compared: &Comparison) -> Millis {
        let mut through = self.data.now.saturating_sub(DAY_MS);
        let erp = self.data.channels.get(compared.channel.as_str());
        if erp.is_some_and(|erp| erp.erp.delivers) && compared.pending_through(through) > 0 {
            for previous in self.data.history_names(sku) {
                for (id, order) in self.orders_in(OrderSet::UndeliveredOf(previous.name.as_str())) {
                    let sale = self.data.stored_sale(id, &order.get().same_sale);
                    let all = sale.iter().flat_map(|(_, order)| &order.pending_shipments);
                    through = all.map(|one| one.at.saturating_sub(1)).fold(through, Millis::min);
                }
            }
        }
        through
    }

    /// Makes the readings of a level that began earlier stale.
    pub(crate) fn record_master_move(&mut self, level: (&str, &str)) {
        let now = self.data.now;
        self.change_followed(level, |compared| {
            compared.followed.get_or_insert_default().moved_at = now;
        });
    }

    /// Notes a movement without an order at the followed levels that it changed.
    pub(crate) fn record_for_master(&mut self, movement: &NewMovement<'_>) {
        if !movement.kind.changes_on_hand() || !self.has_master() {
            return;
        }
        let at = movement.occurred.map_or(self.data.now, |at| at.min(self.data.now));
        for (sku, amount) in movement.amounts() {
            for location in movement.to_location.into_iter().chain([movement.location]) {
                let Some(master) = self.data.followed_erp(sku, location) else { continue };
                if movement.is_reported && movement.channel == Some(master.as_str()) {
                    self.record_master_move((sku, location));
                    continue;
                }
                self.change_followed((sku, location), |compared| {
                    if movement.kind == MovementKind::Fulfilment {
                        compared.add_pending(at, amount);
                    } else {
                        compared.followed.get_or_insert_default().is_written = true;
                    }
                });
            }
        }
    }

    /// The followed levels of the goods in an order's sale.
    pub(crate) fn followed_levels(&self, id: &OrderId, order: &Order) -> FollowedLevels {
        let mut levels = FollowedLevels::new();
        if !self.has_master() {
            return levels;
        }
        let copies: Vec<Order> = order.same_sale.iter().filter_map(|id| self.order(id)).collect();
        for member in copies.iter().chain([order]) {
            let others = member.lines.values().flat_map(|line| &line.other_goods);
            let goods = member.lines.values().flat_map(OrderLine::takes);
            let goods = goods.chain(others.flat_map(records::order::goods::OtherGoods::takes));
            let pending = member.pending_shipments.iter().map(|shipment| shipment.sku.clone());
            for sku in goods.map(|(sku, _)| sku).chain(pending) {
                let sku = self.data.current_sku(&sku);
                let all =
                    self.data.stock.get(sku).into_iter().flat_map(|stock| stock.levels.iter());
                let followed = all.filter(|(_, level)| level.followed().is_some());
                for (at, level) in followed {
                    let (on_hand, claim) =
                        (level.exact_on_hand(), self.unclaimed_part(id, order, sku, &at));
                    levels.insert((sku.into(), at), LevelBefore { on_hand, claim });
                }
            }
        }
        levels
    }

    /// Updates the pending shipments of an order's sale, which has been settled since its levels were `before`.
    pub(crate) fn track_pending(&mut self, id: &OrderId, before: &FollowedLevels, at: Millis) {
        let Some(order) = self.order(id) else { return };
        let is_by_erp = order.erp.is_some();
        let copies = order.same_sale.iter().filter_map(|id| Some((id.clone(), self.order(id)?)));
        let mut sale: Vec<(OrderId, Order)> = copies.collect();
        sale.push((id.clone(), order));
        sale.sort_by_key(|(id, order)| (order.erp.is_some(), id.clone()));
        let mut pending: Vec<PendingShipment> =
            sale.iter().flat_map(|(_, order)| order.pending_shipments.clone()).collect();
        for shipment in &mut pending {
            shipment.sku = self.data.current_sku(&shipment.sku).into();
        }
        for ((sku, location), before) in before {
            if before.claim > 0 {
                pending.extend(self.take_unclaimed(sku, location, before.claim));
            }
            let amount =
                before.on_hand - self.data.level(sku, location).unwrap_or_default().exact_on_hand();
            if amount != 0 && is_by_erp {
                self.record_master_move((sku, location));
            }
            if amount < 0 {
                let here =
                    pending.iter_mut().filter(|one| one.sku == *sku && one.location == *location);
                self.end_shipments(here, -amount);
            } else if amount > 0 && unbooked(&sale, sku) > 0 {
                let at =
                    self.change_followed((sku, location), |level| level.add_pending(at, amount));
                let (sku, location) = (sku.clone(), location.as_str().into());
                pending.extend(at.map(|at| PendingShipment { sku, location, amount, at }));
            }
        }
        let mut totals: BTreeMap<String, Amount> = BTreeMap::new();
        for shipment in &pending {
            *totals.entry(shipment.sku.clone()).or_default() += shipment.amount;
        }
        for (sku, total) in totals {
            let booked = total - unbooked(&sale, &sku);
            self.end_shipments(pending.iter_mut().filter(|one| one.sku == sku), booked);
        }
        pending.retain(|shipment| shipment.amount > 0);
        for (id, mut order) in sale {
            let own = core::mem::take(&mut pending);
            if order.pending_shipments != own {
                order.pending_shipments = own;
                self.put_order(id, &order);
            }
        }
    }

    /// Turns `amount` of a level's unclaimed shipments into a pending shipment of a sale.
    fn take_unclaimed(
        &mut self,
        sku: &str,
        location: &str,
        amount: Amount,
    ) -> Option<PendingShipment> {
        self.change_followed((sku, location), |compared| {
            let followed = compared.followed.get_or_insert_default();
            followed.unclaimed -= amount;
            PendingShipment {
                sku: sku.into(),
                location: location.into(),
                amount,
                at: followed.unclaimed_at,
            }
        })
    }

    /// Takes an amount off some pending shipments, oldest first.
    fn end_shipments<'a>(
        &mut self,
        shipments: impl Iterator<Item = &'a mut PendingShipment>,
        mut rest: Amount,
    ) {
        for PendingShipment { sku, location, amount, at } in shipments {
            let part = rest.min(*amount);
            if part > 0 {
                (*amount, rest) = (*amount - part, rest - part);
                self.change_followed((sku, location), |level| level.remove_pending(*at, part));
                self.record_master_move((sku, location));
            }
        }
    }
}
