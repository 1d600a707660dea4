//! Delivery orders in an ERP, for the sales of other channels.

use alloc::string::String;
use alloc::vec::Vec;

use crate::Amount;
use serde::{Deserialize, Serialize};

/// The delivery of an order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderDelivery {
    /// Its name in the ERP, which no other delivery can have there.
    pub name: String,
    /// Units that were shipped before the order got a delivery. They are left out.
    pub before: Vec<DeliveryLine>,
    /// The units that it must have.
    pub due: Vec<DeliveryLine>,
    /// The units that were carried out. Changes by the warehouse stay while these equal the due ones.
    pub sent: Vec<DeliveryLine>,
    /// Why the rest waits for a person.
    pub waits: Option<String>,
}

/// The units of a SKU that leave one location.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeliveryLine {
    /// The SKU, which is no kit.
    pub sku: String,
    /// The ledger's location.
    pub location: String,
    /// Units that are ordered and not cancelled, with the shipped ones; -1 if it is not known how many the ERP has.
    pub wanted: Amount,
    /// Units that were shipped.
    pub shipped: Amount,
}

/// The outcome of the work on a delivery.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeliveryReport {
    /// The channel of the order.
    pub channel: String,
    /// The channel's id of the order.
    pub order: String,
    /// The units that were due.
    pub due: Vec<DeliveryLine>,
    /// The units that were carried out; none if the ERP has no such delivery, so that it is made.
    pub sent: Vec<DeliveryLine>,
    /// Why the rest waits for a person.
    pub waits: Option<String>,
}

impl OrderDelivery {
    /// The names of all deliveries begin with this.
    pub const PREFIX: &str = "stockraft/";

    /// The channel and the id of the order that a delivery's name stands for.
    #[must_use]
    pub fn order_of(name: &str) -> Option<(&str, &str)> {
        let (channel, order) = name.strip_prefix(Self::PREFIX)?.split_once('/')?;
        Some((channel, order.split('~').next()?))
    }

    /// Sets the due units. A node may have carried out the former ones without a report, so a line that changes counts
    /// as not sent, even if it changes back.
    pub fn change(&mut self, due: Vec<DeliveryLine>) {
        for previous in core::mem::replace(&mut self.due, due) {
            if previous.among(&self.due).is_none_or(|line| line.wanted != previous.wanted) {
                let shipped = previous.among(&self.sent).map_or(Amount::ZERO, |line| line.shipped);
                self.sent.retain(|line| !line.is_like(&previous));
                self.sent.push(DeliveryLine { wanted: -Amount::ONE, shipped, ..previous });
            }
        }
        // Any news of the sale may end the wait.
        self.waits = None;
    }

    /// Returns true if a node has to work on it.
    #[must_use]
    pub fn is_due(&self) -> bool {
        self.due != self.sent && self.waits.is_none()
    }
}

impl DeliveryLine {
    fn is_like(&self, other: &Self) -> bool {
        (&self.sku, &self.location) == (&other.sku, &other.location)
    }

    /// The line with the same SKU and location.
    #[must_use]
    pub fn among<'a>(&self, lines: &'a [Self]) -> Option<&'a Self> {
        lines.iter().find(|line| line.is_like(self))
    }
}
