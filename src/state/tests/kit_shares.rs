//! Promise: in `split`, kits and their components get fair shares of the same stock, whichever was listed first.

use proptest::prelude::*;
use state::allocation::policy::Each;
use state::allocation::{Mode, Policy};
use state::command::{Command, SkuSettings};
use state::ledger::MovementKind::{Adjustment, Receipt};

use crate::common::{self, Node, definition, map, movements, policy, put_policies, request};

const SHOPS: [&str; 2] = ["one", "two"];

fn split() -> Policy {
    policy(Mode::Split, &[], &[])
}

fn kit(sku: &str, parts: &[(&str, i64)]) -> Command {
    let components =
        Some(parts.iter().map(|(part, each)| ((*part).into(), (*each).into())).collect());
    Command::Map { sku: sku.into(), settings: SkuSettings { components, ..SkuSettings::default() } }
}

fn receipt(sku: &str, units: i64) -> Command {
    movements(vec![request(sku, Receipt, sku, units)])
}

fn seller(commands: impl IntoIterator<Item = Command>) -> Node {
    let mut node = Node::default();
    for name in SHOPS {
        node.put_channel(name, definition("main"));
    }
    for command in [map("MUG", &[]), map("BOX", &[])].into_iter().chain(commands) {
        node.apply(command);
    }
    node.check().unwrap();
    node
}

fn share(node: &Node, sku: &str) -> i64 {
    SHOPS
        .iter()
        .filter_map(|shop| node.state.data().listing(shop, sku))
        .map(|listing| listing.allocated)
        .sum()
}

fn mugs() -> Vec<Command> {
    let pack = kit("PACK", &[("MUG", 2)]);
    vec![
        put_policies(vec![split()]),
        receipt("MUG", 60),
        pack,
        map("PACK", &["one"]),
        map("MUG", &SHOPS),
    ]
}

proptest! {
    #![proptest_config(common::cases(60))]

    // The first listing would take all the stock, and the others would stay sold out.
    #[test]
    fn the_order_of_the_setup_does_not_matter(commands in Just(mugs()).prop_shuffle()) {
        let node = seller(commands);
        prop_assert_eq!([share(&node, "MUG"), share(&node, "PACK")], [40, 10]);
    }
}

// A share that nobody can show would leave goods unsold.
#[test]
fn a_kit_leaves_the_units_that_it_cannot_show() {
    let at_most_3 =
        Policy { sku: "PACK".into(), max: Each::Named([("one".into(), 3)].into()), ..split() };
    let with_box = || kit("PACK", &[("MUG", 2), ("BOX", 1)]);
    for (more, expected) in [
        (vec![put_policies(vec![at_most_3, split()])], [54, 3]),
        (vec![with_box()], [60, 0]),
        (vec![with_box(), receipt("BOX", 4)], [52, 4]),
        (vec![map("PACK", &[])], [60, 0]),
        (vec![kit("PACK", &[]), receipt("PACK", 25)], [60, 25]),
    ] {
        let node = seller(mugs().into_iter().chain(more));
        assert_eq!([share(&node, "MUG"), share(&node, "PACK")], expected);
    }
}

// Each command divides only a part of such a chain. The parts must neither overlap nor undo each other.
#[test]
fn a_long_chain_of_kits_comes_to_rest_within_its_stock() {
    const KITS: i64 = 260;
    let (part, name) = (|n: i64| format!("P{n}"), |n: i64| format!("K{n}"));
    let stock = (0..=KITS).map(|n| receipt(&part(n), 9 + n % 5));
    let kits = (0..KITS).flat_map(|n| {
        [kit(&name(n), &[(&part(n), 1), (&part(n + 1), 1)]), map(&name(n), &["one"])]
    });
    let mut node = seller(stock.chain(kits).chain([put_policies(vec![split()])]));
    node.apply(movements(vec![request("lost", Adjustment, "P130", -7)]));
    let mut rebalanced = || {
        node.apply(Command::Rebalance(None));
        node.check().unwrap();
        let left = |n| {
            node.state.data().available(&part(n), "main")
                - share(&node, &name(n - 1))
                - share(&node, &name(n))
        };
        assert!(
            (0..KITS).all(|n| left(n).min(left(n + 1)) == 0),
            "each kit has used up a component"
        );
        (0..KITS).map(|n| share(&node, &name(n))).collect::<Vec<_>>()
    };
    let shares = rebalanced();
    assert!(shares.iter().all(|units| *units > 0), "{shares:?}");
    assert_eq!(rebalanced(), shares);
}
