//! The subscriptions of a store: one webhook for each topic.
//!
//! The store never tells a webhook's secret. It accepts a topic twice for one address, and PHP finishes a call whose answer
//! nobody waits for. So each round also deletes duplicates.

use hyper::StatusCode;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::WoocommerceOrders;
use super::connect::parsed;
use super::orders::WEBHOOKS;
use crate::api::{ApiCall, ApiError, quoted};
use crate::connect::{Subscribing, Subscriptions};
use crate::settings::ChannelConfig;

const TOPICS: [&str; 8] = [
    "order.created",
    "order.updated",
    "order.deleted",
    "order.restored",
    "product.created",
    "product.updated",
    "product.deleted",
    "product.restored",
];
/// Most webhooks on a page, and most rows of a batch.
const PAGE: usize = 100;
const PAGES_MAX: usize = 10;
const ACTIVE: &str = "active";
pub(super) const MAY_NOT_SUBSCRIBE: &str = "Webhooks need a key with the permissions Read/Write, of an administrator or a \
    shop manager. Until then, polls find the sales";

#[derive(Deserialize)]
struct Webhook {
    id: u64,
    topic: String,
    /// `active`, `paused` or `disabled`.
    status: String,
    delivery_url: String,
}

/// The changes of one call.
#[derive(Default, Serialize)]
struct WebhookBatch<'a> {
    create: Vec<DesiredWebhook<'a>>,
    update: Vec<DesiredWebhook<'a>>,
    delete: Vec<u64>,
}

#[derive(Serialize)]
struct DesiredWebhook<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
    topic: &'a str,
    status: &'a str,
    delivery_url: &'a str,
    secret: &'a str,
}

/// The answer to a batch: a row for each of its rows, in their order.
#[derive(Default, Deserialize)]
#[serde(default)]
struct BatchAnswer {
    create: Vec<BatchRow>,
    update: Vec<BatchRow>,
    delete: Vec<BatchRow>,
}

#[derive(Deserialize)]
struct BatchRow {
    topic: Option<String>,
    error: Option<RowError>,
}

#[derive(Deserialize)]
struct RowError {
    message: String,
}

impl WoocommerceOrders {
    pub(crate) async fn subscribe(
        &self,
        channel: &ChannelConfig,
        how: Subscribing,
    ) -> Result<Subscriptions, ApiError> {
        let mut all = Subscriptions::default();
        let (Some(address), Some(secret)) = (channel.webhook_address(), channel.secrets.first())
        else {
            return Ok(all);
        };
        let Some(mut own) = self.webhooks(&address).await? else {
            let reason = format!("the key's user may not see webhooks. {MAY_NOT_SUBSCRIBE}");
            return Ok(Subscriptions::impossible(reason));
        };
        own.sort_by_key(|hook| (hook.status != ACTIVE, hook.id));
        let mut batch = WebhookBatch::default();
        if how == Subscribing::Leave {
            own.retain(|hook| TOPICS.contains(&hook.topic.as_str()));
        }
        if how.deletes() {
            batch.delete.extend(own.iter().map(|hook| hook.id));
        }
        if !how.deletes() {
            for topic in TOPICS {
                let mut hooks = own.iter().filter(|hook| hook.topic == topic);
                let existing = hooks.next();
                batch.delete.extend(hooks.map(|hook| hook.id));
                let is_active = existing.is_some_and(|hook| hook.status == ACTIVE);
                all.found.extend(is_active.then(|| topic.into()));
                if !is_active || how == Subscribing::Renew {
                    let (id, name) = (
                        existing.map(|hook| hook.id),
                        existing.is_none().then(|| format!("stockraft {topic}")),
                    );
                    let rows =
                        if existing.is_some() { &mut batch.update } else { &mut batch.create };
                    rows.push(DesiredWebhook {
                        id,
                        name,
                        topic,
                        status: ACTIVE,
                        delivery_url: &address,
                        secret: secret.expose(),
                    });
                }
            }
        }
        batch.delete.truncate(PAGE - TOPICS.len());
        self.change_webhooks(&batch, &mut all).await?;
        Ok(all)
    }

    /// The webhooks for an address; `None` if the key's user may not see them.
    async fn webhooks(&self, address: &str) -> Result<Option<Vec<Webhook>>, ApiError> {
        let mut own = Vec::new();
        for page in 1..=PAGES_MAX {
            let call = ApiCall::get(WEBHOOKS)
                .query("_fields", "id,topic,status,delivery_url")
                .query("orderby", "id")
                .query("per_page", &PAGE.to_string())
                .query("page", &page.to_string());
            let response = self.send(call).await?;
            if response.status == StatusCode::FORBIDDEN {
                return Ok(None);
            }
            let hooks: Vec<Webhook> = parsed(response)?;
            let is_last = hooks.len() < PAGE;
            own.extend(hooks.into_iter().filter(|hook| hook.delivery_url == address));
            if is_last {
                return Ok(Some(own));
            }
        }
        Err(ApiError::Unusable(format!(
            "the shop has {} webhooks or more. Delete some",
            PAGE * PAGES_MAX
        )))
    }

    /// Sends a batch unless it is empty, and notes what it made.
    async fn change_webhooks(
        &self,
        batch: &WebhookBatch<'_>,
        all: &mut Subscriptions,
    ) -> Result<(), ApiError> {
        let rows = batch.create.len() + batch.update.len() + batch.delete.len();
        if rows == 0 {
            return Ok(());
        }
        let call = ApiCall::post(WEBHOOKS).segment("batch").json(&json!(batch));
        let response: BatchAnswer = match self.send(call).await.and_then(parsed) {
            Err(ApiError::Unauthorised(reason)) => {
                all.missing = Some(format!("{reason} {MAY_NOT_SUBSCRIBE}"));
                return Ok(());
            }
            response => response?,
        };
        let results = || response.create.iter().chain(&response.update);
        if results().count() + response.delete.len() != rows {
            return Err(ApiError::Unreadable("it lacks some webhooks".into()));
        }
        let made = results().filter_map(|row| row.topic.clone());
        all.made = made.filter(|topic| !all.found.contains(topic)).collect();
        let error = results().chain(&response.delete).find_map(|row| row.error.as_ref());
        all.missing = error.map(|error| {
            format!("the shop refused a webhook: {} Look in WooCommerce > Settings > Advanced > Webhooks", quoted(&error.message))
        });
        Ok(())
    }
}
