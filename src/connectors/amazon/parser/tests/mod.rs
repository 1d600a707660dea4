//! Promise: notifications of Amazon are understood in every envelope, and mean the same as API answers.

use parsing::{ParseResult, Parsed};
use proptest::prelude::*;
use serde_json::{Value, json};
use types::fact::Fact;
use types::order::{AssignedUnits, LineImage};

use crate::amazon::parser::{self, poll};
use crate::tests::common::{golden, parsed};
use crate::tests::payloads::{assert_dead, assert_sound, facts, sample, sample_json};

const NOTIFICATIONS: [&str; 6] = [
    "FBA_INVENTORY_AVAILABILITY_CHANGES.json",
    "FEED_PROCESSING_FINISHED.json",
    "LISTINGS_ITEM_MFN_QUANTITY_CHANGE.json",
    "ORDER_CHANGE.json",
    "ORDER_CHANGE_canceled.json",
    "envelope_eventbridge.json",
];
/// An answer of a queue. One message in it is parsed.
const RECEIVED: &str = "envelope_sqs_ReceiveMessage.json";

const NOT_PARSED: [(&str, &str); 4] = [
    ("createDestination_sqs_request.json", "what we ask for, not what we are told"),
    ("createFeed_request.json", "what we ask for, not what we are told"),
    ("createSubscription_ORDER_CHANGE_request.json", "what we ask for, not what we are told"),
    ("error_429.json", "an error of the API, read by whoever called it"),
];

const ARN: &str = "arn:aws:sns:us-east-1:123456789012:orders";

fn of_queue(message: &Value) -> Parsed {
    parser::notification(message.to_string().as_bytes())
}

fn of_topic(envelope: &Value) -> Parsed {
    parsed(|_, body| parser::parse(body), &[], envelope.to_string().as_bytes())
}

/// An SNS envelope around this text.
fn envelope(kind: &str, message: &str) -> Value {
    json!({
        "Type": kind, "MessageId": "22b80b92-fdea-4c2c-8f9d-bdfb0c7bf324", "TopicArn": ARN,
        "Message": message, "Timestamp": "2026-11-20T15:00:06.000Z", "SignatureVersion": "2",
        "Signature": "c2lnbmF0dXJl", "Token": "2336412f37",
        "SigningCertURL": "https://sns.us-east-1.amazonaws.com/SimpleNotificationService-1.pem",
        "SubscribeURL": format!("https://sns.us-east-1.amazonaws.com/?Action=ConfirmSubscription&TopicArn={ARN}&Token=2336412f37"),
    })
}

fn event(notification: &Value) -> Value {
    json!({"version": "0", "id": "6a7e8feb", "detail-type": "ORDER_CHANGE", "resources": [],
        "detail": notification})
}

/// The sample `ORDER_CHANGE` with a change to its summary.
fn change_with(change: impl FnOnce(&mut Value)) -> Value {
    let mut message = sample_json("amazon", "ORDER_CHANGE.json");
    change(&mut message["Payload"]["OrderChangeNotification"]["Summary"]);
    message
}

/// A notification as text for a golden file. The essence is shown as JSON.
fn shown(parsed: Parsed) -> String {
    let essence = parsed.essence.as_deref().map(serde_json::from_slice::<Value>);
    let essence = essence.transpose().unwrap().unwrap_or_default();
    format!("{:#?}\n{essence:#}", Parsed { essence: None, ..parsed })
}

fn lines(parse_result: ParseResult) -> Vec<LineImage> {
    match facts(parse_result).remove(0) {
        Fact::Image { whole: false, lines, .. } => lines,
        other => panic!("{other:?}"),
    }
}

/// An order of the API 2026-01-01.
fn api_order(status: &str, items: &[Value]) -> Value {
    json!({
        "orderId": "114-1234567-1234567", "createdTime": "2026-11-20T14:58:00Z",
        "lastUpdatedTime": "2026-11-20T15:00:04.500Z", "salesChannel": {"channelName": "AMAZON"},
        "fulfillment": {"fulfillmentStatus": status, "fulfilledBy": "MERCHANT"},
        "orderItems": items,
    })
}

fn by_api(order: &Value) -> ParseResult {
    poll::order(json!({"order": order}).to_string().as_bytes()).unwrap().understood
}

