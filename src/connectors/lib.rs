//! The kinds of sales channel. Each is one folder, which exports a [`kind::KindSpec`], and one line in [`KINDS`].
//!
//! | in a kind's folder | holds |
//! | --- | --- |
//! | `spec` | its name, keys, checks and capabilities, and the constructors of its clients |
//! | `parser` | its signature and its payloads. Pure: no socket, file or clock |
//! | `source`, `connect` and the rest | the clients of its API |
//!
//! | in `common/` | holds |
//! | --- | --- |
//! | `kind`, `settings` | the description of a kind; the keys of a channel |
//! | `source`, `erp`, `places` | a channel as a source of orders and listings; as an ERP; its warehouses |
//! | `managed` | the stock that a channel keeps for the seller |
//! | `connect` | the checks of a new channel, and the subscriptions of its webhooks |
//! | `paging`, `report` | the cursors of lists; catalogues that a marketplace prepares as a file |
//! | `outcome`, `compared`, `pushed`, `lagging` | results of pushes, and parts that several clients need for them |
//! | `api`, `account`, `token` | calls over HTTP, and the tokens that they carry |
#![forbid(unsafe_code)]

pub mod amazon;
mod common;
pub mod ebay;
pub mod generic;
pub mod odoo;
pub mod shopify;
#[cfg(test)]
mod tests;
pub mod walmart;
pub mod woocommerce;

use hyper::HeaderMap;
use hyper::header::HeaderValue;
use parsing::{ParseResult, Parsed, Verified};
use sha2::{Digest, Sha256};
use types::Key;
use types::fact::Fact;

use common::{paging, report};
use settings::ChannelConfig;

pub use common::{
    account, api, compared, connect, erp, kind, lagging, managed, outcome, places, pushed,
    settings, source, token,
};
pub use kind::ChannelKind;
pub use outcome::{
    Calls, OfferAddress, PushError, QuantityApi, QuantityRow, RowOutcome, TimedResponse,
};
pub use source::OrderSource;

/// The registry: all kinds, in the order in which people choose among them.
pub const KINDS: &[ChannelKind] = &[
    shopify::KIND,
    woocommerce::KIND,
    amazon::KIND,
    ebay::KIND,
    walmart::KIND,
    odoo::KIND,
    generic::KIND,
];

/// Parses a verified webhook by the channel's kind. Pure.
#[must_use]
pub fn parse(channel: &ChannelConfig, headers: &HeaderMap, body: Verified<'_>) -> Parsed {
    (channel.kind.webhooks.parse)(channel, headers, body)
}

/// Parses a stored webhook again that could not be parsed before: the parser of its kind, or the channel's settings,
/// may have changed. Only the topic is left of its headers.
#[must_use]
pub fn reparse(channel: &ChannelConfig, topic: &str, body: &[u8]) -> Option<Vec<Fact>> {
    let mut headers = HeaderMap::new();
    let topic = HeaderValue::from_str(topic).ok()?;
    if let Some(name) = channel.kind.webhooks.topic_header {
        headers.insert(name, topic);
    }
    let facts = |parsed: Parsed| match parsed.understood {
        ParseResult::Facts(facts) => Some(facts),
        // The config's `ignore` may now list this type. Other kinds need the original headers to know that a webhook
        // can be ignored.
        ParseResult::Ignored(_) if channel.kind.has_key("ignore") => Some(Vec::new()),
        ParseResult::Ignored(_) | ParseResult::Dead(_) | ParseResult::Confirm(_) => None,
    };
    let read = facts(parse(channel, &headers, Verified::before(body)));
    // A notification from the queue has no envelope.
    read.or_else(|| facts(channel.kind.webhooks.parse_queued?(body)))
}

/// The first half of a SHA-256. The state identifies names and bodies by it.
#[must_use]
pub fn key(bytes: &[u8]) -> Key {
    let mut key = Key::default();
    key.copy_from_slice(Sha256::digest(bytes).get(..16).unwrap_or(&[0; 16]));
    key
}
