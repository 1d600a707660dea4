//! Undoes a *change*: a set of rows, such as an imported file, whose id is a log index.
//!
//! An undo records the opposite of each row, the last one first, and may take several commands.
//! Later events remain in effect. A row is *overruled* if its value was counted or set again since.
//! It then *waits*, and is retried whenever a later change has been undone. A row that can never be
//! undone *stays*.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use records::changes::actions::TakenReturn;

use super::counts::COUNT_UNDONE;
use super::{ChangeKind, Receipt, Undo};
use crate::engine::order_index::OrderSet;
use crate::engine::{Engine, Work};
use crate::ledger::{MovementKind, Occurrence, SkuAt};
use crate::limits::UNDONE_PER_COMMAND_MAX;
use crate::skus::SkuMerge;
use crate::stock::booking::NewMovement;
use crate::stock::on_hand::WAS_COUNTED;
use crate::{Amount, Id, Key, Reply};

pub(super) use records::changes::undo::{Moved, UndoRow};

/// The units that open orders commit, by SKU and location. An undo does not change them, so it looks each SKU up once.
type OrderedUnits = BTreeMap<String, BTreeMap<Id, Amount>>;

impl Engine {
    /// The undo rows for a command's movements, from position `first` on. Omits the adjustments
    /// that offset a movement which a count already includes: they belong to that count.
    pub(super) fn rows_of_movements(work: &Work, first: usize, key: Option<Key>) -> Vec<UndoRow> {
        let movements = work.effects.movements.iter().skip(first);
        let own = movements.filter(|movement| movement.reason.as_deref() != Some(WAS_COUNTED));
        let rows = own.map(|movement| {
            let row = UndoRow::of(movement, key);
            let is_placed = movement.kind.changes_on_hand();
            if is_placed { row.placed(movement.occurrence(work.stamp.index)) } else { row }
        });
        rows.collect()
    }

    /// Begins an undo. A second request for it changes nothing.
    pub(super) fn begin_undo(&mut self, work: &mut Work, id: u64) -> Reply {
        if self.data.reopens_overlapping_stocktake(id) {
            let reason = "the undo would reopen this stocktake, and an open stocktake has some of its products: apply or cancel that first";
            return Reply::Rejected(reason.into());
        }
        let changes = self.data.changes_mut();
        let Some(change) = changes.by_id.get(&id) else {
            return Reply::Rejected(alloc::format!("there is no change {id}"));
        };
        if change.undo.is_some() {
            return Reply::Done;
        } else if change.permanence.is_some() {
            return Reply::Rejected(alloc::format!("change {id} cannot be undone"));
        } else if change.is_final {
            return Reply::Rejected(alloc::format!(
                "change {id} cannot be undone any more: later changes needed the room"
            ));
        }
        let references = change.header.references.iter();
        let mut newest = references.map(|reference| {
            let document = changes.documents.get(reference.as_str());
            let of_receipt = changes.receipt(reference).map_or(0, |receipt| receipt.change);
            of_receipt.max(document.map_or(0, |document| document.header.change))
        });
        if change.header.kind == ChangeKind::Receipt
            && let Some(later) = newest.find(|newest| *newest > id)
        {
            return Reply::Rejected(alloc::format!(
                "change {later} has changed the same receipt since: undo that first"
            ));
        }
        let (by, at, index) = (work.token.clone(), work.stamp.now, work.stamp.index);
        if let Some(change) = changes.get_mut(id) {
            change.undo = Some(Undo { by, at, index, ..Undo::default() });
        }
        changes.undoing.insert(id);
        self.continue_undo(work);
        self.reopen_questions(work, id);
        Reply::Done
    }

    /// Undoes some rows, those of the newest change first.
    pub fn continue_undo(&mut self, work: &mut Work) {
        let mut left = UNDONE_PER_COMMAND_MAX;
        while left > 0
            && let Some(&id) = self.data.changes.undoing.last()
        {
            let rows = self.data.changes_mut().take_rows(id, left);
            left = left.saturating_sub(rows.len().max(1));
            let change = self.data.changes.by_id.get(&id);
            let by = change.and_then(|change| change.undo.as_ref()?.by.clone());
            work.with_token(by, |work| self.undo_rows(work, id, rows));
            if !self.data.changes.undoing.contains(&id) {
                self.data.changes_mut().wake_before(id);
            }
        }
    }

