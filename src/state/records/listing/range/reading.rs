//! Compares readings (quantities fetched from the channel) with the expected range.
//!
//! An order's units are *open* until a reading shows whether the channel has counted them. Example:
//! a listing shows 10, and an order of 2 arrives. The channel now shows 8, or 10 if the last push
//! overwrote the sale. Any reading from 8 to 10 is expected. A reading of 7 finds 1 unit *missing*,
//! which counts as sold while its order is awaited.
//!
//! An order explains no reading from before its time. Otherwise it would pass for an edit of its size, as tests in `edits` show.
//! It is *crossed* if a push may have overwritten it. Without that distinction, the oracle finds offers that are wrong at rest.

use serde::{Deserialize, Serialize};

use crate::limits::CLOCK_AHEAD_MS;
use crate::listing::{LateQuantities, Listing, Overlap, Unanswered};
use crate::{Millis, Stamp, limits};

/// Open units: sales and restocks that the last known quantity may or may not include.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenUnits {
    /// Units taken off sale: sold, or moved away by the channel.
    pub sold: i64,
    /// Units put back on sale.
    pub restocked: i64,
}

impl OpenUnits {
    /// Returns true if no sale and no restock is open.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.sold == 0 && self.restocked == 0
    }

    /// Adds a sale (below zero) or a restock.
    pub(crate) fn add(&mut self, units: i64) {
        if units < 0 {
            self.sold = (self.sold - units).min(limits::LEVEL_MAX);
        } else {
            self.restocked = (self.restocked + units).min(limits::LEVEL_MAX);
        }
    }
}

/// The properties of a channel and a listing that decide how a reading is evaluated.
#[derive(Clone, Copy, Debug)]
pub struct ReadingTerms {
    /// How long unexplained units may wait for an order.
    pub timeout_ms: Millis,
    /// True if the reading is a new baseline, because the listing's state comes from a backup.
    pub is_first: bool,
    /// True if another program has just emptied many listings of the channel.
    pub has_writer: bool,
    /// The longest time by which the channel's orders and readings may be apart. `None` for an ERP.
    pub late_by: Option<Millis>,
}

impl ReadingTerms {
    /// Returns false for an ERP, which reports each movement, and from which nobody buys.
    #[must_use]
    pub const fn is_shop(self) -> bool {
        self.late_by.is_some()
    }
}

/// Returns true if known orders and pushes explain the total quantity that some listings have on sale.
#[must_use]
pub fn is_expected_total<'a>(listings: impl Iterator<Item = &'a Listing>, quantity: i64) -> bool {
    let (mut min, mut max, mut pushed) = (0_i64, 0_i64, 0_i64);
    for listing in listings {
        let Some((shown, expected)) = listing.range.shown.zip(listing.expected()) else {
            return false;
        };
        let on_sale = |units: i64| (units - listing.range.set_aside).max(0);
        min += on_sale(shown - listing.range.open.sold);
        max += on_sale(shown + listing.range.open.restocked);
        pushed += on_sale(expected);
    }
    (min..=max).contains(&quantity.max(0)) || pushed == quantity.max(0)
}

impl Listing {
    /// Returns true if no reading, push or retry is about to check the known quantity.
    #[must_use]
    pub const fn is_trusted(&self) -> bool {
        !self.range.must_read && self.push.in_flight().is_none() && self.push.error().is_none()
    }

    /// Records units that the channel itself sold (below zero) or put back on sale, at the time `at` of its clock. They first
    /// explain differences that readings have found since. Returns the units that explain nothing.
    pub fn moved(&mut self, units: i64, at: Option<Millis>, now: Millis) -> i64 {
        let (since, is_crossed) = self.record_order(units, at, now);
        self.count_ordered(-units);
        let surplus = self.discrepancy.unexplained().surplus();
        let is_exact = surplus.is_some_and(|found| found.note.overlap != Overlap::Inexact);
        let mut rest = units - self.restocked_on_lost_push(units, since, now);
        rest = self.discrepancy.unexplained_mut().explain_since(since, rest);
        if let Some(at) = at.filter(|_| rest < units) {
            self.discrepancy.note_restock(units - rest, at);
        }
        if is_exact && rest != units {
            // A reading has shown a part of the restock.
            self.range.confirm_restock(rest);
        }
        self.range.is_crossed |= is_crossed && rest != 0;
        if let Some(lost) = self.range.lost_difference.as_mut().filter(|_| is_crossed) {
            lost.disputed += (rest - units).max(0);
        }
        rest -= self.reopen_purchases(rest, now);
        self.move_test(rest);
        if rest != units {
            self.discrepancy.clear_overwrite();
        }
        self.retry_refused();
        self.range.committed.add_sold(-units);
        rest += self.sold_instead_of_late_push((-rest).max(0), now);
        self.range.since_request.add(units);
        self.range.open.add(rest);
        if units > 0 {
            let awaited = if is_crossed { 0 } else { self.range.open.restocked };
            self.range.certain_restocks = self.range.certain_restocks.min(awaited);
        }
        self.range.must_read |= rest != 0;
        rest
    }

