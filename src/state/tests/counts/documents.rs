//! Promise: a purchase order or a transfer can be corrected and ended, and a transfer never creates units.

use std::sync::Arc;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use state::Reply;
use state::changes::documents::DocumentVerb::{Create, Edit, End, Receive};
use state::changes::documents::Ending::{Cancelled, Closed};
use state::changes::documents::{
    Departure, Document, DocumentCommand, DocumentUnits, DocumentVerb, LineDeparture,
};
use state::changes::{ChangeKind, ChangeRows, ChangeStep, PurchaseTerms, ReceivedLine};
use state::command::{Command, MovementRequest};
use state::ledger::MovementKind::{self, Incoming, Receipt, Transfer};
use state::ledger::Occurrence;
use state::machine::invariant::transfer_creates_no_units;

use super::warehouse::{OPENING, Warehouse};
use crate::common::{self, Node, cases, key, request};

fn step(command: DocumentCommand) -> Command {
    Command::Change { step: ChangeStep::Document(Box::new(command)), token: None }
}

impl Warehouse {
    /// A reference that begins with `T` is a transfer from `main` to `north`. Any other is an order for `main`.
    fn document_command(
        &self,
        reference: &str,
        verb: DocumentVerb,
        lines: &[(&str, i64)],
    ) -> DocumentCommand {
        let is_transfer = reference.starts_with('T');
        let location = if is_transfer { "north" } else { "main" };
        let lines = lines.iter().map(|&(sku, units)| DocumentUnits {
            sku: self.node.state.data().current_sku(sku).into(),
            location: location.into(),
            units,
        });
        DocumentCommand {
            reference: reference.into(),
            verb,
            digest: key(&format!("document {}", self.node.index)),
            version: None,
            terms: PurchaseTerms::default(),
            origin: (is_transfer && verb == Create).then(|| "main".into()),
            lines: lines.collect(),
            departures: Vec::new(),
        }
    }

    /// Acts on a document, and returns the change.
    pub(super) fn document(
        &mut self,
        reference: &str,
        verb: DocumentVerb,
        lines: &[(&str, i64)],
    ) -> u64 {
        self.apply(step(self.document_command(reference, verb, lines)));
        self.node.index
    }
}

/// Requests a movement of `MUG` under the reference `T`.
fn single(ledger: &mut Warehouse, kind: MovementKind, units: i64, location: &str) {
    let movement = MovementRequest {
        location: location.into(),
        to_location: (kind == Transfer).then(|| "north".into()),
        reference: Some("T".into()),
        ..request(&ledger.node.index.to_string(), kind, "MUG", units)
    };
    ledger.apply(common::movements(vec![movement]));
}

/// The mugs at `main`, on their way, and at `north`.
fn mugs(ledger: &Warehouse) -> [i64; 3] {
    assert_eq!(ledger.node.check(), Ok(()));
    let (main, north) = (ledger.level("MUG"), ledger.node.state.data().level("MUG", "north"));
    let north = north.unwrap_or_default();
    [main.on_hand, main.incoming() + north.incoming(), north.on_hand]
}

#[track_caller]
fn assert_refused(ledger: &mut Warehouse, command: Command, words: &str) {
    let (reply, effects) = ledger.node.apply(command);
    assert!(matches!(&reply, Reply::Rejected(reason) if reason.contains(words)), "{reply:?}");
    assert!(effects.movements.is_empty());
}

// A second click would receive the goods again, and a late file would reopen the order.
#[test]
fn a_short_delivery_is_received_once_and_closed_once() {
    let mut ledger = Warehouse::new(Node::default());
    let version = Some(ledger.document("PO", Create, &[("MUG", 48)]));
    let click =
        DocumentCommand { version, ..ledger.document_command("PO", Receive, &[("MUG", 40)]) };
    let first = ledger.apply(step(click.clone()));
    let receipt = ledger.node.index;
    assert_eq!(ledger.apply(step(click.clone())), first);
    assert_refused(
        &mut ledger,
        step(DocumentCommand { digest: key("other"), ..click }),
        "meanwhile",
    );
    let lower = ledger.document_command("PO", Edit, &[("CUP", 1), ("MUG", 39)]);
    assert_refused(&mut ledger, step(lower), "40 have arrived");
    assert_eq!(mugs(&ledger), [OPENING + 40, 8, 0]);

    ledger.document("PO", End(Closed), &[]);
    let again = ledger.document_command("PO", End(Closed), &[]);
    assert_refused(&mut ledger, step(again), "no open units");
    let undo = Command::Change { step: ChangeStep::Undo(receipt), token: None };
    assert_refused(&mut ledger, undo, "undo that first");
    ledger.receive("PO", "MUG", 1);
    assert_eq!(mugs(&ledger), [OPENING + 41, 0, 0]);
}

