//! Corrects stale readings after a push. A *setting* here is a quantity that was pushed.
//!
//! Walmart and Amazon may report an old quantity for a minute or two. If such a reading were trusted after a receipt,
//! the new units would count as sold, and would be deducted from every channel. The old quantity is not known exactly,
//! because customers may have changed it right before the setting. So a reading is stale if it is above the newest
//! setting, or nearer to a lower quantity that this node replaced. From then on the offer *lags*: its readings are
//! replaced by the newest setting, until one has caught up. Any other reading is trusted: it shows a sale, or a manual
//! edit.
//!
//! Distrusting readings can hide sales, so this rule ends after [`LAG`]. From then until the service's
//! [deadline](Delay::deadline), a reading is stale only if sales explain it badly: it lacks a decrease or a large
//! increase, or it has never changed while the pusher watched it.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;

use crate::outcome::{OfferAddress, QuantityRow};
use crate::settings::{ChannelConfig, Millis};

/// How long a reading is doubted although sales could explain it too.
pub const LAG: Duration = Duration::from_secs(180);
/// How long an expired setting is kept. The pusher asks whether a reading lagged only when its whole batch is read.
const EXPIRED_RETENTION: Duration = Duration::from_secs(60);
/// The largest raise that a few sales can undo while readings may lag.
const SMALL_RAISE_MAX: i64 = 5;

/// The delay with which a service shows a quantity that it has taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Delay {
    /// How long readings are doubted after a confirmed setting.
    lag: Duration,
    /// Until then, a quantity that is not shown is not sent again, and is no drift, finding or alert.
    pub deadline: Duration,
}

impl Delay {
    #[must_use]
    pub fn within(deadline: Duration) -> Self {
        Self { lag: deadline.min(LAG), deadline }
    }
}

impl ChannelConfig {
    /// Its delay; `None` if it shows quantities at once.
    #[must_use]
    pub fn delay(&self) -> Option<Delay> {
        let usual = Delay::within(self.kind.applied_within?);
        let set = self.api.as_ref().and_then(|api| api.applied_within).map(Millis::duration);
        // A configured value below `LAG` only shortens waits. As the deadline, it would cause each slow push to be resent.
        Some(set.map_or(usual, |lag| Delay {
            lag,
            deadline: if lag < LAG { usual.deadline } else { lag },
        }))
    }
}

/// The quantities that a listing may show until the service has applied a row.
#[must_use]
pub fn shown_before(row: &QuantityRow) -> RangeInclusive<i64> {
    let sold = if row.quantity - row.from > SMALL_RAISE_MAX { SMALL_RAISE_MAX } else { 0 };
    (row.from - sold).min(row.quantity)..=row.from
}

/// The stock of an offer, as a reading has it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReadStock {
    /// The units that can be bought.
    pub shown: i64,
    /// The units that the channel reserves for open orders, and subtracts from the quantity that it was told.
    pub(crate) reserved: i64,
    /// The quantity that it was told.
    pub(crate) reported: i64,
}

impl ReadStock {
    /// The stock at a channel that reserves nothing.
    #[must_use]
    pub const fn plain(shown: i64) -> Self {
        Self { shown, reserved: 0, reported: shown }
    }
}

/// Recently pushed quantities that readings may not show yet. They expire, so the channel's rate bounds their number.
pub struct RecentSettings {
    delay: Delay,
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
    reported: i64,
    /// A later quantity that the channel accepted, and that only a reading will confirm.
    accepted: Option<i64>,
    /// True once a reading was old.
    lags: bool,
    /// True once a reading differed from the oldest replaced quantity.
    has_moved: bool,
    /// The oldest first.
    replaced: Vec<ReplacedStock>,
}

/// The stock that a setting replaced.
struct ReplacedStock {
    stock: ReadStock,
    /// Until this time, a reading of this stock counts as stale even if sales could explain it.
    doubted_until: Instant,
    /// Until when a reading may have it; `doubted_until <= deadline`.
    deadline: Instant,
    /// A higher reading shows that the setting, if it is a raise, was applied.
    raised_above: i64,
}

impl ReplacedStock {
    fn new(stock: ReadStock, raise: i64, delay: Delay) -> Self {
        let now = Instant::now();
        let deadline = now + delay.deadline.max(delay.lag);
        // If the channel is slow to apply a large raise, the old quantity would take many units off every channel.
        let doubted_until = if raise > SMALL_RAISE_MAX { deadline } else { now + delay.lag };
        Self { stock, doubted_until, deadline, raised_above: stock.reported + raise.max(0) / 2 }
    }
}

impl RecentSettings {
    #[must_use]
    pub fn new(delay: Delay) -> Self {
        let inner = RecentSettingsInner { offers: BTreeMap::new(), swept: Instant::now() };
        Self { delay, inner: Mutex::new(inner) }
    }

