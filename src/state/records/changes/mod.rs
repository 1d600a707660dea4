//! Changes: groups of rows that are applied and undone together.
//!
//! A change, such as an imported file, arrives in *pieces*, one per command. Its effects are stored
//! as chunks of *undo rows*. A *final* change has lost these, and cannot be undone. A *feed* is a
//! source that sends stock files repeatedly. A *tick* is a command that continues deferred work.
//!
//! | module | holds |
//! | --- | --- |
//! | `actions` | API requests that are kept as a change |
//! | `settings` | settings that an undo restores |
//! | `documents` | purchase orders and transfers |
//! | `receipts` | expected and arrived goods |
//! | `listings`, `skus` | rows that edit the listings or the data of a SKU |
//! | `live` | quantities from before a channel went live |
//! | `undo` | the rows that an undo needs |
//! | `feeds` | stock feeds |
//! | `stocktakes` | counts that a team collects |

pub mod actions;
pub mod documents;
pub mod feeds;
pub mod listings;
pub mod live;
pub mod receipts;
pub mod settings;
pub mod skus;
pub mod stocktakes;
pub mod undo;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::policy::Policy;

use crate::changes::actions::{ActionName, Permanence};
use crate::changes::documents::{DocumentCommand, Documents};
use crate::changes::feeds::{FeedEvent, HeldFile, StockFeed};
use crate::changes::listings::SkuListings;
use crate::changes::live::PreviousQuantity;
use crate::changes::receipts::{PurchaseTerms, Receipt, ReceivedLine, SingleReceipts};
use crate::changes::skus::SkuRow;
use crate::changes::undo::{CountedLevel, UndoRow, WAITING};
use crate::collections::Visitor;
use crate::collections::buckets::Buckets;
use crate::collections::dedup::Expiring;
use crate::command::movements::MovementRequest;
use crate::limits::{CHANGE_KEEP_MS, UNDO_BYTES_MAX, UNDO_REASONS_MAX};
use crate::{Id, Key, Millis, Packed};

/// A step of a change or of a feed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum ChangeStep {
    /// Begins a change, or goes on with an unfinished one of the same content.
    Begin(ChangeHeader),
    /// Carries out rows of a change.
    Piece {
        change: u64,
        /// The rows of the change up to the end of this piece. The piece with the last row finishes the change.
        through: u64,
        rows: ChangeRows,
    },
    /// Undoes a change. Ticks go on with the work that is too much for one command.
    Undo(u64),
    /// An event of the feed with this name.
    Feed(String, FeedEvent),
    /// Begins the change that applies a stocktake, or goes on with it.
    ApplyStocktake(stocktakes::StocktakeApproval, ChangeHeader),
    /// Acts on a purchase order or a transfer, as one whole change.
    Document(Box<DocumentCommand>),
    /// Gives a reference of release 0.4 its transfers from the history. It is no change.
    ClassifyDocument(String, Vec<documents::LineDeparture>),
}

/// The rows of one piece.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum ChangeRows {
    /// Counts.
    Levels(Vec<CountedLevel>),
    /// Movements, each booked once by its id.
    Movements(Vec<MovementRequest>),
    /// The totals of one delivery of goods.
    Receipt {
        /// The purchase order.
        reference: String,
        /// The name of a part delivery, or empty.
        delivery: String,
        /// The lines. Other lines of the reference stay as they are.
        lines: Vec<ReceivedLine>,
    },
    /// Listings to add or change.
    Listings(Vec<SkuListings>),
    /// New policies, as in [`Command::PutPolicies`](crate::command::Command::PutPolicies).
    Policies {
        policies: Vec<Policy>,
        /// The version that they replace.
        replaces: Option<u64>,
    },
    /// Texts of SKUs, or components of kits.
    Skus(Vec<SkuRow>),
    /// Quantities that a channel shows before it goes live.
    Quantities {
        /// The number of the piece, from 0.
        chunk: u32,
        rows: Vec<PreviousQuantity>,
    },
    /// The end of the shadow mode of the channel that the change is named after.
    Live {
        /// The pieces of quantities before it.
        chunks: u32,
    },
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ChangeKind {
    /// Counted levels.
    #[default]
    Levels,
    /// Movements of any kind.
    Movements,
    /// Goods that arrived under a reference.
    Receipt,
    /// A mapping.
    Listings,
    /// New policies.
    Policies,
    /// Texts of SKUs.
    Skus,
    /// Components of kits.
    Kits,
    /// A channel goes live.
    Live,
    /// Settings, and other actions that every reader may see.
    Settings,
    /// Actions on people, credentials and the cluster. Only administrators see them.
    Administration,
}

