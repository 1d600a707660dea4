//! Undoes a change: books the opposite of each of its rows, the last one first. All that happened since stays.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::counts::{COUNT_UNDONE, WAS_COUNTED};
use super::listings::SkuListing;
use super::{ChangeKind, LevelCount, Receipt, Undo};
use crate::booking::Booking;
use crate::ledger::{Movement, MovementKind};
use crate::limits::{UNDO_REASONS_MAX, UNDONE_PER_COMMAND_MAX};
use crate::machine::{State, Work};
use crate::policy::Policy;
use crate::{Id, Key, Millis, Reply};

/// Something that a change did.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum UndoRow {
    /// It set a level to a count of the time `at`.
    Count {
        sku: String,
        location: String,
        difference: i64,
        at: Millis,
        former: Option<LevelCount>,
    },
    Moved(Moved),
    /// It changed the totals of a reference.
    Receipt {
        reference: String,
        former: Receipt,
    },
    Listed(SkuListing),
    /// It removed or altered a listing, whose id then stood for `holder`.
    Unlisted {
        listing: SkuListing,
        holder: Option<Id>,
    },
    Policies {
        former: Vec<Policy>,
        policies: Vec<Policy>,
    },
}

/// The part of a [`Movement`] that its opposite needs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Moved {
    kind: MovementKind,
    sku: String,
    quantity: i64,
    location: String,
    to_location: Option<String>,
    reference: Option<String>,
    arrived: i64,
    /// When it happened. Its opposite has the same time, so that a count has both or neither.
    at: Millis,
    /// Hash of its id, which the undo frees.
    key: Option<Key>,
}

impl UndoRow {
    pub(super) fn of(movement: &Movement, key: Option<Key>) -> Self {
        Self::Moved(Moved {
            kind: movement.kind,
            sku: movement.sku.clone(),
            quantity: movement.quantity,
            location: movement.location.clone(),
            to_location: movement.to_location.clone(),
            reference: movement.reference.clone(),
            arrived: movement.arrived,
            at: movement.occurred.unwrap_or(movement.time),
            key,
        })
    }

    /// The movements of a command from the number `first` on. Those that a count took back are the count's.
    pub(super) fn of_movements(work: &Work, first: usize, key: Option<Key>) -> Vec<Self> {
        let movements = work.effects.movements.iter().skip(first);
        let own = movements.filter(|movement| movement.reason.as_deref() != Some(WAS_COUNTED));
        own.map(|movement| Self::of(movement, key)).collect()
    }
}

impl State {
    /// Begins an undo. A second request for it changes nothing.
    pub(super) fn begin_undo(&mut self, work: &mut Work, id: u64) -> Reply {
        let changes = &mut self.data.changes;
        let Some(change) = changes.known.get(&id) else {
            return Reply::Rejected(alloc::format!("there is no change {id}"));
        };
        if change.undo.is_some() {
            return Reply::Done;
        } else if change.is_final {
            return Reply::Rejected(alloc::format!(
                "change {id} cannot be undone any more: later changes needed the room"
            ));
        }
        let references = change.header.references.iter();
        let mut receipts = references.filter_map(|reference| changes.receipt(reference));
        if change.header.kind == ChangeKind::Receipt
            && let Some(later) = receipts.find(|receipt| receipt.change > id)
        {
            return Reply::Rejected(alloc::format!(
                "change {} has changed the same receipt since: undo that first",
                later.change
            ));
        }
        let (by, at, index) = (work.token.clone(), work.stamp.now, work.stamp.index);
        if let Some(change) = changes.get_mut(id) {
            change.undo = Some(Undo { by, at, index, ..Undo::default() });
        }
        changes.undoing.insert(id);
        self.continue_undo(work);
        Reply::Done
    }

