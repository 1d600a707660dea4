//! The commands of the binary. `ARCHITECTURE.md` lists the crates that they use.
#![forbid(unsafe_code)]

pub mod cli;
