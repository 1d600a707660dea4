//! Promise: steady traffic does not fill a node. Only the history of the ledger goes on growing.

use std::path::Path;

use testkit::{Cluster, Node, clock, orders, unique};

/// A hundred days of the node's clock in each second, so that all that is kept for a time ends soon.
const CLOCK_SPEED: u32 = 8_640_000;
/// Enough orders for each store to remove old records and to use their room again. sled does so from about 10 MiB on.
const ORDERS: u64 = 200;
/// The lines of each order. Long orders fill a store with fewer webhooks.
const LINES: u64 = 200;

/// The bytes on disk, the memory in KiB and the open files of a node.
#[derive(Debug, Default)]
struct Usage {
    log: u64,
    inbox: u64,
    memory: u64,
    files: usize,
}

impl Usage {
    /// Measures a node from outside. Its own metrics could be wrong.
    fn of(node: &Node) -> Self {
        let files = format!("/proc/{}/fd", node.process().unwrap());
        Self {
            log: size(&node.data_dir.join("raft")),
            inbox: size(&node.data_dir.join("inbox")),
            memory: node.memory("VmRSS"),
            files: std::fs::read_dir(files).unwrap().count(),
        }
    }

    /// The larger value of each field.
    fn max(&self, other: &Self) -> Self {
        Self {
            log: self.log.max(other.log),
            inbox: self.inbox.max(other.inbox),
            memory: self.memory.max(other.memory),
            files: self.files.max(other.files),
        }
    }
}

/// The size of a file, or of all files below a directory. Files may be removed meanwhile.
fn size(path: &Path) -> u64 {
    let Ok(entries) = std::fs::read_dir(path) else {
        return std::fs::metadata(path).map_or(0, |file| file.len());
    };
    entries.flatten().map(|entry| size(&entry.path())).sum()
}

#[tokio::test(flavor = "multi_thread")]
async fn years_leave_disk_memory_and_open_files_as_they_were() {
    let Some(faketime) = clock::faketime() else { return };
    let mut cluster = Cluster::start(1, |node| {
        node.with_clock(&faketime);
        node.raft = "snapshot_every = 50\nkeep_log = 20\n".into();
        // Each answer waits for its commit. Otherwise a slow machine would measure its backlog.
        node.more = "[ingest]\nack = \"quorum\"\n".into();
    })
    .await;
    let node = &cluster.nodes[0];
    node.speed_up_clock(CLOCK_SPEED);
    let mut order = 1_000_000_000_000 * unique();
    let mut usage = Vec::new();
    for _ in 0..2 {
        // The log shrinks at each snapshot, so only its peaks can be compared.
        let mut peak = Usage::default();
        for _ in 0..ORDERS {
            let webhook = orders::long(order, "MUG", LINES);
            assert_eq!(node.webhook(&webhook).await.unwrap().status, 200);
            order += LINES;
            peak = peak.max(&Usage::of(node));
        }
        usage.push(peak);
    }
    println!("{usage:?}");
    let [before, after] = &usage[..] else { unreachable!() };
    // If nothing were removed, log and inbox would double, and memory would grow by a tenth.
    assert!(after.log < before.log / 5 * 8, "the log grows");
    assert!(after.inbox < before.inbox / 5 * 8, "the inbox grows");
    assert!(after.memory < before.memory / 25 * 27, "memory grows");
    assert!(after.files <= before.files + 4, "open files pile up");
    cluster.nodes[0].stop().await;
}
