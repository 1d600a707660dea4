//! Promise: a sale means the same in each version of Odoo, although fields were renamed.
//!
//! The records have the shape in which Odoo 16.0, 18.0 and 19.0 answered `search_read`. The shape of Odoo 20 follows
//! the list of changed fields in `OpenUpgrade` (stock 20.0.1.1).

use http::HeaderMap;
use parsing::{ParseResult, Verified};
use serde_json::{Value, json};
use types::fact::Fact;

use crate::odoo::parser::sales::{SaleLists, read};
use crate::odoo::parser::tests::database::settings;
use crate::odoo::parser::{MoveSettings, parse};

/// The names of fields in a version.
struct Names {
    version: &'static str,
    /// The field with the units that a move moved.
    done: &'static str,
    /// The field with the final destination of a move.
    ends: Option<&'static str>,
}

fn versions() -> [Names; 3] {
    [
        Names { version: "16", done: "quantity_done", ends: None },
        Names { version: "18 and 19", done: "quantity", ends: Some("location_final_id") },
        Names { version: "20", done: "quantity", ends: Some("forecasted_location_id") },
    ]
}

/// A move of tees from the shelf to the customer, or to the place where they are packed.
fn tees(names: &Names, (id, state): (u64, &str), (units, done): (f64, f64), to: u64) -> Value {
    let mut record = json!({
        "id": id, "product_id": [33, "[TEE-M] Tee"], "product_uom_qty": units, "product_qty": units, "state": state,
        "location_id": [8, "WH/Stock"], "location_dest_id": [to, "there"], "sale_line_id": [2, "S00001 - [TEE-M] Tee"],
        "origin": "S00001", "reference": "WH/OUT/00001", "is_inventory": false, "date": "2026-12-23 17:31:05",
        "write_date": "2026-12-23 17:31:05", "move_dest_ids": [],
    });
    record[names.done] = json!(done);
    if let Some(ends) = names.ends {
        record[ends] = json!([5, "Partners/Customers"]);
    }
    record
}

/// The units that a line of two dozen tees holds, and those of them that have left.
fn held(settings: &MoveSettings, moves: &[Value]) -> (i64, i64) {
    let order = json!([{ "id": 1, "name": "S00001", "state": "sale", "order_line": [2],
        "write_date": "2026-12-23 17:31:03" }]);
    let line = json!([{ "id": 2, "order_id": [1, "S00001"], "product_id": [33, "Tee"], "product_uom_qty": 2.0 }]);
    let lists = SaleLists {
        orders: order.to_string(),
        lines: line.to_string(),
        moves: json!(moves).to_string(),
        picked: "[]".into(),
    };
    let sale = read(&lists, settings, 0).unwrap().pop().unwrap().unwrap();
    let facts = crate::tests::payloads::facts(sale.order.understood);
    let [Fact::Image { lines, traits: Some(traits), .. }] = &facts[..] else { panic!("{facts:?}") };
    (lines[0].quantity, traits.erp.as_ref().unwrap().moves.iter().map(|one| one.quantity).sum())
}

// Until Odoo 16, another field counts the units that left. If it were not read, delivered units would stay on the
// shelf.
#[test]
fn a_sale_holds_and_ships_the_same_units_in_each_version() {
    for names in versions() {
        let planned = tees(&names, (5, "assigned"), (24.0, 0.0), 5);
        assert_eq!(held(&settings(), &[planned]), (24, 0), "{}", names.version);
        let two = tees(&names, (5, "done"), (2.0, 2.0), 5);
        let rest = tees(&names, (8, "assigned"), (22.0, 0.0), 5);
        assert_eq!(held(&settings(), &[two, rest]), (24, 2), "{}", names.version);
    }
}

// Since Odoo 18, the last step of a delivery may be planned only once the step before it is done. The move itself
// names its final destination. If only one name of that field were known, a sale would hold nothing while it is
// packed.
#[test]
fn a_sale_that_is_packed_first_is_held_whatever_its_end_is_called() {
    let mut settings = settings();
    settings.locations.insert(9, "main".into());
    for names in versions().into_iter().filter(|names| names.ends.is_some()) {
        let pick = tees(&names, (5, "assigned"), (24.0, 0.0), 9);
        assert_eq!(held(&settings, &[pick]), (24, 0), "{}", names.version);
    }
}

// Odoo 17 and 18 send a webhook before they commit its transaction. At that moment a poll still shows the old
// quantity. A node that has already booked the move would then correct a quantity that is right: 8 units were
// received, and 16 were counted.
#[test]
fn a_move_that_is_not_final_is_left_to_polls() {
    let mut webhook = tees(&versions()[1], (5, "done"), (2.0, 2.0), 5);
    webhook["_model"] = json!("stock.move");
    for field in ["product_id", "location_id", "location_dest_id", "sale_line_id"] {
        webhook[field] = webhook[field][0].take();
    }
    let said = |early, polled| {
        let settings = MoveSettings { polled, early, ..settings() };
        let body = webhook.to_string();
        parse(&HeaderMap::new(), Verified::before(body.as_bytes()), &settings).understood
    };
    assert!(matches!(said(true, true), ParseResult::Ignored(reason) if reason.contains("final")));
    assert!(matches!(said(false, true), ParseResult::Facts(_)));
    assert!(matches!(said(true, false), ParseResult::Facts(_)), "nobody else tells it");
}
