//! `/v1/shortfalls`: units that were sold and are not there, and the orders that wait for them.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use axum::extract::State;
use state::ledger::{Movement, MovementKind};
use state::notices::{Notice, NoticeEvent};
use state::order::{LinePlaces, OrderId, OrderLine};
use state::skus::is_of_merge;
use state::stock::kits::amount_in;
use state::{Amount, Data};

use context::http::extract::{Json, Query};
use context::{AdminApi, Problem};
use node::replica::Frozen;
use node::replica::history::{History, HistoryError};
use runtime::clock::rfc3339;
use schema::page::{ListPage, Paging};
use schema::stock::{OwedUnits, Shortfall};

/// Movements of one SKU that are read. Units that they do not explain stay untraced.
const LINES_MAX: usize = 10_000;
/// Movements after which a page ends.
const PAGE_LINES_MAX: usize = 50_000;

/// SKUs and locations with more sold units than stock, with the orders that caused it.
///
/// Pre-orders count only if no goods are expected for them. An entry disappears when stock arrives or the orders are cancelled.
/// A SKU that awaits its first count is left out.
#[utoipa::path(get, path = "/v1/shortfalls", operation_id = "list_shortfalls",
    tag = "stock", params(Paging),
    responses((status = 200, body = ListPage<Shortfall>)))]
pub(crate) async fn list(
    State(admin): State<AdminApi>,
    Query(paging): Query<Paging>,
) -> Result<Json<ListPage<Shortfall>>, Problem> {
    let limit = paging.limit();
    let skus: Vec<String> = {
        let after = paging.cursor.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
        let replica = admin.read();
        let short = replica.state().short().range::<str, _>((after, Bound::Unbounded));
        let counted = short.filter(|sku| !replica.state().awaits_count(sku));
        counted.take(limit + 1).map(ToString::to_string).collect()
    };
    let page = admin.read_state(move |frozen, history| {
        let page = page(frozen, history, &skus, limit);
        page.map_err(|error| Problem::internal(error.to_string()))
    });
    page.await.map(Json)
}

fn page(
    frozen: &Frozen,
    history: &History,
    skus: &[String],
    limit: usize,
) -> Result<ListPage<Shortfall>, HistoryError> {
    let (mut items, mut lines, mut next) = (Vec::new(), 0, None);
    for (n, sku) in skus.iter().enumerate() {
        if n == limit || lines >= PAGE_LINES_MAX {
            return Ok(ListPage { items, next });
        }
        let mut search = OwedSearch::new(&frozen.data, sku);
        lines += search.run(history)?;
        items.extend(search.found.into_values());
        next = Some(sku.clone());
    }
    Ok(ListPage { items, next: None })
}

/// The shortfalls of one SKU, with the orders that wait.
pub fn traced(data: &Data, history: &History, sku: &str) -> Result<Vec<Shortfall>, HistoryError> {
    let mut search = OwedSearch::new(data, sku);
    search.run(history)?;
    Ok(search.found.into_values().collect())
}

/// A search backwards through the movements of one SKU for units that are still owed.
struct OwedSearch<'a> {
    data: &'a Data,
    sku: &'a str,
    found: BTreeMap<String, Shortfall>,
    /// Order lines and reservations that were already found, each with all units that it is owed: location, and channel
    /// with reference or the reservation's id.
    met: BTreeSet<(String, Option<String>, String)>,
    /// Units that were later shipped or cancelled through the API, by location, channel and reference.
    settled: BTreeMap<(String, Option<String>, Option<String>), i64>,
}

impl<'a> OwedSearch<'a> {
    fn new(data: &'a Data, sku: &'a str) -> Self {
        let stock = data.stock.get(sku);
        let short = stock.map(|stock| data.shortfalls(sku, stock)).unwrap_or_default();
        let preordered = stock.map(|stock| data.preordered(sku, stock)).unwrap_or_default();
        let found = short.into_iter().map(|(location, units)| {
            let (sku, location, orders) = (sku.to_string(), location.to_string(), Vec::new());
            let untraced = units + preordered.get(location.as_str()).copied().unwrap_or(0);
            (location.clone(), Shortfall { sku, location, units, orders, untraced })
        });
        let (met, settled) = (BTreeSet::new(), BTreeMap::new());
        Self { data, sku, found: found.collect(), met, settled }
    }

    /// Searches until every missing unit is explained, within limits. Returns the number of movements read.
    fn run(&mut self, history: &History) -> Result<usize, HistoryError> {
        let names = self.data.history_names(self.sku);
        let mut read = 0;
        for line in history.of_names(&names).take(LINES_MAX) {
            if self.found.values().all(|found| found.untraced == 0) {
                break;
            }
            read += 1;
            let (_, movement, _) = line?;
            let waiting = self.waiting(&movement);
            if let (Some(found), Some(mut waiting)) =
                (self.found.get_mut(&movement.location), waiting)
            {
                waiting.missing = waiting.quantity.min(found.untraced);
                found.untraced -= waiting.missing;
                if waiting.missing > 0 {
                    found.orders.push(waiting);
                }
            }
        }
        if self.data.preorders(self.sku).is_some() {
            self.found.values_mut().for_each(|found| keep_newest(self.data, found));
        }
        Ok(read)
    }

