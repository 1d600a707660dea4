//! Computes the size of an edit: a quantity that somebody changed in a shop's admin.
//!
//! A reading (a quantity fetched from the channel) shows the sum of the edit and the shop's own
//! orders. So an order can *mask* a part of the edit. Example: a shop shows 10 and sells 2, and a
//! person adds 5. The reading of 13 is a surplus of 3, and 2 more units are masked.
//!
//! An order's units are *open* until a reading shows whether the channel has counted them.
//! *Missing* units are those that a reading found gone and no order explains.

use serde::{Deserialize, Serialize};

use crate::Millis;
use crate::limits::{LEVEL_MAX, LISTED_AT_ONCE_MS, SETTING_KEEP_MS};
use crate::listing::{Difference, Listing, ReadingTerms, Trace};

/// The reason why an edit waits for a person, although its channel accepts edits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EditUncertainty {
    /// The number is too large for a quantity, as a barcode is.
    Implausible,
    /// The listing's quantity implies no single stock level.
    Partial,
    /// An ERP or a feed manages the location.
    Managed,
    /// The same units were received by other means.
    Received,
    /// Many listings changed at once.
    Many,
    /// The number came back, or is one of ours: another program may write it.
    Repeated,
    /// The channel's orders are unknown, or may have caused the difference.
    Orders,
    /// The channel may have added the difference of a lost push, on top of a later one.
    LatePush,
    /// The decrease equals a sale of the same moment, which a payment plugin may have deducted twice.
    DeductedTwice,
    /// The shop logs its writes, but no logged edit explains the difference.
    Unlogged,
    /// The listing's own orders overlap the edit, so its size is an estimate.
    Busy,
}

/// The facts about a difference that matter if it turns out to be an edit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub struct EditMarks {
    /// The quantity that the reading found.
    pub typed: Option<i64>,
    /// Further units of the edit, which orders in the other direction hid.
    pub masked: i64,
    /// Open units that may mask more of the edit, with the sign of the difference. The next reading
    /// decides.
    pub(crate) maybe_masked: i64,
    /// Units that were sold before the reading. Such a sale may explain a later reading, whose own
    /// sale then stays open instead.
    pub(crate) sold_before: i64,
    /// The duration of the push that made the reading; 0 for a reading without a push. The shop was
    /// read at some time during that push.
    pub(crate) push_ms: Millis,
    /// For missing units, those that came back meanwhile and were attributed to a restock. For a surplus, the restocked
    /// units that later readings lacked.
    pub restocked: i64,
    /// True if an order explained a part of the missing units. That order may have been larger at
    /// the time of the reading.
    pub(crate) is_partly_sold: bool,
    /// The missing units that orders have explained since the last reading. The next reading may find them again.
    pub explained_units: i64,
    /// True if another listing showed the same number first, or if the number matches this listing's target by chance.
    pub has_twin: bool,
    /// True if pushes add this surplus to the target, so that the shop keeps the typed number.
    pub is_carried: bool,
    /// True if an order at the time of the reading may have been overwritten or hidden. The size may be wrong by that order.
    pub is_inexact: bool,
    /// The reason to ask a person instead of accepting the edit.
    pub uncertainty: Option<EditUncertainty>,
    /// The change of units that the listing does not show: its safety stock, and holds of other listings.
    #[serde(with = "formats::since_5")]
    pub unshown: i64,
}

impl EditMarks {
    /// Records restocked units that a reading lacks. A sale and a restock cancel out, so that sale may have been added to the
    /// edit by mistake. If the edit `is_recent`, the sale is taken out again.
    fn miss_restock(&mut self, units: i64, is_recent: bool) {
        let hidden = if is_recent { units.min(self.masked - self.sold_before).max(0) } else { 0 };
        self.masked -= hidden;
        self.restocked += units - hidden;
    }

    /// Matches `absorbed` sales with restocks that earlier readings lacked, and returns the matched units. They cancelled
    /// out, so they are no part of the edit. Sales from before the edit are never matched.
    fn unmask_restocked(&mut self, absorbed: i64) -> i64 {
        let later = self.maybe_masked - (self.sold_before - self.masked).max(0);
        let hidden = absorbed.min(self.restocked).min(later).max(0);
        self.restocked -= hidden;
        self.maybe_masked -= hidden;
        hidden
    }
}

