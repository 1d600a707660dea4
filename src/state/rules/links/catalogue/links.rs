//! Creates, updates and ends the links between a channel's products and SKUs.
//!
//! An *entry* stores what the channel reported about one product or variation. Its *text* is the
//! SKU as the channel spells it, and its *parent* is the entry whose stock it sells, if any.
//!
//! A link gives each id of the entry a *name*: the SKU that it stands for. A name is *firm* if a
//! person or a link set it. If quantities can be pushed, the SKU also gets a *listing* for each
//! *place* (channel location).

use alloc::string::String;
use alloc::vec::Vec;

use records::links::catalogue::entry::Tie;

use super::{CatalogueEntry, Hindrance, LinkState, Presence, Tracking};
use crate::command::ListingSpec;
use crate::engine::catalogue_index::EntrySet;
use crate::engine::{Engine, Work};
use crate::listing::ListingId;
use crate::names::{ItemId, NameSource};
use crate::{Data, Id, Packed};

/// Why an entry is looked at.
#[derive(Clone, Copy, Default)]
pub(super) struct Occasion<'a> {
    /// The entry before a report that has just changed it.
    pub(super) before: Option<&'a CatalogueEntry>,
    /// True while the catalogue is being read.
    pub(super) is_partial: bool,
}

impl Data {
    /// Returns true if a variation sells the stock of a parent with this SKU, or once did.
    pub(crate) fn was_parent(&self, channel: &str, id: &str, sku: &str) -> bool {
        let entry = self.catalogues.entries.get(&ItemId::new(channel, id)).map(Packed::get);
        entry.is_some_and(|entry| {
            let parent = entry.parent().or(entry.previous_parent.as_deref());
            parent.and_then(|id| self.names.firm(channel, id)).is_some_and(|name| name.sku == sku)
        })
    }

    /// The listings that a link to an entry needs: one for each place that stocks it and has a location.
    #[must_use]
    pub fn specs_of(&self, channel: &str, entry: &CatalogueEntry) -> Vec<ListingSpec> {
        let (spec, places) = (&entry.item.spec, &entry.item.places);
        let Some(channel) = self.channels.get(channel) else { return Vec::new() };
        let is_open =
            |place: &&String| channel.places.locations.get(*place).is_some_and(|at| !at.is_empty());
        let at = |place: &String| {
            let mut spec = spec.clone();
            spec.settings.insert("location_id".into(), place.clone());
            spec
        };
        let mut specs: Vec<_> = places.iter().filter(is_open).map(at).collect();
        // Only a node's config may name the channel's own place. Then it is one that has no location.
        let is_own = |place: &String| {
            channel
                .own_place()
                .map_or(!channel.places.locations.contains_key(place), |own| own == place)
        };
        if specs.is_empty() || places.iter().any(is_own) {
            specs.insert(0, spec.clone());
        }
        specs
    }
}

impl Engine {
    /// Notes that an id may have another name now. Its entry follows at the end of the command.
    pub(crate) fn record_renamed(&mut self, channel: &str, id: &str) {
        if !self.data.catalogues.entries.is_empty() {
            self.catalogue.renamed.insert(ItemId::new(channel, id));
        }
    }

    /// Gives an ignored entry its earlier state. It may link itself at the end of the command.
    pub(crate) fn restore_unlinked(
        &mut self,
        channel: &str,
        id: &str,
        link: LinkState,
        is_undone: bool,
    ) {
        let key: ItemId = ItemId::new(channel, id);
        if let Some(entry) = self.data.catalogues.entries.get(&key).map(Packed::get) {
            self.put_entry(&key, Some(&CatalogueEntry { link, is_undone, ..entry }));
            self.record_renamed(channel, id);
        }
    }

