//! Finds the rows of a file without a time that may be older than the latest movements of their level, and the rows that
//! replace another person's recent count.

use std::collections::HashMap;

use state::Data;
use state::changes::is_count;
use state::ledger::Movement;
use state::limits::{DAY_MS, HOUR_MS};

use super::chunks::{Plan, PlannedLevel, PlannedRows, sign_of};
use context::http::view::count;
use context::wording::counted;
use node::replica::history::{History, HistoryError};
use runtime::clock::{now_ms, rfc3339};

/// The bounds of the search through the history: the age of a movement, and the number of movements.
const AGE_MS_MAX: u64 = 7 * DAY_MS;
const MOVEMENTS_MAX: usize = 100_000;
/// Log entries that are read together.
const STEP_ENTRIES: u64 = 32;
/// The age up to which another person's count may be of another shelf.
const SHIFT_MS: u64 = 12 * HOUR_MS;
/// SKUs that the warning names.
const NAMED_MAX: usize = 5;

/// Warns of rows that would revert recent movements, because they have the quantity from before one of them. In a
/// shop's export any difference counts, because a shop shows other quantities than the ledger.
pub(super) fn warning(
    plan: &Plan,
    data: &Data,
    history: &History,
    index: u64,
) -> Result<Option<String>, HistoryError> {
    let PlannedRows::Levels { rows, is_available, .. } = &plan.rows else { return Ok(None) };
    let differs = |row: &&PlannedLevel| {
        let level = data.level(&row.sku, &row.location);
        level.is_some_and(|now| {
            row.units != if *is_available { now.available() } else { now.on_hand }
        })
    };
    let unedited = rows.iter().filter(|lined| plan.edited.binary_search(&lined.line).is_err());
    let untimed = unedited.map(|lined| &lined.row).filter(|row| row.at.is_none()).filter(differs);
    let levels: HashMap<_, _> = untimed.map(|row| ((&row.sku, &row.location), row)).collect();
    let first = history.first_after(now_ms().saturating_sub(AGE_MS_MAX), index)?;
    // The newest conclusive movement decides whether a row is outdated. If that is a count, the row is not.
    let mut is_outdated = HashMap::new();
    let (mut end, mut read) = (index + 1, 0);
    while end > first && read < MOVEMENTS_MAX && is_outdated.len() < levels.len() {
        let from = end.saturating_sub(STEP_ENTRIES).max(first);
        let lines: Vec<_> = history.between(from, end - 1).collect::<Result<_, _>>()?;
        (end, read) = (from, read + lines.len());
        for (_, movement, _) in lines.iter().rev() {
            let Some(row) = levels.get(&(&movement.sku, &movement.location)) else { continue };
            let Some(before) = units_before(movement, *is_available) else { continue };
            if is_count(movement) || before == row.units || plan.reading.shop.is_some() {
                is_outdated
                    .entry((row.sku.clone(), row.location.clone()))
                    .or_insert(!is_count(movement));
            }
        }
    }
    let outdated = is_outdated.into_iter().filter(|(_, is_outdated)| *is_outdated);
    let mut names: Vec<String> =
        outdated.map(|((sku, at), _)| format!("{sku:?} at {at:?}")).collect();
    let levels = counted(count(names.len()), "level");
    names.sort_unstable();
    names.truncate(NAMED_MAX);
    Ok((!names.is_empty()).then(|| {
        format!(
            "this file may be out of date: it would take back recent movements of {levels}, such as {}. If it is \
             older than these, give the time of its count",
            names.join(", ")
        )
    }))
}

/// A warning of rows that replace a recent count by somebody other than `token`.
pub(super) fn replaced_counts(plan: &Plan, data: &Data, token: Option<&str>) -> Option<String> {
    let PlannedRows::Levels { rows, is_available: false, .. } = &plan.rows else { return None };
    let since = now_ms().saturating_sub(SHIFT_MS);
    let mut replaced = rows.iter().map(|lined| &lined.row).filter_map(|row| {
        let earlier = data.standing_count(&row.sku, &row.location)?;
        let change = data.changes.by_id().get(&earlier.index)?;
        let by = change.by.as_deref()?;
        let is_replaced = earlier.at >= since && row.at.is_none_or(|at| at >= earlier.at);
        (is_replaced && change.header.feed.is_none() && Some(by) != token)
            .then_some((row, by, earlier.at))
    });
    let (row, by, at) = replaced.next()?;
    Some(format!(
        "this replaces {} by others: {:?} was counted by {by} at {}. If you counted another shelf, enter the sum, or use \
         a stocktake",
        counted(count(replaced.count() + 1), "recent count"),
        row.sku,
        rfc3339(at)
    ))
}

/// The units before a movement; `None` if it did not change them.
fn units_before(movement: &Movement, is_available: bool) -> Option<i64> {
    let sign = sign_of(movement.kind, is_available);
    let after = if is_available { movement.available } else { movement.on_hand };
    (sign != 0).then_some(after - sign * movement.quantity)
}
