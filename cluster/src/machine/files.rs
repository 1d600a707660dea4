//! Stores snapshots as plain files, because the database handles hundreds of megabytes badly.
//!
//! ```text
//! "SRAFTSNP"  header length: u32 LE  header (see codec)  body  crc32 of all before: u32 LE
//! ```
//!
//! A file gets its final name only once all of it is on disk. So if a file with a final name does not match its
//! checksum, it was damaged later. It is refused and not skipped, because an older snapshot may end before the first
//! entry of the log.
//!
//! A backup has the same layout but begins with "SRAFTBAK", and its body is in transfer form.

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::{self, BufReader, BufWriter, Read, Seek, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::Halt;
use crate::codec;
use crate::durable::{create_dir, free_bytes, sync_dir};
use crate::error::NodeStartError;
use crate::form;
use crate::types::SnapshotMeta;

/// The first bytes of a file, which give its type.
type Magic = [u8; 8];
const SNAPSHOT: Magic = *b"SRAFTSNP";
pub(crate) const BACKUP: Magic = *b"SRAFTBAK";
const CRC_BYTES: u64 = 4;
const HEADER_BYTES_MAX: u32 = 1024 * 1024;
const UNFINISHED: &str = "tmp";
/// The most bytes of a snapshot that are written before a sync. With a single sync at the end, another thread that
/// syncs a few bytes meanwhile would wait for hundreds of megabytes.
const UNSYNCED_BYTES_MAX: usize = 8 * 1024 * 1024;

/// The data of a snapshot besides the machine's state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SnapshotHeader {
    pub(crate) last: Option<form::LogId>,
    pub(crate) members: form::MembersAt,
    /// The cluster time. It must not go back after a restore either.
    pub(crate) at_ms: u64,
}

impl SnapshotHeader {
    pub(crate) fn meta(&self) -> Result<SnapshotMeta, form::Invalid> {
        Ok(SnapshotMeta {
            last_log_id: self.last.map(Into::into),
            last_membership: self.members.clone().try_into()?,
        })
    }

    fn order(&self) -> Option<(u64, u64)> {
        self.last.map(|id| (id.index, id.term))
    }
}

/// A complete snapshot, in local form.
#[derive(Debug, Clone)]
pub(crate) struct StoredSnapshot {
    pub(crate) header: SnapshotHeader,
    path: PathBuf,
    /// Kept open, so that the file can be read to its end even after a newer snapshot has replaced it.
    file: Arc<File>,
    body: (u64, u64),
}

/// A file with a temporary name. It is deleted when this value is dropped.
#[derive(Debug)]
struct Unfinished(PathBuf);

/// A snapshot from a peer, in transfer form.
#[derive(Debug)]
pub(crate) struct ReceivedSnapshot {
    pub(crate) header: SnapshotHeader,
    file: Unfinished,
}

/// A complete and durable snapshot in local form that does not have its final name yet.
#[derive(Debug)]
pub(crate) struct Prepared {
    stored: StoredSnapshot,
    _file: Unfinished,
}

/// The directory of snapshots, and the newest one in it.
#[derive(Debug)]
pub(crate) struct Files {
    dir: PathBuf,
    newest: Mutex<Option<StoredSnapshot>>,
    unfinished: AtomicU64,
}

impl Files {
    /// Opens the directory, removes unfinished and outdated files, and checks every byte of the newest snapshot.
    pub(crate) fn open(dir: &Path) -> Result<Self, NodeStartError> {
        create_dir(dir)?;
        let mut named = Vec::new();
        for entry in fs::read_dir(dir)? {
            let path = entry?.path();
            match path.extension().and_then(|extension| extension.to_str()) {
                Some(UNFINISHED) => fs::remove_file(&path)?,
                Some("snapshot") => named.push(path),
                _ => {}
            }
        }
        named.sort();
        let newest = named.pop();
        for path in named {
            fs::remove_file(path)?;
        }
        sync_dir(dir)?;
        let refuse = |path: PathBuf| {
            StoredSnapshot::open(&path, SNAPSHOT)
                .and_then(|stored| stored.verify().map(|()| stored))
                .map_err(|Halt(what)| NodeStartError::Snapshot { path, what })
        };
        let newest = Mutex::new(newest.map(refuse).transpose()?);
        Ok(Self { dir: dir.to_owned(), newest, unfinished: AtomicU64::new(0) })
    }

    /// The newest complete snapshot.
    pub(crate) fn newest(&self) -> Option<StoredSnapshot> {
        self.newest.lock().clone()
    }

