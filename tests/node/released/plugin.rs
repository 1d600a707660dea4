//! Promise: a shop keeps the plugin of an earlier release, and its pairing, when the nodes are upgraded.

use runtime::clock;
use serde_json::Value;
use testkit::clock::faketime;
use testkit::{Cluster, Node, until_true};

use super::{RELEASE_0_4, RELEASE_0_5, Release};
use crate::support::api::send;

/// Fields of a response whose values depend on the node's address or on the time.
const VARYING: [&str; 2] = ["urls", "id"];

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}

/// Returns true if a value has all that was recorded. Later releases may add fields.
fn includes(present: &Value, recorded: &Value) -> bool {
    match (present, recorded) {
        (Value::Object(present), Value::Object(recorded)) => {
            recorded.iter().all(|(name, field)| {
                present
                    .get(name)
                    .is_some_and(|own| VARYING.contains(&name.as_str()) || includes(own, field))
            })
        }
        (Value::Array(present), Value::Array(recorded)) => {
            present.len() == recorded.len()
                && present.iter().zip(recorded).all(|(own, item)| includes(own, item))
        }
        _ => present == recorded,
    }
}

async fn has_ledger(node: &Node, recorded: &Value) -> bool {
    for (sku, units) in recorded["stock"].as_object().unwrap() {
        if !includes(&node.get(&format!("/v1/stock/{sku}")).await, units) {
            return false;
        }
    }
    node.get("/v1/channels/woo").await["held"] == recorded["held"]
}

// A plugin lets each buyer pass if it gets an error. A changed request or response would end the protection unnoticed.
#[tokio::test(flavor = "multi_thread")]
async fn the_requests_of_the_plugin_of_release_0_4_have_the_same_results() {
    replay_requests(RELEASE_0_4).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_requests_of_the_plugin_of_release_0_5_have_the_same_results() {
    replay_requests(RELEASE_0_5).await;
}

async fn replay_requests(release: Release) {
    let Some(faketime) = faketime() else { return };
    let recording = std::fs::read(release.file("plugin.json")).unwrap();
    let recording: Value = serde_json::from_slice(&recording).unwrap();
    let offset_ms = recording["clock_ms"].as_i64().unwrap() - clock::now_ms().cast_signed();
    let cluster = Cluster::start(1, |node| {
        node.with_clock(&faketime);
        // The channel must be older than its orders.
        node.set_clock(offset_ms / 1_000 - 60);
        node.channels = text(&recording["config"]).into();
    })
    .await;
    let node = &cluster.nodes[0];
    for call in recording["setup"].as_array().unwrap() {
        send(node, text(&call["method"]), text(&call["path"]), &call["body"]).await;
    }
    node.jump_clock(offset_ms / 1_000 + 40).await;
    for exchange in recording["exchanges"].as_array().unwrap() {
        let headers = exchange["headers"].as_object().unwrap().iter();
        let headers: Vec<_> = headers.map(|(name, value)| (name.as_str(), text(value))).collect();
        let (path, body) = (text(&exchange["path"]), text(&exchange["body"]));
        let response =
            node.http.request(node.public(), "POST", path, &headers, body.to_owned().into());
        let response = response.await.unwrap();
        let is_same = exchange["status"] == response.status
            && includes(&response.json(), &exchange["response"]);
        assert!(is_same, "{} to {exchange}", response.text());
        cluster.settle().await;
        until_true(&format!("the ledger of {exchange}"), async || {
            has_ledger(node, &exchange["ledger"]).await
        })
        .await;
    }
    // The deleted order would have to be fetched, and this channel has no API.
    let letters = node.list("/v1/topics/deliveries/dead", 10).await;
    assert_eq!(letters.len(), 1, "{letters:?}");
    let checkout = node.get("/v1/channels/woo/checkout").await;
    let expected = serde_json::json!({ "status": "off", "oversells_prevented": 1, "unchecked": 1 });
    assert!(includes(&checkout, &expected), "{checkout}");
}
