//! The simulated marketplaces from outside, over real sockets.

#![expect(
    clippy::indexing_slicing,
    clippy::unwrap_used,
    reason = "clippy knows the tests themselves, and not the functions that they share"
)]

mod common;
mod shopify;
mod shops;
mod sqs;
