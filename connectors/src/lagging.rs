//! Corrects readings that lag behind a setting.
//!
//! Walmart confirms a quantity at once, and Amazon in the report of a feed, but their readings may keep the old quantity
//! for a minute or two. If such a reading were believed after a receipt, the new units would count as sold, and would
//! come off every channel. So for a while, a reading of exactly a quantity that this node replaced stands for the
//! newest setting. Any other reading is believed: it shows a sale, or an edit by hand.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use crate::outcome::OfferAddress;

/// How long readings may lag, unless `api.applied_within` says it. A seller at Walmart measured about a minute, and
/// once more than 90 seconds.
pub const LAG: Duration = Duration::from_secs(180);

/// The stock of an offer, as a reading has it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReadStock {
    /// The units that can be bought.
    pub shown: i64,
    /// The units that the channel reserves for open orders, and subtracts from the quantity that it was told.
    pub(crate) reserved: i64,
    /// The quantity that it was told.
    pub(crate) told: i64,
}

impl ReadStock {
    /// The stock at a channel that reserves nothing.
    #[must_use]
    pub const fn plain(shown: i64) -> Self {
        Self { shown, reserved: 0, told: shown }
    }
}

/// The settings that readings may still lack. It holds those of two lags at most, which the channel's rate bounds.
pub struct RecentSettings {
    lag: Duration,
    inner: Mutex<RecentSettingsInner>,
}

struct RecentSettingsInner {
    /// By listing and location.
    offers: BTreeMap<(String, String), RecentSetting>,
    /// When old settings were last removed.
    swept: Instant,
}

#[derive(Default)]
struct RecentSetting {
    /// The quantity that the channel was told last.
    told: i64,
    /// The stock that each setting replaced, with the time of the setting.
    replaced: Vec<(ReadStock, Instant)>,
}

impl RecentSettings {
    /// Creates an empty record for readings that lag by at most `lag`.
    #[must_use]
    pub fn new(lag: Duration) -> Self {
        let inner = RecentSettingsInner { offers: BTreeMap::new(), swept: Instant::now() };
        Self { lag, inner: Mutex::new(inner) }
    }

    fn inner(&self) -> MutexGuard<'_, RecentSettingsInner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records that the channel confirmed `told` for an offer that had the stock `before`.
    pub fn record(&self, place: &OfferAddress, before: ReadStock, told: i64) {
        let mut inner = self.inner();
        if inner.swept.elapsed() >= self.lag {
            inner.swept = Instant::now();
            inner.offers.retain(|_, setting| setting.expire(self.lag));
        }
        let setting = inner.offers.entry(key(place)).or_default();
        setting.told = told;
        if before.told != told {
            setting.replaced.push((before, Instant::now()));
        }
    }

    /// Records that an offer gets a quantity that only a reading will confirm, so that such a reading is believed.
    pub(crate) fn expect(&self, place: &OfferAddress, shown: i64) {
        if let Some(setting) = self.inner().offers.get_mut(&key(place)) {
            setting.replaced.retain(|(old, _)| old.shown != shown);
        }
    }

    /// The stock that a reading stands for.
    pub fn correct(&self, place: &OfferAddress, read: ReadStock) -> ReadStock {
        let (mut inner, key) = (self.inner(), key(place));
        let Some(setting) = inner.offers.get_mut(&key) else { return read };
        setting.expire(self.lag);
        let told = setting.told;
        let had = |is: &dyn Fn(&ReadStock) -> bool| setting.replaced.iter().any(|(old, _)| is(old));
        if read.told == told {
            // The readings have caught up, unless the same quantity was also set earlier.
            if !had(&|old| old.told == told) {
                inner.offers.remove(&key);
            }
        } else if had(&|old| old.told == read.told || old.shown == read.shown) {
            return ReadStock { shown: told.saturating_sub(read.reserved).max(0), told, ..read };
        } else {
            inner.offers.remove(&key);
        }
        read
    }
}

impl RecentSetting {
    /// Removes the quantities that no reading can have any more. Returns true if some are left.
    fn expire(&mut self, lag: Duration) -> bool {
        self.replaced.retain(|(_, at)| at.elapsed() < lag);
        !self.replaced.is_empty()
    }
}

fn key(place: &OfferAddress) -> (String, String) {
    (place.listing.clone(), place.location.clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Settings of one offer, each over the one before, beginning with `first`.
    fn after(first: i64, settings: &[i64]) -> impl Fn(i64) -> i64 + use<> {
        let (recent, place) = (RecentSettings::new(LAG), OfferAddress::default());
        let mut before = first;
        for told in settings {
            recent.record(&place, ReadStock::plain(before), *told);
            before = *told;
        }
        move |read| recent.correct(&place, ReadStock::plain(read)).shown
    }

    // Each of the old quantities may still come, and would be a difference that no order explains.
    #[test]
    fn replaced_quantities_stand_for_the_newest() {
        assert_eq!([5, 100, 5, 99].map(after(5, &[100, 99])), [99; 4]);
        assert_eq!([100, 0, 100].map(after(100, &[0, 100])), [100; 3]);
    }

    // An edit by hand must be found, also one back to the old quantity.
    #[tokio::test(start_paused = true)]
    async fn other_readings_are_believed() {
        assert_eq!([7, 5].map(after(5, &[100])), [7, 5]);
        assert_eq!([100, 5].map(after(5, &[100])), [100, 5]);
        let read = after(5, &[100]);
        tokio::time::advance(LAG).await;
        assert_eq!(read(5), 5);
    }
}
