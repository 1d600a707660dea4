//! The building blocks of the replicated state.
//!
//! | module | holds |
//! | --- | --- |
//! | [`collections`] | containers that are compact and cheap to clone |
//! | `amount` | exact quantities with a part of a unit |
//! | [`limits`] | all bounds |
#![no_std]
#![forbid(unsafe_code)]
#![deny(clippy::float_arithmetic)]

extern crate alloc;

mod amount;
pub mod collections;
pub mod limits;

/// The name or id of a SKU, a location, a channel or an order. Up to 23 bytes are stored in place; a longer text is
/// shared by its clones.
pub use smol_str::SmolStr as Id;

pub use amount::Amount;
pub use collections::Visitor;
pub use collections::packed::{Packed, PackedMap, PackedRef};

/// Milliseconds: a duration, or a time since the Unix epoch. A time is cluster time unless its comment names another
/// clock. The leader stamps cluster time on each log entry.
pub type Millis = u64;
/// The number of a node. It is unique and never reused.
pub type NodeId = u64;
/// A 128-bit hash that the caller computes. The state never hashes.
pub type Key = [u8; 16];

/// The position of a command in the log, and its cluster time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stamp {
    /// Log index.
    pub index: u64,
    /// Cluster time.
    pub now: Millis,
}