    /// Follows the ids whose names have changed, and links the listings that have waited for one of these SKUs.
    pub(crate) fn follow_catalogues(&mut self, work: &mut Work, skus: &[String]) {
        if self.data.catalogues.entries.is_empty() {
            self.catalogue.renamed.clear();
            return;
        }
        for sku in skus {
            if !self.data.is_established(sku) {
                continue;
            }
            let barcode = self.data.description(sku).barcode;
            let sets = barcode.as_deref().map(EntrySet::AwaitingBarcode);
            let sets = sets.into_iter().chain([EntrySet::AwaitingSku(sku)]);
            let keys: Vec<_> = sets
                .flat_map(|set| self.entries_in(set, None))
                .map(|(key, _)| key.clone())
                .collect();
            self.catalogue.renamed.extend(keys);
        }
        while let Some(ItemId { channel, id }) = self.catalogue.renamed.pop_first() {
            let Some(entry) = self.entry_named(&channel, &id) else { continue };
            let is_partial = entry.link == LinkState::default();
            let key = ItemId::new(channel, entry.item.spec.id);
            self.follow_entry(work, &key, Occasion { is_partial, ..Occasion::default() });
        }
    }

    /// Follows the listings that have left at the end of a command, when nothing can be linked any more.
    pub(crate) fn follow_removals(&mut self) {
        for ItemId { channel, id } in core::mem::take(&mut self.catalogue.renamed) {
            let key = ItemId::new(channel, id);
            let entry = self.data.catalogues.entries.get(&key).map(Packed::get);
            let entry = entry.filter(|entry| {
                entry.kept.is_none() && self.data.names.firm(&key.channel, &key.id).is_none()
            });
            let Some(entry) = entry else { continue };
            self.forget_links(&key, &entry);
            self.put_entry(&key, Some(&CatalogueEntry { link: LinkState::Excluded, ..entry }));
            let below = self.entries_in(EntrySet::Below(&key.channel, &key.id), None);
            for (below, entry) in
                below.map(|(key, entry)| (key.clone(), entry.get())).collect::<Vec<_>>()
            {
                if entry.parent() == Some(&key.id) && entry.link == LinkState::Linked {
                    self.forget_links(&below, &entry);
                    let link = LinkState::Open(Hindrance::Parent);
                    self.put_entry(&below, Some(&CatalogueEntry { link, tie: Tie::None, ..entry }));
                }
            }
        }
    }

    /// Links an entry, or stores why it cannot be linked. An entry that a person has unlinked stays
    /// excluded. Queues the variations that sell its stock, if their SKU differs.
    pub(super) fn follow_entry(&mut self, work: &mut Work, key: &ItemId, occasion: Occasion<'_>) {
        let is_live = self
            .data
            .channels
            .get(key.channel.as_str())
            .is_some_and(|channel| channel.leaving.is_none());
        let entry = if is_live { self.data.catalogues.entries.get(key) } else { None };
        let Some(mut entry) = entry.map(Packed::get) else { return };
        if matches!(entry.presence, Presence::Deleted(_)) {
            return;
        }
        let was_retained =
            entry.kept.take().map(|retained| self.restore_link(work, key, retained)).is_some();
        if entry.presence == Presence::Unreported {
            return self
                .put_entry(key, Some(&entry).filter(|entry| entry.link == LinkState::Excluded));
        }
        let is_named = self.data.names.firm(&key.channel, &key.id).is_some();
        let is_leaving =
            |id: &ListingId| self.data.listing_at(id).is_some_and(|listing| listing.removing);
        let listing_ids = self.listing_ids_of(key);
        let is_removed = if is_named {
            !listing_ids.is_empty() && listing_ids.iter().all(is_leaving)
        } else {
            entry.link == LinkState::Excluded || entry.tie != Tie::None && !was_retained
        };
        entry.is_undone &= is_removed;
        let inherited = self.synced_listings(key);
        let skus_before = self.data.stock.len();
        entry.link = if is_removed {
            if !is_named {
                self.forget_links(key, &entry);
            }
            LinkState::Excluded
        } else {
            self.link(work, key, &entry, occasion)
                .map_or_else(LinkState::Open, |()| LinkState::Linked)
        };
        self.count_created_sku(&key.channel, skus_before);
        self.record_inherited(key, inherited);
        self.record_copied(key, &mut entry);
        entry.tie = match self.data.names.firm(&key.channel, &key.id) {
            None => Tie::None,
            Some(name) if name.source == NameSource::Set || entry.text() == Some(&name.sku) => {
                Tie::Sure
            }
            Some(_) => Tie::Apart,
        };
        self.put_entry(key, Some(&entry));
        // A variation has no variations of its own, so the queueing ends here.
        if entry.parent().is_some() {
            return;
        }
        let below = self.entries_in(EntrySet::Below(&key.channel, &key.id), None);
        let sku = |id: &str| self.data.names.firm(&key.channel, id).map(|name| name.sku);
        let below = below.filter(|(other, _)| *other != key && sku(&other.id) != sku(&key.id));
        let below = below.filter(|(_, other)| other.get().parent() == Some(&key.id));
        let below: Vec<_> = below.map(|(key, _)| key.clone()).collect();
        self.catalogue.renamed.extend(below);
    }

