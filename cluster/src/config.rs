//! A node's configuration, and limits that hold in the whole crate.

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use crate::durable::SyncObserver;
use crate::error::NodeStartError;
use crate::transport::outsiders::RemovedNodes;
use crate::types::Member;

/// The largest command that can be proposed.
pub const COMMAND_BYTES_MAX: usize = 8 * 1024 * 1024;

/// The most milliseconds that a leader's clock may differ from the median of the voters' clocks.
///
/// Cluster time cannot be turned back: one stamp from a clock that is an hour ahead slows time for two hours. Clocks
/// that are kept by NTP agree within tens of milliseconds, so a difference of seconds means that something is broken.
/// And 5 s is still far below any deadline that is measured in cluster time.
pub const CLOCK_SKEW_MS_MAX: u64 = 5_000;

/// The most entries in one request to a follower.
pub(crate) const ENTRIES_MAX: u64 = 4096;

/// Returns the wall clock time in milliseconds since 1970. This crate reads no other clock.
pub type Clock = Arc<dyn Fn() -> u64 + Send + Sync>;

/// Returns the id of the node's cluster, if the state machine has one. Nodes with different ids refuse each other.
pub type ClusterId = Arc<dyn Fn() -> Option<String> + Send + Sync>;

#[derive(Clone)]
pub struct ClusterConfig {
    /// This node. Its `peer` is the address that the others connect to.
    pub member: Member,
    /// The directory of the log and the snapshots. It belongs to this crate and to one node.
    pub dir: PathBuf,
    /// The address on which the node listens for peers. Port 0 takes a free port.
    pub listen: SocketAddr,
    /// Mutual TLS. Without it, the node listens and connects only on loopback addresses.
    pub tls: Option<PeerTls>,
    /// Timing of heartbeats and elections.
    pub timing: Timing,
    /// The number of entries after which a snapshot is written.
    pub snapshot_every: u64,
    /// The number of entries before the newest snapshot that are kept, for followers that lag a little. While a
    /// follower receives a snapshot, the entries after that snapshot are kept too, up to a limit.
    pub keep_log: u64,
    /// The most bytes of entries in flight to one follower. Below bandwidth × round trip, the link is not fully used.
    /// A much higher value only fills queues.
    pub append_window_bytes: usize,
    pub clock: Clock,
    pub cluster_id: ClusterId,
    /// Set by the caller while it does no work, because its machine replays. Peers see it in their status.
    pub is_replaying: Arc<AtomicBool>,
    /// Receives the duration of each sync of the log.
    pub on_sync: Option<SyncObserver>,
    /// Answers a member's [`Raft::exchange_keys`](crate::Raft::exchange_keys).
    pub on_keys: Option<KeyExchange>,
    /// The rules for removed nodes. Without them, such a node may propose any command.
    pub removed_nodes: Option<Arc<dyn RemovedNodes>>,
    /// Addresses of peers by id, for peers that this node reaches at another address than the members list says, for
    /// instance through a tunnel. Usually empty.
    pub routes: BTreeMap<u64, String>,
}

/// Keeps a member's keys, and returns this node's. It may block.
pub type KeyExchange = Arc<dyn Fn(&[u8]) -> std::io::Result<Vec<u8>> + Send + Sync>;

/// Certificates and key as PEM files. The certificate must carry the DNS name `node-{id}.stockraft` of its node.
#[derive(Clone)]
pub struct PeerTls {
    /// The certificate of the cluster's own certificate authority.
    pub ca: Vec<u8>,
    /// This node's certificate, followed by intermediates if there are any.
    pub cert: Vec<u8>,
    /// This node's private key.
    pub key: Vec<u8>,
}

