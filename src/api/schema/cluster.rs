//! The cluster: its status, its members, and the check of its replicas.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::{OpenEnum, named_enum};

/// This node, and the cluster as it sees it.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct ClusterStatus {
    pub id: u64,
    pub region: String,
    /// The random id of the cluster. Each restore makes a new one. Null until the cluster is set up.
    pub cluster_id: Option<String>,
    /// The id of the cluster from whose backup this one was restored.
    pub restored_from: Option<String>,
    /// True for a restored copy, which changes nothing outside until it is activated.
    #[serde(default)]
    pub is_copy: bool,
    /// The time by the clock of this node's machine.
    pub machine_time: Option<String>,
    /// `leader`, `follower`, `candidate`, `learner` or `uninitialised`.
    #[schema(value_type = String)]
    pub role: OpenEnum<NodeRole>,
    pub leader: Option<u64>,
    pub term: u64,
    pub last_log: Option<u64>,
    pub committed: Option<u64>,
    pub applied: Option<u64>,
    pub snapshot: Option<u64>,
    /// The version of this node's program, such as `0.6.0`.
    #[schema(nullable = false)]
    pub version: Option<String>,
    /// Version of the commands that the cluster uses. Each release has its own.
    pub command_version: u32,
    pub members: Vec<MemberView>,
    /// Log index of the last command in this node's state, to which `digest` belongs.
    pub index: u64,
    /// SHA-256 of the state and the chain of movements. It is equal on all nodes at the same index.
    pub digest: String,
    /// Deliveries accepted by this node since its process started.
    pub accepted: u64,
    /// Deliveries accepted by this node that are not committed yet.
    pub backlog: i64,
    /// Deliveries applied to this replica since the process started, from all nodes.
    pub deliveries: u64,
    /// Deliveries that could not be applied: the dead letters of the topic `deliveries`.
    #[serde(default)]
    pub dead_deliveries: usize,
    /// The reasons why this node is not ready, as `/readyz?leader` gives them.
    #[serde(default)]
    pub not_ready: Vec<String>,
    /// This node's certificates.
    #[serde(default)]
    pub certificates: Vec<CertificateDetails>,
}

/// One certificate of a node.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct CertificateDetails {
    /// `peer`, `admin`, `public` or `authority`. A listener that shows the peer certificate is not listed.
    #[schema(value_type = String)]
    pub purpose: OpenEnum<CertificateUse>,
    /// Null while the first one is ordered.
    pub ends_at: Option<String>,
    /// True if the node renews it.
    pub renews: bool,
    /// Why it is refused, or soon will be.
    pub fault: Option<String>,
}

/// One member as this node sees it.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct MemberView {
    pub id: u64,
    pub region: String,
    pub voter: bool,
    pub addresses: Addresses,
    /// The last log index that the member is known to have. Only the leader knows it.
    #[serde(rename = "match")]
    pub matched: Option<u64>,
    /// Log entries that the member is behind. Only the leader knows it.
    pub lag: Option<u64>,
    pub reachable: bool,
    /// Why this node does not reach the member, such as a certificate that one of them refuses.
    pub failure: Option<String>,
    /// Version of its commands; 0 if it runs another release than this node.
    pub command_version: u32,
    /// Its release, such as `0.6`; null unless this node reaches it.
    pub release: Option<String>,
}

/// The addresses of a member.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct Addresses {
    pub peer: String,
    pub admin: String,
}

/// New addresses of a member. A missing one stays.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AddressChange {
    /// `host:port` of its peer listener.
    pub peer: Option<String>,
    /// `host:port` of its admin listener.
    pub admin: Option<String>,
}

/// The other nodes of a new cluster.
#[derive(Default, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Founding {
    /// Nodes that already run and belong to no cluster. All of them vote from the start.
    #[serde(default)]
    pub members: Vec<MemberSpec>,
}

/// A node to add.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MemberSpec {
    pub id: u64,
    pub region: String,
    /// `host:port` of its peer listener.
    pub peer: String,
    /// `host:port` of its admin listener.
    pub admin: String,
}

/// Confirms that the request was carried out.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct Confirmation {
    pub ok: bool,
}

/// Confirms a removal.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct RemovedMember {
    pub ok: bool,
    /// True if the node's disk holds keys that work until a rotation.
    #[serde(default)]
    pub needs_rotation: bool,
}

