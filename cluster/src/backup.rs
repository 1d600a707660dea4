//! Backs up a cluster to one file, and founds a new cluster from such a file.
//!
//! A backup is a snapshot in transfer form, the form in which a follower receives it. Restoring it founds a cluster
//! of one node. The new log starts at an index that the lost cluster cannot have reached: after the backup that
//! cluster may have written more entries, and other systems may have seen their indexes.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read, Write};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::Stream;
use futures::future::join_all;
use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use tokio::net::TcpStream;

use crate::config::ClusterConfig;
use crate::error::RestoreError;
use crate::form::{LogId, MembersAt, MembersForm, Vote};
use crate::log::Recovery;
use crate::machine::files::{self, Files, SnapshotHeader, StoredSnapshot};
use crate::machine::{Halt, SnapshotTransfer, StateMachine};
use crate::status::wait_for;
use crate::transport::dial::NO_CLUSTER;
use crate::transport::message::{PeerReply, PeerRequest};
use crate::transport::peers::Peers;
use crate::transport::snapshot::Installer;
use crate::types::{Core, Member};

/// Timeout for another node to say whether it still belongs to the cluster that was backed up.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout for the restored node to become the leader of its own one-node cluster.
const LEADERSHIP_TIMEOUT: Duration = Duration::from_secs(30);
/// More entries than any cluster commits in a millisecond.
const ENTRIES_A_MS: u64 = 256;
/// The node id in the vote of a node that restores a backup. No node has this id.
pub(crate) const NOBODY: u64 = 0;

/// Everything that was applied up to one index, ready to be written.
pub struct Backup {
    pub(crate) stored: StoredSnapshot,
    pub(crate) transfer: Arc<dyn SnapshotTransfer>,
}

impl Backup {
    /// Returns true if a file that begins with these bytes is a backup.
    #[must_use]
    pub fn begins(first: &[u8]) -> bool {
        first.starts_with(&files::BACKUP)
    }

    /// The last index that the backup holds.
    #[must_use]
    pub fn index(&self) -> u64 {
        self.stored.header.last.map_or(0, |id| id.index)
    }

    /// Writes the backup. This may be slow. The file ends with its checksum, so a file that was cut short is not a
    /// valid backup.
    pub fn write(&self, to: &mut dyn Write) -> Result<(), Halt> {
        let export = |to: &mut dyn Write| self.transfer.export(&mut self.stored.body(), to);
        files::write_file(files::BACKUP, to, &self.stored.header, export).map(drop)
    }

    /// Reads a backup in one pass, and compares its checksum. `body` gets the transfer form. Returns the last index that the
    /// backup holds, and the result of `body`.
    pub fn read<T>(
        from: &mut dyn Read,
        body: impl FnOnce(&mut dyn Read) -> Result<T, Halt>,
    ) -> Result<(u64, T), Halt> {
        let (header, content) = files::read_backup(from, body)?;
        Ok((header.last.map_or(0, |id| id.index), content))
    }

    /// Restores a file into a separate state machine, as a node would. The error says why a node could not restore
    /// it. Returns the last index that the file holds.
    ///
    /// `machine` is new. `scratch` is a directory for this check alone. `guard` wraps the reader of the file, so that the
    /// caller can end the check, for instance before its disk is full.
    pub fn check<M: StateMachine>(
        file: &Path,
        machine: &mut M,
        scratch: &Path,
        guard: impl Fn(Box<dyn Read>) -> Box<dyn Read>,
    ) -> Result<u64, Halt> {
        let stored = StoredSnapshot::open_backup(file)?;
        let files = Files::open(scratch).map_err(|error| Halt(error.to_string()))?;
        let transfer = machine.transfer();
        let import = |to: &mut dyn Write| transfer.import(&mut guard(Box::new(stored.body())), to);
        let prepared = files.prepare(&stored.header, import)?;
        let replace = machine.restore(&mut prepared.body())?;
        replace(machine);
        Ok(stored.header.last.map_or(0, |id| id.index))
    }
}

/// The relation of a restored cluster to the one that was backed up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RestoreAs {
    /// It replaces that cluster, whose nodes must be stopped and their data deleted.
    Successor,
    /// It may run beside that cluster, but not at the address of a member.
    Copy,
}

/// A node that is about to found a cluster of its own: from a backup, or as the last one of its cluster.
pub(crate) struct Founder<'a> {
    pub(crate) config: &'a ClusterConfig,
    pub(crate) core: &'a Core,
    pub(crate) installer: &'a Installer,
    pub(crate) recovery: &'a Recovery,
    pub(crate) peers: &'a Peers,
}

