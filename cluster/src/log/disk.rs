//! The records of the log on disk, in a [`Journal`].
//!
//! A journal is made in a directory of its own, filled from sled if the log is still there, and then renamed. So after a kill
//! the records are wholly in one of the two.

use std::fs::{self, File};
use std::path::Path;
use std::sync::{Arc, OnceLock};

use super::{key, migration};
use crate::durable::journal::Journal;
use crate::durable::{self, DbError, KeyValue, Mark, SyncObserver, WriteBatch};

/// Names in the log's directory.
const JOURNAL: &str = "journal";
const UNFINISHED: &str = "unfinished";
const MARK: &str = "journal.mark";
const LOCK: &str = "journal.lock";

/// The treatment of a log that is still in sled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SledLog {
    /// A journal replaces it.
    Migrate,
    /// It stays, so that its own release can still start. A copy is opened, which the next opening removes.
    Keep,
}

/// The records of one log. Cheap to clone. One thread writes at a time.
#[derive(Debug, Clone)]
pub(super) struct LogDisk(Arc<DiskParts>);

#[derive(Debug)]
struct DiskParts {
    journal: Journal,
    on_sync: OnceLock<SyncObserver>,
    /// The durable end of the journal.
    mark: Mark<2>,
    /// The field is last, so that it is released last.
    _lock: File,
}

impl LogDisk {
    pub(super) fn open(dir: &Path, sled: SledLog) -> Result<Self, DbError> {
        let failed = |source| DbError::io("cannot write to", dir, source);
        let lock = durable::lock(dir, LOCK)?;
        let (finished, unfinished) = (dir.join(JOURNAL), dir.join(UNFINISHED));
        let _ = fs::remove_dir_all(&unfinished);
        let marked = Mark::<2>::read(&dir.join(MARK)).unwrap_or_default();
        let journal = if finished.try_exists().map_err(failed)? {
            let journal = Journal::open(&finished, key::ENTRIES_END, marked)?;
            // A kill may have come before the rename was durable.
            durable::sync_dir(dir).map_err(failed)?;
            journal
        } else if marked == [0; 2] {
            let journal =
                create(dir, &unfinished).inspect_err(|_| drop(fs::remove_dir_all(&unfinished)))?;
            if sled == SledLog::Keep {
                return Ok(Self::new(journal, Mark::create(&unfinished.join(MARK), marked)?, lock));
            }
            journal.rename(&finished).map_err(failed)?
        } else {
            return Err(DbError::corrupt(dir, "its journal is missing"));
        };
        let mark = Mark::create(&dir.join(MARK), journal.durable_end())?;
        migration::remove_sled(dir);
        Ok(Self::new(journal, mark, lock))
    }

    fn new(journal: Journal, mark: Mark<2>, lock: File) -> Self {
        Self(Arc::new(DiskParts { journal, on_sync: OnceLock::new(), mark, _lock: lock }))
    }

    /// Passes the duration of each later sync to `observer`. Only the first observer gets them.
    pub(super) fn observe_syncs(&self, observer: SyncObserver) {
        let _ = self.0.on_sync.set(observer);
    }

    /// See [`Journal::write`].
    pub(super) fn write(&self, batch: WriteBatch) -> Result<(), DbError> {
        self.0.journal.write(batch)
    }

    /// See [`Journal::make_durable`].
    pub(super) fn make_durable(&self) -> Result<(), DbError> {
        let DiskParts { journal, on_sync, mark, .. } = &*self.0;
        SyncObserver::around(on_sync.get(), || {
            journal.make_durable().and_then(|()| mark.set(journal.durable_end()))
        })
    }

    /// Follows a write that need not be durable. Syncs only if that frees room.
    pub(super) fn catch_up(&self) -> Result<(), DbError> {
        if self.0.journal.needless_file().is_some() { self.make_durable() } else { Ok(()) }
    }

    /// Checks the files while they are in use.
    pub(super) fn scrub(&self) -> Result<(), DbError> {
        self.0.journal.scrub()
    }

    pub(super) fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, DbError> {
        Ok(self.0.journal.first(key, &after(key))?.map(|(_, value)| value))
    }

    /// The records in `from..to`, by key. Ends after the first error.
    pub(super) fn range<'a>(
        &'a self,
        from: &[u8],
        to: &'a [u8],
    ) -> impl Iterator<Item = Result<KeyValue, DbError>> + use<'a> {
        let mut from = Some(from.to_vec());
        std::iter::from_fn(move || {
            let record = self.0.journal.first(&from.take()?, to).transpose()?;
            from = record.as_ref().ok().map(|(key, _)| after(key));
            Some(record)
        })
    }
}

/// The least key after this one.
fn after(key: &[u8]) -> Vec<u8> {
    [key, &[0]].concat()
}

/// Makes a durable journal in `unfinished`, with the records that sled has in `dir`.
fn create(dir: &Path, unfinished: &Path) -> Result<Journal, DbError> {
    let sled = migration::open_sled(dir)?;
    let journal = Journal::create(unfinished, key::ENTRIES_END)?;
    if let Some(db) = sled {
        migration::copy(&db, &journal)?;
    }
    journal.make_durable().map(|()| journal)
}
