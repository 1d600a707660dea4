//! Mirrors: read-only locations that a marketplace or a fulfilment service runs, such as FBA.
//!
//! The units that the service calls free become the units on hand. Orders of other shops commit units there as anywhere, and
//! so stay deducted until they are shipped. Nothing tells whether the service has seen such an order already. So a reading
//! never takes units that are committed: otherwise each last unit would look oversold, and its order would move to the shelf.
//! If such an order is cancelled, its units do not return to sale.
//!
//! A *reading* is the service's report of its free units. `fewer` keeps the reported number where
//! the ledger has more on hand, so that the surplus is removed once it is no longer committed.

use alloc::string::String;

use crate::engine::Work;
use crate::limits::{LOCATIONS_MAX, MIRROR_OUTDATED_MS, NAME_LEN_MAX, QUANTITY_MAX};
use crate::{Data, Engine, Millis};

pub use records::locations::Mirror;

/// The location of a place that a channel manages.
#[must_use]
pub fn mirror_location(channel: &str, place: &str) -> String {
    alloc::format!("{channel}/{place}")
}

impl Data {
    /// Returns true if a SKU can have a level at a mirror.
    #[must_use]
    pub fn can_mirror(&self, sku: &str) -> bool {
        self.stock.get(sku).is_some_and(|stock| !stock.status.is_stockless)
            && self.kits.components(sku).is_none()
    }

    /// The change of the units on hand that a reading of a mirror causes.
    #[must_use]
    pub fn mirror_difference(&self, sku: &str, location: &str, free: i64) -> i64 {
        let level = self.level(sku, location).unwrap_or_default();
        let taken = level.on_hand - level.available();
        free.clamp(0, QUANTITY_MAX).max(taken.min(level.on_hand)) - level.on_hand
    }

    /// Returns true if a reading of a mirror differs from the last one, or from the ledger.
    #[must_use]
    pub fn is_mirror_news(&self, sku: &str, location: &str, free: i64) -> bool {
        let fewer =
            self.location_kinds.mirrors.get(location).and_then(|mirror| mirror.fewer.get(sku));
        self.mirror_difference(sku, location, free) != 0
            || fewer.copied().unwrap_or_else(|| self.on_hand(sku, location)) != free
    }

    /// Refuses a change of the units on hand at a mirror.
    pub fn check_writable(&self, location: &str) -> Result<(), String> {
        self.location_kinds.mirrors.get(location).map_or(Ok(()), |Mirror { channel, .. }| {
            Err(alloc::format!("{location:?} is read-only: {channel:?} reports its levels"))
        })
    }
}

impl Engine {
    /// Stores the time of a reading, and creates the mirror if it is new. Returns false if a newer reading was applied already.
    pub(crate) fn begin_mirror_reading(
        &mut self,
        work: &Work,
        channel: &str,
        location: &str,
        read_at: Millis,
        unlinked: u64,
    ) -> Result<bool, &'static str> {
        let kinds = self.data.location_kinds_mut();
        let existing = kinds.mirrors.get(location);
        if location.len() > NAME_LEN_MAX
            || existing.is_none() && kinds.mirrors.len() >= LOCATIONS_MAX
        {
            return Err("there are too many read-only locations, or the name is too long");
        } else if existing.is_some_and(|mirror| read_at < mirror.read_at) {
            return Ok(false);
        }
        let is_outdated = read_at + MIRROR_OUTDATED_MS <= work.stamp.now;
        kinds.stated.remove(location);
        let mut fewer =
            kinds.mirrors.remove(location).map(|mirror| mirror.fewer).unwrap_or_default();
        fewer.retain(|sku, _| self.data.stock.get(sku.as_str()).is_some());
        let mirror = Mirror { channel: channel.into(), read_at, unlinked, is_outdated, fewer };
        self.data.location_kinds_mut().mirrors.insert(location.into(), mirror);
        Ok(true)
    }

    /// Keeps the free units of a reading if the ledger has more on hand.
    pub(crate) fn record_mirrored_units(&mut self, sku: &str, location: &str, free: i64) {
        let is_fewer = free < self.data.on_hand(sku, location);
        if let Some(Mirror { fewer, .. }) = self.data.location_kinds_mut().mirrors.get_mut(location)
        {
            fewer.remove(sku);
            fewer.extend(is_fewer.then(|| (sku.into(), free)));
        }
    }
}
