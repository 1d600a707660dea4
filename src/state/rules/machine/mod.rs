//! The [`Engine`] on which all rules run, and the rules about the cluster itself.
//!
//! | module | holds |
//! | --- | --- |
//! | `data`, `chunks` | the replicated data, and its layout in a snapshot |
//! | `ownership` | limits the writes to a table to the area that owns it |
//! | `topics` | the connection to the queue |
//! | `tables`, `summaries` | how full the tables are, and what remains of evicted entries |
//! | `restore` | the changes that a restore from a backup makes |
//! | `identity` | the id of the cluster, and the mark of a copy |
//! | `trust` | invitations, removed nodes, and the rotation of keys |
//! | `invariant` | the invariants, as functions |

pub mod chunks;
pub mod data;
pub mod identity;
pub mod invariant;
mod owned;
pub(crate) mod ownership;
pub mod restore;
pub mod summaries;
pub mod tables;
mod topics;
pub mod trust;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use crate::allocation::shares::{Overlaps, PendingShares};
use crate::command::CheckReport;
use crate::links::catalogue::CatalogueIndex;
use crate::listing::{ListingId, PendingChange};
use crate::machine::data::Data;
use crate::machine::ownership::GuardedData;
use crate::messages::journal::{ChangeJournal, HoldEnds};
use crate::notices::{NoticeEvent, SkuBefore};
use crate::order::{OrderId, OrderIndex};
use crate::queue::lists::QueueLists;
use crate::skus::Barcodes;
use crate::stock::Stock;
use crate::stock::escrow::Holder;
use crate::stock::reservation::ReservationStatus;
use crate::sync::DueListings;
use crate::sync::dues::{IndexEntries, ListingCounts, ListingIndexes};
use crate::sync::explaining::DeferredEdit;
use crate::{Effects, Id, Millis, NodeId, Reply, Stamp, limits};

pub use records::machine::versions;

pub use records::machine::answers;

/// The replicated data with the lists derived from it.
#[derive(Clone, Debug)]
pub struct Engine {
    pub(crate) data: GuardedData,
    /// Lists of listings that wait for something.
    pub(crate) dues: ListingIndexes,
    /// SKUs whose available units are below zero at some location.
    pub(crate) short: BTreeSet<Id>,
    /// Reservations by the time at which they expire.
    pub(crate) holds: BTreeSet<(Millis, String)>,
    /// Reservations from quotas, by the holder that releases them.
    pub(crate) escrowed: BTreeSet<(Holder, String)>,
    /// Unpaid orders that hold units, by the time at which that ends.
    pub(crate) held_ends: HoldEnds,
    /// Lists of messages that are ready or wait.
    pub(crate) lists: QueueLists,
    /// How much may be oversold at the moment.
    pub(crate) overlaps: Overlaps,
    /// Open orders, and those that name the number of another.
    pub(crate) order_index: OrderIndex,
    /// The search in catalogues.
    pub(crate) catalogue: CatalogueIndex,
    /// Empty between two commands.
    pub(crate) deferred_edits: Vec<DeferredEdit>,
    pub(crate) journal: ChangeJournal,
    /// Set by [`Engine::shrink_tables`].
    pub(crate) entries_max: Option<usize>,
}

