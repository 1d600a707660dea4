//! Stores small records on disk, and holds the one function that defines "durable". This is the only file that names
//! sled. The Raft log has files of its own: see `journal`.
//!
//! Four faults of sled 0.34 shape this module. Each was found by cutting the power of a file system:
//!
//! * `flush()` ends in `sync_file_range`, which guarantees nothing about file sizes or the disk's own cache. So
//!   [`Db::make_durable`] follows it with fdatasync of the same file.
//! * A page that grows past a quarter of a segment becomes a file of its own, which is never synced. After a power
//!   loss the whole database then refuses to open. So no record is larger than a seventieth of a segment, and larger
//!   values are stored in [chunks](Db::write).
//! * A segment that holds no live data is overwritten in place, although the data that replaced it may not be on the
//!   disk yet. A power loss then destroys data that was synced long before, or the whole database. So little is
//!   written or removed without a sync.
//! * Removing thousands of records at once stalls sled for hundreds of milliseconds. So callers remove few at a time.
//!
//! sled also takes a damaged record for the end of its file, and drops all later ones without an error. So a database counts
//! its syncs, and a [`Mark`] repeats that number. The module `damage` handles a database that fails this check.
//!
//! sled's cache does not keep to its capacity. Each of its 256 shards evicts pages only at every 64th access, and a scan accesses
//! each page once. So a scan would leave up to 16,384 pages in memory, which is years of history. Reads and writes therefore
//! *touch* their pages: they repeat a lookup in proportion to their bytes. A shard always keeps its newest page, however large.

use std::collections::BTreeMap;
use std::fmt;
use std::fs::{self, File, TryLockError};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant, SystemTime};

use parking_lot::Mutex;

pub(crate) mod chunk;
mod damage;
pub(crate) mod journal;
mod mark;

pub use damage::record_panic;
pub use mark::Mark;

const CACHE_BYTES: u64 = 32 * 1024 * 1024;
/// The bytes that are read or written for each touch. At this rate, the pages that await eviction take at most `CACHE_BYTES` more.
const BYTES_PER_TOUCH: usize = 2048;
/// The read of a single value loads its whole page, which has at least this many records.
const PAGE_RECORDS_MIN: usize = 4;
/// The name of the tree that counts the syncs, and its only key. Earlier releases ignore it.
const SYNCS: &[u8] = b"syncs";
const CLOSING_WAIT: Duration = Duration::from_millis(5);
const CLOSING_WAITS_MAX: u32 = 1_000;
/// A page holds up to about 17 records and must stay below a quarter of a segment.
const RECORDS_PER_SEGMENT: usize = 70;
/// At most this fraction (1/8) of a segment is written and removed without a sync.
const UNSYNCED_PER_SEGMENT: usize = 8;
/// The least size that is counted for a batch besides its keys and values, because many very small batches add up.
const BATCH_BYTES: usize = 1024;

/// The size of the records, which sets the size of the segments in which the file is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordSize {
    /// Records up to 7 KB, in segments of 512 KiB.
    Small,
    /// Records up to 30 KB, in segments of 2 MiB.
    Medium,
}

impl RecordSize {
    fn segment_bytes(self) -> usize {
        match self {
            Self::Small => 512 * 1024,
            Self::Medium => 2 * 1024 * 1024,
        }
    }

    /// The most bytes that the key and value of one record may have together.
    #[must_use]
    pub fn record_bytes_max(self) -> usize {
        self.segment_bytes() / RECORDS_PER_SEGMENT
    }
}

/// Errors of a database. Each message is one sentence that an operator can act on.
#[derive(Debug, thiserror::Error)]
pub enum DbError {
    /// Another process has the directory open.
    #[error("{} is in use by another process", .0.display())]
    Locked(PathBuf),
    /// The disk is full. The stored data is intact.
    #[error("the disk that holds {} is full", .0.display())]
    Full(PathBuf),
    /// The stored data is damaged.
    #[error("{} is corrupt: {what}", dir.display())]
    Corrupt {
        dir: PathBuf,
        /// The key, and what is wrong with it.
        what: String,
    },
    /// The key is so long that no value fits beside it. Nothing was written.
    #[error("a key of {key_bytes} bytes is too long for records of {record_bytes_max}")]
    KeyTooLong {
        key_bytes: usize,
        /// The limit that [`RecordSize`] sets.
        record_bytes_max: usize,
    },
    /// Reading or writing failed.
    #[error("{what} {}: {source}", dir.display())]
    Io {
        /// The operation that failed.
        what: &'static str,
        dir: PathBuf,
        source: io::Error,
    },
}

