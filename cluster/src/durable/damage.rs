//! Finds damage in a database, remembers it across restarts, and salvages the records that can still be read.
//!
//! | file in the database's directory | meaning |
//! | --- | --- |
//! | `mark` | the number of finished syncs. The database counts them too |
//! | `corrupt` | damage was found while it was open. The next start salvages it |
//! | `unreadable` | sled has panicked over its files, so they are not opened again |
//! | `incomplete` | it was salvaged: its files are sound, and may lack records |
//! | `damaged/` | the files from which it was salvaged |

use std::cell::RefCell;
use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use super::{Db, DbError, KeyValue, RecordSize, WriteBatch, free_bytes, sync_dir, write_private};

pub(super) const MARK: &str = "mark";
const CORRUPT: &str = "corrupt";
const UNREADABLE: &str = "unreadable";
const INCOMPLETE: &str = "incomplete";
const DAMAGED: &str = "damaged";
const SCRUB: &str = "scrub";
/// A database up to this size is read whole at the start, and a scrub copies it.
const SMALL_BYTES_MAX: u64 = 64 << 20;
/// A scrub copies nothing to a disk with less room.
const FREE_BYTES_MIN: u64 = 8 * SMALL_BYTES_MAX;
/// A value that another thread replaces can seem to lack chunks. So an error counts only if it comes this often in a row.
const READS_MAX: u32 = 4;
/// Sorts after all keys in use.
const KEYS_END: &[u8] = &[u8::MAX];

thread_local! {
    /// The directory that this thread is opening.
    static OPENING: RefCell<Option<PathBuf>> = const { RefCell::new(None) };
}

/// The known damage of an open database.
#[derive(Debug, Default)]
pub(super) struct KnownDamage {
    /// The reason why it was salvaged.
    incomplete: Option<String>,
    /// The reason why its present files cannot be trusted.
    corrupt: Option<String>,
}

/// Sets the database aside that this thread is opening, and returns its directory. Call it from a panic hook: sled panics over
/// some damage, and would do so at each start.
#[must_use]
pub fn record_panic() -> Option<PathBuf> {
    OPENING.take().filter(|dir| write_private(&dir.join(UNREADABLE), b"").is_ok())
}

impl Db {
    /// Like [`Db::open`], but replaces a damaged database by one with its readable records. [`Db::damage`] then has the reason.
    pub fn open_or_salvage(dir: &Path, records: RecordSize) -> Result<Self, DbError> {
        OPENING.set(Some(dir.to_owned()));
        let opened = open_sound(dir, records);
        OPENING.set(None);
        opened.inspect(|db| db.0.damage.lock().incomplete = record(dir, INCOMPLETE))
    }

    /// The reason why records may be missing or unreadable.
    #[must_use]
    pub fn damage(&self) -> Option<String> {
        let damage = self.0.damage.lock();
        damage.incomplete.clone().or_else(|| damage.corrupt.clone())
    }

    /// Records damage. Only the first call writes to the directory.
    pub fn record_damage(&self, reason: &str) {
        self.0.damage.lock().corrupt.get_or_insert_with(|| {
            // Without the file, the next process has to find the damage again.
            let _ = write_private(&self.dir().join(CORRUPT), reason.as_bytes());
            reason.to_owned()
        });
    }

    /// Forgets that the database was salvaged, and removes the damaged files.
    pub fn accept_loss(&self) -> Result<(), DbError> {
        let _ = fs::remove_dir_all(self.dir().join(DAMAGED));
        let removed = fs::remove_file(self.dir().join(INCOMPLETE));
        let removed = removed.and_then(|()| sync_dir(self.dir()));
        self.0.damage.lock().incomplete = None;
        removed.map_err(|source| DbError::io("cannot remove from", self.dir(), source))
    }

    /// Checks a database that is in use. This is slow. [`Db::damage`] has the result, and an error means that the check failed.
    pub fn scrub(&self) -> Result<(), DbError> {
        match self.check_file().and_then(|()| self.read_all()).and_then(|()| self.check_copy()) {
            Err(DbError::Corrupt { what, .. }) => {
                self.record_damage(&what);
                Ok(())
            }
            other => other,
        }
    }

    /// Copies the records before the first unreadable one and after the last, and makes them durable.
    pub fn copy_readable(&self, to: &Self) -> Result<(), DbError> {
        let put = |(key, value): KeyValue| {
            let mut batch = WriteBatch::default();
            batch.insert(key, value);
            to.write_each(batch).and_then(|()| to.catch_up())
        };
        for record in self.range(&[], KEYS_END) {
            let Ok(record) = record else {
                let before = |end: &[u8]| self.last(&[], end).ok().flatten();
                std::iter::successors(before(KEYS_END), |(key, _)| before(key))
                    .try_for_each(put)?;
                break;
            };
            put(record)?;
        }
        to.make_durable()
    }

