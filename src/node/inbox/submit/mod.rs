//! Proposes the inbox's segments in order, until each is applied. The state refuses a gap between them, so whatever
//! happens here, nothing is applied twice or left out.
//!
//! Waiting segments are proposed together, and the leader appends them together. `window` says how many bytes may wait
//! for a commit.

mod window;

use std::time::Duration;

use cluster::{ProposeError, codec};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use state::Reply;
use state::command::origin::Lane;
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

use crate::inbox::{Inbox, InboxPosition, RecordStore};
use crate::planted::{self, Bug};
use crate::replica::cluster_view::ClusterView;
use window::{ProposalWindow, Proposed};

use runtime::Backoff;

/// Timeout of one proposal, after which it is made again.
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(10);
/// Pauses after failures.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(20), Duration::from_secs(1));
/// Urgent segments proposed for each normal one, so that neither lane starves.
const URGENT_PER_NORMAL: u32 = 8;

/// Proposes the inbox's segments until `stop`, at most `outstanding_max` at once.
pub async fn run<S: RecordStore>(
    inbox: Inbox<S>,
    cluster: impl ClusterView,
    outstanding_max: usize,
    stop: CancellationToken,
) {
    let mut submitter = Submitter {
        lanes: [Lane::Urgent, Lane::Normal].map(|lane| Position::after(&inbox, lane)),
        urgent_in_a_row: 0,
        pause: BACKOFF.first,
        window: ProposalWindow::new(),
    };
    let mut changed = inbox.watch();
    let mut outstanding = FuturesUnordered::new();
    let mut gather_until = Instant::now();
    loop {
        changed.borrow_and_update();
        let now = Instant::now();
        let gathers = now < gather_until && submitter.window.is_busy();
        if !gathers {
            submitter.window.begin_group();
        }
        while !gathers && outstanding.len() < outstanding_max.max(1) {
            let Some((position, proposed)) = submitter.next(&inbox, now) else { break };
            let proposal = propose(inbox.clone(), cluster.clone(), position);
            outstanding.push(async move { (position, proposed, proposal.await) });
            gather_until = submitter.window.gathers_until(now);
        }
        tokio::select! {
            biased;
            () = stop.cancelled() => return,
            Some((position, proposed, outcome)) = outstanding.next(), if !outstanding.is_empty() => {
                submitter.settle(&inbox, position, proposed, outcome);
                if let Some(pause) = submitter.pause_before_retry() {
                    tokio::select! {
                        biased;
                        () = tokio::time::sleep(pause) => {}
                        () = stop.cancelled() => return,
                    }
                }
            }
            () = sleep_until(gather_until), if gathers => {}
            changed = changed.changed(), if !gathers => if changed.is_err() { return },
        }
    }
}

enum ProposalResult {
    /// The segment was applied.
    Applied,
    /// The segment had been applied before this proposal.
    AppliedBefore,
    /// The state lacks a segment before this one.
    Gap,
    /// There is no leader, or the outcome is unknown.
    Failed(String),
}

struct Submitter {
    lanes: [Position; 2],
    /// Urgent segments proposed since the last normal one.
    urgent_in_a_row: u32,
    /// The pause after the next failure.
    pause: Duration,
    window: ProposalWindow,
}

/// The progress of one lane.
struct Position {
    lane: Lane,
    /// The number to propose next.
    next: u64,
    /// Proposals without a result yet.
    outstanding: u32,
    /// Set after a failure. Nothing more is proposed until all outstanding proposals have ended. Then the lane restarts
    /// at its first segment that is not applied.
    rewind: bool,
}

impl Position {
    fn after<S: RecordStore>(inbox: &Inbox<S>, lane: Lane) -> Self {
        Self { lane, next: inbox.last_committed(lane) + 1, outstanding: 0, rewind: false }
    }

    fn take<S: RecordStore>(&mut self, inbox: &Inbox<S>) -> Option<InboxPosition> {
        if self.rewind && self.outstanding == 0 {
            self.rewind = false;
            self.next = inbox.last_committed(self.lane) + 1;
        }
        if self.rewind || self.next > inbox.last_written(self.lane) {
            return None;
        }
        let position = InboxPosition { lane: self.lane, sequence: self.next };
        self.next += 1;
        self.outstanding += 1;
        Some(position)
    }
}

