//! Differences between the quantity that a channel shows and the quantity that its orders explain.
//!
//! A reading (a quantity fetched from the channel) below the expected range finds *missing* units.
//! One above the range finds a *surplus*. Example: 10 are expected and 7 are read, so 3 are
//! missing. An order of 2 then explains 2 of them. If no other order arrives, the last unit is an
//! *edit*, and becomes a [question](crate::sync::drift).

use alloc::vec::Vec;

use formats::Retired;
use serde::{Deserialize, Serialize};

use crate::listing::discrepancy::evidence::{Evidence, Wait};
use crate::listing::{DifferenceOrigin, EditNote, Overlap, UnlistedCause};
use crate::{Millis, limits, retired};

/// Differences that readings found, oldest first. Each waits for orders to explain it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unexplained(Vec<Difference>);

/// A surplus of units that a channel showed, or missing units (below zero).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Difference {
    /// Above zero, a surplus; below zero, missing units.
    pub units: i64,
    /// When a reading found the difference.
    pub since: Millis,
    /// The deadline for an order to explain the difference; `Millis::MAX` once it is overdue.
    pub until: Millis,
    /// The likely cause, which decides how the difference ends.
    pub origin: DifferenceOrigin,
    #[doc(hidden)]
    #[serde(with = "formats::since_4")]
    pub retired: Retired<retired::EditMarks>,
    /// Set if the missing units may have an order that no poll lists.
    #[serde(with = "formats::since_5")]
    pub purchase: Option<UnlistedCause>,
    /// The facts that matter if it turns out to be an edit.
    #[serde(with = "formats::since_6")]
    pub note: EditNote,
}

impl Difference {
    /// Returns true if the difference can become a question when its wait ends.
    fn may_be_drift(&self) -> bool {
        matches!(self.origin, DifferenceOrigin::Order | DifferenceOrigin::SecondWriter)
    }
}

impl Unexplained {
    /// Units that are gone and that no order explains yet.
    #[must_use]
    pub fn missing(&self) -> i64 {
        let missing = self.0.iter().filter(|found| !found.origin.is_doubtful());
        missing.map(|found| (-found.units).max(0)).sum()
    }

    /// The missing units that another program took off sale.
    #[must_use]
    pub fn overwritten(&self) -> i64 {
        let written = self.0.iter().filter(|found| found.origin == DifferenceOrigin::SecondWriter);
        written.map(|found| -found.units).sum()
    }

    /// The missing units that may have an order that no poll lists.
    #[must_use]
    pub fn purchased(&self) -> i64 {
        self.0.iter().filter(|found| found.purchase.is_some()).map(|found| -found.units).sum()
    }

    /// Replaces the newest missing units by a purchase. Doubtful units come after the others, because a push may have taken
    /// them. A restock that the same reading lacks comes last, because the channel may have skipped it.
    pub(crate) fn mark_purchase(&mut self, purchase: Difference) {
        let is_reported = purchase.purchase == Some(UnlistedCause::ReportedSale);
        let is_meant =
            |found: &Difference| found.units < 0 && (is_reported || found.may_be_drift());
        let is_new = |found: &Difference| {
            is_meant(found) && found.since == purchase.since && !found.origin.is_hidden()
        };
        let mut rest = -purchase.units;
        for is_doubtful in [false, true] {
            let gone = self.end_wait(Evidence::Superseded, rest, |found| {
                is_new(found) && found.origin.is_doubtful() == is_doubtful
            });
            rest += gone.iter().map(|part| part.units).sum::<i64>();
        }
        self.end_wait(Evidence::Superseded, rest, is_meant);
        self.add(purchase);
    }

    /// The differences that are edits unless an order explains them.
    pub fn edits(&self) -> impl Iterator<Item = &Difference> {
        self.0.iter().filter(|found| found.may_be_drift())
    }

    /// Mutable access to the differences that are edits unless an order explains them.
    pub fn edits_mut(&mut self) -> impl Iterator<Item = &mut Difference> {
        self.0.iter_mut().filter(|found| found.may_be_drift())
    }

