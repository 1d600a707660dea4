//! Stands in for the crate `base`: the same clock, and an [`http`] that replaces the network.

#[path = "../../../../src/base/clock.rs"]
pub mod clock;
pub mod http;