// An unintended change of a parser would move other stock than before.
#[test]
fn samples_mean_what_they_meant() {
    for file in NOTIFICATIONS {
        golden("amazon", file, &shown(parser::notification(&sample("amazon", file))));
    }
    let response = sample_json("amazon", RECEIVED);
    let message = response["Messages"][0]["Body"].as_str().unwrap();
    golden("amazon", RECEIVED, &shown(parser::notification(message.as_bytes())));
    let parsed: Vec<&str> = NOTIFICATIONS.into_iter().chain([RECEIVED]).collect();
    crate::tests::payloads::assert_all_named("amazon", &parsed, &NOT_PARSED);
}

// A notification may arrive through a queue or a topic, alone or in an event. With two ids it would count twice, and
// with two bodies under one id it would be taken for a conflict.
#[test]
fn a_notification_is_the_same_in_every_envelope() {
    for file in NOTIFICATIONS.into_iter().filter(|file| !file.starts_with("envelope")) {
        let message = sample_json("amazon", file);
        let plain = of_queue(&message);
        assert!(plain.id.is_some() && plain.essence.is_some(), "{file}");
        assert_eq!(of_queue(&event(&message)), plain, "{file} in an event");
        for inner in [&message, &event(&message)] {
            let wrapped = envelope("Notification", &inner.to_string());
            assert_eq!(of_topic(&wrapped), plain, "{file} through a topic");
            assert_eq!(of_queue(&wrapped), plain, "{file} through a topic into a queue");
        }
    }
    let mut nameless = sample_json("amazon", "ORDER_CHANGE.json");
    nameless.as_object_mut().unwrap().remove("NotificationMetadata");
    let wrapped = of_topic(&envelope("Notification", &nameless.to_string()));
    assert_eq!(wrapped.id.as_deref(), Some("22b80b92-fdea-4c2c-8f9d-bdfb0c7bf324"));
    assert_eq!(of_queue(&nameless).id, None);
}

// Fetching a URL that somebody else chose would be a request on that person's behalf.
#[test]
fn only_a_subscription_is_confirmed_and_only_at_sns() {
    let asked = envelope("SubscriptionConfirmation", "You have chosen to subscribe.");
    let url = asked["SubscribeURL"].as_str().unwrap();
    assert_eq!(of_topic(&asked).understood, ParseResult::Confirm(url.into()));
    for other in [
        "http://sns.us-east-1.amazonaws.com/?Action=ConfirmSubscription",
        "https://sns.us-east-1.amazonaws.com.example.com/?Action=ConfirmSubscription",
        "https://sns.us-east-1.amazonaws.com@example.com/?Action=ConfirmSubscription",
        "https://sns.us-east-1.amazonaws.com:8443/?Action=ConfirmSubscription",
        "https://sns.us-east-1.amazonaws.com/?Action=DeleteTopic",
        "https://sns.us-east-1.amazonaws.com/path?Action=ConfirmSubscription",
        "https://169.254.169.254/?Action=ConfirmSubscription",
    ] {
        let mut asked = asked.clone();
        asked["SubscribeURL"] = other.into();
        assert_dead(&of_topic(&asked).understood, "SubscribeURL");
    }
    let ended = of_topic(&envelope("UnsubscribeConfirmation", "You have chosen to leave."));
    assert!(matches!(ended.understood, ParseResult::Ignored(_)), "{ended:?}");
    // A message in a queue has no signature, so its URL is not trusted.
    assert!(matches!(of_queue(&asked).understood, ParseResult::Dead(_)));
}

// Amazon lowers its own quantity when an order is placed. If a pending order did not count here, its units would be
// sold again elsewhere.
#[test]
fn every_order_that_is_not_cancelled_holds_its_units() {
    for status in [
        "Pending",
        "Unshipped",
        "PartiallyShipped",
        "Shipped",
        "Unfulfillable",
        "InvoiceUnconfirmed",
        "PendingAvailability",
        "SomethingNew",
    ] {
        let message = change_with(|summary| summary["OrderStatus"] = status.into());
        assert_eq!(lines(of_queue(&message).understood)[0].quantity, 2, "{status}");
    }
    for status in ["Canceled", "Cancelled", "CANCELLED"] {
        let message = change_with(|summary| summary["OrderStatus"] = status.into());
        assert_eq!(lines(of_queue(&message).understood)[0].quantity, 0, "{status}");
        // Shipped units cannot be sold again, whatever happens to the order.
        let message = change_with(|summary| {
            summary["OrderStatus"] = status.into();
            summary["OrderItems"][0]["QuantityShipped"] = 1.into();
        });
        let line = &lines(of_queue(&message).understood)[0];
        assert_eq!((line.quantity, line.fulfilled), (1, 1), "{status}");
    }
}

