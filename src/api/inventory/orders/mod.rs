//! `/v1/orders`: the search for orders, their end by hand, and the open orders behind a count.

pub(crate) mod delivery_status;
mod details;
pub mod directory;
mod holds;
mod returns;
pub(crate) mod timeline;
mod updates;

use std::collections::{BTreeMap, BTreeSet};

use axum::extract::State;
use axum::http::HeaderMap;
use state::collections::buckets::rank_of;
use state::command::reply::RequestOutcome;
use state::command::{ApiRequest, CloseOrder};
use state::erp::{OneSided, OneSidedUnits};
use state::messages::OrderStage;
use state::order::{CloseAs, Order, OrderId, OrderSet};
use state::{Data, Millis, Packed};

use crate::orders::directory::{Candidate, OrderDirectory, Sought};
use crate::stock::preorders;
use context::http::extract::{Json, Path, Query};
use context::http::route::{Route, routes};
use context::http::view;
use context::http::view::each;
use context::{AdminApi, Problem};
use node::replica::Frozen;
use runtime::clock::{now_ms, rfc3339};
use schema::orders::{
    CountedOrder, CountedOrders, OrderClosing, OrderFilters, OrderName, OrderSort, OrderStatus,
    OrderSummary, OrderedProduct,
};
use schema::page::{ListPage, Paging};
use schema::{Named as _, OpenEnum};

pub const ROUTES: &[Route] = routes! {
    Read: list, details::order, timeline::get, delivery_status::get, returns::list, holds::list;
    Stock: returns::take;
    Write: close, holds::release;
};

/// The most orders that one page examines: through the index, where each costs a search in its bucket, and in a full
/// scan.
const INDEXED_MAX: usize = 2_000;
const SCANNED_MAX: usize = 50_000;
/// Orders of a removed channel that are closed concurrently.
const CLOSED_AT_ONCE: usize = 64;
/// Products that the summary of an order names.
const PRODUCTS_MAX: usize = 3;
/// Open orders that are examined for one count, and for all counts of a request. The state is locked meanwhile.
const COUNTED_MAX: usize = 50;
pub const COUNTED_TOGETHER_MAX: usize = 1_000;

fn status_of(data: &Data, order_id: &OrderId, order: &Order) -> OrderStatus {
    or_unpaid(own_status(order), data, order_id)
}

/// The status, or `Unpaid` if the order's channel holds units for it.
fn or_unpaid(status: OrderStatus, data: &Data, order_id: &OrderId) -> OrderStatus {
    if status != OrderStatus::Open && data.held.get(order_id).is_some() {
        OrderStatus::Unpaid
    } else {
        status
    }
}

/// The status that follows from the order alone.
fn own_status(order: &Order) -> OrderStatus {
    match OrderStage::of(order) {
        OrderStage::Open => OrderStatus::Open,
        OrderStage::History => OrderStatus::History,
        OrderStage::Closed => OrderStatus::Closed,
        OrderStage::SameSale => OrderStatus::SameSale,
        OrderStage::WrittenOff => OrderStatus::WrittenOff,
        OrderStage::Shipped => OrderStatus::Shipped,
        OrderStage::Cancelled => OrderStatus::Cancelled,
    }
}

/// The value of a word in a table, or the problem that lists the words.
pub fn named<T: Copy>(field: &str, word: &str, table: &[(&str, T)]) -> Result<T, Problem> {
    let found = table.iter().find(|(name, _)| *name == word).map(|(_, value)| *value);
    found.ok_or_else(|| {
        let names: Vec<&str> = table.iter().map(|(name, _)| *name).collect();
        none_of(field, word, &names)
    })
}

fn none_of(field: &str, word: &str, names: &[&str]) -> Problem {
    Problem::bad_request(format!("{word:?} is none of {}", names.join(", "))).at(field)
}

struct OrderSearch {
    filters: OrderFilters,
    /// `None` for all.
    status: Option<OrderStatus>,
    now: Millis,
}

impl OrderSearch {
    fn new(mut filters: OrderFilters) -> Result<Self, Problem> {
        filters.search = filters.search.map(|text| text.trim().into());
        let statuses = OrderStatus::ALL.iter().map(|status| (status.name(), Some(*status)));
        let statuses: Vec<_> = statuses.chain([("all", None)]).collect();
        let is_named = filters.number.is_some() || filters.search.is_some();
        let default = if is_named || filters.waiting || filters.one_sided { "all" } else { "open" };
        let status = named("status", filters.status.as_deref().unwrap_or(default), &statuses)?;
        Ok(Self { filters, status, now: now_ms() })
    }

