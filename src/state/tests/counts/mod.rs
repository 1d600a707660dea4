//! Promise: the units on hand are the newest count that stands plus the later movements, in any order of arrival.

mod documents;
mod model;
mod stocktakes;
mod warehouse;

use state::channel::Definition;
use state::command::{Command, Fact, StockMove};
use state::ledger::MovementKind::{Adjustment, Fulfilment, Sale};
use state::limits::LEVEL_COUNTS_MAX;

use crate::common::{self, Node};
use warehouse::{OPENING, Warehouse};

/// A ledger with 9 `MUG` and 3 `TWIN`.
fn counted(node: Node) -> Warehouse {
    let mut ledger = Warehouse::new(node);
    ledger.count_now("MUG", 9);
    ledger.count_now("TWIN", 3);
    ledger
}

#[track_caller]
fn assert_mugs(ledger: &Warehouse, units: i64) {
    assert_eq!((ledger.level("MUG").on_hand, ledger.asks_for_count()), (units, false));
    assert_eq!(ledger.node.check(), Ok(()));
}

/// Stores the receipt `PO` as release 0.3 did: without batches, and with the units that came after the count.
fn drop_batches(ledger: &mut Warehouse, uncounted: i64) {
    ledger.node.edit_data(|data| {
        let mut receipt = data.changes.receipt("PO").unwrap();
        for arrival in receipt.lines.values_mut().flat_map(|line| line.arrived.values_mut()) {
            (arrival.batches, arrival.uncounted) = (Vec::new(), uncounted);
        }
        data.changes.put_receipt("PO", &receipt);
    });
}

// The correction would count as goods that left after the count.
#[test]
fn a_correction_has_the_time_of_its_receipt() {
    for has_batches in [false, true] {
        let mut ledger = counted(Node::default());
        ledger.receive("PO", "MUG", 8);
        let at = ledger.node.now;
        if !has_batches {
            drop_batches(&mut ledger, 8);
        }
        ledger.receive("PO", "MUG", 0);
        ledger.count("MUG", 9, Some(at));
        assert_mugs(&ledger, 9);
    }
}

// Only the units that came after the count may come off.
#[test]
fn a_lower_total_corrects_the_newest_units_first() {
    for has_batches in [false, true] {
        let mut ledger = counted(Node::default());
        ledger.receive("PO", "MUG", 8);
        let count = ledger.count("MUG", 20, None).unwrap();
        ledger.receive("PO", "MUG", 11);
        if !has_batches {
            drop_batches(&mut ledger, 3);
        }
        ledger.receive("PO", "MUG", 6);
        assert_mugs(&ledger, 20);
        ledger.undo(count);
        assert_eq!(ledger.level("MUG").on_hand, 15);
    }
}

// The reference would keep the goods: it would ignore their real delivery, and they would outlast the count.
#[test]
fn a_counted_receipt_is_undone() {
    let mut ledger = counted(Node::default());
    let receipt = ledger.receive("PO", "MUG", 8);
    let count = ledger.count("MUG", 90, None).unwrap();
    ledger.undo(receipt);
    assert_mugs(&ledger, 90);
    ledger.receive("PO", "MUG", 8);
    assert_mugs(&ledger, 98);
    ledger.undo(count);
    assert_eq!(ledger.level("MUG").on_hand, 17);
}

// With the older count alone, the undo would take 81 units off, and the shipment would come off twice.
#[test]
fn a_merge_keeps_the_counts_of_both_sides() {
    for (from, into) in [("TWIN", "MUG"), ("MUG", "TWIN")] {
        let mut ledger = counted(Node::default());
        let wrong = ledger.count("MUG", 90, None).unwrap();
        let (shipped, broken) = (ledger.moment(), ledger.moment());
        ledger.count_now("MUG", 7);
        ledger.merge(from, into);
        ledger.undo(wrong);
        assert_mugs(&ledger, 10);
        ledger.order(shipped, &[("MUG", 2), ("TWIN", 1)], true);
        assert_mugs(&ledger, 9);
        // Nothing tells the side of this one.
        ledger.book(Adjustment, "MUG", -1, Some(broken));
        assert_eq!((ledger.level("MUG").on_hand, ledger.asks_for_count()), (9, true));
    }
}

// The wrong imports would hide the count that includes the shipment.
#[test]
fn undone_imports_leave_no_trace_or_ask_for_a_count() {
    for imports in 1..=LEVEL_COUNTS_MAX {
        let mut ledger = counted(Node::default());
        let shipped = ledger.moment();
        ledger.count_now("MUG", 7);
        let wrong: Vec<_> = (0..imports).map(|_| ledger.count_now("MUG", 90)).collect();
        ledger.order(shipped, &[("MUG", 2)], true);
        for change in wrong {
            ledger.undo(change);
        }
        if imports < LEVEL_COUNTS_MAX {
            assert_mugs(&ledger, 7);
        } else {
            assert!(ledger.asks_for_count());
        }
    }
}

