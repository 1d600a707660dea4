//! The checks of an import for single movements: misspelt locations, implausible quantities, and transfers that were put back.

use std::collections::{BTreeMap, BTreeSet};

use state::Data;
use state::command::MovementRequest;
use state::ledger::MovementKind;

use super::documents::transit::{Transit, may_be_in_transit};
use super::locations;
use crate::changes::preview::{HUGE_INCREASE, is_large_fall, is_large_increase};
use crate::stock::locations::spelt_like;
use context::http::view::nearest;
use context::{AdminApi, Problem};
use runtime::text::grouped;
use schema::movements::MovementInput;

/// The checks of one request.
#[derive(Default)]
pub(super) struct MovementChecks {
    /// All locations, if the request names an unknown one. Finding them needs a pass over all SKUs.
    locations: Option<BTreeSet<String>>,
    /// The reasons to ask a person.
    pub(super) warnings: Vec<String>,
}

impl MovementChecks {
    pub(super) async fn new(
        admin: &AdminApi,
        movements: &[MovementInput],
    ) -> Result<Self, Problem> {
        let mut unseen = BTreeSet::new();
        for MovementInput { sku, location, to_location, .. } in movements {
            let replica = admin.read();
            let data = replica.state().data();
            let is_unseen = |at: &&String| {
                data.level(sku, at).is_none() && locations::named(data).all(|other| other != **at)
            };
            unseen.extend(location.iter().chain(to_location).filter(is_unseen).cloned());
        }
        if unseen.is_empty() {
            return Ok(Self::default());
        }
        let locations = admin.read_state(move |frozen, _| {
            let mut stocked = frozen.data.stock.iter().flat_map(|(_, stock)| stock.levels.keys());
            let are_known = stocked.any(|at| unseen.remove(at.as_str()) && unseen.is_empty());
            Ok((!are_known).then(|| locations::known_locations(&frozen.data)))
        });
        Ok(Self { locations: locations.await?, warnings: Vec::new() })
    }

    /// Corrects the locations of a movement to the ledger's spelling, and returns a note if one changed. An unknown
    /// location adds a warning.
    pub(super) fn respell(&mut self, movement: &mut MovementRequest) -> Option<String> {
        let mut note = None;
        for name in [&mut movement.location].into_iter().chain(&mut movement.to_location) {
            let Some(locations) =
                self.locations.as_ref().filter(|locations| !locations.contains(name))
            else {
                continue;
            };
            if let Some(same) = spelt_like(locations, name) {
                note = Some(format!("the location {name:?} is {same:?}"));
                name.clone_from(same);
            } else {
                let near = nearest(name, locations.iter().map(String::as_str));
                let near = near.map(|near| format!(" (is {near:?} meant?)")).unwrap_or_default();
                self.warnings.push(format!("the location {name:?} is new{near}"));
            }
        }
        note
    }
}

/// The transfers whose units a request receives, by reference and SKU.
pub(super) struct ReceivedTransfers(BTreeMap<(String, String), Transit>);

impl ReceivedTransfers {
    pub(super) async fn new(
        admin: &AdminApi,
        movements: &[MovementInput],
    ) -> Result<Self, Problem> {
        let mut keys = BTreeSet::new();
        for MovementInput { kind, sku, reference, .. } in movements {
            let Some(reference) = reference else { continue };
            let replica = admin.read();
            let data = replica.state().data();
            let sku = data.sku_named(sku);
            if kind.name() == MovementKind::Receipt.name()
                && may_be_in_transit(data, reference, sku)
            {
                keys.insert((reference.clone(), sku.to_string()));
            }
        }
        if keys.is_empty() {
            return Ok(Self(BTreeMap::new()));
        }
        let read = admin.read_state(move |frozen, history| {
            let found = keys.into_iter().filter_map(|key: (String, String)| {
                let transit = Transit::of(&frozen.data, history, &key.0, &key.1)?;
                Some((key, transit))
            });
            Ok(Self(found.collect()))
        });
        read.await
    }

    /// Rejects a receipt of units that were put back, or returns its warning.
    pub(super) fn check(
        &mut self,
        data: &Data,
        checked: &mut Result<MovementRequest, String>,
    ) -> Option<String> {
        let movement = checked.as_ref().ok().filter(|one| one.kind == MovementKind::Receipt)?;
        let transit = self.0.get_mut(&(movement.reference.clone()?, movement.sku.clone()))?;
        // A repetition would be compared with its own result.
        if data.recorded_movements.get(&movement.key).is_some() {
            return None;
        }
        let outcome = transit.receive(movement.quantity, false);
        outcome.unwrap_or_else(|reason| {
            *checked = Err(reason);
            None
        })
    }
}

/// The warning if the quantity of a movement is implausible.
pub(super) fn implausible(data: &Data, movement: &MovementRequest) -> Option<String> {
    let MovementRequest { kind, sku, location, quantity, count, .. } = movement;
    // A repetition would be compared with its own result.
    if data.recorded_movements.get(&movement.key).is_some() {
        return None;
    }
    let level = data.level(sku, location).unwrap_or_default();
    if *kind == MovementKind::Transfer {
        let available = level.available();
        return (*quantity > available).then(|| {
            format!("only {} of {sku:?} are available at {location:?}", grouped(available))
        });
    }
    let before = level.on_hand;
    let more = count.map_or(*quantity, |count| count.units.saturating_sub(before));
    let after = before.saturating_add(more);
    let is_large = more > HUGE_INCREASE
        || is_large_increase(more, before)
        || is_large_fall(more.saturating_neg(), before);
    (kind.on_hand_sign() == Some(1) && (is_large || more < 0 && after < 0))
        .then(|| format!("{sku:?} goes from {} to {} on hand", grouped(before), grouped(after)))
}
