//! Applies and undoes *mappings*: rows that link a channel's product ids to a SKU, as its listings.
//!
//! The rows belong to a *change*, such as an imported file, which is undone as a whole. Each row
//! stores the listings that it adds and removes, for that undo.

use alloc::collections::BTreeSet;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use records::changes::listings::SkuListing;

use super::undo::UndoRow;
use crate::command::{ListingSpec, SkuSettings};
use crate::engine::data::Data;
use crate::engine::{Engine, Work};
use crate::links::catalogue::CatalogueRequest;
use crate::listing::ListingId;
use crate::names::{ItemId, NameSource};
use crate::{Id, MovementOutcome, Reply};

pub(super) use records::changes::listings::Mapped;
pub use records::changes::listings::SkuListings;

impl Data {
    /// The reason why a row cannot be undone, if its listings were changed again.
    pub(super) fn remapped(&self, Mapped { added, removed, .. }: &Mapped) -> Option<String> {
        let is_gone = |listing: &&SkuListing| {
            !self.listings_of(&listing.channel, &[listing.sku.clone()].into()).contains(listing)
        };
        if let Some(SkuListing { sku, channel, spec }) = added.iter().find(is_gone) {
            return Some(alloc::format!(
                "{} of {sku:?} in {channel}: it was changed since",
                spec.id
            ));
        }
        removed.iter().find_map(|(SkuListing { sku, channel, spec }, holder)| {
            let other = self.mapped_to(channel, &spec.id)?;
            (Some(&other) != holder.as_ref() && other != *sku).then(|| {
                alloc::format!("{} in {channel}: it was mapped to {other:?} since", spec.id)
            })
        })
    }

    /// The SKU to which an id is linked.
    fn mapped_to(&self, channel: &str, id: &str) -> Option<Id> {
        self.names.firm(channel, id).map(|name| name.sku.clone())
    }

    /// The listings of some SKUs on a channel, without those that leave.
    fn listings_of(&self, channel: &str, skus: &BTreeSet<String>) -> Vec<SkuListing> {
        let mut all = Vec::new();
        for sku in skus {
            let listings = self.listed_on(channel, sku).map(|(_, listing)| listing.get());
            all.extend(listings.filter(|listing| !listing.removing).map(|listing| SkuListing {
                sku: sku.clone(),
                channel: channel.into(),
                spec: listing.spec,
            }));
        }
        all
    }

    /// The listings of some SKUs on all channels.
    pub(super) fn listings_everywhere(&self, skus: &BTreeSet<String>) -> Vec<SkuListing> {
        self.channels.keys().flat_map(|channel| self.listings_of(channel, skus)).collect()
    }

    /// The SKUs whose listings these settings may change. An id leaves the SKU that had it.
    pub(super) fn relisted_skus(&self, sku: &str, settings: &SkuSettings) -> BTreeSet<String> {
        let mut skus = BTreeSet::new();
        if settings.listings.is_some() || settings.more.is_some() {
            skus.insert(sku.to_string());
        }
        let more = settings.more.iter().flatten();
        let more = more.flat_map(|(channel, specs)| specs.iter().map(move |spec| (channel, spec)));
        for (channel, spec) in settings.listings.iter().flatten().chain(more) {
            let holders = spec.ids().filter_map(|id| self.mapped_to(channel, id));
            skus.extend(holders.map(|holder| holder.to_string()));
        }
        skus
    }

    /// The row that undoes a mapping which was just applied.
    pub(super) fn mapping_row(&self, before: &[SkuListing], after: &[SkuListing]) -> UndoRow {
        let added = after.iter().filter(|listing| !before.contains(listing)).cloned().collect();
        let removed = before.iter().filter(|listing| !after.contains(listing));
        let uncounted = removed.clone().filter_map(|gone| self.unlinked_units(gone)).collect();
        let removed = removed
            .map(|listing| (listing.clone(), self.mapped_to(&listing.channel, &listing.spec.id)));
        UndoRow::Mapped(Mapped { added, removed: removed.collect(), uncounted })
    }

    /// The uncounted units that the removal of a listing takes off sale.
    fn unlinked_units(&self, gone: &SkuListing) -> Option<(SkuListing, i64)> {
        let leaving = self
            .listed_on(&gone.channel, &gone.sku)
            .map(|(_, listing)| listing.get())
            .find(|listing| listing.removing && listing.spec == gone.spec)?;
        let units = leaving.discrepancy.uncounted_units()?;
        Some((gone.clone(), units))
    }
}

