//! The shop's adapter: `POST /stockraft`, with the same signature as its webhooks. `docs/channels/generic.md` has the protocol.

use hyper::Method;
use serde_json::{Value, json};

use super::{GenericShop, code, image, moved, notice};
use crate::{
    clock::Millis,
    shop::{
        book::{OrderBook, ShopOrder, ShopOrderStatus},
        call::{self, Answer, ShopCall},
    },
};

const PATH: &str = "/stockraft";
/// Most deliveries of a page.
const PAGE: usize = 100;
const TOLERANCE_MS: u64 = 300_000;

pub(super) fn answer(
    shop: &GenericShop,
    book: &mut OrderBook,
    call: &ShopCall,
    now: Millis,
) -> Answer {
    if (&call.method, call.path.as_str()) != (&Method::POST, PATH) {
        return error(404, "there is nothing here");
    }
    if !is_signed(shop, call, now) {
        return error(401, "the signature is wrong");
    }
    let Ok(asked) = serde_json::from_slice::<Value>(&call.body) else {
        return error(400, "the body is no JSON");
    };
    let data = asked.get("data").unwrap_or(&Value::Null);
    match asked.get("type").and_then(Value::as_str).filter(|of| !shop.unknown.contains(*of)) {
        Some("quantities.set") => {
            book.push_log.counts.pushes += 1;
            rows(data, |row| set(shop, book, row, now))
        }
        Some("quantities.get") => {
            book.push_log.counts.reads += 1;
            rows(data, |row| get(shop, book, row))
        }
        Some("changes.list") => changes(shop, book, data),
        Some("catalogue.list") => listings(shop, book, data),
        Some("catalogue.get") => listing(shop, book, data),
        _ => error(400, "the type is unknown"),
    }
}

fn error(status: u16, text: &str) -> Answer {
    call::json(status, &json!({"error": text}))
}

fn is_signed(shop: &GenericShop, call: &ShopCall, now: Millis) -> bool {
    let header = |name| call.header(name).unwrap_or_default();
    let (id, timestamp) = (header("webhook-id"), header("webhook-timestamp"));
    let sent: Millis = timestamp.parse().unwrap_or(0);
    let is_fresh = sent.saturating_mul(1000).abs_diff(now) <= TOLERANCE_MS;
    let expected = code(&shop.key, id, timestamp, &call.body);
    is_fresh && header("webhook-signature").split(' ').any(|code| code == expected)
}

/// Answers each row of a request.
fn rows(data: &Value, mut response: impl FnMut(&Value) -> Value) -> Answer {
    let Some(asked) = data.get("rows").and_then(Value::as_array) else {
        return error(400, "data.rows is missing");
    };
    let answered = asked.iter().map(|row| {
        let mut outcome = response(row);
        if let Some(outcome) = outcome.as_object_mut() {
            outcome.insert("sku".to_owned(), row.get("sku").cloned().unwrap_or_default());
        }
        outcome
    });
    call::json(200, &json!({"rows": answered.collect::<Vec<_>>()}))
}

/// The index of the listed item with this id.
fn item_by_id(shop: &GenericShop, book: &OrderBook, id: &str) -> Option<usize> {
    book.listed()
        .find(|(index, item, _)| shop.id(*index, item.listing).trim() == id.trim())
        .map(|(index, ..)| index)
}

/// Whether a text is an id that the shop gave out.
fn is_id(shop: &GenericShop, id: &str) -> bool {
    let is_number = id.strip_prefix('P').is_some_and(|number| number.parse::<u64>().is_ok());
    is_number || (!id.is_empty() && shop.firsts.iter().any(|first| first.sku == id))
}

/// Returns one page of listings. The next page is named by its first item.
fn listings(shop: &GenericShop, book: &OrderBook, data: &Value) -> Answer {
    let first = data.get("page").and_then(Value::as_str).map_or(Ok(0), str::parse::<usize>);
    let Ok(first) = first else { return error(400, "data.page is none that was given") };
    let mut listed = book.listed().skip_while(|(index, ..)| *index < first);
    let page = listed.by_ref().take(PAGE).filter_map(|(index, ..)| shop.listing(book, index));
    let page: Vec<Value> = page.collect();
    let next = listed.next().map(|(index, ..)| index.to_string());
    call::json(200, &json!({"listings": page, "next": next}))
}

