//! The notes that turn a difference into a count: the number that the channel showed, and the orders around it.
//!
//! A reading shows the sum of an edit and the shop's own orders. Example: a shop shows 10 and sells 2, and a person adds 5.
//! The reading of 13 is a surplus of 3. The order then arrives, no reading finds its units gone, and they join the surplus.
//!
//! Without that, `busy_edits` ends with wrong quantities.

use serde::{Deserialize, Serialize};
use types::fact::WriteOrigin;

use crate::Millis;
use crate::limits::{CLOCK_AHEAD_MS, LEVEL_MAX, QUIET_AFTER_MS, SECOND_MS};
use crate::listing::{Difference, DifferenceOrigin, Discrepancy, Listing};

/// How far orders and pushes may have affected an edit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Overlap {
    /// None was near it.
    #[default]
    Quiet,
    /// Its size is exact, but a program may have caused it in response to a sale.
    Busy,
    /// A push may have overwritten an order, or a restock may be hidden, so its size may be wrong.
    Inexact,
}

/// The facts about a difference that matter if no order explains it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EditNote {
    /// The quantity that the reading found.
    pub shown: Option<i64>,
    /// Further units by which the stock must change for the listing to show that quantity, such as its safety stock.
    pub offset: i64,
    /// The units by which the listing was lowered for other listings; never negative.
    pub lowered: i64,
    /// Units that may have been sold before the reading, and so may hide a part of a surplus.
    earlier_sales: i64,
    /// Units that restocks took off this surplus, although their time is too close to its reading to tell which came first.
    close_restocks: i64,
    /// Units of a rejected question that stay off sale while this newer decrease waits for orders.
    pub(crate) released: i64,
    /// True if the listing showed its `max`, and so not its earlier decreases.
    pub is_capped: bool,
    /// True if the shop keeps this surplus until it is answered.
    pub is_kept: bool,
    /// True if the shop reported the quantity by itself.
    pub is_reported: bool,
    /// How far orders and pushes may have affected it.
    pub overlap: Overlap,
}

/// A quantity of a listing that the ledger took as a count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counted {
    /// The id of the change that holds the adjustment.
    pub change: u64,
    /// The quantity.
    pub shown: Option<i64>,
    /// When a reading found it.
    pub found_at: Millis,
}

/// A write that a shop reported with its author.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Written {
    /// Its author.
    pub origin: WriteOrigin,
    /// The new quantity.
    pub quantity: i64,
    /// When the report arrived.
    pub at: Millis,
    /// True if the ledger took it as a count.
    pub is_counted: bool,
}

impl Discrepancy {
    /// Raises the overlap of the waiting edits that were found at `since` or later.
    pub(crate) fn mark_overlap(&mut self, overlap: Overlap, since: Millis) {
        for found in self.unexplained.edits_mut().filter(|found| since <= found.since) {
            found.note.overlap = found.note.overlap.max(overlap);
        }
    }

    /// Notes that `units` restocked at the time `at` have explained a part of a surplus.
    pub(crate) fn note_restock(&mut self, units: i64, at: Millis) {
        let is_close = |found: &&mut Difference| {
            found.units > 0 && found.since.abs_diff(at) <= SECOND_MS + CLOCK_AHEAD_MS
        };
        if let Some(found) = self.unexplained.edits_mut().find(is_close) {
            found.note.close_restocks += units;
        }
    }

    /// Adds unexpected `units` back to a surplus, because they show that its close restocks came after it. Returns the rest.
    pub(crate) fn return_restocks(&mut self, mut units: i64) -> i64 {
        for found in self.unexplained.edits_mut().filter(|found| found.units > 0) {
            let returned = units.clamp(0, found.note.close_restocks);
            found.note.close_restocks -= returned;
            found.units += returned;
            units -= returned;
        }
        units
    }

    /// Notes that no number includes the `units` of a sale at the time `at`, because it was made at another location.
    pub(crate) fn forget_earlier_sales(&mut self, units: i64, at: Millis) {
        self.earlier_sales = (self.earlier_sales - units).max(0);
        let mut edits = self.unexplained.edits_mut();
        if let Some(found) = edits.find(|it| it.units > 0 && at <= it.since + CLOCK_AHEAD_MS) {
            found.note.earlier_sales = (found.note.earlier_sales - units).max(0);
        }
    }
}

impl Listing {
    /// The surplus that the shop keeps while it waits for orders.
    #[must_use]
    pub fn carried(&self) -> i64 {
        let kept = self.discrepancy.unexplained.edits().filter(|found| found.note.is_kept);
        kept.map(|found| (found.units + found.note.offset).max(0)).sum()
    }

    /// The author of a difference that was found at a time, if the shop reported a write around then.
    #[must_use]
    pub fn author(&self, found_at: Millis) -> Option<WriteOrigin> {
        let written = self.discrepancy.written.filter(|write| !write.is_counted)?;
        (written.at.abs_diff(found_at) < QUIET_AFTER_MS).then_some(written.origin)
    }

    /// Returns true if this quantity has just become a count, by an answer or by a person's write.
    #[must_use]
    pub fn was_counted_as(&self, quantity: i64, now: Millis) -> bool {
        let Discrepancy { counted, written, .. } = self.discrepancy;
        let answered = counted.filter(|count| count.shown == Some(quantity));
        let written = written.filter(|write| write.is_counted && write.quantity == quantity);
        let mut times =
            answered.map(|count| count.found_at).into_iter().chain(written.map(|write| write.at));
        times.any(|at| now < at + QUIET_AFTER_MS)
    }

