//! Assigns the units at locations to *takers*: demands, such as listings, that can each draw from a
//! list of locations.
//!
//! An earlier taker keeps its number of units, but moves to another of its locations if that serves
//! a later one. This is a maximum flow, found by shortest augmenting paths.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::string::String;
use alloc::vec::Vec;

use crate::Id;

/// Units by location, none below 0.
pub(crate) type Supplies = BTreeMap<Id, i128>;

/// More units or ticks than all locations can have, and few enough to be added up.
pub(super) const ENDLESS: i128 = 1 << 118;

/// Locations and their takers.
#[derive(Clone, Debug, Default)]
pub(super) struct Network {
    /// The units that nobody has drawn.
    left: Supplies,
    /// The takers, by their list of locations. Takers with the same list are merged.
    takers: BTreeMap<Vec<Id>, Taker>,
}

#[derive(Clone, Debug, Default)]
struct Taker {
    requested: i128,
    drawn: Supplies,
}

impl Taker {
    fn lacking(&self) -> i128 {
        self.requested - self.drawn.values().sum::<i128>()
    }
}

/// A taker draws from a location, and gives up as many units at another.
struct Shift {
    taker: Vec<Id>,
    to: Id,
    from: Option<Id>,
}

/// The result of a search for units.
enum Search {
    /// The shifts that end at a location with units, that one first.
    Found(Vec<Shift>),
    /// All locations that shifts lead to. None has units.
    Exhausted(BTreeSet<Id>),
}

impl Network {
    pub(super) const fn new(supplies: Supplies) -> Self {
        Self { left: supplies, takers: BTreeMap::new() }
    }

    fn key(&self, locations: &[String]) -> Vec<Id> {
        let present = locations.iter().filter(|location| self.left.contains_key(location.as_str()));
        let mut key: Vec<Id> = present.map(Id::from).collect();
        key.sort_unstable();
        key
    }

    /// Adds a taker, and returns the units that it gets.
    pub(super) fn take(&mut self, locations: &[String], units: i128) -> i128 {
        let key = self.key(locations);
        self.takers.entry(key.clone()).or_default().requested += units;
        self.serve(&key)
    }

    /// The units that a further taker could get.
    pub(super) fn room(&self, locations: &[String]) -> i128 {
        self.clone().take(locations, ENDLESS)
    }

    /// Reduces a taker's demand by `units`. Takers that lack units get the freed ones.
    pub(super) fn release(&mut self, locations: &[String], units: i128) {
        let key = self.key(locations);
        let Some(taker) = self.takers.get_mut(&key) else { return };
        taker.requested -= units;
        let mut surplus = -taker.lacking();
        for (location, drawn) in &mut taker.drawn {
            let back = surplus.clamp(0, *drawn);
            (*drawn, surplus) = (*drawn - back, surplus - back);
            *self.left.entry(location.clone()).or_default() += back;
        }
        for key in self.takers.keys().cloned().collect::<Vec<_>>() {
            self.serve(&key);
        }
    }

    /// Lets a location have any number of units.
    pub(super) fn open(&mut self, location: &str) {
        self.left.insert(location.into(), ENDLESS);
    }

    /// The units that all takers lack.
    pub(super) fn lacking(&self) -> i128 {
        self.takers.values().map(Taker::lacking).sum()
    }

    /// The units that the takers of any of these locations lack.
    pub(super) fn lacking_at(&self, locations: &[String]) -> i128 {
        let is_there = |key: &[Id]| locations.iter().any(|at| key.iter().any(|own| own == at));
        self.takers.iter().filter(|(key, _)| is_there(key)).map(|(_, taker)| taker.lacking()).sum()
    }

    /// The locations for which the takers that lack units compete.
    pub(super) fn scarce(&self) -> BTreeSet<Id> {
        let lacking = self.takers.iter().filter(|(_, taker)| taker.lacking() > 0);
        let reached = lacking.flat_map(|(key, _)| match self.search(key) {
            Search::Exhausted(locations) => locations,
            Search::Found(_) => BTreeSet::new(),
        });
        reached.collect()
    }