    /// Counts the SKU that a link has just created, if it has.
    fn count_created_sku(&mut self, channel: &str, skus_before: usize) {
        if self.data.stock.len() > skus_before {
            self.catalogue_mut(channel).created_skus += 1;
        }
    }

    /// Links an entry to the first of: the SKU that a person set, its parent's SKU, its rechecked
    /// current SKU, or a new match. An error may also mean that the link exists, but a person
    /// should review it.
    fn link(
        &mut self,
        work: &mut Work,
        key: &ItemId,
        entry: &CatalogueEntry,
        occasion: Occasion<'_>,
    ) -> Result<(), Hindrance> {
        let (channel, id) = (key.channel.as_str(), key.id.as_str());
        let name = self.data.names.firm(channel, id);
        let is_set = name.as_ref().is_some_and(|name| name.source == NameSource::Set);
        let is_new = name.is_none() && entry.has_quantity();
        let sku = match (name, entry.parent()) {
            (Some(name), _) if is_set => name.sku,
            (_, Some(parent)) => {
                self.end_listings(work, key);
                let Some(name) = self.data.names.firm(channel, parent) else {
                    self.forget_links(key, entry);
                    if !occasion.is_partial && self.entry_named(channel, parent).is_none() {
                        self.want(channel, parent);
                    }
                    return Err(Hindrance::Parent);
                };
                name.sku
            }
            (Some(name), None) => {
                let before = occasion.before.unwrap_or(entry);
                if let Some(sku) = self.relabelled(work, key, [before, entry], name.sku) {
                    sku
                } else {
                    self.end_listings(work, key);
                    self.forget_links(key, entry);
                    self.find_sku(key, entry, occasion.is_partial)?
                }
            }
            (None, None) => self.find_sku(key, entry, occasion.is_partial)?,
        };
        self.follow_tracking(work, entry, &sku);
        // A listing that is never pushed would take a share. That of an ERP takes none, and names the product of deliveries.
        let definition = self.data.channels.get(channel).map(|channel| &channel.definition);
        let has_listings =
            definition.is_some_and(|definition| definition.pushes || definition.shows_on_hand());
        if !is_set && entry.has_quantity() && has_listings {
            self.add_listings(work, key, entry, &sku).map_err(Hindrance::Refused)?;
        } else if !is_set
            && self
                .data
                .names
                .firm(channel, id)
                .is_some_and(|named| named.sku != sku || !entry.has_quantity())
        {
            self.end_listings(work, key);
        }
        if self.data.stock.get(&sku).is_none() {
            self.stock_mut(&sku);
            work.touch(&sku, None);
        }
        let inherits = is_new && has_listings && self.inherits_link(key, entry, &sku);
        let source = if inherits { NameSource::Set } else { NameSource::Linked };
        for id in entry.item.spec.ids() {
            self.name_id(channel, id, &sku, source);
        }
        // Several listings of a SKU would overwrite each other's texts.
        let first = self.data.listed_on(channel, &sku).next().map(|(_, first)| first.get().spec.id);
        if entry.parent().is_none() && first.is_none_or(|first| first == id) {
            self.describe_by_channel(work, channel, &sku, &entry.item.description);
        }
        self.follow_cost(key, entry, &sku);
        let needs_stock = !self.is_erp_kit(channel, &sku) && !self.data.takes_no_stock(&sku);
        if entry.item.tracking == Some(Tracking::Untracked) && needs_stock {
            Err(Hindrance::Untracked)
        } else if is_set || inherits || entry.parent().is_some() {
            Ok(())
        } else {
            self.check_link(key, entry, &sku)
        }
    }

