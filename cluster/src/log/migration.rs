//! Copies a log that release 0.1 or 0.2 has left in sled to a [`Journal`].

use std::path::Path;
use std::{fs, io};

use crate::durable::journal::Journal;
use crate::durable::{self, Db, DbError, RecordSize, WriteBatch};

/// sled's main file.
const DB: &str = "db";
/// The names of sled's files, up to their first dot.
const FILES: [&str; 7] = [DB, "conf", "lock", "blobs", "snap", "mark", "corrupt"];

/// Opens the log in sled, if `dir` has one. Fails before that if the disk has no room for a copy.
pub(super) fn open_sled(dir: &Path) -> Result<Option<Db>, DbError> {
    let bytes = match fs::metadata(dir.join(DB)) {
        Ok(file) => file.len(),
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(source) => return Err(DbError::io("cannot open", dir, source)),
    };
    // The copy is smaller than sled's file, and must leave room for the other stores.
    let (needed, free) = (bytes.saturating_mul(2), durable::free_bytes(dir));
    if free < needed {
        let (needed, free) = (needed.div_ceil(1 << 20), free >> 20);
        let reason = format!(
            "that needs {needed} MiB of free disk, and {free} MiB are free. The log is unchanged: free some space and try again"
        );
        let source = io::Error::other(reason);
        return Err(DbError::Io {
            what: "cannot convert the raft log in",
            dir: dir.to_owned(),
            source,
        });
    }
    Db::open(dir, RecordSize::Medium).map(Some)
}

/// Writes all records to the journal.
pub(super) fn copy(db: &Db, journal: &Journal) -> Result<(), DbError> {
    for record in db.range(&[0], &[u8::MAX]) {
        let ((key, value), mut batch) = (record?, WriteBatch::default());
        batch.insert(key, value);
        journal.write(batch)?;
    }
    Ok(())
}

/// Removes sled's files as far as it can. The next start tries again.
pub(super) fn remove_sled(dir: &Path) {
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        let name = entry.file_name();
        if FILES.contains(&name.to_string_lossy().split('.').next().unwrap_or_default()) {
            let _ = fs::remove_file(entry.path()).or_else(|_| fs::remove_dir_all(entry.path()));
        }
    }
}
