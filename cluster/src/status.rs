//! A node's view of itself and of the cluster.

use std::sync::Arc;

use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::backup::NOBODY;
use crate::removal::LeaderContact;
use crate::transport::peers::Peers;
use crate::types::{Core, Member, Metrics, MetricsWatch};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// Orders the commands.
    Leader,
    /// Votes, and follows a leader or waits for one.
    Follower,
    Candidate,
    /// Follows a leader and has no vote.
    Learner,
    /// Belongs to no cluster yet.
    Uninitialised,
}

/// A node's view, as of its last event. On nodes other than the leader it may be out of date.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeStatus {
    pub id: u64,
    pub region: String,
    pub role: Role,
    /// The leader, as far as this node knows.
    pub leader: Option<u64>,
    /// The current term. It grows with each election.
    pub term: u64,
    /// The index of the last entry in its log.
    pub last_log: Option<u64>,
    /// The index of the last entry that it knows to be committed.
    pub committed: Option<u64>,
    /// The leader's commit index, even if this node lacks those entries. `None` until it has heard a leader since its
    /// start.
    pub leader_committed: Option<u64>,
    /// The index of the last entry that its state machine has applied.
    pub applied: Option<u64>,
    /// The last index that its newest snapshot covers.
    pub snapshot: Option<u64>,
    /// The index of the last entry that was purged from its log.
    pub purged: Option<u64>,
    /// True if this node knows that it was removed from the cluster. Its peers tell it within an election timeout, if
    /// it can reach one. A node that is cut off does not assume that it was removed.
    pub removed: bool,
    /// All members, ordered by id.
    pub members: Vec<MemberStatus>,
}

/// A member, as seen by one node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberStatus {
    /// The member's id and addresses.
    pub member: Member,
    /// True for a voter, false for a learner.
    pub voter: bool,
    /// The index of the last entry that the member is known to have. Only the leader knows it.
    pub matched: Option<u64>,
    /// The number of entries that the member lacks. Only the leader knows it.
    pub lag: Option<u64>,
    /// True if the member has answered recently.
    pub reachable: bool,
    /// True if another member has said that it [replays](crate::ClusterConfig::is_replaying).
    pub is_replaying: bool,
    /// Why the last connection to the member failed, while it is not reachable.
    pub failure: Option<PeerFailure>,
}

impl MemberStatus {
    /// Returns true if the member does its own work, so that nobody needs to stand in for it.
    #[must_use]
    pub const fn is_working(&self) -> bool {
        self.reachable && !self.is_replaying
    }
}

/// The reason why a peer cannot be reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerFailure {
    pub reason: String,
    /// True if one side refuses the certificate of the other.
    pub is_certificate: bool,
    /// True if the peer runs another release. `reason` then says what to do.
    pub is_other_release: bool,
}

impl NodeStatus {
    /// The number of committed entries that this node has not applied.
    #[must_use]
    pub fn behind(&self) -> u64 {
        let committed = self.committed.max(self.leader_committed).unwrap_or(0);
        committed.saturating_sub(self.applied.unwrap_or(0))
    }

    /// The number of voters that this node reaches, including itself, and the number of all voters.
    #[must_use]
    pub fn voters_reached(&self) -> (usize, usize) {
        let voters = || self.members.iter().filter(|status| status.voter);
        (voters().filter(|status| status.reachable).count(), voters().count())
    }

    /// Returns true if this node reaches a majority of the voters, so that entries can be committed.
    #[must_use]
    pub fn has_majority(&self) -> bool {
        let (reached, voters) = self.voters_reached();
        2 * reached > voters
    }

    /// Returns true if this node leads, or reaches the leader that it knows.
    #[must_use]
    pub fn reaches_leader(&self) -> bool {
        let leader = self.members.iter().find(|status| Some(status.member.id) == self.leader);
        leader.is_some_and(|leader| leader.reachable)
    }
}

/// Computes the status from Raft's metrics and the health of the connections.
#[derive(Clone)]
pub(crate) struct View {
    pub(crate) region: String,
    pub(crate) peers: Arc<Peers>,
    pub(crate) removed: watch::Receiver<bool>,
    pub(crate) leader_contact: LeaderContact,
}

