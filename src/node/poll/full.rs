//! Decides when a full poll begins: after `poll.every`, and sooner if the state waits for the channel's orders.

use std::time::Duration;

use runtime::Backoff;
use state::Millis;
use tokio::time::Instant;

use super::round::PollRound;
use super::{CHECK_INTERVAL, RETRY_DELAY};

/// Least time from the end of a poll to one that the state asks for.
const REST: Duration = Duration::from_secs(1);

/// The schedule of a channel's full polls.
pub(super) struct FullPolls {
    every: Duration,
    /// The poll in progress.
    pub(super) round: Option<PollRound>,
    /// When the next page is requested; `None` if polls are off.
    due: Option<Instant>,
    /// When the next poll with the whole overlap is due.
    complete_at: Instant,
    /// True if the poll in progress has a shorter overlap.
    is_short: bool,
    /// No poll begins early before this time.
    rests_until: Instant,
    /// Polls in a row that were given up.
    failures: u32,
    /// Cluster time at which the last finished poll began.
    pub(super) last_poll_at: Millis,
    /// The shop's time until which that poll has read its stock writes.
    pub(super) writes_until: Millis,
}

impl FullPolls {
    pub(super) fn new(every: Duration) -> Self {
        let now = Instant::now();
        let due = (!every.is_zero()).then_some(now);
        Self {
            every,
            round: None,
            due,
            complete_at: now,
            is_short: false,
            rests_until: now,
            failures: 0,
            last_poll_at: 0,
            writes_until: 0,
        }
    }

    /// When the next page is requested. The state wants a poll to begin at `requested`.
    pub(super) fn due(&self, requested: Option<Instant>) -> Option<Instant> {
        let due = self.due?;
        let early =
            if self.round.is_none() { requested.map(|at| at.max(self.rests_until)) } else { None };
        Some(early.map_or(due, |early| early.min(due)))
    }

    /// Returns true if a poll that begins now is an early one.
    pub(super) fn is_early(&self) -> bool {
        self.round.is_none() && Instant::now() < self.complete_at
    }

    /// Begins an early poll with a short overlap. It does not put off the next poll with the whole overlap.
    pub(super) fn begin_short(&mut self, round: PollRound) {
        (self.round, self.is_short) = (Some(round), true);
    }

    /// Schedules what follows a page. `finished` is its poll, if the page was the last.
    pub(super) fn schedule(&mut self, finished: Option<&PollRound>) {
        let now = Instant::now();
        if let Some(round) = &self.round {
            self.due = Some(now + round.pause());
            return;
        }
        if !std::mem::take(&mut self.is_short) {
            self.complete_at = now + self.every.max(CHECK_INTERVAL);
        }
        self.due = Some(self.complete_at);
        if let Some(round) = finished {
            self.writes_until = round.writes.until;
            (self.last_poll_at, self.failures, self.rests_until) = (round.committed, 0, now + REST);
        } else {
            self.rests_until = now + Backoff::new(RETRY_DELAY, self.every).delay(self.failures);
            self.failures = self.failures.saturating_add(1);
        }
    }
}

/// Cluster time between log entries. The state's own time stands still while nothing happens, and this node's clock may
/// be ahead of the leader's. This time is behind the leader's clock, so no poll counts as later than it was.
pub(super) struct ClusterTime {
    /// The time of the last log entry.
    stamp: Millis,
    /// When this node first saw that entry.
    seen: Instant,
}

impl ClusterTime {
    pub(super) fn new(stamp: Millis) -> Self {
        Self { stamp, seen: Instant::now() }
    }

    /// Takes the time of the last log entry.
    pub(super) fn follow(&mut self, stamp: Millis) {
        if stamp != self.stamp {
            *self = Self::new(stamp);
        }
    }

    pub(super) fn now(&self) -> Millis {
        self.stamp.saturating_add(u64::try_from(self.seen.elapsed().as_millis()).unwrap_or(0))
    }

    /// The moment from which [`now`](Self::now) is at least `time`.
    pub(super) fn reaches(&self, time: Millis) -> Instant {
        self.seen + Duration::from_millis(time.saturating_sub(self.stamp))
    }
}
