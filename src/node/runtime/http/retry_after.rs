//! The wait that a server asks for in `Retry-After`.

use hyper::HeaderMap;
use hyper::header::RETRY_AFTER;
use jiff::fmt::rfc2822::DateTimeParser;

/// The longest wait that a header can ask for, in milliseconds.
const WAIT_MS_MAX: u32 = 60_000;

/// The time in `Retry-After` in milliseconds, a minute at most. The header has seconds or a date.
#[must_use]
pub fn retry_after_ms(headers: &HeaderMap, now_ms: u64) -> Option<u64> {
    retry_after_within_ms(headers, now_ms, WAIT_MS_MAX)
}

/// The time in `Retry-After`, with another limit.
#[must_use]
pub fn retry_after_within_ms(headers: &HeaderMap, now_ms: u64, max: u32) -> Option<u64> {
    let text = headers.get(RETRY_AFTER)?.to_str().ok()?.trim();
    if let Ok(seconds) = text.parse::<f64>() {
        return Some(bounded(seconds, max));
    }
    let date = DateTimeParser::new().relaxed_weekday(true).parse_timestamp(text).ok()?;
    let until = u64::try_from(date.as_millisecond()).ok()?;
    Some(until.saturating_sub(now_ms).min(max.into()))
}

/// Seconds as milliseconds, a minute at most: no header can ask for a longer wait.
#[must_use]
pub fn millis(seconds: f64) -> u64 {
    bounded(seconds, WAIT_MS_MAX)
}

fn bounded(seconds: f64, max_ms: u32) -> u64 {
    let ms = (seconds * 1000.0).clamp(0.0, max_ms.into());
    #[expect(
        clippy::as_conversions,
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "clamped to a small positive range; NaN becomes 0"
    )]
    let ms = ms as u64;
    ms
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

    use super::*;

    /// If a date counted as no wait, the channel would be flooded. A wait of a day would be an outage.
    #[test]
    fn retry_after_is_seconds_or_a_date() {
        let of = |text: &str| {
            let mut headers = HeaderMap::new();
            headers.insert(RETRY_AFTER, text.parse().unwrap());
            retry_after_ms(&headers, 784_111_777_000 - 5_000)
        };
        assert_eq!(of("3"), Some(3_000));
        assert_eq!(of("0.5"), Some(500));
        assert_eq!(of("Sun, 06 Nov 1994 08:49:37 GMT"), Some(5_000));
        assert_eq!(of("Sun, 06 Nov 1994 08:40:00 GMT"), Some(0));
        assert_eq!(of("86400"), Some(60_000));
        assert_eq!(of("Sun, 06 Nov 2094 08:49:37 GMT"), Some(60_000));
        assert_eq!(of("-1"), Some(0));
        assert_eq!(of("soon"), None);
    }
}
