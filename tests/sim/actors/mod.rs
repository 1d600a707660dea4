//! The people and programs that use the simulated cluster.

pub(crate) mod backlog;
pub(crate) mod clients;
pub(crate) mod customers;
pub(crate) mod escrow;
pub(crate) mod heaps;
pub(crate) mod operators;
pub(crate) mod workers;