/// The description of a change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeHeader {
    pub kind: ChangeKind,
    /// Its name for people, such as that of its file.
    pub name: String,
    /// Hash of its content, or of the key of an action.
    pub digest: Key,
    pub rows: u64,
    /// The feed that sent it.
    pub feed: Option<String>,
    /// The first references under which it receives goods.
    pub references: Vec<String>,
    /// Its effect in a sentence, by its preview.
    pub summary: String,
    /// True if it moves no units.
    pub is_idle: bool,
    /// The SKUs that it creates. They stay if it is undone.
    pub new_skus: u64,
    /// Why it is large, if it is.
    pub large: Option<String>,
    /// For a receipt: the terms of its purchase order, also those from earlier files.
    #[serde(with = "formats::since_4")]
    pub terms: PurchaseTerms,
    /// Set for an action, which has requests instead of pieces.
    #[serde(with = "formats::since_5")]
    pub action: Option<ActionName>,
}

/// A change that was begun.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    pub header: ChangeHeader,
    /// The token that made it.
    pub by: Option<String>,
    /// When it was begun.
    pub at: Millis,
    /// When its last piece came.
    pub touched: Millis,
    /// The rows that were carried out or refused.
    pub through: u64,
    /// The rows that were refused since it was last begun.
    pub refused: u64,
    /// The pieces that wait to be undone.
    pub chunks: u32,
    /// The pieces of rows that wait for the undo of a later change.
    pub waiting: u32,
    /// The size of both.
    pub bytes: u64,
    /// True if it cannot be undone: it is a permanent action, or its pieces were dropped to make room.
    pub is_final: bool,
    /// Set once somebody undoes it. The undo is finished when no piece is left.
    pub undo: Option<Undo>,
    /// Set for an action that never had an undo.
    #[serde(with = "formats::since_5")]
    pub permanence: Option<Permanence>,
}

/// The undo of a change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Undo {
    /// The token that asked for it.
    pub by: Option<String>,
    pub at: Millis,
    /// The log index of that request.
    pub index: u64,
    /// The rows that cannot be undone.
    pub stays: RetainedRows,
    /// The rows that can be undone once the later change that has overruled them is undone.
    pub waits: RetainedRows,
}

/// Rows that an undo has left as they are.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetainedRows {
    pub rows: u64,
    /// The first ones, each with its reason.
    pub reasons: Vec<String>,
}

impl RetainedRows {
    /// Counts a row. Only the reasons of the first rows are kept.
    pub fn add(&mut self, reason: String) {
        self.rows += 1;
        self.reasons.extend((self.reasons.len() < UNDO_REASONS_MAX).then_some(reason));
    }
}

impl Change {
    /// Returns true once all its rows have come.
    #[must_use]
    pub const fn is_finished(&self) -> bool {
        self.through >= self.header.rows
    }
}

