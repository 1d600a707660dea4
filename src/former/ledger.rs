//! Levels and movements: the quantities at each location, and every change of them.

use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::limits::{INCOMING_REFERENCES_MAX, LEVEL_MAX};
use crate::listing::{ClassV1, ListingV1};
use crate::{FewV1, Id, Millis, PackedV1, limits::QUANTITY_MAX};

/// One SKU: its quantities, and its listings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StockV1 {
    /// Quantities by location.
    pub levels: FewV1<Id, LevelV1>,
    /// Listings by channel.
    pub listings: FewV1<Id, PackedV1<ListingV1>>,
    /// Log index of its newest movement, from which the older ones are found; 0 before the first.
    pub newest: u64,
    /// How far below zero requests may take its available units at a location, for backorders and pre-orders.
    pub backorder: i64,
    /// A notice is given when the available units of all locations together fall to this or below.
    pub low_at: Option<i64>,
    /// Units that may be oversold, as of the last change that concerned the SKU.
    pub overlap: i64,
}

impl StockV1 {
    /// Units that may still be sold, over all locations.
    #[must_use]
    pub fn available(&self) -> i64 {
        self.levels.values().map(LevelV1::available).fold(0, i64::saturating_add)
    }

    /// Returns true if all its levels are zero.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.levels.values().all(LevelV1::is_zero)
    }
}

/// The quantities of one SKU at one location, in whole units.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LevelV1 {
    /// Units that are physically there.
    pub on_hand: i64,
    /// Sold and not shipped.
    pub committed: i64,
    /// Reserved for a time.
    pub reserved: i64,
    /// Set aside in quotas, from which nodes grant reservations by themselves, and not granted yet.
    pub escrowed: i64,
    /// On its way here, by reference.
    pub incoming: FewV1<Id, i64>,
    /// Log index of the newest movement that changed `on_hand`; 0 before the first.
    pub counted: u64,
}

impl LevelV1 {
    /// Units that may still be sold: on hand less committed, reserved and escrowed. Below zero it is a shortfall.
    #[must_use]
    pub const fn available(&self) -> i64 {
        // Each is within ±LEVEL_MAX, so this cannot wrap.
        self.on_hand - self.committed - self.reserved - self.escrowed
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
    }

    fn is_within_bounds(&self) -> bool {
        let bounded = |n: i64| (-LEVEL_MAX..=LEVEL_MAX).contains(&n);
        let here = [self.on_hand, self.committed, self.reserved, self.escrowed];
        here.into_iter().all(bounded) && bounded(self.incoming())
    }
}

/// The kinds of movement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum KindV1 {
    /// Committed + q.
    Sale,
    /// Committed − q.
    Cancellation,
    /// Committed − q, on hand − q.
    Fulfilment,
    /// On hand + q.
    Return,
    /// On hand + q; incoming of the same reference − the units that arrive.
    Receipt,
    /// Incoming + q.
    Incoming,
    /// On hand − q here; incoming + q at the destination, until its receipt with the same reference.
    Transfer,
    /// On hand ± q.
    Adjustment,
    /// Reserved + q.
    Hold,
    /// Reserved − q: released or expired, or confirmed, in which case the next line is the sale.
    Release,
    /// Escrowed + q: set aside in a node's quota.
    Grant,
    /// Escrowed − q: returned, or reserved by the next line.
    Surrender,
}

impl KindV1 {
    /// Returns true if it moves physical stock. A kit has none.
    #[must_use]
    pub const fn is_physical(self) -> bool {
        matches!(self, Self::Receipt | Self::Incoming | Self::Transfer | Self::Adjustment)
    }

    /// Returns true if it changes the quantity on hand.
    #[must_use]
    pub const fn changes_on_hand(self) -> bool {
        matches!(
            self,
            Self::Fulfilment | Self::Return | Self::Receipt | Self::Transfer | Self::Adjustment
        )
    }

    /// How urgently the channels must hear of it.
    #[must_use]
    pub const fn class(self) -> ClassV1 {
        match self {
            Self::Sale | Self::Hold | Self::Grant => ClassV1::Sale,
            Self::Cancellation | Self::Return | Self::Release | Self::Surrender => ClassV1::Return,
            // A receipt may be of thousands of SKUs at once. If it is late, that costs sales, never an oversell.
            Self::Receipt
            | Self::Fulfilment
            | Self::Incoming
            | Self::Transfer
            | Self::Adjustment => ClassV1::Adjustment,
        }
    }
}

