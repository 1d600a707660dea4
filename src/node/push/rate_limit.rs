//! Limits how fast one channel is called by its pusher: a token bucket, the pauses that the channel asks
//! for, and a circuit breaker. The breaker opens after several failures in a row, and then lets single calls through as
//! probes.

use std::time::Duration;

use connectors::api::budget::{self, Priority, Work};
use parking_lot::Mutex;
use runtime::{Backoff, TokenBucket};
use tokio::sync::Notify;
use tokio::sync::futures::Notified;
use tokio::time::Instant;

use crate::metrics::BreakerState;

use super::retry::outage_pause_max;

const PAUSE_MIN: Duration = Duration::from_millis(200);
/// Failures in a row that open the breaker.
const FAILURES_MAX: u32 = 3;
/// After this time without an answer to a probe, another call may probe.
const PROBE_MAX: Duration = Duration::from_secs(60);
/// How often a call that waits for another's probe checks again.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// The longest wait for a token before a call checks again.
const TOKEN_WAIT_MAX: Duration = Duration::from_secs(60);
/// The tokens that must be available before a call is made only to save time. That leaves enough for a reading and a
/// push.
const SPARE_FROM: usize = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Urgency {
    /// A sale: other channels may still offer units that are gone.
    Quick,
    /// Anything else. It only takes what urgent calls leave.
    Slow,
}

/// Position of a call within its push or reading.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Nth {
    First,
    Further,
}

pub(super) struct RateLimiter {
    inner: Mutex<RateLimiterInner>,
    /// Wakes waiting calls whose pause may have ended early.
    opened: Notify,
}

struct RateLimiterInner {
    /// One token for each call.
    bucket: TokenBucket,
    /// No call is made before this time.
    not_before: Instant,
    /// The pause after the next failure.
    pause: Duration,
    /// Failures in a row. With [`FAILURES_MAX`] the breaker is open.
    failures: u32,
    /// When the unanswered probe was sent.
    probe: Option<Instant>,
    /// Urgent calls that wait.
    quick: u32,
    /// True if the channel refuses our credentials.
    refused: bool,
}

impl RateLimiter {
    /// Creates an empty bucket, because another node may have just used up the channel's burst.
    pub(super) fn new() -> Self {
        let inner = RateLimiterInner {
            bucket: TokenBucket::empty(1.0, 1.0, 1.0),
            not_before: Instant::now(),
            pause: PAUSE_MIN,
            failures: 0,
            probe: None,
            quick: 0,
            refused: false,
        };
        Self { inner: Mutex::new(inner), opened: Notify::new() }
    }

    /// Sets what the channel allows from now on: thousandths of a call a second, and calls at once.
    pub(super) fn allow(&self, rate_milli: u64, burst: u64) {
        let float = |n: u64| u32::try_from(n).map_or(f64::from(u32::MAX), f64::from);
        let bucket = &mut self.inner.lock().bucket;
        bucket.fill();
        bucket.per_second = float(rate_milli.max(1)) / 1_000.0;
        bucket.burst = float(burst.max(1));
        bucket.tokens = bucket.tokens.min(bucket.burst);
    }

    /// Empties the bucket, because another node called the channel until now.
    pub(super) fn empty(&self) {
        self.inner.lock().bucket.take(f64::INFINITY);
    }

    /// Calls that may be made at once.
    pub(super) fn at_once(&self) -> usize {
        let tokens = self.inner.lock().bucket.fill();
        let whole = (1..16_u32).take_while(|n| f64::from(*n) <= tokens).last();
        usize::try_from(whole.unwrap_or(0)).unwrap_or(0)
    }

    /// Returns true if a call that only saves time would delay no other.
    pub(super) fn has_spare_calls(&self) -> bool {
        self.at_once() >= SPARE_FROM
    }

    /// Calls that are allowed now, with fractions. Zero while the channel has asked for a pause.
    pub(super) fn allowed(&self) -> f64 {
        let mut inner = self.inner.lock();
        let tokens = inner.bucket.fill();
        if Instant::now() < inner.not_before { 0.0 } else { tokens }
    }

