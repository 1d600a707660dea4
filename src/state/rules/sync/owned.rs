//! The tables that `sync` owns, and the changes that other areas may make to them.
//!
//! The tables hold questions, checkouts, and the units
//! of unpaid orders.

use alloc::vec::Vec;

use crate::collections::buckets::Buckets;
use crate::collections::dedup::Expiring;
use crate::listing::{ListingId, ListingKey};
use crate::machine::ownership::{GuardedData, owns};
use crate::order::OrderId;
use crate::sync::checkout::Checkout;
use crate::sync::drift::{Drift, Drifts};
use crate::sync::held::ChannelHold;
use crate::{Id, Millis};

owns! {
    drifts_mut => drifts: Drifts,
    checkouts_mut => checkouts: Expiring<OrderId, Checkout>,
    held_mut => held: Buckets<OrderId, ChannelHold>,
}

impl GuardedData {
    pub(crate) fn expire_drifts(&mut self, now: Millis) {
        self.drifts_mut().expire(now);
    }

    pub(crate) fn expire_checkouts(&mut self, now: Millis) {
        self.checkouts_mut().expire(now, |checkout| checkout.retained_until);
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

    /// Moves the units that unpaid orders hold of a merged SKU to its new listings.
    pub(crate) fn move_holds(&mut self, from: &Id, moved: impl Fn(&ListingKey) -> ListingId) {
        let holds = self.held.iter();
        let holds = holds.filter(|(_, hold)| hold.units.iter().any(|(id, _)| id.sku == *from));
        for order in holds.map(|(order, _)| order.clone()).collect::<Vec<_>>() {
            let units =
                self.held_mut().get_mut(&order).into_iter().flat_map(|hold| &mut hold.units);
            for (id, _) in units.filter(|(id, _)| id.sku == *from) {
                *id = moved(&id.key);
            }
        }
    }
}
