//! Promise: an order from before the connection never counts again, and a refund puts nothing on sale without a restock.

use serde_json::{Value, json};
use types::fact::Fact;
use types::limits::{DAY_MS, MINUTE_MS};

use super::conformance::shops;
use super::order_ends::{
    START_MS, Told, at, ends, item, levels, mugs, played, refund, store, store_order,
    webshop_event, woo,
};
use super::payloads::facts;
use crate::{amazon, ebay, walmart};

/// 70 days before the connection, and so beyond the first poll's reach.
const OLD_MS: u64 = START_MS - 70 * DAY_MS;
const GONE: &[(&str, (i64, i64))] = &[("MUG", (-3, 0))];

fn time(ms: u64) -> String {
    runtime::clock::rfc3339(ms)
}

fn first_poll_ends(channel: &'static str) -> Told {
    (channel, vec![Fact::Polled { cursor: START_MS }])
}

/// An order of 3 mugs at eBay, with the states of its line, its payment and its cancellation.
fn at_ebay(placed: u64, minute: u64, [line, payment, cancel]: [&str; 3]) -> Told {
    let line = json!({ "lineItemId": "1", "sku": "MUG", "quantity": 3, "lineItemFulfillmentStatus": line });
    let body = json!({ "orderId": "5", "creationDate": time(placed), "lastModifiedDate": at(minute),
        "orderPaymentStatus": payment, "cancelStatus": { "cancelState": cancel }, "lineItems": [line] });
    ("ebay", facts(ebay::parser::poll::order(body.to_string().as_bytes()).unwrap().understood))
}

/// An order at Walmart. Each line has 3 mugs, and a status with its time.
fn at_walmart(placed: u64, lines: &[(&str, u64)]) -> Told {
    let lines = (1..).zip(lines).map(|(number, (status, date))| {
        json!({ "lineNumber": number, "item": { "sku": "MUG" }, "orderLineQuantity": { "amount": "3" },
            "statusDate": date, "orderLineStatuses": { "orderLineStatus": [{ "status": status }] } })
    });
    let body = json!({ "order": { "purchaseOrderId": "5", "orderDate": placed,
        "orderLines": { "orderLine": lines.collect::<Vec<_>>() } } });
    (
        "walmart",
        facts(walmart::parser::poll::order(body.to_string().as_bytes()).unwrap().understood),
    )
}

/// An order of an adapter with 3 mugs.
fn at_adapter(placed: u64, minute: u64, fulfilled: i64) -> Told {
    let line = json!({ "id": "1", "sku": "MUG", "quantity": 3, "fulfilled": fulfilled });
    let data = json!({ "order": "5", "placed_at": time(placed), "lines": [line] });
    webshop_event("order.updated", &at(minute), &data)
}

/// An order of mugs at Amazon, with its ordered and its shipped units.
fn at_amazon(placed: u64, minute: u64, status: &str, [ordered, shipped]: [i64; 2]) -> Told {
    let line = json!({ "orderItemId": "5", "quantityOrdered": ordered, "product": { "sellerSku": "MUG" },
        "fulfillment": { "quantityFulfilled": shipped } });
    let body = json!({ "order": { "orderId": "5", "createdTime": time(placed), "lastUpdatedTime": at(minute),
        "fulfillment": { "fulfillmentStatus": status }, "orderItems": [line] } });
    ("amazon", facts(amazon::parser::poll::order(body.to_string().as_bytes()).unwrap().understood))
}

/// The same order on each kind of channel that does not date its shipments.
fn undated(placed: u64, minute: u64, is_shipped: bool) -> [Told; 4] {
    let ([ebay, walmart, amazon], shipped) = if is_shipped {
        (["FULFILLED", "Shipped", "SHIPPED"], 3)
    } else {
        (["NOT_STARTED", "Acknowledged", "UNSHIPPED"], 0)
    };
    [
        at_ebay(placed, minute, [ebay, "PAID", "NONE_REQUESTED"]),
        at_walmart(placed, &[(walmart, START_MS + minute * MINUTE_MS)]),
        at_adapter(placed, minute, shipped),
        at_amazon(placed, minute, amazon, [3, shipped]),
    ]
}

/// Asserts the levels after the first poll and these deliveries, in this order.
#[track_caller]
fn ends_after_poll(told: &[&Told], expected: &[(&str, (i64, i64))]) {
    let polled = first_poll_ends(told[0].0);
    let state = played(&[&[&polled], told].concat());
    assert_eq!(levels(&state), expected.iter().copied().collect(), "{told:#?}");
}

// Without it, a sale that is first listed after a later change can pass for an edit.
#[tokio::test]
async fn each_shop_dates_its_orders() {
    for (kind, channel, shop) in shops().await {
        if kind.name() != "odoo" {
            let now = runtime::clock::now_ms();
            shop.sell_one("MUG", 1).unwrap();
            let page = channel.source().unwrap().changes(now - 60 * MINUTE_MS, None).await.unwrap();
            let mut all = page.records.into_iter().flat_map(|record| facts(record.understood));
            let placed = all.find_map(|fact| match fact {
                Fact::Image { traits, .. } => Some(traits?.placed),
                _ => None,
            });
            assert!(
                placed.is_some_and(|at| at.abs_diff(now) < 10 * MINUTE_MS),
                "{kind}: {placed:?}"
            );
        }
        shop.shutdown().await;
    }
}

