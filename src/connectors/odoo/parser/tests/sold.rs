//! Promise: a sale in Odoo holds the units that still have to leave the ledger's locations for it, whatever happened
//! to it before.

use parsing::ParseResult;
use serde_json::{Value, json};
use types::erp::{ErpFact, ErpImage, ErpOrigin};
use types::fact::Fact;
use types::order::{LineImage, OrderTraits};

use crate::odoo::parser::MoveSettings;
use crate::odoo::parser::sales::{Sale, SaleLists, read};
use crate::odoo::parser::tests::database::{settings, shared};
use crate::tests::payloads::facts;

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
    let body = include_str!("../../samples/json2_sale.order_search_read_response.json");
    serde_json::from_str::<Value>(body).unwrap()[0].take()
}

/// Parses a sale.
fn read_with(
    order: &Value,
    lines: &Value,
    moves: &[Value],
    settings: &MoveSettings,
) -> Result<Sale, String> {
    let numbered = (1..).zip(moves).map(|(id, one)| with(one.clone(), "id", json!(id)));
    let lists = SaleLists {
        orders: json!([order]).to_string(),
        lines: lines.to_string(),
        moves: json!(numbered.collect::<Vec<_>>()).to_string(),
        picked: "[]".into(),
    };
    read(&lists, settings, THREE).unwrap().pop().unwrap()
}

/// A line of tees.
fn line(quantity: f64) -> Value {
    json!({ "id": 81, "product_id": [33, "[TEE-M] Tee"], "product_uom_qty": quantity, "order_id": [57, "S00057"] })
}

/// The image of a sale.
struct Image {
    version: u64,
    lines: Vec<LineImage>,
    traits: OrderTraits,
    erp: ErpImage,
}

/// The image of an order with one line, in which some fields are changed.
fn image(fields: &Value, moves: &[Value], settings: &MoveSettings) -> Image {
    let mut order = with(sample(), "order_line", json!([81]));
    order.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    let sale = read_with(&order, &json!([line(5.0)]), moves, settings).unwrap();
    let (version, lines, traits) = match facts(sale.order.understood).remove(0) {
        Fact::Image { version, lines, traits: Some(traits), .. }
        | Fact::Erp(ErpFact::Copy { version, lines, traits, .. }) => (version, lines, *traits),
        other => panic!("{other:?}"),
    };
    Image { version, lines, erp: traits.erp.clone().unwrap(), traits }
}

// An order without one of its lines would free the units of that line.
#[test]
fn an_order_is_read_with_all_its_lines_or_not_at_all() {
    let note = json!({ "id": 82, "product_id": false, "product_uom_qty": 0.0, "order_id": [57, "S00057"] });
    let (lines, moves) = (json!([line(2.0), note]), [step("assigned", (STOCK, CUSTOMER), 2)]);
    let said = |order: &Value, lines: &Value, moves| read_with(order, lines, moves, &settings());
    let image = facts(said(&sample(), &lines, &moves).unwrap().order.understood);
    let [Fact::Image { whole: true, lines: read, .. }] = &image[..] else { panic!("{image:?}") };
    let (listing, sku) = (Some("33".into()), Some("TEE-M".into()));
    assert_eq!(
        read,
        &[LineImage { id: "81".into(), listing, sku, quantity: 2, ..LineImage::default() }]
    );
    assert!(said(&sample(), &json!([lines[0]]), &moves).is_err());
    assert!(
        said(&with(sample(), "id", json!(58)), &lines, &moves).is_err(),
        "lines of another order"
    );
    let quotation = said(&with(sample(), "state", json!("draft")), &lines, &[]).unwrap();
    assert!(matches!(quotation.order.understood, ParseResult::Ignored(_)));
}

