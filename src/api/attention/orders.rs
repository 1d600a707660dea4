//! Orders that stay open, and those whose delivery waits in an ERP.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use state::limits::DAY_MS;
use state::order::{Order, OrderPlace, OrderSet};
use state::{Data, Millis, State};

use super::findings::Findings;
use super::items::{examples, named, product};
use crate::stock::preorders::open_orders;
use model::conditions::{Code, Condition};

/// The days after which an open order waits for a person.
const OPEN_DAYS_MAX: u64 = 14;

/// The open orders by rank, each with the time from which it waits. So an order is unpacked once, not for each list.
#[derive(Default)]
pub(super) struct OpenOrders(Vec<(u64, Millis)>);

/// The ranks of all open orders in ascending order, except those of SKUs with pre-orders that wait for their goods.
pub(super) fn open_ranks(state: &State) -> Vec<u64> {
    let skus = state.short().iter().map(state::Id::as_str);
    let waiting: BTreeSet<u64> = open_orders(state, skus).into_values().flatten().collect();
    state.order_index().ranks(OrderSet::Open, None).filter(|rank| !waiting.contains(rank)).collect()
}

/// An order as people know it, with its shop.
pub(super) fn order_name(data: &Data, channel: &str, id: &str) -> String {
    let order = data.orders.get(&(channel.into(), id.into())).map(state::Packed::get);
    let number = order.and_then(|order| order.name.or(order.former_number));
    format!("{} of {}", named(number.as_deref().unwrap_or(id)), named(channel))
}

/// An order whose shop has given its number to another one never ends, so it waits from 0.
fn waits_from(order: &Order) -> Millis {
    if order.former_number.is_some() {
        0
    } else {
        order.placed_at().saturating_add(OPEN_DAYS_MAX * DAY_MS)
    }
}

fn key((channel, id): &OrderPlace) -> String {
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
        let at_rank = |rank| data.orders.entries().at_rank(rank).map(|(at, of)| (at, of.get()));
        let mut known = std::mem::take(&mut self.0).into_iter().peekable();
        self.0.extend(open.iter().filter_map(|rank| {
            while known.next_if(|(earlier, _)| earlier < rank).is_some() {}
            let known = known.next_if(|(known, _)| known == rank);
            known.or_else(|| Some((*rank, waits_from(&at_rank(*rank)?.1))))
        }));
        let now = found.now;
        let mut waiting: Vec<_> = self.0.iter_mut().filter(|(_, from)| *from <= now).collect();
        waiting.sort_unstable_by_key(|(rank, from)| Reverse((*from, *rank)));
        let lost = waiting.split_off(waiting.partition_point(|(_, from)| *from > 0));
        for (code, waiting) in [(Code::OrderOpen, waiting), (Code::OrderLost, lost)] {
            let total = waiting.len();
            let orders = waiting
                .into_iter()
                .filter_map(|(rank, from)| Some((data.orders.entries().at_rank(*rank)?, from)));
            found.add_many(
                code,
                total,
                orders,
                |((place, _), _)| key(place),
                |((place, order), from)| {
                    let order = order.get();
                    // A later order with the same number has the same rank.
                    *from = waits_from(&order);
                    Some(open_order(data, place, &order))
                        .filter(|of| *from <= now && of.code == code)
                },
            );
        }
    }
}

fn open_order(data: &Data, (channel, id): &OrderPlace, order: &Order) -> Condition {
    let (name, products) = (order_name(data, channel, id), products(data, order));
    let condition = if order.former_number.is_some() {
        Condition::order_lost(name, order.open(), products)
    } else {
        Condition::order_open(name, OPEN_DAYS_MAX, order.open(), products)
    };
    condition.order(channel, id).since(order.placed_at())
}

/// Lists the orders whose delivery in an ERP waits for a person.
pub(super) fn deliveries(found: &mut Findings, state: &State) {
    let total = state.order_index().ranks(OrderSet::DeliveryWaits, None).count();
    let (data, orders) = (state.data(), state.orders_in(OrderSet::DeliveryWaits));
    found.add_many(
        Code::DeliveryWaits,
        total,
        orders,
        |(place, _)| key(place),
        |((channel, id), order)| {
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