// The undo would drop the sale, or leave the order complete.
#[test]
fn an_undo_after_a_sale_reopens_the_order_and_keeps_the_sale() {
    let mut ledger = Warehouse::new(Node::default());
    ledger.document("PO", Create, &[("MUG", 10)]);
    let receipt = ledger.document("PO", Receive, &[("MUG", 12)]);
    ledger.book(MovementKind::Sale, "MUG", OPENING + 3, None);
    ledger.undo(receipt);
    assert_eq!((mugs(&ledger), ledger.level("MUG").available()), ([OPENING, 10, 0], -3));
}

// The units of the merged SKU would lose their origin.
#[test]
fn a_sku_that_is_merged_in_transit_returns_to_its_origin() {
    let mut ledger = Warehouse::new(Node::default());
    ledger.document("T", Create, &[("MUG", 5), ("TWIN", 7)]);
    ledger.merge("TWIN", "MUG");
    let surplus = ledger.document_command("T", Receive, &[("MUG", 13)]);
    assert_refused(&mut ledger, step(surplus), "in transit");
    ledger.document("T", Receive, &[("MUG", 2)]);
    let closed = ledger.document("T", End(Closed), &[]);
    assert_eq!(mugs(&ledger), [2 * OPENING - 12, 0, 2]);
    ledger.undo(closed);
    ledger.document("T", End(Cancelled), &[]);
    assert_eq!(mugs(&ledger), [2 * OPENING - 2, 0, 2]);
}

// The units would be in transit to their own origin, and vanish with the cancellation.
#[test]
fn a_corrected_receipt_at_the_origin_is_in_transit_again() {
    let mut ledger = Warehouse::new(Node::default());
    single(&mut ledger, Transfer, 50, "main");
    ledger.receive("T", "MUG", 45);
    ledger.receive("T", "MUG", 40);
    assert_eq!(mugs(&ledger), [OPENING - 10, 10, 0]);
    ledger.document("T", End(Cancelled), &[]);
    assert_eq!(mugs(&ledger), [OPENING, 0, 0]);
}

/// A transfer of 50 units as release 0.4 left it, and the departures that the history has for it.
fn unclassified_transfer() -> (Warehouse, Vec<LineDeparture>) {
    let mut ledger = Warehouse::new(Node::default());
    single(&mut ledger, Transfer, 50, "main");
    ledger.node.edit_data(|data| {
        let mut document = Document { open: 50, is_unclassified: true, ..Document::default() };
        document.line_mut("MUG", "north").has_orders = true;
        *data.changes.documents.get_mut("T").unwrap() = Arc::new(document);
    });
    let occurrence = Occurrence::new("MUG", ledger.node.index, ledger.node.now);
    let departure = Departure { origin: "main".into(), units: 50, occurrence };
    (ledger, vec![LineDeparture { sku: "MUG".into(), location: "north".into(), departure }])
}

// The units would be lost.
#[test]
fn the_cancellation_of_an_unclassified_transfer_returns_its_units() {
    let (mut ledger, departures) = unclassified_transfer();
    ledger.receive("T", "MUG", 45);
    assert_eq!(mugs(&ledger), [OPENING - 5, 5, 0]);
    let cancel = ledger.document_command("T", End(Cancelled), &[]);
    ledger.apply(step(DocumentCommand { departures, ..cancel }));
    assert_eq!(mugs(&ledger), [OPENING, 0, 0]);
}

// A surplus would be accepted until somebody acted on the document.
#[test]
fn a_classified_transfer_refuses_a_surplus() {
    let (mut ledger, departures) = unclassified_transfer();
    let step = ChangeStep::ClassifyDocument("T".into(), departures);
    ledger.apply(Command::Change { step, token: None });
    single(&mut ledger, Receipt, 51, "north");
    assert_eq!(mugs(&ledger), [OPENING - 50, 50, 0]);
}

