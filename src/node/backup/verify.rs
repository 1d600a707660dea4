//! The two checks of a backup: one pass with little memory, and a trial restore.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, BufReader, Read};
use std::path::Path;
use std::sync::Arc;

use super::layers::{BUFFER_BYTES, is_plain};
use super::{BackupKeys, Guard, Scratch, guard, write};
use crate::credentials::all_sealed;
use crate::replica::{self, Replica};

/// A restored backup takes up to this many times the bytes of its plain file.
const RESTORED_FACTOR: u64 = 3;

/// A backup that was read without an error.
pub struct ScannedBackup {
    /// Its last log index.
    pub index: u64,
    /// The ids of the cluster keys that its credentials and settings need.
    pub key_ids: BTreeSet<u64>,
}

/// Decodes a whole backup, and checks its checksum and the hash of each movement. This writes nothing, and its memory does not
/// grow with the history.
pub fn scan(file: &Path, keys: &BackupKeys, guard: &Guard) -> io::Result<ScannedBackup> {
    let mut from = guard.until_stop(keys.open(file)?);
    let (index, data) =
        cluster::Backup::read(&mut from, replica::scan).map_err(io::Error::other)?;
    let sealed = data.as_deref().into_iter().flat_map(all_sealed);
    let key_ids = sealed.map(|(_, sealed)| sealed.key).collect();
    Ok(ScannedBackup { index, key_ids })
}

/// Restores a backup into a replica of its own below `scratch`. Returns the last log index in it. An error says why no
/// node could restore it.
pub fn check(file: &Path, keys: &BackupKeys, scratch: &Path, guard: &Guard) -> Result<u64, String> {
    let whole = || -> io::Result<u64> {
        let scratch = Scratch::new(scratch.into())?;
        let plain = scratch.0.join("plain");
        let mut file = file;
        if !is_plain(file)? {
            write(&plain, guard, |to| io::copy(&mut keys.open(file)?, to).map(drop))?;
            file = &plain;
        }
        guard.has_room(RESTORED_FACTOR * fs::metadata(file)?.len())?;
        let replica = Replica::open(&scratch.0.join("state"), Arc::default());
        let mut replica = replica.map_err(io::Error::other)?;
        let guarded = |body| -> Box<dyn Read> {
            Box::new(BufReader::with_capacity(BUFFER_BYTES, guard.around(body)))
        };
        let checked =
            cluster::Backup::check(file, &mut replica, &scratch.0.join("snapshot"), guarded);
        checked.map_err(io::Error::other)
    };
    whole().map_err(|error| {
        let verdict = if error.to_string().contains(guard::NO_ROOM) {
            "it cannot be checked"
        } else {
            "it cannot be restored"
        };
        format!("{}: {verdict}: {error}", file.display())
    })
}
