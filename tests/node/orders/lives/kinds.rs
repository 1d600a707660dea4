//! The webhooks and API answers of each kind of channel for an order at one moment.

use connectors::{amazon, ebay, generic, odoo, shopify, walmart, woocommerce};
use hyper::HeaderMap;
use parsing::poll::{PolledRecord, RecordsPage};
use parsing::{Parsed, Verified};
use runtime::clock::rfc3339;
use serde_json::{Value, json};

use super::database;
use super::life::{Done, Fate, Line, Manner, Order, Parcel, Part, Returns, SKUS, START_MS};

/// One kind.
pub(crate) struct Kind {
    pub(crate) name: &'static str,
    pub(crate) manner: Manner,
    /// The channel's listing of an item, which its payloads contain beside the SKU or in its place.
    pub(crate) listing: fn(usize) -> String,
    pub(crate) webhooks: fn(&Order) -> Vec<Webhook>,
    /// Returns true if webhooks alone report this step completely.
    pub(crate) tells: fn(&Order) -> bool,
    /// The API's answer at that moment, parsed for a ledger that counts from the given time on. `None` if the kind
    /// has no API.
    pub(crate) polled: Option<fn(&Order, u64) -> Vec<PolledRecord>>,
    pub(crate) parse: fn(&HeaderMap, Verified<'_>) -> Parsed,
}

/// A webhook: its headers, which may contain the topic, and its body.
#[derive(Clone, Debug)]
pub(crate) struct Webhook {
    pub(crate) headers: Vec<(&'static str, String)>,
    pub(crate) body: Value,
}

const UNITS: Manner = Manner {
    cancel: Part::Units,
    ship: Part::Units,
    edits: false,
    writes_off_edits: false,
    returns: Returns::Restocked,
    ends_open_units: false,
    late_cancel: true,
    exchanges: false,
    recalls: false,
    trash: false,
};

pub(crate) const KINDS: [Kind; 7] = [
    Kind {
        name: "shopify",
        manner: Manner {
            edits: true,
            writes_off_edits: true,
            returns: Returns::Either,
            exchanges: true,
            recalls: true,
            ..UNITS
        },
        listing: |item| format!("gid://shopify/ProductVariant/{}", variant(item)),
        webhooks: shopify_webhooks,
        tells: |_| true,
        polled: Some(|order, _| shopify_polled(order)),
        parse: shopify::parser::parse,
    },
    Kind {
        name: "woocommerce",
        manner: Manner {
            ship: Part::Order,
            returns: Returns::Either,
            late_cancel: false,
            trash: true,
            ..UNITS
        },
        listing: |item| variant(item).to_string(),
        webhooks: |order| {
            let (topic, body) = match order.done {
                Done::Placed => ("order.created", woocommerce_order(order)),
                Done::Trashed => ("order.deleted", json!({ "id": order.id })),
                _ => ("order.updated", woocommerce_order(order)),
            };
            vec![Webhook { headers: vec![("x-wc-webhook-topic", topic.to_string())], body }]
        },
        tells: |order| order.done != Done::Trashed,
        polled: Some(|order, _| {
            records(woocommerce::parser::poll::orders(
                json!([woocommerce_order(order)]).to_string().as_bytes(),
                &woocommerce::parser::OrderSettings::default(),
            ))
        }),
        parse: |headers, body| {
            woocommerce::parser::parse(
                headers,
                body,
                &woocommerce::parser::OrderSettings::default(),
            )
        },
    },
    Kind {
        name: "amazon",
        manner: Manner { cancel: Part::Nothing, returns: Returns::Never, ..UNITS },
        listing: |item| SKUS[item].into(),
        webhooks: |order| vec![bare(amazon_notification(order))],
        tells: |_| true,
        polled: Some(|order, _| amazon_polled(order)),
        parse: |_, body| amazon::parser::notification(body.bytes()),
    },
    Kind {
        name: "ebay",
        manner: Manner {
            cancel: Part::Nothing,
            ship: Part::Lines,
            returns: Returns::Never,
            late_cancel: false,
            ..UNITS
        },
        listing: |item| variant(item).to_string(),
        webhooks: ebay_webhooks,
        tells: |_| false,
        polled: Some(|order, _| ebay_polled(order)),
        parse: ebay::parser::parse,
    },
    Kind {
        name: "walmart",
        manner: Manner { cancel: Part::Lines, ship: Part::Lines, returns: Returns::Never, ..UNITS },
        listing: |item| SKUS[item].into(),
        webhooks: walmart_webhooks,
        tells: |order| order.done != Done::Shipped,
        polled: Some(|order, _| walmart_polled(order)),
        parse: walmart::parser::parse,
    },
    Kind {
        name: "odoo",
        manner: UNITS,
        listing: |item| variant(item).to_string(),
        webhooks: database::webhooks,
        tells: |_| false,
        polled: Some(database::polled),
        parse: |headers, body| odoo::parser::parse(headers, body, &database::settings()),
    },
    Kind {
        name: "generic",
        manner: Manner { edits: true, returns: Returns::Either, ends_open_units: true, ..UNITS },
        listing: |item| variant(item).to_string(),
        webhooks: generic_webhooks,
        tells: |_| true,
        polled: None,
        parse: |headers, body| {
            generic::parser::parse(headers, body, &generic::parser::SenderSettings::default())
        },
    },
];

pub(crate) fn variant(item: usize) -> usize {
    40_001 + item
}

pub(crate) fn bare(body: Value) -> Webhook {
    Webhook { headers: Vec::new(), body }
}

pub(crate) fn records(page: Result<RecordsPage, String>) -> Vec<PolledRecord> {
    page.unwrap().records
}

fn at(ms: u64) -> String {
    rfc3339(ms)
}

/// A UTC time without an offset.
pub(crate) fn naive(ms: u64, between: &str) -> String {
    at(ms)[..19].replace('T', between)
}

pub(crate) fn each(order: &Order, line: impl Fn(&Line) -> Value) -> Vec<Value> {
    order.lines.iter().map(line).collect()
}

fn shopify_line(order: &Order, line: &Line, quantity: i64) -> Value {
    let place = order.lines.iter().position(|known| known.id == line.id).unwrap();
    json!({
        "id": line.id, "sku": line.named_sku(), "variant_id": variant(order.lines[place].item),
        "quantity": quantity, "current_quantity": line.open() + line.with_customer(),
        "fulfillable_quantity": line.open(),
        "variant_inventory_management": "shopify",
    })
}

fn shopify_refund(order: &Order, refund: &Parcel, fate: Fate) -> Value {
    let row = |(place, units): &(usize, i64)| {
        let line = &order.lines[*place];
        json!({ "line_item_id": line.id, "quantity": units, "restock_type": restock_type(fate),
            "line_item": shopify_line(order, line, line.ordered) })
    };
    let rows: Vec<Value> = refund.rows.iter().map(row).collect();
    json!({ "id": refund.id, "order_id": order.id, "created_at": at(refund.at_ms),
        "refund_line_items": rows })
}

fn restock_type(fate: Fate) -> &'static str {
    match fate {
        Fate::Cancelled => "cancel",
        Fate::Returned => "return",
        Fate::Kept => "no_restock",
    }
}

fn shopify_shipment(order: &Order, shipment: &Parcel) -> Value {
    let row = |(place, units): &(usize, i64)| shopify_line(order, &order.lines[*place], *units);
    let rows: Vec<Value> = shipment.rows.iter().map(row).collect();
    let status = if shipment.recalled { "cancelled" } else { "success" };
    json!({ "id": shipment.id, "order_id": order.id, "status": status,
        "created_at": at(shipment.at_ms), "line_items": rows })
}

fn shopify_webhooks(order: &Order) -> Vec<Webhook> {
    let refunds: Vec<Value> =
        order.refunds().map(|(refund, fate)| shopify_refund(order, refund, fate)).collect();
    let shipments: Vec<Value> =
        order.shipments().map(|shipment| shopify_shipment(order, shipment)).collect();
    let body = json!({
        "id": order.id, "updated_at": at(order.at_ms),
        "line_items": each(order, |line| shopify_line(order, line, line.ordered)),
        "refunds": refunds, "fulfillments": shipments,
    });
    let edit = json!({ "order_edit": { "order_id": order.id, "committed_at": at(order.at_ms) } });
    let named = |topic: &str, body: Value| {
        let id = format!("{topic} {} {}", order.id, order.at_ms);
        let headers = vec![
            ("x-shopify-topic", topic.to_string()),
            ("x-shopify-webhook-id", id.replace(' ', "-")),
        ];
        Webhook { headers, body }
    };
    match order.done {
        Done::Placed => vec![named("orders/create", body)],
        Done::Edited => vec![named("orders/edited", edit), named("orders/updated", body)],
        Done::Shipped => vec![
            named("fulfillments/create", shipments.last().unwrap().clone()),
            named("orders/updated", body),
        ],
        // A cancelled shipment is also reported under its own topic, but the app may not be subscribed to that.
        Done::Exchanged | Done::Recalled | Done::Trashed => vec![named("orders/updated", body)],
        Done::Refunded => vec![
            named("refunds/create", refunds.last().unwrap().clone()),
            named("orders/updated", body),
        ],
        Done::Void => vec![
            named("orders/cancelled", body),
            named("refunds/create", refunds.last().unwrap().clone()),
        ],
    }
}

fn shopify_polled(order: &Order) -> Vec<PolledRecord> {
    let gid = |kind: &str, id: u64| format!("gid://shopify/{kind}/{id}");
    let list = |nodes: Vec<Value>| json!({ "nodes": nodes, "pageInfo": { "hasNextPage": false } });
    let rows = |parcel: &Parcel| {
        let row = |(place, units): &(usize, i64)| {
            json!({ "lineItem": { "id": gid("LineItem", order.lines[*place].id) }, "quantity": units,
                "restockType": parcel.fate.map(|fate| restock_type(fate).to_uppercase()) })
        };
        list(parcel.rows.iter().map(row).collect())
    };
    let lines = each(order, |line| {
        let variant = u64::try_from(variant(line.item)).unwrap();
        json!({
            "id": gid("LineItem", line.id), "sku": line.named_sku(), "quantity": line.ordered,
            "currentQuantity": line.open() + line.with_customer(),
            "unfulfilledQuantity": line.open(), "isGiftCard": false,
            "variant": { "id": gid("ProductVariant", variant), "inventoryItem": { "tracked": true } },
        })
    });
    let refunds = order.refunds().map(|(refund, _)| {
        json!({ "id": gid("Refund", refund.id), "createdAt": at(refund.at_ms),
            "refundLineItems": rows(refund) })
    });
    let shipments = order.shipments().map(|shipment| {
        let status = if shipment.recalled { "CANCELLED" } else { "SUCCESS" };
        json!({ "id": gid("Fulfillment", shipment.id), "createdAt": at(shipment.at_ms),
            "status": status, "fulfillmentLineItems": rows(shipment) })
    });
    let order = json!({ "data": { "order": {
        "id": gid("Order", order.id), "updatedAt": at(order.at_ms), "test": false,
        "lineItems": list(lines),
        "refunds": refunds.collect::<Vec<_>>(), "fulfillments": shipments.collect::<Vec<_>>(),
    } } });
    shopify::parser::poll::order(order.to_string().as_bytes()).unwrap().into_iter().collect()
}

fn woocommerce_order(order: &Order) -> Value {
    let completed = order.any_shipped();
    let status = match order.done {
        Done::Trashed => "trash",
        _ if order.void => "cancelled",
        _ if completed => "completed",
        _ => "processing",
    };
    // A cancelled order gives back the rest through its status, not through a refund.
    let refunded = |place: usize| -> i64 {
        let closing = usize::from(order.void);
        let refunds: Vec<_> = order.refunds().filter(|(_, fate)| *fate != Fate::Kept).collect();
        let counted = refunds.len() - closing;
        let rows = refunds[..counted].iter().flat_map(|(refund, _)| &refund.rows);
        rows.filter(|(row, _)| *row == place).map(|(_, units)| units).sum()
    };
    let lines = order.lines.iter().enumerate().map(|(place, line)| {
        let count = refunded(place);
        // A cancelled order has given back all the stock that it had taken. An order in the trash gives back nothing.
        let reduced = if order.void { 0 } else { line.ordered - count };
        let counts = [("_restock_refunded_items", count), ("_reduced_stock", reduced)];
        let counts = counts.iter().filter(|(_, count)| *count > 0);
        let meta: Vec<Value> =
            counts.map(|(key, count)| json!({ "key": key, "value": count.to_string() })).collect();
        json!({ "id": line.id, "product_id": variant(line.item), "variation_id": 0,
            "sku": line.named_sku().unwrap_or(""), "quantity": line.ordered, "meta_data": meta })
    });
    json!({ "id": order.id, "status": status, "date_modified_gmt": naive(order.at_ms, "T"),
        "date_completed_gmt": completed.then(|| naive(START_MS, "T")),
        "line_items": lines.collect::<Vec<_>>() })
}

fn amazon_notification(order: &Order) -> Value {
    let items = each(order, |line| {
        json!({ "OrderItemId": line.id.to_string(), "SellerSKU": line.sku(),
            "Quantity": line.ordered, "QuantityShipped": line.shipped })
    });
    let status = if order.void { "Canceled" } else { "Unshipped" };
    json!({
        "NotificationType": "ORDER_CHANGE", "EventTime": at(order.at_ms),
        "NotificationMetadata": { "NotificationId": format!("{}-{}", order.id, order.at_ms) },
        "Payload": { "OrderChangeNotification": {
            "AmazonOrderId": order.id.to_string(),
            "Summary": { "OrderStatus": status, "FulfillmentType": "MFN", "OrderItems": items },
        } },
    })
}

fn amazon_polled(order: &Order) -> Vec<PolledRecord> {
    let items = each(order, |line| {
        json!({ "orderItemId": line.id.to_string(), "quantityOrdered": line.ordered,
            "product": { "sellerSku": line.sku() },
            "fulfillment": { "quantityFulfilled": line.shipped, "quantityUnfulfilled": line.open() } })
    });
    let status = if order.void { "CANCELLED" } else { "UNSHIPPED" };
    let order = json!({ "orders": [{
        "orderId": order.id.to_string(), "lastUpdatedTime": at(order.at_ms),
        "fulfillment": { "fulfillmentStatus": status, "fulfilledBy": "MERCHANT" },
        "orderItems": items,
    }] });
    records(amazon::parser::poll::orders(order.to_string().as_bytes()))
}

fn ebay_webhooks(order: &Order) -> Vec<Webhook> {
    if order.done != Done::Placed {
        return Vec::new();
    }
    let notice = |line: &Line| {
        bare(json!({
            "metadata": { "topic": "ORDER_CONFIRMATION" },
            "notification": { "notificationId": format!("n-{}", line.id),
                "eventDate": at(order.at_ms), "data": { "orderId": order.id.to_string() } },
        }))
    };
    order.lines.iter().map(notice).collect()
}

fn ebay_polled(order: &Order) -> Vec<PolledRecord> {
    let lines = each(order, |line| {
        let status = if line.shipped > 0 { "FULFILLED" } else { "NOT_STARTED" };
        json!({ "lineItemId": line.id.to_string(), "legacyItemId": variant(line.item).to_string(),
            "legacyVariationId": "0", "sku": line.named_sku(), "quantity": line.ordered,
            "lineItemFulfillmentStatus": status })
    });
    let cancel = if order.void { "CANCELED" } else { "NONE_REQUESTED" };
    let order = json!({ "orderId": order.id.to_string(), "lastModifiedDate": at(order.at_ms),
        "orderPaymentStatus": "PAID", "cancelStatus": { "cancelState": cancel }, "lineItems": lines });
    vec![ebay::parser::poll::order(order.to_string().as_bytes()).unwrap()]
}

fn walmart_webhooks(order: &Order) -> Vec<Webhook> {
    let event = match order.done {
        Done::Placed => "PO_CREATED",
        Done::Refunded | Done::Void => "PO_LINE_AUTOCANCELLED",
        _ => return Vec::new(),
    };
    let lines = each(order, |line| {
        let status = match line {
            Line { shipped: 1.., .. } => "SHIPPED",
            Line { cancelled: 1.., .. } => "CANCELLED",
            _ => "CREATED",
        };
        json!({ "lineNumber": line.id.to_string(), "sku": line.sku(), "status": status,
            "quantity": { "measurementValue": line.ordered.to_string() },
            "statusDate": at(line.at_ms) })
    });
    let payload = json!({ "purchaseOrderId": order.id.to_string(), "orderLines": lines });
    let source = |event: &str| {
        let id = format!("{event}-{}-{}", order.id, order.at_ms);
        json!({ "eventType": event, "eventTime": at(order.at_ms), "eventId": id })
    };
    // Until the older events end, a seller may be subscribed to both.
    vec![
        bare(json!({ "source": source(event), "payload": payload })),
        bare(json!({ "source": source("ORDER_UPDATES"),
            "payload": { "subEventType": event, "order": payload } })),
    ]
}

fn walmart_polled(order: &Order) -> Vec<PolledRecord> {
    let lines = each(order, |line| {
        let part = |(status, units): (&str, i64)| json!({ "status": status, "statusQuantity": { "amount": units.to_string() } });
        let parts =
            [("Created", line.open()), ("Shipped", line.shipped), ("Cancelled", line.cancelled)];
        let parts: Vec<Value> = parts.into_iter().filter(|part| part.1 > 0).map(part).collect();
        json!({ "lineNumber": line.id.to_string(), "item": { "sku": line.sku() },
            "orderLineQuantity": { "amount": line.ordered.to_string() }, "statusDate": line.at_ms,
            "orderLineStatuses": { "orderLineStatus": parts } })
    });
    let order = json!({ "order": { "purchaseOrderId": order.id.to_string(),
        "shipNode": { "type": "SellerFulfilled" }, "orderLines": { "orderLine": lines } } });
    vec![walmart::parser::poll::order(order.to_string().as_bytes()).unwrap()]
}

fn generic_webhooks(order: &Order) -> Vec<Webhook> {
    let hook = |kind: &str, data: Value| {
        let id = format!("{kind}-{}-{}", order.id, order.at_ms);
        let body = json!({ "type": kind, "timestamp": at(order.at_ms), "data": data });
        Webhook { headers: vec![("webhook-id", id)], body }
    };
    let image = || {
        let lines = each(order, |line| {
            json!({ "id": line.id, "sku": line.named_sku(), "listing": variant(line.item),
                "quantity": line.ordered - line.edited, "fulfilled": line.shipped,
                "returned": line.returned })
        });
        json!({ "order": order.id, "lines": lines })
    };
    let removed = || {
        let parcel = order.parcels.last().unwrap();
        let rows = parcel.rows.iter().map(|(place, units)| {
            let line = &order.lines[*place];
            let restock = parcel.fate.map(|fate| match fate {
                Fate::Cancelled => "cancelled",
                Fate::Returned => "returned",
                Fate::Kept => "none",
            });
            json!({ "id": format!("{}/{place}", parcel.id), "line": line.id,
                "listing": variant(line.item), "quantity": units, "restock": restock })
        });
        json!({ "order": order.id, "lines": rows.collect::<Vec<_>>() })
    };
    match order.done {
        Done::Placed => vec![hook("order.created", image())],
        Done::Edited => vec![hook("order.updated", image())],
        Done::Shipped => vec![hook("order.fulfilled", removed()), hook("order.updated", image())],
        Done::Void if !order.any_shipped() => vec![hook("order.cancelled", image())],
        _ => vec![hook("order.refunded", removed())],
    }
}
