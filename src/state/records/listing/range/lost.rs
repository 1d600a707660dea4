//! Pushes whose outcome is unknown. The channel may show the old or the new quantity, and may still apply the push.
//!
//! A lost push is first [`Unanswered`], and widens the expected range: after a lost push from 10 to
//! 6, any quantity from 6 to 10 is expected. Once the listing is read or set after the timeout, the
//! push is only remembered as [`LateQuantities`]. A *feed* is a bulk upload, and has a longer timeout than a
//! single call.
//!
//! Without that memory, the push of `edits::a_quantity_that_lands_late_needs_no_person` becomes a question.

use serde::{Deserialize, Serialize};

use crate::listing::{DifferenceOrigin, ExpectedRange, InFlight, Listing, LostDifference};
use crate::{Millis, Stamp, limits};

/// A push whose outcome is unknown, or a feed that a sale did not wait for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unanswered {
    /// The lowest quantity that the listing may show until `until`, sales aside: the old one, or the new one less the open
    /// restocks, whichever is lower.
    pub min: i64,
    /// The highest quantity that the listing may show, or may have sold, until `until`: the higher of the old and the
    /// new one.
    pub max: i64,
    /// When the channel can no longer apply the push. The listing is read again then.
    pub until: Millis,
    /// Revision of the push by feed whose end is awaited; 0 if there is none.
    pub feed: u64,
    /// True if the listing was read since the push.
    pub is_read: bool,
    /// True if the newest request was made at `until` or later, so that its response shows the
    /// outcome of the push.
    pub is_requested: bool,
    /// Until when other feeds than the awaited one may be applied, or orders for their units may arrive; 0 without such feeds.
    #[serde(with = "formats::since_4")]
    pub feeds_until: Millis,
    /// True if a raise that no reading has shown is among the pushes.
    #[serde(with = "formats::since_6")]
    pub has_raise: bool,
    /// The lowest and the highest quantity that was sent. `None` before format 6.
    #[serde(with = "formats::since_6")]
    pub sent: Option<(i64, i64)>,
}

impl Unanswered {
    /// Notes the end of the awaited feed. Some channels show a new quantity only after a while.
    fn end_feed(&mut self, now: Millis) {
        (self.until, self.feed) = (self.feeds_until.max(now + limits::SETTING_KEEP_MS), 0);
    }

    /// Returns true if a feed is among the pushes.
    #[must_use]
    pub const fn has_feed(&self) -> bool {
        self.feed != 0 || self.feeds_until != 0
    }
}

/// Two quantities that the last lost pushes may still leave. A number between them is an edit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LateQuantities {
    /// The lowest quantity. Never above `max`.
    pub min: i64,
    pub max: i64,
    /// Until when the channel may apply the pushes. The first reading after this time can still
    /// find one.
    pub until: Millis,
}

impl ExpectedRange {
    /// Widens the range by the old and the new quantity of a lost push, and has the listing read.
    pub(crate) fn add_unanswered(&mut self, lost: InFlight, now: Millis) {
        self.must_read = true;
        if lost.is_relative {
            self.lost_difference = Some(LostDifference::new(lost, self.lost_difference, now));
        }
        let keep = if lost.fed { limits::FEED_KEEP_MS } else { limits::SETTING_KEEP_MS };
        // The push expected the open restocks. Those that its owner did not find were taken off the quantity, like sales.
        let min_set = lost.quantity - self.open.restocked.min(lost.quantity.max(0));
        let new = Unanswered { min: min_set, ..Unanswered::default() };
        let before = self.unanswered.unwrap_or(new);
        let (sent_min, sent_max) = before.sent.unwrap_or((lost.quantity, lost.quantity));
        self.unanswered = Some(Unanswered {
            sent: Some((sent_min.min(lost.quantity), sent_max.max(lost.quantity))),
            min: min_set.min(lost.from).min(before.min),
            max: lost.quantity.max(lost.from).max(before.max),
            until: before.until.max(now + keep),
            feed: if lost.fed { lost.revision } else { before.feed },
            is_read: false,
            is_requested: false,
            feeds_until: before.feeds_until,
            has_raise: before.has_raise || lost.quantity > lost.from,
        });
    }