    /// Notes the time of an order. Returns the time of the oldest reading that it may explain, and whether a push may have
    /// overwritten it. Such an order is in no later reading, so it must not explain an older edit.
    pub(super) fn record_order(
        &mut self,
        units: i64,
        at: Option<Millis>,
        now: Millis,
    ) -> (Millis, bool) {
        let at = at.filter(|at| *at <= now + CLOCK_AHEAD_MS);
        let is_crossed = at.unwrap_or(now) <= self.push.overwrites_until + CLOCK_AHEAD_MS;
        self.range.busy_at = now;
        self.note_order(units, at.unwrap_or(0), is_crossed);
        let margin = if is_crossed { 0 } else { CLOCK_AHEAD_MS };
        (at.map_or(0, |at| at.saturating_sub(margin)), is_crossed)
    }

    /// Explains missing units by an order, although a late push may have taken them off sale. Otherwise a sale would come
    /// off twice. Returns the units that it explained.
    ///
    /// If the push was the cause after all, the next reading finds the order's units missing, and
    /// attributes them to the push.
    fn sold_instead_of_late_push(&mut self, sold: i64, now: Millis) -> i64 {
        let explained = self.discrepancy.unexplained_mut().explain_late(sold);
        if let Some(lost) = &mut self.range.lost_difference {
            lost.absorb(explained);
        }
        if explained > 0
            && let Some(shown) = self.expected()
        {
            let (min, until) = (shown - explained, now + limits::LATE_SETTING_KEEP_MS);
            let late = self.range.late.get_or_insert(LateQuantities { min, max: min, until });
            (late.min, late.max) = (min, late.max.max(min));
            self.range.must_read = true;
        }
        explained
    }

    /// Records a reading of `quantity` that was requested at log index `intent`. A push in flight
    /// counts as lost. If a newer request exists, the reading is discarded and another is required.
    pub fn observe(&mut self, quantity: i64, intent: u64, terms: ReadingTerms, stamp: Stamp) {
        let now = stamp.now;
        // The push in flight, unless an earlier lost push could also explain the reading.
        let push = if self.range.unanswered.is_none() { self.push.in_flight() } else { None };
        self.mark_push_lost(now);
        if self.range.requested > intent {
            self.range.must_read = true;
            return;
        }
        let quantity = quantity.clamp(-limits::LEVEL_MAX, limits::LEVEL_MAX);
        if terms.is_first {
            // The state comes from a backup, so this reading is a new baseline and is compared with nothing.
            (self.range.shown, self.range.unanswered, self.range.late) = (None, None, None);
            self.discrepancy.clear_overwrite();
            self.discrepancy.restart(terms.is_shop());
            self.push.end_test();
        }
        let (was_open, mut seen) = (self.range.open.sold, 0);
        if let Some(shown) = self.range.shown {
            seen = self.compare(quantity, shown, terms, now);
        } else {
            self.range.open = self.range.since_request;
            self.range.unsure.read(0, 0);
        }
        if terms.is_shop() {
            // Remember the sales that close without being found gone. They may belong to another channel location.
            self.range.unseen.close(was_open - seen, self.range.open.sold, now);
        }
        self.range.shown = Some(quantity);
        self.range.observed = Some((quantity, now));
        self.range.must_read = !self.range.open.is_empty() || self.range.unsure.open() > 0;
        // An order that arrived during the call may have been a draft.
        self.range.must_read |=
            self.range.may_have_drafts() && !self.range.since_request.is_empty();
        self.range.end_unanswered(now);
        if let Some(lost) = &mut self.range.unanswered {
            lost.is_read = true;
            // A higher quantity shows that the raise was applied, so the units that it lacks are sold.
            lost.has_raise &= push.is_none_or(|push| quantity <= push.from);
        }
        // A raise that was applied cannot be applied again. A lowering is not certain, because it can look like a sale.
        let is_raised = push.is_some_and(|push| push.quantity == quantity && quantity > push.from);
        if self.range.unanswered.take_if(|_| is_raised).is_some() {
            // A restock may have passed for it, and then no reading will show that restock.
            self.push.overwrites_until = self.push.overwrites_until.max(now);
        }
    }

