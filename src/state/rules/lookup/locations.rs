//! Looks up whether the levels of a location are too old to be offered. `locations::outdated` says when they become so.

use alloc::string::String;

use records::changes::feeds::StockFeed;
use records::locations::{LocationKind, Manager};

use crate::Data;

impl Data {
    /// The feed that reports the levels of a supplier's location.
    pub(crate) fn supplier_feed(&self, location: &str) -> Option<(&String, &StockFeed)> {
        let kinds = &self.location_kinds;
        kinds.stated.get(location).filter(|kind| **kind == LocationKind::Supplier)?;
        let Manager::Feed(name) = kinds.reporters.get(location)? else { return None };
        self.changes.feeds().get_key_value(name)
    }

    /// Returns true if a location is a mirror whose last reading is too old.
    pub(crate) fn is_outdated_mirror(&self, location: &str) -> bool {
        self.location_kinds.mirrors.get(location).is_some_and(|mirror| mirror.is_outdated)
    }

    /// Returns true if the levels of a location are too old to be offered.
    #[must_use]
    pub fn is_outdated_location(&self, location: &str) -> bool {
        self.is_outdated_mirror(location)
            || self.supplier_feed(location).is_some_and(|(_, feed)| feed.is_outdated)
    }
}
