//! Documents: the purchase orders and transfers, one for each reference.
//!
//! A line's open units are its level's incoming ones, and its received units are in the
//! [receipt](super::receipts). A document adds the terms, the origins and the ending. It is stored
//! apart from the receipt, which is packed as a whole, because each movement updates it.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::changes::Changes;
use crate::changes::receipts::PurchaseTerms;
use crate::collections::dedup::Expiring;
use crate::ledger::Occurrence;
use crate::limits::{ARRIVAL_BATCHES_MAX, RECEIPT_KEEP_MS, RECEIPTS_MAX};
use crate::{Id, Key, Millis, Stamp};

/// The documents by reference.
pub type Documents = Expiring<Id, Arc<Document>>;

/// A purchase order or a transfer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Document {
    /// The part that an undo restores.
    pub header: DocumentHeader,
    /// Lines by SKU and destination.
    pub lines: BTreeMap<(Id, Id), DocumentLine>,
    /// The sum of the incoming units under its reference.
    pub open: i64,
    /// The origin of its newest transfer; `None` for a purchase order.
    pub origin: Option<Id>,
    /// The channel that announced its goods.
    pub channel: Option<Id>,
    /// True for a reference of release 0.4 that may be a transfer. Only the history has its origins.
    pub is_unclassified: bool,
    /// The log index of its last update.
    pub version: u64,
    /// The time of that update.
    pub updated_at: Millis,
}

/// The decisions of people about a document.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DocumentHeader {
    /// The supplier and the due date.
    pub terms: PurchaseTerms,
    /// Set while it is closed or cancelled.
    pub ending: Option<Ending>,
    /// The newest change of it that is not undone.
    pub change: u64,
}

/// The ways to end a document that has open units.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ending {
    /// The open units will not arrive. Those of a transfer are lost.
    Closed,
    /// The open units were never sent. Those of a transfer are at their origin again.
    Cancelled,
}

/// A SKU at a destination.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DocumentLine {
    /// The origin of its newest transfer. It stays after a cancellation.
    pub origin: Option<Id>,
    /// The transfers that were not taken back, oldest first.
    pub departures: Vec<Departure>,
    /// True if some of its units may have been ordered rather than sent.
    pub has_orders: bool,
    /// The expected units whose arrival a channel has reported.
    pub reported: i64,
    /// The ordered units when the document was ended.
    pub ordered_at_end: i64,
}

/// Units that a transfer took from a location.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Departure {
    pub origin: Id,
    pub units: i64,
    pub occurrence: Occurrence,
}

/// A departure with the SKU and the destination of its line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LineDeparture {
    pub sku: String,
    pub location: String,
    pub departure: Departure,
}

/// An action on a document. It becomes one change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DocumentCommand {
    pub reference: String,
    pub verb: DocumentVerb,
    /// The hash by which a repeated request is recognised.
    pub digest: Key,
    /// The version that the person saw. The action is refused at any other.
    pub version: Option<u64>,
    /// New terms. An empty text removes one.
    pub terms: PurchaseTerms,
    /// The location that further units leave.
    pub origin: Option<String>,
    pub lines: Vec<DocumentUnits>,
    /// The transfers of an unclassified document, from the history.
    pub departures: Vec<LineDeparture>,
}

/// The actions on a document.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DocumentVerb {
    /// Orders or sends the lines under a new reference.
    Create,
    /// Sets the ordered units of the lines.
    Edit,
    /// Receives the lines, or all open units if there are none.
    Receive,
    /// Removes all open units.
    End(Ending),
}

/// Units of a SKU at a destination.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DocumentUnits {
    pub sku: String,
    pub location: String,
    pub units: i64,
}

/// The effect of a change on a document, besides its movements.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DocumentUndo {
    pub reference: String,
    /// `None` if the change created the document.
    pub previous: Option<DocumentHeader>,
    /// The departures that it took back.
    pub recalled: Vec<LineDeparture>,
}

impl Document {
    /// The lines of a SKU, each with its destination.
    pub fn lines_of(&self, sku: &str) -> impl Iterator<Item = (&Id, &DocumentLine)> {
        let sku = Id::from(sku);
        let from = self.lines.range((sku.clone(), Id::default())..);
        from.take_while(move |(key, _)| key.0 == sku).map(|(key, line)| (&key.1, line))
    }

