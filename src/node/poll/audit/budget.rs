//! Counts and paces the calls of audits. Sales come first, and audits take a tenth of a channel's rate limit.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use connectors::api::ApiError;
use connectors::api::gate::{Gate, through};
use futures::future::BoxFuture;
use parking_lot::Mutex;
use runtime::Backoff;
use state::Millis;
use state::audit::AuditGap;
use state::limits::DAY_MS;
use tokio::time::{Instant, sleep, sleep_until};

use super::{Auditor, Occasion};
use crate::inbox::RecordStore;
use crate::poll::CHECK_INTERVAL;
use crate::replica::cluster_view::ClusterView;

/// Audits use 1/n of the calls that the channel allows: on average, and while an audit runs.
const AVERAGE_PARTS: u64 = 10;
const RUNNING_PARTS: u64 = 4;
/// The longest time that a call yields to sales, so that a channel that accepts no pushes is still audited.
const GIVES_WAY: Duration = Duration::from_secs(1);
/// Attempts at a call that fails with a transient error, and the pauses between them.
const TRIES_MAX: u32 = 3;
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(4));
/// The longest pause that a channel may ask for. After a longer one, the call has failed.
const LIMITED_MAX: Duration = Duration::from_secs(120);
/// How often a list waits for a further page that the rate limit refuses, and for how long. The channel's budget cannot
/// prevent a refusal if another process uses the same quota.
const PAGE_WAITS_MAX: u32 = 8;
const PAGE_WAIT_MAX: Duration = Duration::from_secs(300);
const PAGE_BACKOFF: Backoff = Backoff::new(Duration::from_secs(30), PAGE_WAIT_MAX);

/// The calls of a channel's audits on this node.
pub(super) struct CallBudget {
    /// All HTTP calls so far.
    calls: AtomicU64,
    /// The day, and `calls` when it began.
    day: Mutex<(u64, u64)>,
    /// When the next call may be made.
    next: Mutex<Instant>,
    /// When the first call of the current request was sent, after its wait for a quota.
    sent: Mutex<Option<Instant>>,
    /// True if the last request had no response at any try.
    is_down: AtomicBool,
}

impl CallBudget {
    pub(super) fn new() -> Self {
        Self {
            calls: AtomicU64::new(0),
            day: Mutex::default(),
            next: Mutex::new(Instant::now()),
            sent: Mutex::default(),
            is_down: AtomicBool::new(false),
        }
    }

    pub(super) fn calls(&self) -> u64 {
        self.calls.load(Ordering::Relaxed)
    }

    pub(super) fn is_down(&self) -> bool {
        self.is_down.load(Ordering::Relaxed)
    }

    /// Allows no call for this long.
    pub(super) fn rest(&self, pause: Duration) {
        let mut next = self.next.lock();
        *next = (Instant::now() + pause).max(*next);
    }

    fn calls_on(&self, today: u64) -> u64 {
        let mut day = self.day.lock();
        if day.0 != today {
            *day = (today, self.calls());
        }
        self.calls() - day.1
    }
}

impl Gate for CallBudget {
    fn pass(&self) -> BoxFuture<'_, Result<Option<u64>, String>> {
        self.calls.fetch_add(1, Ordering::Relaxed);
        self.sent.lock().get_or_insert_with(Instant::now);
        Box::pin(std::future::ready(Ok(None)))
    }
}

