//! The rules of the state machine, by area. The crate `state` calls them, and [`records`] has the records that they change.
//!
//! Each area adds its methods to [`Engine`]. It can read all [`Data`], and its `owned.rs` lists the tables that only it can write.
//!
//! The areas are layers, listed from top to bottom. **An area calls only those below it.** So a sale runs in one direction: `facts`,
//! `order`, `stock`, `allocation`, `listings`. A lower area returns what has changed, or marks it in the command's [`Work`](machine::Work).
//! At the end of the command, `machine::steps` passes these marks to the areas above.
//!
//! | area | holds |
//! | --- | --- |
//! | [`people`] | people, their roles, invitations and sessions |
//! | [`machine`] | the timers and updates around each command; loading, restoring, invariants; the cluster itself |
//! | [`notices`] | events and errors that a person should see |
//! | [`changes`] | imports, receipts, mappings, policies and merges with their undo; feeds |
//! | [`channel`] | channels: definition, connection, closing and removal |
//! | [`audit`] | checks of channels against the ledger, and their findings |
//! | `facts` | the rules for events that channels report |
//! | [`links`] | catalogues of channels, and the links of their listings to SKUs |
//! | [`sync`] | pushes and readings, the nodes that send them, and the answers to drift |
//! | [`erp`] | the stock, orders and delivery orders of an ERP |
//! | [`skus`] | texts, barcodes, costs and status of SKUs; the search |
//! | [`order`] | stores orders; sales that several channels report |
//! | [`messages`] | publishes the levels and orders that a command changed |
//! | [`stock`] | movements; counts, requests, reservations, quotas and returns |
//! | [`locations`] | kinds of locations, and the read-only ones that mirror another system |
//! | [`allocation`] | the quantity that a listing may show |
//! | `listings` | the record of a listing: the quantity that is expected, and the question about it |
//! | [`names`] | spellings and former names; the SKUs behind the ids of channels |
//! | `lookup` | read-only questions that several areas ask |
//! | `engine` | [`Engine`], the replicated [`Data`], its indexes, and the ownership of tables |
//!
//! These calls point upwards. Most of them write a table of the higher area at once, because later steps of the same command may read it.
//!
//! | call | reason |
//! | --- | --- |
//! | `facts` → `changes` | an ERP's receipt is remembered, so that a file does not record it again |
//! | `links` → `channel` | a channel that is being removed goes with its last listing |
//! | `sync` → `changes` | an answer to a question is kept as a change, which can be undone |
//! | `sync` → `channel` | the end of a poll advances a new connection |
//! | `sync` → `links` | a refused push has the listing fetched again |
//! | `stock` → `changes` | movements update documents, remembered receipts, and the undo of a count |
//! | `stock` → `channel` | movements and counts update the backlog of a new connection |
//! | `stock` → `erp` | movements and counts update the comparison with an ERP |
//! | `allocation` → `erp` | the walk over all SKUs also ends the levels of removed ERPs |
//!
//! The test `areas` in `src/state/tests` compares the code with both tables.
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
mod engine;
pub mod erp;
mod facts;
pub mod links;
mod listings;
pub mod locations;
mod lookup;
pub mod machine;
pub mod messages;
pub mod names;
pub mod notices;
pub mod order;
pub mod people;
pub mod skus;
pub mod stock;
pub mod sync;

pub use queue;
pub use types::{
    Amount, Id, Key, Millis, NodeId, Packed, PackedMap, PackedRef, Stamp, Visitor, collections,
    limits,
};

pub use command::Command;
pub use command::reply::{Effects, MovementOutcome, Reply};
pub use engine::Engine;
pub use engine::data::{Data, Reload};
pub use engine::dues::ListingCounts;
pub use records::command;
pub use records::ledger;
pub use records::listing;
