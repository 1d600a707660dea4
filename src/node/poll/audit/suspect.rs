//! Decides whether the difference between a listing and its target is lasting.
//!
//! While customers buy, a listing is often one push behind its target, or one order ahead of it. Then it shows a
//! slightly earlier or later target. So a listing is wrong only if two readings, some time apart, are both above or
//! both below every target that it had between them.

use std::collections::BTreeMap;
use std::time::Duration;

use connectors::outcome::ListingReading;
use state::Id;
use state::audit::TargetRange;
use tokio::time::Instant;

/// Listings by name.
pub(super) type Suspects = BTreeMap<Id, Suspect>;

/// Where a listing is read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum ReadBy {
    /// Where the pusher reads it.
    #[default]
    Quantity,
    /// In the channel's catalogue.
    List,
    /// Where the pusher reads it, unless its status says that it is blocked.
    Status,
}

/// One reading of a listing.
#[derive(Clone, Debug)]
pub(super) struct AuditReading {
    pub(super) shown: ListingReading,
    /// True if customers cannot buy it. `shown` is 0 then.
    pub(super) is_blocked: bool,
    /// Its targets during the call.
    pub(super) target: TargetRange,
    pub(super) at: Instant,
}

/// A listing whose quantity is not verified yet.
#[derive(Debug, Default)]
pub(super) struct Suspect {
    pub(super) read_by: ReadBy,
    /// The first reading. Its target range is widened to include each later target.
    first: Option<AuditReading>,
    pub(super) last: Option<AuditReading>,
    /// The number of later readings whose difference had a cause other than a push or a sale in transit.
    pub(super) obstructed_readings: u32,
}

impl Suspect {
    pub(super) fn by_list() -> Self {
        Self { read_by: ReadBy::List, ..Self::default() }
    }

    pub(super) fn by_status() -> Self {
        Self { read_by: ReadBy::Status, ..Self::default() }
    }

    /// Records a target between two looks.
    pub(super) fn follow(&mut self, target: TargetRange) {
        if let Some(first) = &mut self.first {
            first.target = first.target.join(target);
        }
    }

    /// Records a reading. It replaces the first one, unless both are above or both below all targets since then.
    pub(super) fn see(&mut self, reading: AuditReading) {
        self.follow(reading.target);
        let is_alike = |first: &AuditReading| {
            let side = |other: &AuditReading| {
                other.shown.as_ref().ok().map(|n| first.target.excess(*n).signum())
            };
            side(first) == side(&reading) && side(first) != Some(0)
        };
        if !self.first.as_ref().is_some_and(is_alike) {
            self.first = Some(reading.clone());
        }
        self.last = Some(reading);
    }

    /// Returns true if it showed its target at the last look.
    pub(super) fn is_right(&self) -> bool {
        let last = self.last.as_ref();
        last.is_some_and(|reading| {
            reading.shown.as_ref().is_ok_and(|n| reading.target.excess(*n) == 0)
        })
    }

    /// Returns true if it has been wrong in the same direction for this long.
    pub(super) fn is_wrong_for(&self, duration: Duration) -> bool {
        let readings = self.first.as_ref().zip(self.last.as_ref());
        readings.is_some_and(|(first, last)| last.at >= first.at + duration)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Looks a second apart, each a quantity and a target.
    fn is_wrong(looks: &[(i64, i64)]) -> bool {
        let (mut suspect, mut at) = (Suspect::default(), Instant::now());
        for &(shown, target) in looks {
            at += Duration::from_secs(1);
            let target = TargetRange { min: target, max: target };
            suspect.see(AuditReading { shown: Ok(shown), is_blocked: false, target, at });
        }
        suspect.is_wrong_for(Duration::from_secs(1))
    }

    // Each audit of a busy shop would raise an alarm.
    #[test]
    fn a_listing_that_follows_or_leads_its_target_is_not_wrong() {
        assert!(!is_wrong(&[(10, 9)]));
        assert!(!is_wrong(&[(10, 9), (8, 7), (6, 5)]));
        assert!(!is_wrong(&[(9, 10), (7, 8), (5, 6)]));
        assert!(!is_wrong(&[(10, 9), (8, 9)]));
    }

    // Sales must not hide a listing that is stuck.
    #[test]
    fn a_listing_beyond_all_its_targets_is_wrong() {
        assert!(is_wrong(&[(5, 3), (5, 0)]));
        assert!(is_wrong(&[(0, 30), (0, 25)]));
        assert!(is_wrong(&[(10, 9), (8, 7), (8, 7)]));
    }
}
