//! Turns a backup into the state of a new cluster. Its channel quantities are outdated, and it
//! lacks the later sales.
//!
//! So each *listing* (a quantity that a channel shows) is fetched again, and the result is a new
//! baseline instead of a discrepancy. No listing is raised until the channels' orders are polled,
//! or a person ends that wait. A channel in *shadow* mode is sent no quantities. A *copy* is a restored
//! cluster that changes nothing outside itself.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::allocation::shares::SkuWalk;
use crate::audit::Audits;
use crate::channel::Reading;
use crate::listing::Listing;
use crate::machine::data::Data;
use crate::machine::identity::{ClusterIdentity, Original};
use crate::machine::{Engine, Work};
use crate::{Millis, NodeId, limits};

pub use records::machine::identity::Restored;

/// How a backup is restored.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestorePlan {
    /// The time, by the clock of the node that restores.
    pub now: Millis,
    /// The channels that this node polls for orders.
    pub polled: BTreeSet<String>,
    /// The channels that begin in shadow mode; `None` for all.
    pub shadow: Option<BTreeSet<String>>,
    /// The id of the new cluster.
    pub id: Option<[u8; 16]>,
    /// The members of the original with their peer addresses, if the new cluster begins as a copy.
    pub copy_of: Option<Vec<(NodeId, String)>>,
}

impl Data {
    /// Turns the data of a backup into those of a new cluster. This is no command, so that no push can come before it.
    pub fn restore(&mut self, plan: &RestorePlan) {
        self.now = plan.now.max(self.now + 1).min(limits::TIME_MAX);
        self.renew_identity(plan);
        self.trust = self.trust.restored();
        self.people.end_tickets();
        for (name, channel) in &mut self.channels {
            let (definition, delivers) = (&mut channel.definition, channel.erp.delivers);
            definition.shadow |= (definition.pushes || delivers)
                && plan.shadow.as_ref().is_none_or(|all| all.contains(name));
        }

        self.walk = Some(SkuWalk { bucket: 0, began: self.now });
        self.reread_channels(&plan.polled);
    }

    /// Gives the restored cluster its own id. The audits of the backup verify nothing about it.
    fn renew_identity(&mut self, plan: &RestorePlan) {
        let original = |members| Original { members, polled: plan.polled.clone() };
        let copy_of = plan.copy_of.clone().map(original);
        self.identity = ClusterIdentity { id: plan.id, restored_from: self.identity.id, copy_of };
        self.audits = Audits { since: self.now, ..Audits::default() };
    }

    /// Has all listings read again, and lets raises wait for the orders of the polled channels.
    pub(super) fn reread_channels(&mut self, polled: &BTreeSet<String>) {
        let mut awaited = BTreeSet::new();
        for (name, channel) in &mut self.channels {
            let is_polled = polled.contains(name)
                || self
                    .connections
                    .by_channel
                    .get(name)
                    .is_some_and(|connection| connection.is_polled);
            if channel.definition.fetches && is_polled {
                awaited.insert(name.clone());
            }
            channel.reading = channel.definition.pushes.then(Reading::default);
            channel.reconciled = self.now;
        }
        self.restored = Some(Restored { at: self.now, awaited });
    }

    /// Returns true if all that is known of a listing's quantity comes from a backup.
    #[must_use]
    pub fn is_outdated(&self, listing: &Listing) -> bool {
        let is_old = |restored: &Restored| listing.known_at() < restored.at;
        self.restored.as_ref().is_some_and(is_old)
            && listing.range.shown().is_some()
            && !listing.discrepancy.is_uncounted()
    }

    /// The restore, while raises wait for the orders since its backup.
    #[must_use]
    pub fn awaits_orders(&self) -> Option<&Restored> {
        self.restored.as_ref().filter(|restored| !restored.awaited.is_empty())
    }
}

impl Engine {
    /// Stops waiting for the orders of channels that were removed.
    pub(crate) fn expire_restore(&mut self, work: &mut Work) {
        let Some(restored) = self.data.awaits_orders() else { return };
        let removed =
            restored.awaited.iter().filter(|name| !self.data.channels.contains_key(*name));
        let removed: BTreeSet<String> = removed.cloned().collect();
        self.stop_awaiting(work, |_, name| removed.contains(name));
    }

    /// Stops waiting for the channels that `is_over` picks. After the last one, all listings get their targets.
    pub(crate) fn stop_awaiting(
        &mut self,
        work: &mut Work,
        is_over: impl Fn(&Restored, &str) -> bool,
    ) {
        let Some(mut restored) = self.data.awaits_orders().cloned() else { return };
        let left = restored.awaited.iter().filter(|name| !is_over(&restored, name));
        restored.awaited = left.cloned().collect();
        let is_complete = restored.awaited.is_empty();
        *self.data.restored_mut() = Some(restored);
        if is_complete {
            self.walk(work);
        }
    }
}
