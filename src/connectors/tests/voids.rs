//! Promise: only a newer and exact report takes a shipment back, in any order of arrival.

use serde_json::json;

use super::order_ends::{
    AMAZON_NUMBER, Told, at, ends, item, letters, levels, marketplace, played, webshop_event, woo,
};
use super::payloads::facts;
use crate::{amazon, ebay};

const OPEN: &[(&str, (i64, i64))] = &[("MUG", (0, 2))];
const SHIPPED: &[(&str, (i64, i64))] = &[("MUG", (-2, 0))];
/// Two times before the channels were connected.
const EARLY: [&str; 2] = ["2026-11-20T13:00:00Z", "2026-11-20T14:00:00Z"];

/// An adapter's order of two mugs.
fn order(time: &str, fulfilled: Option<i64>, returned: Option<i64>) -> Told {
    let line = json!({ "id": 1, "sku": "MUG", "quantity": 2, "fulfilled": fulfilled, "returned": returned });
    webshop_event("order.updated", time, &json!({ "order": 5, "lines": [line] }))
}

fn shipped(minute: u64, units: i64) -> Told {
    order(&at(minute), Some(units), None)
}

/// A shipment or a refund. Both have the same id.
fn removal(minute: u64, quantity: i64, restock: Option<&str>) -> Told {
    let line = json!({ "id": 1, "line": 1, "quantity": quantity, "restock": restock });
    let kind = if restock.is_some() { "order.refunded" } else { "order.fulfilled" };
    webshop_event(kind, &at(minute), &json!({ "order": 5, "lines": [line] }))
}

// A count would find the parcel on the shelf, and put its units on sale.
#[test]
fn the_newest_state_of_an_adapter_wins() {
    let (left, voided) = (shipped(1, 2), shipped(2, 0));
    ends(&[&left, &voided, &order(&at(3), None, None)], OPEN);
    ends(&[&left, &voided, &shipped(3, 1)], &[("MUG", (-1, 1))]);
    ends(&[&left, &removal(1, 2, None), &voided, &removal(2, 0, None)], OPEN);
    ends(&[&order(&at(1), Some(2), Some(1)), &order(&at(2), Some(2), Some(0))], SHIPPED);
}

#[test]
fn a_stale_or_vague_state_voids_nothing() {
    ends(&[&shipped(0, 0), &shipped(1, 2), &order(&at(2), None, None)], SHIPPED);
    ends(&[&removal(1, 2, None), &shipped(2, 0)], SHIPPED);
}

#[test]
fn a_void_creates_no_stock() {
    ends(&[&order(&at(1), Some(2), Some(1)), &shipped(2, 0)], &[("MUG", (0, 1))]);
    ends(&[&order(EARLY[0], Some(2), None), &order(EARLY[1], Some(0), None)], OPEN);
}

// The shipment would seem older than the opening count, and its units would return to sale.
#[test]
fn two_states_with_one_timestamp_are_reported() {
    let [open, left] = [0, 2].map(|units| order(EARLY[0], Some(units), None));
    let state = played(&[&open, &open, &left, &left]);
    assert_eq!(levels(&state)["MUG"], (-2, 0));
    assert_eq!(letters(&state), [types::errors::order_conflict("5")]);
    let emptied = webshop_event("order.cancelled", EARLY[0], &json!({ "order": 5 }));
    for pair in [[&left, &open], [&open, &emptied], [&emptied, &open]] {
        assert_eq!(letters(&played(&pair)).len(), 1);
    }
}

// The refund would count as a correction of the shipment.
#[test]
fn a_refund_may_have_the_id_of_a_shipment() {
    let (left, back) = (removal(1, 2, None), removal(2, 1, Some("returned")));
    ends(&[&shipped(0, 0), &left, &back], &[("MUG", (-1, 0))]);
}

