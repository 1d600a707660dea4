//! The stored form of a listing: one flat record. The order of its fields is the encoding, so a new field goes last.

use alloc::borrow::Cow;

use formats::Retired;
use serde::{Deserialize, Serialize, Serializer};
use types::catalogue::ListingSpec;

use crate::allocation::SalesVelocity;
use crate::listing::{
    CommittedUnits, CountNote, Counted, Discrepancy, ExpectedRange, InFlight, LateQuantities,
    Listing, ListingLeeway, LostDifference, OpenUnits, Overwrite, PendingChange, PushState,
    SoldCount, TestPush, Unanswered, Unexplained, UnseenSales, UnsureSales, Written,
};
use crate::{Millis, retired};

/// A [`Listing`] as snapshots hold it. Only encoders and migrations use this type.
#[derive(Debug, Default, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "the stored format has them")]
pub struct ListingRecord<'a> {
    pub spec: Cow<'a, ListingSpec>,
    pub shown: Option<i64>,
    pub open: OpenUnits,
    pub since_request: OpenUnits,
    pub requested: u64,
    pub must_read: bool,
    pub unexplained: Cow<'a, Unexplained>,
    pub in_flight: Option<InFlight>,
    pub unanswered: Option<Unanswered>,
    pub late: Option<LateQuantities>,
    pub uncounted: bool,
    pub confirmed: Option<(i64, Millis)>,
    pub observed: Option<(i64, Millis)>,
    pub reported: Option<(i64, Millis)>,
    pub stale: Option<PendingChange>,
    pub error: Option<Cow<'a, str>>,
    pub failed_at: Millis,
    pub shadow: Option<(i64, Millis)>,
    pub allocated: i64,
    pub velocity: SalesVelocity,
    pub removing: bool,
    #[serde(with = "formats::since_3")]
    pub refused: Option<i64>,
    #[serde(with = "formats::since_3")]
    pub failures: u32,
    #[serde(with = "formats::since_3")]
    pub unpaid: i64,
    #[serde(with = "formats::since_3")]
    pub set_aside: i64,
    #[serde(with = "formats::since_3")]
    pub overwrite: Option<Overwrite>,
    #[serde(with = "formats::since_3")]
    pub unseen: UnseenSales,
    #[serde(with = "formats::since_3")]
    pub must_push: bool,
    #[serde(with = "formats::since_3")]
    pub uncounted_units: Option<i64>,
    #[serde(with = "formats::since_3")]
    pub unsure: UnsureSales,
    #[serde(with = "formats::since_4")]
    pub count_note: Option<CountNote>,
    #[serde(with = "formats::since_4")]
    pub leeway: Cow<'a, ListingLeeway>,
    #[serde(with = "formats::since_4")]
    pub retired: Retired<(retired::Traces, retired::EditBalance)>,
    #[serde(with = "formats::since_4")]
    pub test_push: Option<TestPush>,
    #[serde(with = "formats::since_5")]
    pub lost_difference: Option<LostDifference>,
    #[serde(with = "formats::since_5")]
    pub unshipped: i64,
    #[serde(with = "formats::since_5")]
    pub committed: CommittedUnits,
    #[serde(with = "formats::since_5")]
    pub sold_count: Option<SoldCount>,
    #[serde(with = "formats::since_6")]
    pub counted: Option<Counted>,
    #[serde(with = "formats::since_6")]
    pub earlier_sales: i64,
    #[serde(with = "formats::since_6")]
    pub written: Option<Written>,
    #[serde(with = "formats::since_6")]
    pub busy_at: Millis,
    #[serde(with = "formats::since_6")]
    pub overwrites_until: Millis,
    #[serde(with = "formats::since_6")]
    pub is_crossed: bool,
    #[serde(with = "formats::since_6")]
    pub certain_restocks: i64,
}

impl From<ListingRecord<'_>> for Listing {
    #[inline]
    fn from(mut record: ListingRecord<'_>) -> Self {
        Self {
            push: PushState::take_from(&mut record),
            range: ExpectedRange::copy_from(&record),
            discrepancy: Discrepancy::take_from(&mut record),
            spec: record.spec.into_owned(),
            allocated: record.allocated,
            velocity: record.velocity,
            removing: record.removing,
        }
    }
}

impl Serialize for Listing {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { spec, allocated, velocity, removing, push, range, discrepancy } = self;
        let record = ListingRecord {
            spec: Cow::Borrowed(spec),
            shown: range.shown(),
            open: range.open(),
            since_request: range.since_request(),
            requested: range.requested(),
            must_read: range.must_read(),
            unexplained: Cow::Borrowed(discrepancy.unexplained()),
            in_flight: push.in_flight(),
            unanswered: range.unanswered(),
            late: range.late,
            uncounted: discrepancy.is_uncounted(),
            confirmed: push.confirmed(),
            observed: range.observed(),
            reported: range.reported(),
            stale: push.stale(),
            error: push.error().map(Cow::Borrowed),
            failed_at: push.failed_at(),
            shadow: push.shadow(),
            allocated: *allocated,
            velocity: *velocity,
            removing: *removing,
            refused: push.refused,
            failures: push.failures(),
            unpaid: range.unpaid(),
            set_aside: range.set_aside(),
            overwrite: discrepancy.overwrite(),
            unseen: range.unseen,
            must_push: push.must_push(),
            uncounted_units: discrepancy.uncounted_units(),
            unsure: range.unsure(),
            count_note: discrepancy.count_note(),
            leeway: Cow::Borrowed(&discrepancy.leeway),
            retired: Retired::default(),
            test_push: push.test_push(),
            lost_difference: range.lost_difference,
            unshipped: range.unshipped(),
            committed: range.committed(),
            sold_count: discrepancy.sold_count,
            counted: discrepancy.counted,
            earlier_sales: discrepancy.earlier_sales,
            written: discrepancy.written,
            busy_at: range.busy_at,
            overwrites_until: push.overwrites_until,
            is_crossed: range.is_crossed,
            certain_restocks: range.certain_restocks,
        };
        record.serialize(serializer)
    }
}