    /// Takes over the unanswered push of another listing.
    pub(crate) const fn inherit_unanswered(&mut self, previous: &Self) {
        self.unanswered = previous.unanswered;
    }

    /// Ends an unanswered push if the listing was read or set after the push could last be applied.
    pub(super) fn end_unanswered(&mut self, now: Millis) {
        self.late.take_if(|late| late.until <= now);
        let Some(push) = self.unanswered.take_if(|push| push.is_requested) else { return };
        let (min, max) = push.sent.unwrap_or((push.min, push.max));
        self.late = Some(LateQuantities { min, max, until: now + limits::LATE_SETTING_KEEP_MS });
    }

    /// Preserves the timeout of a lost feed, so that the end of another feed cannot shorten it.
    pub fn remember_feed(&mut self) {
        if let Some(push) = &mut self.unanswered {
            push.feeds_until = push.until;
        }
    }

    /// Handles a reading that follows the end of a feed. Revision 0 means that the end is unknown, and the feed may still
    /// be applied.
    pub fn feed_was_read(&mut self, revision: u64, now: Millis) {
        if let Some(push) = self.unanswered.as_mut().filter(|push| push.feed == revision)
            && revision != 0
        {
            push.end_feed(now);
        }
    }

    /// Returns true if a lost push may still change the quantity.
    #[must_use]
    pub const fn has_lost_push(&self) -> bool {
        self.unanswered.is_some() || self.late.is_some()
    }
}

impl Listing {
    /// Returns true if a split listing must not be raised at all, because a lost push may still set more than its `room`.
    /// The same holds if a lost feed could raise it: that may have happened, and the units may be sold.
    #[must_use]
    pub fn awaits_lost_push(&self, room: i64) -> bool {
        self.range.unanswered().is_some_and(|push| {
            push.max > room || push.has_feed() && Some(push.max) > self.shown_min()
        })
    }

    /// Attributes missing units to a lost lowering that a restock of `units` followed. Returns the restocked units that the
    /// reading has shown.
    ///
    /// Example: a push from 10 to 7 is lost, and a reading finds 8. With a restock of 1 before that reading, this is no edit.
    pub(super) fn restocked_on_lost_push(&mut self, units: i64, since: Millis, now: Millis) -> i64 {
        let sent = self.range.unanswered.and_then(|push| push.sent).map(|(_, max)| max);
        let sent = sent.or(self.range.late.map(|late| late.max));
        // A lost difference is recognised by its size instead.
        let Some(sent) = sent.filter(|_| self.range.lost_difference.is_none()) else { return 0 };
        let waiting = self.discrepancy.unexplained_mut();
        let shown = waiting.edits_mut().find_map(|found| {
            let above = found.note.shown? - sent;
            let is_push = found.units < 0
                && found.purchase.is_none()
                && (1..=found.since).contains(&since)
                && (1..=units).contains(&above);
            is_push.then(|| {
                (found.origin, found.until) =
                    (DifferenceOrigin::LostPushOrKit, now + limits::SETTING_KEEP_MS);
                above
            })
        });
        shown.unwrap_or(0)
    }

    /// Handles the end of a feed whose push was given up. The channel applied the feed before or after later pushes,
    /// and only a reading can tell. Returns true if the feed was awaited.
    pub fn feed_ended(&mut self, revision: u64, stamp: Stamp) -> bool {
        if self.range.unanswered.is_none_or(|push| push.feed != revision || revision == 0) {
            return false;
        }
        if let Some(push) = &mut self.range.unanswered {
            push.end_feed(stamp.now);
        }
        self.request(stamp);
        self.range.must_read = true;
        true
    }
}
