//! Makes a backup from the files of a node that does not run: it replays the log on top of a snapshot or an older backup.
//!
//! The whole log is replayed, because a node may not have stored that its last entries were committed.

use std::collections::BTreeSet;
use std::path::Path;

use crate::backup::Backup;
use crate::error::NodeStartError;
use crate::form::{LogEntryForm, LogId, MembersAt, PayloadForm};
use crate::log::{Closed, RaftLog};
use crate::machine::files::{Files, SnapshotHeader, StoredSnapshot};
use crate::machine::{CommittedCommand, Halt, StateMachine};

/// Bytes of entries that are read at once.
const READ_BYTES: usize = 1 << 20;

/// The log and the snapshots of a node. The node cannot start while this value exists.
pub struct StoppedNode {
    log: RaftLog,
    closed: Closed,
    /// A damaged snapshot is an error only if it is needed.
    snapshot: Result<Option<StoredSnapshot>, Halt>,
}

impl StoppedNode {
    /// Opens the Raft directory of node `id`. Fails while the node runs.
    pub fn open(dir: &Path, id: u64) -> Result<Self, NodeStartError> {
        let (log, closed) = RaftLog::open_to_read(&dir.join("log"), id)?;
        let snapshot = Files::open(&dir.join("snapshots")).map(|files| files.newest());
        Ok(Self { log, closed, snapshot: snapshot.map_err(|error| Halt(error.to_string())) })
    }

    /// Returns once the node can start.
    pub async fn close(self) {
        drop(self.log);
        self.closed.wait().await;
    }

    /// The bytes of the snapshot, and of the commands that follow it.
    pub fn sizes(&self) -> Result<(u64, u64), Halt> {
        let (mut next, mut tail) = (self.snapshot_end().map_or(0, |id| id.index + 1), 0_u64);
        loop {
            let entries = self.log.read(next, u64::MAX, READ_BYTES)?;
            if entries.is_empty() {
                return Ok((self.snapshot.iter().flatten().map(StoredSnapshot::bytes).sum(), tail));
            }
            for LogEntryForm { id, payload } in entries.into_iter().map(LogEntryForm::from) {
                next = id.index + 1;
                if let PayloadForm::Command { bytes, .. } = payload {
                    tail = tail.saturating_add(u64::try_from(bytes.0.len()).unwrap_or(u64::MAX));
                }
            }
        }
    }

    /// Returns true if the log has every entry since the cluster began, so that a replay needs no base.
    pub fn has_complete_log(&self) -> Result<bool, Halt> {
        Ok(self.log.purged().is_none()
            && self.snapshot_end().map_or(Ok(true), |id| self.has(id))?)
    }

    /// The node's snapshot as a backup. `machine` is new, and has the node's own data beside the state.
    pub fn snapshot<M: StateMachine>(&self, machine: &mut M) -> Result<Backup, Halt> {
        let stored = self.snapshot.clone()?;
        let stored = stored.ok_or_else(|| Halt("the snapshot is missing".to_owned()))?;
        machine.restore(&mut stored.body())?(machine);
        Ok(Backup { stored, transfer: machine.transfer() })
    }

    /// Restores the backup `base` into a new machine, and applies all later entries but those in `skip`. `scratch` is a new directory.
    pub fn replay<M: StateMachine>(
        &self,
        base: Option<&Path>,
        mut skip: BTreeSet<u64>,
        machine: &mut M,
        scratch: &Path,
    ) -> Result<Backup, Halt> {
        let mut header = SnapshotHeader::default();
        if let Some(base) = base {
            Backup::check(base, machine, scratch, |body| body)?;
            header = StoredSnapshot::open_backup(base)?.header;
        }
        if header.last.map_or(Ok(self.log.purged().is_none()), |id| self.has(id))? {
            self.apply_log(&mut header, &mut skip, machine)?;
        } else if header.last != self.snapshot_end() {
            let [base, purged] =
                [header.last, self.log.purged()].map(|id| id.map_or(0, |id| id.index));
            return Err(Halt(format!(
                "the log does not continue this backup: the backup ends at index {base}, and the log begins after {purged}"
            )));
        }
        if let Some(index) = skip.first() {
            return Err(Halt(format!("log entry {index} is not among the replayed commands")));
        } else if header.last.is_none() {
            return Err(Halt("the node has no data".to_owned()));
        }
        let files = Files::open(scratch).map_err(|error| Halt(error.to_string()))?;
        let stored = files.write(&header, |to| machine.snapshot().write(to))?;
        Ok(Backup { stored, transfer: machine.transfer() })
    }

    fn apply_log(
        &self,
        header: &mut SnapshotHeader,
        skip: &mut BTreeSet<u64>,
        machine: &mut dyn StateMachine,
    ) -> Result<(), Halt> {
        loop {
            let next = header.last.map_or(0, |id| id.index + 1);
            let entries = self.log.read(next, u64::MAX, READ_BYTES)?;
            if entries.is_empty() {
                return Ok(());
            }
            let entries: Vec<_> = entries.into_iter().map(LogEntryForm::from).collect();
            let mut commands = Vec::new();
            for LogEntryForm { id, payload } in &entries {
                header.last = Some(*id);
                match payload {
                    PayloadForm::Command { at_ms, bytes } if !skip.remove(&id.index) => {
                        header.at_ms = header.at_ms.max(*at_ms);
                        let (index, at_ms) = (id.index, header.at_ms);
                        commands.push(CommittedCommand { index, at_ms, command: &bytes.0 });
                    }
                    PayloadForm::Members(members) => {
                        header.members = MembersAt { at: Some(*id), members: members.clone() }
                    }
                    PayloadForm::Command { .. } | PayloadForm::Blank => {}
                }
            }
            machine.apply(&commands)?;
            machine.afterwards().map_or(Ok(()), |work| work())?;
        }
    }

    fn snapshot_end(&self) -> Option<LogId> {
        self.snapshot.as_ref().ok()?.as_ref()?.header.last
    }

    /// Returns true if the log has this entry, or begins right after it.
    fn has(&self, id: LogId) -> Result<bool, Halt> {
        let found = self.log.read(id.index, id.index.saturating_add(1), READ_BYTES)?;
        Ok(found.first().map(|entry| LogId::from(entry.log_id)).or(self.log.purged()) == Some(id))
    }
}
