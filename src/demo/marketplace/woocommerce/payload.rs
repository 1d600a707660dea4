//! Orders in version 3 of the REST API, and JSON in PHP's format.

use std::fmt::Write;

use jiff::{Timestamp, tz::Offset};
use serde_json::{Value, json};

use crate::{
    clock::Millis,
    shop::book::{ShopOrder, ShopOrderLine, ShopOrderStatus, ShopRefund},
};

/// The shop's own time is five hours behind UTC.
pub(super) const SITE_OFFSET_S: i32 = -5 * 3600;

/// A time in whole seconds without an offset: in the shop's time, or in UTC.
pub(super) fn time(at: Millis, offset_s: i32) -> String {
    let at = Timestamp::from_millisecond(at).unwrap_or_default();
    let offset = Offset::from_seconds(offset_s).unwrap_or(Offset::UTC);
    offset.to_datetime(at).strftime("%Y-%m-%dT%H:%M:%S").to_string()
}

pub(super) fn status(order: &ShopOrder) -> &'static str {
    match order.status {
        _ if order.trashed => "trash",
        ShopOrderStatus::Open if !order.paid => "pending",
        ShopOrderStatus::Open => "processing",
        ShopOrderStatus::Shipped => "completed",
        ShopOrderStatus::Cancelled => "cancelled",
    }
}

pub(super) fn order(order: &ShopOrder) -> Value {
    let utc = |at| time(at, 0);
    let site = |at| time(at, SITE_OFFSET_S);
    let completed = (order.status == ShopOrderStatus::Shipped).then(|| utc(order.modified_ms));
    let units: i64 = order.lines.iter().map(|line| line.ordered).sum();
    json!({
        "id": order.id,
        "parent_id": 0,
        "number": order.id.to_string(),
        "order_key": format!("wc_order_{}", order.id),
        "created_via": if order.began_unpaid && order.id.is_multiple_of(2) { "store-api" } else { "checkout" },
        "version": "11.2.0",
        "status": status(order),
        "currency": "EUR",
        "prices_include_tax": false,
        "date_created": site(order.created_ms),
        "date_created_gmt": utc(order.created_ms),
        "date_modified": site(order.modified_ms),
        "date_modified_gmt": utc(order.modified_ms),
        "date_paid_gmt": order.paid.then(|| utc(order.created_ms)),
        "date_completed_gmt": completed,
        "total": money(units),
        "payment_url": format!("https://shop.example/checkout/order-pay/{}/", order.id),
        "line_items": line_items(order),
        "refunds": order.refunds.iter().map(|refund| json!({
            "id": refund.id, "reason": "", "total": format!("-{}", money(refund.quantity)),
        })).collect::<Vec<_>>(),
        "meta_data": [],
    })
}

/// All lines of an order. A line has `_reduced_stock` from its deduction until the order is cancelled.
///
/// Source: `wc-stock-functions.php`, `wc-admin-functions.php` and `class-wc-ajax.php` of the plugin.
fn line_items(order: &ShopOrder) -> Vec<Value> {
    let is_deducted = order.paid && order.status != ShopOrderStatus::Cancelled;
    let groups = order.lines.chunk_by(|a, b| a.bundle == b.bundle);
    let staged = order.staged_line.as_deref().map(|staged| line(staged, false));
    groups.flat_map(|parts| lines(parts, is_deducted)).chain(staged).collect()
}

/// Lines that are parts of the same bundle, or of none. A bundle has a line of its own before them.
///
/// Source: the REST API reference of the extension Product Bundles.
fn lines(parts: &[ShopOrderLine], is_deducted: bool) -> Vec<Value> {
    let mut lines: Vec<Value> = parts.iter().map(|part| line(part, is_deducted)).collect();
    let Some(bundle) = parts.first().and_then(|part| part.bundle.as_ref()) else { return lines };
    for fields in lines.iter_mut().filter_map(Value::as_object_mut) {
        fields.insert("bundled_by".to_owned(), json!(bundle.id));
        fields.insert("bundled_items".to_owned(), json!([]));
    }
    let container = json!({
        "id": bundle.id,
        "name": bundle.sku,
        "product_id": bundle.listing,
        "variation_id": 0,
        "quantity": bundle.ordered,
        "sku": bundle.sku,
        "meta_data": [],
        "bundled_by": "",
        "bundled_items": parts.iter().map(|part| part.id).collect::<Vec<_>>(),
    });
    lines.insert(0, container);
    lines
}

