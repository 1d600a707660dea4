//! Settings of the whole cluster: its channels, policies and locations.
//!
//! A setting that can change what listings show starts a *walk*: a pass over all SKUs, spread over
//! commands, that recomputes the shares of their listings.
//!
//! A *place* is a channel's own id for a site that it sells from, such as a warehouse. It maps to
//! one location of the ledger or to a *sum*: several locations shown as one quantity.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use crate::allocation::Policy;
use crate::channel::{Channel, Definition};
use crate::engine::{Engine, Work};
use crate::{Reply, limits};

impl Engine {
    /// Replaces the list of configured locations.
    pub fn put_locations(&mut self, locations: Vec<String>) -> Reply {
        if locations.len() > limits::LOCATIONS_MAX {
            return Reply::Rejected("too many locations".into());
        }
        *self.data.locations_mut() = locations;
        self.record_set_locations();
        Reply::Done
    }

    /// Stores the first channels, policies and locations of a cluster. Later calls change nothing.
    pub fn seed(
        &mut self,
        work: &mut Work,
        channels: BTreeMap<String, Definition>,
        policies: Vec<Policy>,
        locations: Vec<String>,
    ) -> Reply {
        if self.data.seeded {
            return Reply::Done;
        }
        let existing = &self.data.channels;
        let new = channels.keys().filter(|name| !existing.contains_key(*name)).count();
        let too_many = existing.len() + new > limits::CHANNELS_MAX
            || policies.len() > limits::POLICIES_MAX
            || locations.len() > limits::LOCATIONS_MAX;
        if too_many {
            return Reply::Rejected("too many channels, policies or locations".into());
        }
        if let Err(reason) = channels.values().try_for_each(Definition::check_sum) {
            return Reply::Rejected(reason);
        }
        for (name, definition) in channels {
            let channel = Channel::new(definition, work.stamp.now);
            self.data.channels_mut().entry(name).or_insert(channel);
        }
        self.data.replace_policies(policies, work.stamp.index);
        *self.data.locations_mut() = locations;
        self.record_set_locations();
        *self.data.seeded_mut() = true;
        self.walk(work);
        Reply::Done
    }

    /// Adds a channel, or replaces its definition.
    pub fn put_channel(
        &mut self,
        work: &mut Work,
        name: &str,
        mut definition: Definition,
    ) -> Reply {
        self.data.respell_channel(&mut definition);
        let channel = self.data.channels.get(name);
        if channel.is_some_and(|channel| channel.definition.location != definition.location) {
            return Reply::Rejected("the location of a channel cannot be changed".into());
        }
        if channel.is_some_and(|channel| channel.erp.delivers) && definition.receives_pushes() {
            let reason = "pushes would take each shipment off a second time: set odoo.deliveries to false first";
            return Reply::Rejected(reason.into());
        }
        if let Err(reason) = definition.check_sum() {
            return Reply::Rejected(reason);
        }
        let sources = definition.sells_from.iter();
        let sources =
            sources.chain(definition.sells_from.is_empty().then_some(&definition.location));
        if let Err(reason) =
            self.data.check_for_sale(name, sources.filter(|_| !definition.shows_on_hand()))
        {
            return Reply::Rejected(reason);
        }
        // Defining a channel again cancels its pending removal, unless the channel was abandoned.
        if let Some(reason) = self.stay(work, name) {
            return Reply::Rejected(reason.into());
        }
        if let Some(channel) = self.data.channels_mut().get_mut(name) {
            let how = |definition: &Definition| {
                (
                    definition.pushes,
                    definition.shadow,
                    definition.compares,
                    definition.shows_on_hand(),
                    definition.edits,
                )
            };
            let differs = how(&channel.definition) != how(&definition)
                || channel.definition.sells_from != definition.sells_from;
            channel.record_sums();
            channel.definition = definition;
            if differs {
                self.walk(work);
                self.resume_catalogue(name);
            }
        } else if self.data.channels.len() >= limits::CHANNELS_MAX {
            return Reply::Rejected("too many channels".into());
        } else {
            self.data.removed_channels_mut().remove(name);
            self.data.channels_mut().insert(name.into(), Channel::new(definition, work.stamp.now));
            self.resume_catalogue(name);
        }
        self.record_set_locations();
        Reply::Done
    }

