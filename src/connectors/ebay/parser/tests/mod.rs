//! Promise: eBay's notifications are understood, and details that they lack are requested from its API.

use parsing::{ParseResult, Parsed};
use proptest::prelude::*;
use serde_json::{Value, json};
use types::fact::Fact;
use types::order::LineImage;

use crate::ebay::parser::trading::TradingResponse;
use crate::ebay::parser::{catalogue, parse, poll};
use crate::tests::common::{golden, parsed};
use crate::tests::payloads::{assert_dead, assert_sound, facts, sample, sample_json};

const WEBHOOKS: [&str; 3] =
    ["ITEM_AVAILABILITY.json", "MARKETPLACE_ACCOUNT_DELETION.json", "ORDER_CONFIRMATION.json"];
const PAGE: &str = "getOrders_response.json";

const NOT_PARSED: [(&str, &str); 5] = [
    ("FixedPriceTransaction.xml", "of the old notifications, whose bodies nobody signs"),
    ("challenge_response.json", "what we answer, not what we are told"),
    ("getInventoryItem_response.json", "a quantity read back after a push, not an order"),
    ("getPublicKey_response.json", "a key, read by the signature"),
    ("x_ebay_signature_decoded.json", "a header, read by the signature"),
];

fn of(body: &Value) -> Parsed {
    parsed(parse, &[], body.to_string().as_bytes())
}

fn order_with(change: impl Fn(&mut Value)) -> Value {
    let mut order = sample_json("ebay", PAGE)["orders"][0].clone();
    change(&mut order);
    order
}

fn said(order: &Value) -> ParseResult {
    poll::order(order.to_string().as_bytes()).unwrap().understood
}

fn line_of(order: &Value) -> LineImage {
    match facts(said(order)).remove(0) {
        Fact::Image { whole: true, mut lines, .. } => lines.remove(0),
        other => panic!("{other:?}"),
    }
}

// An unintended change of a parser would move other stock than before.
#[test]
fn samples_mean_what_they_meant() {
    for file in WEBHOOKS {
        let parsed = parsed(parse, &[], &sample("ebay", file));
        let essence = String::from_utf8(parsed.essence.clone().unwrap()).unwrap();
        let rest = Parsed { essence: None, ..parsed };
        golden("ebay", file, &format!("{rest:#?}\nessence: {essence}"));
    }
    golden(
        "ebay",
        PAGE,
        &crate::tests::payloads::shown(&poll::orders(&sample("ebay", PAGE)).unwrap()),
    );
    let all = [WEBHOOKS.as_slice(), &[PAGE]].concat();
    crate::tests::payloads::assert_all_named("ebay", &all, &NOT_PARSED);
}

// eBay counts its attempts in the body. If a retry were taken for another delivery or for a conflict, every retry
// would be a dead letter. But a real change must not be hidden behind the same id.
#[test]
fn a_retry_has_the_essence_of_the_first_try() {
    let first = sample_json("ebay", "ORDER_CONFIRMATION.json");
    let mut retry = first.clone();
    retry["notification"]["publishAttemptCount"] = 2.into();
    retry["notification"]["publishDate"] = "2026-11-20T15:05:00.000Z".into();
    let (of_first, of_retry) = (of(&first), of(&retry));
    assert_eq!(of_first.id.as_deref(), Some("49feeaeb-4982-42d9-a377-000000000001_a1"));
    assert_eq!((of_first.id, of_first.essence.clone()), (of_retry.id, of_retry.essence));
    // The order of members has no meaning.
    let text = r#"{"notification":{"data":{"order":{"orderLineItems":[{"quantity":2,
        "listingId":"110000000001","orderLineItemId":"10012345678901"}],"orderId":"12-34567-89012"}},
        "eventDate":"2026-11-20T15:00:00.000Z",
        "notificationId":"49feeaeb-4982-42d9-a377-000000000001_a1"},
        "metadata":{"topic":"ORDER_CONFIRMATION"}}"#;
    assert_eq!(parsed(parse, &[], text.as_bytes()).essence, of_first.essence);
    for (place, value) in [
        ("/metadata/topic", "ITEM_AVAILABILITY"),
        ("/notification/notificationId", "another"),
        ("/notification/eventDate", "2026-11-20T15:00:00.001Z"),
        ("/notification/data/order/orderId", "12-34567-89013"),
    ] {
        let mut other = first.clone();
        *other.pointer_mut(place).unwrap() = value.into();
        assert_ne!(of(&other).essence, of_first.essence, "{place}");
    }
}