fn listing(shop: &GenericShop, book: &OrderBook, data: &Value) -> Answer {
    let id = data.get("id").and_then(Value::as_str).unwrap_or_default();
    let index = item_by_id(shop, book, id);
    if index.is_none() && is_id(shop, id) {
        return call::json(200, &json!({"deleted": id}));
    }
    let index = index.or_else(|| book.item_by_text(id, None));
    let found = index.and_then(|index| shop.listing(book, index));
    call::json(200, &json!({"listings": found.as_slice()}))
}

/// The index of a row's item, and its shown quantity. The SKU counts only if `listing` is no id of the shop.
fn find(shop: &GenericShop, book: &OrderBook, row: &Value) -> Option<(usize, i64)> {
    let id = row.get("listing").and_then(Value::as_str).unwrap_or_default();
    let by_sku = || book.item_by_text(row.get("sku")?.as_str().filter(|_| !is_id(shop, id))?, None);
    let index = item_by_id(shop, book, id).or_else(by_sku)?;
    Some((index, book.items.get(index)?.units.max(0)))
}

fn get(shop: &GenericShop, book: &OrderBook, row: &Value) -> Value {
    find(shop, book, row)
        .map_or_else(|| json!({"status": "not_found"}), |(_, shown)| json!({"shown": shown}))
}

fn set(shop: &GenericShop, book: &mut OrderBook, row: &Value, now: Millis) -> Value {
    let Some((index, shown)) = find(shop, book, row) else { return json!({"status": "not_found"}) };
    let number = |name: &str| row.get(name).and_then(Value::as_i64);
    let (Some(expected), Some(quantity)) = (number("shown"), number("quantity")) else {
        return json!({"status": "refused", "reason": "shown and quantity are whole numbers"});
    };
    if book.product(index).is_some_and(|product| !product.is_tracked) {
        book.refuse(index, quantity, now);
        return json!({"status": "refused", "reason": "the product has no stock"});
    }
    if shown != expected {
        return json!({"status": "differs", "shown": shown});
    }
    if book.push_log.row_fails() {
        book.refuse(index, quantity, now);
        return json!({"status": "later", "reason": "the product could not be saved"});
    }
    book.set(index, quantity, now);
    json!({"status": "done"})
}

/// Returns one page of changes, oldest first. The next page begins after the last record of this one, so a change
/// between two pages moves no other record.
fn changes(shop: &GenericShop, book: &OrderBook, data: &Value) -> Answer {
    let text = |name: &str| data.get(name).and_then(Value::as_str);
    let since = text("since").and_then(|since| since.parse::<jiff::Timestamp>().ok());
    let Some(since) = since.map(jiff::Timestamp::as_millisecond) else {
        return error(400, "data.since is no time");
    };
    let after = text("page").map(|page| {
        let (at, id) = page.split_once('-')?;
        Some((at.parse::<Millis>().ok()?, id.parse::<u64>().ok()?))
    });
    let after = match after {
        None => (since, 0),
        Some(Some(after)) => after,
        Some(None) => return error(400, "data.page is none that was given"),
    };
    let orders = book.by_modified().rev().take_while(|order| order.modified_ms >= since);
    let orders = orders.map(|order| (order.modified_ms, order.id));
    let moves = book.moves.values().rev().take_while(|moved| moved.at_ms >= since);
    let moves = moves.map(|moved| (moved.at_ms, moved.id));
    let mut found: Vec<_> = orders.chain(moves).filter(|place| *place > after).collect();
    found.sort_unstable();
    let next = found.get(PAGE).and(found.get(PAGE - 1)).map(|(at, id)| format!("{at}-{id}"));
    let records = found.iter().take(PAGE).filter_map(|(_, id)| {
        let order = book.orders.get(id).map(|order| of_order(shop, order));
        order.or_else(|| moved(shop, book, *id).map(|notice| notice.data))
    });
    call::json(200, &json!({"deliveries": records.collect::<Vec<_>>(), "next": next}))
}

fn of_order(shop: &GenericShop, order: &ShopOrder) -> Value {
    let is_cancelled = order.status == ShopOrderStatus::Cancelled;
    let topic = if is_cancelled { "order.cancelled" } else { "order.updated" };
    notice(topic, order.id, order.version, order.modified_ms, &image(shop, order)).data
}
