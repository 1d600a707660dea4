//! Recognises a lost *relative* push, which the channel adds to whatever it shows by then.
//!
//! Example: a push of -3 from 6 is lost, and the next push sets 3. The channel then adds the -3, and shows 0. These units are
//! missing like any others, because they may be sold. If no order explains them, they are the lost push and no edit.
//!
//! The expected range is not widened, because that would hide edits and sales of every smaller size.
//!
//! Without this, the late update of `edits::a_difference_that_lands_late_needs_no_person` becomes a question.

use serde::{Deserialize, Serialize};

use crate::Millis;
use crate::limits::{LATE_SETTING_KEEP_MS, LEVEL_MAX};
use crate::listing::{InFlight, Listing, Unexplained};
use crate::sync::drift::Edit;

/// A relative push whose outcome is unknown. A listing has at most one, because the pushes after it are absolute.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LostDifference {
    /// The units that the push adds; below zero for a lowering.
    units: i64,
    /// `units`, less the changes that readings have [absorbed](Listing::balance) since. It is 0 once the push has shown.
    /// A sale that passed for the push is absorbed with the other sign after its order.
    outstanding: i64,
    lost_at: Millis,
}

impl LostDifference {
    pub(super) const fn new(push: InFlight, lost_at: Millis) -> Self {
        let units = push.quantity - push.from;
        Self { units, outstanding: units, lost_at }
    }

    pub(super) fn absorb(&mut self, units: i64) {
        self.outstanding = self.outstanding.saturating_sub(units).clamp(-LEVEL_MAX, LEVEL_MAX);
    }

    /// Returns true if the push explains the `ended` differences together with `earlier` units.
    fn explains(self, ended: &Unexplained, earlier: i64) -> bool {
        let Some(last) = ended.found().last() else { return false };
        let units = ended.drifting() + earlier;
        let outstanding = self.outstanding.clamp(self.units.min(0), self.units.max(0));
        // A negative quantity reads as 0.
        let is_cut_off = last.note.shown == Some(0) && (outstanding..0).contains(&units);
        outstanding != 0
            && (self.lost_at..self.lost_at + LATE_SETTING_KEEP_MS).contains(&last.since)
            && (units == outstanding || units == self.units || is_cut_off)
    }
}

impl Listing {
    /// Counts the units that a reading absorbed towards the lost difference, or forgets one that can explain nothing more.
    pub(crate) fn follow_lost_difference(&mut self, absorbed: i64) {
        let Some(lost) = &mut self.range.lost_difference else { return };
        lost.absorb(absorbed);
        if self.range.lost_push_units().is_none()
            && self.discrepancy.unexplained().edits().next().is_none()
        {
            self.range.lost_difference = None;
        }
    }

    /// Drops the `ended` differences if a lost relative push caused them. A push explains units only once.
    ///
    /// An order can split its units over two readings, and the first part may be the `question` by now. Returns true if the
    /// push explains that too.
    pub fn explain_by_lost_difference(&mut self, ended: &mut Unexplained, question: Edit) -> bool {
        let Some(lost) = self.range.lost_difference else { return false };
        let asked = if question.found_at >= Some(lost.lost_at) { question.units } else { 0 };
        let Some(earlier) = [0, asked].into_iter().find(|units| lost.explains(ended, *units))
        else {
            return false;
        };
        self.range.lost_difference = None;
        self.discrepancy.clear_overwrite();
        *ended = Unexplained::default();
        earlier != 0
    }
}
