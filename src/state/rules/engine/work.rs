//! The command that is being applied.
//!
//! A lower area does not call the areas above it. It marks its changes in the [`Work`], and `machine::steps` passes them on at the end of the command.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use records::notices::NoticeEvent;
use records::order::OrderId;

use crate::listing::{ListingId, ListingKey, PendingChange};
use crate::{Effects, Id, Millis, Stamp};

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

    /// Carries the earlier shortfalls of `from` over to `into` in a merge or rename, so that they do not count as new.
    pub(crate) fn record_merged(&mut self, from: &str, into: &str, is_rename: bool) {
        let (Some(other), Some(own)) = (self.before.remove(from), self.before.get_mut(into)) else {
            return;
        };
        own.short.extend(other.short);
        if is_rename {
            own.available = other.available;
        }
    }
}

/// Changes of shares that follow from a command, besides the usual division of available units.
#[derive(Debug, Default)]
pub(crate) struct PendingShares {
    /// The change in available units that each listing caused itself, by SKU and listing: below zero for a sale. It is
    /// booked on the listing's own share.
    own: BTreeMap<(Id, ListingKey), i64>,
    /// SKUs whose shares are brought to their targets.
    pub(crate) full: BTreeSet<Id>,
}

impl PendingShares {
    /// The change in available units that a listing caused itself.
    pub(crate) fn own_change(&self, sku: &str, key: &ListingKey) -> i64 {
        self.own.get(&(sku.into(), key.clone())).copied().unwrap_or(0)
    }

    /// Like [`own_change`](Self::own_change), and removes the change.
    pub(crate) fn take_own_change(&mut self, sku: &str, key: &ListingKey) -> i64 {
        self.own.remove(&(sku.into(), key.clone())).unwrap_or(0)
    }

    /// Books a change of free units on the share of the listing that caused it.
    pub(crate) fn charge(&mut self, sku: &Id, key: &ListingKey, units: i64) {
        let own = self.own.entry((sku.clone(), key.clone())).or_default();
        *own = own.saturating_add(units);
    }
}

/// A SKU as it was before a command.
pub(crate) struct SkuBefore {
    /// See [`Data::sellable`](crate::Data::sellable).
    pub(crate) available: i64,
    /// See [`Data::shortfalls`](crate::Data::shortfalls).
    pub(crate) short: BTreeMap<Id, i64>,
    /// True if it was never counted, and had nothing on hand.
    pub(crate) is_blank: bool,
}

/// A change of the questions that waits for the end of its command, because the movement that caused it is still being recorded.
#[derive(Clone, Debug)]
pub(crate) enum DeferredEdit {
    /// The waiting surplus of a listing has changed.
    Surplus(ListingId),
    /// A movement explains these units of a listing's question.
    Explained(ListingId, i64),
    /// The last count of a listing already had these restocked units.
    Restocked(ListingId, i64),
    /// A restock of these units, at this time, may be the number that was last answered.
    Answered(ListingId, i64, Millis),
}
