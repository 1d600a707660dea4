//! Finds the units that open moves take from the ledger's locations.
//!
//! A move that *leaves* its location takes its whole demand, also while it waits for a purchase or for production. Any other
//! move takes its reserved units. The steps of a route move the same goods, so they count once: at the step that leaves the
//! first location.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::order::ENDS;
use super::stock::{is_committed, next_steps, place, reserved_units};
use super::{MoveSettings, number, present, renamed};

/// Steps that are followed from a move. A resupply has three steps out, three steps in, and three to the customer.
const ROUTE_STEPS_MAX: usize = 9;

/// The units that each move takes, by its id. Moves that cannot be read are left out.
pub(super) fn by_move(
    moves: &BTreeMap<u64, &Value>,
    settings: &MoveSettings,
) -> BTreeMap<u64, f64> {
    let steps: BTreeMap<u64, RouteStep> =
        moves.iter().filter_map(|(id, one)| Some((*id, RouteStep::read(one, settings)?))).collect();
    let mut taken: BTreeMap<u64, f64> = steps.iter().map(|(id, step)| (*id, step.units)).collect();
    let leaving = steps.iter().filter(|(_, step)| step.leaves);
    let mut expected: BTreeMap<u64, f64> =
        leaving.map(|(id, step)| (*id, step.units - step.reserved)).collect();
    for (id, step) in &steps {
        let mut supply = step.units;
        for next in next_leaving(*id, moves, &steps) {
            // The ledger commits an order at its own location, wherever the goods come from.
            if step.leaves && moves.get(&next).is_some_and(|one| is_committed(one, moves, settings))
            {
                continue;
            }
            let missing = expected.entry(next).or_default();
            let shared = supply.min(*missing);
            *missing -= shared;
            supply -= shared;
            *taken.entry(if step.leaves { next } else { *id }).or_default() -= shared;
        }
    }
    taken
}

/// An open move that begins at a location of the ledger.
struct RouteStep {
    leaves: bool,
    /// The units that it would take without other steps: `0 <= reserved <= units`.
    units: f64,
    reserved: f64,
}

impl RouteStep {
    fn read(one: &Value, settings: &MoveSettings) -> Option<Self> {
        let from = place(one, "location_id", settings).ok()??;
        let is_elsewhere = |field: &str| {
            present(one, field).is_some() && place(one, field, settings) != Ok(Some(from))
        };
        // Since Odoo 18 the next step of a delivery is planned when the step before it is done.
        let leaves = is_elsewhere("location_dest_id")
            || (next_steps(one).next().is_none() && is_elsewhere(renamed(one, &ENDS)));
        let reserved = reserved_units(one).ok()?.max(0.0);
        let units = if leaves { number(one, "product_qty").ok()?.max(reserved) } else { reserved };
        Some(Self { leaves, units, reserved })
    }
}

/// The nearest later steps of a move that leave a location.
fn next_leaving(
    id: u64,
    moves: &BTreeMap<u64, &Value>,
    steps: &BTreeMap<u64, RouteStep>,
) -> Vec<u64> {
    let (mut found, mut current) = (Vec::new(), BTreeSet::from([id]));
    for _ in 0..ROUTE_STEPS_MAX {
        let next = current.iter().filter_map(|id| moves.get(id).copied()).flat_map(next_steps);
        let (leaving, others): (BTreeSet<u64>, BTreeSet<u64>) =
            next.partition(|id| steps.get(id).is_some_and(|step| step.leaves));
        found.extend(leaving);
        current = others;
    }
    found
}
