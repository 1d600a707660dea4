//! Starts real nodes as processes, sends requests to them and checks their ledgers: for tests and benchmarks.
//!
//! | module | job |
//! | --- | --- |
//! | `node`, [`http`], [`ledger`], [`checkout`] | from [`driver`]: a node's config and process, the HTTP client, the units of each order line, a shop's checkout |
//! | `testing`, [`cluster`], [`certificates`] | nodes and clusters with the defaults of tests |
//! | [`book`], [`follower`], [`holders`], [`linearizable`], [`told`] | what senders, clients and workers were told, and its check |
//! | [`orders`], [`senders`], [`payloads`], [`issuer`], [`raw`] | webhooks of every kind of channel, and odd requests |
//! | [`clock`], [`damage`], [`links`], [`power`], [`wan`] | faults of clocks, networks and disks |
//! | [`skip`] | skips a test for which this machine lacks something |
//!
//! The functions of the driver return errors, because the demo uses them. All others fail a test by panicking.
#![allow(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    clippy::missing_panics_doc,
    reason = "tests fail by panicking"
)]
#![allow(clippy::must_use_candidate, reason = "a test often sends a request only for its effect")]

pub mod book;
pub mod certificates;
pub mod clock;
pub mod cluster;
pub mod damage;
pub mod follower;
pub mod holders;
pub mod http;
pub mod issuer;
pub mod linearizable;
pub mod links;
mod node;
pub mod orders;
pub mod payloads;
pub mod power;
pub mod raw;
pub mod senders;
pub mod skip;
mod testing;
pub mod told;
pub mod wan;

pub use cluster::{Cluster, agree, found, patient, steady};
pub use driver::{PATIENCE, Token, checkout, ledger, try_found, within};
pub use node::Node;
pub use testing::{
    CHANNEL, READER, SECRET, TOKEN, WRITER, path_with_program, ports, program, random, stockraft,
    unique, unlocked, until, until_true, write_private,
};
