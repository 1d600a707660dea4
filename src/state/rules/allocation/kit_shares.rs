//! Divides the stock of components between split kits and the components' own listings.
//!
//! A *kit* is a bundle that has no stock besides that of its components. A SKU is *split* if each
//! of its listings shows only its own *share* of the stock.
//!
//! The SKUs take whole units in turns, so that each listing ties up about the same stock. A SKU that cannot take another unit
//! drops out, and leaves the rest to the others. [Shares](super::shares) then divide the units of each SKU among its listings.
//!
//! Common components can join thousands of kits. So the kits' units are stored, and a command divides only around the SKUs that
//! it has changed. The turns have one order for all SKUs, so these partial divisions come to rest.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::string::String;
use alloc::vec::Vec;

use super::shares::SharingListing;
use super::turns::{Taker, take_in_turns};
use super::{Exposures, Mode, Policy};
use crate::engine::work::PendingShares;
use crate::engine::{Engine, Work};
use crate::limits::KITS_OF_SKU_MAX;
use crate::{Amount, Data};

pub(crate) use records::stock::kits::KitUnits;

/// The listings of one SKU at one location.
#[derive(Clone, Copy, Default)]
struct Demand {
    listings: i64,
    /// The shares of channels that cannot be told to show less.
    retained: i64,
    /// The units beyond which no listing would show more.
    max: i64,
    /// True if this is the first location of a listing, where a fixed number of pre-orders counts.
    is_first: bool,
}

impl Data {
    /// The free units of a SKU at a location that its own listings share.
    pub(crate) fn own_supply(&self, sku: &str, location: &str, is_first: bool) -> i64 {
        let free = self.free(sku, location, is_first);
        if self.kits.shares.is_empty() {
            free
        } else if let Some(units) = self.kits.shares.get(sku) {
            free.min(units.get(location).copied().unwrap_or(0))
        } else {
            let taken = self.taken_by_kits(sku, location, &BTreeSet::new());
            let exact = || self.free_part(sku, location, is_first, &mut Exposures::default());
            let left = if taken.is_whole() { -taken + free } else { exact() - taken };
            left.floor().max(free.min(0))
        }
    }

    /// The units of a component that are in the shares of its kits, except some.
    fn taken_by_kits(&self, part: &str, location: &str, except: &BTreeSet<String>) -> Amount {
        let units = |kit: &String| {
            let kits = self.kits.shares.get(kit)?.get(location)?;
            Some(self.kits.units_of(kit, part) * *kits)
        };
        self.kits.containing(part).difference(except).filter_map(units).sum()
    }

    /// The kits of a component, and then those of their other components, up to a limit. Adds the components whose kits are all
    /// included to `done`.
    fn kits_around(&self, part: &str, done: &mut BTreeSet<String>) -> BTreeSet<String> {
        let (mut kits, mut seen) = (BTreeSet::new(), BTreeSet::from([String::from(part)]));
        let mut open = VecDeque::from([String::from(part)]);
        while let Some(part) = open.pop_front()
            && kits.len() < KITS_OF_SKU_MAX
        {
            for kit in self.kits.containing(&part) {
                if self.is_split(&kit) || self.kits.shares.get(&kit).is_some() {
                    let parts = self.stocked_parts(&kit).into_iter().map(|(part, _)| part);
                    open.extend(parts.filter(|part| seen.insert(part.clone())));
                    kits.insert(kit);
                }
            }
            done.insert(part);
        }
        kits
    }

    /// The listings of a split SKU that want a share, by location.
    fn demands(&self, sku: &str, pending: &PendingShares) -> BTreeMap<&str, Demand> {
        let mut demands = BTreeMap::<&str, Demand>::new();
        let policy = self.policy_of(sku).filter(|policy| policy.mode == Mode::Split);
        let Some(policy) = policy else { return demands };
        if self.is_archived(sku) {
            return demands;
        }
        for group in self.sharing(sku, Some(policy)) {
            let weights = group.iter().map(|listing| listing.weight).sum();
            for listing in group.iter().filter(|listing| listing.weight > 0) {
                for (n, location) in listing.sources.iter().enumerate() {
                    let demand = demands.entry(location).or_default();
                    demand.listings += 1;
                    demand.is_first |= n == 0;
                    demand.max =
                        demand.max.max(enough(policy, listing, weights).unwrap_or(i64::MAX));
                    if !listing.receives_pushes && listing.sources.len() == 1 {
                        demand.retained =
                            demand.retained.saturating_add(listing.share_after(sku, pending));
                    }
                }
            }
        }
        demands
    }

