//! Sales channels: how verified requests are parsed, and the clients of the channels' APIs.
//!
//! The crate `channels` knows how each channel signs and what its payloads mean.
//!
//! | modules | hold |
//! | --- | --- |
//! | `shopify`, `woocommerce`, `amazon`, `ebay`, `walmart`, `odoo`, `generic` | clients, by kind |
//! | `source`, `target` | a channel of any kind, as a source of orders and as a target of quantities |
//! | `places`, `catalogue` | places that a channel lists by itself, such as its warehouses; its listings |
//! | `connect` | the checks of a new channel, and the subscriptions of its webhooks |
//! | `report` | catalogues that a marketplace prepares as a file |
//! | `outcome`, `compared`, `pushed`, `lagging` | results of pushes, and parts that several clients need for them |
//! | `api`, `account`, `token` | calls over HTTP, and the tokens that they carry |
#![forbid(unsafe_code)]

pub mod account;
pub mod amazon;
pub mod api;
mod catalogue;
pub mod compared;
pub mod connect;
pub mod ebay;
pub mod generic;
pub mod lagging;
pub mod odoo;
pub mod outcome;
pub mod places;
pub mod pushed;
mod report;
pub mod shopify;
pub mod source;
pub mod target;
pub mod token;
pub mod walmart;
pub mod woocommerce;

use channels::{Parsed, Understood, Verified};
use hyper::HeaderMap;
use hyper::header::HeaderValue;
use sha2::{Digest, Sha256};
use state::Key;
use state::command::Fact;

use config::ChannelKind;

pub use outcome::{
    Calls, OfferAddress, PushError, QuantityApi, QuantityRow, RowOutcome, TimedAnswer,
};
pub use source::OrderSource;
pub use target::PushTarget;

/// Parses a verified webhook by the channel's kind. Pure.
#[must_use]
pub fn parse(channel: &config::ChannelConfig, headers: &HeaderMap, body: Verified<'_>) -> Parsed {
    match channel.kind {
        ChannelKind::Shopify => channels::shopify::parse(headers, body),
        ChannelKind::Woocommerce => {
            channels::woocommerce::parse(headers, body, &channel.meaning.woocommerce)
        }
        ChannelKind::Amazon => channels::amazon::parse(body),
        ChannelKind::Ebay => channels::ebay::parse(headers, body),
        ChannelKind::Walmart => channels::walmart::parse(headers, body),
        ChannelKind::Odoo => channels::odoo::parse(headers, body, &channel.meaning.odoo),
        ChannelKind::Generic => channels::generic::parse(headers, body, &channel.meaning.generic),
    }
}

/// Parses a stored webhook again that could not be parsed before: the parser of its kind, or the channel's settings,
/// may have changed. Only the topic is left of its headers.
#[must_use]
pub fn parse_again(channel: &config::ChannelConfig, topic: &str, body: &[u8]) -> Option<Vec<Fact>> {
    let mut headers = HeaderMap::new();
    let topic = HeaderValue::from_str(topic).ok()?;
    headers.insert("x-shopify-topic", topic.clone());
    headers.insert("x-wc-webhook-topic", topic);
    let facts = |parsed: Parsed| match parsed.understood {
        Understood::Facts(facts) => Some(facts),
        // The config may name its type by now. Other kinds need their headers to tell.
        Understood::Ignored(_) if channel.kind == ChannelKind::Generic => Some(Vec::new()),
        Understood::Ignored(_) | Understood::Dead(_) | Understood::Confirm(_) => None,
    };
    let read = facts(parse(channel, &headers, Verified::before(body)));
    // A notification from the queue has no envelope.
    let bare = || {
        facts(channels::amazon::notification(body)).filter(|_| channel.kind == ChannelKind::Amazon)
    };
    read.or_else(bare)
}

/// The first half of a SHA-256. The state identifies names and bodies by it.
#[must_use]
pub fn key(bytes: &[u8]) -> Key {
    let mut key = Key::default();
    key.copy_from_slice(Sha256::digest(bytes).get(..16).unwrap_or(&[0; 16]));
    key
}