    /// Assigns places of a channel to locations. Earlier sales stay where they were recorded.
    ///
    /// Only the places named in `places` change. A non-empty entry in `sums` overrides a place's
    /// location. A place with neither a location nor a sum is closed.
    pub fn put_places(
        &mut self,
        work: &mut Work,
        channel: &str,
        places: BTreeMap<String, Option<String>>,
        mut sums: BTreeMap<String, Vec<String>>,
    ) -> Reply {
        if let Err(reason) = sums.values().try_for_each(|sum| types::channel::check_sum(sum)) {
            return Reply::Rejected(reason);
        }
        if let Err(reason) = self
            .data
            .check_for_sale(channel, places.values().flatten().chain(sums.values().flatten()))
        {
            return Reply::Rejected(reason);
        }
        let Some(channel) = self.data.channels_mut().get_mut(channel) else {
            return Reply::Rejected(alloc::format!("there is no channel {channel:?}"));
        };
        if channel.definition.shows_on_hand() {
            return Reply::Rejected("an ERP's places are set in its config: odoo.locations".into());
        }
        let own = channel.own_place().map(String::from);
        if let Some(place) = places.keys().find(|place| Some(*place) == own.as_ref()) {
            let location = &channel.definition.location;
            return Reply::Rejected(alloc::format!(
                "{place:?} is the channel's own place, which is at {location:?}"
            ));
        }
        let new =
            places.keys().filter(|place| !channel.places.locations.contains_key(*place)).count();
        if channel.places.locations.len() + new > limits::PLACES_MAX {
            return Reply::Rejected(alloc::format!("places: at most {}", limits::PLACES_MAX));
        }
        channel.record_sums();
        for (place, location) in places {
            channel.places.unknown.remove(&place);
            channel.places.sums.remove(&place);
            let sum = sums.remove(&place).filter(|sum| !sum.is_empty());
            let first = sum.as_ref().and_then(|sum| sum.first()).cloned();
            channel.places.locations.insert(place.clone(), first.or(location).unwrap_or_default());
            channel.places.sums.extend(sum.map(|sum| (place, sum)));
        }
        self.record_set_locations();
        self.walk(work);
        Reply::Done
    }

    /// Replaces all policies, unless `replaces` names another version than the current one.
    pub fn put_policies(
        &mut self,
        work: &mut Work,
        policies: Vec<Policy>,
        replaces: Option<u64>,
    ) -> Reply {
        let version = self.data.policies_version;
        if replaces.is_some_and(|replaces| replaces != version) {
            return Reply::Superseded { version };
        }
        if policies.len() > limits::POLICIES_MAX {
            return Reply::Rejected("too many policies".into());
        }
        let selected = policies.iter().map(|policy| policy.skus.len()).sum();
        if let Err(reason) = types::policy::check_selected(selected) {
            return Reply::Rejected(reason);
        }
        // A removed channel may stay in the policies that name it.
        let before = self.data.policies.iter().flat_map(Policy::channels);
        let names: BTreeSet<&str> =
            before.chain(self.data.channels.keys().map(String::as_str)).collect();
        for policy in &policies {
            // Errors quote the policy's `sku`, cut if it is too long.
            let sku: String = policy.sku.chars().take(limits::NAME_LEN_MAX).collect();
            if let Err(reason) = policy.check() {
                return Reply::Rejected(alloc::format!("policy {sku:?}: {reason}"));
            }
            if let Some(name) = policy.channels().find(|name| !names.contains(name)) {
                return Reply::Rejected(alloc::format!(
                    "policy {sku:?}: there is no channel {name:?}"
                ));
            }
        }
        self.data.replace_policies(policies, work.stamp.index);
        self.walk(work);
        Reply::Done
    }
}