    /// The ranks of the next orders that may match; `None` if only a look at all orders finds them.
    fn ranks(&self, state: &state::State, after: Option<u64>) -> Option<Vec<u64>> {
        let OrderFilters { number, sku, .. } = &self.filters;
        let indexed = |set| state.order_index().ranks(set, after).take(INDEXED_MAX);
        if let Some(number) = number {
            let data = state.data();
            let channels = data.channels.keys().chain(&data.removed_channels);
            let order_ids = channels.map(|channel| -> OrderId { OrderId::new(channel, number) });
            let own =
                order_ids.map(|order_id| rank_of(&order_id)).filter(|rank| Some(*rank) > after);
            let all: BTreeSet<u64> = own.chain(indexed(OrderSet::Naming(number))).collect();
            return Some(all.into_iter().take(INDEXED_MAX).collect());
        }
        if self.filters.waiting {
            return Some(indexed(OrderSet::DeliveryWaits).collect());
        }
        if self.filters.one_sided {
            return Some(indexed(OrderSet::OneSided).collect());
        }
        let set = sku.as_deref().map_or(OrderSet::Open, OrderSet::OpenOf);
        (self.status == Some(OrderStatus::Open)).then(|| indexed(set).collect())
    }

    fn summary(
        &self,
        data: &Data,
        order_id: &OrderId,
        order: &Packed<Order>,
    ) -> Option<OrderSummary> {
        let OrderFilters { channel, number, sku, older_than_s, newer_than_s, .. } = &self.filters;
        if channel.as_ref().is_some_and(|channel| *channel != order_id.channel) {
            return None;
        }
        let order = order.get();
        let age_s = self.now.saturating_sub(order.placed_at()) / 1_000;
        let has_number =
            |number: &String| numbers(order_id, &order).any(|candidate| candidate == number);
        let is_match = number.as_ref().is_none_or(has_number)
            && self
                .filters
                .search
                .as_ref()
                .is_none_or(|text| is_found(data, order_id, &order, text))
            && sku.as_ref().is_none_or(|sku| {
                order
                    .lines
                    .values()
                    .any(|line| each(line, sku) > 0 || line.sku.as_ref() == Some(sku))
            })
            && (!self.filters.waiting || waits(&order).is_some())
            && (!self.filters.one_sided || order.one_sided().is_some())
            && older_than_s.is_none_or(|min| age_s >= min)
            && newer_than_s.is_none_or(|max| age_s <= max)
            && self.status.is_none_or(|requested| requested == status_of(data, order_id, &order));
        is_match.then(|| summary(data, order_id, &order))
    }

    /// A page of the matches, by the time at which they were placed.
    fn sorted(
        &self,
        frozen: &Frozen,
        directory: &OrderDirectory,
        sort: &OpenEnum<OrderSort>,
        paging: &Paging,
    ) -> Result<ListPage<OrderSummary>, Problem> {
        let OrderFilters { channel, number, sku, search, .. } = &self.filters;
        let mut words: Vec<&str> =
            [search, number, sku].into_iter().flatten().map(String::as_str).collect();
        if let Some(text) = search {
            // An order that has ended keeps the names that its SKUs had.
            let previous = frozen
                .data
                .names
                .renames
                .previous_names(text)
                .iter()
                .map(|previous| previous.name.as_str());
            words.extend(previous.chain(text.strip_prefix('#')));
        }
        let sought = Sought {
            is_oldest_first: sort
                .known()
                .ok_or_else(|| none_of("sort", sort.name(), OrderSort::NAMES))?
                == OrderSort::Oldest,
            channel: channel.as_deref(),
            status: self.status,
            words,
            after: paging.cursor.as_deref().map(str::parse).transpose()?,
        };
        let candidates = directory.find(frozen, &sought);
        let candidates = candidates
            .map(|Candidate { position, order_id, order }| (position, Some((order_id, order))));
        Ok(self.page(&frozen.data, candidates, SCANNED_MAX, paging.limit()))
    }

