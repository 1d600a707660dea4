//! Shipments and cancellations that only the ERP or only the shop has.
//!
//! A shop's order reaches an ERP as a *delivery*, a delivery order that this program creates, or as
//! a *copy* that a third-party *connector* creates. If the two sides disagree, the stock stays
//! right, but a person must update the other side.

use serde::{Deserialize, Serialize};

use crate::order::Order;

/// The event that only one side of a sale has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OneSided {
    /// The ERP has shipped units that are open in the shop.
    ShippedInErp,
    /// The ERP has shipped, or still ships, units that the shop has cancelled.
    CancelledInShop,
    /// The ERP has cancelled units that are open in the shop.
    CancelledInErp,
}

/// The units about which a shop's order and an ERP disagree.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OneSidedUnits {
    pub event: OneSided,
    /// Above 0. A kit counts as its components, each rounded up.
    pub units: i64,
    /// True if the ERP has a connector's copy, and no delivery. The connector may still report the event.
    pub is_copied: bool,
}

impl Order {
    /// The disagreement between this order and the ERP. `None` while an update of its delivery is
    /// still to be sent.
    #[must_use]
    pub fn one_sided(&self) -> Option<OneSidedUnits> {
        if self.delivery.as_ref().is_none_or(|delivery| delivery.due == delivery.sent) {
            self.unmatched
        } else {
            None
        }
    }
}
