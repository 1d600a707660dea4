//! The subscriptions of the app. A store has none that is switched off: it deletes them.
//!
//! Source: shopify.dev, the references of `webhookSubscriptions` and its mutations.

use serde_json::{Value, json};

use super::{
    access::AppAccess,
    graphql::Field,
    payload::{gid, parse_gid},
};
use crate::shop::book::OrderBook;

const TYPE: &str = "WebhookSubscription";
/// The subjects of topics, each with the scope that it needs.
const SUBJECTS: [(&str, &str); 7] = [
    ("orders", "read_orders"),
    ("refunds", "read_orders"),
    ("fulfillments", "read_fulfillments"),
    ("fulfillment_orders", "read_merchant_managed_fulfillment_orders"),
    ("products", "read_products"),
    ("inventory_items", "read_inventory"),
    ("inventory_levels", "read_inventory"),
];

/// The value of a query or mutation whose name begins with `webhookSubscription`.
pub(super) fn resolve(field: &Field, book: &mut OrderBook, access: &AppAccess) -> Value {
    let subscriptions = &mut book.subscriptions;
    subscriptions.all.retain(|subscription| subscription.is_on);
    let text = |name: &str| field.arguments.get(name).and_then(Value::as_str);
    let rejection = match field.name.as_str() {
        "webhookSubscriptionCreate" => {
            let name = text("topic").unwrap_or_default().to_ascii_lowercase();
            let mut granted = SUBJECTS.into_iter().filter(|(_, scope)| access.has(scope));
            let topic = granted.find_map(|(subject, _)| {
                Some(format!("{subject}/{}", name.strip_prefix(subject)?.strip_prefix('_')?))
            });
            let uri = field
                .arguments
                .get("webhookSubscription")
                .and_then(|value| value.get("uri")?.as_str());
            match (topic, uri) {
                (None, _) => {
                    Some("You cannot create a webhook subscription with the specified topic")
                }
                (_, None) => Some("Address can't be blank"),
                (Some(topic), Some(uri))
                    if subscriptions
                        .of_topic(&topic)
                        .any(|subscription| subscription.address == uri) =>
                {
                    Some("Address for this topic has already been taken")
                }
                (Some(topic), Some(uri)) => {
                    subscriptions.add(&topic, uri, "");
                    None
                }
            }
        }
        "webhookSubscriptionDelete" => {
            let removed = text("id").and_then(|id| subscriptions.remove(parse_gid(TYPE, id)?));
            removed.is_none().then_some("Webhook subscription does not exist")
        }
        _ => {
            let listed = subscriptions
                .all
                .iter()
                .filter(|subscription| text("uri").is_none_or(|uri| uri == subscription.address));
            let listed = listed.map(|subscription| {
                let topic = subscription.topic.replace('/', "_").to_ascii_uppercase();
                json!({"id": gid(TYPE, subscription.id), "topic": topic, "uri": subscription.address})
            });
            return listed.collect();
        }
    };
    json!({"userErrors": rejection.map(|message| json!({"message": message})).as_slice()})
}
