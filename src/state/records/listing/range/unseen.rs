//! Takes back sales that were recorded at one listing and made at another channel location.
//!
//! An order that names no location is recorded at the channel's default one. Until it moves, it may
//! explain units that another order took. A reading (a quantity fetched from the channel) cannot
//! tell which order took a unit. So the listing counts its *unseen* sales: sold units that no
//! reading found gone.
//!
//! Example: an order of 3 arrives, and a reading falls by 1, so 2 are unseen. The order then moves
//! to another location. It takes the 2 unseen units along, and 1 unit is *missing*: another order
//! took it.
//!
//! A sale is *open* while it is unknown whether `shown`, the last known quantity, includes it. `open` has all such
//! units. `since_request` has the units of orders that arrived after the newest request to read or set the listing.
//! Only those can stay open after the response.
//!
//! The invariant: unseen plus open sales are the recorded sales that no reading has found gone. A retraction takes its
//! units from that sum. Example: 2 sales arrive during a reading, which falls by 2. If they stay open for the next
//! reading, the unseen count is -2, and the sum is 0.
//!
//! Counts of sales, such as `sold` and the argument of `retract_sale`, are positive. The arguments of `add`, `find`
//! and `take` are changes of the channel's quantity: negative for sold or missing units.
//!
//! Without this, the oracle finds raises above the stock, and offers that are wrong at rest.

use serde::{Deserialize, Serialize};

use crate::listing::{InFlight, Listing, Overlap, ReadingTerms};
use crate::{Millis, limits};

/// Sold units that no reading found gone, and that are no longer open (waiting for a reading). A
/// push overwrote them, or they were sold at another channel location.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnseenSales {
    /// Below zero if units are still open although a reading has found them gone.
    units: i64,
    /// When the oldest of them stopped being open; 0 without any.
    since: Millis,
    /// When a reading last took some of them for a hidden part of an edit or a count; 0 without any.
    #[serde(with = "formats::since_6")]
    pub(crate) included_at: Millis,
    /// When the newest of them stopped being open; 0 without any.
    #[serde(with = "formats::since_6")]
    added_at: Millis,
}

impl UnseenSales {
    /// Adds the open sales that a reading did not find gone, less those that stay open.
    pub(crate) fn close(&mut self, not_gone: i64, still_open: i64, now: Millis) {
        // The locations of old orders are known, so their units were overwritten and will not be
        // taken back.
        let is_old = self.since + limits::LISTED_WITHIN_MS <= now;
        let (units, since) =
            if is_old { (self.units.min(0), now) } else { (self.units, self.since) };
        if not_gone > still_open {
            self.added_at = now;
        }
        self.set((units + not_gone - still_open).clamp(-still_open, limits::LEVEL_MAX), since);
    }

    fn set(&mut self, units: i64, since: Millis) {
        *self = if units > 0 {
            Self { units, since, ..*self }
        } else {
            Self { units, ..Self::default() }
        };
    }
}

impl Listing {
    /// Counts the quantity that a confirmed push replaced as a reading. Call it before [`confirm`](Self::confirm).
    pub fn record_replaced(&mut self, push: InFlight, terms: ReadingTerms, now: Millis) {
        let Some(shown) = self.range.shown else { return };
        // Unseen sales are not tracked for an ERP, which reports each movement.
        if !terms.is_shop() {
            return;
        }
        // The quantity fell by `gone` before the push. Open sales explain `seen` of that, and the rest is missing.
        let gone = (shown - push.from).max(0);
        let seen = gone.min(self.range.open.sold);
        // `push.from` is the quantity that the push expected to replace, so it allowed for the open sales of that time.
        // If some were retracted since, other orders took their units.
        self.discrepancy.unexplained_mut().find(seen - gone, now, terms.timeout_ms);
        if !self.discrepancy.is_uncounted() {
            // Sales that a reading has found gone must not open again. They would hide an edit of their size.
            self.range.since_request.sold =
                self.range.since_request.sold.min(self.range.open.sold - seen);
        }
        self.range.unseen.close(self.range.open.sold - seen, self.range.since_request.sold, now);
    }

    /// Takes back units that were recorded as sold here, and were sold elsewhere. Units that they explained are missing.
    /// `placed` and `arrived` are the order's times, if known. Returns the units that a question or a count wrongly includes.
    pub fn retract_sale(
        &mut self,
        units: i64,
        placed: Option<Millis>,
        arrived: Option<Millis>,
        terms: ReadingTerms,
        now: Millis,
    ) -> i64 {
        if !terms.is_shop() {
            // Unseen sales are not tracked here, so offset the open sales with an open restock.
            self.range.open.add(units.min(self.range.open.sold));
            self.range.since_request.add(units.min(self.range.since_request.sold));
            return 0;
        }
        let before = self.range.unseen;
        // Units that were unseen before the order arrived are those of others. They must not open again, or they would hide a sale.
        let of_others = if Some(before.added_at) < arrived { before.units.max(0) } else { 0 };
        let retractable = self.range.unseen.units - of_others;
        // The open and unseen sales that remain. Below zero, units are gone that the order no longer explains.
        let left = retractable + self.range.open.sold - units;
        // It is unknown which sales were this order's. As many as possible stay open, so that a reading may still show them.
        self.range.open.sold = self.range.open.sold.min(left.max(0));
        self.range.since_request.sold = self.range.since_request.sold.min(left.max(0));
        self.range.unseen.set(of_others + left.max(0) - self.range.open.sold, before.since);
        // The order may have passed for a hidden part of a surplus.
        self.discrepancy.mark_overlap(Overlap::Inexact, 0);
        if self.range.shown.is_some() {
            // They were gone by the last reading, so no later order explains them.
            let since = self.known_at();
            let timeout = terms.timeout_ms + now.saturating_sub(since);
            self.discrepancy.unexplained_mut().find(left.min(0), since, timeout);
        }
        // Units that are no longer unseen need no leeway for a later fall. It would excuse an edit.
        let retracted = (before.units - self.range.unseen.units.max(0)).max(0);
        self.discrepancy.leeway.offset(-retracted, Millis::MAX);
        let was_included = before.included_at > 0 && arrived <= Some(before.included_at);
        let included = if was_included { retracted } else { 0 };
        self.discrepancy.forget_earlier_sales(units - included, placed.unwrap_or(0));
        self.discrepancy.unexplained_mut().explain(included)
    }
}
