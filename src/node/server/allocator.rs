//! The allocator of the binary. It is declared here because `cargo install` does not optimise the crate of the commands.

/// Most values are made on one thread and freed on another, which takes glibc a sixth of a busy node's time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
