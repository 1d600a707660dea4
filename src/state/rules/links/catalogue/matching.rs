//! Finds the SKU of a listing: that of the deleted listing that it replaces, that of its text, or that of its barcode.
//!
//! A *listing* is a product or variation on a channel, and its *entry* stores what the channel
//! reported. Its *text* is the SKU as the channel spells it. A *twin* is another listing with the
//! same text or barcode. A `Hindrance` is the reason why a listing is not linked automatically.

use alloc::vec::Vec;

use records::channel::connections::Stage;

use super::{CatalogueEntry, Hindrance, LinkMode, LinkState, Presence, Tracking};
use crate::engine::Engine;
use crate::engine::catalogue_index::EntrySet;
use crate::names::{ItemId, NameSource};
use crate::{Data, Id, limits};

impl Data {
    /// The SKU that the text of a listing names, if that is established.
    pub(super) fn sku_of_text<'a>(&'a self, entry: &'a CatalogueEntry) -> Option<&'a str> {
        entry.text().map(|text| self.sku_named(text)).filter(|sku| self.is_established(sku))
    }

    fn skus_of_barcode(&self, entry: &CatalogueEntry) -> Vec<Id> {
        entry.barcode().map(|code| self.skus_with_barcode(code)).unwrap_or_default()
    }

    /// Returns true if a SKU exists, and is not archived.
    fn is_on_sale(&self, sku: &str) -> bool {
        self.stock.get(sku).is_some() && !self.is_archived(sku)
    }
}

impl Engine {
    fn mode(&self, channel: &str) -> LinkMode {
        self.data
            .catalogues
            .channels
            .get(channel)
            .map(|catalogue| catalogue.mode)
            .unwrap_or_default()
    }

    pub(super) fn links_itself(&self, channel: &str) -> bool {
        self.mode(channel) != LinkMode::Manual
    }

    /// The SKU to which a listing links itself. It is new if the channel creates SKUs. `is_partial` says that other
    /// listings with its barcode may still come.
    pub(super) fn matching_sku(
        &self,
        key: &ItemId,
        entry: &CatalogueEntry,
        is_partial: bool,
    ) -> Result<Id, Hindrance> {
        if !self.links_itself(&key.channel) {
            return Err(Hindrance::Manual);
        } else if entry.item.is_draft.is_some()
            && self.mode(&key.channel) == LinkMode::Create
            && self.data.connections.stage(&key.channel) == Stage::Done
        {
            return Err(Hindrance::Draft);
        } else if let Some(sku) = self.sku_by_text(key, entry)? {
            return Ok(sku);
        } else if is_partial {
            return Err(Hindrance::Unreviewed);
        } else if let Some(sku) = self.sku_of_barcode(key, entry)? {
            return Ok(sku);
        }
        let creates = self.mode(&key.channel) == LinkMode::Create
            && entry.item.tracking != Some(Tracking::Marketplace)
            && self.suggestions(entry).is_empty();
        let new = entry.text().map(|text| self.data.sku_named(text));
        new.filter(|sku| creates && !self.data.is_archived(sku))
            .map(Into::into)
            .ok_or(Hindrance::NoMatch)
    }

    /// The SKU of the last deleted listing that had the same text, or else that of the text.
    fn sku_by_text(&self, key: &ItemId, entry: &CatalogueEntry) -> Result<Option<Id>, Hindrance> {
        let Some(text) = entry.text() else { return Ok(None) };
        let (data, own) = (&self.data, self.data.sku_named(text));
        let sku_of = |twin: &CatalogueEntry| {
            Some(data.names.firm(&key.channel, &twin.item.spec.id)?.sku.clone())
        };
        let twins = self.others_in(EntrySet::Text(&key.channel, text), key);
        let twins = twins.iter().filter(|twin| twin.parent().is_none());
        let (live, mut deleted): (Vec<_>, Vec<_>) =
            twins.partition(|twin| twin.presence == Presence::Listed);
        let is_excluded = |twin: &&CatalogueEntry| twin.link == LinkState::Excluded;
        // It may replace that listing, whose deletion is reported later.
        let is_other = |twin: &&CatalogueEntry| {
            is_excluded(twin)
                || sku_of(twin).is_some_and(|sku| sku != own)
                || self.differs(key, entry, twin)
        };
        if self.shares_its_text(key, entry) || live.iter().any(is_other) {
            return Err(Hindrance::SharedSku);
        } else if deleted.iter().any(is_excluded) {
            return Err(Hindrance::Successor);
        }
        retain_last_deleted(&mut deleted, sku_of)?;
        let mut previous = deleted.into_iter().filter_map(sku_of);
        // With stock, the successor of an archived product may be other goods.
        let is_empty = entry.item.quantity.is_some_and(|units| units <= 0);
        let stays_archived = |sku: &str| is_empty && self.data.is_archived(sku);
        let previous = previous.next().filter(|first| {
            previous.all(|other| other == *first)
                && (data.is_on_sale(first) || stays_archived(first))
        });
        // An untracked product, such as a download, may link to a SKU that only its orders created. That SKU becomes
        // stockless.
        let is_untracked = entry.item.tracking == Some(Tracking::Untracked);
        let is_named = data.is_established(own) || is_untracked && data.is_on_sale(own);
        Ok(previous.or_else(|| is_named.then(|| own.into())))
    }

