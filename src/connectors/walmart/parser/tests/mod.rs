//! Promise: Walmart's orders are understood, and webhooks and API answers give the same facts.

use std::collections::BTreeMap;

use parsing::{ParseResult, Parsed};
use proptest::prelude::*;
use serde_json::{Value, json};
use types::fact::Fact;
use types::order::{AssignedUnits, LineImage};

use crate::tests::common::{golden, parsed};
use crate::tests::payloads::{assert_dead, assert_sound, facts, sample, sample_json};
use crate::walmart::parser::{parse, poll};

const WEBHOOKS: [&str; 5] = [
    "INTENT_TO_CANCEL.json",
    "INVENTORY_OOS.json",
    "ORDER_UPDATES.json",
    "PO_CREATED.json",
    "PO_LINE_AUTOCANCELLED.json",
];

const NOT_PARSED: [(&str, &str); 5] = [
    ("error.json", "an error of the API, read by whoever called it"),
    ("feed_accepted.json", "an answer to a push"),
    ("feed_status.json", "an answer to a push"),
    ("get_inventories_page.json", "quantities read back after a push, not orders"),
    ("subscribe_request.json", "what we ask for, not what we are told"),
];

fn of(body: &Value) -> Parsed {
    parsed(parse, &[], body.to_string().as_bytes())
}

/// The sample `PO_CREATED` with a change.
fn created_with(change: impl Fn(&mut Value)) -> Value {
    let mut message = sample_json("walmart", "PO_CREATED.json");
    change(&mut message);
    message
}

/// The lines of all images among the facts, each with its version.
fn lines(facts: &[Fact]) -> Vec<(u64, LineImage)> {
    let of_fact = |fact: &Fact| match fact {
        Fact::Image { order, version, whole: false, lines, .. } => {
            assert_eq!(order, "4791254512345");
            lines.iter().map(|line| (*version, line.clone())).collect()
        }
        _ => Vec::new(),
    };
    facts.iter().flat_map(of_fact).collect()
}

/// The facts without the one that only a new order has: that its ship node must be fetched.
fn placed(facts: Vec<Fact>) -> Vec<Fact> {
    facts.into_iter().filter(|fact| !matches!(fact, Fact::Unplaced { .. })).collect()
}

fn line_of(message: &Value) -> LineImage {
    lines(&facts(of(message).understood)).remove(0).1
}

/// The number of a line, the time of its status, and its parts by status.
type ApiLine<'a> = (&'a str, u64, &'a [(&'a str, i64)]);

/// An order as the API shows it.
fn api_order(lines: &[ApiLine<'_>]) -> Value {
    let quantity = |units: i64| json!({"unitOfMeasurement": "EACH", "amount": units.to_string()});
    let line = |(number, date, parts): &ApiLine<'_>| {
        let statuses = parts
            .iter()
            .map(|(status, units)| json!({"status": status, "statusQuantity": quantity(*units)}));
        json!({
            "lineNumber": number,
            "item": {"productName": "Tee M", "sku": format!("SKU-{number}")},
            "orderLineQuantity": quantity(parts.iter().map(|(_, units)| units).sum()),
            "statusDate": date,
            "orderLineStatuses": {"orderLineStatus": statuses.collect::<Vec<_>>()},
        })
    };
    json!({
        "purchaseOrderId": "4791254512345",
        "orderDate": 1_795_186_740_000_u64,
        "orderLines": {"orderLine": lines.iter().map(line).collect::<Vec<_>>()},
        "shipNode": {"type": "SellerFulfilled"},
    })
}

fn api_page(orders: &[Value]) -> Value {
    json!({"list": {"meta": {"totalCount": orders.len(), "limit": 100},
        "elements": {"order": orders}}})
}

fn api_facts(order: &Value) -> ParseResult {
    poll::order(json!({"order": order}).to_string().as_bytes()).unwrap().understood
}

// An unintended change of a parser would move other stock than before.
#[test]
fn samples_mean_what_they_meant() {
    for file in WEBHOOKS {
        let parsed = parsed(parse, &[], &sample("walmart", file));
        golden("walmart", file, &format!("{parsed:#?}"));
    }
    crate::tests::payloads::assert_all_named("walmart", &WEBHOOKS, &NOT_PARSED);
}

