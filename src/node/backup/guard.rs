//! Ends the work on a backup when the node stops, or before the disk is so full that webhooks are refused.

use std::io::{self, Read, Write};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use cluster::durable::free_bytes;
use tokio_util::sync::CancellationToken;

/// Room for the bytes that a store has buffered, and for the node's own writes between two looks.
const MARGIN_BYTES: u64 = 8 << 20;
/// The beginning of the error for a disk without room.
pub(super) const NO_ROOM: &str = "the disk has no room for it";

/// The conditions under which the work may go on.
#[derive(Clone)]
pub struct Guard {
    dir: PathBuf,
    free_bytes_min: u64,
    stop: CancellationToken,
}

/// A file whose reads and writes fail once its guard says so.
pub(super) struct Guarded<F> {
    pub(super) inner: F,
    guard: Guard,
    needs_room: bool,
}

impl Guard {
    /// Keeps `free_bytes_min` free on the disk of `dir`.
    #[must_use]
    pub fn new(dir: &Path, free_bytes_min: u64, stop: CancellationToken) -> Self {
        Self { dir: dir.into(), free_bytes_min, stop }
    }

    /// Returns an error if the work must end, or if so many more bytes do not fit.
    pub(super) fn has_room(&self, bytes: u64) -> io::Result<()> {
        let (free, needed) = (free_bytes(&self.dir), self.free_bytes_min + MARGIN_BYTES + bytes);
        self.is_running()?;
        if free < needed {
            let (dir, free, needed) = (self.dir.display(), free >> 20, needed.div_ceil(1 << 20));
            let retained = if self.free_bytes_min > 0 { ", with ingest.min_free_disk" } else { "" };
            Err(io::Error::other(format!(
                "{NO_ROOM}: {dir} has {free} MiB free, and needs {needed} MiB or more{retained}"
            )))
        } else {
            Ok(())
        }
    }

    pub(super) fn around<F>(&self, inner: F) -> Guarded<F> {
        Guarded { inner, guard: self.clone(), needs_room: true }
    }

    /// Guards work that writes nothing, and so may go on with a full disk.
    pub(super) fn until_stop<F>(&self, inner: F) -> Guarded<F> {
        Guarded { inner, guard: self.clone(), needs_room: false }
    }

    /// The bytes that must be free in a directory besides a backup. The guarded disk also takes a snapshot.
    pub(super) fn reserved_in(&self, dir: &Path, snapshot_bytes: u64) -> io::Result<u64> {
        let is_guarded = dir.metadata()?.dev() == self.dir.metadata()?.dev();
        Ok(if is_guarded { self.free_bytes_min + MARGIN_BYTES + snapshot_bytes } else { 0 })
    }

    fn is_running(&self) -> io::Result<()> {
        if self.stop.is_cancelled() { Err(io::Error::other("the node stops")) } else { Ok(()) }
    }
}

impl<F> Guarded<F> {
    fn check(&self) -> io::Result<()> {
        if self.needs_room { self.guard.has_room(0) } else { self.guard.is_running() }
    }
}

impl<F: Write> Write for Guarded<F> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.check()?;
        self.inner.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

impl<F: Read> Read for Guarded<F> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        self.check()?;
        self.inner.read(into)
    }
}
