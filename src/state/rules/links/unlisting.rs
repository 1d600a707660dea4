//! Removes a listing. It must not vanish while it still shows something, because that can be sold.
//!
//! If a channel's own id stands for another SKU by now, its sales are sales of that SKU. The listing that had the id
//! before is removed at once, and nothing is lowered.

use alloc::string::String;
use alloc::vec::Vec;

use crate::command::ListingSpec;
use crate::engine::dues::IndexEntries;
use crate::engine::{Engine, Work};
use crate::listing::{Listing, ListingId};
use crate::names::ItemId;
use crate::{Id, Stamp};

impl Engine {
    /// Returns the reason why a listing cannot be removed from its SKU, if there is one: it may still sell units, and
    /// no push can lower it.
    pub(super) fn removal_obstacle(&self, id: &ListingId) -> Option<String> {
        let (channel, sku) = (id.channel(), id.sku.as_str());
        let channel_state = self.data.channels.get(channel)?;
        let listing = self.data.listing_at(id)?;
        let removing = listing.removing || channel_state.leaving.is_some();
        let may_sell = listing.is_open() && !channel_state.definition.shows_on_hand();
        if removing || channel_state.definition.receives_pushes() || !may_sell {
            return None;
        }
        let is_its_own = self.data.names.is_of(channel, &listing.spec.id, sku);
        is_its_own.then(|| {
            alloc::format!(
                "{channel:?} may still show {sku:?}, and nothing is pushed to it: end the listing there, then repeat \
                 this with abandon=true"
            )
        })
    }

    /// Removes a listing from its SKU: once nothing can be sold from it any more, or at once with `abandon`.
    pub(crate) fn unlist(&mut self, stamp: Stamp, listing_id: &ListingId, abandon: bool) {
        let (channel, sku) = (listing_id.channel(), listing_id.sku.as_str());
        self.note_unlinked_units(listing_id);
        let id = self.change_listing(listing_id, |listing| {
            listing.begin_removal(stamp);
            listing.spec.id.clone()
        });
        if let Some(id) = &id {
            self.record_renamed(channel, id);
        }
        let is_its_own = id.is_some_and(|id| self.data.names.is_of(channel, &id, sku));
        if abandon || !is_its_own {
            self.drop_listing(listing_id);
            self.forget_if_gone(channel);
        }
    }

    /// Removes the former listings of an id that stands for another SKU by now. A listing that has the id only beside
    /// its own stays, unless it is leaving.
    pub(super) fn pass_on(&mut self, work: &mut Work, id: &str, to: &ListingId, from: &Id) {
        let listings = self.data.listed_on(to.key.channel(), from);
        let listings = listings.map(|(key, listing)| (key.clone(), listing.get()));
        let listings: Vec<_> =
            listings.filter(|(_, previous)| previous.removing || previous.spec.id == id).collect();
        for (key, mut previous) in listings {
            self.unlist(work.stamp, &ListingId { key, sku: from.clone() }, false);
            // The other listings get its share.
            work.shares.full.insert(from.clone());
            work.touch(from, None);
            // Sales and pushes that are on their way still arrive.
            previous.mark_push_lost(work.stamp.now);
            self.change_listing(to, |listing| {
                if listing.spec.id == previous.spec.id {
                    listing.inherit(&previous);
                }
            });
        }
    }

    pub(crate) fn drop_listing(&mut self, id: &ListingId) {
        let mut old = ListingSpec::default();
        self.change_listing(id, |listing| old = core::mem::take(listing).spec);
        self.data.forget_drift(id);
        if self.stock_mut(&id.sku).listings.remove(&id.key) {
            self.dues.change(id, IndexEntries::of(&Listing::default()), IndexEntries::default());
        }
        self.forget_ids(id, &old);
    }

    /// Forgets the SKU behind the ids of a former listing, except ids that another listing of the SKU has.
    pub(super) fn forget_ids(&mut self, ListingId { key, sku }: &ListingId, old: &ListingSpec) {
        let listings = self.data.listed_on(key.channel(), sku);
        let others: Vec<ListingSpec> = listings.map(|(_, listing)| listing.get().spec).collect();
        let is_retained =
            |id: &str| others.iter().flat_map(ListingSpec::ids).any(|candidate| candidate == id);
        for id in old.ids().filter(|id| !is_retained(id)) {
            self.data.unlink_id(&ItemId::new(key.channel(), id), sku);
            self.record_renamed(key.channel(), id);
        }
    }
}
