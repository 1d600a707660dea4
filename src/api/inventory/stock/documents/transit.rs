//! Compares the open units of a transfer with its history, so that no arrival or undo creates units.
//!
//! Units that a person has put back by hand stay open. If that happened under the transfer's reference, as with a receipt at
//! the origin in release 0.4, they are certainly back. Any other increase at the origin is only a doubt.

use std::collections::{BTreeMap, BTreeSet};

use state::changes::{ChangeKind, is_count};
use state::ledger::{Movement, MovementKind};
use state::skus::is_of_merge;
use state::{Data, Id};

use super::recalls;
use context::Problem;
use node::replica::history::{History, HistoryError};

/// The units of a SKU under the reference of a transfer.
#[derive(Default)]
pub(crate) struct Transit {
    sku: String,
    origins: BTreeSet<String>,
    /// The open units, including ordered goods that share the reference.
    open: i64,
    /// The units that left, less all that arrived.
    away: i64,
    /// The units that were added to the stock under the reference, and stayed open.
    put_back: i64,
    /// The increases at the origins by other adjustments and receipts.
    unexplained: i64,
    /// The increases at the origins by imported counts.
    counted: i64,
    /// The units that the current request has received so far.
    received: i64,
    /// True unless a document has recorded each open unit as sent. Release 0.4 had no documents, and no way to cancel.
    is_untracked: bool,
}

/// Returns true for a movement of a document. Unrelated movements share the empty reference.
fn belongs_to(movement: &Movement, reference: &str) -> bool {
    movement.reference.as_deref().unwrap_or_default() == reference
        && (!reference.is_empty()
            || matches!(movement.kind, MovementKind::Transfer | MovementKind::Incoming)
            || movement.arrived > 0
            || movement.corrects.is_some())
}

/// Returns true if a SKU has open units under a reference that may be a transfer.
pub(crate) fn may_be_in_transit(data: &Data, reference: &str, sku: &str) -> bool {
    data.may_have_transfer(reference) && data.in_transit(reference, sku) > 0
}

impl Transit {
    /// Reads the history of an open transfer. A damaged history has a condition of its own, and stops no goods.
    pub(crate) fn of(data: &Data, history: &History, reference: &str, sku: &str) -> Option<Self> {
        if !may_be_in_transit(data, reference, sku) {
            return None;
        }
        let document = data.changes.documents.get(reference);
        let lines = document.into_iter().flat_map(|document| document.lines_of(sku));
        let sent = lines.flat_map(|(_, line)| &line.departures).map(|sent| sent.occurrence.index);
        let transit = Self::read(data, history, reference, sku, sent.max().unwrap_or(u64::MAX));
        transit.ok().filter(|transit| !transit.origins.is_empty())
    }

    /// Reads the history back beyond the log index `oldest`, to a point at which the reference had no open units.
    pub(super) fn read(
        data: &Data,
        history: &History,
        reference: &str,
        sku: &str,
        mut oldest: u64,
    ) -> Result<Self, HistoryError> {
        let mut open = data.in_transit(reference, sku);
        let document = data.changes.documents.get(reference);
        let is_untracked =
            document.is_none_or(|one| one.lines_of(sku).any(|(_, line)| line.has_orders));
        let mut transit = Self { sku: sku.into(), open, is_untracked, ..Self::default() };
        // The changes of the units on hand and of the open ones, by log index.
        let mut entries: BTreeMap<u64, (i64, i64)> = BTreeMap::new();
        let (names, mut others) = (data.history_names(sku), Vec::new());
        for line in history.of_names(&names) {
            let (index, movement, _) = line?;
            if index < oldest && open <= 0 {
                break;
            }
            oldest = oldest.min(index);
            let Movement { kind, quantity, arrived, .. } = movement;
            if !kind.is_physical() || is_of_merge(&movement) {
                continue;
            }
            if is_count(&movement) || !belongs_to(&movement, reference) {
                others.push((index, movement));
                continue;
            }
            let announces = matches!(kind, MovementKind::Transfer | MovementKind::Incoming);
            let more = if announces { quantity } else { -arrived };
            let (stocked, opened) = entries.entry(index).or_default();
            *stocked += kind.on_hand_sign().unwrap_or(0) * quantity;
            *opened += more;
            open -= more;
            if kind == MovementKind::Transfer {
                transit.origins.insert(movement.location);
            }
        }
        for (stocked, opened) in entries.into_values() {
            transit.away -= stocked;
            // Orders and write-offs change only the open units. The empty reference has unrelated corrections too.
            if !reference.is_empty() {
                transit.put_back += (stocked + opened).clamp(stocked.min(0), stocked.max(0));
            }
        }
        transit.add_increases(data, &others);
        Ok(transit)
    }

