//! Refuses to return more units of a transfer than its history shows to be away.
//!
//! Open units may have been put back by hand, or may be ordered goods whose transfer has arrived. The ledger cannot tell
//! which. A count of the origin settles that, because a return then moves no stock.

use std::collections::BTreeMap;

use state::changes::documents::{
    Departure, Document, DocumentCommand, DocumentReader, DocumentUnits, DocumentVerb, Ending,
    LineDeparture,
};
use state::changes::is_count;
use state::ledger::{Movement, MovementKind};
use state::skus::is_of_merge;
use state::{Data, Id};

use crate::Problem;
use node::replica::history::History;

/// The most SKUs that a refusal names.
const NAMED_MAX: usize = 10;

/// Refuses an edit or a cancellation that may create units.
pub(super) fn check(
    data: &Data,
    history: &History,
    document: &Document,
    command: &DocumentCommand,
) -> Result<(), Problem> {
    let mut doubted = Vec::new();
    for (sku, departures) in recalled(data, document, command) {
        let units: i64 = departures.iter().map(|departure| departure.units).sum();
        if units > units_away(data, history, &command.reference, &sku, &departures)? {
            doubted.extend(departures.iter().map(|sent| format!("{sku:?} at {}", sent.origin)));
        }
    }
    if doubted.is_empty() {
        return Ok(());
    }
    doubted.dedup();
    let rest = if doubted.len() > NAMED_MAX { " and more" } else { "" };
    doubted.truncate(NAMED_MAX);
    let reason = format!(
        "some of these units may have been put back or delivered already: count {}{rest} first, or close the transfer to return nothing",
        doubted.join(", ")
    );
    Err(Problem::unprocessable("rejected", reason))
}

/// The departures whose units an action would add to their origins, by SKU.
fn recalled(
    data: &Data,
    document: &Document,
    command: &DocumentCommand,
) -> BTreeMap<String, Vec<Departure>> {
    let (mut copy, mut lines) = (document.clone(), Vec::new());
    for LineDeparture { sku, location, departure } in &command.departures {
        copy.depart(sku, location, departure.clone());
    }
    if command.verb == DocumentVerb::End(Ending::Cancelled) {
        for (sku, location) in document.lines.keys() {
            let open = data.incoming(sku, location, &command.reference);
            lines.extend(copy.recall(sku, location, open));
        }
    } else if command.verb == DocumentVerb::Edit {
        let reader = DocumentReader::new(data, &command.reference, document);
        for DocumentUnits { sku, location, units } in &command.lines {
            let before = reader.progress(sku, location);
            let fewer = before.ordered.saturating_sub(*units).min(before.open);
            lines.extend(copy.recall(sku, location, fewer));
        }
    }
    let mut by_sku: BTreeMap<String, Vec<Departure>> = BTreeMap::new();
    for LineDeparture { sku, departure, .. } in lines {
        let count = data.standing_count(&sku, &departure.origin);
        let is_counted = count.is_some_and(|count| count.includes(&departure.occurrence));
        // A master's next reading sets its level either way.
        if !is_counted && data.master_of(&sku, &departure.origin).is_none() {
            by_sku.entry(sku).or_default().push(departure);
        }
    }
    by_sku
}

/// Returns true for a movement of a document. Unrelated movements share the empty reference.
fn belongs_to(movement: &Movement, reference: &str) -> bool {
    movement.reference.as_deref().unwrap_or_default() == reference
        && (!reference.is_empty()
            || matches!(movement.kind, MovementKind::Transfer | MovementKind::Incoming)
            || movement.arrived > 0
            || movement.corrects.is_some())
}

/// The units that left under a reference, less its arrivals and the unexplained increases at the origins.
///
/// The history is read back beyond the departures, to a point at which the reference had no open units.
fn units_away(
    data: &Data,
    history: &History,
    reference: &str,
    sku: &str,
    departures: &[Departure],
) -> Result<i64, Problem> {
    let mut oldest = departures.iter().map(|sent| sent.occurrence.index).min().unwrap_or(0);
    let origins: Vec<&Id> = departures.iter().map(|sent| &sent.origin).collect();
    let in_transit = data.in_transit(reference, sku);
    let (mut open, mut away) = (in_transit, 0_i64);
    // The sum of the corrections at the origins, by the log index that they correct.
    let mut corrections: BTreeMap<u64, i64> = BTreeMap::new();
    let names = data.history_names(sku);
    for line in history.of_names(&names) {
        let (index, movement, _) = line.map_err(|error| Problem::internal(error.to_string()))?;
        if index < oldest && open <= 0 {
            break;
        }
        oldest = oldest.min(index);
        let Movement { kind, quantity, arrived, .. } = movement;
        if !kind.is_physical() || is_of_merge(&movement) || is_count(&movement) {
            continue;
        }
        if belongs_to(&movement, reference) {
            let announces = matches!(kind, MovementKind::Transfer | MovementKind::Incoming);
            open -= if announces { quantity } else { -arrived };
            away -= kind.on_hand_sign().unwrap_or(0) * quantity;
        } else if origins.iter().any(|origin| origin.as_str() == movement.location.as_str()) {
            if let Some(corrected) = &movement.corrects {
                *corrections.entry(corrected.index).or_default() += quantity;
                continue;
            }
            let units = quantity - arrived + corrections.get(&index).copied().unwrap_or(0);
            // A receipt of more than the open units is a supplier's delivery.
            let may_be_put_back = kind == MovementKind::Adjustment
                || kind == MovementKind::Receipt && units <= in_transit;
            if may_be_put_back {
                away -= units.max(0);
            }
        }
    }
    Ok(away)
}
