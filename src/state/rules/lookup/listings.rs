//! Looks up the listings of a SKU, and the locations that they sell from.

use alloc::string::String;
use alloc::vec::Vec;

use records::machine::identity::Restored;

use crate::command::ListingSpec;
use crate::engine::Engine;
use crate::engine::data::Data;
use crate::listing::{Listing, ListingId, ListingKey};
use crate::{Id, PackedRef};

impl Data {
    /// The locations that a listing sells from.
    #[must_use]
    pub fn sources_of(&self, key: &ListingKey, listing: &PackedRef<'_, Listing>) -> &[String] {
        let channel = self.channels.get(key.channel());
        channel.map(|channel| channel.sources_of(&channel.placed(listing))).unwrap_or_default()
    }

    /// The ledger locations that a listing draws from.
    pub(crate) fn sources_at(
        &self,
        ListingId { key, .. }: &ListingId,
        listing: &Listing,
    ) -> &[String] {
        self.channels
            .get(key.channel())
            .map(|channel| channel.sources_of(listing))
            .unwrap_or_default()
    }

    /// Returns true if all that is known of a listing's quantity comes from a backup.
    #[must_use]
    pub fn is_outdated(&self, listing: &Listing) -> bool {
        let is_old = |restored: &Restored| listing.known_at() < restored.at;
        self.restored.as_ref().is_some_and(is_old)
            && listing.range.shown().is_some()
            && !listing.discrepancy.is_uncounted()
    }

    /// The linked listings that set the quantity of a listed item, with their names.
    #[must_use]
    pub fn linked_listings(&self, channel: &str, item: &ListingSpec) -> Vec<(Id, Listing)> {
        let Some(name) = self.names.firm(channel, &item.id) else { return Vec::new() };
        let all = self
            .listed_on(channel, &name.sku)
            .map(|(key, listing)| (key.name(&name.sku), listing.get()));
        all.filter(|(_, listing)| listing.spec.ids().any(|id| id == item.id)).collect()
    }
}

impl Engine {
    /// The listings of a SKU that draw from a location.
    pub(crate) fn listed_at(&self, sku: &str, location: &str) -> Vec<ListingId> {
        let Some(stock) = self.data.stock.get(sku) else { return Vec::new() };
        let is_there = |(key, listing): &(ListingKey, PackedRef<'_, Listing>)| {
            self.data.sources_of(key, listing).iter().any(|source| source == location)
        };
        let listings = stock.listings.packed().filter(is_there);
        listings.map(|(key, _)| ListingId { key, sku: sku.into() }).collect()
    }

    /// The listings that a channel's movement may concern, among those of the SKU that sell from its site. If `id`
    /// names one of them, only that one is returned. Otherwise all are, and only readings can tell which has changed.
    pub(crate) fn meant(
        &self,
        channel: &str,
        sku: &str,
        site: &str,
        id: Option<&str>,
    ) -> Vec<ListingId> {
        let Some(channel_state) = self.data.channels.get(channel) else { return Vec::new() };
        let distance = |listing: &PackedRef<'_, Listing>| {
            channel_state.distance(&channel_state.placed(listing), site)
        };
        let mut found: Vec<_> = self
            .data
            .listed_on(channel, sku)
            .filter_map(|(key, listing)| {
                distance(&listing).map(|distance| (key, listing, distance))
            })
            .collect();
        let nearest = found.iter().map(|(.., distance)| *distance).min();
        found.retain(|(.., distance)| Some(*distance) == nearest);
        if found.len() > 1
            && let Some(id) = id
        {
            let is_named = |(_, listing, _): &(ListingKey, PackedRef<'_, Listing>, u8)| {
                listing.get().spec.ids().any(|candidate| candidate == id)
            };
            if found.iter().any(is_named) {
                found.retain(is_named);
            }
        }
        found.into_iter().map(|(key, ..)| ListingId { key, sku: sku.into() }).collect()
    }
}