// The kind of an update may stand in one of two places, and so may the order. If only one place were read, half of
// the orders would be lost.
#[test]
fn an_update_is_found_wherever_it_stands() {
    let order = sample_json("walmart", "PO_CREATED.json")["payload"].clone();
    let plain = |payload: Value| {
        created_with(|message| {
            message["source"]["eventType"] = "ORDER_UPDATES".into();
            message["payload"] = payload.clone();
        })
    };
    let mut flat = order.clone();
    flat["subEventType"] = "PO_CREATED".into();
    let expected = facts(of(&created_with(|_| ())).understood);
    for payload in [
        json!({"subEventType": "PO_CREATED", "order": order}),
        json!({"meta": {"subEventType": "PO_CREATED"}, "order": order}),
        flat,
    ] {
        let parsed = of(&plain(payload));
        assert_eq!(parsed.topic, "ORDER_UPDATES/PO_CREATED");
        assert_eq!(facts(parsed.understood), expected);
    }
    // Walmart will add kinds. If such a kind contains an order, it is read, and otherwise it is ignored.
    let added = |payload: Value| of(&plain(payload)).understood;
    let expected = placed(expected);
    assert_eq!(facts(added(json!({"subEventType": "PO_MOVED", "order": order}))), expected);
    let ignored = added(json!({"subEventType": "PO_MOVED", "note": 1}));
    assert!(matches!(ignored, ParseResult::Ignored(_)), "{ignored:?}");
    // But if a known kind, or an update without a kind, contains no order, that is an error.
    assert_dead(&added(json!({"subEventType": "PO_CREATED"})), "unexpected shape");
    assert_dead(&added(json!({"meta": {}})), "unexpected shape");
}

// If a request to cancel freed stock, units would be sold that the seller then ships.
#[test]
fn stock_is_freed_by_a_status_alone() {
    let intent = |status: &str| {
        line_of(&created_with(|message| {
            message["source"]["eventType"] = "ORDER_INTENT_TO_CANCEL".into();
            message["payload"]["orderLines"][0]["status"] = status.into();
        }))
        .quantity
    };
    assert_eq!(intent("ACKNOWLEDGED"), 2);
    assert_eq!(intent("INTENT_TO_CANCEL"), 2);
    assert_eq!(intent("CANCELLED"), 0);
    // The event's name says cancelled but no line does, so the order must be fetched.
    for event in ["PO_LINE_AUTOCANCELLED", "FRAUD_CANCEL"] {
        let message = |status: &str| {
            let message = created_with(|message| {
                message["source"]["eventType"] = event.into();
                message["payload"]["orderLines"][0]["status"] = status.into();
            });
            facts(of(&message).understood)
        };
        let reload = Fact::Reload { order: "4791254512345".into(), version: 1_795_186_800_000 };
        assert_eq!(message("ACKNOWLEDGED").last(), Some(&reload), "{event}");
        assert_eq!(message("CANCELLED").len(), 1, "{event}");
    }
}

// Webhooks write statuses in upper case, and the API does not.
#[test]
fn a_status_is_one_in_any_case() {
    let line = |status: &str| {
        let line = line_of(&created_with(|message| {
            message["payload"]["orderLines"][0]["status"] = status.into();
        }));
        (line.quantity, line.fulfilled)
    };
    for (status, expected) in [
        ("CREATED", (2, 0)),
        ("Acknowledged", (2, 0)),
        ("UNHEARD_OF", (2, 0)),
        ("SHIPPED", (2, 2)),
        ("Delivered", (2, 2)),
        ("Refund", (2, 2)),
        ("CANCELLED", (0, 0)),
        ("Cancelled", (0, 0)),
    ] {
        assert_eq!(line(status), expected, "{status}");
    }
}

// Stock in Walmart's own warehouses is not the seller's.
#[test]
fn stock_of_others_does_not_move() {
    let on_order =
        |kind: &str| of(&created_with(|message| message["payload"]["shipNodeType"] = kind.into()));
    for kind in ["WFSFulfilled", "3PLFulfilled"] {
        let message = on_order(kind).understood;
        assert!(matches!(facts(message)[..], [Fact::Mirror(_)]), "{kind}");
        let mut order = api_order(&[("1", 5, &[("Created", 2)])]);
        order["shipNode"]["type"] = kind.into();
        assert!(matches!(facts(api_facts(&order))[..], [Fact::Mirror(_)]), "{kind}");
    }
    facts(on_order("SELLERFULFILLED").understood);
    // The line's own type takes precedence over that of the order.
    let mixed = created_with(|message| {
        let mut other = message["payload"]["orderLines"][0].clone();
        other["lineNumber"] = "2".into();
        other["shipNodeType"] = "WFSFulfilled".into();
        message["payload"]["orderLines"].as_array_mut().unwrap().push(other);
    });
    let lines = lines(&facts(of(&mixed).understood));
    assert_eq!(lines.iter().map(|(_, line)| line.id.as_str()).collect::<Vec<_>>(), ["1"]);
}

