//! Supply sources: the places of a seller with Multi-Location Inventory. A listing has a quantity for each of them and
//! one without a place (`DEFAULT`). All of them are sold.
//!
//! Shapes follow Amazon's models of the Supply Sources API 2020-07-01 and of listings.

use serde_json::{Value, json};

use super::api::AmazonReply;
use crate::{
    clock::Millis,
    shop::{book::OrderBook, places::split},
};

pub(super) const PATH: &str = "/supplySources/2020-07-01/supplySources";
/// The code of the quantity without a place.
pub(super) const DEFAULT: &str = "DEFAULT";
/// The code of Amazon's own warehouses.
pub(super) const WAREHOUSES: &str = "AMAZON_NA";

/// Lists all supply sources.
pub(super) fn list(book: &OrderBook) -> AmazonReply {
    let sources = book.places().into_iter().map(|place| {
        json!({"supplySourceId": place, "supplySourceCode": format!("code-{place}"),
            "alias": format!("Store {place}")})
    });
    AmazonReply::new(200, json!({"supplySources": sources.collect::<Vec<_>>()}))
}

/// The code of an item's quantity in its listing.
pub(super) fn code(item: &str) -> &str {
    split(item).1.unwrap_or(DEFAULT)
}

/// The quantities that a listing shows, by place.
pub(super) fn availability(book: &OrderBook, item: usize, now: Millis) -> Value {
    if book.product(item).is_some_and(|product| !product.is_tracked) {
        return json!([{"fulfillmentChannelCode": WAREHOUSES}]);
    }
    let items = book.places_of(item).filter_map(|index| {
        let code = code(&book.items.get(index)?.sku);
        Some(json!({"fulfillmentChannelCode": code, "quantity": book.reading(index, now)}))
    });
    items.collect()
}

/// The new availability of a listing at one place.
pub(super) struct PatchedItem {
    pub(super) index: usize,
    pub(super) quantity: i64,
    handling_days: Option<i64>,
}

impl PatchedItem {
    /// Accepts it. The quantity is shown from `at` on.
    pub(super) fn accept(&self, book: &mut OrderBook, now: Millis, at: Millis) {
        book.set_later(self.index, self.quantity, now, at);
        if let Some(extra) = book.extras.get_mut(self.index) {
            extra.handling_days = self.handling_days;
        }
    }
}

/// The items that a patch or an update of a listing sets. Only the operation `merge` keeps a handling time that the
/// patch does not name.
///
/// Source: Amazon's changelog of 16 June 2025, and `listings-feed-message-schema-v2.json`.
pub(super) fn quantities(
    book: &OrderBook,
    sku: &str,
    patch: &Value,
) -> Result<Vec<PatchedItem>, &'static str> {
    let values = patch.get("value").and_then(Value::as_array).map_or(&[][..], Vec::as_slice);
    if values.is_empty() {
        return Err("fulfillment_availability has no value.");
    }
    let merges = patch.get("op").is_some_and(|op| op == "merge");
    let set = |value: &Value| {
        let code = value.get("fulfillment_channel_code").and_then(Value::as_str);
        let place = code.filter(|code| *code != DEFAULT);
        let item = code.and_then(|_| book.item_by_text(sku, place));
        let item = item.ok_or("fulfillment_channel_code is missing, or no place of the seller.")?;
        let quantity = value.get("quantity").and_then(Value::as_i64);
        let quantity = quantity.filter(|quantity| *quantity >= 0);
        let quantity = quantity.ok_or("'quantity' must be a whole number that is not negative.")?;
        let kept =
            if merges { book.extras.get(item).and_then(|extra| extra.handling_days) } else { None };
        let named = value.get("lead_time_to_ship_max_days").and_then(Value::as_i64);
        Ok(PatchedItem { index: item, quantity, handling_days: named.or(kept) })
    };
    values.iter().map(set).collect()
}
