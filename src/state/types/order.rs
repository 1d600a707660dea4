//! The parts of an order as its channel reports them.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

use crate::Millis;
use crate::limits::{DAY_MS, DISTINCT_NUMBER_LEN, HISTORY_AFTER_MS};
use serde::{Deserialize, Serialize};

use crate::erp::ErpImage;

/// One line of an order's image.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LineImage<T = String> {
    /// The channel's id of the line.
    pub id: T,
    /// The channel's id of the item (a variant, a product), if it has one besides the SKU.
    pub listing: Option<T>,
    /// The SKU, if the payload names one.
    pub sku: Option<T>,
    /// Ordered units, without those that an edit took out; 0 once the whole order is cancelled.
    pub quantity: i64,
    /// Units shipped so far, if the image itself says so; otherwise 0.
    pub fulfilled: i64,
    /// Units returned so far, if the image itself says so; otherwise 0.
    pub returned: i64,
}

/// Units of one line that were cancelled, shipped or returned.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemovalLine {
    /// The channel's id of this removal.
    pub id: String,
    pub line: String,
    /// The channel's id of the item, if it has one besides the SKU.
    pub listing: Option<String>,
    /// The SKU, if the payload names one.
    pub sku: Option<String>,
    pub quantity: i64,
    /// The reason for the removal.
    pub removal: Removal,
}

/// Why units were removed from an order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Removal {
    /// They were not shipped and can be sold again.
    Cancelled,
    /// They came back.
    Returned,
    /// They do not go back on sale. If they were not shipped, they are written off.
    NoRestock,
    /// They were shipped.
    Fulfilled,
}

impl Removal {
    /// The factor of its units in the shipped ones.
    #[must_use]
    pub const fn shipped_sign(self) -> i64 {
        match self {
            Self::Fulfilled => 1,
            Self::Returned => -1,
            Self::Cancelled | Self::NoRestock => 0,
        }
    }
}

/// The units of a line that will still be shipped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemainingUnits {
    /// The channel's id of the line.
    pub line: String,
    pub units: i64,
}

/// Units of a line that are shipped from one place.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AssignedUnits {
    /// The channel's id of the line.
    pub line: String,
    /// The channel's id of the place.
    pub place: String,
    pub units: i64,
}

/// An order whose units the channel holds until it is paid.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnpaidOrder {
    /// The channel's id of the order.
    pub order: String,
    /// The version of the order's image: its time of change, by the channel's clock.
    pub version: Millis,
    /// How long the channel holds the units from then on.
    pub for_ms: Millis,
    pub lines: Vec<UnpaidLine>,
}

/// Units of one item in an unpaid order.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct UnpaidLine {
    /// The channel's id of the item.
    pub listing: Option<String>,
    /// The SKU, if the payload names one.
    pub sku: Option<String>,
    pub quantity: i64,
}

/// The traits of an order in one image. The default says nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderTraits {
    /// When the order was placed, by the channel's clock; 0 if unknown.
    pub placed: Millis,
    /// Set by a channel that can give out a number twice: the hash of a value that differs between two such orders, or
    /// 0 if this image has no such value.
    pub key: Option<u64>,
    /// The effect of the order's status on its units.
    pub status: OrderStatus,
    /// Set if the order may have been imported as history.
    pub history: Option<History>,
    /// Numbers that the order may have on another channel, from which it was copied.
    pub originals: Vec<OriginalNumber>,
    /// The number that people know it by, if that is not its id.
    pub name: Option<String>,
    /// Set by an ERP.
    pub erp: Option<ErpImage>,
    /// Further lines, of items whose stock the channel does not track. They count only for SKUs that have stock.
    #[serde(with = "formats::since_4")]
    pub untracked: Vec<LineImage>,
    /// True if the shop has not taken its units yet, as of a cart or an unpaid order.
    #[serde(with = "formats::since_4")]
    pub is_pending: bool,
    /// True if the shop says that it has put the cancelled or returned units back on sale.
    #[serde(with = "formats::since_4")]
    pub is_restocked: bool,
    /// The units that wholly cancelled lines once had, by line id, if the channel still reports them.
    #[serde(with = "formats::since_5")]
    pub cancelled: Vec<(String, i64)>,
    /// The ids of the open lines for which the shop reports no deduction from its own stock.
    #[serde(with = "formats::since_5")]
    pub undeducted: Vec<String>,
    /// The guarantees of the image's numbers.
    #[serde(with = "formats::since_5")]
    pub precision: ImagePrecision,
    /// True if the units that the lines call shipped and returned were restocked before any shipment.
    #[serde(with = "formats::since_5")]
    pub has_unshipped_returns: bool,
}