// Lines change at different times. With one version for all, an old line could overwrite a newer one.
#[test]
fn each_line_has_its_own_version() {
    let message = created_with(|message| {
        let mut other = message["payload"]["orderLines"][0].clone();
        other["lineNumber"] = "2".into();
        other["statusDate"] = "2026-11-20T14:00:00.000Z".into();
        let mut third = other.clone();
        third["lineNumber"] = 3.into();
        third.as_object_mut().unwrap().remove("statusDate");
        let lines = message["payload"]["orderLines"].as_array_mut().unwrap();
        lines.extend([other, third]);
    });
    let facts = placed(facts(of(&message).understood));
    assert_eq!(facts.len(), 2, "{facts:?}");
    let (now, before) = (1_795_186_800_000, 1_795_183_200_000);
    let versions: Vec<(u64, String)> =
        lines(&facts).into_iter().map(|(version, line)| (version, line.id)).collect();
    let expected = [(now, "1"), (now, "3"), (before, "2")];
    assert_eq!(versions, expected.map(|(version, id)| (version, id.to_string())));
}

// The units of a line may have different statuses: some cancelled, some shipped. Any one status alone would be wrong.
#[test]
fn a_line_is_the_sum_of_its_parts() {
    let line = |parts: &[(&str, i64)]| {
        let order = api_order(&[("1", 5, parts)]);
        let (version, line) = lines(&facts(api_facts(&order))).remove(0);
        assert_eq!((version, line.sku.as_deref()), (5, Some("SKU-1")));
        (line.quantity, line.fulfilled)
    };
    assert_eq!(line(&[("Created", 3)]), (3, 0));
    assert_eq!(line(&[("Created", 1), ("Cancelled", 2)]), (1, 0));
    assert_eq!(line(&[("Shipped", 1), ("Delivered", 1), ("Acknowledged", 2)]), (4, 2));
    assert_eq!(line(&[("Cancelled", 1), ("Shipped", 2)]), (2, 2));
    assert_eq!(line(&[("Cancelled", 3)]), (0, 0));
    // In a webhook each entry has one status, so a line may have several entries. The newest of them gives its
    // version.
    let parted = created_with(|message| {
        let mut part = message["payload"]["orderLines"][0].clone();
        part["quantity"]["measurementValue"] = "1".into();
        part["status"] = "SHIPPED".into();
        part["statusDate"] = "2026-11-20T15:00:00.500Z".into();
        message["payload"]["orderLines"].as_array_mut().unwrap().push(part);
    });
    let parted = lines(&facts(of(&parted).understood));
    let [(version, line)] = &parted[..] else { panic!("{parted:?}") };
    let counted = (*version, line.quantity, line.fulfilled);
    assert_eq!(counted, (1_795_186_800_500, 3, 1));
    // A status without a quantity applies to the whole line.
    let mut order = api_order(&[("1", 5, &[("Cancelled", 3)])]);
    let status =
        &mut order["orderLines"]["orderLine"][0]["orderLineStatuses"]["orderLineStatus"][0];
    status.as_object_mut().unwrap().remove("statusQuantity");
    assert_eq!(lines(&facts(api_facts(&order)))[0].1.quantity, 0);
}

// Without its size, an order that arrives cancelled explains no missing unit.
#[test]
fn a_wholly_cancelled_line_keeps_its_size() {
    let order =
        api_order(&[("1", 5, &[("Cancelled", 3)]), ("2", 5, &[("Created", 1), ("Cancelled", 2)])]);
    let facts = facts(api_facts(&order));
    let Fact::Image { traits: Some(traits), .. } = &facts[0] else { panic!("{facts:?}") };
    assert_eq!(traits.cancelled, [("1".to_string(), 3)]);
}

