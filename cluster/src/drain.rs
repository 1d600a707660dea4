//! Brings the log of a stopping node to rest, so that its last snapshot covers every entry.
//!
//! 1. The node refuses proposals, stands for no election, and tells the other members that it stops. A leader that has
//!    no majority without the stopping nodes pauses its proposals, and names its last entry.
//! 2. The node takes entries until that one and its own are committed. Otherwise the last follower to stop would leave
//!    the leader with entries that nobody can commit, and a former leader would never match its successor's log.
//! 3. The node takes no more entries, and applies those that it has. Heartbeats still bring the commit index.
//! 4. A node that still leads sends its commit index once more, and makes way for another.
//!
//! The node votes until it is shut down, because the others may need that for their majority.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::time::Duration;

use openraft::alias::InstantOf;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::{Instant as _, ServerState};
use parking_lot::Mutex;
use tokio::sync::{OwnedRwLockReadGuard, RwLock};
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tokio_util::sync::CancellationToken;

use crate::status::wait_for;
use crate::transport::message::{PeerReply, PeerRequest};
use crate::transport::peers::Peers;
use crate::types::{Core, Metrics, TypeConfig};

/// The pause between two looks at the log.
const POLL: Duration = Duration::from_millis(5);
/// How long a member may take to answer.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a member counts as stopping, unless it connects again.
const STOPPING_MAX: Duration = Duration::from_secs(30);

/// The drain of this node, and its knowledge of other nodes that stop.
pub(crate) struct Drain {
    core: Core,
    peers: Arc<Peers>,
    /// Cancelled when the drain begins.
    pub(crate) begun: CancellationToken,
    /// True once the leader's entries are refused.
    is_closed: AtomicBool,
    /// An append holds the read lock from its admission until Raft has queued its entries. Taking the write lock
    /// therefore waits for all admitted appends.
    appending: Arc<RwLock<()>>,
    /// The other members that stop, and when they said so.
    stopping: Mutex<BTreeMap<u64, Instant>>,
}

/// The positions in the log that a drain waits for.
struct Positions {
    last: Option<u64>,
    committed: Option<u64>,
    is_candidate: bool,
}

impl Drain {
    pub(crate) fn new(core: Core, peers: Arc<Peers>) -> Self {
        let (begun, is_closed, appending, stopping) = Default::default();
        Self { core, peers, begun, is_closed, appending, stopping }
    }

    /// Permits entries from a leader. Hold the guard until Raft has queued them.
    pub(crate) async fn admit_entries(&self) -> Option<OwnedRwLockReadGuard<()>> {
        let guard = Arc::clone(&self.appending).read_owned().await;
        (!self.is_closed.load(SeqCst)).then_some(guard)
    }