/// A key and its whole value.
pub type KeyValue = (Vec<u8>, Vec<u8>);

/// A key of sled, and its new chunk. `None` if it is removed.
type Row = (sled::IVec, Option<sled::IVec>);

/// Values to write and keys to remove. Made by `Batch::default()`.
///
/// If a key is written twice, the later write counts.
#[derive(Debug, Default, Clone)]
pub struct WriteBatch(BTreeMap<Vec<u8>, Option<Vec<u8>>>);

impl WriteBatch {
    /// Stores `value` under `key`, and replaces any older value.
    pub fn put(&mut self, key: &[u8], value: &[u8]) {
        self.insert(key.to_vec(), value.to_vec());
    }

    /// Like [`put`](Self::put), without a copy.
    pub fn insert(&mut self, key: Vec<u8>, value: Vec<u8>) {
        self.0.insert(key, Some(value));
    }

    /// Removes `key` and its whole value. The key need not exist.
    pub fn remove(&mut self, key: &[u8]) {
        self.0.insert(key.to_vec(), None);
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The number of keys that the batch writes or removes.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.len()
    }
}

impl IntoIterator for WriteBatch {
    type Item = (Vec<u8>, Option<Vec<u8>>);
    type IntoIter = std::collections::btree_map::IntoIter<Vec<u8>, Option<Vec<u8>>>;

    /// Iterates over the keys in order, each with its new value, or `None` if the key is removed.
    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}

/// Receives `None` when a sync of a database begins, and its duration when it ends, for metrics. It is called on the thread
/// that writes, so it must not wait.
#[derive(Clone)]
pub struct SyncObserver(pub Arc<dyn Fn(Option<Duration>) + Send + Sync>);

impl SyncObserver {
    /// Runs a sync, and tells the observer if there is one.
    pub(crate) fn around<T>(observer: Option<&Self>, sync: impl FnOnce() -> T) -> T {
        let observe = |took| observer.map(|Self(observer)| observer(took));
        let began = Instant::now();
        observe(None);
        let synced = sync();
        observe(Some(began.elapsed()));
        synced
    }
}

impl fmt::Debug for SyncObserver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SyncObserver")
    }
}

/// A database in a directory of its own. Cheap to clone; all clones are the same database.
///
/// One thread at a time writes a key. Any number of threads may read meanwhile. All keys of one keyspace have the same
/// length, and no key is a prefix of another.
#[derive(Debug, Clone)]
pub struct Db(Arc<DbInner>);

#[derive(Debug)]
struct DbInner {
    tree: sled::Db,
    records: RecordSize,
    dir: PathBuf,
    /// A second handle to sled's own file. fdatasync works on the file, whichever handle wrote to it.
    file: File,
    /// When the directory last changed. It must be synced again after a change.
    dir_changed: Mutex<Option<SystemTime>>,
    /// Bytes written and removed so far. Sled writes up to seven times as many to the disk.
    written: AtomicU64,
    /// The part of `written` that is durable. It rises when a sync ends, not when it begins.
    synced: AtomicU64,
    /// Receives the duration of each sync.
    on_sync: OnceLock<SyncObserver>,
    /// A tree of its own, so that counting rewrites no page of records.
    counter: sled::Tree,
    syncs: Mutex<SyncCount>,
    mark: Mark<1>,
    damage: Mutex<damage::KnownDamage>,
    /// Holds the lock on the directory. The field is last, so that it is released last.
    _lock: File,
}

/// The syncs of a database since its creation. `finished <= begun`, unless it has lost data.
#[derive(Debug, Clone, Copy)]
struct SyncCount {
    /// The number in the database.
    begun: u64,
    /// The number in the mark.
    finished: u64,
}

impl Db {
    /// Opens the database in `dir`, and creates the directory if necessary.
    ///
    /// Fails if another process has the directory open, if it cannot be written, or if its contents are damaged.
    /// Damage is never repaired by guessing.
    pub fn open(dir: &Path, records: RecordSize) -> Result<Self, DbError> {
        let db = Self::open_unchecked(dir, records)?;
        let SyncCount { begun, finished } = *db.0.syncs.lock();
        if begun < finished {
            let what = format!("it ends after {begun} of {finished} synced writes");
            return Err(DbError::corrupt(dir, what));
        }
        Ok(db)
    }

