//! The data that only an ERP channel and its orders have.
//!
//! An ERP runs the warehouse, and the other channels sell its stock. *Deliveries* are its delivery
//! orders for those sales. The *opening count* is the stock that the ledger starts from. A
//! *dispute* is a difference from the ledger that waits for a person.

pub mod comparison;
pub mod database;
pub mod free;
pub mod master;
pub mod one_sided;
pub mod order;

use serde::{Deserialize, Serialize};

use crate::Millis;
use crate::erp::database::ErpDatabase;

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
