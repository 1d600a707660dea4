//! Changes the settings of a SKU: its listings on channels, its components if it is a kit, and its limits for
//! backorders, low stock and quotas.
//!
//! A *listing* is one quantity that a channel shows for a SKU. Its *specification* has the
//! channel's ids for it, and may name a *place*: a location of the channel. A removed listing is
//! *leaving* until it can sell nothing. With `abandon`, a listing is given up even if the channel
//! may still sell it.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use records::channel::Channel;

use crate::command::{ListingSpec, SkuSettings};
use crate::engine::dues::IndexEntries;
use crate::engine::order_index::OrderSet;
use crate::engine::{Engine, Work};
use crate::limits::WAITING_MAX;
use crate::listing::{Listing, ListingId, ListingKey};
use crate::names::{ItemId, NameSource, NamedSku, Waiter};
use crate::order::{Order, OrderLine};
use crate::stock::kits::Parts;
use crate::{Id, Reply, limits};

/// Planned changes of a SKU's listings.
#[derive(Default)]
struct MappingPlan {
    /// Listings to add or change.
    puts: Vec<(ListingId, ListingSpec)>,
    /// Listings to remove.
    gone: BTreeSet<ListingKey>,
}

impl Engine {
    /// Changes the settings of a SKU: all of them or none.
    pub fn map(&mut self, work: &mut Work, sku: &str, settings: SkuSettings) -> Reply {
        let abandon = settings.abandon;
        let plan = match self.plan(sku, settings.listings, settings.more, abandon) {
            Ok(plan) => plan,
            Err(reason) => return Reply::Rejected(reason),
        };
        if settings.backorder.is_some_and(|units| !(0..=limits::QUANTITY_MAX).contains(&units)) {
            return Reply::Rejected("backorder: between 0 and 1000000000".into());
        }
        if let Err(reason) = self.check_edit(sku, &settings.edit) {
            return Reply::Rejected(reason);
        }
        // Mark the old components as changed too, because the SKU may not contain them any more.
        for related in self.data.kits.related(sku) {
            work.touch(&related, None);
        }
        if let Some(size) = settings.escrow
            && let Err(reason) = self.check_escrow(sku, size, settings.components.as_ref())
        {
            return Reply::Rejected(reason);
        }
        if let Some(components) = settings.components
            && let Err(reason) = self.compose(sku, components)
        {
            return Reply::Rejected(reason);
        }
        let stock = self.stock_mut(sku);
        stock.margins.change(|margins| {
            margins.backorder = settings.backorder.unwrap_or(margins.backorder);
            margins.low_at = settings.low_at.or(margins.low_at).filter(|mark| *mark >= 0);
        });
        if let Some(size) = settings.escrow {
            self.size_escrow(sku, size);
        }
        self.edit(work, sku, &settings.edit);
        self.map_all(work, sku, plan, abandon);
        work.touch(sku, None);
        Reply::Done
    }

    /// Sets the components of a kit.
    fn compose(&mut self, kit: &str, components: Parts) -> Result<(), String> {
        if components.len() > limits::KIT_COMPONENTS_MAX {
            return Err(alloc::format!("components: at most {}", limits::KIT_COMPONENTS_MAX));
        }
        for (n, (sku, quantity)) in components.iter().enumerate() {
            if self.data.stock.get(sku.as_str()).is_none() {
                return Err(alloc::format!(
                    "components[{n}]: there is no SKU {sku:?}; a receipt creates it"
                ));
            }
            if !(1..=limits::KIT_UNITS_MAX).contains(&quantity.ceil()) {
                return Err(alloc::format!("components[{n}]: a quantity between 1 and 10000"));
            }
            if components.iter().take(n).any(|(candidate, _)| candidate == sku) {
                return Err(alloc::format!("components[{n}]: {sku:?} is named twice"));
            }
        }
        let own = self.data.stock.get(kit).is_some_and(|stock| !stock.is_empty());
        let escrow = &self.data.escrow.skus;
        if escrow.get(kit).is_some() && !components.is_empty() {
            return Err(alloc::format!("{kit:?} has escrow; end that first"));
        }
        if own && !components.is_empty() {
            return Err(alloc::format!("{kit:?} has stock of its own; take that out first"));
        }
        self.data.put_kit(kit, components)
    }