    /// Computes the units that each of `kits` gets at each location. All other kits keep their units.
    fn divided<'a>(
        &self,
        kits: &'a BTreeSet<String>,
        pending: &PendingShares,
    ) -> BTreeMap<&'a str, KitUnits> {
        let parts = kits.iter().flat_map(|kit| self.stocked_parts(kit)).map(|(part, _)| part);
        let parts: BTreeSet<String> = parts.collect();
        let mut by_location = BTreeMap::<&str, Vec<(&String, Demand)>>::new();
        for sku in kits.union(&parts) {
            for (location, demand) in self.demands(sku, pending) {
                by_location.entry(location).or_default().push((sku, demand));
            }
        }
        let mut all: BTreeMap<_, _> =
            kits.iter().map(|kit| (kit.as_str(), KitUnits::new())).collect();
        for (location, demands) in by_location {
            let is_first = demands.iter().any(|(_, demand)| demand.is_first);
            let takers =
                demands.iter().map(|(sku, Demand { listings, retained, max, .. })| Taker {
                    parts: self.stocked_parts(sku),
                    weight: *listings,
                    min: *retained,
                    max: *max,
                });
            let stock = |part: &str| {
                self.free_part(part, location, is_first, &mut Exposures::default())
                    - self.taken_by_kits(part, location, kits)
            };
            let taken = take_in_turns(&takers.collect::<Vec<_>>(), stock);
            for ((sku, _), units) in demands.iter().zip(taken) {
                if let Some(of_kit) = all.get_mut(sku.as_str()) {
                    of_kit.insert(location.into(), units);
                }
            }
        }
        all
    }
}

/// The units of a SKU with which a listing reaches the policy's `max`; `None` if any number may be of use.
fn enough(policy: &Policy, listing: &SharingListing<'_>, weights: i128) -> Option<i64> {
    let channel = listing.key.channel();
    let max = policy.max.of(channel)?;
    let share = max.saturating_add(policy.shown_of(channel, max, listing.buffer).0);
    let units = (i128::from(share).checked_mul(weights)? + listing.weight - 1) / listing.weight;
    i64::try_from(units).ok().filter(|_| policy.shown_of(channel, share, listing.buffer).1 >= max)
}

impl Engine {
    /// Divides the stock of the changed components, and marks the SKUs whose shares follow from that.
    pub(crate) fn divide_among_kits(&mut self, work: &mut Work) {
        let kits = &self.data.kits;
        if kits.recipes().is_empty() && kits.shares.is_empty() {
            return;
        }
        let mut done = BTreeSet::new();
        for (sku, cause) in work.touched.clone() {
            if self.data.kits.components(&sku).is_some() {
                continue;
            }
            // The SKU may have been a kit before this command.
            if self.data.kits.shares.get(&sku).is_some() {
                self.data.kit_shares_mut().remove(&sku);
            }
            if !self.data.kits.is_component(&sku) || done.contains(&sku) {
                continue;
            }
            let kits = self.data.kits_around(&sku, &mut done);
            for (kit, units) in self.data.divided(&kits, &work.shares) {
                let (shares, units) =
                    (self.data.kit_shares_mut(), Some(units).filter(|shares| !shares.is_empty()));
                if shares.get(kit) == units.as_ref() {
                    continue;
                }
                match units {
                    Some(units) => shares.insert(kit.into(), units),
                    None => shares.remove(kit),
                };
                for related in self.data.kits.related(kit) {
                    work.touch(&related, cause);
                }
            }
        }
    }
}
