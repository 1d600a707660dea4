//! Promise: parsing a body needs memory in proportion to its length, whatever the body repeats. The test reads the
//! peak of its process, so it is a program of its own.
#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

use parsing::{ParseResult, Verified};
use serde_json::json;
use stockraft_connectors::shopify;

/// The peak memory use of this process in KiB.
fn peak() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
    line.trim().trim_end_matches(" kB").parse().unwrap()
}

// Each refund repeats the SKU of its line. If the SKU were half as long as the body, one delivery could fill the
// memory of every node that receives it.
#[test]
fn a_long_sku_is_not_multiplied() {
    let refunded = vec![json!({"line_item_id": 1, "quantity": 0, "restock_type": "cancel"}); 4_000];
    let at = "2026-11-20T15:00:00Z";
    let order = json!({
        "id": 1,
        "updated_at": at,
        "line_items": [{"id": 1, "quantity": 1, "sku": "x".repeat(256 << 10)}],
        "refunds": [{"id": 1, "created_at": at, "refund_line_items": refunded}],
    });
    let headers = http::HeaderMap::from_iter([(
        "x-shopify-topic".parse().unwrap(),
        "orders/create".parse().unwrap(),
    )]);
    let body = order.to_string().into_bytes();
    let before = peak();
    let parse_result = shopify::parser::parse(&headers, Verified::before(&body)).understood;
    assert!(matches!(parse_result, ParseResult::Dead(_)), "{parse_result:?}");
    let more = peak() - before;
    assert!(more < 32 << 10, "{} KiB took {more} KiB", body.len() >> 10);
}
