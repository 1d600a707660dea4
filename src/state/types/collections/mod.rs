//! Containers of the replicated data. They know nothing of stock.
//!
//! | module | holds |
//! | --- | --- |
//! | `buckets`, `ranks` | a map whose clone copies pointers; an index of sets of its entries |
//! | `dedup` | maps whose entries expire |
//! | `packed` | values that are stored as bytes |
//! | `bytes` | the encoding of bodies |

pub mod buckets;
pub mod bytes;
pub mod dedup;
pub mod packed;
pub mod ranks;

use serde::Serialize;

/// Visits all data in an order that is the same on every node.
pub trait Visitor {
    /// A bucket of a map. `writes` changes whenever the entries may have changed.
    fn bucket<T: Serialize>(&mut self, map: &'static str, n: u128, writes: u64, entries: &T);
    /// Data that is not in buckets.
    fn part<T: Serialize>(&mut self, name: &'static str, part: &T);
}
