//! Promise: a poll says which units are free, and leaves out those that the ledger commits with their orders.

use parsing::ParseResult;
use parsing::kits::{Kit, Product};
use parsing::poll::RecordsPage;
use serde_json::{Value, json};
use types::erp::{ErpFact, FreeStock, OpenMove};
use types::fact::Fact;
use types::limits::OPEN_MOVES_MAX;

use super::database::{settings, tree};
use crate::odoo::parser::stock::{self, Deduction, StockLists};
use crate::odoo::parser::tills::{self, TillLists};
use crate::odoo::parser::{MoveSettings, poll};

const STOCK: u64 = 8;
/// A location within the stock, and one outside of the ledger.
const PACKING: u64 = 18;
const INPUT: u64 = 30;
const VENDORS: u64 = 4;
const CUSTOMERS: u64 = 5;

/// Parses products, quants, expired quants and open moves.
pub(super) fn read(lists: [Value; 4], settings: &MoveSettings) -> RecordsPage {
    read_after(Deduction::Reserved, lists, settings)
}

fn read_after(deduction: Deduction, lists: [Value; 4], settings: &MoveSettings) -> RecordsPage {
    let [products, quants, expired, moves] = lists.map(|list| list.to_string());
    stock::read(&StockLists { products, quants, expired, moves, deduction }, settings).unwrap()
}

/// A move whose demand is reserved.
fn step(id: u64, (from, to): (u64, u64), units: f64, more: &Value) -> Value {
    let mut one = json!({ "id": id, "product_id": [33, "[TEA] Tea"], "product_qty": units, "product_uom_qty": units,
        "quantity": units, "location_id": [from, "x"], "location_dest_id": [to, "x"], "move_dest_ids": [],
        "sale_line_id": false, "origin": false, "reference": format!("WH/{id}"), "date": "2026-11-20 15:00:00" });
    one.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    one
}

fn open(id: u64, reference: &str, units: i64) -> OpenMove {
    OpenMove { id: format!("stock.move/{id}"), reference: reference.into(), units }
}

/// The free stock at `main`. A quant has units and reserved units. The second is expired.
fn free(quants: &[(f64, f64)], moves: &[Value], is_active: bool) -> FreeStock {
    free_after(Deduction::Reserved, quants, moves, is_active)
}

fn free_after(
    deduction: Deduction,
    quants: &[(f64, f64)],
    moves: &[Value],
    is_active: bool,
) -> FreeStock {
    let quants = (1..).zip(quants).map(|(id, (units, reserved))| {
        json!({ "id": id, "product_id": 33, "location_id": STOCK, "quantity": units, "reserved_quantity": reserved,
            "write_date": "2026-11-20 15:00:00" })
    });
    let products = json!([{ "id": 33, "is_storable": true, "active": is_active }]);
    let settings = MoveSettings { tree: tree(&[(PACKING, STOCK)]), ..settings() };
    let mut page = read_after(
        deduction,
        [products, quants.collect(), json!([{ "id": 2 }]), json!(moves)],
        &settings,
    );
    let ParseResult::Facts(facts) = page.records.pop().unwrap().understood else { panic!("none") };
    let [Fact::Erp(ErpFact::OnHand { rows, .. })] = &facts[..] else { panic!("{facts:?}") };
    rows.iter().find(|row| row.location == "main").unwrap().free.clone().unwrap()
}

// The units of sales and of deliveries are committed. Listed here too, they would be deducted twice.
#[test]
fn only_reservations_without_an_order_are_listed() {
    let moves = [
        step(1, (STOCK, CUSTOMERS), 2.0, &json!({ "sale_line_id": [7, "S1"] })),
        step(2, (STOCK, CUSTOMERS), 3.0, &json!({ "origin": "stockraft/shop/1" })),
        // One dozen of two is reserved.
        step(3, (STOCK, INPUT), 24.0, &json!({ "product_uom_qty": 2.0, "quantity": 1.0 })),
        // Odoo 17 names the sale in the last step only.
        step(4, (STOCK, PACKING), 1.0, &json!({ "move_dest_ids": [5] })),
        step(5, (PACKING, CUSTOMERS), 1.0, &json!({ "sale_line_id": [8, "S2"], "quantity": 0.0 })),
    ];
    let reservations = vec![open(3, "WH/3", 12)];
    let expected =
        FreeStock { units: 4.into(), reservations, expired: 10.into(), ..FreeStock::default() };
    assert_eq!(free(&[(20.0, 16.0), (12.0, 2.0)], &moves, true), expected);
    let archived = FreeStock { units: 0.into(), archived: 4.into(), ..expected };
    assert_eq!(free(&[(20.0, 16.0), (12.0, 2.0)], &moves, false), archived);
}

