//! Leeway: units by which orders may have changed a listing, although no order will explain them.
//!
//! Late events lose information. An order that was cancelled before its first event arrived does
//! not say how many units it took, or whether the channel put them back. A reading (a quantity
//! fetched from the channel) between two events is matched with the wrong event, and the opposite
//! difference appears later.
//!
//! Such a difference waits for orders and is corrected like any other, but it does not prove a
//! manual edit. So the leeway excuses it from becoming a [question](crate::sync::drift).
//! Example: a leeway of 2 missing units excuses 1 or 2 missing units, and no
//! part of 3.
//!
//! Without the leeway of orders, or that of absorbed units, `alarms` finds questions that no edit has caused.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::fact::WriteOrigin;
use types::order::UNKNOWN_UNITS_MAX;

use crate::limits::{CLOCK_AHEAD_MS, LEVEL_MAX, LISTED_WITHIN_MS, UNEXPLAINED_MAX};
use crate::listing::{Difference, Listing, Overlap, Unexplained};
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
    /// When their cause began. They excuse no earlier reading.
    #[serde(with = "formats::since_6")]
    since: Millis,
}

impl ListingLeeway {
    fn add(&mut self, new: ExcusedUnits) {
        let is_full = self.0.len() >= UNEXPLAINED_MAX;
        match self.0.iter_mut().rfind(|excused| excused.units.signum() == new.units.signum()) {
            Some(excused) if is_full => {
                let units = excused.units.saturating_add(new.units).clamp(-LEVEL_MAX, LEVEL_MAX);
                let read_after = excused.read_after.max(new.read_after);
                *excused =
                    ExcusedUnits { units, read_after, since: excused.since.min(new.since), ..new };
            }
            _ => self.0.extend((new.units != 0).then_some(new)),
        }
    }

    /// The most units with this sign that it excuses for a reading at `found_at`.
    pub(crate) fn covered(&self, sign: i64, found_at: Millis) -> i64 {
        let earlier = self.0.iter().filter(|excused| excused.since <= found_at);
        earlier.map(|excused| (excused.units * sign).max(0)).sum()
    }

    /// The most units that orders of unknown effect may have taken off sale.
    pub(crate) fn taken_by_orders(&self) -> i64 {
        let of_orders = self.0.iter().filter(|excused| excused.read_after > 0);
        of_orders.map(|excused| (-excused.units).max(0)).sum()
    }

    /// Uses up the leeway of absorbed units for as many `units` of a reading at `found_at` as it covers, and returns the rest.
    pub(crate) fn offset(&mut self, mut units: i64, found_at: Millis) -> i64 {
        let covers = |excused: &ExcusedUnits| excused.read_after == 0 && excused.since <= found_at;
        for excused in self.0.iter_mut().rev().filter(|excused| covers(excused)) {
            let taken = units.clamp(excused.units.min(0), excused.units.max(0));
            excused.units -= taken;
            units -= taken;
        }
        self.0.retain(|excused| excused.units != 0);
        units
    }

    /// Uses up leeway for a difference. Returns false, and uses none, if there is too little.
    fn take(&mut self, mut units: i64, found_at: Millis) -> bool {
        let sign = units.signum();
        if self.covered(sign, found_at) < units.abs() {
            return false;
        }
        for excused in self.0.iter_mut().filter(|excused| excused.since <= found_at) {
            let taken = sign * (excused.units * sign).clamp(0, units.abs());
            excused.units -= taken;
            units -= taken;
        }
        self.0.retain(|excused| excused.units != 0);
        true
    }
}

impl Listing {
    /// Records that an order may have changed the quantity by up to `units` from the time `at`, and has the listing read.
    pub fn may_have_moved(&mut self, units: i64, at: Millis, lag: Millis, stamp: Stamp) {
        self.forget_relisted(-units);
        let (read_after, until) = (stamp.index, stamp.now + lag);
        let since = if at <= stamp.now { at.saturating_sub(CLOCK_AHEAD_MS) } else { 0 };
        let excused = ExcusedUnits { units, read_after, until, is_settled: false, since };
        self.discrepancy.leeway.add(excused);
        self.range.require_reading();
        self.discrepancy.overwrite = None;
    }

