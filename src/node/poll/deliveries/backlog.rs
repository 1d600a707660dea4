//! Divides the due deliveries into batches, oldest first.
//!
//! A batch that fails is halved. That finds both a size within the ERP's timeout and an order that breaks its batch. Such
//! an order is then tried alone, with growing pauses.

use std::collections::BTreeMap;
use std::time::Duration;

use runtime::Backoff;
use state::order::OrderId;
use tokio::time::Instant;

use crate::poll::RETRY_DELAY;

/// Lines of a batch, unless the ERP has proved to be fast or slow. An order with more is a batch of its own.
const LINES_DEFAULT: usize = 20;
const LINES_MAX: usize = 40;
/// Half the timeout of a call. A batch that takes less may double.
const FAST: Duration = Duration::from_secs(5);
/// A burst of orders has ended after this time without another.
const QUIET: Duration = Duration::from_millis(1_500);
/// Longest time between two batches of a burst.
const GATHER_MAX: Duration = Duration::from_secs(10);
/// Longest pause before a delivery that failed is tried again.
const PAUSE_MAX: Duration = Duration::from_secs(60);

/// An order whose delivery needs work.
pub(super) struct DueOrder {
    /// The time at which this node found it due.
    since: Instant,
    /// The earliest time of the next attempt.
    ready_at: Instant,
    /// The order's own time, which sorts the orders that were found together.
    placed: state::Millis,
    lines: usize,
    /// Failures as a batch of one.
    failures: u32,
    /// True if a walk has found it. The state does not list it as due.
    is_walked: bool,
}

impl DueOrder {
    pub(super) fn new(placed: state::Millis, lines: usize, now: Instant) -> Self {
        Self {
            since: now,
            ready_at: now,
            placed,
            lines: lines.max(1),
            failures: 0,
            is_walked: false,
        }
    }
}

/// The orders whose deliveries need work.
pub(super) struct Backlog {
    orders: BTreeMap<OrderId, DueOrder>,
    /// Most lines of the next batch.
    lines_max: usize,
    /// The end of the last batch that succeeded.
    worked_at: Option<Instant>,
}

impl Backlog {
    pub(super) fn new() -> Self {
        Self { orders: BTreeMap::new(), lines_max: LINES_DEFAULT, worked_at: None }
    }

    pub(super) fn count(&self) -> usize {
        self.orders.len()
    }

    /// The time since which the oldest delivery is due.
    pub(super) fn since(&self) -> Option<Instant> {
        self.orders.values().map(|order| order.since).min()
    }

    /// Takes the orders that the state lists as due. `describe` is called only for new ones.
    pub(super) fn follow<'a, T>(
        &mut self,
        due: impl Iterator<Item = (&'a OrderId, T)>,
        describe: impl Fn(T) -> DueOrder,
    ) {
        let mut previous = std::mem::take(&mut self.orders);
        for (order_id, stored) in due {
            let order = previous.remove(order_id).unwrap_or_else(|| describe(stored));
            self.orders.insert(order_id.clone(), order);
        }
        self.orders.extend(previous.into_iter().filter(|(_, order)| order.is_walked));
    }

    /// Adds an order for one attempt, although it is not due.
    pub(super) fn add(&mut self, order_id: OrderId, order: DueOrder) {
        self.orders.entry(order_id).or_insert(order).is_walked = true;
    }

    /// The next batch. It is empty while a burst is still filling it.
    pub(super) fn batch(&self, now: Instant) -> Vec<OrderId> {
        let mut ready: Vec<_> =
            self.orders.iter().filter(|(_, order)| order.ready_at <= now).collect();
        ready.sort_by_key(|(_, order)| (order.ready_at, order.placed));
        let is_burst = self.worked_at.is_some_and(|at| now < at + GATHER_MAX)
            && ready.last().is_some_and(|(_, order)| now < order.since + QUIET);
        let (mut batch, mut lines) = (Vec::new(), 0);
        for (order_id, order) in ready {
            lines += if order.failures > 0 { LINES_MAX } else { order.lines };
            if lines > self.lines_max && !batch.is_empty() {
                return batch;
            }
            batch.push(order_id.clone());
        }
        if is_burst { Vec::new() } else { batch }
    }

    fn lines(&self, batch: &[OrderId]) -> usize {
        batch.iter().filter_map(|order_id| self.orders.get(order_id)).map(|order| order.lines).sum()
    }

    /// Records that a batch is done and reported.
    pub(super) fn succeeded(&mut self, batch: &[OrderId], began: Instant, now: Instant) {
        let lines = self.lines(batch);
        let proven =
            if now < began + FAST { 2 * lines } else { LINES_DEFAULT.min(self.lines_max + 1) };
        self.lines_max = self.lines_max.max(proven).min(LINES_MAX);
        self.worked_at = Some(now);
        for order_id in batch {
            if let Some(order) = self.orders.get_mut(order_id) {
                *order = DueOrder::new(order.placed, order.lines, now);
                // The state has the report within this time.
                order.ready_at += RETRY_DELAY;
            }
        }
    }

    /// Records that a batch has failed.
    pub(super) fn failed(&mut self, batch: &[OrderId], now: Instant) {
        if let [order_id] = batch
            && let Some(order) = self.orders.get_mut(order_id)
        {
            if order.failures == 0 {
                // The size was not at fault.
                self.lines_max = LINES_DEFAULT;
            }
            order.ready_at = now + Backoff::new(RETRY_DELAY, PAUSE_MAX).delay(order.failures);
            order.failures += 1;
            order.is_walked = false;
        } else {
            self.lines_max = self.lines(batch) / 2;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(count: u64) -> Vec<OrderId> {
        (0..count).map(|number| OrderId::new("shop", number.to_string().as_str())).collect()
    }

    fn follow(backlog: &mut Backlog, due: &[OrderId], now: Instant) {
        backlog.follow(due.iter().zip(0_u64..), |placed| DueOrder::new(placed, 1, now));
    }

    // An ERP that keeps up would get each order of a burst as a batch of its own.
    #[test]
    fn a_burst_is_gathered_oldest_first() {
        let (mut backlog, all, now) = (Backlog::new(), ids(30), Instant::now());
        follow(&mut backlog, &all[..1], now);
        assert_eq!(backlog.batch(now), all[..1]);
        backlog.succeeded(&all[..1], now, now);
        follow(&mut backlog, &all[1..5], now);
        assert!(backlog.batch(now).is_empty());
        assert_eq!(backlog.batch(now + QUIET), all[1..5]);
        follow(&mut backlog, &all[1..], now);
        assert_eq!(backlog.batch(now), all[1..=LINES_DEFAULT]);
    }

    // The same batch would fail forever, whether it takes too long or one of its orders breaks it.
    #[test]
    fn only_the_order_that_fails_stays_behind() {
        let (mut backlog, mut due, began) = (Backlog::new(), ids(30), Instant::now());
        let (bad, mut now) = (due[7].clone(), began);
        for _ in 0..30 {
            follow(&mut backlog, &due, now);
            let batch = backlog.batch(now);
            if batch.len() > 8 || batch.contains(&bad) {
                backlog.failed(&batch, now);
            } else {
                backlog.succeeded(&batch, now, now + FAST);
                due.retain(|order_id| !batch.contains(order_id));
            }
            now += FAST;
        }
        assert_eq!((due, backlog.since()), (vec![bad], Some(began)));
    }
}
