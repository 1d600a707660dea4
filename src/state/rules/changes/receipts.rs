//! Goods that are received against a reference, such as a purchase order. A file gives totals, and only their
//! difference from the totals so far is booked. Units that are expected and have not arrived are incoming.
//!
//! A file and an ERP may both report the same goods. So the larger of their totals counts.
//!
//! A *delivery* is a named partial receipt. *Singles* are the units received under a reference
//! outside any file: by single movements, or in an ERP. They are stored apart, and added to a line
//! when it is read.

use alloc::boxed::Box;
use alloc::vec::Vec;

use records::changes::receipts::{ArrivedBatch, IN_ERP, single_key};

use super::undo::UndoRow;
use crate::MovementOutcome;
use crate::engine::data::Data;
use crate::engine::{Engine, Work};
use crate::ledger::{MovementKind, MovementRejection, Occurrence};
use crate::limits::{DOCUMENT_LINES_MAX, QUANTITY_MAX, RECEIPT_KEEP_MS};
use crate::stock::booking::NewMovement;

pub(super) use records::changes::receipts::SingleReceipts;
pub use records::changes::receipts::{Arrival, PurchaseTerms, Receipt, ReceiptLine, ReceivedLine};

impl Data {
    /// The goods of a reference. Its lines have the single receipts too.
    #[must_use]
    pub fn receipt(&self, reference: &str) -> Option<Receipt> {
        let mut receipt = self.changes.receipt(reference)?;
        receipt.follow(&self.names.renames);
        for ((sku, location), line) in &mut receipt.lines {
            self.changes.add_singles([reference, sku, location], line);
        }
        Some(receipt)
    }

    /// Returns true if a count has the units of a delivery. To correct the delivery then moves nothing.
    #[must_use]
    pub fn has_counted(&self, sku: &str, location: &str, arrival: &Arrival) -> bool {
        self.standing_count(sku, location).is_some_and(|count| count.at >= arrival.at)
    }

    /// The units of a line's SKU that other locations have received [for it](Self::arrives_for), beyond their own.
    fn unexpected_elsewhere(
        &self,
        reference: &str,
        receipt: &Receipt,
        reported: &ReceivedLine,
    ) -> i64 {
        let ReceivedLine { sku, location, .. } = reported;
        let levels = self.stock.get(sku.as_str()).into_iter().flat_map(|stock| stock.levels.keys());
        let surplus =
            levels.filter(|other| self.arrives_for(reference, sku, other, location)).map(|other| {
                let mut line = receipt
                    .lines
                    .get(&(sku.clone(), other.as_str().into()))
                    .cloned()
                    .unwrap_or_default();
                self.changes.add_singles([reference, sku, &other], &mut line);
                (line.total() - line.expected.unwrap_or(0)).max(0)
            });
        surplus.fold(0, i64::saturating_add)
    }

    /// The units that are on their way under a reference.
    #[must_use]
    pub fn incoming(&self, sku: &str, location: &str, reference: &str) -> i64 {
        let level = self.level(sku, location);
        level.and_then(|level| level.incoming.get(reference).copied()).unwrap_or(0)
    }
}

impl Engine {
    /// Notes units that an ERP has received under a reference, for a SKU at a location. Returns those that no file has booked.
    pub(crate) fn record_erp_receipt(&mut self, level_key: [&str; 3], units: i64) -> i64 {
        let [reference, sku, location] = level_key;
        let mut receipt = self.data.changes.receipt(reference).unwrap_or_default();
        receipt.follow(&self.data.names.renames);
        let line = receipt.lines.get(&(sku.into(), location.into()));
        let (key, retained_until) = (single_key(level_key), self.data.now + RECEIPT_KEEP_MS);
        let existing = self.data.changes.singles.get(&key).map_or(0, |singles| singles.in_erp);
        self.data
            .changes_mut()
            .add_single(key, SingleReceipts { units: 0, retained_until, in_erp: units });
        units - line.map_or(0, ReceiptLine::of_files).saturating_sub(existing).clamp(0, units)
    }

