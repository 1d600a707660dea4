//! Promise: the lists of stock find the SKUs that need a person, and a SKU's days and its forecast follow from its sales.

use serde_json::{Value, json};

use testkit::clock::faketime;
use testkit::{CHANNEL, Cluster, Node, until_true};

const DAY_S: i64 = 86_400;

async fn define(node: &Node, sku: &str, definition: Value) {
    node.call("PUT", &format!("/v1/skus/{sku}"), Some(&definition)).await.unwrap();
}

/// Books movements, each as kind, SKU and units. Sales are those of the channel.
async fn book(node: &Node, movements: &[(&str, &str, i64)]) {
    for (kind, sku, quantity) in movements {
        let (id, channel) = (testkit::unique().to_string(), (*kind == "sale").then_some(CHANNEL));
        let movement =
            json!({ "id": id, "kind": kind, "sku": sku, "quantity": quantity, "channel": channel });
        let body = json!({ "movements": [movement], "atomic": true });
        node.call("POST", "/v1/movements", Some(&body)).await.unwrap();
    }
}

/// The SKUs of a list, which is read in pages of one.
async fn skus(node: &Node, path: &str) -> String {
    let (mut found, mut cursor) = (Vec::new(), String::new());
    loop {
        let page = node.get(&format!("{path}&limit=1{cursor}")).await;
        found.extend(page["items"][0]["sku"].as_str().map(String::from));
        let Some(next) = page["next"].as_str() else { return found.join(" ") };
        cursor = format!("&cursor={next}");
    }
}

/// The last three days of a SKU, each as on hand, available and sold.
async fn days(node: &Node, sku: &str, zone: &str) -> Value {
    let response = node.get(&format!("/v1/stock/{sku}/days?days=3&time_zone={zone}")).await;
    let days = response["days"].as_array().unwrap().iter();
    days.map(|day| json!([day["on_hand"], day["available"], day["sold"]])).collect()
}

// A kit has no levels of its own, and a download no stock: both would be listed as sold out.
#[tokio::test(flavor = "multi_thread")]
async fn skus_are_found_by_condition_and_sorted_by_name() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    let listed = |id: &str| json!({ CHANNEL: { "id": id } });
    define(node, "CUP", json!({ "name": "tea cup", "low_at": 4 })).await;
    define(node, "EBOOK", json!({ "name": "Book of tea", "no_stock": true })).await;
    define(node, "JUG", json!({ "listings": listed("1"), "low_at": 4, "backorder": 5 })).await;
    define(node, "MUG", json!({ "listings": listed("2"), "name": "Tea mug" })).await;
    define(node, "SET", json!({ "components": [{ "sku": "CUP", "quantity": 2 }] })).await;
    book(node, &[("receipt", "CUP", 4), ("sale", "JUG", 1)]).await;
    for (query, expected) in [
        ("only=out", "JUG MUG"),
        ("only=out&sort=-quantity", "MUG JUG"),
        ("only=out&search=tea", "MUG"),
        ("only=low", "CUP"),
        ("only=oversold", "JUG"),
        ("only=unlinked", "EBOOK SET"),
        ("sort=name", "EBOOK JUG SET CUP MUG"),
        ("sort=-name&search=tea", "MUG CUP EBOOK"),
        ("sort=-sku", "SET MUG JUG EBOOK CUP"),
    ] {
        assert_eq!(skus(node, &format!("/v1/stock?{query}")).await, expected, "{query}");
    }
    assert_eq!(node.get("/v1/stock/CUP").await["in_kits"], json!(["SET"]));
    assert_eq!(node.get("/v1/stock/SET").await["is_kit"], true);
    for path in
        ["stock?only=few", "stock/CUP/days?days=367", "reorder?time_zone=Mars", "reorder?days=0"]
    {
        let response = node.send("GET", &format!("/v1/{path}"), None).await.unwrap();
        assert_eq!(response.status, 422, "{path}");
    }
    // More movements than one answer reads.
    for _ in 0..11 {
        let receipt = |_| json!({ "id": testkit::unique().to_string(), "kind": "receipt", "sku": "MUG", "quantity": 1 });
        let body = json!({ "movements": (0..1_000).map(receipt).collect::<Vec<_>>() });
        node.call("POST", "/v1/movements", Some(&body)).await.unwrap();
    }
    assert_eq!(node.get("/v1/stock/MUG/days").await["complete"], false);
}

// A merge moves committed units as a sale, and a kit books one sale for each component: both would count twice. And a
// component without a listing would never be ordered.
#[tokio::test(flavor = "multi_thread")]
async fn days_and_the_forecast_follow_kits_and_merges() {
    let Some(faketime) = faketime() else { return };
    let cluster = Cluster::start(1, |node| {
        node.with_clock(&faketime);
        node.more = "[allocation]\nmeasure_every = \"1s\"\n".into();
    })
    .await;
    let node = &cluster.nodes[0];
    // In this zone it is about noon, so the test does not pass midnight.
    let hours = 12 - i64::try_from(runtime::clock::now_ms() / 3_600_000 % 24).unwrap();
    let zone = format!("{hours:+03}:00").replace('+', "%2B");
    book(node, &[("receipt", "CUP", 100), ("receipt", "OLD", 10), ("receipt", "POT", 7)]).await;
    let parts = json!([{ "sku": "CUP", "quantity": 2 }, { "sku": "POT", "quantity": 1 }]);
    define(node, "SET", json!({ "components": parts, "listings": { CHANNEL: { "id": "1" } } }))
        .await;
    book(node, &[("sale", "SET", 4), ("sale", "OLD", 3), ("incoming", "POT", 5)]).await;

    // Four sets in the first ten minutes are no 576 a day.
    for (seconds, expected) in [(600, 4.0), (2 * DAY_S, 2.0)] {
        node.set_clock(seconds);
        until_true("the pace is measured", async || {
            // Only a command moves the time of the cluster.
            define(node, "POT", json!({})).await;
            let pace = node.get("/v1/stock/SET").await["sales_per_day"].as_f64().unwrap();
            (pace - expected).abs() < 0.25
        })
        .await;
    }
    node.call("POST", "/v1/skus/OLD/merge", Some(&json!({ "into": "CUP" }))).await.unwrap();
    book(node, &[("cancellation", "SET", 1), ("fulfilment", "CUP", 3)]).await;
    assert_eq!(
        days(node, "CUP", &zone).await,
        json!([[110, 99, 11], [110, 99, 0], [107, 101, -2]])
    );
    assert_eq!(days(node, "SET", &zone).await, json!([[0, 3, 4], [0, 3, 0], [0, 4, -1]]));

    assert_eq!(skus(node, "/v1/stock?only=low").await, "POT SET");
    assert_eq!(skus(node, "/v1/reorder?days=10").await, "POT CUP");
    let lines = node.get("/v1/reorder?days=10").await["items"].clone();
    let fields = ["available", "incoming", "to_order", "is_new"];
    let line = |n: usize| json!(fields.map(|field| &lines[n][field]));
    // Older sales weigh less, so the pace is 1.8 sets a day.
    assert_eq!((line(0), line(1)), (json!([4, 5, 10, true]), json!([101, 0, 0, true])));
    assert!((4.5..5.1).contains(&lines[0]["days_left"].as_f64().unwrap()), "{lines}");
}
