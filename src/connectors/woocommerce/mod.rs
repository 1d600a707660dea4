//! `WooCommerce`. `orders` reads orders, `catalogue` reads listings, and `quantities` sets and reads quantities.
//! `connect` checks a store, and `webhooks` keeps its subscriptions.

mod catalogue;
pub(crate) mod connect;
mod orders;
pub mod parser;
pub mod quantities;
mod settings;
mod source;
mod spec;
mod webhooks;

use std::sync::atomic::{AtomicU64, Ordering};

use hyper::StatusCode;
use runtime::clock;
use serde_json::Value;

use crate::api::{ApiCall, HttpResponse};

pub use orders::{WoocommerceOrders, WoocommerceSettings};
pub use settings::OrdersConfig;
pub use spec::KIND;

/// The end of a base URL whose calls name their route in the query too. That works with all permalinks.
const SCRIPT: &str = "/index.php";

/// `WooCommerce` reads a key only if `WordPress` knows that the call came by https. Otherwise the call counts as one
/// without a key, which is answered 401, as is an unknown key. A user without rights is answered 403, and a wrong secret
/// 401 with another code.
const NOT_READ: &str = "the store does not know the REST key, or did not read it. If the key is right, WordPress does not know \
    that the site is served by https: let the proxy send X-Forwarded-Proto, and wp-config.php set HTTPS by it. Or the web server drops the \
    Authorization header";

/// Makes the URL of a reading unique. `WordPress` forbids caching, but some caches in front of it ignore that.
fn uncached(call: ApiCall) -> ApiCall {
    call.query("_", &unique()).header("cache-control", "no-cache")
}

/// A text that no other call has.
fn unique() -> String {
    static CALLS: AtomicU64 = AtomicU64::new(0);
    let nth = CALLS.fetch_add(1, Ordering::Relaxed);
    format!("{}-{nth}", clock::now_ms())
}

/// Limits a list to the records that changed since a time.
fn modified_since(call: ApiCall, since_ms: u64) -> ApiCall {
    // The filter excludes the time itself, so go back one second.
    let after = clock::rfc3339(since_ms.saturating_sub(1_000));
    call.query("modified_after", after.get(..19).unwrap_or(&after)).query("dates_are_gmt", "true")
}

/// The error if the store treated a call as one without a key.
fn unread_key(response: &HttpResponse) -> Option<String> {
    let error: Value = serde_json::from_slice(&response.body).unwrap_or_default();
    let code = error.get("code").and_then(Value::as_str).unwrap_or_default();
    let is_strangers = code.starts_with("woocommerce_rest_cannot_");
    (response.status == StatusCode::UNAUTHORIZED && is_strangers)
        .then(|| format!("{code}: {NOT_READ}"))
}
