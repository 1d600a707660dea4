//! The leader's work: stamps and proposes commands, answers barriers, and changes the members.
//!
//! Every node has this part. On a node that does not lead, it refuses in a way that lets the caller ask another node.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use openraft::alias::StoredMembershipOf;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{ChangeMembershipError, ClientWriteError, LinearizableReadError, RaftError};
use openraft::raft::{WriteOption, WriteResult};
use openraft::{ChangeMembers, ReadPolicy, ServerState};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot, watch};
use tokio::time::{Instant, timeout_at};

use crate::clock;
use crate::config::{COMMAND_BYTES_MAX, Clock};
use crate::drain::Drain;
use crate::machine::adapter::AppliedProgress;
use crate::status::wait_for;
use crate::transport::message::{Lead, LeaderRejection, Led, MemberChange, Purpose};
use crate::transport::mux::PeerHealth;
use crate::transport::peers::Peers;
use crate::types::{Blob, Core, Member, Metrics, StampedCommand, TypeConfig};

/// The most proposals in one batch. They share an append and a flush.
const BATCH_MAX: usize = 512;
/// The most proposals that wait for a batch. Further callers block until there is room.
const WAITING_MAX: usize = 4096;
/// The most bytes of proposals that were accepted and not yet answered.
const BYTES_MAX: usize = 64 * 1024 * 1024;
/// A follower that lags by at most this many entries can help a quorum: it fetches them in well under a second.
const LAG_MAX: u64 = 5_000;
/// How long a change waits for a learner to catch up, for voters to be reached, or for another node to lead.
const CHANGE_WAIT: Duration = Duration::from_secs(5);
/// The pause between two attempts to give up leadership.
const RESIGN_PAUSE: Duration = Duration::from_secs(5);

const _: () = assert!(COMMAND_BYTES_MAX < BYTES_MAX, "the largest command must find room");

pub(crate) struct Leader {
    core: Core,
    peers: Arc<Peers>,
    pub(crate) drain: Arc<Drain>,
    proposals: mpsc::Sender<Proposal>,
    room: Arc<Semaphore>,
}

struct Proposal {
    command: Blob,
    done: oneshot::Sender<Result<Led, LeaderRejection>>,
    room: OwnedSemaphorePermit,
}

impl Leader {
    /// Starts the task that proposes. It runs until all handles are gone.
    pub(crate) fn new(
        core: Core,
        clock: Clock,
        progress: watch::Receiver<AppliedProgress>,
        peers: Arc<Peers>,
    ) -> Self {
        let (proposals, waiting) = mpsc::channel(WAITING_MAX);
        let last = StampClock { base: (0, Instant::now()), clock, progress };
        let shared_peers = Arc::clone(&peers);
        let proposer =
            Proposer { core: core.clone(), stamp: last, peers: shared_peers, resigned: None };
        let drain = Arc::new(Drain::new(core.clone(), Arc::clone(&peers)));
        tokio::spawn(proposer.run(waiting, Arc::clone(&drain)));
        Self { core, peers, drain, proposals, room: Arc::new(Semaphore::new(BYTES_MAX)) }
    }

    pub(crate) async fn lead(&self, lead: Lead) -> Result<Led, LeaderRejection> {
        let until = |timeout_ms| Instant::now() + Duration::from_millis(timeout_ms);
        match lead {
            Lead::Propose { command, timeout_ms } => self.propose(command, until(timeout_ms)).await,
            Lead::Barrier { timeout_ms } => {
                let read = self.barrier();
                timeout_at(until(timeout_ms), read).await.unwrap_or_else(|_| {
                    Err(LeaderRejection::Unavailable("no quorum answers".to_owned()))
                })
            }
            Lead::Change { change, timeout_ms } => {
                let change = self.change(change);
                timeout_at(until(timeout_ms), change).await.unwrap_or_else(|_| {
                    Err(LeaderRejection::Unknown("not agreed on in time".to_owned()))
                })
            }
        }
    }

