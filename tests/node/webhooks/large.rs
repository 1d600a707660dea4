//! Promise: no accepted delivery can block those behind it, however large it is.

use std::collections::BTreeSet;
use std::sync::Arc;

use node::inbox::{Inbox, InboxLimits, InboxPosition};
use node::metrics::NodeMetrics;
use runtime::clock;
use serde_json::json;
use state::command::origin::Lane;
use state::command::{Delivery, Fact};
use state::order::LineImage;
use state::queue::request::Publish;
use testkit::http::Http;
use testkit::orders::{self, Webhook};
use testkit::{CHANNEL, Cluster, PATIENCE, patient, until};

/// An order with this many lines, each as large as possible.
fn large(order: u64, lines: usize) -> Webhook {
    let line = |n: usize| {
        let sku = format!("{n:04}-{}", "x".repeat(240));
        json!({ "id": order * 10_000 + u64::try_from(n).unwrap(), "sku": sku, "quantity": 1 })
    };
    let lines: Vec<_> = (0..lines).map(line).collect();
    let now = clock::rfc3339(clock::now_ms());
    let order = json!({ "id": order, "updated_at": now, "line_items": lines });
    Webhook::new("orders/create", format!("large-{}", order["id"]), order.to_string())
}

// Deliveries that arrive together become one segment, and a segment is one proposal, whose size is limited. A segment
// above the limit would never be committed, and everything behind it would wait for ever.
#[tokio::test(flavor = "multi_thread")]
async fn many_large_orders_at_once_are_all_agreed_on() {
    let cluster = Cluster::start(1, patient).await;
    let node = &cluster.nodes[0];
    // The most lines that an order may have, and the most that a body can hold.
    let webhooks = (1..=60).map(|n| large(n, if n % 3 == 0 { 950 } else { 3_400 }));
    let webhooks: Vec<Webhook> = webhooks.collect();
    let http = Http::patient(PATIENCE);
    let sent = webhooks.iter().map(|webhook| webhook.send(&http, node.public()));
    let responses = futures::future::try_join_all(sent);
    for (n, response) in (1..).zip(responses.await.unwrap()) {
        // Orders with too many lines are kept as dead letters.
        let expected = if n % 3 == 0 { 200 } else { 202 };
        assert_eq!(response.status, expected, "{}", response.text());
    }
    let small = orders::create(7_000, "MUG", 1);
    assert_eq!(node.webhook(&small).await.unwrap().status, 200);
    for order in [7_000, 3, 30, 60] {
        let path = format!("/v1/orders/{CHANNEL}/{order}");
        until("an order is agreed on", async || node.try_get(&path).await).await;
    }
    cluster.settle().await;
}

// If the disk is slow and the network is not, all deliveries that arrive during one flush are written together with
// the next. The messages that a delivery publishes are as large as the delivery.
#[tokio::test(flavor = "multi_thread")]
async fn what_waits_for_the_disk_is_never_too_large_to_be_proposed() {
    never_too_large(delivery).await;
    never_too_large(published).await;
}

async fn never_too_large(delivery: fn(u8) -> Delivery) {
    let dir = tempfile::tempdir().unwrap();
    let bounds = InboxLimits { waiting_bytes: 1 << 30, keep_ms: 1_000, free_disk: 0 };
    let inbox =
        Inbox::open(&dir.path().join("inbox"), 1, bounds, Arc::new(NodeMetrics::new())).unwrap();
    let accepted = (1..=60).map(|n| inbox.accept(Lane::Urgent, delivery(n)));
    let places = futures::future::join_all(accepted).await;
    let segments: BTreeSet<u64> = places.into_iter().map(|place| place.unwrap().sequence).collect();
    let mut seen = 0;
    for sequence in segments {
        let place = InboxPosition { lane: Lane::Urgent, sequence };
        let deliveries = inbox.read(place).unwrap().unwrap().deliveries;
        seen += deliveries.len();
        let bytes = cluster::codec::encode(&*deliveries).len();
        assert!(bytes < PROPOSAL, "{} deliveries of {bytes} bytes in one", deliveries.len());
    }
    assert_eq!(seen, 60);
}

/// The size limit of a proposal, less some reserve.
const PROPOSAL: usize = 7 << 20;

fn delivery(n: u8) -> Delivery {
    let line = |line: usize| LineImage {
        id: format!("{n}-{line}"),
        sku: Some("x".repeat(240)),
        quantity: 1,
        ..LineImage::default()
    };
    let lines = (0..3_400).map(line).collect();
    Delivery {
        key: [n; 16],
        body: [n; 16],
        id: format!("large-{n}"),
        channel: CHANNEL.into(),
        topic: "orders/create".into(),
        received_ms: 1,
        facts: vec![Fact::Image {
            order: n.to_string(),
            version: 1,
            whole: true,
            lines,
            traits: None,
        }],
        raw: Vec::new(),
        publish: Vec::new(),
    }
}

/// A changed product, which moves no stock and is published in full.
fn published(n: u8) -> Delivery {
    let message = Publish {
        lane: Lane::Normal,
        key: None,
        delay_ms: 0,
        dedup: None,
        body: vec![b'x'; 250_000],
    };
    let publish = vec![("products.updated".into(), message)];
    Delivery { facts: Vec::new(), publish, ..delivery(n) }
}
