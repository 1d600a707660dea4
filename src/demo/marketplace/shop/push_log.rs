//! The quantities that a channel received row by row, and the faults of single rows.

use super::options::ShopFaults;
use crate::{clock::Millis, history::ReceivedPush, random::Random};

/// Counters of received quantities.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct PushCounts {
    pub(crate) pushes: u64,
    pub(crate) rows: u64,
    pub(crate) rows_refused: u64,
    pub(crate) reads: u64,
    /// Calls that were refused because a compared quantity had changed.
    pub(crate) stale: u64,
    pub(crate) feeds: u64,
    /// Calls that were answered from a known idempotency key.
    pub(crate) replayed: u64,
    /// Calls that were refused because of their number or cost.
    pub(crate) throttled: u64,
}

/// All received quantities, in the order in which they were applied.
pub(crate) struct PushLog {
    pub(crate) pushes: Vec<ReceivedPush>,
    pub(crate) counts: PushCounts,
    mishaps: Random,
    row_error: f64,
    conflict: f64,
    report_lies: f64,
    feed_error: f64,
    omitted: f64,
}

impl PushLog {
    pub(crate) fn new(seed: u64, faults: &ShopFaults) -> Self {
        let (pushes, counts, mishaps) = (Vec::new(), PushCounts::default(), Random::new(seed));
        let (row_error, conflict) = (faults.row_error, faults.conflict);
        let (report_lies, feed_error) = (faults.report_lies, faults.feed_error);
        let omitted = faults.omitted;
        Self { pushes, counts, mishaps, row_error, conflict, report_lies, feed_error, omitted }
    }

    pub(crate) const fn set_faults(&mut self, faults: &ShopFaults) {
        (self.row_error, self.conflict) = (faults.row_error, faults.conflict);
        (self.report_lies, self.feed_error) = (faults.report_lies, faults.feed_error);
        self.omitted = faults.omitted;
    }

    /// Whether a list leaves out its next SKU.
    pub(crate) fn omits(&mut self) -> bool {
        self.omitted > 0.0 && self.mishaps.chance(self.omitted)
    }

    /// Whether a fault hits the next row of a bulk call.
    pub(crate) fn row_fails(&mut self) -> bool {
        self.mishaps.chance(self.row_error)
    }

    /// Whether the next row of a feed is reported as applied, and is not.
    pub(crate) fn report_lies(&mut self) -> bool {
        self.mishaps.chance(self.report_lies)
    }

    /// Whether the next feed is refused as a whole.
    pub(crate) fn feed_fails(&mut self) -> bool {
        self.mishaps.chance(self.feed_error)
    }

    /// Whether stock moves between a count and its application.
    pub(crate) fn moves_between(&mut self) -> bool {
        self.mishaps.chance(self.conflict)
    }

    /// Records one row.
    pub(crate) fn note(&mut self, at_ms: Millis, sku: &str, (from, to): (i64, i64), applied: bool) {
        let counter = if applied { &mut self.counts.rows } else { &mut self.counts.rows_refused };
        *counter += 1;
        self.pushes.push(ReceivedPush { at_ms, sku: sku.to_owned(), from, to, applied });
    }
}
