//! Levels and movements: the quantities at each location, and every change of them.
//!
//! A *level* is the stock of one SKU at one location. A *movement* is a line of the ledger, and to
//! *book* it is to apply it to its level. A *count* states the units on hand. Incoming units are
//! kept by *reference*, such as the number of a purchase order.

pub mod counts;
pub mod remainders;

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::{Deref, DerefMut};

use serde::{Deserialize, Serialize};

use crate::erp::master::Followed;
use crate::limits::{INCOMING_REFERENCES_MAX, LEVEL_MAX};
use crate::{Amount, Id, Millis, PackedMap, Stamp};

pub use types::erp::{FreeStock, OpenMove, OrderedAmount};
pub use types::movement::{MovementKind, is_quantity};

/// The levels of one SKU, by location.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Levels(PackedMap<Id, Level>);

impl FromIterator<(Id, Level)> for Levels {
    fn from_iter<I: IntoIterator<Item = (Id, Level)>>(levels: I) -> Self {
        Self(levels.into_iter().collect())
    }
}

impl Deref for Levels {
    type Target = PackedMap<Id, Level>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl DerefMut for Levels {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

/// The first four fields of a [`Level`]. They are read in place, without unpacking the rest.
#[derive(Clone, Copy, Deserialize)]
pub struct LevelUnits {
    /// Units that are physically at the location.
    pub on_hand: i64,
    /// Units that are sold and not yet shipped.
    pub committed: i64,
    reserved: i64,
    escrowed: i64,
}

impl LevelUnits {
    /// Units on hand that are not committed, reserved or in a quota. It can be negative.
    #[must_use]
    pub const fn available(self) -> i64 {
        // Each is within ±LEVEL_MAX, so this cannot wrap.
        self.on_hand - self.committed - self.reserved - self.escrowed
    }
}

/// The parts of units that a level has beyond its quantities. Each is at least 0 and below 1.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Remainders {
    /// The part of a unit beyond the whole units on hand.
    pub on_hand: Amount,
    pub(crate) committed: Amount,
    pub(crate) reserved: Amount,
}

/// The quantities of one SKU at one location, in whole units. It must begin with the fields of `LevelUnits` and the remainders,
/// which are read in place.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Level {
    /// Units that are physically there.
    pub on_hand: i64,
    /// Sold and not shipped.
    pub committed: i64,
    /// Reserved for a time, [blocked](Self::blocked) by an ERP, [unfound](Self::unfound), or free only in part.
    pub reserved: i64,
    /// Set aside in quotas, from which nodes grant reservations by themselves, and not granted yet.
    pub escrowed: i64,
    /// `None` while all its quantities are whole.
    #[serde(with = "formats::since_4")]
    pub remainders: Option<Remainders>,
    /// On its way here, by reference.
    pub incoming: BTreeMap<Id, i64>,
    /// Log index of the newest movement that changed `on_hand`; 0 before the first.
    pub counted: u64,
    /// True if a person ever stated the quantity on hand: by an adjustment, by a count, or by accepting what a channel
    /// showed. Receipts and orders do not state it.
    pub is_counted: bool,
    /// Set once an ERP has reported its own quantity.
    #[serde(with = "formats::since_3")]
    pub compared: Option<Box<Comparison>>,
    /// Its newest count, unless that is of one side of a merge.
    #[serde(with = "formats::since_3")]
    pub count: Option<LevelCount>,
    /// Its other recent counts.
    #[serde(with = "formats::since_4")]
    pub earlier_counts: Vec<RetainedCount>,
    /// Log index of the newest event that could not be recorded exactly; 0 without one.
    #[serde(with = "formats::since_4")]
    pub doubted: u64,
    /// The units that an ERP blocks and expects.
    #[serde(with = "formats::since_4")]
    pub erp: Option<Box<ErpLevel>>,
    /// The reserved units that wait for a count, because their order was cancelled for lack of stock.
    #[serde(with = "formats::since_5")]
    pub unfound: Amount,
    /// The latest possible time of the newest such cancellation. An older count releases nothing.
    #[serde(with = "formats::since_5")]
    pub unfound_at: Millis,
}

impl Level {
    /// Units that may still be sold: on hand less committed, reserved and escrowed. Below zero it is a shortfall.
    #[must_use]
    pub const fn available(&self) -> i64 {
        let Self { on_hand, committed, reserved, escrowed, .. } = *self;
        LevelUnits { on_hand, committed, reserved, escrowed }.available()
    }