    fn undo_rows(&mut self, work: &mut Work, id: u64, rows: Vec<UndoRow>) {
        let Some(change) = self.data.changes.by_id.get(&id) else { return };
        let (mut undo, mut waiting) = (change.undo.clone().unwrap_or_default(), Vec::new());
        // The undo of a receipt ends at once, because its reference is put back as a whole.
        let may_wait = change.header.kind != ChangeKind::Receipt;
        let mut ordered = OrderedUnits::new();
        for retained in rows {
            let (named, row) = (retained.named(id), retained.renamed(&self.data.names.renames, id));
            match self.obstacle(&named, &row) {
                Some(reason) if may_wait => {
                    undo.waits.add(reason);
                    waiting.push(retained);
                }
                Some(reason) => undo.stays.add(reason),
                None => self
                    .undo_row(work, id, &named, row, &mut ordered)
                    .unwrap_or_else(|reason| undo.stays.add(reason)),
            }
        }
        self.data.changes_mut().let_wait(id, waiting);
        if let Some(change) = self.data.changes_mut().get_mut(id) {
            change.undo = Some(undo);
        }
    }

    /// Says what has overruled a row since.
    fn obstacle(&self, named: &SkuAt, row: &UndoRow) -> Option<String> {
        match row {
            UndoRow::Count { sku, location, .. } => {
                let later = self.data.later_count(named, sku, location)?;
                Some(self.counted_since(sku, location, later))
            }
            UndoRow::Edited(edited) => self.data.sku_row_obstacle(edited),
            UndoRow::Mapped(mapped) => self.data.remapped(mapped),
            UndoRow::Policies { policies, .. } if *policies != self.data.policies => {
                Some("the policies were changed again since".into())
            }
            _ => None,
        }
    }

    fn counted_since(&self, sku: &str, location: &str, later: u64) -> String {
        if self.data.changes.by_id.get(&later).is_some_and(|later| later.header.action.is_none()) {
            alloc::format!("{sku:?} at {location}: change {later} has counted it since")
        } else {
            alloc::format!("{sku:?} at {location}: it was counted since")
        }
    }

    fn undo_row(
        &mut self,
        work: &mut Work,
        change: u64,
        named: &SkuAt,
        row: UndoRow,
        ordered: &mut OrderedUnits,
    ) -> Result<(), String> {
        match row {
            UndoRow::Count { sku, location, difference, at, previous } => {
                let (kind, cause) = (MovementKind::Adjustment, alloc::format!("undo:{change}"));
                // A timed import takes an action's count for an ordinary adjustment, so its undo must be one too.
                let own = self.data.changes.by_id.get(&change);
                let is_action = own.is_some_and(|own| own.header.action.is_some());
                let movement = NewMovement {
                    reference: Some(alloc::format!("change {change}")),
                    reason: Some(if is_action { "undo of a count" } else { COUNT_UNDONE }),
                    occurred: Some(at),
                    ..NewMovement::new(work, kind, &sku, 0, &location, &cause)
                        .of_amount(-difference)
                };
                let first = work.effects.movements.len();
                let recorded = self.undo_count(work, named, &movement, previous);
                if is_action && let Some(line) = work.effects.movements.get_mut(first) {
                    line.corrects = Some(Box::new(Occurrence::new(&named.name, change, at)));
                }
                recorded.map_err(|rejection| {
                    alloc::format!("{sku:?} at {location}: {}", rejection.reason())
                })
            }
            UndoRow::Moved(moved) => self.undo_moved(work, change, named, &moved, ordered),
            UndoRow::Receipt { reference, previous } => {
                self.undo_receipt(&reference, previous);
                Ok(())
            }
            UndoRow::Status { sku, previous } => {
                self.check_edit(&sku, &previous).map(|()| self.edit(work, &sku, &previous))
            }
            UndoRow::Setting(setting) => self.undo_setting(work, change, &setting),
            UndoRow::Returned(taken) => self.undo_return(work, change, &taken),
            UndoRow::Renamed { from, into } => self.undo_rename(work, change, from, into),
            UndoRow::Document(undo) => {
                self.undo_document(work, *undo);
                Ok(())
            }
            UndoRow::Edited(edited) => self.undo_edited(work, &edited),
            UndoRow::Live { channel } => self.set_shadow(work, &channel, true).map(drop),
            UndoRow::Mapped(mapped) => self.undo_mapped(work, mapped),
            UndoRow::Policies { previous, .. } => match self.put_policies(work, previous, None) {
                Reply::Rejected(reason) => Err(reason),
                _ => Ok(()),
            },
        }
    }

    /// Undoes a person's return. Units that the shop has restocked too stay in stock.
    fn undo_return(
        &mut self,
        work: &mut Work,
        change: u64,
        taken: &TakenReturn,
    ) -> Result<(), String> {
        let offsets = self.withdraw_return(taken).ok_or("the order of the return is forgotten")?;
        let mut result = Ok(());
        for mut moved in offsets.into_iter().chain(taken.movements.iter().cloned()) {
            let named = SkuAt { name: moved.sku.as_str().into(), index: change };
            self.data.names.renames.follow(&mut moved.sku, change);
            let undone = self.undo_moved(work, change, &named, &moved, &mut OrderedUnits::new());
            result = result.and(undone);
        }
        result
    }

