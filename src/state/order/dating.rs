//! The time at which the goods of a line moved, which decides whether a count includes them.
//!
//! A later fact may carry a shipment to another location, or to another order of its sale. No goods move then, so these
//! bookings get the time of the shipment.

use alloc::collections::BTreeMap;
use alloc::string::String;

use super::{Order, OrderLine, OrderPlace};
use crate::Millis;

/// The change that a sale owes to the units on hand of one SKU.
#[derive(Clone, Copy, Default)]
struct OwedGoods {
    units: i64,
    /// The newest [`OrderLine::moved_at`] of its lines.
    moved_at: Millis,
}

impl OrderLine {
    /// The time for its movements of units on hand, if it has one.
    pub(crate) fn goods_time(&self) -> Option<Millis> {
        (self.moved_at > 0).then_some(self.moved_at)
    }

    /// Notes the time of a shipment or return that waits for an image or a SKU.
    pub(crate) fn note_waiting_goods(&mut self, at: Millis) {
        if self.version == 0 || self.sku.is_none() {
            self.moved_at = self.moved_at.max(at);
        }
    }

    fn owed_goods(&self, whole: u64) -> i64 {
        self.due(whole).net().1 - self.moved.net().1
    }
}

/// Sets [`OrderLine::moved_at`] for the lines of one sale, before they are booked. `happened` is the time of the fact.
pub(crate) fn date_goods(orders: &mut [(OrderPlace, Order)], happened: Option<Millis>) {
    let mut by_sku: BTreeMap<String, OwedGoods> = BTreeMap::new();
    for (_, order) in orders.iter().filter(|_| orders.len() > 1) {
        for line in order.lines.values() {
            let Some(sku) = &line.sku else { continue };
            let sum = by_sku.entry(sku.clone()).or_default();
            sum.units += line.owed_goods(order.whole);
            sum.moved_at = sum.moved_at.max(line.moved_at);
        }
    }
    for (_, order) in orders {
        let is_before = happened.is_some_and(|at| order.is_before(at));
        for line in order.lines.values_mut() {
            let (units, at) = (line.owed_goods(order.whole), happened.unwrap_or(line.version));
            let has_waited =
                line.moved_at > 0 && line.moved.fulfilled == 0 && line.moved.returned == 0;
            // A fact from before the channel was known corrects a booked shipment.
            if units == 0 || has_waited || is_before && units > 0 {
                continue;
            }
            match line.sku.as_ref().and_then(|sku| by_sku.get(sku)) {
                Some(sale) if sale.units.signum() != units.signum() => {
                    if line.moved.net().1 == 0 {
                        line.moved_at = sale.moved_at.min(at);
                    }
                }
                _ => line.moved_at = at,
            }
        }
    }
}
