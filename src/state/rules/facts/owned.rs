//! The tables that `facts` owns, and the changes that other areas may make to them.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;

use records::deliveries::DeadLetter;

use crate::collections::dedup::{Expiring, Seen};
use crate::command::origin::Origins;
use crate::engine::ownership::{GuardedData, owns};
use crate::facts::erasures::Erasures;
use crate::{Id, Key, Millis, Reload};

owns! {
    reloads_mut => reloads: BTreeMap<(String, String), Reload>,
    moving_mut => moving: BTreeSet<Id>,
    origins_mut => origins: Origins,
    seen_mut => seen: Expiring<Key, Seen>,
    dead_mut => dead: Expiring<(u64, u32), DeadLetter>,
    erasures_mut => erasures: Erasures,
}

impl GuardedData {
    /// Forgets old deliveries and dead letters. Returns the positions of these letters.
    pub(crate) fn expire_deliveries(
        &mut self,
        now: Millis,
    ) -> impl Iterator<Item = (u64, u32)> + use<> {
        self.seen_mut().expire(now, |_| 0);
        self.dead_mut().expire(now, |_| 0).into_iter().map(|(position, _)| position)
    }

    /// Stops fetching the orders of a removed channel.
    pub(crate) fn forget_reloads(&mut self, channel: &str) {
        self.reloads_mut().retain(|(name, _), _| name != channel);
    }

    pub(crate) fn expire_erasures(&mut self, now: Millis) {
        self.erasures_mut().expire(now);
    }
}