// Ids appear in logs and names, so they may not contain spaces or be of any length.
#[test]
fn an_id_that_is_not_plain_is_none() {
    for id in ["", "a b", "a\nb", &"x".repeat(129)] {
        let mut message = sample_json("ebay", "ORDER_CONFIRMATION.json");
        message["notification"]["notificationId"] = id.into();
        assert_eq!(of(&message).id, None, "{id:?}");
    }
}

// If the id is looked for in another place than eBay writes it to, each sale is a dead letter, and its units stay on
// sale elsewhere until the next poll. The sample has the shape of eBay's AsyncAPI document of ORDER_CONFIRMATION
// 1.0.0.
#[test]
fn a_confirmation_asks_for_the_order() {
    let mut message = sample_json("ebay", "ORDER_CONFIRMATION.json");
    let order = "12-34567-89012".to_string();
    let reload = [Fact::Reload { order, version: 1_795_186_800_000 }];
    assert_eq!(facts(of(&message).understood), reload);
    message["notification"]["data"] = json!({"orderId": "12-34567-89012"});
    assert_eq!(
        facts(of(&message).understood),
        reload,
        "dead letters of former releases have this shape"
    );
    message["notification"]["data"] = json!({"order": {"orderId": " "}});
    assert_dead(&of(&message).understood, "orderId is empty");
    message["notification"]["data"] = json!({"order": {"orderLineItems": []}});
    assert_dead(&of(&message).understood, "orderId");
    message["metadata"]["topic"] = "ORDER_CANCELLATION".into();
    assert_dead(&of(&message).understood, "unknown");
    let xml = parsed(parse, &[], &sample("ebay", "FixedPriceTransaction.xml"));
    assert_dead(&xml.understood, "bad JSON");
}

// Only a completed cancellation or a failed payment frees stock. A request to cancel does not, and neither does a
// refund.
#[test]
fn only_what_is_cancelled_or_unpaid_wants_nothing() {
    let wanted = |cancel: Value, payment: &str| {
        line_of(&order_with(|order| {
            order["cancelStatus"] = cancel.clone();
            order["orderPaymentStatus"] = payment.into();
        }))
        .quantity
    };
    let state = |state: &str| json!({"cancelState": state});
    assert_eq!(wanted(state("CANCELED"), "PAID"), 0);
    assert_eq!(wanted(state("CANCELED"), "FULLY_REFUNDED"), 0);
    assert_eq!(wanted(state("NONE_REQUESTED"), "FAILED"), 0);
    assert_eq!(wanted(state("IN_PROGRESS"), "PAID"), 2);
    assert_eq!(wanted(state("NONE_REQUESTED"), "FULLY_REFUNDED"), 2);
    assert_eq!(wanted(state("NONE_REQUESTED"), "PARTIALLY_REFUNDED"), 2);
    assert_eq!(wanted(state("NONE_REQUESTED"), "PENDING"), 2);
    assert_eq!(wanted(Value::Null, "PAID"), 2);
}

// If a line is in progress, some of its units were shipped, but eBay does not say how many. To assume all would take
// units from stock that are still on the shelf.
#[test]
fn shipped_is_what_is_fulfilled_in_full() {
    let shipped = |status: &str| {
        line_of(&order_with(|order| {
            order["lineItems"][0]["lineItemFulfillmentStatus"] = status.into();
        }))
        .fulfilled
    };
    let of = ["NOT_STARTED", "IN_PROGRESS", "FULFILLED", "UNHEARD_OF"].map(shipped);
    assert_eq!(of, [0, 0, 2, 0]);
}

// The catalogue knows a variation only by its specifics. Their order is not fixed, and they may be longer than an id.
#[test]
fn a_line_and_the_catalogue_name_a_variation_alike() {
    for (colour, expected) in
        [("R&B".into(), Some("110000000001[Colour=R&B|Size=M]")), ("é".repeat(200), None)]
    {
        let line = line_of(&order_with(|order| {
            order["lineItems"][0]["variationAspects"] =
                json!([{"name": "Colour", "value": colour}, {"name": "Size", "value": "M"}]);
        }));
        let xml = format!(
            "<e:R xmlns:e='x'><e:Ack>Success</e:Ack><Item><ItemID>110000000001</ItemID><Variations><Variation>\
             <Quantity>18</Quantity><SellingStatus><QuantitySold>8</QuantitySold></SellingStatus><VariationSpecifics>\
             <NameValueList><Name>Size</Name><Value>&#77;</Value></NameValueList><NameValueList><Name>Colour</Name>\
             <Value><![CDATA[{colour}]]></Value></NameValueList></VariationSpecifics></Variation></Variations></Item></e:R>"
        );
        let listing =
            TradingResponse::parse(xml.as_bytes()).unwrap().listings().next().unwrap().unwrap();
        let item = catalogue::product(&listing, None).items.remove(0);
        assert!(expected.is_none_or(|id| id == item.spec.id), "{item:?}");
        assert_eq!((Some(item.spec.id), item.quantity), (line.listing, Some(10)));
    }
}

