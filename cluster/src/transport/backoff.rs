//! The pauses between attempts to reach a peer.

use std::time::Duration;

const PAUSE_MIN: Duration = Duration::from_millis(50);
pub(super) const PAUSE_MAX: Duration = Duration::from_secs(1);

/// Pauses that double after each failure.
pub(super) struct Backoff(Duration);

impl Backoff {
    pub(super) const fn new() -> Self {
        Self(PAUSE_MIN)
    }

    /// Returns half to all of the next pause, so that nodes that lost each other do not dial in step.
    pub(super) fn next_pause(&mut self) -> Duration {
        let half = self.0 / 2;
        self.0 = (self.0 * 2).min(PAUSE_MAX);
        let spread = u32::try_from(half.as_millis()).unwrap_or(u32::MAX);
        half + Duration::from_millis(u64::from(getrandom::u32().unwrap_or_default() % spread))
    }
}
