//! The steps of `docs/operate/damage.md` for data that no running node has.

use std::fs;
use std::sync::Arc;

use cluster::{CommittedCommand, StateMachine as _, codec};
use node::replica::Replica;
use serde_json::json;
use testkit::damage::paths_below;
use testkit::{Cluster, Node, until, until_true};

use super::{HISTORY, flip, has_receipts, receipts, receive, snapshot};
use crate::support::command::{self, Ran};

const RESCUE: &str = "cluster backup-stopped rescue --config node.toml";

fn run(node: &Node, words: &str) -> Ran {
    command::run(command::at(node, words).current_dir(&node.dir))
}

async fn restore(node: &mut Node) {
    for part in ["raft", "state"] {
        fs::rename(node.data_dir.join(part), node.dir.join(part)).unwrap();
    }
    node.start().await;
    run(node, "cluster restore rescue").ends(0, "done");
}

// A backup with a hole would push the last good one out. That one and the log together still have every movement.
#[tokio::test(flavor = "multi_thread")]
async fn a_single_node_rebuilds_its_history_from_a_backup_and_its_log() {
    let mut cluster = Cluster::start(1, |node| node.raft = "keep_log = 40\n".into()).await;
    let node = &mut cluster.nodes[0];
    run(node, "cluster backup old").ends(0, "");
    receive(node, 0..60).await;
    let (kept, good) = (node.dir.join("kept"), "kept/node1-2020-01-01T000000Z.stockraft");
    fs::create_dir(&kept).unwrap();
    run(node, &format!("cluster backup {good}")).ends(0, "");
    receive(node, 60..65).await;
    snapshot(node).await;
    run(node, RESCUE).ends(1, "in use by another process");
    node.stop().await;

    flip(&node.data_dir.join(HISTORY), "mark-5-x");
    node.more = format!("[backup]\nschedule = \"0 3 * * *\"\nto = {kept:?}\nkeep = 1\n");
    fs::write(node.data_dir.join("backup.done"), "1").unwrap();
    node.start().await;
    until_true("the loss is named", async || {
        node.finding("history_damaged")
            .await
            .is_some_and(|text| text.contains("after the first 5 are lost"))
    })
    .await;
    until("the backup fails", async || node.finding("backup_failed").await).await;
    assert_eq!(paths_below(&kept), [node.dir.join(good)]);
    assert_eq!(node.send("GET", "/cluster/backup", None).await.unwrap().status, 503);
    assert_eq!(receipts(node).await, None);
    receive(node, 65..66).await;
    // A snapshot at this stop could purge the entries that continue the good backup.
    let snapshots = paths_below(&node.data_dir.join("raft/snapshots"));
    assert!(node.stop().await.success());
    assert_eq!(paths_below(&node.data_dir.join("raft/snapshots")), snapshots);

    run(node, RESCUE).ends(1, "--base");
    run(node, &format!("{RESCUE} --base old")).ends(1, "does not continue this backup");
    run(node, &format!("{RESCUE} --base {good}")).ends(0, "written");
    restore(node).await;
    has_receipts(node, 66).await;
    run(node, "cluster verify").ends(0, "");
}

// Each node replays a committed entry at each start, so no restart and no failover helps.
#[cfg(debug_assertions)]
#[tokio::test(flavor = "multi_thread")]
async fn an_entry_that_crashes_the_nodes_is_left_out() {
    let bug = ("STOCKRAFT_PLANTED_BUG", "entry-panics");
    let mut cluster = Cluster::start(3, |node| {
        node.raft = "keep_log = 2\n".into();
        node.env.push((bug.0.into(), bug.1.into()));
    })
    .await;
    receive(&cluster.nodes[0], 0..5).await;
    cluster.settle().await;
    for node in &cluster.nodes {
        snapshot(node).await;
    }
    receive(&cluster.nodes[0], 5..8).await;
    let poison =
        json!({ "movements": [{ "id": "p", "kind": "receipt", "sku": "POISON", "quantity": 1 }] });
    let crashed = until("a node crashes", async || {
        let _ = cluster.nodes[0].send("POST", "/v1/movements", Some(&poison)).await;
        cluster.nodes.iter().position(|node| node.log().contains("crashed this node"))
    })
    .await;
    cluster.nodes.iter_mut().for_each(Node::kill);
    let node = &mut cluster.nodes[crashed];
    run(node, &format!("{RESCUE} --skip 999999")).ends(1, "not among the replayed");
    // A repeated request may be in the log several times. The command then names the next entry.
    let (mut said, mut words) = (node.log(), RESCUE.to_owned());
    while let Some((_, rest)) = said.split_once("--skip ") {
        let index = rest.split('`').next().unwrap();
        assert!(!words.ends_with(index), "{said}");
        words = format!("{words} --skip {index}");
        let done = command::at(node, &words).current_dir(&node.dir).env(bug.0, bug.1).output();
        said = String::from_utf8(done.unwrap().stderr).unwrap();
    }
    restore(node).await;
    receive(node, 8..9).await;
    has_receipts(node, 9).await;
    assert_eq!(node.try_get("/v1/stock/POISON").await, None);
}

// Earlier releases send a hole on under a right checksum. New members and the check of a backup both import the history.
#[test]
fn a_history_that_does_not_end_with_the_state_is_neither_sent_nor_taken() {
    let dir = tempfile::tempdir().unwrap();
    let mut replica = Replica::open(dir.path(), Arc::default()).unwrap();
    let command = &codec::encode(&state::Command::Tick);
    replica.apply(&[CommittedCommand { index: 1, at_ms: 1, command }]).unwrap();
    let (mut local, mut sent, transfer) = (Vec::new(), Vec::new(), replica.transfer());
    replica.snapshot().write(&mut local).unwrap();
    transfer.export(&mut local.as_slice(), &mut sent).unwrap();
    // This byte belongs to the hash of the state's newest movement.
    local[10] ^= 1;
    sent[10] ^= 1;
    let taken = transfer.import(&mut sent.as_slice(), &mut Vec::new());
    for refused in [taken, transfer.export(&mut local.as_slice(), &mut Vec::new())] {
        assert!(refused.unwrap_err().0.contains("its chain breaks"));
    }
}
