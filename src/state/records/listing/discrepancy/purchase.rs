//! Purchases on a channel that lists an order only once it is paid. No poll can rule them out.
//!
//! The channel may report how many units a listing has sold in total. Example: a reading finds 3
//! units missing, the total rose by 2, and an order of 1 has arrived. So 1 missing unit is a
//! purchase, and 2 are an edit. Without the total, all 3 may be purchases.
//!
//! The channel does not report a cancelled purchase, so a rise of the quantity ends one: it counts
//! as *relisted*. If a paid order's cancellation then explains that rise, the purchase waits again.
//!
//! A push can overwrite a purchase. No reading lacks its units then, and only the total shows it.

use serde::{Deserialize, Serialize};

use crate::Millis;
use crate::limits::LEVEL_MAX;
use crate::listing::{Difference, Listing, ReadingTerms};

/// The reason why no poll can account for missing units.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UnlistedCause {
    /// The units may as well be an edit.
    PossibleSale,
    /// The channel counts the units as sold.
    ReportedSale,
    /// The channel had committed the units, and they left without an order.
    Transfer,
}

/// The channel's own count of a listing's sales.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SoldCount {
    /// The last reported total.
    total: i64,
    /// Units of recorded orders that `total` does not include yet.
    ordered: i64,
    /// Units of reported purchases that a rise of the quantity has ended; never negative.
    relisted: i64,
    /// The deadline for an order to explain that rise.
    relisted_until: Millis,
    /// The rise of `total` beyond all listed orders, cancelled or not. No more units can be unpaid.
    unlisted: i64,
    /// True if `total` may lack a sale that an order or a reading has shown.
    is_behind: bool,
    /// The time of `total`.
    counted_at: Millis,
}

impl Listing {
    /// Returns true if a reading of `quantity` needs the total: as a baseline, or because units may be sold.
    #[must_use]
    pub fn needs_sold_count(&self, quantity: i64) -> bool {
        self.discrepancy.sold_count.is_none_or(|count| count.ordered > 0 || count.is_behind)
            || self.range.shown() != Some(quantity)
            || !self.range.open().is_empty()
            || self.range.unanswered().is_some()
    }

    fn reported_purchases(&self) -> i64 {
        let found = self.discrepancy.unexplained.found().iter();
        let reported = found.filter(|found| found.purchase == Some(UnlistedCause::ReportedSale));
        reported.map(|found| -found.units).sum()
    }

    /// Returns true if orders that were cancelled before they arrived may account for all purchases.
    fn may_have_cancelled_purchases(&self) -> bool {
        let units = self.discrepancy.unexplained.purchased();
        units > 0 && units <= self.discrepancy.leeway.taken_by_orders()
    }

    /// Returns true if such orders account for all purchases, because the total includes no other sale.
    pub(super) fn has_cancelled_purchases(&self) -> bool {
        self.discrepancy.sold_count.is_some_and(|count| !count.is_behind && count.unlisted <= 0)
            && self.may_have_cancelled_purchases()
    }

    /// Counts the `sold` units of a listed order, which may have arrived cancelled.
    pub fn count_listed(&mut self, sold: i64) {
        if sold > 0
            && let Some(count) = &mut self.discrepancy.sold_count
        {
            count.unlisted = count.unlisted.saturating_sub(sold).max(-LEVEL_MAX);
            count.is_behind = true;
            if self.discrepancy.leeway.taken_by_orders() > 0 {
                self.range.require_reading();
            }
        }
    }

    /// Counts the `sold` units of an order. Call it before the order explains missing units.
    pub(crate) fn count_ordered(&mut self, sold: i64) {
        self.count_listed(sold);
        let reported = self.reported_purchases();
        let uncounted = (sold - reported).max(0);
        if uncounted > 0 && self.discrepancy.unexplained.purchased() > reported {
            // The order ends a possible purchase, which the total may include already. The count restarts.
            self.discrepancy.sold_count = None;
        }
        let Some(count) = &mut self.discrepancy.sold_count else { return };
        count.ordered = (count.ordered + uncounted).min(LEVEL_MAX);
        self.forget_relisted(uncounted);
    }

    /// Drops relisted purchases, because an order of `sold` units may be theirs.
    pub(super) fn forget_relisted(&mut self, sold: i64) {
        if let Some(count) = &mut self.discrepancy.sold_count {
            count.relisted = (count.relisted - sold.max(0)).max(0);
        }
    }

