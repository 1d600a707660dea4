//! Listings: the quantity that a channel shows for a SKU, and the sales that this quantity implies.
//!
//! The *target* is the quantity that a listing should show. A *push* sends it to the channel, by a
//! single call or in a *feed*, a bulk upload that takes minutes. A *reading* fetches the channel's
//! quantity. `shown` is the quantity last read or confirmed. An *edit* is a manual change in the
//! shop.
//!
//! 1. **A channel takes its own sales off its quantity.** When an order arrives, its units first explain
//!    [missing](Listing::missing) ones. The rest are [open](OpenUnits): either the channel took them off after the last
//!    push, or that push overwrote them. Only a reading can tell, so the listing is read. An order explains no reading
//!    from before its time. Cancellations, returns, counts and
//!    transfers are open units too, with their sign. Units that [may have been sold](UnsureSales) there are counted apart.
//! 2. **A reading is the truth.** It is expected between `shown` less the open sales and `shown`
//!    plus the open restocks. With 10 shown and 2 sold, the range is 8 to 10. A reading of 7 finds
//!    1 unit missing. A reading of 13 finds a surplus of 3, which first cancels missing units.
//! 3. **A confirmed push counts as a reading.** After it, only units that arrived since the push was decided are open.
//! 4. **An unanswered push counts as both quantities**, the old and the new one. The listing is read at once, and again
//!    when the channel can no longer apply the push. Until then, units that the push may have taken off sale are
//!    [in doubt](Listing::doubtful): they may have been sold instead, so neither it nor another listing is raised by them. A
//!    lost feed may be applied and sell out between two readings, so a split listing that it could raise gets no other raise.
//!    If the push was [adapted](Listing::adapt_push) to a reading, both quantities are those of the adapted push.
//! 5. **Unexplained units end.** Once the channel has listed all orders from before the reading,
//!    the remaining units become a [question](crate::sync::drift), and missing ones stay off sale.
//!    [Leeway](ListingLeeway) excuses units that late order events may have caused.
//!    Without such a list, missing units [keep waiting](WaitReason).
//! 6. **A restock must not hide a sale.** If a reading lacks restocked units, they are missing
//!    until the next poll. If an order moves to another channel location, the units that it
//!    explained are missing again.
//! 7. **A rejection concerns one number.** A failed listing is retried when its target has changed
//!    much, when the channel reports anything about it, soon if it shows too much, and once a day.
//! 8. **A reading that lags is no evidence.** It cannot tell what became of open units or of a push, so the target is
//!    pushed even if it equals `shown`. Open units stay open if that push can start from the quantity that they predict.
//!
//! | module | holds |
//! | --- | --- |
//! | `key` | tells several listings of a SKU on one channel apart |
//! | `push` | [`PushState`]: the waiting change, the push in flight, and failures |
//! | `range` | [`ExpectedRange`]: the quantities that the channel may show |
//! | `discrepancy` | [`Discrepancy`]: readings outside that range, and their causes |
//! | `record` | the stored form |

mod discrepancy;
mod key;
mod push;
mod range;
mod record;

use serde::Deserialize;
use types::catalogue::ListingSpec;

use crate::allocation::SalesVelocity;
use crate::{Millis, Stamp};

pub use discrepancy::Discrepancy;
pub use discrepancy::count::CountNote;
pub use discrepancy::evidence::{Evidence, Wait, WaitReason};
pub use discrepancy::leeway::ListingLeeway;
pub use discrepancy::note::{Counted, EditNote, Overlap, Written};
pub use discrepancy::origin::DifferenceOrigin;
pub use discrepancy::purchase::{SoldCount, UnlistedCause};
pub use discrepancy::unexplained::{Difference, Unexplained};
pub use discrepancy::writer::Overwrite;
pub use key::{ListingId, ListingKey, sku_of};
pub use push::stale::PendingChange;
pub use push::test_push::{TestPush, TestStep};
pub use push::{InFlight, PushState};
pub use range::ExpectedRange;
pub use range::drafts::{CommittedReading, CommittedUnits};
pub use range::lost::{LateQuantities, Unanswered};
pub use range::reading::OpenUnits;
pub use range::reading::{ReadingTerms, is_expected_total};
pub use range::relative::LostDifference;
pub use range::unseen::UnseenSales;
pub use range::unsure::UnsureSales;
pub use record::ListingRecord;
pub use types::movement::Class;
pub use types::order::UNKNOWN_UNITS_MAX;

/// One listing of a SKU on a channel.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "ListingRecord<'static>")]
pub struct Listing {
    /// The ids by which the channel knows the listing.
    pub spec: ListingSpec,
    /// The listing's share of a split SKU, in units.
    pub allocated: i64,
    /// The listing's rate of sales, and the buffer that follows from the rate.
    pub velocity: SalesVelocity,
    /// True once the listing is to be removed. It is lowered to 0, and removed when nothing can be sold from it.
    pub removing: bool,
    /// The quantities that are sent to the channel.
    pub push: PushState,
    /// The quantities that the channel may show.
    pub range: ExpectedRange,
    /// The readings that fell outside that range.
    pub discrepancy: Discrepancy,
}

impl Listing {
    /// The most units that may still be sold, or were sold without an order so far: the highest quantity that the
    /// listing can show, plus missing and doubtful units. `None` before the first reading.
    #[must_use]
    pub fn exposure(&self) -> Option<i64> {
        let shown = self.range.shown()?.saturating_add(self.range.open().restocked);
        let in_flight = self.push.in_flight().map_or(0, |push| push.quantity);
        let unanswered = self.range.unanswered().map_or(0, |push| push.max);
        let max = shown.max(in_flight).max(unanswered).max(0);
        // Unpaid orders can be paid however far the listing was lowered. Their units then appear as
        // missing, and must not count twice.
        let max = max.max(self.range.unpaid() - self.missing());
        Some(max + self.missing() + self.doubtful())
    }

