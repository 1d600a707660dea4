//! Keeps the quantity of an uncounted listing through an unlink that is taken back.
//!
//! An unlink lowers the listing to 0, and the ledger has no count to raise it to. The leaving
//! listing therefore notes its units, and the undo row keeps them after the listing is gone.

use crate::Millis;
use crate::engine::Engine;
use crate::listing::{Listing, ListingId};

impl Engine {
    /// Notes the units of an uncounted listing before its removal lowers it.
    pub(crate) fn note_unlinked_units(&mut self, id: &ListingId) {
        let Some(listing) = self.data.listing_at(id) else { return };
        if !listing.discrepancy.is_uncounted() {
            return;
        }
        let available = self.data.available_in(&id.sku, self.data.sources_at(id, &listing));
        let shown = listing.shown_min().map(|shown| shown - available);
        let units = listing.discrepancy.uncounted_units().or(shown);
        self.change_listing(id, |listing| listing.discrepancy.set_uncounted_units(units));
    }

    /// Gives a listing whose removal was cancelled its noted units back, unless its SKU has a count by now.
    pub(crate) fn return_unlinked_units(&mut self, id: &ListingId) {
        let Some(listing) = self.data.listing_at(id) else { return };
        if listing.discrepancy.uncounted_units().is_none() {
            return;
        }
        let is_counted = self.data.is_counted_in(&id.sku, self.data.sources_at(id, &listing));
        self.change_listing(id, |listing| {
            if is_counted {
                listing.discrepancy.set_uncounted_units(None);
            } else if listing.range.shown().is_some() {
                listing.discrepancy.await_count();
            }
        });
    }

    /// Applies the first reading of a listing that is leaving, or that an undo has linked again. A count, or a new quantity
    /// in the shop, replaces the noted units. `before` is the listing without that reading.
    pub(super) fn read_unlinked_units(&mut self, id: &ListingId, before: &Listing, now: Millis) {
        let noted = before.discrepancy.uncounted_units();
        let is_first = before.range.shown().is_none() && !before.discrepancy.is_uncounted();
        let was_unlinked = before.removing || noted.is_some();
        if !is_first || !was_unlinked {
            return;
        }
        let Some(channel) = self.data.channels.get(id.channel()) else { return };
        let (sources, timeout) = (channel.sources_of(before), channel.order_timeout_ms());
        let is_counted = self.data.is_counted_in(&id.sku, sources);
        let available = self.data.available_in(&id.sku, sources);
        self.change_listing(id, |listing| {
            let Some(shown) = listing.range.shown() else { return };
            let found = (listing.removing && shown != available).then_some(shown - available);
            let units = if shown > 0 { found } else { noted }.filter(|_| !is_counted);
            listing.discrepancy.set_uncounted_units(units);
            if let Some(units) = units
                && !listing.removing
            {
                listing.discrepancy.mark_uncounted(units, now, timeout);
            }
        });
    }
}
