//! The expected range of a listing: the quantities that its channel may show, given the known
//! pushes and orders.
//!
//! A *push* sets the channel's quantity, and a *reading* fetches it. An order's units are *open*
//! while it is unknown whether the last known quantity includes them. With 10 shown, 2 open sales
//! and 1 open restock, the range is 8 to 11.
//!
//! | module | holds |
//! | --- | --- |
//! | `reading` | compares a reading with the range; orders that widen the range |
//! | `drafts` | committed units that belong to no known order |
//! | `lost` | pushes whose outcome is unknown |
//! | `relative` | recognises a lost difference that the channel adds late |
//! | `unsure` | sales that may not have lowered the listing |
//! | `unseen` | takes back sales that were made at another channel location |

pub(super) mod drafts;
pub(super) mod lost;
pub(super) mod reading;
pub(super) mod relative;
pub(super) mod unseen;
pub(super) mod unsure;

use crate::listing::{
    CommittedUnits, LateQuantities, Listing, ListingRecord, LostDifference, OpenUnits, Unanswered,
    UnseenSales, UnsureSales,
};
use crate::{Millis, Stamp, limits};

/// The quantities that a listing may show: `shown - open.sold..=shown + open.restocked`. Unsure sales and unanswered pushes widen
/// that range.
///
/// Invariants:
/// * Only a response of the channel sets `shown`. Orders change `open`. Units also move between `shown` and the drafts.
/// * A reading counts only if it was requested at log index `requested` or later.
/// * An order that adds open units sets `must_read`, and so does a lost push. Only a response of the channel clears it.
/// * `unpaid`, `set_aside` and `unshipped` are never negative.
///
/// [`Listing::reset`] and a mapping to another id start a new range, without `shown` or
/// `must_read`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExpectedRange {
    shown: Option<i64>,
    open: OpenUnits,
    since_request: OpenUnits,
    requested: u64,
    must_read: bool,
    unanswered: Option<Unanswered>,
    /// Quantities of lost pushes whose time ran out. The channel may have set them, or may still set them.
    pub(super) late: Option<LateQuantities>,
    /// A relative push that the channel may still add on top of later pushes.
    pub(super) lost_difference: Option<LostDifference>,
    observed: Option<(i64, Millis)>,
    reported: Option<(i64, Millis)>,
    unpaid: i64,
    set_aside: i64,
    unshipped: i64,
    /// Sold units that are no longer open, and that no reading found gone.
    pub(super) unseen: UnseenSales,
    unsure: UnsureSales,
    committed: CommittedUnits,
    /// When the last of its orders arrived, or a push last lowered it.
    pub(super) busy_at: Millis,
    /// True if a push may have overwritten some of the open units.
    pub(super) is_crossed: bool,
    /// The open restocked units that the channel is known to have put back.
    pub(super) certain_restocks: i64,
}

impl ExpectedRange {
    #[inline]
    pub(super) const fn copy_from(record: &ListingRecord<'_>) -> Self {
        Self {
            shown: record.shown,
            open: record.open,
            since_request: record.since_request,
            requested: record.requested,
            must_read: record.must_read,
            unanswered: record.unanswered,
            late: record.late,
            lost_difference: record.lost_difference,
            observed: record.observed,
            reported: record.reported,
            unpaid: record.unpaid,
            set_aside: record.set_aside,
            unshipped: record.unshipped,
            unseen: record.unseen,
            unsure: record.unsure,
            committed: record.committed,
            busy_at: record.busy_at,
            is_crossed: record.is_crossed,
            certain_restocks: record.certain_restocks,
        }
    }

    /// The quantity that was last read or confirmed. `None` before the first reading.
    #[must_use]
    pub const fn shown(&self) -> Option<i64> {
        self.shown
    }

    /// Units of orders that arrived since `shown` was requested. The channel may or may not have counted them in
    /// `shown`.
    #[must_use]
    pub const fn open(&self) -> OpenUnits {
        self.open
    }

    /// Units of orders that arrived since the newest request to read or set the listing.
    #[must_use]
    pub const fn since_request(&self) -> OpenUnits {
        self.since_request
    }

    /// Log index of the newest request to read or set the listing, or of an event that invalidated
    /// earlier readings. Readings that were requested earlier are ignored.
    #[must_use]
    pub const fn requested(&self) -> u64 {
        self.requested
    }

    /// Returns true if `shown` is uncertain and the listing must be read.
    #[must_use]
    pub const fn must_read(&self) -> bool {
        self.must_read
    }

    /// A push whose outcome is unknown and that the channel may still apply.
    #[must_use]
    pub const fn unanswered(&self) -> Option<Unanswered> {
        self.unanswered
    }

