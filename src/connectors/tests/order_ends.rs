//! Promise: every order ends, and an order is more than its number. Payloads go through the parsers into a state, in
//! every order of arrival, and the state is restored from its data after each.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use state::command::origin::{Lane, Origin};
use state::command::{Command, Delivery, Segment};
use state::machine::invariant;
use state::{Stamp, State};
use types::channel::Definition;
use types::fact::Fact;

use crate::tests::common::parsed;
use crate::tests::payloads::facts;
use crate::woocommerce::parser::OrderSettings;
use crate::{amazon, generic, shopify, woocommerce};

/// When the channels are connected: 2026-11-20T15:00:00Z.
pub(super) const START_MS: u64 = 1_795_186_800_000;
pub(super) const AMAZON_NUMBER: &str = "302-4455667-8899001";

/// The facts of one delivery, with its channel.
pub(super) type Told = (&'static str, Vec<Fact>);

/// A time so many minutes after the start, as Shopify writes it.
pub(super) fn at(minute: u64) -> String {
    format!("{}Z", gmt(minute))
}

fn gmt(minute: u64) -> String {
    format!("2026-11-20T15:{minute:02}:00")
}

/// A JSON object with further members.
fn with(mut object: Value, more: &Value) -> Value {
    object.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    object
}

pub(super) fn store(topic: &str, body: &Value) -> Told {
    let headers = [("x-shopify-topic", topic)];
    (
        "store",
        facts(parsed(shopify::parser::parse, &headers, body.to_string().as_bytes()).understood),
    )
}

pub(super) fn mugs(quantity: i64) -> Value {
    json!({ "id": 1, "variant_id": 501, "sku": "MUG", "quantity": quantity })
}

pub(super) fn store_order(minute: u64, lines: &[Value], more: &Value) -> Told {
    let order = json!({ "id": 42, "updated_at": at(minute), "line_items": lines });
    store("orders/updated", &with(order, more))
}

fn shipment(minute: u64, line: &Value) -> Value {
    json!({ "id": 100 + minute, "order_id": 42, "status": "success", "created_at": at(minute), "line_items": [line] })
}

pub(super) fn refund(minute: u64, quantity: i64, restock: &str) -> Value {
    let line = json!({ "line_item_id": 1, "quantity": quantity, "restock_type": restock });
    json!({ "id": 200 + minute, "order_id": 42, "created_at": at(minute), "refund_line_items": [line] })
}

/// An order of Shopify's API with a line of mugs, of which `shipped` left in the first minute.
fn store_polled(minute: u64, (quantity, shipped): (i64, i64), more: &Value) -> Told {
    let page = |nodes: Value| json!({ "nodes": nodes, "pageInfo": { "hasNextPage": false } });
    let id = "gid://shopify/LineItem/1";
    let variant =
        json!({ "id": "gid://shopify/ProductVariant/501", "inventoryItem": { "tracked": true } });
    let line = json!({ "id": id, "sku": "MUG", "quantity": quantity, "currentQuantity": quantity,
        "isGiftCard": false, "variant": variant });
    let left = json!({ "id": "gid://shopify/Fulfillment/101", "createdAt": at(1), "status": "SUCCESS",
        "fulfillmentLineItems": page(json!([{ "lineItem": { "id": id }, "quantity": shipped }])) });
    let order = json!({ "id": "gid://shopify/Order/42", "updatedAt": at(minute), "test": false, "refunds": [],
        "lineItems": page(json!([line])), "fulfillments": if shipped > 0 { vec![left] } else { vec![] } });
    let response = json!({ "data": { "order": with(order, more) } }).to_string();
    ("store", facts(shopify::parser::poll::order(response.as_bytes()).unwrap().unwrap().understood))
}

/// A line of `WooCommerce`, whose units the shop has taken off its stock.
pub(super) fn item(sku: &str, quantity: i64) -> Value {
    let reduced = json!([{ "key": "_reduced_stock", "value": quantity.to_string() }]);
    let product = if sku == "MUG" { 61 } else { 62 };
    json!({ "id": 9, "product_id": product, "sku": sku, "quantity": quantity, "meta_data": reduced })
}

fn unreduced(quantity: i64) -> Value {
    with(item("MUG", quantity), &json!({ "meta_data": [] }))
}

/// An order of `WooCommerce`. A webhook and a poll must say the same about it.
pub(super) fn woo(minute: u64, status: &str, lines: &[Value], more: &Value) -> Told {
    let settings = OrderSettings {
        shipped: vec!["picked-up".into()],
        cancelled: vec!["expired".into()],
        original_keys: vec!["_imported".into()],
        hold_ms: None,
    };
    let order = json!({ "id": 77, "status": status, "date_modified_gmt": gmt(minute), "line_items": lines });
    let body = with(order, more).to_string();
    let headers = [("x-wc-webhook-topic", "order.updated")];
    let sent = parsed(
        |headers, body| woocommerce::parser::parse(headers, body, &settings),
        &headers,
        body.as_bytes(),
    );
    assert_eq!(
        woocommerce::parser::poll::order(body.as_bytes(), &settings).unwrap().understood,
        sent.understood
    );
    ("woo", facts(sent.understood))
}

pub(super) fn marketplace(minute: u64, status: &str, shipped: i64) -> Told {
    let item = json!({ "OrderItemId": "5", "SellerSKU": "MUG", "Quantity": 2, "QuantityShipped": shipped });
    let summary = json!({ "OrderStatus": status, "FulfillmentType": "MFN", "OrderItems": [item] });
    let change = json!({ "OrderChangeNotification": { "AmazonOrderId": AMAZON_NUMBER, "Summary": summary } });
    let message = json!({ "NotificationType": "ORDER_CHANGE", "EventTime": at(minute), "Payload": change,
        "NotificationMetadata": { "NotificationId": "n" } });
    ("amazon", facts(amazon::parser::notification(message.to_string().as_bytes()).understood))
}

fn webshop(minute: u64, data: &Value) -> Told {
    webshop_event("order.updated", &at(minute), data)
}

pub(super) fn webshop_event(kind: &str, time: &str, data: &Value) -> Told {
    let body = json!({ "type": kind, "timestamp": time, "data": data }).to_string();
    let settings = generic::parser::SenderSettings::default();
    (
        "webshop",
        facts(
            parsed(
                |headers, body| generic::parser::parse(headers, body, &settings),
                &[],
                body.as_bytes(),
            )
            .understood,
        ),
    )
}

/// The state after these deliveries.
pub(super) fn played(told: &[&Told]) -> State {
    played_after(Vec::new(), told)
}

/// The state after up to 3 commands, and then these deliveries.
pub(super) fn played_after(setup: Vec<Command>, told: &[&Told]) -> State {
    let mut state = State::current();
    let kinds = [
        ("store", "shopify"),
        ("woo", "woocommerce"),
        ("amazon", "amazon"),
        ("webshop", "generic"),
        ("ebay", "ebay"),
        ("walmart", "walmart"),
    ];
    let channels = kinds.map(|(name, kind)| Command::PutChannel {
        name: name.into(),
        definition: Definition { fetches: false, ..Definition::new(kind, "main") },
    });
    for (index, command) in (1..).zip(channels.into_iter().chain(setup)) {
        state.apply(Stamp { index, now: START_MS }, command);
    }
    for (n, (channel, facts)) in (1_u8..).zip(told) {
        let delivery = Delivery {
            key: [n; 16],
            channel: (*channel).into(),
            facts: facts.clone(),
            ..Delivery::default()
        };
        let (origin, sequence) = (Origin { node: 1, incarnation: 1 }, n.into());
        let segment = Segment {
            origin,
            lane: Lane::Urgent,
            sequence,
            durable_ms: 0,
            deliveries: vec![delivery],
        };
        state.apply(
            Stamp { index: 10 + sequence, now: START_MS + 3_600_000 },
            Command::Segment(segment),
        );
        let restored = State::new(state.data().clone());
        assert_eq!(restored.order_index(), state.order_index());
        state = restored;
        invariant::orders_are_settled(state.data()).unwrap();
        invariant::committed_is_orders(state.data()).unwrap();
    }
    state
}

/// The SKUs whose levels have changed, each with its units on hand and committed.
pub(super) fn levels(state: &State) -> BTreeMap<&str, (i64, i64)> {
    let all = state.data().stock.iter();
    let all = all.filter_map(|(sku, stock)| Some((sku.as_str(), stock.levels.get("main")?)));
    all.map(|(sku, level)| (sku, (level.on_hand, level.committed)))
        .filter(|(_, level)| *level != (0, 0))
        .collect()
}

pub(super) fn letters(state: &State) -> Vec<&str> {
    state.data().dead.entries().iter().map(|(_, letter)| letter.reason.as_str()).collect()
}

pub(super) fn sequences<'a>(told: &[&'a Told]) -> Vec<Vec<&'a Told>> {
    if told.is_empty() {
        return vec![Vec::new()];
    }
    let beginning_with = |first: usize| {
        let rest = sequences(&[&told[..first], &told[first + 1..]].concat());
        rest.into_iter().map(move |rest| [&told[first..=first], &rest].concat())
    };
    (0..told.len()).flat_map(beginning_with).collect()
}