// A sale of 2.5 commits 2. The ledger needs the rest to take it off sale.
#[test]
fn the_reserved_part_of_a_unit_is_reported() {
    let sale = [step(1, (STOCK, CUSTOMERS), 2.5, &json!({ "sale_line_id": [7, "S1"] }))];
    let FreeStock { units, ordered, other, .. } = free(&[(20.1, 2.5)], &sale, true);
    let ordered = ordered.unwrap();
    assert_eq!(format!("{units} {} {} {other}", ordered.units, ordered.remainders), "17.6 2 0.5 0");
}

// Without its remainder, the ledger would leave Odoo's quantity by one unit with every other move.
#[test]
fn a_move_of_a_fraction_is_rounded_and_says_so() {
    let done = json!([step(1, (STOCK, INPUT), 19.75, &json!({ "state": "done" }))]).to_string();
    let facts = |polled| {
        let page = poll::moves(done.as_bytes(), b"[]", &MoveSettings { polled, ..settings() });
        let facts = page.unwrap().records.into_iter().flat_map(|record| match record.understood {
            ParseResult::Facts(facts) => facts,
            other => panic!("{other:?}"),
        });
        facts.collect::<Vec<_>>()
    };
    let [_, Fact::Moved(moved), Fact::Erp(ErpFact::Rounded { location, .. })] = &facts(true)[..]
    else {
        panic!("{:?}", facts(true))
    };
    assert_eq!((moved.quantity, location.as_str()), (-19, "main"));
    assert!(matches!(&facts(false)[1], Fact::Moved(moved) if moved.quantity == -20));
}

// A receipt in two steps must be incoming once, whether Odoo plans its second step at once or later.
#[test]
fn a_purchase_is_incoming_once() {
    let order = |name: &str| json!({ "origin": name });
    let moves = [
        step(1, (VENDORS, STOCK), 30.0, &order("P1")),
        step(
            2,
            (VENDORS, INPUT),
            5.0,
            &json!({ "origin": "P2", "location_final_id": [STOCK, "x"] }),
        ),
        step(
            3,
            (VENDORS, INPUT),
            6.0,
            &json!({ "location_final_id": [STOCK, "x"], "move_dest_ids": [4] }),
        ),
        step(4, (INPUT, STOCK), 6.5, &json!({})),
        step(5, (VENDORS, CUSTOMERS), 7.0, &order("P5")),
        step(6, (INPUT, STOCK), 8.0, &json!({ "origin_returned_move_id": [1, "x"] })),
    ];
    let expected = [open(1, "P1", 30), open(2, "P2", 5), open(4, "WH/4", 6)];
    assert_eq!(free(&[], &moves, true).incoming, expected);
}

#[test]
fn long_lists_are_bounded_and_keep_their_units() {
    let both = |id| {
        [
            step(id, (STOCK, INPUT), 1.0, &json!({})),
            step(id + 100, (VENDORS, STOCK), 1.0, &json!({})),
        ]
    };
    let found = free(&[(90.0, 60.0)], &(1..=60).flat_map(both).collect::<Vec<_>>(), true);
    assert_eq!((found.reservations.len(), found.other), (OPEN_MOVES_MAX, 10.into()));
    assert_eq!(
        (found.incoming.len(), found.incoming[OPEN_MOVES_MAX].units),
        (OPEN_MOVES_MAX + 1, 10)
    );
}

/// A master's free stock at `main`.
fn unpromised(quants: &[(f64, f64)], moves: &[Value]) -> FreeStock {
    free_after(Deduction::Demand(Vec::new()), quants, moves, true)
}

