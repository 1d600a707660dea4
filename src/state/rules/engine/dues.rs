//! Indexes of waiting listings, and counts of listings by channel. Both are derived from the
//! listings, and are not replicated.

use alloc::collections::BTreeMap;

use crate::engine::due_listings::DueListings;
use crate::listing::{Class, Listing, ListingId, WaitReason};
use crate::{Id, Millis, limits};

/// The indexes and counts of all channels.
#[derive(Clone, Debug, Default)]
pub(crate) struct ListingIndexes {
    /// Listings that wait for a push or a reading, by deadline.
    pub(crate) due: DueListings,
    /// Listings with a timer, by [`Listing::wakes_at`].
    pub(crate) wakes: DueListings,
    /// Listings whose units wait without a time limit, by the rank of their reason instead of a time.
    pub(crate) waiting: DueListings,
    /// Listings with a push in flight, by the deadline of its change.
    pub(crate) flights: DueListings,
    /// Due listings whose change is a sale.
    pub(crate) urgent: DueListings,
    /// Failed listings, by the time of the failure.
    pub(crate) failures: DueListings,
    /// Failed listings, by the time of the next retry.
    pub(crate) retries: DueListings,
    counts: BTreeMap<Id, ListingCounts>,
    /// Listings that were removed from their SKUs and may still sell.
    pub(crate) leaving: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ListingCounts {
    /// All listings, including those that are being removed.
    pub listed: u64,
    /// Listings that may still sell something, as far as known.
    pub open: u64,
    /// Listings that are left alone, because the ledger never counted their stock.
    pub uncounted: u64,
    /// Listings that wait for their first reading.
    pub unread: u64,
    /// Units that readings found gone: they were sold and their orders have not arrived, or a lost push took them off
    /// sale.
    pub missing: i64,
    /// Units that the channel holds and does not sell.
    pub held: i64,
}

impl ListingIndexes {
    pub(crate) fn counts(&self, channel: &str) -> ListingCounts {
        self.counts.get(channel).copied().unwrap_or_default()
    }

    /// Updates the lists for a listing that has changed. [`IndexEntries::default`] stands for no listing.
    pub(crate) fn change(&mut self, id: &ListingId, before: IndexEntries, after: IndexEntries) {
        self.due.change(id, before.due, after.due);
        self.wakes.change(id, before.wakes, after.wakes);
        self.waiting.change(id, before.waiting, after.waiting);
        self.flights.change(id, before.in_flight, after.in_flight);
        self.urgent.change(id, before.urgent, after.urgent);
        self.failures.change(id, before.failed, after.failed);
        self.retries.change(id, before.retries, after.retries);
        self.leaving = self.leaving + u64::from(after.removing) - u64::from(before.removing);
        if before.counted() != after.counted() {
            let counts = self.counts.entry(id.channel().into()).or_default();
            let change = |count: &mut u64, before: bool, after: bool| {
                *count = *count + u64::from(after) - u64::from(before);
            };
            change(&mut counts.listed, before.is_listed, after.is_listed);
            change(&mut counts.open, before.is_open, after.is_open);
            change(&mut counts.uncounted, before.is_uncounted, after.is_uncounted);
            change(&mut counts.unread, before.is_unread, after.is_unread);
            counts.missing += after.missing - before.missing;
            counts.held += after.held - before.held;
        }
    }
}

/// The entries of one listing in the derived lists.
#[derive(Clone, Copy, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is a question of its own")]
pub(crate) struct IndexEntries {
    due: Option<Millis>,
    urgent: Option<Millis>,
    wakes: Option<Millis>,
    waiting: Option<u64>,
    in_flight: Option<Millis>,
    failed: Option<Millis>,
    retries: Option<Millis>,
    is_listed: bool,
    is_open: bool,
    is_uncounted: bool,
    is_unread: bool,
    missing: i64,
    held: i64,
    removing: bool,
}

impl IndexEntries {
    /// The values that are counted by channel.
    const fn counted(&self) -> ([bool; 4], i64, i64) {
        ([self.is_listed, self.is_open, self.is_uncounted, self.is_unread], self.missing, self.held)
    }

    pub(crate) fn of(listing: &Listing) -> Self {
        let stale = if listing.is_due() { listing.push.stale() } else { None };
        let urgent = stale.filter(|stale| stale.class == Class::Sale);
        Self {
            due: stale.map(|stale| stale.deadline),
            urgent: urgent.map(|stale| stale.deadline),
            wakes: listing.wakes_at(),
            waiting: listing.wait_reason().map(rank),
            in_flight: listing.push.in_flight().map(|push| push.stale.deadline),
            failed: listing.push.error().map(|_| listing.push.failed_at()),
            retries: listing.retries_at(),
            is_listed: true,
            is_open: listing.is_open(),
            is_uncounted: listing.discrepancy.is_uncounted(),
            is_unread: stale.is_some() && listing.range.shown().is_none(),
            missing: (listing.missing() + listing.doubtful()).min(limits::QUANTITY_MAX),
            held: (listing.held() + listing.range.drafts()).min(limits::QUANTITY_MAX),
            removing: listing.removing,
        }
    }
}

/// The position of a listing in the index of waiting units. Listings that a poll can help come first.
pub(crate) const fn rank(reason: WaitReason) -> u64 {
    match reason {
        WaitReason::OrdersUnread => 0,
        WaitReason::PollAwaited => 1,
        WaitReason::PossibleSale => 2,
        WaitReason::ReportedSale | WaitReason::Transferred => 3,
    }
}