    /// The units that become a question unless an order explains them: a surplus, or missing ones below zero.
    #[must_use]
    pub fn drifting(&self) -> i64 {
        self.edits().map(|found| found.units).sum()
    }

    /// The newest of the edits with a surplus.
    #[must_use]
    pub fn surplus(&self) -> Option<&Difference> {
        self.0.iter().rfind(|found| found.units > 0 && found.may_be_drift())
    }

    /// Returns true if a difference with the sign of `units` can still become a question.
    pub(crate) fn may_drift(&self, units: i64) -> bool {
        self.0.iter().any(|found| found.may_be_drift() && found.units.signum() == units.signum())
    }

    /// Attributes the missing units to another program. Returns true if that changed any origin.
    pub fn blame_writer(&mut self) -> bool {
        let before = self.overwritten();
        for found in
            self.edits_mut().filter(|found| found.units < 0 && found.wait_reason().is_none())
        {
            found.origin = DifferenceOrigin::SecondWriter;
        }
        self.overwritten() != before
    }

    /// Units that may or may not be sold. They lower no other listing, but block raises.
    pub(crate) fn doubtful(&self) -> i64 {
        let doubtful = self.0.iter().filter(|found| found.origin.is_doubtful());
        doubtful.map(|found| -found.units).sum()
    }

    /// Surplus units less missing units. Doubtful units are left out.
    #[must_use]
    pub fn net(&self) -> i64 {
        let found = self.0.iter().filter(|found| !found.origin.is_doubtful());
        found.map(|found| found.units).sum()
    }

    /// When the oldest missing units were found.
    #[must_use]
    pub fn missing_since(&self) -> Option<Millis> {
        let missing = |found: &&Difference| found.units < 0 && !found.origin.is_doubtful();
        self.0.iter().find(missing).map(|found| found.since)
    }

    /// The differences of every origin, oldest first.
    #[must_use]
    pub fn found(&self) -> &[Difference] {
        &self.0
    }

    /// The next deadline.
    pub(crate) fn ends_at(&self) -> Option<Millis> {
        self.0.iter().filter(|found| !found.is_overdue()).map(|found| found.until).min()
    }

    /// Adds a difference that a reading found. A surplus first cancels missing units.
    pub fn find(&mut self, units: i64, now: Millis, timeout: Millis) {
        self.find_beside(0, units, now, timeout);
    }

    /// Adds a difference. A surplus first cancels the missing units found at `since` or later.
    pub(crate) fn find_beside(&mut self, since: Millis, units: i64, now: Millis, timeout: Millis) {
        let until = now + timeout;
        self.put(Difference { units, since: now, until, ..Difference::default() }, since);
    }

    /// Adds a difference that may come from a push that was given up long ago.
    pub(crate) fn find_late(&mut self, units: i64, now: Millis, timeout: Millis) {
        let (until, origin) = (now + timeout, DifferenceOrigin::LatePush);
        self.put(Difference { units, since: now, until, origin, ..Difference::default() }, 0);
    }

    /// Adds restocked units that a reading lacks. The channel did not put them back, or has sold them again.
    pub(crate) fn miss_restock(&mut self, units: i64, now: Millis) {
        self.add_missing(units, now, limits::LISTED_WITHIN_MS, DifferenceOrigin::SkippedRestock);
    }

    /// Adds units that a push took off sale, and that an unpaid order may hold nevertheless.
    pub fn add_uncertain_lowering(&mut self, units: i64, now: Millis) {
        self.add_missing(units, now, limits::SETTING_KEEP_MS, DifferenceOrigin::UnpaidOrder);
    }

    fn add_missing(
        &mut self,
        units: i64,
        since: Millis,
        timeout: Millis,
        origin: DifferenceOrigin,
    ) {
        if units > 0 {
            let (units, until) = (-units, since + timeout);
            self.add(Difference { units, since, until, origin, ..Difference::default() });
        }
    }

    fn put(&mut self, found: Difference, since: Millis) {
        let units = if found.units > 0 {
            self.take(Evidence::Restock, found.units, |old| {
                old.units < 0
                    && (since <= old.since || old.purchase.is_some() || !old.may_be_drift())
            })
        } else {
            found.units
        };
        if units != 0 {
            self.add(Difference { units, ..found });
        }
    }