/// Asserts the levels after deliveries in any order, of which the first comes once more at the end.
#[track_caller]
pub(super) fn ends(told: &[&Told], expected: &[(&str, (i64, i64))]) {
    for mut sequence in sequences(told) {
        sequence.push(sequence[0]);
        let state = played(&sequence);
        assert_eq!(levels(&state), expected.iter().copied().collect(), "{sequence:#?}");
    }
}

// Nothing will be shipped for such an order. If its units stayed committed, each count would take them off again.
#[test]
fn units_that_are_not_restocked_are_written_off() {
    let none = json!({});
    let placed = store_order(0, &[mugs(3)], &none);
    let gone = [("MUG", (-3, 0))];
    ends(&[&placed, &store("refunds/create", &refund(2, 3, "no_restock"))], &gone);
    let cancelled = store_order(2, &[mugs(3)], &json!({ "cancelled_at": at(2), "refunds": [] }));
    ends(&[&placed, &cancelled], &gone);
    ends(&[&placed, &store_polled(2, (3, 1), &json!({ "cancelledAt": at(2) }))], &gone);
    // The restock may be reported after the cancellation.
    ends(&[&placed, &cancelled, &store("refunds/create", &refund(3, 3, "cancel"))], &[]);

    for line in [item("MUG", 3), unreduced(3)] {
        let [paid, refunded, revived] = [(0, "processing"), (2, "refunded"), (3, "processing")]
            .map(|(minute, status)| woo(minute, status, std::slice::from_ref(&line), &none));
        ends(&[&paid, &refunded], &gone);
        ends(&[&paid, &refunded, &revived], &[("MUG", (0, 3))]);
        ends(
            &[&paid, &refunded, &woo(1, "cancelled", &[unreduced(3)], &none)],
            if line == unreduced(3) { &[] } else { &gone },
        );
    }
}

