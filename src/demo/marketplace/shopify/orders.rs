//! The queries `order` and `orders`. The Admin API has another shape of orders than webhooks.

use std::cmp::Reverse;

use jiff::Timestamp;
use serde_json::{Value, json};

use super::{
    admin::item_document,
    graphql::Field,
    image::order_image,
    locations::fulfillment_orders,
    payload::{FulfillmentPayload, LineItem, RefundPayload, Restock, gid, parse_gid},
    schema::{self, FieldType},
    search::OrderSearch,
    select::{Element, Selected, cursor, cursor_of, page, select, wrong_cursor},
    stock::StoreStock,
};
use crate::shop::book::ShopOrder;

/// One order by its id, or null if there is none.
pub(super) fn order(field: &Field, kind: FieldType, stock: &StoreStock<'_>) -> Selected {
    let id = field.arguments.get("id").and_then(Value::as_str);
    let id = id.and_then(|id| parse_gid("Order", id));
    let id = id.ok_or_else(|| schema::refusal("RESOURCE_NOT_FOUND", "invalid id", field))?;
    match stock.book.orders.get(&id) {
        Some(order) => select(&document(order, stock), kind, field),
        None => Ok((Value::Null, 0)),
    }
}

/// One refund, fulfilment or fulfillment order by its id, or null if no order has it.
pub(super) fn part(field: &Field, kind: FieldType, stock: &StoreStock<'_>) -> Selected {
    let list = format!("{}s", field.name);
    let id = field.arguments.get("id").and_then(Value::as_str);
    let id: u64 = id.and_then(|id| id.rsplit('/').next()?.parse().ok()).unwrap_or(0);
    let may_have = |order: &&ShopOrder| {
        // The ids of a shipment's fulfilments count up from the shipment's id.
        let rows = u64::try_from(order.shipments.len()).unwrap_or(0);
        order.refunds.iter().any(|refund| refund.id == id)
            || order.shipments.iter().any(|row| (row.id..row.id + rows).contains(&id))
            || order.lines.iter().any(|line| (order.id ^ stock.locations.of(&line.sku)) == id)
    };
    let found = stock.book.by_modified().rev().filter(may_have).find_map(|order| {
        let order = document(order, stock);
        let mut parts = order.get(&list)?.as_array()?.iter();
        parts.find(|part| part.get("id") == field.arguments.get("id")).cloned()
    });
    select(&found.unwrap_or_default(), kind, field)
}

/// The sort key of orders, before their ids.
type SortKey = fn(&ShopOrder) -> i64;

/// One page of the orders that a query finds. It continues after the last order of the previous page, even if that
/// order has changed since.
pub(super) fn orders(field: &Field, kind: FieldType, stock: &StoreStock<'_>) -> Selected {
    let wrong = |message: &str| schema::refusal("BAD_REQUEST", message, field);
    let argument = |name: &str| field.arguments.get(name).filter(|value| !value.is_null());
    let search = match argument("query") {
        None => OrderSearch::read(""),
        Some(query) => OrderSearch::read(query.as_str().unwrap_or("not text")),
    };
    let search = search.map_err(|message| wrong(&message))?;
    let sort_key: SortKey = match argument("sortKey").map(|key| key.as_str().unwrap_or_default()) {
        Some("UPDATED_AT") => |order| order.modified_ms,
        Some("ID") => |_| 0,
        None | Some("CREATED_AT" | "PROCESSED_AT") => |order| order.created_ms,
        Some(other) => return Err(wrong(&format!("the sort key {other:?} is not understood"))),
    };
    let reverse = argument("reverse") == Some(&json!(true));
    let key = |order: &ShopOrder| (sort_key(order), order.id);
    let all = stock.book.orders_since(search.since());
    let mut found: Vec<&ShopOrder> = all.filter(|order| search.finds(order)).collect();
    if reverse {
        found.sort_by_key(|order| Reverse(key(order)));
    } else {
        found.sort_by_key(|order| key(order));
    }
    if let Some((value, id)) = cursor_of(field)? {
        let last =
            value.as_i64().zip(parse_gid("Order", &id)).ok_or_else(|| wrong_cursor(field))?;
        found.retain(|order| if reverse { key(order) < last } else { key(order) > last });
    }
    // One more order than requested shows whether there is a next page.
    let most = usize::try_from(schema::size(field).saturating_add(1)).unwrap_or(usize::MAX);
    let elements = found.into_iter().take(most).map(|order| {
        let (value, id) = key(order);
        Element { cursor: cursor(&json!(value), &gid("Order", id)), node: document(order, stock) }
    });
    page(elements.collect(), kind, field)
}

