//! Promise: a SKU follows the unit cost of one listing.

use state::command::Command;

use crate::common::{Node, START, catalogue, definition, delivery, segment};

// The stock value would change with each reading of two shops that disagree.
#[test]
fn the_first_listing_with_a_cost_is_followed_until_it_is_deleted() {
    let mut node = Node { now: START, ..Node::default() };
    for name in ["a", "b"] {
        node.apply(Command::PutChannel { name: name.into(), definition: definition("main") });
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