/// The sum of a listing's differences that no order explained in time.
#[derive(Clone, Copy, Debug, Default)]
pub struct Edit {
    /// The surplus that readings found; below zero, the missing units.
    pub units: i64,
    /// The time of the last of these readings.
    pub found_at: Millis,
    /// The merged marks of the differences.
    pub marks: EditMarks,
    /// True if the edit is a write that the shop reported, and not the result of readings.
    pub is_exact: bool,
}

impl Edit {
    /// Adds a later difference.
    #[must_use]
    pub fn and(self, later: &Difference) -> Self {
        let (old, new) = (self.marks, later.marks);
        let marks = EditMarks {
            masked: old.masked + new.masked,
            unshown: old.unshown + new.unshown,
            is_carried: if later.units > 0 { new.is_carried } else { old.is_carried },
            restocked: old.restocked.max(if new.is_partly_sold { new.restocked } else { 0 }),
            is_partly_sold: old.is_partly_sold || new.is_partly_sold,
            is_inexact: old.is_inexact || new.is_inexact,
            uncertainty: old.uncertainty.or(new.uncertainty),
            ..new
        };
        Self { units: self.units + later.units, found_at: later.since, marks, is_exact: false }
    }

    /// The units by which somebody changed the quantity.
    #[must_use]
    pub const fn size(self) -> i64 {
        self.units + self.marks.masked
    }

    /// Returns true if orders hid, explained or crossed a part of the edit.
    #[must_use]
    pub const fn is_estimated(self) -> bool {
        self.marks.masked != 0 || self.marks.is_partly_sold || self.marks.is_inexact
    }

    /// Sets the uncertainty, unless the edit already has one.
    #[must_use]
    pub fn doubted(mut self, uncertainty: Option<EditUncertainty>) -> Self {
        self.marks.uncertainty = self.marks.uncertainty.or(uncertainty);
        self
    }
}

impl Listing {
    /// The surplus that the shop keeps until its edits are evaluated.
    #[must_use]
    pub fn carried(&self) -> i64 {
        let carried = self.discrepancy.unexplained.edits().filter(|found| found.marks.is_carried);
        carried.map(|found| found.units + found.marks.masked + found.marks.unshown).sum()
    }

    /// Returns true if the size of an edit depends on the next reading.
    #[must_use]
    pub fn awaits_reading(&self) -> bool {
        self.range.must_read()
            && self
                .discrepancy
                .unexplained
                .edits()
                .any(|found| found.marks.maybe_masked != 0 || found.marks.is_partly_sold)
    }

    /// Records open units of an order as possibly masking a difference of the opposite sign, if the
    /// order may be older than the reading that found the difference.
    pub fn record_masking(&mut self, units: i64, occurred: Millis, now: Millis) {
        // A sale that a push has overwritten is in no later reading either. Taking it for a hidden one would create units.
        let may_be_overwritten = units < 0 && self.was_crossed(occurred, now);
        let hides = |found: &&mut Difference| {
            found.units.signum() == -units.signum() && occurred <= found.since + LISTED_AT_ONCE_MS
        };
        for found in self.discrepancy.unexplained.edits_mut().filter(hides) {
            let (mut hidden, is_older) = (-units, found.was_read_after(occurred));
            let marks = &mut found.marks;
            if may_be_overwritten && !is_older {
                hidden = hidden.min(marks.sold_before - marks.masked - marks.maybe_masked).max(0);
            }
            marks.maybe_masked += hidden;
            if hidden != 0 {
                return;
            }
        }
    }

    /// Records a sale on the first surplus that was read after the sale. Units that went missing
    /// between `read_since` and that surplus are deducted: a reading has already shown them.
    pub(crate) fn record_sold_before(&mut self, sold: i64, occurred: Millis, read_since: Millis) {
        let is_later =
            |difference: &Difference| difference.units > 0 && difference.was_read_after(occurred);
        let Some(at) = self
            .discrepancy
            .unexplained
            .edits()
            .find(|difference| is_later(difference))
            .map(|difference| difference.since)
        else {
            return;
        };
        let before = self
            .discrepancy
            .unexplained
            .edits()
            .filter(|difference| (read_since..=at).contains(&difference.since));
        let missed: i64 = before.map(|difference| (-difference.units).max(0)).sum();
        if let Some(found) =
            self.discrepancy.unexplained.edits_mut().find(|difference| is_later(difference))
        {
            found.marks.sold_before += (sold - missed).max(0);
        }
    }

