//! Versions of commands, so that the nodes of a cluster can be upgraded one after another.
//! `docs/develop/stored-state.md` is the manual.
//!
//! Each node that knows a later version than the cluster uses reports it. Once every member does, the leader commits
//! [`Command::UseVersion`](crate::Command::UseVersion): the switch. A node of an older release stops at that entry, and
//! says why.
//!
//! Up to the switch, a release must do exactly what the former one did. So a changed rule begins with a check such as
//! [`Engine::before_0_4`], and only the code after it may set a field that [`formats`] marks as later. The old rule stays for good,
//! because old logs must replay. A longer one moves to its area's `legacy.rs`.

use crate::machine::Work;
use crate::{Data, Engine, NodeId, Reply, limits};

pub use stored::machine::versions::{
    FIRST, LATEST_KNOWN, Versions, format_of, needed_for, of_release, release,
};
pub(crate) use stored::machine::versions::{RELEASE_0_3, RELEASE_0_4, RELEASE_0_5};

impl Data {
    pub(crate) const fn before_0_4(&self) -> bool {
        self.versions.in_use < RELEASE_0_4
    }

    pub(crate) const fn before_0_5(&self) -> bool {
        self.versions.in_use < RELEASE_0_5
    }
}

impl Engine {
    /// Returns true until the cluster switches to the rules of release 0.3.
    #[must_use]
    pub fn before_0_3(&self) -> bool {
        self.data.versions.in_use < RELEASE_0_3
    }

    /// Returns true until the cluster switches to the rules of release 0.4.
    #[must_use]
    pub fn before_0_4(&self) -> bool {
        self.data.before_0_4()
    }

    /// Returns true until the cluster switches to the rules of release 0.5.
    #[must_use]
    pub fn before_0_5(&self) -> bool {
        self.data.before_0_5()
    }

    /// Notes the latest version that a node knows. It can fall when a node returns to an older release.
    pub fn report_version(&mut self, node: NodeId, version: u32) -> Reply {
        let Versions { in_use, later } = self.data.versions_mut();
        if version <= *in_use {
            later.remove(&node);
        } else if later.len() < limits::REPORTS_MAX || later.contains_key(&node) {
            later.insert(node, version);
        } else {
            return Reply::Rejected("too many nodes have reported a version".into());
        }
        Reply::Done
    }

    /// Switches the cluster to a later version, and migrates its data.
    pub fn use_version(&mut self, work: &mut Work, version: u32) -> Reply {
        let (was_before_0_3, was_before_0_4) = (self.before_0_3(), self.before_0_4());
        let was_before_0_5 = self.before_0_5();
        self.data.versions_mut().switch(version);
        // Logs that go from 0.2 straight to 0.4 were applied in this order.
        if was_before_0_4 && !self.before_0_4() {
            self.migrate_to_0_4(work);
        }
        if was_before_0_3 && !self.before_0_3() {
            self.find_spaced_skus(work);
        }
        if was_before_0_5 && !self.before_0_5() {
            self.migrate_references();
        }
        Reply::Done
    }

    /// Raises the highest node id that the cluster has used.
    pub fn record_node_id(&mut self, node: NodeId) -> Reply {
        *self.data.highest_node_mut() = node.max(self.data.highest_node);
        Reply::Done
    }
}