#[test]
fn answers_that_are_no_lists_of_sales_are_errors() {
    let lists = |orders: &str| {
        let [lines, moves, picked] = [const { "[]" }; 3].map(String::from);
        SaleLists { orders: orders.into(), lines, moves, picked }
    };
    let count = |orders| read(&lists(orders), &settings(), 0).map(|record| record.len());
    assert_eq!(count("[]"), Ok(0));
    assert_eq!(count(r#"[{"id":1},{"id":2}]"#), Ok(2));
    assert!(count(r#"[{"id":1},{"id":1}]"#).is_err());
    assert!(count(include_str!("../../samples/json2_error_401.json")).is_err());
}

// If a normal order were taken for a copy, it would commit nothing, and its units would be sold again. A sales team is
// a record with a name, and no text.
#[test]
fn only_marked_orders_are_of_other_channels() {
    let mut settings = shared();
    settings.mirrored.insert("team_id".into(), "Shopify".into());
    settings.returns.insert("amazon_order_ref".into());
    let origin = |field: &str, value: Value| {
        image(&json!({ field: value }), &[], &settings).erp.order.origin
    };
    assert_eq!(origin("client_order_ref", json!("SHOP-1001")), ErpOrigin::Marked);
    assert_eq!(origin("team_id", json!([4, "Shopify EU"])), ErpOrigin::Marked);
    assert_eq!(origin("amazon_order_ref", json!("902-1")), ErpOrigin::MarkedWithReturns);
    for reference in [json!("PO 4711"), json!("shop-1"), json!(""), json!(false)] {
        assert_eq!(origin("client_order_ref", reference), ErpOrigin::Unmarked);
    }
    assert_eq!(origin("team_id", json!([1, "Sales"])), ErpOrigin::Unmarked);
    assert_eq!(origin("amazon_order_ref", json!("")), ErpOrigin::Unmarked);
}

// Each connector writes the number in a way of its own. A copy whose number is not found counts twice.
#[test]
fn the_number_of_the_original_is_found_in_references() {
    for (field, text, number) in [
        ("client_order_ref", "4555003", Some("4555003")),
        ("client_order_ref", "SHOP-1001", Some("1001")),
        ("client_order_ref", "AMZ-114-0000000-7696012", Some("114-0000000-7696012")),
        ("origin", "Shopify #EU1001", Some("EU1001")),
        ("name", "#1001", Some("1001")),
        ("name", "S00057", None),
        ("client_order_ref", "Replacement for #1001", None),
    ] {
        let fields = with(json!({ "client_order_ref": false }), field, json!(text));
        let Image { traits, erp, .. } = image(&fields, &[], &settings());
        let found = traits
            .originals
            .iter()
            .any(|original_number| Some(original_number.number.as_str()) == number);
        assert!(found || number.is_none() && traits.originals.is_empty(), "{text}: {traits:?}");
        assert_eq!(erp.order.ordered.len(), usize::from(found), "{text}");
    }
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

/// The number of units that a line holds in an order of this state.
fn of(state: &str, moves: &[Value]) -> i64 {
    image(&json!({ "state": state }), moves, &settings())
        .lines
        .iter()
        .map(|line| line.quantity)
        .sum()
}

// If the sale held fewer units than were shipped, the others would count as returned. If it held more than are ever
// shipped, those could never be sold.
#[test]
fn a_line_holds_what_left_and_what_is_still_to_leave() {
    let out = |state, units| step(state, (STOCK, CUSTOMER), units);
    assert_eq!(of("sale", &[out("assigned", 5)]), 5);
    let partly = [out("done", 3), out("waiting", 2)];
    assert_eq!(of("sale", &partly), 5);
    let rest_cancelled = [out("done", 3), out("cancel", 2)];
    assert_eq!(of("cancel", &rest_cancelled), 3);
    assert_eq!(of("sale", &rest_cancelled), 3, "no backorder");
    assert_eq!(of("draft", &rest_cancelled), 3, "cancelled, and a quotation again");
    assert_eq!(of("sale", &[out("done", 7)]), 7, "more than was ordered");
    let dozens = with(out("assigned", 2), "product_qty", json!(24.0));
    assert_eq!(of("sale", &[dozens]), 24, "in the product's own unit");
    let back = step("done", (CUSTOMER, STOCK), 1);
    let exchanged = [out("done", 5), back, out("assigned", 1)];
    assert_eq!(of("sale", &exchanged), 6, "another in place of one that came back");
    assert_eq!(of("sale", &[out("cancel", 5)]), 0);
}

// Goods that a supplier or another warehouse ships leave no shelf of the ledger. If they were held here, they could
// never be sold.
#[test]
fn what_leaves_no_shelf_of_the_ledger_is_not_held() {
    assert_eq!(of("sale", &[]), 0, "the supplier has no order yet");
    for from in [SUPPLIER, ELSEWHERE] {
        for state in ["assigned", "done"] {
            assert_eq!(of("sale", &[step(state, (from, CUSTOMER), 5)]), 0, "{from} {state}");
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
    assert_eq!(of("sale", &[leads(pick(OUTPUT, "assigned")), ship(OUTPUT, "waiting")]), 5);
    assert_eq!(of("sale", &[pick(OUTPUT, "assigned")]), 5);
    assert_eq!(of("sale", &[leads(pick(OUTPUT, "done")), ship(OUTPUT, "assigned")]), 5);
    assert_eq!(of("sale", &[leads(pick(OUTPUT, "done")), ship(OUTPUT, "done")]), 5);
    // If the second shelf lies outside of the ledger, the goods have left once they are there, so the first step
    // ships them.
    assert_eq!(of("sale", &[leads(pick(ELSEWHERE, "assigned")), ship(ELSEWHERE, "waiting")]), 5);
    for last in ["assigned", "done"] {
        assert_eq!(of("sale", &[leads(pick(ELSEWHERE, "done")), ship(ELSEWHERE, last)]), 5);
    }
    // A move of returned goods back to the shelf does not lead to a customer.
    let put =
        with(step("assigned", (OUTPUT, STOCK), 1), "location_final_id", json!([STOCK, "Stock"]));
    assert_eq!(of("sale", &[ship(STOCK, "done"), put]), 5);
}

// A kit has no stock. If it were committed as itself, its components would stay on sale. Half a metre of string must
// not keep the others on sale either.
#[test]
fn a_kit_is_held_as_its_components() {
    let part = |product: u64, units: f64| {
        let one =
            with(step("assigned", (STOCK, CUSTOMER), 0), "product_id", json!([product, "Part"]));
        with(one, "product_qty", json!(units))
    };
    let lines =
        image(&json!({}), &[part(76, 2.0), part(77, 4.0), part(78, 0.5)], &settings()).lines;
    let lines: Vec<_> = lines.iter().map(|line| (line.id.as_str(), line.quantity)).collect();
    assert_eq!(lines, [("81/76", 2), ("81/77", 4), ("81/78", 0)]);
}

// A sale of another warehouse must not lower this one's shops, and a return may arrive at a third place.
#[test]
fn shipments_and_returns_have_their_own_locations() {
    let moves = [step("done", (20, CUSTOMER), 3), step("done", (CUSTOMER, STOCK), 1)];
    let erp = image(&json!({}), &moves, &settings()).erp;
    let moves: Vec<_> =
        erp.moves.iter().map(|one| (one.is_return, one.quantity, one.location.as_str())).collect();
    assert_eq!(moves, [(false, 3, "berlin"), (true, 1, "main")]);
    assert_eq!((erp.locations[0].location.as_str(), erp.order.has_shipped), ("berlin", true));
}

// Closing a delivery does not change the order's own time, and Odoo's times are whole seconds. With the same version,
// the image with more units would count.
#[test]
fn an_image_is_as_new_as_its_deliveries() {
    let version = |state: &str, written: &str| {
        let one = with(step(state, (STOCK, CUSTOMER), 2), "write_date", json!(written));
        image(&json!({}), &[one], &settings()).version
    };
    let confirmed = version("assigned", "2026-11-20 14:00:00");
    let cancelled = version("cancel", "2026-11-20 15:00:00");
    assert!(THREE < confirmed && confirmed < cancelled && cancelled < THREE + 1_000);
    assert!(version("assigned", "2026-11-20 16:00:00") > THREE + HOUR);
}

// A copy whose name alone has the number would count twice. Odoo's own numbers would match a shop's by chance.
#[test]
fn the_name_of_a_sale_may_be_its_originals_number() {
    let traits = |name: &str| {
        let fields = json!({ "name": name, "client_order_ref": false, "origin": false });
        image(&fields, &[], &settings()).traits
    };
    assert_eq!(traits("WC4555001").originals[0].number, "4555001");
    let own = traits("S10023");
    assert_eq!((own.originals.len(), own.name.as_deref()), (0, Some("S10023")));
}

// Its goods go back by a transfer that names no sale, so the order would stay one-sided.
#[test]
fn a_sale_that_is_cancelled_after_picking_says_so() {
    for (state, to, expected) in
        [("cancel", ELSEWHERE, true), ("sale", ELSEWHERE, false), ("cancel", CUSTOMER, false)]
    {
        let read = image(&json!({ "state": state }), &[step("done", (STOCK, to), 5)], &settings());
        assert_eq!(read.erp.order.is_cancelled_after_picking, expected, "{state} {to}");
    }
}
