//! Starts nodes as processes and sends requests to them. The demo uses this crate, and the test kit builds on it.
//!
//! | module | job |
//! | --- | --- |
//! | `node` | a node's config, process and API |
//! | [`http`] | the HTTP client |
//! | [`ledger`] | the units of each order line |
//! | [`checkout`] | a shop's checkout |
//!
//! No node outlives its starter. A node's standard input is a pipe whose other end the starter holds, and the node
//! stops when the pipe closes, however the starter ends.
// The demo must report a failure and stop its nodes, so this crate returns its errors.
#![deny(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
#![allow(clippy::indexing_slicing, reason = "a missing key of a JSON value reads as null")]
#![allow(clippy::must_use_candidate, reason = "a request is often sent only for its effect")]

pub mod checkout;
pub mod http;
pub mod ledger;
mod node;

pub use node::{
    Node, PATIENCE, StartError, Token, isolated, leader_of, try_found, try_write_private, within,
};
