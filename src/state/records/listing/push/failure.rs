//! Failed pushes and readings, and when they are retried.
//!
//! A failed listing keeps selling the quantity that it shows, so it is never abandoned. The channel
//! may have rejected only one target (the quantity to show), or only for a while.

use alloc::string::String;

use crate::Millis;
use crate::limits::{FAILED_LOWERING_RETRY_MS, FAILED_RETRY_MS};
use crate::listing::push::PushPhase;
use crate::listing::{Listing, PushState};

impl PushState {
    /// Lets a failed listing be pushed again.
    pub(crate) fn clear_failure(&mut self) {
        if self.error().is_some() {
            self.phase = PushPhase::Idle;
        }
    }
}

impl Listing {
    /// Records that the channel refuses the push or the reading, and would refuse a repetition too.
    ///
    /// A failed reading during the removal of the listing, or of its channel (`all_leave`), means
    /// that the channel has deleted the listing. It then counts as showing 0.
    pub fn fail(&mut self, reason: String, all_leave: bool, now: Millis) {
        if self.push.in_flight().is_none() && (self.removing || all_leave) {
            self.range.record_deletion();
            self.discrepancy.restart(false);
            return;
        }
        (self.push.phase, self.push.stale) = (PushPhase::Failed(reason), None);
        self.push.failed_at = now;
    }

    /// Returns true if a new `target` justifies a retry: it lowers the listing, or is below the refused target or at least twice it.
    #[must_use]
    pub fn is_worth_a_try(&self, target: i64) -> bool {
        let is_worth = |refused: i64| {
            let is_lowering = self
                .range
                .shown()
                .is_some_and(|shown| target < shown + self.range.open().restocked);
            let is_far = refused.saturating_mul(2) <= target;
            target != refused && (is_lowering || is_far || target < refused)
        };
        self.push.error().is_some() && self.push.refused.is_none_or(is_worth)
    }

    /// Records the target of a call that is about to [fail](Self::fail).
    pub const fn record_refused(&mut self, target: i64, now: Millis) {
        let is_in_a_row = now < self.push.failed_at + 2 * FAILED_RETRY_MS;
        self.push.failures = if is_in_a_row { self.push.failures.saturating_add(1) } else { 1 };
        self.push.refused = Some(target);
    }

    /// When a failed listing is retried even if nothing changes: after a day. A failed lowering is
    /// retried after 15 seconds, and each further failure quadruples that delay, up to a day.
    #[must_use]
    pub fn retries_at(&self) -> Option<Millis> {
        self.push.error()?;
        let is_lowering =
            self.push.refused.zip(self.range.shown()).is_some_and(|(target, shown)| target < shown);
        let pause = 4_u64.saturating_pow(self.push.failures.saturating_sub(1));
        let pause = FAILED_LOWERING_RETRY_MS.saturating_mul(pause).min(FAILED_RETRY_MS);
        Some(self.push.failed_at + if is_lowering { pause } else { FAILED_RETRY_MS })
    }

    /// Returns true if the listing has failed with a recorded target. Release 0.2 recorded none.
    #[must_use]
    pub const fn is_refused(&self) -> bool {
        self.push.error().is_some() && self.push.refused.is_some()
    }

    /// Forgets the failure, and has the listing read.
    pub fn retry(&mut self) {
        self.push.clear_failure();
        self.push.refused = None;
        if self.push.in_flight().is_none() {
            self.range.require_reading();
        }
    }

    /// Retries a refused listing, because its channel reported something about it. Returns true if
    /// the listing was refused.
    pub(crate) fn retry_refused(&mut self) -> bool {
        let is_refused = self.is_refused();
        if is_refused {
            self.retry();
        }
        is_refused
    }
}