    /// Adds or changes listings; others stay as they are. Several rows for one SKU and channel are several listings. A
    /// single row with a new id replaces the first listing.
    pub fn list(&mut self, work: &mut Work, rows: Vec<(String, String, ListingSpec)>) -> Reply {
        if rows.len() > limits::LISTING_ROWS_MAX {
            return Reply::Rejected("too many listings in one request".into());
        }
        let mut named: BTreeMap<(String, String), Vec<ListingSpec>> = BTreeMap::new();
        for (sku, channel, spec) in rows {
            let named_channel = channel.clone();
            let specs = named.entry((sku, channel)).or_default();
            // If several rows name the same listing, the last one wins.
            specs.retain(|existing| !self.is_same_offer(&named_channel, existing, &spec));
            specs.push(spec);
        }
        let mut puts = Vec::new();
        for ((sku, channel), specs) in named {
            let replaces = specs.len() == 1;
            match self.assign(&sku, &channel, specs, replaces, false) {
                Ok(some) => puts.extend(some),
                Err(reason) => return Reply::Rejected(reason),
            }
        }
        for (id, spec) in puts {
            self.map_one(work, &id, spec);
            work.touch(&id.sku, None);
        }
        Reply::Done
    }

    /// Plans the new listings of a SKU: the first one on each channel, the further ones, or both. Returns the reason if
    /// they are not possible.
    fn plan(
        &self,
        sku: &str,
        listings: Option<BTreeMap<String, ListingSpec>>,
        more: Option<BTreeMap<String, Vec<ListingSpec>>>,
        abandon: bool,
    ) -> Result<MappingPlan, String> {
        let mut plan = MappingPlan::default();
        // `listings` sets the first listing on each channel that is not leaving.
        let mut firsts: BTreeSet<Id> = BTreeSet::new();
        let existing = self.data.stock.get(sku).into_iter().flat_map(|stock| stock.listings.iter());
        for (key, listing) in existing {
            let removing = listing.removing;
            let is_first = !removing && firsts.insert(key.channel().into());
            let is_stated = if is_first { listings.is_some() } else { more.is_some() };
            if is_stated || removing && listings.is_some() {
                plan.gone.insert(key);
            }
        }
        let mut named: BTreeMap<String, (bool, Vec<ListingSpec>)> = BTreeMap::new();
        for (channel, spec) in listings.into_iter().flatten() {
            named.insert(channel, (true, alloc::vec![spec]));
        }
        for (channel, specs) in more.into_iter().flatten() {
            named.entry(channel).or_default().1.extend(specs);
        }
        for (channel, (replaces, specs)) in named {
            for (n, spec) in specs.iter().enumerate() {
                if specs
                    .iter()
                    .take(n)
                    .any(|listing_spec| self.is_same_offer(&channel, listing_spec, spec))
                {
                    let id = &spec.id;
                    return Err(alloc::format!("{channel:?}: the listing {id:?} is named twice"));
                }
            }
            plan.puts.extend(self.assign(sku, &channel, specs, replaces, abandon)?);
        }
        for (id, _) in &plan.puts {
            plan.gone.remove(&id.key);
        }
        let gone = || plan.gone.iter().map(|key| ListingId { key: key.clone(), sku: sku.into() });
        match gone().find_map(|id| self.removal_obstacle(&id)) {
            Some(reason) if !abandon => Err(reason),
            _ => Ok(plan),
        }
    }

    /// Returns true if two specifications name one offer of a channel: the same id at the same place.
    fn is_same_offer(&self, channel: &str, one: &ListingSpec, other: &ListingSpec) -> bool {
        let channel = self.data.channels.get(channel);
        let place = |spec: &ListingSpec| {
            let own = || channel?.definition.settings.get("location_id").cloned();
            spec.settings.get("location_id").cloned().or_else(own)
        };
        one.id == other.id && place(one) == place(other)
    }

