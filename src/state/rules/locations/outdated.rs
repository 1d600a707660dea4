//! Takes the stock of a location off sale when its last report is too old.
//!
//! This applies to a *mirror* (a read-only location that a channel reports, such as FBA), and to a
//! supplier whose *feed* (a recurring stock file) brings no usable file. The feed of the seller's
//! own warehouse is exempt: nobody else sells that stock, so its old quantities stay nearly right.

use alloc::string::String;

use super::{LocationKind, Manager};
use crate::changes::StockFeed;
use crate::limits::MIRROR_OUTDATED_MS;
use crate::machine::Work;
use crate::{Data, Engine, Millis};

impl Data {
    /// The feed that reports the levels of a supplier's location.
    fn supplier_feed(&self, location: &str) -> Option<(&String, &StockFeed)> {
        let kinds = &self.location_kinds;
        kinds.stated.get(location).filter(|kind| **kind == LocationKind::Supplier)?;
        let Manager::Feed(name) = kinds.reporters.get(location)? else { return None };
        self.changes.feeds().get_key_value(name)
    }

    /// Returns true if the levels of a location are too old to be offered.
    #[must_use]
    pub fn is_outdated_location(&self, location: &str) -> bool {
        self.location_kinds.mirrors.get(location).is_some_and(|mirror| mirror.is_outdated)
            || self.supplier_feed(location).is_some_and(|(_, feed)| feed.is_outdated)
    }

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

impl Engine {
    /// Takes the units of the next outdated location off sale.
    pub fn outdate_location(&mut self, work: &mut Work) {
        let Some(location) = self.data.next_outdated().map(|(_, at)| at.clone()) else { return };
        if let Some(mirror) = self.data.location_kinds_mut().mirrors.get_mut(&location) {
            mirror.is_outdated = true;
        } else if let Some(name) = self.data.supplier_feed(&location).map(|(name, _)| name.clone())
        {
            self.data.outdate_feed(&name);
        }
        self.walk(work);
    }
}
