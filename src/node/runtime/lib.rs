//! Access to the machine, for all crates that act.
//!
//! | module | job |
//! | --- | --- |
//! | `backoff` | computes the delays between retries |
//! | [`clock`] | reads the wall clock, and writes times |
//! | [`http`] | opens connections for all HTTP clients |
//! | [`reach`] | keeps a request out of this machine's own network |
//! | [`task`] | starts tasks |
//! | [`terminal`] | prints lines, and waits for signals |
//! | [`text`] | encodes parts of URLs, and forms plurals |
//! | `token_bucket` | counts the calls that a rate limit allows |
#![forbid(unsafe_code)]

mod backoff;
pub mod clock;
pub mod http;
pub mod reach;
pub mod task;
pub mod terminal;
pub mod text;
mod token_bucket;

pub use backoff::Backoff;
pub use token_bucket::TokenBucket;
