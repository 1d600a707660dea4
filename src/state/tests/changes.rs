//! Promise: an undo takes back its change, and nothing else.

use proptest::collection::vec;
use proptest::prelude::*;
use state::Reply;
use state::changes::{ChangeHeader, ChangeRows, ChangeStep, CountedLevel, ReceivedLine};
use state::command::{Command, MovementRequest, SkuSettings};
use state::ledger::MovementKind;
use state::links::names::SpacedSku;
use state::order::Removal;

use crate::common::{
    Node, START, cases, definition, delivery, image, movements, refund, request, segment,
};

const SKUS: [&str; 3] = ["MUG", "CUP", "JUG"];

/// A ledger with 50 mugs and cups, of which 5 each are sold and not shipped.
fn ledger() -> Node {
    let mut node = Node::started();
    node.put_channel("shop", definition("main"));
    for sku in ["MUG", "CUP"] {
        let received = request(&format!("in-{sku}"), MovementKind::Receipt, sku, 50);
        node.apply(movements(vec![
            received,
            request(&format!("out-{sku}"), MovementKind::Sale, sku, 5),
        ]));
    }
    node.now += 60_000;
    node
}

fn step(node: &mut Node, step: ChangeStep) -> Reply {
    node.apply(Command::Change { step, token: None }).0
}

/// Rows of each kind that moves stock. A count is from half a minute ago, or has no time.
fn rows() -> impl Strategy<Value = ChangeRows> {
    use MovementKind::{Adjustment, Incoming, Receipt, Return, Sale, Transfer};
    let count =
        (0..3usize, -50..50i64, any::<bool>()).prop_map(|(n, difference, is_timed)| CountedLevel {
            id: "count".into(),
            sku: SKUS[n].into(),
            location: "main".into(),
            difference,
            seen: 0,
            at: is_timed.then_some(START + 30_000),
        });
    let kinds = prop::sample::select(vec![
        Adjustment,
        Incoming,
        Receipt,
        Return,
        Sale,
        Transfer,
        MovementKind::Cancellation,
        MovementKind::Fulfilment,
    ]);
    let movement = (any::<u64>(), kinds, 0..3usize, 1..6i64).prop_map(|(id, kind, n, units)| {
        MovementRequest {
            to_location: (kind == Transfer).then(|| "outlet".into()),
            reference: Some("PO".into()),
            ..request(&id.to_string(), kind, SKUS[n], units)
        }
    });
    let units = || proptest::option::of(0..30i64);
    let line = (0..3usize, units(), units()).prop_map(|(n, expected, arrived)| ReceivedLine {
        sku: SKUS[n].into(),
        location: "main".into(),
        expected,
        arrived,
    });
    let receipt =
        |lines| ChangeRows::Receipt { reference: "PO".into(), delivery: String::new(), lines };
    prop_oneof![
        vec(count, 1..4).prop_map(ChangeRows::Levels),
        vec(movement, 1..8).prop_map(ChangeRows::Movements),
        vec(line, 1..4).prop_map(receipt),
    ]
}

/// A sale of the shop: the SKU, its units, and when it was shipped, if it was.
type ShopSale = (usize, i64, Option<u64>);

fn sell(node: &mut Node, sales: &[ShopSale]) {
    for (sequence, (n, units, shipped)) in (1..).zip(sales) {
        let (order, sku) = (format!("{sequence}"), Some(SKUS[*n]));
        let mut facts = vec![image(&order, START + 1_000, &[("1", sku, *units)])];
        facts.extend(
            shipped
                .map(|at| refund(&order, START + at, ("F", "1", sku), *units, Removal::Fulfilled)),
        );
        let told = delivery(&order, "shop", node.now, facts);
        node.apply(Command::Segment(segment(1, sequence, vec![told])));
    }
}

/// The units on hand, committed and incoming of each level that has some.
fn stock(node: &Node) -> Vec<(String, [i64; 3])> {
    let data = node.state.data();
    let levels = SKUS
        .iter()
        .flat_map(|sku| ["main", "outlet"].map(|at| (format!("{sku}@{at}"), data.level(sku, at))));
    let levels =
        levels.filter_map(|(name, level)| Some((name, level.filter(|level| !level.is_zero())?)));
    levels.map(|(name, level)| (name, [level.on_hand, level.committed, level.incoming()])).collect()
}

