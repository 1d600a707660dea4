//! The upgrade of one node after another, with a step back before the last.

use serde_json::{Value, json};
use state::machine::versions::FIRST;
use testkit::CHANNEL;

use crate::clerk::{IN_QUOTAS, RECEIVED};
use crate::fleet::Release::{self, New, Old};
use crate::fleet::{Fleet, has_switch};

/// Installs a release on a node, lets that node lead for a while, and verifies the cluster.
async fn step(fleet: &mut Fleet, n: usize, release: Release) {
    fleet.install(n, release).await;
    fleet.work().await;
    fleet.lead(n).await;
    fleet.work().await;
    fleet.verify().await;
}

// A seller cannot close the shops for an upgrade, and must be able to turn back while one node is left.
#[tokio::test(flavor = "multi_thread")]
async fn three_nodes_are_replaced_one_by_one_under_traffic() {
    let mut fleet = Fleet::found_with_short_log().await;
    step(&mut fleet, 0, New).await;
    step(&mut fleet, 1, New).await;
    // The old release reads a snapshot, a log, an inbox and a quota journal that this build has written.
    fleet.snapshot(1).await;
    fleet.work().await;
    fleet.node_mut(1).kill();
    step(&mut fleet, 1, Old).await;
    step(&mut fleet, 1, New).await;
    // It also reads the snapshot of a clean stop.
    step(&mut fleet, 1, Old).await;
    step(&mut fleet, 1, New).await;
    fleet.assert_not_switched().await;
    let before = fleet.status(0).await["applied"].as_u64().unwrap();

    step(&mut fleet, 2, New).await;
    fleet.switched().await;
    let after = fleet.status(0).await["applied"].as_u64().unwrap();
    fleet.work().await;
    if !has_switch() {
        // The way back stays open after the last node.
        fleet.snapshot(2).await;
        step(&mut fleet, 2, Old).await;
    }
    let ledger = fleet.finish().await;
    for n in [0, 1] {
        assert!(fleet.check_ledger(fleet.node(n)).await == ledger, "the ledgers differ");
    }
    // Only the first version records no bookers.
    assert_bookers(&ledger, if Old.version() == FIRST { before } else { 0 }, after);
}

// The console's buttons for these actions would fail until the last node is upgraded.
#[tokio::test(flavor = "multi_thread")]
async fn goods_are_ordered_and_received_before_the_switch() {
    // The first version has no purchase orders.
    if Old.version() == FIRST {
        return;
    }
    let mut fleet = Fleet::found().await;
    fleet.install(0, New).await;
    fleet.lead(0).await;
    let (node, path) = (fleet.node(0), "/v1/documents/actions");
    let lines = json!([{ "sku": RECEIVED, "quantity": 7 }]);
    for (action, lines, open) in [("create", lines, 7), ("receive", json!([]), 0)] {
        let request = json!({ "reference": "PO-1", "action": action, "lines": lines });
        let response = node.post(path, &request).await;
        assert_eq!(response.status, 200, "{}", response.text());
        assert_ne!(node.post(path, &request).await.status, 200);
        let line = &node.get("/v1/documents/lines?reference=PO-1").await["items"][0];
        assert_eq!([&line["open"], &line["arrived"]], [open, 7 - open]);
    }
    fleet.come_to_rest().await;
    fleet.verify().await;
}

/// Asserts that no movement up to the index `before` says who booked it, and that those behind `after` do.
fn assert_bookers(ledger: &[Value], before: u64, after: u64) {
    let index = |line: &Value| line["index"].as_u64().unwrap();
    for line in ledger.iter().filter(|line| index(line) <= before) {
        assert!(line["booked_by"].is_null(), "{line}");
    }
    let later: Vec<&Value> = ledger.iter().filter(|line| index(line) > after).collect();
    let newest = |field: &str, value: &str, kind: &str| {
        let lines = later.iter().filter(|line| line[field] == value && line["kind"] == kind);
        &lines.max_by_key(|line| index(line)).expect(kind)["booked_by"]
    };
    assert_eq!(newest("sku", RECEIVED, "receipt"), &json!({ "token": "all" }));
    assert_eq!(newest("channel", CHANNEL, "sale"), &json!({ "channel": CHANNEL }));
    assert_eq!(newest("sku", IN_QUOTAS, "hold"), &json!({ "token": "all" }));
}
