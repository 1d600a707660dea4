//! Promise: if an inbox reuses a number, the deliveries that it accepts now are not lost.

use testkit::book::{Book, Traffic};
use testkit::damage::copy_dir;
use testkit::{Cluster, Node};

async fn send(book: &Book, node: &Node, orders: usize) {
    let traffic = Traffic::start(book, &[node.ports[0]], 3);
    traffic.more(orders).await;
    traffic.stop().await;
}

async fn check(cluster: &Cluster, book: &Book) {
    cluster.settle().await;
    for node in &cluster.nodes {
        book.check(node).await;
    }
}

// An inbox that is empty after a start may count from 1 again. The cluster must not take its segments for old ones
// and drop deliveries that were answered with 200.
#[tokio::test(flavor = "multi_thread")]
async fn a_drained_inbox_that_starts_again_loses_nothing() {
    let mut cluster = Cluster::start(3, |_| ()).await;
    let book = Book::default();
    // More starts than the cluster remembers for one node.
    for start in 0..10 {
        send(&book, &cluster.nodes[1], if start == 0 { 60 } else { 8 }).await;
        if start % 3 == 0 {
            cluster.settle().await;
        }
        if start % 2 == 0 {
            cluster.nodes[1].kill();
        } else {
            assert!(cluster.nodes[1].stop().await.success());
        }
        cluster.nodes[1].start().await;
    }
    send(&book, &cluster.nodes[1], 20).await;
    check(&cluster, &book).await;
}

// An inbox that was restored from an older copy gives the same numbers to other deliveries.
#[tokio::test(flavor = "multi_thread")]
async fn an_inbox_from_an_older_copy_loses_nothing_new() {
    goes_back("inbox").await;
}

// The whole disk of a node is restored from an older copy, so its log, its vote and its snapshots are older too.
#[tokio::test(flavor = "multi_thread")]
async fn a_disk_from_an_older_copy_loses_nothing_new() {
    goes_back(".").await;
}

async fn goes_back(part: &str) {
    let mut cluster = Cluster::start(3, |_| ()).await;
    let book = Book::default();
    let copies = tempfile::tempdir().unwrap();
    // Use a follower, because it holds the only copy of no committed entry.
    let n = (cluster.leader().await + 1) % 3;
    send(&book, &cluster.nodes[n], 30).await;
    cluster.settle().await;
    cluster.nodes[n].stop().await;
    let (original, older) = (cluster.nodes[n].data_dir.join(part), copies.path().join("older"));
    copy_dir(&original, &older);

    cluster.nodes[n].start().await;
    send(&book, &cluster.nodes[n], 40).await;
    cluster.settle().await;
    cluster.nodes[n].stop().await;
    copy_dir(&older, &original);

    cluster.nodes[n].start().await;
    send(&book, &cluster.nodes[n], 60).await;
    check(&cluster, &book).await;
}

// A cluster of one node that was restored from a copy forgets everything after the copy, which cannot be avoided. But
// its state may then know lower or higher numbers than its inbox, and deliveries that are accepted from then on must
// still count.
#[tokio::test(flavor = "multi_thread")]
async fn a_lone_node_from_an_older_copy_keeps_what_it_answers_then() {
    for part in ["inbox", "raft", "."] {
        let mut cluster = Cluster::start(1, |_| ()).await;
        let copies = tempfile::tempdir().unwrap();
        let before = Book::default();
        send(&before, &cluster.nodes[0], 20).await;
        cluster.settle().await;
        cluster.nodes[0].stop().await;
        let (original, older) = (cluster.nodes[0].data_dir.join(part), copies.path().join("older"));
        copy_dir(&original, &older);
        cluster.nodes[0].start().await;
        send(&Book::default(), &cluster.nodes[0], 30).await;
        cluster.settle().await;
        cluster.nodes[0].stop().await;
        copy_dir(&older, &original);
        cluster.nodes[0].start().await;
        let after = Book::default();
        send(&after, &cluster.nodes[0], 40).await;
        cluster.settle().await;
        assert_eq!(before.missing(&cluster.nodes[0]).await, [0_u64; 0], "{part}");
        assert_eq!(after.missing(&cluster.nodes[0]).await, [0_u64; 0], "{part}");
    }
}
