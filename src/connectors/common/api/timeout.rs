//! A timeout that grows with the channel's answers. A fixed one would never let a slow shop answer, and the shop would
//! carry out each call all the same.

use std::time::Duration;

use parking_lot::Mutex;

/// The timeout of a channel that answers quickly.
const TIMEOUT_DEFAULT: Duration = Duration::from_secs(10);
/// The longest timeout. Most web servers give up after a minute.
const LONGEST: Duration = Duration::from_secs(80);
/// Timeouts in a row from which each doubles the next. A single answer may just be lost.
const MISSES_MIN: u32 = 2;

/// The timeout of one sort of calls.
#[derive(Debug, Default)]
pub(super) struct GrowingTimeout(Mutex<Learned>);

#[derive(Debug, Default)]
struct Learned {
    /// The timeout, where it is above [`TIMEOUT_DEFAULT`].
    timeout: Duration,
    /// Timeouts in a row.
    misses: u32,
}

impl GrowingTimeout {
    /// The timeout of the next call.
    pub(super) fn get(&self) -> Duration {
        self.0.lock().timeout.clamp(TIMEOUT_DEFAULT, LONGEST)
    }

    /// Records how long an answer took.
    pub(super) fn record_response(&self, took: Duration) {
        let mut learned = self.0.lock();
        let seconds = (took * 2).max(learned.timeout * 3 / 4).as_secs();
        *learned = Learned { timeout: Duration::from_secs(seconds), misses: 0 };
    }

    /// Records that a call had no answer within `timeout`.
    pub(super) fn missed(&self, timeout: Duration) {
        let mut learned = self.0.lock();
        learned.misses = learned.misses.saturating_add(1);
        if learned.misses >= MISSES_MIN {
            learned.timeout = learned.timeout.max(timeout * 2).min(LONGEST);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // A shop that needs 30 s for each call would never be heard. A long timeout that stays would delay each push behind
    // a lost answer.
    #[test]
    fn a_timeout_follows_the_channel() {
        let timeout = GrowingTimeout::default();
        let call = |seconds| {
            let (took, limit) = (Duration::from_secs(seconds), timeout.get());
            if took < limit {
                timeout.record_response(took);
            } else {
                timeout.missed(limit);
            }
            limit.as_secs()
        };
        assert_eq!([30; 6].map(call), [10, 10, 20, 40, 60, 60]);
        assert_eq!([999; 4].map(call), [60, 60, 80, 80]);
        assert_eq!([0; 9].map(call).last(), Some(&10));
    }
}
