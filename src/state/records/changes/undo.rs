//! The rows that an undo needs, and the levels that a change has counted.
//!
//! A *change* is a set of movements or settings that are made and undone together, such as an
//! import. It stores an `UndoRow` for each effect, in numbered chunks. A *turn* is one pass of the
//! undo over those rows, last row first, and may span several commands.
//!
//! A row *waits* if something later has overruled it, such as a newer count of its level: undoing
//! the row would spoil the newer value. Waiting rows get another turn whenever the undo of a later
//! change ends its own.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::movement::MovementKind;
use types::policy::Policy;

use crate::changes::actions::TakenReturn;
use crate::changes::documents::DocumentUndo;
use crate::changes::listings::Mapped;
use crate::changes::receipts::Receipt;
use crate::changes::settings::{ChangedSetting, Setting};
use crate::changes::skus::Edited;
use crate::changes::{Changes, RetainedRows};
use crate::ledger::{LevelCount, Movement, Occurrence, SkuAt};
use crate::skus::SkuEdit;
use crate::skus::renames::Renames;
use crate::{Amount, Key, Millis, Packed};

/// The number of a change's first chunk of waiting rows. Its other chunks are numbered from 0.
pub const WAITING: u32 = 1 << 31;

/// Something that a change did.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum UndoRow {
    /// It set a level to a count of the time `at`.
    Count {
        sku: String,
        location: String,
        difference: Amount,
        at: Millis,
        previous: Option<LevelCount>,
    },
    /// It recorded a movement.
    Moved(Moved),
    /// It changed the totals of a reference.
    Receipt { reference: String, previous: Receipt },
    /// It changed the listings of a SKU.
    Mapped(Mapped),
    /// It replaced all policies.
    Policies { previous: Vec<Policy>, policies: Vec<Policy> },
    /// It edited a SKU.
    Edited(Box<Edited>),
    /// It ended the shadow mode of a channel.
    Live { channel: String },
    /// It took goods back from an order.
    Returned(Box<TakenReturn>),
    /// It renamed a SKU.
    Renamed { from: String, into: String },
    /// It archived a SKU, ended the tracking of its stock, or did the opposite.
    Status { sku: String, previous: SkuEdit },
    /// It changed a purchase order or a transfer.
    Document(Box<DocumentUndo>),
    /// It changed a setting.
    Setting(Box<ChangedSetting>),
}

/// The part of a [`Movement`] that its opposite needs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Moved {
    pub kind: MovementKind,
    pub sku: String,
    /// An adjustment, or the movement of a kit's component, can have a part of a unit.
    pub quantity: Amount,
    pub location: String,
    pub to_location: Option<String>,
    pub reference: Option<String>,
    /// For a receipt, the units that it took off the incoming units of its reference.
    pub arrived: i64,
    /// When it happened. Its opposite has the same time, so that a count has both or neither.
    pub at: Millis,
    /// Hash of its id, which the undo frees.
    pub key: Option<Key>,
    /// The log index at which the row was added to an earlier change; otherwise 0.
    pub added: u64,
    /// `None` if it leaves the units on hand as they are, or before release 0.4.
    #[serde(with = "formats::since_4")]
    pub occurrence: Option<Occurrence>,
}

impl UndoRow {
    /// The SKU of a count or a movement, as the change knew it. Other rows have an empty name.
    #[must_use]
    pub fn named(&self, change: u64) -> SkuAt {
        let (name, added) = match self {
            Self::Count { sku, .. } => (sku.as_str(), 0),
            Self::Moved(moved) => (moved.sku.as_str(), moved.added),
            _ => ("", 0),
        };
        SkuAt { name: name.into(), index: change.max(added) }
    }

    /// The row of a change, with the names that its SKUs have today.
    #[must_use]
    pub fn renamed(&self, renames: &Renames, change: u64) -> Self {
        let mut row = self.clone();
        match &mut row {
            Self::Count { sku, .. } | Self::Status { sku, .. } => renames.follow(sku, change),
            Self::Moved(Moved { sku, added, .. }) => renames.follow(sku, change.max(*added)),
            Self::Receipt { previous, .. } => previous.follow(renames),
            Self::Document(undo) => {
                undo.recalled.iter_mut().for_each(|line| renames.follow(&mut line.sku, change));
            }
            Self::Mapped(mapped) => mapped.follow(renames, change),
            Self::Policies { previous, policies } => {
                renames.follow_policies(previous, change);
                renames.follow_policies(policies, change);
            }
            Self::Edited(edited) => edited.follow(renames, change),
            Self::Setting(setting) => {
                for value in [&mut setting.before, &mut setting.after] {
                    if let Setting::BackorderLimit(sku, _) | Setting::Quota(sku, _) = value {
                        renames.follow(sku, change);
                    }
                }
            }
            Self::Live { .. } | Self::Returned(_) | Self::Renamed { .. } => {}
        }
        row
    }

