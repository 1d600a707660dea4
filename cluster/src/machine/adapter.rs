//! Implements openraft's state machine for ours.

use std::io;
use std::sync::Arc;

use futures::{Stream, StreamExt};
use openraft::storage::{ApplyResponder, EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use openraft::{OptionalSend, alias};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::applier::{self, Applier, Stamped};
use super::files::{Files, Prepared, SnapshotHeader, StoredSnapshot};
use super::shared::{SharedMachine, TakeOver};
use super::{Halt, Snapshot};
use crate::durable;
use crate::types::{Blob, LogId, Payload, SnapshotMeta, StoredMembership, TypeConfig};

/// The most entries that are applied under one lock.
const BATCH_ENTRIES_MAX: usize = 256;
/// The most bytes of commands that are applied under one lock.
const BATCH_BYTES_MAX: usize = 1024 * 1024;

/// A snapshot to install: one of this node's own files, or one from a peer, which was read and checked before Raft
/// receives it.
#[derive(Debug)]
pub(crate) enum SnapshotData {
    Local(StoredSnapshot),
    Received(Prepared, TakeOver),
}

/// How far the state machine has applied the log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct AppliedProgress {
    pub(crate) index: Option<u64>,
    /// The cluster time.
    pub(crate) at_ms: u64,
}

pub(crate) struct RaftAdapter {
    machine: Arc<dyn SharedMachine>,
    applier: Applier,
    files: Arc<Files>,
    applied: Option<LogId>,
    members: StoredMembership,
    progress: watch::Sender<AppliedProgress>,
    /// The last entry that the log had as committed at the start. Raft applies the entries up to it before it runs.
    committed_at_start: Option<u64>,
    /// True while the applier may have batches that nobody waits for.
    has_backlog: bool,
    /// Drops these batches.
    stop: CancellationToken,
    /// True while a snapshot is due but the disk has no room for it.
    deferred: bool,
    /// Locked while commands are applied.
    pub(crate) applying: Arc<tokio::sync::Mutex<()>>,
}

type Data = alias::SnapshotOf<TypeConfig, SnapshotData>;

impl RaftAdapter {
    pub(crate) fn new(
        machine: Arc<dyn SharedMachine>,
        files: Arc<Files>,
        progress: watch::Sender<AppliedProgress>,
        committed_at_start: Option<u64>,
        stop: CancellationToken,
    ) -> io::Result<Self> {
        let (applier, members) = (Applier::start()?, StoredMembership::default());
        Ok(Self {
            machine,
            applier,
            files,
            applied: None,
            members,
            progress,
            committed_at_start,
            has_backlog: false,
            stop,
            deferred: false,
            applying: Arc::default(),
        })
    }

    fn header(&self) -> SnapshotHeader {
        SnapshotHeader {
            last: self.applied.map(Into::into),
            members: self.members.clone().into(),
            at_ms: self.progress.borrow().at_ms,
        }
    }

    /// Applies one batch, then sends the replies.
    async fn apply_batch(&mut self, batch: EntryBatch) -> io::Result<()> {
        let EntryBatch { mut commands, waiting, last, members, .. } = batch;
        let mut at_ms = self.progress.borrow().at_ms;
        for command in &mut commands {
            at_ms = at_ms.max(command.at_ms);
            command.at_ms = at_ms;
        }
        self.applied = last.or(self.applied);
        self.members = members.unwrap_or_else(|| self.members.clone());
        let index = self.applied.map(|id| id.index);
        let is_slow = |command: &Stamped| self.machine.is_slow(&command.bytes);
        if index <= self.committed_at_start && (self.has_backlog || commands.iter().any(is_slow)) {
            self.progress.send_modify(|progress| progress.at_ms = at_ms);
            self.apply_in_background(commands, index);
            return Ok(());
        }
        self.finish_backlog().await?;
        let replies = if commands.is_empty() {
            Vec::new()
        } else {
            let (_applying, machine) = (self.applying.lock().await, Arc::clone(&self.machine));
            let applied = self.applier.run(move || applier::apply(&*machine, &commands));
            applied.await?.map_err(io::Error::other)?
        };
        self.progress.send_replace(AppliedProgress { index, at_ms });
        let mut replies = replies.into_iter();
        for (is_command, responder) in waiting {
            let reply = if is_command { replies.next().unwrap_or_default() } else { Vec::new() };
            if let Some(responder) = responder {
                responder.send(Blob::from(reply));
            }
        }
        Ok(())
    }

    /// Lets the node start before a slow machine has applied a batch of its log.
    fn apply_in_background(&mut self, commands: Vec<Stamped>, index: Option<u64>) {
        let (machine, applying) = (Arc::clone(&self.machine), Arc::clone(&self.applying));
        let (progress, is_last) = (self.progress.clone(), index == self.committed_at_start);
        self.has_backlog = true;
        let stop = self.stop.clone();
        self.applier.spawn(move || {
            if stop.is_cancelled() {
                return;
            }
            let _applying = applying.blocking_lock();
            let batch = Some(commands).filter(|commands| !commands.is_empty());
            for commands in batch.into_iter().chain(is_last.then(Vec::new)) {
                if let Err(error) = applier::apply(&*machine, &commands) {
                    durable::halt("the log cannot be replayed", &error);
                }
            }
            progress.send_modify(|progress| progress.index = index);
        });
    }