    /// Undoes some rows of the newest change that is being undone. Returns false if there is none.
    pub(crate) fn continue_undo(&mut self, work: &mut Work) -> bool {
        let changes = &mut self.data.changes;
        let Some(&id) = changes.undoing.last() else { return false };
        let mut rows = Vec::new();
        while rows.len() < UNDONE_PER_COMMAND_MAX
            && let Some(change) = changes.get_mut(id).filter(|change| change.pieces > 0)
        {
            change.pieces -= 1;
            let place = (id, change.pieces);
            let piece = changes.pieces.remove(&place);
            rows.extend(piece.iter().flat_map(|piece| piece.get().into_iter().rev()));
        }
        let change = changes.known.get(&id);
        let by = change.and_then(|change| change.undo.as_ref()?.by.clone());
        if change.is_none_or(|change| change.pieces == 0) {
            changes.bytes -= changes.get_mut(id).map_or(0, |of| core::mem::take(&mut of.bytes));
            changes.undoing.remove(&id);
        }
        let reasons = work.with_token(by, |work| self.undo_rows(work, id, rows));
        if let Some(undo) = self.data.changes.get_mut(id).and_then(|change| change.undo.as_mut()) {
            undo.kept += u64::try_from(reasons.len()).unwrap_or(0);
            undo.reasons.extend(reasons);
            undo.reasons.truncate(UNDO_REASONS_MAX);
        }
        true
    }

    /// Returns why some rows stay. A row that a later count has overruled goes to the change of that count, whose undo
    /// then takes back both. The goods of a receipt stay for good, because its reference keeps them.
    fn undo_rows(&mut self, work: &mut Work, id: u64, rows: Vec<UndoRow>) -> Vec<String> {
        let kind = self.data.changes.known.get(&id).map(|change| change.header.kind);
        let (mut reasons, mut passed) = (Vec::new(), BTreeMap::<u64, Vec<UndoRow>>::new());
        for row in rows {
            let (sku, location, at) = match &row {
                UndoRow::Count { sku, location, .. } => (sku, location, 0),
                UndoRow::Moved(of) if of.kind.changes_on_hand() => (&of.sku, &of.location, of.at),
                _ => {
                    reasons.extend(self.undo_row(work, id, row).err());
                    continue;
                }
            };
            match self.overruling(id, sku, location, at) {
                None => reasons.extend(self.undo_row(work, id, row).err()),
                Some(later) if self.data.changes.known.contains_key(&later) => {
                    reasons.push(alloc::format!(
                        "{sku:?} at {location}: change {later} has counted it since"
                    ));
                    if kind != Some(ChangeKind::Receipt) {
                        passed.entry(later).or_default().push(row);
                    }
                }
                Some(_) => {
                    reasons.push(alloc::format!("{sku:?} at {location}: it was counted since"));
                }
            }
        }
        for (later, mut rows) in passed {
            rows.reverse();
            self.data.changes.keep(later, &rows);
        }
        reasons
    }

