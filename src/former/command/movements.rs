//! Movements that a channel reports or that somebody requests.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::ledger::KindV1;
use crate::{Key, Millis};

/// Stock that moved outside of any order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MovedV1 {
    /// The channel's own id of the movement. If it comes twice, it moves stock once.
    pub id: String,
    /// The kind.
    pub kind: KindV1,
    /// The channel's id of the item, if it has one besides the SKU.
    pub listing: Option<String>,
    /// The SKU, if the payload names one.
    pub sku: Option<String>,
    /// Units: positive, except for an adjustment, which may be negative.
    pub quantity: i64,
    /// The ledger's location; `None` for the channel's own.
    pub location: Option<String>,
    /// The destination of a transfer.
    pub to_location: Option<String>,
    /// The channel's reference for it.
    pub reference: Option<String>,
    /// True if it ships an order of the channel itself. Such an order is committed at the location that the channel's
    /// orders draw from, wherever the goods were.
    pub own_order: bool,
    /// When, by the channel's clock.
    pub version: u64,
}

/// Movements that were requested together.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MovementsV1 {
    /// True to book all or none.
    pub atomic: bool,
    /// The movements, in order.
    pub movements: Vec<MovementRequestV1>,
}

/// One requested movement.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MovementRequestV1 {
    /// Hash of `id`.
    pub key: Key,
    /// Hash of the other fields.
    pub body: Key,
    /// The caller's id of it. A second movement with the same id changes nothing.
    pub id: String,
    /// The kind.
    pub kind: KindV1,
    /// The SKU.
    pub sku: String,
    /// Units: positive, except for an adjustment, which may be negative.
    pub quantity: i64,
    /// The location.
    pub location: String,
    /// The destination of a transfer.
    pub to_location: Option<String>,
    /// The channel that it came through, if any.
    pub channel: Option<String>,
    /// A reference, such as a purchase order or a transfer.
    pub reference: Option<String>,
    /// The reason.
    pub reason: Option<String>,
    /// When it happened, if that was not now.
    pub occurred_ms: Option<Millis>,
    /// The counted units, for an adjustment to a count. `quantity` is 0 then.
    pub count: Option<CountV1>,
}

/// A count of a SKU at a location.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CountV1 {
    /// Units that are there.
    pub units: i64,
    /// Log index up to which the counter knew the ledger. If stock moved there since, the count is outdated.
    pub index: u64,
}
