//! The one binary.
#![forbid(unsafe_code)]

use std::process::ExitCode;

/// Most values are made on one thread and freed on another, which takes glibc a sixth of a busy node's time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    stockraft::cli::main()
}
