//! Checkouts and unpaid orders that hold units.
//!
//! Before it takes a payment, a shop may request a *hold*, which keeps other listings from selling
//! the cart's units. A *release* ends the hold. The newest request about each order is stored with
//! its response, because requests may repeat or arrive out of order.
//!
//! | module | holds |
//! | --- | --- |
//! | [`protection`] | the heartbeat and counters of a shop that requests holds |

pub mod protection;

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::Millis;
use crate::listing::ListingId;

/// The response to a hold or a release.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CheckoutVerdict {
    /// The units are held.
    Held,
    /// The sale may proceed without a new hold.
    Passed,
    /// The sale must not proceed.
    Refused(Vec<LackingListing>),
    /// The order holds nothing.
    Released,
}

/// A listing of which a cart has too many units.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LackingListing {
    /// The id in the cart.
    pub listing: String,
    /// The units that the cart could have.
    pub available: i64,
}

/// The newest request about an order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkout {
    /// The time of the request, by the shop's clock.
    pub at: Millis,
    /// The hash of its cart; `None` for a release.
    pub cart: Option<u64>,
    /// The response, which a repeated request gets again.
    pub verdict: CheckoutVerdict,
    /// True if the order counts as a prevented oversell.
    pub is_counted: bool,
    /// When this record expires.
    pub retained_until: Millis,
}

impl Checkout {
    /// The verdict on a request that repeats this one or is older; `None` for a new request.
    #[must_use]
    pub fn settles(&self, at: Millis, cart: Option<u64>) -> Option<CheckoutVerdict> {
        let is_repeated = (at, cart) == (self.at, self.cart);
        if !is_repeated && (at > self.at || at == self.at && self.cart.is_some()) {
            return None;
        }
        let stands =
            is_repeated || cart.is_some() && matches!(self.verdict, CheckoutVerdict::Refused(_));
        Some(if stands { self.verdict.clone() } else { CheckoutVerdict::Passed })
    }
}

/// The units that listings hold for one order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChannelHold {
    /// The version of the order that is unpaid.
    pub version: Millis,
    /// When the hold ends at the latest; `Millis::MAX` for lines that were added to a paid order.
    pub until: Millis,
    /// The held units, each with the listing that holds them.
    pub units: Vec<(ListingId, i64)>,
}