/// The changes of the last 90 days, the receipts and the feeds.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Changes {
    /// Changes by id: the log index at which each was begun.
    pub by_id: Arc<BTreeMap<u64, Change>>,
    /// The undo rows of each chunk, by change and chunk number.
    chunks: Buckets<(u64, u32), Packed<Vec<UndoRow>>>,
    /// The size of all pieces.
    pub bytes: u64,
    /// Changes whose undo is not finished.
    pub undoing: BTreeSet<u64>,
    /// Receipts and purchase orders, by reference.
    pub receipts: Expiring<Id, Packed<Receipt>>,
    /// The units that requests have received, by reference, SKU and location.
    pub singles: Expiring<Id, SingleReceipts>,
    /// Stock feeds, by name.
    pub feeds: Arc<BTreeMap<String, StockFeed>>,
    /// The files that wait for a person, by feed.
    pub held: Buckets<Id, HeldFile>,
    /// The quantities of channels before they went live, by change and piece. They count in `bytes`.
    #[serde(with = "formats::since_3")]
    quantities: Buckets<(u64, u32), Packed<Vec<PreviousQuantity>>>,
    /// Stocktakes by id.
    #[serde(with = "formats::since_5")]
    pub stocktakes: Arc<BTreeMap<u64, stocktakes::Stocktake>>,
    /// Purchase orders and transfers, by reference.
    #[serde(with = "formats::since_5")]
    pub documents: Documents,
}

impl Changes {
    /// The changes by id, oldest first.
    #[must_use]
    pub fn by_id(&self) -> &BTreeMap<u64, Change> {
        &self.by_id
    }

    /// Returns true while ticks have an undo to go on with.
    #[must_use]
    pub fn is_undoing(&self) -> bool {
        !self.undoing.is_empty()
    }

    /// The change with this id. Copies the table if a snapshot shares it.
    pub fn get_mut(&mut self, id: u64) -> Option<&mut Change> {
        Arc::make_mut(&mut self.by_id).get_mut(&id)
    }

    /// Stores undo rows as the change's next chunk, unless the change is final.
    pub fn keep(&mut self, id: u64, rows: &Vec<UndoRow>) {
        let existing = Arc::make_mut(&mut self.by_id).get_mut(&id);
        let Some(change) = existing.filter(|change| !change.is_final && !rows.is_empty()) else {
            return;
        };
        let chunk = Packed::new(rows);
        let bytes = chunk.size();
        self.chunks.insert((id, change.chunks), chunk);
        (change.chunks, change.bytes) = (change.chunks + 1, change.bytes + bytes);
        self.bytes += bytes;
        self.make_room();
    }

    /// Counts the bytes of all pieces again.
    pub fn recount_bytes(&mut self) {
        let mut sizes = BTreeMap::<u64, u64>::new();
        let rows = self.chunks.iter().map(|((id, _), chunk)| (*id, chunk.size()));
        let quantities = self.quantities.iter().map(|((id, _), chunk)| (*id, chunk.size()));
        for (id, size) in rows.chain(quantities) {
            *sizes.entry(id).or_default() += size;
        }
        self.bytes = sizes.values().sum();
        for (id, change) in Arc::make_mut(&mut self.by_id) {
            change.bytes = sizes.get(id).copied().unwrap_or(0);
        }
    }

    /// If there is no room, the oldest changes lose their undo, those of feeds first.
    pub fn make_room(&mut self) {
        while self.bytes > UNDO_BYTES_MAX
            && let Some(oldest) = self
                .oldest(|change| change.bytes > 0 && (change.undo.is_none() || change.chunks == 0))
        {
            self.make_final(oldest);
        }
    }

    /// The oldest change that matches `is_meant`. Changes from feeds come before all others.
    pub fn oldest(&self, is_meant: impl Fn(&Change) -> bool) -> Option<u64> {
        let meant = self.by_id.iter().filter(|(_, change)| is_meant(change));
        meant.min_by_key(|(_, change)| change.header.feed.is_none()).map(|(id, _)| *id)
    }

