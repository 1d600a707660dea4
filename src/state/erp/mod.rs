//! An ERP runs the warehouse: goods are received, counted and shipped there, and the other channels sell them.
//!
//! | module | holds |
//! | --- | --- |
//! | `comparison` | compares the ERP's stock on hand with the ledger's, and takes its counts |
//! | `free` | takes units off sale that the ERP does not call free, and announces its purchase orders |
//! | `order` | what an ERP says about an order besides its lines: its shipments, and whose copy it is |
//! | `delivery` | the deliveries that orders of other channels need in the ERP |
//! | `one_sided` | shipments and cancellations that only the ERP or only the shop has |
//! | `database` | notices that the ERP was restored, and keeps the progress of a resync |

mod comparison;
mod database;
mod delivery;
mod free;
mod one_sided;
mod order;

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::Millis;
use crate::order::{LineImage, OrderTraits};

pub use crate::ledger::{ErpLevel, FreeStock, OpenMove, OrderedAmount};
pub use comparison::{DifferenceCause, OnHand};
pub use database::{DatabaseEvent, DatabaseStage, ErpDatabase, RecordMark, RecordMarks};
pub use delivery::{DeliveryLine, DeliveryReport, OrderDelivery};
pub use free::BlockReason;
pub use one_sided::{OneSided, OneSidedUnits};
pub use order::{ErpImage, ErpOrder, ErpOrigin, LineLocation, LineRemainders, OrderMove};

/// An event that only an ERP reports.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ErpFact {
    /// The image of an order that is [marked](ErpOrigin) as a copy. It is no
    /// [`Fact::Image`](crate::command::Fact::Image), because release 0.2 would take that for a sale.
    Copy {
        /// The ERP's id of the order.
        order: String,
        /// Grows with each change of the order.
        version: u64,
        /// True if these are all its lines.
        whole: bool,
        /// Its lines.
        lines: Vec<LineImage>,
        /// What else the ERP says about the order.
        traits: Box<OrderTraits>,
    },
    /// Quantities that a poll has read, after the movements that it found.
    OnHand {
        /// When the poll began.
        began: Millis,
        /// The quantities.
        rows: Vec<OnHand>,
    },
    /// The config of the node that polls says whether orders become deliveries.
    Delivers(bool),
    /// A node has worked on the delivery of an order.
    Delivered(DeliveryReport),
    /// A movement had a part of a unit, which the ledger lacks.
    #[serde(rename = "since 4: Rounded")]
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
    /// A whole poll had no quantity for these levels, by SKU and location, although they [follow the ERP](ErpLevel).
    #[serde(rename = "since 4: Unreported")]
    Unreported(Vec<(String, String)>),
    /// A node has checked the ERP's database, or worked on its resync.
    #[serde(rename = "since 4: Database")]
    Database {
        /// [`ErpDatabase::resynced`] when the node began. The event is void after another resync.
        resynced: Millis,
        /// The outcome.
        event: DatabaseEvent,
    },
}

/// The state of a channel that only an ERP has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErpChannel {
    /// True if the orders of the other channels become deliveries there.
    pub delivers: bool,
    /// When a count or a decision last waited for a poll.
    pub poll_at: Millis,
    /// When a person asked to take its quantities as the opening count. The next whole poll ends that.
    pub opening: Option<Millis>,
    /// When a person said that the ledger is right about all differences. Polls end their disputes.
    pub overruled: Millis,
    /// The marks by which a restore is noticed, and the progress of a resync.
    #[serde(with = "formats::since_4")]
    pub database: ErpDatabase,
}