    /// Checks that the newest snapshot is still on the disk, and unchanged.
    pub(crate) fn scrub(&self) -> Result<(), Halt> {
        // The lock keeps a newer snapshot from removing the file meanwhile.
        let newest =
            self.newest.lock().as_ref().map(|snapshot| (snapshot.clone(), snapshot.path.exists()));
        let Some((stored, exists)) = newest else { return Ok(()) };
        let checked = if exists { stored.verify() } else { Err(Halt("it was deleted".to_owned())) };
        checked.map_err(|reason| Halt(format!("{} is damaged: {reason}", stored.path.display())))
    }

    /// The bytes that the next snapshot is taken to need: a quarter more than the newest.
    pub(crate) fn next_bytes(&self) -> u64 {
        self.newest().map_or(0, |newest| newest.body.1 + newest.body.1 / 4)
    }

    /// Returns true if the disk has room for another snapshot.
    pub(crate) fn has_room(&self) -> bool {
        free_bytes(&self.dir) >= self.next_bytes()
    }

    /// Writes a snapshot and returns once it is durable. It becomes the newest, unless a newer one exists. Older ones
    /// are removed.
    pub(crate) fn write(
        &self,
        header: &SnapshotHeader,
        body: impl FnOnce(&mut dyn Write) -> Result<(), Halt>,
    ) -> Result<StoredSnapshot, Halt> {
        self.name(self.prepare(header, body)?)
    }

    /// Writes a snapshot and returns once it is durable.
    pub(crate) fn prepare(
        &self,
        header: &SnapshotHeader,
        body: impl FnOnce(&mut dyn Write) -> Result<(), Halt>,
    ) -> Result<Prepared, Halt> {
        let unfinished = self.unfinished();
        let file = Steady { file: File::create(&unfinished.0)?, unsynced: 0 };
        let file = write_file(SNAPSHOT, BufWriter::new(file), header, body)?;
        let file = file.into_inner().map_err(|error| Halt(error.to_string()))?;
        file.file.sync_all()?;
        Ok(Prepared { stored: StoredSnapshot::open(&unfinished.0, SNAPSHOT)?, _file: unfinished })
    }

    /// Gives a snapshot its final name. It becomes the newest, unless a newer one exists. Older ones are removed.
    pub(crate) fn name(&self, prepared: Prepared) -> Result<StoredSnapshot, Halt> {
        let mut stored = prepared.stored;
        let (index, term) = stored.header.order().unwrap_or_default();
        let name = self.dir.join(format!("{index:020}-{term:020}.snapshot"));
        fs::rename(&stored.path, &name)?;
        sync_dir(&self.dir)?;
        stored.path = name;
        self.publish(&stored)?;
        Ok(stored)
    }

    /// Returns true if the snapshot lies in this directory and not in that of another node.
    pub(crate) fn owns(&self, stored: &StoredSnapshot) -> bool {
        stored.path.parent() == Some(self.dir.as_path())
    }

    /// Creates a file for a snapshot from a peer.
    pub(crate) fn receive(&self, header: SnapshotHeader) -> io::Result<(ReceivedSnapshot, File)> {
        let unfinished = self.unfinished();
        let file = File::create(&unfinished.0)?;
        Ok((ReceivedSnapshot { header, file: unfinished }, file))
    }

    fn publish(&self, stored: &StoredSnapshot) -> io::Result<()> {
        let mut newest = self.newest.lock();
        let old = match newest.take() {
            Some(other) if other.header.order() > stored.header.order() => {
                *newest = Some(other);
                stored.path.clone()
            }
            Some(other) if other.path != stored.path => {
                *newest = Some(stored.clone());
                other.path
            }
            _ => {
                *newest = Some(stored.clone());
                return Ok(());
            }
        };
        match fs::remove_file(old) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => sync_dir(&self.dir),
        }
    }

    fn unfinished(&self) -> Unfinished {
        let number = self.unfinished.fetch_add(1, Ordering::Relaxed);
        Unfinished(self.dir.join(format!("{number}.{UNFINISHED}")))
    }
}

/// Writes a whole file: type, header, body and checksum.
pub(crate) fn write_file<W: Write>(
    magic: Magic,
    to: W,
    header: &SnapshotHeader,
    body: impl FnOnce(&mut dyn Write) -> Result<(), Halt>,
) -> Result<W, Halt> {
    let mut file = Summed { inner: to, crc: crc32fast::Hasher::new() };
    let header = codec::encode(header);
    let length = u32::try_from(header.len()).map_err(|error| Halt(error.to_string()))?;
    file.write_all(&magic)?;
    file.write_all(&length.to_le_bytes())?;
    file.write_all(&header)?;
    body(&mut file)?;
    let Summed { inner: mut to, crc } = file;
    to.write_all(&crc.finalize().to_le_bytes())?;
    Ok(to)
}

