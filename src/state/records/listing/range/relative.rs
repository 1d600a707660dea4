//! Recognises a lost *relative* push, which the channel adds to whatever it shows by then.
//!
//! Example: a push of -3 from 6 is lost, and the next push sets 3. The channel then adds the -3, and shows 0. These units are
//! missing like any others, because they may be sold. If no order explains them, they are the lost push and no edit.
//!
//! The expected range is not widened, because that would hide edits and sales of every smaller size. A smaller decrease counts as
//! the push only if the listing shows 0, or if overwritten sales or another lost push may account for the rest.
//!
//! Without this, the late update of `edits::a_difference_that_lands_late_needs_no_person` becomes a question.

use serde::{Deserialize, Serialize};

use crate::Millis;
use crate::limits::{LATE_SETTING_KEEP_MS, LEVEL_MAX, SETTING_KEEP_MS};
use crate::listing::{InFlight, Listing, Unexplained};

/// A relative push whose outcome is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LostDifference {
    /// The units that the push adds; below zero for a lowering.
    units: i64,
    /// `units`, less the changes that readings have [absorbed](Listing::balance) since. It is 0 once the push has shown.
    /// A sale that passed for the push is absorbed with the other sign after its order.
    outstanding: i64,
    lost_at: Millis,
    /// Units that crossed orders or another lost push have explained since. This push may have taken them instead.
    #[serde(with = "formats::since_6")]
    pub(crate) disputed: i64,
    /// The outstanding units of the previous lost push. A reading from before `lost_at` may have found them.
    #[serde(with = "formats::since_6")]
    previous: i64,
}

impl LostDifference {
    pub(super) fn new(push: InFlight, previous: Option<Self>, lost_at: Millis) -> Self {
        let units = push.quantity - push.from;
        let previous = previous.map_or(0, Self::outstanding);
        Self { units, outstanding: units, lost_at, disputed: 0, previous }
    }

    fn outstanding(self) -> i64 {
        self.outstanding.clamp(self.units.min(0), self.units.max(0))
    }

    pub(super) fn absorb(&mut self, units: i64) {
        self.outstanding = self.outstanding.saturating_sub(units).clamp(-LEVEL_MAX, LEVEL_MAX);
    }

    fn explains(self, ended: &Unexplained) -> bool {
        let Some(last) = ended.found().last() else { return false };
        let (units, outstanding) = (ended.drifting(), self.outstanding());
        // A negative quantity reads as 0.
        let is_cut_off = last.note.shown == Some(0);
        // Units are disputed only while the push is unanswered, and until the reading that follows.
        let is_disputed =
            last.since < self.lost_at + 2 * SETTING_KEEP_MS && units <= outstanding + self.disputed;
        let is_part = (outstanding..0).contains(&units) && (is_cut_off || is_disputed);
        outstanding != 0
            && (self.lost_at..self.lost_at + LATE_SETTING_KEEP_MS).contains(&last.since)
            && (units == outstanding || units == self.units || is_part)
    }
}

impl Listing {
    /// Counts the units that a reading absorbed towards the lost difference, or forgets one that can explain nothing more.
    pub(crate) fn follow_lost_difference(&mut self, absorbed: i64) {
        let Some(lost) = &mut self.range.lost_difference else { return };
        lost.absorb(absorbed);
        if !self.range.has_lost_push() && self.discrepancy.unexplained().edits().next().is_none() {
            self.range.lost_difference = None;
        }
    }

    /// Drops the `ended` differences if a lost relative push caused them. A push explains each of its units only once.
    pub fn explain_by_lost_difference(&mut self, ended: &mut Unexplained) {
        let Some(lost) = &mut self.range.lost_difference else { return };
        let units = ended.drifting();
        if units != 0 && units == lost.previous && ended.edits().all(|it| it.since < lost.lost_at) {
            lost.previous = 0;
        } else if !lost.explains(ended) {
            return;
        } else if lost.disputed > 0 {
            // The orders may have moved its other units to a later reading.
            lost.units -= units;
            lost.absorb(units);
        } else {
            self.range.lost_difference = None;
        }
        *ended = Unexplained::default();
        self.discrepancy.clear_overwrite();
    }
}