    /// The order or reservation that waits for a movement's units, and for how many.
    fn waiting(&mut self, movement: &Movement) -> Option<OwedUnits> {
        let Movement { location, channel, reference, cause, .. } = movement;
        let mut waiting = OwedUnits {
            channel: channel.clone(),
            order: None,
            line: None,
            reservation: None,
            reference: reference.clone(),
            delivery: cause.clone(),
            quantity: 0,
            missing: 0,
            time: rfc3339(movement.time),
        };
        let order = order_line(self.data, movement);
        let key = || (location.clone(), channel.clone(), reference.clone());
        match (movement.kind, order) {
            // The sales under a former name say who waits.
            _ if is_of_merge(movement) => {}
            // The sale of a part of a unit may be written as a hold of that unit.
            (
                MovementKind::Sale | MovementKind::Hold,
                Some(RecordedLine { order, id, line, places }),
            ) => {
                let met = (location.clone(), channel.clone(), reference.clone()?);
                (waiting.order, waiting.line) = (Some(order.into()), Some(id.into()));
                let here = line.committed_at(places.as_ref()).get(location).copied().unwrap_or(0);
                let units = (amount_in(line.sku.as_deref(), &line.parts, self.sku) * here).ceil();
                waiting.quantity = if self.met.insert(met) { units } else { 0 };
            }
            (MovementKind::Sale, None) => {
                let settled = self.settled.entry(key()).or_default();
                let of_it = movement.quantity.min(*settled);
                *settled -= of_it;
                waiting.quantity = movement.quantity - of_it;
            }
            (MovementKind::Cancellation | MovementKind::Fulfilment, None) => {
                *self.settled.entry(key()).or_default() += movement.quantity;
            }
            (MovementKind::Hold, _) => {
                let reservation = self.data.reservations.get(cause)?;
                let here = reservation.lines.iter().filter(|line| line.location == *location);
                let units =
                    here.map(|line| amount_in(Some(&line.sku), &line.parts, self.sku) * line.held);
                let units = units.sum::<Amount>().ceil();
                waiting.reservation = Some(cause.clone());
                let met = (location.clone(), None, cause.clone());
                waiting.quantity = if self.met.insert(met) { units } else { 0 };
            }
            _ => {}
        }
        (waiting.quantity > 0).then_some(waiting)
    }
}

/// Leaves out the pre-orders that goods are expected for. Receipts serve the oldest orders, so the newest ones are short.
fn keep_newest(data: &Data, found: &mut Shortfall) {
    let placed = |owed: &OwedUnits| {
        let (channel, order) = owed.channel.as_deref().zip(owed.order.as_deref())?;
        Some(rfc3339(data.orders.get(&OrderId::new(channel, order))?.get().placed_at()))
    };
    found
        .orders
        .sort_by_cached_key(|owed| Reverse(placed(owed).unwrap_or_else(|| owed.time.clone())));
    found.untraced = found.units;
    found.orders.retain_mut(|owed| {
        owed.missing = owed.quantity.min(found.untraced);
        found.untraced -= owed.missing;
        owed.missing > 0
    });
}

/// A line of an order, with the ids of both.
pub struct RecordedLine<'a> {
    pub order: &'a str,
    pub id: &'a str,
    line: OrderLine,
    places: Option<LinePlaces>,
}

/// The order line that a movement belongs to: its reference consists of the ids of the order and the line.
#[must_use]
pub fn order_line<'a>(data: &Data, movement: &'a Movement) -> Option<RecordedLine<'a>> {
    let (channel, reference) = (movement.channel.as_ref()?, movement.reference.as_deref()?);
    // Either id may contain a slash.
    reference.match_indices('/').find_map(|(at, slash)| {
        let (order, id) = reference.split_at(at);
        let id = id.strip_prefix(slash)?;
        let mut stored_order = data.orders.get(&OrderId::new(channel, order))?.get();
        Some(RecordedLine {
            order,
            id,
            line: stored_order.lines.remove(id)?,
            places: stored_order.places.remove(id),
        })
    })
}

/// Returns true for the notice of a shortfall whose SKU still awaits its first count.
#[must_use]
pub fn is_premature(admin: &AdminApi, notice: &Notice) -> bool {
    matches!(notice.event, NoticeEvent::Shortfall { .. })
        && admin.read().state().awaits_count(&notice.sku)
}
