//! Runs the jobs of a channel. A [`Job`] makes one step at a time, and says when the next one is due. The scheduler waits
//! between steps, watches the state, and asks whether this node does the job. The surveys, `failover` and `default_place`
//! have loops of their own.

use std::time::Duration;

use runtime::Backoff;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use super::{CHECK_INTERVAL, IDLE, Poller};
use crate::inbox::RecordStore;
use crate::replica::cluster_view::ClusterView;

/// The time of a job's next turn.
#[derive(Clone, Copy)]
pub(super) enum Next {
    Now,
    /// After this pause, even if the state changes.
    After(Duration),
    /// After [`CHECK_INTERVAL`], as soon as the state has changed or this timeout has passed.
    OnChange(Duration),
    /// As soon as the state has changed, within these bounds.
    OnChangeBetween {
        earliest: Option<Instant>,
        latest: Instant,
    },
    /// The job is finished.
    Never,
}

/// Recurring work for one channel. The value holds the job's memory on this node.
pub(super) trait Job<A: ClusterView, S: RecordStore>: Send {
    /// Begins each turn, on every node. It follows what the job must know when this node takes it over.
    fn observe(&mut self, _poller: &Poller<A, S>) {}

    /// Returns true if this node does the job now.
    fn runs_here(&self, poller: &Poller<A, S>) -> bool {
        poller.is_mine()
    }

    /// Does the work that is due, if any.
    fn step(&mut self, poller: &Poller<A, S>) -> impl Future<Output = Next> + Send;

    /// Replaces the step while this node does not do the job.
    fn stand_by(&mut self, _poller: &Poller<A, S>) -> impl Future<Output = Next> + Send {
        std::future::ready(Next::OnChange(IDLE))
    }
}

impl<A: ClusterView, S: RecordStore> Poller<A, S> {
    /// Runs a job until it is finished.
    pub(super) async fn schedule(&self, job: &mut impl Job<A, S>) {
        let mut changed = self.cluster.watch();
        loop {
            changed.borrow_and_update();
            job.observe(self);
            let next =
                if job.runs_here(self) { job.step(self).await } else { job.stand_by(self).await };
            let latest = match next {
                Next::Now => continue,
                Next::Never => return,
                Next::After(pause) => {
                    sleep(pause).await;
                    continue;
                }
                Next::OnChange(timeout) => {
                    sleep(CHECK_INTERVAL).await;
                    Instant::now() + timeout
                }
                Next::OnChangeBetween { earliest, latest } => {
                    if let Some(earliest) = earliest {
                        sleep_until(earliest).await;
                    }
                    latest
                }
            };
            // Both a change and the timeout lead to another turn.
            let _ = timeout_at(latest, changed.changed()).await;
        }
    }
}

/// Counts failures in a row. Each one doubles the pause before the next try.
pub(super) struct Retries {
    backoff: Backoff,
    pub(super) failures: u32,
}

impl Retries {
    pub(super) const fn new(first: Duration, max: Duration) -> Self {
        Self { backoff: Backoff::new(first, max), failures: 0 }
    }

    /// Counts a failure, and returns the pause after it.
    pub(super) fn failed(&mut self) -> Duration {
        let pause = self.backoff.delay(self.failures);
        self.failures = self.failures.saturating_add(1);
        pause
    }

    pub(super) const fn reset(&mut self) {
        self.failures = 0;
    }
}
