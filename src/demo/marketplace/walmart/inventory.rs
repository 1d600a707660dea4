//! Quantities of single items.
//!
//! Walmart keeps the received quantity (`inputQty`), subtracts the units of open orders (`reservedQty`), and sells the
//! rest (`availToSellQty`). Shapes follow its OAS document of the Inventory API.

use hyper::Method;
use serde_json::{Value, json};

use super::{api::error, nodes};
use crate::{
    clock::Millis,
    shop::{
        book::OrderBook,
        call::{self, Answer, ShopCall, decoded},
    },
};

pub(super) const ONE: &str = "/v3/inventory";
pub(super) const ALL: &str = "/v3/inventories";
/// The ship node of items without a place.
pub const SHIP_NODE: &str = "361451354333223041";
const LIMIT: usize = 10;
const LIMIT_MAX: usize = 50;

pub(super) fn answer(book: &mut OrderBook, call: &ShopCall, now: Millis) -> Answer {
    let node = call.param("shipNode");
    if !nodes::is_known(book, node) {
        return invalid("shipNode", "invalid ship node");
    }
    let path = call.path.as_str();
    match (&call.method, path == ONE, path.strip_prefix(ALL)) {
        (&Method::PUT, true, _) => set(book, call, now),
        (&Method::GET, true, _) => {
            book.push_log.counts.reads += 1;
            let index = nodes::item(book, call.param("sku").unwrap_or_default(), node);
            index.map_or_else(nothing, |index| {
                call::json(200, &wire(book, index, input(book, index, now)))
            })
        }
        (&Method::GET, false, Some("")) => list(book, call, now),
        (&Method::GET, false, Some(sku)) => {
            book.push_log.counts.reads += 1;
            let index =
                book.item_by_text(&decoded(sku.strip_prefix('/').unwrap_or_default()), None);
            index.map_or_else(nothing, |index| call::json(200, &stock(book, index, now)))
        }
        _ => nothing(),
    }
}

fn nothing() -> Answer {
    error(404, "CONTENT_NOT_FOUND.GMP_INVENTORY_API", "Content not found")
}

fn invalid(field: &str, text: &str) -> Answer {
    error(400, "INVALID_REQUEST_PARAM.GMP_INVENTORY_API", &format!("{field}: {text}"))
}

fn set(book: &mut OrderBook, call: &ShopCall, now: Millis) -> Answer {
    book.push_log.counts.pushes += 1;
    let sku = call.param("sku").unwrap_or_default();
    let body: Value = serde_json::from_slice(&call.body).unwrap_or_default();
    if body.get("sku").and_then(Value::as_str) != Some(sku) {
        return invalid("sku", "invalid sku");
    }
    let Some(index) = nodes::item(book, sku, call.param("shipNode")) else { return nothing() };
    let Some(amount) = amount(&body) else { return invalid("quantity", "invalid quantity") };
    tell(book, index, amount, now);
    call::json(200, &wire(book, index, amount))
}

/// The quantity in a row.
pub(super) fn amount(row: &Value) -> Option<i64> {
    let amount = row.pointer("/quantity/amount")?.as_i64()?;
    let each = row.pointer("/quantity/unit").and_then(Value::as_str) == Some("EACH");
    Some(amount).filter(|amount| each && *amount >= 0)
}

/// Sets the received quantity of an item. Open orders reserve some of it.
pub(super) fn tell(book: &mut OrderBook, index: usize, amount: i64, now: Millis) {
    book.set(index, amount - reserved(book, index), now);
}

/// The units that open orders reserve.
pub(super) fn reserved(book: &OrderBook, index: usize) -> i64 {
    book.shelf(index).map_or(0, |(_, promised)| promised)
}

fn input(book: &OrderBook, index: usize, now: Millis) -> i64 {
    (book.reading(index, now) + reserved(book, index)).max(0)
}

fn each(amount: i64) -> Value {
    json!({"unit": "EACH", "amount": amount})
}

fn wire(book: &OrderBook, index: usize, amount: i64) -> Value {
    json!({"sku": book.sku_text(index), "quantity": each(amount)})
}

/// The quantities of an item at all ship nodes.
fn stock(book: &OrderBook, index: usize, now: Millis) -> Value {
    let sku = book.sku_text(index);
    let items = book.places_of(index).filter_map(|index| Some((index, book.items.get(index)?)));
    let nodes = items.map(|(index, item)| {
        json!({
            "shipNode": nodes::of_item(&item.sku),
            "inputQty": each(input(book, index, now)),
            "availToSellQty": each(book.reading(index, now).max(0)),
            "reservedQty": each(reserved(book, index)),
        })
    });
    json!({"sku": sku, "nodes": nodes.collect::<Vec<_>>()})
}

/// One page of all items. Each page has another cursor.
fn list(book: &mut OrderBook, call: &ShopCall, now: Millis) -> Answer {
    book.push_log.counts.reads += 1;
    let limit = match call.count("limit", LIMIT, LIMIT_MAX) {
        Ok(limit) => limit,
        Err(text) => return invalid("limit", &text),
    };
    let Ok(place) =
        call.param("nextCursor").unwrap_or("c0").trim_start_matches('c').parse::<usize>()
    else {
        return invalid("nextCursor", "invalid cursor");
    };
    let skus = book.seller_items();
    let total = skus.len();
    let mut page: Vec<usize> = skus.iter().skip(place).take(limit).copied().collect();
    let next = place + page.len();
    page.retain(|_| !book.push_log.omits());
    let page: Vec<Value> = page.into_iter().map(|index| stock(book, index, now)).collect();
    let mut meta = json!({"totalCount": total});
    if let (Some(fields), true) = (meta.as_object_mut(), next < total) {
        fields.insert("nextCursor".to_owned(), format!("c{next}").into());
    }
    call::json(200, &json!({"meta": meta, "elements": {"inventories": page}}))
}