    async fn propose(&self, command: Blob, until: Instant) -> Result<Led, LeaderRejection> {
        let unavailable = |reason: &str| LeaderRejection::Unavailable(reason.to_owned());
        // The proposing node checks the size too. But if a peer did not, the entry would stand in the log and fit
        // into no frame to any follower.
        if command.0.len() > COMMAND_BYTES_MAX {
            return Err(LeaderRejection::Refused("the command is too large".to_owned()));
        }
        let share = u32::try_from(command.0.len()).unwrap_or(u32::MAX).max(1);
        let enter = async {
            let room = Arc::clone(&self.room).acquire_many_owned(share).await.ok()?;
            let (done, response) = oneshot::channel();
            self.proposals.send(Proposal { command, done, room }).await.ok()?;
            Some(response)
        };
        let entered = timeout_at(until, enter).await;
        let entered = entered.map_err(|_| unavailable("the leader takes no more proposals"))?;
        let response = entered.ok_or_else(|| unavailable("the leader is stopping"))?;
        match timeout_at(until, response).await {
            Ok(Ok(response)) => response,
            Ok(Err(_)) => Err(LeaderRejection::Unknown("the leader stopped".to_owned())),
            Err(_) => Err(LeaderRejection::Unknown("not agreed on in time".to_owned())),
        }
    }

