//! The discrepancy of a listing: readings outside its expected range, and evidence of their cause.
//!
//! A *reading* is a quantity fetched from the channel. A *difference* is its distance from the
//! range: missing units, or a surplus. A difference that no order explains is an *edit*. An edit
//! that waits for a person's decision is a *drift*.
//!
//! | module | holds |
//! | --- | --- |
//! | `unexplained`, `origin` | differences that no order has explained yet, and their likely causes |
//! | `evidence` | the evidence that ends a difference |
//! | `purchase` | sales that no poll lists until they are paid |
//! | `edit` | the size of an edit |
//! | `traces` | recent events that distinguish a person's edit from a program's |
//! | `crossing` | keeps concurrent orders from changing an edit's size |
//! | `balance` | detects afterwards that an edit's size was wrong |
//! | `leeway` | differences that orders may have caused, and will never explain |
//! | `writer` | recognises a second program that overwrites a listing |
//! | `count` | stock that the channel shows and the ledger has never counted |

pub(super) mod balance;
pub(super) mod count;
pub(super) mod crossing;
pub(super) mod edit;
pub(super) mod evidence;
pub(super) mod leeway;
pub(super) mod origin;
pub(super) mod purchase;
pub(super) mod traces;
pub(super) mod unexplained;
pub(super) mod writer;

use core::mem::take;

use crate::listing::discrepancy::crossing::returns_since;
use crate::listing::discrepancy::evidence::Evidence;
use crate::listing::{
    CountNote, EditBalance, Listing, ListingLeeway, ListingRecord, ListingTraces, Overwrite,
    ReadingTerms, SoldCount, Unexplained,
};
use crate::{Millis, limits};

/// The differences between a listing and its expected range.
///
/// Invariants:
/// * Each difference has nonzero units, and ends only by the evidence that `evidence.rs` allows.
/// * No method here changes the ledger. Differences that a poll or a deadline ends are returned,
///   and the caller records a drift or an edit.
/// * The lists are bounded. From [`limits::UNEXPLAINED_MAX`] entries on, a new difference or leeway
///   merges into an entry of its kind, if there is one. Each kind of trace has at most
///   [`limits::TRACES_MAX`] entries.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Discrepancy {
    unexplained: Unexplained,
    uncounted: bool,
    overwrite: Option<Overwrite>,
    uncounted_units: Option<i64>,
    count_note: Option<CountNote>,
    leeway: ListingLeeway,
    traces: ListingTraces,
    edit_balance: Option<EditBalance>,
    sold_count: Option<SoldCount>,
}

impl Discrepancy {
    #[inline]
    pub(super) fn take_from(record: &mut ListingRecord<'_>) -> Self {
        Self {
            unexplained: take(&mut record.unexplained).into_owned(),
            uncounted: record.uncounted,
            overwrite: record.overwrite,
            uncounted_units: record.uncounted_units,
            count_note: record.count_note,
            leeway: take(&mut record.leeway).into_owned(),
            traces: take(&mut record.traces).into_owned(),
            edit_balance: record.edit_balance,
            sold_count: record.sold_count,
        }
    }

    /// Differences that readings found and that no order has explained yet.
    #[must_use]
    pub const fn unexplained(&self) -> &Unexplained {
        &self.unexplained
    }

    /// Returns true if the channel shows stock that the ledger has never counted. The listing keeps
    /// its quantity until a person or the shop supplies a count.
    #[must_use]
    pub const fn is_uncounted(&self) -> bool {
        self.uncounted
    }

    /// The last quantity that a reading found and no order explained.
    #[must_use]
    pub const fn overwrite(&self) -> Option<Overwrite> {
        self.overwrite
    }

    /// The units that an uncounted listing showed beyond the available ones before a closure or an unlink.
    #[must_use]
    pub const fn uncounted_units(&self) -> Option<i64> {
        self.uncounted_units
    }

    /// How the listing's quantity relates to the first count of its SKU.
    #[must_use]
    pub const fn count_note(&self) -> Option<CountNote> {
        self.count_note
    }