    /// Compares a reading with the range around `shown`, records any difference, and closes the open units that it has decided.
    /// Returns the open sales that it found gone.
    fn compare(&mut self, quantity: i64, shown: i64, terms: ReadingTerms, now: Millis) -> i64 {
        let since = self.range.since_request;
        // A lost push may have been applied, or may still be applied.
        let push = self.range.unanswered.unwrap_or(Unanswered {
            min: shown,
            max: shown,
            is_read: true,
            ..Unanswered::default()
        });
        let top = if push.is_read { shown } else { shown.max(push.max) };
        let sent_max = push.sent.map_or(push.max, |(_, max)| max);
        let bottom = if !terms.is_shop() {
            push.min
        } else if quantity > sent_max + self.range.open.restocked {
            // The lost push would have left less.
            shown
        } else {
            // The push counted on the open restocks, which the channel may never have made.
            push.min.min(shown)
        };
        // A fall of up to `lost` units may come from the lost push or from sales, so no order has to explain it.
        let lost = (top - bottom).max(0);
        self.discrepancy.unexplained_mut().add_uncertain(lost.min(top - quantity), now);
        let min = top - self.range.open.sold - lost;
        let seen = (top - lost - quantity).clamp(0, self.range.open.sold);
        // The channel may have put units back on top of the pushed quantity.
        let after_push = if terms.is_shop() { self.range.open.restocked } else { 0 };
        let max = (shown + self.range.open.restocked).max(push.max + after_push);
        let without_unsure = min - self.range.unsure.open();
        // Sales that may not have lowered this listing can explain a further fall below `min`.
        let unsure = self.range.unsure.read(min - quantity, since.sold);
        self.discrepancy.unexplained_mut().add_uncertain(unsure, now);
        // The distance from the range: missing units below zero, a surplus above.
        let found = quantity - quantity.clamp(min - unsure, max);

        self.record_difference(found, quantity, terms, now);
        if terms.is_shop() {
            // Restocks that arrived after the request may have happened after the reading.
            let restocked = self.range.open.restocked - since.restocked;
            let missed = restocked - (quantity - without_unsure).max(0);
            self.move_test(-missed.max(0));
            // A restock below 0 may not show in a reading. An earlier reading may have taken it for a sale that did not happen,
            // or for a lost push.
            let may_show = shown > self.range.open.sold && self.range.unanswered.is_none();
            let absorbed = self.discrepancy.leeway.covered(-1, now);
            let certain =
                if may_show { (self.range.certain_restocks - absorbed).max(0) } else { 0 };
            let skipped = missed.min((restocked - certain).max(0));
            self.discrepancy.unexplained_mut().miss_restock(skipped, now);
            self.discrepancy.unexplained_mut().find(skipped - missed, now, terms.timeout_ms);
        }
        // Only orders that arrived after the request stay open, as far as the reading may still lack them.
        self.range.open = OpenUnits {
            sold: since.sold.min((quantity - min).max(0)),
            restocked: since.restocked.min((max - quantity).max(0)),
        };
        seen
    }

    /// Returns true if the result of a reading without a push may be used: no push is in flight, or the push is of the
    /// same intent and the end of its feed is unknown.
    #[must_use]
    pub fn may_be_read_by(&self, intent: u64) -> bool {
        self.push.in_flight().is_none_or(|push| push.revision == intent)
    }

    /// Records a quantity that the channel reported by itself, after a push, a sale or an edit. No
    /// stock moves. Returns false if the listing must be read because of the report.
    pub fn record_reported(&mut self, quantity: i64, version: Millis) -> bool {
        let quantity = quantity.clamp(-limits::LEVEL_MAX, limits::LEVEL_MAX);
        if self.range.reported.is_some_and(|last| (last.1, last.0) > (version, quantity)) {
            return true;
        }
        self.range.reported = Some((quantity, version));
        for found in self.discrepancy.unexplained_mut().edits_mut() {
            found.note.is_reported |= found.note.shown == Some(quantity);
        }
        if self.retry_refused() {
            return false;
        }
        let Some(shown) = self.range.shown else { return true };
        // The channel reports what it sells, which leaves out the units that are set aside.
        let quantity = quantity + self.range.set_aside;
        let (min, max) = (shown - self.range.open.sold, shown + self.range.open.restocked);
        let expected = (min..=max).contains(&quantity) || self.expected() == Some(quantity);
        self.range.must_read |= !expected;
        expected
    }
}