    fn open_unchecked(dir: &Path, records: RecordSize) -> Result<Self, DbError> {
        let failed = |what| move |source| DbError::io(what, dir, source);
        let lock = lock(dir, "lock")?;
        prepare_files(dir).map_err(failed("cannot write to"))?;
        let tree = open_tree(dir, records)?;
        let unreadable = |error| DbError::sled("cannot open", dir, error);
        let counter = tree.open_tree(SYNCS).map_err(unreadable)?;
        let begun = counter.get(SYNCS).map_err(unreadable)?;
        let begun =
            begun.and_then(|bytes| bytes.first_chunk().copied()).map_or(0, u64::from_le_bytes);
        let [finished] = Mark::<1>::read(&dir.join(damage::MARK)).unwrap_or_default();
        let mark = Mark::create(&dir.join(damage::MARK), [finished])?;
        let file = File::open(dir.join("db")).map_err(failed("cannot open"))?;
        file.sync_all().map_err(failed("cannot sync"))?;
        sync_dir(dir).map_err(failed("cannot sync"))?;
        Ok(Self(Arc::new(DbInner {
            tree,
            records,
            dir: dir.to_owned(),
            file,
            dir_changed: Mutex::new(None),
            written: AtomicU64::new(0),
            synced: AtomicU64::new(0),
            on_sync: OnceLock::new(),
            counter,
            syncs: Mutex::new(SyncCount { begun, finished }),
            mark,
            damage: Mutex::default(),
            _lock: lock,
        })))
    }

    /// Passes the duration of each later sync to `observer`. Only the first observer of a database gets them.
    pub fn observe_syncs(&self, observer: SyncObserver) {
        let _ = self.0.on_sync.set(observer);
    }

    /// Writes a batch. Readers see all of it or nothing, and so does a process that opens the database after a crash.
    /// The batch is durable only once [`Db::make_durable`] has returned. A caller that does not call that next must
    /// call [`Db::catch_up`].
    ///
    /// A value that is longer than a record is stored in chunks. The last chunk holds their count and a checksum.
    pub fn write(&self, batch: WriteBatch) -> Result<(), DbError> {
        let (mut rows, mut bytes) = (Vec::new(), BATCH_BYTES);
        for (key, value) in batch.0 {
            bytes += self.change(&mut rows, &key, value.as_deref())?;
        }
        self.apply(rows)?;
        self.0.written.fetch_add(wide(bytes), Ordering::Release);
        Ok(())
    }

    /// Like [`Db::write`], but key by key, in their order: a crash may leave the first ones only. Each value is whole or absent.
    ///
    /// For a batch, sled writes to the disk twice, and wakes seven threads each time. Single records wait for the next sync.
    pub fn write_each(&self, batch: WriteBatch) -> Result<(), DbError> {
        let (tree, failed) = (&self.0.tree, self.failed("cannot write to"));
        let mut bytes = BATCH_BYTES;
        for (key, value) in batch.0 {
            let mut rows = Vec::new();
            bytes += self.change(&mut rows, &key, value.as_deref())?;
            if rows.len() > 1 {
                self.apply(rows)?;
                continue;
            }
            for (row, chunk) in rows {
                let chunk_bytes = chunk.as_deref().map_or(0, <[u8]>::len);
                let written = match chunk {
                    Some(chunk) => tree.insert(&row, chunk),
                    None => tree.remove(&row),
                };
                written.map_err(&failed)?;
                self.touch(&row, chunk_bytes);
            }
        }
        self.0.written.fetch_add(wide(bytes), Ordering::Release);
        Ok(())
    }

    /// Syncs the database if too much was written and removed since the last sync. Otherwise a power loss could
    /// destroy even data that was durable before.
    pub fn catch_up(&self) -> Result<(), DbError> {
        let max = wide(self.0.records.segment_bytes() / UNSYNCED_PER_SEGMENT);
        let [synced, written] =
            [&self.0.synced, &self.0.written].map(|counter| counter.load(Ordering::Acquire));
        if written - synced > max { self.make_durable() } else { Ok(()) }
    }

    /// Returns once everything written before the call survives a power loss.
    ///
    /// After an error, do not call it again and hope for success: the kernel may have dropped the pages that it could
    /// not write. See [`halt`].
    pub fn make_durable(&self) -> Result<(), DbError> {
        SyncObserver::around(self.0.on_sync.get(), || self.sync())
    }

