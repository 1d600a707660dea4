//! Parses `WooCommerce`'s webhooks.

mod bundle;
pub mod catalogue;
mod order;
pub mod poll;
mod product;
mod settings;
pub mod signature;
#[cfg(test)]
mod tests;
pub mod writes;

use http::HeaderMap;
use parsing::json::{self, shortened};
use parsing::{ParseResult, Parsed, Verified};
use serde::Deserialize;
use serde_json::Value;
use types::catalogue::CatalogueFact;
use types::fact::Fact;
use types::text::decoded;

pub use bundle::is_bundle_type;
pub use settings::OrderSettings;

/// A SKU as the shop's pages show it. The API returns it as it is stored, which may be with HTML entities.
fn sku(stored: Option<&str>) -> Result<Option<String>, String> {
    json::sku(stored.map(decoded).as_deref())
}

/// Takes a verified webhook apart. The topic is not signed, so it is checked against the body's shape.
///
/// Webhooks have no usable delivery id. `X-WC-Webhook-Delivery-ID` is a hash of the webhook's number and the second
/// in which it is sent, so two orders that are sent in one second have the same. It is needed only for orders and
/// products that were moved to the trash. Their webhook holds nothing but their number, which is the same every time.
///
/// Source: `class-wc-webhook.php` and `wc-webhook-functions.php` of the plugin. A body is what the REST API shows at
/// the time of sending. Its version is 3, unless the webhook is set to another. Version 2 is parsed in the same way.
#[must_use]
pub fn parse(headers: &HeaderMap, body: Verified<'_>, settings: &OrderSettings) -> Parsed {
    let topic = headers.get("x-wc-webhook-topic").and_then(|value| value.to_str().ok());
    let topic = topic.unwrap_or_default();
    let parse_result =
        interpret(topic, body.bytes(), settings).unwrap_or_else(|reason| json::dead(&reason));
    let id = match &parse_result {
        ParseResult::Facts(facts) => match facts.as_slice() {
            [
                Fact::Reload { order: id, version: 0 }
                | Fact::Catalogue(CatalogueFact::Deleted { id }),
            ] => delivery_id(headers, id),
            _ => None,
        },
        _ => None,
    };
    Parsed { id, ..Parsed::new(topic, parse_result) }
}

/// An id for the webhook about an order or a product in the trash: its number and the header's hash.
fn delivery_id(headers: &HeaderMap, number: &str) -> Option<String> {
    let sent = headers.get("x-wc-webhook-delivery-id")?.to_str().ok()?;
    parsing::plain_id(&format!("{number}/{sent}"))
}

fn interpret(topic: &str, body: &[u8], settings: &OrderSettings) -> Result<ParseResult, String> {
    let (resource, event) = topic.split_once('.').unwrap_or((topic, ""));
    match (resource, event) {
        ("", _) => Err("the X-WC-Webhook-Topic header is missing".into()),
        ("order", "created" | "updated" | "restored") => {
            let order = resource_of(body)?;
            order::of_version_1(&order).unwrap_or_else(|| order::interpret(&order, settings))
        }
        ("order", "deleted") => trashed(body),
        ("product", "created" | "updated" | "restored" | "published") => {
            product::interpret(&resource_of(body)?)
        }
        ("product", "deleted") => {
            let id = bare(body)?.id.to_string();
            Ok(ParseResult::Facts(vec![Fact::Catalogue(CatalogueFact::Deleted { id })]))
        }
        ("stock", "written") => writes::interpret(body),
        ("coupon" | "customer", _) => other(&resource_of(body)?),
        ("action", "woocommerce_product_set_stock" | "woocommerce_variation_set_stock") => {
            poke(event, body)
        }
        _ => Err(format!("the topic {:?} is unknown", shortened(topic))),
    }
}

/// Parses the body. The plugin sends an error in its place if the webhook's owner may not read the resource.
fn resource_of(body: &[u8]) -> Result<Value, String> {
    let value: Value = json::read(body)?;
    refuse_error(&value)?;
    Ok(value)
}

/// `WordPress` reports any error as `{"code", "message", "data"}`.
fn refuse_error(value: &Value) -> Result<(), String> {
    match (value.get("code").and_then(Value::as_str), value.get("message")) {
        (Some(code), Some(_)) if value.get("id").is_none() => {
            Err(format!("the shop returned an error in its place: {:?}", shortened(code)))
        }
        _ => Ok(()),
    }
}

/// The whole body of the topics `*.deleted`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Bare {
    id: u64,
}

fn bare(body: &[u8]) -> Result<Bare, String> {
    json::read(body)
}

/// An order was moved to the trash, from which it may be restored. So the order is fetched for its status. The
/// webhook has no time.
fn trashed(body: &[u8]) -> Result<ParseResult, String> {
    let order = bare(body)?.id.to_string();
    Ok(ParseResult::Facts(vec![Fact::Reload { order, version: 0 }]))
}

/// Coupons and customers. An order under such a topic is refused.
fn other(value: &Value) -> Result<ParseResult, String> {
    if value.get("line_items").is_some() || value.get("manage_stock").is_some() {
        return Err("the body does not belong to the topic".into());
    }
    Ok(ParseResult::Ignored("this topic changes no stock".into()))
}

/// The argument of this event is a PHP object, which is lost when the event is queued as JSON.
fn poke(event: &str, body: &[u8]) -> Result<ParseResult, String> {
    #[derive(Deserialize)]
    struct Poke {
        action: String,
    }
    let poke: Poke = json::read(body)?;
    if poke.action != event {
        return Err("the body does not belong to the topic".into());
    }
    Ok(ParseResult::Ignored("it does not say what has changed: polling finds it".into()))
}