    /// Gives a taker as many of its lacking units as possible, and returns how many.
    fn serve(&mut self, key: &[Id]) -> i128 {
        let lacking = self.takers.get(key).map_or(0, Taker::lacking);
        let mut got = 0;
        while got < lacking
            && let Search::Found(shifts) = self.search(key)
            && let Some(last) = shifts.first()
        {
            let drawn = |shift: &Shift| {
                self.takers.get(&shift.taker)?.drawn.get(shift.from.as_ref()?).copied()
            };
            let max = shifts.iter().filter_map(drawn).fold(lacking - got, i128::min);
            let left = self.left.entry(last.to.clone()).or_default();
            let units = max.min(*left);
            *left -= units;
            for Shift { taker, to, from } in shifts {
                let drawn = &mut self.takers.entry(taker).or_default().drawn;
                *drawn.entry(to).or_default() += units;
                if let Some(from) = from {
                    *drawn.entry(from).or_default() -= units;
                }
            }
            got += units;
        }
        got
    }

    /// Searches for the fewest shifts that give a taker another unit.
    fn search(&self, key: &[Id]) -> Search {
        let mut reached: BTreeMap<&Id, (&[Id], Option<&Id>)> =
            key.iter().map(|location| (location, (key, None))).collect();
        let mut open: VecDeque<&Id> = key.iter().collect();
        while let Some(location) = open.pop_front() {
            if self.left.get(location).is_some_and(|left| *left > 0) {
                let way = core::iter::successors(Some(location), |to| reached.get(to)?.1);
                let shift = |to: &Id| {
                    let (taker, from) = reached.get(to)?;
                    Some(Shift { taker: taker.to_vec(), to: to.clone(), from: from.cloned() })
                };
                return Search::Found(way.filter_map(shift).collect());
            }
            let draws = |taker: &Taker| taker.drawn.get(location).is_some_and(|units| *units > 0);
            for (taker, _) in self.takers.iter().filter(|(_, taker)| draws(taker)) {
                for other in taker {
                    reached.entry(other).or_insert_with(|| {
                        open.push_back(other);
                        (taker, Some(location))
                    });
                }
            }
        }
        Search::Exhausted(reached.into_keys().cloned().collect())
    }
}

#[cfg(test)]
pub(super) mod tests {
    use alloc::string::ToString;

    use proptest::prelude::*;

    use super::*;

    /// The locations whose bits are set.
    pub(in crate::allocation::sums) fn named(set: usize) -> Vec<String> {
        (0..4).filter(|n| set >> n & 1 == 1).map(|n: usize| n.to_string()).collect()
    }

    pub(in crate::allocation::sums) fn supplies(units: [i128; 4]) -> Supplies {
        named(15).iter().map(Id::from).zip(units).collect()
    }

    /// The units that takers lack at least, by Hall's theorem: the largest lack of any set of locations.
    pub(in crate::allocation::sums) fn lack(units: [i128; 4], takers: &[(usize, i128)]) -> i128 {
        let of_set = |set: usize| {
            let within = takers.iter().filter(|(own, _)| own & !set == 0);
            let there = (0..4).filter(|n| set >> n & 1 == 1).map(|n| units[n]);
            within.map(|(_, wanted)| wanted).sum::<i128>() - there.sum::<i128>()
        };
        (0..16).map(of_set).max().unwrap()
    }

    proptest! {
        #[test]
        fn as_many_units_as_possible_are_served(
            units in [0..9i128, 0..9i128, 0..9i128, 0..9i128],
            takers in proptest::collection::vec((1..16usize, 0..9i128), 1..7),
        ) {
            let mut network = Network::new(supplies(units));
            let got: i128 = takers.iter().map(|(set, wanted)| network.take(&named(*set), *wanted)).sum();
            prop_assert_eq!(network.lacking(), lack(units, &takers));
            prop_assert_eq!(got + network.lacking(), takers.iter().map(|(_, wanted)| wanted).sum::<i128>());
            network.release(&named(takers[0].0), takers[0].1);
            prop_assert_eq!(network.lacking(), lack(units, &takers[1..]));
        }
    }
}
