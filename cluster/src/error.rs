//! Errors that this crate returns to its callers.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

use crate::durable;

/// Why a node does not start. Each message says in one line what an operator must look at.
#[derive(Debug, thiserror::Error)]
pub enum NodeStartError {
    /// A setting is out of its bounds.
    #[error("{0}")]
    Config(String),
    /// The node cannot listen on its peer address.
    #[error("cannot listen for peers on {address}: {source}")]
    Listen {
        address: SocketAddr,
        /// The error from the operating system, for instance "in use" if another process has the address.
        source: io::Error,
    },
    /// Without certificates only loopback addresses are allowed.
    #[error(
        "{0} is not a loopback address, and peers are only spoken to over mutual TLS elsewhere"
    )]
    NotLoopback(String),
    /// The certificates cannot be used.
    #[error("the peer certificates cannot be used: {0}")]
    Tls(String),
    /// The directory of the log cannot be used.
    #[error(transparent)]
    Durable(#[from] durable::DbError),
    /// The directory belongs to another node.
    #[error("{} belongs to node {found}, this is node {requested}", dir.display())]
    OtherNode {
        dir: PathBuf,
        /// The id of the node that owns the directory.
        found: u64,
        /// The id of the node that tried to open it.
        requested: u64,
    },
    /// The log was damaged.
    #[error("the raft log is damaged: {0}")]
    Log(String),
    /// The newest snapshot was damaged, or this release cannot read it.
    #[error("the snapshot {} cannot be used: {what}", path.display())]
    Snapshot {
        path: PathBuf,
        /// What is wrong with it.
        what: String,
    },
    /// A file or thread that a node needs was refused by the system.
    #[error("{0}")]
    Io(#[from] io::Error),
    /// The state machine could not be restored from the snapshot and the log.
    #[error("the state cannot be restored: {0}")]
    Restore(String),
}

/// Why the cluster was not founded.
#[derive(Debug, thiserror::Error)]
pub enum InitError {
    /// This node already belongs to a cluster.
    #[error("this node already belongs to a cluster")]
    AlreadyInitialised,
    /// The given members cannot form a cluster.
    #[error("these members cannot found a cluster: {0}")]
    Members(String),
    /// The node has stopped.
    #[error("the node has stopped: {0}")]
    Stopped(String),
}

/// Why a backup was not restored. The restore may be tried again.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RestoreError {
    /// This node already belongs to a cluster.
    #[error(
        "this node already belongs to a cluster; a backup is restored on one that belongs to none"
    )]
    AlreadyInitialised,
    /// Another node of the backed-up cluster still belongs to a cluster.
    #[error(
        "node {0} runs still, and would sell the same stock: stop all nodes of the cluster that this backup is of, and \
         empty their data directories. A drill can run beside them: restore with `--shadow`, at an address of its own"
    )]
    StillThere(u64),
    /// The upload ended early.
    #[error("the backup did not arrive whole: {0}")]
    Broken(String),
    /// The file is damaged, or is not a backup.
    #[error("the backup cannot be used: {0}")]
    Unusable(String),
    /// This node could not store the backup: its disk is full, or its release cannot read the backup.
    #[error("the backup was not restored: {0}")]
    Failed(String),
}

/// Why a proposal or a barrier failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// The command was certainly not proposed: there is no leader, or the leader accepts no proposals. It is always
    /// safe to try again later.
    #[error("not proposed: {0}")]
    Unavailable(String),
    /// The command is too large. It was certainly not proposed, and never will be.
    #[error("a command of {bytes} bytes is above the limit of {bytes_max}")]
    TooLarge { bytes: usize, bytes_max: usize },
    /// The command may or may not be applied: the answer was lost or came too late. Try again only if the command is
    /// idempotent.
    #[error("outcome unknown: {0}")]
    Unknown(String),
}

/// Why the members of the cluster were not changed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ChangeError {
    /// The change is not possible: the node does not exist, or already is what it should become, or no voter would be
    /// left.
    #[error("refused: {0}")]
    Refused(String),
    /// There is no leader, or another change is under way. The change was certainly not begun.
    #[error("not begun: {0}")]
    Unavailable(String),
    /// The change may have been begun. `status` shows whether it was.
    #[error("outcome unknown: {0}")]
    Unknown(String),
}
