//! The part of the Inventory API that reads and sets quantities in bulk, and lists items and offers.
//!
//! A listing shows the smaller of two numbers: the total quantity of its inventory item, and the quantity of its offer.
//! If a row raises only one of them, buyers see no change.

use hyper::Method;
use serde_json::{Value, json};

use super::{EbaySeller, api::nothing, token::error};
use crate::{
    clock::Millis,
    shop::{
        book::OrderBook,
        call::{self, Answer, ShopCall},
    },
};

pub(super) const BASE: &str = "/sell/inventory/v1/";
/// Most rows of a bulk call.
const ROWS_MAX: usize = 25;
/// The difference between the id of an offer and that of its listing.
const OFFER_BASE: u64 = 36_000_000_000;

/// The id of the offer of a listing.
#[must_use]
pub const fn offer_id(listing: u64) -> u64 {
    OFFER_BASE + listing
}

pub(super) fn answer(
    seller: &mut EbaySeller,
    book: &mut OrderBook,
    call: &ShopCall,
    now: Millis,
) -> Answer {
    let set = match call.path.strip_prefix(BASE) {
        Some("inventory_item") if call.method == Method::GET => return items(seller, book, call),
        Some("offer") if call.method == Method::GET => return offers(seller, book, call),
        _ if call.method != Method::POST => return nothing(),
        Some("bulk_update_price_quantity") => true,
        Some("bulk_get_inventory_item") => false,
        _ => return nothing(),
    };
    let body: Value = serde_json::from_slice(&call.body).unwrap_or_default();
    let Some(rows) = body.get("requests").and_then(Value::as_array) else {
        return error(400, 25_002, "API_INVENTORY", "requests is missing.");
    };
    if rows.is_empty() || rows.len() > ROWS_MAX {
        return error(400, 25_002, "API_INVENTORY", "Between 1 and 25 requests are allowed.");
    }
    *(if set { &mut book.push_log.counts.pushes } else { &mut book.push_log.counts.reads }) += 1;
    let responses: Vec<Value> = rows
        .iter()
        .map(|row| if set { set_one(seller, book, row, now) } else { get_one(seller, book, row) })
        .collect();
    let failed = responses.iter().any(|row| row.get("statusCode") != Some(&json!(200)));
    call::json(if failed { 207 } else { 200 }, &json!({"responses": responses}))
}

/// The inventory item with this SKU. Listings of Seller Hub have none.
fn find(seller: &EbaySeller, book: &OrderBook, sku: &str) -> Option<usize> {
    book.items_by_text(sku).find(|index| !seller.is_of_hub(book, *index))
}

/// `getInventoryItems`. Its `offset` counts pages.
fn items(seller: &EbaySeller, book: &OrderBook, call: &ShopCall) -> Answer {
    let offset = call.param("offset").unwrap_or("0").parse::<usize>();
    let (Ok(limit), Ok(offset)) = (call.count("limit", 25, 200), offset) else {
        return error(400, 25_706, "API_INVENTORY", "You have provided invalid pagination values.");
    };
    let all = book.index.lists.items.get_or_init(|| {
        let listed = book.listed().map(|(index, ..)| index);
        listed.filter(|index| !seller.is_of_hub(book, *index)).collect()
    });
    let page = all.iter().skip(offset.saturating_mul(limit)).take(limit);
    let page: Vec<Value> = page.map(|index| image(seller, book, *index)).collect();
    let total = all.len();
    call::json(
        200,
        &json!({"total": total, "size": page.len(), "limit": limit, "inventoryItems": page}),
    )
}

/// `getOffers`, for one SKU.
fn offers(seller: &EbaySeller, book: &OrderBook, call: &ShopCall) -> Answer {
    let sku = call.param("sku").unwrap_or_default();
    let found = find(seller, book, sku).and_then(|index| Some((index, book.items.get(index)?)));
    let Some((index, item)) = found else {
        return error(404, 25_713, "API_INVENTORY", "This Offer is not available.");
    };
    let mut offer = json!({
        "offerId": offer_id(item.listing).to_string(), "sku": sku, "marketplaceId": "EBAY_US",
        "format": "FIXED_PRICE", "availableQuantity": item.units, "status": "PUBLISHED",
        "listing": {
            "listingId": super::item_number(book, item.listing).to_string(),
            "listingStatus": if seller.ended.contains(&index) { "ENDED" } else { "ACTIVE" },
            "soldQuantity": book.units_sold(index),
        },
    });
    if book.is_blocked(index)
        && let Some(Value::Object(listing)) = offer.get_mut("listing")
    {
        listing.insert("listingOnHold".into(), true.into());
    }
    call::json(200, &json!({"total": 1, "size": 1, "limit": 100, "offers": [offer]}))
}