    /// Incoming units of all references.
    #[must_use]
    pub fn incoming(&self) -> i64 {
        self.incoming.values().sum()
    }

    /// Returns true if nothing is on hand, committed, reserved, escrowed or incoming.
    #[must_use]
    pub fn is_zero(&self) -> bool {
        (self.on_hand, self.committed, self.reserved, self.escrowed) == (0, 0, 0, 0)
            && self.incoming.is_empty()
            && self.remainders.is_none()
    }

    fn is_within_bounds(&self) -> bool {
        let bounded = |n: i64| (-LEVEL_MAX..=LEVEL_MAX).contains(&n);
        let here = [self.on_hand, self.committed, self.reserved, self.escrowed];
        here.into_iter().all(bounded) && bounded(self.incoming())
    }
}

/// A count of a level.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LevelCount {
    /// The id of its change, or else the log index at which it was booked.
    pub index: u64,
    /// When the units were counted.
    pub at: Millis,
    /// True if somebody stated that time. Otherwise the count may be older, and a late report may be missing in it.
    pub is_timed: bool,
    /// True if a feed only confirmed its previous count. The next such count replaces it.
    #[serde(with = "formats::since_4")]
    pub is_repeat: bool,
    /// True if a correction was booked while all kept counts were undone. A count before them may include it.
    #[serde(with = "formats::since_4")]
    pub is_crossed: bool,
}

impl LevelCount {
    /// A count that is no part of a change, and has no stated time.
    #[must_use]
    pub const fn single(stamp: Stamp) -> Self {
        Self {
            index: stamp.index,
            at: stamp.now,
            is_timed: false,
            is_repeat: false,
            is_crossed: false,
        }
    }
}

/// A recent count of a level.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetainedCount {
    pub count: LevelCount,
    /// The counted SKU, if it was merged with another since. The count lacks the units of the other.
    pub side: Option<SkuAt>,
}

/// A SKU, by the name that it had right after a log entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SkuAt {
    pub name: Id,
    /// The log index at which the SKU had this name.
    pub index: u64,
}

/// The place of a movement among the counts of its level.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Occurrence {
    /// The earliest count time that includes the movement.
    pub at: Millis,
    /// The log index of its booking.
    pub index: u64,
    pub sku: SkuAt,
}

impl Occurrence {
    /// An occurrence at the time `at`, for the SKU that had this name at log index `index`.
    #[must_use]
    pub fn new(sku: &str, index: u64, at: Millis) -> Self {
        Self { at, index, sku: SkuAt { name: sku.into(), index } }
    }
}

/// The comparison of a level with an ERP.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Comparison {
    /// The ERP.
    pub channel: Id,
    /// Its units at the last poll.
    pub on_hand: i64,
    /// Those units less the ledger's at that poll.
    pub units: i64,
    /// Since when polls find this difference.
    pub since: Millis,
    /// When the stock was counted in the ERP, until the ledger has taken the count.
    pub counted: Option<Millis>,
    /// True if the difference waits for a person. No push overwrites it meanwhile.
    pub is_disputed: bool,
    /// True if the difference was listed as a drift.
    pub is_listed: bool,
    /// Movements of others since both last agreed, oldest first.
    pub others: Vec<OtherMovement>,
    /// The ERP's part of a unit less the ledger's, at that poll.
    #[serde(with = "formats::since_4")]
    pub remainder: Amount,
    /// The lowest and the highest difference that the rounding of the ERP's movements explains, since both last agreed.
    #[serde(with = "formats::since_4")]
    pub rounded: Option<[Amount; 2]>,
    /// Set if the ERP is the level's master.
    #[serde(with = "formats::since_5")]
    pub followed: Option<Followed>,
}

/// Units that came or left (below zero) without a report of the ERP.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OtherMovement {
    pub at: Millis,
    pub units: Amount,
}

