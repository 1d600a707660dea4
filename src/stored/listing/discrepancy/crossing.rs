//! Keeps concurrent orders from changing the size of an edit (a manual change in a shop).
//!
//! A push *crosses* an order if the order falls between the push's read and its write. The write
//! then overwrites the order's deduction.
//!
//! Usually any order may explain a difference: if the order came after the reading, the next reading finds its units again. That
//! fails if a push overwrites the order, or if a restock hides it, and then a part of the edit is lost. So where edits count, an
//! order from after a reading does not explain it. If the times are too close to tell, the edit is inexact.

use types::channel::{Definition, EditMode};

use crate::Millis;
use crate::limits::{DRIFT_MIN, SECOND_MS, SETTING_KEEP_MS};
use crate::listing::{Difference, Listing, Trace};

/// Most shops give an order's time in whole seconds.
const ORDER_TIME_STEP_MS: Millis = SECOND_MS;

/// The shop's clock may be this far ahead unnoticed. Beyond that, a sale that is read before its order arrives becomes a question.
pub(super) const CLOCK_AHEAD_MS: Millis = SECOND_MS;

/// A reading that ends this long after an order may be the first one after it.
const READ_WITHIN_MS: Millis = 3 * SECOND_MS;

/// The time span of an order, on a channel that does not overwrite edits.
#[derive(Clone, Copy, Debug)]
pub struct OrderTiming {
    /// The order changed the quantity within `earliest..=latest`, by the shop's clock.
    earliest: Millis,
    latest: Millis,
}

impl OrderTiming {
    /// The timing of a movement that `occurred` in an order; `placed` is set for a sale. `None` if the channel overwrites edits, or if the
    /// movement has no time or one in the future.
    #[must_use]
    pub fn new(
        occurred: Option<Millis>,
        placed: Option<Millis>,
        channel: &Definition,
        now: Millis,
    ) -> Option<Self> {
        let latest = occurred.filter(|at| *at <= now + ORDER_TIME_STEP_MS)?;
        (channel.edit_mode() != EditMode::Overwrite)
            .then(|| Self { earliest: placed.map_or(latest, |placed| placed.min(latest)), latest })
    }
}

impl Difference {
    /// Returns true if an order at `occurred` counts as older than the reading. The order must
    /// precede the push that read the shop. For a time in whole seconds, that second must also have
    /// ended before the reading.
    pub(crate) fn was_read_after(&self, occurred: Millis) -> bool {
        let step = if occurred.is_multiple_of(ORDER_TIME_STEP_MS) { ORDER_TIME_STEP_MS } else { 0 };
        occurred + step.max(self.marks.push_ms) <= self.since
    }
}

impl Listing {
    /// The time at which the push in flight began.
    pub(crate) fn push_began(&self, now: Millis) -> Option<Millis> {
        let pushes = self
            .discrepancy
            .traces
            .recent(now)
            .filter(|(trace, _)| matches!(trace, Trace::Pushed { .. }));
        self.push.in_flight().and(pushes.last()).map(|(_, at)| at)
    }

    /// Returns true if a recent push was of the kind that can overwrite an order.
    pub(crate) fn has_overwriting_push(&self, now: Millis) -> bool {
        let mut traces = self.discrepancy.traces.recent(now);
        traces.any(|(trace, _)| matches!(trace, Trace::Pushed { overwrites: true, .. }))
    }

    /// Returns true if a push may have overwritten an order.
    fn is_crossed_by_push(&self, order: OrderTiming, now: Millis) -> bool {
        let at = order.latest;
        let began = at.saturating_sub(SETTING_KEEP_MS)..=at + ORDER_TIME_STEP_MS;
        let mut pushes = self
            .discrepancy
            .traces
            .recent(now)
            .filter(|(trace, _)| matches!(trace, Trace::Pushed { overwrites: true, .. }));
        (self.push.in_flight().is_some()
            || self.push.confirmed().is_some_and(|(_, ended)| at <= ended))
            && pushes.any(|(_, time)| began.contains(&time))
    }

    /// Records an order, and marks nearby edits as inexact if a push crossed it. Returns the time
    /// of the oldest reading that the order may explain.
    pub fn record_order(&mut self, order: OrderTiming, units: i64, now: Millis) -> Millis {
        let is_crossed = self.is_crossed_by_push(order, now);
        let since = order.earliest.saturating_sub(if is_crossed { 0 } else { CLOCK_AHEAD_MS });
        if is_crossed {
            self.discrepancy.traces.add(Trace::Crossed, order.latest);
            self.tolerate(units, now);
        }
        self.record_sold_before(-units, order.latest, since);
        // If the shop's clock is ahead, a sale that hid a part of a surplus passes for an overwritten one.
        let is_near = |difference: &&mut Difference| {
            let margin = if difference.units > 0 { CLOCK_AHEAD_MS } else { 0 };
            (since.saturating_sub(margin)..=order.latest + READ_WITHIN_MS)
                .contains(&difference.since)
        };
        for found in self.discrepancy.unexplained.edits_mut().filter(is_near) {
            found.marks.is_inexact |= is_crossed;
        }
        since
    }

    /// Returns true if the last order that a push crossed has the time `occurred`.
    pub(crate) fn was_crossed(&self, occurred: Millis, now: Millis) -> bool {
        self.discrepancy.traces.time_of(Trace::Crossed, now) == Some(occurred)
    }

    /// Returns true if a push may have overwritten an order just before a reading that ends now.
    pub(crate) fn was_just_crossed(&self, now: Millis) -> bool {
        self.discrepancy
            .traces
            .time_of(Trace::Crossed, now)
            .is_some_and(|at| now <= at + READ_WITHIN_MS)
    }
}

/// The time of the oldest missing units that a surplus may bring back. A few units are more likely a restock whose order is on
/// its way, than the correction of an older edit.
pub(crate) const fn returns_since(surplus: i64, now: Millis) -> Millis {
    if surplus < DRIFT_MIN { now.saturating_sub(CLOCK_AHEAD_MS) } else { 0 }
}
