//! Measures how fast listings sell and how late channels learn of sales. The state only gets the numbers.
//!
//! A velocity is the mean of the units sold an hour. The weight of a sale halves with each half-life. All that the
//! formula needs is committed (units sold, the last velocity and its time), so a new leader continues where the last
//! one stopped. Only numbers that changed by a tenth are proposed, in batches.
//!
//! An `auto` buffer covers the units that may be sold before the channel learns of it. With `shared` stock, these are
//! the sales of the other channels during its lag. With `split` stock, they are its own, since no other channel sells
//! from its share.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster::{Clock, Role};
use state::allocation::policy::{
    Buffer, HALF_LIFE_DEFAULT_MS, Mode, Policy, RISK_DEFAULT_PPM, WHOLE_PPM,
};
use state::allocation::velocity::{Measured, SalesVelocity};
use state::limits::{HOUR_MS, MEASURED_MAX, MINUTE_MS, WINDOW_SALE_MS};
use state::listing::ListingKey;
use state::{Command, Data, Id, NodeId};
use tokio_util::sync::CancellationToken;

use crate::leader::poisson::{self, count, float};
use crate::metrics::NodeMetrics;
use crate::replica::cluster_view::ClusterView;
use config::AllocationConfig;

const PROPOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// Buckets of the state that are examined at once, while nothing is applied.
const BUCKETS_AT_ONCE: usize = 64;
/// Most commands of one turn. The rest waits for the next one.
const COMMANDS_MAX: usize = 20;
/// Fewest cases from which a p99 is computed.
const CASES_MIN: u64 = 20;
/// The share by which a velocity or a lag must change before it is proposed: a tenth.
const RELATIVE_CHANGE_MIN: f64 = 0.1;
/// A lower velocity counts as 0, in millionths of a unit an hour: one unit in more than a year.
const VELOCITY_MIN: u64 = 100;

/// Measures until `stop`: the lags of the channels that this node pushes to and, while it leads, velocities.
pub async fn run(
    node: NodeId,
    often: AllocationConfig,
    cluster: impl ClusterView,
    (clock, metrics): (Clock, Arc<NodeMetrics>),
    stop: CancellationToken,
) {
    let mut turn = MeasuringRound { node, often, cluster, clock, metrics, bucket: 0 };
    tokio::select! {
        biased;
        () = stop.cancelled() => {}
        () = turn.work() => {}
    }
}

struct MeasuringRound<A> {
    node: NodeId,
    often: AllocationConfig,
    cluster: A,
    clock: Clock,
    metrics: Arc<NodeMetrics>,
    /// The bucket where the next turn begins.
    bucket: usize,
}

impl<A: ClusterView> MeasuringRound<A> {
    async fn work(&mut self) {
        loop {
            tokio::time::sleep(self.often.measure_every.duration()).await;
            if let Some(lags) = self.lags() {
                self.propose(&Command::Lagged { node: self.node, lags }).await;
            }
            if self.cluster.status().role != Role::Leader {
                continue;
            }
            if self.rebalance_is_due() {
                self.propose(&Command::Rebalance(None)).await;
            }
            self.velocities().await;
        }
    }

    /// Proposes measurements. If that fails, they are measured again.
    async fn propose(&self, command: &Command) -> bool {
        let proposed = self.cluster.propose(command, PROPOSE_TIMEOUT).await;
        if let Err(error) = &proposed {
            tracing::debug!(%error, "a measurement has to wait");
        }
        proposed.is_ok()
    }

    fn rebalance_is_due(&self) -> bool {
        let every = self.often.rebalance_every.0;
        let now = (self.clock)();
        every > 0
            && self.cluster.read_state(|state| {
                let data = state.data();
                let split = data.policies.iter().any(|policy| policy.mode == Mode::Split);
                split && data.walk.is_none() && data.rebalanced.saturating_add(every) <= now
            })
    }

