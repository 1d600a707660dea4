//! The kinds of stock movement, and their urgency.

use alloc::string::String;

use crate::Millis;
use crate::limits::QUANTITY_MAX;
use crate::limits::{WINDOW_ADJUSTMENT_MS, WINDOW_RETURN_MS, WINDOW_SALE_MS};
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum MovementKind {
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
    /// Incoming ± q.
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

impl MovementKind {
    /// The kinds that a request may name, by their names in the API.
    pub const NAMES: [(&'static str, Self); 8] = [
        ("sale", Self::Sale),
        ("cancellation", Self::Cancellation),
        ("fulfilment", Self::Fulfilment),
        ("return", Self::Return),
        ("receipt", Self::Receipt),
        ("incoming", Self::Incoming),
        ("transfer", Self::Transfer),
        ("adjustment", Self::Adjustment),
    ];

    /// The name that the API uses.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Hold => "hold",
            Self::Release => "release",
            Self::Grant => "grant",
            Self::Surrender => "surrender",
            other => {
                Self::NAMES.iter().find(|(_, kind)| *kind == other).map_or("", |(name, _)| name)
            }
        }
    }

    /// Returns true if it moves physical stock. A kit has none.
    #[must_use]
    pub const fn is_physical(self) -> bool {
        matches!(self, Self::Receipt | Self::Incoming | Self::Transfer | Self::Adjustment)
    }

    /// Returns true if it changes the quantity on hand.
    #[must_use]
    pub const fn changes_on_hand(self) -> bool {
        self.on_hand_sign().is_some()
    }

    /// The factor of its quantity in the units on hand; `None` if it leaves them as they are.
    #[must_use]
    pub const fn on_hand_sign(self) -> Option<i64> {
        match self {
            Self::Fulfilment | Self::Transfer => Some(-1),
            Self::Return | Self::Receipt | Self::Adjustment => Some(1),
            _ => None,
        }
    }

    /// How urgently the channels must show it.
    #[must_use]
    pub const fn class(self) -> Class {
        match self {
            Self::Sale | Self::Hold | Self::Grant => Class::Sale,
            Self::Cancellation | Self::Return | Self::Release | Self::Surrender => Class::Return,
            // A receipt may be of thousands of SKUs at once. If it is late, that costs sales, never an oversell.
            Self::Receipt
            | Self::Fulfilment
            | Self::Incoming
            | Self::Transfer
            | Self::Adjustment => Class::Adjustment,
        }
    }
}

/// How urgent a change is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Class {
    /// Units were sold or reserved: other channels must not sell them too.
    Sale,
    /// Units were given back, or shares changed.
    Return,
    /// Stock was received, counted or moved.
    Adjustment,
}

impl Class {
    /// All classes with their names, most urgent first.
    pub const ALL: [(Self, &'static str); 3] =
        [(Self::Sale, "sale"), (Self::Return, "return"), (Self::Adjustment, "adjustment")];

    /// How long the channels may show the old quantity.
    #[must_use]
    pub const fn window_ms(self) -> Millis {
        match self {
            Self::Sale => WINDOW_SALE_MS,
            Self::Return => WINDOW_RETURN_MS,
            Self::Adjustment => WINDOW_ADJUSTMENT_MS,
        }
    }
}

/// Stock that moved outside of any order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StockMove {
    /// The channel's own id of the movement. If it comes twice, it moves stock once.
    pub id: String,
    pub kind: MovementKind,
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
    /// True if a count in an ERP that is polled found this difference, which may be 0. The ledger then
    /// takes the ERP's quantity in its place.
    #[serde(with = "formats::since_3")]
    pub is_count: bool,
}

impl StockMove {
    /// The id of the sale that is booked with a shipment whose units no order has committed.
    #[must_use]
    pub fn sale_id(shipment: &str) -> String {
        alloc::format!("{shipment}/sold")
    }
}

/// Returns true if a movement of this kind may have this quantity.
#[must_use]
pub const fn is_quantity(kind: MovementKind, quantity: i64) -> bool {
    let lowest = if matches!(kind, MovementKind::Adjustment) { -QUANTITY_MAX } else { 1 };
    quantity != 0 && quantity >= lowest && quantity <= QUANTITY_MAX
}
