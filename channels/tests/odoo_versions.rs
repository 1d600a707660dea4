//! Promise: a sale means the same in each version of Odoo, although fields were renamed and factors inverted.
//!
//! The records have the shape in which Odoo 16.0, 18.0 and 19.0 answered `search_read`. The shape of Odoo 20 follows
//! the list of changed fields in `OpenUpgrade` (stock 20.0.1.1).

use crate::database::settings;
use channels::odoo::sales::{SaleLists, read};
use channels::odoo::{MoveSettings, parse, poll};
use channels::poll::PolledRecord;
use channels::{Understood, Verified};
use http::HeaderMap;
use serde_json::{Value, json};
use state::command::Fact;
use state::ledger::MovementKind;

/// The names of fields and values in a version.
struct Names {
    version: &'static str,
    /// The type of goods that are kept in stock.
    goods: &'static str,
    /// The field with the units that a move moved.
    done: &'static str,
    /// The field with the unit of a sale's line.
    unit: &'static str,
    /// The number of pieces in a dozen.
    factors: Value,
    /// The field with the final destination of a move.
    ends: Option<&'static str>,
}

fn versions() -> [Names; 4] {
    let (divided, multiplied) = (json!({ "factor_inv": 12.0 }), json!({ "factor": 12.0 }));
    let names = |version, goods, done, unit, factors: &Value, ends| Names {
        version,
        goods,
        done,
        unit,
        factors: factors.clone(),
        ends,
    };
    [
        names("16", "product", "quantity_done", "product_uom", &divided, None),
        names("18", "consu", "quantity", "product_uom", &divided, Some("location_final_id")),
        names("19", "consu", "quantity", "product_uom_id", &multiplied, Some("location_final_id")),
        names(
            "20",
            "consu",
            "quantity",
            "product_uom_id",
            &multiplied,
            Some("forecasted_location_id"),
        ),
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

/// The units that two lines hold: two dozen tees, and a dozen ropes whose delivery is not planned yet.
fn held(names: &Names, settings: &MoveSettings, moves: &[Value]) -> Vec<i64> {
    let order = json!([{ "id": 1, "name": "S00001", "state": "sale", "order_line": [2, 3],
        "write_date": "2026-12-23 17:31:03" }]);
    let line = |id: u64, product: u64, dozens: f64| {
        let mut line = json!({ "id": id, "order_id": [1, "S00001"], "product_id": [product, "Tee"],
            "product_uom_qty": dozens });
        line[names.unit] = json!([2, "Dozens"]);
        line
    };
    let product = |id: u64| json!({ "id": id, "type": names.goods, "uom_id": [1, "Units"] });
    let mut dozen = names.factors.clone();
    dozen["id"] = json!(2);
    let mut unit = dozen.clone();
    for (name, factor) in unit.as_object_mut().unwrap() {
        *factor = if name == "id" { json!(1) } else { json!(1.0) };
    }
    let lists = SaleLists {
        orders: order.to_string(),
        lines: json!([line(2, 33, 2.0), line(3, 34, 1.0)]).to_string(),
        products: json!([product(33), product(34)]).to_string(),
        units: json!([unit, dozen]).to_string(),
        moves: json!(moves).to_string(),
        picked: "[]".into(),
    };
    let record = read(&lists, settings, |_| 0).unwrap().pop().unwrap().unwrap();
    match &facts(&record)[..] {
        [Fact::Image { lines, .. }] => lines.iter().map(|line| line.quantity).collect(),
        other => panic!("{}: {other:?}", names.version),
    }
}

fn facts(record: &PolledRecord) -> Vec<Fact> {
    match &record.understood {
        Understood::Facts(facts) => facts.clone(),
        other => panic!("{other:?}"),
    }
}

// Odoo 16 gives stored goods the type `product`. If they were left out because of that, a sale would hold nothing,
// and its units would be on sale elsewhere until it is shipped. And the factor of a dozen in Odoo 18 is the inverse
// of that in Odoo 19.
#[test]
fn a_sale_holds_the_same_units_in_each_version() {
    for names in versions() {
        let planned = tees(&names, (5, "assigned"), (24.0, 0.0), 5);
        assert_eq!(held(&names, &settings(), &[planned]), [24, 12], "{}", names.version);
        let two = tees(&names, (5, "done"), (2.0, 2.0), 5);
        let rest = tees(&names, (8, "assigned"), (22.0, 0.0), 5);
        assert_eq!(held(&names, &settings(), &[two, rest]), [24, 12], "{}", names.version);
    }
}

// Until Odoo 16, another field counts the units that left. If it were not read, delivered units would stay on the
// shelf.
#[test]
fn a_delivery_ships_the_same_units_in_each_version() {
    for names in versions() {
        let moves = json!([tees(&names, (5, "done"), (2.0, 2.0), 5)]).to_string();
        let page = poll::moves(moves.as_bytes(), b"[]", &settings()).unwrap();
        let facts = facts(&page.records[0]);
        let units = facts.iter().find_map(|fact| match fact {
            Fact::Moved(shipped) => Some((shipped.kind, shipped.quantity)),
            _ => None,
        });
        assert_eq!(units, Some((MovementKind::Fulfilment, 2)), "{}", names.version);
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
        assert_eq!(held(&names, &settings, &[pick]), [24, 12], "{}", names.version);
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
        let settings = MoveSettings { early, polled, ..settings() };
        let body = webhook.to_string();
        parse(&HeaderMap::new(), Verified::before(body.as_bytes()), &settings).understood
    };
    assert!(matches!(said(true, true), Understood::Ignored(why) if why.contains("final")));
    assert!(matches!(said(false, true), Understood::Facts(_)));
    assert!(matches!(said(true, false), Understood::Facts(_)), "nobody else tells it");
}
