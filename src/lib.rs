//! The binary: it joins the crates of the workspace. `ARCHITECTURE.md` lists them.
//!
//! | module | job |
//! | --- | --- |
//! | [`cli`] | the commands |
//! | [`server`] | starts the parts of a node and its API, and connects them |
#![forbid(unsafe_code)]

pub mod cli;
pub mod server;