impl View {
    pub(crate) fn status(&self, metrics: &Metrics) -> NodeStatus {
        let membership = metrics.membership_config.membership();
        let last_log = metrics.last_log_index;
        let members = membership.nodes().map(|(id, member)| {
            let own = *id == metrics.id;
            let matched = match &metrics.replication {
                Some(_) if own => last_log,
                Some(replication) => replication
                    .get(id)
                    .and_then(|matched| matched.as_ref())
                    .map(|matched| matched.index),
                None => None,
            };
            // Indexes begin at 0, so a log that ends at 4 has five entries.
            let length = |last: Option<u64>| last.map_or(0, |last| last + 1);
            let lag = metrics.replication.is_some();
            let reachable = own || self.peers.health(*id).reachable;
            MemberStatus {
                member: member.clone(),
                voter: membership.voter_ids().any(|voter| voter == *id),
                matched,
                lag: lag.then(|| length(last_log).saturating_sub(length(matched))),
                reachable,
                is_replaying: reachable && self.peers.health(*id).is_replaying,
                failure: if reachable { None } else { self.peers.failure(*id) },
            }
        });
        let index = |id: &Option<crate::types::LogId>| id.map(|id| id.index);
        NodeStatus {
            id: metrics.id,
            region: self.region.clone(),
            role: role(metrics),
            leader: metrics.current_leader.filter(|id| *id != NOBODY),
            term: metrics.current_term,
            last_log,
            committed: index(&metrics.local_committed),
            leader_committed: match metrics.state {
                ServerState::Leader => index(&metrics.local_committed),
                _ => self.leader_contact.committed(),
            },
            applied: index(&metrics.last_applied),
            snapshot: index(&metrics.snapshot),
            purged: index(&metrics.purged),
            removed: *self.removed.borrow(),
            members: members.collect(),
        }
    }

    /// Keeps the status up to date, and keeps connections to all members.
    pub(crate) fn follow(
        mut self,
        core: Core,
        tasks: &TaskTracker,
        stop: &CancellationToken,
    ) -> watch::Receiver<NodeStatus> {
        let mut metrics = core.metrics();
        drop(core);
        let mut health = self.peers.changes();
        let (sender, receiver) = watch::channel(self.status(&metrics.borrow_watched()));
        tasks.spawn(stop.clone().run_until_cancelled_owned(async move {
            let mut retained = None;
            loop {
                {
                    let metrics = metrics.borrow_and_update();
                    self.removed.mark_unchanged();
                    let now = self.status(&metrics);
                    sender.send_if_modified(|old| {
                        let changed = *old != now;
                        *old = now;
                        changed
                    });
                    let membership = &metrics.membership_config;
                    if retained.as_ref().is_none_or(|retained| !Arc::ptr_eq(retained, membership)) {
                        retained = Some(Arc::clone(membership));
                        let nodes = membership.nodes();
                        let nodes =
                            nodes.map(|(id, node)| (*id, Member { id: *id, ..node.clone() }));
                        self.peers.keep(&nodes.collect());
                    }
                }
                tokio::select! {
                    changed = metrics.changed() => if changed.is_err() { return },
                    changed = health.changed() => if changed.is_err() { return },
                    changed = self.removed.changed() => if changed.is_err() { return },
                }
            }
        }));
        receiver
    }
}

/// Waits until `done` returns true for Raft's metrics. Returns `None` if Raft ends before that.
pub(crate) async fn wait_for(
    metrics: &mut MetricsWatch,
    done: impl Fn(&Metrics) -> bool,
) -> Option<()> {
    loop {
        if done(&metrics.borrow_and_update()) {
            return Some(());
        }
        metrics.changed().await.ok()?;
    }
}

fn role(metrics: &Metrics) -> Role {
    let fresh = metrics.membership_config.membership().nodes().next().is_none();
    match metrics.state {
        _ if fresh => Role::Uninitialised,
        ServerState::Leader => Role::Leader,
        ServerState::Candidate => Role::Candidate,
        ServerState::Learner => Role::Learner,
        ServerState::Follower | ServerState::Shutdown => Role::Follower,
    }
}
