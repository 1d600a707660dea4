//! The subscriptions of a store's webhooks. Shopify never switches one off: it deletes it after four hours of failures.
//! The app's secret signs them all, so there is none to renew.
//!
//! Source: shopify.dev, the references of `webhookSubscriptions` and `WebhookSubscriptionTopic`.

use serde::Deserialize;
use serde_json::{Value, json};

use super::connect::{CUSTOMER_DATA, Installation, Nodes, ROUTING, grant, is_about_customer_data};
use super::orders::ShopifyOrders;
use crate::api::{ApiError, quoted};
use crate::connect::{Subscribing, Subscriptions};
use crate::settings::ChannelConfig;

/// The topics, by the scope that they need.
const TOPICS: [(&str, &[&str]); 5] = [
    (
        "read_orders",
        &["orders/create", "orders/updated", "orders/cancelled", "orders/edited", "refunds/create"],
    ),
    ("read_fulfillments", &["fulfillments/create", "fulfillments/update"]),
    ("read_products", &["products/create", "products/update", "products/delete"]),
    (
        "read_inventory",
        &[
            "inventory_levels/update",
            "inventory_items/create",
            "inventory_items/update",
            "inventory_items/delete",
        ],
    ),
    (ROUTING, &["fulfillment_orders/order_routing_complete", "fulfillment_orders/moved"]),
];

const LIST: &str = "query Subscriptions($uri: String!) { currentAppInstallation { accessScopes { handle } } \
    webhookSubscriptions(first: 50, uri: $uri) { nodes { id topic uri } } }";
const CREATE: &str = "mutation Subscribe($topic: WebhookSubscriptionTopic!, $input: WebhookSubscriptionInput!) { \
    result: webhookSubscriptionCreate(topic: $topic, webhookSubscription: $input) { userErrors { message } } }";
const DELETE: &str = "mutation Unsubscribe($id: ID!) { result: webhookSubscriptionDelete(id: $id) { userErrors { message } } }";

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Listed {
    current_app_installation: Installation,
    webhook_subscriptions: Nodes<Subscription>,
}

#[derive(Deserialize)]
struct Subscription {
    id: String,
    topic: String,
    uri: String,
}

#[derive(Deserialize)]
struct Mutated {
    result: MutationResult,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct MutationResult {
    user_errors: Vec<UserError>,
}

#[derive(Deserialize)]
struct UserError {
    message: String,
}

/// The name of a topic in GraphQL.
fn enum_name(topic: &str) -> String {
    topic.replace('/', "_").to_ascii_uppercase()
}

impl ShopifyOrders {
    pub(crate) async fn subscribe(
        &self,
        channel: &ChannelConfig,
        how: Subscribing,
    ) -> Result<Subscriptions, ApiError> {
        let mut all = Subscriptions::default();
        let Some(address) = channel.webhook_address() else { return Ok(all) };
        let listed: Listed = self.data(LIST, &json!({ "uri": address })).await?;
        let mut own = listed.webhook_subscriptions.nodes;
        own.retain(|subscription| subscription.uri == address);
        if how == Subscribing::Leave {
            let topics = || TOPICS.iter().flat_map(|(_, topics)| *topics);
            own.retain(|subscription| topics().any(|topic| enum_name(topic) == subscription.topic));
        }
        if how.deletes() {
            for subscription in own {
                let rejection = self.mutate(DELETE, &json!({ "id": subscription.id })).await?;
                rejection.map_or(Ok(()), |reason| Err(ApiError::Refused(reason)))?;
            }
            return Ok(all);
        }
        let mut missing = Vec::new();
        // With one location, the routing of an order says nothing, and each of its webhooks would cost a call.
        for (scope, topics) in
            TOPICS.into_iter().filter(|(scope, _)| *scope != ROUTING || (self.has_places)())
        {
            if !listed.current_app_installation.has(scope) {
                missing.push(format!("{}: {}", topics.join(", "), grant(scope)));
                continue;
            }
            for topic in topics {
                let name = enum_name(topic);
                if own.iter().any(|subscription| subscription.topic == name) {
                    all.found.push((*topic).into());
                    continue;
                }
                let variables =
                    json!({ "topic": name, "input": { "uri": address, "format": "JSON" } });
                // The other topics of this scope would be refused for the same reason.
                if let Some(reason) = self.mutate(CREATE, &variables).await? {
                    let advice = if is_about_customer_data(&reason) {
                        CUSTOMER_DATA
                    } else {
                        "Check webhook_url and the app's scopes"
                    };
                    let reason = reason.trim_end_matches('.');
                    missing.push(format!("Shopify refuses {topic}: {reason}. {advice}"));
                    break;
                }
                all.made.push((*topic).into());
            }
        }
        all.missing = (!missing.is_empty()).then(|| missing.join(". "));
        Ok(all)
    }

    /// Sends a mutation. Returns the store's reason if it refuses.
    async fn mutate(&self, mutation: &str, variables: &Value) -> Result<Option<String>, ApiError> {
        let response: Mutated = self.data(mutation, variables).await?;
        Ok(response.result.user_errors.first().map(|error| quoted(&error.message)))
    }
}
