//! Promise: a sale in Odoo holds the units that still have to leave the ledger's locations for it, whatever happened
//! to it before.

use crate::database::{settings, shared};
use channels::Understood;
use channels::odoo::MoveSettings;
use channels::odoo::sales::{SaleLists, read};
use channels::poll::PolledRecord;
use serde_json::{Value, json};
use state::command::Fact;
use state::order::LineImage;

/// 2026-11-20 15:00:00 UTC.
const THREE: u64 = 1_795_186_800_000;
const HOUR: u64 = 3_600_000;

const SUPPLIER: u64 = 4;
const CUSTOMER: u64 = 5;
/// Two shelves that belong to the ledger, and one that does not.
const STOCK: u64 = 8;
const OUTPUT: u64 = 9;
const ELSEWHERE: u64 = 30;

fn sample() -> Value {
    let body = include_str!("samples/odoo/json2_sale.order_search_read_response.json");
    serde_json::from_str::<Value>(body).unwrap()[0].take()
}

/// Parses a sale. Its products are a tee that is counted by the piece, a rope that is counted by the dozen, and a
/// delivery charge.
fn read_with(
    order: &Value,
    (lines, moves): (&Value, &Value),
    (settings, since): (&MoveSettings, u64),
) -> Result<PolledRecord, String> {
    let products = json!([
        { "id": 33, "type": "consu", "uom_id": [1, "Units"] },
        { "id": 34, "type": "consu", "uom_id": [2, "Dozens"] },
        { "id": 35, "type": "service", "uom_id": [3, "Hours"] },
    ]);
    let units = json!([
        { "id": 1, "factor": 1.0 }, { "id": 2, "factor": 12.0 }, { "id": 6, "factor": 6.0 },
    ]);
    let lists = SaleLists {
        orders: json!([order]).to_string(),
        lines: lines.to_string(),
        products: products.to_string(),
        units: units.to_string(),
        moves: moves.to_string(),
        picked: "[]".into(),
    };
    read(&lists, settings, |_| since).unwrap().pop().unwrap()
}

fn sale(order: &Value, lines: &Value) -> Understood {
    read_with(order, (lines, &json!([])), (&settings(), 0)).unwrap().understood
}

fn line(id: u64, product: u64, unit: u64, quantity: f64) -> Value {
    json!({ "id": id, "product_id": [product, "[TEE-M] Tee"], "product_uom_id": [unit, "Unit"],
        "product_uom_qty": quantity, "order_id": [57, "S00057"] })
}

#[test]
fn an_order_is_a_whole_image_of_its_products() {
    let mut order = sample();
    let lines = json!([
        line(81, 33, 1, 2.0),
        { "id": 82, "product_id": false, "product_uom_qty": 0.0, "order_id": [57, "S00057"] },
    ]);
    // An order that was confirmed and cancelled within one second is cancelled, whichever image arrives last.
    let image = |quantity, within_second| {
        let (id, listing) = ("81".to_string(), Some("33".to_string()));
        let lines = vec![LineImage { id, listing, quantity, ..LineImage::default() }];
        let version = THREE + within_second;
        let fact = Fact::Image { order: "57".into(), version, whole: true, lines, traits: None };
        Understood::Facts(vec![fact])
    };
    assert_eq!(sale(&order, &lines), image(2, 1));
    // An order without one of its lines would free the units of that line.
    let none = json!([]);
    let record = |order: &Value, lines: &Value| read_with(order, (lines, &none), (&settings(), 0));
    assert!(record(&order, &json!([lines[0]])).is_err());
    order["state"] = json!("cancel");
    assert_eq!(sale(&order, &lines), image(0, 2));
    order["state"] = json!("draft");
    assert!(matches!(sale(&order, &lines), Understood::Ignored(_)));
    order["state"] = json!("sale");
    order["id"] = json!(58);
    assert!(record(&order, &lines).is_err(), "lines of another order");
}