    fn undo_row(&mut self, work: &mut Work, change: u64, row: UndoRow) -> Result<(), String> {
        match row {
            UndoRow::Count { sku, location, difference, at, former } => {
                let count =
                    self.stock_mut(&sku).levels.entry(location.as_str().into()).count.take();
                // A row that was passed to this change has put an earlier count back.
                let former = count.filter(|count| count.index < change).or(former);
                let (kind, cause) = (MovementKind::Adjustment, alloc::format!("undo:{change}"));
                let booking = Booking {
                    reference: Some(alloc::format!("change {change}")),
                    reason: Some(COUNT_UNDONE),
                    occurred: Some(at),
                    ..Booking::new(work, kind, &sku, -difference, &location, &cause)
                };
                let booked =
                    if difference == 0 { Ok(()) } else { self.book_and_hear(work, &booking) };
                self.stock_mut(&sku).levels.entry(location.as_str().into()).count = former;
                booked.map_err(|refusal| {
                    alloc::format!("{sku:?} at {location}: {}", refusal.reason())
                })
            }
            UndoRow::Moved(moved) => self.undo_moved(work, change, &moved),
            UndoRow::Receipt { reference, mut former } => {
                let now = self.data.changes.receipt(&reference).unwrap_or_default();
                for ((sku, location), line) in now.lines {
                    let at = line.arrived.values().map(|of| of.at).max().unwrap_or(0);
                    // Otherwise the same file would receive the units that stay once more.
                    if line.total() > 0 && self.overruling(change, &sku, &location, at).is_some() {
                        former.lines.entry((sku, location)).or_default().arrived = line.arrived;
                    }
                }
                former.kept_until = now.kept_until;
                self.data.changes.put_receipt(&reference, &former);
                Ok(())
            }
            UndoRow::Listed(listing) => {
                self.undo_listed(work, &listing);
                Ok(())
            }
            UndoRow::Unlisted { listing, holder } => {
                self.undo_unlisted(work, listing, holder.as_ref())
            }
            UndoRow::Policies { policies, .. } if policies != self.data.policies => {
                Err("the policies were changed again since".into())
            }
            UndoRow::Policies { former, .. } => match self.put_policies(work, former, None) {
                Reply::Rejected(why) => Err(why),
                _ => Ok(()),
            },
        }
    }

    /// The index of a later count that has what happened at a time. It is right, whatever the ledger had before it.
    fn overruling(&self, change: u64, sku: &str, location: &str, at: Millis) -> Option<u64> {
        let count = self.data.standing_count(sku, location)?;
        (count.index > change && (!count.is_timed || at <= count.at)).then_some(count.index)
    }

    fn undo_moved(&mut self, work: &mut Work, change: u64, moved: &Moved) -> Result<(), String> {
        use MovementKind::{Adjustment, Cancellation, Incoming, Sale};
        let Moved { kind, sku, quantity, location, .. } = moved;
        let (units, here) = (*quantity, location.as_str());
        let there = moved.to_location.as_deref().unwrap_or(here);
        let on_the_way = |at| self.data.incoming(sku, at, moved.reference.as_deref().unwrap_or(""));
        let committed = self.data.level(sku, here).map_or(0, |level| level.committed);
        let left = match kind {
            Sale => committed,
            Incoming => on_the_way(here),
            MovementKind::Transfer => on_the_way(there),
            _ => units,
        };
        let back = if units > 0 { left.clamp(0, units) } else { units };
        let opposites: &[(MovementKind, i64, &str)] = match kind {
            Sale => &[(Cancellation, back, here)],
            Cancellation => &[(Sale, back, here)],
            MovementKind::Fulfilment => &[(Adjustment, back, here), (Sale, back, here)],
            MovementKind::Receipt => &[(Adjustment, -back, here), (Incoming, moved.arrived, here)],
            Incoming => &[(Incoming, -back, here)],
            MovementKind::Transfer => &[(Incoming, -back, there), (Adjustment, back, here)],
            _ => &[(Adjustment, -back, here)],
        };
        let (cause, reason) =
            (alloc::format!("undo:{change}"), alloc::format!("undo of change {change}"));
        for (kind, units, location) in opposites.iter().filter(|(_, units, _)| *units != 0) {
            let booking = Booking {
                reference: moved.reference.clone(),
                reason: Some(&reason),
                occurred: Some(moved.at),
                ..Booking::new(work, *kind, sku, *units, location, &cause)
            };
            self.book_and_hear(work, &booking)
                .map_err(|refusal| alloc::format!("{sku:?} at {location}: {}", refusal.reason()))?;
        }
        if back != units {
            let what = if *kind == Sale { "been shipped or cancelled" } else { "arrived" };
            return Err(alloc::format!(
                "{sku:?} at {here}: {} of {units} have {what} since",
                units - back
            ));
        }
        if let Some(key) = &moved.key {
            self.data.booked.remove(key);
        }
        Ok(())
    }
}
