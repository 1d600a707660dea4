//! Orders that stay open, differ from their copies, have a delivery that waits, or have ended on one side only.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use state::erp::{OneSided, OneSidedUnits};
use state::limits::{DAY_MS, HOUR_MS};
use state::order::{Order, OrderId, OrderSet};
use state::{Data, Millis, State};

use super::findings::Findings;
use super::items::{examples, named, product};
use inventory::stock::preorders::open_orders;
use schema::conditions::{Code, Condition};

/// The days after which an open order waits for a person.
const OPEN_DAYS_MAX: u64 = 14;
/// The time that a connector has to carry a shipment or a cancellation to the other side.
const CONNECTOR_MS: Millis = HOUR_MS;
/// One-sided orders that are examined for one list.
const ONE_SIDED_MAX: usize = 2_000;

/// The open orders by rank, each with the time from which it waits. So an order is unpacked once, not for each list.
#[derive(Default)]
pub(super) struct OpenOrders {
    times: Vec<(u64, Millis)>,
    /// The channels that existed when the times were computed.
    channels: Vec<String>,
}

/// The ranks of all open orders in ascending order, except those of SKUs with pre-orders that wait for their goods.
pub(super) fn open_ranks(state: &State) -> Vec<u64> {
    let skus = state.short().iter().map(state::Id::as_str);
    let waiting: BTreeSet<u64> = open_orders(state, skus).into_values().flatten().collect();
    state.order_index().ranks(OrderSet::Open, None).filter(|rank| !waiting.contains(rank)).collect()
}

/// An order as people know it, with its shop.
pub(super) fn order_name(data: &Data, channel: &str, id: &str) -> String {
    let order = data.orders.get(&OrderId::new(channel, id)).map(state::Packed::get);
    let number = order.and_then(|order| order.name.or(order.previous_number));
    format!("{} of {}", named(number.as_deref().unwrap_or(id)), named(channel))
}

/// Special waiting times for orders that no shop will close: their channel is removed (`ORPHANED`), or another order
/// has their number (`LOST`).
const ORPHANED: Millis = 0;
const LOST: Millis = 1;

/// The time from which an order needs attention.
fn waits_from(data: &Data, order_id: &OrderId, order: &Order) -> Millis {
    if order.previous_number.is_some() {
        LOST
    } else if data.is_orphan(order_id, order) {
        ORPHANED
    } else {
        order.placed_at().saturating_add(OPEN_DAYS_MAX * DAY_MS)
    }
}

fn key(OrderId { channel, id }: &OrderId) -> String {
    format!("{channel}/{id}")
}

fn products(data: &Data, order: &Order) -> String {
    let skus = order.lines.values().filter_map(|line| line.sku.as_deref());
    let skus: BTreeSet<_> = skus.map(|sku| data.names.renames.since(sku, order.renamed)).collect();
    examples(skus.into_iter().map(|sku| product(data, sku)))
}

impl OpenOrders {
    /// Lists the orders that have been open for too long, the latest first.
    pub(super) fn list(&mut self, found: &mut Findings, data: &Data, open: &[u64]) {
        if !data.channels.keys().eq(&self.channels) {
            *self = Self { times: Vec::new(), channels: data.channels.keys().cloned().collect() };
        }
        let time_of = |rank| {
            data.orders
                .entries()
                .at_rank(rank)
                .map(|(at, order)| waits_from(data, at, &order.get()))
        };
        let mut cached = std::mem::take(&mut self.times).into_iter().peekable();
        self.times.extend(open.iter().filter_map(|rank| {
            while cached.next_if(|(earlier, _)| earlier < rank).is_some() {}
            let cached = cached.next_if(|(cached, _)| cached == rank);
            cached.or_else(|| Some((*rank, time_of(*rank)?)))
        }));
        let now = found.now;
        let mut waiting: Vec<_> = self.times.iter_mut().filter(|(_, from)| *from <= now).collect();
        waiting.sort_unstable_by_key(|(rank, from)| Reverse((*from, *rank)));
        let [orphaned, lost] = [ORPHANED, LOST]
            .map(|time| waiting.split_off(waiting.partition_point(|(_, from)| *from > time)));
        for (code, waiting) in
            [(Code::OrderOpen, waiting), (Code::OrderLost, lost), (Code::OrderOrphaned, orphaned)]
        {
            let total = waiting.len();
            let orders = waiting
                .into_iter()
                .filter_map(|(rank, from)| Some((data.orders.entries().at_rank(*rank)?, from)));
            found.add_many(
                code,
                total,
                orders,
                |((order_id, _), _)| key(order_id),
                |((order_id, order), from)| {
                    let order = order.get();
                    // A later order with the same number has the same rank.
                    *from = waits_from(data, order_id, &order);
                    Some(open_order(data, order_id, &order))
                        .filter(|condition| *from <= now && condition.code == code)
                },
            );
        }
    }
}

