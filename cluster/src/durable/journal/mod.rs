//! Stores records in append-only files, for data that are removed in the order in which they came. Each byte is written once,
//! where sled writes it four to seven times. All keys are in memory.
//!
//! A file is a sequence of frames, and a frame is one batch. Numbers are little-endian.
//!
//! ```text
//! frame   length of the body: u64  synced: u64  crc32 of the body: u32  crc32 of these and the frame's offset: u32  body
//! body    for each key:  length of the key: u8  key  0 if removed, else 1 + length of the value: u64  value
//! ```
//!
//! `synced` is the number of the file's bytes that were durable when the frame was written. It tells damage from a write that a
//! power loss has cut off: a frame that cannot be read is damaged if a later frame says that it was durable.
//!
//! A file is removed once it is the oldest and none of its values is current.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use parking_lot::Mutex;

use super::{DbError, KeyValue, WriteBatch, create_dir, sync_data, sync_dir, wide};

/// The name of a file ends with this. Another layout needs another ending.
const ENDING: &str = ".frames";
const HEAD_BYTES: usize = 24;
/// A file is full when it has a quarter of the current bytes, within these bounds. So little room is wasted.
const FILE_BYTES_MIN: u64 = 256 << 10;
const FILE_BYTES_MAX: u64 = 32 << 20;

/// The files in a directory. One thread writes at a time, and any number may read meanwhile.
#[derive(Debug)]
pub(crate) struct Journal {
    dir: PathBuf,
    /// The first of the long-lived keys, of which there are few. Each new file repeats their records, so that old files
    /// can be removed.
    lasting: &'static [u8],
    index: Mutex<Index>,
    newest: Mutex<NewestFile>,
}

#[derive(Debug, Default)]
struct Index {
    positions: BTreeMap<Vec<u8>, ValuePosition>,
    /// The bytes of current keys and values, by the number of each file that exists.
    current: BTreeMap<u64, u64>,
}

#[derive(Debug, Clone, Copy)]
struct ValuePosition {
    file: u64,
    offset: u64,
    length: usize,
    crc: u32,
}

#[derive(Debug)]
struct NewestFile {
    file: File,
    number: u64,
    end: u64,
    synced: u64,
}

impl Journal {
    /// Creates an empty journal in a directory that does not exist.
    pub(crate) fn create(dir: &Path, lasting: &'static [u8]) -> Result<Self, DbError> {
        let created = create_dir(dir).and_then(|()| NewestFile::create(dir, 0));
        let newest = created.map_err(|source| DbError::io("cannot create", dir, source))?;
        let index = Index { current: [(0, 0)].into(), ..Index::default() };
        Ok(Self { dir: dir.to_owned(), lasting, index: index.into(), newest: newest.into() })
    }

    /// Opens a journal and checks every byte. Removes a last write that was cut off, and refuses any other damage.
    /// `marked` is an earlier [`Journal::durable_end`].
    pub(crate) fn open(
        dir: &Path,
        lasting: &'static [u8],
        marked: [u64; 2],
    ) -> Result<Self, DbError> {
        let failed = |source| DbError::io("cannot open", dir, source);
        let corrupt = |what: String| DbError::Corrupt { dir: dir.to_owned(), what };
        let numbers = numbers(dir).map_err(failed)?;
        let (Some(&first), Some(&last)) = (numbers.iter().min(), numbers.iter().max()) else {
            return Err(corrupt("it has no files".into()));
        };
        let (mut index, mut end, mut unsure) = (Index::default(), 0, Vec::new());
        for number in first..=last {
            if !numbers.contains(&number) {
                return Err(corrupt(format!("the file {} is missing", name(number))));
            }
            let bytes = fs::read(dir.join(name(number))).map_err(failed)?;
            let read = index.add_file(number, &bytes);
            (end, unsure) = (read.end, bytes.get(read).unwrap_or_default().to_vec());
            if end < bytes.len() && (number < last || was_durable(&bytes, end)) {
                return Err(corrupt(format!("{} cannot be read from byte {end}", name(number))));
            }
        }
        check_end(dir, [last, wide(end)], marked)?;
        let file = File::options().write(true).open(dir.join(name(last))).map_err(failed)?;
        // After a failed sync, the kernel may show bytes that it will never write. So they are written again.
        file.write_all_at(&unsure, wide(end - unsure.len())).map_err(failed)?;
        let end = wide(end);
        file.set_len(end).and_then(|()| file.sync_all()).map_err(failed)?;
        sync_dir(dir).map_err(failed)?;
        let newest = NewestFile { file, number: last, end, synced: end };
        Ok(Self { dir: dir.to_owned(), lasting, index: index.into(), newest: newest.into() })
    }

