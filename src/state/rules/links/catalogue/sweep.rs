//! Rechecks the links between a channel's products and SKUs, and keeps those of a removed channel
//! for its return.
//!
//! An *entry* stores what a channel reported about one product or variation. A *sweep* visits all
//! entries of a channel, some with each tick. It runs after the whole catalogue was read, after the
//! channel changed, and when the links of a removed channel expire.

use alloc::string::String;
use alloc::vec::Vec;

use records::links::catalogue::entry::RetainedLink;
use types::channel::Definition;

use super::Presence;
use super::links::Occasion;
use crate::engine::{Engine, Work};
use crate::listing::ListingId;
use crate::names::ItemId;
use crate::{Millis, Packed, limits};

pub(super) use records::links::catalogue::{ShopIdentity, Sweep};

/// The result of comparing the shops of two channels.
#[derive(Clone, Copy)]
pub(crate) enum ShopMatch {
    Same,
    Other,
    /// An address is missing.
    Unknown,
}

impl Engine {
    pub(super) fn begin_sweep(&mut self, channel: &str, at: Millis) {
        self.catalogue_mut(channel).sweep = Some(Sweep { at, bucket: 0 });
    }

    /// Relinks the next batch of entries of a due sweep. Forgets those of a removed channel, and
    /// those that were deleted at least `LINKS_KEEP_MS` ago.
    pub fn continue_sweep(&mut self, work: &mut Work) {
        let mut sweeps = self
            .data
            .catalogues
            .channels
            .iter()
            .filter_map(|(name, catalogue)| Some((name, catalogue.sweep?)));
        let Some((channel, sweep)) = sweeps.find(|(_, sweep)| sweep.at <= work.stamp.now) else {
            return;
        };
        let (channel, mut keys, mut next) = (channel.clone(), Vec::new(), Some(sweep));
        while keys.len() < limits::WALKED_SKUS_MAX
            && let Some(sweep) = next
        {
            next = self.data.catalogues.entries.keys_in(sweep.bucket).map(|bucket| {
                keys.extend(bucket.filter(|key| key.channel == channel).cloned());
                Sweep { bucket: sweep.bucket + 1, ..sweep }
            });
        }
        let is_gone = !self.data.channels.contains_key(&channel);
        for key in keys {
            let Some(entry) = self.data.catalogues.entries.get(&key).map(Packed::get) else {
                continue;
            };
            let is_old = |at| at + limits::LINKS_KEEP_MS <= work.stamp.now;
            if is_gone || matches!(entry.presence, Presence::Deleted(at) if is_old(at)) {
                self.forget_entry(&key);
            } else {
                self.follow_entry(work, &key, Occasion::default());
            }
        }
        self.catalogue_mut(&channel).sweep = next;
        if is_gone && next.is_none() {
            self.data.catalogues_mut().channels.remove(&channel);
        }
    }

    fn forget_entry(&mut self, key: &ItemId) {
        if let Some(entry) = self.data.catalogues.entries.get(key).map(Packed::get) {
            self.forget_links(key, &entry);
            self.put_entry(key, None);
        }
    }

    /// Keeps the link of a listing that is about to be removed, unless a person has ended it.
    pub(crate) fn keep_link(&mut self, id: &ListingId) {
        let listing = self.data.listing_at(id);
        let Some(spec) = listing.filter(|listing| !listing.removing).map(|listing| listing.spec)
        else {
            return;
        };
        let key: ItemId = ItemId::new(id.channel(), spec.id.as_str());
        let Some(name) = self.data.names.firm(&key.channel, &key.id) else { return };
        let mut entry = self.data.catalogues.entries.get(&key).map(Packed::get).unwrap_or_default();
        entry.item.spec.id.clone_from(&spec.id);
        let renamed = self.data.names.renames.last();
        let retained = entry.kept.get_or_insert(RetainedLink { name, renamed, specs: Vec::new() });
        if !retained.specs.contains(&spec) {
            retained.specs.push(spec);
        }
        self.put_entry(&key, Some(&entry));
        self.catalogue_mut(&key.channel);
    }

    /// Brings a link back, unless a person has made another meanwhile.
    pub(super) fn restore_link(&mut self, work: &mut Work, key: &ItemId, retained: RetainedLink) {
        let name = self.data.names.firm(&key.channel, &key.id);
        let sku = String::from(self.data.names.renames.since(&retained.name.sku, retained.renamed));
        let is_replaced = name.is_some_and(|name| name.sku != sku);
        if is_replaced || self.data.stock.get(sku.as_str()).is_none() {
            return;
        }
        for (id, spec) in
            self.assign(&sku, &key.channel, retained.specs, false, true).unwrap_or_default()
        {
            self.map_as(work, &id, spec, retained.name.source);
        }
    }

    /// Notes that a channel is gone. Its links are kept for a time.
    pub(crate) fn keep_catalogue(&mut self, channel: &str, definition: &Definition) {
        let catalogues = self.data.catalogues_mut();
        catalogues.requested.retain(|key| key.channel != channel);
        if catalogues.channels.contains_key(channel) || self.catalogue_counts(channel).listings > 0
        {
            self.catalogue_mut(channel).previous = Some(ShopIdentity::of(definition));
            self.begin_sweep(channel, self.data.now + limits::LINKS_KEEP_MS);
        }
    }

    /// Compares the shop of a removed channel with that of a present one.
    pub(crate) fn match_shop(&self, removed: &str, channel: &str) -> ShopMatch {
        let previous = self
            .data
            .catalogues
            .channels
            .get(removed)
            .and_then(|catalogue| catalogue.previous.as_ref());
        let shop =
            self.data.channels.get(channel).map(|channel| ShopIdentity::of(&channel.definition));
        match previous.zip(shop) {
            Some((previous, shop)) if previous.is_not(&shop) => ShopMatch::Other,
            Some((previous, shop)) if shop.address.is_some() && *previous == shop => {
                ShopMatch::Same
            }
            _ => ShopMatch::Unknown,
        }
    }

    /// Rechecks the catalogue of a channel that was added, whose removal was cancelled, or that now gets pushes.
    pub(crate) fn resume_catalogue(&mut self, channel: &str) {
        let has_one = self.data.catalogues.channels.contains_key(channel)
            || self.catalogue_counts(channel).listings > 0;
        if !has_one {
            return;
        }
        let Some(channel_state) = self.data.channels.get(channel) else { return };
        let (shop, now) = (ShopIdentity::of(&channel_state.definition), self.data.now);
        self.begin_sweep(channel, now);
        let Some(previous) = self.catalogue_mut(channel).previous.take() else { return };
        self.catalogue_mut(channel).requested_at = now;
        if previous.is_not(&shop) {
            let keys = self.data.catalogues.entries.iter().map(|(key, _)| key);
            for key in keys.filter(|key| key.channel == channel).cloned().collect::<Vec<_>>() {
                self.forget_entry(&key);
            }
            self.data.catalogues_mut().channels.remove(channel);
        }
    }
}
