//! Finds the [pending shipments](super::pending) that a level inherits when it begins to follow its master.
//!
//! The index of orders finds a shipment whose delivery is due, or whose copy is open in the ERP. Other shipments are known
//! only as a sum, which is *unclaimed* until the ERP gets their sales.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use records::erp::master::PendingShipment;

use super::DeliveryLine;
use super::delivery::sum;
use super::pending::unbooked;
use crate::Amount;
use crate::engine::Engine;
use crate::engine::data::Data;
use crate::engine::order_index::{OrderIndex, OrderSet};
use crate::ledger::{Comparison, Level};
use crate::order::{Order, OrderId};

/// The pending shipments of a level, by the order that keeps each.
pub(super) type Inherited = BTreeMap<OrderId, PendingShipment>;

impl Data {
    /// The stored orders of a sale. The first keeps its pending shipments.
    pub(super) fn stored_sale(&self, id: &OrderId, copies: &[OrderId]) -> Vec<(OrderId, Order)> {
        let stored = copies.iter().chain([id]).filter_map(|id| {
            let mut order = self.orders.get(id)?.get();
            self.names.renames.follow_order(&mut order);
            Some((id.clone(), order))
        });
        let mut sale: Vec<(OrderId, Order)> = stored.collect();
        sale.sort_by_key(|(id, order)| (order.erp.is_some(), id.clone()));
        sale
    }

    /// The amount that a sale has shipped from a level, and that the ERP has yet to book.
    pub(super) fn unbooked_at(
        &self,
        sale: &[(OrderId, Order)],
        sku: &str,
        location: &str,
    ) -> Amount {
        let here = |lines: &[DeliveryLine]| -> Amount {
            let own = lines.iter().filter(|line| line.sku == sku && line.location == location);
            own.map(|line| line.shipped).sum()
        };
        let mut amount = Amount::ZERO;
        for (_, order) in sale {
            let (alone, version) = (|| core::iter::once(order), order.complete_version);
            amount += here(&sum(self, alone(), |line| [line.moved.fulfilled; 2]));
            if order.erp.is_some() {
                amount -= here(&sum(self, alone(), |line| [line.implied(version).fulfilled; 2]));
            } else if let Some(delivery) = order.delivery.as_ref().filter(|one| !one.due.is_empty())
            {
                amount -= here(&delivery.before);
            }
        }
        amount.min(unbooked(sale, sku)).positive()
    }

    /// The shipments of a level whose deliveries are due or wait, or whose copies are open in the ERP.
    pub(super) fn unbooked_shipments(
        &self,
        index: &OrderIndex,
        sku: &str,
        location: &str,
    ) -> Inherited {
        let mut found = Inherited::new();
        for previous in self.history_names(sku) {
            let name = previous.name.as_str();
            let sets = [
                OrderSet::OpenAtChannel(name),
                OrderSet::OpenOf(name),
                OrderSet::UndeliveredOf(name),
            ];
            let ranks = sets.into_iter().flat_map(|set| index.ranks(set, None));
            for (id, packed) in ranks.filter_map(|rank| self.orders.entries().at_rank(rank)) {
                let order = packed.get();
                if order.erp.is_none()
                    && order.delivery.as_ref().is_none_or(|one| one.due.is_empty())
                {
                    continue;
                }
                let sale = self.stored_sale(id, &order.same_sale);
                let amount = self.unbooked_at(&sale, sku, location);
                if amount > 0
                    && let Some((keeper, first)) = sale.first()
                    && first.erp.is_none()
                {
                    let (sku, location, at) = (sku.into(), location.into(), first.touched);
                    found.insert(keeper.clone(), PendingShipment { sku, location, amount, at });
                }
            }
        }
        found
    }
}

/// Adds the shipments of known orders to a comparison that has just begun to follow an ERP with this amount on hand.
pub(super) fn inherit(
    compared: &mut Comparison,
    level: &Level,
    in_erp: Amount,
    shipments: &mut Inherited,
) {
    let others = level.compared.iter().flat_map(|before| &before.others);
    let entered: Amount = others.map(|other| other.units.positive()).sum();
    // A count changes the ERP's quantity without a movement, so the shortage proves nothing then.
    if compared.counted.is_none() {
        let known = shipments.values().map(|shipment| shipment.amount).sum();
        compared.fit_to_shortage(in_erp + entered - level.exact_on_hand(), known);
    }
    for shipment in shipments.values_mut() {
        shipment.at = compared.add_pending(shipment.at, shipment.amount);
    }
}

impl Engine {
    /// Gives inherited shipments to their orders, so that the ERP's bookings end them.
    pub(super) fn keep_inherited(&mut self, shipments: Inherited) {
        for (id, shipment) in shipments {
            let Some(mut order) = self.order(&id) else { continue };
            order
                .pending_shipments
                .retain(|one| one.sku != shipment.sku || one.location != shipment.location);
            order.pending_shipments.push(shipment);
            self.put_order(id, &order);
        }
    }

    /// The part of a level's unclaimed shipments that belongs to an order's sale, before the order is settled.
    pub(super) fn unclaimed_part(
        &self,
        id: &OrderId,
        order: &Order,
        sku: &str,
        location: &str,
    ) -> Amount {
        let followed = self.data.level(sku, location).and_then(|level| level.followed());
        let followed = followed.unwrap_or_default();
        if order.erp.is_none() || followed.unclaimed == 0 {
            return Amount::ZERO;
        }
        let sale = self.data.stored_sale(id, &order.same_sale);
        let all = sale.iter().flat_map(|(_, order)| &order.pending_shipments);
        let own =
            all.filter(|one| self.data.current_sku(&one.sku) == sku && one.location == location);
        let tracked: Amount = own.map(|shipment| shipment.amount).sum();
        (self.data.unbooked_at(&sale, sku, location) - tracked).positive().min(followed.unclaimed)
    }
}
