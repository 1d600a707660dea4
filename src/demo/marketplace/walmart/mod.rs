//! Walmart Marketplace: a seller whose purchase orders are reported up to three times.
//!
//! A webhook reports a new purchase order (`PO_CREATED`) and cancelled lines (`PO_LINE_AUTOCANCELLED`). The newer
//! `ORDER_UPDATES` replaces both; its sub-type is in one of two fields. Shipments are not reported. Quantities are
//! strings. The API has all data.
//!
//! Quantities are set item by item (`PUT /v3/inventory`) and by feeds. The seller sells the received quantity without
//! the units of open orders. [`ShippedUnits`] selects the effect of a shipment.
//!
//! Source: Walmart's pages on notifications and their security, and its OAS documents of orders, inventory, feeds and
//! tokens. Walmart does not publish its timeout and the pauses between tries, so these are invented.

mod api;
mod feed;
mod inventory;
mod items;
mod nodes;
mod quotas;
mod webhooks;

use std::time::Duration;

use bytes::Bytes;
use serde_json::{Value, json};

use crate::{
    clock::{Millis, now_ms, utc_time},
    door::CallRefusal,
    random::name_hash,
    shop::{
        ShopOptions,
        book::{OrderBook, ShopChange, ShopOrder, ShopOrderLine, ShopOrderStatus},
        call::{Answer, ShopCall, basic},
        dialect::{Dialect, Partial, SendingRules, Try, WebhookDraft, WireMessage, header_map},
        quotas::{CallQuota, CallsLeft},
        seller_skus::SkusTold,
        tokens::IssuedTokens,
    },
};

pub use inventory::SHIP_NODE;

/// The user name of HTTP Basic.
pub const USER: &str = "wm";

const TOKEN_LIFE: Duration = Duration::from_secs(900);
const DAY_MS: Millis = 24 * 60 * 60 * 1000;
/// Added to the number of a purchase order, so that it has thirteen digits.
const ORDER_BASE: u64 = 4_791_000_000_000;

const MANNER: SendingRules = SendingRules {
    answer_max: Duration::from_secs(10),
    accepted: 200..=299,
    waits: &[Duration::from_secs(60), Duration::from_secs(10 * 60)],
    failures_max: None,
    gone_disables: false,
    coalesces: false,
    partial: Partial::Lines,
    moves: &[],
};

/// The effect of a shipment on the received quantity. "Calculate your inventory" of the US API allows both.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ShippedUnits {
    /// It stays, so the units are on sale again. Source: "Calculating inventory" in Walmart Canada's Marketplace Learn.
    Resold,
    /// It falls by the shipped units, but not below zero. The US API defines the available units as those in the warehouse
    /// less the reserved ones. One seller reports this effect, although `inputQty` kept its value there.
    Deducted,
}

pub(crate) struct WalmartSeller {
    options: ShopOptions,
    tokens: IssuedTokens<()>,
    feeds: feed::WalmartFeeds,
    reports: Vec<items::ItemReport>,
    skus: SkusTold,
}

impl WalmartSeller {
    pub(crate) fn new(options: &ShopOptions) -> Self {
        let seed = options.seed ^ name_hash(&options.name) ^ name_hash("tokens");
        let life = options.token_life.unwrap_or(TOKEN_LIFE);
        Self {
            options: options.clone(),
            tokens: IssuedTokens::new(life, seed),
            feeds: feed::WalmartFeeds::new(seed ^ name_hash("feeds"), options.feed_after),
            reports: Vec::new(),
            skus: SkusTold::new(options),
        }
    }

    /// The events of a changed product: one for each SKU that it had or has.
    fn offers(&mut self, book: &OrderBook, item: usize, now: Millis) -> Vec<WebhookDraft> {
        let version = book.product(item).map_or(0, |product| product.version);
        let notices = self.skus.changed(book, item).into_iter().map(|changed| {
            let (topic, status, lifecycle) = if changed.is_listed {
                ("OFFER_PUBLISHED", "PUBLISHED", "ACTIVE")
            } else {
                ("OFFER_UNPUBLISHED", "UNPUBLISHED", "RETIRED")
            };
            let data = json!({"partnerId": "10001124691", "sku": changed.sku,
                "publishStatus": status, "lifecycleStatus": lifecycle});
            let key = format!("{topic} {item} {version} {}", changed.sku);
            WebhookDraft {
                key,
                data,
                reference: changed.sku,
                ..WebhookDraft::new(topic, 0, 0, now)
            }
        });
        notices.collect()
    }

