//! The thread that applies commands.
//!
//! One thread is faster than tokio's pool, whose threads take turns. The allocator has a heap for each thread, so one thread
//! keeps the state in one heap.

use std::io;
use std::sync::{Arc, mpsc};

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

impl Stamped {
    fn entry(&self) -> CommittedCommand<'_> {
        CommittedCommand { index: self.index, at_ms: self.at_ms, command: &self.bytes }
    }
}

/// A batch for the thread. Each job brings the machine, so that the idle thread does not keep it alive.
struct ApplyJob {
    machine: Arc<dyn SharedMachine>,
    commands: Vec<Stamped>,
    done: oneshot::Sender<Result<Vec<Vec<u8>>, Halt>>,
}

/// The handle of the thread, which ends when this is dropped.
pub(super) struct Applier(mpsc::Sender<ApplyJob>);

impl Applier {
    pub(super) fn start() -> io::Result<Self> {
        let (jobs, waiting) = mpsc::channel();
        let run = move || {
            for ApplyJob { machine, commands, done } in waiting {
                let entries: Vec<_> = commands.iter().map(Stamped::entry).collect();
                let replies = machine.apply(&entries);
                drop(machine);
                let _ = done.send(replies);
            }
        };
        std::thread::Builder::new().name("raft-apply".to_owned()).spawn(run)?;
        Ok(Self(jobs))
    }

    /// Applies commands to a machine, and returns its replies.
    pub(super) async fn apply(
        &self,
        machine: Arc<dyn SharedMachine>,
        commands: Vec<Stamped>,
    ) -> io::Result<Vec<Vec<u8>>> {
        let (done, replies) = oneshot::channel();
        // After a panic of the thread, the job is dropped with `done`.
        let _ = self.0.send(ApplyJob { machine, commands, done });
        let panicked = |_| io::Error::other("the machine panicked");
        replies.await.map_err(panicked)?.map_err(io::Error::other)
    }
}
