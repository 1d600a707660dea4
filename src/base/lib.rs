//! Access to the machine, for all crates that act.
//!
//! | module | job |
//! | --- | --- |
//! | [`clock`] | reads the wall clock, and writes times |
//! | [`http`] | opens connections for all HTTP clients |
//! | [`task`] | starts tasks |
//! | [`terminal`] | prints lines, and waits for signals |
#![forbid(unsafe_code)]

pub mod clock;
pub mod http;
pub mod task;
pub mod terminal;
