//! The thread that applies commands.
//!
//! One thread is faster than tokio's pool, whose threads take turns. The allocator has a heap for each thread, so one thread
//! keeps the state in one heap.

use std::io;
use std::sync::mpsc;

use bytes::Bytes;
use tokio::sync::oneshot;

use super::shared::SharedMachine;
use super::{CommittedCommand, Halt};

/// A committed command that owns its bytes.
pub(super) struct Stamped {
    pub(super) index: u64,
    pub(super) at_ms: u64,
    pub(super) bytes: Bytes,
}

/// Applies commands to a machine, and returns its replies.
pub(super) fn apply(machine: &dyn SharedMachine, all: &[Stamped]) -> Result<Vec<Vec<u8>>, Halt> {
    let entries = all.iter().map(|Stamped { index, at_ms, bytes }| CommittedCommand {
        index: *index,
        at_ms: *at_ms,
        command: bytes,
    });
    machine.apply(&entries.collect::<Vec<_>>())
}

/// The handle of the thread, which runs jobs in order. It ends when this is dropped.
pub(super) struct Applier(mpsc::Sender<Box<dyn FnOnce() + Send>>);

impl Applier {
    pub(super) fn start() -> io::Result<Self> {
        let (jobs, waiting) = mpsc::channel::<Box<dyn FnOnce() + Send>>();
        let run = move || waiting.iter().for_each(|job| job());
        std::thread::Builder::new().name("raft-apply".to_owned()).spawn(run)?;
        Ok(Self(jobs))
    }

    /// Queues a job, and does not wait for it.
    pub(super) fn spawn(&self, job: impl FnOnce() + Send + 'static) {
        let _ = self.0.send(Box::new(job));
    }

    /// Runs a job after all earlier ones, and returns its result.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> io::Result<T> {
        let (done, result) = oneshot::channel();
        self.spawn(move || drop(done.send(job())));
        result.await.map_err(|_| io::Error::other("the machine panicked"))
    }
}
