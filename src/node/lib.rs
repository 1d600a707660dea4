//! The parts of a node: it listens, verifies, stores, proposes and pushes. The crate `state` decides what follows from a
//! webhook, alike on each node.
//!
//! | job | module |
//! | --- | --- |
//! | **a webhook comes in** | |
//! | connections and their limits | [`listen`] |
//! | checks the signature, and answers | [`webhook`] |
//! | reads Amazon's queue | [`sqs`] |
//! | asks channels for orders, and for what webhooks did not tell | [`poll`] |
//! | stores deliveries, and proposes them to the cluster | [`inbox`] |
//! | **the cluster commits** | |
//! | the committed state on this node, its history, and the proof that all nodes have the same | [`replica`] |
//! | the leader's tasks: schedules and measured sales | [`leader`] |
//! | erases buyers' data from the history | [`erasure`] |
//! | the members, and what each knows of the others | [`members`] |
//! | **quantities go out** | |
//! | chooses the next listings, keeps to limits, tries again | [`push`] |
//! | reports a changed default location in the config file | [`place_in_file`] |
//! | **others ask** | |
//! | topics, their endpoints, and the messages that orders publish | [`queue`] |
//! | reservations from this node's quotas | [`escrow`] |
//! | metrics | [`metrics`] |
//! | backups on a schedule | [`backup`] |
//! | finds and repairs damaged files | [`scrub`] |
//! | **shared** | |
//! | moves a channel's work to a node that can do it | [`handover`] |
//! | the cluster's key, and the credentials of connected channels | [`credentials`] |
//! | new keys, and the limits of removed nodes | [`rotation`] |
//! | the cluster's id, and the limits of a restored copy | [`identity`] |
//! | jumps of the machine's clock | [`clock`] |
//! | certificates, their renewal, and the cluster's authority | [`tls`] |
//! | signatures of Amazon's services | `sigv4` |
//! | the cluster and the shop of this crate's tests | `fakes` |
//! | bugs that tests plant, to see whether they are caught | [`planted`] |
//!
//! Modules that run side by side do not know each other. The crate `server` connects them.
#![forbid(unsafe_code)]

pub mod backup;
pub mod clock;
pub mod credentials;
pub mod erasure;
pub mod escrow;
#[cfg(test)]
mod fakes;
pub mod handover;
pub mod identity;
pub mod inbox;
pub mod leader;
pub mod listen;
pub mod members;
pub mod metrics;
pub mod place_in_file;
pub mod planted;
pub mod poll;
pub mod push;
pub mod queue;
pub mod replica;
pub mod rotation;
pub mod scrub;
#[cfg(test)]
mod shop_tests;
mod sigv4;
pub mod sqs;
pub mod tls;
pub mod webhook;