    /// Applies a file's lines for one delivery, and returns the outcome of each. Appends the undo
    /// rows to `done`.
    pub(super) fn receive(
        &mut self,
        work: &mut Work,
        change: u64,
        (reference, delivery): (&str, &str),
        lines: &[ReceivedLine],
        done: &mut Vec<UndoRow>,
    ) -> Vec<MovementOutcome> {
        let mut previous = self.data.receipt(reference).unwrap_or_default();
        previous.follow(&self.data.names.renames);
        let (mut receipt, before) = (previous.clone(), work.effects.movements.len());
        let cause = alloc::format!("change:{change}");
        let document = self.data.document_undo(reference);
        let mut outcomes = Vec::new();
        for reported in lines {
            let key = (reported.sku.clone(), reported.location.clone());
            let mut receipt_line = receipt.lines.remove(&key).unwrap_or_default();
            self.data
                .changes
                .add_singles([reference, &reported.sku, &reported.location], &mut receipt_line);
            let mut line = receipt_line.clone();
            let recorded = if receipt.lines.len() < DOCUMENT_LINES_MAX {
                let elsewhere = self.data.unexpected_elsewhere(reference, &receipt, reported);
                self.receive_line(
                    work,
                    &cause,
                    (reference, delivery),
                    (reported, elsewhere),
                    &mut line,
                    done,
                )
                .map_err(MovementRejection::reason)
            } else {
                Err("the reference has too many lines")
            };
            outcomes.push(match recorded {
                Err(reason) => MovementOutcome::Rejected(reason.into()),
                Ok(()) if line == receipt_line => MovementOutcome::Duplicate,
                Ok(()) => MovementOutcome::Applied,
            });
            if let Some(arrival) = reported.arrived.and(line.arrived.get_mut(delivery)) {
                arrival.change = change;
            }
            if line != ReceiptLine::default() {
                receipt.lines.insert(key, line);
            }
        }
        let has_moved = work.effects.movements.len() > before;
        if receipt != previous || has_moved {
            (receipt.change, receipt.retained_until) = (change, work.stamp.now + RECEIPT_KEEP_MS);
            self.data.changes_mut().put_receipt(reference, &receipt);
            done.extend(Self::rows_of_movements(work, before, None));
            done.push(UndoRow::Receipt { reference: reference.into(), previous });
            self.data.undo_corrections_as_transfers(reference, done);
            done.insert(0, UndoRow::Document(Box::new(document)));
            self.record_document_change(work, reference, change);
            let document = self.data.changes_mut().update_document(reference, work.stamp);
            for (sku, location) in receipt.lines.keys() {
                document.line_mut(sku, location);
            }
        }
        outcomes
    }

