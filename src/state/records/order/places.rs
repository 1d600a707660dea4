//! Units of an order line that are at another location than the line: those that are shipped from there, and those that
//! were returned there.
//!
//! A *removal* is a reported shipment, return or cancellation. A *sum* is a list of locations whose
//! stock a channel shows as one quantity. A *sale* is an order together with its *copies* on other
//! channels.
//!
//! All units of a line are first booked at the line's own location. Then the units that belong elsewhere are moved, as
//! far as that was not done before. So the result does not depend on the order in which facts arrive.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::order::Removal;

use crate::order::drawn::{DrawnMove, DrawnUnits, LineUnits};
use crate::order::{OrderLine, RecordedUnitsByKind};

/// The places of one line by the channel, and the units that are booked away from the line's location.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinePlaces {
    /// The locations of shipments and returns, by the id of the removal.
    pub removed_at: BTreeMap<String, String>,
    /// All units that each location ships or has shipped, by the newest answer of the channel.
    pub assigned: BTreeMap<String, i64>,
    /// The version of that answer; 0 without one.
    pub assigned_version: u64,
    /// The units that are booked at other locations than the line's.
    pub recorded: BTreeMap<String, RecordedUnits>,
    /// The locations of the units that are at a sum in the fields above, or by the line's own location.
    #[serde(with = "formats::since_3")]
    pub drawn: Vec<DrawnUnits>,
    /// Its units by location when another order of its sale took them over. A delivery in an ERP stays with these.
    #[serde(with = "formats::since_3")]
    pub handed_over: BTreeMap<String, LineUnits>,
    /// The moves of its committed units within sums, oldest first.
    #[serde(with = "formats::since_4")]
    pub moves: Vec<DrawnMove>,
    /// True if the line is a copy that took over the units of its sale, because their location ran short.
    #[serde(with = "formats::since_4")]
    pub took_over: bool,
}

/// Units of a line that are booked at one location.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedUnits {
    /// Sold units that are neither cancelled nor shipped.
    pub committed: i64,
    /// Returned units minus shipped ones.
    pub on_hand: i64,
}

impl OrderLine {
    /// The units that are committed for the line, by location.
    #[must_use]
    pub fn committed_at(&self, places: Option<&LinePlaces>) -> BTreeMap<String, i64> {
        let all = places.unwrap_or(&LinePlaces::default()).by_location(self).into_iter();
        all.map(|(at, units)| (at, units.committed)).filter(|(_, units)| *units > 0).collect()
    }
}

impl LinePlaces {
    /// Returns true if there is nothing to keep.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Returns true if the channel has named the location of a shipment.
    #[must_use]
    pub fn has_shipment(&self, line: &OrderLine) -> bool {
        let mut removals = self.removed_at.keys().filter_map(|id| line.removals.get(id));
        removals.any(|(removal, units)| *removal == Removal::Fulfilled && *units > 0)
    }

    /// The location that ships the most units; `None` if the channel has not said.
    #[must_use]
    pub fn main(&self) -> Option<&String> {
        let max = self.assigned.values().max()?;
        self.assigned.iter().find(|(_, units)| *units == max).map(|(location, _)| location)
    }

    /// Gives the line another location. Booked units stay where they are until they are moved.
    pub fn relocate(&mut self, line: &mut OrderLine, to: &str) {
        let (committed, on_hand) = line.moved.net();
        let rest =
            self.recorded.values().fold(RecordedUnits { committed, on_hand }, |rest, recorded| {
                RecordedUnits {
                    committed: rest.committed - recorded.committed,
                    on_hand: rest.on_hand - recorded.on_hand,
                }
            });
        self.recorded.remove(to);
        if let Some(part) = &mut line.part {
            // The channel took the units off sale at the new location, whichever order books them.
            part.observed.sold -= part.observed.net().0;
        }
        let from = core::mem::replace(&mut line.location, to.into());
        if rest != RecordedUnits::default() {
            self.recorded.insert(from, rest);
        }
    }

    /// The units that must be booked at other locations than the line's. `implied` are all units that must be booked
    /// for the line.
    #[must_use]
    pub fn target_units(
        &self,
        line: &OrderLine,
        implied: RecordedUnitsByKind,
    ) -> BTreeMap<String, RecordedUnits> {
        let mut desired: BTreeMap<String, RecordedUnits> = BTreeMap::new();
        let (mut left, mut back) = (implied.fulfilled, implied.returned);
        for (id, location) in &self.removed_at {
            let removal = if line.early.contains(id) { None } else { line.removals.get(id) };
            let (rest, sign) = match removal {
                Some((Removal::Fulfilled, _)) => (&mut left, -1),
                Some((Removal::Returned, _)) => (&mut back, 1),
                _ => continue,
            };
            let units = removal.map_or(0, |(_, units)| *units).min(*rest);
            *rest -= units;
            desired.entry(location.clone()).or_default().on_hand += sign * units;
        }
        let mut owed = implied.net().0.max(0);
        for (location, units) in self.assigned.iter().filter(|(at, _)| **at != line.location) {
            let recorded = desired.entry(location.clone()).or_default();
            recorded.committed = (units + recorded.on_hand.min(0)).clamp(0, owed);
            owed -= recorded.committed;
        }
        desired.retain(|at, units| *at != line.location && *units != RecordedUnits::default());
        desired
    }
}
