//! The damage that this node has found in its files. The API turns it into conditions.

use std::collections::{BTreeMap, BTreeSet};

use crate::inbox::InboxLoss;

/// A part of the data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum StoreKind {
    /// The movements, and the bodies of messages.
    History,
    /// The deliveries that wait for their commit.
    Inbox,
    /// The Raft log.
    Log,
    /// The newest snapshot.
    Snapshot,
}

#[derive(Clone, Debug, Default)]
pub struct DamageReport {
    /// The stores that are damaged now, each with the reason.
    pub stores: BTreeMap<StoreKind, String>,
    /// The last loss of the inbox.
    pub inbox_loss: Option<InboxLoss>,
    /// The channels that have listed their orders since that loss.
    pub polled: BTreeSet<String>,
}
