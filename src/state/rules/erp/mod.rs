//! An ERP runs the warehouse: goods are received, counted and shipped there, and the other channels sell them.
//!
//! | module | holds |
//! | --- | --- |
//! | `master` | sets levels to the stock of an ERP that gets no pushes |
//! | `pending` | the shipments that such an ERP has not booked yet |
//! | `inherited` | finds those from before a level followed |
//! | `comparison` | compares the stock of any other ERP with the ledger's, and takes its counts |
//! | `free` | takes units off sale that the ERP does not call free, and announces its purchase orders |
//! | `order` | what an ERP says about an order besides its lines: its shipments, and whose copy it is |
//! | `delivery` | the deliveries that orders of other channels need in the ERP |
//! | `one_sided` | shipments and cancellations that only the ERP or only the shop has |
//! | `database` | notices that the ERP was restored, and keeps the progress of a resync |

mod comparison;
mod database;
mod delivery;
mod free;
mod inherited;
mod master;
mod one_sided;
mod order;
mod pending;

pub use crate::ledger::{ErpLevel, FreeStock, OpenMove, OrderedAmount};
pub use comparison::DifferenceCause;
pub use database::ErpDatabase;
pub use free::BlockReason;
pub use one_sided::{OneSided, OneSidedUnits};
pub use records::erp::ErpChannel;
pub use records::erp::master::Followed;
pub use types::erp::{
    DatabaseEvent, DatabaseStage, DeliveryLine, DeliveryReport, ErpFact, ErpImage, ErpOrder,
    ErpOrigin, LineLocation, LineRemainders, OnHand, OrderDelivery, OrderMove, RecordMark,
    RecordMarks,
};