// The second report would put a sold unit on sale.
#[test]
fn a_cancellation_in_both_forms_frees_its_units_once() {
    let lowered = |minute: u64, fulfilled: i64| {
        let line = json!({ "id": 1, "sku": "MUG", "quantity": 1, "fulfilled": fulfilled });
        webshop_event("order.updated", &at(minute), &json!({ "order": 5, "lines": [line] }))
    };
    let (placed, refund) = (shipped(0, 0), removal(1, 1, Some("cancelled")));
    ends(&[&placed, &refund, &lowered(1, 0), &lowered(5, 0)], &[("MUG", (0, 1))]);
    ends(&[&placed, &refund, &lowered(5, 1)], &[("MUG", (-1, 0))]);
    // A later edit is a second cancellation.
    ends(&[&placed, &refund, &lowered(5, 0)], &[]);
}

// The audit would pass while the ledger lacks the units of an open order.
#[test]
fn an_audit_finds_a_lost_void() {
    let differs = |recorded: &[&Told], listed: &[&Told]| {
        let all: Vec<_> = listed.iter().flat_map(|told| told.1.clone()).collect();
        played(recorded).audit_order("webshop", &all).is_some()
    };
    let (left, voided) = (shipped(1, 2), shipped(2, 0));
    assert!(differs(&[&left], &[&voided]));
    assert!(differs(&[&left], &[&shipped(1, 0)]));
    assert!(!differs(&[&left, &voided], &[&voided]));
    assert!(!differs(&[&left], &[&order(&at(2), None, None)]));
    let (placed, parcel) = (shipped(0, 0), removal(1, 2, None));
    assert!(differs(&[&placed, &parcel], &[&placed, &removal(2, 0, None)]));
    let refund = removal(2, 1, Some("returned"));
    assert!(!differs(&[&placed, &parcel, &refund], &[&placed, &parcel, &refund]));
}

#[test]
fn woocommerce_voids_by_processing_again() {
    let completed = json!({ "date_completed_gmt": "2026-11-20T15:01:00" });
    let with_status = |minute, status| woo(minute, status, &[item("MUG", 2)], &completed);
    let (left, voided) = (with_status(1, "completed"), with_status(30, "processing"));
    ends(&[&left, &with_status(20, "completed"), &voided], OPEN);
    ends(&[&left, &voided, &with_status(31, "completed")], SHIPPED);
    ends(&[&left, &with_status(2, "on-hold"), &with_status(3, "in-transit")], SHIPPED);
}

#[test]
fn ebay_voids_by_a_line_that_is_not_started() {
    let polled = |minute, status: &str| -> Told {
        let line = json!({ "lineItemId": "1", "sku": "MUG", "quantity": 2, "lineItemFulfillmentStatus": status });
        let body = json!({ "orderId": "5", "lastModifiedDate": at(minute), "lineItems": [line] });
        (
            "webshop",
            facts(ebay::parser::poll::order(body.to_string().as_bytes()).unwrap().understood),
        )
    };
    ends(&[&polled(1, "FULFILLED"), &polled(2, "NOT_STARTED")], OPEN);
    ends(&[&polled(1, "FULFILLED"), &polled(2, "IN_PROGRESS")], SHIPPED);
}

#[test]
fn amazon_voids_by_a_poll_with_both_numbers() {
    let polled = |minute, open: Option<i64>| -> Told {
        let line = json!({ "orderItemId": "5", "quantityOrdered": 2, "product": { "sellerSku": "MUG" },
            "fulfillment": { "quantityFulfilled": 0, "quantityUnfulfilled": open } });
        let body = json!({ "orders": [{ "orderId": AMAZON_NUMBER, "lastUpdatedTime": at(minute),
            "fulfillment": { "fulfillmentStatus": "UNSHIPPED" }, "orderItems": [line] }] });
        let mut page = amazon::parser::poll::orders(body.to_string().as_bytes()).unwrap();
        ("amazon", facts(page.records.remove(0).understood))
    };
    let left = marketplace(1, "Shipped", 2);
    ends(&[&left, &polled(2, Some(2))], OPEN);
    ends(&[&polled(0, Some(2)), &left, &polled(2, None), &marketplace(3, "Unshipped", 0)], SHIPPED);
}