    /// Returns true for a kit in an ERP, which keeps only the stock of the components.
    fn is_erp_kit(&self, channel: &str, sku: &str) -> bool {
        self.data.shows_on_hand(channel) && self.data.kits.components(sku).is_some()
    }

    fn follow_tracking(&mut self, work: &mut Work, entry: &CatalogueEntry, sku: &str) {
        if entry.item.tracking == Some(Tracking::Untracked) && !self.data.is_established(sku) {
            self.set_stockless_by_channel(work, sku, true);
        } else if entry.item.tracking == Some(Tracking::Own) && self.data.is_stockless(sku) {
            self.set_stockless_by_channel(work, sku, false);
        }
    }

    /// Flags an entry for a person's review, because an undo ends its link.
    pub(crate) fn record_undone(&mut self, key: &ItemId) {
        if let Some(entry) = self.data.catalogues.entries.get(key).map(Packed::get) {
            self.put_entry(key, Some(&CatalogueEntry { is_undone: true, ..entry }));
        }
    }

    /// The SKU to which a listing links itself. If other listings stand in its way, they are fetched once, because it may
    /// replace one that is deleted.
    fn find_sku(
        &mut self,
        key: &ItemId,
        entry: &CatalogueEntry,
        is_partial: bool,
    ) -> Result<Id, Hindrance> {
        let found = self.matching_sku(key, entry, is_partial);
        let shared = match &found {
            Err(reason) if entry.link == LinkState::Open(reason.clone()) => None,
            Err(Hindrance::SharedSku) => {
                entry.text().map(|text| EntrySet::Text(&key.channel, text))
            }
            Err(Hindrance::SharedBarcode) => {
                entry.barcode().map(|code| EntrySet::Barcode(&key.channel, code))
            }
            _ => None,
        };
        for twin in shared.map(|set| self.others_in(set, key)).unwrap_or_default() {
            if twin.presence == Presence::Listed
                && (twin.tie != Tie::None || twin.link == LinkState::Excluded)
            {
                self.want(&key.channel, &twin.item.spec.id);
            }
        }
        found
    }

    /// Gives a SKU the listings of an entry, or brings their ids up to date.
    fn add_listings(
        &mut self,
        work: &mut Work,
        key: &ItemId,
        entry: &CatalogueEntry,
        sku: &str,
    ) -> Result<(), String> {
        let listings =
            self.data.listed_on(&key.channel, sku).map(|(_, listing)| listing.get().spec);
        let (own, others): (Vec<_>, Vec<_>) = listings.partition(|spec| spec.id == key.id);
        let mut specs = own.clone();
        for spec in &mut specs {
            spec.settings.extend(entry.item.spec.settings.clone());
        }
        if own.is_empty() {
            specs = self.data.specs_of(&key.channel, entry);
            // It may replace a listing whose deletion was never reported.
            for other in others.iter().take(crate::limits::SAME_TEXT_MAX) {
                self.want(&key.channel, &other.id);
            }
        } else if specs == own {
            return Ok(());
        }
        for (id, spec) in self.assign(sku, &key.channel, specs, false, false)? {
            self.map_as(work, &id, spec, NameSource::Linked);
        }
        Ok(())
    }

    /// The listings that have an id as their own, one for each place.
    pub(super) fn listing_ids_of(&self, ItemId { channel, id }: &ItemId) -> Vec<ListingId> {
        let Some(name) = self.data.names.firm(channel, id) else { return Vec::new() };
        let own = self
            .data
            .listed_on(channel, &name.sku)
            .filter(|(_, listing)| listing.get().spec.id == *id);
        own.map(|(key, _)| ListingId { key, sku: name.sku.clone() }).collect()
    }