fn image(seller: &EbaySeller, book: &OrderBook, item: usize) -> Value {
    let hidden = seller.hidden.get(&item).copied().unwrap_or(0);
    let quantity = book.items.get(item).map_or(0, |item| item.units) + hidden;
    let label = book.product(item).map(|product| product.label.clone()).unwrap_or_default();
    let list = |text: String| if text.is_empty() { Vec::new() } else { vec![text] };
    json!({
        "sku": label.sku,
        "locale": "en_US",
        "condition": "NEW",
        "product": {"title": label.name, "ean": list(label.barcode), "imageUrls": list(label.picture)},
        "availability": {"shipToLocationAvailability": {
            "quantity": quantity,
            "allocationByFormat": {"auction": 0, "fixedPrice": quantity},
        }},
    })
}

fn sku(row: &Value) -> &str {
    row.get("sku").and_then(Value::as_str).unwrap_or_default()
}

fn refused(sku: &str, status: u16, id: u32, message: &str) -> Value {
    json!({
        "statusCode": status,
        "sku": sku,
        "errors": [{
            "errorId": id, "domain": "API_INVENTORY", "category": "REQUEST",
            "message": message, "parameters": [],
        }],
        "warnings": [],
    })
}

fn get_one(seller: &EbaySeller, book: &OrderBook, row: &Value) -> Value {
    let sku = sku(row);
    let Some(item) = find(seller, book, sku) else {
        return refused(sku, 404, 25_710, "We didn't find the entity you are requesting.");
    };
    let item = image(seller, book, item);
    json!({"statusCode": 200, "sku": sku, "inventoryItem": item, "errors": [], "warnings": []})
}

fn set_one(seller: &mut EbaySeller, book: &mut OrderBook, row: &Value, now: Millis) -> Value {
    let sku = sku(row);
    let Some(item) = find(seller, book, sku) else {
        return refused(sku, 404, 25_702, "The SKU could not be found or is not available.");
    };
    let (listing, shown) = book.items.get(item).map_or((0, 0), |item| (item.listing, item.units));
    let hidden = seller.hidden.get(&item).copied().unwrap_or(0);
    let total = row.pointer("/shipToLocationAvailability/quantity");
    let offers = row.get("offers").and_then(Value::as_array).map_or(&[][..], Vec::as_slice);
    let own = offer_id(listing).to_string();
    if seller.ended.contains(&item)
        || offers.iter().any(|offer| offer.get("offerId").and_then(Value::as_str) != Some(&own))
    {
        return refused(sku, 404, 25_713, "This Offer is not available.");
    }
    let of_offer = offers.first().and_then(|offer| offer.get("availableQuantity"));
    let wrong = |number: &Value| number.as_i64().is_none_or(|number| number < 0);
    if [total, of_offer].into_iter().flatten().any(wrong) {
        return refused(sku, 400, 25_709, "Invalid value for quantity.");
    }
    let total = total.and_then(Value::as_i64).unwrap_or(shown + hidden);
    // Without an offer in the row, the listing shows no more than before.
    let listed = of_offer.and_then(Value::as_i64).unwrap_or(shown).min(total);
    if listed == 0 && !seller.options.ebay.out_of_stock_control {
        book.refuse(item, listed, now);
        return refused(sku, 400, 25_004, "The quantity must be a valid number greater than 0.");
    }
    if listed > shown && seller.options.ebay.selling_limit.is_some_and(|most| listed > most) {
        book.refuse(item, listed, now);
        return refused(sku, 400, 25_026, "Selling limit exceeded.");
    }
    if book.push_log.row_fails() {
        book.refuse(item, listed, now);
        return refused(sku, 500, 25_001, "A system error has occurred.");
    }
    book.set(item, listed, now);
    seller.hidden.insert(item, total - listed);
    let mut done = json!({"statusCode": 200, "sku": sku, "errors": [], "warnings": []});
    if let (Some(fields), Some(offer)) = (done.as_object_mut(), offers.first()) {
        fields.insert("offerId".to_owned(), offer.get("offerId").cloned().unwrap_or_default());
    }
    done
}