// Quantities are numbers in strings. An invalid one must not become 0.
#[test]
fn a_quantity_is_whole_or_dead() {
    let with = |quantity: Value| {
        created_with(|message| {
            message["payload"]["orderLines"][0]["quantity"]["measurementValue"] = quantity.clone();
        })
    };
    for two in [json!("2"), json!("2.0"), json!(" 2 "), json!(2)] {
        assert_eq!(line_of(&with(two)).quantity, 2);
    }
    for bad in [json!("two"), json!("2.5"), json!("-2"), json!(""), json!("9999999999")] {
        assert_dead(&of(&with(bad)).understood, "measurementValue");
    }
}

// Thousands of events about offers arrive, and must not fill the dead letters. An unknown event may be about stock,
// and must not vanish.
#[test]
fn an_event_is_known_or_dead() {
    let event = |event: &str| {
        of(&json!({"source": {"eventType": event,
        "eventTime": "2026-11-20T15:00:00.000Z", "eventId": "5"}, "payload": {}}))
    };
    for known in [
        "OFFER_UNPUBLISHED",
        "ITEM_CREATED",
        "BUY_BOX_CHANGED",
        "REPORT_STATUS",
        "SELLER_PERFORMANCE_NOTIFICATIONS",
        "RETURN_CREATED",
    ] {
        assert!(matches!(event(known).understood, ParseResult::Ignored(_)), "{known}");
    }
    assert_dead(&event("PO_REROUTED").understood, "unknown");
    // That the event has an SKU is a guess. Without one it must be kept.
    assert_dead(&event("INVENTORY_OOS").understood, "sku");
    assert_dead(&event("PO_CREATED").understood, "unexpected shape");
    assert_eq!(event("PO_CREATED").id.as_deref(), Some("5"));
    assert_dead(&parsed(parse, &[], b"{\"source\":{}}").understood, "unexpected shape");
}

// An order that another ship node ships would take units of the first, and both would be sold again.
#[test]
fn an_order_says_which_ship_node_ships_it() {
    let mut order = api_order(&[("1", 1_795_187_000_000, &[("Created", 2)])]);
    order["shipNode"] = json!({"type": "SellerFulfilled", "id": "20002"});
    let facts = facts(api_facts(&order));
    let units = [AssignedUnits { line: "1".into(), place: "20002".into(), units: 2 }];
    let expected = Fact::Assigned {
        order: order["purchaseOrderId"].as_str().unwrap().into(),
        version: 1_795_187_000_000,
        units: units.into(),
    };
    assert_eq!(facts.last(), Some(&expected));
}

// An empty cursor would be requested as a page.
#[test]
fn a_page_names_the_next_one() {
    let next = "?limit=10&hasMoreElements=true&soIndex=31&poIndex=10";
    let page = |cursor: Value| {
        let page = json!({"list": {"meta": {"nextCursor": cursor}, "elements": null}});
        poll::orders(page.to_string().as_bytes()).unwrap()
    };
    assert_eq!(page(json!(next)).next.as_deref(), Some(next));
    assert_eq!((page(json!("")).next, page(Value::Null).next), (None, None));
}

// An order that cannot be understood must neither hide its neighbours nor hold back the cursor.
#[test]
fn a_page_survives_a_bad_order() {
    let mut bad = api_order(&[("1", 7, &[("Created", 1)]), ("2", 9, &[("Created", 1)])]);
    bad["orderLines"]["orderLine"][0]["orderLineQuantity"]["amount"] = "1.5".into();
    let good = api_order(&[("1", 5, &[("Created", 2)])]);
    let page = poll::orders(api_page(&[bad, good]).to_string().as_bytes()).unwrap();
    assert_eq!(page.newest_ms, Some(9));
    let said = facts(page.records[0].understood.clone());
    let [Fact::Image { lines: read, .. }, Fact::Dead { reason, .. }] = &said[..] else {
        panic!("{said:?}")
    };
    assert!(read.len() == 1 && read[0].id == "2" && reason.contains("amount"), "{said:?}");
    assert_eq!(lines(&facts(page.records[1].understood.clone()))[0].1.quantity, 2);
    let many = api_order(&vec![("1", 5, &[("Created", 1)][..]); 1001]);
    assert_dead(&api_facts(&many), "more than 1000 lines");
}

#[derive(Clone, Debug)]
struct Change {
    line: usize,
    units: i64,
    from: usize,
    to: usize,
}

const STATUSES: [&str; 5] = ["Created", "Acknowledged", "Shipped", "Delivered", "Cancelled"];

