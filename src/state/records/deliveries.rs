//! Deliveries that need further work: dead letters, and orders that must be fetched.
//!
//! A *delivery* is one webhook or polled record. It may only say that an order has changed, so a
//! node must fetch the order. A *copy* is an order that repeats another channel's order.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::fact::Fact;

use crate::Millis;

/// An order that must be fetched.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reload {
    /// Log index of the newest delivery that asked for it.
    pub requested: u64,
    /// When the order changed, by the channel's clock; 0 if unknown.
    pub version: Millis,
    /// When it was first requested.
    pub since: Millis,
    /// True if only a copy has named its number, so that the channel may not have it.
    #[serde(with = "formats::since_4")]
    pub is_guess: bool,
    /// The facts of a cancellation, which wait for its reason.
    #[serde(with = "formats::since_5")]
    pub deferred: Vec<Fact>,
}

/// A delivery that could not be applied. It stays in the list until somebody looks at it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeadLetter {
    pub reason: String,
    pub channel: String,
    /// The sender's name for the kind of delivery.
    pub topic: String,
    /// The delivery's id.
    pub delivery: String,
    /// When a node received it.
    pub received: Millis,
    /// When it became a dead letter.
    pub time: Millis,
    pub attempts: u32,
}
