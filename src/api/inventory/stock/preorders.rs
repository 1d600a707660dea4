//! `/v1/preorders`: the orders that wait for goods.
//!
//! The ledger assigns no units to orders. Receipts serve the oldest orders first, so the newest ones at a location wait.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Bound;

use axum::extract::State;
use state::order::{OrderId, OrderSet};
use state::{Amount, Data, Id};

use context::http::extract::{Json, Query};
use context::http::view::each;
use context::wording::counted;
use context::{AdminApi, Problem};
use runtime::clock::rfc3339;
use schema::orders::OrderSummary;
use schema::page::{ListPage, Paging};
use schema::stock::{Preorder, PreorderQueue};

/// Open orders after which a page ends.
const PAGE_ORDERS_MAX: usize = 20_000;

/// The ranks of the open orders of those SKUs that have pre-orders and owe units.
pub fn open_orders<'a>(
    state: &state::State,
    skus: impl Iterator<Item = &'a str>,
) -> BTreeMap<Id, Vec<u64>> {
    let ranks = |sku| state.order_index().ranks(OrderSet::OpenOf(sku), None).collect();
    skus.filter(|sku| has_queue(state, sku)).map(|sku| (sku.into(), ranks(sku))).collect()
}

fn has_queue(state: &state::State, sku: &str) -> bool {
    state.short().contains(sku) && state.data().preorders(sku).is_some()
}

/// The queues of a SKU, one for each location that owes units. `ranks` are those of its open orders.
fn queues(data: &Data, sku: &str, ranks: &[u64]) -> Vec<PreorderQueue> {
    let Some(stock) = data.stock.get(sku) else { return Vec::new() };
    let (preordered, short) = (data.preordered(sku, stock), data.shortfalls(sku, stock));
    let orders = ranks.iter().filter_map(|rank| data.orders.entries().at_rank(*rank));
    let mut orders: Vec<_> = orders.map(|(order_id, order)| (order_id, order.get())).collect();
    // Orders of one second follow their numbers.
    orders.sort_by_cached_key(|(order_id, order)| {
        Reverse((order.placed_at(), order_id.id.len(), *order_id))
    });
    let owing = stock.owing();
    let queue = owing.map(|(location, level)| {
        let [waiting, lacking] =
            [&preordered, &short].map(|all| all.get(&location).copied().unwrap_or(0));
        let (mut rest, mut found) = ([lacking, waiting].map(Amount::from), Vec::new());
        // Both are rounded up.
        if let Some(first) = rest.iter_mut().find(|units| **units > 0) {
            *first -= level.exact_available().remainder();
        }
        for (OrderId { channel, id }, order) in &orders {
            let here = order.lines.iter().filter_map(|(id, line)| {
                Some(
                    each(line, sku)
                        * *line.committed_at(order.places.get(id)).get(location.as_str())?,
                )
            });
            let mut units: Amount = here.sum();
            let [lacking, waiting] = rest.each_mut().map(|rest| {
                let taken = units.min(*rest);
                (units, *rest) = (units - taken, *rest - taken);
                taken.ceil()
            });
            if waiting + lacking > 0 {
                let (channel, number, placed) =
                    (channel.to_string(), order.name.clone(), rfc3339(order.placed_at()));
                found.push(Preorder {
                    channel,
                    order: id.to_string(),
                    number,
                    placed,
                    waiting,
                    lacking,
                });
            }
        }
        found.reverse();
        let (sku, location) = (sku.into(), location.to_string());
        PreorderQueue { sku, location, waiting, lacking, incoming: level.incoming(), orders: found }
    });
    queue.collect()
}

/// The orders that were sold ahead of stock, by SKU and location, in the sequence in which receipts serve them.
#[utoipa::path(get, path = "/v1/preorders", operation_id = "list_preorders", tag = "stock", params(Paging),
    responses((status = 200, body = ListPage<PreorderQueue>)))]
pub(crate) async fn list(
    State(admin): State<AdminApi>,
    Query(paging): Query<Paging>,
) -> Result<Json<ListPage<PreorderQueue>>, Problem> {
    let (mut skus, mut orders, mut next) = (BTreeMap::new(), 0, None);
    {
        let after = paging.cursor.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
        let replica = admin.read();
        let state = replica.state();
        for sku in state
            .short()
            .range::<str, _>((after, Bound::Unbounded))
            .filter(|sku| has_queue(state, sku))
        {
            if skus.len() == paging.limit() || orders >= PAGE_ORDERS_MAX {
                next = skus.keys().next_back().map(Id::to_string);
                break;
            }
            skus.append(&mut open_orders(state, [sku.as_str()].into_iter()));
            orders += skus.get(sku).map_or(0, Vec::len);
        }
    }
    let page = admin.read_state(move |frozen, _| {
        let items = skus.iter().flat_map(|(sku, ranks)| queues(&frozen.data, sku, ranks));
        Ok(ListPage { items: items.collect(), next })
    });
    page.await.map(Json)
}

/// Says of each order how many of its units wait for their goods, and for how many none are expected.
pub(crate) async fn mark(admin: &AdminApi, orders: &mut [OrderSummary]) -> Result<(), Problem> {
    let skus = {
        let replica = admin.read();
        let sold = orders.iter().filter(|order| order.open > 0).flat_map(|order| &order.skus);
        let parts: BTreeMap<_, _> =
            sold.flat_map(|sku| replica.state().data().kits.parts(sku)).collect();
        open_orders(replica.state(), parts.keys().map(String::as_str))
    };
    if skus.is_empty() {
        return Ok(());
    }
    let waits = admin.read_state(move |frozen, _| {
        let mut waits: BTreeMap<(String, String), [i64; 2]> = BTreeMap::new();
        let queues = skus.iter().flat_map(|(sku, ranks)| queues(&frozen.data, sku, ranks));
        for Preorder { channel, order, waiting, lacking, .. } in
            queues.flat_map(|queue| queue.orders)
        {
            let [all_waiting, all_lacking] = waits.entry((channel, order)).or_default();
            (*all_waiting, *all_lacking) = (*all_waiting + waiting, *all_lacking + lacking);
        }
        Ok(waits)
    });
    let mut waits = waits.await?;
    for order in orders {
        let Some([waiting, lacking]) = waits.remove(&(order.channel.clone(), order.order.clone()))
        else {
            continue;
        };
        order.waits_for_goods = waiting;
        if lacking > 0 {
            let units = counted(lacking, "unit");
            order.note.get_or_insert(format!(
                "no goods are expected for {units} of it: order more, or cancel it in its shop"
            ));
        }
    }
    Ok(())
}
