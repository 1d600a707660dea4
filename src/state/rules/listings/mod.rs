//! Changes the record of a *listing*: one quantity that a channel shows for a SKU.
//!
//! The areas above tell a listing what has happened to it. `sync` decides what follows from that.
//!
//! | module | holds |
//! | --- | --- |
//! | `expecting` | notes the units that a channel has moved itself |
//! | `questions` | the questions about listings, and the units that they keep off sale |
//! | `resalable` | units that a shipment may put back on sale |

pub(crate) mod expecting;
mod owned;
mod questions;
pub(crate) mod resalable;

use crate::engine::Engine;
use crate::engine::dues::IndexEntries;
use crate::engine::work::DeferredEdit;
use crate::listing::{Listing, ListingId};

impl Engine {
    /// Changes a listing, if it exists, and updates the derived lists.
    pub(crate) fn change_listing<T>(
        &mut self,
        id: &ListingId,
        change: impl FnOnce(&mut Listing) -> T,
    ) -> Option<T> {
        // If there is no such listing, nothing may be copied or written.
        let listing = self.data.listing_at(id)?;
        self.change_unpacked(id, listing, change)
    }

    /// Changes a listing that the caller has already unpacked, stores it, and updates the derived
    /// lists. `listing` must equal the stored value.
    pub(crate) fn change_unpacked<T>(
        &mut self,
        id: &ListingId,
        mut listing: Listing,
        change: impl FnOnce(&mut Listing) -> T,
    ) -> Option<T> {
        let stock = self.data.sku_mut(&id.sku)?;
        let before = IndexEntries::of(&listing);
        let others = stock.velocity.wrapping_sub(listing.velocity.forecast());
        let surplus = listing.discrepancy.unexplained().surplus().copied();
        let result = change(&mut listing);
        if surplus.as_ref() != listing.discrepancy.unexplained().surplus() {
            self.deferred_edits.push(DeferredEdit::Surplus(id.clone()));
        }
        stock.velocity = others.wrapping_add(listing.velocity.forecast());
        let after = IndexEntries::of(&listing);
        stock.listings.insert(&id.key, &listing);
        self.dues.change(id, before, after);
        Some(result)
    }
}