    /// Permits proposals on this node as the leader. Hold the guard until Raft has queued them.
    pub(crate) async fn admit_proposals(&self) -> Result<OwnedRwLockReadGuard<()>, &'static str> {
        let guard = Arc::clone(&self.appending).read_owned().await;
        self.refusal().map_or(Ok(guard), Err)
    }

    /// Returns why this node, as the leader, may not append entries.
    pub(crate) fn refusal(&self) -> Option<&'static str> {
        if self.begun.is_cancelled() {
            return Some("the leader is stopping");
        }
        let metrics = self.core.metrics();
        let metrics = metrics.borrow_watched();
        let voters = || metrics.membership_config.voter_ids();
        let lacks_majority = voters().any(|id| self.is_stopping(id))
            && 2 * voters().filter(|id| *id == metrics.id || self.stays(*id)).count()
                <= voters().count();
        lacks_majority.then_some("most voters are stopping or out of reach")
    }

    /// Returns true if another member has said that it stops.
    pub(crate) fn is_stopping(&self, id: u64) -> bool {
        self.stopping.lock().get(&id).is_some_and(|since| since.elapsed() < STOPPING_MAX)
    }

    /// Records that a member stops. Returns the last index of this node's log if it leads and appends no more.
    pub(crate) async fn member_stops(&self, id: u64) -> Option<u64> {
        self.stopping.lock().insert(id, Instant::now());
        if !self.leads() || self.refusal().is_none() {
            return None;
        }
        drop(self.appending.write().await);
        self.positions().await?.last
    }

    /// Records that a member has connected, as it does after a start.
    pub(crate) fn member_connects(&self, id: u64) {
        self.stopping.lock().remove(&id);
    }

    /// See [`Raft::drain`](crate::Raft::drain).
    pub(crate) async fn run(&self, within: Duration) {
        let began = Instant::now();
        self.begun.cancel();
        let _ = timeout(within / 2, self.settle()).await;
        self.is_closed.store(true, SeqCst);
        if timeout_at(began + within, self.apply_all()).await.is_err() {
            tracing::warn!(
                "stopping with log entries that are not applied: the next start replays them"
            );
        }
        let _ = timeout_at(began + within, self.step_down()).await;
        self.core.runtime_config().heartbeat(false);
    }

    /// Waits until the entries that this node has, and those that the leader needs it for, are committed.
    async fn settle(&self) -> Option<()> {
        let needed = self.announce().await;
        let own = self.positions().await?.last;
        // A new leader may remove entries from the end.
        self.until(|now| now.committed >= needed.max(own.min(now.last))).await
    }

    /// Tells the members in reach that this node stops. Returns the index up to which their leader needs it.
    async fn announce(&self) -> Option<u64> {
        let tell = async |id| {
            let peer = self.peers.find(id)?;
            match timeout(RESPONSE_TIMEOUT, peer.control.call(PeerRequest::Stopping)).await {
                Ok(Ok(PeerReply::NeededThrough(index))) => index,
                _ => None,
            }
        };
        futures::future::join_all(self.reachable().into_iter().map(tell)).await.into_iter().max()?
    }

    async fn apply_all(&self) -> Option<()> {
        drop(self.appending.write().await);
        let metrics = self.core.metrics();
        let applied = || metrics.borrow_watched().last_applied.map(|id| id.index);
        // A candidate that wins appends an entry.
        self.until(|now| !now.is_candidate && applied() >= now.last).await
    }

    /// Lets the followers of this node apply their logs too, and asks one that stays to take over.
    async fn step_down(&self) -> Option<()> {
        if !self.leads() {
            return None;
        }
        let (followers, since) = (self.reachable(), InstantOf::<TypeConfig>::now());
        self.core.trigger().heartbeat().await.ok()?;
        let mut metrics = self.core.metrics();
        let informed = wait_for(&mut metrics, |now| {
            now.heartbeat.as_ref().is_none_or(|answered| {
                let answered_at = |id| answered.get(id).copied().flatten();
                followers.iter().all(|id| answered_at(id).is_some_and(|at| *at >= since))
            })
        });
        let _ = timeout(RESPONSE_TIMEOUT, informed).await;
        let heir = self.heir(&metrics.borrow_watched())?;
        self.core.trigger().transfer_leader(heir).await.ok()?;
        let replaced = wait_for(&mut metrics, |now| now.state != ServerState::Leader);
        timeout(RESPONSE_TIMEOUT, replaced).await.ok()?
    }

    /// The voter with the most entries among those that stay, if this node leads.
    fn heir(&self, metrics: &Metrics) -> Option<u64> {
        let matched = metrics.replication.as_ref()?;
        let voters = metrics.membership_config.voter_ids();
        voters.filter(|id| self.stays(*id)).max_by_key(|id| matched.get(id))
    }

    fn stays(&self, id: u64) -> bool {
        self.peers.health(id).reachable && !self.is_stopping(id)
    }

    fn leads(&self) -> bool {
        self.core.metrics().borrow_watched().state == ServerState::Leader
    }

    /// The other members in reach.
    fn reachable(&self) -> Vec<u64> {
        let membership = Arc::clone(&self.core.metrics().borrow_watched().membership_config);
        membership
            .nodes()
            .map(|(id, _)| *id)
            .filter(|id| self.peers.health(*id).reachable)
            .collect()
    }

    /// Returns `None` if Raft ends before `done` is true.
    async fn until(&self, done: impl Fn(&Positions) -> bool) -> Option<()> {
        while !done(&self.positions().await?) {
            sleep(POLL).await;
        }
        Some(())
    }

    /// Asks Raft itself, because its metrics may lack entries that it has queued.
    async fn positions(&self) -> Option<Positions> {
        let positions = self.core.with_raft_state(|state| Positions {
            last: state.log_ids.last().map(|id| id.index),
            committed: state.local_committed().map(|id| id.index),
            is_candidate: state.server_state == ServerState::Candidate,
        });
        positions.await.ok()
    }
}