/// Facts about the removed node.
#[derive(Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct NodeRemoval {
    /// Set this if the node and its disk are destroyed: its quotas then become available to all again. If the node
    /// still runs, it may reserve the same units as well. You can also send this later, for a node that is no longer a
    /// member.
    #[serde(default)]
    pub destroyed: bool,
}

/// Confirms that the other members are gone for good.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Recovery {
    /// Must be true. If one of them runs with its data again, stock is oversold.
    pub others_destroyed: bool,
}

/// The result of a recovery.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct Recovered {
    /// The ids of the former other members. Their quotas are available to all again.
    pub removed: Vec<u64>,
}

/// The health of a node, and of the cluster as it sees it.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct NodeHealth {
    pub id: u64,
    pub region: String,
    /// True if no finding is an error.
    pub healthy: bool,
    /// The errors first.
    pub findings: Vec<HealthFinding>,
    /// True if this node has a schedule for backups.
    pub makes_backups: bool,
    pub members: Vec<MemberSpec>,
}

/// One thing that is wrong, or may become so.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
pub struct HealthFinding {
    /// The same on each node that finds it.
    pub id: String,
    /// The code of its condition, if it is about one.
    #[schema(value_type = Option<String>, example = "oversold")]
    pub code: Option<OpenEnum<crate::conditions::Code>>,
    /// True if it needs nobody: advice, or a warning that is snoozed or dismissed.
    #[serde(default)]
    pub is_note: bool,
    /// False for a warning or a note.
    pub is_fault: bool,
    pub text: String,
    /// The next step.
    pub cure: String,
}

/// The new leader.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct LeadershipTransfer {
    pub to: u64,
}

#[derive(Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct VerifyQuery {
    /// Seconds to wait for all nodes: 60 if not given, at most 3600.
    pub wait_s: Option<u64>,
}

/// The result of the check.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct CheckVerdict {
    /// True if all nodes reported, found no error, and hold the same data.
    pub ok: bool,
    /// Log index that all nodes checked.
    pub checkpoint: u64,
    pub nodes: Vec<NodeVerdict>,
}

/// The result of one node.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct NodeVerdict {
    pub id: u64,
    pub region: String,
    /// True if it reported in time.
    pub reported: bool,
    /// Movements whose hashes it computed again.
    pub movements: Option<u64>,
    /// Hash of the newest movement, which ends the chain.
    pub chain: Option<String>,
    /// An error in its own replica.
    pub fault: Option<String>,
    /// Parts of its state that differ from most nodes.
    pub differs: Vec<String>,
}

/// The scheduled backups of this node.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct BackupStatus {
    /// The cron expression; null if this node makes no backups.
    pub schedule: Option<String>,
    /// The directory or the bucket.
    pub to: Option<String>,
    pub encrypted: bool,
    /// When the newest backup was made. It was read back and verified.
    pub made_at: Option<String>,
    /// When the next one is tried.
    pub due_at: Option<String>,
    /// Backups that failed since this node started.
    pub failures: u64,
    /// When the newest of them failed.
    pub failed_at: Option<String>,
    /// The reason for that failure.
    pub failure: Option<String>,
    /// True if a restore needs a recovery key that nobody has saved.
    #[serde(default)]
    pub recovery_key_unsaved: bool,
}

/// The query of a backup's download.
#[derive(Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct BackupQuery {
    /// Compresses the file with gzip. Unpack it before `POST /cluster/restore`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub compress: bool,
}

/// The query of the recovery key's export.
#[derive(Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct KeyExportQuery {
    /// Leaves the key marked as unsaved, so that its reminder stays.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep_reminder: bool,
}

/// The query that activates a restored copy.
#[derive(Clone, Copy, Default, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct Activation {
    /// Skips the check for the original's nodes, because another program responds at one of their addresses.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub original_destroyed: bool,
}

/// The query of a restore.
#[derive(Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct RestoreQuery {
    /// Makes a copy that changes nothing outside, and may run beside its original. Its channels are in shadow mode.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub shadow: bool,
}

named_enum! {
    NodeRole {
        Leader = "leader", Follower = "follower", Candidate = "candidate", Learner = "learner",
        Uninitialised = "uninitialised",
    }
}
named_enum! { CertificateUse { Peer = "peer", Admin = "admin", Public = "public", Authority = "authority" } }
