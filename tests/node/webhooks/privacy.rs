//! Promise: buyers' data are stored only if a setting asks for that, and are erased on request.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use runtime::clock::{now_ms, rfc3339};
use serde_json::{Value, json};
use testkit::issuer::Issuer;
use testkit::orders::Webhook;
use testkit::{Cluster, Node, senders, until_true};

const DEAD: &str = "/v1/topics/deliveries/dead";
const RAW: &str = "\n[ingest]\nkeep_raw = true\n";
const ROUTE: &str = "\n[[route]]\ntopic = \"*\"\nto = \"all\"\npayload = true\n";

/// Returns true if a file below a path contains a text.
pub(crate) fn is_on_disk(path: &Path, text: &str) -> bool {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().any(|entry| is_on_disk(&entry.path(), text)),
        Err(_) => String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).contains(text),
    }
}

async fn send(node: &Node, topic: &str, body: &Value) {
    let webhook = Webhook::new(topic, testkit::unique().to_string(), body.to_string());
    assert_eq!(node.webhook(&webhook).await.unwrap().status, 200);
}

/// Places an order that becomes a dead letter, since its line has no SKU.
async fn place(node: &Node, order: u64) {
    let body = json!({
        "id": order, "updated_at": rfc3339(now_ms()), "shipping_address": { "address1": format!("street-{order}") },
        "line_items": [{ "id": 1, "variant_id": 5, "title": "a-blue-mug", "quantity": 1 }],
    });
    send(node, "orders/create", &body).await;
}

/// Waits until a backup has the streets of the orders 11, 12 and 13 so many times.
async fn await_streets(node: &Node, expected: [usize; 3]) {
    until_true(&format!("a backup has the streets {expected:?} times"), async || {
        tokio::time::sleep(std::time::Duration::from_millis(500)).await;
        let backup = node.send("GET", "/cluster/backup", None).await.unwrap().text();
        let found = [11, 12, 13].map(|order| backup.matches(&format!("street-{order}")).count());
        backup.contains("a-blue-mug") && found == expected
    })
    .await;
}

// A dead letter stays for half a year, and any token can read it.
#[tokio::test(flavor = "multi_thread")]
async fn new_and_existing_dead_letters_are_stripped() {
    let mut cluster = Cluster::start(1, |node| node.more = RAW.into()).await;
    let node = &mut cluster.nodes[0];
    place(node, 11).await;
    await_streets(node, [1, 0, 0]).await;
    node.kill();
    node.more.clear();
    fs::set_permissions(&node.data_dir, Permissions::from_mode(0o755)).unwrap();
    node.start().await;
    assert_eq!(fs::metadata(&node.data_dir).unwrap().permissions().mode() & 0o777, 0o700);
    await_streets(node, [0, 0, 0]).await;
    place(node, 12).await;
    until_true("both are listed", async || node.list(DEAD, 9).await.len() == 2).await;
    assert!(is_on_disk(&node.data_dir, "a-blue-mug") && !is_on_disk(&node.data_dir, "street-12"));
}

// Workers need the addresses of the other buyers. A replay of the log must not bring an erased one back.
#[tokio::test(flavor = "multi_thread")]
async fn a_request_erases_its_buyer_on_each_node() {
    let issuer = Issuer::start().await;
    let more = senders::config(&issuer) + RAW + ROUTE;
    let mut cluster = Cluster::start(2, |node| node.more.clone_from(&more)).await;
    let ebay = async |node: &Node, topic: &str, data: Value| {
        let notification =
            json!({ "notificationId": topic, "eventDate": rfc3339(now_ms()), "data": data });
        let body =
            json!({ "metadata": { "topic": topic }, "notification": notification }).to_string();
        senders::named("ebay").sign(&[], body.as_bytes()).to(node).await.status
    };
    let node = &cluster.nodes[0];
    assert_eq!(
        node.post("/v1/topics/all/messages", &json!({ "messages": [{ "body": 1 }] })).await.status
            / 100,
        2
    );
    place(node, 11).await;
    place(node, 12).await;
    let buyer = json!({ "buyer": { "username": "ann", "line": "street-13" } });
    assert_eq!(ebay(node, "UNKNOWN", buyer).await, 202);
    await_streets(node, [2, 2, 2]).await;

    let request =
        json!({ "shop_id": 1, "customer": { "email": "a@example.org" }, "orders_to_redact": [11] });
    send(node, "customers/redact", &request).await;
    assert_eq!(ebay(node, "MARKETPLACE_ACCOUNT_DELETION", json!({ "username": "Ann" })).await, 200);
    for node in &cluster.nodes {
        await_streets(node, [0, 2, 0]).await;
    }
    assert!(node.get("/v1/topics/all/messages").await.to_string().contains("a@example.org"));
    cluster.nodes[1].kill();
    cluster.nodes[1].start().await;
    cluster.settle().await;
    await_streets(&cluster.nodes[1], [0, 2, 0]).await;
    send(&cluster.nodes[0], "shop/redact", &json!({ "shop_id": 1 })).await;
    await_streets(&cluster.nodes[1], [0, 0, 0]).await;
}
