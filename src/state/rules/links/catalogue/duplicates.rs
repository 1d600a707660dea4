//! Keeps the quantity of a duplicated product from becoming a stock count.
//!
//! The quantity that a shop shows for a new product can become the [first
//! count](crate::sync::first_counts) of its SKU. A duplicate begins with the quantity of its
//! original, so that quantity is marked as inherited instead.

use alloc::vec::Vec;

use super::{CatalogueEntry, Hindrance, LinkState, Presence};
use crate::Id;
use crate::engine::Engine;
use crate::engine::catalogue_index::EntrySet;
use crate::listing::{CountNote, Listing, ListingId};
use crate::names::ItemId;

impl Engine {
    /// The listings of an id that show the ledger's quantity, before the id may get another SKU.
    pub(crate) fn synced_listings(&self, key: &ItemId) -> Vec<(Id, Listing)> {
        let listing_ids =
            self.data.connections.gives_counts(&key.channel).then(|| self.listing_ids_of(key));
        let listing = |id: ListingId| Some((id.sku.clone(), self.data.listing_at(&id)?));
        listing_ids
            .into_iter()
            .flatten()
            .filter_map(listing)
            .filter(|(_, listing)| !listing.discrepancy.is_uncounted())
            .collect()
    }

    /// Notes the quantities that those listings have brought along to another SKU.
    pub(crate) fn record_inherited(&mut self, key: &ItemId, previous: Vec<(Id, Listing)>) {
        for (sku, previous) in previous {
            for id in self.listing_ids_of(key).iter().filter(|id| id.sku != sku) {
                self.change_listing(id, |listing| {
                    if listing.spec == previous.spec {
                        listing
                            .discrepancy
                            .set_count_note(previous.expected().map(CountNote::Inherited));
                    }
                });
            }
        }
    }

    /// The quantity that a draft has copied from another product, if any.
    ///
    /// `catalogue_entry` is the old entry, as stored before the channel's report; `entry` is the
    /// new one. A shop gives a duplicate a provisional SKU: `MUG-1` for `MUG`. So a draft is a
    /// duplicate if it first appears with such a SKU and that product's quantity, or if its SKU
    /// changes. In the second case the old entry has the copied quantity.
    pub(super) fn copied_quantity(
        &self,
        key: &ItemId,
        catalogue_entry: &CatalogueEntry,
        entry: &CatalogueEntry,
    ) -> Option<i64> {
        if catalogue_entry.link == LinkState::Open(Hindrance::Draft) {
            let is_renamed =
                catalogue_entry.text().is_some() && catalogue_entry.text() != entry.text();
            return if is_renamed { catalogue_entry.item.quantity } else { None };
        }
        let is_new =
            catalogue_entry.presence == Presence::Unreported && entry.item.is_draft.is_some();
        if !is_new {
            return None;
        }
        let (original, number) = entry.text()?.rsplit_once('-')?;
        number.parse::<u32>().ok()?;
        let mut originals = self.others_in(EntrySet::Text(&key.channel, original), key).into_iter();
        let quantity = entry.item.quantity;
        quantity.filter(|_| {
            originals.any(|entry| self.current_quantity(&key.channel, &entry) == quantity)
        })
    }

    /// Passes the copied quantity of an entry on to its listings, once it has any.
    pub(super) fn record_copied(&mut self, key: &ItemId, entry: &mut CatalogueEntry) {
        let Some(units) = entry.copied_quantity else { return };
        for id in self.listing_ids_of(key) {
            entry.copied_quantity = None;
            self.change_listing(&id, |listing| {
                if listing.range.shown().is_none() && units > 0 {
                    listing.discrepancy.set_count_note(Some(CountNote::Inherited(units)));
                }
            });
        }
    }
}
