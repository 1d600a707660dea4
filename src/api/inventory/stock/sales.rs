//! `/v1/report/sales`: the sold units by channel, read from the ledger.

use std::collections::BTreeMap;
use std::ops::Range;

use axum::extract::State;
use parking_lot::Mutex;
use state::limits::HOUR_MS;
use state::notices::NoticeEvent;

use crate::stock::shortfalls::is_premature;
use context::http::extract::Json;
use context::http::view;
use context::{AdminApi, Problem};
use node::replica::Frozen;
use node::replica::history::{History, HistoryError};
use runtime::clock::now_ms;
use schema::report::SalesReport;

/// The periods of the sales, in hours. The longest whose movements can be read is reported.
const PERIODS: [u64; 4] = [1, 24, 72, 168];
/// Movements that one request reads.
const LINES_MAX: usize = 300_000;
/// Log entries whose sales are cached as one sum.
const BLOCK: u64 = 256;

type UnitsByChannel = BTreeMap<String, i64>;

/// The sales of consecutive log entries of one block.
#[derive(Clone)]
struct CachedSales {
    /// The index after the last entry.
    end: u64,
    sums: Vec<(String, i64)>,
}

/// The sales by their first log index. Committed movements never change, so no sum gets stale.
#[derive(Default)]
pub struct SalesCache(Mutex<BTreeMap<u64, CachedSales>>);

impl SalesCache {
    /// Adds the sales of some log entries to `sold`. `read` sums uncached entries, or returns `None` to give up.
    fn add<E>(
        &self,
        mut sold: UnitsByChannel,
        mut entries: Range<u64>,
        mut read: impl FnMut(Range<u64>) -> Result<Option<UnitsByChannel>, E>,
    ) -> Result<Option<UnitsByChannel>, E> {
        while !entries.is_empty() {
            let start = entries.start;
            let end = (start + 1).next_multiple_of(BLOCK).min(entries.end);
            let cached = self.0.lock().get(&start).filter(|part| part.end <= end).cloned();
            let mut part = cached.unwrap_or(CachedSales { end: start, sums: Vec::new() });
            if part.end < end {
                let Some(mut sums) = read(part.end..end)? else { return Ok(None) };
                for (channel, units) in part.sums {
                    add_units(&mut sums, channel, units);
                }
                part = CachedSales { end, sums: sums.into_iter().collect() };
                self.0.lock().insert(start, part.clone());
            }
            for (channel, units) in part.sums {
                add_units(&mut sold, channel, units);
            }
            entries.start = end;
        }
        Ok(Some(sold))
    }
}

fn add_units(sold: &mut UnitsByChannel, channel: String, units: i64) {
    let sum = sold.entry(channel).or_default();
    *sum = sum.saturating_add(units);
}

/// The units that each channel has sold in the last 7 days, and the number of shortfalls.
#[utoipa::path(get, path = "/v1/report/sales", operation_id = "report_sales", tag = "stock",
    responses((status = 200, body = SalesReport)))]
pub(super) async fn get(State(admin): State<AdminApi>) -> Result<Json<SalesReport>, Problem> {
    let live = admin.clone();
    let read = admin.read_state(move |frozen, history| {
        report(&live, frozen, history, &live.local())
            .map_err(|error| Problem::internal(error.to_string()))
    });
    read.await.map(Json)
}

pub fn report(
    admin: &AdminApi,
    frozen: &Frozen,
    history: &History,
    cache: &SalesCache,
) -> Result<SalesReport, HistoryError> {
    let notices =
        frozen.data.notices.entries().iter().filter(|(_, notice)| !is_premature(admin, notice));
    let shortfalls =
        notices.filter(|(_, notice)| matches!(notice.event, NoticeEvent::Shortfall { .. })).count();
    let mut report =
        SalesReport { hours: 0, sold: BTreeMap::new(), shortfalls: view::count(shortfalls) };
    let (mut from, mut lines_left) = (frozen.index + 1, LINES_MAX);
    let mut starts = Vec::new();
    for hours in PERIODS {
        let end = from;
        from =
            history.first_after(now_ms().saturating_sub(hours * HOUR_MS), end.saturating_sub(1))?;
        starts.push(from);
        let read = |entries| read_sales(history, entries, &mut lines_left);
        let Some(sold) = cache.add(report.sold.clone(), from..end, read)? else { break };
        (report.hours, report.sold) = (hours, sold);
    }
    cache
        .0
        .lock()
        .retain(|start, _| *start >= from && start.is_multiple_of(BLOCK) || starts.contains(start));
    Ok(report)
}

/// Sums the sales of log entries. Returns `None` if they have more than `lines_left` movements.
fn read_sales(
    history: &History,
    entries: Range<u64>,
    lines_left: &mut usize,
) -> Result<Option<UnitsByChannel>, HistoryError> {
    let mut sold = UnitsByChannel::new();
    for line in history.between(entries.start, entries.end - 1) {
        let Some(left) = lines_left.checked_sub(1) else { return Ok(None) };
        *lines_left = left;
        let (_, movement, _) = line?;
        let units = super::days::sign(&movement) * movement.quantity;
        if units != 0
            && let Some(channel) = movement.channel
        {
            add_units(&mut sold, channel, units);
        }
    }
    Ok(Some(sold))
}

#[cfg(test)]
mod tests {
    use super::*;

    // A period begins and ends inside a block, and the newest block still grows.
    #[test]
    fn only_new_entries_are_read() {
        let cache = SalesCache::default();
        let units = |entries: Range<u64>| {
            UnitsByChannel::from([("shop".into(), entries.sum::<u64>().cast_signed())])
        };
        for (entries, uncached) in
            [(10..600, 590), (10..700, 100), (0..768, 324), (0..768, 0), (256..300, 44)]
        {
            let mut read = 0;
            let sold = cache.add(UnitsByChannel::new(), entries.clone(), |part| {
                read += part.end - part.start;
                Ok::<_, ()>(Some(units(part)))
            });
            assert_eq!((sold, read), (Ok(Some(units(entries))), uncached));
        }
        assert_eq!(cache.add(UnitsByChannel::new(), 0..1024, |_| Ok::<_, ()>(None)), Ok(None));
    }
}
