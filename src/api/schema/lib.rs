//! The requests and answers of the admin API, which the node and the command line share.
//!
//! | module | holds |
//! | --- | --- |
//! | `stock`, `locations`, `movements`, `orders`, `reservations`, `reorder`, `report`, `export` | the ledger |
//! | `changes`, `feeds` | files, their previews and their undo |
//! | `stocktakes` | counts that a team collects |
//! | `documents` | purchase orders and transfers |
//! | `channels`, `catalogue`, `mapping`, `explain`, `off_sale`, `checkout`, `channel_test` | channels and what they show |
//! | `conditions`, `attention` | the codes of everything that can be wrong; the list of it |
//! | `errors` | the codes of errors, and their wording for merchants |
//! | `labels` | the names that merchants see for settings |
//! | `audits` | checks of the channels against the ledger |
//! | `queue` | topics, messages and dead letters |
//! | `cluster`, `joining`, `rotation`, `access` | members, their health and their check; invitations; new keys; tokens and people |
//! | `totp` | two-step sign-in |
//! | `credentials` | the list of all access |
//! | `settings` | mail, chats, backups and tokens that the cluster keeps |
//! | `page`, `problem`, `open_enum` | shared: lists; errors; kinds and statuses |
//!
//! The names of the types and their doc comments are part of the `OpenAPI` document.
//!
//! The command line also talks to nodes of the release before its own, and of later ones. Three rules keep that working:
//!
//! * A new field of an answer is an `Option` or has a default, because an earlier node does not send it.
//! * A new field of a request is skipped while it is not set, because an earlier node refuses it.
//! * A kind or a status is an [`OpenEnum`], because a later node may know more values. It needs a row in
//!   `src/api/openapi/constraints.rs`, which adds the known values to its schema.
#![forbid(unsafe_code)]

pub mod access;
pub mod attention;
pub mod audits;
pub mod catalogue;
pub mod changes;
pub mod channel_test;
pub mod channels;
pub mod checkout;
pub mod cluster;
pub mod conditions;
pub mod connect;
pub mod credentials;
pub mod documents;
pub mod errors;
pub mod explain;
pub mod export;
pub mod feeds;
pub mod joining;
pub mod labels;
pub mod locations;
pub mod manage;
pub mod mapping;
pub mod movements;
pub mod off_sale;
mod open_enum;
pub mod orders;
pub mod page;
pub mod problem;
pub mod queue;
pub mod reorder;
pub mod report;
pub mod reservations;
pub mod rotation;
pub mod settings;
pub mod stock;
pub mod stocktakes;
pub mod totp;

use open_enum::named_enum;
pub use open_enum::{Named, OpenEnum};
