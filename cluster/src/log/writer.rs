//! The thread that writes the log.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Duration;

use openraft::storage::IOFlushed;
use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::disk::LogDisk;
use super::recovery::TimeBeforeLog;
use super::{LogState, first_index, key};
use crate::codec;
use crate::durable::{self, DbError, WriteBatch};
use crate::form;
use crate::types::{Entry, TypeConfig};

/// The most purged entries that are removed with one write. Removing thousands at once would delay appends.
const PURGED_PER_ROUND: u64 = 64;
/// How long the writer waits for calls before it removes more purged entries.
const PURGE_PAUSE: Duration = Duration::from_millis(2);
/// The most calls in one round. This limits how much a round writes at once.
const CALLS_PER_ROUND: usize = 1024;

/// One call to the writer. Calls are processed in order.
pub(super) enum Write {
    Append { entries: Vec<Entry>, epoch: u64, done: IOFlushed<TypeConfig> },
    Vote { vote: form::Vote, done: oneshot::Sender<()> },
    Committed(Option<form::LogId>),
    Before(TimeBeforeLog),
    Truncate { from: u64, to: u64 },
    Purge(form::LogId),
}

pub(super) struct LogWriter {
    db: LogDisk,
    state: Arc<Mutex<LogState>>,
    /// The last purged entry. `None` once no purged entry is left on disk.
    purged: Option<u64>,
}

/// The writes that one flush makes durable, and the callers that wait for it.
#[derive(Default)]
struct FlushRound {
    batch: WriteBatch,
    appended: Vec<IOFlushed<TypeConfig>>,
    voted: Vec<oneshot::Sender<()>>,
    /// True if the round changes the record about the time before the log. That record must be durable even if no
    /// other write follows.
    learned: bool,
    /// The epoch, and the index below which entries are on disk after this round.
    written: Option<(u64, u64)>,
}

impl LogWriter {
    pub(super) fn new(db: LogDisk, state: Arc<Mutex<LogState>>, purged: Option<u64>) -> Self {
        Self { db, state, purged }
    }

    /// Runs until every sender is gone, then reports its end through `ended`.
    pub(super) fn spawn(
        mut self,
        calls: Receiver<Write>,
        ended: oneshot::Sender<()>,
    ) -> io::Result<()> {
        let run = move || {
            let result = self.run(&calls);
            if let Err(error) = result {
                durable::halt("the raft log cannot be written", &error);
            }
            drop(self);
            let _ = ended.send(());
        };
        std::thread::Builder::new().name("raft-log".to_owned()).spawn(run).map(drop)
    }

    fn run(&mut self, calls: &Receiver<Write>) -> Result<(), DbError> {
        loop {
            let leftover = self.leftover()?;
            let first = if self.purged.is_some() {
                calls.recv_timeout(PURGE_PAUSE)
            } else {
                calls.recv().map_err(|_| RecvTimeoutError::Disconnected)
            };
            let mut round = FlushRound::default();
            match first {
                Ok(write) => self.take(write, &mut round),
                Err(RecvTimeoutError::Timeout) => {}
                // Everything that was reported as durable already is.
                Err(RecvTimeoutError::Disconnected) => return Ok(()),
            }
            for write in calls.try_iter().take(CALLS_PER_ROUND) {
                self.take(write, &mut round);
            }
            for index in leftover {
                round.batch.remove(&key::entry(index));
            }
            self.finish(round)?;
        }
    }

    /// The next purged entries that are still on disk. The search starts at the first entry on disk, because a log
    /// begins after its snapshot, at any index.
    fn leftover(&mut self) -> Result<Range<u64>, DbError> {
        let Some(last) = self.purged else { return Ok(0..0) };
        let first = first_index(&self.db)?.filter(|first| *first <= last);
        self.purged = first.and(self.purged);
        Ok(first.map_or(0..0, |first| first..(first + PURGED_PER_ROUND).min(last + 1)))
    }

    fn take(&mut self, write: Write, round: &mut FlushRound) {
        match write {
            Write::Append { entries, epoch, done } => {
                for entry in entries {
                    let index = entry.log_id.index;
                    let value = codec::encode(&form::LogEntryForm::from(entry));
                    round.batch.insert(key::entry(index).to_vec(), value);
                    round.written = Some((epoch, index + 1));
                }
                round.appended.push(done);
            }
            Write::Vote { vote, done } => {
                round.batch.put(key::VOTE, &codec::encode(&vote));
                round.voted.push(done);
            }
            Write::Committed(Some(id)) => round.batch.put(key::COMMITTED, &codec::encode(&id)),
            Write::Committed(None) => round.batch.remove(key::COMMITTED),
            Write::Before(before) => {
                round.batch.put(key::BEFORE, &codec::encode(&before));
                round.learned = true;
            }
            Write::Truncate { from, to } => {
                for index in from..=to {
                    round.batch.remove(&key::entry(index));
                }
            }
            // Only the purge position is written now. The entries are removed in later rounds.
            Write::Purge(to) => {
                round.batch.put(key::PURGED, &codec::encode(&to));
                self.purged = Some(to.index);
            }
        }
    }

    fn finish(&self, round: FlushRound) -> Result<(), DbError> {
        if !round.batch.is_empty() {
            self.db.write(round.batch)?;
        }
        if let Some((epoch, index)) = round.written {
            self.state.lock().tail.written(epoch, index);
        }
        if round.appended.is_empty() && round.voted.is_empty() && !round.learned {
            return self.db.catch_up();
        }
        self.db.make_durable()?;
        for done in round.voted {
            let _ = done.send(());
        }
        for done in round.appended {
            done.io_completed(Ok(()));
        }
        Ok(())
    }
}

impl std::fmt::Debug for Write {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Write")
    }
}