    /// The lags that differ enough from the committed ones.
    fn lags(&self) -> Option<BTreeMap<String, (u64, u64)>> {
        let node = self.node;
        let own: Vec<(String, Option<u64>)> = self.cluster.read_state(|state| {
            let channels = state.data().channels.iter();
            let own = channels.filter(|(_, c)| c.owner.is_some_and(|owner| owner.node == node));
            own.map(|(name, c)| (name.clone(), c.lag.map(|lag| lag.p99_ms))).collect()
        });
        let measured = own.into_iter().filter_map(|(name, stored)| {
            let window = self.metrics.window(&name).histogram;
            let (p99, cases) = (window.value_at_quantile(0.99), window.len());
            let news = stored.is_none_or(|stored| matters(float(stored), float(p99)));
            (cases >= CASES_MIN && news).then_some((name, (p99, cases)))
        });
        Some(measured.collect::<BTreeMap<_, _>>()).filter(|lags| !lags.is_empty())
    }

    async fn velocities(&mut self) {
        let (mut rows, mut commands) = (Vec::new(), 0);
        let began = self.bucket;
        loop {
            let (from, to) = (self.bucket, self.bucket + BUCKETS_AT_ONCE);
            let found = self.cluster.read_state(|state| {
                let data = state.data();
                let mut found = Vec::new();
                for bucket in from..to {
                    let Some(skus) = data.stock.keys_in(bucket) else { return (found, true) };
                    skus.for_each(|sku| measure(data, sku, &mut found));
                }
                (found, false)
            });
            let (found, ended) = found;
            self.bucket = if ended { 0 } else { to };
            rows.extend(found);
            let is_complete = self.bucket == began || ended && began == 0;
            while rows.len() >= MEASURED_MAX || is_complete && !rows.is_empty() {
                let rest = rows.split_off(rows.len().min(MEASURED_MAX));
                let some = std::mem::replace(&mut rows, rest);
                if !self.propose(&Command::Measured(some)).await {
                    return;
                }
                commands += 1;
            }
            if is_complete || commands >= COMMANDS_MAX {
                return;
            }
            tokio::task::yield_now().await;
        }
    }
}

/// Adds the measurements of a SKU's listings that must be proposed.
fn measure(data: &Data, sku: &Id, found: &mut Vec<Measured>) {
    let Some(stock) = data.stock.get(sku.as_str()).filter(|stock| !stock.listings.is_empty())
    else {
        return;
    };
    let listings = stock.listings.iter().map(|(name, listing)| (name, listing.velocity));
    let listings: Vec<(ListingKey, SalesVelocity)> = listings.collect();
    let still = |velocity: &SalesVelocity| {
        (velocity.sold, velocity.velocity, velocity.buffer) == (velocity.until, 0, 0)
    };
    if listings.iter().all(|(_, velocity)| still(velocity)) {
        return;
    }
    let policy = data.policy_of(sku);
    let half_life = policy.and_then(|policy| policy.half_life_ms).unwrap_or(HALF_LIFE_DEFAULT_MS);
    let now: Vec<(ListingKey, SalesVelocity, u64)> = listings
        .into_iter()
        .map(|(name, sales)| (name, sales, velocity(&sales, data.now, half_life)))
        .collect();
    for (name, sales, velocity) in &now {
        let sold = |own: bool| {
            let matching = now.iter().filter(|(other, ..)| (other == name) == own);
            matching.map(|(.., velocity)| velocity).sum::<u64>()
        };
        let buffer = policy.map_or(0, |policy| auto_buffer(data, policy, name.channel(), &sold));
        if data.now > sales.at
            && (buffer != sales.buffer || matters(float(sales.velocity), float(*velocity)))
        {
            found.push(Measured {
                channel: name.channel().to_string(),
                sku: name.name(sku).to_string(),
                velocity: *velocity,
                at: data.now,
                until: sales.sold,
                buffer,
            });
        }
    }
}

