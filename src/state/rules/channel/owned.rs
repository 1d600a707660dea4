//! The tables that `channel` owns, and the changes that other areas may make to them.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use crate::Millis;
use crate::channel::Channel;
use crate::channel::connections::Connections;
use crate::engine::Work;
use crate::engine::ownership::{GuardedData, owns};

owns! {
    channels_mut => channels: BTreeMap<String, Channel>,
    connections_mut => connections: Connections,
    removed_channels_mut => removed_channels: BTreeSet<String>,
    seeded_mut => seeded: bool,
    locations_mut => locations: Vec<String>,
}

impl GuardedData {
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
}
