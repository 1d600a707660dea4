//! The rate limit of each endpoint: a token bucket that fills gradually.
//!
//! Source: "Rate limiting" at developer.walmart.com/us-marketplace. It names no limit for requesting a report.

use crate::shop::{call::ShopCall, quotas::CallQuota};

pub(super) fn of(call: &ShopCall) -> CallQuota {
    let minute = |name, calls: f64| CallQuota::limited(name, calls / 60.0, calls);
    let hour = |name, calls: f64| CallQuota::limited(name, calls / 3600.0, calls);
    let is_filtered = call
        .query
        .iter()
        .any(|(name, _)| !matches!(name.as_str(), "limit" | "offset" | "nextCursor"));
    let path: Vec<&str> = call.path.split('/').skip(2).collect();
    match (call.method.as_str(), path.as_slice()) {
        (_, ["token", ..]) => CallQuota::named("token"),
        (_, ["orders"]) => minute("all orders", 5000.0),
        (_, ["orders", "released"]) => minute("released orders", 60.0),
        (_, ["orders", _]) => minute("an order", 5000.0),
        ("PUT", ["inventory"]) => minute("update inventory", 200.0),
        (_, ["inventory"]) => minute("inventory", 200.0),
        (_, ["inventories"]) => minute("all inventories", 200.0),
        (_, ["inventories", ..]) => minute("inventory by ship node", 200.0),
        (_, ["wfs", "inventory"]) => minute("WFS inventory", 100.0),
        (_, ["items"]) if is_filtered => minute("all items, filtered", 60.0),
        (_, ["items"]) => minute("all items", 300.0),
        (_, ["items", ..]) if is_filtered => minute("an item, filtered", 60.0),
        (_, ["items", ..]) => minute("an item", 900.0),
        ("POST", ["feeds"]) if call.param("feedType") == Some("MP_INVENTORY") => {
            hour("MP_INVENTORY feed", 50.0)
        }
        ("POST", ["feeds"]) => hour("inventory feed", 10.0),
        (_, ["feeds", ..]) => minute("feed status", 5000.0),
        ("POST", ["reports", "reportRequests"]) => CallQuota::named("create report"),
        (_, ["reports", "reportRequests", _]) => hour("report status", 20.0),
        (_, ["reports", "downloadReport"]) => hour("download report", 20.0),
        ("GET", ["webhooks", ..]) => minute("all subscriptions", 50.0),
        ("POST", ["webhooks", ..]) => minute("create subscription", 200.0),
        ("PATCH", ["webhooks", ..]) => minute("update subscription", 5.0),
        ("DELETE", ["webhooks", ..]) => minute("delete subscription", 10.0),
        (_, ["settings", "shipping", "shipnodes"]) => minute("ship nodes", 50.0),
        (_, ["settings", "partnerprofile"]) => minute("partner profile", 50.0),
        _ => CallQuota::named("other"),
    }
}
