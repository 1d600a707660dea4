//! Records the *unshipped* units of open orders that a channel reports. A shipment may put them back on sale: see [`resalable`].

use crate::engine::{Engine, Work};
use crate::listing::{Class, ListingId, PendingChange};

pub use crate::listings::resalable::resalable;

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
