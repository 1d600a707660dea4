//! Promise: a cluster of an earlier release is upgraded node by node while it works, and loses or repeats nothing.
//!
//! These tests run the real program of that release beside this build. `make test-upgrade` builds it and starts them.
//! The *switch* is the first log entry of this build.
//!
//! | module | holds |
//! | --- | --- |
//! | `rolling` | the upgrade as the documentation describes it |
//! | `mishaps` | the wrong program, nodes that were away, kills and backups |
//! | `fleet` | the nodes, and an operator's steps |
//! | `clerk` | receipts and reservations through the API, and their book |
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

mod clerk;
mod fleet;
mod mishaps;
mod rolling;
