//! Promise: a person can find every order and end it, and is told of what keeps a quantity wrong.

use marketplace::connect::{shop_config, shop_target};
use marketplace::{ShopItem, ShopKind, ShopOptions, SimulatedShop};
use runtime::clock;
use serde_json::{Value, json};
use testkit::orders::{self, Webhook};
use testkit::{CHANNEL, Cluster, Node, READER, TOKEN, senders, stockraft, until_true};

use crate::support::api::{attention, await_attention, upload};
use crate::support::mugs;

/// Runs a command, and returns all that it prints: as the error if it fails.
pub(crate) async fn run(node: &Node, arguments: &[&str]) -> Result<String, String> {
    let url = format!("http://{}", node.admin().0);
    let mut command = stockraft();
    command.args(arguments).args(["--node", &url, "--token", TOKEN]);
    let done = tokio::task::spawn_blocking(move || command.output().unwrap()).await.unwrap();
    let text = String::from_utf8([done.stdout, done.stderr].concat()).unwrap();
    if done.status.success() { Ok(text) } else { Err(text) }
}

/// The numbers of the orders that the command lists, oldest first.
async fn listed(node: &Node, filters: &[&str]) -> Vec<String> {
    let text =
        run(node, &[&["order", "list", "--output", "json"], filters].concat()).await.unwrap();
    let page: Value = serde_json::from_str(&text).unwrap();
    page["items"]
        .as_array()
        .unwrap()
        .iter()
        .map(|order| order["order"].as_str().unwrap().into())
        .collect()
}

async fn has(node: &Node, on_hand: i64, committed: i64) {
    until_true(&format!("{on_hand} mugs are on hand and {committed} committed"), async || {
        let stock = node.get("/v1/stock/MUG").await;
        stock["on_hand"] == on_hand && stock["committed"] == committed
    })
    .await;
}

/// Sends an order of one mug, with further members.
async fn place(node: &Node, id: u64, days_ago: u64, more: Value) {
    let [now, placed] =
        [0, days_ago].map(|days| clock::rfc3339(clock::now_ms() - days * 86_400_000));
    let line = json!({ "id": 1, "variant_id": 501, "sku": "MUG", "quantity": 1 });
    let mut order =
        json!({ "id": id, "updated_at": now, "created_at": placed, "line_items": [line] });
    order.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    let webhook = Webhook::new("orders/updated", format!("order-{id}"), order.to_string());
    assert_eq!(node.webhook(&webhook).await.unwrap().status, 200);
}

// The orders of a removed channel kept their units off sale, and nobody was told.
#[tokio::test(flavor = "multi_thread")]
async fn a_removed_channel_settles_its_open_orders() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    mugs::receive(node, "first", 10).await;
    place(node, 1, 0, json!({})).await;
    has(node, 10, 1).await;
    assert_eq!(attention(node, "open_order").await, None);
    let remove = ["channel", "remove", CHANNEL, "--abandon"];
    let said = run(node, &remove).await.unwrap();
    assert!(said.contains("Open orders: 1."), "{said}");
    assert_eq!(await_attention(node, "open_order").await["code"], "order_orphaned");

    run(node, &["channel", "add", CHANNEL]).await.unwrap();
    until_true("the order has its shop again", async || {
        attention(node, "open_order").await.is_none()
    })
    .await;
    run(node, &[&remove[..], &["--open-orders", "shipped"]].concat()).await.unwrap();
    has(node, 9, 0).await;

    run(node, &["channel", "add", CHANNEL]).await.unwrap();
    for id in [2, 3] {
        place(node, id, 0, json!({})).await;
    }
    has(node, 9, 2).await;
    for (query, status, committed) in [
        ("abandon=true&open_orders=lost", 400, 2),
        ("abandon=true", 200, 2),
        ("abandon=true", 404, 2),
        ("open_orders=cancelled", 200, 0),
    ] {
        let path = format!("/v1/channels/{CHANNEL}?{query}");
        assert_eq!(node.send("DELETE", &path, None).await.unwrap().status, status, "{query}");
        has(node, 9, committed).await;
    }
}

