//! Orders that stay open, and those whose delivery waits in an ERP.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use state::limits::DAY_MS;
use state::order::{Order, OrderPlace, OrderSet};
use state::{Data, Millis, State};

use super::findings::{Findings, item, named};
use crate::stock::preorders::open_orders;
use base::text::counted;
use model::attention::{AttentionItem, AttentionKind};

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

/// An order whose shop has given its number to another one never ends, so it waits at once.
fn waits_from(order: &Order) -> Millis {
    let days = if order.former_number.is_some() { 0 } else { OPEN_DAYS_MAX };
    order.placed_at().saturating_add(days * DAY_MS)
}

fn order_item(
    (channel, id): &OrderPlace,
    order: &Order,
    text: String,
    cure: &str,
) -> AttentionItem {
    AttentionItem {
        channel: Some(channel.to_string()),
        order: Some(id.to_string()),
        ..item(&format!("{channel}/{id}"), Some(order.placed_at()), text, cure)
    }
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
        let total = waiting.len();
        let items = waiting.into_iter().filter_map(|(rank, from)| {
            let (place, order) = at_rank(*rank)?;
            // A later order with the same number has the same rank.
            *from = waits_from(&order);
            (*from <= now).then(|| open_item(data, place, &order))
        });
        found.add_first(AttentionKind::OpenOrder, total, items);
    }
}

fn open_item(data: &Data, place: &OrderPlace, order: &Order) -> AttentionItem {
    let why = if order.former_number.is_some() {
        "is no longer known to its shop".into()
    } else {
        format!("has been open for more than {OPEN_DAYS_MAX} days")
    };
    let (name, units) = (order_name(data, &place.0, &place.1), counted(order.open(), "unit"));
    let text = format!("Order {name} {why}, and keeps {units} off sale.");
    order_item(place, order, text, "Finish it in the shop, or say here how it ended.")
}

/// Lists the orders whose delivery in an ERP waits for a person.
pub(super) fn deliveries(found: &mut Findings, state: &State) {
    let total = state.order_index().ranks(OrderSet::DeliveryWaits, None).count();
    let items = state.orders_in(OrderSet::DeliveryWaits).filter_map(|(place, order)| {
        let order = order.get();
        let delivery = order.delivery.as_ref()?;
        let name = order_name(state.data(), &place.0, &place.1);
        let text = format!("The delivery {} for order {name} waits.", named(&delivery.name));
        let item = order_item(place, &order, text, "Finish the delivery in the ERP.");
        Some(AttentionItem { reason: delivery.waits.clone(), ..item })
    });
    found.add_first(AttentionKind::ErpDelivery, total, items);
}
