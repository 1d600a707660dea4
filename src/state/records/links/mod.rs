//! The links between the channels' items and the ledger's SKUs.

pub mod catalogue;
pub mod names;
