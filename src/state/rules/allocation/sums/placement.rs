//! Works out which locations can ship the units that listings may sell: a *placement*.
//!
//! A *sum* is a list of locations whose stock a channel shows as one quantity. Sums may overlap, so
//! listings compete for locations. A *split listing* shows only its own share of a SKU's stock. It
//! is raised only by units that a placement of all other listings leaves.
//!
//! Each stocked SKU has a `Network`, a maximum flow from locations to listings. It moves an earlier
//! listing's units to another of that listing's locations if this serves a later one.
//!
//! The components of a kit must be at one location. So `tie` pins the units of a kit to single
//! locations, after the listings of single SKUs are placed. That may miss a placement that exists,
//! which keeps a kit low and oversells nothing. To *tie up* is unrelated: a listing ties up the
//! units that it withholds from other listings.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::slice::from_ref;

use records::channel::Channel;
use records::stock::kits::Parts;

use super::network::{ENDLESS, Network};
use super::{narrow, supplies};
use crate::engine::data::Data;
use crate::limits::LEVEL_MAX;
use crate::listing::{Listing, ListingKey};
use crate::{Amount, Id};

/// The units that a listing needs in a placement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Demand {
    /// The most that it may sell.
    Exposure,
    /// The most that it may sell, assuming that its channel has deducted its own sales.
    Unsold,
    /// The stock that it ties up once it shows no more than its share.
    TiedUp,
}

/// A cache of placements by component. It is valid while no listing and no level changes.
#[derive(Debug, Default)]
pub(crate) struct Placements(BTreeMap<(Demand, String), Arc<Placement>>);

/// The placement of all listings that compete with each other, directly or through kits.
#[derive(Debug, Default)]
pub(super) struct Placement {
    /// By stocked SKU, in [ticks](Amount::TICKS).
    pub(super) networks: BTreeMap<String, Network>,
    /// By SKU and listing.
    claims: BTreeMap<(Id, ListingKey), Claim>,
}

/// The units of one listing in the networks of its components.
#[derive(Debug, Default)]
struct Claim {
    taken: Vec<(Vec<String>, i128)>,
    /// Units of a kit for which no location has all components.
    unplaced: i64,
}

/// A listing that sells from a location of some sum.
struct Seller<'a> {
    sku: &'a str,
    key: ListingKey,
    channel: &'a Channel,
    listing: Listing,
    sources: &'a [String],
}

impl Placement {
    /// Takes units of a SKU for a listing. Returns those that all of its components have.
    fn take(&mut self, parts: &Parts, locations: &[String], units: i128) -> i128 {
        let mut got = units;
        for (part, each) in parts {
            let Some(network) = self.networks.get_mut(part) else { continue };
            got = got.min(network.take(locations, units * each.ticks()) / each.ticks());
        }
        got
    }

    /// Pins as many units of a kit to a location as its components allow there, up to `max`.
    /// Returns their number.
    fn tie(&mut self, parts: &Parts, location: &String, max: i128) -> i128 {
        let room = |(part, each): &(String, Amount)| {
            Some(self.networks.get(part)?.room(from_ref(location)) / each.ticks())
        };
        let units = parts.iter().filter_map(room).fold(max, i128::min);
        self.take(parts, from_ref(location), units)
    }
}

impl Data {
    /// The listings of a SKU that sell from a location of some sum.
    fn sellers<'a>(&'a self, sku: &'a str) -> impl Iterator<Item = Seller<'a>> {
        let listings = self.stock.get(sku).into_iter().flat_map(|stock| stock.listings.iter());
        listings.filter_map(move |(key, listing)| {
            let channel = self.channels.get(key.channel()).filter(|channel| channel.sells())?;
            let sources = channel.sources_of(&listing);
            self.is_summed(sources).then_some(Seller { sku, key, channel, listing, sources })
        })
    }

    /// The SKUs that compete with a stocked one, itself included: its kits, their other components, and so on.
    fn family(&self, part: &str) -> BTreeSet<String> {
        let (mut found, mut open) = (BTreeSet::from([part.into()]), alloc::vec![part.into()]);
        while let Some(part) = open.pop() {
            for kit in self.kits.containing(String::as_str(&part)) {
                let parts =
                    if found.contains(&kit) { Vec::new() } else { self.stocked_parts(&kit) };
                open.extend(
                    parts
                        .into_iter()
                        .map(|(other, _)| other)
                        .filter(|other| found.insert(other.clone())),
                );
                found.insert(kit);
            }
        }
        found
    }

    fn demand_of(&self, seller: &Seller<'_>, demand: Demand) -> i64 {
        let Seller { sku, key, channel, listing, .. } = seller;
        let unshown = listing.range.drafts() + self.withheld(key, sku);
        let exposure = Self::exposure_of(channel, listing).map(|units| units + unshown);
        match demand {
            Demand::Exposure => exposure.unwrap_or(LEVEL_MAX),
            // A listing of shared stock shows all of it, and has no claim to any.
            _ if !self.takes_split_stock(sku) => 0,
            Demand::Unsold => (exposure.unwrap_or(0) - listing.range.open().sold).max(0),
            Demand::TiedUp => self.tied_up(key, sku).unwrap_or_default().units,
        }
    }