    fn make_final(&mut self, id: u64) {
        self.drop_quantities(id, 0);
        let Some(change) = Arc::make_mut(&mut self.by_id).get_mut(&id) else { return };
        let waiting = WAITING..WAITING + core::mem::take(&mut change.waiting);
        for chunk in (0..core::mem::take(&mut change.chunks)).chain(waiting) {
            self.chunks.remove(&(id, chunk));
        }
        self.bytes -= core::mem::take(&mut change.bytes);
        change.is_final = true;
    }

    /// Removes a change with its undo rows.
    pub fn forget(&mut self, id: u64) {
        self.make_final(id);
        self.detach_stocktake(id);
        self.undoing.remove(&id);
        Arc::make_mut(&mut self.by_id).remove(&id);
    }

    /// Forgets the oldest change, if its time is over, and old receipts.
    pub fn expire(&mut self, now: Millis) {
        if let Some((id, change)) = self.by_id.first_key_value()
            && change.at + CHANGE_KEEP_MS <= now
            && !self.undoing.contains(id)
        {
            self.forget(*id);
        }
        self.receipts.expire(now, |receipt| receipt.get().retained_until);
        self.documents.expire(now, |document| document.retained_until(now));
        self.singles.expire(now, |singles| singles.retained_until);
    }

    /// Passes the tables to a visitor, for the digest of the state.
    pub fn visit(&self, visitor: &mut impl Visitor) {
        self.visit_stocktakes(visitor);
        if !self.by_id.is_empty() || !self.feeds.is_empty() {
            visitor.part("changes", &(&self.by_id, &self.undoing, &self.feeds));
        }
        for (n, writes, entries) in self.chunks.buckets() {
            visitor.bucket("undo", n, writes, &entries);
        }
        for (n, writes, entries) in self.receipts.entries().buckets() {
            visitor.bucket("receipts", n, writes, &entries);
        }
        for (n, writes, entries) in self.singles.entries().buckets() {
            visitor.bucket("single receipts", n, writes, &entries);
        }
        for (n, writes, entries) in self.documents.entries().buckets() {
            visitor.bucket("documents", n, writes, &entries);
        }
        for (n, writes, entries) in self.held.buckets() {
            visitor.bucket("held files", n, writes, &entries);
        }
        for (n, writes, entries) in self.quantities.buckets() {
            visitor.bucket("former quantities", n, writes, &entries);
        }
    }
}

impl Changes {
    /// The earlier change that this header would repeat: it has the same content, and is not undone. A file of levels
    /// is a repeat only if no other stock file and no undo came in between. For a feed, only its own files count.
    #[must_use]
    pub fn last_like(&self, header: &ChangeHeader) -> Option<(u64, &Change)> {
        let is_same = |change: &Change| change.header.digest == header.digest;
        let is_stock = |change: &Change| {
            matches!(
                change.header.kind,
                ChangeKind::Levels | ChangeKind::Movements | ChangeKind::Receipt
            )
        };
        let follows = |change: &Change| match (header.kind, &header.feed) {
            (ChangeKind::Levels, None) => is_stock(change) && change.header.action.is_none(),
            (ChangeKind::Levels, feed) => change.header.feed == *feed,
            _ => is_same(change),
        };
        let (id, last) = self.by_id.iter().rfind(|(_, change)| follows(change))?;
        let is_undone_since = |change: &Change| {
            follows(change) && change.undo.as_ref().is_some_and(|undo| undo.index > *id)
        };
        (is_same(last) && !self.by_id.values().any(is_undone_since)).then_some((*id, last))
    }
}

impl ChangeRows {
    /// The number of rows. Policies and going live count as one.
    #[must_use]
    pub fn count(&self) -> usize {
        match self {
            Self::Levels(rows) => rows.len(),
            Self::Movements(rows) => rows.len(),
            Self::Receipt { lines, .. } => lines.len(),
            Self::Listings(rows) => rows.len(),
            Self::Skus(rows) => rows.len(),
            Self::Quantities { rows, .. } => rows.len(),
            Self::Policies { .. } | Self::Live { .. } => 1,
        }
    }
}