    fn sync(&self) -> Result<(), DbError> {
        let written = self.0.written.load(Ordering::Acquire);
        let number = {
            let mut syncs = self.0.syncs.lock();
            syncs.begun += 1;
            let counted = self.0.counter.insert(SYNCS, &syncs.begun.to_le_bytes()[..]);
            counted.map_err(self.failed("cannot write to"))?;
            syncs.begun
        };
        #[allow(clippy::disallowed_methods, reason = "this is the function that does it right")]
        self.0.tree.flush().map_err(self.failed("cannot flush"))?;
        sync_data(&self.0.file)
            .map_err(|source| DbError::io("cannot sync", &self.0.dir, source))?;
        if !(cfg!(debug_assertions) && SKIPS_FDATASYNC.load(Ordering::SeqCst)) {
            self.sync_dir_if_changed()
                .map_err(|source| DbError::io("cannot sync the directory", &self.0.dir, source))?;
        }
        self.0.synced.fetch_max(written, Ordering::Release);
        let mut syncs = self.0.syncs.lock();
        syncs.finished = syncs.finished.max(number);
        self.0.mark.set([syncs.finished])
    }

    /// Reads the whole value under `key`, and checks its chunk count and its checksum.
    pub fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, DbError> {
        let rows = self.0.tree.range(chunk::row(key, 0)..=chunk::row(key, u32::MAX));
        let mut entries = DbEntries { next_weight: PAGE_RECORDS_MIN, ..self.entries(rows) };
        entries.next().transpose().map(|entry| entry.map(|(_, value)| value))
    }

    /// Reads some bytes of a value, which must exist and never change. Only sled's own checksums cover them.
    pub fn get_part(&self, key: &[u8], bytes: Range<usize>) -> Result<Vec<u8>, DbError> {
        let lacking = || self.corrupt(key, "lacks a chunk");
        let room = chunk::room(key, self.0.records.record_bytes_max()).ok_or_else(lacking)?;
        let mut part = Vec::new();
        for number in bytes.start / room..bytes.end.div_ceil(room) {
            let row = chunk::row(key, u32::try_from(number).map_err(|_| lacking())?);
            let stored = self.0.tree.get(&row).map_err(self.failed("cannot read"))?;
            let payload = stored.as_deref().and_then(chunk::payload).ok_or_else(lacking)?;
            self.touch(&row, payload.len() * PAGE_RECORDS_MIN);
            let before = number * room;
            let own = bytes.start.saturating_sub(before)..room.min(bytes.end - before);
            part.extend_from_slice(payload.get(own).ok_or_else(lacking)?);
        }
        Ok(part)
    }

    /// The least key in `from..to`. Its value is not read.
    pub fn first_key(&self, from: &[u8], to: &[u8]) -> Result<Option<Vec<u8>>, DbError> {
        let Some(row) = self.range(from, to).rows.next() else { return Ok(None) };
        let (row, _) = row.map_err(self.failed("cannot read"))?;
        let Some((key, _)) = chunk::split_row(&row) else {
            return Err(self.corrupt(&row, "is not a key and a chunk number"));
        };
        Ok(Some(key.to_vec()))
    }

    /// Iterates over whole values in ascending order of their keys, from `from` inclusive to `to` exclusive.
    ///
    /// Writes during the iteration may or may not be seen.
    #[must_use]
    pub fn range(&self, from: &[u8], to: &[u8]) -> DbEntries {
        let rows = if from < to { self.0.tree.range(from..to) } else { self.0.tree.range(to..to) };
        self.entries(rows)
    }

    /// The greatest key in `from..to`, and its value.
    pub fn last(&self, from: &[u8], to: &[u8]) -> Result<Option<KeyValue>, DbError> {
        if from >= to {
            return Ok(None);
        }
        let Some(row) = self.0.tree.range(from..to).next_back() else { return Ok(None) };
        let (row, _) = row.map_err(self.failed("cannot read"))?;
        let Some((key, _)) = chunk::split_row(&row) else {
            return Err(self.corrupt(&row, "is not a key and a chunk number"));
        };
        Ok(self.get(key)?.map(|value| (key.to_vec(), value)))
    }