    /// Places the listings that compete for a stocked SKU.
    pub(super) fn placement(&self, part: &str, demand: Demand) -> Placement {
        let family = self.family(part);
        let sellers: Vec<Seller<'_>> = family.iter().flat_map(|sku| self.sellers(sku)).collect();
        let mut placement = Placement::default();
        for part in family.iter().filter(|sku| self.kits.components(sku).is_none()) {
            let lists = sellers.iter().map(|seller| seller.sources);
            let units =
                supplies(lists, |at, is_first| self.saleable_at(part, None, at, is_first).ticks());
            placement.networks.insert(part.clone(), Network::new(units));
        }
        let (mut kits, singles): (Vec<_>, Vec<_>) =
            sellers.iter().partition(|seller| self.kits.components(seller.sku).is_some());
        for seller in singles {
            let units = self.demand_of(seller, demand).into();
            placement.take(&self.kits.parts(seller.sku), seller.sources, units);
            let claim = Claim { taken: alloc::vec![(seller.sources.into(), units)], unplaced: 0 };
            placement.claims.insert((seller.sku.into(), seller.key.clone()), claim);
        }
        // Kits that cannot be lowered, or have little choice, are placed first.
        kits.sort_by_key(|kit| {
            (self.is_split(kit.sku), kit.channel.definition.pushes, kit.sources.len())
        });
        let mut claims = Vec::new();
        for kit in kits {
            let (parts, mut claim) = (self.stocked_parts(kit.sku), Claim::default());
            claim.unplaced = self.demand_of(kit, demand);
            for location in kit.sources {
                let units = placement.tie(&parts, location, claim.unplaced.into());
                claim.unplaced -= narrow(units);
                claim.taken.push((alloc::vec![location.clone()], units));
            }
            claims.push((kit, parts, claim));
        }
        for (kit, parts, mut claim) in claims {
            // The kit's unplaced units may be sold too, from an unknown location. So they count at each location.
            if claim.unplaced > 0 {
                for (location, units) in &mut claim.taken {
                    placement.take(&parts, location, claim.unplaced.into());
                    *units += i128::from(claim.unplaced);
                }
            }
            placement.claims.insert((kit.sku.into(), kit.key.clone()), claim);
        }
        placement
    }

    /// The units of a stocked SKU that listings at summed locations may sell, and that cannot be shipped.
    pub(crate) fn overlap_in_sums(&self, part: &str) -> i64 {
        let kits = self.kits.containing(part);
        let holders = kits.iter().map(String::as_str).chain([part]);
        let sellers: Vec<Seller<'_>> = holders.flat_map(|sku| self.sellers(sku)).collect();
        let lists = sellers.iter().map(|seller| seller.sources);
        let mut network = Network::new(supplies(lists, |at, _| self.covered_at(part, at).ticks()));
        for Seller { sku, channel, listing, sources, .. } in &sellers {
            let exposure = i128::from(Self::exposure_of(channel, listing).unwrap_or(0));
            network.take(sources, exposure * self.kits.units_of(sku, part).ticks());
        }
        Amount::from_ticks(network.lacking()).ceil()
    }
}

impl Placements {
    fn of(&mut self, data: &Data, parts: &Parts, demand: Demand) -> Option<Arc<Placement>> {
        let (part, _) = parts.first()?;
        if let Some(cached) = self.0.get(&(demand, part.clone())) {
            return Some(Arc::clone(cached));
        }
        let placement = Arc::new(data.placement(part, demand));
        let parts = placement.networks.keys();
        self.0.extend(parts.map(|part| ((demand, part.clone()), Arc::clone(&placement))));
        Some(placement)
    }

    /// The highest quantity of a listing that can be shipped together with all that the other listings may sell. Units
    /// that the others offer beyond the stock are subtracted, if their sale would leave a deficit at one of this
    /// listing's locations.
    pub(crate) fn room(
        &mut self,
        data: &Data,
        (sku, key): (&str, &ListingKey),
        sources: &[String],
    ) -> i64 {
        let parts = data.stocked_parts(sku);
        let Some(all) = self.of(data, &parts, Demand::Exposure) else { return i64::MAX };
        let claim = all.claims.get(&(sku.into(), key.clone()));
        let (mut others, mut excess) = (Placement::default(), 0);
        for (part, each) in &parts {
            let mut network = all.networks.get(part).cloned().unwrap_or_default();
            for (locations, units) in claim.iter().flat_map(|claim| &claim.taken) {
                network.release(locations, units * each.ticks());
            }
            excess = excess.max((network.lacking_at(sources) + each.ticks() - 1) / each.ticks());
            others.networks.insert(part.clone(), network);
        }
        let placed = if data.kits.components(sku).is_some() {
            sources.iter().map(|location| others.tie(&parts, location, ENDLESS)).sum()
        } else {
            others.take(&parts, sources, ENDLESS / Amount::TICKS)
        };
        narrow((placed - excess).max(0))
    }

    /// The units that a listing of a kit ties up, and for which no location has all components.
    pub(crate) fn unplaced(&mut self, data: &Data, (sku, key): (&str, &ListingKey)) -> i64 {
        let all = self.of(data, &data.stocked_parts(sku), Demand::TiedUp);
        all.and_then(|all| Some(all.claims.get(&(sku.into(), key.clone()))?.unplaced)).unwrap_or(0)
    }
}
