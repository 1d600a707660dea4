//! Schedules retries of refused rows. Each pause is longer, so that retries take no calls from other listings. If a
//! whole call failed, one of its listings may be the reason: they are retried in smaller parts, until that one is
//! alone.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use runtime::Backoff;
use tokio::time::Instant;

use connectors::{QuantityRow, RowOutcome};

const PAUSE_MIN: Duration = Duration::from_millis(200);
/// Longest pause of a listing that the channel refuses while it accepts others. It may accept this one tomorrow.
const ROW_PAUSE_MAX: Duration = Duration::from_secs(300);

/// The longest pause between retries, when a channel has accepted nothing for `lasted`. After a short outage, a sale is
/// still pushed within its window. A long outage must not use up the channel's calls.
pub(super) const fn outage_pause_max(lasted: Duration) -> Duration {
    Duration::from_secs(if lasted.as_secs() < 600 { 3 } else { 30 })
}

/// The SKUs whose last call failed or was refused.
#[derive(Default)]
pub(super) struct RetrySchedule(Mutex<RetryScheduleInner>);

#[derive(Default)]
struct RetryScheduleInner {
    /// By SKU.
    rests: BTreeMap<String, PausedListing>,
    /// When the channel last accepted a quantity.
    took: Option<Instant>,
    /// True if the last call failed.
    fails: bool,
}

struct PausedListing {
    /// When its first refusal or failure happened.
    since: Instant,
    pause: Duration,
    until: Instant,
    /// Most SKUs that the next call with this one may have.
    together: usize,
    /// The quantity that the channel refused by itself.
    refused: Option<i64>,
}

impl RetrySchedule {
    /// Records the channel's answers for rows.
    pub(super) fn record_response<'a>(
        &self,
        rows: impl Iterator<Item = (&'a QuantityRow, &'a RowOutcome)>,
    ) {
        let mut inner = self.0.lock();
        let (mut recovers, took_before) = (false, inner.took);
        for (row, outcome) in rows {
            let sku = row.place.sku.as_str();
            match outcome {
                RowOutcome::Refused
                | RowOutcome::Held(_)
                | RowOutcome::Unknown
                | RowOutcome::UnknownInstead { .. }
                | RowOutcome::Unclear(_) => {
                    // A channel may report an outage row by row.
                    let refused = inner.took_since(sku).then_some(row.quantity);
                    inner.rest(sku, refused, usize::MAX);
                }
                RowOutcome::Confirmed
                | RowOutcome::Followed { .. }
                | RowOutcome::Accepted
                | RowOutcome::AcceptedInstead { .. } => {
                    inner.took = Some(Instant::now());
                    recovers |= inner.rests.remove(sku).is_some();
                }
                // A failed row is no longer due, and the others are retried at once.
                RowOutcome::Failed(_) | RowOutcome::Stale | RowOutcome::Untouched => {}
            }
        }
        inner.fails = false;
        if recovers {
            for rest in inner.rests.values_mut() {
                // If nothing was accepted since its failure, the channel was probably down.
                let was_down = took_before <= Some(rest.since);
                rest.together = if was_down { usize::MAX } else { rest.together.saturating_mul(2) };
            }
        }
    }

    /// Records that a reading shows these quantities, although the channel had not confirmed them.
    pub(super) fn took<'a>(&self, skus: impl Iterator<Item = &'a str>) {
        let mut inner = self.0.lock();
        for sku in skus {
            inner.took = Some(Instant::now());
            inner.rests.remove(sku);
        }
    }

    /// Records a failed call for these SKUs. Returns true if the channel may be down. It is not if it accepted other
    /// SKUs since the first failure of these.
    pub(super) fn failed<'a>(&self, skus: impl Iterator<Item = &'a str> + Clone) -> bool {
        let mut inner = self.0.lock();
        let is_down = !skus.clone().all(|sku| inner.took_since(sku));
        let half = (skus.clone().count() / 2).max(1);
        // Use the shorter pause of an outage: one may have begun with these.
        skus.for_each(|sku| inner.rest(sku, None, half));
        inner.fails = true;
        is_down
    }

    /// Returns true if the last try of a SKU failed or was refused.
    pub(super) fn has_failed(&self, sku: &str) -> bool {
        self.0.lock().rests.contains_key(sku)
    }

    /// Returns true while a SKU pauses before its retry.
    pub(super) fn rests(&self, sku: &str) -> bool {
        self.0.lock().rests.get(sku).is_some_and(|rest| Instant::now() < rest.until)
    }

    /// Returns true if a SKU's `target` is below the quantity that the channel refused. Such a lowering skips the
    /// pause.
    pub(super) fn is_lowered(&self, sku: &str, target: impl FnOnce() -> Option<i64>) -> bool {
        let refused = self.0.lock().rests.get(sku).and_then(|rest| rest.refused);
        refused.is_some_and(|refused| target().is_some_and(|target| target < refused))
    }

    /// When the next pause ends.
    pub(super) fn next(&self) -> Option<Instant> {
        let now = Instant::now();
        self.0.lock().rests.values().map(|rest| rest.until).filter(|until| *until > now).min()
    }

    /// The sort key of a SKU: lower values are pushed first. It is zero unless calls fail. Then it is the SKU's retry
    /// pause, so the SKUs that failed least go first, because any of the others may be the cause.
    pub(super) fn behind(&self, sku: &str) -> Duration {
        let inner = self.0.lock();
        let rest = if inner.fails { inner.rests.get(sku) } else { None };
        rest.map_or(Duration::ZERO, |rest| rest.pause)
    }

    /// The number of SKUs for which [`behind`](Self::behind) may be above zero.
    pub(super) fn count(&self) -> usize {
        let inner = self.0.lock();
        if inner.fails { inner.rests.len() } else { 0 }
    }

    /// Keeps as many of these SKUs, from the first on, as one call may have.
    pub(super) fn together(&self, skus: Vec<String>) -> Vec<String> {
        let inner = self.0.lock();
        let (mut max, mut retained) = (usize::MAX, Vec::new());
        for sku in skus {
            let own = inner.rests.get(&sku).map_or(usize::MAX, |rest| rest.together);
            if retained.len() < max.min(own) {
                max = max.min(own);
                retained.push(sku);
            }
        }
        retained
    }
}

impl RetryScheduleInner {
    /// Returns true if the channel has accepted any quantity since it first refused this one.
    fn took_since(&self, sku: &str) -> bool {
        self.rests.get(sku).is_some_and(|rest| self.took > Some(rest.since))
    }

    fn rest(&mut self, sku: &str, refused: Option<i64>, together: usize) {
        let now = Instant::now();
        // A SKU that was not retried by then has nothing left to push.
        self.rests.retain(|_, rest| now < rest.until + ROW_PAUSE_MAX);
        let lasted = self.rests.get(sku).map_or(Duration::ZERO, |rest| now - rest.since);
        let max = if refused.is_some() { ROW_PAUSE_MAX } else { outage_pause_max(lasted) };
        let backoff = Backoff::new(PAUSE_MIN, max);
        let before = self.rests.get(sku).map(|rest| (rest.since, backoff.after(rest.pause)));
        let (since, pause) = before.unwrap_or((now, PAUSE_MIN));
        self.rests.insert(
            sku.into(),
            PausedListing { since, pause, until: now + pause, together, refused },
        );
    }
}
