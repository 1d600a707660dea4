//! Purchase orders and transfers. A document follows the movements under its reference, whichever
//! route wrote them. `actions` edits, receives and ends one.
//!
//! A transfer never creates units: a request cannot receive more of a SKU than is in transit, or
//! announce more without sending it. Units that arrive at any location are no longer in transit.
//!
//! The open units of a document are the incoming units under its reference. The function that writes movements updates
//! the document, so files and ERPs need no rules for it.

mod actions;

use alloc::string::String;
use alloc::vec::Vec;

use records::changes::documents::DocumentUndo;

use super::Receipt;
use super::undo::{Moved, UndoRow};
use crate::Id;
use crate::engine::data::Data;
use crate::engine::{Engine, Work};
use crate::ledger::{Booker, MovementKind};
use crate::skus::renames::is_of_merge;

pub use records::changes::documents::{
    Departure, Document, DocumentCommand, DocumentUnits, DocumentVerb, Documents, Ending,
    LineDeparture,
};

/// The quantities of a document's line.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LineProgress {
    /// The units that were ordered or sent.
    pub ordered: i64,
    /// The units that have arrived.
    pub received: i64,
    /// The units that are incoming.
    pub open: i64,
    /// The part of `received` that the receipt has.
    in_receipt: i64,
}

/// A document with its unpacked receipt.
pub struct DocumentReader<'a> {
    data: &'a Data,
    reference: &'a str,
    document: &'a Document,
    receipt: Receipt,
}

impl<'a> DocumentReader<'a> {
    /// Unpacks the receipt of a document.
    #[must_use]
    pub fn new(data: &'a Data, reference: &'a str, document: &'a Document) -> Self {
        let mut receipt = data.changes.receipt(reference).unwrap_or_default();
        receipt.follow(&data.names.renames);
        Self { data, reference, document, receipt }
    }

    /// The quantities of a line. All are 0 if it is missing or was removed.
    #[must_use]
    pub fn progress(&self, sku: &str, location: &str) -> LineProgress {
        let stored = self.receipt.lines.get(&(String::from(sku), String::from(location)));
        let mut arrivals = stored.cloned().unwrap_or_default();
        self.data.changes.add_singles([self.reference, sku, location], &mut arrivals);
        let line = self.document.lines.get(&(Id::from(sku), Id::from(location)));
        let reported = (line.map_or(0, |line| line.reported) - arrivals.only_in_erp()).max(0);
        let in_receipt = arrivals.total();
        let received = in_receipt.saturating_add(reported);
        let open = self.data.incoming(sku, location, self.reference);
        let ordered = match line {
            _ if open > 0 => received.saturating_add(open),
            Some(line) if self.document.header.ending.is_some() => line.ordered_at_end,
            Some(line) if line.origin.is_some() => received,
            _ => arrivals.expected.unwrap_or(received),
        };
        LineProgress { ordered, received, open, in_receipt }
    }
}

impl Data {
    /// Returns true if any line of a reference may be a transfer.
    #[must_use]
    pub fn may_have_transfer(&self, reference: &str) -> bool {
        let document = self.changes.documents.get(reference);
        document.is_some_and(|one| one.origin.is_some() || one.is_unclassified)
    }

    /// Rewrites the undo rows of a receipt. A lowered total puts a transfer's units in transit
    /// again, so it is undone like a transfer: only as far as they still are.
    pub(super) fn undo_corrections_as_transfers(&self, reference: &str, rows: &mut Vec<UndoRow>) {
        rows.retain_mut(|row| match row {
            UndoRow::Moved(moved) if self.is_transferred(reference, &moved.sku) => {
                if moved.kind == MovementKind::Adjustment && moved.quantity < 0 {
                    (moved.kind, moved.quantity) = (MovementKind::Transfer, -moved.quantity);
                }
                moved.kind != MovementKind::Incoming || moved.quantity < 0
            }
            _ => true,
        });
    }

    /// The row that restores a document's present header.
    pub(super) fn document_undo(&self, reference: &str) -> DocumentUndo {
        let previous = self.changes.documents.get(reference).map(|old| old.header.clone());
        DocumentUndo { reference: reference.into(), previous, recalled: Vec::new() }
    }
}

