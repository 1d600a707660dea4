//! Leeway: units by which orders may have changed a listing, although no order will explain them.
//!
//! Late events lose information. An order that was cancelled before its first event arrived does
//! not say how many units it took, or whether the channel put them back. A reading (a quantity
//! fetched from the channel) between two events is matched with the wrong event, and the opposite
//! difference appears later.
//!
//! Without leeway, `alarms` finds questions that no edit has caused.
//!
//! Such a difference waits for orders and is corrected like any other, but it does not prove a
//! manual edit. So the leeway excuses it from becoming a [question](crate::sync::drift).
//! Example: a leeway of 2 missing units excuses 1 or 2 missing units, and no
//! part of 3.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::order::UNKNOWN_UNITS_MAX;

use crate::limits::{LEVEL_MAX, LISTED_WITHIN_MS, UNEXPLAINED_MAX};
use crate::listing::{Listing, Overlap, Unexplained};
use crate::{Millis, Stamp};

/// The differences that a listing may show without anybody having edited it, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListingLeeway(Vec<ExcusedUnits>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct ExcusedUnits {
    /// The largest surplus; below zero, the most missing units.
    units: i64,
    /// Only a reading that is requested after this log index can show them.
    read_after: u64,
    /// The earliest expiry, which allows for readings that lag.
    until: Millis,
    /// True if the last reading left no difference with this sign. Until then the units do not end, because each new
    /// order explains the difference, and the next reading finds it again.
    is_settled: bool,
}

impl ListingLeeway {
    fn add(&mut self, new: ExcusedUnits) {
        let is_full = self.0.len() >= UNEXPLAINED_MAX;
        match self.0.iter_mut().rfind(|excused| excused.units.signum() == new.units.signum()) {
            Some(excused) if is_full => {
                let units = excused.units.saturating_add(new.units).clamp(-LEVEL_MAX, LEVEL_MAX);
                let read_after = excused.read_after.max(new.read_after);
                *excused = ExcusedUnits { units, read_after, ..new };
            }
            _ => self.0.extend((new.units != 0).then_some(new)),
        }
    }

    /// The most units with this sign that it excuses.
    pub(crate) fn covered(&self, sign: i64) -> i64 {
        self.0.iter().map(|excused| (excused.units * sign).max(0)).sum()
    }

    /// The most units that orders of unknown effect may have taken off sale.
    pub(crate) fn taken_by_orders(&self) -> i64 {
        let of_orders = self.0.iter().filter(|excused| excused.read_after > 0);
        of_orders.map(|excused| (-excused.units).max(0)).sum()
    }

    /// Ends the leeway of up to `max` absorbed sales, and returns their number.
    fn take_absorbed_sales(&mut self, max: i64) -> i64 {
        let mut taken = 0;
        for excused in self.0.iter_mut().filter(|excused| excused.read_after == 0) {
            let units = (-excused.units).clamp(0, max - taken);
            excused.units += units;
            taken += units;
        }
        self.0.retain(|excused| excused.units != 0);
        taken
    }

    /// Uses up leeway for a difference. Returns false, and uses none, if there is too little.
    pub(crate) fn take(&mut self, mut units: i64) -> bool {
        let sign = units.signum();
        if self.covered(sign) < units.abs() {
            return false;
        }
        for excused in &mut self.0 {
            let taken = sign * (excused.units * sign).clamp(0, units.abs());
            excused.units -= taken;
            units -= taken;
        }
        self.0.retain(|excused| excused.units != 0);
        true
    }
}

impl Listing {
    /// Records that an order may have changed the quantity by up to `units`, and has the listing read.
    pub fn may_have_moved(&mut self, units: i64, lag: Millis, stamp: Stamp) {
        self.forget_relisted(-units);
        let (read_after, until) = (stamp.index, stamp.now + lag);
        self.discrepancy.leeway.add(ExcusedUnits { units, read_after, until, is_settled: false });
        self.range.require_reading();
        self.discrepancy.overwrite = None;
    }

    /// Adds leeway for the opposite of `units`, a change whose cause was only assumed. If an order
    /// was the real cause, the opposite change can follow.
    pub fn record_absorbed(&mut self, units: i64, now: Millis) {
        let (units, until) = (-units, now + LISTED_WITHIN_MS);
        let is_settled = !self.discrepancy.unexplained.may_drift(units);
        self.discrepancy.leeway.add(ExcusedUnits { units, read_after: 0, until, is_settled });
    }

