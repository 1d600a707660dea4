//! The warehouses of one SKU, for channels that sell from several or ahead of stock.
//!
//! The hub chooses the warehouse of an order. The judge takes that choice only for the targets of channels that sell from
//! a part of the order's warehouses. Whether all orders can be shipped is decided without it, by trying each set of
//! warehouses.

use std::collections::{BTreeMap, BTreeSet};

use crate::Units;
use crate::policy::{SellingChannel, WHOLE_PPM, parts};

type WarehouseSet<'a> = BTreeSet<&'a String>;

/// The warehouses, and the orders that they must ship.
#[derive(Debug, Default)]
pub(crate) struct Warehouses {
    pub(crate) stock: BTreeMap<String, WarehouseStock>,
    /// The part of the incoming units that may be sold.
    pub(crate) ahead_ppm: u64,
    pub(crate) sellers: BTreeMap<String, Seller>,
}

#[derive(Debug, Default)]
pub(crate) struct WarehouseStock {
    /// All units that it got, sold or not.
    pub(crate) received: Units,
    pub(crate) incoming: Units,
}

/// The warehouses and the orders of one channel.
#[derive(Debug, Default)]
pub(crate) struct Seller {
    pub(crate) sells_from: Vec<String>,
    pub(crate) sold: Units,
    /// The units that the hub has committed, by warehouse.
    pub(crate) committed: BTreeMap<String, Units>,
}

impl Seller {
    fn is_within(&self, set: &WarehouseSet<'_>) -> bool {
        self.sells_from.iter().all(|warehouse| set.contains(warehouse))
    }
}

impl Warehouses {
    /// All sets of warehouses, the empty one too.
    fn sets(&self) -> Vec<WarehouseSet<'_>> {
        self.stock.keys().fold(vec![WarehouseSet::new()], |sets, name| {
            let with = sets.iter().map(|set| set.iter().copied().chain([name]).collect());
            with.chain(sets.iter().cloned()).collect()
        })
    }

    /// The units that some warehouses can ship, now or when their goods have come.
    fn supply(&self, set: &WarehouseSet<'_>) -> Units {
        let ahead = |units: Units| units * self.ahead_ppm.cast_signed() / WHOLE_PPM.cast_signed();
        set.iter()
            .filter_map(|name| self.stock.get(*name))
            .map(|stock| stock.received + ahead(stock.incoming))
            .sum()
    }

    /// The units that are left to sell in some warehouses.
    fn left(&self, set: &WarehouseSet<'_>) -> Units {
        let taken = self.sellers.values().map(|seller| {
            let here = seller.committed.iter().filter(|(warehouse, _)| set.contains(warehouse));
            if seller.is_within(set) { seller.sold } else { here.map(|(_, units)| units).sum() }
        });
        self.supply(set) - taken.sum::<Units>()
    }

    /// The units that the channels within some warehouses can divide. A deficit counts only if their warehouses connect
    /// it with the stock.
    fn divisible(&self, set: &WarehouseSet<'_>) -> Units {
        let within = || self.sellers.values().filter(|seller| seller.is_within(set));
        let is_separate = |part: &WarehouseSet<'_>| {
            let is_outside =
                |seller: &Seller| !seller.sells_from.iter().any(|at| part.contains(at));
            part.is_subset(set)
                && within().all(|seller| seller.is_within(part) || is_outside(seller))
        };
        self.sets().into_iter().filter(is_separate).map(|part| self.left(&part)).max().unwrap_or(0)
    }

    /// The units that are left to sell in all warehouses.
    pub(crate) fn total(&self) -> Units {
        self.left(&self.stock.keys().collect())
    }

    /// The units that are left to sell in the warehouses of a channel.
    pub(crate) fn available(&self, channel: &str) -> Units {
        self.sellers.get(channel).map_or(0, |seller| self.left(&seller.sells_from.iter().collect()))
    }

    /// How many of the units that channels would sell further could not be shipped, from whichever warehouses.
    pub(crate) fn unshippable(&self, more: impl Fn(&str) -> Units) -> Units {
        let lack = |factor: Units| {
            let of_set = |set: &WarehouseSet<'_>| {
                let within = self.sellers.iter().filter(|(_, seller)| seller.is_within(set));
                within.map(|(name, seller)| seller.sold + factor * more(name)).sum::<Units>()
                    - self.supply(set)
            };
            self.sets().iter().map(of_set).max().unwrap_or(0)
        };
        lack(1) - lack(0)
    }

    /// The shares by weight. The channels with the fewest units for their weight divide their warehouses first.
    pub(crate) fn shares(&self, channels: &[&SellingChannel]) -> Vec<Units> {
        let (mut shares, mut divided) = (BTreeMap::new(), WarehouseSet::new());
        loop {
            // This is more than the divided warehouses have left if they are oversold. The others then cover that.
            let given: Units = shares.values().sum();
            let groups =
                self.sets().into_iter().filter(|set| set.is_superset(&divided)).filter_map(|set| {
                    let is_within = |channel: &&&SellingChannel| {
                        self.sellers.get(&channel.name).is_some_and(|seller| seller.is_within(&set))
                    };
                    let group: Vec<_> = channels
                        .iter()
                        .filter(|channel| !shares.contains_key(&channel.name))
                        .filter(is_within)
                        .collect();
                    let weight: Units =
                        group.iter().map(|channel| Units::from(channel.weight)).sum();
                    (weight > 0)
                        .then(|| ((self.divisible(&set) - given).max(0), weight, group, set))
                });
            let Some((units, _, group, set)) = groups.min_by(|a, b| (a.0 * b.1).cmp(&(b.0 * a.1)))
            else {
                return channels
                    .iter()
                    .map(|channel| shares.get(&channel.name).copied().unwrap_or(0))
                    .collect();
            };
            let weights: Vec<u32> = group.iter().map(|channel| channel.weight).collect();
            shares.extend(group.iter().map(|channel| &channel.name).zip(parts(units, &weights)));
            divided = set;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The shares of channels with equal weights, given their warehouses and sold units.
    fn shares<const N: usize>(
        stock: &[(&str, Units)],
        sellers: [(&str, &[&str], Units); N],
    ) -> Vec<Units> {
        let stock = stock
            .iter()
            .map(|&(name, received)| (name.into(), WarehouseStock { received, incoming: 0 }));
        let mut all = Warehouses { stock: stock.collect(), ..Warehouses::default() };
        let channels = sellers.map(|(name, from, sold)| {
            let sells_from = from.iter().map(ToString::to_string).collect();
            all.sellers.insert(name.into(), Seller { sells_from, sold, ..Seller::default() });
            SellingChannel { name: name.into(), kind: name.into(), weight: 1, buffer: 0 }
        });
        all.shares(&channels.each_ref())
    }

    // Pre-ordered goods arrive at another warehouse, so the announced one stays below zero. Shares that ignore this deficit
    // add up to more than the stock.
    #[test]
    fn shares_cover_the_deficit_of_a_warehouse() {
        let sellers = [("ebay", &["north"][..], 3), ("shop", &["north", "south"], 0)];
        assert_eq!(shares(&[("north", 0), ("south", 10)], sellers), [0, 7]);
    }

    // Only the shop's sum includes the south, and it has more than its share.
    #[test]
    fn a_deficit_elsewhere_takes_nothing_from_a_warehouse() {
        let sellers = [
            ("ebay", &["main"][..], 0),
            ("walmart", &["south"], 2),
            ("shop", &["main", "north", "south"], 0),
        ];
        assert_eq!(shares(&[("main", 5), ("north", 22), ("south", 0)], sellers), [5, 0, 20]);
    }
}