    /// Remembers the purchases that a reading has ended.
    fn record_relisted(&mut self, before: &Self, timeout_ms: Millis, now: Millis) {
        let ended = before.reported_purchases() - self.reported_purchases();
        let Some(count) = &mut self.discrepancy.sold_count else { return };
        if ended > 0 && !before.may_have_cancelled_purchases() {
            let earlier = if now < count.relisted_until { count.relisted } else { 0 };
            count.relisted = (earlier + ended).min(LEVEL_MAX);
            count.relisted_until = now + timeout_ms;
        }
    }

    /// Lets relisted purchases wait again, because an order has `restocked` units. Returns the units that this explains.
    pub(crate) fn reopen_purchases(&mut self, restocked: i64, now: Millis) -> i64 {
        let Some(count) = &mut self.discrepancy.sold_count else { return 0 };
        let (units, until) = (restocked.min(count.relisted), count.relisted_until);
        if units <= 0 || until <= now {
            return 0;
        }
        count.relisted -= units;
        self.discrepancy.unexplained.add(Difference {
            units: -units,
            since: now,
            until,
            purchase: Some(UnlistedCause::ReportedSale),
            ..Difference::default()
        });
        // If both were cancelled, the reading finds a second rise.
        self.range.require_reading();
        units
    }

    /// Stores a total, and returns its rise beyond the orders. `None` if the count begins or restarts.
    fn advance_sold_count(&mut self, before: &Self, total: i64, now: Millis) -> Option<i64> {
        let last = self.discrepancy.sold_count.filter(|last| last.total <= total);
        let unlisted = last.map(|last| total - last.total - last.ordered);
        // Only an order that arrived after the request can be newer than the total.
        let ordered = (-unlisted.unwrap_or(0)).min(before.range.since_request().sold).max(0);
        let count = self.discrepancy.sold_count.get_or_insert_default();
        (count.total, count.ordered, count.counted_at) = (total, ordered, now);
        count.is_behind &= self.range.must_read() || before.range.since_request().sold > 0;
        let min = if count.is_behind { -LEVEL_MAX } else { 0 };
        count.unlisted =
            last.map_or(0, |last| last.unlisted + total - last.total).clamp(min, LEVEL_MAX);
        unlisted
    }

    /// Returns true if a push may have overwritten a purchase that the stored total lacks.
    fn was_pushed_since_count(&self) -> bool {
        let counted_at = self.discrepancy.sold_count.map_or(0, |count| count.counted_at);
        self.push.in_flight().is_some()
            || self.push.confirmed().is_some_and(|(_, at)| counted_at <= at)
    }

    /// Marks the purchases among the units that a reading has just found missing. `before` is the
    /// listing without that reading, and `total` the count of sales that came with it.
    pub fn record_purchases(
        &mut self,
        before: &Self,
        total: Option<i64>,
        terms: ReadingTerms,
        now: Millis,
    ) {
        self.record_relisted(before, terms.timeout_ms, now);
        if total.is_none() {
            // The old total may include these orders. They would then hide the next purchase.
            self.discrepancy.sold_count.take_if(|count| count.ordered > 0);
        }
        let unlisted =
            total.and_then(|total| self.advance_sold_count(before, total.clamp(0, LEVEL_MAX), now));
        let lowered = |listing: &Self| -> i64 {
            listing.discrepancy.unexplained.edits().map(|found| (-found.units).max(0)).sum()
        };
        let gone = self.missing() + self.doubtful() - before.missing() - before.doubtful();
        let (purchase, units) = match unlisted {
            // The first reading after a restore finds nothing missing, so the total decides alone.
            Some(units) if terms.is_first => (UnlistedCause::ReportedSale, units),
            Some(units) => (UnlistedCause::ReportedSale, units.min(gone)),
            None => (UnlistedCause::PossibleSale, lowered(self) - lowered(before)),
        };
        if self.discrepancy.uncounted {
            return;
        }
        let found = Difference {
            units: -units,
            since: now,
            until: now + terms.timeout_ms,
            purchase: Some(purchase),
            ..Difference::default()
        };
        if units > 0 {
            self.discrepancy.unexplained.mark_purchase(found);
        }
        let purchased = self.discrepancy.unexplained.purchased();
        let Some(count) = &mut self.discrepancy.sold_count else { return };
        match (total, unlisted) {
            (None, _) => count.is_behind |= units > 0,
            (Some(_), None) => count.unlisted = purchased,
            (Some(_), Some(rise)) => {
                let overwritten = (rise - units.max(0)).min(count.unlisted - purchased);
                if overwritten > 0 && before.was_pushed_since_count() {
                    self.discrepancy.unexplained.add(Difference { units: -overwritten, ..found });
                }
            }
        }
    }
}
