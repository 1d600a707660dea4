//! Parses notifications of Walmart Marketplace (US).

pub mod catalogue;
pub mod managed;
mod order;
pub mod poll;
pub mod signature;
#[cfg(test)]
mod tests;
mod webhook;

use http::HeaderMap;
use parsing::json::{self, Scalar, shortened};
use parsing::{ParseResult, Parsed, Verified, plain_id};
use serde::Deserialize;
use serde_json::Value;
use types::catalogue::CatalogueFact;
use types::fact::Fact;

#[derive(Deserialize)]
struct Envelope {
    source: Source,
    payload: Value,
}

#[derive(Deserialize)]
struct Source {
    #[serde(rename = "eventType")]
    event: String,
    #[serde(rename = "eventTime")]
    time: Scalar,
    #[serde(rename = "eventId")]
    id: Option<String>,
}

/// Parses a verified notification. Its topic is the type of the event. If the event has a kind of update, that
/// follows after a slash: `ORDER_UPDATES/PO_CREATED`.
///
/// The separate events about orders end in December 2026, and `ORDER_UPDATES` replaces them. Both are read.
///
/// Source: Walmart's pages on the purchase order events and on `ORDER_UPDATES`.
#[must_use]
pub fn parse(_headers: &HeaderMap, body: Verified<'_>) -> Parsed {
    let Envelope { source, payload } = match json::read(body.bytes()) {
        Ok(envelope) => envelope,
        Err(reason) => return Parsed::new("", json::dead(&reason)),
    };
    let update = (source.event == "ORDER_UPDATES").then(|| kind_of_update(&payload)).flatten();
    let topic = match update {
        Some(update) => format!("{}/{}", source.event, shortened(update)),
        None => source.event.clone(),
    };
    let parse_result =
        interpret(&source, update, &payload).unwrap_or_else(|reason| json::dead(&reason));
    Parsed { id: source.id.as_deref().and_then(plain_id), ..Parsed::new(&topic, parse_result) }
}

/// Walmart's text puts the field into the payload, and the table next to it into `meta`.
fn kind_of_update(payload: &Value) -> Option<&str> {
    let places = [Some(payload), payload.get("meta")];
    places.into_iter().flatten().find_map(|pointer| pointer.get("subEventType")?.as_str())
}

fn interpret(
    source: &Source,
    update: Option<&str>,
    payload: &Value,
) -> Result<ParseResult, String> {
    let event = update.unwrap_or(&source.event);
    match (source.event.as_str(), event) {
        (_, "PO_CREATED") => webhook::created(source, payload),
        (_, "INTENT_TO_CANCEL" | "ORDER_INTENT_TO_CANCEL") | ("ORDER_UPDATES", "ORDER_UPDATES") => {
            webhook::order(source, payload)
        }
        (_, "PO_LINE_AUTOCANCELLED" | "FRAUD_CANCEL") => webhook::cancelled(source, payload),
        // Walmart will add kinds. If an unknown kind contains an order, it is read as one. Otherwise it is ignored.
        ("ORDER_UPDATES", _) => Ok(webhook::order(source, payload).unwrap_or_else(|_| {
            ParseResult::Ignored("a kind of update that is not known, without an order".into())
        })),
        ("INVENTORY_OOS", _) => out_of_stock(source, payload),
        ("BUY_BOX_CHANGED" | "SELLER_PERFORMANCE_NOTIFICATIONS" | "REPORT_STATUS", _) => {
            Ok(ParseResult::Ignored("this event changes no stock".into()))
        }
        (event, _) if event.starts_with("OFFER_") || event.starts_with("ITEM_") => {
            Ok(outdated(event, payload)
                .unwrap_or_else(|| ParseResult::Ignored("this event changes no stock".into())))
        }
        (event, _) if event.starts_with("RETURN_") => Ok(ParseResult::Ignored(
            "what comes back is counted where it arrives, not where it is announced".into(),
        )),
        (event, _) => Err(format!("the event {:?} is unknown", shortened(event))),
    }
}

/// An item was published or unpublished. It is fetched, because the event has no barcode.
fn outdated(event: &str, payload: &Value) -> Option<ParseResult> {
    let is_status = matches!(event, "OFFER_PUBLISHED" | "OFFER_UNPUBLISHED");
    if !is_status {
        return None;
    }
    let sku = payload.get("sku")?.as_str()?;
    let id = parsing::listings::named_by_sku(sku).ok()?.spec.id;
    Some(ParseResult::Facts(vec![Fact::Catalogue(CatalogueFact::Outdated { id })]))
}

/// This event is sent when Walmart shows no units. Its fields are not documented. Without a SKU it is of no use.
fn out_of_stock(source: &Source, payload: &Value) -> Result<ParseResult, String> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct OutOfStock {
        sku: String,
        ship_node: Option<Scalar>,
    }
    let event: OutOfStock = json::shaped(payload)?;
    let sku = json::sku(Some(&event.sku))?.ok_or("the SKU is empty")?;
    let shown = Fact::Shown {
        // Walmart's listings have no id other than the SKU.
        listing: sku.clone(),
        sku: Some(sku),
        location: event.ship_node.map(|node| node.id("shipNode")).transpose()?,
        quantity: 0,
        version: source.time_ms()?,
    };
    Ok(ParseResult::Facts(vec![shown]))
}

impl Source {
    fn time_ms(&self) -> Result<u64, String> {
        order::time_ms(&self.time).map_err(|reason| format!("eventTime: {reason}"))
    }
}