    /// Returns true if no page has become a file of its own. This must hold at all times.
    #[must_use]
    pub fn blobs_empty(&self) -> bool {
        fs::read_dir(self.0.dir.join("blobs")).is_ok_and(|mut files| files.next().is_none())
    }

    #[must_use]
    pub fn dir(&self) -> &Path {
        &self.0.dir
    }

    /// Adds the rows that write or remove a value. Returns the bytes that count as unsynced.
    fn change(
        &self,
        rows: &mut Vec<Row>,
        key: &[u8],
        value: Option<&[u8]>,
    ) -> Result<usize, DbError> {
        let stored = value.map_or(Ok(0), |value| self.put(rows, key, value))?;
        Ok(key.len() + value.map_or(0, <[u8]>::len) + self.replace(rows, key, stored)?)
    }

    fn apply(&self, rows: Vec<Row>) -> Result<(), DbError> {
        let mut batch = sled::Batch::default();
        for (row, chunk) in rows.iter().cloned() {
            match chunk {
                Some(chunk) => batch.insert(row, chunk),
                None => batch.remove(row),
            }
        }
        self.0.tree.apply_batch(batch).map_err(self.failed("cannot write to"))?;
        for (row, chunk) in rows {
            self.touch(&row, chunk.as_deref().map_or(0, <[u8]>::len));
        }
        Ok(())
    }

    /// Makes sled's cache evict old pages after `bytes` were read or written at `row`.
    fn touch(&self, row: &[u8], bytes: usize) {
        for _ in 0..bytes / BYTES_PER_TOUCH {
            // The caller's own access has succeeded, and the next one reports new damage.
            let _ = self.0.tree.contains_key(row);
        }
    }

    fn put(&self, rows: &mut Vec<Row>, key: &[u8], value: &[u8]) -> Result<u32, DbError> {
        let record_bytes_max = self.0.records.record_bytes_max();
        let too_long = DbError::KeyTooLong { key_bytes: key.len(), record_bytes_max };
        let chunks = chunk::split(key, value, record_bytes_max).ok_or(too_long)?;
        let mut count = 0;
        for (row, bytes) in chunks {
            assert!(row.len() + bytes.len() <= record_bytes_max, "a record above the limit");
            rows.push((row.into(), Some(bytes.into())));
            count += 1;
        }
        Ok(count)
    }

    /// Removes the chunks of the old value that the `stored` new chunks do not replace. Returns the number of bytes
    /// of the old value: to free that much, sled moves about the same amount of live data.
    fn replace(&self, rows: &mut Vec<Row>, key: &[u8], stored: u32) -> Result<usize, DbError> {
        let first = chunk::row(key, 0);
        // Chunks are numbered without gaps, and most writes replace no value. So looking for chunk 0 is enough.
        if !self.0.tree.contains_key(&first).map_err(self.failed("cannot read"))? {
            return Ok(0);
        }
        let mut bytes = 0;
        for old in self.0.tree.range(first..=chunk::row(key, u32::MAX)) {
            let (row, value) = old.map_err(self.failed("cannot read"))?;
            bytes += value.len();
            if chunk::split_row(&row).is_some_and(|(_, number)| number >= stored) {
                rows.push((row, None));
            }
        }
        Ok(bytes)
    }

    fn entries(&self, rows: sled::Iter) -> DbEntries {
        DbEntries { db: self.clone(), rows, failed: false, untouched_bytes: 0, next_weight: 1 }
    }

    fn sync_dir_if_changed(&self) -> io::Result<()> {
        let changed = fs::metadata(&self.0.dir)?.modified()?;
        let mut last = self.0.dir_changed.lock();
        if *last != Some(changed) {
            sync_dir(&self.0.dir)?;
            *last = Some(changed);
        }
        Ok(())
    }

