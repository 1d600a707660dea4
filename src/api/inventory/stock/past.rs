//! Past stock: the current levels without all later movements.

use std::collections::BTreeSet;
use std::sync::Arc;

use state::PackedMap;
use state::skus::PreviousSku;
use state::stock::Stock;
use state::stock::escrow::Quotas;

use crate::stock::shown;
use context::Problem;
use node::replica::Frozen;
use node::replica::history::{History, HistoryError};
use runtime::clock;
use schema::stock::StockDetails;

/// Most movements that are undone for one response.
const LINES_MAX: usize = 50_000;

/// Parses a time in the past, in milliseconds.
pub(crate) fn moment(text: &str) -> Result<u64, Problem> {
    let at = clock::parse_rfc3339(text).map_err(|reason| {
        Problem::invalid_field("at", format!("{reason} (a + is written as %2B)"))
    })?;
    if at > clock::now_ms() {
        let reason = format!("{text:?} has not come yet by this server's clock");
        return Err(Problem::invalid_field("at", reason));
    }
    Ok(at)
}

/// A SKU at a past time; `None` if it is unknown today. `as_of` names the newest movement included, so that a count
/// against it is rejected if anything moved since. Fails if the time is too far back.
pub(crate) fn stock(
    frozen: &Frozen,
    history: &History,
    sku: &str,
    at: u64,
) -> Result<Option<StockDetails>, Problem> {
    within(LINES_MAX, frozen, history, sku, at)
}

fn within(
    mut lines: usize,
    frozen: &Frozen,
    history: &History,
    sku: &str,
    at: u64,
) -> Result<Option<StockDetails>, Problem> {
    let mut then = frozen.data.clone();
    then.now = at;
    // Past quotas are not stored.
    then.escrow = Quotas::default();
    let mut index = 0;
    let mut skus: BTreeSet<String> =
        then.kits.parts(sku).into_iter().map(|(part, _)| part).collect();
    skus.insert(sku.into());
    for name in skus {
        let Some(stock) = then.stock.get_mut(name.as_str()) else { continue };
        let stock = Arc::make_mut(stock);
        (stock.listings, stock.velocity) = (PackedMap::default(), 0);
        let newest = take_back(history, &frozen.data.history_names(&name), stock, at, &mut lines);
        let newest = newest.map_err(|error| Problem::internal(error.to_string()))?;
        let newest = newest.ok_or_else(|| {
            let reason =
                "too much was recorded since: read the movements, newest first, as far back";
            Problem::unprocessable("too_far_back", reason).at("at")
        })?;
        index = newest.max(index);
    }
    Ok(shown::stock(&then, index, sku))
}

/// Undoes the movements after a time. Returns the log index of the newest movement before it, or 0 if there is none.
/// Returns `None` if more than `left` movements would have to be undone.
fn take_back(
    history: &History,
    names: &[PreviousSku],
    stock: &mut Stock,
    at: u64,
    left: &mut usize,
) -> Result<Option<u64>, HistoryError> {
    stock.newest = 0;
    for line in history.of_names(names) {
        let (index, movement, _) = line?;
        if movement.time <= at {
            stock.newest = index;
            break;
        }
        let Some(rest) = left.checked_sub(1) else { return Ok(None) };
        *left = rest;
        stock.levels.unbook(&movement);
    }
    Ok(Some(stock.newest))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

    use std::path::Path;

    use cluster::durable::WriteBatch;
    use state::command::{ApiRequest, Command, MovementRequest, Movements};
    use state::ledger::MovementKind;
    use state::{Stamp, State};

    use super::*;
    use node::replica::history::put_movements;

    /// A receipt of one unit at each time from 1 on.
    fn booked(dir: &Path, receipts: u64) -> (Frozen, History) {
        let (history, mut state) = (History::open(dir).unwrap(), State::current());
        let (mut batch, mut chain) = (WriteBatch::default(), [0; 32]);
        for index in 1..=receipts {
            let key = [u8::try_from(index).unwrap(); 16];
            let request = MovementRequest::new(
                key,
                index.to_string(),
                MovementKind::Receipt,
                "MUG",
                1,
                "main",
            );
            let request =
                ApiRequest::Movements(Movements { atomic: false, movements: vec![request] });
            let command = Command::Request { idempotency: None, request, token: None };
            let (_, effects) = state.apply(Stamp { index, now: index }, command);
            put_movements(&mut batch, &mut chain, index, effects.movements);
        }
        history.write(batch).unwrap();
        let data = state.data().clone();
        (Frozen { data, chain, index: receipts, restores: 0 }, history)
    }

    // A request for a time before a million movements would keep the node's disk and processor busy for minutes, and a
    // client could repeat it at will.
    #[test]
    fn how_much_one_answer_takes_back_is_bounded() {
        let dir = tempfile::tempdir().unwrap();
        let (frozen, history) = booked(dir.path(), 9);
        for at in 0..=9 {
            let found = within(5, &frozen, &history, "MUG", at);
            // This undoes one movement for each later receipt.
            if 9 - at > 5 {
                let told = serde_json::to_value(found.err().unwrap()).unwrap();
                assert_eq!((&told["status"], &told["type"]), (&422.into(), &"too_far_back".into()));
            } else {
                let told = serde_json::to_value(found.unwrap().unwrap()).unwrap();
                assert_eq!(told["on_hand"], at);
            }
        }
    }
}