/// The buffer of a channel whose policy says `auto`, else 0. `sold` returns the sales of the channel itself (`true`) or
/// of the others.
fn auto_buffer(data: &Data, policy: &Policy, channel: &str, sold: &impl Fn(bool) -> u64) -> i64 {
    if policy.buffers.of(channel) != Some(Buffer::Auto) {
        return 0;
    }
    let lag = lag_of(data, channel).0;
    let risk = policy.risk.unwrap_or(RISK_DEFAULT_PPM);
    let velocity = float(sold(policy.mode == Mode::Split)) / 1e6;
    poisson::buffer(velocity * float(lag) / float(HOUR_MS), f64::from(risk) / f64::from(WHOLE_PPM))
}

/// A channel's lag in milliseconds, and whether it was measured. Before that, it is the promised one.
#[must_use]
pub fn lag_of(data: &Data, channel: &str) -> (u64, bool) {
    let lag = data.channels.get(channel).and_then(|channel| channel.lag);
    lag.map_or((WINDOW_SALE_MS, false), |lag| (lag.p99_ms, true))
}

fn matters(before: f64, now: f64) -> bool {
    (now - before).abs() > RELATIVE_CHANGE_MIN * before
}

/// The velocity now, in millionths of a unit an hour.
///
/// With d = 2^(−t/half-life) for the time t since the last measurement, and w = 1 − 2^(−age/half-life) for what that
/// one weighs (the listing was not there before), the mean of both is
/// `(v w d + r (1 − d)) / (w d + 1 − d)`, where r is what was sold an hour since.
fn velocity(velocity: &SalesVelocity, now: u64, half_life: u64) -> u64 {
    let at = velocity.at.max(velocity.since);
    let passed = now.saturating_sub(at);
    if passed < MINUTE_MS {
        return velocity.velocity;
    }
    let decay = |ms: u64| (-float(ms) / float(half_life)).exp2();
    // Without a first count, the age of a listing is unknown.
    let age = if velocity.since == 0 { u64::MAX } else { at.saturating_sub(velocity.since) };
    let (d, w) = (decay(passed), 1.0 - decay(age));
    let sold = float(velocity.sold.saturating_sub(velocity.until)) * 1e6;
    let rate = sold / (float(passed) / float(HOUR_MS));
    let mean = (float(velocity.velocity) * w * d + rate * (1.0 - d)) / (w * d + 1.0 - d);
    Some(count(mean)).filter(|mean| *mean >= VELOCITY_MIN).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use state::limits::DAY_MS;

    use super::*;

    // A velocity that depends on who leads, or on how often it is measured, would move shares for nothing.
    #[test]
    fn a_velocity_hangs_on_what_was_sold_and_when_alone() {
        let half_life = 7 * DAY_MS;
        let start = 1_000 * DAY_MS;
        // Three units an hour, measured every hour, every day or once, are three an hour.
        for step in [HOUR_MS, DAY_MS, 10 * DAY_MS] {
            let mut pace = SalesVelocity { since: start, ..SalesVelocity::default() };
            let mut now = start;
            while now < start + 10 * DAY_MS {
                now += step;
                pace.sold += 3 * step / HOUR_MS;
                let measured = velocity(&pace, now, half_life);
                (pace.velocity, pace.at, pace.until) = (measured, now, pace.sold);
            }
            assert!(pace.velocity.abs_diff(3_000_000) < 100, "{step}: {pace:?}");
        }
        // A half-life without a sale halves the velocity, once the earlier one has its full weight.
        let old = SalesVelocity { velocity: 8_000_000, at: start, ..SalesVelocity::default() };
        assert!(velocity(&old, start + half_life, half_life).abs_diff(4_000_000) < 10);
        // One sale in the first two hours is half a unit an hour, not one unit in a half-life.
        let new = SalesVelocity { since: start, sold: 1, ..SalesVelocity::default() };
        assert_eq!(velocity(&new, start + 2 * HOUR_MS, half_life), 500_000);
        // One second is too short to measure.
        assert_eq!(velocity(&new, start + 1_000, half_life), 0);
        let gone = SalesVelocity { velocity: 1_000, at: start, ..SalesVelocity::default() };
        assert_eq!(velocity(&gone, start + 5 * half_life, half_life), 0);
    }
}
