//! Drafts: units that a channel reports as *committed*, and that belong to no known order.
//!
//! They are reserved for a draft order or a transfer. Like a sale, they are missing at first. If a poll finds no order and
//! they are still committed, they become drafts: off sale everywhere, outside `shown`, and without a deadline.
//!
//! Drafts that are no longer committed return to `shown` before a reading is compared. With 6 shown and 4 drafts:
//!
//! | event | range | reading | result |
//! | --- | --- | --- | --- |
//! | the draft is deleted | 10 | 10 | on sale again |
//! | the draft becomes an order | 6 to 10 | 6 | sold once |
//! | the transfer leaves | 10 | 6 | 4 are missing, and no poll returns them to sale |

use serde::{Deserialize, Serialize};

use crate::Millis;
use crate::limits::{LEVEL_MAX, UNEXPLAINED_KEEP_MS};
use crate::listing::discrepancy::evidence::{Evidence, Wait};
use crate::listing::{ExpectedRange, Listing};

/// The division of a listing's committed units. No number is negative.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommittedUnits {
    /// The most committed units: those of the last reading, and the sales since.
    max: i64,
    drafts: i64,
    /// Units without a known order that were not seen to leave sale, as those of very old orders, or that a person released. They hold nothing.
    foreign: i64,
    /// Former drafts that an open order may only hide, because its cancellation, shipment or location is still unknown.
    hidden: i64,
    /// The first reading after this time ends that doubt, which costs a reading for each order. 0 until a reading sets it.
    hidden_until: Millis,
    /// Former drafts that are now missing. Unless a poll finds their order, they were transferred.
    departed: i64,
    /// Drafts and departed units that a decrease in the ledger may already include.
    recorded: i64,
    /// An order that was placed up to this time may be among the drafts.
    found_at: Millis,
    /// A poll has looked for the orders of units that went missing up to this time.
    polled: Millis,
    /// True until a reading has told whether those units are drafts.
    pub(super) is_due: bool,
}

impl CommittedUnits {
    /// Returns true if the next push must not replace a reading.
    pub(super) const fn needs_readings(self) -> bool {
        self.drafts > 0 || self.hidden > 0 || self.is_due
    }

    /// Ends up to `units_max` drafts if the evidence suffices, and returns their number.
    fn end_wait(&mut self, evidence: Evidence, units_max: i64) -> i64 {
        let units = units_max.clamp(0, self.drafts);
        if units == 0 || !evidence.ends(Wait::Draft) {
            return 0;
        }
        match evidence {
            Evidence::Decision => self.foreign += units,
            Evidence::Superseded => self.departed += units,
            _ => (self.hidden, self.hidden_until) = (self.hidden + units, 0),
        }
        self.drafts -= units;
        units
    }

    /// Forgets the departed units beyond those that are still `missing`.
    fn limit_departed(&mut self, missing: i64) {
        self.departed = self.departed.min(missing.max(0));
        self.recorded = self.recorded.min(self.drafts + self.departed);
    }

    /// Adds the units of an order.
    pub(super) fn add_sold(&mut self, units: i64) {
        if self.max > 0 {
            self.max = (self.max + units.max(0)).min(LEVEL_MAX);
        }
    }
}

/// A reading of a channel that reports its committed units.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommittedReading {
    /// The quantity that the listing shows.
    pub shown: i64,
    /// The units of unshipped orders, and perhaps of draft orders and transfers.
    pub committed: i64,
}

impl ExpectedRange {
    /// Units beside `shown` that the channel has committed without an order. No listing may sell them.
    #[must_use]
    pub const fn drafts(&self) -> i64 {
        self.committed.drafts
    }

    /// The time at which the newest drafts were found.
    #[must_use]
    pub const fn drafts_found_at(&self) -> Millis {
        self.committed.found_at
    }

    /// Returns the drafts to sale by a person's decision, unless some were found after `found_by`.
    pub(crate) fn release_drafts(&mut self, found_by: Millis) {
        if self.committed.found_at <= found_by {
            self.committed.end_wait(Evidence::Decision, i64::MAX);
        }
    }