/// A command that is being applied: its stamp, and its results so far.
pub struct Work {
    pub(crate) stamp: Stamp,
    pub(crate) effects: Effects,
    /// The name of the token whose request is being carried out.
    pub(crate) token: Option<String>,
    /// The changed SKUs, each with the change that its channels have to show: see [`touch`](Self::touch).
    pub(crate) touched: BTreeMap<String, Option<PendingChange>>,
    /// The changed SKUs as they were before the command.
    pub(crate) before: BTreeMap<String, SkuBefore>,
    /// Changes that concern shares.
    pub(crate) shares: PendingShares,
    /// True if the command finished a walk over all SKUs.
    pub(crate) walked: bool,
    /// Notices that do not follow from a comparison with `before`.
    pub(crate) notices: Vec<(String, NoticeEvent)>,
    /// Messages of topics that the command may still scan, besides as many as each request is about.
    pub(crate) scans_left: usize,
    /// The channel's place of each line and removal in the current delivery, by the id of the line or removal.
    pub(crate) places: BTreeMap<String, String>,
    /// The number and the id of the order in the current delivery, if a later order has that number by now.
    pub(crate) previous_order: Option<(String, Id)>,
    /// True if the order in the current delivery holds its units, and has not taken them yet.
    pub(crate) is_unpaid: bool,
    /// Orders whose delivery in an ERP must follow the locations that their units were drawn from.
    pub(crate) drawn_deliveries: Vec<OrderId>,
}

impl Work {
    /// The log index and the time of the command.
    #[must_use]
    pub const fn stamp(&self) -> Stamp {
        self.stamp
    }

    /// Carries out the request of a token, so that its movements name the token.
    pub fn with_token<T>(
        &mut self,
        token: Option<String>,
        request: impl FnOnce(&mut Self) -> T,
    ) -> T {
        let outer = core::mem::replace(&mut self.token, token);
        let result = request(self);
        self.token = outer;
        result
    }

    /// Marks a SKU as changed, so that its shares and listings are updated at the end of the command. `cause` is the
    /// change that its channels have to show. Several causes are merged into the most urgent one.
    pub(crate) fn touch(&mut self, sku: &str, cause: Option<PendingChange>) {
        let stale = self.touched.entry(sku.to_string()).or_default();
        *stale = match (*stale, cause) {
            (Some(stale), Some(cause)) => Some(stale.and(cause)),
            (stale, cause) => stale.or(cause),
        };
    }
}

impl Engine {
    /// Derives the lists of a snapshot. The caller may derive the [index of the orders](OrderIndex::of) on another thread meanwhile.
    #[must_use]
    pub fn new(mut data: Data, order_index: impl FnOnce() -> OrderIndex) -> Self {
        data.kits.derive();
        let (lists, catalogue) = (QueueLists::of(&data.queue), CatalogueIndex::of(&data));
        let mut state = Self {
            data: GuardedData::new(data),
            dues: ListingIndexes::default(),
            short: BTreeSet::new(),
            holds: BTreeSet::new(),
            escrowed: BTreeSet::new(),
            held_ends: HoldEnds::default(),
            lists,
            overlaps: Overlaps::default(),
            order_index: OrderIndex::default(),
            catalogue,
            deferred_edits: Vec::new(),
            journal: ChangeJournal::default(),
            entries_max: None,
        };
        for (id, reservation) in state.data.reservations.entries().iter() {
            match (reservation.status, reservation.escrow) {
                (ReservationStatus::Held, None) => {
                    state.holds.insert((reservation.expires, id.clone()));
                }
                (ReservationStatus::Held, Some(escrow)) => {
                    state.escrowed.insert((escrow.holder, id.clone()));
                }
                _ => {}
            }
        }
        let held = state.data.held.iter();
        state.held_ends =
            HoldEnds::new(held.map(|(order, hold)| (hold.until, order.clone())).collect());
        state.derive_from_stock();
        state.order_index = order_index();
        state
    }

    /// Derives the lists of SKUs and listings, the index of barcodes, and the velocities of SKUs.
    fn derive_from_stock(&mut self) {
        let mut barcodes = Barcodes::default();
        let mut outdated = Vec::new();
        for (sku, stock) in self.data.stock.iter() {
            barcodes.change(sku, "", stock.texts().barcode.text);
            if stock.owes() {
                self.short.insert(sku.clone());
            }
            self.overlaps.change(0, stock.overlap);
            let mut velocity = 0_u64;
            for (key, listing) in stock.listings.iter() {
                velocity = velocity.wrapping_add(listing.velocity.forecast());
                self.dues.change(
                    &ListingId { key, sku: sku.clone() },
                    IndexEntries::default(),
                    IndexEntries::of(&listing),
                );
            }
            outdated.extend((velocity != stock.velocity).then(|| (sku.clone(), velocity)));
        }
        self.data.load_barcodes(barcodes);
        for (sku, velocity) in outdated {
            self.data.sku_entry(sku).velocity = velocity;
        }
    }

