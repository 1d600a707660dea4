//! Mistakes and failures during an upgrade. Each ends in a right ledger, or in a refusal that names the cure.
//!
//! The traffic goes on meanwhile, so a node of the old release may acknowledge webhooks and reservations before it stops.

use std::time::Duration;

use testkit::{Cluster, Node, until_true};

use crate::fleet::Release::{New, Old};
use crate::fleet::{Fleet, prepare};

// If the old release applied newer entries by its own rules, or damaged the directory, the node would be lost.
#[tokio::test(flavor = "multi_thread")]
async fn the_old_release_refuses_a_data_directory_that_this_build_has_opened() {
    let mut fleet = Fleet::found().await;
    fleet.restart(2, New).await;
    fleet.assert_waits(2).await;
    for _ in 0..2 {
        fleet.node_mut(2).stop().await;
        fleet.assert_old_release_stops(2).await;
        fleet.upgrade(&[0, 1, 2]).await;
    }
    fleet.finish().await;
}

/// Upgrades the third node long after the others, which have gone on without it.
async fn return_late(mut fleet: Fleet) {
    fleet.node_mut(2).kill();
    fleet.work().await;
    fleet.upgrade(&[0, 1]).await;
    fleet.leave_third_behind().await;
    fleet.restart(2, Old).await;
    fleet.assert_waits(2).await;
    fleet.upgrade(&[2]).await;
    // Its files must also serve for the next start. A clean stop would replace them.
    fleet.node_mut(2).kill();
    fleet.upgrade(&[2]).await;
    fleet.finish().await;
}

// It receives entries of both releases.
#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_returns_late_catches_up_by_the_log() {
    return_late(Fleet::found().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_returns_late_catches_up_by_a_snapshot() {
    return_late(Fleet::found_with_short_log().await).await;
}

// The log still begins with the entries of the old release.
#[tokio::test(flavor = "multi_thread")]
async fn a_new_node_joins_after_the_switch() {
    let mut fleet = Fleet::found().await;
    fleet.upgrade(&[0, 1, 2]).await;
    let mut node = Node::new(4, fleet.node(0).dir.with_file_name("node-4"));
    prepare(&mut node, New);
    node.start().await;
    until_true("the node is added", async || {
        let response = fleet.node(0).post("/cluster/members", &node.member()).await;
        response.status != 503
    })
    .await;
    fleet.cluster.nodes.push(node);
    fleet.finish().await;
}

// The kills hit the replay, the election, the switch and the snapshot after it. Some logs may have the switch and others not.
#[tokio::test(flavor = "multi_thread")]
async fn all_nodes_are_killed_again_and_again_during_the_upgrade() {
    let mut fleet = Fleet::found().await;
    fleet.work().await;
    for delay_ms in [100, 250, 500, 1_000, 1_500, 2_000, 3_000, 4_000] {
        for node in &mut fleet.cluster.nodes {
            node.kill();
            node.program = New.program();
            node.spawn();
        }
        tokio::time::sleep(Duration::from_millis(delay_ms)).await;
    }
    for n in 0..3 {
        fleet.ready(n).await;
    }
    fleet.finish().await;
}

// In a hurry, an operator takes the newest backup and any program.
#[tokio::test(flavor = "multi_thread")]
async fn the_old_release_refuses_a_backup_from_after_the_switch() {
    let mut fleet = Fleet::found().await;
    fleet.upgrade(&[0, 1, 2]).await;
    fleet.come_to_rest().await;
    let file = fleet.node(0).dir.join("after.stockraft");
    let [backup, restore] = ["backup", "restore"].map(|verb| [verb, file.to_str().unwrap()]);
    let written = New.cluster_command(fleet.node(0), &backup).await;
    assert!(written.status.success(), "{}", String::from_utf8_lossy(&written.stderr));
    fleet.cluster.nodes.iter_mut().for_each(Node::kill);

    let mut replacement = Cluster::plan(1, |node| prepare(node, Old));
    let node = &mut replacement.nodes[0];
    node.start().await;
    let refused = Old.cluster_command(node, &restore).await;
    let said = String::from_utf8_lossy(&refused.stderr);
    assert!(!refused.status.success() && said.contains("install that one"), "{said}");

    node.stop().await;
    node.program = New.program();
    node.start().await;
    let restored = New.cluster_command(node, &restore).await;
    assert!(restored.status.success(), "{}", String::from_utf8_lossy(&restored.stderr));
    New.verify(node).await;
    fleet.check_ledger(node).await;
}

// The refusal sends the operator back to the old release, which must still open the directory.
#[tokio::test(flavor = "multi_thread")]
async fn data_that_is_too_large_to_replay_is_refused_and_stays_usable() {
    let mut fleet = Fleet::found().await;
    let node = fleet.node_mut(2);
    node.kill();
    node.program = New.program();
    node.env.push(("STOCKRAFT_PLANTED_BUG".into(), "small-replay".into()));
    node.spawn();
    until_true("this build stops", async || node.has_ended()).await;
    assert!(node.log().contains("Nothing was changed"), "{}", node.log());
    node.env.pop();
    fleet.restart(2, Old).await;
    fleet.ready(2).await;
    fleet.upgrade(&[0, 1, 2]).await;
    fleet.finish().await;
}