proptest! {
    #![proptest_config(cases(128))]

    // Some shipments are from before a count, which takes them back. The undo of that count must not keep that.
    #[test]
    fn a_change_then_sales_then_its_undo_give_the_stock_of_the_sales(
        rows in rows(),
        sales in vec((0..3usize, 1..30i64, proptest::option::of(2_000..60_000u64)), 0..6),
    ) {
        let (mut node, mut untouched) = (ledger(), ledger());
        let header = ChangeHeader { rows: 1, ..ChangeHeader::default() };
        let Reply::Begun { change } = step(&mut node, ChangeStep::Begin(header)) else { panic!("not begun") };
        // The answer to a piece may be lost, and two people may undo at once.
        for _ in 0..2 {
            step(&mut node, ChangeStep::Piece { change, through: 1, rows: rows.clone() });
        }
        sell(&mut node, &sales);
        sell(&mut untouched, &sales);
        for _ in 0..2 {
            prop_assert_eq!(step(&mut node, ChangeStep::Undo(change)), Reply::Done);
        }
        prop_assert_eq!(node.check(), Ok(()));
        prop_assert_eq!(stock(&node), stock(&untouched));
    }

    // Some counts agree with the one before. Whatever is undone first, the newest count that is left must hold.
    #[test]
    fn counts_are_undone_in_any_order(
        counts in vec(0..3i64, 5),
        order in Just((0..5usize).collect::<Vec<_>>()).prop_shuffle(),
    ) {
        let (mut node, mut standing) = (ledger(), Vec::new());
        let level = |node: &Node| node.state.data().level("MUG", "main").unwrap().clone();
        for (digest, units) in (0..).zip(counts) {
            let header = ChangeHeader { rows: 1, digest: [digest; 16], ..ChangeHeader::default() };
            let Reply::Begun { change } = step(&mut node, ChangeStep::Begin(header)) else { panic!("not begun") };
            let (difference, seen) = (units - level(&node).on_hand, level(&node).count.map_or(0, |of| of.index));
            let row = CountedLevel { id: "count".into(), sku: "MUG".into(), location: "main".into(), difference, seen, at: None };
            step(&mut node, ChangeStep::Piece { change, through: 1, rows: ChangeRows::Levels(vec![row]) });
            standing.push(Some((change, units)));
        }
        for n in order {
            step(&mut node, ChangeStep::Undo(standing[n].take().unwrap().0));
            let newest = standing.iter().flatten().last().map_or(50, |(_, units)| *units);
            prop_assert_eq!(level(&node).on_hand, newest);
        }
    }
}

// The count already lacks the shipped units. Once it is undone, the shipment must take them off.
#[test]
fn a_shipment_from_before_a_count_is_deducted_once() {
    let mut node = ledger();
    let header = ChangeHeader { rows: 1, ..ChangeHeader::default() };
    let Reply::Begun { change } = step(&mut node, ChangeStep::Begin(header)) else {
        panic!("not begun")
    };
    let rows = ChangeRows::Levels(vec![CountedLevel {
        id: "count".into(),
        sku: "MUG".into(),
        location: "main".into(),
        difference: -10,
        seen: 0,
        at: Some(START + 30_000),
    }]);
    step(&mut node, ChangeStep::Piece { change, through: 1, rows });
    sell(&mut node, &[(0, 3, Some(10_000))]);
    let on_hand = |node: &Node| node.state.data().level("MUG", "main").unwrap().on_hand;
    assert_eq!(on_hand(&node), 40);
    step(&mut node, ChangeStep::Undo(change));
    assert_eq!(on_hand(&node), 47);
}

// Orders name a SKU without spaces. They would never sell the stock that release 0.2 has stored with some.
#[test]
fn a_stored_sku_with_spaces_is_found_by_its_trimmed_name() {
    let mut node = Node::started();
    node.put_channel("shop", definition("main"));
    for sku in ["MUG ", "CUP", "\u{a0}CUP"] {
        node.apply(Command::Map { sku: sku.into(), settings: SkuSettings::default() });
    }
    node.edit_data(|data| {
        for (name, sku, has_twin) in [("MUG", "MUG ", false), ("CUP", "\u{a0}CUP", true)] {
            data.names.spaced.insert(name.into(), SpacedSku { sku: sku.into(), has_twin });
        }
    });
    sell(&mut node, &[(0, 2, None)]);
    let data = node.state.data();
    assert_eq!((data.available("MUG ", "main"), data.stock.len()), (-2, 3));
    let named = [" MUG", "CUP ", "\u{a0}CUP", "JUG\t"].map(|text| data.sku_named(text));
    assert_eq!(named, ["MUG ", "CUP", "\u{a0}CUP", "JUG"]);
}