    /// A page of the matches among the first `examined_max` candidates. Each comes with its cursor.
    fn page<'a>(
        &self,
        data: &Data,
        candidates: impl Iterator<Item = (impl ToString, Option<(&'a OrderId, &'a Packed<Order>)>)>,
        examined_max: usize,
        limit: usize,
    ) -> ListPage<OrderSummary> {
        let mut items = Vec::new();
        for (examined, (cursor, found)) in (1..).zip(candidates) {
            items.extend(found.and_then(|(order_id, order)| self.summary(data, order_id, order)));
            if items.len() == limit || examined == examined_max {
                return ListPage { items, next: Some(cursor.to_string()) };
            }
        }
        ListPage { items, next: None }
    }
}

/// The numbers by which an order is found.
pub(super) fn numbers<'a>(
    order_id: &'a OrderId,
    order: &'a Order,
) -> impl Iterator<Item = &'a str> {
    let named = order.originals.iter().map(|number| &number.number).chain(&order.previous_number);
    named.chain(&order.name).map(String::as_str).chain([order_id.id.as_str()])
}

/// The SKUs of an order's lines and the components of its kits, as the order stores them.
pub(super) fn stored_skus(order: &Order) -> impl Iterator<Item = &str> {
    let lines = order.lines.values();
    let skus =
        lines.flat_map(|line| line.sku.iter().chain(line.parts.iter().map(|(part, _)| part)));
    skus.map(String::as_str)
}

/// Returns true if a text is a number or a SKU of an order, in any letter case.
fn is_found(data: &Data, order_id: &OrderId, order: &Order, text: &str) -> bool {
    let text = text.to_lowercase();
    let number = text.strip_prefix('#').unwrap_or(&text);
    let skus =
        stored_skus(order).flat_map(|sku| [sku, data.names.renames.since(sku, order.renamed)]);
    skus.map(str::to_lowercase).any(|sku| sku == text)
        || numbers(order_id, order)
            .map(str::to_lowercase)
            .any(|candidate| candidate == number || candidate == text)
}

/// Why the delivery of an order waits for a person.
fn waits(order: &Order) -> Option<String> {
    let delivery = order.delivery.as_ref()?;
    Some(format!("the delivery order {} waits: {}", delivery.name, delivery.waits.as_ref()?))
}

/// The shipment or cancellation that only the shop or only the ERP has.
fn one_sided(order: &Order) -> Option<String> {
    let OneSidedUnits { event, units, .. } = order.one_sided()?;
    Some(match event {
        OneSided::ShippedInErp => {
            format!("{units} shipped in the ERP, still open in the shop: fulfil it there")
        }
        OneSided::CancelledInShop => format!(
            "{units} cancelled in the shop, but not in the ERP: cancel or return them there"
        ),
        OneSided::CancelledInErp => {
            format!("{units} cancelled in the ERP, still open in the shop: cancel or ship it there")
        }
    })
}

/// An order as lists show it, with the names that its SKUs have today.
pub(super) fn summary(data: &Data, order_id: &OrderId, order: &Order) -> OrderSummary {
    let (OrderId { channel, id }, status) = (order_id, status_of(data, order_id, order));
    let mut skus: BTreeMap<&str, i64> = BTreeMap::new();
    for line in order.lines.values() {
        let Some(sku) = &line.sku else { continue };
        let ordered = line.decided(order.complete_version).sold;
        // A cancelled order has no ordered units any more, so the units that were booked as sold stand in.
        // An order that was shipped before its channel was connected has neither.
        let units = [ordered, line.moved.sold, line.quantity]
            .into_iter()
            .find(|units| *units != 0)
            .unwrap_or(line.before.ordered.1);
        *skus.entry(data.names.renames.since(sku, order.renamed)).or_default() += units;
    }
    let products = skus.iter().take(PRODUCTS_MAX).map(|(sku, units)| OrderedProduct {
        sku: (*sku).into(),
        name: data.description(sku).name,
        units: *units,
    });
    let name = |OrderId { channel, id: order }: &OrderId| OrderName {
        channel: channel.to_string(),
        order: order.to_string(),
    };
    let note = match status {
        OrderStatus::Open if order.previous_number.is_some() => {
            Some("the shop gave its number to another order, and no longer knows it: close it")
        }
        OrderStatus::Open if data.is_orphan(order_id, order) => {
            Some("its shop is removed: close it, or connect the shop again")
        }
        OrderStatus::Open if order.lines.values().any(|line| line.waits) => {
            Some("a line has no SKU, so its units are still on sale: link its listing")
        }
        OrderStatus::WrittenOff => {
            Some("its units were not restocked: if they are on the shelf, count them")
        }
        OrderStatus::History => {
            Some("its units had left before it was entered: if they left since, adjust the stock")
        }
        OrderStatus::SameSale if order.is_marked() && !order.is_copy => {
            Some("it is marked as a copy, and names no known order: its units do not count")
        }
        _ => None,
    };
    let fulfilled = order.fulfilled_by.as_ref().map(|channel| {
        format!(
            "{channel} ships its original from its own warehouse, so it takes none of your stock"
        )
    });
    OrderSummary {
        channel: channel.to_string(),
        order: id.to_string(),
        number: order.name.clone().or_else(|| order.previous_number.clone()),
        status: status.into(),
        placed: rfc3339(order.placed_at()),
        open: order.open(),
        waits_for_goods: 0,
        products: products.collect(),
        skus: skus.into_keys().map(Into::into).collect(),
        same_sale: order.same_sale.iter().map(name).collect(),
        note: waits(order).or(fulfilled).or(note.map(Into::into)).or_else(|| one_sided(order)),
    }
}

