//! Promise: an ERP without pushes is the one writer of its stock. Other writers are warned, and nobody is asked needlessly.

use marketplace::ShopKind;
use serde_json::{Value, json};
use testkit::clock::faketime;
use testkit::{Cluster, Node, TOKEN, until, until_true};

use super::connect::{connect, say, start};
use crate::support::console::Browser;
use crate::support::mugs;

const WARNING: &str = "erp is the master of this stock";

async fn follows_with(node: &Node, on_hand: i64) {
    until_true("the level follows the ERP", async || {
        let stock = node.get("/v1/stock/MUG").await;
        stock["masters"]["main"] == "erp" && stock["locations"]["main"]["on_hand"] == on_hand
    })
    .await;
}

/// The codes of the differences that need attention.
async fn differences(node: &Node) -> Vec<Value> {
    let list = node.get("/v1/attention").await;
    let groups =
        list["groups"].as_array().unwrap().iter().filter(|group| group["kind"] == "difference");
    let items = groups.flat_map(|group| group["items"].as_array().unwrap());
    items.map(|item| item["code"].clone()).collect()
}

// A choice for the ledger would be replaced within seconds, and a script would not learn that its work is lost.
#[tokio::test(flavor = "multi_thread")]
async fn only_a_rejection_outlasts_the_next_reading() {
    let cluster = Cluster::start(1, |_| {}).await;
    let node = &cluster.nodes[0];
    let odoo = start(ShopKind::Odoo, "MUG", 30).await;
    say(node, "stock receive MUG 1").await.unwrap();
    say(node, "stock count MUG 34").await.unwrap();
    let text = connect(node, "erp", &odoo, "--opening ledger").await.unwrap();
    assert!(text.contains("1 stock level will change"), "{text}");
    follows_with(node, 34).await;
    let text = say(node, "channel compare erp").await.unwrap();
    assert!(text.contains("overruled") && text.contains("accept the difference"), "{text}");
    say(node, "drift accept --channel erp --yes").await.unwrap();
    follows_with(node, 30).await;

    let movements = json!({ "movements": [
        { "id": "1", "kind": "receipt", "sku": "MUG", "quantity": 9, "location": "van" },
        { "id": "2", "kind": "transfer", "sku": "MUG", "quantity": 4, "location": "van",
            "to_location": "main", "reference": "T-1" },
    ] });
    let response = node.post("/v1/movements", &movements).await;
    assert_eq!(response.text().matches(WARNING).count(), 1, "{}", response.text());
    for command in ["stock incoming --arrived T-1", "change undo last --yes", "stock receive MUG 5"]
    {
        let text = say(node, command).await.unwrap();
        assert_eq!(text.matches(WARNING).count(), 1, "{command}: {text}");
        follows_with(node, 30).await;
    }
    assert!(say(node, "drift list").await.unwrap().contains("changed the stock here by -5"));
    assert!(node.get("/v1/channels/erp").await.to_string().contains("list_drifts"));
    say(node, "drift reject --channel erp --yes").await.unwrap();
    follows_with(node, 35).await;
    assert!(differences(node).await.is_empty());
}

// Each shop edit and each shipment that the ERP lacked asked which side was right.
#[tokio::test(flavor = "multi_thread")]
async fn only_overdue_shipments_need_attention() {
    let Some(faketime) = faketime() else { return };
    let store = mugs::store(30).await;
    let cluster = Cluster::start(1, |node| {
        node.with_clock(&faketime);
        node.more = mugs::channel(&store);
    })
    .await;
    let node = &cluster.nodes[0];
    mugs::connect(node, &store).await;
    let odoo = start(ShopKind::Odoo, "MUG", 30).await;
    connect(node, "erp", &odoo, "--opening new").await.unwrap();
    follows_with(node, 30).await;
    store.set_available("MUG", 90).unwrap();
    node.post("/v1/channels/south/reconcile", &json!({})).await;
    until_true("the edit is set back", async || store.available("MUG") == Some(30)).await;
    for kind in ["sale", "fulfilment"] {
        let movement =
            json!({ "id": kind, "kind": kind, "sku": "MUG", "quantity": 2, "channel": "north" });
        node.post("/v1/movements", &json!({ "movements": [movement] })).await;
    }
    until_true("the shop is updated", async || store.available("MUG") == Some(28)).await;
    assert!(differences(node).await.is_empty());

    node.set_clock(25 * 3_600);
    until_true("both are drifts", async || node.list("/v1/drifts", 10).await.len() == 2).await;
    assert_eq!(differences(node).await, [json!("erp_lacks_shipments")]);
    say(node, "drift accept --channel erp --yes").await.unwrap();
    follows_with(node, 30).await;
    assert!(differences(node).await.is_empty());
}

// "The shop is right" would send the number to all shops, and the ERP would replace it seconds later.
#[tokio::test(flavor = "multi_thread")]
async fn a_question_beside_a_master_names_a_count_there() {
    let store = mugs::store(30).await;
    let cluster = Cluster::start(1, |node| node.more = mugs::channel(&store)).await;
    let node = &cluster.nodes[0];
    mugs::connect(node, &store).await;
    let console = Browser::sign_in(node, TOKEN).await;
    let edits = async || console.page("channels/edits?channel=south").await;
    assert!(edits().await.contains("value=\"accept\""));
    let odoo = start(ShopKind::Odoo, "MUG", 30).await;
    connect(node, "erp", &odoo, "--opening new").await.unwrap();
    follows_with(node, 30).await;
    store.set_available("MUG", 45).unwrap();
    node.post("/v1/channels/south/reconcile", &json!({})).await;
    let drift = until("a question", async || node.list("/v1/drifts", 10).await.pop()).await;
    assert_eq!((&drift["master"], &drift["if_accepted"]), (&json!("erp"), &Value::Null));
    let page = edits().await;
    for text in [&page, &say(node, "drift list").await.unwrap()] {
        assert!(text.contains("count the product in erp"), "{text}");
    }
    assert!(!page.contains("The shop is right"), "{page}");
    let accept = format!("/v1/drifts/{}/accept", drift["id"].as_str().unwrap());
    assert_eq!(node.post(&accept, &json!({})).await.status, 422);
}
