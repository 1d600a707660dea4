//! The permissions of a removed node: until a rotation, it may submit its inbox, which also returns its quotas.

use std::collections::BTreeSet;

use cluster::{NodeStatus, RemovedNodes};
use state::machine::trust::ClusterTrust;

use crate::replica::command::LoggedCommand;
use crate::replica::{self, Shared};

/// Judges removed nodes by a replica.
pub struct RemovalRules(pub Shared);

impl RemovedNodes for RemovalRules {
    fn hands_in(&self, node: u64, command: &[u8]) -> bool {
        matches!(LoggedCommand::read(command), Ok(LoggedCommand::Segment(segment)) if segment.origin.node == node)
    }

    fn is_revoked(&self, node: u64) -> bool {
        replica::read(&self.0).outline().trust.revoked.contains(&node)
    }
}

/// The removed nodes that hold the current keys.
#[must_use]
pub fn exposed_to(trust: &ClusterTrust, status: &NodeStatus) -> BTreeSet<u64> {
    let is_removed = |id: &u64| status.members.iter().all(|peer| peer.member.id != *id);
    trust.leaving.iter().copied().filter(is_removed).collect()
}
