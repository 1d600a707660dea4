//! Parses Shopify's webhooks and API answers.
//!
//! Webhooks ([`parse`]) and answers of the GraphQL Admin API ([`poll`]) are first converted to the same struct
//! (`order`). So the same order at the same moment gives the same facts either way.
//!
//! These rules follow from how Shopify behaves and not from the payload:
//!
//! - `quantity` of a line counts the ordered units, and grows if an edit adds units. `current_quantity` counts those
//!   that remain. Refunds lower it. So do edits, which create no refund, and returns, which may create none, as in an
//!   even exchange. Only units that were not shipped can be edited out. Other missing units without a refund are with
//!   the customer or on their way back.
//! - Only the return itself says whether its units were restocked, and no order includes it. So the units of a return
//!   without a refund stay off the shelf here until somebody counts or books them.
//! - A cancelled order keeps its quantities. Its refunds say which units go back to stock, and the merchant may have
//!   chosen that none do. Units that are neither shipped nor restocked are written off.
//! - The API may leave out the id of a refund line (`RefundLineItem.id` is nullable). So a removal is identified by
//!   the refund, the line and what happened to the units. Units that agree in all three are added up.
//! - A shipment counts once its status is `success`. It no longer counts once it is cancelled: its units are owed
//!   again and leave with another shipment.
//! - Lines without inventory management (gift cards, tips, services, custom lines) have no stock.
//! - Shopify keeps every line of an order. A line that has no stock now may have had some when it was ordered:
//!   tracking may have been switched off since, or the variant deleted. So an image that leaves out a line is not
//!   marked as whole, and nothing is given back because of it. Its shipments and refunds are still reported. They
//!   move stock only if an image had the line.
//!
//! Sources: shopify.dev, "Webhooks" (topics, `include_fields`), the Order, Refund, Fulfillment and
//! `InventoryLevel` resources; "GraphQL Admin API", version 2026-04 and later.

pub mod catalogue;
mod marks;
mod order;
mod parse;
pub mod poll;
mod product;
mod redact;
pub mod signature;
#[cfg(test)]
mod tests;

use http::HeaderMap;
use parsing::{Parsed, Verified, plain_id};

/// Parses a verified webhook. The topic is not signed, so it is checked against the shape of the body.
///
/// The delivery's id is the id of the webhook, which is the same in retries. The event id cannot be used: one action
/// of a merchant causes several deliveries with the same event id.
#[must_use]
pub fn parse(headers: &HeaderMap, body: Verified<'_>) -> Parsed {
    let header = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
    let either = |new, old| header(new).or_else(|| header(old));
    let topic = either("shopify-topic", "x-shopify-topic").unwrap_or_default();
    let id = either("shopify-webhook-id", "x-shopify-webhook-id").and_then(plain_id);
    Parsed { id, ..Parsed::new(topic, parse::parse(topic, body)) }
}

/// The global id of an object, which is the same in every API: `gid://shopify/ProductVariant/40001`.
fn gid(kind: &str, id: u64) -> String {
    format!("gid://shopify/{kind}/{id}")
}

/// The number in a global id, if the object is of this kind. The global id of an inventory level also has a query at
/// its end.
fn id_of(kind: &str, gid: &str) -> Result<u64, String> {
    let shortened = parsing::json::shortened;
    let tail = gid
        .strip_prefix("gid://shopify/")
        .and_then(|rest| rest.strip_prefix(kind))
        .and_then(|rest| rest.strip_prefix('/'))
        .map(|rest| rest.split('?').next().unwrap_or_default());
    let id = tail.and_then(|tail| tail.parse().ok());
    id.ok_or_else(|| format!("{:?} does not name a {kind}", shortened(gid)))
}
