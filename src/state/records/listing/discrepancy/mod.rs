//! The discrepancy of a listing: readings outside its expected range, and evidence of their cause.
//!
//! A *reading* is a quantity fetched from the channel. A *difference* is its distance from the
//! range: missing units, or a surplus. A difference that no order explains is an *edit*, and becomes a
//! [question](crate::sync::drift).
//!
//! | module | holds |
//! | --- | --- |
//! | `unexplained`, `origin` | differences that no order has explained yet, and their likely causes |
//! | `evidence` | the evidence that ends a difference |
//! | `note` | the number behind a difference, and the orders around it |
//! | `purchase` | sales that no poll lists until they are paid |
//! | `leeway` | differences that orders may have caused, and will never explain |
//! | `writer` | recognises a second program that overwrites a listing |
//! | `count` | stock that the channel shows and the ledger has never counted |

pub(super) mod count;
pub(super) mod evidence;
pub(super) mod leeway;
pub(super) mod note;
pub(super) mod origin;
pub(super) mod purchase;
pub(super) mod unexplained;
pub(super) mod writer;

use core::mem::take;

use crate::listing::discrepancy::evidence::Evidence;
use crate::listing::{
    CountNote, Counted, Listing, ListingLeeway, ListingRecord, OpenUnits, Overwrite, ReadingTerms,
    SoldCount, UNKNOWN_UNITS_MAX, Unexplained, Written,
};
use crate::{Millis, limits};

/// The differences between a listing and its expected range.
///
/// Invariants:
/// * Each difference has nonzero units, and ends only by the evidence that `evidence.rs` allows.
/// * No method here changes the ledger. Differences that a poll or a deadline ends are returned,
///   and the caller makes a question of them.
/// * The lists are bounded. From [`limits::UNEXPLAINED_MAX`] entries on, a new difference or leeway
///   merges into an entry of its kind, if there is one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Discrepancy {
    unexplained: Unexplained,
    uncounted: bool,
    overwrite: Option<Overwrite>,
    uncounted_units: Option<i64>,
    count_note: Option<CountNote>,
    /// The units by which late order events may cause a difference without any edit.
    pub(super) leeway: ListingLeeway,
    pub(super) sold_count: Option<SoldCount>,
    /// The last quantity that became a count.
    pub counted: Option<Counted>,
    /// Open sales from before that count, or before the surplus in question. Those that no reading finds gone were in its number.
    pub earlier_sales: i64,
    /// The last write that the shop reported.
    pub written: Option<Written>,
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
            counted: record.counted,
            earlier_sales: record.earlier_sales,
            written: record.written,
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

    /// The differences, to add, explain or end some.
    pub const fn unexplained_mut(&mut self) -> &mut Unexplained {
        &mut self.unexplained
    }

    /// Drops the suspicion that another program wrote the last unexplained quantity.
    pub const fn clear_overwrite(&mut self) {
        self.overwrite = None;
    }

    /// Drops the differences after a restore or a change of address. Neither is evidence about missing units.
    pub(super) fn restart(&mut self, keeps_missing: bool) {
        if keeps_missing {
            self.unexplained.forget_surplus(Millis::MAX);
        } else {
            self.unexplained.end(Evidence::Superseded, |_| true);
        }
    }
}

impl Listing {
    /// Records that a reading of `quantity` was `found` units outside the expected range.
    pub(super) fn record_difference(
        &mut self,
        found: i64,
        quantity: i64,
        terms: ReadingTerms,
        now: Millis,
    ) {
        if found > 0
            && !terms.is_shop()
            && let Some((_, pushed)) = self.push.confirmed()
        {
            // The differences of an ERP add up, and a push has set the earlier ones back.
            self.discrepancy.unexplained.forget_surplus(pushed);
        }
        let found = self.discrepancy.return_restocks(found);
        // A lost push may have set just this quantity, long after it was given up.
        let may_be_late = self.range.late.is_some_and(|late| {
            let OpenUnits { sold, restocked } = self.range.open();
            [late.min, late.max].iter().any(|sent| (-sold..=restocked).contains(&(quantity - sent)))
        });
        if may_be_late {
            self.discrepancy.unexplained.find_late(found, now, terms.timeout_ms);
        } else {
            // More units than expected are no surplus while others are missing.
            let is_new = found < 0 || found > self.missing();
            let is_evaluated = terms.is_shop() && is_new && !self.discrepancy.uncounted;
            let is_written = is_evaluated
                && (self.record_overwrite(quantity, terms, now)
                    || terms.has_writer && quantity <= 0 && -found > UNKNOWN_UNITS_MAX);
            self.move_test(found);
            // A few units are more likely a restock whose order is on its way, than the correction of an older edit.
            let is_restock =
                terms.is_shop() && !self.discrepancy.uncounted && found < limits::DRIFT_MIN;
            let since = if is_restock { now } else { 0 };
            self.discrepancy.unexplained.find_beside(since, found, now, terms.timeout_ms);
            if is_written {
                self.discrepancy.unexplained.blame_writer();
            }
        }
    }
}