// The customer keeps a shipped unit and gets its price back. If an open unit were written off for it, a count would put
// that unit on sale.
#[test]
fn a_refund_of_a_shipped_unit_leaves_the_others_open() {
    let (left, refunded) = (shipment(1, &mugs(1)), refund(2, 1, "no_restock"));
    for open in [2, 1] {
        let line = with(mugs(3), &json!({ "current_quantity": 2, "fulfillable_quantity": open }));
        let order =
            store_order(2, &[line], &json!({ "fulfillments": [left], "refunds": [refunded] }));
        let placed = store_order(0, &[mugs(3)], &json!({}));
        ends(&[&placed, &store("refunds/create", &refunded), &order], &[("MUG", (open - 3, open))]);
    }
}

// Such a shop never completes an order. All that it ever sold would stay committed.
#[test]
fn a_shop_s_own_statuses_end_its_orders() {
    let order = |minute, status| woo(minute, status, &[item("MUG", 3)], &json!({}));
    for status in ["shipped", "delivered", "picked-up"] {
        ends(&[&order(0, "processing"), &order(1, status)], &[("MUG", (-3, 0))]);
    }
    ends(&[&order(0, "processing"), &order(1, "packing")], &[("MUG", (0, 3))]);
    ends(&[&order(0, "processing"), &order(1, "expired")], &[]);
    // Such an order has no date of completion, and must not come back from the trash.
    ends(&[&order(1, "shipped"), &order(2, "trash")], &[("MUG", (-3, 0))]);
    ends(&[&order(0, "processing"), &order(2, "trash")], &[]);
    // Neither do units that were refunded without a restock.
    ends(
        &[&order(0, "processing"), &order(1, "refunded"), &order(2, "trash")],
        &[("MUG", (-3, 0))],
    );
}

