//! `/v1/stock/{sku}/days`: the current levels, from which the movements are taken back day by day.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::extract::State;
use state::ledger::{Movement, MovementKind};
use state::skus::is_of_merge;

use context::http::calendar::Calendar;
use context::http::extract::{Json, Path, Query};
use context::http::{calendar, view};
use context::{AdminApi, Problem};
use node::replica::Frozen;
use node::replica::history::{History, HistoryError};
use runtime::clock::now_ms;
use schema::stock::{DaysQuery, StockDay, StockDays, UnitsByKind};

const DAYS_DEFAULT: u32 = 30;
/// Most movements that are read for one response. An open page repeats its request every few seconds.
const LINES_MAX: usize = 10_000;

/// The stock at the end of each day, and the day's sales.
///
/// SKUs that were renamed to this one or merged into it are included. A kit is computed with the components that it has
/// today.
#[utoipa::path(get, path = "/v1/stock/{sku}/days", operation_id = "get_stock_days",
    tag = "stock", params(("sku" = String, Path), DaysQuery),
    responses((status = 200, body = StockDays), (status = 404, body = Problem),
        (status = 422, description = "too many days, or an unknown zone", body = Problem)))]
pub(crate) async fn get(
    State(admin): State<AdminApi>,
    Path(sku): Path<String>,
    Query(query): Query<DaysQuery>,
) -> Result<Json<StockDays>, Problem> {
    let days = calendar::days(query.days.unwrap_or(DAYS_DEFAULT))?;
    let (calendar, sku) = (Calendar::of(query.time_zone.as_deref())?, admin.sku(&sku));
    let read = move |frozen: &Frozen, history: &History| {
        if frozen.data.stock.get(sku.as_str()).is_none() {
            return Err(Problem::missing(format!("there is no SKU {sku:?}")));
        }
        let period =
            Period { calendar, end: now_ms().max(frozen.data.now), days, lines_max: LINES_MAX };
        period.of(frozen, history, &sku).map_err(|error| Problem::internal(error.to_string()))
    };
    admin.read_state(read).await.map(Json)
}

/// The days of one request.
struct Period {
    calendar: Calendar,
    /// A time on the last day, after all movements.
    end: u64,
    days: u32,
    lines_max: usize,
}

impl Period {
    fn of(&self, frozen: &Frozen, history: &History, sku: &str) -> Result<StockDays, HistoryError> {
        let (data, mut then) = (&frozen.data, frozen.data.clone());
        let parts = data.kits.parts(sku).into_iter().map(|(part, _)| part);
        let skus: BTreeSet<String> = parts.chain([sku.into()]).collect();
        let names: Vec<_> = skus.iter().map(|sku| data.history_names(sku)).collect();
        let mut lines: Vec<_> =
            names.iter().map(|sku_names| history.of_names(sku_names).peekable()).collect();
        let (mut days, mut read, mut complete) = (Vec::new(), 0, true);
        let backwards =
            std::iter::successors(self.calendar.day(self.end), |day| day.yesterday().ok());
        'days: for (day, _) in backwards.zip(0..self.days) {
            let mut total = UnitsByKind::default();
            view::quantities(&then, sku).unwrap_or_default().values().for_each(|at| total.add(at));
            let (mut alone, mut as_kit) = (0, 0_i64);
            for (name, lines) in skus.iter().zip(&mut lines) {
                let Some(stock) = then.stock.get_mut(name.as_str()) else { continue };
                let mut kits = 0;
                while let Some(line) = lines.next_if(|line| {
                    !matches!(line, Ok((_, sku_names, _)) if self.calendar.day(sku_names.time) < Some(day))
                }) {
                    read += 1;
                    if read > self.lines_max {
                        complete = false;
                        break 'days;
                    }
                    let (_, movement, _) = line?;
                    Arc::make_mut(stock).levels.unbook(&movement);
                    match &movement.kit {
                        _ if name == sku => alone += sign(&movement) * movement.quantity,
                        Some((kit, units)) if data.current_sku(kit) == sku => kits += sign(&movement) * units,
                        _ => {}
                    }
                }
                // Each component has a line for the same sale, except for one that was added to the kit later.
                as_kit = std::cmp::max_by_key(as_kit, kits, |units| units.abs());
            }
            let UnitsByKind { on_hand, available, .. } = total;
            days.push(StockDay { day: day.to_string(), on_hand, available, sold: alone + as_kit });
        }
        days.reverse();
        Ok(StockDays { days, complete })
    }
}

/// The factor of a movement's quantity in the sold units.
pub(super) fn sign(movement: &Movement) -> i64 {
    match movement.kind {
        _ if is_of_merge(movement) => 0,
        MovementKind::Sale => 1,
        MovementKind::Cancellation => -1,
        _ => 0,
    }
}
