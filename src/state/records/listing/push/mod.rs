//! The push state of a listing: the waiting change, the push in flight, and the last result.
//!
//! A *push* sets the channel's quantity, and a *reading* fetches it. The channel's *owner*, the
//! node that makes these calls, first commits an *intent* to the log. The owner has two *lanes*:
//! the urgent lane makes single calls, and the normal lane sends *feeds*, bulk uploads that take
//! minutes.
//!
//! | module | holds |
//! | --- | --- |
//! | `stale` | a change that the channel does not show yet |
//! | `failure` | failed calls, and when they are retried |
//! | `test_push` | lowers a listing by one unit and restores it, to test its channel |

mod failure;
pub(super) mod stale;
pub(super) mod test_push;

use alloc::string::String;

use serde::{Deserialize, Serialize};
use types::movement::Class;

use crate::listing::{Listing, ListingRecord, PendingChange, ReadingTerms, TestPush};
use crate::{Millis, Stamp, limits};

/// The pushes of one listing.
///
/// Invariants:
/// * At most one push is in flight, and none while the listing has failed.
/// * A push takes over the waiting change. If the push is lost or aborted, a change waits again.
///   After a failure, no change waits until the retry.
/// * Only [`Listing::confirm`] sets `confirmed`. A reading that finds the pushed quantity does not.
///
/// [`Listing::reset`] and a mapping to another id clear the whole state.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PushState {
    phase: PushPhase,
    confirmed: Option<(i64, Millis)>,
    stale: Option<PendingChange>,
    failed_at: Millis,
    shadow: Option<(i64, Millis)>,
    /// The target at the time of the failure. `None` after a retry, or if release 0.2 recorded the
    /// failure.
    pub(super) refused: Option<i64>,
    failures: u32,
    must_push: bool,
    test_push: Option<TestPush>,
    /// The end of the last push that could overwrite an order, or be mistaken for one; 0 without any.
    pub(super) overwrites_until: Millis,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
enum PushPhase {
    #[default]
    Idle,
    InFlight(InFlight),
    /// The channel rejected a push or a reading, for this reason.
    Failed(String),
}

/// A push that was committed and has no outcome yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InFlight {
    /// The absolute quantity that the channel shows after the push.
    pub quantity: i64,
    /// The quantity that the channel showed before, as far as known.
    pub from: i64,
    /// Log index of the intent. It identifies the push.
    pub revision: u64,
    /// The change that the push brings to the channel.
    pub stale: PendingChange,
    /// True if the push goes by feed, which takes minutes. A sale does not wait for a feed.
    pub fed: bool,
    /// True if the push is sent as the difference `quantity - from`.
    #[serde(with = "formats::since_5")]
    pub is_relative: bool,
}

impl PushState {
    #[inline]
    pub(super) fn take_from(record: &mut ListingRecord<'_>) -> Self {
        let phase = match (record.in_flight, record.error.take()) {
            (Some(push), _) => PushPhase::InFlight(push),
            (None, Some(reason)) => PushPhase::Failed(reason.into_owned()),
            (None, None) => PushPhase::Idle,
        };
        Self {
            phase,
            confirmed: record.confirmed,
            stale: record.stale,
            failed_at: record.failed_at,
            shadow: record.shadow,
            refused: record.refused,
            failures: record.failures,
            must_push: record.must_push,
            test_push: record.test_push,
            overwrites_until: record.overwrites_until,
        }
    }

    /// The push that was committed and has no outcome yet.
    #[must_use]
    pub const fn in_flight(&self) -> Option<InFlight> {
        if let PushPhase::InFlight(push) = self.phase { Some(push) } else { None }
    }

    /// The quantity of the push in flight, or else of the last confirmed one.
    #[must_use]
    pub fn sent(&self) -> Option<i64> {
        self.in_flight().map(|push| push.quantity).or(self.confirmed.map(|(quantity, _)| quantity))
    }

    /// Why the last push or reading failed. Nothing is pushed to the listing until it is tried again.
    #[must_use]
    pub const fn error(&self) -> Option<&str> {
        if let PushPhase::Failed(reason) = &self.phase { Some(reason.as_str()) } else { None }
    }

    /// The quantity of the last confirmed push, and when it was confirmed.
    #[must_use]
    pub const fn confirmed(&self) -> Option<(i64, Millis)> {
        self.confirmed
    }

    /// The change that waits for a push or a reading. A push in flight holds its own change.
    #[must_use]
    pub const fn stale(&self) -> Option<PendingChange> {
        self.stale
    }

    /// When the listing last failed; 0 if it never did.
    #[must_use]
    pub const fn failed_at(&self) -> Millis {
        self.failed_at
    }