// Without its size, an order that arrives cancelled explains no missing unit.
#[test]
fn a_wholly_cancelled_line_keeps_its_size() {
    let items = [("1", 3, 0), ("2", 3, 1), ("3", 0, 0)].map(|(id, ordered, shipped)| {
        json!({"orderItemId": id, "quantityOrdered": ordered,
            "fulfillment": {"quantityFulfilled": shipped}})
    });
    let facts = facts(by_api(&api_order("CANCELLED", &items)));
    let Fact::Image { traits: Some(traits), .. } = &facts[0] else { panic!("{facts:?}") };
    assert_eq!(traits.cancelled, [("1".to_string(), 3)]);
}

// A buyer's request to cancel is not a cancellation: the merchant may have shipped already.
#[test]
fn a_wish_to_cancel_frees_nothing() {
    let message = change_with(|summary| {
        summary["OrderItems"][0]["IsBuyerRequestedCancel"] = true.into();
    });
    assert_eq!(lines(of_queue(&message).understood)[0].quantity, 2);
    let item = json!({"orderItemId": "1", "quantityOrdered": 2, "product": {"sellerSku": "TEE-M"},
        "fulfillment": {"quantityFulfilled": 0, "quantityUnfulfilled": 2},
        "cancellation": {"cancellationRequest": {"requester": "BUYER"}}});
    assert_eq!(lines(by_api(&api_order("UNSHIPPED", &[item])))[0].quantity, 2);
}

// The cancellation of a single item does not change the order's status. Without this rule, its units would be held
// for ever.
#[test]
fn an_item_that_was_cancelled_alone_wants_what_is_shipped_or_to_be_shipped() {
    let quantity = |fulfillment: Value| {
        let item = json!({"orderItemId": "1", "quantityOrdered": 5, "fulfillment": fulfillment,
            "product": {"sellerSku": "TEE-M"},
            "cancellation": {"cancellationExecution": {"cancelledBy": "MERCHANT"}}});
        lines(by_api(&api_order("PARTIALLY_SHIPPED", &[item])))[0].quantity
    };
    assert_eq!(quantity(json!({"quantityFulfilled": 0, "quantityUnfulfilled": 0})), 0);
    assert_eq!(quantity(json!({"quantityFulfilled": 2, "quantityUnfulfilled": 1})), 3);
    assert_eq!(quantity(json!({"quantityFulfilled": 2, "quantityUnfulfilled": 9})), 5);
    assert_eq!(quantity(json!({"quantityFulfilled": 2})), 5, "not told, so held");
}

// Amazon's own warehouses do not hold the merchant's stock. If their orders counted, the same sale would be taken
// from both.
#[test]
fn what_amazon_ships_is_not_counted() {
    let message = change_with(|summary| summary["FulfillmentType"] = "AFN".into());
    let number = message["Payload"]["OrderChangeNotification"]["AmazonOrderId"].as_str().unwrap();
    assert_eq!(of_queue(&message).understood, ParseResult::fulfilled(number.into()));
    let mut order = api_order("UNSHIPPED", &[]);
    order["fulfillment"]["fulfilledBy"] = "AMAZON".into();
    assert_eq!(by_api(&order), ParseResult::fulfilled(order["orderId"].as_str().unwrap().into()));
    // Without this field the answer does not say who ships the order.
    order.as_object_mut().unwrap().remove("fulfillment");
    assert_dead(&by_api(&order), "includedData=FULFILLMENT");
    let mut shown = sample_json("amazon", "LISTINGS_ITEM_MFN_QUANTITY_CHANGE.json");
    shown["Payload"]["FulfillmentChannelCode"] = "AMAZON_NA".into();
    assert!(matches!(of_queue(&shown).understood, ParseResult::Ignored(_)));
}

// A quantity at one of the seller's locations is not that of the whole listing, and an order takes its units there.
#[test]
fn a_supply_source_is_a_place() {
    let mut message = sample_json("amazon", "LISTINGS_ITEM_MFN_QUANTITY_CHANGE.json");
    message["Payload"]["FulfillmentChannelCode"] = "source-2".into();
    let shown = facts(of_queue(&message).understood).remove(0);
    assert!(matches!(shown, Fact::Shown { location: Some(place), .. } if place == "source-2"));
    let message = change_with(|summary| {
        summary["OrderItems"][0]["SupplySourceId"] = "source-2".into();
    });
    let said = facts(of_queue(&message).understood);
    let [Fact::Image { lines, .. }, Fact::Assigned { units, .. }] = &said[..] else {
        panic!("{said:?}")
    };
    let expected = AssignedUnits {
        line: lines[0].id.clone(),
        place: "source-2".into(),
        units: lines[0].quantity,
    };
    assert_eq!(units[..], [expected]);
    // The ledger keeps the ids of places that it does not know.
    let endless = change_with(|summary| {
        summary["OrderItems"][0]["SupplySourceId"] = "s".repeat(9_999).into();
    });
    assert_dead(&of_queue(&endless).understood, "SupplySourceId is longer");
}

