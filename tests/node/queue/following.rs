//! Promise: with the default config, a program can follow every level and order.

use serde_json::{Value, json};
use testkit::follower::{Follower, TOPICS};
use testkit::{Cluster, Node, orders, until};

use crate::support::api::{send, upload};

async fn bodies(node: &Node, topic: &str) -> Vec<Value> {
    let messages = node.list(&format!("/v1/topics/{topic}/messages"), 99).await;
    messages.iter().map(|message| message["body"].clone()).collect()
}

// A worker that starts before the first order got 404, and no message reported an import.
#[tokio::test(flavor = "multi_thread")]
async fn a_program_follows_the_ledger_from_the_start() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    for topic in TOPICS.into_iter().chain(["orders.created", "refunds.created"]) {
        let leased = send(node, "POST", &format!("/v1/topics/{topic}/lease"), &json!({})).await;
        assert_eq!(leased["messages"], json!([]), "{topic}");
    }
    upload(node, "/v1/imports/stock", "sku,on_hand\nOLD,8\nCUP,5\nPEN,3\n").await;
    send(node, "POST", "/v1/skus/OLD/rename", &json!({ "to": "MUG" })).await;
    let index = node.get("/v1/movements").await["index"].clone();
    node.webhook(&orders::create(1, "OLD", 2)).await.unwrap();
    let order = until("the order", async || bodies(node, "orders.changed").await.pop()).await;
    assert_eq!([&order["lines"][0]["sku"], &order["cause"]["kind"]], ["MUG", "event"]);
    let created = bodies(node, "orders.created").await;
    let line = &created[0]["lines"][0];
    assert_eq!([&line["sku"], &line["linked_sku"]], ["OLD", "MUG"]);

    let mut follower = Follower::default();
    for topic in TOPICS {
        for body in bodies(node, topic).await {
            follower.receive(&body);
        }
    }
    assert_eq!(follower.compare(node).await, Ok(4));

    // Pages of two end inside the import's log entry.
    let all = node.list("/v1/movements", 99).await;
    assert_eq!(node.list("/v1/movements", 2).await, all);
    let later = node.list(&format!("/v1/movements?after={index}"), 99).await;
    assert_eq!((later.len(), later.last()), (1, all.last()));
    assert_eq!([&later[0]["kind"], &later[0]["order"]], ["sale", "1"]);
}
