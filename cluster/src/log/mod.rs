//! The Raft log on disk.
//!
//! One thread writes. It writes all waiting calls as one batch, makes the batch durable with one flush, and only then
//! reports to the callers that they are done. Appended entries can be read before that, from the tail that is kept in
//! memory. So a leader sends entries to its followers while its own disk is still writing them.
//!
//! The vote, the purge and commit positions, the node's id and what the node knows of the time before its log have
//! keys of their own, apart from the entries. So a purge cannot remove anything that Raft needs to start.

mod disk;
mod migration;
mod recovery;
mod store;
#[cfg(test)]
mod suite;
mod tail;
#[cfg(test)]
mod tests;
mod writer;

use std::io;
use std::path::Path;
use std::sync::{Arc, Weak, mpsc};

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::oneshot;

use crate::codec;
use crate::durable::{self, SyncObserver};
use crate::error::NodeStartError;
use crate::form;
use crate::types;

use disk::{LogDisk, SledLog};
use recovery::TimeBeforeLog;
use tail::Tail;
use writer::{LogWriter, Write};

pub(crate) use recovery::Recovery;

/// The most bytes of entries that one read returns, if there are more.
const READ_BYTES_MAX: usize = 1024 * 1024;

/// The log of one node. Cheap to clone; all clones are the same log.
#[derive(Debug, Clone)]
pub(crate) struct RaftLog(Arc<LogShared>);

#[derive(Debug)]
struct LogShared {
    db: LogDisk,
    state: Arc<Mutex<LogState>>,
    writes: mpsc::Sender<Write>,
}

/// The part of the log's state that is known without reading the disk.
#[derive(Debug)]
struct LogState {
    vote: Option<types::Vote>,
    committed: Option<types::LogId>,
    purged: Option<types::LogId>,
    last: Option<types::LogId>,
    /// Set if the log was new when this node first opened it.
    before: Option<TimeBeforeLog>,
    tail: Tail,
}

/// Resolves once nothing in this process uses the log, so that its directory can be opened again.
#[derive(Debug)]
pub(crate) struct Closed {
    shared: Weak<LogShared>,
    writer: oneshot::Receiver<()>,
}

impl RaftLog {
    /// Opens the log of node `id`, and migrates it if it is still in sled. Fails if the directory belongs to another node.
    pub(crate) fn open(dir: &Path, id: u64) -> Result<(Self, Closed), NodeStartError> {
        Self::on(LogDisk::open(dir, SledLog::Migrate)?, dir, id)
    }

    /// Like [`Self::open`], but only for reading. A log that is still in sled stays there.
    pub(crate) fn open_to_read(dir: &Path, id: u64) -> Result<(Self, Closed), NodeStartError> {
        Self::on(LogDisk::open(dir, SledLog::Keep)?, dir, id)
    }

    fn on(db: LogDisk, dir: &Path, id: u64) -> Result<(Self, Closed), NodeStartError> {
        match read::<u64>(&db, key::NODE)? {
            Some(found) if found != id => {
                return Err(NodeStartError::OtherNode {
                    dir: dir.to_owned(),
                    found,
                    requested: id,
                });
            }
            Some(_) => {}
            None => {
                let mut batch = durable::WriteBatch::default();
                batch.put(key::NODE, &codec::encode(&id));
                batch.put(key::BEFORE, &codec::encode(&TimeBeforeLog::Unknown));
                db.write(batch)?;
                db.make_durable()?;
            }
        }
        let state = LogState::load(&db)?;
        let purged = state.purged.map(|id| id.index);
        let state = Arc::new(Mutex::new(state));
        let (writes, calls) = mpsc::channel();
        let (ended, over) = oneshot::channel();
        LogWriter::new(db.clone(), Arc::clone(&state), purged).spawn(calls, ended)?;
        let shared = Arc::new(LogShared { db, state, writes });
        let closed = Closed { shared: Arc::downgrade(&shared), writer: over };
        Ok((Self(shared), closed))
    }

    /// See [`durable::Db::observe_syncs`].
    pub(crate) fn observe_syncs(&self, observer: SyncObserver) {
        self.0.db.observe_syncs(observer);
    }

    /// Reads the existing entries in `from..to`: at least one if there is any, and after that no more than
    /// `bytes_max` bytes.
    pub(crate) fn read(
        &self,
        from: u64,
        to: u64,
        bytes_max: usize,
    ) -> io::Result<Vec<types::Entry>> {
        let (from, to, tail_first, mut recent) = {
            let state = self.state();
            let from = from.max(next(state.purged));
            let to = to.min(next(state.last));
            let tail_first = state.tail.first();
            (from, to, tail_first, state.tail.read(from.max(tail_first), to, bytes_max))
        };
        if from >= tail_first.min(to) {
            return Ok(recent);
        }
        let mut entries = Vec::new();
        let mut bytes = 0;
        let end = key::entry(to.min(tail_first));
        for entry in self.0.db.range(&key::entry(from), &end) {
            let (_, value) = entry.map_err(io::Error::other)?;
            bytes += value.len();
            if bytes > bytes_max && !entries.is_empty() {
                return Ok(entries);
            }
            entries.push(decode_entry(&value)?);
        }
        let is_complete = entries.last().is_none_or(|last| last.log_id.index + 1 == tail_first);
        if is_complete && bytes < bytes_max {
            entries.append(&mut recent);
        }
        Ok(entries)
    }

    /// Like [`Self::read`], but reads on a thread that may block if the entries are not in memory.
    async fn read_async(&self, from: u64, to: u64, max: usize) -> io::Result<Vec<types::Entry>> {
        if from >= self.state().tail.first() {
            return self.read(from, to, max);
        }
        let log = self.clone();
        let reading = tokio::task::spawn_blocking(move || log.read(from, to, max));
        reading.await.map_err(io::Error::other)?
    }

