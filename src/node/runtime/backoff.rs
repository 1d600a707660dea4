//! Exponential backoff.

use std::time::Duration;

/// Delays between retries, which double up to a bound. The caller keeps its count of failures, or its last delay.
#[derive(Clone, Copy, Debug)]
pub struct Backoff {
    /// The delay before the first retry.
    pub first: Duration,
    /// The longest delay.
    pub max: Duration,
}

impl Backoff {
    #[must_use]
    pub const fn new(first: Duration, max: Duration) -> Self {
        Self { first, max }
    }

    /// The delay after `retries` failed retries: `first` for 0, and never more than `max`.
    #[must_use]
    pub fn delay(self, retries: u32) -> Duration {
        self.first.saturating_mul(2_u32.saturating_pow(retries)).min(self.max)
    }

    /// The delay that follows `previous`. A delay below `first` counts as `first`.
    #[must_use]
    pub fn after(self, previous: Duration) -> Duration {
        previous.max(self.first).saturating_mul(2).min(self.max)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // An overflow after a long outage would stop the node, or retry without a pause.
    #[test]
    fn delays_double_up_to_the_bound() {
        let seconds = Duration::from_secs;
        let backoff = Backoff::new(seconds(3), seconds(20));
        let delays = [0, 1, 2, 3, 32, u32::MAX].map(|retries| backoff.delay(retries));
        assert_eq!(delays, [3, 6, 12, 20, 20, 20].map(seconds));
        let delays = [0, 3, 7, u64::MAX].map(|previous| backoff.after(seconds(previous)));
        assert_eq!(delays, [6, 6, 14, 20].map(seconds));
    }
}
