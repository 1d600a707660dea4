//! The shop whose orders the benchmarks send.

use hyper::{HeaderMap, Method};
use marketplace::{ShopItem, ShopKind, ShopOptions};

pub(crate) const SECRET: &str = "hush_bench_0123456789abcdef";

/// A Shopify store of 100 SKUs.
pub(crate) fn store() -> ShopOptions {
    let item = |n: u64| ShopItem {
        sku: format!("TEE-{n:03}"),
        listing: 9_007_199_254_741_000 + n,
        units: 0,
    };
    ShopOptions {
        secret: SECRET.into(),
        items: (0..100).map(item).collect(),
        ..ShopOptions::new("bench", ShopKind::Shopify)
    }
}

/// A request as the public listener receives it.
pub(crate) fn asked<'a>(headers: &'a HeaderMap, body: &'a [u8]) -> parsing::SignedRequest<'a> {
    parsing::SignedRequest {
        method: &Method::POST,
        target: "/webhooks/bench",
        headers,
        body,
        now_ms: 1,
    }
}
