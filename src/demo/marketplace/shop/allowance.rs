//! The rate limit of a channel's API: a token bucket.

use std::time::Duration;

use tokio::time::Instant;

use super::{options::AnswerRate, quotas::CallsLeft};
use crate::amazon::UsagePlan;

pub(super) struct Allowance {
    rate: UsagePlan,
    calls: f64,
    at: Instant,
}

impl Allowance {
    pub(super) fn full(rate: AnswerRate, at: Instant) -> Self {
        Self::of_plan(
            UsagePlan { per_second: rate.per_second.into(), burst: rate.burst.into() },
            at,
        )
    }

    pub(super) fn of_plan(rate: UsagePlan, at: Instant) -> Self {
        Self { rate, calls: rate.burst, at }
    }

    /// What the last call has left.
    pub(super) fn left(&self) -> CallsLeft {
        let per_second = self.rate.per_second;
        let next = Duration::from_secs_f64((1.0 - self.calls.fract()) / per_second.max(0.001));
        CallsLeft { per_second, calls: self.calls.floor(), next }
    }

    /// Takes one token. The error is the time until there is one.
    pub(super) fn take(&mut self, now: Instant) -> Result<(), Duration> {
        let passed = now.saturating_duration_since(self.at).as_secs_f64();
        let per_second = self.rate.per_second;
        self.at = now;
        self.calls = (self.calls + passed * per_second).min(self.rate.burst);
        if self.calls >= 1.0 {
            self.calls -= 1.0;
            return Ok(());
        }
        Err(self.left().next)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A limit that allows a burst twice, or that refused calls use up, would test the client with a wrong rate.
    #[test]
    fn it_is_used_up_and_fills_again() {
        let start = Instant::now();
        let mut allowance = Allowance::full(AnswerRate { per_second: 2, burst: 3 }, start);
        let taken = (0..5).filter(|_| allowance.take(start).is_ok()).count();
        assert_eq!(taken, 3);
        assert_eq!(allowance.take(start), Err(Duration::from_millis(500)));
        let later = start + Duration::from_secs(60);
        let taken = (0..5).filter(|_| allowance.take(later).is_ok()).count();
        assert_eq!(taken, 3);
    }
}
