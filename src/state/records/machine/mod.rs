//! Stored data about the cluster and its tables.
//!
//! | module | holds |
//! | --- | --- |
//! | `answers` | responses, by idempotency key |
//! | `tables`, `summaries` | the usage of tables, and summaries of evicted entries |
//! | `identity`, `trust` | the id of the cluster, its invitations and its key rotation |
//! | `versions` | the version of the rules that wrote a state |

pub mod answers;
pub mod identity;
pub mod summaries;
pub mod tables;
pub mod trust;
pub mod versions;