    /// Adds the movements outside the reference, newest first, that may have put units back.
    fn add_increases(&mut self, data: &Data, movements: &[(u64, Movement)]) {
        // The sum of the corrections at the origins, by the log index that they correct.
        let mut corrections: BTreeMap<u64, i64> = BTreeMap::new();
        for (index, movement) in movements {
            let Movement { kind, quantity, arrived, .. } = *movement;
            let at = &movement.location;
            // A master's next reading sets its level either way.
            if !self.origins.contains(at) || data.master_of(&self.sku, at).is_some() {
                continue;
            }
            let units = quantity - arrived + corrections.get(index).copied().unwrap_or(0);
            if is_count(movement) {
                // A feed's files have its deliveries too.
                self.counted += if data.manager_of(at).is_none() { quantity } else { 0 };
            } else if let Some(corrected) = &movement.corrects {
                *corrections.entry(corrected.index).or_default() += quantity;
            } else if kind == MovementKind::Adjustment
                // A receipt of more than the open units is a supplier's delivery.
                || kind == MovementKind::Receipt && units <= self.open
            {
                self.unexplained += units.max(0);
            }
        }
    }

    /// The most units that can return to their origins.
    pub(super) const fn returnable(&self) -> i64 {
        self.away - self.unexplained
    }

    /// Checks an arrival, and returns its warning or the reason to refuse it.
    ///
    /// With `is_assumed`, the quantity is the ledger's own, as for "All arrived". A doubt refuses only that, because a person
    /// who enters a quantity has seen the goods. A tracked transfer gets only the warning, because its origin has ordinary receipts too.
    pub(crate) fn receive(
        &mut self,
        units: i64,
        is_assumed: bool,
    ) -> Result<Option<String>, String> {
        let (total, sku) = (self.received.saturating_add(units), &self.sku);
        // The state refuses these quantities itself.
        if units <= 0 || total > self.open {
            return Ok(None);
        }
        let left = self.away.max(self.open - self.put_back).max(0);
        if total > left {
            return Err(format!(
                "only {left} of {sku:?} can still arrive, because the others were put back or delivered already: close the transfer to end those"
            ));
        }
        self.received = total;
        let increase = self.unexplained + self.counted.max(0);
        if total <= left - increase {
            return Ok(None);
        }
        let origins = self.origins.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
        let doubt = format!(
            "{sku:?} rose by {increase} at {origins} after it was sent, so units may have been put back"
        );
        if is_assumed && self.is_untracked {
            return Err(format!(
                "{doubt}: enter the units that arrived, and close the transfer if some stay open"
            ));
        }
        Ok(Some(format!("{doubt}: count it there")))
    }
}

pub struct RehearsedChange<'a> {
    pub before: &'a Data,
    pub after: &'a Data,
    pub history: &'a History,
    /// The SKUs that it changes.
    pub skus: Vec<Id>,
}

impl RehearsedChange<'_> {
    /// The transfers that have fewer open units afterwards, each with that difference.
    fn reduced(&self) -> Vec<(Transit, i64)> {
        let mut found = Vec::new();
        for sku in &self.skus {
            let Some(stock) = self.before.stock.get(sku) else { continue };
            let references: BTreeSet<Id> =
                stock.levels.iter().flat_map(|(_, level)| level.incoming.into_keys()).collect();
            for reference in &references {
                let fewer =
                    self.before.in_transit(reference, sku) - self.after.in_transit(reference, sku);
                if fewer > 0
                    && let Some(transit) = Transit::of(self.before, self.history, reference, sku)
                {
                    found.push((transit, fewer));
                }
            }
        }
        found
    }

    /// The increase of a SKU's units on hand at some locations.
    fn increase(&self, sku: &str, is_meant: impl Fn(&str) -> bool) -> i64 {
        let on_hand = |data: &Data| -> i64 {
            let levels = data.stock.get(sku).into_iter().flat_map(|stock| stock.levels.iter());
            levels.filter(|(at, _)| is_meant(at.as_str())).map(|(_, level)| level.on_hand).sum()
        };
        on_hand(self.after) - on_hand(self.before)
    }

    /// Checks its arrivals by `Transit::receive`, and returns the first warning.
    pub fn check_arrivals(&self, is_assumed: bool) -> Result<Option<String>, Problem> {
        let mut warning = None;
        for (mut transit, fewer) in self.reduced() {
            let units = fewer.min(self.increase(&transit.sku, |_| true));
            let checked = transit.receive(units, is_assumed);
            warning = warning.or(checked.map_err(|reason| Problem::conflict("refused", reason))?);
        }
        Ok(warning)
    }

    /// Refuses an undo that returns more units than are away.
    pub(crate) fn check_returns(&self) -> Result<(), Problem> {
        let mut doubted = Vec::new();
        for (transit, fewer) in self.reduced() {
            let Transit { sku, origins, .. } = &transit;
            let is_origin =
                |at: &str| origins.contains(at) && self.before.master_of(sku, at).is_none();
            if fewer.min(self.increase(sku, is_origin)) > transit.returnable().max(0) {
                doubted.extend(origins.iter().map(|origin| format!("{sku:?} at {origin}")));
            }
        }
        recalls::refuse_if_any(doubted)
    }
}

/// Returns true if the undo of a change may return the units of a transfer.
pub(crate) fn may_return_units(data: &Data, id: u64) -> bool {
    data.changes.by_id().get(&id).is_some_and(|change| {
        matches!(change.header.kind, ChangeKind::Movements | ChangeKind::Receipt)
    })
}