    async fn barrier(&self) -> Result<Led, LeaderRejection> {
        match self.core.get_read_linearizer(ReadPolicy::ReadIndex).await {
            Ok(read) => Ok(Led::Barrier { index: read.read_log_id().index() }),
            Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(_))) => {
                Err(LeaderRejection::NotLeader)
            }
            Err(error) => Err(LeaderRejection::Unavailable(error.to_string())),
        }
    }

    async fn change(&self, change: MemberChange) -> Result<Led, LeaderRejection> {
        let membership = self.membership().await?;
        let is_voter = |id: u64| membership.voter_ids().any(|voter| voter == id);
        let is_member = |id: u64| membership.nodes().any(|(member, _)| *member == id);
        // A change goes through two memberships. If the leader is lost between them, the first stays, in which both
        // the old and the new voters count. Asking for the same change again then completes it.
        let settled = membership.membership().get_joint_config().len() <= 1;
        let refused = |reason: String| Err(LeaderRejection::Refused(reason));
        let only = |id| BTreeSet::from([id]);
        let (changes, retain) = match change {
            MemberChange::AddLearner(member) if member.id == 0 => {
                return refused("0 is no id for a node".to_owned());
            }
            MemberChange::AddLearner(member) => {
                self.check_drain()?;
                return changed(self.core.add_learner(member.id, member, false).await);
            }
            MemberChange::Update(member) => return self.update(member).await,
            MemberChange::Promote(id) if !is_member(id) => {
                return refused(format!("node {id} is no member; add it as a learner first"));
            }
            MemberChange::Promote(id) if settled && is_voter(id) => return Ok(Led::Changed),
            MemberChange::Promote(id) => {
                self.caught_up(id).await?;
                (ChangeMembers::AddVoterIds(only(id)), true)
            }
            MemberChange::Demote(id) if is_voter(id) => {
                (ChangeMembers::RemoveVoters(only(id)), true)
            }
            MemberChange::Demote(id) if is_member(id) => return Ok(Led::Changed),
            MemberChange::Remove(id) if is_voter(id) => {
                (ChangeMembers::RemoveVoters(only(id)), false)
            }
            MemberChange::Remove(id) if is_member(id) => {
                (ChangeMembers::RemoveNodes(only(id)), false)
            }
            MemberChange::Remove(_) => return Ok(Led::Changed),
            MemberChange::Transfer(id) if is_voter(id) => return self.transfer(id).await,
            MemberChange::Demote(id) | MemberChange::Transfer(id) => {
                return refused(format!("node {id} is no voter"));
            }
        };
        let mut voters = membership.membership().get_joint_config().last().cloned();
        match (&changes, &mut voters) {
            (ChangeMembers::AddVoterIds(ids), Some(voters)) => voters.extend(ids),
            (ChangeMembers::RemoveVoters(ids), Some(voters)) => {
                voters.retain(|id| !ids.contains(id));
            }
            _ => {}
        }
        self.can_commit(&voters.unwrap_or_default()).await?;
        self.check_drain()?;
        changed(self.core.change_membership(changes, retain).await)
    }

    /// Reads the current membership from Raft's state. Its metrics can lag behind a change that has just completed.
    async fn membership(&self) -> Result<Arc<StoredMembershipOf<TypeConfig>>, LeaderRejection> {
        let read =
            self.core.with_raft_state(|state| Arc::clone(state.membership_state.effective()));
        read.await.map_err(|error| LeaderRejection::Unavailable(error.to_string()))
    }

    /// Refuses a change of the members while the log must not grow.
    fn check_drain(&self) -> Result<(), LeaderRejection> {
        self.drain
            .refusal()
            .map_or(Ok(()), |reason| Err(LeaderRejection::Unavailable(reason.to_owned())))
    }

    /// Replaces the addresses of a member. A wrong peer address could cost the quorum that its correction needs, so the node
    /// must answer there.
    async fn update(&self, member: Member) -> Result<Led, LeaderRejection> {
        let membership = self.membership().await?;
        let (id, address, dialer) = (member.id, &member.peer, &self.peers.dialer);
        let existing = membership
            .get_node(&id)
            .ok_or_else(|| LeaderRejection::Refused(format!("node {id} is no member")))?;
        if existing.peer != *address && membership.nodes().count() > 1 {
            let responses = if id == dialer.id {
                dialer.cluster_at(id, address).await.is_some()
            } else {
                dialer.dial(id, address, Purpose::Control).await.is_ok()
            };
            if !responses {
                let reason = format!(
                    "node {id} does not answer the leader at {address}; start it there first"
                );
                return Err(LeaderRejection::Refused(reason));
            }
        }
        self.check_drain()?;
        changed(
            self.core.change_membership(ChangeMembers::SetNodes([(id, member)].into()), true).await,
        )
    }

    /// Checks that a majority of the new voters can help to commit entries. Voters that are unreachable, or that lack
    /// most of the log because their disk is new, still count for the quorum. With too many of them nothing could be
    /// committed any more, not even the change back. A node that was added a moment ago may not have been reached
    /// yet, so this waits.
    async fn can_commit(&self, voters: &BTreeSet<u64>) -> Result<(), LeaderRejection> {
        let mut reached = self.peers.changes();
        let mut metrics = self.core.metrics();
        let until = Instant::now() + CHANGE_WAIT;
        loop {
            let away: Vec<_> = {
                let metrics = metrics.borrow_and_update();
                if metrics.state != ServerState::Leader {
                    return Err(LeaderRejection::NotLeader);
                }
                let helps = |id| self.peers.health(id).reachable && is_near(&metrics, id);
                voters.iter().filter(|id| **id != metrics.id && !helps(**id)).collect()
            };
            if away.is_empty() || 2 * away.len() < voters.len() {
                return Ok(());
            }
            let news = async {
                tokio::select! {
                    sent = reached.changed() => sent.is_ok(),
                    sent = metrics.changed() => sent.is_ok(),
                }
            };
            if !matches!(timeout_at(until, news).await, Ok(true)) {
                let reason = format!(
                    "{} of {} voters would be out of reach or far behind, {away:?}, and nothing agreed on any \
                     more; bring them back or remove them first",
                    away.len(),
                    voters.len()
                );
                return Err(LeaderRejection::Refused(reason));
            }
        }
    }

    /// Checks that a node has nearly all of the log before it becomes a voter. A voter that lags counts for the
    /// quorum but cannot help it. A node that was added a moment ago gets some time.
    async fn caught_up(&self, id: u64) -> Result<(), LeaderRejection> {
        let mut metrics = self.core.metrics();
        let near = wait_for(&mut metrics, |metrics| {
            metrics.state != ServerState::Leader || metrics.id == id || is_near(metrics, id)
        });
        if tokio::time::timeout(CHANGE_WAIT, near).await.is_ok() {
            return Ok(());
        }
        let lag = lag(&metrics.borrow_watched(), id);
        let lag =
            lag.map_or("has not been reached".to_owned(), |lag| format!("lags by {lag} entries"));
        Err(LeaderRejection::Refused(format!("node {id} {lag}; let it catch up first")))
    }

    async fn transfer(&self, to: u64) -> Result<Led, LeaderRejection> {
        let mut metrics = self.core.metrics();
        if metrics.borrow_watched().state != ServerState::Leader {
            return Err(LeaderRejection::NotLeader);
        }
        // A leader takes no proposals during a transfer, so a transfer to a stopping node would stall the cluster.
        if self.drain.is_stopping(to) {
            return Err(LeaderRejection::Refused(format!("node {to} is stopping")));
        }
        let stopped =
            |error: &dyn std::fmt::Display| LeaderRejection::Unavailable(error.to_string());
        self.core.trigger().transfer_leader(to).await.map_err(|e| stopped(&e))?;
        // The chosen node may be gone, or another node may be elected instead.
        let led = wait_for(&mut metrics, |metrics| {
            metrics.current_leader.is_some_and(|leader| leader != metrics.id)
        });
        match tokio::time::timeout(CHANGE_WAIT, led).await {
            Ok(None) => Err(stopped(&"the node has stopped")),
            Ok(Some(())) if metrics.borrow_watched().current_leader == Some(to) => Ok(Led::Changed),
            _ => Err(LeaderRejection::Unknown(format!("node {to} has not taken over; ask again"))),
        }
    }
}

