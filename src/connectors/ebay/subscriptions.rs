//! Keeps the subscription of a seller's orders, by the Notification API.
//!
//! The application owns the address for alerts and the destinations. The seller owns the subscription, and has at most
//! one for each application and topic.

use serde::Deserialize;
use serde_json::json;

use super::Ebay;
use crate::api::{ApiCall, ApiError, HttpResponse};
use crate::connect::{Subscribing, Subscriptions};
use crate::settings::ChannelConfig;

const CONFIG: &str = "/commerce/notification/v1/config";
const DESTINATIONS: &str = "/commerce/notification/v1/destination";
pub(super) const SUBSCRIPTIONS: &str = "/commerce/notification/v1/subscription";
const TOPIC: &str = "ORDER_CONFIRMATION";
const ENABLED: &str = "ENABLED";
/// Most pages of a list, of 100 records each.
const PAGES_MAX: usize = 10;

pub(super) const NO_SCOPE: &str = "The token lacks the scope commerce.notification.subscription. Connect again without \
    api.refresh_token, and let the seller consent";
pub(super) const NO_ALERT_ADDRESS: &str =
    "eBay needs an email address for its alerts. Give one as api.alert_email";
const TAKEN: &str = "The seller's ORDER_CONFIRMATION goes to another address, and eBay allows an application one. End \
    that subscription, or connect with another keyset";

/// A page of either list. eBay may leave out an empty one.
#[derive(Default, Deserialize)]
struct Listed {
    #[serde(default)]
    destinations: Vec<Destination>,
    #[serde(default)]
    subscriptions: Vec<Subscription>,
    next: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Destination {
    #[serde(rename = "destinationId")]
    id: String,
    status: String,
    delivery_config: DeliveryConfig,
}

#[derive(Deserialize)]
struct DeliveryConfig {
    endpoint: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Subscription {
    #[serde(rename = "subscriptionId")]
    id: String,
    topic_id: String,
    status: String,
    destination_id: String,
}

/// The account for which a call is made.
#[derive(Clone, Copy)]
enum Caller {
    Application,
    Seller,
}

impl Ebay {
    pub(crate) async fn subscribe(
        &self,
        channel: &ChannelConfig,
        how: Subscribing,
    ) -> Result<Subscriptions, ApiError> {
        // The node's answer to the challenge covers `endpoint`, which is the webhook address unless a file sets it.
        let Some(endpoint) = channel.webhook_url.as_ref().and(channel.endpoint.as_deref()) else {
            return Ok(Subscriptions::default());
        };
        let destination = self.destination(endpoint).await?;
        let subscription = match self.listed(Caller::Seller, SUBSCRIPTIONS).await {
            Err(ApiError::Unauthorised(denial))
                if denial.status == Some(hyper::StatusCode::FORBIDDEN) =>
            {
                return Ok(Subscriptions::impossible(NO_SCOPE));
            }
            listed => listed?.subscriptions.into_iter().find(|one| one.topic_id == TOPIC),
        };
        let own_id = destination.as_ref().map(|own| &own.id);
        let is_taken = subscription.as_ref().is_some_and(|one| Some(&one.destination_id) != own_id);
        if how.deletes() {
            self.unsubscribe(destination, if is_taken { None } else { subscription }).await?;
            return Ok(Subscriptions::default());
        }
        if is_taken {
            return Ok(Subscriptions::impossible(TAKEN));
        }
        let is_up = destination.as_ref().is_some_and(|own| own.status == ENABLED);
        let is_on = subscription.as_ref().is_some_and(|own| own.status == ENABLED);
        if subscription.is_none() && !self.set_alert_address(channel).await? {
            return Ok(Subscriptions::impossible(NO_ALERT_ADDRESS));
        }
        if !is_up || how == Subscribing::Renew {
            match self.enable_destination(channel, endpoint, own_id).await {
                Err(ApiError::Refused(reason)) => {
                    return Ok(Subscriptions::impossible(format!(
                        "eBay refuses the address {endpoint} ({reason}). It must reach stockraft from the internet by https"
                    )));
                }
                enabled => enabled?,
            }
        }
        match subscription {
            Some(_) if is_on => {}
            Some(off) => {
                let call = ApiCall::post(SUBSCRIPTIONS).segment(&off.id).segment("enable");
                self.alter(Caller::Seller, call).await?.success()?;
            }
            None => self.create_subscription(endpoint).await?,
        }
        let mut result = Subscriptions::default();
        result.add(TOPIC, is_up && is_on);
        Ok(result)
    }