// An answer that was cut off would count as a whole one, and a deep tree would overflow the stack when it is dropped.
#[test]
fn odd_xml_is_refused() {
    let with = |inner: &str| format!("<R><Ack>Success</Ack>{inner}</R>");
    assert!(TradingResponse::parse(with("<a/>").as_bytes()).is_ok());
    let deep = with(&("<a>".repeat(40) + &"</a>".repeat(40)));
    let typed = format!("<!DOCTYPE R [<!ENTITY a 'b'>]>{}", with("&a;"));
    for odd in [&deep, &typed, &with("<a>"), "<R><Ack>Success</Ack>", "<html></html>", "{}"] {
        assert!(TradingResponse::parse(odd.as_bytes()).is_err(), "{odd}");
    }
}

// Variations of an item are different goods under the same item id.
#[test]
fn a_line_names_item_and_variation() {
    let listing = |variation: Value| {
        line_of(&order_with(|order| {
            order["lineItems"][0]["legacyVariationId"] = variation.clone();
        }))
        .listing
        .unwrap()
    };
    for none in [Value::Null, json!("0"), json!(""), json!(0)] {
        assert_eq!(listing(none), "110000000001");
    }
    assert_eq!(listing(json!("41")), "110000000001/41");
    let line = line_of(&order_with(|order| {
        let line = order["lineItems"][0].as_object_mut().unwrap();
        line.retain(|member, _| {
            !["sku", "legacyItemId", "legacyVariationId"].contains(&member.as_str())
        });
    }));
    assert_eq!((line.sku, line.listing, line.quantity), (None, None, 2));
    // Each id is short enough alone, but both together are too long.
    let long = order_with(|order| {
        order["lineItems"][0]["legacyItemId"] = "1".repeat(200).into();
        order["lineItems"][0]["legacyVariationId"] = "2".repeat(200).into();
    });
    assert_dead(&said(&long), "longer than 256");
}

// An order that cannot be understood must neither hide its neighbours nor hold back the cursor.
#[test]
fn a_page_survives_a_bad_order() {
    let late = order_with(|order| {
        order["lineItems"][0]["quantity"] = json!(1.5);
        order["lastModifiedDate"] = "2026-11-20T15:00:09.000Z".into();
    });
    let page = json!({"orders": [order_with(|_| ()), late]}).to_string();
    let page = poll::orders(page.as_bytes()).unwrap();
    assert_eq!(page.newest_ms, Some(1_795_186_809_000));
    facts(page.records[0].understood.clone());
    assert_dead(&page.records[1].understood, "no whole number");
    let many = order_with(|order| {
        order["lineItems"] = vec![order["lineItems"][0].clone(); 1001].into();
    });
    assert_dead(&said(&many), "more than 1000 lines");
}

#[derive(Clone, Debug)]
enum Change {
    Ship(usize, usize),
    Cancel(usize),
    Pay(usize),
}

const SHIPPED: [&str; 3] = ["NOT_STARTED", "IN_PROGRESS", "FULFILLED"];
const CANCELLED: [&str; 3] = ["NONE_REQUESTED", "IN_PROGRESS", "CANCELED"];
const PAID: [&str; 5] = ["PENDING", "PAID", "FAILED", "PARTIALLY_REFUNDED", "FULLY_REFUNDED"];

fn changes() -> impl Strategy<Value = Vec<Change>> {
    let change = prop_oneof![
        (0_usize..3, 0..SHIPPED.len()).prop_map(|(line, status)| Change::Ship(line, status)),
        (0..CANCELLED.len()).prop_map(Change::Cancel),
        (0..PAID.len()).prop_map(Change::Pay),
    ];
    prop::collection::vec(change, 1..10)
}