    /// Assigns each specification to a listing of the SKU on a channel: the one that has its id, or a new one. If
    /// `replaces` is set, the first specification takes the place of the first listing there, unless another
    /// specification names that listing.
    pub(crate) fn assign(
        &self,
        sku: &str,
        channel: &str,
        specs: Vec<ListingSpec>,
        replaces: bool,
        abandon: bool,
    ) -> Result<Vec<(ListingId, ListingSpec)>, String> {
        let listings = self.data.listed_on(channel, sku);
        let listings: Vec<(ListingKey, Listing)> =
            listings.map(|(key, listing)| (key, listing.get())).collect();
        let mut taken: BTreeSet<ListingKey> = BTreeSet::new();
        let mut found: Vec<Option<ListingKey>> = Vec::new();
        for spec in &specs {
            let same = listings
                .iter()
                .find(|(_, listing)| self.is_same_offer(channel, &listing.spec, spec));
            found.push(same.map(|(key, _)| key.clone()));
            taken.extend(same.map(|(key, _)| key.clone()));
        }
        let first = listings.iter().find(|(_, listing)| !listing.removing).or(listings.first());
        let is_replaced = |first: &Listing| {
            specs.first().is_some_and(|new| self.replaces(channel, sku, new, first, abandon))
        };
        let first =
            first.filter(|(key, first)| replaces && !taken.contains(key) && is_replaced(first));
        if let Some(place) = found.first_mut().filter(|place| place.is_none()) {
            *place = first.map(|(key, _)| key.clone());
            taken.extend(place.clone());
        }
        let mut puts = Vec::new();
        for (spec, key) in specs.into_iter().zip(found) {
            let is_free = |key: &ListingKey| {
                !taken.contains(key) && !listings.iter().any(|(listing_key, _)| listing_key == key)
            };
            let mut slots = (1..=limits::LISTINGS_ON_CHANNEL_MAX).map(|slot| match slot {
                1 => ListingKey::first(channel),
                _ => ListingKey::further(channel, slot),
            });
            let Some(key) = key.or_else(|| slots.find(is_free)) else {
                return Err(alloc::format!(
                    "{sku:?} has {} listings on {channel:?} already, which is the most",
                    limits::LISTINGS_ON_CHANNEL_MAX
                ));
            };
            let others = listings.iter().filter(|(listing_key, _)| *listing_key != key);
            let existing =
                others.map(|(_, listing)| &listing.spec).find(|other| other.sells_for(&spec.id));
            if let Some(existing) = existing {
                let (id, other) = (&spec.id, &existing.id);
                return Err(alloc::format!(
                    "{channel:?}: {id:?} sells the stock of {other:?} already"
                ));
            }
            taken.insert(key.clone());
            let id = ListingId { key, sku: Id::from(sku) };
            self.may_list(&id, &spec, abandon)?;
            puts.push((id, spec));
        }
        Ok(puts)
    }

    /// Returns true if a listing with a new id replaces the listing `old`. An automatically linked listing is never
    /// replaced. Neither is one that still sells, if the new id comes from another SKU: the next row may move that
    /// listing to another SKU in turn.
    fn replaces(
        &self,
        channel: &str,
        sku: &str,
        new: &ListingSpec,
        old: &Listing,
        abandon: bool,
    ) -> bool {
        if new.id == old.spec.id {
            return true;
        }
        let name = |id: &str| self.data.names.firm(channel, id);
        let is_passed_on = name(&new.id).is_some_and(|name| name.sku != sku);
        let sells = old.range.shown().is_some() && old.is_open() && !abandon;
        !(is_passed_on && sells
            || name(&old.spec.id).is_some_and(|named| named.source == NameSource::Linked))
    }

    /// Applies a plan to a SKU's listings.
    fn map_all(&mut self, work: &mut Work, sku: &str, plan: MappingPlan, abandon: bool) {
        for key in plan.gone {
            self.unlist(work.stamp, &ListingId { key, sku: sku.into() }, abandon);
            // The other listings get its share, whatever it still shows.
            work.shares.full.insert(sku.into());
        }
        for (id, spec) in plan.puts {
            self.map_one(work, &id, spec);
        }
    }

    /// Checks whether a SKU may have a listing. On a channel that is being removed, it may only keep the listing that
    /// it has.
    fn may_list(
        &self,
        listing_id: &ListingId,
        spec: &ListingSpec,
        abandon: bool,
    ) -> Result<(), String> {
        let (channel, sku) = (listing_id.channel(), listing_id.sku.as_str());
        let Some(channel_state) = self.data.channels.get(channel) else {
            return Err(alloc::format!("there is no channel {channel:?}"));
        };
        let listing = self.data.listing_at(listing_id);
        if channel_state.leaving.is_some()
            && listing.as_ref().is_none_or(|listing| listing.spec != *spec)
        {
            return Err(alloc::format!("there is no channel {channel:?}: it is being removed"));
        }
        let Some(previous) = listing.filter(|listing| listing.spec.id != spec.id) else {
            return Ok(());
        };
        // An id that was never read is more often a typing error than an offer.
        let may_sell = previous.is_open() && !channel_state.definition.shows_on_hand();
        let sells = previous.range.shown().is_some() && may_sell;
        let id = &previous.spec.id;
        if sells && !abandon && self.data.names.is_of(channel, id, sku) {
            return Err(alloc::format!(
                "{channel:?} may still show {sku:?} as {id:?}: take that listing out first, or give it up with \
                 abandon=true. To sell it there under both, name both in one request"
            ));
        }
        Ok(())
    }

    /// Adds or changes a listing for a person.
    pub(crate) fn map_one(&mut self, work: &mut Work, id: &ListingId, spec: ListingSpec) {
        let key = ItemId::new(id.channel(), spec.id.as_str());
        let previous = self.synced_listings(&key);
        self.map_as(work, id, spec, NameSource::Set);
        self.record_inherited(&key, previous);
    }