    /// The quantity of the last reading, and when it arrived.
    #[must_use]
    pub const fn observed(&self) -> Option<(i64, Millis)> {
        self.observed
    }

    /// The quantity that the channel last reported by itself, and when, by the channel's clock.
    #[must_use]
    pub const fn reported(&self) -> Option<(i64, Millis)> {
        self.reported
    }

    /// Units among `shown` that the channel holds for unpaid orders.
    #[must_use]
    pub const fn unpaid(&self) -> i64 {
        self.unpaid
    }

    /// Units among `shown` that are set aside at the channel: for a draft, as damaged, or as safety stock.
    #[must_use]
    pub const fn set_aside(&self) -> i64 {
        self.set_aside
    }

    /// Units beside `shown` that the channel reserves for unshipped orders.
    #[must_use]
    pub const fn unshipped(&self) -> i64 {
        self.unshipped
    }

    /// Units that the channel may have sold here since `shown` was requested.
    #[must_use]
    pub const fn unsure(&self) -> UnsureSales {
        self.unsure
    }

    /// Notes that the channel has put back the `units` that are recorded next. If a reading lacks them, that is an edit.
    pub fn confirm_restock(&mut self, units: i64) {
        self.certain_restocks = (self.certain_restocks + units.max(0)).min(limits::LEVEL_MAX);
    }

    /// Forgets what was known about open units that a reading has closed.
    pub(super) fn end_crossing(&mut self) {
        self.is_crossed &= !self.open.is_empty();
        self.certain_restocks = self.certain_restocks.min(self.open.restocked);
    }

    /// Has the listing read before it is trusted again.
    pub const fn require_reading(&mut self) {
        self.must_read = true;
    }

    /// Adds units that unpaid orders hold, or releases them (below zero). Returns the actual change.
    pub fn change_unpaid(&mut self, units: i64) -> i64 {
        let change = units.max(-self.unpaid);
        self.unpaid += change;
        change
    }

    /// Records the units that a reading found set aside.
    pub fn record_set_aside(&mut self, units: i64) {
        self.set_aside = units.clamp(0, limits::QUANTITY_MAX);
    }

    /// Records the units that a reading found reserved for unshipped orders.
    pub fn record_unshipped(&mut self, units: i64) {
        self.unshipped = units.clamp(0, limits::QUANTITY_MAX);
    }

    /// Records that the listing is about to be read or set. The response may or may not include
    /// orders that arrive from now on.
    pub(super) fn request(&mut self, stamp: Stamp) {
        (self.requested, self.since_request) = (stamp.index, OpenUnits::default());
        self.unsure.request();
        if let Some(push) = &mut self.unanswered {
            push.is_requested = push.until <= stamp.now;
        }
    }

    /// Records that the channel applied a push. Only the orders that arrived since its request stay open.
    pub(super) fn confirm(&mut self, quantity: i64, now: Millis) {
        self.shown = Some(quantity);
        // A restock that a reading has shown may open again, and is then no longer awaited.
        self.certain_restocks = self.certain_restocks.min(self.open.restocked);
        self.open = self.since_request;
        self.unsure.read(0, 0);
        self.must_read = !self.open.is_empty() || self.unsure.open() > 0;
        self.must_read |= self.committed.is_due;
        self.end_unanswered(now);
    }

    /// Records that the channel no longer has the listing.
    pub(super) fn record_deletion(&mut self) {
        (self.shown, self.must_read) = (Some(0), false);
        (self.open, self.unanswered) = (OpenUnits::default(), None);
        self.committed = CommittedUnits::default();
    }
}

impl Listing {
    /// Closes open sales (below zero) or restocks, because `shown` is known to include them.
    pub fn close_units(&mut self, units: i64) {
        let open = &mut self.range.open;
        open.sold -= (-units).clamp(0, open.sold);
        open.restocked -= units.clamp(0, open.restocked);
    }

    /// The quantity that the listing shows if the channel has counted all open units. `None` if
    /// no order has arrived since it was known, or if anything else is uncertain.
    #[must_use]
    pub fn by_orders(&self) -> Option<i64> {
        if self.range.may_have_drafts() {
            return None;
        }
        let is_uncertain =
            self.range.unanswered.is_some_and(|push| !push.is_read || push.has_feed())
                || self.range.unsure.open() != 0;
        // An order that only explained missing units is checked by the push.
        let has_orders = !self.range.open.is_empty() || self.known_at() < self.range.busy_at;
        if !has_orders || self.discrepancy.is_uncounted() || is_uncertain {
            return None;
        }
        Some((self.range.shown? - self.range.open.sold + self.range.open.restocked).max(0))
    }
}
