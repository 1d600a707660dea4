//! The store's webhooks and their retries.

use base64::{Engine, engine::general_purpose::STANDARD};
use marketplace::{
    ShopFaults, ShopOptions,
    history::{RequestOutcome, WebhookProgress},
    shopify::{payload::OrderPayload, sign},
};
use serde_json::{Value, json};

use super::support::{books, open, options, receiver, subscribed};
use crate::common::{Seen, hmac_sha256, refusing_url, soon};

fn verify(seen: &Seen, secret: &str) {
    let signature = STANDARD.decode(seen.header("x-shopify-hmac-sha256")).unwrap();
    assert_eq!(signature, hmac_sha256(secret.as_bytes(), &seen.body));
}

/// A secret decoded, or a body written again before it is signed, would fail every verification.
#[tokio::test]
async fn every_webhook_is_signed_over_its_bytes() {
    // The secret looks like hex, and must not be taken for it.
    let secret = "0123456789abcdef0123456789abcdef";
    let (store, receiver) = subscribed(ShopOptions { secret: secret.into(), ..options() }).await;
    let order = store.sell(&[("MUG", 2), ("TEE", 1)]).unwrap();
    store.cancel(order).unwrap();
    soon(store.drained()).await;
    let seen = receiver.seen();
    assert_eq!(seen.len(), 3);
    for seen in &seen {
        verify(seen, secret);
    }
    assert_eq!(sign::signature("", b"").len(), 44);
    let published = hmac_sha256(b"Jefe", b"what do ya want for nothing?");
    assert_eq!(
        sign::signature("Jefe", b"what do ya want for nothing?"),
        STANDARD.encode(published)
    );
}

/// A reader written against the real shape must find all it needs, in the real types.
#[tokio::test]
async fn an_order_has_the_real_shape() {
    let (store, receiver) = subscribed(options()).await;
    let order = store.sell_one("MUG", 2).unwrap();
    soon(store.drained()).await;
    let seen = receiver.seen().remove(0);
    for (name, value) in [
        ("content-type", "application/json"),
        ("x-shopify-topic", "orders/create"),
        ("x-shopify-shop-domain", "north.myshopify.com"),
        ("x-shopify-api-version", "2026-04"),
    ] {
        assert_eq!(seen.header(name), value);
    }
    assert_eq!(seen.header("x-shopify-webhook-id").len(), 36);
    assert_ne!(seen.header("x-shopify-webhook-id"), seen.header("x-shopify-event-id"));
    let triggered = seen.header("x-shopify-triggered-at");
    assert!(triggered.ends_with('Z') && triggered.contains('.'), "{triggered}");
    let body = seen.json();
    assert_eq!(body["id"], json!(order));
    assert!(order > 1 << 53);
    assert_eq!(body["admin_graphql_api_id"], format!("gid://shopify/Order/{order}"));
    assert!(body["created_at"].as_str().unwrap().ends_with("-05:00"));
    assert_eq!((&body["cancelled_at"], &body["test"]), (&Value::Null, &json!(false)));
    assert_eq!((&body["location_id"], &body["refunds"]), (&Value::Null, &json!([])));
    let line = &body["line_items"][0];
    assert_eq!(
        (&line["sku"], &line["quantity"], &line["current_quantity"]),
        (&json!("MUG"), &json!(2), &json!(2))
    );
    assert!(line["id"].as_u64().unwrap() > 1 << 53);
    assert_eq!(line["variant_id"], json!(9_307_199_254_740_001_u64));
    let (whole, cents) = line["price"].as_str().unwrap().split_once('.').unwrap();
    assert!(whole.parse::<u32>().is_ok() && cents.len() == 2);
}

/// A refund is reported twice: inside the cancelled order, and in its own webhook. Both must be the same refund, or its
/// units are restocked twice.
#[tokio::test]
async fn a_cancellation_tells_one_refund_in_two_webhooks() {
    let (store, receiver) = subscribed(options()).await;
    let order = store.sell_one("MUG", 3).unwrap();
    store.reduce(order, "MUG", 1, false).unwrap();
    soon(store.drained()).await;
    assert_eq!(books(&store)["MUG"].committed, 3);
    store.cancel(order).unwrap();
    soon(store.drained()).await;
    assert!(matches!(store.cancel(order), Err(marketplace::ShopError::Cancelled(_))));
    let seen = receiver.seen();
    let of = |topic: &str| {
        seen.iter().filter(|s| s.header("x-shopify-topic") == topic).cloned().collect::<Vec<_>>()
    };
    let cancelled = of("orders/cancelled").remove(0);
    let refunds = of("refunds/create");
    assert_eq!(cancelled.header("x-shopify-event-id"), refunds[1].header("x-shopify-event-id"));
    assert_ne!(cancelled.header("x-shopify-webhook-id"), refunds[1].header("x-shopify-webhook-id"));
    let (image, gone, back) = (cancelled.json(), refunds[0].json(), refunds[1].json());
    // Within the order, a refund shows its line as the order has left it.
    assert_eq!((&image["refunds"][0]["id"], &image["refunds"][1]), (&gone["id"], &back));
    assert_eq!(
        (&image["cancel_reason"], &image["updated_at"]),
        (&json!("customer"), &image["cancelled_at"])
    );
    assert_eq!(image["line_items"][0]["current_quantity"], 0);
    let (gone, back) = (&gone["refund_line_items"][0], &back["refund_line_items"][0]);
    assert_eq!((&gone["restock_type"], &gone["location_id"]), (&json!("no_restock"), &Value::Null));
    assert_eq!((&back["restock_type"], &back["quantity"]), (&json!("cancel"), &json!(2)));
    assert_eq!(back["location_id"], 24_826_418);
    // Ten, less three sold, with two put back: one is gone for good.
    assert_eq!(store.available("MUG"), Some(9));
    assert_eq!(books(&store)["MUG"].committed, 1);
}

