//! Tests of a node from outside, with real processes, sockets and files. Each file names a promise.
//!
//! All files form one program, because each program would have to link the whole node.
//! `make test-one IN=node T=kills::` runs one of them. Tests that need the whole machine or an earlier release are separate
//! programs beside this folder.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

mod attacks;
mod audit;
mod channels;
mod cluster;
mod console;
mod imports;
mod operations;
mod orders;
mod queue;
mod reference;
mod released;
mod repository;
mod stock;
mod support;
mod team;
mod webhooks;
