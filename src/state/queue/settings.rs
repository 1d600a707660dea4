//! Settings of a topic.

use alloc::format;
use alloc::string::String;

use serde::{Deserialize, Serialize};
use types::Millis;
use types::collections::buckets::hash_of;
use types::limits::{DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS};

/// Settings of a topic. [`check`](Self::check) enforces the bounds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicSettings {
    /// Leases after which an unfinished message is given up: 1 to 1,000.
    pub attempts: u32,
    /// The delay after the first failed attempt, up to a day. It doubles with each further one.
    pub backoff_ms: Millis,
    /// The longest such delay: `backoff_ms` to 7 days.
    pub backoff_max_ms: Millis,
    /// How long a message waits for a group to reach it: a second to 90 days. After that, the group gives it up.
    pub retention_ms: Millis,
    /// How long a message that every group has reached is kept for a replay: up to `retention_ms`.
    pub replay_ms: Millis,
    /// How long a dedup id stands for the message that was published with it: up to 30 days.
    pub dedup_ms: Millis,
    /// The most messages that are kept: 1 to [`MESSAGES_MAX`].
    pub messages_max: u64,
    /// The most bytes of bodies that are kept: 1 to 1 TiB.
    pub bytes_max: u64,
    /// True if a full topic drops its oldest messages to make room; false if it refuses new ones.
    pub drop_oldest: bool,
    /// The most messages that one group may have leased at once: 1 to [`CONCURRENCY_MAX`].
    pub concurrency: u32,
    /// The most messages of one key that a group may have leased at once. With 1, each key is processed in order.
    pub key_concurrency: u32,
    /// The rate at which one group may lease messages.
    pub rate: Option<LeaseLimit>,
    /// The rate at which one group may lease messages of one key.
    pub key_rate: Option<LeaseLimit>,
}

/// A rate limit: at most `count` leases in `per_ms`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseLimit {
    /// Leases: 1 to 1,000,000.
    pub count: u32,
    /// The period: a millisecond to a day.
    pub per_ms: Millis,
}

/// The most messages that one topic may keep.
pub const MESSAGES_MAX: u64 = 10_000_000;
/// The most messages that one group may have leased at once.
pub const CONCURRENCY_MAX: u32 = 100_000;
/// The most bytes of bodies that one topic may keep.
const BYTES_MAX: u64 = 1 << 40;
const ATTEMPTS_MAX: u32 = 1_000;

impl Default for TopicSettings {
    fn default() -> Self {
        Self {
            attempts: 10,
            backoff_ms: SECOND_MS,
            backoff_max_ms: 10 * MINUTE_MS,
            retention_ms: 7 * DAY_MS,
            replay_ms: DAY_MS,
            dedup_ms: DAY_MS,
            messages_max: 1_000_000,
            bytes_max: 1 << 30,
            drop_oldest: false,
            concurrency: CONCURRENCY_MAX,
            key_concurrency: 1,
            rate: None,
            key_rate: None,
        }
    }
}

impl TopicSettings {
    /// Checks that all settings are within their bounds.
    ///
    /// # Errors
    /// The first setting that is out of its bounds, and the bounds.
    pub fn check(&self) -> Result<(), String> {
        let within = |name: &str, value: u64, min: u64, max: u64| {
            if (min..=max).contains(&value) {
                Ok(())
            } else {
                Err(format!("{name}: {value} is not within {min} to {max}"))
            }
        };
        within("attempts", self.attempts.into(), 1, ATTEMPTS_MAX.into())?;
        within("backoff_ms", self.backoff_ms, 0, DAY_MS)?;
        within("backoff_max_ms", self.backoff_max_ms, self.backoff_ms, 7 * DAY_MS)?;
        within("retention_ms", self.retention_ms, SECOND_MS, 90 * DAY_MS)?;
        within("replay_ms", self.replay_ms, 0, self.retention_ms)?;
        within("dedup_ms", self.dedup_ms, 0, 30 * DAY_MS)?;
        within("messages_max", self.messages_max, 1, MESSAGES_MAX)?;
        within("bytes_max", self.bytes_max, 1, BYTES_MAX)?;
        within("concurrency", self.concurrency.into(), 1, CONCURRENCY_MAX.into())?;
        within("key_concurrency", self.key_concurrency.into(), 1, CONCURRENCY_MAX.into())?;
        for (name, rate) in [("rate", self.rate), ("key_rate", self.key_rate)] {
            let Some(rate) = rate else { continue };
            within(name, rate.count.into(), 1, 1_000_000)?;
            within(name, rate.per_ms, 1, 24 * HOUR_MS)?;
        }
        Ok(())
    }

    /// The delay after a number of failed attempts: exponential backoff with jitter. `seed` picks a value between half
    /// and all of the full delay, so that messages that failed together are not retried together.
    #[must_use]
    pub fn backoff(&self, attempts: u32, seed: u64) -> Millis {
        let doublings = attempts.saturating_sub(1).min(40);
        let full_delay = self.backoff_ms.saturating_mul(1 << doublings).min(self.backoff_max_ms);
        let half = full_delay / 2;
        full_delay - (hash_of(&seed) >> 33) % (half + 1)
    }
}

impl LeaseLimit {
    /// The time from one lease to the next, in microseconds. Rounded up, so that there are never more.
    pub(crate) fn interval_us(self) -> u64 {
        (self.per_ms * 1_000).div_ceil(u64::from(self.count.max(1)))
    }

    /// The time from one lease to the next, in milliseconds.
    pub(crate) fn interval_ms(self) -> Millis {
        self.interval_us().div_ceil(1_000)
    }
}