    /// In shadow mode, where nothing is sent: the quantity that would have been pushed last, and when.
    #[must_use]
    pub const fn shadow(&self) -> Option<(i64, Millis)> {
        self.shadow
    }

    /// Failed calls in a row. A confirmed push, or two days without a failure, restarts the count.
    #[must_use]
    pub const fn failures(&self) -> u32 {
        self.failures
    }

    /// Returns true if the target must be pushed even if the channel seems to show it, because
    /// readings lag or hide a negative quantity.
    #[must_use]
    pub const fn must_push(&self) -> bool {
        self.must_push
    }

    /// Set during a test of its channel.
    #[must_use]
    pub const fn test_push(&self) -> Option<TestPush> {
        self.test_push
    }

    /// Sets the change that waits for a push or a reading; `None` if the channel is up to date.
    pub const fn schedule(&mut self, change: Option<PendingChange>) {
        self.stale = change;
    }

    /// Has the target pushed even if the channel seems to show it.
    pub const fn require_push(&mut self) {
        self.must_push = true;
    }

    /// Records the quantity that shadow mode did not send. No change waits afterwards.
    pub const fn record_shadow(&mut self, quantity: i64, now: Millis) {
        (self.shadow, self.stale) = (Some((quantity, now)), None);
    }

    /// Forgets the quantity that shadow mode recorded, so that the target is recorded again.
    pub const fn clear_shadow(&mut self) {
        self.shadow = None;
    }

    /// Ends the push in flight without a confirmation, and returns it. Its change waits again.
    pub fn abort(&mut self) -> Option<InFlight> {
        let push = self.in_flight()?;
        self.phase = PushPhase::Idle;
        self.stale.get_or_insert(push.stale);
        Some(push)
    }
}

impl Listing {
    /// Returns true if the listing waits for a push or a reading. A sale does not wait for a feed
    /// in flight.
    #[must_use]
    pub const fn is_due(&self) -> bool {
        match (self.push.stale, &self.push.phase) {
            (Some(stale), PushPhase::InFlight(push)) => {
                push.fed && matches!(stale.class, Class::Sale)
            }
            (Some(_), PushPhase::Idle) => true,
            (None, _) | (_, PushPhase::Failed(_)) => false,
        }
    }

    /// Puts a push in flight, before the owner sends it. One that `is_safe` cannot overwrite an order.
    pub fn intend(&mut self, push: InFlight, is_safe: bool, now: Millis) {
        if !is_safe {
            self.push.overwrites_until = now + limits::SETTING_KEEP_MS;
        }
        self.request(Stamp { index: push.revision, now });
        self.push.phase = PushPhase::InFlight(push);
        (self.push.stale, self.push.shadow) = (None, None);
    }

    /// Gives up the push in flight, because its outcome is unknown or a sale cannot wait for its
    /// feed. The listing may show the old or the new quantity.
    pub fn mark_push_lost(&mut self, now: Millis) {
        if let Some(push) = self.push.abort() {
            self.range.add_unanswered(push, now);
        }
    }

    /// Records the reading that the push in flight made before it wrote. Call [`confirm`](Self::confirm) next.
    pub fn observe_before_write(
        &mut self,
        quantity: i64,
        intent: u64,
        terms: ReadingTerms,
        stamp: Stamp,
    ) {
        // With the push still in flight, the reading would count it as lost.
        self.push.phase = PushPhase::Idle;
        self.observe(quantity, intent, terms, stamp);
    }

    /// Records the reading that the push in flight made before it sent `adapted` instead. The outcome is still unknown.
    pub fn adapt_push(
        &mut self,
        adapted: InFlight,
        intent: u64,
        terms: ReadingTerms,
        stamp: Stamp,
    ) {
        let before = self.explained_quantity();
        self.observe_before_write(adapted.from, intent, terms, stamp);
        let absorbed = self.explained_quantity().zip(before).map_or(0, |(new, old)| new - old);
        self.follow_lost_difference(absorbed);
        self.push.phase = PushPhase::InFlight(adapted);
    }

    /// Records that the channel applied the push and shows its quantity.
    pub fn confirm(&mut self, push: InFlight, stamp: Stamp) {
        self.range.confirm(push.quantity, stamp.now);
        if push.quantity < push.from && self.discrepancy.unexplained().surplus().is_none() {
            self.range.busy_at = stamp.now;
        }
        self.push.overwrites_until = self.push.overwrites_until.min(stamp.now);
        if push.fed {
            // The urgent lane may have read the listing before the feed set it, so that reading
            // must not count.
            self.request(stamp);
        }
        (self.push.phase, self.push.failures, self.push.must_push) = (PushPhase::Idle, 0, false);
        self.push.confirmed = Some((push.quantity, stamp.now));
    }
}
