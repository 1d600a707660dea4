//! The upgrade of one node after another.

use serde_json::json;
use testkit::until_true;

use crate::fleet::Fleet;
use crate::fleet::Release::{New, Old};

/// Upgrades the nodes in turn. One is the leader, and one of the first two is killed instead of stopped.
async fn upgrade_in_turn(mut fleet: Fleet, leader: usize, killed: usize) {
    fleet.lead(leader).await;
    fleet.snapshot(killed).await;
    fleet.work().await;
    for n in [0, 1] {
        if n == killed {
            fleet.node_mut(n).kill();
        }
        fleet.restart(n, New).await;
        if n == 0 {
            fleet.assert_waits(0).await;
            until_true("the new node names the others", async || {
                let ready = fleet.node(0).api("GET", "/readyz?leader", &[], "").await.unwrap();
                ready.text().contains("another release of stockraft runs on node 2, node 3")
            })
            .await;
            // The old majority goes on.
            fleet.work().await;
        }
    }
    fleet.ready(0).await;
    fleet.ready(1).await;
    fleet.work().await;
    fleet.assert_waits(2).await;
    // A service manager restarts the last node before its package is installed.
    fleet.restart(2, Old).await;
    fleet.assert_waits(2).await;
    assert_eq!(fleet.status(0).await["members"][2]["release"], json!(null));
    fleet.upgrade(&[2]).await;
    let ledger = fleet.finish().await;
    for n in [0, 1] {
        assert!(fleet.check_ledger(fleet.node(n)).await == ledger, "the ledgers differ");
    }
}

// A seller cannot close the shops for an upgrade.
#[tokio::test(flavor = "multi_thread")]
async fn the_first_node_is_stopped_and_the_second_is_killed() {
    upgrade_in_turn(Fleet::found().await, 1, 1).await;
}

// The first node then catches up by a snapshot of the old release.
#[tokio::test(flavor = "multi_thread")]
async fn the_first_node_is_killed_and_the_second_is_stopped() {
    upgrade_in_turn(Fleet::found_with_short_log().await, 2, 0).await;
}