    /// Notes a decrease at the ledger's location. The drafts stay, because they may be other units.
    pub fn record_decrease(&mut self, units: i64) {
        self.committed.recorded += units.clamp(0, self.committed.drafts);
        self.committed.limit_departed(i64::MAX);
    }

    /// Forgets the former drafts among `missing` units, and returns those that need a person. If the decrease
    /// `is_accepted`, these are only the units that the ledger may already have deducted.
    pub(crate) fn take_departed(&mut self, missing: i64, is_accepted: bool) -> i64 {
        let departed = missing.clamp(0, self.committed.departed);
        let recorded = departed.min(self.committed.recorded);
        self.committed.departed -= departed;
        self.committed.recorded -= recorded;
        if is_accepted { recorded } else { departed }
    }

    /// `shown` and the drafts: the quantity that the channel implies to be available.
    #[must_use]
    pub fn shown_with_drafts(&self) -> Option<i64> {
        Some(self.shown? + self.committed.drafts)
    }

    /// The division of the committed units. It is the default if the channel reports none.
    #[must_use]
    pub const fn committed(&self) -> CommittedUnits {
        self.committed
    }

    /// Returns true if orders can change the drafts.
    #[must_use]
    pub const fn may_have_drafts(&self) -> bool {
        self.committed.needs_readings()
    }

    /// Returns true if the next reading decides whether missing units are drafts.
    #[must_use]
    pub const fn awaits_draft_check(&self) -> bool {
        self.committed.is_due
    }

    /// Has the next reading decide on the units that went missing up to `polled`.
    pub const fn request_draft_check(&mut self, polled: Millis) {
        self.committed.polled = polled;
        self.committed.is_due = true;
        self.must_read = true;
    }

    /// Has the listing read if an order that is no longer open here may have hidden drafts.
    pub const fn recheck_hidden_drafts(&mut self) {
        self.must_read |= self.committed.hidden > 0;
    }

    /// Takes the units of a late order from the drafts, so that they do not come off twice. `opens` is false if they will
    /// not become open units.
    pub fn sell_drafts(&mut self, sold: i64, placed: Option<Millis>, opens: bool) {
        self.must_read = true;
        if placed.is_some_and(|placed| placed <= self.committed.found_at) {
            let units = self.committed.end_wait(Evidence::Order, sold);
            self.shift(if opens { units } else { 0 });
        }
    }

    /// Holds drafts again whose release may have been this cancellation. The next reading decides.
    pub fn restore_drafts(&mut self, cancelled: i64) {
        let units = cancelled.clamp(0, self.committed.hidden);
        self.committed.hidden -= units;
        self.committed.drafts += units;
        self.shift(-units);
        self.must_read = true;
    }

    /// Divides the committed units of a reading that is compared with nothing. At most `drafts_max` become drafts.
    pub fn begin_drafts(&mut self, committed: i64, ordered: i64, drafts_max: i64, now: Millis) {
        let unordered = (committed - ordered - self.since_request.restocked).max(0);
        let drafts_max = drafts_max.max(self.committed.drafts).min(committed);
        let drafts = unordered.min(drafts_max);
        self.committed = CommittedUnits {
            max: committed,
            drafts,
            foreign: unordered - drafts,
            // The open orders of a backup may have been shipped since.
            hidden: if self.shown.is_some() { drafts_max - drafts } else { 0 },
            found_at: if drafts_max > 0 { now } else { 0 },
            ..CommittedUnits::default()
        };
    }

    fn shift(&mut self, units: i64) {
        self.shown = self.shown.map(|shown| shown + units);
    }

    /// The units that a reading lacks if it includes all open units; below zero, its surplus.
    fn lacking(&self, read: i64) -> i64 {
        self.shown.map_or(0, |shown| shown - self.open.sold + self.open.restocked - read)
    }

