//! Stands in for the crate `runtime`: the same pure modules and clock, and an [`http`] that replaces the network.

#[path = "../../../../src/node/runtime/backoff.rs"]
mod backoff;
#[path = "../../../../src/node/runtime/clock.rs"]
pub mod clock;
pub mod http;
#[path = "../../../../src/node/runtime/text.rs"]
pub mod text;
#[path = "../../../../src/node/runtime/token_bucket.rs"]
mod token_bucket;

pub use backoff::Backoff;
pub use token_bucket::TokenBucket;
