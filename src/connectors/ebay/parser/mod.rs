//! Parses eBay's notifications.

pub mod catalogue;
pub mod poll;
pub mod signature;
#[cfg(test)]
mod tests;
pub mod trading;
pub mod xml;

use http::HeaderMap;
use parsing::json::{self, Scalar, shortened};
use parsing::{ParseResult, Parsed, Verified, personal, plain_id, time};
use serde::Deserialize;
use serde_json::Value;
use types::fact::{ErasureRequest, Fact};

#[derive(Deserialize)]
struct Envelope {
    metadata: Metadata,
    notification: Notification,
}

#[derive(Deserialize)]
struct Metadata {
    topic: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Notification {
    #[serde(rename = "notificationId")]
    id: String,
    event_date: String,
    #[serde(default)]
    data: Value,
}

/// Parses a verified notification.
///
/// Each attempt carries another `publishDate` and `publishAttemptCount`. So a repetition is recognised by the topic,
/// the id, the time of the event and the data.
///
/// Source: eBay's `AsyncAPI` documents of the Notification API.
#[must_use]
pub fn parse(_headers: &HeaderMap, body: Verified<'_>) -> Parsed {
    let Envelope { metadata, notification } = match json::read(body.bytes()) {
        Ok(envelope) => envelope,
        Err(reason) => return Parsed::new("", json::dead(&reason)),
    };
    let parse_result =
        interpret(&metadata.topic, &notification).unwrap_or_else(|reason| json::dead(&reason));
    // Object members are sorted by key here, so their order in the body does not matter.
    let essence = serde_json::json!([
        metadata.topic,
        notification.id,
        notification.event_date,
        notification.data
    ]);
    Parsed {
        id: plain_id(&notification.id),
        essence: Some(essence.to_string().into_bytes()),
        ..Parsed::new(&metadata.topic, parse_result)
    }
}

fn interpret(topic: &str, notification: &Notification) -> Result<ParseResult, String> {
    match topic {
        "ORDER_CONFIRMATION" => confirmed(notification),
        "ITEM_AVAILABILITY" => {
            Ok(ParseResult::Ignored("it tells a class of availability, no quantity".into()))
        }
        "MARKETPLACE_ACCOUNT_DELETION" => Ok(account_deleted(&notification.data)),
        other => Err(format!("the topic {:?} is unknown", shortened(other))),
    }
}

/// Requests the erasure of a buyer. An order names its buyer in `username`, so both identifiers are looked for there.
fn account_deleted(data: &Value) -> ParseResult {
    let names = ["username", "userId"].into_iter().filter_map(|field| data.get(field)?.as_str());
    let subjects = names
        .filter(|name| !name.is_empty())
        .map(|name| personal::subject(b"username", name.as_bytes()));
    ParseResult::Facts(vec![Fact::Erase(ErasureRequest::Account(subjects.collect()))])
}

/// Requests the order from the API. eBay sends this notification for each line, and again when a failed payment
/// succeeds. The lines say neither what was paid nor what was cancelled, so only the order's id is read. By eBay's
/// `AsyncAPI` document, version 1.0.0, it is `data.order.orderId`. Former releases expected `data.orderId`, which is
/// read too.
fn confirmed(notification: &Notification) -> Result<ParseResult, String> {
    let data = &notification.data;
    let id = data.pointer("/order/orderId").or_else(|| data.get("orderId"));
    let id: Scalar = json::shaped(id.ok_or("data.order.orderId is missing")?)?;
    let version =
        time::rfc3339(&notification.event_date).map_err(|reason| format!("eventDate: {reason}"))?;
    let order = id.id("orderId")?;
    Ok(ParseResult::Facts(vec![Fact::Reload { order, version }]))
}