// A confirmed delivery takes its units before it reserves them. A move to another shelf does not.
#[test]
fn a_master_deducts_unreserved_demand() {
    let moves = [
        step(1, (STOCK, CUSTOMERS), 9.0, &json!({ "quantity": 2.0 })),
        step(2, (STOCK, CUSTOMERS), 3.0, &json!({ "quantity": 0.0, "sale_line_id": 7 })),
        step(3, (STOCK, PACKING), 8.0, &json!({ "quantity": 1.0 })),
    ];
    // Two of the reserved units are expired.
    let quants = [(30.0, 1.0), (6.0, 2.0)];
    let reservations = vec![open(1, "WH/1", 2), open(3, "WH/3", 1)];
    let pushed =
        FreeStock { units: 29.into(), reservations, expired: 4.into(), ..FreeStock::default() };
    assert_eq!(free(&quants, &moves, true), pushed);
    let master = FreeStock { units: 19.into(), promised: vec![open(1, "WH/1", 7)], ..pushed };
    assert_eq!(unpromised(&quants, &moves), master);
    // Odoo 19 kept a reservation after a validation that overlapped a sale.
    assert_eq!(unpromised(&[(24.0, 1.0)], &[]).units, 24);
    let negative = unpromised(&[(-4.0, 0.0)], &moves);
    assert_eq!((negative.units.floor(), negative.promised_units()), (0, 7));
}

// Each step of a route has the whole demand.
#[test]
fn a_route_is_deducted_once() {
    let link = |id: u64, ends: (u64, u64), reserved: f64| {
        step(id, ends, 5.0, &json!({ "quantity": reserved, "move_dest_ids": [id + 1] }))
    };
    let (pick, wrap, ship) = ((STOCK, PACKING), (PACKING, PACKING), (PACKING, CUSTOMERS));
    for reserved in [0.0, 2.0, 5.0] {
        let pushed = json!({ "quantity": reserved, "location_final_id": CUSTOMERS });
        for moves in [
            vec![link(1, pick, reserved), link(2, ship, 0.0)],
            vec![link(1, pick, reserved), link(2, wrap, 0.0), link(3, ship, 0.0)],
            vec![step(1, pick, 5.0, &pushed)],
            vec![link(1, (STOCK, INPUT), reserved), link(2, (INPUT, CUSTOMERS), 0.0)],
            vec![
                link(1, (STOCK, INPUT), reserved),
                link(2, (INPUT, PACKING), 0.0),
                link(3, ship, 0.0),
            ],
            vec![link(1, (VENDORS, PACKING), 5.0), link(2, ship, reserved)],
        ] {
            let found = unpromised(&[(20.0, reserved)], &moves);
            let listed = found.taken().floor() + found.promised_units();
            assert_eq!((found.units.floor(), listed), (15, 5), "{moves:?}");
        }
    }
}

// A kit has no stock of its own, and a refund of an earlier session is not on hand yet.
#[test]
fn till_sales_count_by_component_and_less_their_refunds() {
    let lines = [(1, 1, 33, 3), (2, 1, 40, 2), (3, 1, 33, -1), (4, 2, 33, -4), (5, 3, 33, 9)];
    let lines = lines.map(|(id, order, product, units)| {
        json!({ "id": id, "order_id": order, "product_id": product, "qty": units })
    });
    let orders = [1, 2].map(|id| json!({ "id": id, "session_id": [id, "POS"] }));
    let [lines, orders, tills, operations] =
        [json!(lines), json!(orders), json!([]), json!([])].map(|list| list.to_string());
    let product = |id: &str| Product { listing: id.into(), sku: None };
    let kit = Kit { product: product("40"), parts: Ok([(product("33"), 2.0)].into()) };
    let sales = tills::read(&TillLists { lines, orders, tills, operations }, &[kit]).unwrap();
    let found = free_after(Deduction::Demand(sales), &[(20.0, 0.0)], &[], true);
    let sold = OpenMove { id: "pos.session/1".into(), reference: "POS".into(), units: 6 };
    assert_eq!((found.units.floor(), found.reservations), (14, vec![sold]));
}
