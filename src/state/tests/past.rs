//! Reverting movements gives the stock as it was at any time.

use std::collections::BTreeMap;

use proptest::prelude::*;
use proptest::sample::select;
use state::ledger::{Level, Movement, MovementKind};
use state::limits::LEVEL_MAX;
use state::stock::Stock;

use crate::common::commands::{self, Taste};
use crate::common::fit::{fit, has_impossible_fact};
use crate::common::{Node, cases};

const KINDS: [MovementKind; 12] = [
    MovementKind::Sale,
    MovementKind::Cancellation,
    MovementKind::Fulfilment,
    MovementKind::Return,
    MovementKind::Receipt,
    MovementKind::Incoming,
    MovementKind::Transfer,
    MovementKind::Adjustment,
    MovementKind::Hold,
    MovementKind::Release,
    MovementKind::Grant,
    MovementKind::Surrender,
];

/// The quantities that matter. A location where nothing is or is expected equals no location.
fn quantities(stock: &Stock) -> BTreeMap<String, Level> {
    // Movements have whole units.
    let levels = stock.levels.iter().map(|(at, level)| (at, Level { remainders: None, ..level }));
    let levels = levels.filter(|(_, level)| !level.is_zero());
    let quantities = |level: &Level| Level {
        counted: 0,
        is_counted: false,
        count: None,
        earlier_counts: Vec::new(),
        erp: None,
        compared: None,
        doubted: 0,
        unfound: state::Amount::ZERO,
        unfound_at: 0,
        ..level.clone()
    };
    levels.map(|(at, level)| (at.to_string(), quantities(&level))).collect()
}

/// A movement that may or may not be possible. There are few locations and references, so that movements meet.
fn movement() -> impl Strategy<Value = Movement> {
    let quantity = prop_oneof![9 => -3..9i64, 1 => select(vec![LEVEL_MAX, -LEVEL_MAX])];
    let location = || select(vec!["main", "outlet", ""]);
    let reference = select(vec![None, Some(""), Some("PO-1"), Some("PO-2")]);
    let parts = (select(KINDS.to_vec()), quantity, location(), location(), reference);
    parts.prop_map(|(kind, quantity, location, to, reference)| Movement {
        time: 0,
        kind,
        sku: "MUG".into(),
        quantity,
        location: location.into(),
        to_location: (kind == MovementKind::Transfer).then(|| to.into()),
        channel: None,
        cause: String::new(),
        reference: reference.map(Into::into),
        reason: None,
        occurred: None,
        on_hand: 0,
        available: 0,
        previous: 0,
        kit: None,
        arrived: 0,
        recorded_by: None,
        corrects: None,
    })
}

proptest! {
    #![proptest_config(cases(400))]

    // If a receipt that takes fewer units from the incoming ones than it brings, or a transfer, were reverted wrongly,
    // the past would show units that never existed. A refused movement must leave nothing to revert.
    #[test]
    fn what_was_booked_is_taken_back(all in proptest::collection::vec(movement(), 1..40)) {
        let mut stock = Stock::default();
        let mut past = Vec::new();
        for mut movement in all {
            let before = stock.clone();
            let (to, reference) = (movement.to_location.as_deref(), movement.reference.as_deref());
            let booked =
                stock.levels.record_movement(movement.kind, movement.quantity, &movement.location, to, reference);
            if let Ok(arrived) = booked {
                movement.arrived = arrived;
                past.push((quantities(&before), movement));
            } else {
                prop_assert_eq!(&stock, &before);
            }
        }
        while let Some((before, movement)) = past.pop() {
            stock.levels.unbook(&movement);
            prop_assert_eq!(quantities(&stock), before, "{:?}", movement);
        }
    }
}

proptest! {
    #![proptest_config(cases(64))]

    // If levels changed without a line in the ledger, or by more than the line says, every answer about the past would
    // be wrong: with orders, kits, reservations and counts too.
    #[test]
    fn the_ledger_alone_leads_back_to_the_beginning(
        commands in commands::commands(Taste::Sensible, 130)
    ) {
        let mut node = commands::node();

        let mut past = Vec::new();
        let levels = |node: &Node| {
            let stock = node.state.data().stock.iter();
            let all = stock.map(|(sku, stock)| (sku.to_string(), quantities(stock)));
            all.filter(|(_, levels)| !levels.is_empty()).collect::<BTreeMap<_, _>>()
        };
        for (pause, command) in commands {
            past.push((node.movements.len(), levels(&node)));
            node.now += pause;
            let command = fit(&node, command);
            if !has_impossible_fact(&command) {
                node.apply(command);
            }
        }
        let mut stock: BTreeMap<String, Stock> =
            node.state.data().stock.iter().map(|(sku, stock)| (sku.to_string(), Stock::clone(stock))).collect();
        let mut lines = node.movements;
        while let Some((length, before)) = past.pop() {
            for movement in lines.drain(length..).rev() {
                stock.entry(movement.sku.clone()).or_default().levels.unbook(&movement);
            }
            let mut found: BTreeMap<_, _> =
                stock.iter().map(|(sku, stock)| (sku.clone(), quantities(stock))).collect();
            found.retain(|_, levels| !levels.is_empty());
            prop_assert_eq!(found, before);
        }
    }
}