    /// The quantity of a listing. The quantity in its catalogue entry may be a day old, so it is used only while the
    /// listing is not linked.
    pub(super) fn current_quantity(&self, channel: &str, entry: &CatalogueEntry) -> Option<i64> {
        let listing_ids = self.listing_ids_of(&ItemId::new(channel, entry.item.spec.id.as_str()));
        let shown = listing_ids.iter().filter_map(|id| self.data.listing_at(id)?.shown_min());
        shown.reduce(i64::saturating_add).or(entry.item.quantity)
    }

    /// Returns true if another listing with the same text has another name or quantity, and so may be other goods.
    fn differs(
        &self,
        ItemId { channel, .. }: &ItemId,
        entry: &CatalogueEntry,
        twin: &CatalogueEntry,
    ) -> bool {
        if !(entry.has_quantity() && twin.has_quantity()) {
            return false;
        }
        let (own, other) = (&entry.item, &twin.item);
        let quantities = own.quantity.zip(self.current_quantity(channel, twin));
        // The first webhook of a copy may lack its name. The link then waits for the next report.
        let name = own.description.name.as_deref().unwrap_or_default();
        quantities.is_some_and(|(own, other)| own != other)
            || other
                .description
                .name
                .as_ref()
                .is_some_and(|other| !name.eq_ignore_ascii_case(other))
    }

    /// Returns true if a listing replaces a deleted one that a person had linked to this SKU.
    pub(super) fn inherits_link(&self, key: &ItemId, entry: &CatalogueEntry, sku: &str) -> bool {
        let text = entry.text().filter(|text| *text != sku);
        let twins = text
            .into_iter()
            .flat_map(|text| self.others_in(EntrySet::Text(&key.channel, text), key));
        twins.filter_map(|twin| twin.kept).any(|retained| {
            retained.name.source == NameSource::Set
                && self.data.names.renames.since(&retained.name.sku, retained.renamed) == sku
        })
    }

    pub(super) fn sku_of_barcode(
        &self,
        key: &ItemId,
        entry: &CatalogueEntry,
    ) -> Result<Option<Id>, Hindrance> {
        match self.data.skus_of_barcode(entry).as_slice() {
            [] => Ok(None),
            [sku] if !self.shares_its_barcode(key, entry) => Ok(Some(sku.clone())),
            _ => Err(Hindrance::SharedBarcode),
        }
    }

    /// Returns true if a listing's barcode is ambiguous: another listing of its channel has it too, or two listings of
    /// any channel have it with different texts.
    #[must_use]
    pub fn shares_its_barcode(&self, key: &ItemId, entry: &CatalogueEntry) -> bool {
        let Some(code) = entry.barcode() else { return false };
        self.data.channels.keys().any(|channel| {
            let mut twins = self.others_in(EntrySet::Barcode(channel, code), key);
            twins.retain(CatalogueEntry::has_quantity);
            let Some(first) = twins.first() else { return false };
            key.channel == *channel || twins.iter().any(|twin| twin.text() != first.text())
        })
    }

    /// Returns true if a listing's text is ambiguous: another variant of its product has it too, or very many listings
    /// do.
    #[must_use]
    pub fn shares_its_text(&self, key: &ItemId, entry: &CatalogueEntry) -> bool {
        let twins =
            entry.text().map(|text| self.others_in(EntrySet::Text(&key.channel, text), key));
        let mut twins = twins.unwrap_or_default();
        twins.retain(|twin| twin.presence == Presence::Listed && twin.parent().is_none());
        let is_sibling =
            |twin: &CatalogueEntry| entry.product.is_some() && twin.product == entry.product;
        twins.len() >= limits::SAME_TEXT_MAX || twins.iter().any(is_sibling)
    }

    /// The SKUs that a listing may stand for: those that are spelt like its text, and those that have its barcode.
    #[must_use]
    pub fn suggestions(&self, entry: &CatalogueEntry) -> Vec<Id> {
        let data = &self.data;
        let named = entry.text().map(|text| Id::from(data.sku_named(text)));
        let alike = entry.text().into_iter().flat_map(|text| self.skus_spelt_like(text)).cloned();
        let mut found: Vec<Id> = Vec::new();
        for sku in named.into_iter().chain(alike).chain(data.skus_of_barcode(entry)) {
            if found.len() < limits::SAME_TEXT_MAX
                && data.is_established(&sku)
                && !found.contains(&sku)
            {
                found.push(sku);
            }
        }
        found
    }
}

/// Keeps the linked listings that were deleted last. Fails if they had different SKUs.
fn retain_last_deleted(
    deleted: &mut Vec<&CatalogueEntry>,
    sku_of: impl Fn(&CatalogueEntry) -> Option<Id>,
) -> Result<(), Hindrance> {
    // A person may have linked the last of them to other goods than its predecessors had.
    let deleted_at = |twin: &CatalogueEntry| match twin.presence {
        Presence::Deleted(at) => at,
        Presence::Listed | Presence::Unreported => 0,
    };
    deleted.retain(|twin| sku_of(twin).is_some());
    let last = deleted.iter().copied().map(deleted_at).max();
    deleted.retain(|twin| Some(deleted_at(twin)) == last);
    if deleted.iter().zip(deleted.iter().skip(1)).any(|(one, next)| sku_of(one) != sku_of(next)) {
        return Err(Hindrance::SharedSku);
    }
    Ok(())
}
