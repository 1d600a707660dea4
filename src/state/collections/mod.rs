//! Containers of the replicated data. They know nothing of stock.

pub mod buckets;
pub(crate) mod bytes;
pub mod dedup;
pub mod packed;
pub(crate) mod ranks;
