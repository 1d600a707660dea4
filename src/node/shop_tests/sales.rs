//! The quantity that a channel shows after each of several sales. Tests the node's own pusher with each kind of
//! simulated channel.

use std::sync::atomic::Ordering;

use state::Command;
use state::command::origin::{Lane, Origin};
use state::command::{Delivery, Fact, Segment};
use state::order::LineImage;
use tokio_util::sync::CancellationToken;

use super::nodes::{Log, Shop, founded, push};
use super::*;
use crate::replica::agreed::ClusterView as _;
use base::clock;
use connectors::key;

const ORIGIN: Origin = Origin { node: 1, incarnation: 1 };
/// Time between two sales.
const PAUSE_MS: u64 = 6_000;
/// The quantities after each sale of two, of 25 units.
const EXPECTED: [i64; 6] = [23, 21, 19, 17, 15, 13];
const PATIENCE: Duration = Duration::from_secs(5);

/// Records the webhook of an order for two units.
fn hear(log: &Log, listing: &str, nth: u64) {
    let now = clock::now_ms() + log.ahead.load(Ordering::SeqCst);
    let line = LineImage {
        id: "1".into(),
        listing: Some(listing.into()),
        sku: Some("TEE".into()),
        quantity: 2,
        ..LineImage::default()
    };
    let (id, lines) = (format!("shop:{nth}"), vec![line]);
    let order =
        Fact::Image { order: nth.to_string(), version: now, whole: true, lines, traits: None };
    let delivery = Delivery {
        key: key(id.as_bytes()),
        id,
        channel: "shop".into(),
        received_ms: now,
        facts: vec![order],
        ..Delivery::default()
    };
    let (_, reply) = log.apply(Command::Segment(Segment {
        origin: ORIGIN,
        lane: Lane::Urgent,
        sequence: nth,
        durable_ms: now,
        deliveries: vec![delivery],
    }));
    assert!(matches!(reply, state::Reply::Applied), "{reply:?}");
}

/// The quantity that the channel shows once no push is in flight. An unexpected quantity has some time to change.
async fn rest(log: &Log, market: &Shop, expected: i64) -> i64 {
    let mut changed = log.watch();
    let rest = async {
        while log.settled().is_none() || market.shown()["TEE"] != expected {
            let _ = tokio::time::timeout(Duration::from_millis(20), changed.changed()).await;
        }
    };
    // The caller checks the quantity in any case.
    let _ = tokio::time::timeout(PATIENCE, rest).await;
    market.shown()["TEE"]
}

// A channel subtracts its own sales. A node that subtracts them once more, or counts the earlier quantity as sold,
// shows less with each sale, until a full shop looks empty.
async fn each_sale_counts_once(market: Shop) {
    let config = market.config();
    let mut channel = channel(&format!("rate = {{ per_second = 10000, burst = 10000 }}\n{config}"));
    channel.location = "main".into();
    let log = founded(&market, &channel, &["TEE"]);
    log.adjust(1, "TEE", 25 - 1_000);
    let stop = CancellationToken::new();
    let running = push(&log, &channel, 1, &stop);
    let mut shown = vec![rest(&log, &market, 25).await];
    let listing = market.place("TEE").listing;
    for (nth, expected) in (1..).zip(&EXPECTED) {
        log.ahead.fetch_add(PAUSE_MS, Ordering::SeqCst);
        market.sell_one("TEE", 2).unwrap();
        hear(&log, &listing, nth);
        shown.push(rest(&log, &market, *expected).await);
    }
    stop.cancel();
    running.await.unwrap();
    market.shutdown().await;
    assert_eq!(shown.split_first(), Some((&25, &EXPECTED[..])));
}

#[tokio::test]
async fn each_sale_on_woocommerce_counts_once() {
    each_sale_counts_once(Shop::open(ShopKind::WooCommerce, &["TEE"]).await).await;
}

#[tokio::test]
async fn each_sale_on_ebay_counts_once() {
    each_sale_counts_once(Shop::open(ShopKind::Ebay, &["TEE"]).await).await;
}

#[tokio::test]
async fn each_sale_on_walmart_counts_once() {
    each_sale_counts_once(Shop::open(ShopKind::Walmart, &["TEE"]).await).await;
}

#[tokio::test]
async fn each_sale_on_odoo_counts_once() {
    each_sale_counts_once(Shop::open(ShopKind::Odoo, &["TEE"]).await).await;
}

#[tokio::test]
async fn each_sale_on_amazon_counts_once() {
    each_sale_counts_once(Shop::open(ShopKind::Amazon, &["TEE"]).await).await;
}

#[tokio::test]
async fn each_sale_on_shopify_counts_once() {
    each_sale_counts_once(Shop::open(ShopKind::Shopify, &["TEE"]).await).await;
}
