//! The identity of a cluster. Each restore makes a new cluster, which may begin as a *copy*: one that changes nothing
//! outside itself, because its original may still run.

use crate::engine::{Engine, Work};
use crate::{NodeId, Reply};

pub use records::machine::identity::{ClusterIdentity, IdentityEvent, Original};

impl Engine {
    #[must_use]
    pub fn is_copy(&self) -> bool {
        self.data.identity.copy_of.is_some()
    }

    /// Raises the highest node id that the cluster has used.
    pub fn record_node_id(&mut self, node: NodeId) -> Reply {
        *self.data.highest_node_mut() = node.max(self.data.highest_node);
        Reply::Done
    }

    /// Gives a new cluster its id and begins its audits, or activates a restored copy.
    pub fn identity_event(&mut self, work: &mut Work, event: IdentityEvent) -> Reply {
        let identity = self.data.identity_mut();
        match event {
            IdentityEvent::Named(id) => {
                identity.id = identity.id.or(Some(id));
                self.data.begin_audits(work.stamp.now);
            }
            IdentityEvent::Activated => {
                // The original may have pushed until now, and the copy could not read every channel.
                if let Some(original) = identity.copy_of.take() {
                    self.data.all_areas().reread_channels(&original.polled);
                    self.walk(work);
                }
            }
        }
        Reply::Done
    }
}