    fn undo_rename(
        &mut self,
        work: &mut Work,
        change: u64,
        from: String,
        into: String,
    ) -> Result<(), String> {
        let renames = &self.data.names.renames;
        if renames.since(&into, change) != into {
            return Err(alloc::format!("{into:?}: it was renamed or merged since"));
        } else if renames.last() == work.stamp.index {
            // Renames are ordered by their log index, so a command can make only one.
            return Err(alloc::format!("{into:?}: rename it to {from:?} yourself"));
        }
        self.merge_sku(work, &SkuMerge { from: into, into: from, is_rename: true })
    }

    /// Puts a receipt back as it was before a change.
    fn undo_receipt(&mut self, reference: &str, mut previous: Receipt) {
        previous.retained_until =
            self.data.changes.receipt(reference).unwrap_or_default().retained_until;
        self.data.changes_mut().put_receipt(reference, &previous);
    }

    /// The committed units of a level that belong to no order.
    fn unordered_units(&self, sku: &str, location: &str, ordered: &mut OrderedUnits) -> Amount {
        let level = self.data.level(sku, location).unwrap_or_default();
        let ordered = ordered.entry(sku.into()).or_insert_with(|| {
            let open: Vec<u64> = self.order_index.ranks(OrderSet::OpenOf(sku), None).collect();
            let all = self.data.ordered_units(&open).into_iter();
            all.filter_map(|((line_sku, at), units)| (line_sku == sku).then_some((at, units)))
                .collect()
        });
        let of_orders = ordered.get(location).copied().unwrap_or_default();
        level.exact_committed() - of_orders
    }

    /// Records the opposite of a movement. Of a sale, a transfer or incoming units, only the part
    /// that is still open is reversed. An error names what stays, and may follow a partial undo.
    fn undo_moved(
        &mut self,
        work: &mut Work,
        change: u64,
        named: &SkuAt,
        moved: &Moved,
        ordered: &mut OrderedUnits,
    ) -> Result<(), String> {
        use MovementKind::{Adjustment, Cancellation, Incoming, Sale};
        let Moved { kind, sku, quantity, location, .. } = moved;
        let (units, here) = (*quantity, location.as_str());
        let there = moved.to_location.as_deref().unwrap_or(here);
        let on_the_way = |at| self.data.incoming(sku, at, moved.reference.as_deref().unwrap_or(""));
        let left = match kind {
            Sale => self.unordered_units(sku, here, ordered),
            Incoming => on_the_way(here).into(),
            MovementKind::Transfer => on_the_way(there).into(),
            _ => units,
        };
        let back = if units > 0 { left.clamp(Amount::ZERO, units) } else { units };
        let arrived = Amount::from(moved.arrived);
        let opposites: &[(MovementKind, Amount, &str)] = match kind {
            Sale => &[(Cancellation, back, here)],
            Cancellation => &[(Sale, back, here)],
            MovementKind::Fulfilment => &[(Adjustment, back, here), (Sale, back, here)],
            MovementKind::Receipt => &[(Adjustment, -back, here), (Incoming, arrived, here)],
            Incoming => &[(Incoming, -back, here)],
            MovementKind::Transfer => &[(Incoming, -back, there), (Adjustment, back, here)],
            _ => &[(Adjustment, -back, here)],
        };
        let (cause, reason) =
            (alloc::format!("undo:{change}"), alloc::format!("undo of change {change}"));
        let unplaced = || Occurrence::new(&named.name, named.index, moved.at);
        let (occurrence, mut count) = (moved.occurrence.clone().unwrap_or_else(unplaced), None);
        for (kind, amount, location) in opposites {
            if *amount == 0 {
                continue;
            }
            let movement = NewMovement {
                reference: moved.reference.clone(),
                reason: Some(&reason),
                occurred: Some(moved.at),
                ..NewMovement::new(work, *kind, sku, 0, location, &cause).of_amount(*amount)
            };
            let recorded = if *kind == Adjustment {
                self.correct(work, &movement, &occurrence).map(|later| count = later)
            } else {
                self.record_and_observe(work, &movement)
            };
            recorded.map_err(|rejection| {
                alloc::format!("{sku:?} at {location}: {}", rejection.reason())
            })?;
        }
        self.undo_departure(work, moved, back.floor());
        if back != units {
            let what = if *kind == Sale { "been shipped or cancelled" } else { "arrived" };
            let gone = units - back;
            return Err(alloc::format!("{sku:?} at {here}: {gone} of {units} have {what} since"));
        }
        if let Some(key) = &moved.key {
            self.data.forget_movement(key);
            if *kind == MovementKind::Receipt
                && let Some(reference) = moved.reference.as_ref()
            {
                self.data.changes_mut().record_single(
                    work.stamp.now,
                    [reference, sku, here],
                    -units.floor(),
                );
            }
        }
        // A movement that only passes from one count to another is no row of the file.
        match count {
            Some(later) if moved.added == 0 => {
                Err(self.counted_since(sku, here, later) + ", so the undo moves no units on hand")
            }
            _ => Ok(()),
        }
    }
}