    /// Waits until a call is allowed.
    pub(super) async fn ready(&self, urgency: Urgency) {
        let waits = Waits::new(self, urgency);
        loop {
            // Subscribe before looking, so that a change right after the look is noticed.
            let opened = self.opened.notified();
            let Some(until) = waits.rate_limiter.closed_until(urgency) else { return };
            rest_until(until, opened).await;
        }
    }

    /// The time until which no call is allowed; `None` if one is allowed now.
    ///
    /// A slow round waits here for the service's quotas, where a sale can still go first. Once begun, it holds the lane.
    pub(super) fn closed_until(&self, urgency: Urgency) -> Option<Instant> {
        let by_rate = self.inner.lock().closed_until(urgency, Nth::First);
        if by_rate.is_some() || urgency == Urgency::Quick {
            return by_rate;
        }
        // A response may return tokens sooner.
        budget::closed_until(Work::Pushes, Priority::Normal)
            .map(|until| until.min(Instant::now() + CHECK_INTERVAL))
    }

    /// Waits until a call is allowed, and takes its token.
    pub(super) async fn take(&self, urgency: Urgency) {
        self.take_as(urgency, Nth::First).await;
    }

    /// Like [`take`](Self::take), for a further call of the same push or reading. If that push is the probe, the call
    /// belongs to the probe.
    pub(super) async fn more(&self, urgency: Urgency) {
        self.take_as(urgency, Nth::Further).await;
    }

    async fn take_as(&self, urgency: Urgency, nth: Nth) {
        let waits = Waits::new(self, urgency);
        loop {
            let opened = self.opened.notified();
            let until = {
                let mut inner = waits.rate_limiter.inner.lock();
                match inner.closed_until(urgency, nth) {
                    Some(until) => until,
                    None => return inner.take(nth),
                }
            };
            rest_until(until, opened).await;
        }
    }

    /// Records an answer. The channel asks for a pause of `wait`.
    pub(super) fn succeeded(&self, wait: Duration) {
        let mut inner = self.inner.lock();
        (inner.pause, inner.failures, inner.probe) = (PAUSE_MIN, 0, None);
        inner.refused = false;
        inner.rest(wait);
    }

    /// Records that the channel limits calls and asks for a pause of `wait`. It is alive.
    pub(super) fn limited(&self, wait: Duration) {
        let mut inner = self.inner.lock();
        (inner.bucket.tokens, inner.probe) = (0.0, None);
        inner.rest(wait);
    }

    /// Records an answer of any kind, which ends the wait for a probe.
    pub(super) fn lives(&self) {
        self.inner.lock().probe = None;
    }

    /// Records a failed call, and pauses. If the breaker is open, the next call is a probe.
    pub(super) fn failed(&self) {
        let mut inner = self.inner.lock();
        let pause = inner.pause;
        inner.failures = inner.failures.saturating_add(1);
        inner.probe = None;
        // Each failure is followed by a pause of up to the first limit.
        let lasted = outage_pause_max(Duration::ZERO) * inner.failures;
        inner.pause = Backoff::new(PAUSE_MIN, outage_pause_max(lasted)).after(pause);
        inner.rest(pause);
    }

    /// Records that the channel refuses our credentials, which will not change soon.
    pub(super) fn refused(&self, wait: Duration) {
        let mut inner = self.inner.lock();
        (inner.refused, inner.probe) = (true, None);
        inner.rest(wait);
    }

    /// Ends the pause for refused credentials, because an operator says that they are valid now.
    pub(super) fn accepted(&self) {
        let mut inner = self.inner.lock();
        if std::mem::take(&mut inner.refused) {
            inner.not_before = Instant::now();
            self.opened.notify_waiters();
        }
    }

    pub(super) fn breaker(&self) -> BreakerState {
        let inner = self.inner.lock();
        if inner.failures < FAILURES_MAX {
            BreakerState::Closed
        } else if inner.probe.is_some() || Instant::now() >= inner.not_before {
            BreakerState::HalfOpen
        } else {
            BreakerState::Open
        }
    }
}