impl Founder<'_> {
    /// Receives a backup in pieces. Returns once this node leads a cluster of its own that holds the backup.
    pub(crate) async fn restore(
        &self,
        chunks: impl Stream<Item = io::Result<Bytes>> + Unpin,
        role: RestoreAs,
        plan: impl FnOnce(&[Member]) -> Vec<u8>,
    ) -> Result<(), RestoreError> {
        self.is_free()?;
        let backup = self.installer.take_in(chunks).await?;
        // Install one snapshot at a time, as with snapshots from peers.
        let _turn = self.installer.turn().await;
        let all: Vec<_> = backup.header.members.members.members.values().cloned().collect();
        let plan = plan(&all);
        let is_beside = role == RestoreAs::Copy && !self.has_address_of(&all).await;
        let members = if is_beside { &[] } else { all.as_slice() };
        self.are_gone(members).await?;
        let header = self.alone(&backup.header)?;
        let term = header.last.map_or(0, |id| id.term);
        let body = move || Ok(backup.body());
        let failed = |error: &dyn std::fmt::Display| RestoreError::Failed(error.to_string());
        let snapshot = self.installer.prepare(header, body, None, Some(plan)).await;
        let snapshot = snapshot.map_err(|error| failed(&error))?;
        // Check again: another node may have started while the snapshot was prepared.
        self.are_gone(members).await?;
        // Check again: this node may have been added to a cluster meanwhile.
        let before = self.is_free()?;
        // The term of this vote has no leader and will have none. This node elects itself for the next term.
        let vote = Vote { term: term.max(before), node: NOBODY, committed: true };
        self.recovery.founds();
        let installed = self.core.install_full_snapshot(vote.into(), snapshot).await;
        if Vote::from(installed.map_err(|error| failed(&error))?.vote) != vote {
            return Err(RestoreError::AlreadyInitialised);
        }
        // The backup is restored at this point. If the node does not lead yet, later requests are refused with that
        // reason.
        let mut metrics = self.core.metrics();
        let leads = wait_for(&mut metrics, |now| now.state == ServerState::Leader);
        let _ = tokio::time::timeout(LEADERSHIP_TIMEOUT, leads).await;
        Ok(())
    }

    /// Returns this node's current term, or an error if it belongs to a cluster. A node that was killed during a
    /// restore may have stored its vote and nothing else.
    fn is_free(&self) -> Result<u64, RestoreError> {
        let metrics = self.core.metrics();
        let now = metrics.borrow_watched();
        let vote = Vote::from(now.vote);
        let is_new = now.last_log_index.is_none() && now.membership_config.nodes().next().is_none();
        let is_free = is_new && (vote.term == 0 || vote.node == NOBODY);
        if is_free { Ok(vote.term) } else { Err(RestoreError::AlreadyInitialised) }
    }

    /// Returns an error if a node of the backed-up cluster still belongs to a cluster. It would sell the same stock a
    /// second time. It might also take this node for its peer and make it follow the old log.
    async fn are_gone(&self, members: &[Member]) -> Result<(), RestoreError> {
        self.still_running(members).await.map_or(Ok(()), |id| Err(RestoreError::StillThere(id)))
    }

    pub(crate) async fn still_running(&self, members: &[Member]) -> Option<u64> {
        let query = |member| async move {
            let runs = match self.is_foreign(member).await {
                Some(is_foreign) => is_foreign,
                None => self.belongs(member).await,
            };
            runs.then_some(member.id)
        };
        join_all(members.iter().map(query)).await.into_iter().flatten().next()
    }

    /// Returns true if the members would reach this node when they call the one with its id.
    async fn has_address_of(&self, members: &[Member]) -> bool {
        match members.iter().find(|member| member.id == self.config.member.id) {
            Some(member) => self.is_foreign(member).await == Some(false),
            None => false,
        }
    }

    /// Returns true if the node at a former member's address names another cluster than this one; `None` if it names
    /// nothing. Equal ids or names prove nothing: each first node has the id 1, and a config may be a copy too.
    async fn is_foreign(&self, previous: &Member) -> Option<bool> {
        if previous.peer.parse() == Ok(self.config.listen) {
            return Some(false);
        }
        // The certificate there names the former member, or a node that has taken over its address.
        let mut ids = BTreeSet::from([previous.id, self.config.member.id]);
        ids.extend(
            self.core.metrics().borrow_watched().membership_config.nodes().map(|(id, _)| *id),
        );
        let requested = ids.into_iter().map(|id| self.peers.dialer.cluster_at(id, &previous.peer));
        let theirs = join_all(requested).await.into_iter().flatten().next()?;
        Some(theirs != NO_CLUSTER && Some(theirs) != (self.config.cluster_id)())
    }

    /// Returns true if a member runs, unless it says that it belongs to no cluster.
    async fn belongs(&self, member: &Member) -> bool {
        // The node is no peer of the new cluster, so its connections end with this function.
        let peer = self.peers.apart().get(member);
        let response =
            tokio::time::timeout(RESPONSE_TIMEOUT, peer.control.call(PeerRequest::Membership))
                .await;
        if let Ok(Ok(PeerReply::Membership { committed, yours, .. })) = response {
            return yours || committed.is_some();
        }
        // A node that is starting, or that has another CA, accepts connections and does not answer.
        let connected = tokio::time::timeout(RESPONSE_TIMEOUT, TcpStream::connect(&member.peer));
        matches!(connected.await, Ok(Ok(_)))
    }

    /// Returns one of these other members that still belongs to a cluster.
    pub(crate) async fn survivor(&self, members: &BTreeMap<u64, Member>) -> Option<u64> {
        let query = |member| async move { self.belongs(member).await.then_some(member.id) };
        // This node may have the address of a former member.
        let others = members.values().filter(|member| member.peer != self.config.member.peer);
        join_all(others.map(query)).await.into_iter().flatten().next()
    }

    /// The membership of this node alone.
    pub(crate) fn only_member(&self) -> MembersForm {
        let this = &self.config.member;
        MembersForm {
            voters: vec![BTreeSet::from([this.id])],
            members: BTreeMap::from([(this.id, this.clone())]),
        }
    }

    /// The backup's header at a later index, with this node as the only member.
    fn alone(&self, backup: &SnapshotHeader) -> Result<SnapshotHeader, RestoreError> {
        let last = backup.last.filter(|id| id.term > 0 && id.is_possible());
        let nothing = || RestoreError::Unusable("it holds nothing that was agreed on".to_owned());
        let last = last.ok_or_else(nothing)?;
        let index = (self.config.clock)().saturating_mul(ENTRIES_A_MS).max(last.index);
        let last = LogId { index, ..last };
        let members = MembersAt { at: Some(last), members: self.only_member() };
        Ok(SnapshotHeader { last: Some(last), members, at_ms: backup.at_ms })
    }
}
