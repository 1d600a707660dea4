//! The id of the cluster, and where it was restored from.
//!
//! Each restore from a backup makes a new cluster. It may begin as a *copy*, which changes nothing
//! outside itself until it is activated, because its original may still run. After a restore,
//! *raises* of listings' quantities wait for the channels to list the orders that the backup lacks.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::{Millis, NodeId};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterIdentity {
    /// A random id; `None` until a leader has chosen one.
    pub id: Option<[u8; 16]>,
    /// The id of the cluster from whose backup this one was restored.
    pub restored_from: Option<[u8; 16]>,
    /// Set while this cluster is a copy.
    pub copy_of: Option<Original>,
}

/// The cluster that a copy was made of.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Original {
    /// Its members at the time of the backup, with their peer addresses.
    pub members: Vec<(NodeId, String)>,
    /// The channels of the config file that the copy polls for orders.
    pub polled: BTreeSet<String>,
}

/// A change of a cluster's identity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum IdentityEvent {
    /// The cluster gets this id, unless it has one.
    Named([u8; 16]),
    /// A copy takes the place of its original.
    Activated,
}

/// The last restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restored {
    /// When it was made. All earlier readings and pushes are from the backup.
    pub at: Millis,
    /// The channels that have not listed their orders since.
    pub awaited: BTreeSet<String>,
}