impl Submitter {
    /// The next segment to propose, if the window has room for one.
    fn next<S: RecordStore>(
        &mut self,
        inbox: &Inbox<S>,
        now: Instant,
    ) -> Option<(InboxPosition, Proposed)> {
        if !self.window.has_room(now) {
            return None;
        }
        let position = self.first(inbox)?;
        Some((position, self.window.propose(inbox.bytes(position), now)))
    }

    /// Urgent segments go first, but a normal one follows after [`URGENT_PER_NORMAL`] of them.
    fn first<S: RecordStore>(&mut self, inbox: &Inbox<S>) -> Option<InboxPosition> {
        let [urgent, normal] = &mut self.lanes;
        if self.urgent_in_a_row >= URGENT_PER_NORMAL
            && let Some(position) = normal.take(inbox)
        {
            self.urgent_in_a_row = 0;
            return Some(position);
        }
        if let Some(position) = urgent.take(inbox) {
            self.urgent_in_a_row += 1;
            return Some(position);
        }
        self.urgent_in_a_row = 0;
        normal.take(inbox)
    }

    fn settle<S: RecordStore>(
        &mut self,
        inbox: &Inbox<S>,
        position: InboxPosition,
        proposed: Proposed,
        outcome: ProposalResult,
    ) {
        match outcome {
            ProposalResult::Applied => self.window.committed(proposed, Instant::now()),
            ProposalResult::AppliedBefore => self.window.withdrawn(proposed),
            ProposalResult::Gap | ProposalResult::Failed(_) => self.window.failed(proposed),
        }
        let [urgent, normal] = &mut self.lanes;
        let lane = if position.lane == Lane::Urgent { urgent } else { normal };
        lane.outstanding -= 1;
        match outcome {
            ProposalResult::Applied | ProposalResult::AppliedBefore => {
                inbox.mark_committed(position);
                self.pause = BACKOFF.first;
            }
            ProposalResult::Gap => lane.rewind = true,
            ProposalResult::Failed(reason) => {
                lane.rewind = true;
                tracing::debug!(place = ?position, why = reason, "a segment was not agreed on yet");
            }
        }
    }

    /// The pause before the next try, once all proposals that were outstanding at a failure have ended.
    fn pause_before_retry(&mut self) -> Option<Duration> {
        let failed = self.lanes.iter().any(|lane| lane.rewind);
        if !failed || self.lanes.iter().any(|lane| lane.outstanding > 0) {
            return None;
        }
        let late = planted::has(Bug::RetryIsLate);
        let pause = if late { Duration::from_secs(3_600) } else { self.pause };
        self.pause = BACKOFF.after(pause);
        Some(pause)
    }
}

async fn propose<S: RecordStore>(
    inbox: Inbox<S>,
    cluster: impl ClusterView,
    position: InboxPosition,
) -> ProposalResult {
    let command = match inbox.command(position) {
        Ok(Some(command)) => command,
        // It was committed in the meantime.
        Ok(None) if inbox.last_committed(position.lane) >= position.sequence => {
            return ProposalResult::AppliedBefore;
        }
        Ok(None) => return ProposalResult::Gap,
        Err(error) => cluster::durable::halt("the inbox cannot be read", &error),
    };
    match cluster.propose_encoded(command, PROPOSE_TIMEOUT).await {
        Ok(reply) => match codec::decode(&reply.bytes) {
            Ok(Reply::Applied) => ProposalResult::Applied,
            Ok(Reply::Gap { .. }) if planted::has(Bug::GapIsApplied) => ProposalResult::Applied,
            Ok(Reply::Gap { .. }) => ProposalResult::Gap,
            Ok(other) => ProposalResult::Failed(format!("unexpected reply {other:?}")),
            Err(error) => ProposalResult::Failed(error.to_string()),
        },
        Err(error @ ProposeError::TooLarge { .. }) => {
            tracing::error!(place = ?position, %error, "a segment can never be agreed on");
            ProposalResult::Failed(error.to_string())
        }
        Err(error) => ProposalResult::Failed(error.to_string()),
    }
}
