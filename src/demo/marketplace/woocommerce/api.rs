//! The part of the REST API, version 3, that reads orders.

use std::collections::BTreeSet;

use hyper::{Method, header::HeaderValue};
use jiff::civil::DateTime;
use serde_json::{Value, json};

use super::payload::{self, SITE_OFFSET_S};
use crate::{
    clock::Millis,
    shop::{
        book::{OrderBook, ShopOrder},
        call::{self, Answer, ShopCall},
    },
};

const BASE: &str = "/wp-json/wc/v3/orders";
const PER_PAGE_MAX: usize = 100;

pub(super) fn answer(book: &OrderBook, call: &ShopCall, known: bool) -> Answer {
    let rest = if call.method == Method::GET { call.path.strip_prefix(BASE) } else { None };
    let Some(rest) = rest else {
        let message = "No route was found matching the URL and request method.";
        return error(404, "rest_no_route", message);
    };
    if !known {
        let message = "Sorry, you cannot list resources.";
        return error(401, "woocommerce_rest_cannot_view", message);
    }
    let mut parts = rest.split('/').filter(|part| !part.is_empty());
    let Some(id) = parts.next() else { return list(book, call) };
    let order = id.parse().ok().and_then(|id: u64| book.orders.get(&id));
    match (order, parts.next()) {
        (Some(order), None) => found_fields(call, payload::order(order)),
        (Some(order), Some("refunds")) => {
            let refunds = order.refunds.iter().map(|refund| payload::refund(order, refund));
            found_fields(call, refunds.collect())
        }
        _ => error(404, "woocommerce_rest_shop_order_invalid_id", "Invalid ID."),
    }
}

fn list(book: &OrderBook, call: &ShopCall) -> Answer {
    match select(book, call) {
        Err(message) => error(400, "rest_invalid_param", &message),
        Ok((orders, total, pages)) => {
            let body = orders.into_iter().map(payload::order).collect();
            let mut response = found_fields(call, body);
            for (name, value) in [("x-wp-total", total), ("x-wp-totalpages", pages)] {
                response.headers_mut().insert(name, HeaderValue::from(value));
            }
            response
        }
    }
}

/// One page, with the number of all matches and of pages.
fn select<'a>(
    book: &'a OrderBook,
    call: &ShopCall,
) -> Result<(Vec<&'a ShopOrder>, usize, usize), String> {
    let per_page = call.count("per_page", 10, PER_PAGE_MAX)?;
    let page = call.count("page", 1, usize::MAX)?;
    let after = seconds(call, "modified_after")?;
    let before = seconds(call, "modified_before")?;
    let included = call.list("include");
    let wanted = |order: &&ShopOrder| {
        let second = order.modified_ms.div_euclid(1000);
        after.is_none_or(|after| second > after)
            && before.is_none_or(|before| second < before)
            && has_status(call, payload::status(order))
    };
    let mut found: Vec<&ShopOrder> = if included.is_empty() {
        book.orders_since(after.map(|second| second * 1000)).filter(wanted).collect()
    } else {
        let ids: BTreeSet<u64> = included.iter().filter_map(|id| id.parse().ok()).collect();
        ids.iter().filter_map(|id| book.orders.get(id)).filter(wanted).collect()
    };
    match call.param("orderby") {
        // Times are in whole seconds, so orders that changed in the same second are only sorted by id.
        Some("modified") => {
            found.sort_by_key(|order| (order.modified_ms.div_euclid(1000), order.id));
        }
        None | Some("date" | "id") => found.sort_by_key(|order| order.id),
        Some(_) => return Err("orderby is not one of date, id, modified".to_owned()),
    }
    if call.param("order") != Some("asc") {
        found.reverse();
    }
    let total = found.len();
    let skipped = per_page.saturating_mul(page - 1);
    let page = found.into_iter().skip(skipped).take(per_page).collect();
    Ok((page, total, total.div_ceil(per_page)))
}

fn has_status(call: &ShopCall, status: &str) -> bool {
    match call.param("status") {
        None | Some("any") => status != "trash",
        Some(wanted) => wanted.split(',').any(|wanted| wanted == status),
    }
}

/// A time in the query, as a Unix second. Without `dates_are_gmt`, it is in the shop's time.
pub(super) fn seconds(call: &ShopCall, name: &str) -> Result<Option<Millis>, String> {
    let Some(text) = call.param(name) else { return Ok(None) };
    let wrong = || format!("Invalid date in {name}.");
    if let Ok(instant) = text.parse::<jiff::Timestamp>() {
        return Ok(Some(instant.as_second()));
    }
    let civil: DateTime = text.parse().map_err(|_| wrong())?;
    let utc = civil.to_zoned(jiff::tz::TimeZone::UTC).map_err(|_| wrong())?;
    let gmt = matches!(call.param("dates_are_gmt"), Some("true" | "1"));
    let offset = if gmt { 0 } else { Millis::from(SITE_OFFSET_S) };
    Ok(Some(utc.timestamp().as_second() - offset))
}

/// The answer 200, with only those fields of each record that `_fields` names. Without it, all are sent.
///
/// Source: `rest_filter_response_fields` of `WordPress`.
pub(super) fn found_fields(call: &ShopCall, mut body: Value) -> Answer {
    let wanted = call.list("_fields");
    let is_wanted = |name: &str| wanted.iter().any(|path| path.split('.').next() == Some(name));
    let records = match &mut body {
        Value::Array(records) => records.as_mut_slice(),
        record => std::slice::from_mut(record),
    };
    for fields in records.iter_mut().filter_map(Value::as_object_mut) {
        fields.retain(|name, _| wanted.is_empty() || is_wanted(name));
    }
    call::json(200, &body)
}

pub(super) fn error(status: u16, code: &str, message: &str) -> Answer {
    let body: Value = json!({"code": code, "message": message, "data": {"status": status}});
    call::json(status, &body)
}