    /// The index of the last entry that is known to be committed.
    pub(crate) fn committed(&self) -> Option<u64> {
        self.state().committed.map(|id| id.index)
    }

    pub(crate) fn purged(&self) -> Option<form::LogId> {
        self.state().purged.map(Into::into)
    }

    /// The rules for which candidates this node may vote for.
    pub(crate) fn recovery(&self) -> Recovery {
        Recovery(Arc::downgrade(&self.0))
    }

    pub(crate) fn files(&self) -> LogFiles {
        LogFiles(Arc::downgrade(&self.0))
    }

    fn state(&self) -> MutexGuard<'_, LogState> {
        self.0.state.lock()
    }

    fn send(&self, write: Write) -> io::Result<()> {
        self.0.writes.send(write).map_err(|_| io::Error::other("the log's writer has ended"))
    }
}

/// Checks the files of a log. Cheap to clone, and does not keep the log open.
#[derive(Debug, Clone)]
pub(crate) struct LogFiles(Weak<LogShared>);

impl LogFiles {
    /// Checks every durable byte. This is slow.
    pub(crate) fn scrub(&self) -> Result<(), durable::DbError> {
        self.0.upgrade().map_or(Ok(()), |log| log.db.scrub())
    }
}

impl Closed {
    /// Waits until the log is closed. The last readers may take a moment to end.
    pub(crate) async fn wait(self) {
        while self.shared.strong_count() > 0 {
            tokio::time::sleep(std::time::Duration::from_millis(2)).await;
        }
        let _ = self.writer.await;
    }
}

impl LogState {
    fn load(db: &LogDisk) -> Result<Self, NodeStartError> {
        let vote: Option<form::Vote> = read(db, key::VOTE)?;
        let committed: Option<form::LogId> = read(db, key::COMMITTED)?;
        let purged: Option<form::LogId> = read(db, key::PURGED)?;
        let before: Option<TimeBeforeLog> = read(db, key::BEFORE)?;
        let committed_at = match before {
            Some(TimeBeforeLog::Agreed(id)) => Some(id),
            Some(TimeBeforeLog::Unknown) | None => None,
        };
        let possible = vote.is_none_or(form::Vote::is_possible)
            && [committed, purged, committed_at]
                .into_iter()
                .flatten()
                .all(form::LogId::is_possible);
        if !possible {
            return Err(NodeStartError::Log(
                "it says that it has come further than a log can".to_owned(),
            ));
        }
        let purged = purged.map(types::LogId::from);
        let last = last_entry(db, purged)?;
        Ok(Self {
            vote: vote.map(Into::into),
            committed: committed.map(Into::into),
            purged,
            last,
            before,
            tail: Tail::starting_at(next(last)),
        })
    }
}

/// Reads all entries and returns the id of the last. An entry that is damaged or missing would otherwise be found
/// only when it is applied or sent, when other nodes already rely on this one.
fn last_entry(
    db: &LogDisk,
    purged: Option<types::LogId>,
) -> Result<Option<types::LogId>, NodeStartError> {
    let mut last = purged;
    for entry in db.range(&key::entry(next(purged)), key::ENTRIES_END) {
        let (key, value) = entry?;
        let index = next(last);
        if key::index(&key) != Some(index) {
            return Err(NodeStartError::Log(format!(
                "entry {index} is missing, though later ones are there"
            )));
        }
        let entry =
            decode_entry(&value).map_err(|e| NodeStartError::Log(format!("entry {index}: {e}")))?;
        let id = entry.log_id;
        if id.index != index || last.is_some_and(|last| last.leader_id > id.leader_id) {
            return Err(NodeStartError::Log(format!("entry {index} is another's: {id}")));
        }
        last = Some(id);
    }
    Ok(last)
}

/// The index after `id`, or 0 if there is none.
fn next(id: Option<types::LogId>) -> u64 {
    id.map_or(0, |id| id.index + 1)
}

fn read<T: serde::de::DeserializeOwned>(
    db: &LogDisk,
    key: &[u8],
) -> Result<Option<T>, NodeStartError> {
    let Some(bytes) = db.get(key)? else { return Ok(None) };
    let named = |error| NodeStartError::Log(format!("{}: {error}", String::from_utf8_lossy(key)));
    codec::decode(&bytes).map(Some).map_err(named)
}

pub(crate) fn decode_entry(bytes: &[u8]) -> io::Result<types::Entry> {
    let entry: form::LogEntryForm = codec::decode(bytes).map_err(io::Error::other)?;
    entry.into_raft().map_err(io::Error::other)
}

fn first_index(db: &LogDisk) -> Result<Option<u64>, durable::DbError> {
    let first = db.range(&key::entry(0), key::ENTRIES_END).next().transpose()?;
    Ok(first.and_then(|(key, _)| key::index(&key)))
}

mod key {
    pub(super) const NODE: &[u8] = b"mn";
    pub(super) const VOTE: &[u8] = b"mv";
    pub(super) const PURGED: &[u8] = b"mp";
    pub(super) const COMMITTED: &[u8] = b"mc";
    pub(super) const BEFORE: &[u8] = b"mb";
    /// Sorts after the key of every entry.
    pub(super) const ENTRIES_END: &[u8] = b"f";

    pub(super) fn entry(index: u64) -> [u8; 9] {
        let mut key = [b'e'; 9];
        if let Some(slot) = key.last_chunk_mut() {
            *slot = index.to_be_bytes();
        }
        key
    }

    pub(super) fn index(key: &[u8]) -> Option<u64> {
        key.strip_prefix(b"e")?.try_into().ok().map(u64::from_be_bytes)
    }
}
