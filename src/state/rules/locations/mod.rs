//! Kinds of locations: who manages each, and whether its stock can be sold. `docs/use/locations.md` is the manual.
//!
//! A *manager* is the channel or the *feed* (a recurring stock file) that reports a location's
//! stock. A *mirror* is a read-only location that a channel runs, such as FBA. A location is
//! *outdated* if its last report is too old. A *shop* is any channel except an ERP.
//!
//! `mirror` has the read-only locations. `facts::mirrors` applies their readings, and `facts::fulfilled` the orders that are shipped
//! from them. `outdated` tells when levels become too old.

mod mirror;
mod outdated;
mod owned;

use alloc::string::String;

use records::channel::Channel;
use records::stock::Stock;
use types::erp::ErpFact;

use crate::engine::Work;
use crate::limits::LOCATIONS_MAX;
use crate::{Data, Engine, Reply};

pub use mirror::{Mirror, mirror_location};
pub use records::locations::{LocationKind, LocationKinds, Manager};
pub use types::fact::{MirrorFact, MirroredLevel};

impl Data {
    /// The location of stock for which nobody names one.
    #[must_use]
    pub fn default_location(&self) -> &str {
        self.locations.first().map_or("main", String::as_str)
    }

    /// The system that reports the levels of a location.
    #[must_use]
    pub fn manager_of(&self, location: &str) -> Option<Manager> {
        if let Some(mirror) = self.location_kinds.mirrors.get(location) {
            return Some(Manager::Channel(mirror.channel.clone()));
        }
        let exists = |manager: &&Manager| match manager {
            Manager::Channel(name) => self.channels.contains_key(name),
            Manager::Feed(name) => self.changes.feeds().contains_key(name),
        };
        let erp = || {
            let mut erps =
                self.channels.iter().filter(|(_, channel)| channel.definition.shows_on_hand());
            let erp = erps.find(|(_, channel)| channel.definition.location == location);
            erp.map(|(name, _)| Manager::Channel(name.clone()))
        };
        self.location_kinds.reporters.get(location).filter(exists).cloned().or_else(erp)
    }

    /// The kind that a person has set, or else the one that follows from the location's manager.
    #[must_use]
    pub fn location_kind(&self, location: &str) -> LocationKind {
        let derived =
            || self.manager_of(location).map_or(LocationKind::Own, |_| LocationKind::Managed);
        self.location_kinds.stated.get(location).copied().unwrap_or_else(derived)
    }

    fn shops(&self) -> impl Iterator<Item = (&String, &Channel)> {
        self.channels.iter().filter(|(_, channel)| !channel.definition.shows_on_hand())
    }

    /// The shops that sell from a location.
    pub fn shops_at<'a>(&'a self, location: &'a str) -> impl Iterator<Item = &'a String> {
        let shops = self.shops().filter(move |(_, shop)| shop.locations().any(|at| at == location));
        shops.map(|(name, _)| name)
    }

    /// Returns true if the stock at a location counts as stock that can be sold.
    #[must_use]
    pub fn is_for_sale(&self, location: &str) -> bool {
        let is_offered = || self.shops_at(location).next().is_some();
        self.location_kinds.is_empty()
            || !self.is_outdated_location(location)
                && match self.location_kind(location) {
                    LocationKind::Own => true,
                    // Without a shop, stock is sold by requests, which may draw from any location.
                    LocationKind::Managed => {
                        location == self.default_location()
                            || is_offered()
                            || self.shops().next().is_none()
                    }
                    LocationKind::Supplier => is_offered(),
                    LocationKind::NotForSale => false,
                }
    }

    /// Returns true if a request that names no location may reserve units at this one.
    pub(crate) fn is_reservable(&self, location: &str) -> bool {
        let is_listed = self.locations.iter().any(|listed| listed == location);
        match self.location_kinds.stated.get(location) {
            Some(LocationKind::NotForSale) => false,
            Some(LocationKind::Supplier) => is_listed,
            _ => {
                !self.is_outdated_location(location)
                    && (is_listed || !self.location_kinds.mirrors.contains_key(location))
            }
        }
    }

    /// Returns true if a SKU's stock at a location counts. A SKU that no other shop lists is sold by the marketplace
    /// that stocks it.
    #[must_use]
    pub fn counts_at(&self, sku: &str, stock: &Stock, location: &str) -> bool {
        let is_sold_there = || {
            let mirror =
                self.location_kinds.mirrors.get(location).filter(|mirror| !mirror.is_outdated);
            mirror.is_some_and(|mirror| {
                stock.listings.keys().all(|key| key.channel() == mirror.channel)
            }) && !self.kits.is_component(sku)
        };
        self.is_for_sale(location) || is_sold_there()
    }

    /// The part of a level's available units that counts. A shortfall counts wherever it is.
    pub(crate) fn sellable_part(&self, sku: &str, stock: &Stock, at: &str, available: i64) -> i64 {
        if available <= 0 || self.counts_at(sku, stock, at) { available } else { 0 }
    }