    /// The number of the newest file, and its durable bytes.
    pub(crate) fn durable_end(&self) -> [u64; 2] {
        let newest = self.newest.lock();
        [newest.number, newest.synced]
    }

    /// Checks every durable byte of a journal that is in use.
    pub(crate) fn scrub(&self) -> Result<(), DbError> {
        let [last, synced] = self.durable_end();
        let files: Vec<u64> =
            self.index.lock().current.range(..=last).map(|entry| *entry.0).collect();
        for number in files {
            let bytes = match fs::read(self.dir.join(name(number))) {
                Ok(bytes) => bytes,
                Err(_) if !self.index.lock().current.contains_key(&number) => continue,
                Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
                Err(source) => return Err(DbError::io("cannot read", &self.dir, source)),
            };
            let end = wide(Index::default().add_file(number, &bytes).end);
            let durable =
                if number == last { synced } else { wide(bytes.len()).max(FILE_BYTES_MIN) };
            check_end(&self.dir, [number, end], [number, durable])?;
        }
        Ok(())
    }

    /// Gives the directory another name, durably.
    pub(crate) fn rename(mut self, dir: &Path) -> io::Result<Self> {
        fs::rename(&self.dir, dir)?;
        sync_dir(dir.parent().unwrap_or(dir))?;
        dir.clone_into(&mut self.dir);
        Ok(self)
    }

    /// Writes a batch: after a crash, all of it is there or nothing. It is durable once [`Journal::make_durable`] has returned.
    pub(crate) fn write(&self, mut batch: WriteBatch) -> Result<(), DbError> {
        let failed = |source| DbError::io("cannot write to", &self.dir, source);
        let mut newest = self.newest.lock();
        let current: u64 = self.index.lock().current.values().sum();
        if newest.end >= (current / 4).clamp(FILE_BYTES_MIN, FILE_BYTES_MAX) {
            newest.sync().map_err(failed)?;
            *newest = NewestFile::create(&self.dir, newest.number + 1).map_err(failed)?;
            self.index.lock().current.insert(newest.number, 0);
            self.repeat_lasting(&mut batch)?;
        }
        let frame = frame(&batch, newest.end, newest.synced)?;
        newest.file.write_all_at(&frame, newest.end).map_err(failed)?;
        let body = frame.get(HEAD_BYTES..).unwrap_or_default();
        let changes = changes(body, newest.number, newest.end + wide(HEAD_BYTES));
        self.index.lock().apply(changes.unwrap_or_default());
        newest.end += wide(frame.len());
        Ok(())
    }

    /// Returns once everything written before the call survives a power loss. Then removes the files that are not needed.
    pub(crate) fn make_durable(&self) -> Result<(), DbError> {
        let failed = |what| move |source| DbError::io(what, &self.dir, source);
        self.newest.lock().sync().map_err(failed("cannot sync"))?;
        while let Some(number) = self.needless_file() {
            self.index.lock().current.remove(&number);
            // Sync the directory after each removal. Otherwise a power loss could bring back an older file without the
            // newer ones.
            let removed = fs::remove_file(self.dir.join(name(number)));
            removed.and_then(|()| sync_dir(&self.dir)).map_err(failed("cannot remove from"))?;
        }
        Ok(())
    }

    /// The file that the next [`Journal::make_durable`] removes first.
    pub(crate) fn needless_file(&self) -> Option<u64> {
        let index = self.index.lock();
        let (number, bytes) = index.current.first_key_value()?;
        (*bytes == 0 && index.current.len() > 1).then_some(*number)
    }