    /// A line, which is added if it is missing.
    pub fn line_mut(&mut self, sku: &str, location: &str) -> &mut DocumentLine {
        self.lines.entry((sku.into(), location.into())).or_default()
    }

    /// Adds a departure in log order. Beyond the limit, the two oldest are merged.
    pub fn depart(&mut self, sku: &str, location: &str, departure: Departure) {
        self.origin = Some(departure.origin.clone());
        let line = self.line_mut(sku, location);
        line.origin = Some(departure.origin.clone());
        line.departures.push(departure);
        line.departures.sort_by_key(|departure| departure.occurrence.index);
        if line.departures.len() > ARRIVAL_BATCHES_MAX {
            let oldest = line.departures.remove(0);
            if let Some(next) = line.departures.first_mut() {
                next.units = next.units.saturating_add(oldest.units);
            }
        }
    }

    /// Removes up to `units` from a line's departures, and returns them.
    ///
    /// A corrected receipt reopens units wherever they had arrived. So the SKU's other lines supply
    /// the rest, unless it may be ordered goods.
    pub fn recall(&mut self, sku: &str, location: &str, mut units: i64) -> Vec<LineDeparture> {
        let mut destinations = alloc::vec![Id::from(location)];
        if !self.line_mut(sku, location).has_orders {
            destinations.extend(self.lines_of(sku).map(|(at, _)| at.clone()));
        }
        let mut recalled = Vec::new();
        for at in destinations {
            for departure in self.line_mut(sku, &at).recall(units, |_| true) {
                units -= departure.units;
                recalled.push(LineDeparture {
                    sku: sku.into(),
                    location: at.as_str().into(),
                    departure,
                });
            }
        }
        recalled
    }

    /// The time until which it is kept. An open document never expires.
    #[must_use]
    pub const fn retained_until(&self, now: Millis) -> Millis {
        RECEIPT_KEEP_MS.saturating_add(if self.open > 0 { now } else { self.updated_at })
    }
}

impl DocumentLine {
    /// Removes up to `units` from the departures that `is_meant` selects, newest first, and returns them.
    pub fn recall(
        &mut self,
        mut units: i64,
        is_meant: impl Fn(&Departure) -> bool,
    ) -> Vec<Departure> {
        let mut recalled = Vec::new();
        for departure in self.departures.iter_mut().rev() {
            let part = departure.units.min(units);
            if part > 0 && is_meant(departure) {
                departure.units -= part;
                units -= part;
                recalled.push(Departure { units: part, ..departure.clone() });
            }
        }
        self.departures.retain(|departure| departure.units > 0);
        recalled
    }
}

impl Changes {
    /// A document with a new version. It is created if it is missing.
    pub fn update_document(&mut self, reference: &str, stamp: Stamp) -> &mut Document {
        if self.documents.get(reference).is_none() {
            let until = stamp.now.saturating_add(RECEIPT_KEEP_MS);
            self.documents.take_surplus(RECEIPTS_MAX, |old, _| (old.open > 0).then_some(until));
            self.documents.insert(reference.into(), Arc::default(), until, usize::MAX);
        }
        let document = Arc::make_mut(self.documents.entries.entry(reference.into()));
        (document.version, document.updated_at) = (stamp.index, stamp.now);
        document
    }

    /// Adds the lines of the SKU `from` to those of the SKU `into`.
    pub fn merge_document_lines(&mut self, from: &str, into: &str, stamp: Stamp) {
        let mut moved: Vec<(Id, Id)> = Vec::new();
        for (reference, document) in self.documents.entries().iter() {
            moved.extend(document.lines_of(from).map(|(at, _)| (reference.clone(), at.clone())));
        }
        for (reference, location) in moved {
            let document = self.update_document(&reference, stamp);
            let key = (Id::from(from), location.clone());
            let line = document.lines.remove(&key).unwrap_or_default();
            let sum = document.line_mut(into, &location);
            sum.origin = sum.origin.take().or(line.origin);
            sum.has_orders |= line.has_orders;
            sum.reported = sum.reported.saturating_add(line.reported);
            sum.ordered_at_end = sum.ordered_at_end.saturating_add(line.ordered_at_end);
            for departure in line.departures {
                document.depart(into, &location, departure);
            }
        }
    }
}