    /// Adds or changes a listing, and lets its ids stand for its SKU. `source` says whether a
    /// person or an automatic link does so.
    pub(crate) fn map_as(
        &mut self,
        work: &mut Work,
        listing_id: &ListingId,
        spec: ListingSpec,
        source: NameSource,
    ) {
        let ListingId { key, sku } = listing_id;
        let is_replaced = |old: Listing| spec.ids().all(|id| old.spec.id != id);
        if self.data.withheld(key, sku) > 0
            && self.data.listing_at(listing_id).is_some_and(is_replaced)
        {
            self.hold_for_count(work, listing_id);
        }
        let listings = &mut self.stock_mut(sku).listings;
        if !listings.contains_key(key) {
            listings.insert(key, &Listing::default());
            self.dues.change(
                listing_id,
                IndexEntries::default(),
                IndexEntries::of(&Listing::default()),
            );
        }

        let ids: Vec<String> = spec.ids().map(ToString::to_string).collect();
        let channel = self.data.channels.get(key.channel());
        let keeps_missing = channel.is_some_and(Channel::keeps_missing);
        let (old, was_leaving) = self
            .change_listing(listing_id, |listing| {
                let (unpaid, was_leaving) = (listing.range.unpaid(), listing.removing);
                let old = listing.remap(spec, keeps_missing, work.stamp);
                // The orders of the replaced offer can still be paid.
                let dropped = unpaid - listing.range.unpaid();
                listing.range.change_unpaid(dropped);
                (old, was_leaving)
            })
            .unwrap_or_default();
        if was_leaving {
            self.return_unlinked_units(listing_id);
        }
        // Nothing is known about an offer with another id.
        if old != ListingSpec::default() && !ids.contains(&old.id) {
            self.data.forget_drift(listing_id);
        }
        self.forget_ids(listing_id, &old);
        for id in ids {
            if let Some(before) = self.name_id(key.channel(), &id, sku, source) {
                self.pass_on(work, &id, listing_id, &before);
            }
            if source == NameSource::Set {
                self.record_renamed(key.channel(), &id);
            }
        }
        work.touch(sku, None);
    }

    /// Lets an id stand for a SKU, and has its open order lines follow. Only a person changes what a person has set.
    /// Returns the other SKU that it stood for.
    pub(crate) fn name_id(
        &mut self,
        channel: &str,
        id: &str,
        sku: &str,
        source: NameSource,
    ) -> Option<Id> {
        let listed = ItemId::new(channel, id);
        let before = self.data.names.names().get(channel, id);
        let stays = |name: &NamedSku| {
            name.source == NameSource::Set || name.source == source && name.sku == sku
        };
        if source == NameSource::Linked && before.as_ref().is_some_and(stays) {
            return None;
        }
        self.data.link_id(&listed, sku, source);
        if before.as_ref().is_none_or(|name| name.sku != sku || name.source != source) {
            self.record_mapped(channel, id, sku);
        }
        let other = before.map(|name| name.sku).filter(|before| before != sku)?;
        self.pass_comparisons(channel, &other, sku);
        Some(other)
    }

    /// Queues the open orders that name a channel's id for a move to the SKU that a person has mapped the id to. Each
    /// command moves some of them.
    fn record_mapped(&mut self, channel: &str, id: &str, sku: &str) {
        // A line that was booked under the SKU in its payload may name the item by nothing else.
        let by_sku = (id != sku).then(|| self.orders_in(OrderSet::OpenOf(id)));
        let found = self.orders_in(OrderSet::OpenListed(id)).chain(by_sku.into_iter().flatten());
        let moving = found.filter(|(order_id, order)| {
            let moves = |order: Order| {
                order
                    .lines
                    .values()
                    .any(|line| self.new_sku(channel, id, line, order.complete_version).is_some())
            };
            order_id.channel == channel && moves(order.get())
        });
        let moving: BTreeSet<_> =
            moving.map(|(order_id, _)| order_id.id.clone()).take(WAITING_MAX).collect();
        let listed = ItemId::new(channel, id);
        self.data.retry_waiters(&listed, moving.into_iter().map(Waiter::Order));
    }

    /// The SKU to which an open line must move, now that an id is mapped.
    pub(crate) fn new_sku(
        &self,
        channel: &str,
        id: &str,
        line: &OrderLine,
        complete_version: u64,
    ) -> Option<String> {
        let (recorded, listing) = (line.sku.as_deref()?, line.listing.as_deref());
        let own = line.own_sku.as_deref().unwrap_or(recorded);
        if line.open(complete_version) == 0 || listing != Some(id) && own != id {
            return None;
        }
        // The shop took the units off the parent's quantity, so they stay there.
        let moves = |sku: &String| sku != recorded && !self.data.was_parent(channel, id, recorded);
        self.data.names.resolve(channel, listing, Some(own)).filter(moves)
    }
}
