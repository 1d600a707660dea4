//! Leaves room for units that a shipment may put back on sale.
//!
//! Some channels show their received quantity less the *unshipped* units of open orders. Unless the channel
//! deducts these units when they ship, they are *resalable*: the shipment raises the listing by them.
//! Example: with 8 units available and 2 resalable, the listing shows 6, and at most 8 after the shipment.

use crate::channel::Channel;
use crate::listing::{Class, Listing, ListingId, PendingChange};
use crate::machine::{Engine, Work};

/// The units by which shipments may raise a listing.
#[must_use]
pub const fn resalable(channel: &Channel, listing: &Listing) -> i64 {
    if channel.deducts_shipped { 0 } else { listing.range.unshipped() }
}

/// Lowers a target so that shipments cannot raise the listing above `stock`.
pub(crate) fn leave_room(target: i64, stock: i64, resalable: i64) -> i64 {
    if resalable > 0 { target.min(stock.saturating_sub(resalable).max(0)) } else { target }
}

impl Engine {
    /// Records the unshipped units that a channel reports for a listing.
    pub(super) fn record_unshipped(&mut self, work: &mut Work, id: &ListingId, units: i64) {
        let may_resell =
            self.data.channels.get(id.channel()).is_some_and(|channel| !channel.deducts_shipped);
        let is_urgent = self.change_listing(id, |listing| {
            let is_urgent = may_resell && units > listing.range.unshipped();
            listing.range.record_unshipped(units);
            if is_urgent && listing.range.shown() == Some(0) && !listing.discrepancy.is_uncounted()
            {
                // It may show its target already, but only a pushed 0 outlasts the shipment.
                listing.push.require_push();
            }
            is_urgent
        });
        if is_urgent == Some(true) {
            work.touch(&id.sku, Some(PendingChange::new(Class::Sale, work.stamp.now)));
        }
    }

    /// Records whether a channel deducts shipped units, and updates the targets.
    pub(super) fn record_deducts_shipped(&mut self, work: &mut Work, name: &str, deducts: bool) {
        let Some(channel) = self.data.channel_mut(name) else { return };
        if core::mem::replace(&mut channel.deducts_shipped, deducts) != deducts {
            self.walk(work);
        }
    }
}