impl<A: ClusterView, S: RecordStore> Auditor<'_, A, S> {
    /// The time in which the audits' part of the rate limit pays for so many calls.
    pub(super) fn cost_ms(&self, calls: u64) -> Millis {
        let (allowed, calls) = (self.poller.allowed_calls(), calls.saturating_mul(AVERAGE_PARTS));
        let by_day = |per_day: u64| calls.saturating_mul(DAY_MS).checked_div(per_day);
        // The service's own limit may hold for only some of the calls.
        let by_service =
            self.poller.channel.kind.polls.calls_per_day.and_then(|calls| {
                Some(by_day(allowed.per_day).or_else(|| by_day(calls))?.min(DAY_MS))
            });
        let by_rate = calls.saturating_mul(1_000_000) / allowed.rate_milli.max(1);
        by_rate.max(by_service.or_else(|| by_day(allowed.per_day)).unwrap_or(0))
    }

    /// Waits until the daily limit allows a call. A requested audit fails instead, because a person will not wait for
    /// the next day.
    pub(super) async fn afford(&self, occasion: Occasion) -> Result<(), AuditGap> {
        loop {
            let per_day = match self.poller.allowed_calls().per_day {
                0 => self.poller.channel.kind.polls.calls_per_day.unwrap_or(0),
                configured => configured,
            };
            let has_share = self.budget.calls_on(self.now() / DAY_MS) <= per_day / AVERAGE_PARTS;
            if has_share && self.poller.has_spare_calls() || per_day == 0 {
                return Ok(());
            } else if occasion == Occasion::Request {
                return Err(AuditGap::RateLimit);
            }
            sleep(super::SETTLE).await;
        }
    }

    /// Fetches the ids of listings that may be blocked. A failure is no gap, because each audit covers only some listings.
    pub(super) async fn suspected_blocked(&self) -> BTreeSet<String> {
        let request = self.poller.source.suspected_blocked();
        match through(Arc::<CallBudget>::clone(&self.budget), request).await {
            Ok(ids) => ids.into_iter().collect(),
            Err(error) => {
                tracing::info!(%error, "the search for blocked listings has failed");
                BTreeSet::new()
            }
        }
    }

    /// Makes a request when the budget allows it, and retries it after a transient error.
    pub(super) async fn call<'a, T>(
        &self,
        request: impl Fn() -> BoxFuture<'a, Result<T, ApiError>>,
    ) -> Result<T, ApiError> {
        let mut failures = 0;
        loop {
            self.turn().await;
            let (before, began) = (self.budget.calls(), Instant::now());
            *self.budget.sent.lock() = None;
            let response = through(Arc::<CallBudget>::clone(&self.budget), request()).await;
            let calls = self.budget.calls() - before;
            let paid_ms =
                calls * RUNNING_PARTS * 1_000_000 / self.poller.allowed_calls().rate_milli.max(1);
            let sent = self.budget.sent.lock().unwrap_or(began);
            // Pause at least as long as the call took, to spare a slow shop.
            self.budget.rest(Duration::from_millis(paid_ms).max(sent.elapsed()));
            let is_down =
                matches!(response, Err(ApiError::Unreachable(_) | ApiError::Unavailable { .. }));
            self.budget.is_down.store(is_down, Ordering::Relaxed);
            let pause = match &response {
                Err(ApiError::Limited { wait_ms }) => Duration::from_millis(*wait_ms),
                Err(error) if error.passes() => Duration::ZERO,
                _ => return response,
            };
            self.budget.rest(pause.clamp(BACKOFF.delay(failures), LIMITED_MAX));
            failures += 1;
            if failures == TRIES_MAX || pause > LIMITED_MAX {
                return response;
            }
        }
    }

    /// Like [`call`](Self::call), for a page after the first. It outwaits a rate limit, because the next audit would
    /// spend its calls on the same first pages.
    pub(super) async fn call_for_next_page<'a, T>(
        &self,
        request: impl Fn() -> BoxFuture<'a, Result<T, ApiError>>,
    ) -> Result<T, ApiError> {
        for waits in 0..PAGE_WAITS_MAX {
            let wait = match self.call(&request).await {
                Err(ApiError::Limited { wait_ms })
                    if Duration::from_millis(wait_ms) <= PAGE_WAIT_MAX =>
                {
                    Duration::from_millis(wait_ms)
                }
                response => return response,
            };
            sleep(wait.max(PAGE_BACKOFF.delay(waits))).await;
        }
        self.call(request).await
    }

    async fn turn(&self) {
        let next = *self.budget.next.lock();
        sleep_until(next).await;
        let latest = Instant::now() + GIVES_WAY;
        while self.poller.has_waiting_sales() && Instant::now() < latest {
            sleep(CHECK_INTERVAL).await;
        }
    }
}