// A reported quantity is the echo of our own push, under the SKU that we pushed to.
#[test]
fn a_quantity_that_is_shown_moves_nothing() {
    let message = sample_json("amazon", "LISTINGS_ITEM_MFN_QUANTITY_CHANGE.json");
    let expected = Fact::Shown {
        listing: "TEE-M".into(),
        sku: Some("TEE-M".into()),
        location: None,
        quantity: 17,
        version: 1_795_186_804_500,
    };
    assert_eq!(facts(of_queue(&message).understood), [expected]);
}

// An unknown type may be about orders. If it were dropped, sales would be lost without a trace.
#[test]
fn what_cannot_be_understood_is_kept() {
    for kind in ["MFN_ORDER_STATUS_CHANGE", "ORDER_STATUS_CHANGE", "order_change", ""] {
        let mut message = sample_json("amazon", "ORDER_CHANGE.json");
        message["NotificationType"] = kind.into();
        assert_dead(&of_queue(&message).understood, "is unknown");
    }
    let mut offer = sample_json("amazon", "ORDER_CHANGE.json");
    offer["NotificationType"] = "ANY_OFFER_CHANGED".into();
    assert!(matches!(of_queue(&offer).understood, ParseResult::Ignored(_)));
    let many = change_with(|summary| {
        let item = summary["OrderItems"][0].clone();
        summary["OrderItems"] = vec![item; 1_001].into();
    });
    assert_dead(&of_queue(&many).understood, "more than 1000 lines");
    let long =
        change_with(|summary| summary["OrderItems"][0]["SellerSKU"] = "x".repeat(257).into());
    assert_dead(&of_queue(&long).understood, "a SKU is longer");
    for body in [&b""[..], b"[]", b"null", b"{}", b"{\"detail\": 5}", b"\xff"] {
        let parse_result = parser::notification(body).understood;
        assert!(matches!(parse_result, ParseResult::Dead(_)), "{parse_result:?}");
    }
    for body in [&sample("amazon", "error_429.json")[..], b"[]", b"{}", b""] {
        assert!(poll::orders(body).is_err() && poll::order(body).is_err());
    }
}

// An order that cannot be understood must not keep the rest of its page from being processed.
#[test]
fn a_page_says_how_it_goes_on() {
    let mut bad = api_order("UNSHIPPED", &[json!({"orderItemId": "1", "quantityOrdered": -1})]);
    bad["lastUpdatedTime"] = "2026-11-20T16:00:04.500Z".into();
    let good = api_order("UNSHIPPED", &[json!({"orderItemId": "1", "quantityOrdered": 1})]);
    let response = json!({"orders": [bad, good], "pagination": {"nextToken": "token"}});
    let page = poll::orders(response.to_string().as_bytes()).unwrap();
    assert_dead(&page.records[0].understood, "out of range");
    assert_eq!(lines(page.records[1].understood.clone())[0].quantity, 1);
    assert_eq!((page.next.as_deref(), page.newest_ms), (Some("token"), Some(1_795_190_404_500)));
}

const STATUSES: [(&str, &str); 7] = [
    ("Pending", "PENDING"),
    ("PendingAvailability", "PENDING_AVAILABILITY"),
    ("Unshipped", "UNSHIPPED"),
    ("PartiallyShipped", "PARTIALLY_SHIPPED"),
    ("Shipped", "SHIPPED"),
    ("Canceled", "CANCELLED"),
    ("Unfulfillable", "UNFULFILLABLE"),
];