// An order and its copy took two products for one sale, and nobody was told.
#[tokio::test]
async fn a_copy_with_another_product_needs_attention_until_a_count() {
    let store =
        "\n[[channel]]\nname = 'wms-github'\nkind = 'generic'\nverify = { scheme = 'github' }";
    let cluster =
        Cluster::start(1, |node| node.more = format!("{store}\nsecrets = ['{TOKEN}-store']\n"))
            .await;
    let node = &cluster.nodes[0];
    upload(node, "/v1/imports/stock", "sku,on_hand\nMUG,9\nCUP,9\n").await;
    place(node, 1, 0, json!({})).await;
    let lines = json!([{ "id": "1", "sku": "CUP", "quantity": 1 }]);
    let data =
        json!({ "order": "7", "copy_of": { "channel": CHANNEL, "order": "1" }, "lines": lines });
    let event = json!({ "type": "order.created", "id": "7", "timestamp": clock::rfc3339(clock::now_ms()), "data": data });
    let sent = senders::named("wms-github").sign_with(
        &format!("{TOKEN}-store"),
        &[],
        event.to_string().as_bytes(),
    );
    assert_eq!(sent.to(node).await.status, 200);
    assert_eq!(await_attention(node, "mismatch").await["code"], "copies_differ");
    run(node, &["order", "close", CHANNEL, "1", "--as", "shipped"]).await.unwrap();
    assert_eq!(await_attention(node, "mismatch").await["code"], "recount");
    upload(node, "/v1/imports/stock", "sku,on_hand\nMUG,9\nCUP,8\n").await;
    assert_eq!(attention(node, "mismatch").await, None);
}

// An order that its shop never ends would keep its units off sale, and nobody could tell which order it is.
#[tokio::test(flavor = "multi_thread")]
async fn orders_are_found_and_closed() {
    let mut cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    mugs::receive(node, "first", 10).await;
    assert_eq!(node.webhook(&orders::create(3, "CAP", 1)).await.unwrap().status, 200);
    place(node, 1, 40, json!({})).await;
    place(node, 2, 20, json!({})).await;
    let now = clock::rfc3339(clock::now_ms());
    place(node, 4, 0, json!({ "cancelled_at": now })).await;
    let lines = json!([{ "id": 1, "variant_id": 501, "sku": "MUG", "quantity": 1 }]);
    let left = json!({ "id": 50, "status": "success", "created_at": now, "location_id": 6_543, "line_items": lines });
    place(node, 5, 0, json!({ "fulfillments": [left] })).await;
    has(node, 8, 2).await;
    let status = run(node, &["channel", "status", CHANNEL]).await.unwrap();
    assert!(status.contains("Location/6543"), "a place that nobody entered is named: {status}");

    cluster.nodes[0].kill();
    cluster.nodes[0].start().await;
    cluster.settle().await;
    let node = &cluster.nodes[0];
    has(node, 8, 2).await;
    assert_eq!(listed(node, &[]).await, ["1", "2", "3"]);
    assert_eq!(listed(node, &["--sku", "CAP", "--channel", CHANNEL]).await, ["3"]);
    assert_eq!(listed(node, &["--older-than", "10d", "--newer-than", "30d"]).await, ["2"]);
    assert_eq!(listed(node, &["--number", "5"]).await, ["5"]);
    assert_eq!(listed(node, &["--status", "written-off"]).await, ["4"]);
    assert_eq!(node.list("/v1/orders", 1).await.len(), 3);
    let mut cursor = String::new();
    for _ in 0..5 {
        let page = node.get(&format!("/v1/orders?status=all&limit=1{cursor}")).await;
        assert_eq!(page["items"].as_array().unwrap().len(), 1, "{page}");
        cursor = format!("&cursor={}", page["next"].as_str().unwrap());
    }
    assert_eq!(node.get(&format!("/v1/orders?status=all{cursor}")).await["items"], json!([]));
    for (wrong, reason) in [("--status", "is none of open"), ("--channel", "there is no channel")] {
        assert!(run(node, &["order", "list", wrong, "lost"]).await.unwrap_err().contains(reason));
    }

    let counted = run(node, &["stock", "count", "MUG", "7"]).await.unwrap();
    assert!(counted.contains("2 sold units") && counted.contains("north 1 (1 since"), "{counted}");
    let reader = format!("Bearer {READER}");
    let asked = json!({ "as": "shipped" }).to_string();
    let refused =
        node.api("POST", "/v1/orders/north/1/close", &[("authorization", &reader)], asked).await;
    assert_eq!(refused.unwrap().status, 403);
    run(node, &["order", "close", CHANNEL, "1", "--as", "counted"]).await.unwrap();
    has(node, 7, 1).await;
    let some = run(node, &["order", "close", CHANNEL, "1", "99", "2", "--as", "shipped"])
        .await
        .unwrap_err();
    assert!(some.contains("no open units") && some.contains("nothing was heard"), "{some}");
    has(node, 6, 0).await;
    let newest = &node.list("/v1/stock/MUG/movements", 100).await[0];
    assert_eq!(newest["booked_by"], json!({ "token": "all" }));
    assert_eq!(listed(node, &["--status", "closed"]).await, ["1", "2"]);
}

