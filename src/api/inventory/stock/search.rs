//! The lists of `/v1/stock` that need a pass over all SKUs: searches, orders and conditions.

use std::cell::RefCell;

use state::skus::{SkuOrder, SkuPosition, SkuSearch};
use state::stock::Stock;
use state::{Data, Id};

use crate::stock::shown;
use context::Problem;
use context::http::view;
use node::replica::Frozen;
use schema::page::{ListPage, page_size};
use schema::stock::{SkuFilters, StockCondition, StockDetails};

/// Stock that lasts fewer days is low, in thousandths.
const LOW_DAYS: i64 = 14_000;

/// Returns true if a SKU meets a condition. This may run for every SKU, so only `OffSale` unpacks listings, and no page
/// that refreshes itself uses that filter.
#[must_use]
pub fn holds(condition: StockCondition, data: &Data, sku: &str) -> bool {
    let Some(stock) = data.stock.get(sku) else { return false };
    let of_kit = || data.kits.components(sku).and_then(|_| view::quantities(data, sku));
    let available = || data.available_of(sku, stock, None);
    match condition {
        StockCondition::Out => available() <= 0 && !data.takes_no_stock(sku),
        StockCondition::Low => {
            let is_low = stock.margins.get().low_at.is_some_and(|low_at| available() <= low_at)
                || data.days_left(sku, stock, None).is_some_and(|days| days < LOW_DAYS);
            is_low && !stock.status.is_discontinued && available() > 0
        }
        StockCondition::Oversold => of_kit().map_or_else(
            || !data.shortfalls(sku, stock).is_empty(),
            |all| all.keys().any(|at| view::shortfall(data, sku, at) > 0),
        ),
        StockCondition::OffSale => super::off_sale::has_any(data, sku, stock),
        StockCondition::Unlinked => {
            stock.listings.is_empty() && data.kits.containing(sku).is_empty()
        }
    }
}

/// Returns true for a condition that needs a person also if the SKU is archived.
pub(crate) const fn includes_archived(condition: StockCondition) -> bool {
    matches!(condition, StockCondition::Oversold | StockCondition::OffSale)
}

/// The condition that the filters ask for.
pub(super) fn condition(filters: &SkuFilters) -> Result<Option<StockCondition>, Problem> {
    let unknown = || Problem::invalid_field("only", "out, low, oversold, unlinked or off_sale");
    filters.only.as_ref().map(|only| only.known().ok_or_else(unknown)).transpose()
}

/// One page of the SKUs that match the search and the condition, and that `takes` accepts.
pub(crate) fn page(
    frozen: &Frozen,
    filters: &SkuFilters,
    takes: impl Fn(&str) -> bool,
) -> Result<ListPage<StockDetails>, Problem> {
    let (data, limit) = (&frozen.data, page_size(filters.limit));
    let only = condition(filters)?;
    let sort = filters.sort.as_deref().unwrap_or("sku");
    let order = match sort.strip_prefix('-').unwrap_or(sort) {
        "sku" | "name" => SkuOrder::Sku,
        "quantity" => SkuOrder::Quantity,
        "sales" => SkuOrder::Sales,
        "days" => SkuOrder::DaysLeft,
        _ => {
            let reason =
                "sku, name, quantity, sales or days; with - before it, the highest comes first";
            return Err(Problem::invalid_field("sort", reason));
        }
    };
    let search = SkuSearch {
        text: filters.search.as_deref().unwrap_or_default(),
        order,
        is_descending: sort.starts_with('-'),
        location: filters.location.as_deref().map(|name| data.location_named(name)),
        with_archived: filters.archived || filters.shortfall || only.is_some_and(includes_archived),
        after: filters.cursor.as_deref().map(view::sku_position).transpose()?,
        limit: limit + 1,
    };
    let is_taken = |sku: &str| only.is_none_or(|only| holds(only, data, sku)) && takes(sku);
    let mut found = match sort {
        "name" | "-name" => by_text(data, &search, is_taken, name),
        "-sku" => by_text(data, &search, is_taken, |_, _| String::new()),
        _ => data.search(&search, is_taken),
    };
    let more = found.len() > limit;
    found.truncate(limit);
    let next =
        if more { found.last().map(|last| format!("{}:{}", last.rank, last.sku)) } else { None };
    let items = found
        .iter()
        .filter_map(|position| shown::stock(data, frozen.index, &position.sku))
        .collect();
    Ok(ListPage { items, next })
}

/// The name by which a SKU is sorted. Without one, lists show the SKU in its place.
fn name(sku: &str, stock: &Stock) -> String {
    Some(stock.texts().name.text).filter(|name| !name.is_empty()).unwrap_or(sku).to_lowercase()
}

/// A search that is sorted by a text and then by SKU. The ranks of the state's own search are numbers.
fn by_text(
    data: &Data,
    search: &SkuSearch<'_>,
    takes: impl Fn(&str) -> bool,
    text: fn(&str, &Stock) -> String,
) -> Vec<SkuPosition> {
    let key = |sku: &str| {
        (data.stock.get(sku).map(|stock| text(sku, stock)).unwrap_or_default(), Id::from(sku))
    };
    let order =
        |a: &(String, Id), b: &(String, Id)| if search.is_descending { b.cmp(a) } else { a.cmp(b) };
    let after = search.after.as_ref().map(|after| key(data.current_sku(&after.sku)));
    let page = RefCell::new(Vec::new());
    // The callback accepts nothing, so the search passes it every match. Only the first page in sort order is kept
    // here.
    let each = SkuSearch { after: None, limit: 1, ..search.clone() };
    let _ = data.search(&each, |sku| {
        let (own, mut page) = (key(sku), page.borrow_mut());
        let is_beyond = page.get(search.limit - 1).is_some_and(|last| order(&own, last).is_gt());
        if !is_beyond && after.as_ref().is_none_or(|after| order(&own, after).is_gt()) && takes(sku)
        {
            let position = page.partition_point(|existing| order(existing, &own).is_lt());
            page.insert(position, own);
            page.truncate(search.limit);
        }
        false
    });
    page.into_inner().into_iter().map(|(_, sku)| SkuPosition { rank: 0, sku }).collect()
}
