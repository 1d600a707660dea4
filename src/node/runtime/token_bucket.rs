//! The token bucket of all rate limits.

use std::time::Duration;

use tokio::time::Instant;

/// The shortest wait for missing tokens, in seconds. A shorter one would make its caller spin.
const WAIT_SECONDS_MIN: f64 = 0.001;

/// Tokens that accrue at a steady rate, up to a bound. The caller decides who may take them.
#[derive(Debug)]
pub struct TokenBucket {
    /// The stated rate. Call [`fill`](Self::fill) before changing it.
    pub per_second: f64,
    /// Most tokens that the bucket holds.
    pub burst: f64,
    /// Tokens at the last [`fill`](Self::fill): `0 <= tokens <= burst`.
    pub tokens: f64,
    /// The part of `per_second` that is used.
    rate_share: f64,
    /// Tokens accrue from this time on. It is in the future during a pause.
    filled: Instant,
}

impl TokenBucket {
    /// Creates an empty bucket that uses `rate_share` of its stated rate.
    #[must_use]
    pub fn empty(per_second: f64, burst: f64, rate_share: f64) -> Self {
        Self { per_second, burst, tokens: 0.0, rate_share, filled: Instant::now() }
    }

    /// Adds the tokens that have accrued, and returns all tokens.
    pub fn fill(&mut self) -> f64 {
        let now = Instant::now();
        let seconds = now.saturating_duration_since(self.filled).as_secs_f64();
        self.tokens = (self.tokens + seconds * self.per_second * self.rate_share).min(self.burst);
        self.filled = self.filled.max(now);
        self.tokens
    }

    /// Takes so many tokens, or all if there are fewer.
    pub fn take(&mut self, tokens: f64) {
        self.tokens = (self.fill() - tokens).max(0.0);
    }

    /// Lets no tokens accrue for this time. It replaces an earlier pause.
    pub fn pause(&mut self, time: Duration) {
        self.filled = Instant::now() + time;
    }

    /// The time until the bucket has so many tokens; `None` if it has them now. It is at most `max` and the rest of a pause.
    pub fn wait_for(&mut self, tokens: f64, max: Duration) -> Option<Duration> {
        let missing = tokens - self.fill();
        (missing > 0.0).then(|| {
            let seconds = missing / (self.per_second * self.rate_share);
            self.filled.saturating_duration_since(Instant::now())
                + Duration::from_secs_f64(seconds.clamp(WAIT_SECONDS_MIN, max.as_secs_f64()))
        })
    }
}
