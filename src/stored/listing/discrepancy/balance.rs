//! Checks the sizes of edits by conservation: whatever changes a listing is a push, an order or an edit.
//!
//! A single reading cannot tell which orders it includes, so it may put a part of an edit down to an order, or the reverse. Such
//! errors are [absorbed](Listing::balance) units. Those that came from orders alone cancel out once all orders have arrived. If
//! units are left when the listing is at rest, an edit was recorded with a wrong size.
//!
//! An *edit* is a manual change in the shop, and a *reading* is a quantity fetched from it. A
//! listing is *at rest* when it has no open order units, no difference and no need for a reading.

use serde::{Deserialize, Serialize};
use types::order::UNKNOWN_UNITS_MAX;

use crate::Millis;
use crate::limits::{LEVEL_MAX, LISTED_WITHIN_MS, UNEXPLAINED_KEEP_MS};
use crate::listing::{Listing, OpenUnits, ReadingTerms, Trace};

/// The changes of a listing that no push, order or edit accounts for, since it was last at rest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EditBalance {
    /// Above zero, the units that the shop gained unaccounted for.
    units: i64,
    /// Sold and restocked units that no reading may have shown, because a push may have overwritten them. `units` is no error
    /// within `-restocked..=sold`.
    tolerance: OpenUnits,
    /// When a reading found the last edit.
    edited_at: Option<Millis>,
    /// When the balance last changed, or its check was postponed.
    changed_at: Millis,
}

impl EditBalance {
    /// Returns the time of the last edit, if its size or that of an earlier one is wrong.
    fn misjudged(self) -> Option<Millis> {
        let tolerated = -self.tolerance.restocked..=self.tolerance.sold;
        if tolerated.contains(&self.units) { None } else { self.edited_at }
    }

    /// When the balance is checked even without a poll; `None` if it shows no error.
    pub(crate) fn ends_at(self) -> Option<Millis> {
        self.misjudged().map(|_| self.changed_at + UNEXPLAINED_KEEP_MS)
    }
}

impl Listing {
    fn is_at_rest(&self) -> bool {
        self.range.open().is_empty()
            && !self.range.must_read()
            && self.discrepancy.unexplained.found().is_empty()
    }

    fn balance_mut(&mut self, now: Millis) -> &mut EditBalance {
        let balance = self.discrepancy.edit_balance.get_or_insert_default();
        balance.changed_at = now;
        balance
    }

    /// Begins a new balance if the old one has nothing to report, and no late order can change it.
    pub(crate) fn retire_balance(&mut self, now: Millis) {
        if self.discrepancy.unexplained.found().is_empty() {
            self.discrepancy.edit_balance.take_if(|balance| {
                balance.misjudged().is_none() && balance.changed_at + LISTED_WITHIN_MS <= now
            });
        }
    }

    /// Adds units that no push, order or edit accounts for.
    pub fn record_unaccounted(&mut self, units: i64, now: Millis) {
        if units != 0 {
            let balance = self.balance_mut(now);
            balance.units = balance.units.saturating_add(units).clamp(-LEVEL_MAX, LEVEL_MAX);
        }
    }

    /// Returns true if readings have absorbed exactly the opposite of these units, and no open order can change that.
    #[must_use]
    pub fn has_absorbed_opposite(&self, units: i64) -> bool {
        self.range.open().is_empty()
            && self.discrepancy.edit_balance.is_some_and(|balance| balance.units == -units)
    }

    /// The units that orders have hidden of the edit that is being evaluated, provided that no push overwrites an order.
    /// `None` if an open order, a lost push or another edit may have a part in the balance.
    #[must_use]
    pub fn masked_by_balance(&self) -> Option<i64> {
        let balance = self.discrepancy.edit_balance?;
        let is_certain = balance.tolerance.is_empty()
            && self.range.open().is_empty()
            && !self.range.must_read()
            && self.discrepancy.unexplained.edits().all(|other| other.marks.masked == 0);
        is_certain.then_some(balance.units)
    }

    /// Adds sold (below zero) or restocked units that may never show in a reading.
    pub fn tolerate(&mut self, units: i64, now: Millis) {
        self.balance_mut(now).tolerance.add(units);
    }

    /// Adds the units that a reading absorbed. `absorbed` is `None` if a lost push makes them
    /// unknown, which widens the tolerance in both directions.
    pub fn record_read(&mut self, absorbed: Option<i64>, terms: ReadingTerms, now: Millis) {
        let Some(absorbed) = absorbed else {
            self.tolerate(UNKNOWN_UNITS_MAX, now);
            return self.tolerate(-UNKNOWN_UNITS_MAX, now);
        };
        self.record_unaccounted(absorbed, now);
        if absorbed < 0
            && (terms.sets_atomically
                || self.discrepancy.traces.time_of(Trace::Restocked, now).is_some())
        {
            // A restock may have hidden a lowering of the same size. Without that evidence, the shop may just have skipped the restock.
            self.balance_mut(now).edited_at.get_or_insert(now);
        }
    }

    /// Records an edit that was found at `found_at`, of which orders hid the `masked` units.
    /// Returns true if an error in `masked` could go unnoticed, because overwritten orders can
    /// cancel it out.
    pub fn record_evaluated(&mut self, masked: i64, found_at: Millis, now: Millis) -> bool {
        self.record_unaccounted(-masked, now);
        let balance = self.balance_mut(now);
        balance.edited_at = Some(found_at);
        masked != 0 && !balance.tolerance.is_empty()
    }

    /// Ends a balance that shows an edit of a wrong size, and returns the time of that edit. The channel has listed all orders
    /// up to `through`.
    pub fn end_balance(&mut self, through: Millis, now: Millis) -> Option<Millis> {
        let balance =
            self.discrepancy.edit_balance.filter(|balance| balance.changed_at <= through)?;
        let edited_at = balance.misjudged()?;
        if !self.is_at_rest() {
            self.balance_mut(now);
            return None;
        }
        self.discrepancy.edit_balance = None;
        Some(edited_at)
    }
}