    /// The quantity that pushes and known orders alone would have left. A reading changes it only by units that it absorbs.
    #[must_use]
    pub fn explained_quantity(&self) -> Option<i64> {
        Some(
            self.range.shown()? - self.range.open().sold + self.range.open().restocked
                - self.discrepancy.unexplained.drifting(),
        )
    }

    /// Accounts for a reading of `read`, or a confirmed push, that was requested at log index
    /// `intent`. `pushed` is the change that a confirmed push made.
    ///
    /// Units are *absorbed* if they fit the expected range although orders predicted otherwise.
    /// Example: a listing shows 10, an order of 2 arrives, and a reading still finds 10.
    pub fn balance(
        &mut self,
        before: &Self,
        read: i64,
        pushed: Option<i64>,
        intent: u64,
        now: Millis,
    ) {
        self.discrepancy.leeway.0.retain(|excused| !excused.is_settled || now < excused.until);
        let quantities = self.explained_quantity().zip(before.explained_quantity());
        let absorbed = quantities.map_or(0, |(new, old)| new - old - pushed.unwrap_or(0));
        self.follow_lost_difference(absorbed);
        let lost = match (before.push.in_flight(), pushed) {
            (Some(push), None) => Some(push.quantity - push.from),
            _ => None,
        };
        let is_certain = lost.is_none() && before.range.unanswered().is_none();
        let is_ambiguous = !is_certain && absorbed != 0 && Some(absorbed) != lost;
        let unseen = self.note_reading(before, read, if is_certain { absorbed } else { 0 }, now);
        if unseen < 0 {
            // The restock that the reading lacks may have been made, and be a part of an edit or hide a sale.
            self.discrepancy.mark_overlap(Overlap::Inexact, 0);
            let hidden = self.discrepancy.leeway.take_absorbed_sales(-unseen);
            self.record_absorbed(unseen + hidden, now);
        } else if !before.range.is_crossed() {
            // An overwritten sale never lowers the listing, so its leeway would only excuse an edit.
            self.record_absorbed(unseen, now);
        }
        self.range.end_crossing();
        if is_ambiguous {
            self.discrepancy.mark_overlap(Overlap::Inexact, 0);
            // No reading tells which of these units the unanswered push moved.
            self.record_absorbed(UNKNOWN_UNITS_MAX, now);
            self.record_absorbed(-UNKNOWN_UNITS_MAX, now);
        }
        if self.discrepancy.overwrite == before.discrepancy.overwrite
            && self.missing() < before.missing()
        {
            // The units came back by themselves.
            self.discrepancy.overwrite = None;
        }
        if self.discrepancy.leeway.0.iter().any(|excused| intent < excused.read_after) {
            self.range.require_reading();
        }
        for excused in &mut self.discrepancy.leeway.0 {
            excused.is_settled =
                !self.range.must_read() && !self.discrepancy.unexplained.may_drift(excused.units);
        }
    }

    /// Drops the `ended` differences that orders may have caused. Leeway that covers only a part makes them inexact.
    pub fn excuse_ended(&mut self, ended: &mut Unexplained) {
        for units in [-ended.missing(), ended.drifting() + ended.missing()] {
            let sign = units.signum();
            if units != 0 && self.excuse(units) {
                ended.retain(|found| found.units.signum() != sign);
            } else if self.discrepancy.leeway.covered(sign) > 0 {
                ended.edits_mut().for_each(|found| found.note.overlap = Overlap::Inexact);
            }
        }
    }

    /// Returns true if orders may have caused a surplus that still waits.
    #[must_use]
    pub fn may_excuse(&self, units: i64) -> bool {
        units.abs() <= self.discrepancy.leeway.covered(units.signum())
    }

    /// Returns true if orders may have caused a difference whose wait has ended. Their leeway is then used up.
    pub fn excuse(&mut self, units: i64) -> bool {
        let is_excused = !self.discrepancy.uncounted && self.discrepancy.leeway.take(units);
        self.discrepancy.overwrite.take_if(|_| is_excused);
        is_excused
    }
}