// The reopened units have no departure on their own line, and would vanish.
#[test]
fn a_cancellation_returns_units_that_were_reopened_at_a_third_location() {
    let mut ledger = Warehouse::new(Node::default());
    ledger.document("T", Create, &[("MUG", 50)]);
    for arrived in [Some(45), Some(40)] {
        let lines = vec![ReceivedLine {
            sku: "MUG".into(),
            location: "south".into(),
            expected: None,
            arrived,
        }];
        let rows = ChangeRows::Receipt { reference: "T".into(), delivery: String::new(), lines };
        ledger.change(ChangeKind::Receipt, rows);
    }
    for _ in 0..2 {
        let cancellation = ledger.document("T", End(Cancelled), &[]);
        assert_eq!(mugs(&ledger), [OPENING - 40, 0, 0]);
        ledger.undo(cancellation);
        assert_eq!(mugs(&ledger), [OPENING - 50, 5, 0]);
    }
}

// Ordered units would be put on the shelf in place of transferred ones that have arrived.
#[test]
fn cancelling_an_order_that_shares_a_transfers_reference_creates_no_units() {
    let mut ledger = Warehouse::new(Node::default());
    single(&mut ledger, Incoming, 10, "main");
    single(&mut ledger, Transfer, 20, "main");
    single(&mut ledger, Receipt, 20, "north");
    ledger.document("T", End(Cancelled), &[]);
    assert_eq!(mugs(&ledger), [OPENING - 20, 0, 20]);
}

// Units that have arrived would be at both locations.
#[test]
fn undoing_a_transfer_returns_only_the_units_in_transit() {
    for (arrived, ending) in [(0, Some(Cancelled)), (5, None)] {
        let mut ledger = Warehouse::new(Node::default());
        let transfer = ledger.document("T", Create, &[("MUG", 20)]);
        if arrived > 0 {
            single(&mut ledger, Receipt, arrived, "north");
        }
        ledger.undo(transfer);
        assert_eq!(mugs(&ledger), [OPENING - arrived, 0, arrived]);
        let document = ledger.node.state.data().changes.documents.get("T").unwrap();
        assert_eq!(document.header.ending, ending);
    }
}

#[derive(Clone, Copy, Debug)]
enum Route {
    Action(DocumentVerb),
    Single(MovementKind, &'static str),
    FileAtOrigin,
    /// The undo of a standing change, counted from the newest.
    Undo(usize),
}

const ROUTES: &[Route] = &[
    Route::Action(Edit),
    Route::Action(Receive),
    Route::Action(End(Closed)),
    Route::Action(End(Cancelled)),
    Route::Single(Transfer, "main"),
    Route::Single(Receipt, "main"),
    Route::Single(Receipt, "north"),
    Route::Single(Incoming, "north"),
    Route::FileAtOrigin,
    Route::Undo(0),
    Route::Undo(1),
];

proptest! {
    #![proptest_config(cases(128))]

    #[test]
    fn no_route_lets_a_transfer_create_units(steps in vec((select(ROUTES), 0..30i64), 1..14)) {
        let mut ledger = Warehouse::new(Node::default());
        ledger.document("T", Create, &[("MUG", 20)]);
        for (route, units) in steps {
            match route {
                Route::Action(verb) => {
                    let command = ledger.document_command("T", verb, &[("MUG", units)]);
                    ledger.node.apply(step(command));
                }
                Route::Single(kind, location) => single(&mut ledger, kind, units, location),
                Route::FileAtOrigin => _ = ledger.receive("T", "MUG", units),
                Route::Undo(age) => {
                    let all = ledger.node.state.data().changes.by_id().iter().rev();
                    let id = all.filter(|(_, change)| change.undo.is_none()).nth(age).map_or(0, |(id, _)| *id);
                    ledger.node.apply(Command::Change { step: ChangeStep::Undo(id), token: None });
                }
            }
            prop_assert!(mugs(&ledger).iter().sum::<i64>() <= OPENING);
            prop_assert_eq!(transfer_creates_no_units(ledger.node.state.data(), "T", &ledger.node.movements), Ok(()));
        }
    }
}
