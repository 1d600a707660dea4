//! The requests of a shop that asks for units before it takes a payment.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use crate::Millis;
use serde::{Deserialize, Serialize};

use crate::order::UnpaidLine;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckoutRequest {
    /// When it was made, by the channel's clock.
    pub at: Millis,
    pub step: CheckoutStep,
}

/// The content of a [`CheckoutRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CheckoutStep {
    /// Replaces the hold of the order with this id: all units or none.
    Hold(String, Cart),
    /// Ends the hold of the order with this id.
    Release(String),
    /// Reports on the shop itself.
    Status(ShopStatus),
}

/// The units that a buyer is about to pay for.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Cart {
    /// The duration of the hold.
    pub for_ms: Millis,
    pub lines: Vec<CartLine>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct CartLine {
    /// The item and its quantity.
    pub units: UnpaidLine,
    /// True if the shop sells the item on backorder.
    pub is_backorder: bool,
}

/// A shop's report on itself.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShopStatus {
    /// False if a person has switched the protection off.
    pub is_active: bool,
    /// True if it reports each change at once.
    pub sends_events: bool,
    /// Its running total of checkouts that proceeded without a response.
    pub unchecked: u64,
    /// The version of its plugin. The plugin of release 0.4 reports none.
    #[serde(with = "formats::since_5")]
    pub plugin: Option<PluginVersion>,
}

/// The major, minor and patch number of a shop's plugin.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PluginVersion(u32, u32, u32);

impl PluginVersion {
    /// Parses three numbers, as in `1.10.0`.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let mut numbers = text.splitn(3, '.').map(|number| number.parse::<u32>().ok());
        Some(Self(numbers.next()??, numbers.next()??, numbers.next()??))
    }
}

impl fmt::Display for PluginVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", self.0, self.1, self.2)
    }
}