impl OrderTraits {
    /// The units that a wholly cancelled line once had.
    #[must_use]
    pub fn cancelled_units(&self, line: &str) -> Option<i64> {
        self.cancelled.iter().find(|(id, _)| id == line).map(|(_, units)| *units)
    }

    /// The traits as an image holds them: `None` if they say nothing.
    #[must_use]
    pub fn boxed(self) -> Option<Box<Self>> {
        (self != Self::default()).then(|| Box::new(self))
    }
}

/// The guarantees of an image's numbers. By default, its shipped and returned units are only lower bounds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImagePrecision {
    /// True if each line has all its shipped units, so that a lower number means a voided shipment.
    pub exact_fulfilled: bool,
    /// True if each line has all its returned units.
    pub exact_returned: bool,
    /// True if the channel must give each state of an order its own version.
    pub unique_version: bool,
}

impl ImagePrecision {
    /// The precision of an image that guarantees at most its shipped units.
    #[must_use]
    pub const fn of_shipments(exact_fulfilled: bool) -> Self {
        Self { exact_fulfilled, exact_returned: false, unique_version: false }
    }
}

/// The effect of an order's status on its units.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum OrderStatus {
    /// The status adds nothing to the lines.
    #[default]
    Plain,
    /// All units will be shipped, also those that an earlier status wrote off.
    Awaited,
    /// The order is put away. The image has no units, but units that were shipped before do not come back.
    Discarded,
}

/// Signs that an order was entered after its units had left. The image counts those units as shipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct History {
    /// When the units left, as far as the order says.
    pub happened: Millis,
    /// Refunds and shipments up to this time are part of the import.
    pub imported: Millis,
    /// False if a pre-order could look the same. Such an order is history only if it was never seen open.
    pub is_certain: bool,
}

impl History {
    /// Returns true if the units left so long ago that the ledger cannot have them: before their channel was known
    /// (`since`), or weeks ago. A sale that is only entered a few days late still takes its units.
    #[must_use]
    pub const fn is_past(self, since: Millis, now: Millis) -> bool {
        let age = now.saturating_sub(self.happened);
        age > HISTORY_AFTER_MS || age > DAY_MS && self.happened < since
    }
}

/// The number of an order on another channel.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct OriginalNumber {
    pub number: String,
    /// The text that says where the number comes from, in lower case: `amazon`, `_ebay_order_id`.
    pub source: String,
}

impl OriginalNumber {
    /// Returns true if the number may be one of this channel. Every shop has an order 1001, so a short number counts
    /// only if its source names the channel or its kind.
    #[must_use]
    pub fn may_be_of(&self, channel: &str, kind: &str) -> bool {
        self.number.len() >= DISTINCT_NUMBER_LEN || self.names(channel, kind)
    }

    /// Returns true if it has as many digits between its hyphens as one of the shapes.
    #[must_use]
    pub fn has_shape(&self, shapes: &[&[usize]]) -> bool {
        let groups = || self.number.split('-').map(str::len);
        self.number.bytes().all(|byte| byte.is_ascii_digit() || byte == b'-')
            && shapes.iter().any(|shape| groups().eq(shape.iter().copied()))
    }

    /// Returns true if its source names this channel or its kind.
    #[must_use]
    pub fn names(&self, channel: &str, kind: &str) -> bool {
        self.source.contains(kind) || self.source.eq_ignore_ascii_case(channel)
    }
}

/// The units that an order line of unknown size is assumed to have at most.
pub const UNKNOWN_UNITS_MAX: i64 = 5;
