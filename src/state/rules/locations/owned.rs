//! The tables that `locations` owns, and the changes that other areas may make to them.

use crate::engine::ownership::{GuardedData, owns};
use crate::locations::LocationKinds;

owns! {
    location_kinds_mut => location_kinds: LocationKinds,
}

impl GuardedData {
    /// Marks the levels of a mirror as too old to be offered.
    pub(crate) fn outdate_mirror(&mut self, location: &str) {
        if let Some(mirror) = self.location_kinds_mut().mirrors.get_mut(location) {
            mirror.is_outdated = true;
        }
    }
}
