//! The tables that `channel` owns, and the changes that other areas may make to them.

use alloc::collections::BTreeMap;
use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use crate::Millis;
use crate::channel::Channel;
use crate::channel::connections::Connections;
use crate::channel::erasures::Erasures;
use crate::machine::Work;
use crate::machine::ownership::{GuardedData, owns};
use crate::sync::checkout::CheckoutProtection;

owns! {
    channels_mut => channels: BTreeMap<String, Channel>,
    connections_mut => connections: Connections,
    erasures_mut => erasures: Erasures,
    removed_channels_mut => removed_channels: BTreeSet<String>,
    seeded_mut => seeded: bool,
    locations_mut => locations: Vec<String>,
}

impl GuardedData {
    /// Forgets old erasure requests.
    pub(crate) fn expire_erasures(&mut self, now: Millis) {
        self.erasures_mut().expire(now);
    }

    /// The record of a channel, in which several areas keep fields.
    pub(crate) fn channel_mut(&mut self, name: &str) -> Option<&mut Channel> {
        self.channels_mut().get_mut(name)
    }

    /// Drops the backlogs of new connections at a level that was counted.
    pub(crate) fn end_backlogs(&mut self, work: &mut Work, sku: &str, location: &str) {
        if self.connections_mut().end_backlogs(sku, location) {
            work.touch(sku, None);
        }
    }

    /// Lets a new connection advance after a poll of its orders.
    pub(crate) fn advance_connection(&mut self, channel: &str, began: Millis) {
        self.connections_mut().record_poll_end(channel, began);
    }

    /// The status of checkout protection, which is stored with a connection and belongs to `sync`.
    pub(crate) fn protection_mut(&mut self, channel: &str) -> &mut CheckoutProtection {
        &mut self.connections_mut().watches.entry(channel.into()).or_default().checkout
    }
}
