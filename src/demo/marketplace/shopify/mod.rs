//! Shopify: a store that sends each webhook up to nine times, and compares quantities before it sets them.
//!
//! An action causes one webhook for each of its topics, with a shared event id. A webhook without a 2xx answer within
//! five seconds is sent again, eight times within four hours, with the same body and the same webhook id.
//!
//! Quantities are set by `inventorySetQuantities` of API version 2026-04: every row has a comparison, all rows are
//! applied or none, and an idempotency key is required. Calls cost points from a bucket.
//!
//! [`payload`] and [`sign`] are pure and public, so that a test can build a single delivery.
//!
//! Source: shopify.dev, "About webhooks", "API limits", and the reference of the GraphQL Admin API.

pub mod payload;
pub mod sign;

mod access;
mod admin;
mod bucket;
mod bulk;
mod graphql;
mod image;
mod inventory;
mod locations;
mod orders;
mod products;
mod schema;
mod search;
mod select;
mod stock;
mod webhooks;

use std::{collections::BTreeSet, time::Duration};

use hyper::{
    Method,
    header::{HeaderValue, RETRY_AFTER},
};
use serde_json::{Value, json};

use crate::{
    ShopError,
    clock::{self, Millis},
    door::CallRefusal,
    random::{Random, name_hash},
    shop::{
        ShopOptions,
        book::{BookRules, OrderBook, ShopChange},
        call::{self, Answer, ShopCall},
        dialect::{Dialect, LevelsTold, Partial, SendingRules, Try, WebhookDraft, WireMessage},
        quotas::CallQuota,
    },
};
use admin::ShopifyDesk;
use image::{level, order_image};
use locations::StoreLocations;
use sign::{SignedWebhook, WebhookTopic};
use stock::StoreStock;

/// The only version of the Admin API that the store has.
pub const API_VERSION: &str = "2026-04";
/// All versions that it serves.
const SERVED: [&str; 3] = [API_VERSION, "2026-07", "2026-10"];
/// Payloads have the store's own time, which is five hours behind UTC.
pub(crate) const UTC_OFFSET_MINUTES: i32 = -300;
/// The difference between the ids of an inventory item and of its variant.
const VARIANT_OFFSET: u64 = 100_000_000_000_000;

pub(crate) const BOOK_RULES: BookRules = BookRules {
    // Greater than 2^53, so a client that parses ids as floats loses digits.
    id_min: 1 << 60,
    // `updated_at` is in whole seconds, and is the version of an order.
    tick_ms: 1000,
    refund_ends_units: true,
    paid_later: false,
    relists: true,
};

