//! The shipments that this node's polls have found lately. The pusher uses them to tell a shipment from a cancellation.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// A shipped listing is read within this time.
const KEPT_FOR: Duration = Duration::from_secs(300);

/// The time at which each was found, by channel and SKU.
#[derive(Default)]
pub(crate) struct RecentShipments(Mutex<BTreeMap<(String, String), Instant>>);

impl RecentShipments {
    pub(crate) fn record<'a>(&self, channel: &str, skus: impl Iterator<Item = &'a String>) {
        let mut all = self.0.lock();
        all.retain(|_, found| found.elapsed() < KEPT_FOR);
        all.extend(skus.map(|sku| ((channel.into(), sku.clone()), Instant::now())));
    }

    pub(crate) fn contains(&self, channel: &str, sku: &str) -> bool {
        let found = self.0.lock().get(&(channel.into(), sku.into())).copied();
        found.is_some_and(|found| found.elapsed() < KEPT_FOR)
    }
}
