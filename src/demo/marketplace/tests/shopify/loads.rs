//! The load generator: it must send what it was given, once each, and count the answers.

use std::collections::BTreeSet;

use marketplace::{
    ShopKind, ShopOptions,
    load::{self, LoadPlan},
};

use super::support::{options, receiver};
use crate::common::{distinct, refusing_url, soon};

/// With repeated ids, a benchmark would measure the receiver's deduplication.
#[tokio::test]
async fn each_delivery_is_distinct_and_sent_once() {
    let receiver = receiver(|nth| if nth % 10 == 0 { 503 } else { 200 }).await;
    let options = options();
    let deliveries = load::prebuild(&options, 200).unwrap();
    let requests = load::sign_all(&deliveries, &receiver.url, &options.secret).unwrap();
    let plan = LoadPlan { connections: 4, per_second: None };
    let report = soon(load::send(&receiver.url, requests, plan)).await.unwrap();
    assert_eq!((report.by_status[&200], report.by_status[&503]), (180, 20));
    assert_eq!((report.accepted(), report.failed, report.latency_us.len()), (180, 0, 200));
    let seen = receiver.seen();
    let distinct = |name: &str| distinct(seen.iter().map(|seen| seen.header(name)));
    assert_eq!(distinct("x-shopify-webhook-id"), 200);
    assert_eq!(distinct("x-shopify-hmac-sha256"), 200);
    let ids: BTreeSet<_> = seen.iter().map(|s| s.json()["id"].as_u64().unwrap()).collect();
    assert_eq!(ids.len(), 200);
    assert!(ids.iter().all(|id| *id > 1 << 53));
}

/// If the generator ignored its rate, a benchmark would report a burst as a sustained rate. Requests to an unreachable
/// target must count as failed.
#[tokio::test]
async fn a_pace_is_kept_and_failures_are_counted() {
    let receiver = receiver(|_| 200).await;
    let options = options();
    let deliveries = load::prebuild(&options, 50).unwrap();
    let requests = load::sign_all(&deliveries, &receiver.url, &options.secret).unwrap();
    let plan = LoadPlan { connections: 2, per_second: Some(500) };
    let report = soon(load::send(&receiver.url, requests.clone(), plan)).await.unwrap();
    assert_eq!(report.accepted(), 50);
    // The last of fifty is due after 49 gaps of two milliseconds.
    assert!(report.elapsed.as_millis() >= 98, "{:?}", report.elapsed);
    let (url, _socket) = refusing_url();
    let nobody = soon(load::send(&url, requests, plan)).await.unwrap();
    assert_eq!((nobody.failed, nobody.accepted()), (50, 0));
    assert!(load::prebuild(&ShopOptions::new("empty", ShopKind::Shopify), 1).is_err());
}
