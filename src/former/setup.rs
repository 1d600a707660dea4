//! Settings of the whole cluster: its channels, policies and locations.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use crate::allocation::PolicyV1;
use crate::channel::{ChannelV1, DefinitionV1};
use crate::machine::{StateV1, WorkV1};
use crate::{ReplyV1, limits};

impl StateV1 {
    pub(crate) fn put_locations(&mut self, locations: Vec<String>) -> ReplyV1 {
        if locations.len() > limits::LOCATIONS_MAX {
            return ReplyV1::Rejected("too many locations".into());
        }
        self.data.locations = locations;
        ReplyV1::Done
    }

    pub(crate) fn seed(
        &mut self,
        work: &mut WorkV1,
        channels: BTreeMap<String, DefinitionV1>,
        policies: Vec<PolicyV1>,
        locations: Vec<String>,
    ) -> ReplyV1 {
        if self.data.seeded {
            return ReplyV1::Done;
        }
        let known = &self.data.channels;
        let new = channels.keys().filter(|name| !known.contains_key(*name)).count();
        let too_many = known.len() + new > limits::CHANNELS_MAX
            || policies.len() > limits::POLICIES_MAX
            || locations.len() > limits::LOCATIONS_MAX;
        if too_many {
            return ReplyV1::Rejected("too many channels, policies or locations".into());
        }
        for (name, definition) in channels {
            let channel = ChannelV1::new(definition, work.stamp.now);
            self.data.channels.entry(name).or_insert(channel);
        }
        self.data.policies = policies;
        self.data.policies_version = work.stamp.index;
        self.data.locations = locations;
        self.data.seeded = true;
        self.walk(work);
        ReplyV1::Done
    }

    pub(crate) fn put_channel(
        &mut self,
        work: &mut WorkV1,
        name: String,
        definition: DefinitionV1,
    ) -> ReplyV1 {
        let known = self.data.channels.get(&name);
        if known.is_some_and(|known| known.definition.location != definition.location) {
            return ReplyV1::Rejected("the location of a channel cannot be changed".into());
        }
        if let Some(why) = self.stay(work, &name) {
            return ReplyV1::Rejected(why.into());
        }
        if let Some(channel) = self.data.channels.get_mut(&name) {
            let how = |known: &DefinitionV1| (known.pushes, known.shadow, known.compares);
            let differs = how(&channel.definition) != how(&definition);
            channel.definition = definition;
            if differs {
                self.walk(work);
            }
        } else if self.data.channels.len() >= limits::CHANNELS_MAX {
            return ReplyV1::Rejected("too many channels".into());
        } else {
            self.data.former.remove(&name);
            self.data.channels.insert(name, ChannelV1::new(definition, work.stamp.now));
        }
        ReplyV1::Done
    }

    pub(crate) fn put_policies(
        &mut self,
        work: &mut WorkV1,
        policies: Vec<PolicyV1>,
        replaces: Option<u64>,
    ) -> ReplyV1 {
        let version = self.data.policies_version;
        if replaces.is_some_and(|replaces| replaces != version) {
            return ReplyV1::Superseded { version };
        }
        if policies.len() > limits::POLICIES_MAX {
            return ReplyV1::Rejected("too many policies".into());
        }
        // A removed channel may stay in the policies that name it.
        let before = self.data.policies.iter().flat_map(PolicyV1::channels);
        let known: BTreeSet<&str> =
            before.chain(self.data.channels.keys().map(String::as_str)).collect();
        for policy in &policies {
            // An error names the policy, also if its `sku` is too long.
            let sku: String = policy.sku.chars().take(limits::NAME_LEN_MAX).collect();
            if let Err(why) = policy.check() {
                return ReplyV1::Rejected(alloc::format!("policy {sku:?}: {why}"));
            }
            if let Some(name) = policy.channels().find(|name| !known.contains(name)) {
                return ReplyV1::Rejected(alloc::format!(
                    "policy {sku:?}: there is no channel {name:?}"
                ));
            }
        }
        self.data.policies = policies;
        self.data.policies_version = work.stamp.index;
        self.walk(work);
        ReplyV1::Done
    }
}