    /// The units by which late order events may cause a difference without any edit.
    #[must_use]
    pub const fn leeway(&self) -> &ListingLeeway {
        &self.leeway
    }

    /// The recent events that are used to evaluate edits.
    #[must_use]
    pub const fn traces(&self) -> &ListingTraces {
        &self.traces
    }

    /// The running check of the sizes of recent edits. A channel that overwrites edits starts none.
    #[must_use]
    pub const fn edit_balance(&self) -> Option<EditBalance> {
        self.edit_balance
    }

    pub(super) const fn sold_count(&self) -> Option<SoldCount> {
        self.sold_count
    }

    /// The differences, to add, explain or end some.
    pub const fn unexplained_mut(&mut self) -> &mut Unexplained {
        &mut self.unexplained
    }

    /// The recent events, to add or drop some.
    pub const fn traces_mut(&mut self) -> &mut ListingTraces {
        &mut self.traces
    }

    /// Drops the suspicion that another program wrote the last unexplained quantity.
    pub const fn clear_overwrite(&mut self) {
        self.overwrite = None;
    }

    /// Drops the differences, except units that wait without a time limit.
    pub(super) fn clear_differences(&mut self) {
        self.unexplained.end(Evidence::Superseded, |_| true);
    }

    /// Drops the differences after a restore or a change of address. Neither is evidence about missing units.
    pub(super) fn restart(&mut self, keeps_missing: bool) {
        if keeps_missing {
            self.unexplained.forget_surplus(Millis::MAX);
        } else {
            self.clear_differences();
        }
    }

    pub(super) fn use_leeway(&mut self, units: i64) {
        self.leeway.take(units);
    }
}

impl Listing {
    /// Drops a surplus that a push has set back, if somebody has made the same edit again.
    fn forget_repeated(&mut self, found: i64, quantity: i64, pushed: Millis, terms: ReadingTerms) {
        if terms.late_by.is_none() {
            return self.discrepancy.unexplained.forget_surplus(pushed);
        }
        self.discrepancy.unexplained.forget_edits(|difference| {
            let is_same = difference.units == found || difference.marks.typed == Some(quantity);
            is_same
                && difference.units > 0
                && difference.since <= pushed
                && !difference.marks.is_carried
        });
    }

    /// Records that a reading of `quantity` was `found` units outside the expected range.
    pub(super) fn record_difference(
        &mut self,
        found: i64,
        quantity: i64,
        terms: ReadingTerms,
        now: Millis,
    ) {
        if found > 0
            && let Some((_, pushed)) = self.push.confirmed()
        {
            let drifting = self.discrepancy.unexplained.drifting();
            self.forget_repeated(found, quantity, pushed, terms);
            let repeated = drifting - self.discrepancy.unexplained.drifting();
            if terms.takes_edits && repeated >= limits::DRIFT_MIN {
                // The reading absorbs the first edit, which is accounted for. Fewer units may be two restocks.
                self.record_unaccounted(-repeated, now);
            }
        }
        // A lost push may have set just this quantity, long after it was given up.
        let may_be_late = self.range.late().is_some_and(|late| {
            let (min, max) =
                (late.min - self.range.open().sold, late.max + self.range.open().restocked);
            (min..=max).contains(&quantity)
        });
        if may_be_late {
            self.discrepancy.unexplained.find_late(found, now, terms.timeout_ms);
        } else {
            // More units than expected are no surplus while others are missing.
            let is_new = found < 0 || found > self.missing();
            let is_evaluated =
                terms.detects_hidden_changes && is_new && !self.discrepancy.uncounted;
            let is_written =
                is_evaluated && (self.record_overwrite(quantity, terms, now) || terms.has_writer);
            self.move_test(found);
            let since = if terms.takes_edits { returns_since(found, now) } else { 0 };
            self.discrepancy.unexplained.find_beside(since, found, now, terms.timeout_ms);
            if is_written {
                self.discrepancy.unexplained.blame_writer();
            }
        }
    }
}