    /// Ends the drafts and foreign units that are no longer committed.
    fn end_uncommitted(&mut self, reading: CommittedReading, unordered: i64) {
        // An order that arrived during the call may be newer than the reading.
        let left = (unordered + self.since_request.sold).max(0);
        let back = (-self.lacking(reading.shown)).max(0);
        let units = &mut self.committed;
        let ended = (units.drafts + units.foreign - left).max(0);
        let released = (units.drafts - left).max(ended.min(back)).min(units.drafts);
        units.foreign -= ended - released;
        let returned = units.end_wait(Evidence::Restock, released.min(back));
        units.end_wait(Evidence::Superseded, released - returned);
        // If nothing changed at the channel, an order that moves no stock here has claimed the units.
        let moved = released.min(back.max(units.max - reading.committed));
        self.shift(moved);
    }
}

impl Listing {
    /// The most committed units that are neither drafts nor foreign, if a poll has not explained units that went missing
    /// up to `polled`. The wait of those up to `through` is over, and is extended only once.
    #[must_use]
    pub fn unchecked_committed(&self, polled: Millis, through: Millis) -> Option<i64> {
        let units = self.range.committed;
        let checked = units.polled.saturating_sub(polled.saturating_sub(through));
        let unexplained = self.discrepancy.unexplained();
        let rest = units.max - units.drafts - units.foreign;
        (rest > 0 && unexplained.gone_after(checked) > unexplained.gone_after(polled))
            .then_some(rest)
    }

    /// Returns false if sales account for the committed units, so that a busy listing's orders need not be summed.
    #[must_use]
    pub fn must_divide(&self, reading: CommittedReading) -> bool {
        let units = self.range.committed;
        units.needs_readings()
            || units.foreign > 0
            || reading.committed > units.max + self.range.lacking(reading.shown).max(0)
    }

    /// Divides the committed units of a reading, before it is compared. Known orders have `ordered` of them.
    pub fn divide_committed(&mut self, reading: CommittedReading, ordered: i64, now: Millis) {
        let (unordered, newer) = (reading.committed - ordered, self.range.since_request.sold);
        // An order may have explained departed units since the last reading.
        let earlier = self.discrepancy.unexplained();
        self.range.committed.limit_departed(earlier.gone_after(0) - earlier.purchased());
        self.range.end_uncommitted(reading, unordered);
        let (mut units, lacking) = (self.range.committed, self.range.lacking(reading.shown));
        if units.is_due {
            // Units that no poll has looked for are probably sales, and are committed too.
            let unexplained = self.discrepancy.unexplained_mut();
            let sales = unexplained.gone_after(units.polled) + lacking.max(-newer);
            let room = unordered - units.drafts - units.foreign - sales;
            let found = unexplained.explain_by_drafts(room, units.polled);
            if found > 0 {
                units.drafts += found;
                units.found_at = units.found_at.max(units.polled);
                self.discrepancy.clear_overwrite();
            }
        }
        // A raise with an unknown outcome may hide further units that left sale.
        let pushed = self.expected().max(self.range.unanswered.map(|push| push.max));
        let raise = pushed.zip(self.range.shown).map_or(0, |(to, from)| (to - from).max(0));
        let unexplained = self.discrepancy.unexplained();
        let gone = unexplained.gone_after(0) - unexplained.purchased() + (lacking + raise).max(0);
        units.limit_departed(gone);
        let spare = (unordered - units.drafts - units.foreign - gone).max(0);
        let regained = spare.min(units.hidden);
        // Open sales that were taken from these drafts never were among them.
        self.range.shift(-regained.min(self.range.open.sold));
        units.drafts += regained;
        units.foreign += spare - regained;
        units.hidden = (units.hidden - regained).min(ordered);
        if units.hidden > 0 && units.hidden_until == 0 {
            units.hidden_until = now + UNEXPLAINED_KEEP_MS;
        } else if units.hidden_until <= now {
            (units.hidden, units.hidden_until) = (0, 0);
        }
        (units.max, units.is_due) = (reading.committed, false);
        units.add_sold(newer);
        let is_empty = units.max == 0 && units.departed == 0 && !units.needs_readings();
        self.range.committed = if is_empty { CommittedUnits::default() } else { units };
    }
}