// A staging copy keeps the webhooks of its shop, and their secret. What is cancelled there is still sold.
#[tokio::test(flavor = "multi_thread")]
async fn a_copy_of_a_site_moves_no_stock() {
    let items = vec![ShopItem { sku: "MUG".into(), listing: 8_001, units: 5 }];
    let shop = SimulatedShop::start(ShopOptions {
        items,
        ..ShopOptions::new("woo", ShopKind::WooCommerce)
    })
    .await
    .unwrap();
    let config = shop_config(&shop, "http://127.0.0.1:1/webhooks/");
    let cluster = Cluster::start(1, |node| node.more = format!("\n[[channel]]\n{config}")).await;
    let node = &cluster.nodes[0];
    shop.set_targets(&[shop_target(&shop, &format!("http://{}/webhooks/", node.public().0))])
        .unwrap();
    mugs::receive(node, "first", 5).await;
    shop.sell_one("MUG", 2).unwrap();
    has(node, 5, 2).await;
    assert!(!run(node, &["channel", "status", "woo"]).await.unwrap().contains("`sites`"));

    let number = listed(node, &[]).await.remove(0);
    let later = clock::rfc3339(clock::now_ms() + 60_000);
    let cancelled = json!({ "id": number.parse::<u64>().unwrap(), "status": "cancelled", "line_items": [],
        "date_modified_gmt": later.trim_end_matches('Z') });
    let headers = [
        ("x-wc-webhook-topic", "order.updated"),
        ("x-wc-webhook-source", "https://test.shop.example/"),
    ];
    let sent = senders::named("woo").sign_with(
        &shop.options().secret,
        &headers,
        cancelled.to_string().as_bytes(),
    );
    assert_eq!(sent.to(node).await.status, 200);
    until_true("the order is fetched from the shop", async || {
        let metrics = node
            .api("GET", "/metrics", &[("authorization", &format!("Bearer {TOKEN}"))], "")
            .await
            .unwrap()
            .text();
        metrics
            .lines()
            .any(|line| line.starts_with("stockraft_orders_fetched_total") && !line.ends_with(" 0"))
    })
    .await;
    has(node, 5, 2).await;
    let status = run(node, &["channel", "status", "woo"]).await.unwrap();
    assert!(status.contains("test.shop.example") && status.contains("`sites`"), "{status}");
}
