//! The stored types that connectors, files and the config produce, and that the state's rules consume.
//!
//! This crate does not depend on the state, so a changed rule does not rebuild its users. Old logs still replay through its functions,
//! so their results must not change. Fields and variants are only ever appended, because their order is their encoding. A new one
//! needs a mark of its format: see [`formats`].
//!
//! | module | holds |
//! | --- | --- |
//! | [`fact`] | the events that channels report |
//! | [`order`], [`movement`], [`catalogue`], [`erp`], [`quota`], [`kit`] | the contents of these events |
//! | [`checkout`] | a shop's request for units |
//! | [`channel`], [`policy`] | the settings of channels and of allocation |
//! | [`errors`] | the codes and stored texts of errors |
//! | [`text`] | the normal form of SKUs and names |
#![no_std]
#![forbid(unsafe_code)]
#![deny(clippy::float_arithmetic)]

extern crate alloc;

pub mod catalogue;
pub mod channel;
pub mod checkout;
pub mod erp;
pub mod errors;
pub mod fact;
pub mod kit;
pub mod movement;
pub mod order;
pub mod policy;
pub mod quota;
pub mod text;

pub use primitives::{Amount, Key, Millis, limits};