    /// Adds units that are gone by a lost push or a kit, or by sales. No order has to explain them.
    pub(crate) fn add_uncertain(&mut self, units: i64, now: Millis) {
        self.add_missing(units, now, limits::SETTING_KEEP_MS, DifferenceOrigin::LostPushOrKit);
    }

    pub(super) fn add(&mut self, found: Difference) {
        let Difference { units, since: now, .. } = found;
        let is_full = self.0.len() >= limits::UNEXPLAINED_MAX;
        let is_waiting = self.0.iter().any(|old| old.wait_reason().is_some());
        let is_same = |difference: &&mut Difference| {
            difference.units.signum() == units.signum()
                && difference.origin == found.origin
                && difference.purchase == found.purchase
        };
        match self.0.iter_mut().rev().find(is_same) {
            // The older surplus was set back, so the numbers must not add up.
            Some(older)
                if is_full && units > 0 && older.note.shown.is_some() && !older.note.is_kept =>
            {
                *older = found;
            }
            Some(difference) if difference.since == now || is_full => {
                difference.units =
                    (difference.units + units).clamp(-limits::LEVEL_MAX, limits::LEVEL_MAX);
                difference.until = found.until;
                if is_waiting {
                    // A poll or a decision from before this reading must not end the new units.
                    difference.since = now;
                }
            }
            _ => self.0.push(found),
        }
    }

    /// Drops surplus units that were found up to a time, because the listing was overwritten or the ledger was counted
    /// since.
    pub fn forget_surplus(&mut self, through: Millis) {
        self.0.retain(|found| found.units < 0 || found.since > through);
    }

    /// Explains differences by units that a count or a movement removed (below zero) or added. Differences that a late
    /// push may have caused are left. Returns the units that explain nothing.
    pub fn explain(&mut self, units: i64) -> i64 {
        self.explain_by(Evidence::Movement, 0, units)
    }

    /// Explains the differences found at `since` or later, and returns the units that explain
    /// nothing. `since` is 0 if the time of the order is unknown.
    pub(crate) fn explain_since(&mut self, since: Millis, mut units: i64) -> i64 {
        // The order of a purchase may carry the time of its payment.
        for purchase in [UnlistedCause::ReportedSale, UnlistedCause::PossibleSale] {
            if units < 0 {
                units =
                    -self.take(Evidence::Order, -units, |found| found.purchase == Some(purchase));
            }
        }
        let rest = self.explain_by(Evidence::Order, since, units);
        let is_rejected =
            |found: &Difference| found.units > 0 && (1..=found.since).contains(&since);
        rest.min(0) + self.take(Evidence::Order, rest.max(0), is_rejected)
    }

    fn explain_by(&mut self, evidence: Evidence, since: Millis, units: i64) -> i64 {
        let sign = units.signum();
        let is_meant = |found: &Difference| {
            found.units.signum() == sign && found.may_be_drift() && since <= found.since
        };
        if since == 0 {
            return sign * self.take(evidence, units.abs(), is_meant);
        }
        // The oldest come first, because a later order can explain only the newer ones.
        self.0.reverse();
        let rest = self.take(evidence, units.abs(), is_meant);
        self.0.reverse();
        sign * rest
    }

    /// Explains missing units that a late push may have caused by sold ones. Returns the units that it explained.
    pub(crate) fn explain_late(&mut self, sold: i64) -> i64 {
        sold - self.take(Evidence::Order, sold, |found| {
            found.units < 0 && found.origin == DifferenceOrigin::LatePush
        })
    }

    /// The missing and doubtful units that were found after a time.
    pub(crate) fn gone_after(&self, time: Millis) -> i64 {
        self.0.iter().filter(|gone| time < gone.since).map(|gone| (-gone.units).max(0)).sum()
    }

