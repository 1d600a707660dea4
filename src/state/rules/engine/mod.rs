//! The [`Engine`] on which all rules run: the replicated data, and the indexes derived from it. It holds no rule.
//!
//! | module | holds |
//! | --- | --- |
//! | `data`, `chunks` | the replicated data, and its layout in a snapshot |
//! | `ownership` | limits the writes to a table to the area that owns it |
//! | `work`, `journal` | the changes that a command has marked so far |
//! | `dues`, `due_listings` | the indexes of waiting listings |
//! | `order_index` | the search for open orders and for copies |
//! | `catalogue_index` | the search for catalogue entries and for similar SKUs |
//! | `once`, `summaries` | recognises repeated requests and reports |
//! | `topics` | the connection to the queue |

pub(crate) mod catalogue_index;
pub mod chunks;
pub mod data;
pub(crate) mod due_listings;
pub(crate) mod dues;
pub(crate) mod journal;
mod once;
pub(crate) mod order_index;
mod owned;
pub(crate) mod ownership;
pub(crate) mod summaries;
mod topics;
pub(crate) mod work;

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use types::quota::Holder;

use crate::queue::lists::QueueLists;
use crate::{Id, Millis, limits};
use catalogue_index::CatalogueIndex;
use data::Data;
use due_listings::DueListings;
use dues::{ListingCounts, ListingIndexes};
use journal::{ChangeJournal, HoldEnds};
use order_index::OrderIndex;
use ownership::GuardedData;
use work::DeferredEdit;

pub use work::Work;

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

/// SKUs and units that may be oversold at the moment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Overlaps {
    /// SKUs of which more may still be sold than is available.
    pub skus: u64,
    /// Units that may be sold beyond what is available.
    pub units: i64,
}

impl Overlaps {
    pub(crate) fn change(&mut self, before: i64, now: i64) {
        self.skus = self.skus + u64::from(now > 0) - u64::from(before > 0);
        self.units = self.units.saturating_add(now - before);
    }
}

impl Engine {
    /// An engine whose indexes are empty. [`Engine::new`] fills them.
    pub(crate) fn without_indexes(data: Data) -> Self {
        Self {
            data: GuardedData::new(data),
            dues: ListingIndexes::default(),
            short: BTreeSet::new(),
            holds: BTreeSet::new(),
            escrowed: BTreeSet::new(),
            held_ends: HoldEnds::default(),
            lists: QueueLists::default(),
            overlaps: Overlaps::default(),
            order_index: OrderIndex::default(),
            catalogue: CatalogueIndex::default(),
            deferred_edits: Vec::new(),
            journal: ChangeJournal::default(),
            entries_max: None,
        }
    }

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
}

/// Cuts a reason to the length that is kept.
pub(crate) fn shortened(mut reason: String) -> String {
    while reason.len() > limits::REASON_LEN_MAX {
        reason.pop();
    }
    reason
}
