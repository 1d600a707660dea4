//! The rules of release 0.1: log entries and snapshots of format 1 are replayed by them, on every node alike.
//!
//! This is the `state` of that release, without its tests and without what a replay does not reach.
//! Never change it: nodes that replay the same entries by other rules come to other states.
//! Delete it, and what uses it, once no node, backup or log of format 1 is left.
#![no_std]
#![allow(rustdoc::private_intra_doc_links, reason = "its modules are for the replay alone")]

extern crate alloc;

mod allocation;
mod answers;
mod booking;
mod buckets;
mod bytes;
pub mod channel;
mod command;
mod data;
mod dedup;
mod drift;
mod dues;
mod escrow;
mod facts;
mod few;
mod kits;
mod leaving;
mod ledger;
mod limits;
mod listing;
mod machine;
mod mapping;
mod names;
mod notices;
mod order;
mod origin;
mod owners;
mod packed;
mod policy;
mod pushes;
mod queue;
mod reply;
mod request;
mod reservation;
mod setup;
mod shares;
mod velocity;

pub use command::CommandV1;
pub use data::DataV1;
pub use ledger::{LevelV1, StockV1};
pub use listing::ListingV1;
pub use machine::{StampV1, StateV1};
pub use reply::{BodyV1, ConfirmedV1, EffectsV1};

use data::ReloadV1;
use few::FewV1;
use packed::PackedV1;
use reply::{MovementOutcomeV1, ReplyV1};
/// What something is called: a SKU, a location, a channel, an order. Up to 23 bytes lie in place; a longer one is
/// shared by its clones.
use smol_str::SmolStr as Id;

/// Milliseconds since the Unix epoch, as agreed by the cluster.
type Millis = u64;
/// The number of a node; unique, never reused.
type NodeId = u64;
/// A 128-bit hash made outside this room, which never hashes.
type Key = [u8; 16];
