//! Promise: Odoo's orders, moves and quants give the right facts, once each.

mod bills;
pub(crate) mod database;
mod free;
mod sold;
mod versions;

use parsing::signature::{Scheme, SignatureVerdict};
use parsing::{ParseResult, Parsed};
use serde_json::{Value, json};
use types::erp::ErpFact;
use types::fact::Fact;
use types::movement::{MovementKind, StockMove};

use crate::odoo::parser::tests::database::{settings, shared};
use crate::odoo::parser::{self, MoveSettings, poll};
use crate::tests::support::Sent;

/// 2026-11-20 15:00:00 UTC.
const THREE: u64 = 1_795_186_800_000;

macro_rules! sample {
    ($name:literal) => {
        include_str!(concat!("../../samples/", $name, ".json"))
    };
}

fn parse(body: &str) -> Parsed {
    parse_with(body, &settings())
}

fn parse_with(body: &str, settings: &MoveSettings) -> Parsed {
    let secret = "a-secret-of-the-path";
    let mut sent = Sent::new(body.as_bytes());
    sent.target = format!("/webhooks/test/{secret}");
    let scheme = Scheme::path_secret(&[secret]).unwrap();
    let SignatureVerdict::Genuine(verified) = sent.judge(&scheme, None).unwrap() else {
        panic!("a ping")
    };
    parser::parse(&sent.headers, verified, settings)
}

fn moved(parse_result: &ParseResult) -> StockMove {
    match parse_result {
        ParseResult::Facts(facts) => match facts.last() {
            Some(Fact::Moved(moved)) => moved.clone(),
            other => panic!("{other:?}"),
        },
        other => panic!("{other:?}"),
    }
}

fn changed(sample: &str, field: &str, value: Value) -> String {
    let mut record: Value = serde_json::from_str(sample).unwrap();
    record[field] = value;
    record.to_string()
}

fn is_dead(parse_result: &ParseResult) -> bool {
    matches!(parse_result, ParseResult::Dead(reason) if !reason.is_empty())
}

// The webhook and the poll of one move must give the same movement, or stock would move twice.
#[test]
fn a_move_is_the_same_by_webhook_and_by_poll() {
    let pushed = parse(&changed(sample!("webhook_stock.move"), "sale_line_id", json!(false)));
    assert_eq!((pushed.topic.as_str(), pushed.id.as_ref()), ("stock.move", None));
    let pushed = moved(&pushed.understood);
    let expected = StockMove {
        id: "stock.move/4455".into(),
        kind: MovementKind::Fulfilment,
        listing: Some("33".into()),
        sku: None,
        quantity: 2,
        location: Some("main".into()),
        to_location: None,
        reference: None,
        own_order: false,
        version: THREE,
        is_count: false,
    };
    assert_eq!(pushed, expected);

    let mut body: Value =
        serde_json::from_str(sample!("json2_stock.move_search_read_response")).unwrap();
    body[0]["sale_line_id"] = json!(false);
    let page = poll::moves(body.to_string().as_bytes(), b"[]", &settings()).unwrap();
    assert_eq!(page.newest_ms, Some(THREE));
    let ParseResult::Facts(facts) = &page.records[0].understood else { panic!("no facts") };
    let listed = Fact::Listed { listing: "33".into(), sku: "TEE-M".into(), version: THREE };
    let polled = StockMove { reference: Some("S00057".into()), ..expected };
    assert_eq!([facts.first(), facts.last()], [Some(&listed), Some(&Fact::Moved(polled))]);
}

// With a wrong kind, a customer's return would be booked as a receipt, or scrapped goods would not be booked.
#[test]
fn the_locations_say_what_kind_of_move_it_is() {
    let with = |from: u64, to: u64, line: Value| {
        let body = changed(sample!("webhook_stock.move"), "location_id", json!(from));
        let body = changed(&body, "sale_line_id", line);
        parse(&changed(&body, "location_dest_id", json!([to, "somewhere"]))).understood
    };
    let of = |from, to| with(from, to, json!(81));
    let kind = |from, to| {
        let moved = moved(&of(from, to));
        (moved.kind, moved.quantity, moved.location.unwrap(), moved.to_location)
    };
    assert_eq!(kind(4, 8), (MovementKind::Receipt, 2, "main".into(), None));
    assert_eq!(kind(5, 20), (MovementKind::Return, 2, "berlin".into(), None));
    assert_eq!(kind(8, 20), (MovementKind::Receipt, 2, "berlin".into(), None), "see below");
    assert_eq!(kind(20, 5), (MovementKind::Fulfilment, 2, "berlin".into(), None));
    let scrapped = moved(&with(9, 14, json!(false)));
    assert_eq!((scrapped.kind, scrapped.quantity), (MovementKind::Adjustment, -2));
    assert_eq!(kind(9, 14), (MovementKind::Fulfilment, 2, "main".into(), None), "packed elsewhere");
    for (from, to) in [(8, 9), (4, 5)] {
        assert!(matches!(of(from, to), ParseResult::Ignored(_)), "{from} to {to}");
    }
}

