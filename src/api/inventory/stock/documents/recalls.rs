//! Refuses to return more units of a transfer than its history shows to be away.
//!
//! Open units may have been put back by hand, or may be ordered goods whose transfer has arrived. The ledger cannot tell
//! which. A count of the origin settles that, because a return then moves no stock.

use std::collections::BTreeMap;

use state::Data;
use state::changes::documents::{
    Departure, Document, DocumentCommand, DocumentReader, DocumentUnits, DocumentVerb, Ending,
    LineDeparture,
};

use super::transit::Transit;
use context::Problem;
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
        let oldest = departures.iter().map(|sent| sent.occurrence.index).min().unwrap_or(0);
        let transit = Transit::read(data, history, &command.reference, &sku, oldest);
        if units > transit.map_err(|error| Problem::internal(error.to_string()))?.returnable() {
            doubted.extend(departures.iter().map(|sent| format!("{sku:?} at {}", sent.origin)));
        }
    }
    refuse_if_any(doubted)
}

/// Asks for a count of these levels, if there are any.
pub(super) fn refuse_if_any(mut doubted: Vec<String>) -> Result<(), Problem> {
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
