//! The locations from which the listings of a channel sell.
//!
//! A *place* is a channel's own id for somewhere it sells from, such as a warehouse. It maps to one
//! location of the ledger or to a *sum*: several locations shown as one quantity. The channel's
//! *own* place is its default. A *site* is where an order's units are sold: a location's name or,
//! for a sum, `SUM_MARK` and the place's id, which is empty for the own place.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use types::channel::SUM_MARK;

use crate::PackedRef;
use crate::channel::Channel;
use crate::limits::LOCATIONS_MAX;
use crate::listing::Listing;

impl Channel {
    /// The locations that a listing sells from, the first choice first. A closed place has one with an empty name.
    #[must_use]
    pub fn sources_of(&self, listing: &Listing) -> &[String] {
        self.sources_at(self.place_of(listing))
    }

    /// The locations of a place. `None` and unknown places stand for the channel's own.
    #[must_use]
    pub fn sources_at(&self, place: Option<&str>) -> &[String] {
        let existing = place.and_then(|place| self.places.locations.get_key_value(place));
        let one = existing.map_or(&self.definition.location, |(_, location)| location);
        self.sum_at(existing.map(|(place, _)| place.as_str())).unwrap_or(core::slice::from_ref(one))
    }

    /// The locations of a site that is a sum, or was one.
    #[must_use]
    pub fn sources_of_site(&self, site: &str) -> &[String] {
        let sources =
            self.sources_at(site.strip_prefix(SUM_MARK).filter(|place| !place.is_empty()));
        // The orders of a closed place are booked at the channel's own.
        if sources.iter().all(String::is_empty) { self.sources_at(None) } else { sources }
    }

    /// Unpacks a listing in order to look up its place. If the channel maps no places, returns an
    /// empty listing instead, which gives the same result.
    #[must_use]
    pub fn placed(&self, listing: &PackedRef<'_, Listing>) -> Listing {
        if self.places.locations.is_empty() { Listing::default() } else { listing.get() }
    }

    /// The place of a listing, unless that is the channel's own.
    fn place_of<'a>(&self, listing: &'a Listing) -> Option<&'a str> {
        let place = listing.spec.settings.get("location_id")?;
        self.places.locations.contains_key(place).then_some(place)
    }

    fn sum_at(&self, place: Option<&str>) -> Option<&[String]> {
        let sum = place.map_or(Some(&self.definition.sells_from), |of| self.places.sums.get(of));
        sum.map(Vec::as_slice).filter(|sum| !sum.is_empty())
    }

    /// The site of a place, if that is a sum. `None` stands for the channel's own place.
    #[must_use]
    pub fn sum_site(&self, place: Option<&str>) -> Option<String> {
        self.sum_at(place).map(|_| alloc::format!("{SUM_MARK}{}", place.unwrap_or_default()))
    }

    /// The site of the orders that name no place.
    #[must_use]
    pub fn own_site(&self) -> String {
        self.sum_site(None).unwrap_or_else(|| self.definition.location.clone())
    }

    /// How well a listing fits a sale at a site: 0 if it is its own site, and more if the channel had other settings at
    /// the time of the sale, or if a request names a location of a sum. `None` if the sale does not concern it.
    #[must_use]
    pub fn distance(&self, listing: &Listing, site: &str) -> Option<u8> {
        let place = self.place_of(listing);
        if let Some(named) = site.strip_prefix(SUM_MARK) {
            return (named == place.unwrap_or_default()).then_some(0);
        }
        let is_home = self.location_of(listing) == site;
        match self.sum_at(place) {
            None => is_home.then_some(0),
            Some(_) if is_home => Some(1),
            Some(sum) => sum.iter().any(|location| location == site).then_some(2),
        }
    }

    /// Its sums, each with its place; `None` for its own.
    pub fn sums(&self) -> impl Iterator<Item = (Option<&str>, &[String])> {
        let places = self.places.sums.iter().map(|(place, sum)| (Some(&**place), &**sum));
        self.sum_at(None).map(|sum| (None, sum)).into_iter().chain(places)
    }

    /// Remembers the locations of its sums, before these change.
    pub fn record_sums(&mut self) {
        let room = LOCATIONS_MAX.saturating_sub(self.places.previous.len());
        let all: BTreeSet<String> = self.sums().flat_map(|(_, sum)| sum).cloned().collect();
        self.places.previous.extend(all.into_iter().take(room));
    }

    /// All locations that it sells from. A name may come twice, and that of a closed place is empty.
    pub fn locations(&self) -> impl Iterator<Item = &String> {
        let places = self.places.locations.keys().map(|place| Some(place.as_str()));
        places.chain([None]).flat_map(|place| self.sources_at(place))
    }
}
