//! A change of a target, which an offer must show within a time window.

use crate::leeway::Leeway;
use crate::{Millis, Units};

/// The time within which other offers must show a sale. Also the longest time that a sale may take to reach the hub.
pub(crate) const SALE_MS: Millis = 5_000;
/// The time within which offers must show units that can be sold again.
pub(crate) const RETURN_MS: Millis = 60_000;
/// The time within which offers must show received or counted stock.
pub(crate) const ADJUSTMENT_MS: Millis = 300_000;

/// A change that the offer does not show yet.
#[derive(Clone, Debug)]
pub(crate) struct PendingChange {
    /// The last moment at which the change is still in time.
    pub(crate) due: Millis,
    /// The target right after the change.
    target: Units,
    /// The sum of later decreases of the target, 0 or less.
    fewer: Units,
    /// The sum of later increases of the target, 0 or more.
    more: Units,
    /// The units of the events since the change that the hub cannot know yet.
    leeway: Leeway,
    /// True if no hub could have been in time: the channel was down, a push got no answer or was refused, or the offer
    /// lacked only events that the hub could not know.
    pub(crate) is_excused: bool,
}

impl PendingChange {
    pub(crate) const fn new(due: Millis, target: Units, is_excused: bool) -> Self {
        Self { due, target, fewer: 0, more: 0, leeway: Leeway { fewer: 0, more: 0 }, is_excused }
    }

    /// Records a later change of the target.
    pub(crate) fn then(&mut self, units: Units) {
        self.fewer += units.min(0);
        self.more += units.max(0);
    }

    /// Records events that the hub cannot know.
    pub(crate) const fn allow(&mut self, leeway: Leeway) {
        self.leeway = self.leeway.plus(leeway);
    }

    /// Allows the offer to lack the units of earlier increases that are still pending. This applies while the hub
    /// cannot know of this change, or while a raise `is_unanswered`, because a repeated raise could be applied twice.
    pub(crate) fn follows_increase(&mut self, units: Units, is_unanswered: bool) {
        if (self.leeway != Leeway::default() || is_unanswered) && units > 0 {
            self.leeway.fewer += units;
        }
    }

    /// Excuses the change if a shown quantity lacks only events that the hub cannot know yet.
    pub(crate) fn excuse_by(&mut self, quantity: Units, held_back: Units) {
        let mut widened = self.clone();
        widened.then(-self.leeway.fewer);
        widened.then(self.leeway.more);
        self.is_excused |= self.leeway != Leeway::default() && widened.is_in(quantity, held_back);
    }

    /// Returns true if a quantity that was set takes this change into account. A hub may know some of the later
    /// changes and not others, because each takes a moment to reach it. `held_back` is the number of units that
    /// buffers may hide.
    pub(crate) fn is_in(&self, quantity: Units, held_back: Units) -> bool {
        let least = (self.target + self.fewer).max(0);
        let most = (self.target + self.more).max(0) + held_back;
        (least..=most).contains(&quantity)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // On a busy SKU, the newest sale has never reached the hub yet. If only the exact target counted, every change
    // would be late.
    #[test]
    fn later_changes_may_be_known_or_not() {
        let mut change = PendingChange::new(5_000, 9, false);
        change.then(-2);
        change.then(1);
        let shown = |quantity| change.is_in(quantity, 0);
        assert_eq!([6, 7, 9, 10, 11].map(shown), [false, true, true, true, false]);
        assert!(change.is_in(11, 1));
    }

    #[test]
    fn an_offer_shows_no_less_than_nothing() {
        assert!(PendingChange::new(0, -2, false).is_in(0, 0));
    }
}