    /// The least key in `from..to`, and its value.
    pub(crate) fn first(&self, from: &[u8], to: &[u8]) -> Result<Option<KeyValue>, DbError> {
        let failed = |source| DbError::io("cannot read", &self.dir, source);
        let (key, position, file) = {
            let index = self.index.lock();
            let found = index.positions.range(from.to_vec()..).next();
            let Some((key, position)) = found.filter(|(key, _)| key.as_slice() < to) else {
                return Ok(None);
            };
            // Open it under the lock, so that it is not removed before.
            (
                key.clone(),
                *position,
                File::open(self.dir.join(name(position.file))).map_err(failed)?,
            )
        };
        let mut value = vec![0; position.length];
        file.read_exact_at(&mut value, position.offset).map_err(failed)?;
        if crc32fast::hash(&value) == position.crc {
            return Ok(Some((key, value)));
        }
        let what = format!("{} has changed at byte {}", name(position.file), position.offset);
        Err(DbError::Corrupt { dir: self.dir.clone(), what })
    }

    fn repeat_lasting(&self, batch: &mut WriteBatch) -> Result<(), DbError> {
        let mut from = self.lasting.to_vec();
        while let Some((key, value)) = self.first(&from, &[u8::MAX])? {
            from = [&key[..], &[0]].concat();
            batch.0.entry(key).or_insert(Some(value));
        }
        Ok(())
    }
}

impl Drop for Journal {
    /// Appends an empty frame, which records that the last real frame was durable. Otherwise damage to that frame would
    /// look like an interrupted write.
    fn drop(&mut self) {
        let newest = self.newest.lock();
        if let Ok(frame) = frame(&WriteBatch::default(), newest.end, newest.synced) {
            let _ = newest.file.write_all_at(&frame, newest.end);
        }
    }
}

impl NewestFile {
    fn create(dir: &Path, number: u64) -> io::Result<Self> {
        let file = File::create_new(dir.join(name(number)))?;
        sync_dir(dir)?;
        Ok(Self { file, number, end: 0, synced: 0 })
    }

    fn sync(&mut self) -> io::Result<()> {
        sync_data(&self.file)?;
        self.synced = self.end;
        Ok(())
    }
}

/// A key, and the place of its new value. `None` if it is removed.
type Change = (Vec<u8>, Option<ValuePosition>);

impl Index {
    /// Indexes the readable frames of a file. Returns the range of their last bytes, which no frame confirms as
    /// durable.
    fn add_file(&mut self, number: u64, bytes: &[u8]) -> Range<usize> {
        self.current.insert(number, 0);
        let (mut offset, mut synced) = (0, 0);
        while let Some(head) = FrameHead::at(bytes, offset)
            && let Some(body) = head.body(bytes, offset)
            && let Some(changes) = changes(body, number, wide(offset + HEAD_BYTES))
        {
            self.apply(changes);
            offset += HEAD_BYTES + body.len();
            synced = usize::try_from(head.synced).unwrap_or(0);
        }
        synced..offset
    }

    fn apply(&mut self, changes: Vec<Change>) {
        for (key, position) in changes {
            let key_bytes = key.len();
            let size = |position: ValuePosition| wide(1 + key_bytes + position.length);
            let previous = match position {
                Some(position) => {
                    *self.current.entry(position.file).or_default() += size(position);
                    self.positions.insert(key, position)
                }
                None => self.positions.remove(&key),
            };
            if let Some(previous) = previous {
                *self.current.entry(previous.file).or_default() -= size(previous);
            }
        }
    }
}

/// The fields before the body of a frame.
struct FrameHead {
    length: u64,
    synced: u64,
    crc: u32,
}

impl FrameHead {
    fn to_bytes(&self, offset: u64) -> Vec<u8> {
        let (length, synced) = (self.length.to_le_bytes(), self.synced.to_le_bytes());
        let fields = [&length[..], &synced, &self.crc.to_le_bytes()].concat();
        let crc = crc32fast::hash(&[&fields[..], &offset.to_le_bytes()].concat());
        [&fields[..], &crc.to_le_bytes()].concat()
    }

    /// The head at an offset of a file, if one was written there.
    fn at(bytes: &[u8], offset: usize) -> Option<Self> {
        let written = bytes.get(offset..)?.get(..HEAD_BYTES)?;
        let (length, rest) = written.split_first_chunk()?;
        let (synced, rest) = rest.split_first_chunk()?;
        let (length, synced) = (u64::from_le_bytes(*length), u64::from_le_bytes(*synced));
        let head = Self { length, synced, crc: u32::from_le_bytes(*rest.first_chunk()?) };
        (synced <= wide(offset) && head.to_bytes(wide(offset)) == written).then_some(head)
    }