/// Renders an order. `getOrder` includes requests to cancel, and `getOrders` never does.
fn rendered(state: &([usize; 3], usize, usize), second: usize, alone: bool) -> Value {
    let (shipped, cancelled, paid) = state;
    let lines = shipped.iter().enumerate().map(|(n, status)| {
        json!({"lineItemId": format!("100{n}"), "legacyItemId": "110000000001",
            "legacyVariationId": n.to_string(), "sku": format!("SKU-{n}"), "quantity": n + 1,
            "lineItemFulfillmentStatus": SHIPPED[*status]})
    });
    let requests =
        if alone && *cancelled > 0 { json!([{"cancelRequestId": "5"}]) } else { json!([]) };
    json!({"orderId": "12-34567-89012", "lastModifiedDate": format!("2026-11-20T15:00:{second:02}.5Z"),
        "orderPaymentStatus": PAID[*paid], "lineItems": lines.collect::<Vec<_>>(),
        "cancelStatus": {"cancelState": CANCELLED[*cancelled], "cancelRequests": requests}})
}

proptest! {
    #![proptest_config(crate::tests::payloads::cases())]

    // An order that was fetched after a notification and the same order found by a poll must give the same facts, or
    // stock would move twice.
    #[test]
    fn both_calls_say_the_same_of_the_order_that_was_told(changes in changes()) {
        let mut state = ([0; 3], 0, 0);
        let mut message = sample_json("ebay", "ORDER_CONFIRMATION.json");
        for (second, change) in changes.iter().enumerate() {
            match *change {
                Change::Ship(line, status) => state.0[line] = status,
                Change::Cancel(status) => state.1 = status,
                Change::Pay(status) => state.2 = status,
            }
            message["notification"]["eventDate"] = format!("2026-11-20T15:00:{second:02}.5Z").into();
            let page = json!({"orders": [rendered(&state, second, false)]}).to_string();
            let page = poll::orders(page.as_bytes()).unwrap();
            let mut of_page = facts(page.records[0].understood.clone());
            let omitted = of_page.pop_if(|fact| matches!(fact, Fact::ReasonOmitted { .. }));
            prop_assert_eq!(omitted.is_some(), CANCELLED[state.1] == "CANCELED");
            prop_assert_eq!(&facts(said(&rendered(&state, second, true))), &of_page);
            let written_off = of_page.pop_if(|fact| matches!(fact, Fact::Remaining { .. }));
            let is_refunded = PAID[state.2] == "FULLY_REFUNDED" && CANCELLED[state.1] == "NONE_REQUESTED";
            prop_assert_eq!(written_off.is_some(), is_refunded && state.0 != [2; 3]);
            let [Fact::Image { order, version, whole: true, lines, traits }] = &of_page[..] else {
                panic!("{of_page:?}")
            };
            let reload = Fact::Reload { order: order.clone(), version: *version };
            prop_assert_eq!(facts(of(&message).understood), [reload]);
            prop_assert_eq!(page.newest_ms, Some(*version));
            let void = CANCELLED[state.1] == "CANCELED" || PAID[state.2] == "FAILED";
            for ((n, line), shipped) in (1..).zip(lines).zip(state.0) {
                let void = void && SHIPPED[shipped] != "FULFILLED";
                prop_assert_eq!(line.quantity, if void { 0 } else { n });
                let size = (line.id.clone(), n);
                prop_assert_eq!(traits.as_ref().is_some_and(|traits| traits.cancelled.contains(&size)), void);
            }
        }
    }

    // Bytes from a stranger must not stop the node, and must not put anything into the log that the state cannot
    // store.
    #[test]
    fn nothing_panics_over_bytes(body in prop::collection::vec(any::<u8>(), 1..200)) {
        assert_sound(&parsed(parse, &[], &body).understood);
    }

    #[test]
    fn nothing_panics_over_json(
        message in (0..WEBHOOKS.len())
            .prop_flat_map(|n| crate::tests::payloads::spoilt(sample_json("ebay", WEBHOOKS[n]))),
        page in crate::tests::payloads::spoilt(sample_json("ebay", PAGE)),
    ) {
        assert_sound(&of(&message).understood);
        if let Ok(page) = poll::orders(page.to_string().as_bytes()) {
            page.records.iter().for_each(|record| assert_sound(&record.understood));
        }
        if let Ok(record) = poll::order(page["orders"][0].to_string().as_bytes()) {
            assert_sound(&record.understood);
        }
    }
}
