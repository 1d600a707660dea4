//! Detects a second program that writes a listing's quantity: the same wrong number returns after
//! each correction.
//!
//! Example: the target is 10, and an app writes 4 whenever the listing is raised. From the third time on, the missing units
//! no longer lower other listings. If the app writes 40 instead, corrections pause from then on, and the pause doubles each
//! time up to a limit.

use serde::{Deserialize, Serialize};

use crate::Millis;
use crate::limits::{OVERWRITE_KEEP_MS, OVERWRITE_PAUSE_MAX_MS, OVERWRITE_PAUSE_MIN_MS};
use crate::listing::{Listing, ReadingTerms};

/// Times that a number must appear until another program is blamed, and corrections pause.
const TIMES_BLAMED: u32 = 3;

/// A quantity that readings found and that no order explained.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Overwrite {
    /// The number that the channel showed.
    pub quantity: i64,
    /// How often it appeared, with a push in between each time.
    pub times: u32,
    /// When it last appeared.
    pub at: Millis,
    /// Until when the same target is not pushed again.
    pub paused_until: Option<Millis>,
    /// Until when a late order may still explain its first appearance.
    #[serde(with = "formats::since_4")]
    pub doubted_until: Millis,
}

impl Overwrite {
    /// Returns true if the number came back too often, and for too long, to be the work of late orders.
    #[must_use]
    pub const fn is_proven(self, now: Millis) -> bool {
        self.times >= TIMES_BLAMED && self.doubted_until <= now
    }
}

impl Listing {
    /// Records a reading outside the expected range. Returns true if the quantity has returned
    /// often enough to blame another program.
    pub(crate) fn record_overwrite(
        &mut self,
        quantity: i64,
        terms: ReadingTerms,
        now: Millis,
    ) -> bool {
        // While units are missing, their orders may still come.
        let is_back = |last: &Overwrite| {
            last.quantity == quantity
                && now < last.at + OVERWRITE_KEEP_MS
                && self.push.confirmed().is_some_and(|(_, pushed)| pushed >= last.at)
                && self.missing() == 0
        };
        let last = self.discrepancy.overwrite.filter(is_back);
        let first_uncertainty = terms.late_by.map_or(0, |late_by| now + late_by);
        let doubted_until = last.map_or(first_uncertainty, |last| last.doubted_until);
        let times = last.map_or(1, |last| last.times.saturating_add(1));
        let paused_until = times.checked_sub(TIMES_BLAMED).map(|pauses| {
            let pause = OVERWRITE_PAUSE_MIN_MS.saturating_mul(2_u64.saturating_pow(pauses));
            now + pause.min(OVERWRITE_PAUSE_MAX_MS)
        });
        self.discrepancy.overwrite =
            Some(Overwrite { quantity, times, at: now, paused_until, doubted_until });
        times >= TIMES_BLAMED
    }

    /// The end of the pause before this target is pushed again. Any other target is pushed at once.
    #[must_use]
    pub fn paused_for(&self, target: i64) -> Option<Millis> {
        let is_pushed = self.push.confirmed().is_some_and(|(pushed, _)| pushed == target);
        if is_pushed { self.discrepancy.overwrite?.paused_until } else { None }
    }

    /// Ends the pause of corrections, if it is over at this time.
    pub fn end_pause(&mut self, now: Millis) {
        if let Some(overwrite) = &mut self.discrepancy.overwrite {
            overwrite.paused_until.take_if(|until| *until <= now);
        }
    }
}
