//! Promise: a node takes a snapshot at a clean stop, and does not replay the entries before it.

use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use cluster::StoppedNode;
use testkit::book::{Book, Traffic};
use testkit::damage::paths_below;
use testkit::http::{Doors, Http};
use testkit::{Cluster, Node, orders, until_true};

use crate::support::command::metrics;

/// A config with which every disk counts as full.
const FULL_DISK: &str = "[ingest]\nmin_free_disk = \"1000PiB\"\n";

/// Returns true if a node has applied no event since its start.
async fn has_applied_no_event(node: &Node) -> bool {
    metrics(node).await.lines().any(|line| line == "stockraft_deliveries_applied_total 0")
}

async fn snapshot_index(node: &Node) -> Option<u64> {
    node.get("/cluster/status").await["snapshot"].as_u64()
}

/// The finished snapshots of a node, and the times at which they were written.
fn snapshot_files(node: &Node) -> Vec<(SystemTime, PathBuf)> {
    let mut paths = paths_below(&node.data_dir.join("raft/snapshots"));
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "snapshot"));
    paths.into_iter().map(|path| (path.metadata().unwrap().modified().unwrap(), path)).collect()
}

async fn has_sale(node: &Node) {
    until_true("the sale is recorded", async || {
        node.try_get("/v1/stock/MUG").await.is_some_and(|stock| stock["committed"] == 2)
    })
    .await;
}

async fn cluster_with_sale(count: u64) -> Cluster {
    let cluster = Cluster::start(count, |_| ()).await;
    assert_eq!(cluster.nodes[0].webhook(&orders::create(1, "MUG", 2)).await.unwrap().status, 200);
    for node in &cluster.nodes {
        has_sale(node).await;
        until_true("the sale is counted", async || !has_applied_no_event(node).await).await;
        assert_eq!(snapshot_index(node).await, None, "a new cluster needs no snapshot");
    }
    cluster.settle().await;
    cluster
}

/// Starts a node, which must have the sale without replaying it.
async fn start_from_snapshot(node: &mut Node) {
    node.start().await;
    has_sale(node).await;
    assert!(has_applied_no_event(node).await, "{}", node.log());
}

// The next start may be that of a later release, which would have to replay this one's entries.
#[tokio::test(flavor = "multi_thread")]
async fn a_stop_takes_a_snapshot_of_new_entries() {
    let mut cluster = cluster_with_sale(3).await;
    // The leader stops first, and the last node has no majority.
    let leader = cluster.leader().await;
    cluster.nodes.rotate_left(leader);
    for node in &mut cluster.nodes {
        assert!(node.stop().await.success(), "{}", node.log());
    }
    for node in &mut cluster.nodes {
        start_from_snapshot(node).await;
        // This covers the entries that arrived during the first snapshot.
        node.stop().await;
    }

    // A node that runs alone applies nothing.
    let node = &mut cluster.nodes[0];
    let before = snapshot_files(node);
    assert_eq!(before.len(), 1);
    start_from_snapshot(node).await;
    node.stop().await;
    assert_eq!(snapshot_files(node), before);
}

// An operator stops a node to enlarge its disk. That must neither fail nor take the last free bytes.
#[tokio::test(flavor = "multi_thread")]
async fn a_stop_succeeds_without_its_snapshot() {
    let mut cluster = cluster_with_sale(1).await;
    let node = &mut cluster.nodes[0];
    // First the write fails, and then the disk is too full to try.
    std::fs::remove_dir(node.data_dir.join("raft/snapshots")).unwrap();
    node.more = FULL_DISK.into();
    for stops in 1..=2 {
        assert!(node.stop().await.success(), "{}", node.log());
        assert_eq!(node.log().matches("stopping without a snapshot").count(), stops);
        node.start().await;
        has_sale(node).await;
        assert_eq!(snapshot_index(node).await, None);
    }
}

// A later release must replay each entry after the snapshot by this one's rules, which is slow.
#[tokio::test(flavor = "multi_thread")]
async fn a_stop_under_traffic_leaves_no_command_after_the_snapshot() {
    let (mut cluster, book) = (Cluster::start(3, |_| ()).await, Book::default());
    let doors = Doors::new(&cluster.nodes.iter().map(Node::public).collect::<Vec<_>>());
    let traffic = Traffic::paced(&book, &doors, 4, Duration::from_millis(10), &Http::new());
    for n in (0..3).cycle().take(6) {
        traffic.more(20).await;
        cluster.leader().await;
        let node = &mut cluster.nodes[n];
        let logged = node.log().len();
        assert!(node.stop().await.success(), "{}", node.log());
        let stopped = StoppedNode::open(&node.data_dir.join("raft"), node.id).unwrap();
        let (_, tail_bytes) = stopped.sizes().unwrap();
        stopped.close().await;
        // An election at this moment can outlast the time that a stop may take.
        let has_warned = node.log()[logged..].contains("the next start replays");
        assert!(tail_bytes == 0 || has_warned, "{tail_bytes} bytes: {}", node.log());
        node.start().await;
    }
    traffic.stop().await;
    cluster.settle().await;
    book.check(&cluster.nodes[0]).await;
}
