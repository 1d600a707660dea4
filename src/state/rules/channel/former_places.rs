//! Sets the quantities at a channel's former default place to 0, because it would keep selling the last ones.
//!
//! A *place* is a channel's own id for a site that it sells from. Listings that name none follow the default place when that
//! changes. So each gets a second listing at the former place, which [leaves](super::leaving) like any other: it limits the
//! other listings until it shows 0. A *walk*, a pass over all SKUs that is spread over commands, adds these listings.

use alloc::string::String;
use alloc::vec::Vec;

use crate::channel::Channel;
use crate::channel::connections::PlaceInFile;
use crate::command::ListingSpec;
use crate::engine::{Engine, Work};
use crate::listing::ListingId;
use crate::names::NameSource;

const PLACE_KEY: &str = "location_id";

/// Shopify accepts a location's number as well as its GID, which ends with that number.
fn is_same_place(one: &str, other: &str) -> bool {
    one.rsplit('/').next() == other.rsplit('/').next()
}

fn is_at(spec: &ListingSpec, place: &str) -> bool {
    spec.settings.get(PLACE_KEY).is_some_and(|named| is_same_place(named, place))
}

fn is_pushed(channel: &Channel) -> bool {
    channel.definition.receives_pushes() && channel.sells()
}

/// The default place of a shop, if quantities were pushed there.
pub(super) fn pushed_place(channel: &Channel) -> Option<String> {
    channel.own_place().filter(|_| is_pushed(channel)).map(String::from)
}

impl Engine {
    /// Adopts the default place in the config file of a channel's owner, and begins to empty the former one.
    pub(super) fn follow_file(&mut self, work: &mut Work, name: &str, in_file: PlaceInFile) {
        let PlaceInFile { node, place, base_url } = in_file;
        let Some(channel) = self.data.channels_mut().get_mut(name) else { return };
        if channel.owner.is_none_or(|owner| owner.node != node) {
            return;
        }
        // The former place means nothing in another shop.
        let is_same_shop = channel.definition.settings.get("base_url") == Some(&base_url);
        let must_empty = is_same_shop && is_pushed(channel);
        let former = if must_empty { channel.places.pushed_to.take() } else { None };
        channel.definition.settings.insert(PLACE_KEY.into(), place);
        self.leave_place(work, name, former);
    }

    /// Records the channel's default place. Begins to empty `former`, unless that is the same place.
    pub(super) fn leave_place(&mut self, work: &mut Work, name: &str, former: Option<String>) {
        let Some(channel) = self.data.channels_mut().get_mut(name) else { return };
        channel.places.pushed_to = channel.own_place().map(String::from);
        let Some(former) = former else { return };
        let own = channel.own_place().filter(|own| !is_same_place(own, &former));
        let Some(own) = own.map(String::from) else { return };
        channel.places.former.retain(|place| !is_same_place(place, &own));
        channel.places.former.insert(former);
        self.walk(work);
    }

    /// Adds the leaving listings of the SKUs that the walk has reached in this command.
    pub(crate) fn empty_former_places(&mut self, work: &mut Work) {
        let moved =
            self.data.channels.iter().filter(|(_, channel)| !channel.places.former.is_empty());
        let moved: Vec<(String, Channel)> =
            moved.map(|(name, channel)| (name.clone(), channel.clone())).collect();
        for (name, channel) in &moved {
            for sku in work.shares.full.clone() {
                self.drop_leaving_at_own_place(name, channel, &sku);
                for place in &channel.places.former {
                    self.empty_place(work, name, place, &sku);
                }
            }
        }
    }

    /// Forgets the former places, once the walk has reached all SKUs.
    pub(crate) fn forget_former_places(&mut self) {
        if self.data.channels.values().any(|channel| !channel.places.former.is_empty()) {
            self.data.channels_mut().values_mut().for_each(|channel| channel.places.former.clear());
        }
    }

    /// The default place may be a former one again. Two listings would then overwrite each other there.
    fn drop_leaving_at_own_place(&mut self, name: &str, channel: &Channel, sku: &str) {
        let Some(own) = channel.own_place() else { return };
        let leaving = self.data.listed_on(name, sku).filter(|(_, listing)| {
            let listing = listing.get();
            listing.removing && is_at(&listing.spec, own)
        });
        for key in leaving.map(|(key, _)| key).collect::<Vec<_>>() {
            self.drop_listing(&ListingId { key, sku: sku.into() });
        }
    }

    fn empty_place(&mut self, work: &mut Work, channel: &str, place: &str, sku: &str) {
        let listed =
            self.data.listed_on(channel, sku).map(|(key, listing)| (key, listing.get().spec));
        let (keys, specs): (Vec<_>, Vec<ListingSpec>) = listed.unzip();
        let is_abandoned = |spec: &ListingSpec| {
            !spec.settings.contains_key(PLACE_KEY)
                && !specs.iter().any(|other| other.id == spec.id && is_at(other, place))
        };
        for (key, spec) in keys.into_iter().zip(&specs).filter(|(_, spec)| is_abandoned(spec)) {
            // The new place has a quantity of its own, which is no edit.
            let (stamp, moved) = (work.stamp, ListingId { key, sku: sku.into() });
            self.change_listing(&moved, |listing| listing.forget_quantity(stamp));
            let mut spec = spec.clone();
            spec.settings.insert(PLACE_KEY.into(), place.into());
            // It fails only for a SKU with the most listings, or on a channel that is being removed.
            let added = self.assign(sku, channel, alloc::vec![spec], false, false);
            for (id, spec) in added.unwrap_or_default() {
                self.map_as(work, &id, spec, NameSource::Linked);
                self.unlist(work.stamp, &id, false);
            }
        }
    }
}
