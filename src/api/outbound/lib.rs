//! Calls to servers that are neither channels nor nodes. The crate `api` decides when to make them.
//!
//! | module | job |
//! | --- | --- |
//! | [`message`] | writes the text of a notification |
//! | [`mail`], [`chat`] | send it |
//! | [`feed`] | fetches the file of a feed from its URL |
#![forbid(unsafe_code)]

pub mod chat;
pub mod feed;
pub mod mail;
pub mod message;
