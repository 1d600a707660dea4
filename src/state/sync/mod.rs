//! The rules that keep listings at their targets: pushes, their owners, and drift.

pub mod drift;
pub(crate) mod dues;
pub mod held;
pub(crate) mod owners;
pub(crate) mod pushes;
pub mod writers;
