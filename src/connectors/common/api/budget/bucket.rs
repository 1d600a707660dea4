//! This node's estimate of one token bucket of a service.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use super::{CallWeight, Priority, QuotaSpec, QuotaUsage, Work};

/// The part of a rate that is used. Services round the rates that they state.
const RATE_SHARE: f64 = 0.98;
/// A reserve is this part of a bucket, but no more than so many of the largest calls take.
const RESERVE_SHARE: f64 = 0.25;
const RESERVE_CALLS: f64 = 5.0;
/// No reserve makes a call wait for more than this part of a bucket. A bucket in use is never full.
const FULL_SHARE: f64 = 0.9;
/// Most shapes of calls whose costs are kept.
const SHAPES_MAX: usize = 256;
/// A reported rate or size outside this range is ignored.
const PLAUSIBLE: std::ops::Range<f64> = 0.001..1e15;

pub(super) struct Bucket {
    pub(super) serves: &'static [Work],
    pub(super) cost_max: f64,
    per_second: f64,
    burst: f64,
    /// Tokens at `filled`: `0 <= tokens <= burst`. A call is charged at its response, the latest time at which the
    /// service may have charged it.
    tokens: f64,
    filled: Instant,
    /// Tokens of the calls that wait, by their priority. `None` has those of the calls in flight.
    pub(super) claimed: BTreeMap<Option<Priority>, f64>,
    /// Responses so far.
    pub(super) responses: u64,
    unit_costs: BTreeMap<u64, f64>,
}

impl Bucket {
    pub(super) fn new(quota: &QuotaSpec, cost_max: f64, is_inherited: bool) -> Self {
        let mut bucket = Self {
            serves: quota.serves,
            cost_max,
            per_second: quota.per_second,
            burst: quota.burst,
            tokens: quota.burst,
            filled: Instant::now(),
            claimed: BTreeMap::new(),
            responses: 0,
            unit_costs: BTreeMap::new(),
        };
        if is_inherited {
            // The last process has usually left half. The remaining error is then within the reserve.
            bucket.tokens -= bucket.reserve(Priority::Normal);
        }
        bucket
    }

    pub(super) fn cost(&self, weight: Option<CallWeight>) -> f64 {
        let cost = weight.map_or(1.0, |weight| {
            weight.units * self.unit_costs.get(&weight.shape).copied().unwrap_or(weight.estimate)
        });
        cost.ceil().min(self.cost_max).min(self.burst.floor())
    }

    fn reserve(&self, priority: Priority) -> f64 {
        let reserve = (self.burst * RESERVE_SHARE).min(self.cost_max * RESERVE_CALLS);
        match (priority, self.serves) {
            (Priority::Sale, _) | (_, [] | [Work::Feeds]) => 0.0,
            (Priority::Normal, _) => reserve,
            (Priority::Spare, _) => 2.0 * reserve,
        }
    }

    /// Tokens that are promised to waiting calls of the priorities that `goes_first` accepts.
    pub(super) fn promised(&self, goes_first: impl Fn(Priority) -> bool) -> f64 {
        let first = self.claimed.iter().filter(|(priority, _)| priority.is_some_and(&goes_first));
        first.map(|(_, tokens)| tokens).sum()
    }

    /// The time until a call of this `cost` leaves its reserve and `more` tokens; `None` if it does now.
    pub(super) fn wait(&mut self, priority: Priority, cost: f64, more: f64) -> Option<Duration> {
        self.fill();
        let needed = (cost + more + self.reserve(priority)).min(self.burst * FULL_SHARE).max(cost);
        let missing = needed + self.claimed.get(&None).copied().unwrap_or(0.0) - self.tokens;
        (missing > 0.0).then(|| {
            let seconds = (missing / (self.per_second * RATE_SHARE)).clamp(0.001, 3_600.0);
            self.filled.saturating_duration_since(Instant::now()) + Duration::from_secs_f64(seconds)
        })
    }

    fn fill(&mut self) {
        let now = Instant::now();
        let seconds = now.saturating_duration_since(self.filled).as_secs_f64();
        self.tokens = (self.tokens + seconds * self.per_second * RATE_SHARE).min(self.burst);
        self.filled = self.filled.max(now);
    }

    pub(super) fn charge(&mut self, tokens: f64) {
        self.fill();
        self.tokens = (self.tokens - tokens).max(0.0);
    }

    /// Takes over a report. If another response has overtaken it, it may be outdated, and only lowers the estimate.
    pub(super) fn learn(
        &mut self,
        usage: &QuotaUsage,
        weight: Option<CallWeight>,
        is_overtaken: bool,
    ) {
        self.fill();
        self.responses += 1;
        let plausible = |number: Option<f64>| number.filter(|number| PLAUSIBLE.contains(number));
        self.per_second = plausible(usage.per_second).unwrap_or(self.per_second);
        let seen = self.per_second.max(plausible(usage.left).unwrap_or(0.0));
        self.burst = plausible(usage.burst).unwrap_or(self.burst.max(seen)).max(1.0);
        if let Some(left) = usage.left.filter(|left| *left >= 0.0) {
            self.tokens = left.min(if is_overtaken { self.tokens } else { self.burst });
            self.filled = Instant::now() + Duration::from_millis(usage.refills_in_ms.unwrap_or(0));
        }
        if let Some((weight, cost)) = weight.zip(plausible(usage.cost)) {
            if self.unit_costs.len() >= SHAPES_MAX {
                self.unit_costs.pop_first();
            }
            self.unit_costs.insert(weight.shape, cost / weight.units);
        }
    }
}
