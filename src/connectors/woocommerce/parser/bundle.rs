//! Extensions that sell several products as a bundle.
//!
//! An order has a line for the bundle and one for each part. Only the parts have stock, so the bundle's line and its
//! shown quantity are ignored.

use serde_json::Value;

/// Metadata keys that only the line of a bundle has, each with its extension.
const LINE_KEYS: [&str; 7] = [
    // Product Bundles
    "_bundled_items",
    // Composite Products
    "_composite_children",
    // Mix and Match Products
    "_mnm_config",
    // WPC Product Bundles
    "_woosb_ids",
    // WPC Composite Products
    "_wooco_ids",
    // Easy Product Bundles
    "_asnp_wepb_items",
    // YITH Product Bundles
    "_cartstamp",
];

/// The product types of these extensions for bundles.
const TYPES: [&str; 6] =
    ["bundle", "composite", "mix-and-match", "woosb", "easy_product_bundle", "yith_bundle"];

/// Returns true if products of this type consist of others, and have no stock of their own.
#[must_use]
pub fn is_bundle_type(kind: &str) -> bool {
    TYPES.contains(&kind)
}

/// Returns true if this metadata marks an order line as a bundle.
pub(super) fn is_bundle_line(key: &str, value: &Value) -> bool {
    let is_empty = match value {
        Value::Null => true,
        Value::String(text) => text.is_empty(),
        Value::Array(list) => list.is_empty(),
        Value::Object(map) => map.is_empty(),
        _ => false,
    };
    !is_empty && LINE_KEYS.contains(&key)
}