fn changes() -> impl Strategy<Value = Vec<Change>> {
    let change = (0_usize..3, 1_i64..4, 0_usize..4, 1_usize..5)
        .prop_map(|(line, units, from, to)| Change { line, units, from, to });
    prop::collection::vec(change, 1..14)
}

/// The units of each line by status, and the time at which the line changed.
type Lines = [([i64; 5], u64); 3];

/// The order as the API shows it, with all statuses of a line together.
fn answered(state: &Lines) -> Value {
    let parts: Vec<Vec<(&str, i64)>> = state
        .iter()
        .map(|(units, _)| STATUSES.into_iter().zip(*units).filter(|(_, n)| *n > 0).collect())
        .collect();
    let lines = ["1", "2", "3"].into_iter().zip(state).zip(&parts);
    let lines: Vec<_> = lines.map(|((n, (_, date)), parts)| (n, *date, &parts[..])).collect();
    api_order(&lines)
}

/// The order as a webhook shows it, with an entry for each status of a line.
fn message(state: &Lines) -> Value {
    let mut entries = Vec::new();
    for (n, (units, date)) in (1..).zip(state) {
        let date = jiff::Timestamp::from_millisecond(i64::try_from(*date).unwrap()).unwrap();
        for (status, units) in STATUSES.into_iter().zip(units).filter(|(_, n)| **n > 0) {
            entries.push(json!({"lineNumber": n.to_string(), "sku": format!("SKU-{n}"),
                "quantity": {"unitOfMeasure": "EACH", "measurementValue": units.to_string()},
                "status": status.to_uppercase(), "statusDate": date.to_string()}));
        }
    }
    created_with(|message| {
        message["source"]["eventType"] = "ORDER_UPDATES".into();
        let mut order = message["payload"].clone();
        order["orderLines"] = entries.clone().into();
        message["payload"] = json!({"meta": {"subEventType": "PO_CREATED"}, "order": order});
    })
}

proptest! {
    #![proptest_config(crate::tests::payloads::cases())]

    // A change that is reported by a webhook and by a poll must give the same facts, or stock would move twice. The
    // facts must match the remaining units of each line.
    #[test]
    fn a_webhook_and_an_answer_say_the_same(changes in changes()) {
        let mut now = 1_795_186_800_000;
        let mut state: Lines = [1, 2, 3].map(|ordered| ([ordered, 0, 0, 0, 0], now));
        for change in changes {
            let (units, date) = &mut state[change.line];
            let moved = change.units.min(units[change.from]);
            // Shipped units are not cancelled, and no unit returns to an earlier status.
            if moved > 0 && change.from < change.to && (change.to < 4 || change.from < 2) {
                now += 1_500;
                *date = now;
                units[change.from] -= moved;
                units[change.to] += moved;
            }
            let webhook = placed(facts(of(&message(&state)).understood));
            let page = api_page(&[answered(&state)]).to_string();
            let page = poll::orders(page.as_bytes()).unwrap();
            prop_assert_eq!(&webhook, &facts(page.records[0].understood.clone()));
            prop_assert_eq!(&webhook, &facts(api_facts(&answered(&state))));
            prop_assert_eq!(page.newest_ms, state.iter().map(|(_, date)| *date).max());
            let said: BTreeMap<String, (u64, i64, i64)> = lines(&webhook)
                .into_iter()
                .map(|(version, line)| (line.id, (version, line.quantity, line.fulfilled)))
                .collect();
            let expected = (1..).zip(&state).map(|(n, (units, date))| {
                let left: i64 = units[..4].iter().sum();
                (n.to_string(), (*date, left, units[2] + units[3]))
            });
            prop_assert_eq!(said, expected.collect());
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
            .prop_flat_map(|n| crate::tests::payloads::spoilt(sample_json("walmart", WEBHOOKS[n]))),
        order in crate::tests::payloads::spoilt(api_order(&[
            ("1", 5, &[("Created", 1), ("Cancelled", 2)]),
            ("2", 7, &[("Shipped", 1)]),
        ])),
    ) {
        assert_sound(&of(&message).understood);
        assert_sound(&api_facts(&order));
        if let Ok(page) = poll::orders(api_page(&[order]).to_string().as_bytes()) {
            page.records.iter().for_each(|record| assert_sound(&record.understood));
        }
    }
}
