//! Tokens, and the part of the Orders API that reads.

use hyper::{Method, header::HeaderValue};
use jiff::{Timestamp, civil::Date, tz::TimeZone};
use serde_json::{Value, json};

use super::{
    DAY_MS, ORDER_BASE, WalmartSeller, customer_order, feed::FEEDS, inventory, items, nodes, parts,
    webhooks,
};
use crate::{
    clock::Millis,
    random::name_hash,
    shop::{
        book::{OrderBook, ShopOrder, ShopOrderLine},
        call::{self, Answer, ShopCall},
        dialect::Dialect,
    },
};

const TOKEN: &str = "/v3/token";
const ORDERS: &str = "/v3/orders";
/// The rights of a key, each with the start of the paths that need it.
const RIGHTS: [(&str, &str); 5] = [
    ("orders", ORDERS),
    ("item", items::ITEMS),
    ("inventory", "/v3/inventor"),
    ("feeds", FEEDS),
    ("reports", items::REPORTS),
];
const LIMIT_MAX: usize = 200;
const LIMIT: usize = 100;
/// Most orders that one query can find. Source: "All orders" in Walmart's API reference.
const FOUND_MAX: usize = 10_000;
/// By default, only the orders of the last week are listed.
const CREATED_SINCE: Millis = 7 * DAY_MS;

pub(super) fn answer(
    seller: &mut WalmartSeller,
    book: &mut OrderBook,
    call: &ShopCall,
    now: Millis,
) -> Answer {
    seller.feeds.work(book, now);
    let path = call.path.as_str();
    if call.method == Method::POST && path == TOKEN {
        return token(seller, call, now);
    }
    if path.starts_with(items::FILES) {
        return items::report(seller, book, call, now);
    }
    let token = call.header("wm_sec.access_token");
    if token.and_then(|token| seller.tokens.grant(token, now)).is_none() {
        return error(401, "UNAUTHORIZED.GMP_GATEWAY_API", "Unauthorized");
    }
    if call.header("wm_qos.correlation_id").is_none() || call.header("wm_svc.name").is_none() {
        let text = "WM_QOS.CORRELATION_ID and WM_SVC.NAME set null or not present.";
        return error(400, "INVALID_REQUEST_HEADER.GMP_GATEWAY_API", text);
    }
    if let Some(response) = account(seller, path) {
        return response;
    }
    if path.starts_with(webhooks::PATH) {
        return webhooks::answer(book, call);
    }
    if path.starts_with(FEEDS) {
        return seller.feeds.answer(book, call, now);
    }
    if path.starts_with(items::REPORTS) {
        return items::report(seller, book, call, now);
    }
    if path.starts_with(items::ITEMS) && call.method == Method::GET {
        return items::answer(book, call, now);
    }
    if path == "/v3/wfs/inventory" {
        return call::json(200, &crate::warehoused::wfs(&book.warehoused, call));
    }
    if path == nodes::PATH {
        return call::json(200, &nodes::list(book));
    }
    if path == inventory::ONE || path.starts_with(inventory::ALL) {
        return inventory::answer(book, call, now);
    }
    let rest = if call.method == Method::GET { path.strip_prefix(ORDERS) } else { None };
    match rest.map(|rest| rest.strip_prefix('/').unwrap_or(rest)) {
        Some("") => match list(seller, book, call, now) {
            Ok(page) => call::json(200, &page),
            Err(text) => error(400, "INVALID_REQUEST_PARAM.GMP_ORDER_API", &text),
        },
        Some(id) => {
            let number = id.parse().ok().and_then(|id: u64| id.checked_sub(ORDER_BASE));
            let order = number.and_then(|id| book.orders.get(&id));
            order.map_or_else(nothing, |order| {
                call::json(200, &json!({"order": image(seller, order)}))
            })
        }
        None => nothing(),
    }
}

/// The answer to a call about the seller or the key, or to one for which the key lacks the right.
fn account(seller: &WalmartSeller, path: &str) -> Option<Answer> {
    let lacks = |right: &str| seller.options.missing_scopes.contains(right);
    if RIGHTS.iter().any(|(right, paths)| lacks(right) && path.starts_with(paths)) {
        return Some(error(403, "FORBIDDEN.GMP_GATEWAY_API", "Forbidden"));
    }
    let body = match path {
        "/v3/token/detail" => {
            let scopes = RIGHTS
                .map(|(right, _)| (right, if lacks(right) { "no_access" } else { "full_access" }));
            json!({"is_valid": true, "scopes": Value::from_iter(scopes)})
        }
        "/v3/settings/partnerprofile" => {
            let id = 10_000_000_000 + name_hash(&seller.options.name) % 1_000_000_000;
            json!({"partner": {"partnerId": id.to_string(), "partnerDisplayName": seller.options.name}})
        }
        _ => return None,
    };
    Some(call::json(200, &body))
}

fn nothing() -> Answer {
    error(404, "CONTENT_NOT_FOUND.GMP_ORDER_API", "Content not found")
}

fn token(seller: &mut WalmartSeller, call: &ShopCall, now: Millis) -> Answer {
    let client = (seller.options.api_id.clone(), seller.options.api_secret.clone());
    if call.basic() != Some(client) {
        return error(401, "INVALID_CLIENT.GMP_GATEWAY_API", "Invalid client");
    }
    if call.form("grant_type").as_deref() != Some("client_credentials") {
        return error(400, "INVALID_REQUEST.GMP_GATEWAY_API", "grant_type is not supported");
    }
    let (token, seconds) = seller.tokens.issue((), now);
    let body = json!({"access_token": token, "token_type": "Bearer", "expires_in": seconds});
    call::json(200, &body)
}

