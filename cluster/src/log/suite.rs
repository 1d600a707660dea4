//! Runs openraft's own test suite on the real log and the real snapshots. It lies here and not under `tests/`,
//! because openraft's types do not leave this crate.

use std::io::{Read, Write};
use std::sync::{Arc, Mutex, RwLock};

use openraft::testing::log::{StoreBuilder, Suite};
use tempfile::TempDir;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::{Closed, RaftLog};
use crate::machine::adapter::RaftAdapter;
use crate::machine::files::Files;
use crate::machine::{CommittedCommand, Halt, Snapshot, SnapshotTransfer, StateMachine, Swap};
use crate::types::TypeConfig;

struct Nothing;

impl StateMachine for Nothing {
    fn apply(&mut self, entries: &[CommittedCommand<'_>]) -> Result<Vec<Vec<u8>>, Halt> {
        Ok(vec![Vec::new(); entries.len()])
    }

    fn snapshot(&self) -> Box<dyn Snapshot> {
        Box::new(Self)
    }

    fn restore(&self, _: &mut dyn Read) -> Result<Swap<Self>, Halt> {
        Ok(Box::new(|_: &mut Self| ()))
    }

    fn transfer(&self) -> Arc<dyn SnapshotTransfer> {
        Arc::new(Self)
    }
}

impl Snapshot for Nothing {
    fn write(self: Box<Self>, to: &mut dyn Write) -> Result<(), Halt> {
        Ok(to.write_all(b"nothing")?)
    }
}

impl SnapshotTransfer for Nothing {
    fn export(&self, local: &mut dyn Read, to: &mut dyn Write) -> Result<(), Halt> {
        Ok(std::io::copy(local, to).map(drop)?)
    }

    fn import(&self, from: &mut dyn Read, local: &mut dyn Write) -> Result<(), Halt> {
        Ok(std::io::copy(from, local).map(drop)?)
    }
}

struct SuiteBuilder {
    /// A log's thread that still purges would end the process if the suite removed its directory.
    opened: Arc<Mutex<Vec<(Closed, TempDir)>>>,
}

impl StoreBuilder<TypeConfig, RaftLog, RaftAdapter> for SuiteBuilder {
    async fn build(
        &self,
    ) -> Result<((), RaftLog, RaftAdapter), openraft::StorageError<TypeConfig>> {
        let dir = tempfile::tempdir().unwrap();
        let (log, closed) = RaftLog::open(&dir.path().join("log"), 1).unwrap();
        let files = Arc::new(Files::open(&dir.path().join("snapshots")).unwrap());
        let (progress, _) = watch::channel(crate::machine::adapter::AppliedProgress::default());
        let (machine, stop) = (Arc::new(RwLock::new(Nothing)), CancellationToken::new());
        let adapter = RaftAdapter::new(machine, files, progress, None, stop);
        self.opened.lock().unwrap().push((closed, dir));
        Ok(((), log, adapter.unwrap()))
    }
}

// A log that keeps truncated entries, forgets a vote or leaves a gap breaks Raft's guarantees. The damage would show
// long after the faulty call.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_suite_of_openraft_passes() {
    let opened = Arc::default();
    Suite::test_all(SuiteBuilder { opened: Arc::clone(&opened) }).await.unwrap();
    let opened = std::mem::take(&mut *opened.lock().unwrap());
    for (closed, _dir) in opened {
        closed.wait().await;
    }
}

// A node that starts in another node's directory would vote in that node's name.
#[tokio::test]
async fn a_directory_of_another_node_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let (log, closed) = RaftLog::open(dir.path(), 1).unwrap();
    drop(log);
    closed.wait().await;
    let error = RaftLog::open(dir.path(), 2).unwrap_err();
    assert!(
        matches!(error, crate::NodeStartError::OtherNode { found: 1, requested: 2, .. }),
        "{error}"
    );
    let (_log, _) = RaftLog::open(dir.path(), 1).unwrap();
}