/// The number of entries that a follower lacks, as far as this leader knows.
fn lag(metrics: &Metrics, id: u64) -> Option<u64> {
    let matched = metrics.replication.as_ref()?.get(&id)?.as_ref()?.index;
    Some(metrics.last_log_index?.saturating_sub(matched))
}

fn is_near(metrics: &Metrics, id: u64) -> bool {
    lag(metrics, id).is_some_and(|lag| lag <= LAG_MAX)
}

type Write<T> = Result<T, RaftError<TypeConfig, ClientWriteError<TypeConfig>>>;

fn changed<T>(result: Write<T>) -> Result<Led, LeaderRejection> {
    match result {
        Ok(_) => Ok(Led::Changed),
        Err(RaftError::APIError(error)) => Err(rejection(&error)),
        Err(RaftError::Fatal(error)) => Err(LeaderRejection::Unknown(error.to_string())),
    }
}

fn rejection(error: &ClientWriteError<TypeConfig>) -> LeaderRejection {
    match error {
        ClientWriteError::ForwardToLeader(_) => LeaderRejection::NotLeader,
        ClientWriteError::LogEntryDiscarded(_) => LeaderRejection::Unknown(error.to_string()),
        ClientWriteError::ChangeMembershipError(
            ChangeMembershipError::InProgress(_) | ChangeMembershipError::UncommittedLeaderLog(_),
        ) => LeaderRejection::Unavailable(error.to_string()),
        ClientWriteError::ChangeMembershipError(_) | ClientWriteError::PreconditionFailed(_) => {
            LeaderRejection::Refused(error.to_string())
        }
    }
}

/// Computes the time that the next batch is stamped with. Cluster time never goes back. While it is ahead of the
/// clock, it runs at half speed: so leases and reservations still end, and the clock catches up.
struct StampClock {
    /// The newest time that came from the clock or the log, and when it came.
    base: (u64, Instant),
    clock: Clock,
    progress: watch::Receiver<AppliedProgress>,
}

impl StampClock {
    fn next(&mut self, now_ms: u64) -> u64 {
        let known_ms = self.progress.borrow().at_ms.max(now_ms);
        let (base_ms, since) = self.base;
        let slowed_ms =
            base_ms.saturating_add(u64::try_from(since.elapsed().as_millis() / 2).unwrap_or(0));
        if known_ms > slowed_ms {
            self.base = (known_ms, Instant::now());
        }
        known_ms.max(slowed_ms)
    }
}