    /// The stock that an unconfirmed row replaces.
    fn replaced_by(&self, row: &QuantityRow, raise: i64) -> ReplacedStock {
        ReplacedStock::new(ReadStock::plain(row.from), raise, Delay { lag: LAG, ..self.delay })
    }

    /// Records that the channel confirmed `reported` for an offer that had the stock `before`.
    pub fn record(&self, address: &OfferAddress, before: ReadStock, reported: i64) {
        let mut inner = self.swept();
        let setting = inner.offers.entry(key(address)).or_default();
        (setting.reported, setting.accepted) = (reported, None);
        if before.reported != reported || setting.lags {
            let delay =
                if self.delay.lag < LAG { Delay::within(self.delay.lag) } else { self.delay };
            // A confirmed increase is not read back, so a longer doubt would hide the sales of its units.
            setting.replaced.push(ReplacedStock::new(before, 0, delay));
        }
    }

    /// Records that a row counts as applied, although readings lag behind it. A row that changes nothing ends the wait
    /// for earlier rows.
    pub fn presume(&self, row: &QuantityRow) {
        let mut inner = self.swept();
        let setting = inner.offers.entry(key(&row.place)).or_default();
        (setting.reported, setting.accepted, setting.lags) = (row.quantity, None, true);
        setting.replaced.push(self.replaced_by(row, row.quantity - row.from));
        if row.quantity == row.from {
            for old in &mut setting.replaced {
                old.deadline = old.doubted_until;
            }
        }
    }

    /// Locks the settings, and removes the expired ones at most once per `LAG`.
    fn swept(&self) -> MutexGuard<'_, RecentSettingsInner> {
        let mut inner = self.inner.lock();
        if inner.swept.elapsed() >= LAG {
            inner.swept = Instant::now();
            let is_needed = |old: &ReplacedStock| Instant::now() < old.deadline + EXPIRED_RETENTION;
            inner.offers.retain(|_, setting| setting.replaced.iter().any(is_needed));
        }
        inner
    }

    /// Records that an offer gets a quantity that only a reading will confirm, so that such a reading is believed.
    pub fn expect(&self, row: &QuantityRow) {
        if let Some(setting) = self.inner.lock().offers.get_mut(&key(&row.place)) {
            setting.accepted = Some(row.quantity);
            if setting.lags {
                setting.replaced.push(self.replaced_by(row, 0));
            }
        }
    }

    /// Returns true if the readings of an offer are stale, and are replaced by its newest setting.
    #[must_use]
    pub fn lags(&self, address: &OfferAddress) -> bool {
        self.inner.lock().offers.get(&key(address)).is_some_and(|setting| setting.lags)
    }

    /// Returns true if a few sales would take an offer back to a replaced quantity, and so look like a lag. A reading
    /// right after the setting ends that doubt, unless it does lag.
    pub(crate) fn may_hide_sales(&self, address: &OfferAddress) -> bool {
        self.inner.lock().offers.get_mut(&key(address)).is_some_and(|setting| {
            let reported = setting.reported;
            setting.expire()
                && setting.had(|old| (1..=SMALL_RAISE_MAX).contains(&(reported - old.reported)))
        })
    }

    /// Returns the reading, or the stock after the newest setting if the reading is stale.
    pub fn correct(&self, address: &OfferAddress, read: ReadStock) -> ReadStock {
        let (mut inner, key) = (self.inner.lock(), key(address));
        let Some(setting) = inner.offers.get_mut(&key) else { return read };
        setting.shorten_doubts(read);
        let is_doubted =
            setting.expire() && !setting.has_caught_up(read) && setting.may_be_old(read);
        setting.has_moved |=
            setting.replaced.first().is_some_and(|old| old.stock.reported != read.reported);
        if is_doubted || setting.is_outstanding_in(read) {
            // A reading below an accepted decrease shows that the decrease was applied and units were sold. The offer
            // is no higher than that, whatever follows.
            let is_shown = |low: &i64| {
                is_doubted && read.reported < *low && !setting.had(|old| old.reported <= *low)
            };
            let reported = setting.accepted.filter(is_shown).unwrap_or(setting.reported);
            (setting.reported, setting.lags) = (reported, true);
            return ReadStock {
                shown: reported.saturating_sub(read.reserved).max(0),
                reported,
                ..read
            };
        }
        inner.offers.remove(&key);
        read
    }
}

impl RecentSetting {
    /// Removes the quantities that no reading can have any more. Returns true if some still cause doubt.
    fn expire(&mut self) -> bool {
        self.replaced.retain(|old| Instant::now() < old.deadline);
        self.had(|_| true)
    }