/// A quantity in a payload. A shop that filters `woocommerce_stock_amount` has fractions, and PHP writes a whole float
/// without one.
///
/// Source: a recorded order of `WooCommerce` 11.0.1 with 1.5 m of rope.
pub(super) fn quantity(units: i64, in_tenths: bool) -> Value {
    match i32::try_from(units) {
        Ok(tenths) if in_tenths && tenths % 10 != 0 => json!(f64::from(tenths) / 10.0),
        _ if in_tenths => json!(units / 10),
        _ => json!(units),
    }
}

/// The units of a quantity in a call; `None` if the product cannot have that quantity.
pub(super) fn units(quantity: &Value, in_tenths: bool) -> Option<i64> {
    if in_tenths {
        format!("{:.0}", quantity.as_f64()? * 10.0).parse().ok()
    } else {
        quantity.as_i64()
    }
}

fn line(line: &ShopOrderLine, is_deducted: bool) -> Value {
    let quantity = |units| quantity(units, line.in_tenths);
    let reduced = line.ordered - line.cancelled - line.returned;
    let reduced = is_deducted.then(|| meta(line.id * 10, "_reduced_stock", &quantity(reduced)));
    let mut meta: Vec<Value> = reduced.into_iter().collect();
    if line.restocked > 0 {
        meta.push(self::meta(
            line.id * 10 + 1,
            "_restock_refunded_items",
            &quantity(line.restocked),
        ));
    }
    json!({
        "id": line.id,
        "name": format!("{} – schön", line.sku_text),
        "product_id": line.parent.unwrap_or(line.listing),
        "variation_id": if line.parent.is_some() { line.listing } else { 0 },
        "quantity": quantity(line.ordered),
        "tax_class": "",
        "subtotal": money(line.ordered),
        "total": money(line.ordered),
        "sku": line.sku_text,
        "price": 19.9,
        "meta_data": meta,
        "parent_name": null,
    })
}

fn meta(id: u64, key: &str, value: &Value) -> Value {
    let value = value.to_string();
    json!({"id": id, "key": key, "value": value, "display_key": key, "display_value": value})
}

/// A refund with its lines, whose quantities are negative.
pub(super) fn refund(order: &ShopOrder, refund: &ShopRefund) -> Value {
    let lines: Vec<Value> = order.lines.get(refund.line).into_iter().map(|line| json!({
        "id": refund.id * 10,
        "name": format!("{} – schön", line.sku_text),
        "product_id": line.parent.unwrap_or(line.listing),
        "variation_id": if line.parent.is_some() { line.listing } else { 0 },
        "quantity": quantity(-refund.quantity, line.in_tenths),
        "sku": line.sku_text,
        "meta_data": [{"id": refund.id * 10, "key": "_refunded_item_id", "value": line.id.to_string()}],
    })).collect();
    json!({
        "id": refund.id,
        "date_created": time(refund.at_ms, SITE_OFFSET_S),
        "date_created_gmt": time(refund.at_ms, 0),
        "amount": money(refund.quantity),
        "reason": "",
        "refunded_by": 1,
        "refunded_payment": true,
        "meta_data": [],
        "line_items": lines,
    })
}

/// Each unit costs 19.90.
fn money(units: i64) -> String {
    let cents = units * 1990;
    format!("{}.{:02}", cents / 100, cents % 100)
}

/// JSON in the format of PHP's `json_encode`, which escapes slashes and characters outside of ASCII. So a client that
/// serialises the body again before it checks the signature fails.
pub(super) fn php_json(value: &Value) -> String {
    let plain = value.to_string();
    let mut text = String::with_capacity(plain.len() + plain.len() / 8);
    for c in plain.chars() {
        match c {
            '/' => text.push_str("\\/"),
            c if c.is_ascii() => text.push(c),
            c => {
                for unit in c.encode_utf16(&mut [0; 2]) {
                    // Writing to a string cannot fail.
                    let _ = write!(text, "\\u{unit:04x}");
                }
            }
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Without PHP's escapes, a client that serialises the body again would pass.
    #[test]
    fn json_is_written_as_php_writes_it() {
        let value = json!({"a": "x/y – ü 😀 \" \\ \n"});
        let text = php_json(&value);
        assert_eq!(text, r#"{"a":"x\/y \u2013 \u00fc \ud83d\ude00 \" \\ \n"}"#);
        assert_eq!(serde_json::from_str::<Value>(&text).unwrap(), value);
    }

    /// If the shop's time were taken for UTC, every comparison would be hours off.
    #[test]
    fn times_have_no_offset() {
        assert_eq!(time(1_795_186_800_999, 0), "2026-11-20T15:00:00");
        assert_eq!(time(1_795_186_800_999, SITE_OFFSET_S), "2026-11-20T10:00:00");
    }
}
