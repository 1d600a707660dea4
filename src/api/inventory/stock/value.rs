//! `/v1/report/value`: the value of the stock, now or on a past day.

use std::collections::BTreeMap;

use axum::extract::State;
use state::Id;

use super::scan::prefetched;
use context::http::calendar::Calendar;
use context::http::extract::{Json, Query};
use context::{AdminApi, Problem};
use node::replica::Frozen;
use node::replica::history::{History, HistoryError};
use runtime::clock::now_ms;
use schema::report::{StockValue, ValueQuery};

/// Movements that are undone for a past value.
const LINES_MAX: usize = 10_000_000;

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

/// The units that SKUs had before their merge: by today's SKU and location, and by their cost.
type MergedUnits = BTreeMap<(Id, Id), BTreeMap<i64, i64>>;

/// Moves the units of SKUs that were merged later to rows with their own costs.
fn split_merged(levels: &mut Vec<ValuedLevel>, merged: &MergedUnits) {
    let mut parts = Vec::new();
    for level in &mut *levels {
        let key = (level.sku.clone(), level.location.clone());
        for (&cost, &units) in merged.get(&key).into_iter().flatten() {
            // A count that was dated back may have left fewer units.
            let ((sku, location), units) = (key.clone(), units.min(level.units));
            level.units = level.units.saturating_sub(units);
            parts.push(ValuedLevel { sku, location, units, cost: Some(cost) });
        }
    }
    levels.append(&mut parts);
}

/// The levels that had units at the requested time, with the costs of that time, in no order.
pub(super) fn valued_levels(
    Frozen { data, index, .. }: &Frozen,
    history: &History,
    query: &ValueQuery,
) -> Result<Vec<ValuedLevel>, Problem> {
    let calendar = Calendar::of(query.time_zone.as_deref())?;
    let mut undone: BTreeMap<(Id, Id), i64> = BTreeMap::new();
    let (mut end, mut merged) = (u64::MAX, MergedUnits::new());
    if let Some(day) = &query.day {
        let day = day.parse().ok().filter(|day| Some(*day) <= calendar.day(now_ms()));
        let wrong = || Problem::invalid_field("day", "today or earlier, such as 2026-12-31");
        end = day.and_then(|day| calendar.end_of(day)).ok_or_else(wrong)?;
        let failed = |error: HistoryError| Problem::internal(error.to_string());
        for (read, line) in
            history.between(history.first_after(end, *index).map_err(failed)?, *index).enumerate()
        {
            if read >= LINES_MAX {
                return Err(
                    Problem::unprocessable("too_far_back", "too much has moved since").at("day")
                );
            }
            let (index, movement, _) = line.map_err(failed)?;
            // A count or a movement that was entered later belongs to the day of its own time.
            if movement.occurred.is_some_and(|at| at <= end) {
                continue;
            }
            // Under today's name, the two sides of a rename cancel each other out.
            let (renames, before) = (&data.names.renames, index.saturating_sub(1));
            let units = movement.kind.on_hand_sign().unwrap_or(0) * movement.quantity;
            let key: (Id, Id) =
                (renames.since(&movement.sku, before).into(), movement.location.into());
            if let Some(cost) = renames.merged_cost(&movement.sku, before, end) {
                let sum = merged.entry(key.clone()).or_default().entry(cost).or_default();
                *sum = sum.saturating_sub(units);
            }
            let sum = undone.entry(key).or_default();
            *sum = sum.saturating_sub(units);
        }
    }
    let mut levels = Vec::new();
    for (sku, stock) in prefetched(data) {
        let cost = stock.cost_at(end);
        for (location, level) in stock.levels.keys().zip(stock.units()) {
            let key = (sku.clone(), location);
            let units = level.on_hand.saturating_add(undone.remove(&key).unwrap_or(0));
            levels.push(ValuedLevel { sku: key.0, location: key.1, units, cost });
        }
    }
    // These levels no longer exist.
    levels.extend(undone.into_iter().map(|((sku, location), units)| {
        let cost = data.stock.get(&sku).and_then(|stock| stock.cost_at(end));
        ValuedLevel { sku, location, units, cost }
    }));
    if !merged.is_empty() {
        split_merged(&mut levels, &merged);
    }
    levels.retain(|level| level.units > 0 && data.location_kinds.is_valued(&level.location, end));
    Ok(levels)
}

/// The value of the stock, now or at the end of a day.
#[utoipa::path(get, path = "/v1/report/value", operation_id = "report_value", tag = "stock", params(ValueQuery),
    responses((status = 200, body = StockValue), (status = 422, body = Problem)))]
pub(super) async fn get(
    State(admin): State<AdminApi>,
    Query(query): Query<ValueQuery>,
) -> Result<Json<StockValue>, Problem> {
    let read = admin.read_state(move |frozen, history| {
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
