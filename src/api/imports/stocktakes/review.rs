//! The lists of a stocktake, and the plan that applies it. Differences come from the rows of such a plan, so a review shows
//! what applying does.

use std::cmp::Reverse;
use std::ops::Range;
use std::sync::Arc;

use state::changes::stocktakes::{Stocktake, StocktakeApproval, StocktakeStage};
use state::changes::{ChangeRows, ChangeStep};
use state::{Data, Id, Millis};

use super::{find, invalid};
use crate::chunks::{Chunks, Lined, Plan, PlannedLevel, PlannedRows};
use context::Problem;
use context::http::view::count;
use node::replica::Frozen;
use node::replica::history::History;
use runtime::clock::rfc3339;
use schema::stocktakes::{
    StocktakeDetails, StocktakeLine, StocktakeStatus, StocktakeSummary, StocktakeTotals,
    StocktakeView,
};

const OVERRULED: &str = "a later count outside this stocktake stands, so this one is left out, also of past stock values";
const MOVED_BETWEEN: &str =
    "goods moved between its counts, so the sum may be wrong: count all of it again, and replace";

/// A count that differs from the ledger, or has a warning.
struct Difference<'a> {
    sku: &'a Id,
    units: i64,
    /// In hundredths.
    value: Option<i64>,
    warning: Option<&'static str>,
}

/// Hundredths as a decimal number.
fn decimal(hundredths: i64) -> String {
    let (sign, amount) = (if hundredths < 0 { "-" } else { "" }, hundredths.unsigned_abs());
    format!("{sign}{}.{:02}", amount / 100, amount % 100)
}

pub(super) fn summary(data: &Data, id: u64, stocktake: &Stocktake) -> StocktakeSummary {
    let (status, change) = match data.changes.stage_of(stocktake) {
        StocktakeStage::Open => (StocktakeStatus::Open, None),
        StocktakeStage::Applying => (StocktakeStatus::Applying, stocktake.change),
        StocktakeStage::Applied => (StocktakeStatus::Applied, stocktake.change),
        StocktakeStage::Cancelled => (StocktakeStatus::Cancelled, None),
    };
    StocktakeSummary {
        id,
        location: stocktake.location.clone(),
        status: status.into(),
        is_selection: stocktake.is_selection,
        opened_by: stocktake.opened_by.clone(),
        opened_at: rfc3339(stocktake.opened_at),
        revision: stocktake.revision,
        change,
        applied_value: change.map(|_| decimal(stocktake.value)),
    }
}

pub(super) fn line(data: &Data, stocktake: &Stocktake, sku: &str) -> StocktakeLine {
    let found = stocktake.count_of(sku);
    StocktakeLine {
        sku: sku.into(),
        name: data.description(sku).name,
        counted: found.map(|sum| sum.units),
        counted_by: found.and_then(|sum| sum.by.as_deref()).map(String::from),
        counted_at: found.map(|sum| rfc3339(sum.last_at)),
        difference: None,
        value: None,
        warning: None,
    }
}

/// A plan with a row for each SKU, its units and its time. Lines are numbered from 1.
fn plan_of<'a>(
    id: u64,
    location: &str,
    counts: impl Iterator<Item = (&'a Id, i64, Millis)>,
) -> Plan {
    let rows = (1..).zip(counts).map(|(line, (sku, units, at))| {
        let (sku, location) = (sku.to_string(), location.to_owned());
        Lined { line, row: PlannedLevel { sku, location, units, at: Some(at) } }
    });
    let id = format!("stocktake:{id}");
    let digest = connectors::key(id.as_bytes());
    Plan::new(PlannedRows::Levels { rows: rows.collect(), is_available: false, id }, digest)
}

/// The units that each row of a plan would add to its level; `None` if a later count stands.
fn adjustments(
    frozen: &Frozen,
    history: &History,
    plan: Plan,
) -> Result<Vec<Option<i64>>, Problem> {
    let mut units = vec![None; plan.len()];
    let mut chunks = Chunks::new(Arc::new(plan), u64::MAX, frozen.index);
    while let Some(chunk) = chunks.next(&frozen.data, history, frozen.index)? {
        let ChangeStep::Piece { rows: ChangeRows::Levels(rows), .. } = chunk.step else { continue };
        for (line, row) in chunk.lines.into_iter().zip(rows) {
            if let Some(slot) = units.get_mut(usize::try_from(line - 1).unwrap_or(usize::MAX)) {
                *slot = Some(row.difference);
            }
        }
    }
    Ok(units)
}

fn differences<'a>(
    frozen: &Frozen,
    history: &History,
    id: u64,
    stocktake: &'a Stocktake,
) -> Result<Vec<Difference<'a>>, Problem> {
    // A sum of shelves also gets a row with its last time. If the two rows differ, goods have moved in between.
    let rows = stocktake.counts().flat_map(|(sku, sum)| {
        let times = std::iter::once(sum.at).chain((sum.last_at > sum.at).then_some(sum.last_at));
        times.map(move |at| (sku, sum.units, at))
    });
    let mut results =
        adjustments(frozen, history, plan_of(id, &stocktake.location, rows))?.into_iter();
    let mut all = Vec::new();
    for (sku, sum) in stocktake.counts() {
        let first = results.next().flatten();
        let last = if sum.last_at > sum.at { results.next().flatten() } else { first };
        let warning = if first.is_none() {
            Some(OVERRULED)
        } else {
            (first != last).then_some(MOVED_BETWEEN)
        };
        let units = first.unwrap_or(0);
        if units != 0 || warning.is_some() {
            let cost = frozen.data.stock.get(sku).and_then(|stock| stock.margins.get().unit_cost());
            let value = cost
                .map(|cost| cost.saturating_mul(units).saturating_add(50 * units.signum()) / 100);
            all.push(Difference { sku, units, value, warning });
        }
    }
    Ok(all)
}

