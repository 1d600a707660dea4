//! The values that the state shares with connectors, files and the config, and the collections that it is built from.
//!
//! This crate does not depend on the rules, so a changed rule does not rebuild its users. Fields and variants are only ever appended,
//! because their order is their encoding. A new one needs a mark of its format: see [`formats`].
//!
//! | module | holds |
//! | --- | --- |
//! | [`fact`] | the events that channels report |
//! | [`order`], [`movement`], [`catalogue`], [`erp`], [`quota`], [`kit`] | the contents of these events |
//! | [`checkout`] | a shop's request for units |
//! | [`channel`], [`policy`] | the settings of channels and of allocation |
//! | [`errors`] | the codes and stored texts of errors |
//! | [`text`] | the normal form of SKUs and names |
//! | [`Amount`] | exact quantities with a part of a unit |
//! | [`collections`] | containers that are compact and cheap to clone |
//! | [`limits`] | all bounds |
#![no_std]
#![forbid(unsafe_code)]
#![deny(clippy::float_arithmetic)]

extern crate alloc;

mod amount;
pub mod catalogue;
pub mod channel;
pub mod checkout;
pub mod collections;
pub mod erp;
pub mod errors;
pub mod fact;
pub mod kit;
pub mod limits;
pub mod movement;
pub mod order;
pub mod policy;
pub mod quota;
pub mod text;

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
