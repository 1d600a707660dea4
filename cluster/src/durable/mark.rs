//! A small file that says how far a store was durable. A store that ends before its mark has lost data.
//!
//! A mark is written after the sync of its store, and needs no sync of its own. A crash can leave it old or unreadable, but never
//! ahead of the store. So a crash is not taken for damage, and an unreadable mark counts as none.
//!
//! ```text
//! numbers: u64 LE each  crc32 of these: u32 LE
//! ```

use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use super::DbError;

/// An open mark of `N` numbers.
#[derive(Debug)]
pub struct Mark<const N: usize> {
    file: File,
    path: PathBuf,
}

impl<const N: usize> Mark<N> {
    /// Reads the numbers in a file; `None` if it is missing or unreadable.
    #[must_use]
    pub fn read(path: &Path) -> Option<[u64; N]> {
        Self::parse(&fs::read(path).ok()?)
    }

    /// Opens or creates a file, and sets its numbers.
    pub fn create(path: &Path, numbers: [u64; N]) -> Result<Self, DbError> {
        let file = File::options().write(true).create(true).truncate(false).open(path);
        let file = file.map_err(|source| DbError::io("cannot create", path, source))?;
        let mark = Self { file, path: path.to_owned() };
        mark.set(numbers).map(|()| mark)
    }

    /// Overwrites the numbers. The kernel brings them to the disk within about 30 seconds.
    pub fn set(&self, numbers: [u64; N]) -> Result<(), DbError> {
        let written = self.file.write_all_at(&Self::encode(numbers), 0);
        written.map_err(|source| DbError::io("cannot write to", &self.path, source))
    }

    /// Replaces a file, and returns once its numbers are durable.
    pub fn write_durably(path: &Path, numbers: [u64; N]) -> Result<(), DbError> {
        let written = super::write_private(path, &Self::encode(numbers));
        written.map_err(|source| DbError::io("cannot write to", path, source))
    }

    fn encode(numbers: [u64; N]) -> Vec<u8> {
        let body = numbers.map(u64::to_le_bytes);
        [body.as_flattened(), &crc32fast::hash(body.as_flattened()).to_le_bytes()].concat()
    }

    pub(crate) fn parse(bytes: &[u8]) -> Option<[u64; N]> {
        let (body, crc) = bytes.split_last_chunk()?;
        let numbers: [[u8; 8]; N] = body.as_chunks().0.try_into().ok()?;
        (crc32fast::hash(body) == u32::from_le_bytes(*crc)).then(|| numbers.map(u64::from_le_bytes))
    }
}
