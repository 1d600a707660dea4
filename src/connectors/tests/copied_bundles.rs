//! Promise: a bundle counts once, also if an app copies it into another shop as its components.

use serde_json::{Value, json};
use state::Amount;
use state::command::{Command, SkuSettings};

use super::order_ends::{
    AMAZON_NUMBER, Told, at, item, levels, mugs, played_after, refund, sequences, store,
    store_order, webshop_event, woo,
};

/// A line's SKU, and its ordered, shipped and returned units.
type Line = (&'static str, [i64; 3]);

/// An order at Amazon, or its copy at an adapter.
fn order(channel: &'static str, minute: u64, lines: &[Line]) -> Told {
    let lines = lines.iter().map(|(sku, [quantity, fulfilled, returned])| {
        json!({ "id": sku, "sku": sku, "quantity": quantity, "fulfilled": fulfilled, "returned": returned })
    });
    let mut data = json!({ "order": AMAZON_NUMBER, "lines": lines.collect::<Vec<Value>>() });
    if channel != "amazon" {
        data["order"] = "5".into();
        data["copy_of"] = json!({ "channel": "amazon", "order": AMAZON_NUMBER });
    }
    (channel, webshop_event("order.updated", &at(minute), &data).1)
}

fn original(minute: u64, lines: &[Line]) -> Told {
    order("amazon", minute, lines)
}

fn copy(minute: u64, lines: &[Line]) -> Told {
    order("webshop", minute, lines)
}

/// Asserts the units on hand and committed of mugs and caps, in any order of arrival. A `SET` has 2 mugs and a cap.
#[track_caller]
fn ends(told: &[&Told], expected: [(i64, i64); 2]) {
    let components = Some(vec![("CAP".into(), Amount::ONE), ("MUG".into(), Amount::ONE * 2)]);
    let settings = SkuSettings { components, ..SkuSettings::default() };
    let kit = Command::Map { sku: "SET".into(), settings };
    let create = |sku: &str| Command::Map { sku: sku.into(), settings: SkuSettings::default() };
    for sequence in sequences(told) {
        let state = played_after(vec![create("MUG"), create("CAP"), kit.clone()], &sequence);
        assert!(state.data().kits.components("SET").is_some());
        let levels = levels(&state);
        let found = ["MUG", "CAP"].map(|sku| levels.get(sku).copied().unwrap_or_default());
        assert_eq!(found, expected, "{sequence:#?}");
    }
}

const OPEN: [(i64, i64); 2] = [(0, 2), (0, 1)];
const GONE: [(i64, i64); 2] = [(-2, 0), (-1, 0)];
const SET: &[Line] = &[("SET", [1, 0, 0])];
const COMPONENTS: &[Line] = &[("MUG", [2, 0, 0]), ("CAP", [1, 0, 0])];

fn in_store(minute: u64) -> Told {
    let cap = json!({ "id": 2, "variant_id": 502, "sku": "CAP", "quantity": 1 });
    let named = json!({ "source_name": "amazon", "source_identifier": AMAZON_NUMBER });
    store_order(minute, &[mugs(2), cap], &named)
}

#[test]
fn each_kind_of_shop_may_have_the_components() {
    let mut cap = item("CAP", 1);
    cap["id"] = 10.into();
    let meta = json!({ "meta_data": [{ "key": "_amazon_order_id", "value": AMAZON_NUMBER }] });
    let in_woo = woo(1, "processing", &[item("MUG", 2), cap], &meta);
    for copied in [&in_store(1), &in_woo, &copy(1, COMPONENTS)] {
        ends(&[&original(0, SET), copied], OPEN);
    }
    ends(&[&original(0, SET), &in_store(1), &in_woo], OPEN);
    ends(&[&original(0, COMPONENTS), &copy(1, SET)], OPEN);
}

#[test]
fn units_beyond_the_bundle_count() {
    let sold = original(0, &[("SET", [1, 0, 0]), ("MUG", [1, 0, 0])]);
    for (copied, mugs) in [(1, 3), (3, 3), (5, 5)] {
        ends(
            &[&sold, &copy(1, &[("MUG", [copied, 0, 0]), ("CAP", [1, 0, 0])])],
            [(0, mugs), (0, 1)],
        );
    }
    // The copy has the bundle itself, so its mugs are further ones.
    ends(
        &[&original(0, SET), &copy(1, &[("SET", [1, 0, 0]), ("MUG", [2, 0, 0])])],
        [(0, 4), (0, 1)],
    );
    // The copy's shop does not sell caps.
    ends(&[&original(0, SET), &copy(1, &[("MUG", [2, 0, 0])])], OPEN);
}

#[test]
fn either_order_ships_and_returns_the_bundle_once() {
    let (sold, copied) = (original(0, SET), copy(1, COMPONENTS));
    let shipped = original(3, &[("SET", [1, 1, 0])]);
    let left = copy(2, &[("MUG", [2, 2, 0]), ("CAP", [1, 1, 0])]);
    ends(&[&sold, &copied, &left], GONE);
    ends(&[&sold, &copied, &shipped], GONE);
    ends(&[&copied, &left, &shipped], GONE);
    ends(
        &[&shipped, &left, &copy(4, &[("MUG", [2, 2, 1]), ("CAP", [1, 1, 0])])],
        [(-1, 0), (-1, 0)],
    );
    ends(&[&shipped, &left, &copy(4, &[("MUG", [2, 2, 2]), ("CAP", [1, 1, 1])])], [(0, 0); 2]);
    // The bundle stays committed until all its components have left.
    ends(&[&sold, &copy(2, &[("MUG", [2, 2, 0]), ("CAP", [1, 0, 0])])], OPEN);
}

#[test]
fn the_units_are_free_once_both_orders_are_cancelled() {
    let (sold, cancelled) = (original(0, SET), original(2, &[("SET", [0, 0, 0])]));
    ends(&[&sold, &copy(1, COMPONENTS), &cancelled], OPEN);
    ends(&[&sold, &copy(1, COMPONENTS), &copy(3, &[])], OPEN);
    ends(&[&sold, &copy(1, COMPONENTS), &cancelled, &copy(3, &[])], [(0, 0); 2]);
    let not_restocked = store("refunds/create", &refund(3, 2, "no_restock"));
    ends(&[&sold, &in_store(1), &cancelled, &not_restocked], [(0, 0), (0, 1)]);
}
