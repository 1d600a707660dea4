//! Sums: a channel, or one of its places, sells from several locations, and shows their units together.
//!
//! The channel sees one *site*, whose quantity it lowers itself. The ledger knows only locations. So the facts of an
//! order are merged by site, and then its units are [drawn](crate::order::DrawnUnits) from the locations of that site.
//!
//! Channels whose sums overlap form a flow network: a raise is allowed if all offers can still be shipped at once.
//!
//! | module | holds |
//! | --- | --- |
//! | `network` | lets takers draw units from their locations, so that as many as possible are served |
//! | `placement` | the locations from which all that listings may sell can be shipped |
//! | `shares` | the shares of listings whose locations overlap in part |
//! | `routing` | the locations at which an order is committed |

mod network;
mod placement;
mod routing;
mod shares;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use crate::Id;

pub(crate) use network::Supplies;
pub(crate) use placement::Placements;
pub(crate) use routing::{Reach, Router};
pub(crate) use shares::{fair_parts, fitted};
pub use types::channel::{check_sum, is_sum};

/// Takes units from locations: from the first one that has all, or else from each in turn. The first one also gives
/// those that none has. `has` returns the units of a location.
pub fn spread(locations: &[String], units: i64, has: impl Fn(&str) -> i64) -> Vec<(&String, i64)> {
    if let Some(single_location) = locations.iter().find(|location| has(location) >= units) {
        return alloc::vec![(single_location, units)];
    }
    let mut rest = units;
    let take = |location| {
        let taken = has(String::as_str(location)).clamp(0, rest.max(0));
        rest -= taken;
        (location, taken)
    };
    let mut parts: Vec<(&String, i64)> = locations.iter().map(take).collect();
    parts.iter_mut().take(1).for_each(|(_, taken)| *taken += rest);
    parts.retain(|(_, taken)| *taken != 0);
    parts
}

/// The units at the locations of some listings. `units` gets a location, and true if a fixed number of pre-orders counts
/// there. The units that a location lacks come off the other locations of its sums.
pub(crate) fn supplies<'a>(
    lists: impl Iterator<Item = &'a [String]>,
    mut units: impl FnMut(&str, bool) -> i128,
) -> Supplies {
    // Short lists come first, so that each list gets a fixed number once if that is possible.
    let lists: BTreeSet<(usize, &[String])> = lists.map(|list| (list.len(), list)).collect();
    let mut firsts: BTreeSet<&String> = BTreeSet::new();
    let mut found = BTreeMap::new();
    for (_, list) in &lists {
        if !list.iter().any(|location| firsts.contains(location)) {
            firsts.extend(list.first());
        }
    }
    for location in lists.iter().flat_map(|(_, list)| *list) {
        let here = || units(location, firsts.contains(location));
        found.entry(Id::from(location)).or_insert_with(here);
    }
    let short = found.iter().filter(|(_, units)| **units < 0).map(|(at, _)| at.clone());
    for short in short.collect::<Vec<_>>() {
        let mut lacking = -found.insert(short.clone(), 0).unwrap_or(0);
        let sums = lists.iter().filter(|(_, list)| list.iter().any(|at| *at == short));
        for location in sums.flat_map(|(_, list)| *list) {
            let Some(units) = found.get_mut(location.as_str()) else { continue };
            let taken = lacking.min(*units).max(0);
            (*units, lacking) = (*units - taken, lacking - taken);
        }
    }
    found
}

/// A number of units within the range of the ledger's.
pub(crate) fn narrow(units: i128) -> i64 {
    i64::try_from(units).unwrap_or(if units < 0 { i64::MIN } else { i64::MAX })
}