/// The one task that proposes. It takes all waiting proposals as one batch. Those that arrive meanwhile form the next
/// batch.
struct Proposer {
    core: Core,
    stamp: StampClock,
    peers: Arc<Peers>,
    resigned: Option<Instant>,
}

impl Proposer {
    async fn run(mut self, mut waiting: mpsc::Receiver<Proposal>, drain: Arc<Drain>) {
        let mut batch = Vec::new();
        while waiting.recv_many(&mut batch, BATCH_MAX).await > 0 {
            let proposals = std::mem::take(&mut batch);
            let admitted = drain.admit_proposals().await;
            // Read the clock once, so that the time that is checked is the time that is stamped.
            let now_ms = (self.stamp.clock)();
            let drained = admitted
                .as_ref()
                .err()
                .map(|reason| LeaderRejection::Unavailable((*reason).to_owned()));
            match self.refuses(now_ms).await.or(drained) {
                Some(rejection) => {
                    for proposal in proposals {
                        let _ = proposal.done.send(Err(rejection.clone()));
                    }
                }
                None => self.propose(proposals, now_ms).await,
            }
        }
    }

    async fn propose(&mut self, proposals: Vec<Proposal>, now_ms: u64) {
        let at_ms = self.stamp.next(now_ms);
        let (mut commands, mut waiting) = (Vec::new(), Vec::new());
        for Proposal { command, done, room } in proposals {
            commands.push(StampedCommand { at_ms, bytes: command });
            waiting.push((done, room));
        }
        match self.core.client_write_many(commands, WriteOption::default()).await {
            Ok(mut results) => drop(tokio::spawn(async move {
                for (done, _room) in waiting {
                    let response = match results.next().await {
                        Some(Ok(result)) => write_outcome(result),
                        Some(Err(error)) => Err(LeaderRejection::Unknown(error.to_string())),
                        None => Err(LeaderRejection::Unknown("the leader stopped".to_owned())),
                    };
                    let _ = done.send(response);
                }
            })),
            Err(error) => {
                for (done, _) in waiting {
                    let _ = done.send(Err(LeaderRejection::Unknown(error.to_string())));
                }
            }
        }
    }

    /// Returns why nothing may be proposed now: another node leads, or this node's clock is off. A leader whose clock
    /// is off asks the voter with the best clock to take over.
    async fn refuses(&mut self, now_ms: u64) -> Option<LeaderRejection> {
        let voters: Vec<_> = {
            let metrics = self.core.metrics();
            let metrics = metrics.borrow_watched();
            if metrics.state != ServerState::Leader {
                return Some(LeaderRejection::NotLeader);
            }
            let own = metrics.id;
            metrics.membership_config.voter_ids().filter(|id| *id != own).collect()
        };
        let healths = voters.iter().filter_map(|id| {
            let PeerHealth { reachable, clock, .. } = self.peers.health(*id);
            let ahead_ms = clock?.ahead_ms(now_ms);
            Some(clock::VoterClock { voter: *id, ahead_ms, reachable })
        });
        let skew = clock::evaluate(healths)?;
        if self.resigned.is_none_or(|at| at.elapsed() > RESIGN_PAUSE) {
            self.resigned = Some(Instant::now());
            tracing::error!(ahead_ms = skew.ahead_ms, to = skew.best, "this leader's clock is off");
            if let Some(best) = skew.best {
                let _ = self.core.trigger().transfer_leader(best).await;
            }
        }
        let reason = format!("the leader's clock is off by {} ms", skew.ahead_ms);
        Some(LeaderRejection::Unavailable(reason))
    }
}

fn write_outcome(result: WriteResult<TypeConfig>) -> Result<Led, LeaderRejection> {
    match result {
        Ok(written) => Ok(Led::Proposed { index: written.log_id.index, bytes: written.response }),
        Err(error) => Err(rejection(&error)),
    }
}
