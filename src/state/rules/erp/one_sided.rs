//! Finds *one-sided* events: shipments and cancellations that only the ERP or only the shop has.
//!
//! A *sale* is a shop's order with its counterparts, such as a *delivery* (a delivery order that a
//! node creates in the ERP) or a *copy* that other software made there. Nothing reports their
//! outcome to the shop, and a shipped delivery cannot follow a cancellation. The stock stays right,
//! but a person must update the other side.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use super::delivery::{requested_by, sum};
use super::{DeliveryLine, ErpOrigin};
use crate::Amount;
use crate::engine::Engine;
use crate::order::{Order, OrderId, OrderLine};

pub use records::erp::one_sided::{OneSided, OneSidedUnits};

/// The wanted and the shipped units by SKU.
type Totals = BTreeMap<String, [Amount; 2]>;

fn totals<'a>(lines: impl IntoIterator<Item = &'a DeliveryLine>) -> Totals {
    let mut totals = Totals::new();
    for line in lines {
        let [requested, shipped] = totals.entry(line.sku.clone()).or_default();
        *requested += line.wanted;
        *shipped += line.shipped;
    }
    totals
}

/// Returns true if the ERP has cancelled all its orders of a sale, and picked goods are still in the warehouse. The
/// transfer that puts these back need not name the sale, so no return may follow.
fn is_stopped_in_erp(sale: &[(OrderId, Order)]) -> bool {
    let in_erp = || sale.iter().filter_map(|(_, order)| Some((order, order.erp.as_deref()?)));
    let is_empty = |order: &Order| order.lines.values().all(|line| line.quantity == 0);
    in_erp().any(|(_, erp)| erp.is_cancelled_after_picking)
        && in_erp().all(|(order, erp)| erp.is_cancelled_after_picking || is_empty(order))
}

impl Engine {
    /// Sets [`Order::unmatched`] for the orders of one sale. The order with the delivery gets it, or else the original.
    pub(crate) fn compare_sides(&self, orders: &mut [(OrderId, Order)]) {
        let shops = orders.iter().enumerate().filter(|(_, (_, order))| order.erp.is_none());
        let first = shops.min_by_key(|(_, (_, order))| {
            (order.delivery.as_ref().is_none_or(|delivery| delivery.due.is_empty()), order.is_copy)
        });
        let found = first.map(|(position, (_, order))| (position, self.unmatched(order, orders)));
        for (position, (_, order)) in orders.iter_mut().enumerate() {
            order.unmatched = found.filter(|(at, _)| *at == position).and_then(|(_, units)| units);
        }
    }

    /// Compares a shop's order with the ERP's orders of its sale, by SKU. Returns the first of
    /// these that has units: cancelled only in the shop, shipped only in the ERP, cancelled only in
    /// the ERP.
    fn unmatched(&self, order: &Order, sale: &[(OrderId, Order)]) -> Option<OneSidedUnits> {
        let data = &self.data;
        let (OrderId { channel, .. }, _) = sale.iter().find(|(_, order)| order.erp.is_some())?;
        let in_erp = || sale.iter().map(|(_, order)| order).filter(|order| order.erp.is_some());
        let traits = || in_erp().filter_map(|order| order.erp.as_deref());
        let is_copied = traits().any(|erp| erp.origin != ErpOrigin::Delivery);
        let mut requested = match &order.delivery {
            Some(delivery) if !is_copied => delivery.due.clone(),
            _ => requested_by(data, order),
        };
        let is_only_cancelled_here = requested.is_empty() && !is_stopped_in_erp(sale);
        // The ERP has no services, and no goods at locations that it lacks.
        let lines = || in_erp().flat_map(|order| order.lines.values());
        let skus: BTreeSet<String> =
            lines().flat_map(OrderLine::takes).map(|part| part.0).collect();
        let is_compared = |line: &DeliveryLine| {
            let level = data.level(&line.sku, &line.location);
            level.is_some_and(|level| level.compared_with(channel).is_some())
        };
        requested.retain(|line| {
            skus.contains(&line.sku)
                && (is_copied
                    || lines().any(|order_line| order_line.location == line.location)
                    || is_compared(line))
        });
        let [has, retained] = [0, 1].map(|returns| {
            let of_order = |order: &Order| {
                sum(data, core::iter::once(order), |line| {
                    let units = line.decided(order.complete_version);
                    [units.sold - units.cancelled - returns * units.returned, units.fulfilled]
                })
            };
            let parts = in_erp().flat_map(Order::erp_remainders).map(|(line, part)| DeliveryLine {
                sku: line.sku.clone().unwrap_or_default(),
                location: line.location.clone(),
                wanted: part.wanted - part.returned * returns,
                shipped: part.shipped,
            });
            totals(&in_erp().flat_map(of_order).chain(parts).collect::<Vec<_>>())
        });
        let requested = totals(&requested);
        let total = |units: fn([Amount; 2], [Amount; 2]) -> Amount, in_erp: &Totals| {
            let total_of = |totals: &Totals, sku| totals.get(sku).copied().unwrap_or_default();
            let all =
                skus.iter().map(|sku| units(total_of(&requested, sku), total_of(in_erp, sku)));
            all.filter(|units| *units >= Amount::ERP_STEP)
                .map(Amount::ceil)
                .fold(0, i64::saturating_add)
        };
        let (has_shipped, is_elsewhere) =
            (traits().any(|erp| erp.has_shipped), traits().any(|erp| erp.ships_elsewhere));
        let is_finished =
            has_shipped && has.values().all(|[requested, shipped]| requested == shipped);
        let shipped = if is_finished && is_elsewhere {
            total(|[requested, shipped], _| requested - shipped, &has)
        } else {
            total(|[requested, shipped], [_, left]| requested.min(left) - shipped, &retained)
        };
        let surplus = total(|[requested, _], [retained, _]| retained - requested, &retained);
        let lacking = total(|[requested, shipped], [has, _]| requested - has.max(shipped), &has);
        // A connector's copy may have other lines than its original, so only a whole cancellation counts.
        let events = [
            (OneSided::CancelledInShop, surplus, !is_copied || is_only_cancelled_here),
            (OneSided::ShippedInErp, shipped, true),
            (
                OneSided::CancelledInErp,
                lacking,
                !has_shipped && !is_elsewhere && (!is_copied || has.is_empty()),
            ),
        ];
        let (event, units, _) = events.into_iter().find(|(_, units, is)| *is && *units > 0)?;
        Some(OneSidedUnits { event, units, is_copied })
    }
}
