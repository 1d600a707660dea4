//! The scrub of a running node, and the polls after a loss of its inbox.

use marketplace::{ShopItem, ShopKind, ShopOptions, SimulatedShop};
use testkit::damage::{Harm, paths_below};
use testkit::{Cluster, Node, until, until_true};

use super::{HISTORY, flip, has_receipts, receive, snapshot};
use crate::support::mugs;

async fn start_scrub(node: &Node) {
    until("the node is checked", async || node.try_get("/cluster/verify").await).await;
}

async fn logs(node: &Node, text: &str, times: usize) {
    until_true(text, async || node.log().matches(text).count() >= times).await;
}

// The node's memory hides damage until the next start. Before that, even a single node still has all data.
#[tokio::test(flavor = "multi_thread")]
async fn a_scrub_finds_damage_behind_the_cache() {
    let mut cluster = Cluster::start(1, |_| ()).await;
    let node = &mut cluster.nodes[0];
    receive(node, 0..10).await;
    snapshot(node).await;
    // The request may have started a second snapshot, which would replace the damaged one.
    node.kill();
    node.start().await;
    start_scrub(node).await;
    logs(node, "files is done", 1).await;
    node.assert_no_damage();

    flip(&node.data_dir.join(HISTORY), "mark-2-x");
    Harm::Flip.inflict(&paths_below(&node.data_dir.join("raft/snapshots"))[0], &mut 1);
    start_scrub(node).await;
    logs(node, "a store was repaired", 2).await;
    node.kill();
    node.start().await;
    receive(node, 10..11).await;
    has_receipts(node, 11).await;

    flip(&paths_below(&node.data_dir.join("raft/log/journal"))[0], "mark-10-x");
    Harm::Delete.inflict(&node.data_dir.join("inbox/db"), &mut 1);
    start_scrub(node).await;
    for code in ["raft_damaged", "inbox_damaged"] {
        until(code, async || node.finding(code).await).await;
    }
}

// A shop does not send a webhook again that was answered with 200. Regular polls are off here, so no other poll finds the orders.
#[tokio::test(flavor = "multi_thread")]
async fn orders_of_a_damaged_inbox_are_polled() {
    let items = vec![ShopItem { sku: "MUG".into(), listing: 8_001, units: 40 }];
    let options = ShopOptions { items, ..ShopOptions::new("south", ShopKind::Shopify) };
    let store = SimulatedShop::start(options).await.unwrap();
    let channel = mugs::channel(&store) + "poll = { every = \"0s\", audit = \"0s\" }\n";
    let mut cluster = Cluster::start(2, |node| node.channels.clone_from(&channel)).await;
    cluster.nodes[0].kill();
    let node = &mut cluster.nodes[1];
    store.set_targets(&[node.webhook_url("south")]).unwrap();
    store.sell_one("MUG", 3).unwrap();
    store.drained().await;
    node.kill();
    flip(&node.data_dir.join("inbox/db"), "MUG");
    node.start().await;
    cluster.nodes[0].start().await;
    let node = &cluster.nodes[1];
    until_true("the order is booked", async || {
        node.try_get("/v1/stock/MUG").await.is_some_and(|stock| stock["committed"] == 3)
    })
    .await;
    let report = until("the poll is done", async || node.finding("inbox_salvaged").await).await;
    assert!(report.contains("webhooks between 20") && !report.contains("not polled"), "{report}");
    store.shutdown().await;
}
