//! Derived lists of listings, and their counts.

use alloc::collections::BTreeMap;

use crate::listing::{ClassV1, DueV1, ListingV1, Place};
use crate::{Id, Millis};

/// Listings by what they wait for. Derived.
#[derive(Clone, Debug, Default)]
pub(crate) struct DuesV1 {
    pub(crate) due: DueV1,
    pub(crate) wakes: DueV1,
    pub(crate) flights: DueV1,
    /// Due listings whose change is a sale.
    pub(crate) urgent: DueV1,
    /// Listings that take no push, by the time of the failure.
    pub(crate) failures: DueV1,
    counts: BTreeMap<Id, CountsV1>,
    /// Listings that were removed from their SKUs and may still sell.
    pub(crate) leaving: u64,
}

/// Counts of a channel's listings.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CountsV1 {
    /// All listings.
    pub listed: u64,
    /// Listings that may still sell something, as far as known.
    pub open: u64,
}

impl DuesV1 {
    pub(crate) fn counts(&self, channel: &str) -> CountsV1 {
        self.counts.get(channel).copied().unwrap_or_default()
    }

    /// Updates the lists for a listing that has changed. [`Times::default`] stands for no listing.
    pub(crate) fn change(&mut self, place: &Place, before: TimesV1, after: TimesV1) {
        self.due.change(place, before.due, after.due);
        self.wakes.change(place, before.wakes, after.wakes);
        self.flights.change(place, before.in_flight, after.in_flight);
        self.urgent.change(place, before.urgent, after.urgent);
        self.failures.change(place, before.failed, after.failed);
        self.leaving = self.leaving + u64::from(after.leaves) - u64::from(before.leaves);
        if (before.is_listed, before.is_open) != (after.is_listed, after.is_open) {
            let CountsV1 { listed, open } = self.counts.entry(place.0.clone()).or_default();
            *listed = *listed + u64::from(after.is_listed) - u64::from(before.is_listed);
            *open = *open + u64::from(after.is_open) - u64::from(before.is_open);
        }
    }
}

/// The entries of one listing in the derived lists.
#[derive(Clone, Copy, Default)]
pub(crate) struct TimesV1 {
    due: Option<Millis>,
    urgent: Option<Millis>,
    wakes: Option<Millis>,
    in_flight: Option<Millis>,
    failed: Option<Millis>,
    is_listed: bool,
    is_open: bool,
    leaves: bool,
}

impl TimesV1 {
    pub(crate) fn of(listing: &ListingV1) -> Self {
        let stale = listing.stale.filter(|_| listing.is_due());
        let urgent = stale.filter(|stale| stale.class == ClassV1::Sale);
        Self {
            due: stale.map(|stale| stale.deadline),
            urgent: urgent.map(|stale| stale.deadline),
            wakes: listing.wakes_at(),
            in_flight: listing.in_flight.map(|push| push.stale.deadline),
            failed: listing.fault.as_ref().map(|_| listing.failed_at),
            is_listed: true,
            is_open: listing.is_open(),
            leaves: listing.leaves,
        }
    }
}
