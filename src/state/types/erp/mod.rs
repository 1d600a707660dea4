//! The facts that an ERP reports, and the delivery orders that it is sent.

mod database;
mod delivery;
mod order;
mod stock;

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

use crate::Millis;
use serde::{Deserialize, Serialize};

use crate::order::{LineImage, OrderTraits};

pub use database::{DatabaseEvent, DatabaseStage, RecordMark, RecordMarks};
pub use delivery::{DeliveryLine, DeliveryReport, OrderDelivery};
pub use order::{ErpImage, ErpOrder, ErpOrigin, LineLocation, LineRemainders, OrderMove};
pub use stock::{FreeStock, OnHand, OpenMove, OrderedAmount};

/// An event that only an ERP reports.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ErpFact {
    /// The image of an order that is [marked](ErpOrigin) as a copy.
    Copy {
        /// The ERP's id of the order.
        order: String,
        /// Grows with each change of the order.
        version: u64,
        /// True if these are all its lines.
        whole: bool,
        lines: Vec<LineImage>,
        /// The order's other details.
        traits: Box<OrderTraits>,
    },
    /// Quantities that a poll has read, after the movements that it found.
    OnHand {
        /// When the poll began.
        began: Millis,
        rows: Vec<OnHand>,
    },
    /// Whether orders become delivery orders, according to the config of the polling node.
    Delivers(bool),
    /// A node has worked on the delivery of an order.
    Delivered(DeliveryReport),
    /// A movement had a part of a unit, which the ledger lacks.
    Rounded {
        /// An id of its own, which the same movement always has.
        id: String,
        /// The ERP's id of the product.
        listing: String,
        /// The product's code in the ERP.
        sku: Option<String>,
        /// The ledger's location.
        location: String,
        /// True if the goods arrived there. Otherwise they left.
        is_arrival: bool,
    },
    /// A whole poll had no quantity for these levels, by SKU and location, although they follow the ERP.
    Unreported(Vec<(String, String)>),
    /// A node has checked the ERP's database, or worked on its resync.
    Database {
        /// The time of the last resync when the node began. The event is void after another resync.
        resynced: Millis,
        event: DatabaseEvent,
    },
}
