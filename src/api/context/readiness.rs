//! The reasons why this node is not ready.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use cluster::{MemberStatus, NodeStatus, Role};

use crate::AdminApi;
use config::Ack;

/// The time after which a sync counts as hanging. `deploy/monitoring/alerts.yml` has the same.
const SYNC_HANGS: Duration = Duration::from_secs(30);

/// A reason why this node is not ready.
pub struct Obstacle {
    pub reason: String,
    pub cause: ObstacleCause,
}

/// The part of a node that keeps it from being ready.
pub enum ObstacleCause {
    Inbox,
    /// It is no member, reaches no majority or no leader, or awaits the commit index of a new leader.
    Cluster,
    Behind,
    Certificate,
    Disk,
    Stopping,
}

impl AdminApi {
    /// The reasons why this node cannot take webhooks and writes now.
    #[must_use]
    pub fn unready_reasons(&self) -> Vec<String> {
        not_ready(self, true)
    }
}

/// The reasons why this node is not ready, in words.
#[must_use]
pub fn not_ready(admin: &AdminApi, needs_leader: bool) -> Vec<String> {
    obstacles(admin, needs_leader).into_iter().map(|obstacle| obstacle.reason).collect()
}

/// The reasons why this node is not ready.
#[must_use]
pub fn obstacles(admin: &AdminApi, needs_leader: bool) -> Vec<Obstacle> {
    let mut all = Vec::new();
    let mut add = |cause, reason: String| all.push(Obstacle { reason, cause });
    if let Err(busy) = admin.inbox.ready() {
        add(ObstacleCause::Inbox, busy.to_string());
    }
    let status = admin.raft.status();
    if status.role == Role::Uninitialised || !admin.read().outline().seeded {
        add(ObstacleCause::Cluster, "this node is not part of a cluster yet".into());
    }
    if status.removed {
        add(ObstacleCause::Cluster, "this node was removed from the cluster".into());
    }
    if status.behind() > admin.config.ready.max_lag {
        add(
            ObstacleCause::Behind,
            format!("the replica is {} log entries behind", status.behind()),
        );
    }
    // Under "quorum" a webhook is answered only once it is committed.
    if needs_leader || admin.config.ingest.ack == Ack::Quorum {
        if !status.has_majority() {
            let (reached, voters) = status.voters_reached();
            add(
                ObstacleCause::Cluster,
                format!("no majority: {reached} of {voters} voters can be reached"),
            );
        }
        match status.leader {
            None => add(ObstacleCause::Cluster, "no leader is known".into()),
            Some(leader) if !status.reaches_leader() => {
                add(ObstacleCause::Cluster, format!("the leader, node {leader}, does not answer"));
            }
            Some(leader) if status.leader_committed.is_none() => {
                add(
                    ObstacleCause::Cluster,
                    format!("node {leader} has not said yet how far the log is committed"),
                );
            }
            Some(_) => {}
        }
        if admin.read().awaits_switch() {
            add(ObstacleCause::Cluster, node::identity::IS_REPLAYING.into());
        }
        if let Some(reason) = release_obstacle(&status) {
            add(ObstacleCause::Cluster, reason);
        }
    }
    if let Some(status) = admin.tls.public_status().filter(|status| status.is_refused) {
        add(ObstacleCause::Certificate, status.error.unwrap_or_default());
    }
    let unfinished = admin.metrics.fitness.unfinished_sync();
    if unfinished >= SYNC_HANGS {
        add(
            ObstacleCause::Disk,
            format!("its disk has not finished a sync for {} s", unfinished.as_secs()),
        );
    }
    if admin.is_stopping.load(Relaxed) {
        add(ObstacleCause::Stopping, "this node is about to stop".into());
    }
    all
}

#[must_use]
pub fn runs_other_release(peer: &MemberStatus) -> bool {
    peer.failure.as_ref().is_some_and(|failure| failure.is_other_release)
}

/// The voters that run another release, such as `node 2, node 3`; `None` if there are none.
#[must_use]
pub fn of_other_release(status: &NodeStatus) -> Option<String> {
    let others = status.members.iter().filter(|peer| peer.voter && runs_other_release(peer));
    let names: Vec<_> = others.map(|peer| format!("node {}", peer.member.id)).collect();
    (!names.is_empty()).then(|| names.join(", "))
}

/// Names the voters of another release, if this node lacks a majority or a leader.
#[must_use]
pub fn release_obstacle(status: &NodeStatus) -> Option<String> {
    if status.has_majority() && status.reaches_leader() {
        return None;
    }
    let others = of_other_release(status)?;
    Some(format!(
        "another release of stockraft runs on {others}: install the same release on all nodes"
    ))
}