    /// Shrinks the waiting edits by the `adjustment` to another number, so that the two do not add up. That number
    /// `excludes_missing` units if its listing was already lowered for them.
    pub fn allow_for_count(&mut self, mut adjustment: i64, excludes_missing: bool) {
        let is_meant = |units: i64| units > 0 || !excludes_missing;
        for found in self.discrepancy.unexplained.edits_mut().filter(|found| is_meant(found.units))
        {
            let size = found.units + found.note.offset;
            // A listing that was lowered for the same units has them in its number already.
            let told = found.note.lowered.min(-adjustment).max(0);
            let shared = (adjustment + told).clamp(size.min(0), size.max(0));
            found.note.lowered -= told;
            found.note.offset -= shared;
            if found.units < 0 || found.note.is_kept {
                // The next difference adds to this one.
                adjustment -= shared;
            }
        }
    }

    /// Keeps the numbers of the waiting edits, although `released` units for which the listing was lowered return to sale.
    /// If they are its own, its next difference followed them. A waiting decrease keeps them off sale, unless it may be an
    /// unpaid purchase, which can wait without a time limit.
    pub fn allow_for_release(&mut self, released: i64, is_own: bool) {
        let edits = self.discrepancy.unexplained.edits_mut();
        let mut rest = released;
        for found in edits.take(if is_own { 1 } else { usize::MAX }) {
            let told = if is_own { released } else { found.note.lowered.min(released) };
            found.note.lowered -= if is_own { 0 } else { told };
            found.note.offset -= told;
            if found.units < 0 && found.purchase.is_none() {
                found.note.released += told.min(rest);
                rest -= told.min(rest);
            }
        }
    }

    /// Ends the surpluses found up to `through`, because their question is answered. An accepted number may already be
    /// without some open sales. They are remembered, so that the next reading can correct the count.
    pub fn answer_surplus(&mut self, through: Millis, is_accepted: bool) {
        let Discrepancy { unexplained, earlier_sales, .. } = &mut self.discrepancy;
        let ended = unexplained.edits().filter(|found| found.units > 0 && found.since <= through);
        let hidden: i64 = ended.map(|found| found.note.earlier_sales).sum();
        *earlier_sales =
            if is_accepted { (*earlier_sales + hidden).min(self.range.open().sold) } else { 0 };
        if is_accepted {
            unexplained.forget_surplus(through);
            return;
        }
        // It may be a restock whose order is on its way. That order must not expect the units a second time.
        for found in unexplained.edits_mut().filter(|it| it.units > 0 && it.since <= through) {
            found.origin = DifferenceOrigin::LatePush;
        }
    }

    /// Notes an order that moved `units` at the time `at` of the shop's clock.
    pub(crate) fn note_order(&mut self, units: i64, at: Millis, is_crossed: bool) {
        let overlap = if is_crossed { Overlap::Inexact } else { Overlap::Busy };
        self.discrepancy.mark_overlap(overlap, at.saturating_sub(CLOCK_AHEAD_MS));
        // Most shops give whole seconds. An overwritten sale that passed for a hidden one would create units.
        let earlier_than = if is_crossed {
            at + SECOND_MS + CLOCK_AHEAD_MS
        } else {
            at.saturating_sub(CLOCK_AHEAD_MS)
        };
        let mut edits = self.discrepancy.unexplained.edits_mut();
        if let Some(found) = edits.find(|found| found.units > 0 && earlier_than <= found.since) {
            found.note.earlier_sales += (-units).max(0);
        }
    }

    /// Notes the quantity `read` on the difference that it has caused. `unseen` sold units were not found gone, and join a
    /// surplus that they may have hidden. Returns the rest of them.
    pub(crate) fn note_reading(
        &mut self,
        before: &Self,
        read: i64,
        mut unseen: i64,
        now: Millis,
    ) -> i64 {
        let range = &before.range;
        let overlap = if range.is_crossed || range.unanswered().is_some() {
            Overlap::Inexact
        } else if now < range.busy_at + QUIET_AFTER_MS || range.late.is_some() {
            Overlap::Busy
        } else {
            Overlap::Quiet
        };
        let is_reported = self.range.reported().is_some_and(|(quantity, _)| quantity == read);
        if !range.is_crossed {
            unseen = self.discrepancy.return_restocks(unseen);
        }
        for found in self.discrepancy.unexplained.edits_mut() {
            let note = &mut found.note;
            note.close_restocks = note.close_restocks.min(range.since_request().restocked);
            if found.since == now && note.shown.is_none() {
                (note.shown, note.overlap) = (Some(read.clamp(-LEVEL_MAX, LEVEL_MAX)), overlap);
                (note.is_reported, note.earlier_sales) = (is_reported, range.open().sold);
            }
            // A first count is a level, so nothing hides a part of it.
            if found.units > 0 && !self.discrepancy.uncounted {
                let hidden = unseen.clamp(0, note.earlier_sales);
                note.earlier_sales -= hidden;
                if hidden > 0 && range.is_crossed {
                    // They may be overwritten instead, so they end with the surplus if a restock explains that.
                    (note.offset, note.overlap) = (note.offset + hidden, Overlap::Inexact);
                } else {
                    found.units += hidden;
                }
                unseen -= hidden;
            }
        }
        unseen
    }
}