/// Returns one page. The cursor of the next page is a whole query with the same filters.
fn list(
    seller: &WalmartSeller,
    book: &OrderBook,
    call: &ShopCall,
    now: Millis,
) -> Result<Value, String> {
    let limit = call.count("limit", LIMIT, LIMIT_MAX)?;
    let created = time(call, "createdStartDate")?.unwrap_or(now - CREATED_SINCE);
    let created_end = time(call, "createdEndDate")?;
    let modified = time(call, "lastModifiedStartDate")?;
    let modified_end = time(call, "lastModifiedEndDate")?;
    let place = call.param("soIndex").unwrap_or("0");
    let place: usize = place.parse().map_err(|_| "Invalid cursor".to_owned())?;
    let found: Vec<&ShopOrder> = book
        .orders_since(modified.max(Some(created)))
        .filter(|order| order.created_ms >= created)
        .filter(|order| created_end.is_none_or(|end| order.created_ms <= end))
        .filter(|order| modified_end.is_none_or(|end| order.modified_ms <= end))
        .collect();
    let total = found.len();
    if total > FOUND_MAX {
        return Err(format!("More than {FOUND_MAX} orders are found"));
    }
    let page = found.into_iter().skip(place).take(limit);
    let page: Vec<Value> = page.map(|order| image(seller, order)).collect();
    let next = place.saturating_add(page.len());
    let mut meta = json!({"totalCount": total, "limit": limit});
    if next < total
        && let Some(fields) = meta.as_object_mut()
    {
        let created = crate::clock::utc_time(created);
        let mut cursor = format!(
            "?limit={limit}&hasMoreElements=true&soIndex={next}&createdStartDate={created}"
        );
        for name in ["createdEndDate", "lastModifiedStartDate", "lastModifiedEndDate"] {
            if let Some(value) = call.param(name) {
                cursor.extend(["&", name, "=", value]);
            }
        }
        fields.insert("nextCursor".to_owned(), Value::from(cursor));
    }
    Ok(json!({"list": {"meta": meta, "elements": {"order": page}}}))
}

/// A time in the query: a date, or RFC 3339.
fn time(call: &ShopCall, name: &str) -> Result<Option<Millis>, String> {
    let Some(text) = call.param(name) else { return Ok(None) };
    if let Ok(at) = text.parse::<Timestamp>() {
        return Ok(Some(at.as_millisecond()));
    }
    let date: Date = text.parse().map_err(|_| format!("{name} is no date"))?;
    let midnight = date.to_zoned(TimeZone::UTC).map_err(|error| error.to_string())?;
    Ok(Some(midnight.timestamp().as_millisecond()))
}

/// An order in the shape of the API. Unlike events, it has milliseconds and other names.
fn image(seller: &WalmartSeller, order: &ShopOrder) -> Value {
    let lines: Vec<Value> = order
        .lines
        .iter()
        .enumerate()
        .map(|(index, line)| line_image(order, index, line))
        .collect();
    json!({
        "purchaseOrderId": seller.order_name(order),
        "customerOrderId": customer_order(order),
        "orderType": "REGULAR",
        "orderDate": order.created_ms,
        "shipNode": nodes::of_order(order),
        "orderLines": {"orderLine": lines},
    })
}

fn line_image(order: &ShopOrder, index: usize, line: &ShopOrderLine) -> Value {
    let each = |units: i64| json!({"unitOfMeasurement": "EACH", "amount": units.to_string()});
    let parts = parts(order.status, line).into_iter().filter(|(_, units)| *units > 0);
    let statuses: Vec<Value> = parts
        .map(|(status, units)| {
            let mut part = json!({"status": status, "statusQuantity": each(units)});
            if order.out_of_stock
                && let Some(fields) = part.as_object_mut()
            {
                fields.insert("cancellationReason".to_owned(), "SELLER_CANCEL_OUT_OF_STOCK".into());
            }
            part
        })
        .collect();
    json!({
        "lineNumber": (index + 1).to_string(),
        "item": {"productName": format!("{} of a seller", line.sku_text), "sku": line.sku_text},
        "orderLineQuantity": each(line.ordered),
        "statusDate": order.modified_ms,
        "orderLineStatuses": {"orderLineStatus": statuses},
    })
}

/// The answer to too many calls. It has the time of the next token in milliseconds since the epoch.
pub(super) fn throttled(retry_after: u32, now: Millis) -> Answer {
    let mut response =
        error(429, "REQUEST_THRESHOLD_VIOLATED.GMP_GATEWAY_API", "Too many requests");
    let at = now.saturating_add(Millis::from(retry_after) * 1000);
    let headers = response.headers_mut();
    headers.insert("x-current-token-count", HeaderValue::from(0));
    headers.insert("x-next-replenishment-time", HeaderValue::from(at));
    response
}

pub(super) fn error(status: u16, code: &str, text: &str) -> Answer {
    let category = match status {
        401 | 429 => "GATEWAY",
        500.. => "SYSTEM",
        _ => "DATA",
    };
    let error = json!({
        "code": code, "description": text, "info": text, "severity": "ERROR",
        "category": category, "causes": [], "errorIdentifiers": {},
    });
    call::json(status, &json!({"errors": [error]}))
}
