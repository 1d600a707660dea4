//! Plans *deliveries*: the delivery orders with which an ERP reserves and ships the units of other
//! channels' orders.
//!
//! An order stores the units that its delivery must have (`due`), and those that the ERP was given
//! (`sent`). A node sends the difference, and then reports the delivery as a copy of the order. An
//! order and its copies are one *sale*, whose units count once, whoever ships first.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Reverse;

use types::erp::{DeliveryLine, DeliveryReport, OrderDelivery};

use super::ErpOrigin;
use crate::Amount;
use crate::allocation::sums::is_sum;
use crate::engine::data::Data;
use crate::engine::order_index::OrderSet;
use crate::engine::{Engine, shortened};
use crate::order::{LinePlaces, LineUnits, Order, OrderId, OrderLine};
use crate::stock::kits::Parts;

/// Divides the wanted and the shipped units of a line among locations. A line at a *sum*, several
/// locations shown as one, has none until its units are assigned to locations.
fn located(
    line: &OrderLine,
    places: Option<&LinePlaces>,
    mut rest: [i64; 2],
) -> Vec<(String, [i64; 2])> {
    if !is_sum(&line.location) {
        return alloc::vec![(line.location.clone(), rest)];
    }
    let Some(places) = places else { return Vec::new() };
    let is_own = places.handed_over.is_empty();
    let by_location = if is_own { places.by_location(line) } else { places.handed_over.clone() };
    let mut by_location: Vec<_> =
        by_location.into_iter().filter(|(_, units)| units.sold() > 0).collect();
    by_location.sort_by_key(|(_, units)| Reverse(units.shipped));
    let last = by_location.len();
    let part = |(n, (location, units)): (usize, (String, LineUnits))| {
        let [requested, shipped] = rest;
        let own = if n == last { requested } else { units.sold().min(requested) };
        rest = [requested - own, shipped - shipped.min(own)];
        (location, [own, shipped.min(own)])
    };
    (1..).zip(by_location).map(part).collect()
}

/// Adds up the lines of orders by SKU and location. `units` returns the wanted and the shipped units of a line.
pub(super) fn sum<'a>(
    data: &Data,
    orders: impl Iterator<Item = &'a Order>,
    units: impl Fn(&OrderLine) -> [i64; 2],
) -> Vec<DeliveryLine> {
    let mut sums: BTreeMap<(String, String), [Amount; 2]> = BTreeMap::new();
    for (line, places) in
        orders.flat_map(|order| order.lines.iter().map(|(id, line)| (line, order.places.get(id))))
    {
        let Some(sku) = &line.sku else { continue };
        let parts = if line.parts.is_empty() { data.kits.parts(sku) } else { line.parts.clone() };
        let [requested, shipped] = units(line);
        let mut others: Vec<_> = line.shipped_as_others(shipped).collect();
        for (location, mut units) in located(line, places, [requested, shipped]) {
            let mut add = |parts: &Parts, units: [i64; 2]| {
                for (part, each) in parts {
                    let sum = sums.entry((part.clone(), location.clone())).or_default();
                    for (sum, units) in sum.iter_mut().zip(units) {
                        *sum += *each * units;
                    }
                }
            };
            for (other, rest) in &mut others {
                let here = units[1].min(*rest);
                add(&other.takes(), [here; 2]);
                (units, *rest) = (units.map(|all| all - here), *rest - here);
            }
            add(&parts, units);
        }
    }
    let lines = sums.into_iter().filter(|(_, [requested, _])| *requested > 0);
    let line = |((sku, location), [wanted, shipped]): ((String, String), [Amount; 2])| {
        DeliveryLine { sku, location, wanted, shipped }
    };
    lines.map(line).collect()
}

/// The units that an order asks for. Units that its channel wrote off reach no customer.
pub(super) fn requested_by(data: &Data, order: &Order) -> Vec<DeliveryLine> {
    sum(data, core::iter::once(order), |line| {
        let units = line.decided(order.complete_version);
        let written_off = line.written_off(order.complete_version).min(units.fulfilled);
        [units.sold - units.cancelled - written_off, units.fulfilled - written_off]
    })
}

