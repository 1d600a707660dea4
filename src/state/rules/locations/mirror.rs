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
use alloc::vec::Vec;

use types::fact::{MirrorFact, MirroredLevel};

use crate::ledger::{LevelCount, MovementKind};
use crate::limits::{LOCATIONS_MAX, MIRROR_OUTDATED_MS, NAME_LEN_MAX, QUANTITY_MAX};
use crate::listing::Evidence;
use crate::machine::Work;
use crate::stock::booking::NewMovement;
use crate::{Data, Engine};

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
    pub(crate) fn mirror_fact(
        &mut self,
        work: &mut Work,
        (channel, delivery): (&str, &str),
        fact: &MirrorFact,
    ) -> Result<(), &'static str> {
        let (place, read_at, rows, unlinked) = match fact {
            MirrorFact::Fulfilled(order) => {
                self.record_fulfilled(work, (channel, delivery), order);
                return Ok(());
            }
            MirrorFact::Levels { place, read_at, rows, unlinked } => {
                (place, work.stamp.now.min(*read_at), rows, *unlinked)
            }
        };
        let (location, kinds) = (mirror_location(channel, place), self.data.location_kinds_mut());
        let existing = kinds.mirrors.get(&location);
        if location.len() > NAME_LEN_MAX
            || existing.is_none() && kinds.mirrors.len() >= LOCATIONS_MAX
        {
            return Err("there are too many read-only locations, or the name is too long");
        } else if existing.is_some_and(|mirror| read_at < mirror.read_at) {
            return Ok(());
        }
        let was_outdated = existing.is_some_and(|mirror| mirror.is_outdated);
        let is_outdated = read_at + MIRROR_OUTDATED_MS <= work.stamp.now;
        kinds.stated.remove(&location);
        let mut fewer =
            kinds.mirrors.remove(&location).map(|mirror| mirror.fewer).unwrap_or_default();
        fewer.retain(|sku, _| self.data.stock.get(sku.as_str()).is_some());
        let mirror = Mirror { channel: channel.into(), read_at, unlinked, is_outdated, fewer };
        self.data.location_kinds_mut().mirrors.insert(location.clone(), mirror);
        for MirroredLevel { sku, free } in rows {
            let sku = String::from(self.data.current_sku(sku));
            if self.data.can_mirror(&sku) {
                if self.is_count_requested(&sku, &location) {
                    self.add_count(&sku, &location, LevelCount::single(work.stamp));
                    if self.data.is_mirror_news(&sku, &location, *free) {
                        self.release_unfound(work, &sku, &location, Evidence::Count(read_at));
                    }
                }
                self.mirror_level(work, (channel, delivery), (&sku, &location), *free);
            }
        }
        if was_outdated != is_outdated {
            self.walk(work);
        }
        Ok(())
    }

    /// Books the difference to a reading. A rise is first taken for the units that are on their way there.
    fn mirror_level(
        &mut self,
        work: &mut Work,
        (channel, cause): (&str, &str),
        (sku, location): (&str, &str),
        free: i64,
    ) {
        let movement = &NewMovement {
            channel: Some(channel),
            is_reported: true,
            reason: Some("the channel reports this quantity"),
            ..NewMovement::new(work, MovementKind::Adjustment, sku, 0, location, cause)
        };
        let mut rest = self.data.mirror_difference(sku, location, free);
        for (reference, units) in self.data.level(sku, location).unwrap_or_default().incoming {
            let (kind, quantity) = (MovementKind::Receipt, units.min(rest));
            let receipt =
                NewMovement { kind, quantity, reference: Some(reference.into()), ..*movement };
            if quantity > 0 && self.write_lines(work, &receipt).is_ok() {
                rest -= quantity;
            }
        }
        // The level stays within its bounds, and 0 units need no line.
        let _ =
            self.write_lines(work, &NewMovement { quantity: rest, reference: None, ..*movement });
        self.count_in(work, sku, location);
        let is_fewer = free < self.data.on_hand(sku, location);
        if let Some(Mirror { fewer, .. }) = self.data.location_kinds_mut().mirrors.get_mut(location)
        {
            fewer.remove(sku);
            fewer.extend(is_fewer.then(|| (sku.into(), free)));
        }
    }

    /// Takes the units of a SKU off its mirrors that the last readings lacked, and that are no longer committed.
    pub(crate) fn trim_mirrors(&mut self, work: &mut Work, sku: &str) {
        let mirrors = self.data.location_kinds.mirrors.iter();
        let fewer = mirrors.filter_map(|(location, mirror)| {
            let free = *mirror.fewer.get(sku)?;
            let is_due = self.data.mirror_difference(sku, location, free) < 0;
            is_due.then(|| (location.clone(), mirror.channel.clone(), free))
        });
        for (location, channel, free) in fewer.collect::<Vec<_>>() {
            let cause = alloc::format!("{channel}:stock");
            self.mirror_level(work, (&channel, &cause), (sku, &location), free);
        }
    }
}
