//! `/v1/report`: sales by channel, and the value of the stock. Both are read from the ledger.

use std::collections::BTreeMap;

use axum::extract::State;
use state::Id;
use state::limits::HOUR_MS;
use state::locations::LocationKind;
use state::notices::NoticeEvent;

use crate::http::calendar::Calendar;
use crate::http::extract::{Json, Query};
use crate::http::view;
use crate::{AdminApi, Problem};
use base::clock::now_ms;
use model::report::{SalesReport, StockValue, ValueQuery};
use node::replica::Frozen;
use node::replica::history::{History, HistoryError};

/// The periods of the sales, in hours. The longest whose movements can be read is reported.
const PERIODS: [u64; 4] = [1, 24, 72, 168];
/// Movements that are read for the sales, and that are undone for a past value.
const SALES_LINES_MAX: usize = 300_000;
const VALUE_LINES_MAX: usize = 10_000_000;

/// The units that each channel has sold in the last 7 days, and the number of shortfalls.
#[utoipa::path(get, path = "/v1/report/sales", operation_id = "report_sales", tag = "stock",
    responses((status = 200, body = SalesReport)))]
pub(super) async fn sales(State(admin): State<AdminApi>) -> Result<Json<SalesReport>, Problem> {
    let read = admin.look(|frozen, history| {
        read_sales(frozen, history).map_err(|error| Problem::internal(error.to_string()))
    });
    read.await.map(Json)
}

fn read_sales(frozen: &Frozen, history: &History) -> Result<SalesReport, HistoryError> {
    let notices = frozen.data.notices.entries().iter();
    let shortfalls =
        notices.filter(|(_, of)| matches!(of.event, NoticeEvent::Shortfall { .. })).count();
    let mut report =
        SalesReport { hours: 0, sold: BTreeMap::new(), shortfalls: view::count(shortfalls) };
    let (mut through, mut read) = (frozen.index, 0);
    for hours in PERIODS {
        let from = history.first_after(now_ms().saturating_sub(hours * HOUR_MS), through)?;
        let mut sold = report.sold.clone();
        for line in history.between(from, through) {
            read += 1;
            if read > SALES_LINES_MAX {
                return Ok(report);
            }
            let (_, movement, _) = line?;
            let units = super::days::sign(&movement) * movement.quantity;
            if let Some(channel) = movement.channel.filter(|_| units != 0) {
                let sum = sold.entry(channel).or_default();
                *sum = sum.saturating_add(units);
            }
        }
        (report.hours, report.sold, through) = (hours, sold, from.saturating_sub(1));
    }
    Ok(report)
}

/// The seller's units of a SKU at a location.
pub(super) struct ValuedLevel {
    pub(super) sku: Id,
    pub(super) location: Id,
    pub(super) units: i64,
    /// In ten-thousandths.
    pub(super) cost: Option<i64>,
}

impl ValuedLevel {
    /// In hundredths, so that the rows of an export add up to the total.
    pub(super) fn value(&self) -> Option<i128> {
        Some((i128::from(self.cost?) * i128::from(self.units) + 50) / 100)
    }
}

/// Hundredths as a decimal number.
pub(super) fn amount(hundredths: i128) -> String {
    format!("{}.{:02}", hundredths / 100, hundredths % 100)
}

/// The levels that had units at the requested time, by SKU.
pub(super) fn valued_levels(
    Frozen { data, index, .. }: &Frozen,
    history: &History,
    query: &ValueQuery,
) -> Result<Vec<ValuedLevel>, Problem> {
    let calendar = Calendar::of(query.time_zone.as_deref())?;
    let mut on_hand: BTreeMap<(Id, Id), i64> = BTreeMap::new();
    if let Some(day) = &query.day {
        let day = day.parse().ok().filter(|day| Some(*day) <= calendar.day(now_ms()));
        let wrong =
            || Problem::unprocessable("invalid", "day: today or earlier, such as 2026-12-31");
        let end = day.and_then(|day| calendar.end_of(day)).ok_or_else(wrong)?;
        let failed = |error: HistoryError| Problem::internal(error.to_string());
        for (read, line) in
            history.between(history.first_after(end, *index).map_err(failed)?, *index).enumerate()
        {
            if read >= VALUE_LINES_MAX {
                return Err(Problem::unprocessable(
                    "too_far_back",
                    "day: too much has moved since",
                ));
            }
            let (index, movement, _) = line.map_err(failed)?;
            // Under today's name, the two sides of a rename cancel each other out.
            let sku = data.names.renames.since(&movement.sku, index.saturating_sub(1));
            let sum = on_hand.entry((sku.into(), movement.location.into())).or_default();
            *sum =
                sum.saturating_sub(movement.kind.on_hand_sign().unwrap_or(0) * movement.quantity);
        }
    }
    for (sku, stock) in data.stock.iter() {
        for (location, level) in stock.levels.iter() {
            let sum = on_hand.entry((sku.clone(), location)).or_default();
            *sum = sum.saturating_add(level.on_hand);
        }
    }
    let is_own = |at: &str| {
        !matches!(
            data.location_kinds.stated.get(at),
            Some(LocationKind::Supplier | LocationKind::NotForSale)
        )
    };
    let levels = on_hand.into_iter().filter(|((_, at), units)| *units > 0 && is_own(at));
    Ok(levels
        .map(|((sku, location), units)| {
            let cost = data.stock.get(&sku).and_then(|stock| stock.margins.get().unit_cost());
            ValuedLevel { sku, location, units, cost }
        })
        .collect())
}

/// The value of the stock, now or at the end of a day.
#[utoipa::path(get, path = "/v1/report/value", operation_id = "report_value", tag = "stock", params(ValueQuery),
    responses((status = 200, body = StockValue), (status = 422, body = Problem)))]
pub(super) async fn value(
    State(admin): State<AdminApi>,
    Query(query): Query<ValueQuery>,
) -> Result<Json<StockValue>, Problem> {
    let read = admin.look(move |frozen, history| {
        let levels = valued_levels(frozen, history, &query)?;
        let add = |sum: i64, level: &ValuedLevel| sum.saturating_add(level.units);
        Ok(StockValue {
            value: amount(
                levels.iter().filter_map(ValuedLevel::value).fold(0, i128::saturating_add),
            ),
            units: levels.iter().fold(0, add),
            units_without_cost: levels.iter().filter(|level| level.cost.is_none()).fold(0, add),
        })
    });
    read.await.map(Json)
}
