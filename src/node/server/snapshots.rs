//! The snapshots after the switch to this release and at a clean stop, so that a start replays no entries of an earlier release.
//!
//! Each node takes its own, and needs no peer for that. The log has the same data, so a missing snapshot loses nothing.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use cluster::{Role, durable};
use config::Config;
use node::replica;
use node::replica::cluster_view::{ClusterMember, ClusterView as _};
use runtime::{Backoff, task};
use state::Command;
use tokio::time::{Instant, sleep, timeout_at};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Pauses between attempts at the snapshot after a switch.
const RETRIES: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(300));
/// How often a leader proposes the switch, and the timeout of each try.
const SWITCH_EVERY: Duration = Duration::from_millis(200);
const SWITCH_TIMEOUT: Duration = Duration::from_secs(30);

/// Takes the snapshots that do not depend on the length of the log.
#[derive(Clone)]
pub(super) struct Snapshotter {
    cluster: ClusterMember,
    data_dir: PathBuf,
    /// The bytes of disk that a snapshot must leave free.
    free_bytes_min: u64,
}

impl Snapshotter {
    /// Starts the task that makes the switch until `stop`.
    pub(super) fn start(
        config: &Config,
        cluster: ClusterMember,
        tasks: &TaskTracker,
        stop: CancellationToken,
    ) -> Self {
        let data_dir = config.node.data_dir.clone();
        let this = Self { cluster, data_dir, free_bytes_min: config.ingest.min_free_disk.0 };
        task::spawn_in(tasks, stop.run_until_cancelled_owned(this.clone().switch()));
        this
    }

    /// Proposes the switch while this node leads, and takes a snapshot after it. A node that is killed before the snapshot
    /// replays the switch, and so takes it after its restart.
    async fn switch(self) {
        let switch_index = loop {
            let (switch_index, awaits_switch, is_decided) = {
                let replica = replica::read(&self.cluster.replica);
                (replica.switch_index(), replica.awaits_switch(), replica.index() > 0)
            };
            if is_decided && !awaits_switch {
                break switch_index;
            } else if awaits_switch && self.cluster.status().role == Role::Leader {
                // Any command is the switch, and this one does nothing else.
                let _ = self.cluster.propose(&Command::Tick, SWITCH_TIMEOUT).await;
            }
            sleep(SWITCH_EVERY).await;
        };
        let mut attempts = 0_u32;
        while switch_index > self.cluster.status().snapshot {
            // The first pause lets Raft report the switch as applied.
            sleep(RETRIES.delay(attempts)).await;
            attempts = attempts.saturating_add(1);
            if let Err(error) = self.take().await {
                tracing::warn!(%error, "the snapshot after the switch must wait");
            }
        }
    }

    /// Takes the snapshot of a stop, or gives up at `deadline`. The next start removes an unfinished file.
    pub(super) async fn take_at_stop(&self, deadline: Instant) {
        if replica::read(&self.cluster.replica).is_replaying() {
            return;
        }
        let taken = timeout_at(deadline, Box::pin(self.take())).await;
        if let Err(error) = taken.map_err(io::Error::from).flatten() {
            tracing::warn!(%error, "stopping without a snapshot: the next start replays the log");
        }
    }

    /// Takes a snapshot, unless the newest one covers all applied entries.
    async fn take(&self) -> io::Result<()> {
        let status = self.cluster.status();
        if status.applied <= status.snapshot {
            return Ok(());
        }
        let this = self.clone();
        task::blocking(move || this.check_stores()).await??;
        let index = self.cluster.raft.snapshot().await.map_err(io::Error::other)?;
        tracing::info!(index, "a snapshot was written");
        Ok(())
    }

    /// Returns an error if a snapshot would do harm. This blocks while the disk hangs.
    fn check_stores(&self) -> io::Result<()> {
        // A snapshot purges the log, from which a single node rebuilds a damaged history.
        let history = replica::read(&self.cluster.replica).history();
        history.check_complete().map_err(io::Error::other)?;
        // A failed write stops Raft, and the size of a first snapshot is unknown.
        let needed_bytes = self.cluster.raft.snapshot_bytes().saturating_add(self.free_bytes_min);
        if durable::free_bytes(&self.data_dir) < needed_bytes {
            return Err(io::Error::other("a snapshot would leave less than ingest.min_free_disk"));
        }
        Ok(())
    }
}