    /// Reduces the masked units after `units` turned out to be sold at another channel location.
    /// Only open sales and the remaining `unseen` sales can still mask an edit.
    pub(crate) fn unmask(&mut self, units: i64, unseen: i64, now: Millis) {
        // After this time, the channel locations of the masking orders are known.
        let is_recent = |difference: &&mut Difference| {
            difference.units > 0 && now <= difference.since + LISTED_AT_ONCE_MS + SETTING_KEEP_MS
        };
        for Difference { marks, .. } in self.discrepancy.unexplained.edits_mut().filter(is_recent) {
            let taken = (marks.masked - unseen).min(units).max(0);
            marks.masked -= taken;
            marks.maybe_masked = (marks.maybe_masked + taken).min(self.range.open().sold);
        }
    }

    /// Updates the marks after a reading of the quantity `read`. `absorbed` is the result of
    /// [`balance`](Self::balance): above zero, open sales that had not lowered the quantity.
    /// Returns the absorbed units that masked no edit.
    pub fn mark_edits(
        &mut self,
        before: &Self,
        (read, mut absorbed): (i64, i64),
        terms: ReadingTerms,
        now: Millis,
    ) -> i64 {
        absorbed += self.range.unseen().reopened() - before.range.unseen().reopened();
        // A first count is a level, so nothing hides a part of it.
        absorbed *= i64::from(!self.discrepancy.uncounted);
        let (was_open, open) = (before.range.open(), self.range.open());
        self.discrepancy.traces.forget(now, |trace| trace == Trace::LateSales && open.sold == 0);
        let is_inexact = self.was_just_crossed(now);
        let push_ms = before.push_began(now).map_or(0, |began| now.saturating_sub(began));
        let restocked = (was_open.restocked - open.restocked + absorbed.min(0)).max(0);
        // A restock that a push has overwritten hides no sale.
        let trusts_restocks = terms.keeps_missing && !self.has_overwriting_push(now);
        let mut hidden = 0;
        for Difference { units, since, marks, .. } in self.discrepancy.unexplained.edits_mut() {
            let (sign, was_open, open) = if *units > 0 {
                (1, was_open.sold, open.sold)
            } else {
                (-1, was_open.restocked, open.restocked)
            };
            if *since == now && marks.typed.is_none() {
                (marks.typed, marks.maybe_masked) =
                    (Some(read.clamp(-LEVEL_MAX, LEVEL_MAX)), sign * was_open);
                (marks.is_inexact, marks.sold_before) = (is_inexact, marks.maybe_masked.max(0));
                marks.push_ms = push_ms;
            } else if sign < 0 {
                marks.restocked += restocked;
            } else if trusts_restocks {
                let lacking = (-absorbed).min(before.range.open().restocked).max(0);
                marks.miss_restock(lacking, now <= *since + LISTED_AT_ONCE_MS + SETTING_KEEP_MS);
                let units = marks.unmask_restocked(absorbed);
                (absorbed, hidden) = (absorbed - units, hidden + units);
            }
            let masked = (sign * absorbed).clamp(0, marks.maybe_masked.abs());
            marks.masked += sign * masked;
            marks.maybe_masked = sign * (marks.maybe_masked.abs() - masked).min(open);
            marks.explained_units = 0;
            absorbed -= sign * masked;
        }
        if self.range.since_request().sold > 0 {
            self.record_partly_sold(0);
        }
        absorbed + hidden
    }

    /// Marks all missing units as partly sold, and requires a reading. The order may have shrunk
    /// since the last reading, in which case more of the missing units are back.
    pub fn record_partly_sold(&mut self, explained_units: i64) {
        for found in self.discrepancy.unexplained.edits_mut().filter(|found| found.units < 0) {
            self.range.require_reading();
            found.marks.is_partly_sold = true;
            found.marks.explained_units += explained_units;
        }
    }
}
