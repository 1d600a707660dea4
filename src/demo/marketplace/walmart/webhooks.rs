//! The subscriptions of a seller. The secret of each is its user and password, with a colon between them.
//!
//! Source: Walmart's reference of the Notifications API.

use hyper::Method;
use serde_json::{Value, json};

use super::api::error;
use crate::shop::{
    ShopSubscription,
    book::OrderBook,
    call::{self, Answer, ShopCall},
};

pub(super) const PATH: &str = "/v3/webhooks/subscriptions";

pub(super) fn answer(book: &mut OrderBook, call: &ShopCall) -> Answer {
    let subscriptions = &mut book.subscriptions;
    let body: Value = serde_json::from_slice(&call.body).unwrap_or_default();
    let id = call.path.rsplit('/').next().and_then(|id| id.parse().ok());
    let response = match (&call.method, id) {
        (&Method::GET, None) if !subscriptions.all.is_empty() => {
            Some(json!({"events": subscriptions.all.iter().map(image).collect::<Value>()}))
        }
        (&Method::POST, None) => {
            let Some(wanted) = body.pointer("/events/0").and_then(read) else { return invalid() };
            let id = subscriptions.add(&wanted.topic, &wanted.address, &wanted.secret);
            subscriptions.get(id).map(|made| json!({"events": [image(made)]}))
        }
        (&Method::PATCH, Some(id)) => {
            let Some(wanted) = read(&body) else { return invalid() };
            subscriptions.get_mut(id).map(|subscription| {
                *subscription = ShopSubscription { id, ..wanted };
                image(subscription)
            })
        }
        (&Method::DELETE, Some(id)) => subscriptions.remove(id).as_ref().map(image),
        _ => None,
    };
    let nothing = || error(404, "CONTENT_NOT_FOUND.GMP_WEBHOOK_API", "No subscription found");
    response.map_or_else(nothing, |response| call::json(200, &response))
}

fn invalid() -> Answer {
    error(400, "INVALID_REQUEST_CONTENT.GMP_WEBHOOK_API", "The subscription is incomplete")
}

fn read(event: &Value) -> Option<ShopSubscription> {
    let text = |path| event.pointer(path)?.as_str();
    text("/eventVersion").and(text("/resourceName"))?;
    Some(ShopSubscription {
        id: 0,
        topic: text("/eventType")?.to_owned(),
        address: text("/eventUrl")?.to_owned(),
        secret: format!("{}:{}", text("/authDetails/userName")?, text("/authDetails/password")?),
        is_on: text("/status")? == "ACTIVE",
        failures_in_row: 0,
    })
}

fn image(subscription: &ShopSubscription) -> Value {
    json!({"subscriptionId": subscription.id.to_string(), "eventType": subscription.topic, "eventVersion": "V1",
        "eventUrl": subscription.address, "status": if subscription.is_on { "ACTIVE" } else { "INACTIVE" }})
}