/// Orders, by default the open ones.
///
/// Without `sort`, their sequence is fixed but has no meaning. A page examines a bounded number of orders, so it may be
/// short or empty and still have a `next`.
#[utoipa::path(get, path = "/v1/orders", operation_id = "list_orders",
    tag = "deliveries", params(Paging, OrderFilters),
    responses((status = 200, body = ListPage<OrderSummary>), (status = 404, body = Problem)))]
pub(super) async fn list(
    State(admin): State<AdminApi>,
    Query(paging): Query<Paging>,
    Query(filters): Query<OrderFilters>,
) -> Result<Json<ListPage<OrderSummary>>, Problem> {
    let search = OrderSearch::new(filters)?;
    {
        let replica = admin.read();
        let Data { channels, removed_channels, .. } = replica.state().data();
        let is_unknown =
            |name: &&String| !channels.contains_key(*name) && !removed_channels.contains(*name);
        if let Some(channel) = search.filters.channel.as_ref().filter(is_unknown) {
            return Err(admin.no_channel(channel));
        }
    }
    if let Some(sort) = search.filters.sort.clone() {
        let directory = admin.local::<OrderDirectory>();
        let page =
            admin.read_state(move |frozen, _| search.sorted(frozen, &directory, &sort, &paging));
        return with_waits(&admin, page.await?).await;
    }
    let after = paging.cursor.as_deref().map(str::parse::<u64>).transpose();
    let (after, limit) = (after.map_err(|_| view::no_cursor())?, paging.limit());
    let ranks = search.ranks(admin.read().state(), after);
    let page = admin.read_state(move |frozen, _| {
        let orders = frozen.data.orders.entries();
        Ok(if let Some(ranks) = ranks {
            let found = ranks.into_iter().map(|rank| (rank, orders.at_rank(rank)));
            search.page(&frozen.data, found, INDEXED_MAX, limit)
        } else {
            let all =
                orders.ranked(after).map(|(rank, order_id, order)| (rank, Some((order_id, order))));
            search.page(&frozen.data, all, SCANNED_MAX, limit)
        })
    });
    with_waits(&admin, page.await?).await
}

async fn with_waits(
    admin: &AdminApi,
    mut page: ListPage<OrderSummary>,
) -> Result<Json<ListPage<OrderSummary>>, Problem> {
    preorders::mark(admin, &mut page.items).await?;
    Ok(Json(page))
}

/// Closes an order: its open units are shipped or freed. The other orders of the same sale are closed with it.
///
/// A later report of the channel replaces this decision, so that no unit moves twice.
#[utoipa::path(post, path = "/v1/orders/{channel}/{order}/close", operation_id = "close_order",
    tag = "deliveries", request_body = OrderClosing,
    params(("channel" = String, Path), ("order" = String, Path),
        ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    responses((status = 200, body = OrderSummary), (status = 400, body = Problem), (status = 404, body = Problem),
        (status = 422, description = "it has no open units", body = Problem)))]
