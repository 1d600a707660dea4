//! The tables that `listings` owns, and the changes that other areas may make to them.

use alloc::vec::Vec;

use records::sync::drift::{Answered, Drift, Drifts};

use crate::engine::ownership::{GuardedData, owns};
use crate::listing::ListingId;
use crate::{Id, Millis};

owns! {
    drifts_mut => drifts: Drifts,
}

impl GuardedData {
    pub(crate) fn expire_drifts(&mut self, now: Millis) {
        self.drifts_mut().expire(now);
    }

    pub(crate) fn forget_drift(&mut self, id: &ListingId) {
        self.drifts_mut().forget(id);
    }

    pub(crate) fn put_drift(&mut self, id: &ListingId, units: i64, since: Millis) {
        self.drifts_mut().put(id, units, since);
    }

    /// Stores an existing drift under the listing `id`, with a new number. Does not remove the old
    /// entry.
    pub(crate) fn move_drift(&mut self, id: &ListingId, drift: Drift) {
        self.drifts_mut().store(id, drift);
    }

    /// The last answered question about a listing.
    pub(crate) fn answered_mut(&mut self, id: &ListingId) -> Option<&mut Answered> {
        self.drifts_mut().answered.get_mut(id)
    }

    pub(crate) fn forget_answered(&mut self, id: &ListingId) {
        self.drifts_mut().answered.remove(id);
    }

    /// Removes and returns [`Drifts::freed`].
    pub(crate) fn take_freed_skus(&mut self) -> Vec<Id> {
        core::mem::take(&mut self.drifts_mut().freed)
    }
}