/// Waits until a time, or until `opened` says that the time may have changed.
async fn rest_until(until: Instant, opened: Notified<'_>) {
    tokio::select! {
        biased;
        () = opened => {}
        () = tokio::time::sleep_until(until) => {}
    }
}

impl RateLimiterInner {
    /// Pauses for at least `wait`. This never shortens a longer pause that another response asked for.
    fn rest(&mut self, wait: Duration) {
        self.not_before = self.not_before.max(Instant::now() + wait);
    }

    /// Until when no such call may be made; `None` if one may.
    fn closed_until(&mut self, urgency: Urgency, nth: Nth) -> Option<Instant> {
        let now = Instant::now();
        if now < self.not_before {
            return Some(self.not_before);
        }
        let probes = self.failures >= FAILURES_MAX
            && self.probe.is_some_and(|since| now < since + PROBE_MAX);
        if probes && nth == Nth::First {
            return Some(now + CHECK_INTERVAL);
        }
        let bucket = &mut self.bucket;
        bucket.fill();
        let requested = match urgency {
            Urgency::Quick => 1.0,
            Urgency::Slow if self.quick > 0 => return Some(now + CHECK_INTERVAL),
            // Leaves a token for an urgent call of the next second.
            Urgency::Slow => 1.0 + ((bucket.burst - 1.0) / 2.0).clamp(0.0, bucket.per_second),
        };
        bucket.wait_for(requested, TOKEN_WAIT_MAX).map(|wait| now + wait)
    }

    /// Takes a token. Status checks of a feed count as no probe: they go on for minutes, and their result is only
    /// recorded when the feed has ended.
    fn take(&mut self, nth: Nth) {
        self.bucket.take(1.0);
        if self.failures >= FAILURES_MAX && nth == Nth::First {
            self.probe = Some(Instant::now());
        }
    }
}

/// Counts an urgent call as waiting until it is dropped.
struct Waits<'a> {
    rate_limiter: &'a RateLimiter,
    quick: bool,
}

impl<'a> Waits<'a> {
    fn new(rate_limiter: &'a RateLimiter, urgency: Urgency) -> Self {
        let quick = urgency == Urgency::Quick;
        rate_limiter.inner.lock().quick += u32::from(quick);
        Self { rate_limiter, quick }
    }
}

