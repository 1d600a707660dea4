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
use crate::engine::data::Data;
use crate::machine::identity::{ClusterIdentity, Original};
use crate::{Millis, NodeId, limits};

pub use records::machine::identity::Restored;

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
}