fn any_body() -> impl Strategy<Value = Value> {
    let bodies = NOTIFICATIONS.iter().map(|file| sample_json("amazon", file));
    let order = sample_json("amazon", "ORDER_CHANGE.json").to_string();
    let wrapped = ["Notification", "SubscriptionConfirmation"].map(|kind| envelope(kind, &order));
    let item = json!({"orderItemId": "1", "quantityOrdered": 2, "product": {"sellerSku": "TEE-M"},
        "fulfillment": {"quantityFulfilled": 0, "quantityUnfulfilled": 2},
        "cancellation": {"cancellationExecution": {}}});
    let page = json!({"orders": [api_order("SHIPPED", &[item])], "pagination": {"nextToken": "t"}});
    let bodies: Vec<Value> = bodies.chain(wrapped).chain([page]).collect();
    prop::sample::select(bodies).prop_flat_map(crate::tests::payloads::spoilt)
}

proptest! {
    #![proptest_config(crate::tests::payloads::cases())]

    // A poll makes up for a lost notification. If the two differed about the same moment, the second would move stock
    // again.
    #[test]
    fn both_roads_say_the_same(
        (status, items) in (
            prop::sample::select(&STATUSES[..]),
            prop::collection::vec(("[A-Z]{0,3}", 0..5_i64, 0..5_i64), 0..5),
        ),
    ) {
        let items: Vec<_> = items.iter().map(|(sku, shipped, more)| (sku, *shipped, shipped + more)).collect();
        let message = change_with(|summary| {
            summary["OrderStatus"] = status.0.into();
            let items = items.iter().enumerate().map(|(n, (sku, shipped, ordered))| {
                json!({"OrderItemId": n.to_string(), "SellerSKU": sku, "SupplySourceId": null,
                    "Quantity": ordered, "QuantityShipped": shipped})
            });
            summary["OrderItems"] = items.collect::<Vec<_>>().into();
        });
        let by_item = items.iter().enumerate().map(|(n, (sku, shipped, ordered))| {
            json!({"orderItemId": n.to_string(), "quantityOrdered": ordered,
                "product": {"sellerSku": sku},
                "fulfillment": {"quantityFulfilled": shipped, "quantityUnfulfilled": ordered - shipped}})
        });
        let by_item: Vec<Value> = by_item.collect();
        let mut notified = facts(of_queue(&message).understood);
        let omitted = notified.pop_if(|fact| matches!(fact, Fact::ReasonOmitted { .. }));
        prop_assert_eq!(omitted.is_some(), status.0 == "Canceled");
        // Only the API gives the open units too, and so can void a shipment.
        if let (Fact::Image { traits, .. }, "UNSHIPPED" | "PARTIALLY_SHIPPED") = (&mut notified[0], status.1) {
            prop_assert!(traits.as_ref().is_some_and(|traits| !traits.precision.exact_fulfilled));
            traits.get_or_insert_default().precision.exact_fulfilled = true;
        }
        let by_notification = ParseResult::Facts(notified);
        prop_assert_eq!(&by_notification, &by_api(&api_order(status.1, &by_item)));
        let images = lines(by_notification).into_iter();
        let counted = images.map(|line| (line.quantity, line.fulfilled));
        let cancelled = status.0 == "Canceled";
        let expected = items.iter().map(|(_, shipped, ordered)| (if cancelled { *shipped } else { *ordered }, *shipped));
        prop_assert!(counted.eq(expected));
    }

    // A sender who may write to a queue or a topic must not be able to stop the node.
    #[test]
    fn any_body_is_survived(body in any_body(), bytes: Vec<u8>) {
        let text = body.to_string();
        assert_sound(&of_queue(&body).understood);
        assert_sound(&of_topic(&body).understood);
        assert_sound(&of_topic(&envelope("Notification", &text)).understood);
        if let Ok(page) = poll::orders(text.as_bytes()) {
            page.records.iter().for_each(|record| assert_sound(&record.understood));
        }
        if let Ok(record) = poll::order(text.as_bytes()) {
            assert_sound(&record.understood);
        }
        assert_sound(&parser::notification(&bytes).understood);
    }
}

// A late request to cancel an old order would count as a sale, or a shipment during connecting would not.
#[test]
fn a_change_of_status_is_never_history() {
    for (cause, is_marked) in [("OrderStatusChange", false), ("BuyerRequestedChange", true)] {
        let mut message = change_with(|summary| {
            summary["PurchaseDate"] = "2026-11-10T00:00:00Z".into();
            summary["OrderItems"][0]["QuantityShipped"] = 2.into();
        });
        message["Payload"]["OrderChangeNotification"]["OrderChangeType"] = cause.into();
        let image = facts(of_queue(&message).understood).remove(0);
        let Fact::Image { traits: Some(traits), .. } = image else { panic!("{image:?}") };
        assert_eq!(traits.history.is_some(), is_marked, "{cause}");
    }
}