// In the ledger, a transfer is under way until its receipt. A completed move in Odoo has already arrived. Without the
// receipt, its units would never be on hand again. And if the receipt matched another transfer, the units of this one
// would be under way for ever.
#[test]
fn a_move_within_the_ledger_leaves_and_arrives() {
    let mut record: Value = serde_json::from_str(sample!("webhook_stock.move")).unwrap();
    record["location_dest_id"] = json!(20);
    record["origin"] = json!("WH/INT/0001");
    let ParseResult::Facts(facts) = parse(&record.to_string()).understood else { panic!("none") };
    let [Fact::Moved(left), Fact::Moved(arrived)] = &facts[..] else { panic!("{facts:?}") };
    assert_eq!((left.kind, arrived.kind), (MovementKind::Transfer, MovementKind::Receipt));
    assert_eq!((left.quantity, arrived.quantity), (2, 2));
    assert_eq!(left.location.as_deref(), Some("main"));
    assert_eq!((left.to_location.as_deref(), arrived.to_location.as_ref()), (Some("berlin"), None));
    assert_eq!(arrived.location, left.to_location);
    assert_eq!(left.reference.as_deref(), Some("stock.move/4455"));
    assert_eq!(arrived.reference, left.reference);
    assert_ne!(arrived.id, left.id);
}

// A dozen counts as one in the move's own unit, but twelve units leave the shelf.
#[test]
fn a_move_counts_in_the_unit_of_its_product() {
    let with = |quantity: f64, own: f64, product: f64| {
        let body = changed(sample!("webhook_stock.move"), "quantity", json!(quantity));
        let body = changed(&body, "product_uom_qty", json!(own));
        parse(&changed(&body, "product_qty", json!(product))).understood
    };
    assert_eq!(moved(&with(2.0, 2.0, 24.0)).quantity, 24);
    assert_eq!(moved(&with(1.0, 3.0, 36.0)).quantity, 12, "less than was asked for");
    assert_eq!(moved(&with(0.5, 1.0, 12.0)).quantity, 6);
    assert!(matches!(with(1.0, 12.0, 1.0), ParseResult::Ignored(_)), "a twelfth is no whole unit");
    assert_eq!(moved(&with(7.0, 5.0, 5.0)).quantity, 7, "more than was asked for");
}

// A picker may add "1 pack of six" to a delivery. This move has no demand in any unit. If it counted as one piece,
// the other five would stay on sale. A webhook does not say how many pieces it is.
#[test]
fn what_nobody_planned_counts_as_its_lines_say() {
    let mut record: Value = serde_json::from_str(sample!("webhook_stock.move")).unwrap();
    for (field, units) in [("quantity", 1.0), ("product_uom_qty", 0.0), ("product_qty", 0.0)] {
        record[field] = json!(units);
    }
    record["sale_line_id"] = json!(false);
    assert!(matches!(parse(&record.to_string()).understood, ParseResult::Ignored(_)));
    // If the database is not polled, the move would be lost, so it becomes a dead letter.
    let webhooks_alone = MoveSettings { polled: false, ..settings() };
    assert!(is_dead(&parse_with(&record.to_string(), &webhooks_alone).understood));
    let polled = |lines: Value| {
        let (body, lines) = (json!([record]).to_string(), lines.to_string());
        let page = poll::moves(body.as_bytes(), lines.as_bytes(), &settings()).unwrap();
        page.records[0].understood.clone()
    };
    let line = |of: u64, units: f64| json!({ "id": 1, "move_id": [of, "WH/OUT/1"], "quantity_product_uom": units });
    let lines = json!([line(4455, 4.0), line(4455, 2.0), line(4456, 9.0)]);
    assert_eq!(moved(&polled(lines)).quantity, 6);
    assert!(is_dead(&polled(json!([line(4456, 9.0)]))));
    assert_eq!(moved(&polled(json!([line(4455, 1.5)]))).quantity, 1);
}

// Goods that are sold over the counter have no order. If only the shipment were booked, it would free units that no
// order holds, and the available quantity would never fall.
#[test]
fn what_no_order_asked_for_is_sold_and_shipped() {
    let body = changed(sample!("webhook_stock.move"), "sale_line_id", json!(false));
    let ParseResult::Facts(facts) = parse(&body).understood else { panic!("none") };
    let [Fact::Moved(sold), Fact::Moved(shipped)] = &facts[..] else { panic!("{facts:?}") };
    assert_eq!((sold.kind, shipped.kind), (MovementKind::Sale, MovementKind::Fulfilment));
    assert_eq!((sold.quantity, shipped.quantity), (2, 2));
    assert_ne!(sold.id, shipped.id);
    // Without an API, the order of a shipment is never known.
    let of_order = parse(sample!("webhook_stock.move")).understood;
    assert!(matches!(of_order, ParseResult::Facts(facts) if facts.len() == 2));
}

