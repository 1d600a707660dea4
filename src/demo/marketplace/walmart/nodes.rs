//! Ship nodes: the places of a seller. Seller Center calls them fulfillment centers.

use serde_json::{Value, json};

use super::inventory::SHIP_NODE;
use crate::shop::{
    book::{OrderBook, ShopOrder},
    places::split,
};

pub(super) const PATH: &str = "/v3/settings/shipping/shipnodes";

/// Whether a seller has a ship node. Calls without one mean the first.
pub(super) fn is_known(book: &OrderBook, node: Option<&str>) -> bool {
    node.is_none_or(|node| node == SHIP_NODE || book.places().contains(node))
}

/// The item of a SKU at a ship node.
pub(super) fn item(book: &OrderBook, sku: &str, node: Option<&str>) -> Option<usize> {
    book.item_by_text(sku, node.filter(|node| *node != SHIP_NODE))
}

/// The ship node of an item.
pub(super) fn of_item(item: &str) -> &str {
    split(item).1.unwrap_or(SHIP_NODE)
}

/// All ship nodes. Source: Walmart's page "Get all fulfillment centers".
pub(super) fn list(book: &OrderBook) -> Value {
    let nodes = std::iter::once(SHIP_NODE).chain(book.places()).map(|node| {
        json!({"shipNode": node, "shipNodeName": format!("Center {node}"), "nodeType": "PHYSICAL",
            "status": "ACTIVE"})
    });
    nodes.collect()
}

/// The ship node of an order. Each order has only one.
pub(super) fn of_order(order: &ShopOrder) -> Value {
    let node = order.lines.iter().find_map(|line| split(&line.sku).1);
    json!({"type": "SellerFulfilled", "id": node.unwrap_or(SHIP_NODE)})
}