/// One line of the ledger, with the level after it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Movement {
    /// Cluster time.
    pub time: Millis,
    pub kind: MovementKind,
    pub sku: String,
    pub quantity: i64,
    pub location: String,
    /// The destination of a transfer.
    pub to_location: Option<String>,
    /// The channel that it came through.
    pub channel: Option<String>,
    /// The delivery, or the id of the request, that caused it.
    pub cause: String,
    /// The order and line, or the reference of the request.
    pub reference: Option<String>,
    /// The reason, in the caller's words.
    pub reason: Option<String>,
    /// When it happened, if the caller said so.
    pub occurred: Option<Millis>,
    /// Units on hand at the location, after it.
    pub on_hand: i64,
    /// Units available at the location, after it.
    pub available: i64,
    /// Log index of the SKU's last movement in an earlier entry; 0 if there is none.
    pub previous: u64,
    /// The kit that it is a part of, and how many of it were moved.
    pub kit: Option<(String, i64)>,
    /// The incoming units of its reference that arrived with a receipt.
    pub arrived: i64,
    /// Who booked it. `None` if the cluster did so by itself, as when a reservation expires, or before release 0.3.
    #[serde(with = "formats::since_3")]
    pub recorded_by: Option<Booker>,
    /// The movement that it corrects or undoes. A count includes both or neither.
    #[serde(with = "formats::since_4")]
    pub corrects: Option<Box<Occurrence>>,
}

/// The origin of a movement.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Booker {
    /// A request through the API, by the name of its token.
    Token(String),
    /// A channel, which reported it by a webhook, a poll or a reading.
    Channel(String),
}

/// Why a movement cannot be booked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MovementRejection {
    /// A level would leave its bounds.
    OutOfBounds,
    /// A transfer without a destination, or to where it came from.
    NoDestination,
    /// Too many shipments are on their way there.
    TooManyIncoming,
    /// More would be cancelled or fulfilled than is committed.
    NotCommitted,
    /// More units are taken off the incoming ones than there are.
    NotIncoming,
    /// A transfer would deliver more units than it has sent.
    NotInTransit,
    /// A kit has no stock of its own.
    Kit,
    /// A person said that the SKU has no stock.
    Stockless,
    /// Zero, negative where it may not be, or too large.
    Quantity,
}

impl MovementRejection {
    #[must_use]
    pub const fn reason(self) -> &'static str {
        match self {
            Self::OutOfBounds => "the level would leave its bounds",
            Self::NoDestination => "a transfer needs a to_location that differs from location",
            Self::TooManyIncoming => "too many shipments are on their way to this location",
            Self::NotCommitted => "more than is committed",
            Self::NotIncoming => "more than is incoming under this reference",
            Self::NotInTransit => {
                "the transfer has another quantity in transit: edit it to the units that were sent, or record the surplus under another reference"
            }
            Self::Kit => types::errors::ErrorCode::BundleHasNoStock.text(),
            Self::Stockless => types::errors::ErrorCode::SkuStockless.text(),
            Self::Quantity => {
                "quantity must be between 1 and 1000000000; an adjustment may be negative, none is zero"
            }
        }
    }
}

impl Levels {
    /// Books a movement on the levels, or changes nothing and returns why. The quantity may exceed the limit for one
    /// request, because several facts may add up. Returns the incoming units that arrived.
    pub fn record_movement(
        &mut self,
        kind: MovementKind,
        quantity: i64,
        location: &str,
        to_location: Option<&str>,
        reference: Option<&str>,
    ) -> Result<i64, MovementRejection> {
        self.record_then(kind, quantity, (location, to_location), reference, |_, arrived| arrived)
    }