    /// Limits the doubt about each raise that a reading shows to [`LAG`], unless the reading may be older than that raise.
    fn shorten_doubts(&mut self, read: ReadStock) {
        for old in &mut self.replaced {
            if read.reported <= old.stock.reported {
                break;
            } else if read.reported > old.raised_above {
                old.doubted_until = old.doubted_until.min(Instant::now() + LAG);
            }
        }
    }

    fn had(&self, is_meant: impl Fn(&ReadStock) -> bool) -> bool {
        self.replaced.iter().any(|old| Instant::now() < old.doubted_until && is_meant(&old.stock))
    }

    /// Returns true if a reading does not show a decrease yet, or if no reading has changed since a large increase or
    /// an accepted quantity.
    fn is_outstanding_in(&self, read: ReadStock) -> bool {
        let newest = self.accepted.unwrap_or(self.reported);
        let is_awaited =
            self.accepted.is_some() || newest.saturating_sub(read.reported) > SMALL_RAISE_MAX;
        let is_unmoved = is_awaited && !self.has_moved && read.reported != newest;
        (read.reported > newest || is_unmoved)
            && self.replaced.iter().any(|old| {
                old.doubted_until <= Instant::now() && old.stock.reported >= read.reported
            })
    }

    /// Returns true if a reading has the newest quantity, and the offer did not have the same one earlier.
    fn has_caught_up(&self, read: ReadStock) -> bool {
        let is_newest = read.reported == self.reported || Some(read.reported) == self.accepted;
        // After a shipment, an old shown quantity and the remaining reserved units can add up to the newest quantity.
        let is_shipped = |old: &ReadStock| old.shown == read.shown && read.reserved < old.reserved;
        is_newest && !self.had(|old| old.reported == read.reported || is_shipped(old))
    }

    /// Returns true if the offer lags, or a replaced quantity explains a reading better than sales do.
    fn may_be_old(&self, read: ReadStock) -> bool {
        let sold = self.reported.saturating_sub(read.reported);
        let is_nearer = |old: &ReadStock| {
            old.reported < self.reported && read.reported.saturating_sub(old.reported) < sold
        };
        let is_same = |old: &ReadStock| old.reported == read.reported || old.shown == read.shown;
        self.lags || sold < 0 || self.had(|old| is_same(old) || is_nearer(old))
    }
}

