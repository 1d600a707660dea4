//! Tests of nodes with a simple counter, over real sockets and real disks. They form one program, because compiling
//! the consensus library for each test takes longer than most tests run. `flood.rs` and `hostile.rs` are separate programs:
//! they measure the memory and the log of their whole process.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

#[path = "../common/mod.rs"]
mod common;

mod backed_up;
mod catching_up;
mod counter;
mod disks;
mod drained;
mod durable;
mod faults;
mod peers;
mod rate;
mod redial;
mod removed;
mod replaced;
mod slow;
mod stored;
