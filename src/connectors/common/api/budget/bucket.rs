//! This node's estimate of one token bucket of a service.

use std::collections::BTreeMap;
use std::time::Duration;

use runtime::TokenBucket;

use super::{CallWeight, Priority, QuotaSpec, QuotaUsage, Work};

/// The part of a rate that is used. Services round the rates that they state.
const RATE_SHARE: f64 = 0.98;
/// A reserve is this share of a bucket, capped at the cost of `RESERVE_CALLS` of the largest calls.
const RESERVE_SHARE: f64 = 0.25;
const RESERVE_CALLS: f64 = 5.0;
/// Reserves never make a call wait for the bucket to fill beyond this share, because a bucket in use is never full.
const FULL_SHARE: f64 = 0.9;
/// The longest wait that is computed for missing tokens.
const WAIT_MAX: Duration = Duration::from_secs(3_600);
/// Most shapes of calls whose costs are kept.
const SHAPES_MAX: usize = 256;
/// A reported rate or size outside this range is ignored.
const PLAUSIBLE: std::ops::Range<f64> = 0.001..1e15;

pub(super) struct Bucket {
    pub(super) serves: &'static [Work],
    pub(super) cost_max: f64,
    /// A call is charged at its response, the latest time at which the service may have charged it.
    estimate: TokenBucket,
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
            estimate: TokenBucket::empty(quota.per_second, quota.burst, RATE_SHARE),
            claimed: BTreeMap::new(),
            responses: 0,
            unit_costs: BTreeMap::new(),
        };
        // The previous process has usually left half of the tokens. The error of this estimate then fits within the
        // reserve.
        let used = if is_inherited { bucket.reserve(Priority::Normal) } else { 0.0 };
        bucket.estimate.tokens = quota.burst - used;
        bucket
    }

    pub(super) fn cost(&self, weight: Option<CallWeight>) -> f64 {
        let cost = weight.map_or(1.0, |weight| {
            weight.units * self.unit_costs.get(&weight.shape).copied().unwrap_or(weight.estimate)
        });
        cost.ceil().min(self.cost_max).min(self.estimate.burst.floor())
    }

    fn reserve(&self, priority: Priority) -> f64 {
        let reserve = (self.estimate.burst * RESERVE_SHARE).min(self.cost_max * RESERVE_CALLS);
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

    /// The time until the bucket holds `cost`, `more` and the reserve of this priority; `None` if it does now.
    pub(super) fn wait(&mut self, priority: Priority, cost: f64, more: f64) -> Option<Duration> {
        let full = self.estimate.burst * FULL_SHARE;
        let needed = (cost + more + self.reserve(priority)).min(full).max(cost);
        let in_flight = self.claimed.get(&None).copied().unwrap_or(0.0);
        self.estimate.wait_for(needed + in_flight, WAIT_MAX)
    }

    pub(super) fn charge(&mut self, tokens: f64) {
        self.estimate.take(tokens);
    }

    /// Updates the estimate from the usage in a response. A response that another has overtaken may be outdated, so it
    /// can only lower the estimated tokens.
    pub(super) fn learn(
        &mut self,
        usage: &QuotaUsage,
        weight: Option<CallWeight>,
        is_overtaken: bool,
    ) {
        let estimate = &mut self.estimate;
        estimate.fill();
        self.responses += 1;
        let plausible = |number: Option<f64>| number.filter(|number| PLAUSIBLE.contains(number));
        estimate.per_second = plausible(usage.per_second).unwrap_or(estimate.per_second);
        let seen = estimate.per_second.max(plausible(usage.left).unwrap_or(0.0));
        estimate.burst = plausible(usage.burst).unwrap_or(estimate.burst.max(seen)).max(1.0);
        if let Some(left) = usage.left.filter(|left| *left >= 0.0) {
            estimate.tokens = left.min(if is_overtaken { estimate.tokens } else { estimate.burst });
            estimate.pause(Duration::from_millis(usage.refills_in_ms.unwrap_or(0)));
        }
        if let Some((weight, cost)) = weight.zip(plausible(usage.cost)) {
            if self.unit_costs.len() >= SHAPES_MAX {
                self.unit_costs.pop_first();
            }
            self.unit_costs.insert(weight.shape, cost / weight.units);
        }
    }
}
