//! The requests and answers of the admin API, which the node and the command line share.
//!
//! | module | holds |
//! | --- | --- |
//! | `stock`, `movements`, `orders`, `reservations`, `reorder`, `export` | the ledger |
//! | `changes`, `feeds` | files, their previews and their undo |
//! | `channels`, `catalogue`, `mapping`, `explain` | channels and what they show |
//! | `attention` | everything that waits for a person |
//! | `queue` | topics, messages and dead letters |
//! | `cluster`, `joining`, `access` | members, their health and their check; invitations; tokens |
//! | `page` | shared: lists |
//!
//! The names of the types and their doc comments are part of the `OpenAPI` document.
//!
//! The command line also talks to nodes of the release before its own, and of later ones. Three rules keep that working:
//!
//! * A new field of an answer is an `Option` or has a default, because an earlier node does not send it.
//! * A new field of a request is skipped while it is not set, because an earlier node refuses it.
//! * A word in an answer, such as a status, is a `String`, because a later node may know more words.
#![forbid(unsafe_code)]
#![expect(
    missing_docs,
    reason = "a doc comment is published in the OpenAPI document, and many fields need none"
)]

pub mod access;
pub mod attention;
pub mod catalogue;
pub mod changes;
pub mod channels;
pub mod cluster;
pub mod connect;
pub mod explain;
pub mod export;
pub mod feeds;
pub mod joining;
pub mod manage;
pub mod mapping;
pub mod movements;
pub mod orders;
pub mod page;
pub mod queue;
pub mod reorder;
pub mod reservations;
pub mod stock;
