//! Links between the channels' listings and the ledger's SKUs.

pub mod catalogue;
pub(crate) mod mapping;
pub mod names;
