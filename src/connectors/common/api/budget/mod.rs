//! One budget for each quota of a service, shared by all callers of a channel on this node.
//!
//! Within [`measured`](super::meter::measured), a call waits until its quota has tokens for its [`Priority`]. Each lower
//! priority leaves a larger reserve. The documented limits hold until a response reports others.
//!
//! A daily quota must survive a restart, so the cluster counts it instead: see [`meter`].

mod bucket;
mod quota;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use hyper::header::RETRY_AFTER;
use hyper::{HeaderMap, StatusCode};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout};

use super::{ApiCall, HttpResponse, meter};
use crate::settings::ChannelConfig;
use bucket::Bucket;
pub use quota::Work;
pub(crate) use quota::{CallWeight, QuotaSpec, QuotaUsage, ServiceQuotas};

/// After these waits a call has the priority `Normal`, and then `Sale`, so that none starves.
const NORMAL_AFTER: Duration = Duration::from_secs(30);
const SALE_AFTER: Duration = Duration::from_secs(240);
/// How often a waiting call checks its priority.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The longest wait of a call within [`interactive`].
const INTERACTIVE_WAIT_MAX: Duration = Duration::from_secs(20);
/// A shorter interval of full polls in the config means that the service's usual rate limits do not apply.
const USUAL_POLL_MS_MIN: u64 = 30_000;

/// The rank of a call, highest first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Priority {
    /// Pushes for sales, and polls and fetches of orders.
    Sale,
    /// Other pushes, connecting, and a person's request.
    #[default]
    Normal,
    /// Drift checks, scheduled audits, and readings of listings with few units.
    Spare,
}

impl Priority {
    fn after(self, waited: Duration) -> Self {
        if waited >= SALE_AFTER {
            Self::Sale
        } else if waited >= NORMAL_AFTER {
            self.min(Self::Normal)
        } else {
            self
        }
    }
}

tokio::task_local! {
    static PRIORITY: Priority;
    static WAIT_MAX: Duration;
}

/// Runs calls with a priority. The innermost one counts.
pub fn with_priority<F: Future>(priority: Priority, calls: F) -> impl Future<Output = F::Output> {
    PRIORITY.scope(priority, calls)
}

/// Runs the few calls of a check that has a timeout. They may use the reserve. If a quota is empty for long, they report
/// the rate limit, so that the service does not seem slow.
pub fn interactive<F: Future>(calls: F) -> impl Future<Output = F::Output> {
    WAIT_MAX.scope(INTERACTIVE_WAIT_MAX, with_priority(Priority::Sale, calls))
}

/// The time before which some work would wait for a quota; `None` if it can begin. A task that also serves sales asks
/// first, so that it is not held within a call.
#[must_use]
pub fn closed_until(work: Work, priority: Priority) -> Option<Instant> {
    let budget = current()?;
    let buckets = budget.buckets.lock();
    let waits = buckets.values().filter_map(|shared| {
        let mut bucket = shared.bucket.lock();
        // A round of pushes may begin with the largest reading.
        let batch = if work == Work::Pushes { bucket.cost_max - 1.0 } else { 0.0 };
        let more = batch + bucket.promised(|other| other <= priority);
        if bucket.serves.contains(&work) { bucket.wait(priority, 1.0, more) } else { None }
    });
    waits.max().map(|wait| Instant::now() + wait)
}

fn current() -> Option<Arc<ChannelBudget>> {
    meter::budget().filter(|budget| !budget.is_off.load(Ordering::Relaxed))
}

#[derive(Default)]
pub struct ChannelBudget {
    /// The quotas that were used so far, by route.
    buckets: Mutex<BTreeMap<&'static str, Arc<SharedBucket>>>,
    is_off: AtomicBool,
    is_inherited: AtomicBool,
}

impl ChannelBudget {
    /// Turns the budget off if the config asks for more than the service usually allows. Only the configured limits
    /// then apply.
    pub fn configure(&self, channel: &ChannelConfig) {
        let is_raised = channel.rate.per_second > channel.kind.guide.rate.per_second
            || (1..USUAL_POLL_MS_MIN).contains(&channel.poll.every().0);
        self.is_off.store(is_raised, Ordering::Relaxed);
    }

    /// Records that another process may have called the channel. Quotas that this one has not used yet do not begin full.
    pub fn inherit(&self) {
        self.is_inherited.store(true, Ordering::Relaxed);
    }

