//! Divides the stock of a SKU among listings whose locations overlap in part.
//!
//! A *taker* is a listing, given by the locations that it sells from. `Supplies` are the units at
//! each location. A `Network`, a maximum flow from locations to takers, checks that all parts can
//! be shipped at once.

use alloc::string::String;
use alloc::vec::Vec;

use super::narrow;
use super::network::{Network, Supplies};
use crate::allocation::shares::portion;

/// Divides the units of locations among takers, as near to their weights as their locations allow. Takers that cannot
/// get their part divide their own locations, and the others divide the rest (Fujishige, *Lexicographically optimal base
/// of a polymatroid with respect to a weight vector*, 1980).
pub(crate) fn fair_parts(supplies: &Supplies, takers: &[(&[String], i128)]) -> Vec<i64> {
    let mut parts = alloc::vec![0; takers.len()];
    let counting = takers.iter().copied().enumerate().filter(|(_, (_, weight))| *weight > 0);
    let mut groups = alloc::vec![(supplies.clone(), counting.collect::<Vec<_>>())];
    while let Some((mut supplies, takers)) = groups.pop() {
        supplies.retain(|at, _| {
            takers.iter().flat_map(|(_, (own, _))| *own).any(|location| location == at)
        });
        let weights: Vec<i128> = takers.iter().map(|(_, (_, weight))| *weight).collect();
        let mut network = Network::new(supplies.clone());
        let tried = portion(narrow(supplies.values().sum()), &weights);
        for ((n, (locations, _)), units) in takers.iter().zip(tried) {
            network.take(locations, units.into());
            parts.get_mut(*n).into_iter().for_each(|part| *part = units);
        }
        if network.lacking() > 0 {
            let scarce = network.scarce();
            let (tight, rest): (Supplies, Supplies) =
                supplies.into_iter().partition(|(location, _)| scarce.contains(location));
            let (free, confined) = takers.into_iter().partition(|(_, (locations, _))| {
                locations.iter().any(|location| rest.contains_key(location.as_str()))
            });
            groups.extend([(tight, confined), (rest, free)]);
        }
    }
    parts
}

/// Raises takers in rounds, as far as the locations allow. Each taker names the number of units that it wants to have
/// after each round. Returns what each has in the end.
pub(crate) fn fitted<const ROUNDS: usize>(
    supplies: &Supplies,
    takers: &[(&[String], [i64; ROUNDS])],
) -> Vec<i64> {
    let (mut network, mut parts) = (Network::new(supplies.clone()), alloc::vec![0; takers.len()]);
    for round in 0..ROUNDS {
        for ((locations, requested), part) in takers.iter().zip(&mut parts) {
            let more = requested.get(round).map_or(0, |requested| requested.saturating_sub(*part));
            *part += narrow(network.take(locations, more.max(0).into()));
        }
    }
    parts
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::network::tests::{lack, named, supplies};
    use super::*;

    fn fair(units: [i128; 4], takers: &[(usize, i128)]) -> Vec<i64> {
        let lists: Vec<_> = takers.iter().map(|(set, _)| named(*set)).collect();
        let weighed = lists.iter().zip(takers).map(|(list, (_, weight))| (&**list, *weight));
        fair_parts(&supplies(units), &weighed.collect::<Vec<_>>())
    }

    #[test]
    fn a_shop_with_one_location_gets_its_part_from_that() {
        assert_eq!(fair([10, 10, 0, 0], &[(3, 1), (1, 1)]), [10, 10]);
        assert_eq!(fair([2, 7, 0, 0], &[(3, 1), (1, 1)]), [7, 2]);
        assert_eq!(fair([10, 2, 0, 0], &[(3, 1), (1, 1)]), [6, 6]);
        assert_eq!(fair([4, 20, 0, 0], &[(3, 1), (1, 3), (1, 1)]), [20, 3, 1]);
    }

    proptest! {
        // A unit in two parts would be sold twice, and one in none would not be sold.
        #[test]
        fn each_unit_is_in_one_part(
            units in [0..20i128, 0..20i128, 0..20i128, 0..20i128],
            takers in proptest::collection::vec((1..16usize, 1..5i128), 1..7),
        ) {
            let parts = fair(units, &takers).into_iter().map(i128::from);
            let parts: Vec<_> = takers.iter().map(|(set, _)| *set).zip(parts).collect();
            prop_assert_eq!(lack(units, &parts), 0);
            let sold = takers.iter().fold(0, |all, (set, _)| all | set);
            let all: i128 = (0..4).filter(|n| sold >> n & 1 == 1).map(|n| units[n]).sum();
            prop_assert_eq!(parts.iter().map(|(_, part)| part).sum::<i128>(), all);
        }
    }
}
