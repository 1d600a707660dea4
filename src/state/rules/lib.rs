//! The rules of the state machine, by area. The crate `state` calls them, and [`records`] has the records that they change.
//!
//! Each area adds its methods to [`Engine`]. It can read all [`Data`], and its `owned.rs` lists the tables that only it can write.
//!
//! | module | holds |
//! | --- | --- |
//! | [`machine`] | [`Engine`], the replicated [`Data`] and its invariants |
//! | `steps` | the timers and derived updates around each command |
//! | `facts` | the rules for events that channels report |
//! | [`order`] | sales that several channels report, and the index of orders |
//! | [`stock`] | the stock of a SKU; requests, reservations, quotas, kits and pre-orders |
//! | [`locations`] | kinds of locations, and the read-only ones that mirror another system |
//! | [`skus`] | names and barcodes, renames and merges, the search |
//! | [`changes`] | imports, receipts, mappings and policies with their undo; feeds |
//! | [`channel`] | channels: definition, connection, closing and removal |
//! | [`links`] | catalogues of channels, and the SKUs behind their ids |
//! | [`allocation`] | the quantity that a listing may show |
//! | [`sync`] | pushes, the nodes that send them, and drift |
//! | [`erp`] | the stock, orders and delivery orders of an ERP |
//! | [`audit`] | checks of channels against the ledger, and their findings |
//! | [`people`] | people, their roles, invitations and sessions |
//! | [`messages`] | publishes the levels and orders that a command changed |
//! | [`notices`] | events and errors that a person should see |
//!
//! Each area re-exports its stored types. [`command`], [`ledger`] and [`listing`] are modules of `records`.
#![no_std]
#![forbid(unsafe_code)]
#![deny(clippy::float_arithmetic)]

extern crate alloc;

pub mod allocation;
pub mod audit;
pub mod changes;
pub mod channel;
pub mod erp;
mod facts;
pub mod links;
pub mod locations;
pub mod machine;
pub mod messages;
pub mod notices;
pub mod order;
pub mod people;
pub mod skus;
mod steps;
pub mod stock;
pub mod sync;

pub use queue;
pub use types::{
    Amount, Id, Key, Millis, NodeId, Packed, PackedMap, PackedRef, Stamp, Visitor, collections,
    limits,
};

pub use command::Command;
pub use command::reply::{Effects, MovementOutcome, Reply};
pub use machine::Engine;
pub use machine::data::{Data, Reload};
pub use records::command;
pub use records::ledger;
pub use records::listing;
pub use sync::dues::ListingCounts;