fn value_of(all: &[Difference<'_>]) -> i64 {
    all.iter().filter_map(|row| row.value).fold(0, i64::saturating_add)
}

fn totals_of(all: &[Difference<'_>]) -> StocktakeTotals {
    let units = |sign: i64| {
        all.iter().map(|row| row.units.saturating_mul(sign).max(0)).fold(0, i64::saturating_add)
    };
    StocktakeTotals {
        units_found: units(1),
        units_missing: units(-1),
        value: decimal(value_of(all)),
        without_cost: count(all.iter().filter(|row| row.units != 0 && row.value.is_none()).count()),
    }
}

/// The plan that applies a stocktake. `revision` is the one that a person has reviewed.
pub(super) fn plan(
    frozen: &Frozen,
    history: &History,
    id: u64,
    revision: Option<u64>,
) -> Result<Plan, Problem> {
    let stocktake = find(&frozen.data, id)?;
    if stocktake.counts().next().is_none() {
        return Err(invalid("nothing is counted yet"));
    }
    let approval = StocktakeApproval {
        stocktake: id,
        revision: revision.unwrap_or(stocktake.revision),
        value: value_of(&differences(frozen, history, id, stocktake)?),
    };
    let counts = stocktake.counts().map(|(sku, sum)| (sku, sum.units, sum.at));
    Ok(Plan {
        stocktake: Some(approval),
        is_of_state: true,
        ..plan_of(id, &stocktake.location, counts)
    })
}

/// The SKUs without a count. A stocktake of a whole location has each active SKU with a level there.
fn uncounted_skus<'a>(data: &'a Data, stocktake: &'a Stocktake) -> Vec<&'a Id> {
    let listed = stocktake.lines.iter().filter_map(|(sku, sum)| sum.is_none().then_some(sku));
    if stocktake.is_selection {
        return listed.collect();
    }
    let unlisted = data.stock.iter().filter_map(|(sku, stock)| {
        let is_due = stock.levels.texts().any(|location| location == stocktake.location)
            && stocktake.lines.get(sku).is_none()
            && data.is_countable(sku)
            && !data.is_archived(sku);
        is_due.then_some(sku)
    });
    listed.chain(unlisted).collect()
}

/// One page of rows in the order of a key, and the cursor of the next page. Later rows are not sorted.
fn page_of<T, K: Ord>(
    mut rows: Vec<T>,
    page: Range<usize>,
    key: impl Fn(&T) -> K,
    describe: impl Fn(T) -> StocktakeLine,
) -> (Vec<StocktakeLine>, Option<String>) {
    let has_more = rows.len() > page.end;
    if has_more {
        rows.select_nth_unstable_by_key(page.end, &key);
        rows.truncate(page.end);
    }
    rows.sort_unstable_by_key(key);
    (
        rows.into_iter().skip(page.start).map(describe).collect(),
        has_more.then(|| page.end.to_string()),
    )
}

pub(super) fn details(
    frozen: &Frozen,
    history: &History,
    id: u64,
    view: StocktakeView,
    page: Range<usize>,
) -> Result<StocktakeDetails, Problem> {
    let (data, stocktake) = (&frozen.data, find(&frozen.data, id)?);
    let remaining = uncounted_skus(data, stocktake);
    let (uncounted, mut totals) = (count(remaining.len()), None);
    let (lines, next) = match view {
        StocktakeView::Uncounted => {
            page_of(remaining, page, |sku| *sku, |sku| line(data, stocktake, sku))
        }
        StocktakeView::Counted => {
            let rows: Vec<_> =
                stocktake.counts().map(|(sku, sum)| (Reverse(sum.last_at), sku)).collect();
            page_of(rows, page, |row| *row, |(_, sku)| line(data, stocktake, sku))
        }
        StocktakeView::Differences if data.changes.stage_of(stocktake) == StocktakeStage::Open => {
            let rows = differences(frozen, history, id, stocktake)?;
            totals = Some(totals_of(&rows));
            page_of(
                rows,
                page,
                |row| {
                    let size = (row.value.map(i64::unsigned_abs), row.units.unsigned_abs());
                    (row.warning.is_none(), Reverse(size), row.sku)
                },
                |row| StocktakeLine {
                    difference: Some(row.units),
                    value: row.value.map(decimal),
                    warning: row.warning.map(String::from),
                    ..line(data, stocktake, row.sku)
                },
            )
        }
        StocktakeView::Differences => (Vec::new(), None),
    };
    let counted = count(stocktake.counts().count());
    Ok(StocktakeDetails {
        stocktake: summary(data, id, stocktake),
        counted,
        uncounted,
        totals,
        lines,
        next,
    })
}
