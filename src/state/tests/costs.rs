//! Promise: a SKU follows the unit cost of one listing, and keeps its earlier costs.

use state::changes::ChangeStep;
use state::command::Command;
use state::limits::{HOUR_MS, PAST_COSTS_MAX};
use state::skus::SkuEdit;

use crate::common::{Node, START, catalogue, definition, delivery, segment, skus};

// The stock value would change with each reading of two shops that disagree.
#[test]
fn the_first_listing_with_a_cost_is_followed_until_it_is_deleted() {
    let mut node = Node::started();
    for name in ["a", "b"] {
        node.put_channel(name, definition("main"));
        node.apply(catalogue::request(&["linking", name, "create"]));
    }
    let steps = [
        ("a", "product P v1 1=MUG", None),
        ("b", "product P v1 1=MUG,cost=20", Some(20)),
        ("a", "product P v2 1=MUG,cost=10", Some(20)),
        ("b", "product P v2 1=MUG,cost=21", Some(21)),
        ("b", "product P v3 1=MUG", Some(21)),
        ("b", "product Q v1 2=MUG,cost=30", Some(21)),
        ("b", "deleted 2", Some(21)),
        ("b", "deleted 1", Some(21)),
        ("a", "product P v3 1=MUG", Some(10)),
    ];
    for (serial, (channel, text, cost)) in (1..).zip(steps) {
        let event = delivery(&format!("{serial}"), channel, START, vec![catalogue::fact(text)]);
        node.apply(Command::Segment(segment(1, serial, vec![event])));
        let margins = node.state.data().stock.get("MUG").unwrap().margins.get();
        assert_eq!(margins.unit_cost(), cost, "{channel}: {text}");
    }
    node.check().unwrap();
}

fn set_cost(node: &mut Node, cost: i64) {
    node.apply(skus::edit("MUG", SkuEdit { cost: Some(cost), ..SkuEdit::default() }));
}

fn cost_at(node: &Node, sku: &str, hour: u64) -> Option<i64> {
    node.state.data().stock.get(sku).unwrap().cost_at(START + hour * HOUR_MS)
}

// Last year's stock value would change with each new cost, or keep a mistake that was undone.
#[test]
fn a_past_time_keeps_its_cost_until_that_is_undone() {
    let mut node = Node::default();
    for (hour, cost) in [(1, "40"), (3, "50"), (5, "600")] {
        node.now = START + hour * HOUR_MS;
        let piece = skus::command(&mut node, &["file", "cost", "MUG", cost]);
        node.apply(piece);
    }
    node.apply(skus::merge("MUG", "JUG", true));
    let costs = |node: &Node| [0, 2, 4, 6].map(|hour| cost_at(node, "JUG", hour).unwrap());
    assert_eq!(costs(&node), [40, 40, 50, 600]);
    node.now = START + 7 * HOUR_MS;
    let changes: Vec<u64> = node.state.data().changes.by_id().keys().rev().copied().collect();
    for (change, expected) in changes.into_iter().zip([[40, 40, 50, 50], [40; 4]]) {
        node.apply(Command::Change { step: ChangeStep::Undo(change), token: None });
        assert_eq!(costs(&node), expected);
    }
    node.check().unwrap();
}

// A program that rewrites a cost all the time would push the year-end cost out.
#[test]
fn short_lived_costs_are_dropped_first() {
    let mut node = Node::started();
    for cost in (1..).take(PAST_COSTS_MAX + 10) {
        set_cost(&mut node, cost);
        node.now += if cost <= 2 { 2 * HOUR_MS } else { 1 };
    }
    set_cost(&mut node, -1);
    assert_eq!([1, 3, 5].map(|hour| cost_at(&node, "MUG", hour)), [Some(1), Some(2), None]);
    let past = node.state.data().stock.get("MUG").unwrap().past_costs.as_ref().unwrap().get();
    assert_eq!(past.len(), PAST_COSTS_MAX);
}