/// All fields of an order. Connections are arrays here.
fn document(placed: &ShopOrder, stock: &StoreStock<'_>) -> Value {
    let order = order_image(placed, stock.locations);
    let items = placed.lines.iter().map(|line| {
        // A line keeps the id and the tracking of its sale.
        let mut item = item_document(line.item, stock);
        if let Some(fields) = item.as_object_mut() {
            fields.insert("id".to_owned(), json!(gid("InventoryItem", line.listing)));
            fields.insert("tracked".to_owned(), json!(line.is_tracked));
        }
        item
    });
    let lines: Vec<Value> = order
        .line_items
        .iter()
        .zip(items)
        .map(|(line, item)| document_of_line(line, &item))
        .collect();
    // Refunds and fulfilments have the line in its current state.
    let line = |id: u64| {
        let at = order.line_items.iter().position(|line| line.id == id);
        at.and_then(|at| lines.get(at)).cloned().unwrap_or(Value::Null)
    };
    let refunds: Vec<Value> = order.refunds.iter().map(|r| document_of_refund(r, line)).collect();
    let fulfillments: Vec<Value> =
        order.fulfillments.iter().map(|f| document_of_fulfillment(f, line)).collect();
    json!({
        "id": order.admin_graphql_api_id,
        "name": order.name,
        "createdAt": utc(&order.created_at),
        "processedAt": utc(&order.created_at),
        "updatedAt": utc(&order.updated_at),
        "cancelledAt": order.cancelled_at.as_deref().map(utc),
        "cancelReason": order.cancel_reason.map(str::to_uppercase),
        "closedAt": null,
        "confirmed": order.confirmed,
        "edited": !placed.edits.is_empty(),
        "test": order.test,
        "currencyCode": order.currency,
        "sourceName": order.source_name,
        "sourceIdentifier": order.source_identifier,
        "tags": [],
        "customAttributes": [],
        "retailLocation": order.location_id.map(|id| json!({"id": gid("Location", id)})),
        "displayFinancialStatus": order.financial_status.to_uppercase(),
        "displayFulfillmentStatus": match order.fulfillment_status {
            None => "UNFULFILLED",
            Some("partial") => "PARTIALLY_FULFILLED",
            Some(_) => "FULFILLED",
        },
        "lineItems": lines,
        "refunds": refunds,
        "fulfillments": fulfillments,
        "fulfillmentOrders": fulfillment_orders(placed, stock),
    })
}

fn document_of_line(line: &LineItem, item: &Value) -> Value {
    json!({
        "id": line.admin_graphql_api_id,
        "name": line.title,
        "title": line.title,
        "sku": line.sku,
        "quantity": line.quantity,
        "currentQuantity": line.current_quantity,
        "unfulfilledQuantity": line.fulfillable_quantity,
        "isGiftCard": line.gift_card,
        "requiresShipping": line.requires_shipping,
        "variant": {
            "id": gid("ProductVariant", line.variant_id),
            "sku": line.sku,
            "inventoryItem": item,
        },
    })
}

fn document_of_refund(refund: &RefundPayload, line: impl Fn(u64) -> Value) -> Value {
    let lines = refund.refund_line_items.iter().map(|refund_line| {
        json!({
            "id": gid("RefundLineItem", refund_line.id),
            "quantity": refund_line.quantity,
            "restockType": match refund_line.restock_type {
                Restock::Cancel => "CANCEL",
                Restock::Return => "RETURN",
                Restock::NoRestock => "NO_RESTOCK",
            },
            "restocked": refund_line.restock_type.puts_back(),
            "lineItem": line(refund_line.line_item_id),
            "location": refund_line.location_id.map(|id| json!({"id": gid("Location", id)})),
        })
    });
    json!({
        "id": refund.admin_graphql_api_id,
        "createdAt": utc(&refund.created_at),
        "updatedAt": utc(&refund.created_at),
        "note": refund.note,
        "refundLineItems": lines.collect::<Vec<_>>(),
    })
}

fn document_of_fulfillment(fulfillment: &FulfillmentPayload, line: impl Fn(u64) -> Value) -> Value {
    // The ids after that of the fulfilment belong to its lines.
    let lines = fulfillment.line_items.iter().zip(fulfillment.id + 1..).map(|(item, id)| {
        json!({
            "id": gid("FulfillmentLineItem", id),
            "quantity": item.quantity,
            "lineItem": line(item.id),
        })
    });
    json!({
        "id": fulfillment.admin_graphql_api_id,
        "name": fulfillment.name,
        "createdAt": utc(&fulfillment.created_at),
        "updatedAt": utc(&fulfillment.updated_at),
        "status": fulfillment.status.to_uppercase(),
        "totalQuantity": fulfillment.line_items.iter().map(|line| line.quantity).sum::<u32>(),
        "location": {"id": gid("Location", fulfillment.location_id)},
        "fulfillmentLineItems": lines.collect::<Vec<_>>(),
    })
}

/// Converts a time to UTC, as the Admin API has it. Webhooks have the shop's offset.
fn utc(at: &str) -> String {
    at.parse::<Timestamp>().map_or_else(|_| at.to_owned(), |at| at.to_string())
}
