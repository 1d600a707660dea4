//! The state machine behind its lock, without its type parameter, which the rest of the crate does not need.

use std::io::Read;
use std::sync::{Arc, RwLock};

use super::{CommittedCommand, Halt, Snapshot, SnapshotTransfer, StateMachine};

/// Writers hold the lock for one bounded batch at a time, so readers wait for one batch at most.
pub(crate) trait SharedMachine: Send + Sync {
    fn is_slow(&self, command: &[u8]) -> bool;
    fn apply(&self, entries: &[CommittedCommand<'_>]) -> Result<Vec<Vec<u8>>, Halt>;
    fn snapshot(&self) -> Result<Box<dyn Snapshot>, Halt>;
    /// Reads a snapshot; this may be slow. The machine does not change until the returned state is swapped in.
    fn read(self: Arc<Self>, local: &mut dyn Read) -> Result<TakeOver, Halt>;
    fn transfer(&self) -> Result<Arc<dyn SnapshotTransfer>, Halt>;
}

/// A state that was read from a snapshot and is ready to replace the current one.
pub(crate) struct TakeOver(Box<dyn FnOnce() -> Result<(), Halt> + Send>);

impl TakeOver {
    pub(crate) fn run(self) -> Result<(), Halt> {
        (self.0)()
    }
}

impl std::fmt::Debug for TakeOver {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("TakeOver")
    }
}

impl<M: StateMachine> SharedMachine for RwLock<M> {
    fn is_slow(&self, command: &[u8]) -> bool {
        RwLock::read(self).is_ok_and(|machine| machine.is_slow(command))
    }

    fn apply(&self, entries: &[CommittedCommand<'_>]) -> Result<Vec<Vec<u8>>, Halt> {
        RwLock::read(self).map_err(poisoned)?.prepare(entries)?;
        let (replies, afterwards) = {
            let mut machine = self.write().map_err(poisoned)?;
            (machine.apply(entries)?, machine.afterwards())
        };
        afterwards.map_or(Ok(()), |work| work())?;
        if replies.len() == entries.len() {
            return Ok(replies);
        }
        Err(Halt(format!("{} replies to {} entries", replies.len(), entries.len())))
    }

    fn snapshot(&self) -> Result<Box<dyn Snapshot>, Halt> {
        Ok(RwLock::read(self).map_err(poisoned)?.snapshot())
    }

    fn read(self: Arc<Self>, local: &mut dyn Read) -> Result<TakeOver, Halt> {
        let swap = RwLock::read(&self).map_err(poisoned)?.restore(local)?;
        Ok(TakeOver(Box::new(move || {
            swap(&mut *self.write().map_err(poisoned)?);
            Ok(())
        })))
    }

    fn transfer(&self) -> Result<Arc<dyn SnapshotTransfer>, Halt> {
        Ok(RwLock::read(self).map_err(poisoned)?.transfer())
    }
}

/// After a panic, half of a batch may have been applied, so the state does not belong to any index.
fn poisoned<T>(_: T) -> Halt {
    Halt("the machine panicked while it was locked".to_owned())
}
