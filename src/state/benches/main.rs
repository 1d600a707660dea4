//! The state alone, with large data sets. The first argument names the part to run; the default is `capacity`.
//!
//! | part | measures |
//! | --- | --- |
//! | [`capacity`] | memory and snapshots |
//! | [`allocation`] | targets after a bulk receipt |
//! | [`catalogue`] | the intake of catalogues, and searches |
//! | [`queue`] | a deep topic |
#![expect(clippy::print_stdout, reason = "a benchmark prints its results")]

mod allocation;
mod capacity;
mod catalogue;
// Snapshots are written and read by the code of a node.
#[path = "../../../cluster/src/codec/mod.rs"]
#[expect(dead_code, unreachable_pub, reason = "it is a public module of another crate")]
mod codec;
mod goods;
mod queue;

/// The allocator of a node.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

type Fallible<T> = Result<T, Box<dyn std::error::Error>>;

fn main() -> Fallible<()> {
    match std::env::args().nth(1).as_deref() {
        Some("allocation") => allocation::main(),
        Some("catalogue") => {
            catalogue::main();
            Ok(())
        }
        Some("queue") => queue::main(),
        _ => capacity::main(),
    }
}

/// Resident memory of this process, in bytes.
fn rss() -> Fallible<u64> {
    let statm = std::fs::read_to_string("/proc/self/statm")?;
    let pages: u64 = statm.split(' ').nth(1).ok_or("no resident pages")?.parse()?;
    Ok(pages * 4096)
}