impl Engine {
    /// Applies a mapping, and appends its undo row to `done`. A mapping that changes no listing is
    /// a duplicate, unless it confirms an automatic link.
    pub(super) fn list_for_change(
        &mut self,
        work: &mut Work,
        SkuListings { sku, channel, specs }: SkuListings,
        done: &mut Vec<UndoRow>,
    ) -> MovementOutcome {
        // An id leaves the SKU that had it.
        let ids = specs.iter().flat_map(ListingSpec::ids);
        let holders = ids.filter_map(|id| self.data.mapped_to(&channel, id));
        let skus = holders.map(|sku| sku.to_string()).chain([sku.clone()]).collect();
        let before = self.data.listings_of(&channel, &skus);
        let is_own = |spec: &ListingSpec| {
            self.data
                .names
                .firm(&channel, &spec.id)
                .is_some_and(|named| named.source == NameSource::Linked)
        };
        let confirms = specs.iter().any(is_own);
        let rows = specs.into_iter().map(|spec| (sku.clone(), channel.clone(), spec));
        if let Reply::Rejected(reason) = self.list(work, rows.collect()) {
            return MovementOutcome::Rejected(reason);
        }
        let after = self.data.listings_of(&channel, &skus);
        if before == after && !confirms {
            return MovementOutcome::Duplicate;
        }
        done.push(self.data.mapping_row(&before, &after));
        MovementOutcome::Applied
    }

    /// Unlinks listings, and returns the SKU and the undo row of each link that has ended.
    pub(super) fn unlink_for_change(
        &mut self,
        work: &mut Work,
        channel: &str,
        ids: Vec<String>,
        abandon: bool,
    ) -> Result<Vec<(String, UndoRow)>, String> {
        let mut skus = BTreeSet::new();
        for id in &ids {
            let own = self.entry_named(channel, id).map(|entry| entry.item.spec.id);
            for name in own.iter().chain([id]) {
                skus.extend(self.data.mapped_to(channel, name).map(|sku| sku.to_string()));
            }
        }
        let before = self.data.listings_of(channel, &skus);
        let request = CatalogueRequest::Unlink { ids, abandon };
        if let Reply::Rejected(reason) = self.catalogue_request(work, channel, request) {
            return Err(reason);
        }
        let after = self.data.listings_of(channel, &skus);
        let rows = before.into_iter().filter(|listing| !after.contains(listing)).map(|listing| {
            let sku = listing.sku.clone();
            let uncounted = self.data.unlinked_units(&listing).into_iter().collect();
            let removed = alloc::vec![(listing, None)];
            (sku, UndoRow::Mapped(Mapped { added: Vec::new(), removed, uncounted }))
        });
        Ok(rows.collect())
    }

    /// A former listing takes its id back first, or the new one would be lowered to 0.
    pub(super) fn undo_mapped(&mut self, work: &mut Work, mapped: Mapped) -> Result<(), String> {
        for (gone, _) in mapped.removed.into_iter().rev() {
            let SkuListing { sku, channel, spec } = gone.clone();
            let is_gone =
                self.data.channels.get(&channel).is_none_or(|shop| shop.leaving.is_some());
            if is_gone {
                return Err(alloc::format!("there is no channel {channel:?}"));
            }
            for (id, spec) in self.assign(&sku, &channel, alloc::vec![spec], false, true)? {
                let noted = mapped.uncounted.iter().find(|(noted, _)| *noted == gone);
                let noted = noted.filter(|_| self.data.listing_at(&id).is_none());
                self.map_one(work, &id, spec);
                if let Some((_, units)) = noted {
                    self.change_listing(&id, |listing| {
                        listing.discrepancy.set_uncounted_units(Some(*units));
                    });
                }
            }
        }
        for added in mapped.added.iter().rev() {
            self.undo_listed(work, added);
        }
        Ok(())
    }

    /// Removes a listing that a change has added. It is lowered to 0 first, unless it never got a quantity from here.
    fn undo_listed(&mut self, work: &mut Work, added: &SkuListing) {
        let listings = self.data.listed_on(&added.channel, &added.sku);
        let found = listings
            .map(|(key, listing)| (key.clone(), listing.get()))
            .find(|(_, listing)| listing.spec == added.spec);
        let Some((key, listing)) = found else { return };
        let receives_pushes = self
            .data
            .channels
            .get(&added.channel)
            .is_some_and(|channel| channel.definition.receives_pushes());
        let is_untouched = listing.push.confirmed().is_none()
            && listing.push.in_flight().is_none()
            && listing.range.unanswered().is_none();
        self.unlist(
            work.stamp,
            &ListingId { key, sku: added.sku.as_str().into() },
            is_untouched || !receives_pushes,
        );
        self.record_undone(&ItemId::new(added.channel.as_str(), added.spec.id.as_str()));
        work.shares.full.insert(added.sku.as_str().into());
        work.touch(&added.sku, None);
    }
}