// A field that the webhook does not contain must not be guessed. The poll of the same move would then be taken for a
// repetition and ignored.
#[test]
fn a_field_that_a_rule_does_not_send_is_named() {
    for field in ["sale_line_id", "product_qty", "product_uom_qty"] {
        let mut record: Value = serde_json::from_str(sample!("webhook_stock.move")).unwrap();
        record.as_object_mut().unwrap().remove(field);
        let said = parse(&record.to_string()).understood;
        assert!(
            matches!(&said, ParseResult::Dead(reason) if reason.starts_with(field)),
            "{said:?}"
        );
    }
}

// The shop reports its own shipments and returns. If a return counted twice, its units would be on sale twice. Only the
// order of a move says whether it is a shop's.
#[test]
fn a_move_of_an_order_is_booked_with_its_order() {
    let shipped = sample!("webhook_stock.move");
    let returned =
        changed(&changed(shipped, "location_id", json!(5)), "location_dest_id", json!(8));
    let packed = changed(shipped, "location_dest_id", json!(14));
    let put_back =
        changed(&changed(&returned, "location_id", json!(14)), "origin_returned_move_id", json!(1));
    let by_hand = changed(shipped, "sale_line_id", json!(false));
    let delivered = changed(&by_hand, "origin", json!("stockraft/shop/1001"));
    let passed_on = changed(shipped, "location_dest_id", json!(20));
    let reload =
        ParseResult::Facts(vec![Fact::Reload { order: "stock.move/4455".into(), version: 0 }]);
    let of_orders = [shipped, &returned, &packed, &put_back, &delivered].map(|body| (body, true));
    for (body, is_of_order) in
        of_orders.into_iter().chain([(&*by_hand, false), (&passed_on, false)])
    {
        assert_eq!(parse_with(body, &shared()).understood == reload, is_of_order, "{body}");
        let page = poll::moves(format!("[{body}]").as_bytes(), b"[]", &shared()).unwrap();
        assert_eq!(page.records.is_empty(), is_of_order, "{body}");
    }
}

// Odoo records only the difference that a count found, and the ledger may have had another quantity before.
#[test]
fn a_count_is_told_as_one_even_if_it_found_no_difference() {
    for units in [3.0, 0.0] {
        let mut count: Value = serde_json::from_str(sample!("webhook_stock.move")).unwrap();
        for field in ["quantity", "product_uom_qty", "product_qty"] {
            count[field] = json!(units);
        }
        (count["sale_line_id"], count["location_dest_id"]) = (json!(false), json!(14));
        count["is_inventory"] = json!(true);
        let page = poll::moves(json!([count]).to_string().as_bytes(), b"[]", &settings()).unwrap();
        assert!(moved(&page.records[0].understood).is_count, "{units}");
    }
}

#[test]
fn a_move_that_is_not_done_or_unreadable_moves_nothing() {
    let of = |field, value| parse(&changed(sample!("webhook_stock.move"), field, value)).understood;
    assert!(matches!(of("state", json!("assigned")), ParseResult::Ignored(_)));
    assert!(matches!(of("quantity", json!(0.0)), ParseResult::Ignored(_)));
    for (field, value) in [
        ("quantity", json!(-2.0)),
        ("product_qty", json!(1e300)),
        ("product_id", json!(false)),
        ("product_id", json!([])),
        ("location_id", json!({})),
        ("date", json!(false)),
        ("date", json!("yesterday")),
        ("state", json!(false)),
    ] {
        assert!(is_dead(&of(field, value.clone())), "{field}: {value}");
    }
}

#[test]
fn an_order_is_fetched_and_a_quant_is_not_believed() {
    let reload = Fact::Reload { order: "57".into(), version: 0 };
    assert_eq!(parse(sample!("webhook_sale.order")).understood, ParseResult::Facts(vec![reload]));
    let quant = parse(sample!("webhook_stock.quant")).understood;
    assert!(matches!(quant, ParseResult::Ignored(_)));
    for body in [r#"{"_model":"res.partner","id":1}"#, r#"{"id":1}"#, "[]", "2", "{"] {
        assert!(is_dead(&parse(body).understood), "{body}");
    }
}