    /// Explains missing and doubtful units that were found up to `through` by at most `drafts` units. Returns their number.
    pub(crate) fn explain_by_drafts(&mut self, drafts: i64, through: Millis) -> i64 {
        let mut rest = drafts.max(0);
        // A difference of the same size comes first, so that an edit beside it keeps its note.
        for sizes in [-rest..=-rest, i64::MIN..=-1] {
            let is_meant = |gone: &Difference| sizes.contains(&gone.units) && gone.since <= through;
            let ended = self.end_wait(Evidence::Draft, rest, is_meant);
            rest += ended.iter().map(|part| part.units).sum::<i64>();
        }
        drafts.max(0) - rest
    }

    /// Ends up to `units` of the matching differences, as far as the evidence suffices. Returns the
    /// ended parts. No other function removes missing units from the list.
    ///
    /// The newest come first, so a difference that no order will ever explain keeps its age.
    fn end_wait(
        &mut self,
        evidence: Evidence,
        mut units: i64,
        is_meant: impl Fn(&Difference) -> bool,
    ) -> Vec<Difference> {
        let mut ended = Vec::new();
        for found in self.0.iter_mut().rev() {
            if units != 0 && is_meant(found) && evidence.ends(Wait::Difference(found)) {
                let taken = units.min(found.units.abs());
                let part = Difference { units: found.units.signum() * taken, ..*found };
                found.units -= part.units;
                units -= taken;
                if evidence == Evidence::Restock {
                    // The listing shows a newer number, and is no longer empty.
                    found.note.shown = found.note.shown.map(|shown| shown + taken);
                    found.note.offset = 0;
                }
                ended.push(part);
            }
        }
        self.0.retain(|found| found.units != 0);
        ended
    }

    /// Takes units off the matching differences that are not doubtful. Returns the units that are left.
    fn take(
        &mut self,
        evidence: Evidence,
        units: i64,
        is_meant: impl Fn(&Difference) -> bool,
    ) -> i64 {
        let ended =
            self.end_wait(evidence, units, |found| is_meant(found) && !found.origin.is_doubtful());
        units - ended.iter().map(|part| part.units.abs()).sum::<i64>()
    }

    /// Lets purchases, and missing units that `may_be_sold`, wait beyond their deadline.
    pub fn mark_overdue(&mut self, now: Millis, may_be_sold: impl Fn(&Difference) -> bool) {
        for found in self.0.iter_mut().filter(|found| found.units < 0 && found.until <= now) {
            if found.purchase.is_some() || may_be_sold(found) {
                found.until = Millis::MAX;
                // The listed orders may be incomplete after an outage, so no edit is accepted unasked.
                found.note.overlap = found.note.overlap.max(Overlap::Busy);
                if found.origin == DifferenceOrigin::SecondWriter {
                    // No poll has confirmed the suspicion.
                    found.origin = DifferenceOrigin::Order;
                }
            }
        }
    }

    /// Ends the [hidden](DifferenceOrigin::is_hidden) units and the overdue doubts found before a poll.
    /// Returns true if there were any.
    pub fn record_poll(&mut self, by: Millis) -> bool {
        let is_meant = |found: &Difference| {
            found.origin.is_hidden() || found.origin.is_doubtful() && found.is_overdue()
        };
        self.end(Evidence::Poll, |found| is_meant(found) && found.since <= by).is_some()
    }

    /// Ends the differences whose deadline has passed, and returns the edits among them.
    pub(crate) fn expire(&mut self, now: Millis) -> Self {
        let mut ended = self.end(Evidence::Expiry, |found| found.until <= now).unwrap_or_default();
        for found in &mut ended.0 {
            // No poll has ruled out an order.
            found.note.overlap = found.note.overlap.max(Overlap::Busy);
        }
        ended
    }

    /// Ends whole differences. Returns the edits among them, or `None` if none ended.
    pub(crate) fn end(
        &mut self,
        evidence: Evidence,
        is_over: impl Fn(&Difference) -> bool,
    ) -> Option<Self> {
        let ended = self.end_wait(evidence, i64::MAX, is_over);
        let edits = ended.iter().rev().filter(|found| found.may_be_drift());
        (!ended.is_empty()).then(|| Self(edits.copied().collect()))
    }

    /// Keeps the matching differences of a list that has ended.
    pub fn retain(&mut self, is_kept: impl Fn(&Difference) -> bool) {
        self.0.retain(is_kept);
    }
}