// Shopify describes the line of a deleted product like a custom line.
#[test]
fn a_line_that_has_lost_its_product_ends() {
    let none = json!({});
    let placed = store_order(0, &[mugs(2)], &none);
    let orphan =
        with(mugs(2), &json!({ "variant_id": null, "variant_inventory_management": null }));
    let left = store("fulfillments/create", &shipment(1, &orphan));
    ends(&[&placed, &left], &[("MUG", (-2, 0))]);
    let order = |more: Value| store_order(2, std::slice::from_ref(&orphan), &more);
    ends(&[&placed, &order(json!({ "refunds": [refund(2, 2, "cancel")] }))], &[]);
    ends(&[&placed, &order(json!({ "cancelled_at": at(2) }))], &[("MUG", (-2, 0))]);
    let edited = with(orphan.clone(), &json!({ "current_quantity": 0 }));
    ends(&[&placed, &store_order(2, &[edited], &json!({ "refunds": [] }))], &[("MUG", (-2, 0))]);
    let custom = played(&[&order(json!({})), &left]);
    assert!(levels(&custom).is_empty() && letters(&custom).is_empty());

    let orphan = with(item("MUG", 2), &json!({ "product_id": 0, "sku": null }));
    let told =
        [woo(0, "processing", &[item("MUG", 2)], &none), woo(1, "completed", &[orphan], &none)];
    ends(&[&told[0], &told[1]], &[("MUG", (-2, 0))]);
}

// A restored site gives out the numbers of the orders that it has lost. The new sale would be taken for the old one.
#[test]
fn a_number_that_is_given_out_again_is_another_order() {
    let keyed = |minute, key: &str| json!({ "order_key": key, "date_created_gmt": gmt(minute) });
    let first =
        |minute, status| woo(minute, status, &[item("MUG", 1)], &keyed(0, "wc_order_first"));
    let second =
        |minute, status, sku| woo(minute, status, &[item(sku, 2)], &keyed(5, "wc_order_second"));
    let (paid, shipped) = (first(0, "processing"), first(1, "completed"));
    ends(&[&paid, &shipped, &second(5, "processing", "CAP")], &[("CAP", (0, 2)), ("MUG", (-1, 0))]);
    ends(
        &[&shipped, &second(5, "processing", "MUG"), &second(6, "cancelled", "MUG")],
        &[("MUG", (-1, 0))],
    );
    ends(&[&paid, &first(2, "refunded"), &second(5, "processing", "MUG")], &[("MUG", (-1, 2))]);

    let lost = played(&[&paid, &second(5, "processing", "CAP")]);
    assert!(
        matches!(letters(&lost)[..], [reason] if reason.contains("stockraft order close woo 77~")),
        "{:?}",
        letters(&lost)
    );

    // Release 0.2 stored no key. The same order must not count again, also if its date was edited.
    let stored = woo(0, "processing", &[item("MUG", 1)], &json!({}));
    let redated = woo(3, "processing", &[item("MUG", 1)], &keyed(2, "wc_order_first"));
    assert_eq!(levels(&played(&[&stored, &redated])), [("MUG", (0, 1))].into());
    let all = played(&[&stored, &second(5, "processing", "CAP"), &shipped]);
    assert_eq!(levels(&all), [("CAP", (0, 2)), ("MUG", (-1, 0))].into());

    let order =
        |minute, key| webshop(minute, &json!({ "order": 5, "key": key, "lines": [mugs(1)] }));
    ends(&[&order(0, "a"), &order(1, "a"), &order(2, "b")], &[("MUG", (0, 2))]);
}

// The units of imported orders left years ago. They would empty today's shelf.
#[test]
fn history_moves_no_stock() {
    let old = "2023-05-04T08:00:00";
    let imported = json!({ "created_at": at(1), "processed_at": format!("{old}Z"), "fulfillments": [shipment(1, &mugs(4))] });
    let left = store("fulfillments/create", &shipment(1, &mugs(4)));
    let whole = store_order(1, &[mugs(4)], &imported);
    let polled =
        store_polled(1, (4, 4), &json!({ "createdAt": at(1), "processedAt": format!("{old}Z") }));
    ends(&[&whole, &left, &polled], &[]);
    // Units that are still open at the import count, and so do later returns.
    ends(&[&store_order(1, &[mugs(5)], &imported)], &[("MUG", (0, 1))]);
    ends(&[&whole, &store("refunds/create", &refund(30, 1, "return"))], &[("MUG", (1, 0))]);
    // An import in steps is known by the date on which the order was archived.
    let open = store_order(
        0,
        &[mugs(4)],
        &json!({ "created_at": at(0), "processed_at": format!("{old}Z") }),
    );
    let archived =
        store_order(2, &[mugs(4)], &with(imported, &json!({ "closed_at": format!("{old}Z") })));
    ends(&[&open, &left, &archived], &[]);

    let dates = json!({ "date_created_gmt": old, "date_completed_gmt": old });
    ends(&[&woo(1, "completed", &[unreduced(4)], &dates)], &[]);
    let imported = woo(1, "completed", &[unreduced(4)], &json!({ "date_created_gmt": old }));
    assert_eq!(
        levels(&played(&[&imported, &woo(2, "trash", &[unreduced(4)], &json!({}))])),
        [].into()
    );
}