// The time is optional, so an odd one must not lose the sale.
#[test]
fn an_order_with_an_odd_time_is_recorded() {
    for odd in [json!("yesterday"), json!(5), Value::Null] {
        let data = json!({ "order": "5", "placed_at": odd, "lines": [mugs(3)] });
        ends(&[&webshop_event("order.created", &at(1), &data)], &[("MUG", (0, 3))]);
    }
}

// A refund or a note lists the order as changed, and it looks like a shipment of today.
#[test]
fn an_old_order_that_changes_is_not_deducted_again() {
    for (changed, again) in undated(OLD_MS, 1, true).iter().zip(&undated(OLD_MS, 40, true)) {
        ends_after_poll(&[changed, again], &[]);
    }
    for line in ["FULFILLED", "NOT_STARTED"] {
        let refunded = |minute| at_ebay(OLD_MS, minute, [line, "FULLY_REFUNDED", "NONE_REQUESTED"]);
        ends_after_poll(&[&refunded(1), &refunded(40)], &[]);
    }
    let one_refunded = [("Shipped", OLD_MS + DAY_MS), ("Refund", START_MS + MINUTE_MS)];
    ends_after_poll(&[&at_walmart(OLD_MS, &one_refunded)], &[]);

    let old = time(OLD_MS);
    let cancelled = json!({ "created_at": old, "cancelled_at": old, "refunds": [] });
    ends_after_poll(&[&store_order(1, &[mugs(3)], &cancelled)], &[]);

    let mut line = item("MUG", 3);
    let restocked = json!({ "key": "_restock_refunded_items", "value": "1" });
    line["meta_data"].as_array_mut().unwrap().push(restocked);
    let dates = json!({ "date_created_gmt": old[..19], "date_completed_gmt": old[..19] });
    ends_after_poll(&[&woo(1, "completed", &[line], &dates)], &[]);
}

// If one of these were taken for an old shipment, its units would be sold again.
#[test]
fn a_shipment_of_today_is_deducted() {
    for (open, shipped) in undated(OLD_MS, 1, false).iter().zip(&undated(OLD_MS, 2, true)) {
        ends_after_poll(&[open], &[("MUG", (0, 3))]);
        ends_after_poll(&[open, shipped], GONE);
    }
    for shipped in &undated(START_MS, 2, true) {
        ends_after_poll(&[shipped], GONE);
    }
    // A sender that is not polled had no chance to report the order while it was open.
    ends(&[&at_adapter(OLD_MS, 2, 3)], GONE);
}

// The parcel may have left without being marked as shipped.
#[test]
fn a_refund_at_a_marketplace_puts_nothing_on_sale() {
    let order = |minute, states| at_ebay(START_MS, minute, states);
    let paid = order(1, ["NOT_STARTED", "PAID", "NONE_REQUESTED"]);
    for line in ["NOT_STARTED", "IN_PROGRESS", "FULFILLED"] {
        ends(&[&paid, &order(2, [line, "FULLY_REFUNDED", "NONE_REQUESTED"])], GONE);
    }
    // Only a cancellation says that unshipped units stayed.
    let refunded = order(2, ["NOT_STARTED", "FULLY_REFUNDED", "NONE_REQUESTED"]);
    ends(&[&paid, &refunded, &order(3, ["NOT_STARTED", "FULLY_REFUNDED", "CANCELED"])], &[]);
    ends(&[&paid, &order(2, ["NOT_STARTED", "FULLY_REFUNDED", "IN_PROGRESS"])], &[("MUG", (0, 3))]);
    ends(&[&paid, &order(3, ["FULFILLED", "FULLY_REFUNDED", "CANCELED"])], GONE);

    let line = |status, minute| at_walmart(START_MS, &[(status, START_MS + minute * MINUTE_MS)]);
    ends(&[&line("Acknowledged", 1), &line("Refund", 2)], GONE);

    let partly_shipped = at_amazon(START_MS, 1, "PARTIALLY_SHIPPED", [3, 1]);
    ends(&[&partly_shipped, &at_amazon(START_MS, 2, "CANCELLED", [0, 1])], &[("MUG", (-1, 0))]);
}

// Only its refund says whether an edit restocked the units that it removed.
#[test]
fn an_edit_at_shopify_frees_only_restocked_units() {
    let placed = store_order(0, &[mugs(3)], &json!({}));
    let mut line = mugs(3);
    (line["current_quantity"], line["fulfillable_quantity"]) = (1.into(), 1.into());
    let edited = store_order(2, &[line], &json!({ "refunds": [] }));
    ends(&[&placed, &edited], &[("MUG", (-2, 1))]);
    for (restock, on_hand) in [("cancel", 0), ("no_restock", -2)] {
        let refunded = store("refunds/create", &refund(2, 2, restock));
        ends(&[&placed, &edited, &refunded], &[("MUG", (on_hand, 1))]);
    }
}
