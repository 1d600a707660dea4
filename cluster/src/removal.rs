//! Finds out whether this node was removed from the cluster.
//!
//! The leader sends nothing to a node that is not a member, so it is never told of its removal. It sees only silence,
//! as with a broken link. But a node that is cut off must go on working. So a node that hears from no leader asks its
//! peers for the newest committed membership. A membership without this node proves the removal, if it is not older
//! than the one that this node knows. No answer proves nothing. After a rotation of the CA no peer answers, and
//! [their certificates](crate::ROTATED_NAME) are the proof.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::form::LogId;
use crate::transport::message::{PeerReply, PeerRequest};
use crate::transport::peers::Peers;
use crate::types::{Core, Member, Metrics};

/// Records when this node last heard from a leader, and how far the leader had committed.
#[derive(Clone)]
pub(crate) struct LeaderContact {
    at: Arc<watch::Sender<Instant>>,
    /// 0 until a leader has named an index since this node started.
    committed: Arc<AtomicU64>,
}

impl LeaderContact {
    pub(crate) fn new() -> Self {
        Self { at: Arc::new(watch::Sender::new(Instant::now())), committed: Arc::default() }
    }

    /// Records a heartbeat.
    pub(crate) fn now(&self, committed: Option<LogId>) {
        self.at.send_replace(Instant::now());
        self.committed.store(committed.map_or(0, |id| id.index), Relaxed);
    }

    /// The commit index in the last heartbeat.
    pub(crate) fn committed(&self) -> Option<u64> {
        Some(self.committed.load(Relaxed)).filter(|index| *index > 0)
    }

    /// When a leader was heard last; before the first time, when this node started.
    pub(crate) fn last(&self) -> watch::Receiver<Instant> {
        self.at.subscribe()
    }
}

/// A node's membership, as far as the node knows it.
#[derive(Clone)]
pub(crate) struct MembershipStatus {
    pub(crate) removed: watch::Sender<bool>,
    /// The leader of the cluster that removed this node. Deliveries that the node accepted before its removal must
    /// still be proposed to it.
    pub(crate) leader: watch::Sender<Option<Member>>,
}

impl MembershipStatus {
    pub(crate) fn new() -> Self {
        Self { removed: watch::Sender::new(false), leader: watch::Sender::new(None) }
    }

    fn is_member(&self) {
        self.removed.send_if_modified(std::mem::take);
        self.leader.send_if_modified(|leader| leader.take().is_some());
    }

    fn is_removed(&self, leader: Option<Member>) {
        self.leader.send_replace(leader);
        if !self.removed.send_replace(true) {
            tracing::error!("this node was removed from the cluster");
        }
    }
}

/// Keeps the node's membership status up to date until Raft ends. Asks the peers if no leader was heard for `silence`.
pub(crate) async fn run(
    core: Core,
    peers: Arc<Peers>,
    leader_contact: LeaderContact,
    silence: Duration,
    standing: MembershipStatus,
) {
    let metrics = core.metrics();
    let mut leader_contact = leader_contact.last();
    loop {
        let last = *leader_contact.borrow_and_update();
        if tokio::time::timeout_at(last + silence, leader_contact.changed()).await.is_ok() {
            // A node that was added again hears from the leader again.
            standing.is_member();
            peers.dialer.is_shut_out.store(false, Relaxed);
            continue;
        }
        let membership = NewestMembership::of(&metrics.borrow_watched());
        if let Some(membership) = membership {
            let responses = membership.query_peers(&peers, silence).await;
            let is_shut_out = peers.dialer.is_shut_out.swap(false, Relaxed) && responses.is_empty();
            if is_shut_out || responses.iter().any(|response| membership.is_without_us(response)) {
                standing.is_removed(responses.into_iter().find_map(|response| response.leader));
            }
        }
        let _ = tokio::time::timeout(silence, leader_contact.changed()).await;
    }
}

/// The newest membership that a node without a leader knows.
struct NewestMembership {
    at: Option<LogId>,
    peers: Vec<u64>,
}

/// A peer's answer.
struct MembershipResponse {
    committed: Option<LogId>,
    yours: bool,
    leader: Option<Member>,
}

impl NewestMembership {
    /// Returns `None` for a leader, and for a node that belongs to no cluster yet.
    fn of(metrics: &Metrics) -> Option<Self> {
        let stored = &metrics.membership_config;
        let peers: Vec<_> =
            stored.nodes().map(|(id, _)| *id).filter(|id| *id != metrics.id).collect();
        let should_query = metrics.state != ServerState::Leader && !peers.is_empty();
        should_query.then(|| Self { at: stored.log_id().as_ref().map(|id| (*id).into()), peers })
    }

    async fn query_peers(&self, peers: &Peers, within: Duration) -> Vec<MembershipResponse> {
        let query = |id| async move {
            let peer = peers.find(id)?;
            match tokio::time::timeout(within, peer.control.call(PeerRequest::Membership)).await {
                Ok(Ok(PeerReply::Membership { committed, yours, leader })) => {
                    Some(MembershipResponse { committed, yours, leader })
                }
                _ => None,
            }
        };
        let responses = futures::future::join_all(self.peers.iter().map(|id| query(*id))).await;
        responses.into_iter().flatten().collect()
    }

    /// Returns true if the peer knows a committed membership without this node that is as new as this one or newer.
    fn is_without_us(&self, response: &MembershipResponse) -> bool {
        !response.yours && response.committed.is_some() && response.committed >= self.at
    }
}

/// Answers `node` with what this node knows of the newest membership.
pub(crate) fn respond(metrics: &Metrics, node: u64) -> PeerReply {
    let stored = &metrics.membership_config;
    let committed = stored.log_id().filter(|at| Some(*at) <= metrics.local_committed);
    let yours = stored.nodes().any(|(id, _)| *id == node);
    let leader = metrics.current_leader;
    let leader = leader.and_then(|id| Some(Member { id, ..stored.get_node(&id)?.clone() }));
    PeerReply::Membership { committed: committed.map(Into::into), yours, leader }
}
