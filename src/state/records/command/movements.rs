//! Movements that a person or a program requests.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::movement::MovementKind;

use crate::{Key, Millis};

/// Movements that were requested together.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Movements {
    /// True to book all or none.
    pub atomic: bool,
    /// The movements, in order.
    pub movements: Vec<MovementRequest>,
}

/// One requested movement.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MovementRequest {
    /// Hash of `id`.
    pub key: Key,
    /// Hash of the other fields.
    pub body: Key,
    /// The caller's id of it. A second movement with the same id changes nothing.
    pub id: String,
    pub kind: MovementKind,
    pub sku: String,
    /// Units: positive, except for an adjustment, which may be negative.
    pub quantity: i64,
    pub location: String,
    /// The destination of a transfer.
    pub to_location: Option<String>,
    /// The channel that it came through, if any.
    pub channel: Option<String>,
    /// A reference, such as a purchase order or a transfer.
    pub reference: Option<String>,
    pub reason: Option<String>,
    /// When it happened, if that was not now.
    pub occurred_ms: Option<Millis>,
    /// The counted units, for an adjustment to a count. `quantity` is 0 then.
    pub count: Option<StockCount>,
}

impl MovementRequest {
    /// A movement with only the fields that it needs. Its body has the same hash as its id.
    #[must_use]
    pub fn new(
        key: Key,
        id: impl Into<String>,
        kind: MovementKind,
        sku: impl Into<String>,
        quantity: i64,
        location: impl Into<String>,
    ) -> Self {
        Self {
            key,
            body: key,
            id: id.into(),
            kind,
            sku: sku.into(),
            quantity,
            location: location.into(),
            to_location: None,
            channel: None,
            reference: None,
            reason: None,
            occurred_ms: None,
            count: None,
        }
    }
}

/// A count of a SKU at a location.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StockCount {
    /// Units that are there.
    pub units: i64,
    /// Log index up to which the counter knew the ledger. If stock moved there since, the count is outdated.
    pub index: u64,
}
