//! A full poll lists all orders that changed since the cursor. It begins after `poll.every`, and sooner if the state waits
//! for the channel's orders.
//!
//! A page is committed before the marker that the poll has read it, in one lane of the inbox. So a disk that is
//! destroyed in between loses both, and the page is read again. The cursor never goes back, since two nodes may poll at
//! once. If a channel counts pages, a page is named by the last record of the page before, because changes between two
//! pages would move the others. The next poll begins `poll.overlap` before the newest change that was read, but never
//! after this one began.

use std::time::Duration;

use state::Millis;
use state::command::Fact;
use state::order::OrderSet;
use tokio::time::Instant;

use super::round::PollRound;
use super::schedule::Retries;
use super::{CHECK_INTERVAL, PROPOSE_TIMEOUT, PollPause, Poller, RETRY_DELAY};
use crate::inbox::RecordStore;
use crate::inbox::accept::AcceptError;
use crate::metrics;
use crate::replica::cluster_view::ClusterView;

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
    given_up: Retries,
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
            given_up: Retries::new(RETRY_DELAY, every),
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
            (self.last_poll_at, self.rests_until) = (round.committed, now + REST);
            self.given_up.reset();
        } else {
            self.rests_until = now + self.given_up.failed();
        }
    }
}

impl<A: ClusterView, S: RecordStore> Poller<A, S> {
    /// Reads one page of the changes since the last full poll. `left` holds the rest of the poll. Returns the poll if
    /// it is finished.
    pub(super) async fn poll(
        &self,
        left: &mut Option<PollRound>,
        cluster_now: u64,
    ) -> Result<Option<PollRound>, PollPause> {
        let mut round = left.take().unwrap_or_else(|| self.begin(cluster_now));
        let page = self.next_page(&mut round).await;
        self.after_page(left, round, page)
    }

    /// Returns a poll whose last page was read. Otherwise it puts the rest of the poll into `left`.
    pub(super) fn after_page(
        &self,
        left: &mut Option<PollRound>,
        round: PollRound,
        page: Result<bool, PollPause>,
    ) -> Result<Option<PollRound>, PollPause> {
        *left = match &page {
            Ok(true) => return Ok(Some(round)),
            Ok(false) => Some(round),
            Err(reason) if reason.passes() => {
                Some(round.put_off(reason, self.channel.poll.every().duration()))
            }
            // It would most likely fail again, so the next poll starts anew.
            Err(_) => None,
        };
        page.map(|_| None)
    }

    /// Asks for the next page of a full poll and stores its records. Returns true if it was the last page.
    async fn next_page(&self, round: &mut PollRound) -> Result<bool, PollPause> {
        let page = if round.lists_placed {
            self.source.placed(round.from, round.pages.page()).await
        } else if round.skips_finished {
            self.source.first_changes(round.from, round.since, round.pages.page()).await
        } else {
            self.source.changes(round.from, round.pages.page()).await
        };
        if !self.keep_page(round, page).await? {
            return Ok(false);
        }
        if self.may_lack_sale(round).await {
            round.begin_placed();
            return Ok(false);
        }
        self.read_writes(round).await?;
        self.finish(round).await?;
        Ok(true)
    }

    /// Records the end of a full poll, and its cursor.
    pub(super) async fn finish(&self, round: &PollRound) -> Result<(), AcceptError> {
        self.record_poll_end(round).await?;
        if let Some(cursor) = round.cursor() {
            // A new connection clears the cursor, and may report the same one again.
            let id = format!("polled:{cursor}@{}", self.channel.connection_version);
            self.record(id, Fact::Polled { cursor }).await?;
        }
        self.metrics.polls.get_or_create(&metrics::of(&self.channel.name)).inc();
        Ok(())
    }

    /// Returns true if the poll would return missing units to sale, although a recent change may hide their order.
    async fn may_lack_sale(&self, round: &PollRound) -> bool {
        let name = self.channel.name.as_str();
        let returns_units = || {
            self.cluster.read_state(|state| {
                let missing = state.data().channels.get(name).zip(state.missing_since(name));
                missing.is_some_and(|(channel, since)| {
                    channel.definition.receives_pushes()
                        && since + channel.lists_within_ms() <= round.committed
                })
            })
        };
        let may_hide = self.source.hides_changed_orders() && !round.lists_placed && !round.is_first;
        if !may_hide || !returns_units() {
            return false;
        }
        // The orders just read usually explain the units. A timeout only costs a call.
        let _ = tokio::time::timeout(PROPOSE_TIMEOUT, self.intake.wait_committed()).await;
        returns_units()
    }

    pub(super) fn begin(&self, cluster_now: u64) -> PollRound {
        let (cursor, since) =
            self.read_channel(|channel| (channel.cursor, channel.since)).unwrap_or_default();
        let (poll, is_first) = (&self.channel.poll, cursor.is_none());
        let overlap = if is_first { poll.reach.0.max(poll.overlap.0) } else { poll.overlap.0 };
        let mut round = PollRound::new(cursor.unwrap_or(since), overlap, (self.clock)());
        (round.is_first, round.committed) = (is_first, cluster_now);
        round.skips_finished = is_first && !self.may_inherit_orders(since);
        round
    }

    /// Returns true if a removed channel has left open orders. It may be the same shop, which has shipped them since.
    pub(super) fn may_inherit_orders(&self, connected: u64) -> bool {
        self.cluster.read_state(|state| {
            let data = state.data();
            let open = state.order_index().ranks(OrderSet::Open, None);
            open.filter_map(|rank| data.orders.entries().at_rank(rank)).any(|(id, order)| {
                let channel = id.channel.as_str();
                !data.channels.contains_key(channel)
                    || channel == self.channel.name.as_str() && order.get().since < connected
            })
        })
    }

    /// If units are missing that no order explains, records that the state has all orders that the channel listed when
    /// the poll began.
    async fn record_poll_end(&self, round: &PollRound) -> Result<(), AcceptError> {
        let name = self.channel.name.as_str();
        if !self.cluster.read_state(|state| state.has_uncertainty(name)) || self.is_outdated() {
            return Ok(());
        }
        let began = round.committed;
        self.record(format!("looked:{began}@{}", round.began), Fact::Looked { began }).await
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
