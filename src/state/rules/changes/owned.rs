//! The tables that `changes` owns, and the changes that other areas may make to them.

use crate::changes::Changes;
use crate::engine::ownership::{GuardedData, owns};
use crate::ledger::{Occurrence, SkuAt};
use crate::{Amount, Millis, Stamp};

owns! {
    changes_mut => changes: Changes,
}

impl GuardedData {
    /// Forgets changes that are too old to undo.
    pub(crate) fn expire_changes(&mut self, now: Millis) {
        self.changes_mut().expire(now);
    }

    /// Marks the levels of a feed as too old to be offered.
    pub(crate) fn outdate_feed(&mut self, name: &str) {
        self.changes_mut().outdate_feed(name);
    }

    /// Moves the remembered receipts and the document lines of a merged SKU.
    pub(crate) fn merge_receipts(&mut self, from: &str, into: &str, stamp: Stamp) {
        self.changes_mut().merge_singles(from, into);
        self.changes_mut().merge_document_lines(from, into, stamp);
    }

    /// Stores the units that a count has absorbed, so that its undo can record them.
    pub(crate) fn keep_absorbed(
        &mut self,
        change: u64,
        sku: &SkuAt,
        location: &str,
        units: Amount,
        occurrence: &Occurrence,
    ) {
        self.changes_mut().keep_absorbed(change, sku, location, units, occurrence);
    }

    /// Remembers a receipt that did not come from a file.
    pub(crate) fn remember_single_receipt(&mut self, now: Millis, place: [&str; 3], units: i64) {
        self.changes_mut().record_single(now, place, units);
    }
}