    /// Returns true if the application has an address for alerts.
    pub(super) async fn has_alert_address(&self) -> Result<bool, ApiError> {
        Ok(self.of_application(ApiCall::get(CONFIG)).await?.body_if_found()?.is_some())
    }

    /// Gives the application the channel's address for alerts, unless it has one. Returns true if it has one now.
    async fn set_alert_address(&self, channel: &ChannelConfig) -> Result<bool, ApiError> {
        if self.has_alert_address().await? {
            return Ok(true);
        }
        let email = channel.api.as_ref().and_then(|api| api.alert_email.as_ref());
        let Some(email) = email else { return Ok(false) };
        let call = ApiCall::put(CONFIG).json(&json!({ "alertEmail": email }));
        self.alter(Caller::Application, call).await?.success().map(|_| true)
    }

    /// Creates the destination, or updates the one with this id. eBay sends its challenge before it answers.
    async fn enable_destination(
        &self,
        channel: &ChannelConfig,
        endpoint: &str,
        id: Option<&String>,
    ) -> Result<(), ApiError> {
        let token = channel.secrets.first().map(crate::settings::Secret::expose);
        let name: String = format!("stockraft-{}", channel.name).chars().take(64).collect();
        let body = json!({
            "name": name, "status": ENABLED,
            "deliveryConfig": { "endpoint": endpoint, "verificationToken": token },
        });
        let update = |id: &String| ApiCall::put(DESTINATIONS).segment(id);
        let call = id.map_or_else(|| ApiCall::post(DESTINATIONS), update).json(&body);
        self.alter(Caller::Application, call).await?.success().map(drop)
    }

    async fn create_subscription(&self, endpoint: &str) -> Result<(), ApiError> {
        let unlisted =
            || ApiError::Unreachable("eBay does not list the new destination yet".into());
        let destination = self.destination(endpoint).await?.ok_or_else(unlisted)?;
        let body = json!({
            "topicId": TOPIC, "status": ENABLED, "destinationId": destination.id,
            // The version that the parser reads.
            "payload": { "format": "JSON", "schemaVersion": "1.0", "deliveryProtocol": "HTTPS" },
        });
        let call = ApiCall::post(SUBSCRIPTIONS).json(&body);
        self.alter(Caller::Seller, call).await?.success().map(drop)
    }

    async fn unsubscribe(
        &self,
        destination: Option<Destination>,
        subscription: Option<Subscription>,
    ) -> Result<(), ApiError> {
        if let Some(own) = subscription {
            let call = ApiCall::delete(SUBSCRIPTIONS).segment(&own.id);
            self.alter(Caller::Seller, call).await?.body_if_found()?;
        }
        if let Some(own) = destination {
            let call = ApiCall::delete(DESTINATIONS).segment(&own.id);
            let response = self.alter(Caller::Application, call).await?;
            // A destination stays while other topics use it.
            if response.status != 409 {
                response.body_if_found()?;
            }
        }
        Ok(())
    }

    async fn destination(&self, endpoint: &str) -> Result<Option<Destination>, ApiError> {
        let all = self.listed(Caller::Application, DESTINATIONS).await?.destinations;
        Ok(all.into_iter().find(|one| one.delivery_config.endpoint == endpoint))
    }

    /// All pages of a list.
    async fn listed(&self, caller: Caller, path: &str) -> Result<Listed, ApiError> {
        let (mut all, mut query) = (Listed::default(), "limit=100".to_owned());
        for _ in 0..PAGES_MAX {
            let call = ApiCall::get(path).ready_query(&query);
            let response = match caller {
                Caller::Application => self.of_application(call).await,
                Caller::Seller => self.of_seller(call).await,
            };
            // The parser's error could repeat a verification token.
            let page: Listed = serde_json::from_slice(&response?.success()?)
                .map_err(|_| ApiError::Unreadable(format!("it is no list of {path}")))?;
            all.destinations.extend(page.destinations);
            all.subscriptions.extend(page.subscriptions);
            let Some(next) = page.next.filter(|next| !next.is_empty()) else { return Ok(all) };
            query = self.trading.next_query(path, &next)?.into();
        }
        Err(ApiError::Unusable(format!("the list of {path} has more than {PAGES_MAX} pages")))
    }

    /// Makes a call that changes something. eBay answers 201 without a body, which the client for JSON would refuse.
    async fn alter(&self, caller: Caller, call: ApiCall) -> Result<HttpResponse, ApiError> {
        let token = match caller {
            Caller::Application => &self.application,
            Caller::Seller => self.seller()?,
        };
        token.call(&self.trading, |token| call.clone().bearer(token)).await
    }
}