// If one of these were taken for history, its units would be sold again.
#[test]
fn an_old_order_that_is_shipped_now_is_no_history() {
    let (old, gone) = ("2026-03-04T08:00:00", [("MUG", (-4, 0))]);
    let dates = json!({ "created_at": format!("{old}Z"), "processed_at": format!("{old}Z") });
    let shipped = json!({ "closed_at": at(1), "fulfillments": [shipment(1, &mugs(4))] });
    ends(&[&store_order(1, &[mugs(4)], &with(dates, &shipped))], &gone);
    let entered = json!({ "created_at": at(0), "processed_at": format!("{old}Z") });
    let told = [
        store_order(0, &[mugs(4)], &entered),
        store_order(1, &[mugs(4)], &with(entered, &shipped)),
    ];
    assert_eq!(levels(&played(&[&told[0], &told[1]])), gone.into());
    let this_morning = json!({ "created_at": at(0), "processed_at": "2026-11-20T06:00:00Z" });
    ends(&[&store_order(1, &[mugs(4)], &with(this_morning, &shipped))], &gone);

    ends(&[&woo(1, "completed", &[item("MUG", 4)], &json!({ "date_created_gmt": old }))], &gone);
    for now in ["date_paid_gmt", "date_completed_gmt"] {
        ends(
            &[&woo(
                1,
                "completed",
                &[unreduced(4)],
                &json!({ "date_created_gmt": old, now: gmt(1) }),
            )],
            &gone,
        );
    }
}

// An exchange is typed in as a line of -1. The other line is a sale.
#[test]
fn an_odd_line_does_not_stop_the_others() {
    for odd in [json!(-1), json!("some"), Value::Null, json!(2_000_000_000)] {
        let cap =
            json!({ "id": 10, "product_id": 62, "variant_id": 502, "sku": "CAP", "quantity": odd });
        let mut all = vec![
            woo(0, "processing", &[cap.clone(), item("MUG", 1)], &json!({})),
            webshop(0, &json!({ "order": 5, "lines": [cap, mugs(1)] })),
        ];
        all.extend(odd.is_number().then(|| store_order(0, &[cap, mugs(1)], &json!({}))));
        for told in all {
            let state = played(&[&told]);
            assert_eq!(levels(&state), [("MUG", (0, 1))].into(), "{told:?}");
            assert!(
                matches!(letters(&state)[..], [reason] if reason.contains("without its line 10")),
                "{told:?}"
            );
        }
    }
}

// Read as a changed product, the second line would take the first one's units off the order when it is reported again.
#[test]
fn a_line_with_the_id_of_another_is_odd() {
    let cap = |id: Value| json!({ "id": id, "variant_id": 502, "sku": "CAP", "quantity": 2 });
    let reports = |minute| {
        [
            woo(minute, "processing", &[item("MUG", 1), item("CAP", 2)], &json!({})),
            store_order(minute, &[mugs(1), cap(json!(1))], &json!({})),
            webshop(minute, &json!({ "order": 5, "lines": [mugs(1), cap(json!(" 1 "))] })),
            webshop(minute, &json!({ "order": 5, "lines": [mugs(1), mugs(1)] })),
        ]
    };
    for (first, again) in reports(0).iter().zip(&reports(1)) {
        let state = played(&[first, again]);
        assert_eq!(levels(&state), [("MUG", (0, 1))].into(), "{first:?}");
        let is_repeated = |reason: &&str| reason.ends_with("only the first is recorded");
        assert!(letters(&state).first().is_some_and(is_repeated), "{first:?}");
    }
}

