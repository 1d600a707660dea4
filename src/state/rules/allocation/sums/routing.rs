//! Chooses the locations at which an order's units are committed, if its channel sells from
//! several: its `sources`.
//!
//! The listings of a *split* SKU each show only their own share of its stock. A `Network` assigns
//! the units that they have on sale to locations, so that an order takes other units first. The
//! *goods* are one SKU, or the components of a kit.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::slice::from_ref;

use records::stock::kits::Parts;

use super::network::Network;
use super::placement::Demand;
use crate::Amount;
use crate::allocation::Exposures;
use crate::engine::data::Data;

/// The units that an order may take. It tries them in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reach {
    /// Available units, except those that other listings of a split SKU have on sale.
    Free,
    /// Also those that its channel may sell ahead of stock.
    FreeAhead,
    /// Any available units.
    Any,
    /// Any units that its channel may sell.
    AnyAhead,
}

/// Finds locations for some goods of a channel. It remembers the units that it has taken.
pub(crate) struct Router<'a> {
    data: &'a Data,
    channel: &'a str,
    sources: &'a [String],
    /// The stock that one unit of the goods takes.
    parts: Parts,
    /// The units that listings have on sale, for each split SKU.
    networks: BTreeMap<String, Network>,
    exposures: Exposures,
    /// Units of the goods, by location.
    taken: BTreeMap<&'a String, i64>,
}

impl<'a> Router<'a> {
    pub(crate) fn new(
        data: &'a Data,
        channel: &'a str,
        sources: &'a [String],
        mut parts: Parts,
    ) -> Self {
        parts.retain(|(part, each)| *each > 0 && !data.is_stockless(part));
        let mut networks = BTreeMap::new();
        for (part, _) in parts.iter().filter(|(part, _)| data.is_split(part)) {
            if !networks.contains_key(part) {
                networks.extend(data.placement(part, Demand::Unsold).networks);
            }
        }
        networks.retain(|part, _| data.is_split(part));
        let (exposures, taken) = (Exposures::default(), BTreeMap::new());
        Self { data, channel, sources, parts, networks, exposures, taken }
    }

    /// Prepares a move of the goods away from `location`. Listings can draw there the units that they lose at the new
    /// location.
    pub(crate) fn leaving(mut self, location: &str) -> Self {
        self.networks.values_mut().for_each(|network| network.open(location));
        self
    }

    /// The units of the goods that a location has.
    fn has(&mut self, location: &String, reach: Reach) -> i64 {
        let Self { data, channel, .. } = *self;
        let is_first = self.sources.first() == Some(location);
        let taken = self.taken.get(location).copied().unwrap_or(0);
        let mut max = i64::MAX;
        for (part, each) in &self.parts {
            let there = match reach {
                Reach::Free | Reach::Any => data.available_amount(part, location),
                Reach::FreeAhead | Reach::AnyAhead => {
                    data.saleable_at(part, Some(channel), location, is_first)
                }
            };
            let there = there - data.held_at(part, location, &mut self.exposures);
            max = max.min(there.div_floor(*each).saturating_sub(taken));
            if let Some(network) = self.networks.get(part).filter(|_| reach < Reach::Any) {
                max =
                    max.min(Amount::from_ticks(network.room(from_ref(location))).div_floor(*each));
            }
        }
        max.max(0)
    }

    /// The first location that has so many free units.
    pub(crate) fn location_with_all(&mut self, units: i64) -> Option<&'a String> {
        self.sources.iter().find(|location| self.has(location, Reach::Free) >= units)
    }

    /// Takes up to so many units from each location in turn, and returns how many it got.
    pub(crate) fn take(&mut self, units: i64, reach: Reach) -> i64 {
        let mut rest = units.max(0);
        for location in self.sources {
            let units = if rest > 0 { self.has(location, reach).min(rest) } else { 0 };
            self.take_at(location, units);
            rest -= units;
        }
        units.max(0) - rest
    }

    /// Takes units from a location, whatever it has.
    pub(crate) fn take_at(&mut self, location: &'a String, units: i64) {
        if units > 0 {
            for (part, each) in &self.parts {
                if let Some(network) = self.networks.get_mut(part) {
                    network.take(from_ref(location), (*each * units).ticks());
                }
            }
        }
        *self.taken.entry(location).or_default() += units;
    }

    /// Takes the units of a sale. The first location owes those that none has.
    pub(crate) fn take_sale(&mut self, units: i64) {
        let mut rest = units;
        let single_location = self.location_with_all(units);
        for reach in [Reach::Free, Reach::FreeAhead, Reach::Any, Reach::AnyAhead] {
            rest -= if single_location.is_none() { self.take(rest, reach) } else { 0 };
        }
        if let Some(location) = single_location.or(self.sources.first()) {
            self.take_at(location, rest);
        }
    }

    /// The units that were taken, in the order of the locations.
    pub(crate) fn taken(&self) -> Vec<(String, i64)> {
        let taken_at = |location: &String| Some((location.clone(), *self.taken.get(location)?));
        self.sources.iter().filter_map(taken_at).filter(|(_, units)| *units > 0).collect()
    }
}