fn read_header(from: &mut dyn Read, magic: Magic) -> Result<SnapshotHeader, Halt> {
    let mut found = Magic::default();
    from.read_exact(&mut found)?;
    if found != magic {
        let magic = String::from_utf8_lossy(&magic);
        return Err(Halt(format!("it does not begin with {magic}")));
    }
    let mut length = [0; 4];
    from.read_exact(&mut length)?;
    let length = u32::from_le_bytes(length);
    if length > HEADER_BYTES_MAX {
        return Err(Halt(format!("its header claims {length} bytes")));
    }
    let mut header = Vec::new();
    from.take(u64::from(length)).read_to_end(&mut header)?;
    codec::decode(&header).map_err(|error| Halt(error.to_string()))
}

/// Reads a backup in one pass, and compares its checksum. `body` need not read to the end.
pub(crate) fn read_backup<T>(
    from: &mut dyn Read,
    body: impl FnOnce(&mut dyn Read) -> Result<T, Halt>,
) -> Result<(SnapshotHeader, T), Halt> {
    let mut first = [0_u8; 4];
    from.read_exact(&mut first)?;
    let inner = BeforeChecksum { from, held: VecDeque::from(first) };
    let summed = Summed { inner, crc: crc32fast::Hasher::new() };
    let mut file = BufReader::with_capacity(64 * 1024, summed);
    let header = read_header(&mut file, BACKUP)?;
    let content = body(&mut file)?;
    io::copy(&mut file, &mut io::sink())?;
    let Summed { inner: end, crc } = file.into_inner();
    if end.held != crc.finalize().to_le_bytes() {
        return Err(Halt("it does not match its checksum".to_owned()));
    }
    Ok((header, content))
}

impl StoredSnapshot {
    fn open(path: &Path, magic: Magic) -> Result<Self, Halt> {
        let mut file = File::open(path)?;
        let header = read_header(&mut file, magic)?;
        let from = file.stream_position()?;
        let to = file.metadata()?.len().checked_sub(CRC_BYTES).filter(|to| *to >= from);
        let to = to.ok_or_else(|| Halt("it is cut short".to_owned()))?;
        Ok(Self { header, path: path.to_owned(), file: Arc::new(file), body: (from, to) })
    }

    /// Opens a backup and checks every byte of it.
    pub(crate) fn open_backup(path: &Path) -> Result<Self, Halt> {
        let stored = Self::open(path, BACKUP)?;
        stored.verify()?;
        Ok(stored)
    }

    /// Reads the whole file and compares the checksum.
    pub(crate) fn verify(&self) -> Result<(), Halt> {
        let (_, to) = self.body;
        let mut crc = Summed { inner: io::sink(), crc: crc32fast::Hasher::new() };
        let mut from = self.read_at(0, to);
        io::copy(&mut from, &mut crc)?;
        let mut expected = [0; 4];
        self.read_at(to, to + CRC_BYTES).read_exact(&mut expected)?;
        if crc.crc.finalize() == u32::from_le_bytes(expected) {
            return Ok(());
        }
        Err(Halt("it does not match its checksum".to_owned()))
    }

    /// The size of the machine's state.
    pub(crate) const fn bytes(&self) -> u64 {
        self.body.1 - self.body.0
    }

    /// The machine's state, in local form.
    pub(crate) fn body(&self) -> impl Read + use<> {
        let (from, to) = self.body;
        self.read_at(from, to)
    }

    /// Reads a range of the file. Every reader has its own position, although the file is open only once.
    fn read_at(&self, from: u64, to: u64) -> impl Read + use<> {
        BufReader::with_capacity(64 * 1024, FileRange { file: Arc::clone(&self.file), from, to })
    }
}

impl ReceivedSnapshot {
    /// Checks the received file as a backup and opens it. The file is deleted from its directory, but can still be
    /// read.
    pub(crate) fn backup(self) -> Result<StoredSnapshot, Halt> {
        StoredSnapshot::open_backup(&self.file.0)
    }

    /// Reads the received bytes from the start.
    pub(crate) fn body(&self) -> io::Result<impl Read + use<>> {
        Ok(BufReader::new(File::open(&self.file.0)?))
    }
}

impl Prepared {
    /// The machine's state, in local form.
    pub(crate) fn body(&self) -> impl Read + use<> {
        self.stored.body()
    }
}

impl Drop for Unfinished {
    fn drop(&mut self) {
        // If the file was given its final name, there is nothing to remove.
        let _ = fs::remove_file(&self.0);
    }
}

/// A range of a file.
struct FileRange {
    file: Arc<File>,
    from: u64,
    to: u64,
}

impl Read for FileRange {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        use std::os::unix::fs::FileExt;
        let left = usize::try_from(self.to - self.from).unwrap_or(usize::MAX);
        let want = to.len().min(left);
        let Some(to) = to.get_mut(..want) else { return Ok(0) };
        let read = self.file.read_at(to, self.from)?;
        self.from += u64::try_from(read).map_err(io::Error::other)?;
        Ok(read)
    }
}

