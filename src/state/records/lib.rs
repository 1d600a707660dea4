//! The stored types of the state: its records, commands and replies, each with the methods that keep its own invariants.
//!
//! No method here sees the whole state. Rules that join several records are in the crate `rules`, in modules of the same names.
//! The order of fields and variants is their encoding: see [`formats`].
//!
//! | module | holds |
//! | --- | --- |
//! | [`command`] | commands, replies and effects |
//! | [`ledger`] | levels and movements |
//! | [`stock`], [`skus`], [`locations`] | the record of a SKU, with its reservations, quotas, kits, texts and earlier names |
//! | [`order`], [`deliveries`] | orders, merged from facts; dead letters |
//! | [`channel`], [`erp`], [`links`] | channels, their catalogues, and the SKUs behind their ids |
//! | [`listing`], [`allocation`], [`sync`] | the quantity that a listing shows, its sales velocity, drifts and checkouts |
//! | [`changes`] | imports, receipts and feeds, with the rows that undo them |
//! | [`messages`] | messages about changed levels and orders |
//! | [`audit`], [`notices`] | findings, events and errors that a person should see |
//! | [`people`], [`access`], [`machine`] | people and sessions; the records of credentials; the cluster's identity, keys and version |
#![no_std]
#![forbid(unsafe_code)]
#![deny(clippy::float_arithmetic)]

extern crate alloc;

pub mod access;
pub mod allocation;
pub mod audit;
pub mod changes;
pub mod channel;
pub mod command;
pub mod deliveries;
pub mod erp;
pub mod ledger;
pub mod links;
pub mod listing;
pub mod locations;
pub mod machine;
pub mod messages;
pub mod notices;
pub mod order;
pub mod people;
pub mod retired;
pub mod skus;
pub mod stock;
pub mod sync;

use types::{
    Amount, Id, Key, Millis, NodeId, Packed, PackedMap, PackedRef, Stamp, Visitor, collections,
    limits,
};
