//! The tables that `machine` owns, and the changes that other areas may make to them.

use alloc::collections::BTreeMap;

use crate::NodeId;
use crate::command::CheckReport;
use crate::engine::ownership::{GuardedData, owns, spans_all_areas};
use crate::machine::identity::ClusterIdentity;
use crate::machine::trust::ClusterTrust;

owns! {
    identity_mut => identity: ClusterIdentity,
    trust_mut => trust: ClusterTrust,
    highest_node_mut => highest_node: NodeId,
    checkpoints_mut => checkpoints: BTreeMap<u64, BTreeMap<NodeId, CheckReport>>,
}

// For the two changes that span the areas: a new encryption key, and the activation of a restored copy.
spans_all_areas!();

impl GuardedData {
    /// Ends the invitations of nodes that a person or a token has made.
    pub(crate) fn end_node_invitations_by(&mut self, name: &str) {
        self.trust_mut().invitations.retain(|_, open| open.made_by != name);
    }
}
