//! `/v1/reorder`: the SKUs that run out next. Incoming units count as if they came in time, unless they are overdue.

use axum::extract::State;
use state::limits::{DAY_MS, QUANTITY_MAX};
use state::stock::Stock;
use state::{Data, Id};

use super::documents::is_overdue;
use super::scan::prefetched;
use context::http::calendar::Calendar;
use context::http::extract::{Json, Query};
use context::http::{calendar, view};
use context::{AdminApi, Problem};
use node::replica::Frozen;
use node::replica::history::History;
use runtime::clock::now_ms;
use schema::page::{ListPage, page_size};
use schema::reorder::{DAYS_DEFAULT, ReorderLine, ReorderQuery};

/// The pace of a younger listing is uncertain: it has not seen each day of the week.
const NEW_MS: u64 = 7 * DAY_MS;

/// The SKUs that run out next, by their sales and their available and incoming units, and how many units to order.
///
/// A SKU that does not sell is listed only if it lacks units for its orders, or is at its `low_at` or below. Kits,
/// archived and discontinued SKUs and those without stock or before their first count are left out. The sales of a kit count for its components.
#[utoipa::path(get, path = "/v1/reorder", operation_id = "list_reorder",
    tag = "stock", params(ReorderQuery),
    responses((status = 200, body = ListPage<ReorderLine>),
        (status = 422, description = "too many days, or an unknown zone", body = Problem)))]
pub(crate) async fn list(
    State(admin): State<AdminApi>,
    Query(query): Query<ReorderQuery>,
) -> Result<Json<ListPage<ReorderLine>>, Problem> {
    let forecast = Forecast::new(&admin, query.days, query.time_zone.as_deref())?;
    let after = query.cursor.as_deref().map(view::sku_position).transpose()?;
    let limit = page_size(query.limit);
    let read = move |frozen: &Frozen, _: &History| {
        let after = after.as_ref().map(|after| (after.rank, &after.sku));
        let mut needs: Vec<_> = forecast.needs(&frozen.data).collect();
        needs.retain(|need| after.is_none_or(|after| need.position() > after));
        let more = needs.len() > limit;
        if more {
            needs.select_nth_unstable_by_key(limit, Need::position);
            needs.truncate(limit);
        }
        needs.sort_unstable_by_key(Need::position);
        let next = if more { needs.last().map(Need::position) } else { None };
        Ok(ListPage {
            items: needs.iter().map(|need| forecast.line(&frozen.data, need)).collect(),
            next: next.map(|(rank, sku)| format!("{rank}:{sku}")),
        })
    };
    admin.read_state(read).await.map(Json)
}

/// The stock and demand of a SKU that runs out. These numbers need no unpacking, so they are computed for all SKUs.
pub(crate) struct Need<'a> {
    sku: &'a Id,
    stock: &'a Stock,
    incoming: i64,
    overdue: i64,
    /// Units sold a day, in millionths.
    sales: i64,
    /// In thousandths.
    days_left: Option<i64>,
    pub(crate) to_order: i64,
}

impl<'a> Need<'a> {
    /// Its place in the list.
    pub(crate) fn position(&self) -> (i64, &'a Id) {
        (self.days_left.unwrap_or(i64::MAX), self.sku)
    }
}

/// The parameters of one reorder forecast: the days of demand to cover, and today's date in the request's time zone.
pub(crate) struct Forecast {
    admin: AdminApi,
    days: u32,
    calendar: Calendar,
    now: u64,
    today: Option<jiff::civil::Date>,
}

impl Forecast {
    pub(crate) fn new(
        admin: &AdminApi,
        days: Option<u32>,
        zone: Option<&str>,
    ) -> Result<Self, Problem> {
        let days = calendar::days(days.unwrap_or(DAYS_DEFAULT))?;
        let (calendar, now) = (Calendar::of(zone)?, now_ms());
        let today = calendar.day(now);
        Ok(Self { admin: admin.clone(), days, calendar, now, today })
    }

    /// All SKUs that run out, in no order.
    pub(crate) fn needs<'a>(&self, data: &'a Data) -> impl Iterator<Item = Need<'a>> {
        prefetched(data).filter_map(|(sku, stock)| self.need(data, sku, stock))
    }

    fn need<'a>(&self, data: &Data, sku: &'a Id, stock: &'a Stock) -> Option<Need<'a>> {
        let levels = stock.levels.iter().filter(|(at, _)| data.counts_at(sku, stock, at));
        let (mut incoming, mut overdue) = (0_i64, 0_i64);
        for (reference, units) in levels.flat_map(|(_, level)| level.incoming) {
            incoming = incoming.saturating_add(units);
            if data.changes.documents.get(&reference).is_some_and(|one| is_overdue(one, self.today))
            {
                overdue = overdue.saturating_add(units);
            }
        }
        let (units, sales) = (
            data.sellable(sku, stock).saturating_add(incoming - overdue),
            data.daily_sales(sku, stock),
        );
        let demand = sales.saturating_mul(self.days.into()).saturating_add(999_999) / 1_000_000;
        let requested =
            demand.max(stock.margins.get().low_at.map_or(0, |low_at| low_at.saturating_add(1)));
        let to_order = requested.saturating_sub(units).clamp(0, QUANTITY_MAX);
        let days_left = if units > 0 {
            units.saturating_mul(1_000_000_000).checked_div(sales)
        } else {
            Some(0)
        };
        // Only a SKU without units is unpacked again.
        let is_blank = stock.units().all(|level| level.on_hand <= 0) && stock.is_blank();
        let is_listed = (sales > 0 || to_order > 0)
            && !stock.status.is_archived
            && !stock.status.is_discontinued
            && !stock.status.is_stockless
            && data.kits.components(sku).is_none()
            && !(is_blank && self.admin.read().state().awaits_count(sku));
        is_listed.then_some(Need { sku, stock, incoming, overdue, sales, days_left, to_order })
    }

    pub(crate) fn line(&self, data: &Data, need: &Need<'_>) -> ReorderLine {
        let Need { sku, stock, incoming, overdue, sales, days_left, to_order } = *need;
        let kits = data.kits.containing(sku);
        let sellers = kits.iter().filter_map(|kit| data.stock.get(kit.as_str())).map(AsRef::as_ref);
        let mut listings = sellers.chain([stock]).flat_map(|stock| stock.listings.values());
        let is_new = listings.any(|listing| {
            let velocity = listing.velocity;
            velocity.velocity > 0 && self.now.saturating_sub(velocity.since) < NEW_MS
        });
        let left_ms = days_left.map(|days| days.unsigned_abs().saturating_mul(DAY_MS / 1000));
        let runs_out =
            left_ms.and_then(|left_ms| self.calendar.day(self.now.saturating_add(left_ms)));
        let (texts, has_several) = (stock.texts(), stock.levels.len() > 1);
        let levels =
            stock.levels.iter().filter(|(at, _)| has_several && data.counts_at(sku, stock, at));
        ReorderLine {
            sku: sku.to_string(),
            name: texts.name.known(),
            picture: texts.picture.known(),
            available: data.sellable(sku, stock),
            locations: levels.map(|(at, level)| (at.to_string(), level.available())).collect(),
            preordered: data.preordered(sku, stock).into_values().sum(),
            incoming,
            overdue,
            sales_per_day: view::rounded(sales, 1e6),
            is_new,
            days_left: days_left.map(|days| view::rounded(days, 1e3)),
            runs_out: runs_out.map(|day| day.to_string()),
            to_order,
        }
    }
}