    /// Records the log index at which the row is added to an earlier change. The row's SKU has the name that it had at
    /// that index.
    #[must_use]
    pub const fn added_at(mut self, index: u64) -> Self {
        if let Self::Moved(moved) = &mut self {
            moved.added = index;
        }
        self
    }

    /// The row with the occurrence of its movement.
    #[must_use]
    pub fn placed(mut self, occurrence: Occurrence) -> Self {
        if let Self::Moved(moved) = &mut self {
            moved.occurrence = Some(occurrence);
        }
        self
    }

    /// The row for an adjustment that a count includes, although it was never recorded as a movement.
    pub fn adjusted(sku: &str, location: &str, quantity: impl Into<Amount>, at: Millis) -> Self {
        Self::Moved(Moved {
            kind: MovementKind::Adjustment,
            sku: sku.into(),
            quantity: quantity.into(),
            location: location.into(),
            to_location: None,
            reference: None,
            arrived: 0,
            at,
            key: None,
            added: 0,
            occurrence: None,
        })
    }

    /// The row that undoes a movement. `key` is the hash of the movement's id.
    #[must_use]
    pub fn of(movement: &Movement, key: Option<Key>) -> Self {
        Self::Moved(Moved {
            kind: movement.kind,
            sku: movement.sku.clone(),
            quantity: movement.quantity.into(),
            location: movement.location.clone(),
            to_location: movement.to_location.clone(),
            reference: movement.reference.clone(),
            arrived: movement.arrived,
            at: movement.occurred.unwrap_or(movement.time),
            key,
            added: 0,
            occurrence: None,
        })
    }
}

impl Changes {
    /// Keeps a movement that the count of a change includes, so that the undo of that change books it.
    pub fn keep_absorbed(
        &mut self,
        change: u64,
        sku: &SkuAt,
        location: &str,
        units: Amount,
        occurrence: &Occurrence,
    ) {
        let row = UndoRow::adjusted(&sku.name, location, -units, occurrence.at);
        self.keep(change, &alloc::vec![row.added_at(sku.index).placed(occurrence.clone())]);
    }

    /// Takes the next rows of a change that is being undone, and ends its turn if they are the last.
    pub fn take_rows(&mut self, id: u64, max: usize) -> Vec<UndoRow> {
        let mut rows = Vec::new();
        while rows.len() < max
            && let Some(number) =
                self.by_id.get(&id).and_then(|change| change.chunks.checked_sub(1))
        {
            let chunk = self.chunks.remove(&(id, number));
            let bytes = chunk.as_ref().map_or(0, Packed::size);
            if let Some(change) = self.get_mut(id) {
                (change.chunks, change.bytes) = (number, change.bytes - bytes);
            }
            self.bytes -= bytes;
            rows.extend(chunk.iter().flat_map(|chunk| chunk.get().into_iter().rev()));
        }
        if self.by_id.get(&id).is_none_or(|change| change.chunks == 0) {
            self.undoing.remove(&id);
        }
        rows
    }

    /// Keeps rows that wait, in the order in which they were tried.
    pub fn let_wait(&mut self, id: u64, mut rows: Vec<UndoRow>) {
        rows.reverse();
        let Some(change) = self.get_mut(id) else { return };
        if rows.is_empty() {
            return;
        }
        let chunk = Packed::new(&rows);
        let key = (id, WAITING + change.waiting);
        (change.waiting, change.bytes) = (change.waiting + 1, change.bytes + chunk.size());
        self.bytes += chunk.size();
        self.chunks.insert(key, chunk);
    }

    /// Gives the waiting rows of the changes before this one another turn.
    pub fn wake_before(&mut self, later: u64) {
        let earlier = self.by_id.range(..later).filter(|(_, change)| change.waiting > 0);
        for (id, first, count) in
            earlier.map(|(id, change)| (*id, change.chunks, change.waiting)).collect::<Vec<_>>()
        {
            for n in 0..count {
                if let Some(chunk) = self.chunks.remove(&(id, WAITING + n)) {
                    self.chunks.insert((id, first + count - 1 - n), chunk);
                }
            }
            if let Some(change) = self.get_mut(id) {
                (change.chunks, change.waiting) = (first + count, 0);
                change.undo.iter_mut().for_each(|undo| undo.waits = RetainedRows::default());
            }
            self.undoing.insert(id);
        }
    }
}

/// A row of a count.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CountedLevel {
    /// The id of its movement.
    pub id: String,
    /// The SKU, which may be new.
    pub sku: String,
    pub location: String,
    /// The counted units and those that moved since, less the units on hand when the node looked.
    pub difference: i64,
    /// The index of the level's count when the node looked; 0 if it had none.
    pub seen: u64,
    /// When the units were counted, if somebody stated that.
    pub at: Option<Millis>,
}

/// The earliest count time that includes a movement. Many channels give whole seconds only, so a movement within the
/// second of a count is taken to be later.
#[must_use]
pub fn later_than(occurred: Option<Millis>, recorded: Millis) -> Millis {
    occurred
        .map_or(recorded, |at| (at / 1_000).saturating_add(1).saturating_mul(1_000).min(recorded))
}
