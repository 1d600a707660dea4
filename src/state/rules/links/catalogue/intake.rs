//! Merges a channel's product reports into its stored catalogue, and updates the links to SKUs.
//!
//! A product has *listings*, such as its variations, and an *entry* stores the reports about one.
//! Its *text* is the SKU as the channel spells it. Reports may be late or incomplete, so in doubt
//! `want` queues the listing to be fetched. A *successor* is a new listing that replaces a deleted
//! one.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use super::links::Occasion;
use super::{CatalogueEntry, CatalogueFact, CatalogueItem, Presence, Product, Tracking};
use crate::command::ListingSpec;
use crate::engine::catalogue_index::EntrySet;
use crate::engine::{Engine, Work};
use crate::listing::{ListingId, is_expected_total, sku_of};
use crate::names::ItemId;
use crate::{Millis, Packed, limits};

/// How a report came.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Source {
    /// It may be late.
    Webhook,
    /// It may be hours old, and the other pages are still to come.
    Page,
    /// It is up to date.
    Fetch,
}

impl Engine {
    pub(crate) fn catalogue_fact(
        &mut self,
        work: &mut Work,
        channel: &str,
        fact: &CatalogueFact,
    ) -> Result<(), &'static str> {
        match fact {
            CatalogueFact::Changed(product) => {
                return self.take_products(
                    work,
                    channel,
                    core::slice::from_ref(product),
                    Source::Webhook,
                );
            }
            CatalogueFact::Fetched(product) => {
                return self.take_products(
                    work,
                    channel,
                    core::slice::from_ref(product),
                    Source::Fetch,
                );
            }
            CatalogueFact::Page(products) => {
                return self.take_products(work, channel, products, Source::Page);
            }
            CatalogueFact::Deleted { id } => self.delete(work, channel, id),
            CatalogueFact::Outdated { id } => self.want(channel, id),
            CatalogueFact::Asked(ids) => {
                for key in ids.iter().map(|id| ItemId::new(channel, id)) {
                    self.data.catalogues_mut().requested.remove(&key);
                    if self.entry_named(channel, &key.id).is_none_or(|entry| !entry.may_link_soon())
                    {
                        self.end_wait(work, &key);
                    }
                }
            }
            CatalogueFact::Read { began } => {
                let catalogue = self.catalogue_mut(channel);
                catalogue.read = catalogue.read.max(Some(*began));
                self.begin_sweep(channel, work.stamp.now);
            }
            CatalogueFact::Polled { began } => {
                let catalogue = self.catalogue_mut(channel);
                catalogue.polled = catalogue.polled.max(work.stamp.now.min(*began));
            }
        }
        Ok(())
    }

    /// Stores all listings before any is linked, so that each sees which others share its text.
    fn take_products(
        &mut self,
        work: &mut Work,
        channel: &str,
        products: &[Product],
        source: Source,
    ) -> Result<(), &'static str> {
        let (mut changed, mut outcome) = (Vec::new(), Ok(()));
        for product in products {
            for item in product.items.iter().filter(|item| !item.spec.id.is_empty()) {
                let key: ItemId = ItemId::new(channel, item.spec.id.as_str());
                let entries = &self.data.catalogues.entries;
                let catalogue_entry = entries.get(&key).map(Packed::get);
                if catalogue_entry.is_none() && entries.len() >= limits::CATALOGUE_ENTRIES_MAX {
                    outcome = Err("the catalogues have too many listings");
                    continue;
                }
                let catalogue_entry = catalogue_entry.unwrap_or_default();
                let Some(mut entry) = self.newer(&key, &catalogue_entry, product, item, source)
                else {
                    continue;
                };
                if entry.previous_parent.is_some()
                    && entry.has_quantity()
                    && !catalogue_entry.has_quantity()
                {
                    self.leave_parent(work, &key, &mut entry);
                }
                if catalogue_entry.item.sells_at_zero.is_some()
                    && entry.item.sells_at_zero.is_none()
                {
                    entry.sold_at_zero_until = work.stamp.now;
                }
                entry.copied_quantity =
                    entry.copied_quantity.or(self.copied_quantity(&key, &catalogue_entry, &entry));
                self.put_entry(&key, Some(&entry));
                self.follow_ids(work, &key, &catalogue_entry.item.spec, &entry.item.spec);
                // The node compares the quantities that it fetches.
                if source == Source::Webhook
                    && let Some(quantity) = item.quantity
                {
                    self.check_product_quantity(work, channel, &entry, quantity);
                }
                changed.push((key, catalogue_entry));
            }
            if product.is_whole
                && let Some(id) = product.id.as_deref()
            {
                self.follow_left_out(work, channel, id, &product.items);
            }
        }
        for (key, entry) in changed {
            let before = Some(&entry).filter(|entry| entry.presence == Presence::Listed);
            self.follow_entry(work, &key, Occasion { before, is_partial: source == Source::Page });
            if let Some(name) = self.data.names.firm(channel, &key.id) {
                self.retry_reported(work, channel, &key.id, &name.sku);
            }
        }
        outcome
    }

    /// Has the listings of an entry read if a webhook reports an unexpected total. That may be outdated, so it decides nothing.
    fn check_product_quantity(
        &mut self,
        work: &mut Work,
        channel: &str,
        entry: &CatalogueEntry,
        quantity: i64,
    ) {
        if entry.item.tracking == Some(Tracking::Marketplace) {
            return;
        }
        let mut listings = self.data.linked_listings(channel, &entry.item.spec);
        listings.retain(|(name, listing)| {
            listing.range.shown().is_some() && self.data.is_pushed(channel, sku_of(name))
        });
        // A total that includes an unlinked location always differs, so it counts only if it is newer than the known
        // quantities.
        let is_news = entry.item.places.len() <= listings.len()
            || listings.iter().all(|(_, listing)| listing.known_at() < entry.version);
        if !is_news || is_expected_total(listings.iter().map(|(_, listing)| listing), quantity) {
            return;
        }
        for (name, _) in listings.iter().filter(|(_, listing)| listing.is_trusted()) {
            let id = ListingId::parse(channel, name);
            self.change_listing(&id, |listing| listing.range.require_reading());
            work.touch(&id.sku, None);
        }
    }

    /// Updates the listings of a product whose secondary ids have changed, even if a person has linked it.
    fn follow_ids(&mut self, work: &mut Work, key: &ItemId, old: &ListingSpec, new: &ListingSpec) {
        if old == new {
            return;
        }
        for listing_id in self.listing_ids_of(key) {
            let (Some(listing), Some(name)) =
                (self.data.listing_at(&listing_id), self.data.names.firm(&key.channel, &key.id))
            else {
                continue;
            };
            let (mut spec, source) = (listing.spec.clone(), name.source);
            for (setting, id) in spec
                .settings
                .iter_mut()
                .filter(|(setting, id)| old.settings.get(*setting) == Some(id))
            {
                new.settings.get(setting).into_iter().for_each(|new| id.clone_from(new));
            }
            if spec != listing.spec && !listing.removing {
                self.map_as(work, &listing_id, spec, source);
            }
        }
    }

    /// An entry after a report; `None` if the report is outdated. In doubt, the listing is fetched.
    fn newer(
        &mut self,
        key: &ItemId,
        entry: &CatalogueEntry,
        product: &Product,
        item: &CatalogueItem,
        source: Source,
    ) -> Option<CatalogueEntry> {
        let is_deleted = matches!(entry.presence, Presence::Deleted(_));
        let is_older = (1..entry.version).contains(&product.version);
        // A deletion has no version, so a report may be from before it.
        let is_late = is_deleted && product.version <= entry.version && source == Source::Webhook;
        if source != Source::Fetch && (is_deleted || is_older) {
            self.want(&key.channel, &key.id);
            if is_older || is_late {
                return None;
            }
        }
        // A report of all listings has no time, and may be from before a change of who fulfils this one.
        let is_undated = source == Source::Page && product.version == 0 && entry.version > 0;
        let is_switched = switches_fulfiller(&entry.item, item);
        if is_undated && is_switched && !is_deleted {
            self.want(&key.channel, &key.id);
            return None;
        }
        let version = entry.version.max(product.version);
        Some(CatalogueEntry { version, ..entry.merged(product, item) })
    }

    /// Queues a fetch of the known listings that a product's report omits. If the report omits the product's own
    /// listing, that listing ends: only the variations have stock now.
    fn follow_left_out(
        &mut self,
        work: &mut Work,
        channel: &str,
        product: &str,
        items: &[CatalogueItem],
    ) {
        let reported: BTreeSet<&str> = items.iter().map(|item| item.spec.id.as_str()).collect();
        let existing = self.entries_in(EntrySet::Below(channel, product), None);
        let left_out = existing.filter(|(ItemId { id, .. }, entry)| {
            !reported.contains(id.as_str()) && entry.get().presence == Presence::Listed
        });
        for id in left_out.map(|(ItemId { id, .. }, _)| id.clone()).collect::<Vec<_>>() {
            if id == product {
                self.end_entry(work, &ItemId::new(channel, id));
            } else {
                self.want(channel, &id);
            }
        }
    }

    /// Ends the listings that have an id, or are below it. Their ids keep their SKUs, for late
    /// orders.
    fn delete(&mut self, work: &mut Work, channel: &str, id: &str) {
        let named = self.entry_named(channel, id).map(|entry| entry.item.spec.id);
        let mapped = self.data.names.firm(channel, id);
        let mapped = mapped.iter().flat_map(|name| self.data.listed_on(channel, &name.sku));
        let mapped = mapped.map(|(_, listing)| listing.get().spec);
        let mapped = mapped.filter(|spec| !spec.sells_for(id) && spec.ids().any(|own| own == id));
        let below = self
            .entries_in(EntrySet::Below(channel, id), None)
            .map(|(key, _)| key.id.as_str().into());
        let ids: Vec<String> =
            named.into_iter().chain(mapped.map(|spec| spec.id)).chain(below).collect();
        // The report may be older than a restore from the trash.
        if !ids.is_empty() {
            self.want(channel, id);
        }
        for id in ids {
            self.end_entry(work, &ItemId::new(channel, id));
        }
    }

    /// Has the product of a deleted listing fetched, which has the successor of a renamed variation. The node that polls
    /// searches the rest of the channel.
    fn seek_successor(
        &mut self,
        ItemId { channel, id }: &ItemId,
        entry: &CatalogueEntry,
        now: Millis,
    ) {
        self.catalogue_mut(channel).last_deletion = now;
        if let Some(product) = entry.product.as_deref().filter(|product| *product != id.as_str()) {
            self.want(channel, product);
        }
    }

    fn end_entry(&mut self, work: &mut Work, key: &ItemId) {
        let channel = key.channel.as_str();
        for id in self.listing_ids_of(key) {
            self.keep_link(&id);
        }
        self.end_listings(work, key);
        let Some(mut entry) = self.data.catalogues.entries.get(key).map(Packed::get) else {
            return;
        };
        if !matches!(entry.presence, Presence::Deleted(_)) {
            entry.presence = Presence::Deleted(work.stamp.now);
            self.put_entry(key, Some(&entry));
            self.seek_successor(key, &entry, work.stamp.now);
            // Its successor may have been reported first.
            let texts = entry.text().map(|text| EntrySet::Text(channel, text));
            // A barcode that two listings of one channel share links none on any channel.
            let codes = self
                .data
                .channels
                .keys()
                .filter_map(|other| Some(EntrySet::Barcode(other, entry.barcode()?)));
            let twins = texts
                .into_iter()
                .chain(codes)
                .flat_map(|set| self.entries_in(set, None).take(limits::SAME_TEXT_MAX));
            let twins: Vec<_> = twins.map(|(key, _)| key.clone()).collect();
            self.catalogue.renamed.extend(twins);
        }
    }
}

/// Returns true if the marketplace begins or ceases to fulfil an item.
fn switches_fulfiller(old: &CatalogueItem, new: &CatalogueItem) -> bool {
    let trackings = old.tracking.as_ref().zip(new.tracking.as_ref());
    trackings.is_some_and(|(old, new)| {
        (*old == Tracking::Marketplace) != (*new == Tracking::Marketplace)
    })
}
