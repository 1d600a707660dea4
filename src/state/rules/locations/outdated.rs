//! Tells when the last report of a location becomes too old, which takes its stock off sale.
//!
//! This applies to a *mirror* (a read-only location that a channel reports, such as FBA), and to a
//! supplier whose *feed* (a recurring stock file) brings no usable file. The feed of the seller's
//! own warehouse is exempt: nobody else sells that stock, so its old quantities stay nearly right.

use alloc::string::String;

use crate::limits::MIRROR_OUTDATED_MS;
use crate::{Data, Millis};

impl Data {
    /// When the levels of a location become too old, if they ever do.
    #[must_use]
    pub fn outdates_at(&self, location: &str) -> Option<Millis> {
        match self.location_kinds.mirrors.get(location) {
            Some(mirror) => Some(mirror.read_at + MIRROR_OUTDATED_MS),
            None => self.supplier_feed(location)?.1.outdates_at(),
        }
    }

    /// When the next location becomes outdated, and its name.
    #[must_use]
    pub fn next_outdated(&self) -> Option<(Millis, &String)> {
        let all = self.location_kinds.mirrors.keys().chain(self.location_kinds.stated.keys());
        let current = all.filter(|location| !self.is_outdated_location(location));
        current.filter_map(|location| Some((self.outdates_at(location)?, location))).min()
    }
}