    /// The body of the frame with this head and offset, if it is whole.
    fn body<'a>(&self, bytes: &'a [u8], offset: usize) -> Option<&'a [u8]> {
        let body = bytes.get(offset + HEAD_BYTES..)?.get(..usize::try_from(self.length).ok()?)?;
        (crc32fast::hash(body) == self.crc).then_some(body)
    }
}

fn frame(batch: &WriteBatch, offset: u64, synced: u64) -> Result<Vec<u8>, DbError> {
    let sizes =
        batch.0.iter().map(|(key, value)| 9 + key.len() + value.as_ref().map_or(0, Vec::len));
    let mut frame = Vec::with_capacity(HEAD_BYTES + sizes.sum::<usize>());
    frame.resize(HEAD_BYTES, 0);
    for (key, value) in &batch.0 {
        let too_long = |_| DbError::KeyTooLong { key_bytes: key.len(), record_bytes_max: 255 };
        frame.push(u8::try_from(key.len()).map_err(too_long)?);
        frame.extend_from_slice(key);
        let length = value.as_ref().map_or(0, |value| 1 + wide(value.len()));
        frame.extend_from_slice(&length.to_le_bytes());
        frame.extend_from_slice(value.as_deref().unwrap_or_default());
    }
    let (head, body) = frame.split_at_mut(HEAD_BYTES);
    let fields = FrameHead { length: wide(body.len()), synced, crc: crc32fast::hash(body) };
    head.copy_from_slice(&fields.to_bytes(offset));
    Ok(frame)
}

/// The changes in a body that lies at an offset of a file. `None` if it is no body.
fn changes(body: &[u8], file: u64, offset: u64) -> Option<Vec<Change>> {
    let (mut changes, mut rest) = (Vec::new(), body);
    while let Some((key_length, behind)) = rest.split_first() {
        let (key, behind) = behind.split_at_checked(usize::from(*key_length))?;
        let (length, behind) = behind.split_first_chunk()?;
        let length = usize::try_from(u64::from_le_bytes(*length)).ok()?.checked_sub(1);
        let offset = offset + wide(body.len() - behind.len());
        let value;
        (value, rest) = behind.split_at_checked(length.unwrap_or(0))?;
        let position = length.map(|length| ValuePosition {
            file,
            offset,
            length,
            crc: crc32fast::hash(value),
        });
        changes.push((key.to_vec(), position));
    }
    Some(changes)
}

/// Returns an error if the readable frames end before a durable position. Both are a file's number and an offset.
fn check_end(dir: &Path, end: [u64; 2], durable: [u64; 2]) -> Result<(), DbError> {
    if end >= durable {
        return Ok(());
    }
    let [number, offset] = end;
    Err(DbError::corrupt(
        dir,
        format!("synced writes after byte {offset} of {} are lost", name(number)),
    ))
}

/// Returns true if a later frame says that the byte at this offset was durable.
fn was_durable(bytes: &[u8], offset: usize) -> bool {
    let mut later = (offset + 1..bytes.len()).filter_map(|at| FrameHead::at(bytes, at));
    later.any(|head| head.synced > wide(offset))
}

/// Reads arbitrary bytes as a file and as the body of a frame.
///
/// # Panics
/// If a value would lie outside of them.
#[cfg(feature = "fuzzing")]
pub(crate) fn read_any(bytes: &[u8]) {
    let mut index = Index::default();
    was_durable(bytes, index.add_file(0, bytes).end);
    index.apply(changes(bytes, 0, 0).unwrap_or_default());
    let is_within =
        |position: &ValuePosition| position.offset + wide(position.length) <= wide(bytes.len());
    assert!(index.positions.values().all(is_within), "a value lies outside of its file");
}

fn name(number: u64) -> String {
    format!("{number:012}{ENDING}")
}

fn numbers(dir: &Path) -> io::Result<Vec<u64>> {
    let mut numbers = Vec::new();
    for entry in fs::read_dir(dir)? {
        let name = entry?.file_name();
        let number = name.to_str().and_then(|name| name.strip_suffix(ENDING)?.parse::<u64>().ok());
        numbers.extend(number);
    }
    Ok(numbers)
}

#[cfg(test)]
mod tests;
