//! The tables that `allocation` owns, and the changes that other areas may make to them.

use alloc::vec::Vec;

use crate::Millis;
use crate::allocation::Policy;
use crate::allocation::shares::SkuWalk;
use crate::engine::ownership::{GuardedData, owns};

owns! {
    rebalanced_mut => rebalanced: Millis,
    walk_mut => walk: Option<SkuWalk>,
    policies_mut => policies: Vec<Policy>,
    policies_version_mut => policies_version: u64,
}

impl GuardedData {
    /// Ends the walk over all SKUs.
    pub(crate) const fn end_walk(&mut self) {
        *self.walk_mut() = None;
    }

    /// Replaces all policies. `index` is the log index of the command.
    pub(crate) fn replace_policies(&mut self, policies: Vec<Policy>, index: u64) {
        *self.policies_mut() = policies;
        *self.policies_version_mut() = index;
    }
}