    /// The available units of a SKU that can be sold, over all locations. A kit has none of its own.
    #[must_use]
    pub fn sellable(&self, sku: &str, stock: &Stock) -> i64 {
        if self.location_kinds.is_empty() {
            return stock.available();
        }
        let levels = stock.levels.texts().zip(stock.units());
        let parts = levels.map(|(at, units)| self.sellable_part(sku, stock, at, units.available()));
        parts.fold(0, i64::saturating_add)
    }

    /// Refuses locations that a shop must not sell from.
    pub(crate) fn check_for_sale<'a>(
        &self,
        shop: &str,
        mut locations: impl Iterator<Item = &'a String>,
    ) -> Result<(), String> {
        locations.try_for_each(|at| {
            if self.location_kind(at) == LocationKind::NotForSale {
                Err(alloc::format!("{at:?} is not for sale: change its kind first"))
            } else if self
                .location_kinds
                .mirrors
                .get(at)
                .is_some_and(|mirror| mirror.channel == shop)
            {
                Err(alloc::format!(
                    "{shop:?} sells the stock at {at:?} by itself, and would offer it twice"
                ))
            } else {
                Ok(())
            }
        })
    }
}

impl Engine {
    /// Sets the kind of a location. `None` lets it follow from the location's manager again. An outdated mirror that gets a
    /// kind is no longer read-only.
    pub fn put_location_kind(
        &mut self,
        work: &mut Work,
        location: &str,
        kind: Option<LocationKind>,
    ) -> Reply {
        let location = String::from(self.data.location_named(location));
        let was_outdated = self.data.is_outdated_location(&location);
        let is_valued = |data: &Data| data.location_kinds.is_valued(&location, data.now);
        let (was_valued, now) = (is_valued(&self.data), self.data.now);
        // The first kind of a new location also applies to counts that are dated back.
        let has_past =
            self.data.stock.iter().any(|(_, stock)| stock.levels.get(location.as_str()).is_some());
        let reply = self.state_kind(location.clone(), kind);
        if has_past && is_valued(&self.data) != was_valued {
            let all = &mut self.data.location_kinds_mut().revaluations;
            all.push((now, location.clone()));
            all.drain(..all.len().saturating_sub(LOCATIONS_MAX));
        }
        if self.data.is_outdated_location(&location) != was_outdated {
            self.walk(work);
        }
        reply
    }

    fn state_kind(&mut self, location: String, kind: Option<LocationKind>) -> Reply {
        let data = &self.data;
        let (stated, mirror) =
            (&data.location_kinds.stated, data.location_kinds.mirrors.get(&location));
        let shop = data.shops_at(&location).next();
        let reason = match (kind, mirror, shop) {
            (Some(LocationKind::Managed), ..) => {
                "a location becomes managed when a channel or a feed reports its levels".into()
            }
            (Some(_), Some(mirror), _) if !mirror.is_outdated => {
                alloc::format!("{location:?} is read-only: {:?} reports its levels", mirror.channel)
            }
            (Some(LocationKind::NotForSale), _, Some(shop)) => {
                alloc::format!("{shop:?} sells from {location:?}: change its sells_from first")
            }
            (Some(_), ..) if stated.len() >= LOCATIONS_MAX && !stated.contains_key(&location) => {
                alloc::format!("at most {LOCATIONS_MAX} locations have a kind")
            }
            (Some(kind), ..) => {
                self.data.location_kinds_mut().mirrors.remove(&location);
                self.record_location(&location);
                self.data.location_kinds_mut().stated.insert(location, kind);
                return Reply::Done;
            }
            (None, ..) => {
                self.data.location_kinds_mut().stated.remove(&location);
                return Reply::Done;
            }
        };
        Reply::Rejected(reason)
    }

    /// Notes that an ERP or a feed has reported a level of a location.
    pub(crate) fn record_manager(&mut self, work: &mut Work, location: &str, manager: &Manager) {
        let was_outdated = self.data.is_outdated_location(location);

        let reporters = &mut self.data.location_kinds_mut().reporters;
        let is_news = match reporters.get(location) {
            Some(existing) => existing != manager,
            None => reporters.len() < LOCATIONS_MAX,
        };
        if is_news {
            reporters.insert(location.into(), manager.clone());
        }
        if self.data.is_outdated_location(location) != was_outdated {
            self.walk(work);
        }
    }

    /// Notes the locations whose levels an ERP reports.
    pub(crate) fn record_erp_locations(&mut self, work: &mut Work, channel: &str, fact: &ErpFact) {
        if let ErpFact::OnHand { rows, .. } = fact {
            let manager = Manager::Channel(channel.into());
            for row in rows {
                self.record_manager(work, &row.location, &manager);
            }
        }
    }
}