    fn bucket(&self, service: &ServiceQuotas, quota: &QuotaSpec) -> Arc<SharedBucket> {
        let create = || {
            let bucket =
                Bucket::new(quota, service.cost_max, self.is_inherited.load(Ordering::Relaxed));
            Arc::new(SharedBucket { bucket: Mutex::new(bucket), reported: Notify::new() })
        };
        Arc::clone(self.buckets.lock().entry(quota.route).or_insert_with(create))
    }
}

struct SharedBucket {
    bucket: Mutex<Bucket>,
    /// Wakes the waiting calls after a response.
    reported: Notify,
}

impl SharedBucket {
    /// Claims the tokens of a call. Also returns its wait, unless it may be sent.
    fn claim(
        self: &Arc<Self>,
        priority: Priority,
        weight: Option<CallWeight>,
    ) -> (Claim, Option<Duration>) {
        let mut bucket = self.bucket.lock();
        let (tokens, promised) = (bucket.cost(weight), bucket.promised(|other| other < priority));
        let wait = bucket.wait(priority, tokens, promised);
        let waits_as = wait.is_some().then_some(priority);
        *bucket.claimed.entry(waits_as).or_default() += tokens;
        (Claim { shared: Arc::clone(self), waits_as, tokens, responses: bucket.responses }, wait)
    }
}

/// The tokens of a call that waits or is in flight, until it is dropped.
struct Claim {
    shared: Arc<SharedBucket>,
    waits_as: Option<Priority>,
    tokens: f64,
    /// The responses of the quota before this claim.
    responses: u64,
}

impl Drop for Claim {
    fn drop(&mut self) {
        *self.shared.bucket.lock().claimed.entry(self.waits_as).or_default() -= self.tokens;
    }
}

/// The permission for one call. A call without a response costs nothing, so that an outage empties no budget.
pub(super) struct Admission {
    claim: Claim,
    service: &'static ServiceQuotas,
    weight: Option<CallWeight>,
}

impl Admission {
    /// Charges the call. Only the service's report tells what a call with a weight has cost.
    pub(super) fn settle(self, response: &HttpResponse) {
        let (usage, shared) = ((self.service.usage)(response), Arc::clone(&self.claim.shared));
        let mut bucket = shared.bucket.lock();
        if self.weight.is_none() {
            bucket.charge(match response.status.as_u16() {
                429 => f64::INFINITY,
                401 | 403 | 500.. => 0.0,
                _ => 1.0,
            });
        }
        let is_overtaken = bucket.responses != self.claim.responses;
        bucket.learn(&usage, self.weight, is_overtaken);
        drop(bucket);
        drop(self.claim);
        shared.reported.notify_waiters();
    }
}

/// Waits until the quota of a call allows it; `None` if it has none. The error is a wait that is too long for this call.
pub(super) async fn admit(call: &ApiCall) -> Result<Option<Admission>, Duration> {
    let Some((service, budget)) = call.quotas.zip(current()) else { return Ok(None) };
    let Some(quota) = service.quotas.iter().find(|quota| quota.covers(call)) else {
        return Ok(None);
    };
    let (shared, began) = (budget.bucket(service, quota), Instant::now());
    let priority = PRIORITY.try_get().unwrap_or_default();
    let wait_max = if quota.serves.contains(&Work::Feeds) {
        Some(CHECK_INTERVAL)
    } else {
        WAIT_MAX.try_get().ok()
    };
    loop {
        // Subscribe before looking, so that a response right after the look is noticed.
        let reported = shared.reported.notified();
        let (claim, wait) = shared.claim(priority.after(began.elapsed()), call.weight);
        let Some(wait) = wait else {
            return Ok(Some(Admission { claim, service, weight: call.weight }));
        };
        if wait_max.is_some_and(|max| began.elapsed() + wait > max) {
            return Err(wait);
        }
        // Both a response and the timeout lead to another look.
        let _ = timeout(wait.min(CHECK_INTERVAL), reported).await;
    }
}

/// A synthetic 429 for a call that was not sent, because the service would refuse it for this long.
pub(super) fn refusal(wait: Duration) -> HttpResponse {
    let mut headers = HeaderMap::new();
    headers.insert(RETRY_AFTER, hyper::header::HeaderValue::from(wait.as_secs() + 1));
    HttpResponse { status: StatusCode::TOO_MANY_REQUESTS, headers, body: Bytes::new() }
}