// The bound on a level's counts must not limit undos.
#[test]
fn more_counts_are_undone_than_a_level_keeps() {
    for is_oldest_first in [false, true] {
        let mut ledger = counted(Node::default());
        let mut wrong: Vec<_> = (20..40).map(|units| ledger.count_now("MUG", units)).collect();
        assert_eq!(ledger.level("MUG").earlier_counts.len(), LEVEL_COUNTS_MAX - 1);
        if !is_oldest_first {
            wrong.reverse();
        }
        for change in wrong {
            ledger.undo(change);
        }
        assert_mugs(&ledger, 9);
    }
}

// A feed repeats millions of levels with each file.
#[test]
fn a_feed_that_repeats_a_level_keeps_two_counts() {
    let mut ledger = Warehouse::new(Node::default());
    ledger.feed = Some("north".into());
    let files: Vec<_> = (0..9).map(|_| ledger.count_now("MUG", 7)).collect();
    assert_eq!(ledger.level("MUG").earlier_counts.len(), 1);
    for change in files {
        assert_mugs(&ledger, 7);
        ledger.undo(change);
    }
    assert_mugs(&ledger, OPENING);
}

// The units of the shop's order would go on sale again.
#[test]
fn an_undo_leaves_the_units_of_orders_committed() {
    let mut ledger = counted(Node::default());
    let file = ledger.import(Sale, "MUG", 3);
    ledger.book(Fulfilment, "MUG", 2, None);
    let at = ledger.moment();
    ledger.order(at, &[("MUG", 2), ("SET", 1)], false);
    ledger.undo(file);
    assert_eq!(ledger.level("MUG").committed, 4);
    let undo = ledger.node.state.data().changes.by_id()[&file].undo.clone().unwrap();
    assert_eq!(
        undo.stays.reasons,
        ["\"MUG\" at main: 2 of 3 have been shipped or cancelled since"]
    );
}

/// Reports that an ERP, which is only listened to, has counted 7 `MUG`.
fn count_in_erp(ledger: &mut Warehouse, version: u64) {
    let moved = StockMove {
        id: "count".into(),
        kind: Adjustment,
        listing: Some("MUG".into()),
        sku: Some("MUG".into()),
        quantity: -2,
        location: None,
        to_location: None,
        reference: None,
        own_order: false,
        version,
        is_count: true,
    };
    ledger.report("erp", Fact::Moved(moved));
    for _ in 0..2 {
        let began = ledger.moment();
        ledger.report("erp", common::erp::on_hand(began, &["MUG*7"]));
    }
}

// A late shipment would come off twice. A newer count here stands only if the ERP is not the master.
#[test]
fn the_count_of_an_erp_has_its_time() {
    for (pushes, newer, on_hand) in
        [(false, None, 7), (false, Some(6), 7), (true, None, 7), (true, Some(6), 6)]
    {
        let mut ledger = counted(Node::default());
        let definition = Definition { pushes, shadow: pushes, ..Definition::new("odoo", "main") };
        ledger.apply(Command::PutChannel { name: "erp".into(), definition });
        let (shipped, at) = (ledger.moment(), ledger.moment());
        if let Some(units) = newer {
            ledger.count_now("MUG", units);
        }
        count_in_erp(&mut ledger, at);
        ledger.order(shipped, &[("MUG", 2)], true);
        assert_mugs(&ledger, on_hand);
    }
}

/// Cancels an order of 2 `MUG` for lack of stock. Returns the time at which it was placed.
fn cancel_as_out_of_stock(ledger: &mut Warehouse) -> u64 {
    let (before, version) = (ledger.moment(), ledger.moment());
    ledger.report("shop", common::image("1", before, &[("L", Some("MUG"), 2)]));
    ledger.report("shop", common::image("1", version, &[("L", Some("MUG"), 0)]));
    let lines = vec![("L".into(), 2)];
    ledger.report("shop", Fact::OutOfStock { order: "1".into(), version, lines });
    before
}

// An old file or the next run of a feed would put units on sale that nobody has found.
#[test]
fn only_a_new_count_releases_units_cancelled_as_out_of_stock() {
    let mut ledger = counted(Node::default());
    let before = cancel_as_out_of_stock(&mut ledger);
    ledger.count("MUG", 9, Some(before)).unwrap();
    ledger.feed = Some("supplier".into());
    for units in [9, 9, 8] {
        ledger.count_now("MUG", units);
        assert_eq!((ledger.level("MUG").available(), ledger.asks_for_count()), (7, true));
    }
    ledger.feed = None;
    ledger.count_now("MUG", 8);
    assert_eq!(ledger.level("MUG").available(), 8);
}

// A count from before the cancellation, or one that repeats the ledger, has not found the units.
#[test]
fn only_a_new_quantity_of_an_erp_releases_units_cancelled_as_out_of_stock() {
    for (on_hand, is_later, available) in [(9, true, 7), (9, false, 5), (7, true, 5)] {
        let mut ledger = counted(Node::default());
        ledger.count_now("MUG", on_hand);
        let definition = Definition { pushes: false, ..Definition::new("odoo", "main") };
        ledger.apply(Command::PutChannel { name: "erp".into(), definition });
        let before = cancel_as_out_of_stock(&mut ledger);
        let at = if is_later { ledger.moment() } else { before };
        count_in_erp(&mut ledger, at);
        let level = ledger.level("MUG");
        assert_eq!((level.on_hand, level.available()), (7, available), "{on_hand}, {is_later}");
    }
}