impl Drop for Waits<'_> {
    fn drop(&mut self) {
        self.rate_limiter.inner.lock().quick -= u32::from(self.quick);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pace(rate_milli: u64, burst: u64) -> RateLimiter {
        let pace = RateLimiter::new();
        pace.allow(rate_milli, burst);
        pace
    }

    async fn takes(pace: &RateLimiter, urgency: Urgency) -> u128 {
        let began = Instant::now();
        pace.take(urgency).await;
        began.elapsed().as_millis()
    }

    // A new owner that begins with a full burst doubles what the channel allows, and is throttled while sales wait.
    #[tokio::test(start_paused = true)]
    async fn a_bucket_begins_empty_and_never_holds_more_than_its_burst() {
        let pace = pace(2_000, 4);
        assert!((500..510).contains(&takes(&pace, Urgency::Quick).await));
        tokio::time::sleep(Duration::from_secs(60)).await;
        assert_eq!(pace.at_once(), 4);
        let mut calls = 0;
        let began = Instant::now();
        while began.elapsed() < Duration::from_secs(10) {
            pace.take(Urgency::Quick).await;
            calls += 1;
        }
        assert!((23..=25).contains(&calls), "{calls} calls in 10 s");
        // The rate may change at run time.
        pace.allow(1_000, 4);
        pace.empty();
        assert!((1_000..1_010).contains(&takes(&pace, Urgency::Quick).await));
    }

    // A receipt of thousands of SKUs would take every token, and a sale would wait behind all of them.
    #[tokio::test(start_paused = true)]
    async fn the_slow_ones_leave_a_token_for_whoever_is_in_a_hurry() {
        let pace = pace(1_000, 10);
        tokio::time::sleep(Duration::from_secs(60)).await;
        let began = Instant::now();
        let mut drips = 0;
        while began.elapsed() < Duration::from_secs(20) {
            pace.take(Urgency::Slow).await;
            drips += 1;
            if drips % 4 == 0 {
                assert_eq!(takes(&pace, Urgency::Quick).await, 0);
            }
        }
        assert!(drips > 15, "{drips}");
        // While an urgent call waits, no other goes first.
        pace.empty();
        let quick = async {
            pace.take(Urgency::Quick).await;
            Instant::now()
        };
        let slow = async {
            pace.take(Urgency::Slow).await;
            Instant::now()
        };
        let (slow, quick) = tokio::join!(slow, quick);
        assert!(quick < slow);
    }

    // A channel that is down would be called at full rate by both lanes. A channel that asked for a pause would be
    // called before its end.
    #[tokio::test(start_paused = true)]
    async fn a_breaker_opens_and_is_probed_by_one_call() {
        let pace = pace(1_000_000, 1_000);
        tokio::time::sleep(Duration::from_secs(1)).await;
        for _ in 0..2 {
            pace.take(Urgency::Quick).await;
            pace.failed();
        }
        assert_eq!(pace.breaker(), BreakerState::Closed);
        pace.take(Urgency::Quick).await;
        pace.failed();
        assert_eq!(pace.breaker(), BreakerState::Open);
        assert!(takes(&pace, Urgency::Quick).await >= 800);
        assert_eq!(pace.breaker(), BreakerState::HalfOpen);
        // The other lane waits for the result of the probe.
        let second = tokio::time::timeout(Duration::from_secs(20), pace.take(Urgency::Quick));
        assert!(second.await.is_err());
        pace.succeeded(Duration::ZERO);
        assert_eq!(pace.breaker(), BreakerState::Closed);
        assert_eq!(takes(&pace, Urgency::Quick).await, 0);
        pace.limited(Duration::from_secs(7));
        pace.succeeded(Duration::ZERO);
        assert!((7_000..7_010).contains(&takes(&pace, Urgency::Quick).await));
        for _ in 0..20 {
            pace.failed();
        }
        assert!(takes(&pace, Urgency::Quick).await <= 31_000);
    }

    // While a feed's status is checked, an outage of a minute would delay sales until the feed has ended.
    #[tokio::test(start_paused = true)]
    async fn who_asks_after_a_feed_is_no_probe() {
        let pace = pace(1_000_000, 1_000);
        tokio::time::sleep(Duration::from_secs(1)).await;
        (0..3).for_each(|_| pace.failed());
        let asks = async {
            loop {
                pace.more(Urgency::Quick).await;
                tokio::time::sleep(Duration::from_secs(30)).await;
            }
        };
        let sale = async {
            // Another failure is no reason to wait for the feed.
            pace.take(Urgency::Quick).await;
            pace.failed();
            tokio::time::sleep(Duration::from_secs(40)).await;
            takes(&pace, Urgency::Quick).await
        };
        tokio::select! {
            () = asks => {}
            took = sale => assert!(took < 1_000, "{took} ms"),
        }
    }

    // Wrong credentials would be sent until the channel locks the account, and correct ones would stay unused after an
    // operator has set them.
    #[tokio::test(start_paused = true)]
    async fn refused_credentials_rest_until_somebody_resumes() {
        let pace = pace(1_000_000, 1_000);
        pace.refused(Duration::from_secs(300));
        assert!(takes(&pace, Urgency::Quick).await >= 300_000);
        pace.refused(Duration::from_secs(300));
        pace.accepted();
        assert!(takes(&pace, Urgency::Quick).await < 100);
        pace.limited(Duration::from_secs(9));
        pace.accepted();
        assert!(takes(&pace, Urgency::Quick).await >= 9_000);
    }
}
