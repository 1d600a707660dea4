//! Uncounted stock: units that a channel shows for a SKU that the ledger has never counted.
//!
//! A push would take these units off sale, so pushes stop until the SKU has its first count.

use serde::{Deserialize, Serialize};

use crate::Millis;
use crate::listing::{Discrepancy, Listing, ReadingTerms};

/// How a listing's quantity relates to the first count of its SKU.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CountNote {
    /// The listing showed this quantity for another SKU, so the quantity must not become a count.
    Inherited(i64),
    /// The listing's quantity became the first count.
    Given {
        /// The log index of the count.
        index: u64,
        /// The units on hand.
        units: i64,
    },
    #[doc(hidden)]
    Retired(i64),
}

impl Discrepancy {
    /// Stops pushes, because the channel shows `units` more than the ledger has.
    pub fn mark_uncounted(&mut self, units: i64, now: Millis, timeout: Millis) {
        (self.uncounted, self.overwrite) = (true, None);
        self.unexplained.forget_surplus(now);
        self.unexplained.find(units, now, timeout);
    }

    /// Lets pushes resume without a count.
    pub(crate) const fn resume_pushes(&mut self) {
        self.uncounted = false;
    }

    /// Makes the listing uncounted again, because its removal was cancelled.
    pub const fn await_count(&mut self) {
        self.uncounted = true;
    }

    /// Records that the SKU was counted. Returns true if pushes had waited for that.
    pub fn mark_counted(&mut self) -> bool {
        let was_uncounted = core::mem::take(&mut self.uncounted);
        if was_uncounted {
            self.uncounted_units = None;
            self.unexplained.forget_surplus(Millis::MAX);
        }
        was_uncounted
    }

    /// Records that the ledger takes this listing's quantity as the first count.
    pub fn give_first_count(&mut self, now: Millis) {
        (self.uncounted, self.count_note) = (false, None);
        self.unexplained.forget_surplus(now);
    }

    /// Sets how the listing's quantity relates to the first count.
    pub const fn set_count_note(&mut self, note: Option<CountNote>) {
        self.count_note = note;
    }

    /// Sets the uncounted units that go back on sale when a closed channel reopens, or an unlink is undone.
    pub const fn set_uncounted_units(&mut self, units: Option<i64>) {
        self.uncounted_units = units;
    }
}

impl Listing {
    /// Stops pushes if the first reading found a positive quantity other than `existing`, the
    /// ledger's quantity. `existing` is `None` if the SKU is counted or the listing was read
    /// before.
    pub fn record_uncounted(&mut self, existing: Option<i64>, terms: ReadingTerms, now: Millis) {
        if let Some(existing) = existing
            && let Some(shown) = self.range.shown().filter(|n| *n > 0 && *n != existing)
        {
            self.discrepancy.uncounted = true;
            self.discrepancy.unexplained.find(shown - existing, now, terms.timeout_ms);
        }
    }
}
