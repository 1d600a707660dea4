//! Dates the shipments and returns of order lines. The time decides whether a stock count already
//! includes them.
//!
//! A *sale* is an order with its copies in other channels. A line *owes* the change of the units on
//! hand that is due and not yet *booked*: recorded in the ledger.
//!
//! A later *fact*, an event that a channel reports, may carry a shipment to another location, or to
//! another order of its sale. No goods move then, so these bookings get the time of the shipment. A
//! booking of several shipments is divided by their times.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use super::{Order, OrderId};
use crate::Millis;

pub use records::order::dating::DatedUnits;

use records::order::dating::take_last;

/// The change that a sale owes to the units on hand of one SKU.
#[derive(Default)]
struct OwedGoods {
    /// Shipments that their lines do not book.
    spare: Vec<DatedUnits>,
    units: i64,
    /// The newest `OrderLine::moved_at` of its lines.
    moved_at: Millis,
}

/// Sets the times of the lines of one sale, before they are booked. `happened` is the time of the fact.
pub(crate) fn date_goods(orders: &mut [(OrderId, Order)], happened: Option<Millis>) {
    let mut by_sku: BTreeMap<String, OwedGoods> = BTreeMap::new();
    if orders.len() > 1 {
        for (_, order) in &*orders {
            for line in order.lines.values() {
                let Some(sku) = &line.sku else { continue };
                let sum = by_sku.entry(sku.clone()).or_default();
                sum.units += line.owed_goods(order.complete_version);
                sum.moved_at = sum.moved_at.max(line.moved_at);
                let spare = line.dated_units() - line.due(order.complete_version).fulfilled;
                sum.spare.extend(take_last(&mut line.shipments.clone(), spare));
            }
        }
    }
    for (_, order) in orders {
        let is_before = happened.is_some_and(|at| order.is_before(at));
        for line in order.lines.values_mut() {
            let (units, at) =
                (line.owed_goods(order.complete_version), happened.unwrap_or(line.version));
            let has_waited =
                line.moved_at > 0 && line.moved.fulfilled == 0 && line.moved.returned == 0;
            if line.has_returns() && line.moved.fulfilled > 0 {
                line.shipments.clear();
            }
            // A fact from before the channel was known corrects a booked shipment.
            if units == 0 || is_before && units > 0 {
                continue;
            }
            let sale = line.sku.as_ref().and_then(|sku| by_sku.get_mut(sku));
            let carried = sale.as_ref().filter(|sale| sale.units.signum() != units.signum());
            let at = carried.map_or(at, |sale| sale.moved_at.min(at));
            if !has_waited && (carried.is_none() || line.moved.net().1 == 0) {
                line.moved_at = at;
            }
            if units > 0 && carried.is_none() && !has_waited {
                // Goods have come back.
                line.shipments.clear();
            }
            let mut undated =
                (line.due(order.complete_version).fulfilled - line.dated_units()).min(-units);
            for taken in sale.map(|sale| take_last(&mut sale.spare, undated)).unwrap_or_default() {
                line.record_shipment(taken.at.min(at), taken.units);
                undated -= taken.units;
            }
            // Release 0.3 stored no times.
            if at > 0 {
                line.record_shipment(at, undated);
            }
        }
    }
}
