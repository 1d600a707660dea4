//! Promise: what a real `WooCommerce` and a real Odoo send changes the ledger as it changed their own stock.
//!
//! `recorded/` holds webhooks that `WooCommerce` 11.0.1 sent, without addresses and prices, and those of automation rules
//! of Odoo 19. With each line `WooCommerce` says how many units it has taken off for it: `_reduced_stock`.

use http::HeaderMap;
use parsing::{ParseResult, Verified};
use serde_json::Value;
use types::fact::Fact;
use types::movement::{MovementKind, StockMove};

use crate::odoo;
use crate::odoo::parser::{LocationTree, MoveSettings};
use crate::tests::common::parsed;
use crate::tests::payloads::facts;

/// Recorded quantities have a decimal point.
fn whole(units: f64) -> i64 {
    format!("{units:.0}").parse().unwrap()
}

/// The units that the shop took off for a line. A part of a unit counts as one.
fn reduced(line: &Value) -> i64 {
    let meta = line["meta_data"].as_array().unwrap().iter();
    let reduced = meta.filter(|meta| meta["key"] == "_reduced_stock").map(|meta| &meta["value"]);
    let units = reduced.map(|value| value.as_str().unwrap().parse::<f64>().unwrap().ceil());
    whole(units.sum::<f64>().abs())
}

// The shop sells what it has left. If the ledger took off another number, it would push a wrong quantity.
#[test]
fn the_ledger_takes_off_what_the_shop_took_off() {
    let sent: Value = serde_json::from_str(include_str!(
        "../woocommerce/parser/tests/recorded/woocommerce-11.json"
    ))
    .unwrap();
    for sent in sent.as_array().unwrap() {
        let (what, topic) = (&sent["what"], sent["topic"].as_str().unwrap());
        let body = sent["body"].to_string();
        let said =
            parsed(crate::tests::common::woo, &[("x-wc-webhook-topic", topic)], body.as_bytes())
                .understood;
        let facts = facts(said);
        let [Fact::Image { order, lines, .. }, ..] = &facts[..] else {
            panic!("{what}: {facts:?}")
        };
        assert_eq!(*order, sent["body"]["id"].to_string());
        for line in sent["body"]["line_items"].as_array().unwrap() {
            // The shop counts no e-books. The ledger does if somebody wants it to.
            if line["sku"] == "EBOOK" {
                continue;
            }
            let id = line["id"].to_string();
            let image = lines.iter().find(|image| image.id == id);
            let held = image.map_or(0, |image| image.quantity - image.returned);
            assert_eq!(held, reduced(line), "{what}: {line}\n{image:?}");
        }
    }
}

/// The shelf of the Odoo database, its only location in the ledger.
const SHELF: u64 = 5;

/// The change of the units on the shelf by a movement.
fn change(moved: &StockMove) -> i64 {
    match moved.kind {
        MovementKind::Receipt | MovementKind::Return | MovementKind::Adjustment => moved.quantity,
        MovementKind::Fulfilment => -moved.quantity,
        // The units leave with the shipment.
        MovementKind::Sale => 0,
        other => panic!("{other:?} in {moved:?}"),
    }
}

// Deliveries in one and two steps, a return, receipts, counts, production, scrap and a return to the vendor. If one of
// them were booked the wrong way round, the ledger would be wrong by twice its units.
#[test]
fn each_move_changes_the_shelf_as_it_did_in_odoo() {
    let tree = LocationTree::default();
    tree.set(Some((1..100).map(|id| (id, [id].into())).collect()));
    let locations = [(SHELF, "main".to_string())].into();
    let settings =
        MoveSettings { locations, tree, customers: [2].into(), ..MoveSettings::default() };
    let parse =
        |headers: &HeaderMap, body: Verified<'_>| odoo::parser::parse(headers, body, &settings);
    let sent: Value =
        serde_json::from_str(include_str!("../odoo/parser/tests/recorded/odoo-19.json")).unwrap();
    let (mut orders, mut booked) = (Vec::new(), 0);
    for sent in sent.as_array().unwrap() {
        let mut changed = 0;
        match parsed(parse, &[], sent.to_string().as_bytes()).understood {
            // The node's own pushes are in the ledger already.
            ParseResult::Ignored(_) if sent["reference"] == odoo::parser::OWN_ADJUSTMENT => {
                continue;
            }
            ParseResult::Ignored(_) => {}
            other => {
                for fact in facts(other) {
                    match fact {
                        Fact::Moved(moved) => changed += change(&moved),
                        Fact::Reload { order, .. } => orders.push(order),
                        other => panic!("{sent}: {other:?}"),
                    }
                }
            }
        }
        let at = |end: &str| i64::from(sent[end] == SHELF);
        let units = whole(sent["product_qty"].as_f64().unwrap_or_default());
        assert_eq!(changed, units * (at("location_dest_id") - at("location_id")), "{sent}");
        booked += i64::from(changed != 0);
    }
    // A webhook of a sale does not say what was sold, so the order is fetched.
    assert_eq!((booked, orders), (11, ["4", "5", "7"].map(String::from).into()));
}
