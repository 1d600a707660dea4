//! The tests of the state, as one program. Each module begins with the promise that it checks.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

mod access;
mod actions;
mod alarms;
mod areas;
mod audits;
mod busy_edits;
mod changes;
mod checkouts;
mod common;
mod connected;
mod costs;
mod counts;
mod edits;
mod evidence;
mod exposure;
mod first_counts;
mod fractions;
mod free_stock;
mod kit_shares;
mod locations;
mod masters;
mod messages;
mod oversells;
mod past;
mod properties;
mod queue;
mod rules;
mod scripts;
mod shipments;
mod shops;
mod spellings;
mod summaries;
mod test_pushes;
mod warehouses;

/// The node's allocator. With glibc's, these tests spend a quarter of their time in page faults.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