    fn is_small(&self) -> bool {
        self.0.file.metadata().is_ok_and(|file| file.len() <= SMALL_BYTES_MAX)
    }

    fn check_file(&self) -> Result<(), DbError> {
        if self.0.file.metadata().is_ok_and(|file| file.nlink() == 0) {
            return Err(DbError::corrupt(self.dir(), "its data file was deleted"));
        }
        Ok(())
    }

    fn read_all(&self) -> Result<(), DbError> {
        let (mut last, mut failures) = (Vec::new(), 0);
        loop {
            let from = last.clone();
            let read =
                self.range(&from, KEYS_END).try_for_each(|entry| entry.map(|(key, _)| last = key));
            failures = if last == from { failures + 1 } else { 1 };
            if read.is_ok() || failures == READS_MAX {
                return read;
            }
        }
    }

    /// Opens a copy of a small database as the next start would, because sled's cache hides damage to its files.
    fn check_copy(&self) -> Result<(), DbError> {
        if !self.is_small() || free_bytes(self.dir()) < FREE_BYTES_MIN {
            return Ok(());
        }
        let copy = self.dir().join(SCRUB);
        let _ = fs::remove_dir_all(&copy);
        let checked = match copy_at_rest(self.dir(), &copy) {
            Ok(true) => Self::open(&copy, self.0.records).and_then(|db| db.read_all()),
            Ok(false) => Ok(()),
            Err(source) => Err(DbError::io("cannot copy", self.dir(), source)),
        };
        let _ = fs::remove_dir_all(&copy);
        checked
    }
}

/// Copies the files of a database. Returns false if the data changed meanwhile; otherwise a kill could have left this copy.
fn copy_at_rest(dir: &Path, copy: &Path) -> io::Result<bool> {
    fs::create_dir(copy)?;
    // Copy the mark before the data, so that the copied mark is not ahead of the copied data.
    for entry in fs::read_dir(dir)? {
        let name = entry?.file_name();
        if name == MARK || name.to_string_lossy().starts_with("snap.") {
            fs::copy(dir.join(&name), copy.join(&name))?;
        }
    }
    fs::copy(dir.join("db"), copy.join("db"))?;
    Ok(checksum(&dir.join("db"))? == checksum(&copy.join("db"))?)
}

fn checksum(path: &Path) -> io::Result<u32> {
    let (mut file, mut sum) = (BufReader::new(File::open(path)?), crc32fast::Hasher::new());
    while !file.fill_buf()?.is_empty() {
        sum.update(file.buffer());
        file.consume(file.buffer().len());
    }
    Ok(sum.finalize())
}

fn record(dir: &Path, name: &str) -> Option<String> {
    fs::read(dir.join(name)).ok().map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
}

/// Opens and checks a database, and salvages it if necessary. A kill at any step leaves the old files or the new ones.
fn open_sound(dir: &Path, records: RecordSize) -> Result<Db, DbError> {
    let failed = |source| DbError::io("cannot salvage", dir, source);
    let new = super::beside(dir, "salvaged");
    if !new.join(DAMAGED).exists() {
        let is_unreadable = dir.join(UNREADABLE).exists();
        let damage = is_unreadable.then(|| "it cannot be opened".to_owned());
        let reason = match damage.or_else(|| record(dir, CORRUPT)) {
            Some(reason) => reason,
            None => match open_checked(dir, records) {
                Err(DbError::Corrupt { what, .. }) => what,
                opened => return opened,
            },
        };
        let old = match (!is_unreadable).then(|| Db::open_unchecked(dir, records)) {
            None | Some(Err(DbError::Corrupt { .. })) => None,
            Some(opened) => Some(opened?),
        };
        let _ = fs::remove_dir_all(&new);
        let salvaged = Db::open(&new, records)?;
        old.map_or(Ok(()), |old| old.copy_readable(&salvaged))?;
        drop(salvaged);
        write_private(&new.join(INCOMPLETE), reason.as_bytes()).map_err(failed)?;
        let _ = fs::remove_dir_all(dir.join(DAMAGED));
        fs::rename(dir, new.join(DAMAGED)).map_err(failed)?;
    }
    fs::rename(&new, dir).and_then(|()| sync_dir(&dir.join(".."))).map_err(failed)?;
    Db::open(dir, records)
}

fn open_checked(dir: &Path, records: RecordSize) -> Result<Db, DbError> {
    let db = Db::open(dir, records)?;
    let _ = fs::remove_dir_all(dir.join(SCRUB));
    if db.is_small() {
        db.read_all()?;
    }
    Ok(db)
}