    /// The payload of an event with these lines of an order.
    fn event(
        &self,
        book: &OrderBook,
        event: &'static str,
        order: &ShopOrder,
        wanted: Option<usize>,
    ) -> WebhookDraft {
        let at = order.modified_ms;
        let lines = order.lines.iter().enumerate();
        let lines = lines.filter(|(index, _)| wanted.is_none_or(|wanted| wanted == *index));
        let lines: Vec<Value> = lines.map(|(index, line)| line_image(index, line, at)).collect();
        let image = json!({
            "partnerId": "10001124691",
            "purchaseOrderId": self.order_name(order),
            "customerOrderId": customer_order(order),
            "orderDate": utc_time(order.created_ms),
            "estimatedShipDate": utc_time(order.created_ms + DAY_MS),
            "estimatedDeliveryDate": utc_time(order.created_ms + 5 * DAY_MS),
            "shipNodeType": "SellerFulfilled",
            "orderLines": lines,
        });
        let is_newer =
            self.options.walmart_order_updates || book.subscriptions.wants("ORDER_UPDATES");
        let topic = if is_newer { "ORDER_UPDATES" } else { event };
        let mut notice = WebhookDraft::new(topic, order.id, order.version, at);
        notice.reference = self.order_name(order);
        notice.data = match topic {
            "ORDER_UPDATES" if order.id.is_multiple_of(2) => {
                json!({"meta": {"subEventType": event}, "order": image})
            }
            // Walmart's page names one field in its text, and the other in its table.
            "ORDER_UPDATES" => json!({"subEventType": event, "order": image}),
            _ => image,
        };
        notice
    }
}

impl Dialect for WalmartSeller {
    fn manner(&self) -> &SendingRules {
        &MANNER
    }

    fn tell(&mut self, book: &OrderBook, change: ShopChange, now: Millis) -> Vec<WebhookDraft> {
        let (event, id, line) = match change {
            ShopChange::Placed { order } => ("PO_CREATED", order, None),
            ShopChange::Cancelled { order } => ("PO_LINE_AUTOCANCELLED", order, None),
            ShopChange::Reduced { order, line } => ("PO_LINE_AUTOCANCELLED", order, Some(line)),
            ShopChange::Product { item, .. } => return self.offers(book, item, now),
            ShopChange::Edited { .. }
            | ShopChange::Shipped { .. }
            | ShopChange::Trashed { .. }
            | ShopChange::Moved { .. }
            | ShopChange::Paid { .. }
            | ShopChange::CancelRequested { .. }
            | ShopChange::QuantitiesSet => return Vec::new(),
        };
        // No event reports a seller's own cancellation.
        let order = book.orders.get(&id).into_iter().filter(|order| !order.out_of_stock);
        order.map(|order| self.event(book, event, order, line)).collect()
    }

    fn compose(&mut self, _book: &OrderBook, notice: &WebhookDraft, try_: &Try<'_>) -> WireMessage {
        let body = json!({
            "source": {
                "eventType": notice.topic,
                "eventTime": utc_time(notice.at_ms),
                "eventId": notice.id,
            },
            "payload": notice.data,
        });
        let body = Bytes::from(body.to_string());
        let subscribed =
            try_.subscription.and_then(|subscription| subscription.secret.split_once(':'));
        let (user, password) = subscribed.unwrap_or((USER, &self.options.secret));
        WireMessage::json(&[("authorization", &basic(user, password))], body)
    }

    fn quota(&self, call: &ShopCall) -> CallQuota {
        quotas::of(call)
    }

    fn report_limit(&self, response: &mut Answer, left: CallsLeft) {
        let wait = Millis::try_from(left.next.as_micros().div_ceil(1000)).unwrap_or(0);
        let (calls, next) = (left.calls.to_string(), (now_ms() + wait).to_string());
        let headers = [
            ("x-current-token-count", calls.as_str()),
            ("x-next-replenishment-time", next.as_str()),
        ];
        response.headers_mut().extend(header_map(&headers));
    }

    fn answer(&mut self, book: &mut OrderBook, call: &ShopCall, now: Millis) -> Answer {
        api::answer(self, book, call, now)
    }

    fn refused(&self, rejection: CallRefusal) -> Answer {
        match rejection {
            CallRefusal::ServerError(status) => {
                api::error(status, "SYSTEM_ERROR.GMP_GATEWAY_API", "System error")
            }
            CallRefusal::Throttled { retry_after } => api::throttled(retry_after, now_ms()),
        }
    }

    fn expire_tokens(&mut self) {
        self.tokens.expire();
    }

    fn order_name(&self, order: &ShopOrder) -> String {
        (ORDER_BASE + order.id).to_string()
    }

    fn after_shipment(&self, book: &mut OrderBook, order: u64) {
        book.release_shipped(order, self.options.walmart_shipped);
    }

    /// Lines are numbered within their order.
    fn line_name(&self, index: usize, _line: &ShopOrderLine) -> String {
        (index + 1).to_string()
    }
}

fn customer_order(order: &ShopOrder) -> String {
    (200_000_000_000_000 + order.id).to_string()
}

/// The units of a line by status.
fn parts(order: ShopOrderStatus, line: &ShopOrderLine) -> [(&'static str, i64); 2] {
    let rest = match order {
        ShopOrderStatus::Shipped => "Shipped",
        _ => "Created",
    };
    [(rest, line.wanted()), ("Cancelled", line.cancelled)]
}

fn line_image(index: usize, line: &ShopOrderLine, at: Millis) -> Value {
    let status = if line.wanted() == 0 { "CANCELLED" } else { "CREATED" };
    json!({
        "lineNumber": (index + 1).to_string(),
        "sku": line.sku_text,
        "productName": format!("{} of a seller", line.sku_text),
        "quantity": {"unitOfMeasure": "EACH", "measurementValue": line.ordered.to_string()},
        "status": status,
        "statusDate": utc_time(at),
        "shippingProgramType": null,
        "shippingMethod": "Standard",
    })
}
