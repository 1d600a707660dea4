//! Divides the stock of components among *takers*: the bundles and single SKUs that need them.
//!
//! Takers take whole units in turns, until none can take another (progressive filling). The
//! interval between a taker's turns is the size of its unit, divided by its weight. The turn at
//! which a component runs out is found by bisection, so the work does not grow with the number of
//! units.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use records::stock::kits::Parts;

use super::sums::narrow;
use crate::Amount;

/// The time between two turns for a size and a weight of 1. All weights up to 8 divide it.
const INTERVAL: i128 = 840;

/// A SKU that takes stock.
#[derive(Clone, Debug)]
pub(super) struct Taker {
    /// The components of one unit.
    pub(super) parts: Parts,
    /// Its stock is proportional to this. At least 1.
    pub(super) weight: i64,
    /// The units that it takes before any turn, as far as they are there.
    pub(super) min: i64,
    /// The units beyond which it takes no turn.
    pub(super) max: i64,
}

impl Taker {
    /// Its largest component, in [ticks](Amount::TICKS).
    fn size(&self) -> i128 {
        self.parts.iter().map(|(_, each)| each.ticks()).max().unwrap_or(Amount::TICKS)
    }
}

/// The turns of a taker: `first`, `first + interval`, and so on. No two takers have the same turn.
#[derive(Clone, Copy, Default)]
struct Turns {
    first: i128,
    interval: i128,
    min: i128,
    max: i128,
}

impl Turns {
    fn units_before(&self, turn: i128) -> i128 {
        ((turn - self.first + self.interval - 1) / self.interval).min(self.max).max(self.min)
    }
}

/// A stocked SKU, in [ticks](Amount::TICKS).
struct Component {
    stock: i128,
    /// The position of each taker, with the units that it needs.
    takers: Vec<(usize, i128)>,
}

impl Component {
    fn taken_before(&self, turn: i128, all: &[Turns]) -> i128 {
        self.takers
            .iter()
            .filter_map(|(n, each)| Some(all.get(*n)?.units_before(turn) * each))
            .sum()
    }

    /// The first turn in `from..end` for which the stock is too small; `None` if the stock lasts. The stock must cover
    /// all turns before `from`.
    fn runs_out(&self, mut from: i128, mut end: i128, all: &[Turns]) -> Option<i128> {
        if self.taken_before(end, all) <= self.stock {
            return None;
        }
        // It mostly runs out again within a few turns, so the steps begin small.
        let mut step = 1;
        while end - from > 1 {
            let middle = from.midpoint(end).min(from + step);
            if self.taken_before(middle, all) <= self.stock {
                (from, step) = (middle, (step * 16).min(end));
            } else {
                end = middle;
            }
        }
        Some(from)
    }
}

/// The units of each taker. At equal times the smaller unit has its turn first, and then the earlier taker.
pub(super) fn take_in_turns(takers: &[Taker], stock: impl Fn(&str) -> Amount) -> Vec<i64> {
    let mut ranked: Vec<_> = takers.iter().enumerate().collect();
    ranked.sort_by_key(|(_, taker)| taker.size());
    let count = i128::try_from(takers.len()).unwrap_or(1);
    let mut components = BTreeMap::<&str, Component>::new();
    let mut all = alloc::vec![Turns::default(); takers.len()];
    for (first, (n, taker)) in (0..).zip(ranked) {
        let mut min = if taker.parts.is_empty() { 0 } else { i128::from(taker.min) };
        let mut max = if taker.parts.is_empty() { 0 } else { i128::from(taker.max) };
        for (part, each) in &taker.parts {
            let new = || Component { stock: stock(part).positive().ticks(), takers: Vec::new() };
            let (component, each) = (components.entry(part).or_insert_with(new), each.ticks());
            if min > 0 {
                min = min.min((component.stock - component.taken_before(0, &all)) / each);
            }
            max = max.min(component.stock / each);
            component.takers.push((n, each));
        }
        let interval =
            (taker.size() * INTERVAL / Amount::TICKS / i128::from(taker.weight)).max(1) * count;
        all.get_mut(n).into_iter().for_each(|turns| *turns = Turns { first, interval, min, max });
    }
    let end = all.iter().map(|turns| (turns.max + 1) * turns.interval).max().unwrap_or(0);
    // Each component lasts at least until its turn here, since a taker that drops out only postpones its end.
    let mut open: BTreeSet<(i128, &str)> = components.keys().map(|part| (0, *part)).collect();
    while let Some((from, part)) = open.pop_first() {
        let Some(turn) =
            components.get(part).and_then(|component| component.runs_out(from, end, &all))
        else {
            continue;
        };
        if turn == from
            && let Some(turns) = all.iter_mut().find(|turns| turns.first == turn % count)
        {
            turns.max = turns.units_before(turn);
        }
        open.insert((turn, part));
    }
    all.iter().map(|turns| narrow(turns.units_before(end))).collect()
}

#[cfg(test)]
mod tests {
    use proptest::collection::{btree_map, vec};
    use proptest::prelude::*;

    use super::*;

    fn taker() -> impl Strategy<Value = Taker> {
        let most = prop_oneof![3 => Just(i64::MAX), 1 => 0..9i64];
        (btree_map("[0-3]", 1..13i64, 1..4), 1..5i64, most).prop_map(|(parts, weight, max)| Taker {
            parts: parts
                .into_iter()
                .map(|(part, halves)| (part, Amount::ERP_STEP * 50 * halves))
                .collect(),
            weight,
            min: 0,
            max,
        })
    }

    proptest! {
        // A skipped or repeated turn would give a unit to two SKUs, or to none.
        #[test]
        fn bisection_gives_the_same_as_single_turns(takers in vec(taker(), 1..7), stock in vec(-3..90i64, 4)) {
            let at = |part: &str| part.parse::<usize>().unwrap();
            let stock: Vec<Amount> = stock.into_iter().map(Into::into).collect();
            let (mut left, mut units) = (stock.clone(), alloc::vec![0; takers.len()]);
            loop {
                let able = takers.iter().enumerate().filter(|(n, taker)| {
                    units[*n] < taker.max && taker.parts.iter().all(|(part, each)| left[at(part)] >= *each)
                });
                let next = able.min_by_key(|(n, of)| (i128::from(units[*n] * 12 / of.weight) * of.size(), of.size()));
                let Some((n, taker)) = next else { break };
                units[n] += 1;
                taker.parts.iter().for_each(|(part, each)| left[at(part)] -= *each);
            }
            prop_assert_eq!(take_in_turns(&takers, |part| stock[at(part)]), units);
        }
    }

    // Nobody can lower the listing of a channel without pushes.
    #[test]
    fn kept_units_come_first_as_far_as_they_are_there() {
        let taker = |each, min| Taker {
            parts: [("MUG".into(), Amount::from(each))].into(),
            weight: 1,
            min,
            max: i64::MAX,
        };
        let takers = [taker(1, 0), taker(2, 15)];
        let results = [9, 40, 100, 4 << 60].map(|units| take_in_turns(&takers, |_| units.into()));
        assert_eq!(results, [[1, 4], [10, 15], [50, 25], [2 << 60, 1 << 60]]);
    }
}