    fn failed(&self, what: &'static str) -> impl Fn(sled::Error) -> DbError + use<'_> {
        move |error| {
            let error = DbError::sled(what, &self.0.dir, error);
            if let DbError::Corrupt { what, .. } = &error {
                self.record_damage(what);
            }
            error
        }
    }

    fn corrupt(&self, key: &[u8], what: &str) -> DbError {
        let what = format!("key {} {what}", hex::encode(key));
        DbError::Corrupt { dir: self.0.dir.clone(), what }
    }
}

/// Iterator over whole values in ascending order of their keys, made by [`Db::range`]. Ends after the first error.
pub struct DbEntries {
    db: Db,
    rows: sled::Iter,
    failed: bool,
    /// The bytes that were read since the last touch. `untouched_bytes < BYTES_PER_TOUCH`.
    untouched_bytes: usize,
    /// The factor by which the bytes of the next record count for touches.
    next_weight: usize,
}

impl DbEntries {
    fn read(&mut self) -> Result<Option<KeyValue>, DbError> {
        let mut complete: Option<(Vec<u8>, chunk::Joiner)> = None;
        for row in self.rows.by_ref() {
            let (row, bytes) = row.map_err(self.db.failed("cannot read"))?;
            self.untouched_bytes += bytes.len() * std::mem::replace(&mut self.next_weight, 1);
            self.db.touch(&row, self.untouched_bytes);
            self.untouched_bytes %= BYTES_PER_TOUCH;
            let Some((key, number)) = chunk::split_row(&row) else {
                return Err(self.db.corrupt(&row, "is not a key and a chunk number"));
            };
            let (first_key, joiner) =
                complete.get_or_insert_with(|| (key.to_vec(), chunk::Joiner::default()));
            if first_key != key {
                return Err(self.db.corrupt(first_key, "lacks its last chunk"));
            }
            match joiner.push(number, &bytes) {
                Ok(None) => {}
                Ok(Some(value)) => return Ok(Some((key.to_vec(), value))),
                Err(what) => return Err(self.db.corrupt(key, what)),
            }
        }
        match complete {
            None => Ok(None),
            Some((key, _)) => Err(self.db.corrupt(&key, "lacks its last chunk")),
        }
    }
}

impl Iterator for DbEntries {
    type Item = Result<KeyValue, DbError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.failed {
            return None;
        }
        let entry = self.read().transpose();
        self.failed = matches!(entry, Some(Err(_)));
        entry
    }
}

impl DbError {
    pub(crate) fn corrupt(dir: &Path, what: impl Into<String>) -> Self {
        Self::Corrupt { dir: dir.to_owned(), what: what.into() }
    }

    pub(crate) fn io(what: &'static str, dir: &Path, source: io::Error) -> Self {
        match source.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => Self::Full(dir.to_owned()),
            _ => Self::Io { what, dir: dir.to_owned(), source },
        }
    }

    fn sled(what: &'static str, dir: &Path, error: sled::Error) -> Self {
        match error {
            sled::Error::Io(source) if source.kind() == io::ErrorKind::UnexpectedEof => {
                Self::corrupt(dir, "its data file is cut short")
            }
            sled::Error::Io(source) => Self::io(what, dir, source),
            sled::Error::Corruption { .. } => {
                Self::corrupt(dir, "a part of its files is unreadable")
            }
            error => Self::io(what, dir, io::Error::other(error.to_string())),
        }
    }
}

/// Creates a directory if necessary, and locks a file in it against other processes.
pub(crate) fn lock(dir: &Path, name: &str) -> Result<File, DbError> {
    let failed = |what| move |source| DbError::io(what, dir, source);
    create_dir(dir).map_err(failed("cannot create"))?;
    let file = File::options().create(true).truncate(false).write(true).open(dir.join(name));
    let file = file.map_err(failed("cannot write to"))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(DbError::Locked(dir.to_owned())),
        Err(TryLockError::Error(source)) => Err(DbError::io("cannot lock", dir, source)),
    }
}

/// Makes the bytes of a file durable.
fn sync_data(file: &File) -> io::Result<()> {
    if cfg!(debug_assertions) && SKIPS_FDATASYNC.load(Ordering::SeqCst) {
        return Ok(());
    }
    file.sync_data()
}

/// Opens sled itself. After the last [`Db`] of this process was dropped, sled's threads may hold its file for a
/// moment longer. This process holds the lock on the directory, so only its own threads can be the cause, and waiting
/// is enough.
fn open_tree(dir: &Path, records: RecordSize) -> Result<sled::Db, DbError> {
    let config = sled::Config::new()
        .path(dir)
        .mode(sled::Mode::LowSpace)
        .cache_capacity(CACHE_BYTES)
        .segment_size(records.segment_bytes())
        .flush_every_ms(None);
    for _ in 0..CLOSING_WAITS_MAX {
        match config.open() {
            Ok(tree) => return Ok(tree),
            Err(sled::Error::Io(error)) if error.to_string().contains("could not acquire lock") => {
                std::thread::sleep(CLOSING_WAIT);
            }
            Err(error) => return Err(DbError::sled("cannot open", dir, error)),
        }
    }
    Err(DbError::Locked(dir.to_owned()))
}