/// A retry that looks new to its receiver is a second sale.
#[tokio::test]
async fn a_retry_is_the_same_webhook_at_the_next_target() {
    let first = receiver(|_| 500).await;
    let second = receiver(|nth| if nth == 0 { 302 } else { 201 }).await;
    let targets = vec![first.url.clone(), second.url.clone()];
    let store = open(ShopOptions { targets, ..options() }).await;
    store.sell_one("MUG", 1).unwrap();
    soon(store.drained()).await;
    let seen: Vec<_> = [first.seen(), second.seen()].concat();
    assert_eq!((first.seen().len(), second.seen().len()), (2, 2));
    for again in &seen[1..] {
        assert_eq!(again.body, seen[0].body);
        for name in ["webhook-id", "event-id", "triggered-at", "hmac-sha256", "topic"] {
            let name = format!("x-shopify-{name}");
            assert_eq!(again.header(&name), seen[0].header(&name));
        }
    }
    let webhook = store.webhooks().remove(0);
    assert_eq!(webhook.progress, WebhookProgress::Acknowledged);
    assert_eq!(webhook.id, seen[0].header("x-shopify-webhook-id"));
    let statuses: Vec<_> = webhook.attempts.iter().map(|a| (a.retry, a.outcome.clone())).collect();
    let said = |status: u16| RequestOutcome::Answered { status, body: format!("said {status}") };
    assert_eq!(statuses, [(0, said(500)), (1, said(302)), (2, said(500)), (3, said(201))]);
    let stats = store.stats();
    assert_eq!((stats.attempts, stats.retries, stats.acknowledged), (4, 3, 1));
}

/// A sender that retries forever, or counts an abandoned webhook as delivered, hides a lost sale.
#[tokio::test]
async fn after_eight_retries_it_is_given_up() {
    let receiver = receiver(|_| 503).await;
    let store = open(ShopOptions { targets: vec![receiver.url.clone()], ..options() }).await;
    store.sell_one("MUG", 1).unwrap();
    soon(store.drained()).await;
    assert_eq!(receiver.seen().len(), 9);
    assert_eq!((store.stats().given_up, store.stats().acknowledged), (1, 0));
    assert_eq!(store.webhooks()[0].progress, WebhookProgress::GivenUp);
}

/// A target that nobody listens at fails like any other, and the next one is tried.
#[tokio::test]
async fn a_refused_connection_goes_to_the_next_target() {
    let (nobody, _socket) = refusing_url();
    let receiver = receiver(|_| 200).await;
    let targets = vec![nobody, receiver.url.clone()];
    let store = open(ShopOptions { targets, ..options() }).await;
    store.sell_one("MUG", 1).unwrap();
    soon(store.drained()).await;
    let attempts = store.webhooks().remove(0).attempts;
    assert!(matches!(&attempts[0].outcome, RequestOutcome::Failed(_)), "{attempts:?}");
    assert!(attempts[1].outcome.is_success());
}

/// A request to a receiver that accepts the connection and never responds times out after five seconds.
#[tokio::test]
async fn silence_is_a_failure_after_five_seconds() {
    let silent = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/", silent.local_addr().unwrap());
    let receiver = receiver(|_| 200).await;
    let store = open(ShopOptions { targets: vec![url, receiver.url.clone()], ..options() }).await;
    store.sell_one("MUG", 1).unwrap();
    soon(store.drained()).await;
    let attempts = store.webhooks().remove(0).attempts;
    assert_eq!(attempts[0].outcome, RequestOutcome::TimedOut);
    assert!((5..8).contains(&attempts[0].took.as_secs()), "{:?}", attempts[0].took);
    assert!(attempts[1].outcome.is_success());
}

/// Two simultaneous requests with the same webhook id count as one delivery.
#[tokio::test]
async fn a_duplicate_has_the_same_id() {
    let faults = ShopFaults { duplicate: 1.0, ..ShopFaults::default() };
    let (store, receiver) = subscribed(ShopOptions { faults, ..options() }).await;
    store.sell_one("MUG", 1).unwrap();
    soon(store.drained()).await;
    let seen = receiver.seen();
    assert_eq!(seen.len(), 2);
    assert_eq!(seen[0].header("x-shopify-webhook-id"), seen[1].header("x-shopify-webhook-id"));
    let stats = store.stats();
    assert_eq!((stats.webhooks, stats.acknowledged, stats.duplicates), (1, 1, 1));
}

/// A store without targets sends no webhooks. A target that is added later gets only later events.
#[tokio::test]
async fn targets_can_come_later() {
    let receiver = receiver(|_| 200).await;
    let store = open(options()).await;
    store.sell_one("MUG", 1).unwrap();
    soon(store.drained()).await;
    store.set_targets(std::slice::from_ref(&receiver.url)).unwrap();
    store.sell_one("MUG", 1).unwrap();
    soon(store.drained()).await;
    assert_eq!(receiver.seen().len(), 1);
    assert!(store.set_targets(&[receiver.url.replace("http:", "ftp:")]).is_err());
    assert!(store.set_targets(&["/no/host".to_owned()]).is_err());
}

/// The bytes of a body made by hand are what a store would send.
#[test]
fn an_order_made_by_hand_serializes() {
    let order = OrderPayload::new(1 << 60, 1001, "2026-11-20T10:00:00-05:00".into(), Vec::new());
    let body: Value = serde_json::from_slice(&order.body()).unwrap();
    assert_eq!((&body["id"], &body["name"]), (&json!(1_u64 << 60), &json!("#1001")));
}
