//! This node's pushes to channels that show quantities late. Audits and alerts use them to tell that delay from a
//! failure.

use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeInclusive;
use std::time::Duration;

use connectors::QuantityRow;
use connectors::lagging::shown_before;
use parking_lot::Mutex;
use tokio::time::Instant;

/// The recent pushes of all channels. They expire, so the channels' rates bound their number.
#[derive(Default)]
pub struct SentPushes(Mutex<BTreeMap<String, ChannelPushes>>);

#[derive(Default)]
struct ChannelPushes {
    /// The old quantities, by the listing and the deadline of its push.
    replaced: BTreeMap<(String, Instant), RangeInclusive<i64>>,
    /// The keys of `replaced`, the oldest first.
    order: VecDeque<(String, Instant)>,
    /// See [`SentPushes::accepted_late`].
    accepted_late: Option<u64>,
}

impl SentPushes {
    /// Records rows that a channel must show `within` this time.
    pub(crate) fn record(&self, channel: &str, rows: &[QuantityRow], within: Duration) {
        let (mut all, now) = (self.0.lock(), Instant::now());
        let pushes = all.entry(channel.into()).or_default();
        let expired = pushes.order.iter().take_while(|(_, deadline)| *deadline < now).count();
        for key in pushes.order.drain(..expired) {
            pushes.replaced.remove(&key);
        }
        for row in rows {
            let key = (row.place.sku.clone(), now + within);
            pushes.replaced.insert(key.clone(), shown_before(row));
            pushes.order.push_back(key);
        }
    }

    /// Returns true if a reading may predate a push whose deadline had not passed `at` that time.
    pub(crate) fn explains(&self, channel: &str, listing: &str, shown: i64, at: Instant) -> bool {
        self.0.lock().get(channel).is_some_and(|pushes| {
            let later = pushes.replaced.range((listing.to_string(), at)..);
            later.take_while(|((name, _), _)| name == listing).any(|(_, old)| old.contains(&shown))
        })
    }

    /// Counts a push that only a reading will confirm.
    pub(crate) fn count_accepted(&self, channel: &str, is_late_sale: bool) {
        let mut all = self.0.lock();
        *all.entry(channel.into()).or_default().accepted_late.get_or_insert(0) +=
            u64::from(is_late_sale);
    }

    /// The sales that were sent late to a channel that confirms no push by itself; `None` for other channels.
    #[must_use]
    pub fn accepted_late(&self, channel: &str) -> Option<u64> {
        self.0.lock().get(channel)?.accepted_late
    }
}

#[cfg(test)]
mod tests {
    use connectors::OfferAddress;

    use super::*;

    // An audit would report each recent sale, or miss an edit that follows one.
    #[tokio::test(start_paused = true)]
    async fn a_push_explains_only_its_old_quantity_and_only_until_its_deadline() {
        let (sent, within) = (SentPushes::default(), Duration::from_secs(180));
        let place = OfferAddress { sku: "MUG".into(), ..OfferAddress::default() };
        sent.record(
            "shop",
            &[QuantityRow { place, quantity: 9, from: 10, is_relative: false }],
            within,
        );
        let explains = |sku, shown| sent.explains("shop", sku, shown, Instant::now());
        assert!(explains("MUG", 10));
        assert!(!explains("MUG", 11) && !explains("MUG", 8) && !explains("CAP", 10));
        tokio::time::advance(within * 2).await;
        assert!(!explains("MUG", 10));
        sent.record("shop", &[], within);
        assert!(sent.0.lock().values().all(|pushes| pushes.replaced.is_empty()));
    }
}