pub(crate) fn key(address: &OfferAddress) -> (String, String) {
    (address.listing.clone(), address.location.clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Settings of one offer, each over the one before, beginning with `first`.
    fn after(first: i64, settings: &[i64]) -> impl Fn(i64) -> i64 + use<> {
        let (recent, place) = (RecentSettings::new(Delay::within(LAG)), OfferAddress::default());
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

    // Customers bought or cancelled right before a setting, so the old quantity is none that the node knows. If it were
    // believed, the raise would count as sold, and the lowering as undone.
    #[test]
    fn old_quantities_need_not_be_exact() {
        assert_eq!([4, 6, 5].map(after(5, &[100])), [100; 3]);
        assert_eq!([9, 11].map(after(10, &[7])), [7; 2]);
        assert_eq!([10, 6].map(after(10, &[9, 7])), [7; 2]);
    }

    // If every reading above the presumed quantity were old, a raise that follows it would never be confirmed.
    #[test]
    fn an_accepted_quantity_is_believed() {
        let recent = RecentSettings::new(Delay::within(LAG));
        let row = |from, quantity| QuantityRow {
            place: OfferAddress::default(),
            quantity,
            from,
            is_relative: false,
        };
        recent.presume(&row(10, 8));
        recent.expect(&row(8, 20));
        let read = |read| recent.correct(&OfferAddress::default(), ReadStock::plain(read)).shown;
        assert_eq!([10, 20, 19].map(read), [8, 20, 19]);
    }

    // A reading of 11 proves the raise. If 4 stayed in doubt until the deadline, the lowering would block other channels' raises.
    // After an earlier 11, that reading may be an old one.
    #[tokio::test(start_paused = true)]
    async fn a_large_raise_that_was_read_is_doubted_no_longer_than_others() {
        for (quantities, expected) in [(&[4, 11, 10][..], 4), (&[11, 4, 11, 10], 10)] {
            let recent = RecentSettings::new(Delay::within(5 * LAG));
            let row = |from, quantity| QuantityRow {
                place: OfferAddress::default(),
                quantity,
                from,
                is_relative: false,
            };
            quantities.windows(2).for_each(|pair| recent.presume(&row(pair[0], pair[1])));
            recent.expect(&row(10, 4));
            let read =
                |read| recent.correct(&OfferAddress::default(), ReadStock::plain(read)).shown;
            assert_eq!([4, 11, 4].map(read), [10; 3]);
            tokio::time::advance(LAG).await;
            assert_eq!(read(4), expected, "{quantities:?}");
        }
    }

    // A reading of 1 may predate both pushes. Without a limit on that doubt, the lowering would never be confirmed.
    #[tokio::test(start_paused = true)]
    async fn a_push_back_to_the_old_quantity_is_seen_after_the_lag() {
        let (recent, offer) =
            (RecentSettings::new(Delay::within(Duration::ZERO)), OfferAddress::default());
        let raise = QuantityRow { place: offer.clone(), quantity: 2, from: 1, is_relative: false };
        recent.presume(&raise);
        recent.expect(&QuantityRow { quantity: 1, from: 2, ..raise });
        tokio::time::advance(LAG.saturating_sub(Duration::from_secs(1))).await;
        assert_eq!(recent.correct(&offer, ReadStock::plain(1)).shown, 2);
        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!(recent.correct(&offer, ReadStock::plain(1)).shown, 1);
    }

    // The pusher asks whether a reading lagged only after its batch. If a sweep had dropped the setting by then, the corrected
    // quantity would be believed, and a sale would come off twice for three minutes.
    #[tokio::test(start_paused = true)]
    async fn a_reading_at_the_end_of_its_lag_is_no_evidence() {
        let (recent, offer) = (RecentSettings::new(Delay::within(LAG)), OfferAddress::default());
        recent.record(&offer, ReadStock::plain(5), 9);
        tokio::time::advance(LAG.saturating_sub(Duration::from_millis(1))).await;
        assert_eq!(recent.correct(&offer, ReadStock::plain(5)).shown, 9);
        tokio::time::advance(Duration::from_secs(1)).await;
        let other = OfferAddress { listing: "other".into(), ..OfferAddress::default() };
        recent.record(&other, ReadStock::plain(1), 2);
        assert!(recent.lags(&offer));
    }

    /// An offer with a presumed and an accepted push, 330 seconds into a deadline of 900.
    async fn overdue([first, presumed, accepted]: [i64; 3]) -> impl Fn(i64) -> i64 {
        let recent = RecentSettings::new(Delay::within(Duration::from_secs(900)));
        let row = |from, quantity| QuantityRow {
            place: OfferAddress::default(),
            quantity,
            from,
            is_relative: false,
        };
        recent.presume(&row(first, presumed));
        recent.expect(&row(presumed, accepted));
        tokio::time::advance(Duration::from_secs(330)).await;
        move |read| recent.correct(&OfferAddress::default(), ReadStock::plain(read)).shown
    }

    // The old quantity would be a drift.
    #[tokio::test(start_paused = true)]
    async fn slow_pushes_are_awaited_until_the_deadline() {
        assert_eq!([50, 49, 48].map(overdue([50, 49, 48]).await), [49, 49, 48]);
        assert_eq!([5, 7, 6].map(overdue([5, 7, 6]).await), [7, 7, 6]);
        let read = overdue([50, 49, 48]).await;
        tokio::time::advance(Duration::from_secs(570)).await;
        assert_eq!(read(50), 50);
    }

    // Sold units would stay on sale in the other shops.
    #[tokio::test(start_paused = true)]
    async fn a_long_deadline_hides_no_sale_and_no_edit() {
        assert_eq!([50, 47].map(overdue([50, 49, 48]).await), [49, 47]);
        assert_eq!([50, 60].map(overdue([50, 49, 48]).await), [49, 60]);
        assert_eq!([5, 4].map(overdue([5, 7, 6]).await), [7, 4]);
        assert_eq!([7, 5].map(overdue([5, 7, 6]).await), [7, 5]);
    }

    // If 2 stood for 8, the next push would put sold units back on sale.
    #[tokio::test(start_paused = true)]
    async fn after_the_lag_a_confirmed_raise_explains_only_its_old_quantity() {
        let recent = RecentSettings::new(Delay::within(Duration::from_secs(900)));
        let offer = OfferAddress::default();
        recent.record(&offer, ReadStock::plain(0), 8);
        tokio::time::advance(LAG).await;
        let read = |read| recent.correct(&offer, ReadStock::plain(read)).shown;
        assert_eq!([0, 2, 0].map(read), [8, 2, 0]);
    }

    // The old quantity would pass for shipped units that are on sale again.
    #[test]
    fn a_shipment_does_not_end_a_lag() {
        let (recent, offer) = (RecentSettings::new(Delay::within(LAG)), OfferAddress::default());
        recent.record(&offer, ReadStock { shown: 8, reserved: 2, reported: 10 }, 8);
        recent.correct(&offer, ReadStock::plain(8));
        assert!(recent.lags(&offer));
    }

    // An edit by hand must be found, also one back to the old quantity.
    #[tokio::test(start_paused = true)]
    async fn other_readings_are_believed() {
        assert_eq!([97, 5].map(after(5, &[100])), [97, 5]);
        assert_eq!([100, 5].map(after(5, &[100])), [100, 5]);
        let read = after(5, &[100]);
        tokio::time::advance(LAG).await;
        assert_eq!(read(5), 5);
    }
}
