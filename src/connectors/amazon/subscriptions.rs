//! Keeps the subscription that sends a seller's orders to the channel's queue, by the Notifications API.
//!
//! The application owns the destinations. A seller has at most one subscription for each application and type. The
//! notifications of listings come by `EventBridge` only, so none is made for them.

use serde::Deserialize;
use serde_json::json;

use super::orders::AmazonOrders;
use super::{AmazonSettings, account_with};
use crate::account::Account;
use crate::api::{ApiCall, ApiError, Denial};
use crate::connect::{Subscribing, Subscriptions};
use crate::settings::ChannelConfig;
use crate::token::TokenGrant;

const DESTINATIONS: &str = "/notifications/v1/destinations";
const SUBSCRIPTION: &str = "/notifications/v1/subscriptions/ORDER_CHANGE";
const TOPIC: &str = "ORDER_CHANGE";
/// The version of the payload that the parser reads.
const VERSION: &str = "1.0";
/// The scope of the calls that need no seller.
const SCOPE: &str = "sellingpartnerapi::notifications";

pub(super) const POLICY: &str = "The queue's policy must allow sqs:SendMessage and sqs:GetQueueAttributes to Amazon's \
    account 437568002678.";
const NO_ROLE: &str = "Amazon refuses the subscription of ORDER_CHANGE. Give the application the role Inventory and \
    Order Tracking, authorize it again, and use the new refresh token";
const TAKEN: &str = "The seller's ORDER_CHANGE goes to another destination, and Amazon allows an application one. End \
    that subscription, or connect with another application";

#[derive(Deserialize)]
struct Answered<T> {
    payload: T,
}

#[derive(Deserialize)]
struct Destination {
    #[serde(rename = "destinationId")]
    id: String,
    name: String,
    resource: Resource,
}

#[derive(Deserialize)]
struct Resource {
    sqs: Option<Queue>,
}

#[derive(Deserialize)]
struct Queue {
    arn: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Subscription {
    subscription_id: String,
    destination_id: String,
}

/// The ARN of a queue; `None` if the URL is not that of a standard queue. Only the name of a FIFO queue has a dot.
pub(super) fn queue_arn(url: &str, region: &str) -> Option<String> {
    let mut parts = url.trim_end_matches('/').rsplit('/');
    let (name, account) = (parts.next()?, parts.next()?);
    let is_account = account.len() == 12 && account.bytes().all(|byte| byte.is_ascii_digit());
    (is_account && !name.contains('.')).then(|| format!("arn:aws:sqs:{region}:{account}:{name}"))
}

/// The name of the destination that a node makes for a queue. Amazon allows each name once.
fn destination_name(arn: &str) -> String {
    arn.replacen("arn:aws:sqs", "stockraft", 1).replace(':', "-")
}

impl AmazonOrders {
    pub(crate) async fn subscribe(
        &self,
        channel: &ChannelConfig,
        how: Subscribing,
    ) -> Result<Subscriptions, ApiError> {
        let settings = channel.api.as_ref().and_then(AmazonSettings::of);
        let Some((sqs, settings)) = channel.sqs.as_ref().zip(settings) else {
            return Ok(Subscriptions::default());
        };
        let Some(arn) = queue_arn(&sqs.queue_url, &sqs.region) else {
            return Ok(Subscriptions::impossible(
                "Amazon sends to standard queues only. Check sqs.queue_url",
            ));
        };
        let grant = TokenGrant::ClientCredentials { scope: Some(SCOPE.into()) };
        let application = account_with(&settings, grant).map_err(ApiError::Unusable)?;
        let response = application.send(ApiCall::get(DESTINATIONS)).await?;
        let mut all = response.parsed::<Answered<Vec<Destination>>>()?.payload.into_iter();
        let own = all.find(|one| one.resource.sqs.as_ref().is_some_and(|queue| queue.arn == arn));
        let get = ApiCall::get(SUBSCRIPTION).query("payloadVersion", VERSION);
        let response = self.account.send(get).await?;
        if response.status == 403 {
            return Ok(Subscriptions::impossible(NO_ROLE));
        }
        let existing =
            response.clone().body_if_found()?.map(|_| response.parsed::<Answered<Subscription>>());
        let existing = existing.transpose()?.map(|result| result.payload);
        let is_own =
            |one: &Subscription| own.as_ref().is_some_and(|to| to.id == one.destination_id);
        if how.deletes() {
            let made = own.as_ref().filter(|own| own.name == destination_name(&arn));
            unsubscribe(&application, made, existing.filter(is_own)).await?;
            return Ok(Subscriptions::default());
        }
        match existing {
            Some(one) if is_own(&one) => {
                return Ok(Subscriptions { found: vec![TOPIC.into()], ..Default::default() });
            }
            Some(_) => return Ok(Subscriptions::impossible(TAKEN)),
            None => {}
        }
        let destination = if let Some(own) = own {
            own
        } else {
            let queue = json!({ "sqs": { "arn": arn } });
            let body = json!({ "name": destination_name(&arn), "resourceSpecification": queue });
            let response = application.send(ApiCall::post(DESTINATIONS).json(&body)).await?;
            match response.parsed::<Answered<Destination>>() {
                Err(ApiError::Refused(reason) | ApiError::Unauthorised(Denial { reason, .. })) => {
                    return Ok(Subscriptions::impossible(format!(
                        "Amazon refuses the queue ({reason}). {POLICY}"
                    )));
                }
                made => made?.payload,
            }
        };
        let body = json!({ "payloadVersion": VERSION, "destinationId": destination.id });
        match self.account.send(ApiCall::post(SUBSCRIPTION).json(&body)).await?.success() {
            Err(ApiError::Unauthorised(_)) => Ok(Subscriptions::impossible(NO_ROLE)),
            made => made.map(|_| Subscriptions { made: vec![TOPIC.into()], ..Default::default() }),
        }
    }
}

async fn unsubscribe(
    application: &Account,
    destination: Option<&Destination>,
    subscription: Option<Subscription>,
) -> Result<(), ApiError> {
    if let Some(own) = subscription {
        let call = ApiCall::delete(SUBSCRIPTION).segment(&own.subscription_id);
        application.send(call).await?.body_if_found()?;
    }
    if let Some(own) = destination {
        let response = application.send(ApiCall::delete(DESTINATIONS).segment(&own.id)).await?;
        // A destination stays while other subscriptions use it.
        if !matches!(response.status.as_u16(), 403 | 409) {
            response.body_if_found()?;
        }
    }
    Ok(())
}
