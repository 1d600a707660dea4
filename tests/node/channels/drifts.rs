//! Promise: if a quantity on a channel is edited by hand, the lower number holds until a person decides who was right.

use crate::support::mugs;
use serde_json::{Value, json};
use testkit::clock::faketime;
use testkit::{Cluster, until, until_true};

/// After this time, nothing in flight can explain a difference any more.
const LATER_S: i64 = 16 * 60;

// A shopkeeper may count the stock and enter the result in the shop. If the old quantity were pushed again, the shop
// would oversell. And if the edit were not reported, the ledger would stay wrong.
#[tokio::test(flavor = "multi_thread")]
async fn an_edit_by_hand_is_found_and_decided_on() {
    let Some(faketime) = faketime() else { return };
    let store = mugs::store(40).await;
    let mut cluster = Cluster::start(1, |node| {
        node.with_clock(&faketime);
        node.more = mugs::channel(&store);
    })
    .await;
    let node = &cluster.nodes[0];
    mugs::connect(node, &store).await;
    assert_eq!(node.get("/v1/channels/south").await["edits"], "ask");
    let listing = async || node.get("/v1/stock/MUG").await["channels"]["south"].clone();

    store.set_available("MUG", 33).unwrap();
    let response = node.post("/v1/channels/south/reconcile", &json!({})).await;
    assert_eq!(response.status, 200, "{}", response.text());
    until_true("the edit was found", async || listing().await["observed"] == 33).await;
    assert_eq!(node.list("/v1/drifts", 1).await, Vec::<Value>::new(), "it may be a sale");

    node.set_clock(LATER_S);
    until_true("the edit is given up to be explained", async || {
        // Only a poll shows that the units were not sold.
        node.post("/v1/channels/south/reconcile", &json!({})).await;
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
        !node.list("/v1/drifts", 1).await.is_empty()
    })
    .await;
    let drift = node.list("/v1/drifts", 1).await.remove(0);
    let numbers = ["units", "shown", "withheld", "on_sale", "if_accepted", "if_rejected"];
    assert_eq!(numbers.map(|name| &drift[name]), [-7, 33, 7, 33, 33, 40], "{drift}");
    assert_eq!(store.available("MUG"), Some(33));
    let accept = format!("/v1/drifts/{}/accept", drift["id"].as_str().unwrap());
    assert_eq!(node.post(&accept, &json!({})).await.status, 200);
    assert_eq!(node.post(&accept, &json!({})).await.status, 422, "it was decided on");
    assert_eq!(node.get("/v1/stock/MUG").await["on_hand"], 33);
    assert_eq!(node.list("/v1/drifts", 1).await, Vec::<Value>::new());

    // The next edit is a mistake.
    store.set_available("MUG", 90).unwrap();
    node.post("/v1/channels/south/reconcile", &json!({})).await;
    until_true("the edit is overwritten", async || store.available("MUG") == Some(33)).await;
    let drift = until("a second drift", async || node.list("/v1/drifts", 1).await.pop()).await;
    let reject = format!("/v1/drifts/{}/reject", drift["id"].as_str().unwrap());
    assert_eq!(node.post(&reject, &json!({})).await.status, 200);
    assert_eq!(node.list("/v1/drifts", 1).await, Vec::<Value>::new());
    assert_eq!(node.get("/v1/stock/MUG").await["on_hand"], 33);
    cluster.nodes[0].stop().await;
    store.shutdown().await;
}