// A location is stored by this id, so both lines would leave the last one.
#[test]
fn one_shipment_id_has_one_location() {
    for (second, is_dead) in [("north", false), ("south", true)] {
        let lines = [(1, "north"), (2, second)]
            .map(|(line, at)| json!({ "id": "s", "line": line, "quantity": 1, "location": at }));
        let data = json!({ "order": 5, "lines": lines });
        let body =
            json!({ "type": "order.fulfilled", "timestamp": at(0), "data": data }).to_string();
        let settings = generic::parser::SenderSettings::default();
        let read = parsed(
            |headers, body| generic::parser::parse(headers, body, &settings),
            &[],
            body.as_bytes(),
        );
        assert_eq!(matches!(read.understood, parsing::ParseResult::Dead(_)), is_dead, "{read:?}");
    }
}

// Each channel reports the sale. It would leave the shelf twice.
#[test]
fn a_copy_counts_once_wherever_it_names_its_original() {
    let placed = marketplace(0, "Unshipped", 0);
    let meta = |key: &str| json!({ "meta_data": [{ "key": key, "value": AMAZON_NUMBER }] });
    let original = json!({ "channel": "amazon", "order": AMAZON_NUMBER });
    for copy in [
        store_order(
            1,
            &[mugs(2)],
            &json!({ "source_name": "1234", "source_identifier": AMAZON_NUMBER }),
        ),
        store_order(
            1,
            &[mugs(2)],
            &json!({ "note_attributes": [{ "name": "Amazon Order Id", "value": AMAZON_NUMBER }] }),
        ),
        store_order(1, &[mugs(2)], &json!({ "tags": format!("imported, amazon-{AMAZON_NUMBER}") })),
        store_polled(
            1,
            (2, 0),
            &json!({ "sourceName": "amazon", "sourceIdentifier": AMAZON_NUMBER }),
        ),
        woo(1, "processing", &[item("MUG", 2)], &meta("_wpla_amazon_order_id")),
        woo(1, "processing", &[item("MUG", 2)], &meta("_imported")),
        webshop(1, &json!({ "order": 5, "copy_of": original, "lines": [mugs(2)] })),
    ] {
        ends(&[&copy], &[("MUG", (0, 2))]);
        ends(&[&placed, &copy], &[("MUG", (0, 2))]);
    }
    let replacement =
        store_order(1, &[mugs(2)], &json!({ "tags": format!("Replacement for {AMAZON_NUMBER}") }));
    ends(&[&placed, &replacement], &[("MUG", (0, 4))]);

    // A short number counts only together with its channel.
    let in_shop = woo(0, "processing", &[item("MUG", 2)], &json!({}));
    for (source, committed) in [("woocommerce", 2), ("some-app", 4)] {
        let copy = store_order(
            1,
            &[mugs(2)],
            &json!({ "source_name": source, "source_identifier": "77" }),
        );
        ends(&[&in_shop, &copy], &[("MUG", (0, committed))]);
    }
}

#[test]
fn a_sale_has_all_that_any_of_its_orders_reports() {
    let named = json!({ "source_name": "amazon", "source_identifier": AMAZON_NUMBER });
    let (placed, copy) = (marketplace(0, "Unshipped", 0), store_order(1, &[mugs(2)], &named));
    let (shipped, left) =
        (marketplace(3, "Shipped", 2), store("fulfillments/create", &shipment(2, &mugs(2))));
    let gone = [("MUG", (-2, 0))];
    ends(&[&placed, &copy, &left], &gone);
    ends(&[&copy, &shipped], &gone);
    ends(
        &[&copy, &left, &shipped, &store("refunds/create", &refund(4, 1, "return"))],
        &[("MUG", (-1, 0))],
    );
    let cap = json!({ "id": 2, "variant_id": 502, "sku": "CAP", "quantity": 1 });
    let more = store_order(2, &[mugs(3), cap], &named);
    ends(&[&copy, &more, &shipped], &[("CAP", (0, 1)), ("MUG", (-2, 1))]);

    let cancelled = marketplace(3, "Canceled", 0);
    ends(&[&placed, &copy, &cancelled], &[("MUG", (0, 2))]);
    for restock in ["cancel", "no_restock"] {
        let ended = store("refunds/create", &refund(4, 2, restock));
        ends(&[&placed, &copy, &ended], &[("MUG", (0, 2))]);
        ends(&[&placed, &copy, &cancelled, &ended], &[]);
    }

    let meta = json!({ "meta_data": [{ "key": "_amazon_order_id", "value": AMAZON_NUMBER }] });
    ends(&[&placed, &copy, &woo(2, "completed", &[item("MUG", 2)], &meta)], &gone);
}
