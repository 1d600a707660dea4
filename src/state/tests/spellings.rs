//! Promise: names that differ only in Unicode normalisation are one name.

use state::allocation::{Mode, Policy};
use state::command::{Command, MovementRequest};
use state::ledger::MovementKind::Receipt;

use crate::common::{
    Node, START, definition, delivery, image, map, movements, policy, put_policies, request,
    segment,
};

/// Composed, decomposed and mixed.
const SKUS: [&str; 3] = ["\u{c9}T\u{c9}", "E\u{301}TE\u{301}", "\u{c9}TE\u{301}"];
const LOCATIONS: [&str; 3] = ["\u{c5}rhus", "A\u{30a}rhus", "\u{212b}rhus"];

fn receipt(form: usize) -> MovementRequest {
    MovementRequest {
        location: LOCATIONS[form].into(),
        ..request(&form.to_string(), Receipt, SKUS[form], 5)
    }
}

// The shop would sell a second SKU at a second location, and the counted stock would stay unsold.
#[test]
fn requests_settings_and_orders_find_the_first_spelling() {
    for [first, second, third] in [[0, 1, 2], [1, 2, 0], [2, 0, 1]] {
        let mut node = Node::started();
        node.apply(movements(vec![receipt(first), receipt(second)]));
        node.apply(movements(vec![receipt(third)]));
        node.put_channel("shop", definition(LOCATIONS[second]));
        node.apply(map(SKUS[third], &["shop"]));
        node.apply(put_policies(vec![Policy {
            sku: SKUS[third].into(),
            ..policy(Mode::Shared, &[], &[("shop", 1)])
        }]));
        let order = image("1", START, &[("1", Some(SKUS[second]), 2)]);
        node.apply(Command::Segment(segment(
            1,
            1,
            vec![delivery("1", "shop", START, vec![order])],
        )));
        node.check().unwrap();
        let data = node.state.data();
        assert_eq!((data.stock.len(), data.available(SKUS[first], LOCATIONS[first])), (1, 13));
        assert_eq!(data.allocation("shop", SKUS[first]).unwrap().available_to_sell, 12);
        assert_eq!(SKUS.map(|text| data.sku_named(text)), [SKUS[first]; 3]);
    }
}

// Release 0.3 could store both. If one stood for the other, its stock could no longer be reached.
#[test]
fn two_stored_spellings_stay_apart() {
    let mut node = Node::started();
    node.apply(movements(vec![receipt(0)]));
    node.edit_data(|data| {
        data.names.skus.add(SKUS[1]);
        data.names.locations.add(LOCATIONS[1]);
    });
    node.apply(movements(vec![receipt(1)]));
    let data = node.state.data();
    for form in 0..2 {
        assert_eq!(data.sku_named(SKUS[form]), SKUS[form]);
        assert_eq!(data.available(SKUS[form], data.location_named(LOCATIONS[form])), 5);
    }
    assert!(SKUS[..2].contains(&data.sku_named(SKUS[2])));
}

// The safety stock of a whole range would be on sale, because its files and its policy were typed on different systems.
#[test]
fn a_pattern_matches_each_spelling() {
    for (form, pattern) in
        [(0, "E\u{301}T*"), (1, "\u{c9}T*"), (1, "?T?"), (1, "E*"), (2, "*T\u{c9}")]
    {
        let mut node = Node::started();
        let definition = definition(LOCATIONS[form]);
        node.put_channel("shop", definition);
        node.apply(movements(vec![receipt(form)]));
        node.apply(map(SKUS[form], &["shop"]));
        node.apply(put_policies(vec![Policy {
            sku: pattern.into(),
            ..policy(Mode::Split, &[], &[("shop", 1)])
        }]));
        node.check().unwrap();
        let allocation = node.state.data().allocation("shop", SKUS[form]).unwrap();
        assert_eq!(allocation.available_to_sell, 4, "{pattern}");
    }
}

// A rule that was saved before its product existed would never apply.
#[test]
fn a_selection_finds_a_later_sku_in_each_spelling() {
    for (typed, stored) in [(1, 0), (0, 1), (2, 1)] {
        let mut node = Node::started();
        let skus = std::sync::Arc::new([SKUS[typed].to_string()].into());
        node.apply(put_policies(vec![Policy { sku: "Sale".into(), skus, ..Policy::default() }]));
        node.apply(movements(vec![receipt(stored)]));
        assert!(node.state.data().policy_of(SKUS[stored]).is_some());
    }
}