pub(super) async fn close(
    State(admin): State<AdminApi>,
    Path((channel, order)): Path<(String, String)>,
    headers: HeaderMap,
    Json(request): Json<OrderClosing>,
) -> Result<Json<OrderSummary>, Problem> {
    let outcome = named("as", request.outcome.name(), &CloseAs::NAMES)?;
    let order_id: OrderId = OrderId::new(channel.as_str(), order.as_str());
    let stored_order = || {
        let order = admin.read().state().data().orders.get(&order_id).map(Packed::get);
        let missing =
            || format!("nothing was heard of an order {:?} of {:?}", order_id.id, order_id.channel);
        order.ok_or_else(|| Problem::missing(missing()))
    };
    admin.barrier().await?;
    stored_order()?;
    let content = ["close", &channel, &order, outcome.name()].join("\0");
    let request = ApiRequest::CloseOrder(CloseOrder { channel, order, outcome });
    match admin.submit(&headers, content.as_bytes(), request).await?.1 {
        RequestOutcome::Changed(Ok(())) => {
            let order = stored_order()?;
            Ok(Json(summary(admin.read().state().data(), &order_id, &order)))
        }
        RequestOutcome::Changed(Err(reason)) => Err(Problem::unprocessable("rejected", reason)),
        other => Err(Problem::internal(format!("unexpected answer {other:?}"))),
    }
}

/// Closes the open orders of a channel that no other channel can end. Returns the number of those that stay open.
pub async fn close_all(
    admin: &AdminApi,
    mut headers: HeaderMap,
    channel: &str,
    outcome: CloseAs,
) -> Result<u64, Problem> {
    // One key cannot name many commands, and a repetition finds only the orders that are still open.
    headers.remove("idempotency-key");
    for orders in own_open_orders(admin, channel).await?.chunks(CLOSED_AT_ONCE) {
        let mut closings = Vec::new();
        for order in orders {
            let request = CloseOrder { channel: channel.into(), order: order.clone(), outcome };
            closings.push(admin.submit(&headers, &[], ApiRequest::CloseOrder(request)));
        }
        futures::future::try_join_all(closings).await?;
    }
    Ok(view::count(own_open_orders(admin, channel).await?.len()))
}

async fn own_open_orders(admin: &AdminApi, channel: &str) -> Result<Vec<String>, Problem> {
    let ranks: Vec<u64> = admin.read().state().order_index().ranks(OrderSet::Open, None).collect();
    let channel = state::Id::from(channel);
    let found = admin.read_state(move |frozen, _| {
        let data = &frozen.data;
        let stays = |OrderId { channel: order_channel, .. }: &OrderId| {
            *order_channel != channel && data.channels.contains_key(order_channel.as_str())
        };
        let open = ranks.into_iter().filter_map(|rank| data.orders.entries().at_rank(rank));
        let own = open.filter(|(OrderId { channel: order_channel, .. }, order)| {
            *order_channel == channel && !order.get().same_sale.iter().any(stays)
        });
        Ok(own.map(|(OrderId { id, .. }, _)| id.to_string()).collect())
    });
    found.await
}

/// The open orders of a SKU at a location, oldest first; `None` if nothing is committed there. `budget` is the number of
/// orders that may still be examined.
pub fn counted(
    state: &state::State,
    sku: &str,
    location: &str,
    budget: &mut usize,
) -> Option<CountedOrders> {
    let committed = state.data().stock.get(sku)?.levels.get(location)?.committed;
    if committed == 0 {
        return None;
    }
    let mut orders = Vec::new();
    for (OrderId { channel, id }, order) in
        state.orders_in(OrderSet::OpenOf(sku)).take(COUNTED_MAX.min(*budget))
    {
        *budget -= 1;
        let order = order.get();
        let here = order.lines.iter().filter_map(|(id, line)| {
            Some((each(line, sku) * *line.committed_at(order.places.get(id)).get(location)?).ceil())
        });
        let (units, placed) = (here.sum(), rfc3339(order.placed_at()));
        if units > 0 {
            orders.push(CountedOrder {
                channel: channel.to_string(),
                order: id.to_string(),
                units,
                placed,
            });
        }
    }
    orders.sort_by(|one, other| one.placed.cmp(&other.placed));
    Some(CountedOrders { committed, orders })
}
