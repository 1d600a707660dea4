//! Detects a *sale* (an order and its copies on other channels) whose orders name different
//! products.
//!
//! That happens when a product is changed in only one of them. It is unknown which product will be
//! packed, so both are deducted and the order is flagged for a person. If both ship, a count is
//! requested.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use crate::Amount;
use crate::engine::{Engine, Work};
use crate::order::{Order, OrderId, OrderLine};

/// Units by SKU. A kit counts as its components.
type Goods = BTreeMap<String, Amount>;

/// Adds some units of a line, of which `shipped` have left.
fn add(goods: &mut Goods, line: &OrderLine, units: i64, shipped: i64) {
    let others = || line.shipped_as_others(shipped);
    let own = (line.takes(), units - others().map(|(_, units)| units).sum::<i64>());
    for (parts, units) in others().map(|(other, units)| (other.takes(), units)).chain([own]) {
        for (sku, each) in parts {
            *goods.entry(sku).or_default() += each * units;
        }
    }
}

impl Engine {
    /// Sets [`Order::differs_from_copies`] for a sale that is about to be booked. Returns its orders if it is about to ship
    /// more than any of its channels has ordered.
    pub(super) fn compare_copies(&self, orders: &mut [(OrderId, Order)]) -> Vec<OrderId> {
        let mut ordered: BTreeMap<&str, Goods> = BTreeMap::new();
        let (mut taken, mut shipped, mut ships) = (Goods::new(), Goods::new(), false);
        for (OrderId { channel, .. }, order) in orders.iter() {
            for (line, part) in order.erp_remainders() {
                let own = ordered.entry(channel).or_default();
                *own.entry(line.sku.clone().unwrap_or_default()).or_default() += part.wanted;
            }
            for line in order.lines.values().filter(|line| line.sku.is_some()) {
                let (own, due) =
                    (line.decided(order.complete_version), line.due(order.complete_version));
                add(
                    ordered.entry(channel).or_default(),
                    line,
                    own.sold - own.cancelled,
                    own.fulfilled,
                );
                add(&mut taken, line, due.sold - due.cancelled, due.fulfilled);
                add(&mut shipped, line, due.fulfilled, due.fulfilled);
                ships |= due.net().1 < line.moved.net().1;
            }
        }
        // Apps add lines for fees and shipping.
        let is_stocked = |sku: &str| self.data.is_established(sku) && !self.data.is_stockless(sku);
        let [takes_more, ships_more] = [taken, shipped].map(|goods| {
            let lacks = |own: &Goods| {
                goods.iter().any(|(sku, units)| {
                    *units >= own.get(sku).copied().unwrap_or_default() + Amount::ERP_STEP
                        && is_stocked(sku)
                })
            };
            !ordered.is_empty() && ordered.values().all(lacks)
        });
        // A delivery in an ERP follows its order by itself.
        let follows = orders
            .iter()
            .any(|(_, order)| order.delivery.as_ref().is_some_and(|delivery| delivery.is_due()));
        let mut differs = takes_more && !follows;
        for (_, order) in orders.iter_mut() {
            order.differs_from_copies = differs && order.open() > 0;
            differs &= !order.differs_from_copies;
        }
        if ships && ships_more {
            orders.iter().map(|(order_id, _)| order_id.clone()).collect()
        } else {
            Vec::new()
        }
    }

    /// Asks for counts of the goods that an order has shipped.
    pub(super) fn mark_shipped_uncertain(&mut self, work: &mut Work, order_id: &OrderId) {
        let Some(order) = self.order(order_id) else { return };
        for (id, line) in &order.lines {
            for (location, _) in
                line.shipped_at(order.places.get(id)).iter().filter(|(_, units)| **units > 0)
            {
                for (sku, _) in line.takes() {
                    self.request_count(work, &sku, location);
                }
            }
        }
    }
}