/// One line of the ledger, with the level after it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MovementV1 {
    /// Cluster time.
    pub time: Millis,
    /// The kind.
    pub kind: KindV1,
    /// The SKU.
    pub sku: String,
    /// The units.
    pub quantity: i64,
    /// The location.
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
}

/// Why a movement cannot be booked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RefusalV1 {
    /// A level would leave its bounds.
    OutOfBounds,
    /// A transfer without a destination, or to where it came from.
    NoDestination,
    /// Too many shipments are on their way there.
    TooManyIncoming,
    /// More would be cancelled or fulfilled than is committed.
    NotCommitted,
    /// A kit has no stock of its own.
    Kit,
    /// Zero, negative where it may not be, or too large.
    Quantity,
}

impl RefusalV1 {
    /// The reason in words.
    #[must_use]
    pub const fn reason(self) -> &'static str {
        match self {
            Self::OutOfBounds => "the level would leave its bounds",
            Self::NoDestination => "a transfer needs a to_location that differs from location",
            Self::TooManyIncoming => "too many shipments are on their way to this location",
            Self::NotCommitted => "more than is committed",
            Self::Kit => "a kit has no stock of its own; move its components",
            Self::Quantity => {
                "quantity must be between 1 and 1000000000; an adjustment may be negative, none is zero"
            }
        }
    }
}

/// Returns true if a movement of this kind may have this quantity.
#[must_use]
pub const fn is_quantity(kind: KindV1, quantity: i64) -> bool {
    let lowest = if matches!(kind, KindV1::Adjustment) { -QUANTITY_MAX } else { 1 };
    quantity != 0 && quantity >= lowest && quantity <= QUANTITY_MAX
}

impl StockV1 {
    /// Books a movement on the levels, or changes nothing and returns why. The quantity may exceed the limit for one
    /// request, because several facts may add up. Returns the incoming units that arrived.
    pub fn book(
        &mut self,
        kind: KindV1,
        quantity: i64,
        location: &str,
        to_location: Option<&str>,
        reference: Option<&str>,
    ) -> Result<i64, RefusalV1> {
        let may_be_negative = matches!(kind, KindV1::Adjustment);
        if quantity == 0 || (quantity < 0 && !may_be_negative) {
            return Err(RefusalV1::Quantity);
        }
        if !(-LEVEL_MAX..=LEVEL_MAX).contains(&quantity) {
            return Err(RefusalV1::OutOfBounds);
        }
        let mut level = self.levels.get(location).cloned().unwrap_or_default();
        let reference = reference.unwrap_or_default();
        let mut arrived = 0;
        match kind {
            KindV1::Hold => level.reserved += quantity,
            KindV1::Release => level.reserved -= quantity,
            KindV1::Grant => level.escrowed += quantity,
            KindV1::Surrender => level.escrowed -= quantity,
            KindV1::Sale => level.committed += quantity,
            KindV1::Cancellation => level.committed -= quantity,
            KindV1::Fulfilment => {
                level.committed -= quantity;
                level.on_hand -= quantity;
            }
            KindV1::Return | KindV1::Adjustment => level.on_hand += quantity,
            KindV1::Receipt => {
                level.on_hand += quantity;
                arrived = arrive(&mut level, reference, quantity);
            }
            KindV1::Incoming => announce(&mut level, reference, quantity)?,
            KindV1::Transfer => level.on_hand -= quantity,
        }
        if !level.is_within_bounds() {
            return Err(RefusalV1::OutOfBounds);
        }
        if kind == KindV1::Transfer {
            let to = to_location.filter(|to| *to != location).ok_or(RefusalV1::NoDestination)?;
            let mut destination = self.levels.get(to).cloned().unwrap_or_default();
            announce(&mut destination, reference, quantity)?;
            self.levels.insert(to.into(), destination);
        }
        self.levels.insert(location.into(), level);
        Ok(arrived)
    }
}

fn announce(level: &mut LevelV1, reference: &str, quantity: i64) -> Result<(), RefusalV1> {
    if level.incoming.len() >= INCOMING_REFERENCES_MAX && !level.incoming.contains_key(reference) {
        return Err(RefusalV1::TooManyIncoming);
    }
    *level.incoming.entry(reference.into()) += quantity;
    if level.is_within_bounds() { Ok(()) } else { Err(RefusalV1::OutOfBounds) }
}

/// Takes units off the incoming ones of a reference, and returns how many.
fn arrive(level: &mut LevelV1, reference: &str, quantity: i64) -> i64 {
    let Some(expected) = level.incoming.get_mut(reference) else { return 0 };
    let arrived = quantity.min(*expected);
    *expected -= arrived;
    if *expected == 0 {
        level.incoming.remove(reference);
    }
    arrived
}