    async fn finish_backlog(&mut self) -> io::Result<()> {
        if self.has_backlog {
            self.applier.run(|| ()).await?;
            if self.stop.is_cancelled() {
                return Err(io::Error::other("the node stops before its log is replayed"));
            }
            self.has_backlog = false;
        }
        Ok(())
    }
}

/// Entries that are applied under one lock: commands, and Raft's own entries between them.
#[derive(Default)]
struct EntryBatch {
    commands: Vec<Stamped>,
    bytes: usize,
    /// For each entry: true if it is a command, and the caller that waits for the reply.
    waiting: Vec<(bool, Option<ApplyResponder<TypeConfig>>)>,
    last: Option<LogId>,
    members: Option<StoredMembership>,
}

impl EntryBatch {
    fn push(&mut self, (entry, responder): EntryResponder<TypeConfig>) {
        let id = entry.log_id;
        self.last = Some(id);
        self.waiting.push((matches!(entry.payload, Payload::Normal(_)), responder));
        match entry.payload {
            Payload::Blank => {}
            Payload::Normal(command) => {
                let bytes = command.bytes.0;
                self.bytes += bytes.len();
                self.commands.push(Stamped { index: id.index, at_ms: command.at_ms, bytes });
            }
            Payload::Membership(membership) => {
                self.members = Some(StoredMembership::new(Some(id), membership));
            }
        }
    }

    fn is_full(&self) -> bool {
        self.waiting.len() >= BATCH_ENTRIES_MAX || self.bytes >= BATCH_BYTES_MAX
    }
}

impl RaftStateMachine<TypeConfig> for RaftAdapter {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = SnapshotWriter;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        Ok((self.applied, self.members.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + OptionalSend,
    {
        let mut batch = EntryBatch::default();
        while let Some(entry) = entries.next().await {
            batch.push(entry?);
            if batch.is_full() {
                self.apply_batch(std::mem::take(&mut batch)).await?;
            }
        }
        if batch.last.is_some() { self.apply_batch(batch).await } else { Ok(()) }
    }

    /// Returns nothing if the disk has no room for a snapshot. The log then grows until it has, and the node goes on.
    async fn try_create_snapshot_builder(&mut self, force: bool) -> Option<SnapshotWriter> {
        let now = force || self.files.has_room();
        if !now && !std::mem::replace(&mut self.deferred, true) {
            tracing::warn!("the disk has no room for a snapshot; the log grows until it has");
        }
        self.deferred &= !now;
        if now { Some(self.get_snapshot_builder().await) } else { None }
    }

    /// Nothing is applied during this call, so the state and the header belong to the same index.
    async fn get_snapshot_builder(&mut self) -> SnapshotWriter {
        let machine = Arc::clone(&self.machine);
        let state = match self.finish_backlog().await {
            Ok(()) => self.applier.run(move || machine.snapshot()).await,
            Err(error) => Err(error),
        };
        let state = Mutex::new(Some(state.map_err(Halt::from).flatten()));
        SnapshotWriter { state, header: self.header(), files: Arc::clone(&self.files) }
    }

    async fn install_snapshot(&mut self, _: &SnapshotMeta, data: SnapshotData) -> io::Result<()> {
        self.finish_backlog().await?;
        let (machine, files) = (Arc::clone(&self.machine), Arc::clone(&self.files));
        let header = blocking(move || {
            let (stored, state) = match data {
                SnapshotData::Received(prepared, state) => (files.name(prepared)?, state),
                SnapshotData::Local(stored) => {
                    let copy = |to: &mut dyn io::Write| -> Result<(), Halt> {
                        Ok(io::copy(&mut stored.body(), to).map(drop)?)
                    };
                    let own = files.owns(&stored);
                    let stored = if own { stored } else { files.write(&stored.header, copy)? };
                    let state = machine.read(&mut stored.body())?;
                    (stored, state)
                }
            };
            state.run()?;
            Ok(stored.header)
        })
        .await?;
        self.applied = header.last.map(Into::into);
        self.members = header.members.try_into().map_err(io::Error::other)?;
        let index = self.applied.map(|id| id.index);
        self.progress.send_replace(AppliedProgress { index, at_ms: header.at_ms });
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Data>> {
        self.files.newest().map(data).transpose()
    }
}

/// Writes a snapshot of one index while the state machine goes on.
pub(crate) struct SnapshotWriter {
    state: Mutex<Option<Result<Box<dyn Snapshot>, Halt>>>,
    header: SnapshotHeader,
    files: Arc<Files>,
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotWriter {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(&mut self) -> io::Result<Data> {
        let state = self.state.lock().take();
        let state = state.unwrap_or_else(|| Err(Halt("a snapshot is written once".to_owned())));
        let (header, files) = (self.header.clone(), Arc::clone(&self.files));
        let stored = blocking(move || {
            let state = state?;
            files.write(&header, |to| state.write(to))
        });
        data(stored.await?)
    }
}

fn data(stored: StoredSnapshot) -> io::Result<Data> {
    let meta = stored.header.meta().map_err(io::Error::other)?;
    Ok(Data { meta, snapshot: SnapshotData::Local(stored) })
}

/// Runs blocking work away from the threads that serve the network.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Halt> + Send + 'static,
) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await.map_err(io::Error::other)?.map_err(io::Error::other)
}