impl Engine {
    /// Plans the ERP delivery of one sale, before the movements of its orders are recorded. Only one of its orders gets
    /// the delivery, and none does if a connector has copied the sale to the ERP.
    pub(crate) fn plan_delivery(&self, orders: &mut [(OrderId, Order)]) {
        let data = &self.data;
        // A delivery that was made follows its order while deliveries are off, and is carried out once they are on.
        let is_made = orders.iter().any(|(_, order)| order.delivery.is_some());
        if !is_made && !data.channels.values().any(|channel| channel.erp.delivers) {
            return;
        }
        let of_shop = |(order_id, _): &&(OrderId, Order)| !data.shows_on_hand(&order_id.channel);
        let size = |lines: &Vec<DeliveryLine>| {
            let all = |item: fn(&DeliveryLine) -> Amount| lines.iter().map(item).sum::<Amount>();
            (all(|line| line.shipped), all(|line| line.wanted))
        };
        let requested = orders.iter().filter(of_shop).map(|(_, order)| requested_by(data, order));
        let mut requested = requested.max_by_key(size).unwrap_or_default();
        let mut in_erp = orders.iter().filter_map(|(_, order)| order.erp.as_ref());
        let is_fulfilled = orders.iter().any(|(_, order)| order.fulfilled_by.is_some());
        if is_fulfilled || in_erp.any(|erp| erp.origin != ErpOrigin::Delivery) {
            requested.clear();
        }
        let recorded = orders.iter().map(|(_, order)| order);
        let shipped = sum(data, recorded, |line| [line.moved.fulfilled; 2]);
        let mut shops: Vec<_> = orders.iter_mut().filter(|item| of_shop(&&**item)).collect();
        shops.sort_by_key(|(_, order)| {
            order.delivery.as_ref().is_none_or(|delivery| delivery.due.is_empty())
        });
        for (order_id, order) in shops {
            let delivery = order.delivery.get_or_insert_with(|| {
                let name = self.delivery_name(order_id, order.key);
                OrderDelivery { name, before: shipped.clone(), ..OrderDelivery::default() }.into()
            });
            let mut due = core::mem::take(&mut requested);
            for line in &mut due {
                let gone = line.among(&delivery.before).map_or(Amount::ZERO, |gone| gone.shipped);
                (line.wanted, line.shipped) =
                    (line.wanted - gone, (line.shipped - gone).positive());
            }
            due.retain(|line| line.wanted > 0);
            delivery.change(due);
        }
    }

    /// The name of an order's delivery. If an earlier order had the same number, the order's key follows.
    fn delivery_name(&self, OrderId { channel, id }: &OrderId, key: u64) -> String {
        let name = alloc::format!("{}{channel}/{id}", OrderDelivery::PREFIX);
        let mut naming = self.orders_in(OrderSet::Naming(id));
        let is_reused = naming.any(|(other, order)| {
            other.channel == *channel && order.get().previous_number.as_deref() == Some(id)
        });
        if is_reused { alloc::format!("{name}~{:x}", key >> 32) } else { name }
    }

    /// Records the outcome of the work on a delivery. An order from before the deliveries gets one now.
    pub(crate) fn record_delivered(&mut self, report: &DeliveryReport) {
        let order_id: OrderId = OrderId::new(report.channel.as_str(), report.order.as_str());
        self.replan_delivery(&order_id, |delivery| {
            delivery.sent.clone_from(&report.sent);
            let waits = if delivery.due == report.due { report.waits.clone() } else { None };
            delivery.waits = waits.map(shortened);
        });
    }

    /// Sets what the delivery of a stored order's sale must be. Then changes the delivery of that order.
    pub(crate) fn replan_delivery(
        &mut self,
        order_id: &OrderId,
        change: impl Fn(&mut OrderDelivery),
    ) {
        let Some(order) = self.order(order_id) else { return };
        let others = order
            .same_sale
            .iter()
            .filter_map(|other_key| Some((other_key.clone(), self.order(other_key)?)));
        let mut sale: Vec<(OrderId, Order)> = others.collect();
        let before = order.delivery.clone();
        sale.push((order_id.clone(), order));
        sale.sort_by(|(one, _), (other, _)| one.cmp(other));
        self.plan_delivery(&mut sale);
        self.compare_sides(&mut sale);
        for (other_key, mut order) in sale {
            if other_key == *order_id
                && let Some(delivery) = order.delivery.as_mut()
            {
                // Replanning brings no new facts about the sale, so a waiting delivery keeps waiting unless its due
                // units have changed.
                if let Some(before) = before.as_ref().filter(|before| before.due == delivery.due) {
                    delivery.waits.clone_from(&before.waits);
                }
                change(delivery);
            }
            self.put_order(other_key, &order);
        }
    }
}
