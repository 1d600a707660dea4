//! The wall clock and the formats of times. No other module of this crate reads the clock.

use std::sync::atomic::{AtomicI64, Ordering::Relaxed};

use jiff::{
    Timestamp,
    tz::{Offset, TimeZone},
};
use tokio::time::Instant;

/// Milliseconds since the Unix epoch, by the wall clock.
pub type Millis = i64;

/// The time that replaces the wall clock; 0 if there is none.
static SIMULATED_MS: AtomicI64 = AtomicI64::new(0);

/// Replaces the wall clock of all shops in this process.
pub fn simulate(time_ms: Millis) {
    SIMULATED_MS.store(time_ms, Relaxed);
}

/// Reads the wall clock.
#[expect(
    clippy::disallowed_methods,
    reason = "a simulated store is outside the cluster: its orders are dated by the wall clock, as a real store's are"
)]
#[must_use]
pub fn now_ms() -> Millis {
    if let simulated @ 1.. = SIMULATED_MS.load(Relaxed) {
        return simulated;
    }
    std::time::SystemTime::now()
        .duration_since(std::time::UNIX_EPOCH)
        .ok()
        .and_then(|since| Millis::try_from(since.as_millis()).ok())
        .unwrap_or(0)
}

/// One moment on the monotonic clock and on the wall clock.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BothClocks {
    pub(crate) instant: Instant,
    pub(crate) ms: Millis,
}

impl BothClocks {
    pub(crate) fn read() -> Self {
        Self { instant: Instant::now(), ms: now_ms() }
    }
}

/// RFC 3339 in whole seconds with the shop's own offset, as in payloads: `2026-11-20T10:00:00-05:00`.
#[must_use]
pub fn shop_time(at: Millis, utc_offset_minutes: i32) -> String {
    let offset = Offset::from_seconds(utc_offset_minutes.saturating_mul(60)).unwrap_or(Offset::UTC);
    instant(at).to_zoned(TimeZone::fixed(offset)).strftime("%Y-%m-%dT%H:%M:%S%:z").to_string()
}

/// RFC 3339 in UTC with milliseconds, as in the header `X-Shopify-Triggered-At`.
#[must_use]
pub fn utc_time(at: Millis) -> String {
    instant(at).strftime("%Y-%m-%dT%H:%M:%S.%3fZ").to_string()
}

/// RFC 3339 in UTC in whole seconds, rounded down: `2026-11-20T15:00:00Z`.
#[must_use]
pub fn utc_seconds(at: Millis) -> String {
    instant(at).strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
}

/// ISO 8601 in UTC in whole seconds without separators, as AWS signs it: `20261120T150000Z`.
#[must_use]
pub fn basic_time(at: Millis) -> String {
    instant(at).strftime("%Y%m%dT%H%M%SZ").to_string()
}

fn instant(at: Millis) -> Timestamp {
    Timestamp::from_millisecond(at).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Without the offset, a test would not notice a reader that ignores offsets.
    #[test]
    fn shop_time_carries_its_offset() {
        assert_eq!(shop_time(1_795_186_800_123, -300), "2026-11-20T10:00:00-05:00");
        assert_eq!(shop_time(1_795_186_800_123, 330), "2026-11-20T20:30:00+05:30");
        assert_eq!(utc_time(1_795_186_800_123), "2026-11-20T15:00:00.123Z");
        assert_eq!(utc_seconds(1_795_186_800_123), "2026-11-20T15:00:00Z");
        assert_eq!(basic_time(1_795_186_800_123), "20261120T150000Z");
    }
}
