//! Finds the transfers among the open references of release 0.4. Only the history has their origins.

use std::time::Duration;

use cluster::Role;
use state::changes::ChangeStep;
use state::changes::documents::{Departure, Document, LineDeparture};
use state::ledger::MovementKind;
use state::{Data, Id};
use tokio::time::sleep;

use context::{AdminApi, Problem};
use node::replica::history::History;

/// The time between two checks for leadership.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// The pause after a failure.
const RETRY_DELAY: Duration = Duration::from_secs(30);

/// Classifies these references once this node leads. Ends when none is left.
pub async fn run(admin: &AdminApi) {
    loop {
        sleep(CHECK_INTERVAL).await;
        // A new leader may not have applied the whole log yet, and would find none.
        if admin.raft.status().role != Role::Leader
            || admin.barrier().await.is_err()
            || admin.check_is_set_up().is_err()
        {
            continue;
        }
        let references = unclassified(admin.read().state().data());
        let mut outcome = Ok(());
        for reference in references {
            outcome = outcome.and(classify(admin, reference).await);
        }
        let Err(problem) = outcome else { return };
        tracing::warn!(?problem, "the origins of open transfers could not be stored");
        sleep(RETRY_DELAY).await;
    }
}

fn unclassified(data: &Data) -> Vec<Id> {
    let all = data.changes.documents.entries().iter();
    all.filter(|(_, document)| document.is_unclassified).map(|(name, _)| name.clone()).collect()
}

async fn classify(admin: &AdminApi, reference: Id) -> Result<(), Problem> {
    let step = admin.read_state(move |frozen, history| {
        let found = match frozen.data.changes.documents.get(reference.as_str()) {
            Some(document) => departures(&frozen.data, history, &reference, document)?,
            None => Vec::new(),
        };
        Ok(ChangeStep::ClassifyDocument(reference.into(), found))
    });
    admin.step(step.await?, None).await.map(drop)
}

/// The transfers of an unclassified document. Each line's history is read back until its open units are explained.
pub(super) fn departures(
    data: &Data,
    history: &History,
    reference: &str,
    document: &Document,
) -> Result<Vec<LineDeparture>, Problem> {
    let mut found = Vec::new();
    if !document.is_unclassified {
        return Ok(found);
    }
    for ((sku, location), line) in &document.lines {
        let (mut open, names) = (data.incoming(sku, location, reference), data.history_names(sku));
        let mut movements = history.of_names(&names);
        while open > 0
            && let Some(next) = movements.next()
        {
            let (index, movement, _) =
                next.map_err(|error| Problem::internal(error.to_string()))?;
            let destination = movement.to_location.as_ref().unwrap_or(&movement.location);
            if movement.reference.as_deref().unwrap_or_default() != reference
                || destination.as_str() != location.as_str()
            {
                continue;
            }
            // Merges and undos announce units of transfers too, and give a reason.
            let is_order = movement.kind == MovementKind::Incoming && movement.reason.is_none();
            let is_transfer = movement.kind == MovementKind::Transfer;
            open -= if is_order || is_transfer { movement.quantity } else { 0 };
            if is_transfer && line.departures.iter().all(|known| known.occurrence.index != index) {
                let departure = Departure {
                    origin: movement.location.as_str().into(),
                    units: movement.quantity,
                    occurrence: movement.occurrence(index),
                };
                let (sku, location) = (sku.to_string(), location.to_string());
                found.push(LineDeparture { sku, location, departure });
            }
        }
    }
    Ok(found)
}