#[test]
fn answers_that_are_no_lists_of_sales_are_errors() {
    let lists = |orders: &str| {
        let [lines, products, units, moves, picked] = [const { "[]" }; 5].map(String::from);
        SaleLists { orders: orders.into(), lines, products, units, moves, picked }
    };
    let count = |orders| read(&lists(orders), &settings(), |_| 0).map(|record| record.len());
    assert_eq!(count("[]"), Ok(0));
    assert_eq!(count(r#"[{"id":1},{"id":2}]"#), Ok(2));
    assert!(count(r#"[{"id":1},{"id":1}]"#).is_err());
    assert!(count(include_str!("samples/odoo/json2_error_401.json")).is_err());
}

// Some connectors write the shop's order number into the field for the customer's own reference. If a normal order
// were ignored because of that field, it would commit nothing, and its units would be sold again.
#[test]
fn only_marked_orders_are_of_other_channels() {
    let mut order = sample();
    order["order_line"] = json!([81]);
    let (lines, none) = (json!([line(81, 33, 1, 2.0)]), json!([]));
    let mut is_ignored = |reference: Value, amazon: Value| {
        order["client_order_ref"] = reference;
        order["amazon_order_ref"] = amazon;
        assert!(matches!(sale(&order, &lines), Understood::Facts(_)), "nothing is mirrored there");
        let said = read_with(&order, (&lines, &none), (&shared(), 0)).unwrap().understood;
        matches!(said, Understood::Ignored(_))
    };
    assert!(is_ignored(json!("SHOP-1001"), json!(false)));
    assert!(is_ignored(json!("PO 4711"), json!("902-1")));
    for reference in [json!("PO 4711"), json!("shop-1"), json!(""), json!(false)] {
        assert!(!is_ignored(reference.clone(), json!(false)), "{reference}");
    }
    assert!(!is_ignored(json!(false), json!("")));
}

/// The number of units that a line of product 33 holds, in an order of this state.
fn held(state: &str, line: &Value, moves: &[Value], since: u64) -> Result<Option<i64>, String> {
    let order = json!({ "id": 57, "state": state, "order_line": [81],
        "write_date": "2026-11-20 15:00:00" });
    let record = read_with(&order, (&json!([line]), &json!(moves)), (&settings(), since)).unwrap();
    match record.understood {
        Understood::Facts(facts) => match &facts[..] {
            [Fact::Image { lines, .. }] => Ok(lines.first().map(|line| line.quantity)),
            other => panic!("{other:?}"),
        },
        Understood::Dead(why) => Err(why),
        other => panic!("{other:?}"),
    }
}

// "1 pack of six" must commit six units, because six are shipped. Otherwise five would stay on sale.
#[test]
fn a_line_counts_in_the_unit_of_its_product() {
    let of = |product, unit, quantity| held("sale", &line(81, product, unit, quantity), &[], 0);
    assert_eq!(of(33, 1, 2.0), Ok(Some(2)));
    assert_eq!(of(33, 6, 3.0), Ok(Some(18)));
    assert_eq!(of(33, 2, 0.5), Ok(Some(6)));
    assert_eq!(of(34, 2, 2.0), Ok(Some(2)));
    assert_eq!(of(34, 6, 4.0), Ok(Some(2)));
    assert!(of(34, 1, 2.0).unwrap_err().contains("never divided"));
    assert!(of(33, 9, 1.0).is_err(), "a unit that was not told");
    assert!(of(99, 1, 1.0).is_err(), "a product that was not told");
    assert_eq!(of(35, 3, 1.5), Ok(None), "an hour and a half lies on no shelf");
}

/// A move of the line's product towards the customer.
fn step(state: &str, (from, to): (u64, u64), units: i64) -> Value {
    let done = if state == "done" { units } else { 0 };
    json!({ "id": 1, "product_id": [33, "[TEE-M] Tee"], "sale_line_id": [81, "S00057 - Tee"],
        "state": state, "quantity": done, "product_uom_qty": units, "product_qty": units,
        "location_id": [from, "a"], "location_dest_id": [to, "b"], "origin": "S00057",
        "location_final_id": [CUSTOMER, "Customers"], "move_dest_ids": [], "is_inventory": false,
        "reference": "WH/OUT/1", "date": "2026-11-20 15:00:00", "write_date": "2026-11-20 15:00:00" })
}

fn with(mut one: Value, field: &str, value: Value) -> Value {
    one[field] = value;
    one
}

/// The number of units that a line holds if `ordered` units were ordered.
fn of(state: &str, ordered: f64, moves: &[Value]) -> i64 {
    let numbered = (1..).zip(moves).map(|(id, one)| with(one.clone(), "id", json!(id)));
    let moves: Vec<Value> = numbered.collect();
    held(state, &line(81, 33, 1, ordered), &moves, 0).unwrap().unwrap()
}

// Each shipment is reported separately and frees the units that it took. If the sale held fewer units than were
// shipped, some would be freed twice and sold again. If it held more than are ever shipped, those could never be
// sold.
#[test]
fn a_line_holds_what_left_and_what_is_still_to_leave() {
    let out = |state, units| step(state, (STOCK, CUSTOMER), units);
    assert_eq!(of("sale", 5.0, &[out("assigned", 5)]), 5);
    let partly = [out("done", 3), out("waiting", 2)];
    assert_eq!(of("sale", 5.0, &partly), 5);
    let rest_cancelled = [out("done", 3), out("cancel", 2)];
    assert_eq!(of("cancel", 5.0, &rest_cancelled), 3);
    assert_eq!(of("sale", 5.0, &rest_cancelled), 3, "no backorder");
    assert_eq!(of("draft", 5.0, &rest_cancelled), 3, "cancelled, and a quotation again");
    assert_eq!(of("sale", 5.0, &[out("done", 7)]), 7, "more than was ordered");
    assert_eq!(of("sale", 0.0, &[out("done", 2)]), 2, "what a picker added");
    let back = step("done", (CUSTOMER, STOCK), 1);
    let exchanged = [out("done", 5), back, out("assigned", 1)];
    assert_eq!(of("sale", 5.0, &exchanged), 6, "another in place of one that came back");
    assert_eq!(of("sale", 5.0, &[out("cancel", 5)]), 0);
}

// Goods that a supplier or another warehouse ships leave no shelf of the ledger. If they were held here, they could
// never be sold.
#[test]
fn what_leaves_no_shelf_of_the_ledger_is_not_held() {
    for from in [SUPPLIER, ELSEWHERE] {
        for state in ["assigned", "done"] {
            assert_eq!(of("sale", 5.0, &[step(state, (from, CUSTOMER), 5)]), 0, "{from} {state}");
        }
    }
}

// Goods that are picked, packed and shipped have a move for each step, but leave the ledger only once.
#[test]
fn several_steps_take_a_unit_once() {
    let leads = |one| with(one, "move_dest_ids", json!([2]));
    let ship = |from, state| step(state, (from, CUSTOMER), 5);
    let pick = |to, state| step(state, (STOCK, to), 5);
    // Both steps are planned at once, or the second only when the first is done.
    assert_eq!(of("sale", 5.0, &[leads(pick(OUTPUT, "assigned")), ship(OUTPUT, "waiting")]), 5);
    assert_eq!(of("sale", 5.0, &[pick(OUTPUT, "assigned")]), 5);
    assert_eq!(of("sale", 5.0, &[leads(pick(OUTPUT, "done")), ship(OUTPUT, "assigned")]), 5);
    assert_eq!(of("sale", 5.0, &[leads(pick(OUTPUT, "done")), ship(OUTPUT, "done")]), 5);
    // If the second shelf lies outside of the ledger, the goods have left once they are there, so the first step
    // ships them.
    assert_eq!(
        of("sale", 5.0, &[leads(pick(ELSEWHERE, "assigned")), ship(ELSEWHERE, "waiting")]),
        5
    );
    for last in ["assigned", "done"] {
        assert_eq!(of("sale", 5.0, &[leads(pick(ELSEWHERE, "done")), ship(ELSEWHERE, last)]), 5);
    }
    // A move of returned goods back to the shelf does not lead to a customer.
    let put =
        with(step("assigned", (OUTPUT, STOCK), 1), "location_final_id", json!([STOCK, "Stock"]));
    assert_eq!(of("sale", 5.0, &[ship(STOCK, "done"), put]), 5);
}

// The quantities on hand do not include goods that were shipped before the channel was connected. The sale changes
// again when it is invoiced, and would then hold those units for ever.
#[test]
fn what_was_shipped_before_is_not_held() {
    let out = |state, units| step(state, (STOCK, CUSTOMER), units);
    let moves = [out("done", 3), with(out("assigned", 2), "id", json!(2))];
    let since = |since| held("sale", &line(81, 33, 1, 5.0), &moves, since);
    assert_eq!(since(THREE), Ok(Some(5)));
    assert_eq!(since(THREE + HOUR), Ok(Some(2)));
}

// The moves of a kit are those of its parts, and do not tell how many kits have left. Half a metre of string must not
// make a whole order unreadable, or its units would be on sale again.
#[test]
fn a_kit_is_held_whole() {
    let part = |state| {
        let one = with(step(state, (STOCK, CUSTOMER), 4), "product_id", json!([77, "Part"]));
        let moved = if state == "done" { 0.5 } else { 0.0 };
        with(with(one, "product_qty", json!(0.5)), "quantity", json!(moved))
    };
    assert_eq!(of("sale", 2.0, &[part("assigned")]), 2);
    assert_eq!(of("sale", 2.0, &[part("done")]), 2);
    assert_eq!(of("sale", 2.0, &[part("cancel")]), 0);
    assert_eq!(of("cancel", 2.0, &[part("cancel")]), 0);
    assert_eq!(held("sale", &line(81, 33, 1, 2.0), &[part("done")], THREE + HOUR), Ok(Some(0)));
}

// Closing a delivery does not change the order's own time. With that time as version, the new image would be as old
// as the one before, and the larger of the two would count.
#[test]
fn an_image_is_as_new_as_its_deliveries() {
    let mut order = sample();
    order["order_line"] = json!([81]);
    let lines = json!([line(81, 33, 1, 2.0)]);
    let version = |state: &str, written: &str| {
        let one = step("cancel", (STOCK, CUSTOMER), 2);
        let moves = json!([with(one, "write_date", json!(written))]);
        let order = with(order.clone(), "state", json!(state));
        match read_with(&order, (&lines, &moves), (&settings(), 0)).unwrap().understood {
            Understood::Facts(facts) => match &facts[..] {
                [Fact::Image { version, .. }] => *version,
                other => panic!("{other:?}"),
            },
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(version("sale", "2026-11-20 14:00:00"), THREE + 1);
    assert_eq!(version("sale", "2026-11-20 15:00:00"), THREE + 1);
    assert_eq!(version("sale", "2026-11-20 16:00:00"), THREE + HOUR);
    // This image was read while the order was confirmed again. The next one has a newer version.
    assert_eq!(version("cancel", "2026-11-20 16:00:00"), THREE + HOUR);
}