    /// Like [`record_movement`](Self::record_movement). `then` gets the level after the movement, and the units that arrived, before the level is packed.
    pub fn record_then<T>(
        &mut self,
        kind: MovementKind,
        quantity: i64,
        (location, to_location): (&str, Option<&str>),
        reference: Option<&str>,
        then: impl FnOnce(&mut Level, i64) -> T,
    ) -> Result<T, MovementRejection> {
        let may_be_negative = matches!(kind, MovementKind::Adjustment | MovementKind::Incoming);
        if quantity == 0 || (quantity < 0 && !may_be_negative) {
            return Err(MovementRejection::Quantity);
        }
        if !(-LEVEL_MAX..=LEVEL_MAX).contains(&quantity) {
            return Err(MovementRejection::OutOfBounds);
        }
        let mut level = self.get(location).unwrap_or_default();
        let reference = reference.unwrap_or_default();
        let mut arrived = 0;
        match kind {
            MovementKind::Hold => level.reserved += quantity,
            MovementKind::Release => level.reserved -= quantity,
            MovementKind::Grant => level.escrowed += quantity,
            MovementKind::Surrender => level.escrowed -= quantity,
            MovementKind::Sale => level.committed += quantity,
            MovementKind::Cancellation => level.committed -= quantity,
            MovementKind::Fulfilment => {
                level.committed -= quantity;
                level.on_hand -= quantity;
            }
            MovementKind::Return | MovementKind::Adjustment => level.on_hand += quantity,
            MovementKind::Receipt => {
                level.on_hand += quantity;
                arrived = arrive(&mut level, reference, quantity);
            }
            MovementKind::Incoming if quantity > 0 => announce(&mut level, reference, quantity)?,
            MovementKind::Incoming => {
                if arrive(&mut level, reference, -quantity) < -quantity {
                    return Err(MovementRejection::NotIncoming);
                }
            }
            MovementKind::Transfer => level.on_hand -= quantity,
        }
        if !level.is_within_bounds() {
            return Err(MovementRejection::OutOfBounds);
        }
        if kind == MovementKind::Transfer {
            let to =
                to_location.filter(|to| *to != location).ok_or(MovementRejection::NoDestination)?;
            let mut destination = self.get(to).unwrap_or_default();
            announce(&mut destination, reference, quantity)?;
            self.insert(to, &destination);
        }
        let result = then(&mut level, arrived);
        self.insert(location, &level);
        Ok(result)
    }

    /// Reverts a movement. The newest movement must be reverted first.
    pub fn unbook(&mut self, movement: &Movement) {
        let Movement { quantity, arrived, .. } = *movement;
        let reference = movement.reference.as_deref().unwrap_or_default();
        let mut level = self.entry(movement.location.as_str());
        // Movements do not say why units were blocked, and have no parts of units.
        (level.erp, level.remainders, level.unfound) = (None, None, Amount::ZERO);
        match movement.kind {
            MovementKind::Hold => level.reserved -= quantity,
            MovementKind::Release => level.reserved += quantity,
            MovementKind::Grant => level.escrowed -= quantity,
            MovementKind::Surrender => level.escrowed += quantity,
            MovementKind::Sale => level.committed -= quantity,
            MovementKind::Cancellation => level.committed += quantity,
            MovementKind::Fulfilment => {
                level.committed += quantity;
                level.on_hand += quantity;
            }
            MovementKind::Return | MovementKind::Adjustment => level.on_hand -= quantity,
            MovementKind::Receipt => {
                level.on_hand -= quantity;
                if arrived > 0 {
                    *level.incoming.entry(reference.into()).or_default() += arrived;
                }
            }
            MovementKind::Incoming if quantity < 0 => {
                *level.incoming.entry(reference.into()).or_default() -= quantity;
            }
            MovementKind::Incoming => {
                arrive(&mut level, reference, quantity);
            }
            MovementKind::Transfer => {
                level.on_hand += quantity;
                drop(level);
                let to = movement.to_location.as_deref().unwrap_or_default();
                arrive(&mut self.entry(to), reference, quantity);
            }
        }
    }
}

/// Adds incoming units under a reference. After an error, the level must be discarded.
fn announce(level: &mut Level, reference: &str, quantity: i64) -> Result<(), MovementRejection> {
    if level.incoming.len() >= INCOMING_REFERENCES_MAX && !level.incoming.contains_key(reference) {
        return Err(MovementRejection::TooManyIncoming);
    }
    *level.incoming.entry(reference.into()).or_default() += quantity;
    if level.is_within_bounds() { Ok(()) } else { Err(MovementRejection::OutOfBounds) }
}

/// Takes units off the incoming ones of a reference, and returns how many.
fn arrive(level: &mut Level, reference: &str, quantity: i64) -> i64 {
    let Some(expected) = level.incoming.get_mut(reference) else { return 0 };
    let arrived = quantity.min(*expected);
    *expected -= arrived;
    if *expected == 0 {
        level.incoming.remove(reference);
    }
    arrived
}

/// The part of a level that follows an ERP. A level has none while nothing is blocked or incoming.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErpLevel {
    /// The ERP.
    pub channel: Id,
    /// Its account at the last poll, without the movements that were booked since.
    pub free: FreeStock,
    /// The part of the level's reserved units that is blocked.
    pub blocked: Amount,
    /// Uncommitted units beyond the free ones, at the last poll.
    pub excess: Amount,
    /// Since when units are blocked for an unknown reason.
    pub unexplained_since: Option<Millis>,
}
