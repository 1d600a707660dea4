//! Webhooks as a Shopify store sends them.

use std::sync::LazyLock;

use bytes::Bytes;
use marketplace::Restock;
use marketplace::shopify::payload::{
    LineItem, OrderPayload, ProductVariant, RefundLine, RefundPayload,
};
use marketplace::shopify::sign;
use runtime::clock;

use super::http::{Answer, Door, Http};
use super::{CHANNEL, SECRET};

/// The time at which all orders are placed, so that the same order always has the same bytes, and the time of their
/// refunds. A fixed date would be too old one day.
static AT: LazyLock<String> = LazyLock::new(|| clock::rfc3339(clock::now_ms() - 600_000));
static LATER: LazyLock<String> = LazyLock::new(|| clock::rfc3339(clock::now_ms() - 300_000));

/// One webhook: its signed body and its headers.
#[derive(Clone, Debug)]
pub struct Webhook {
    /// The topic, such as `orders/create`.
    pub topic: String,
    /// The delivery's id.
    pub id: String,
    /// The bytes that are signed.
    pub body: Bytes,
    /// The secret with which it is signed.
    pub secret: String,
}

impl Webhook {
    /// A webhook that is signed with [`SECRET`].
    pub fn new(topic: &str, id: impl Into<String>, body: impl Into<Bytes>) -> Self {
        Self { topic: topic.into(), id: id.into(), body: body.into(), secret: SECRET.into() }
    }

    /// Its headers, with the signature.
    pub fn headers(&self) -> Vec<(&'static str, String)> {
        vec![
            ("content-type", "application/json".into()),
            ("x-shopify-topic", self.topic.clone()),
            ("x-shopify-webhook-id", self.id.clone()),
            ("x-shopify-hmac-sha256", sign::signature(&self.secret, &self.body)),
        ]
    }

    /// Sends the webhook once. Returns an error if no complete answer came.
    pub async fn send(&self, http: &Http, to: impl Into<Door>) -> Result<Answer, String> {
        let headers = self.headers();
        let headers: Vec<_> = headers.iter().map(|(name, value)| (*name, value.as_str())).collect();
        let path = format!("/webhooks/{CHANNEL}");
        http.request(to, "POST", &path, &headers, self.body.clone()).await
    }
}

fn line(order: u64, sku: &str, quantity: u32) -> LineItem {
    let item = ProductVariant {
        sku: sku.into(),
        variant_id: 9_107_199_254_740_993,
        inventory_item_id: 9_207_199_254_740_993,
        available: 0,
    };
    LineItem::new(line_id(order), &item, quantity)
}

/// The id of an order's only line.
pub const fn line_id(order: u64) -> u64 {
    order + 1
}

/// A new order with one line.
pub fn create(order: u64, sku: &str, quantity: u32) -> Webhook {
    let body = OrderPayload::new(order, order, AT.clone(), vec![line(order, sku, quantity)]).body();
    Webhook::new("orders/create", format!("create-{order}"), body)
}

/// A new order with so many lines of one unit each.
pub fn long(order: u64, sku: &str, lines: u64) -> Webhook {
    let lines = (0..lines).map(|n| line(order + n, sku, 1)).collect();
    let body = OrderPayload::new(order, order, AT.clone(), lines).body();
    Webhook::new("orders/create", format!("create-{order}"), body)
}

/// A cancellation of a part of that order.
pub fn refund(order: u64, sku: &str, ordered: u32, cancelled: u32) -> Webhook {
    let mut line = line(order, sku, ordered);
    line.current_quantity -= cancelled;
    line.fulfillable_quantity -= cancelled;
    let refunded = RefundLine::new(order + 3, line, cancelled, Restock::Cancel, 5);
    let body = RefundPayload::new(order + 2, order, LATER.clone(), vec![refunded]).body();
    Webhook::new("refunds/create", format!("refund-{order}"), body)
}