const fn seconds(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

const MANNER: SendingRules = SendingRules {
    answer_max: Duration::from_secs(5),
    accepted: 200..=299,
    // Shopify documents eight retries within four hours. Each pause is about twice the previous one.
    waits: &[
        seconds(56),
        seconds(113),
        seconds(226),
        seconds(452),
        seconds(904),
        seconds(1_807),
        seconds(3_614),
        seconds(7_228),
    ],
    failures_max: None,
    gone_disables: false,
    coalesces: false,
    partial: Partial::Edits,
    moves: &[],
};

/// The id of the variant with this inventory item.
#[must_use]
pub const fn variant_id(inventory_item_id: u64) -> u64 {
    inventory_item_id.wrapping_add(VARIANT_OFFSET)
}

/// The shop domain in webhooks: the store's name with `.myshopify.com`, unless the name is a domain.
#[must_use]
pub fn domain(name: &str) -> String {
    if name.contains('.') { name.to_owned() } else { format!("{name}.myshopify.com") }
}

pub(crate) struct ShopifyDialect {
    domain: String,
    secret: String,
    held_as: String,
    locations: StoreLocations,
    topics: BTreeSet<WebhookTopic>,
    desk: ShopifyDesk,
    levels: LevelsTold,
    /// Creates the ids of events.
    events: Random,
    webhooks_sent: u64,
}

impl ShopifyDialect {
    pub(crate) fn new(options: &ShopOptions) -> Result<Self, ShopError> {
        let domain = domain(&options.name);
        HeaderValue::from_str(&domain).map_err(|_| ShopError::Header(domain.clone()))?;
        let seed = options.seed ^ name_hash(&options.name) ^ name_hash("events");
        Ok(Self {
            domain,
            secret: options.secret.clone(),
            held_as: options.held_as.clone(),
            locations: StoreLocations::new(options),
            topics: options.topics.clone(),
            desk: ShopifyDesk::new(options),
            levels: LevelsTold::new(&options.items),
            events: Random::new(seed),
            webhooks_sent: 0,
        })
    }

    /// The topics and bodies for a change of an order, with the id of the order or item.
    fn order_bodies(
        &self,
        book: &OrderBook,
        id: u64,
        change: ShopChange,
    ) -> Vec<(WebhookTopic, u64, Value)> {
        let Some(order) = book.orders.get(&id) else { return Vec::new() };
        let image = order_image(order, &self.locations);
        let refund =
            || image.refunds.last().map(|refund| (WebhookTopic::RefundsCreate, json!(refund)));
        let topics = match change {
            ShopChange::Placed { .. } => vec![Some((WebhookTopic::OrdersCreate, json!(image)))],
            ShopChange::Cancelled { .. } => {
                // A cancellation without any units has no refund.
                let refunded =
                    order.refunds.last().filter(|refund| refund.at_ms == order.modified_ms);
                vec![
                    Some((WebhookTopic::OrdersCancelled, json!(image))),
                    refunded.and_then(|_| refund()),
                ]
            }
            ShopChange::Reduced { .. } => vec![refund()],
            ShopChange::Edited { .. } => {
                vec![image::edit(order).map(|edit| (WebhookTopic::OrdersEdited, edit))]
            }
            ShopChange::Shipped { .. } => {
                // A shipment that leaves several locations is reported once for each of them.
                let first = order.shipments.last().map_or(u64::MAX, |row| row.id);
                let shipments = image.fulfillments.iter().filter(|payload| payload.id >= first);
                let is_whole = image.fulfillment_status == Some("fulfilled");
                let topic = if is_whole {
                    WebhookTopic::OrdersFulfilled
                } else {
                    WebhookTopic::OrdersPartiallyFulfilled
                };
                let shipments = shipments
                    .map(|payload| Some((WebhookTopic::FulfillmentsCreate, json!(payload))));
                shipments.chain([Some((topic, json!(image)))]).collect()
            }
            // Orders of a store do not have such changes.
            _ => Vec::new(),
        };
        let updated = (!matches!(change, ShopChange::Placed { .. }))
            .then(|| (WebhookTopic::OrdersUpdated, json!(image)));
        let changes = topics.into_iter().chain([updated]).flatten();
        changes.map(|(topic, body)| (topic, id, body)).collect()
    }

    fn is_sent(&self, book: &OrderBook, topic: WebhookTopic) -> bool {
        self.topics.contains(&topic) || book.subscriptions.wants(topic.as_str())
    }

    /// The webhooks of all levels that changed since the last report.
    fn level_bodies(&mut self, book: &OrderBook, at: Millis) -> Vec<(WebhookTopic, u64, Value)> {
        if !self.is_sent(book, WebhookTopic::InventoryLevelsUpdate) {
            return Vec::new();
        }
        let changed = self.levels.changed(book).into_iter();
        let listed = changed.filter(|item| self.locations.item_of(item.listing).is_some());
        let bodies = listed.map(|item| {
            (
                WebhookTopic::InventoryLevelsUpdate,
                item.listing,
                json!(level(item, self.locations.of(&item.sku), at)),
            )
        });
        bodies.collect()
    }
}

impl Dialect for ShopifyDialect {
    fn manner(&self) -> &SendingRules {
        &MANNER
    }

    fn tell(&mut self, book: &OrderBook, change: ShopChange, at: Millis) -> Vec<WebhookDraft> {
        let mut bodies = match change {
            ShopChange::Placed { order }
            | ShopChange::Cancelled { order }
            | ShopChange::Reduced { order, .. }
            | ShopChange::Edited { order }
            | ShopChange::Shipped { order } => self.order_bodies(book, order, change),
            ShopChange::Product { item, event } => {
                self.locations.stock(book.listed().map(|(index, item, _)| (index, item)));
                products::bodies(book, item, event)
            }
            ShopChange::Paid { .. }
            | ShopChange::CancelRequested { .. }
            | ShopChange::Trashed { .. }
            | ShopChange::Moved { .. }
            | ShopChange::QuantitiesSet => Vec::new(),
        };
        bodies.extend(self.level_bodies(book, at));
        let event = self.events.uuid();
        bodies.retain(|(topic, ..)| self.is_sent(book, *topic));
        let notices = bodies.into_iter().map(|(topic, subject, body)| {
            self.webhooks_sent += 1;
            WebhookDraft {
                key: format!("webhook {}", self.webhooks_sent),
                data: json!({"event": event, "body": body}),
                ..WebhookDraft::new(topic.as_str(), subject, 0, at)
            }
        });
        notices.collect()
    }

    fn targets_get(&self, topic: &str) -> bool {
        self.topics.iter().any(|webhook_topic| webhook_topic.as_str() == topic)
    }

    fn compose(&mut self, _book: &OrderBook, notice: &WebhookDraft, _try: &Try<'_>) -> WireMessage {
        let text = |name: &str| notice.data.get(name).cloned().unwrap_or_default();
        let topic = WebhookTopic::ALL.into_iter().find(|topic| topic.as_str() == notice.topic);
        let delivery = SignedWebhook {
            topic: topic.unwrap_or(WebhookTopic::OrdersUpdated),
            shop_domain: self.domain.clone(),
            api_version: API_VERSION.to_owned(),
            webhook_id: notice.id.clone(),
            event_id: text("event").as_str().unwrap_or_default().to_owned(),
            triggered_at: clock::utc_time(notice.at_ms),
            body: text("body").to_string().into(),
        };
        // The store refuses to start with a domain that cannot be a header.
        let headers = delivery.headers(&self.secret).unwrap_or_default();
        WireMessage { headers, body: delivery.body, old_http: false }
    }

    fn quota(&self, call: &ShopCall) -> CallQuota {
        CallQuota::named(if call.path.ends_with("/graphql.json") { "graphql" } else { "other" })
    }

    fn answer(&mut self, book: &mut OrderBook, call: &ShopCall, now: Millis) -> Answer {
        if call.method == Method::POST && call.path == access::TOKEN_PATH {
            return self.desk.access.issue(call, now);
        }
        if call.path.starts_with(bulk::FILES_PATH) {
            return self.desk.bulk.download(call);
        }
        if call.path == access::CONSENT_PATH {
            return self.desk.access.consent(call, now);
        }
        let asked =
            call.path.strip_prefix("/admin/api/").and_then(|of| of.strip_suffix("/graphql.json"));
        // A call for a version that does not exist is served by the next one.
        let version = SERVED
            .into_iter()
            .find(|of| asked.is_some_and(|asked| (API_VERSION..=*of).contains(&asked)));
        let version = if call.method == Method::POST { version } else { None };
        let Some(version) = version else {
            return errors(404, "Not Found");
        };
        if !self.desk.access.admits(call, now) {
            let message =
                "[API] Invalid API key or access token (unrecognized login or wrong password)";
            return errors(401, message);
        }
        let Self { desk, locations, held_as, .. } = self;
        let mut stock = StoreStock { book, locations, held_as, origin: &call.origin };
        match desk.answer(&call.body, &mut stock, now) {
            Some(response) => {
                let mut response = call::json(200, &response);
                response
                    .headers_mut()
                    .insert("x-shopify-api-version", HeaderValue::from_static(version));
                response
            }
            None => errors(400, "Bad Request"),
        }
    }

    fn expire_tokens(&mut self) {
        self.desk.access.tokens.expire();
    }

    fn refused(&self, rejection: CallRefusal) -> Answer {
        match rejection {
            CallRefusal::ServerError(status) => errors(status, "Unexpected error"),
            CallRefusal::Throttled { retry_after } => {
                let mut response = errors(429, "Exceeded 2 calls per second for api client.");
                response.headers_mut().insert(RETRY_AFTER, HeaderValue::from(retry_after));
                response
            }
        }
    }
}

fn errors(status: u16, message: &str) -> Answer {
    call::json(status, &json!({"errors": message}))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// With other pauses than the documented ones, tests would check another sender.
    #[test]
    fn eight_retries_take_four_hours() {
        let span: Duration = MANNER.waits.iter().sum();
        assert_eq!((MANNER.waits.len(), span), (8, Duration::from_secs(4 * 60 * 60)));
    }
}
