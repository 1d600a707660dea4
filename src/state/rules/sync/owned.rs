//! The tables that `sync` owns, and the changes that other areas may make to them.
//!
//! The tables hold checkouts, the units of unpaid orders, and the wait after a restore.

use alloc::vec::Vec;

use records::machine::identity::Restored;

use crate::collections::buckets::Buckets;
use crate::collections::dedup::Expiring;
use crate::engine::ownership::{GuardedData, owns};
use crate::listing::{ListingId, ListingKey};
use crate::order::OrderId;
use crate::sync::checkout::Checkout;
use crate::sync::held::ChannelHold;
use crate::{Id, Millis};

owns! {
    checkouts_mut => checkouts: Expiring<OrderId, Checkout>,
    held_mut => held: Buckets<OrderId, ChannelHold>,
    restored_mut => restored: Option<Restored>,
}

impl GuardedData {
    pub(crate) fn expire_checkouts(&mut self, now: Millis) {
        self.checkouts_mut().expire(now, |checkout| checkout.retained_until);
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
