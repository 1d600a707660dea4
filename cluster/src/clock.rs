//! Decides whether a leader's clock may stamp entries.

use crate::config::CLOCK_SKEW_MS_MAX;

/// A clock that is too far off to stamp entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Skew {
    /// How far the clock is ahead of the median of the voters' clocks. Negative if it is behind.
    pub ahead_ms: i64,
    /// The reachable voter whose clock is nearest to that median.
    pub best: Option<u64>,
}

/// A reading of another voter's clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct VoterClock {
    pub voter: u64,
    /// How far the voter's clock is ahead of this node's.
    pub ahead_ms: i64,
    /// True if the voter could lead now. The clock of an unreachable voter still counts: without it, the two clocks
    /// that are left of three may differ, and neither shows which of them is off.
    pub reachable: bool,
}

/// Judges this node's clock by those of the other voters.
///
/// With an even number of voters there are two medians, and the one nearer to this node's clock counts. So a clock is
/// wrong only if more than half of all clocks say so: two clocks that differ cannot tell which of them is off.
#[must_use]
pub fn evaluate(clocks: impl Iterator<Item = VoterClock>) -> Option<Skew> {
    let clocks: Vec<_> = clocks.collect();
    let mut all: Vec<i64> = clocks.iter().map(|clock| clock.ahead_ms).chain([0]).collect();
    all.sort_unstable();
    let upper = all.get(all.len() / 2)?;
    let lower = all.get((all.len() - 1) / 2)?;
    let median = if upper.unsigned_abs() < lower.unsigned_abs() { *upper } else { *lower };
    if median.unsigned_abs() <= CLOCK_SKEW_MS_MAX {
        return None;
    }
    let reachable = clocks.iter().filter(|clock| clock.reachable);
    let best = reachable.min_by_key(|clock| clock.ahead_ms.abs_diff(median));
    Some(Skew { ahead_ms: median.saturating_neg(), best: best.map(|clock| clock.voter) })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn judged(others: &[i64]) -> Option<(i64, u64)> {
        let known = (1..).zip(others);
        let known = known.map(|(voter, &ahead_ms)| VoterClock { voter, ahead_ms, reachable: true });
        evaluate(known).map(|skew| (skew.ahead_ms, skew.best.unwrap()))
    }

    // A leader whose clock is an hour ahead would stop time for an hour. But if one bad clock could depose the
    // leader, the cluster would go to that clock.
    #[test]
    fn only_a_majority_says_that_a_clock_is_off() {
        assert_eq!(judged(&[]), None, "alone");
        assert_eq!(judged(&[90_000]), None, "one of two");
        assert_eq!(judged(&[-3_600_000, -3_599_000]), Some((3_599_000, 2)), "we are ahead");
        assert_eq!(judged(&[60_000, 61_000]), Some((-60_000, 1)), "we are behind");
        assert_eq!(judged(&[-3_600_000, 20]), None, "another is off");
        assert_eq!(judged(&[-3_600_000, 3_600_000]), None, "they are both off");
        assert_eq!(judged(&[4_999, 4_999, -4_999, 5_000]), None, "all within bounds");
        assert_eq!(judged(&[i64::MIN, i64::MIN]), Some((i64::MAX, 1)), "nothing overflows");
    }

    // With one of three voters unreachable, the two that are left differ, and the wrong clock would go on stamping.
    // The unreachable voter counts in the median, but cannot take over.
    #[test]
    fn who_is_away_is_counted_and_does_not_take_over() {
        let known = |voter, ahead_ms, reachable| VoterClock { voter, ahead_ms, reachable };
        let skew = evaluate([known(2, -3_599_000, true), known(3, -3_600_000, false)].into_iter());
        assert_eq!(skew, Some(Skew { ahead_ms: 3_599_000, best: Some(2) }));
        let skew = evaluate([known(2, -3_600_000, false), known(3, -3_600_000, false)].into_iter());
        assert_eq!(skew, Some(Skew { ahead_ms: 3_600_000, best: None }), "it stamps nothing");
    }
}
