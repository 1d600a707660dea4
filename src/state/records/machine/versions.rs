//! The version of the rules that wrote a state.
//!
//! A *version* names the rules that apply commands, and a *format* is a revision of the stored
//! encoding. The two are numbered separately.

use alloc::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::NodeId;

/// The command version of this release.
pub const CURRENT: u32 = 5;

/// The command version of a state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Versions {
    /// The version whose rules apply to the state.
    pub in_use: u32,
    /// Unused; earlier formats store it.
    pub later: BTreeMap<NodeId, u32>,
}

impl Default for Versions {
    fn default() -> Self {
        Self { in_use: CURRENT, later: BTreeMap::new() }
    }
}