    /// Removes the listings of an id at once, because it has no quantity any more. Its ids keep their names.
    pub(super) fn end_listings(&mut self, work: &mut Work, key: &ItemId) {
        let Some(name) = self.data.names.firm(&key.channel, &key.id) else { return };
        for listing_id in self.listing_ids_of(key) {
            let Some(listing) = self.data.listing_at(&listing_id) else { continue };
            self.drop_listing(&listing_id);
            if !listing.removing {
                for id in listing.spec.ids() {
                    self.data.link_id(
                        &ItemId::new(key.channel.clone(), id),
                        &name.sku,
                        NameSource::Linked,
                    );
                }
            }
            work.shares.full.insert(listing_id.sku.clone());
            work.touch(&listing_id.sku, None);
            self.forget_if_gone(&key.channel);
        }
    }

    /// Forgets the names that a link has given to the ids of an entry.
    pub(super) fn forget_links(&mut self, ItemId { channel, .. }: &ItemId, entry: &CatalogueEntry) {
        for id in entry.item.spec.ids() {
            let name = self
                .data
                .names
                .firm(channel, id)
                .filter(|named| named.source == NameSource::Linked);
            if let Some(sku) = name.map(|name| name.sku.clone()) {
                self.data.unlink_id(&ItemId::new(channel.clone(), id), &sku);
            }
        }
    }

    /// Unlinks a variation from its parent's SKU, because it has stock of its own now.
    pub(super) fn leave_parent(
        &mut self,
        work: &mut Work,
        key: &ItemId,
        entry: &mut CatalogueEntry,
    ) {
        let (channel, id) = (key.channel.as_str(), key.id.as_str());
        let sku = self.data.names.firm(channel, id).map(|name| name.sku.clone());
        let Some(sku) = sku.filter(|sku| self.data.was_parent(channel, id, sku)) else { return };
        let listings = self
            .data
            .listed_on(channel, &sku)
            .map(|(key, listing)| (key.clone(), listing.get().spec));
        for (listed, spec) in listings.filter(|(_, spec)| spec.sells_for(id)).collect::<Vec<_>>() {
            self.map_one(work, &ListingId { key: listed, sku: sku.clone() }, spec.without_also(id));
        }
        self.forget_links(key, entry);
        (entry.link, entry.tie) = (LinkState::default(), Tie::None);
    }

    /// Ends the links of listings, all or none, and keeps them from linking themselves.
    pub(super) fn unlink(
        &mut self,
        work: &mut Work,
        channel: &str,
        ids: &[String],
        abandon: bool,
    ) -> Result<(), String> {
        let mut entries = Vec::new();
        for id in ids {
            let mut entry = self.entry_named(channel, id).unwrap_or_default();
            if entry.presence == Presence::Unreported {
                entry.item.spec.id.clone_from(id);
            }
            let key: ItemId = ItemId::new(channel, entry.item.spec.id.as_str());
            let listing_ids = self.listing_ids_of(&key);
            if entry.presence == Presence::Unreported && listing_ids.is_empty() {
                return Err(alloc::format!("{channel:?} has no listing {id:?}"));
            }
            let shown = if abandon {
                None
            } else {
                listing_ids.iter().find_map(|listing_id| self.removal_obstacle(listing_id))
            };
            shown.map_or(Ok(()), Err)?;
            entries.push((key, entry));
        }
        for (key, entry) in entries {
            let listing_ids = self.listing_ids_of(&key);
            for id in &listing_ids {
                self.unlist(work.stamp, id, abandon);
                work.shares.full.insert(id.sku.clone());
                work.touch(&id.sku, None);
            }
            if listing_ids.is_empty() {
                self.forget_links(&key, &entry);
            }
            self.put_entry(
                &key,
                Some(&CatalogueEntry {
                    link: LinkState::Excluded,
                    kept: None,
                    is_undone: false,
                    ..entry
                }),
            );
            self.record_renamed(channel, &key.id);
        }
        Ok(())
    }
}