impl Engine {
    /// Updates the documents with a command's movements, from position `first` on.
    pub(crate) fn update_documents(&mut self, work: &Work, first: usize) {
        for movement in work.effects.movements.iter().skip(first) {
            let (more, destination) = match (movement.kind, &movement.to_location) {
                (MovementKind::Transfer, Some(destination)) => (movement.quantity, destination),
                (MovementKind::Incoming, _) => (movement.quantity, &movement.location),
                (MovementKind::Receipt, _) => (-movement.arrived, &movement.location),
                _ => continue,
            };
            let reference = movement.reference.as_deref().unwrap_or_default();
            let is_unrelated = more == 0
                && (reference.is_empty() || self.data.changes.documents.get(reference).is_none());
            if is_unrelated || is_of_merge(movement) {
                continue;
            }
            let channel = match &movement.recorded_by {
                Some(Booker::Channel(channel)) => Some(Id::from(channel.as_str())),
                _ => None,
            };
            let is_order = movement.kind == MovementKind::Incoming
                && more > 0
                && (channel.is_some() || !self.data.is_transferred(reference, &movement.sku));
            let document = self.data.changes_mut().update_document(reference, work.stamp);
            document.open = document.open.saturating_add(more);
            if more > 0 {
                document.header.ending = None;
            }
            let line = document.line_mut(&movement.sku, destination);
            line.has_orders |= is_order;
            match movement.kind {
                MovementKind::Transfer => {
                    let origin = movement.location.as_str().into();
                    let occurrence = movement.occurrence(work.stamp.index);
                    let departure = Departure { origin, units: more, occurrence };
                    document.depart(&movement.sku, destination, departure);
                }
                MovementKind::Receipt if channel.is_some() => {
                    line.reported = line.reported.saturating_add(movement.arrived);
                }
                // These orders cannot be refused, and a cancellation must not take them for transfers.
                MovementKind::Incoming
                    if more > 0 && (channel.is_some() || reference.is_empty()) =>
                {
                    (line.origin, line.departures) = (None, Vec::new());
                    document.channel = channel;
                }
                _ => {}
            }
        }
    }

    /// Gives a document the terms of its newest change.
    pub(super) fn record_document_change(&mut self, work: &Work, reference: &str, change: u64) {
        let changes = self.data.changes_mut();
        let terms = changes.by_id.get(&change).map(|change| change.header.terms.clone());
        let header = &mut changes.update_document(reference, work.stamp).header;
        (header.terms, header.change) = (terms.unwrap_or_default(), change);
    }

    /// Restores a document after the movements of a change were undone. A new one is removed if nothing is left of it.
    pub(super) fn undo_document(&mut self, work: &Work, undo: DocumentUndo) {
        let DocumentUndo { reference, previous, recalled } = undo;
        let Some(document) = self.data.changes.documents.get(reference.as_str()) else { return };
        if previous.is_none() && document.open == 0 && document.origin.is_none() {
            let reader = DocumentReader::new(&self.data, &reference, document);
            if document.lines.keys().all(|(sku, at)| reader.progress(sku, at).received == 0) {
                self.data.changes_mut().documents.remove(&Id::from(reference.as_str()));
                return;
            }
        }
        let document = self.data.changes_mut().update_document(&reference, work.stamp);
        let ending = if previous.is_none() { document.header.ending } else { None };
        document.header = previous.unwrap_or_default();
        document.header.ending = document.header.ending.or(ending);
        for LineDeparture { sku, location, departure } in recalled {
            document.depart(&sku, &location, departure);
        }
    }

    /// Notes that an undo has returned units of a transfer to their origin.
    pub(super) fn undo_departure(&mut self, work: &Work, moved: &Moved, units: i64) {
        let Some(destination) = &moved.to_location else { return };
        if moved.kind != MovementKind::Transfer || units == 0 {
            return;
        }
        let reference = moved.reference.as_deref().unwrap_or_default();
        let document = self.data.changes_mut().update_document(reference, work.stamp);
        let line = document.line_mut(&moved.sku, destination);
        line.recall(units, |departure| departure.origin == moved.location);
        if document.open == 0 && document.lines.values().all(|line| line.departures.is_empty()) {
            document.header.ending = Some(Ending::Cancelled);
        }
    }
}
