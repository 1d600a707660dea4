//! Applies the readings of [mirrors](crate::locations::Mirror), the read-only locations that a marketplace or a fulfilment service runs.

use alloc::string::String;
use alloc::vec::Vec;

use types::fact::{MirrorFact, MirroredLevel};

use crate::engine::{Engine, Work};
use crate::ledger::{LevelCount, MovementKind};
use crate::listing::Evidence;
use crate::locations::mirror_location;
use crate::stock::booking::NewMovement;

impl Engine {
    pub(super) fn mirror_fact(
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
        let location = mirror_location(channel, place);
        let was_outdated = self.data.is_outdated_mirror(&location);
        if !self.begin_mirror_reading(work, channel, &location, read_at, unlinked)? {
            return Ok(());
        }
        let is_outdated = self.data.is_outdated_mirror(&location);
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
        self.record_mirrored_units(sku, location, free);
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
