//! Damages each file and directory of a stopped node. Each run must end whole, or with a report.
//!
//! With `DAMAGE_SEED`, every path gets every kind of damage, at the places that the seed chooses. Otherwise only a few do.

use std::fs;

use serde_json::json;
use testkit::damage::{Harm, copy_dir, paths_below};
use testkit::{Cluster, Node, orders, until, until_true};

use super::{HISTORY, has_receipts, post, receipts, receive, snapshot};

const RECEIPTS: usize = 24;
const ORDERS: u64 = 5;
/// The runs without a seed, by the end of the path.
const QUICK: [(&str, Harm); 7] = [
    (HISTORY, Harm::Zero),
    ("state/history.1", Harm::Delete),
    ("inbox/db", Harm::Truncate),
    ("inbox", Harm::Delete),
    ("inbox/conf", Harm::Flip),
    (".frames", Harm::Truncate),
    (".snapshot", Harm::Flip),
];

#[tokio::test(flavor = "multi_thread")]
async fn a_single_node_is_whole_or_names_its_loss() {
    damage_each(1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_of_three_nodes_becomes_whole() {
    damage_each(3).await;
}

async fn damage_each(count: u64) {
    let given = std::env::var("DAMAGE_SEED").ok().map(|seed| seed.parse::<u64>().unwrap());
    let (mut cluster, mut seed, mut runs) = (used(count).await, given.unwrap_or(1), 0);
    for node in &cluster.nodes {
        copy_dir(&node.data_dir, &node.dir.join("image"));
    }
    let image = cluster.nodes[0].dir.join("image");
    for path in paths_below(&image) {
        let name = path.strip_prefix(&image).unwrap().to_str().unwrap();
        let has_bytes = fs::read(&path).is_ok_and(|bytes| !bytes.is_empty());
        for harm in Harm::ALL.into_iter().filter(|harm| has_bytes || *harm == Harm::Delete) {
            if given.is_none() && !QUICK.iter().any(|of| name.ends_with(of.0) && of.1 == harm) {
                continue;
            }
            eprintln!("{count} nodes: {harm:?} {name}");
            for node in &mut cluster.nodes {
                node.kill();
                copy_dir(&node.dir.join("image"), &node.data_dir);
                fs::remove_file(node.dir.join("node.log")).unwrap();
            }
            harm.inflict(&cluster.nodes[0].data_dir.join(name), &mut seed);
            cluster.nodes[1..].iter_mut().for_each(Node::spawn);
            judge(&mut cluster.nodes[0], name, count == 1).await;
            runs += 1;
        }
    }
    assert!(runs >= QUICK.len(), "the files have other names");
}

/// A cluster that was killed. Its first node has data before and after a restart and a snapshot. Of three nodes, it alone has
/// the orders.
async fn used(count: u64) -> Cluster {
    let mut cluster = Cluster::start(count, |node| node.raft = "keep_log = 2\n".into()).await;
    let node = &mut cluster.nodes[0];
    node.webhook(&orders::create(99, "PLATE", 1)).await.unwrap();
    receive(node, 0..8).await;
    node.stop().await;
    fs::write(node.data_dir.join("cluster.key"), format!("stockraft-key-{}\n", "a1".repeat(32)))
        .unwrap();
    node.start().await;
    receive(node, 8..20).await;
    post(node, "/v1/topics/jobs/messages", &json!({ "messages": [{ "body": "a job" }] })).await;
    cluster.settle().await;
    snapshot(&cluster.nodes[0]).await;
    receive(&cluster.nodes[0], 20..RECEIPTS).await;
    cluster.settle().await;
    cluster.nodes[1..].iter_mut().for_each(Node::kill);
    let node = &mut cluster.nodes[0];
    for order in 1..=ORDERS {
        assert_eq!(node.webhook(&orders::create(order, "CUP", 1)).await.unwrap().status, 200);
    }
    node.kill();
    node.assert_no_damage();
    cluster
}

async fn judge(node: &mut Node, name: &str, is_alone: bool) {
    if let Err(said) = node.try_start().await {
        // Follow the advice.
        if said.contains("move `raft` and `state` out") {
            assert!(name.starts_with("raft"), "{said}");
            if is_alone {
                return;
            }
            for part in ["raft", "state"] {
                fs::remove_dir_all(node.data_dir.join(part)).unwrap();
            }
        } else if !said.contains("The next start sets it aside") {
            assert!(
                said.contains("data_dir") && ["identity.json", "cluster.key"].contains(&name),
                "{said}"
            );
            fs::remove_file(node.data_dir.join(name)).unwrap();
        }
        node.start().await;
    }
    if is_alone && name == "raft" {
        assert!(node.finding("no_cluster").await.is_some());
        return;
    } else if is_alone && name.starts_with("state") {
        let is_lost = until("the history is whole, or its loss is named", async || {
            let is_lost =
                node.finding("history_damaged").await.is_some_and(|text| text.contains(" lost"));
            (is_lost || receipts(node).await == Some(RECEIPTS)).then_some(is_lost)
        });
        if is_lost.await {
            return;
        }
    }
    has_receipts(node, RECEIPTS).await;
    until_true("the message has its body", async || {
        let lease = json!({ "consumer": "w", "lease_s": 1 });
        let leased = node.call("POST", "/v1/topics/jobs/lease", Some(&lease)).await;
        leased.is_ok_and(|leased| leased["messages"][0]["body"] == "a job")
    })
    .await;
    until_true("the orders are booked, or their loss is named", async || {
        node.get("/v1/stock/CUP").await["committed"] == ORDERS
            || (name.starts_with("inbox") && node.finding("webhooks_lost").await.is_some())
    })
    .await;
}
