//! A test of a channel: one listing is lowered by a unit, and restored.
//!
//! The test only changes the listing's target, so its pushes are ordinary ones. They follow sales, and survive the loss of their
//! node. The lowering ends by itself. In shadow mode this listing alone is pushed to, and its target is its own quantity.

use serde::{Deserialize, Serialize};
use types::channel::Definition;

use crate::Millis;
use crate::limits::TEST_PUSH_MS;
use crate::listing::{Listing, PushState};

/// The test of one listing. It ends once the listing is restored and at rest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TestPush {
    /// The quantity before the test, with the shop's own changes since.
    own: i64,
    /// When the lowering expires; `None` once the restore has begun.
    pub lowered_until: Option<Millis>,
    /// When the first webhook about its quantity arrived.
    pub webhook_at: Option<Millis>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TestStep {
    /// Begins the test.
    Lower,
    /// Ends the lowering.
    Restore,
}

impl TestPush {
    /// The quantity that the listing should show during the test. `desired` is its normal target.
    #[must_use]
    pub fn target(self, definition: &Definition, desired: i64, requested: i64) -> i64 {
        let lowered = i64::from(self.lowered_until.is_some());
        if definition.shadow && !definition.shows_on_hand() {
            (self.own - lowered).max(0)
        } else {
            desired.min((requested - lowered).max(0))
        }
    }
}

impl PushState {
    /// Begins a test of a listing that shows `shown`.
    pub const fn begin_test(&mut self, shown: i64, now: Millis) {
        self.test_push = Some(TestPush {
            own: shown,
            lowered_until: Some(now + TEST_PUSH_MS),
            webhook_at: None,
        });
    }

    /// Records the first webhook about the quantity during a test.
    pub fn record_test_webhook(&mut self, received: Millis) {
        if let Some(test) = &mut self.test_push {
            test.webhook_at.get_or_insert(received);
        }
    }

    /// Ends the lowering of a test, so that the unit goes back on sale.
    pub fn restore_test(&mut self) {
        self.expire_test(Millis::MAX);
    }

    /// Ends the lowering of a test if its time is over.
    pub(crate) fn expire_test(&mut self, now: Millis) {
        if let Some(test) = &mut self.test_push {
            test.lowered_until.take_if(|until| *until <= now);
        }
    }

    /// Ends a test whose listing is restored.
    pub const fn end_test(&mut self) {
        self.test_push = None;
    }
}

impl Listing {
    /// Returns true if the test can end: the lowering is over, and the listing certainly shows
    /// `target`.
    #[must_use]
    pub fn ends_test(&self, target: Option<i64>) -> bool {
        self.push.test_push.is_some_and(|test| test.lowered_until.is_none())
            && self.is_certain()
            && self.range.shown() == target
    }

    /// Applies the shop's own change to the quantity that the test restores. An order and the
    /// reading that finds its units must count only once.
    pub(crate) fn move_test(&mut self, units: i64) {
        if let Some(test) = &mut self.push.test_push {
            test.own = test.own.saturating_add(units);
        }
    }

    /// Returns true if no push is in flight or unanswered, and no reading is required.
    #[must_use]
    pub const fn is_certain(&self) -> bool {
        self.push.in_flight().is_none()
            && self.range.unanswered().is_none()
            && !self.range.must_read()
    }
}