/// The timeouts that decide how fast a lost leader is noticed. The heartbeat must exceed the longest round trip between
/// two members.
///
/// A follower that hears nothing first waits `election_ms_max`, because nobody would vote for it earlier. It then waits
/// a random time between `election_ms_min` and `election_ms_max`, and stands for election. It waits longer for a leader
/// that is far away (see `election`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    /// The pause between heartbeats, and also the timeout for the answer to each.
    pub heartbeat_ms: u64,
    /// The lower bound of the random wait before an election, and the timeout for voters to respond.
    pub election_ms_min: u64,
    /// The upper bound of the random wait before an election.
    pub election_ms_max: u64,
}

impl Default for Timing {
    /// The default is for members within 100 ms of each other.
    fn default() -> Self {
        Self { heartbeat_ms: 300, election_ms_min: 1_000, election_ms_max: 2_000 }
    }
}

impl ClusterConfig {
    /// A configuration with the defaults for everything that has one.
    #[must_use]
    pub fn new(member: Member, dir: PathBuf, listen: SocketAddr, clock: Clock) -> Self {
        Self {
            member,
            dir,
            listen,
            tls: None,
            timing: Timing::default(),
            snapshot_every: 50_000,
            keep_log: 10_000,
            append_window_bytes: 16 * 1024 * 1024,
            clock,
            cluster_id: Arc::new(|| None),
            is_replaying: Arc::default(),
            on_sync: None,
            on_keys: None,
            removed_nodes: None,
            routes: BTreeMap::new(),
        }
    }

    pub(crate) fn validate(&self) -> Result<(), NodeStartError> {
        let Timing { heartbeat_ms, election_ms_min, election_ms_max } = self.timing;
        let wrong = if heartbeat_ms == 0 {
            "heartbeat_ms must be above 0"
        } else if election_ms_min <= heartbeat_ms
            || election_ms_min + election_ms_max < 3 * heartbeat_ms
        {
            "election_ms_min must be above heartbeat_ms, and with election_ms_max make three heartbeats, or one lost \
             packet elects a leader"
        } else if election_ms_max <= election_ms_min {
            "election_ms_max must be above election_ms_min, or candidates always stand together"
        } else if self.snapshot_every == 0 {
            "snapshot_every must be above 0"
        } else if self.append_window_bytes < 64 * 1024 {
            "append_window_bytes must be at least 65536"
        } else if self.tls.is_none() && !self.listen.ip().is_loopback() {
            return Err(NodeStartError::NotLoopback(self.listen.to_string()));
        } else {
            return Ok(());
        };
        Err(NodeStartError::Config(wrong.to_owned()))
    }

    pub(crate) fn openraft(&self) -> Result<openraft::Config, NodeStartError> {
        let config = openraft::Config {
            cluster_name: "stockraft".to_owned(),
            heartbeat_interval: self.timing.heartbeat_ms,
            election_timeout_min: self.timing.election_ms_min,
            election_timeout_max: self.timing.election_ms_max,
            // Only ends a transfer that never stops. The transport itself detects a transfer that stalls.
            install_snapshot_timeout: 24 * 60 * 60 * 1000,
            max_payload_entries: ENTRIES_MAX,
            snapshot_policy: openraft::SnapshotPolicy::LogsSinceLast(self.snapshot_every),
            // openraft must not purge the log by itself: see `purge`.
            max_in_snapshot_log_to_keep: u64::MAX,
            enable_pre_vote: Some(true),
            // A member that lost its disk receives the log again. With `false`, it would stop the leader, and then
            // the next one.
            allow_log_reversion: Some(true),
            // A restarted leader would campaign at once and without a pre-vote, which can depose its successor. And each
            // process that leads must begin with a blank entry, whose index the migration of an upgrade uses.
            enable_leader_restore: Some(false),
            ..openraft::Config::default()
        };
        config.validate().map_err(|error| NodeStartError::Config(error.to_string()))
    }
}

impl fmt::Debug for ClusterConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Config")
            .field("member", &self.member)
            .field("dir", &self.dir)
            .field("listen", &self.listen)
            .field("timing", &self.timing)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for PeerTls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PeerTls")
    }
}