    /// Adds leeway for the opposite of `units`, a change whose cause was only assumed. If an order
    /// was the real cause, readings from `since` on can find the opposite change.
    pub fn record_absorbed(&mut self, units: i64, since: Millis, now: Millis) {
        let (units, until) = (-units, now + LISTED_WITHIN_MS);
        let is_settled = !self.discrepancy.unexplained.may_drift(units);
        // An excused surplus puts nothing on sale, so only missing units need the time limit.
        let since = if units < 0 { since } else { 0 };
        self.discrepancy.leeway.add(ExcusedUnits {
            units,
            read_after: 0,
            until,
            is_settled,
            since,
        });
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
    /// Example: a listing shows 10, an order of 2 arrives, and a reading still finds 10. Returns the
    /// absorbed sales that an earlier number includes.
    pub fn balance(
        &mut self,
        before: &Self,
        read: i64,
        pushed: Option<i64>,
        intent: u64,
        now: Millis,
    ) -> i64 {
        self.discrepancy.leeway.0.retain(|excused| !excused.is_settled || now < excused.until);
        let quantities = self.explained_quantity().zip(before.explained_quantity());
        let absorbed = quantities.map_or(0, |(new, old)| new - old - pushed.unwrap_or(0));
        let is_absolute = before.push.in_flight().is_some_and(|push| !push.is_relative);
        // After a newer unanswered push, the units count for that one.
        let of_newer = if is_absolute && pushed.is_none() { absorbed } else { 0 };
        self.follow_lost_difference(absorbed - of_newer);
        // The lost difference may have taken the units that passed for the newer push, or for crossed sales.
        let open = self.range.open().sold;
        if let Some(lost) = &mut self.range.lost_difference {
            let closed = before.range.open().sold - open;
            let crossed = if before.range.is_crossed { closed - absorbed.max(0) } else { 0 };
            lost.disputed += (-of_newer).max(0) + crossed.max(0);
        }
        let lost = match (before.push.in_flight(), pushed) {
            (Some(push), None) => Some(push.quantity - push.from),
            _ => None,
        };
        let is_certain = lost.is_none() && before.range.unanswered().is_none();
        let is_ambiguous = !is_certain && absorbed != 0 && Some(absorbed) != lost;
        let not_gone = if is_certain { absorbed } else { 0 };
        let unseen = self.note_reading(before, read, not_gone, now);
        let earlier = &mut self.discrepancy.earlier_sales;
        let included = unseen.clamp(0, *earlier);
        *earlier = (*earlier - included).min(self.range.open().sold);
        if unseen - included < not_gone {
            self.range.unseen.included_at = now;
        }
        if unseen < 0 || is_ambiguous {
            // A restock that the reading lacks, or an unanswered push, may be a part of an edit or hide a sale.
            self.discrepancy.mark_overlap(Overlap::Inexact, 0);
        }
        // An overwritten sale never lowers the listing, so its leeway would only excuse an edit.
        if unseen < 0 || !before.range.is_crossed {
            let rest = self.discrepancy.leeway.offset(unseen - included, now);
            // Reported writes explain readings regardless of their times.
            let has_writes = self.discrepancy.written.is_some_and(|write| write.is_counted);
            self.record_absorbed(rest, if has_writes { 0 } else { before.known_at() }, now);
        } else {
            // The sale may be offset by an open restock instead of overwritten. No later reading would show that restock.
            self.range.certain_restocks = (self.range.certain_restocks - unseen).max(0);
        }
        self.range.end_crossing();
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
        included
    }

    /// Takes the units that orders may have caused off the `ended` differences. Any leeway or open unit makes the rest inexact.
    pub fn excuse_ended(&mut self, ended: &mut Unexplained, now: Millis) {
        if self.discrepancy.uncounted {
            return;
        }
        for found in ended.edits_mut() {
            let mut leeway = self.discrepancy.leeway.0.iter();
            let has_leeway = leeway.any(|excused| excused.since <= found.since);
            if has_leeway || !self.range.open().is_empty() {
                found.note.overlap = Overlap::Inexact;
            }
            if !has_leeway || self.author(found.since) == Some(WriteOrigin::Person) {
                continue;
            }
            // A skipped restock is far more common than one that lands on top of an edit.
            if found.units <= UNKNOWN_UNITS_MAX {
                found.units = self.discrepancy.leeway.offset(found.units, found.since);
            }
            if (1..=self.missing().min(UNKNOWN_UNITS_MAX)).contains(&found.units) {
                // Readings have split a sale and a restock in the wrong place.
                self.record_absorbed(core::mem::take(&mut found.units), 0, now);
            }
            if self.excuse(found.units, found.since) {
                found.units = 0;
            }
        }
        ended.retain(|found| found.units != 0);
    }

    /// Returns true if orders may have caused a difference that still waits.
    #[must_use]
    pub fn may_excuse(&self, found: &Difference) -> bool {
        found.units.abs() <= self.discrepancy.leeway.covered(found.units.signum(), found.since)
    }

    /// Returns true if orders may have caused the difference of a reading at `found_at`. Their leeway is then used up.
    pub fn excuse(&mut self, units: i64, found_at: Millis) -> bool {
        let is_excused = !self.discrepancy.uncounted
            && self.author(found_at) != Some(WriteOrigin::Person)
            && self.discrepancy.leeway.take(units, found_at);
        self.discrepancy.overwrite.take_if(|_| is_excused);
        is_excused
    }
}