fn open_order(data: &Data, order_id: &OrderId, order: &Order) -> Condition {
    let OrderId { channel, id } = order_id;
    let (name, products) = (order_name(data, channel, id), products(data, order));
    let condition = match waits_from(data, order_id, order) {
        ORPHANED => Condition::order_orphaned(name, order.open(), products),
        LOST => Condition::order_lost(name, order.open(), products),
        _ => Condition::order_open(name, OPEN_DAYS_MAX, order.open(), products),
    };
    condition.order(channel, id).since(order.placed_at())
}

/// Lists the open orders whose copies have other products.
pub(super) fn differing(found: &mut Findings, state: &State) {
    let total = state.order_index().ranks(OrderSet::Differing, None).count();
    let (data, orders) = (state.data(), state.orders_in(OrderSet::Differing));
    found.add_many(
        Code::CopiesDiffer,
        total,
        orders,
        |(order_id, _)| key(order_id),
        |(OrderId { channel, id }, order)| {
            let (order, name) = (order.get(), order_name(data, channel, id));
            let others =
                examples(order.same_sale.iter().map(|OrderId { channel: other_channel, id }| {
                    order_name(data, other_channel, id)
                }));
            Some(Condition::copies_differ(name, others, products(data, &order)).order(channel, id))
        },
    );
}

/// Lists the orders whose delivery in an ERP waits for a person.
pub(super) fn deliveries(found: &mut Findings, state: &State) {
    let total = state.order_index().ranks(OrderSet::DeliveryWaits, None).count();
    let (data, orders) = (state.data(), state.orders_in(OrderSet::DeliveryWaits));
    found.add_many(
        Code::DeliveryWaits,
        total,
        orders,
        |(order_id, _)| key(order_id),
        |(OrderId { channel, id }, order)| {
            let order = order.get();
            let (delivery, name) = (order.delivery.as_ref()?, order_name(data, channel, id));
            let condition =
                Condition::delivery_waits(named(&delivery.name), name, products(data, &order));
            Some(
                condition
                    .order(channel, id)
                    .since(order.placed_at())
                    .reason(delivery.waits.clone()),
            )
        },
    );
}

/// Lists the shipments and cancellations that only a shop or only an ERP has.
pub(super) fn one_sided(found: &mut Findings, data: &Data, ranks: &[u64]) {
    let orders = ranks.iter().filter_map(|rank| data.orders.entries().at_rank(*rank));
    for (order_id, order) in
        orders.filter(|(order_id, _)| data.channels.contains_key(order_id.channel.as_str()))
    {
        let (OrderId { channel, id }, order) = (order_id, order.get());
        let erp = order
            .same_sale
            .iter()
            .find(|OrderId { channel: other_channel, .. }| data.shows_on_hand(other_channel));
        let Some((OneSidedUnits { event, units, is_copied }, OrderId { channel: erp, id: in_erp })) =
            order.one_sided().zip(erp)
        else {
            continue;
        };
        if is_copied && found.now < order.touched + CONNECTOR_MS {
            continue;
        }
        let condition = match event {
            OneSided::ShippedInErp => Condition::shipped_in_erp,
            OneSided::CancelledInShop => Condition::cancelled_in_shop,
            OneSided::CancelledInErp => Condition::cancelled_in_erp,
        };
        // The shop's order may have other products by now than those that the ERP has too many of.
        let in_erp =
            data.orders.get(&OrderId::new(erp.clone(), in_erp.clone())).map(state::Packed::get);
        let goods = if event == OneSided::CancelledInShop { in_erp } else { None };
        let goods = products(data, goods.as_ref().unwrap_or(&order));
        let condition = condition(order_name(data, channel, id), named(erp), units, goods);
        found.add(condition.order(channel, id).keyed(key(order_id)).since(order.touched));
    }
}

/// The ranks of the orders that [`one_sided`] examines.
pub(super) fn one_sided_ranks(state: &State) -> Vec<u64> {
    state.order_index().ranks(OrderSet::OneSided, None).take(ONE_SIDED_MAX).collect()
}
