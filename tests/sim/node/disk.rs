//! A simulated disk. If its node dies, data that were not made durable are lost, in part or as a whole.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;

use cluster::durable::{DbError, KeyValue, WriteBatch};

use crate::faults::FaultKind;
use crate::world::Sim;
use node::inbox::RecordStore;

/// Free bytes of a disk, usually and when it is nearly full.
const FREE: u64 = 1 << 40;
const NEARLY_FULL: u64 = 1 << 20;

type Records = BTreeMap<Vec<u8>, Vec<u8>>;

/// The disk of one node.
#[derive(Default)]
pub(crate) struct Platter {
    durable: Records,
    /// The data that a running process sees.
    seen: Records,
    /// Batches that a power loss may destroy.
    pending: Vec<WriteBatch>,
    pub(crate) full: bool,
    /// True if the next sync fails, which ends the process.
    pub(crate) failing: bool,
    /// True after a failed sync. Nothing that this process writes can be trusted any more.
    failed: bool,
}

fn put(records: &mut Records, batch: WriteBatch) {
    for (key, value) in batch {
        match value {
            Some(value) => records.insert(key, value),
            None => records.remove(&key),
        };
    }
}

impl Platter {
    /// Records the death of the process. The first `survive` batches that were not durable survive.
    pub(crate) fn crash(&mut self, survive: usize) {
        for batch in std::mem::take(&mut self.pending).into_iter().take(survive) {
            put(&mut self.durable, batch);
        }
        self.seen = self.durable.clone();
        (self.full, self.failing, self.failed) = (false, false, false);
    }

    /// Returns true if it refuses writes, or soon will.
    pub(crate) const fn is_hindered(&self) -> bool {
        self.full || self.failing || self.failed
    }

    pub(crate) fn pending(&self) -> usize {
        self.pending.len()
    }
}

/// The disk of one node.
#[derive(Clone)]
pub(crate) struct Disk {
    pub(crate) sim: Sim,
    pub(crate) node: usize,
}

impl Disk {
    fn with<T>(&self, look: impl FnOnce(&mut Platter) -> T) -> T {
        self.sim.with(|world| look(&mut world.node(self.node).disk))
    }

    fn failed(what: &'static str) -> DbError {
        let source = io::Error::other("simulated");
        DbError::Io { what, dir: PathBuf::from("disk"), source }
    }
}

impl RecordStore for Disk {
    fn write(&self, batch: WriteBatch) -> Result<(), DbError> {
        self.sim.with(|world| {
            if world.node(self.node).disk.failed {
                world.breaks("I1", format!("node {} goes on after a failed sync", self.node + 1));
            }
            let platter = &mut world.node(self.node).disk;
            put(&mut platter.seen, batch.clone());
            platter.pending.push(batch);
        });
        Ok(())
    }

    fn write_each(&self, batch: WriteBatch) -> Result<(), DbError> {
        batch.into_iter().try_for_each(|(key, value)| {
            let mut one = WriteBatch::default();
            match value {
                Some(value) => one.insert(key, value),
                None => one.remove(&key),
            }
            self.write(one)
        })
    }

    fn make_durable(&self) -> Result<(), DbError> {
        let fails = self.sim.with(|world| {
            let fails = std::mem::take(&mut world.node(self.node).disk.failing);
            if fails {
                world.count(FaultKind::DiskError);
                // The kernel drops a part of the unwritten data, and the next sync would not report that.
                let pending = world.node(self.node).disk.pending();
                let survive = world.any(pending + 1);
                let platter = &mut world.node(self.node).disk;
                platter.pending.truncate(survive);
                platter.failed = true;
            }
            fails
        });
        if fails {
            return Err(Self::failed("cannot sync"));
        }
        self.with(|platter| {
            for batch in std::mem::take(&mut platter.pending) {
                put(&mut platter.durable, batch);
            }
        });
        Ok(())
    }

    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, DbError> {
        Ok(self.with(|platter| platter.seen.get(key).cloned()))
    }

    fn range(&self, from: &[u8], to: &[u8]) -> impl Iterator<Item = Result<KeyValue, DbError>> {
        let (from, to) = (from.to_vec(), to.to_vec());
        let found: Vec<KeyValue> = self.with(|platter| {
            let range = platter.seen.range(from..to);
            range.map(|(key, value)| (key.clone(), value.clone())).collect()
        });
        found.into_iter().map(Ok)
    }

    fn free_bytes(&self) -> u64 {
        self.with(|platter| if platter.full { NEARLY_FULL } else { FREE })
    }

    fn corrupt(&self, what: String) -> DbError {
        DbError::Corrupt { dir: PathBuf::from("disk"), what }
    }
}
