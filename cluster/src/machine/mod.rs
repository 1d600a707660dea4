//! The traits that the replicated state machine implements for this crate.

use std::io::{Read, Write};
use std::sync::Arc;

pub(crate) mod adapter;
mod applier;
pub(crate) mod files;
pub(crate) mod shared;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CommittedCommand<'a> {
    /// The command's index in the log. Indexes grow, with gaps, because Raft's own entries have indexes too.
    pub index: u64,
    /// The cluster time in milliseconds, stamped by the leader. Never less than that of the entry before, also across
    /// leaders and restarts.
    pub at_ms: u64,
    /// The bytes as they were proposed.
    pub command: &'a [u8],
}

/// An error after which the node must stop, such as a command that this release cannot decode or a broken invariant.
/// If the node skipped the command, its state would differ from that of the other nodes.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Halt(pub String);

impl From<std::io::Error> for Halt {
    fn from(error: std::io::Error) -> Self {
        Self(error.to_string())
    }
}

/// The replicated state. Equal entries must have equal effects and equal replies on all nodes. So there may be no
/// clock, no random number and no order of a hash map.
pub trait StateMachine: Send + Sync + 'static {
    /// Returns true if a command, were it the next, may take long to apply. A starting node then applies the rest of its log in the
    /// background, and ends that with an empty batch.
    fn is_slow(&self, _command: &[u8]) -> bool {
        false
    }

    /// Slow work that precedes the `apply` of the same entries. Others may read meanwhile.
    fn prepare(&self, _entries: &[CommittedCommand<'_>]) -> Result<(), Halt> {
        Ok(())
    }

    /// Applies entries in order, and returns one reply for each. Raft's own entries are not passed to this function.
    fn apply(&mut self, entries: &[CommittedCommand<'_>]) -> Result<Vec<Vec<u8>>, Halt>;

    /// Slow work that follows each `apply`, such as a sync of the data beside the state. Others may read meanwhile.
    fn afterwards(&self) -> Option<Afterwards> {
        None
    }

    /// A handle on the current state. Another thread writes it to disk while `apply` goes on.
    fn snapshot(&self) -> Box<dyn Snapshot>;

    /// Reads a snapshot in local form; this may be slow. Returns a closure that swaps the new state in. The closure
    /// must be fast, because readers are locked out while it runs.
    fn restore(&self, local: &mut dyn Read) -> Result<Swap<Self>, Halt>
    where
        Self: Sized;

    /// Converts snapshots between the local form, which is small because the data beside the state stays where it is,
    /// and the transfer form, which has everything that a peer needs. Called once, at the start.
    fn transfer(&self) -> Arc<dyn SnapshotTransfer>;
}

/// See [`StateMachine::afterwards`].
pub type Afterwards = Box<dyn FnOnce() -> Result<(), Halt>>;

/// Replaces the current state by one that was read before.
pub type Swap<M> = Box<dyn FnOnce(&mut M) + Send>;

/// The state at one moment.
pub trait Snapshot: Send {
    /// Makes the data beside the state durable, then writes the snapshot in local form.
    fn write(self: Box<Self>, to: &mut dyn Write) -> Result<(), Halt>;
}

/// Converts snapshots on their way from one node's disk to another's. Both directions stream: neither may hold a
/// whole snapshot in memory.
pub trait SnapshotTransfer: Send + Sync {
    /// On the sending node: reads the local form and writes the transfer form.
    fn export(&self, local: &mut dyn Read, to: &mut dyn Write) -> Result<(), Halt>;

    /// On the receiving node: stores the data that belongs beside the state, next to the old data, and makes it
    /// durable. Then writes the local form that refers to it. The old data stays in use until `restore` reads that
    /// local form.
    fn import(&self, from: &mut dyn Read, local: &mut dyn Write) -> Result<(), Halt>;

    /// Returns an error if the data beside the state is known to be damaged, so that [`export`](Self::export) would fail.
    fn check_complete(&self) -> Result<(), Halt> {
        Ok(())
    }

    /// Writes the data beside the state through an applied index, for a peer's [`Repairs::fetch`](crate::Repairs::fetch).
    fn export_beside(&self, _through: u64, _to: &mut dyn Write) -> Result<(), Halt> {
        Ok(())
    }

    /// Like [`import`](Self::import), for a backup that bootstraps a new cluster. `plan` comes from the caller of
    /// [`Raft::restore`](crate::Raft::restore). Its effects on the state are durable before any command is applied.
    fn found(&self, from: &mut dyn Read, local: &mut dyn Write, _plan: &[u8]) -> Result<(), Halt> {
        self.import(from, local)
    }
}