// Two shelves or two lots at one place are a single quantity. Reserved units are part of it.
#[test]
fn quants_of_one_place_are_added_up() {
    let quant = |location: u64, quantity: f64, reserved: f64, at: &str| {
        json!({ "id": 1, "product_id": [33, "[TEE-M] Tee"], "location_id": [location, "x"],
            "quantity": quantity, "reserved_quantity": reserved, "write_date": at })
    };
    let body = json!([
        quant(8, 19.0, 2.0, "2026-11-20 15:00:00"),
        quant(20, 0.5, 0.0, "2026-11-20 14:00:00"),
        quant(9, 4.0, 0.0, "2026-11-20 14:00:00"),
        quant(5, 100.0, 0.0, "2026-11-20 16:00:00"),
        { "id": 2 },
    ]);
    let product = |id: u64, is_storable: bool, active: bool| json!({ "id": id, "default_code": format!("P{id}"), "is_storable": is_storable, "active": active });
    let products = [
        product(33, true, true),
        product(34, true, true),
        product(35, false, true),
        product(36, true, false),
    ];
    let mut page = free::read([json!(products), body, json!([]), json!([])], &settings());
    // Stock that is gone has no quant. A service has no stock, and half a shirt is none.
    let ParseResult::Facts(facts) = page.records.pop().unwrap().understood else { panic!("none") };
    let [Fact::Erp(ErpFact::OnHand { rows, .. })] = &facts[..] else { panic!("{facts:?}") };
    let rows: Vec<_> = rows
        .iter()
        .map(|row| (row.listing.as_str(), row.location.as_str(), row.units.floor()))
        .collect();
    let archived = [("36", "berlin", 0), ("36", "main", 0)];
    assert_eq!(
        rows,
        [
            &[("33", "berlin", 0), ("33", "main", 23), ("34", "berlin", 0), ("34", "main", 0)][..],
            &archived
        ]
        .concat()
    );
    assert_eq!(page.newest_ms, Some(THREE + 3_600_000));
    let (shown, dead): (Vec<_>, Vec<_>) =
        page.records.into_iter().map(|record| record.understood).partition(|said| !is_dead(said));
    // The quant without a product.
    assert_eq!(dead.len(), 1);
    let main = Fact::Shown {
        listing: "33".into(),
        sku: None,
        location: Some("main".into()),
        quantity: 23,
        version: THREE,
    };
    assert_eq!(shown[1..], [ParseResult::Facts(vec![main])]);
}

// Odoo stores goods in sublocations. If these counted as outside, goods would leave the ledger when they are put away.
#[test]
fn what_lies_within_a_location_belongs_to_it() {
    let shelves = MoveSettings {
        tree: crate::odoo::parser::tests::database::tree(&[(18, 8), (21, 8)]),
        ..settings()
    };
    let moved_between = |from: u64, to: u64, settings: &MoveSettings| {
        let body = changed(sample!("webhook_stock.move"), "location_id", json!(from));
        parse_with(&changed(&body, "location_dest_id", json!(to)), settings).understood
    };
    assert!(matches!(moved_between(8, 18, &shelves), ParseResult::Ignored(_)), "it was put away");
    let sold = moved(&moved_between(18, 5, &shelves));
    assert_eq!((sold.kind, sold.location.as_deref()), (MovementKind::Fulfilment, Some("main")));
    let quant = |location: u64, quantity: f64| {
        json!({ "id": 1, "product_id": [33, "[TEE-M] Tee"], "location_id": [location, "x"],
            "quantity": quantity, "reserved_quantity": 0.0, "write_date": "2026-11-20 15:00:00" })
    };
    let body = json!([quant(8, 1.0), quant(18, 2.0), quant(21, 4.0), quant(30, 8.0)]);
    let page = free::read([json!([]), body, json!([]), json!([])], &shelves);
    let ParseResult::Facts(said) = &page.records[0].understood else { panic!("{page:?}") };
    assert!(matches!(said[..], [Fact::Shown { quantity: 7, .. }]), "{said:?}");
    // A shelf that was added since may lie anywhere: the poll that asks for it tells.
    assert!(matches!(moved_between(150, 5, &shelves), ParseResult::Ignored(_)));
}

// A pushed quantity comes back as a stock move. If that move counted, each push would lower the stock again and cause
// another push, until none is left.
#[test]
fn a_pushed_quantity_moves_nothing() {
    let sample = sample!("webhook_stock.move");
    let pushed = changed(sample, "reference", json!(parser::OWN_ADJUSTMENT));
    assert!(matches!(parse(&pushed).understood, ParseResult::Ignored(_)));
    let by_hand = changed(sample, "reference", json!("Product Quantity Updated (Administrator)"));
    assert!(matches!(parse(&by_hand).understood, ParseResult::Facts(_)));
    let mut delivery: Value = serde_json::from_str(&pushed).unwrap();
    delivery["is_inventory"] = json!(false);
    assert!(matches!(parse(&delivery.to_string()).understood, ParseResult::Facts(_)));
}