    /// Brings the stored `line` to the reported totals.
    ///
    /// Records the difference in the delivery's units, except those that an ERP has recorded
    /// already. Then sets the incoming units to those still expected. Up to `elsewhere` of them
    /// have arrived at other locations, and do not become incoming again. Rejects a kit, or a
    /// quantity out of range.
    fn receive_line(
        &mut self,
        work: &mut Work,
        cause: &str,
        (reference, delivery): (&str, &str),
        (reported, elsewhere): (&ReceivedLine, i64),
        line: &mut ReceiptLine,
        done: &mut Vec<UndoRow>,
    ) -> Result<(), MovementRejection> {
        let ReceivedLine { sku, location, expected, arrived } = reported;
        if self.data.kits.components(sku).is_some() {
            return Err(MovementRejection::Kit);
        } else if expected.iter().chain(arrived).any(|units| !(0..=QUANTITY_MAX).contains(units)) {
            return Err(MovementRejection::Quantity);
        }
        let movement = |work: &Work, kind, units| NewMovement {
            reference: Some(reference.into()),
            ..NewMovement::new(work, kind, sku, units, location, cause)
        };
        // A movement of the kind `incoming` may have said what is expected.
        let announced = self.data.incoming(sku, location, reference);
        let is_news = announced > (line.expected.unwrap_or(0) - line.of_files()).max(0);
        let known = announced.saturating_add(line.total());
        // A transfer expects the units that were sent, whatever a file says.
        let is_transfer = self.data.is_transferred(reference, sku);
        if is_transfer && arrived.is_none() && expected.is_some_and(|units| units != known) {
            return Err(MovementRejection::NotInTransit);
        }
        let (expected, elsewhere) = if is_transfer {
            (Some(known), 0)
        } else {
            (expected.or(is_news.then_some(known)).or(line.expected), elsewhere)
        };
        if let Some(units) = *arrived {
            let mut arrival = line.arrived.get(delivery).cloned().unwrap_or_default();
            let mut next = line.clone();
            next.arrived.entry(delivery.into()).or_default().units = units;
            self.data.changes.add_singles([reference, sku, location], &mut next);
            let more = units - arrival.units + next.only_in_erp() - line.only_in_erp();
            if is_transfer && more > self.data.in_transit(reference, sku) {
                return Err(MovementRejection::NotInTransit);
            }
            let receipt = movement(work, MovementKind::Receipt, more);
            self.change_arrival(work, &receipt, &mut arrival, done)?;
            line.arrived.insert(delivery.into(), Arrival { units, ..arrival });
            line.arrived.remove(IN_ERP);
            line.arrived.extend(next.arrived.remove_entry(IN_ERP));
            line.arrived.retain(|_, arrival| arrival.units > 0);
        }
        if let Some(expected) = expected {
            let open = expected.saturating_sub(line.total()).max(0);
            let incoming = self.data.incoming(sku, location, reference);
            // Units that have arrived elsewhere are off the incoming ones already, and must not come on top again.
            let left = incoming - (line.expected.unwrap_or(0) - expected).max(0);
            let open = left.clamp((open - elsewhere).max(0), open);
            if open != incoming {
                let announced = movement(work, MovementKind::Incoming, open - incoming);
                self.record_and_observe(work, &announced)?;
            }
        }
        line.expected = expected.filter(|units| *units > 0);
        Ok(())
    }

    /// Books the difference to a delivery's total. Further units arrive now. A lower total corrects the newest batches.
    fn change_arrival(
        &mut self,
        work: &mut Work,
        receipt: &NewMovement<'_>,
        arrival: &mut Arrival,
        done: &mut Vec<UndoRow>,
    ) -> Result<(), MovementRejection> {
        let NewMovement { sku, location, quantity: more, .. } = *receipt;
        let today = Occurrence::new(sku, work.stamp.index, work.stamp.now);
        if more != 0 {
            arrival.complete_batches(&today, self.data.standing_count(sku, location));
        }
        if more > 0 {
            self.record_and_observe(work, receipt)?;
            arrival.at = today.at;
            arrival.add_batches([ArrivedBatch { units: more, occurrence: today }]);
        }
        let mut surplus = -more;
        while surplus > 0
            && let Some(batch) = arrival.batches.last_mut()
        {
            let (units, corrected) = (surplus.min(batch.units), batch.occurrence.clone());
            let correction = NewMovement {
                kind: MovementKind::Adjustment,
                quantity: -units,
                reference: receipt.reference.clone(),
                reason: Some("the receipt was corrected"),
                occurred: Some(corrected.at),
                ..*receipt
            };
            if self.correct(work, &correction, &corrected)?.is_some() {
                done.push(UndoRow::adjusted(sku, location, -units, corrected.at).placed(corrected));
            }
            (surplus, batch.units) = (surplus - units, batch.units - units);
            arrival.batches.pop_if(|batch| batch.units == 0);
        }
        Ok(())
    }
}