/// A file that is synced while it grows.
struct Steady {
    file: File,
    unsynced: usize,
}

impl Write for Steady {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.file.write(bytes)?;
        self.unsynced += written;
        if self.unsynced >= UNSYNCED_BYTES_MAX {
            self.file.sync_data()?;
            self.unsynced = 0;
        }
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// Holds back the last bytes of a stream, so that a body that is too short cannot continue into the checksum.
struct BeforeChecksum<R> {
    from: R,
    held: VecDeque<u8>,
}

impl<R: Read> Read for BeforeChecksum<R> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        let length = self.from.read(bytes)?;
        let (filled, _) = bytes.split_at_mut(length);
        self.held.write_all(filled)?;
        self.held.read_exact(filled)?;
        Ok(length)
    }
}

/// Computes the checksum of the bytes that pass through it.
struct Summed<F> {
    inner: F,
    crc: crc32fast::Hasher,
}

impl<R: Read> Read for Summed<R> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        let read = self.inner.read(bytes)?;
        self.crc.update(bytes.get(..read).unwrap_or_default());
        Ok(read)
    }
}

impl<W: Write> Write for Summed<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.inner.write(bytes)?;
        self.crc.update(bytes.get(..written).unwrap_or_default());
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn header(index: u64) -> SnapshotHeader {
        SnapshotHeader {
            last: Some(form::LogId { term: 1, index }),
            at_ms: index,
            ..SnapshotHeader::default()
        }
    }

    fn write(files: &Files, index: u64) -> StoredSnapshot {
        files
            .write(&header(index), |to| Ok(to.write_all(format!("state at {index}").as_bytes())?))
            .unwrap()
    }

    fn names(dir: &Path) -> Vec<String> {
        let names = fs::read_dir(dir).unwrap();
        names.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
    }

    // A node that starts from a snapshot that is older than the start of its log has lost entries.
    #[test]
    fn the_newest_is_found_again_and_the_rest_removed() {
        let dir = tempfile::tempdir().unwrap();
        let files = Files::open(dir.path()).unwrap();
        assert!(files.newest().is_none());
        let first = write(&files, 7);
        write(&files, 9);
        write(&files, 8);
        assert_eq!(files.newest().unwrap().header, header(9), "an older one came late");
        let mut state = String::new();
        first.body().read_to_string(&mut state).unwrap();
        assert_eq!(state, "state at 7", "one that is being sent is read to its end");

        fs::write(dir.path().join("3.tmp"), b"half of a snapshot").unwrap();
        let files = Files::open(dir.path()).unwrap();
        assert_eq!(files.newest().unwrap().header, header(9));
        assert_eq!(names(dir.path()).len(), 1);
    }

    // A damaged snapshot must stop the start, because half a state looks like a whole one.
    #[test]
    fn a_damaged_snapshot_is_refused_wherever_it_was_hit() {
        let dir = tempfile::tempdir().unwrap();
        let files = Files::open(dir.path()).unwrap();
        let path = write(&files, 7).path;
        let whole = fs::read(&path).unwrap();
        for at in 0..whole.len() {
            let mut damaged = whole.clone();
            damaged[at] ^= 0x10;
            fs::write(&path, &damaged).unwrap();
            assert!(
                matches!(Files::open(dir.path()), Err(NodeStartError::Snapshot { .. })),
                "byte {at}"
            );
            fs::write(&path, &whole[..at]).unwrap();
            assert!(
                matches!(Files::open(dir.path()), Err(NodeStartError::Snapshot { .. })),
                "cut at {at}"
            );
        }
    }

    // A damaged backup would push a good one out.
    #[test]
    fn one_pass_finds_any_damage_of_a_backup() {
        let whole =
            write_file(BACKUP, Vec::new(), &header(7), |to| Ok(to.write_all(b"state")?)).unwrap();
        let read = |mut bytes: &[u8]| read_backup(&mut bytes, |_| Ok(()));
        assert_eq!(read(&whole), Ok((header(7), ())));
        let body = read_backup(&mut whole.as_slice(), |from| Ok(io::read_to_string(from)?));
        assert_eq!(body.unwrap().1, "state");
        for at in 0..whole.len() {
            let mut damaged = whole.clone();
            damaged[at] ^= 0x10;
            assert!(read(&damaged).is_err() && read(&whole[..at]).is_err(), "byte {at}");
        }
    }

    // A snapshot that could not be written must leave no file that looks like one.
    #[test]
    fn a_failed_write_leaves_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let files = Files::open(dir.path()).unwrap();
        let failed = files.write(&header(1), |_| Err(Halt("no".to_owned())));
        assert_eq!(failed.unwrap_err(), Halt("no".to_owned()));
        drop(files.receive(header(2)).unwrap());
        assert!(names(dir.path()).is_empty());
    }
}
