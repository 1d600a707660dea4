//! The tables that `machine` owns, and the changes that other areas may make to them.

use alloc::collections::BTreeMap;

use crate::command::CheckReport;
use crate::machine::answers::{RequestKind, StoredResponse, StoredResponses};
use crate::machine::identity::ClusterIdentity;
use crate::machine::ownership::{GuardedData, owns};
use crate::machine::restore::Restored;
use crate::machine::summaries::{Subject, Summaries};
use crate::machine::trust::ClusterTrust;
use crate::order::OrderId;
use crate::queue::Queue;
use crate::{Key, Millis, NodeId};

owns! {
    now_mut => now: Millis,
    summaries_mut => summaries: Summaries,
    identity_mut => identity: ClusterIdentity,
    restored_mut => restored: Option<Restored>,
    queue_mut => queue: Queue,
    responses_mut => responses: StoredResponses,
    trust_mut => trust: ClusterTrust,
    highest_node_mut => highest_node: NodeId,
    checkpoints_mut => checkpoints: BTreeMap<u64, BTreeMap<NodeId, CheckReport>>,
}

impl GuardedData {
    /// Sets the cluster time, and forgets the responses that have expired by then.
    pub(crate) fn advance_time(&mut self, now: Millis) {
        *self.now_mut() = now;
        self.responses_mut().expire(now);
    }

    /// Drops the summary of an older order that had the same id.
    pub(crate) fn release_summary<'a>(
        &mut self,
        order_id: &'a OrderId,
        lines: impl Iterator<Item = &'a str>,
        placed: Millis,
    ) {
        self.summaries_mut().give_way(order_id, lines, placed);
    }

    /// Stores a response under its idempotency key.
    pub(crate) fn keep_response(&mut self, kind: RequestKind, key: Key, response: &StoredResponse) {
        self.responses_mut().keep(kind, key, response);
    }

    /// Drops the summary of a requested movement.
    pub(crate) fn forget_movement_summary(&mut self, key: &Key) {
        self.summaries_mut().entries.remove(&Subject::Requested(key).hash());
    }

    /// Ends the invitations of nodes that a person or a token has made.
    pub(crate) fn end_node_invitations_by(&mut self, name: &str) {
        self.trust_mut().invitations.retain(|_, open| open.made_by != name);
    }
}
