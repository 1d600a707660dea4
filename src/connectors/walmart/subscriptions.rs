//! The subscriptions of a seller's webhooks.
//!
//! Source: Walmart's reference of the Notifications API.

use serde::Deserialize;
use serde_json::{Value, json};

use super::orders::WalmartOrders;
use crate::api::{ApiCall, ApiError, Denial};
use crate::connect::{Subscribing, Subscriptions};
use crate::settings::ChannelConfig;

const PATH: &str = "/v3/webhooks/subscriptions";
/// The types of events, each with its resource.
const EVENTS: [(&str, &str); 3] =
    [("ORDER_UPDATES", "ORDER"), ("OFFER_PUBLISHED", "ITEM"), ("OFFER_UNPUBLISHED", "ITEM")];

#[derive(Deserialize)]
struct Listed {
    #[serde(default, deserialize_with = "parsing::json::or_default")]
    events: Vec<Subscription>,
}

#[derive(Deserialize)]
struct Subscription {
    #[serde(rename = "subscriptionId")]
    id: String,
    #[serde(rename = "eventType")]
    event: String,
    #[serde(rename = "eventUrl")]
    address: String,
    status: String,
}

impl WalmartOrders {
    pub(crate) async fn subscribe(
        &self,
        channel: &ChannelConfig,
        how: Subscribing,
    ) -> Result<Subscriptions, ApiError> {
        let mut all = Subscriptions::default();
        let Some(address) = channel.webhook_address() else { return Ok(all) };
        // Walmart answers an empty list with a 404.
        let body = self.send(ApiCall::get(PATH)).await?.body_if_found()?;
        let listed = body.map(|body| parsing::json::read::<Listed>(&body)).transpose();
        let mut own =
            listed.map_err(ApiError::Unreadable)?.map(|listed| listed.events).unwrap_or_default();
        own.retain(|subscription| subscription.address == address);
        if how == Subscribing::Leave {
            let can_subscribe = auth_details(channel).is_some();
            own.retain(|subscription| {
                can_subscribe && EVENTS.iter().any(|(event, _)| *event == subscription.event)
            });
        }
        if how.deletes() {
            for subscription in own {
                self.send(ApiCall::delete(PATH).segment(&subscription.id))
                    .await?
                    .body_if_found()?;
            }
            return Ok(all);
        }
        let Some(auth) = auth_details(channel) else {
            return Ok(Subscriptions::impossible(
                "only the scheme \"basic\" is subscribed. Remove the verify setting, or subscribe by hand",
            ));
        };
        for (event, resource) in EVENTS {
            let subscription = own
                .iter()
                .filter(|subscription| subscription.event == event)
                .max_by_key(|subscription| subscription.status == "ACTIVE");
            let is_on = subscription.is_some_and(|subscription| subscription.status == "ACTIVE");
            if !is_on || how == Subscribing::Renew {
                let desired = json!({ "eventType": event, "eventVersion": "V1", "resourceName": resource,
                    "eventUrl": address, "authDetails": auth, "status": "ACTIVE" });
                let call = match subscription {
                    Some(subscription) => {
                        ApiCall::patch(PATH).segment(&subscription.id).json(&desired)
                    }
                    None => ApiCall::post(PATH).json(&json!({ "events": [desired] })),
                };
                if let Err(error) = self.send(call).await?.success() {
                    let (ApiError::Refused(cause)
                    | ApiError::Unauthorised(Denial { reason: cause, .. })) = error
                    else {
                        return Err(error);
                    };
                    let reason = channel.without_secrets(&cause);
                    all.missing.get_or_insert(format!(
                        "Walmart refuses {event}: {reason}. Check webhook_url and the key's permissions"
                    ));
                    continue;
                }
            }
            all.add(event, is_on);
        }
        Ok(all)
    }
}

/// The user and password that the channel expects in webhooks; `None` if it verifies them in another way.
fn auth_details(channel: &ChannelConfig) -> Option<Value> {
    let verify = channel.verify.as_ref();
    if verify.is_some_and(|verify| verify.scheme != "basic") {
        return None;
    }
    let password = channel.secrets.first()?;
    Some(json!({
        "authMethod": "BASIC_AUTH",
        "userName": verify.and_then(|of| of.user.as_deref()).unwrap_or(&channel.name),
        "password": password.expose(),
        "authHeaderName": verify.and_then(|of| of.header.as_deref()).unwrap_or("Authorization"),
    }))
}