/// Removes sled's settings and its index if a kill has cut them short, or if they are damaged. sled would refuse them, and can write
/// them again. Also syncs the data, because sled makes a new index of them durable.
fn prepare_files(dir: &Path) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        // An index has its length between the content and the checksum.
        let length_bytes = match path.file_name().and_then(|name| name.to_str()) {
            Some("conf") => 0,
            Some(name) if name.starts_with("snap.") => size_of::<u64>(),
            Some("db") => {
                File::open(&path)?.sync_all()?;
                continue;
            }
            _ => continue,
        };
        let bytes = fs::read(&path)?;
        let is_complete = bytes.split_last_chunk().is_some_and(|(rest, crc)| {
            let (content, _) = rest.split_at(rest.len().saturating_sub(length_bytes));
            !content.is_empty() && crc32fast::hash(content) == u32::from_le_bytes(*crc)
        });
        if !is_complete {
            fs::remove_file(path)?;
        }
    }
    Ok(())
}

/// Creates a directory and its missing parents, and makes their names durable. Otherwise a power loss could remove a
/// whole database along with the name of its directory.
pub fn create_dir(dir: &Path) -> io::Result<()> {
    let missing: Vec<_> = dir.ancestors().take_while(|dir| !dir.exists()).collect();
    fs::create_dir_all(dir)?;
    for created in missing.into_iter().filter(|created| !created.as_os_str().is_empty()) {
        let parent = created.parent().filter(|parent| !parent.as_os_str().is_empty());
        sync_dir(parent.unwrap_or(Path::new(".")))?;
    }
    Ok(())
}

/// Replaces a file that only its owner may read, and returns once it is durable. A kill leaves the old one or the new one.
pub fn write_private(path: &Path, bytes: &[u8]) -> std::io::Result<()> {
    use std::io::Write as _;
    use std::os::unix::fs::OpenOptionsExt as _;
    let (new, mut options) = (path.with_extension("new"), std::fs::File::options());
    let mut file = options.write(true).create(true).truncate(true).mode(0o600).open(&new)?;
    let written = file.write_all(bytes).and_then(|()| file.sync_all());
    written
        .and_then(|()| std::fs::rename(&new, path))
        .inspect_err(|_| drop(std::fs::remove_file(&new)))?;
    sync_dir(path.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new(".")))
}

/// The path beside another one whose name has one more ending.
#[must_use]
pub fn beside(path: &Path, ending: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(format!(".{ending}"));
    name.into()
}

/// The bytes that are free on the disk of a directory; `u64::MAX` if the system does not say.
#[must_use]
pub fn free_bytes(dir: &Path) -> u64 {
    rustix::fs::statvfs(dir).map_or(u64::MAX, |disk| disk.f_bavail.saturating_mul(disk.f_frsize))
}

/// Makes the names in a directory durable, after files in it were created, renamed or removed.
pub fn sync_dir(dir: &Path) -> io::Result<()> {
    File::open(dir)?.sync_all()
}

/// Ends the process with one line of text, after an error while data was written to disk.
///
/// A failed fsync may have dropped the pages that it should have written, so the next fsync succeeds without them. To
/// go on would be to report data as stored that is not there. Data that was durable before is untouched, and the node
/// reads it when it starts again.
pub fn halt(what: &str, error: &dyn std::error::Error) -> ! {
    use std::io::Write as _;
    // `eprintln!` would panic if nobody reads, and a test harness would swallow its line.
    let _ = writeln!(io::stderr(), "stockraft stops: {what}: {error}");
    std::process::exit(HALT_EXIT_CODE)
}

/// The exit code of [`halt`] (`EX_IOERR`).
pub const HALT_EXIT_CODE: i32 = 74;

/// Set by the test that cuts the power, which must then fail. Release builds ignore it.
static SKIPS_FDATASYNC: AtomicBool = AtomicBool::new(false);

fn wide(number: usize) -> u64 {
    u64::try_from(number).unwrap_or(u64::MAX)
}

/// Plants a bug in builds with debug assertions: from now on [`Db::make_durable`] flushes but does not sync.
pub fn plant_skip_fdatasync() {
    SKIPS_FDATASYNC.store(true, Ordering::SeqCst);
}