    /// Units that the channel counts in its quantity and does not sell. No other listing may sell them.
    #[must_use]
    pub const fn held(&self) -> i64 {
        self.range.unpaid() + self.range.set_aside()
    }

    /// The quantity of the push in flight, or else `shown`. `None` before the first reading.
    #[must_use]
    pub fn expected(&self) -> Option<i64> {
        let shown = self.range.shown()?;
        Some(self.push.in_flight().map_or(shown, |push| push.quantity))
    }

    /// The lowest quantity that known orders explain: `shown` less the open sales.
    #[must_use]
    pub fn shown_min(&self) -> Option<i64> {
        self.range.shown().map(|shown| shown - self.range.open().sold)
    }

    /// Units that a reading found gone and that no order explains yet. They include the units of a rejected question while
    /// a newer decrease waits for orders.
    #[must_use]
    pub fn missing(&self) -> i64 {
        let waiting = self.discrepancy.unexplained();
        waiting.missing() + waiting.edits().map(|found| found.note.released).sum::<i64>()
    }

    /// Units that may be sold, or may be gone only because of a push or a kit's sale. They lower no
    /// other listing, but block raises.
    #[must_use]
    pub fn doubtful(&self) -> i64 {
        self.discrepancy.unexplained().doubtful()
    }

    /// When the listing must be checked even if nothing happens to it: at the end of an unanswered push, of
    /// unexplained units, of a pause, or of a [`TestPush`].
    #[must_use]
    pub fn wakes_at(&self) -> Option<Millis> {
        let unanswered = if self.range.must_read() {
            None
        } else {
            self.range.unanswered().map(|push| push.until)
        };
        let paused = self.discrepancy.overwrite().and_then(|overwrite| overwrite.paused_until);
        let test = self.push.test_push().and_then(|test| test.lowered_until);
        [unanswered, self.discrepancy.unexplained().ends_at(), paused, test]
            .into_iter()
            .flatten()
            .min()
    }

    /// The time of the last reading or confirmed push; 0 without either.
    #[must_use]
    pub fn known_at(&self) -> Millis {
        let at = |observed: Option<(i64, Millis)>| observed.map_or(0, |(_, time)| time);
        at(self.range.observed()).max(at(self.push.confirmed()))
    }

    /// Applies what is due by time alone: the reading after an unanswered push, and the end of unexplained units.
    /// Returns the units that no order explained in time.
    pub fn wake(&mut self, now: Millis) -> Unexplained {
        if self.range.unanswered().is_some_and(|push| push.until <= now) {
            self.range.require_reading();
        }
        self.end_pause(now);
        self.push.expire_test(now);
        self.discrepancy.unexplained_mut().expire(now)
    }

    /// Records that the listing is about to be read or set. The response may or may not include
    /// orders that arrive from now on.
    pub fn request(&mut self, stamp: Stamp) {
        self.range.request(stamp);
    }

    /// Points the listing at an offer of the channel, and ends a removal or a failure. Returns the replaced ids, which are empty if
    /// nothing changed.
    pub fn remap(&mut self, spec: ListingSpec, keeps_missing: bool, stamp: Stamp) -> ListingSpec {
        self.removing = false;
        self.push.clear_failure();
        if self.spec == spec {
            return ListingSpec::default();
        }
        if self.spec.id == spec.id {
            // Only the address changed. The offer may still sell what it did, and a push in flight may still arrive.
            self.mark_push_lost(stamp.now);
            self.range.require_reading();
            self.discrepancy.restart(keeps_missing);
        } else {
            // Nothing is known about an offer with another id.
            (self.push, self.range, self.discrepancy) = Default::default();
            self.range.request(stamp);
            if self.velocity.since == 0 {
                self.velocity.since = stamp.now;
            }
        }
        core::mem::replace(&mut self.spec, spec)
    }

    /// Forgets all quantities and the share. Unpaid orders keep their units.
    pub fn reset(&mut self, stamp: Stamp) {
        let unpaid = self.range.unpaid();
        (self.push, self.range, self.discrepancy, self.allocated) = Default::default();
        self.range.request(stamp);
        self.range.change_unpaid(unpaid);
    }

    /// Makes the next reading a new baseline. Missing units keep waiting.
    pub fn forget_quantity(&mut self, stamp: Stamp) {
        let (unexplained, allocated) = (self.discrepancy.unexplained().clone(), self.allocated);
        self.reset(stamp);
        (*self.discrepancy.unexplained_mut(), self.allocated) = (unexplained, allocated);
    }

    /// Begins to remove the listing. It is read first, because the channel may have put units back on sale.
    pub fn begin_removal(&mut self, stamp: Stamp) {
        self.removing = true;
        self.push.clear_failure();
        self.range.require_reading();
        self.discrepancy.resume_pushes();
        self.request(stamp);
    }

    /// Takes over the differences and the unanswered push of a listing that had the same offer under another SKU.
    pub fn inherit(&mut self, previous: &Self) {
        self.discrepancy.unexplained_mut().clone_from(previous.discrepancy.unexplained());
        self.range.inherit_unanswered(&previous.range);
    }

    /// Returns true if the listing may still sell units, or has sales whose orders have not
    /// arrived.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.range.must_read() || self.push.in_flight().is_some() || self.exposure() != Some(0)
    }
}
