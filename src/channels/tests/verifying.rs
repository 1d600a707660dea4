//! The tests of signatures. They form one program, which is built and linked once.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

mod support;

mod signature_faults;
mod signature_rules;
mod signature_sns;
mod signatures;
