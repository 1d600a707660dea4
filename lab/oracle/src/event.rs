//! The judge's input: stock that was received, and what the marketplaces did.

use std::fmt;

use crate::Units;

/// One SKU at one location of the ledger, with its own stock.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct JudgedItem {
    /// The SKU.
    pub sku: String,
    /// The location in the ledger.
    pub location: String,
}

impl JudgedItem {
    /// A SKU at a location.
    #[must_use]
    pub fn new(sku: &str, location: &str) -> Self {
        Self { sku: sku.into(), location: location.into() }
    }
}

impl fmt::Display for JudgedItem {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "{} at {}", self.sku, self.location)
    }
}

/// An event for one item. Channels have the names that were given to [`Judge::new`](crate::Judge::new).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StockEvent {
    /// Stock was received.
    Received {
        /// The number of units.
        units: Units,
    },
    /// Stock was counted or corrected.
    Adjusted {
        /// The difference in units. Negative if there are fewer.
        units: Units,
    },
    /// A marketplace accepted an order and lowered its own offer.
    Sold {
        /// The channel.
        channel: String,
        /// The number of units.
        units: Units,
        /// True if a webhook about it reaches the hub.
        is_told: bool,
    },
    /// An order was cancelled before it was shipped, or was returned.
    Cancelled {
        /// The channel.
        channel: String,
        /// The number of units.
        units: Units,
        /// True if the marketplace raised its own offer.
        is_restocked: bool,
        /// True if a webhook about it reaches the hub.
        is_told: bool,
    },
    /// The marketplace changed an offer on request of an API client.
    Set {
        /// The channel.
        channel: String,
        /// The quantity that it now shows.
        quantity: Units,
    },
    /// A person changed an offer at the marketplace. There is no webhook about it.
    Edited {
        /// The channel.
        channel: String,
        /// The quantity that it now shows.
        quantity: Units,
    },
    /// A push got no answer. The marketplace may have applied it, or may still do so.
    Unanswered {
        /// The channel.
        channel: String,
    },
    /// A customer wanted more units than the offer showed, and bought none.
    TurnedAway {
        /// The channel.
        channel: String,
        /// The units that the customer wanted.
        units: Units,
    },
}