    /// The replicated data.
    #[must_use]
    pub fn data(&self) -> &Data {
        &self.data
    }

    /// Listings that wait to be pushed, by the deadline of their change.
    #[must_use]
    pub const fn due(&self) -> &DueListings {
        &self.dues.due
    }

    /// Listings with a push in flight, by the deadline of its change.
    #[must_use]
    pub const fn flights(&self) -> &DueListings {
        &self.dues.flights
    }

    /// The part of [`due`](Self::due) that waits because of a sale.
    #[must_use]
    pub const fn urgent(&self) -> &DueListings {
        &self.dues.urgent
    }

    /// Listings whose pushes the channel refuses ([`crate::listing::PushState::error`]), by the time of the refusal.
    #[must_use]
    pub const fn failures(&self) -> &DueListings {
        &self.dues.failures
    }

    /// Counts of a channel's listings.
    #[must_use]
    pub fn counts(&self, channel: &str) -> ListingCounts {
        self.dues.counts(channel)
    }

    /// Listings by the time of their next check ([`crate::listing::Listing::wakes_at`]).
    pub(crate) const fn wakes(&self) -> &DueListings {
        &self.dues.wakes
    }

    /// SKUs whose available units are below zero at some location: by a shortfall, or by pre-orders.
    #[must_use]
    pub const fn short(&self) -> &BTreeSet<Id> {
        &self.short
    }

    /// How many SKUs and units may be oversold at the moment.
    #[must_use]
    pub const fn overlaps(&self) -> Overlaps {
        self.overlaps
    }

    /// The index of open orders, and of those that name the number of another.
    #[must_use]
    pub const fn order_index(&self) -> &OrderIndex {
        &self.order_index
    }

    /// The lists derived from the topics.
    #[must_use]
    pub const fn queue(&self) -> &QueueLists {
        &self.lists
    }

    /// Reservations by the time at which they expire.
    #[must_use]
    pub const fn holds(&self) -> &BTreeSet<(Millis, String)> {
        &self.holds
    }

    /// Reservations from quotas, by the holder that releases them.
    #[must_use]
    pub const fn escrowed(&self) -> &BTreeSet<(Holder, String)> {
        &self.escrowed
    }

    /// Starts a checkpoint, for which every node reports on its replica. Only the last few checkpoints are kept.
    pub fn checkpoint(&mut self, stamp: Stamp) -> Reply {
        let checkpoints = self.data.checkpoints_mut();
        checkpoints.insert(stamp.index, BTreeMap::new());
        while checkpoints.len() > limits::CHECKPOINTS_MAX {
            checkpoints.pop_first();
        }
        Reply::Checkpoint { index: stamp.index }
    }

    /// Stores a node's report on a checkpoint. Only its first report counts.
    pub fn report(&mut self, checkpoint: u64, node: NodeId, report: CheckReport) -> Reply {
        match self.data.checkpoints_mut().get_mut(&checkpoint) {
            Some(reports) if reports.len() < limits::REPORTS_MAX => {
                reports.entry(node).or_insert(report);
                Reply::Done
            }
            _ => Reply::Rejected("nobody waits for this report".into()),
        }
    }

    /// The stock of a SKU, to be changed. Creates the SKU if it is new.
    pub(crate) fn stock_mut(&mut self, sku: &str) -> &mut Stock {
        if self.data.stock.get(sku).is_none() {
            self.record_new_sku(sku);
        }
        self.data.sku_entry(sku.into())
    }
}
