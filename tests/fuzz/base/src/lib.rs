//! Stands in for the crate `base`: the same pure modules and clock, and an [`http`] that replaces the network.

#[path = "../../../../src/base/backoff.rs"]
mod backoff;
#[path = "../../../../src/base/clock.rs"]
pub mod clock;
pub mod http;
#[path = "../../../../src/base/text.rs"]
pub mod text;

pub use backoff::Backoff;
