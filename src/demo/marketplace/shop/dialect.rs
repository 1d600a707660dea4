//! The differences between the kinds of channels. A dialect is plain code: it runs under the shop's lock, and its
//! caller sends and waits.

use std::{ops::RangeInclusive, time::Duration};

use bytes::Bytes;
use http_body_util::Full;
use hyper::{
    HeaderMap, Request, StatusCode, Uri,
    header::{HeaderName, HeaderValue},
};
use serde_json::Value;

use super::{
    book::{OrderBook, ShopChange, ShopOrder, ShopOrderLine},
    call::{self, Answer, ShopCall},
    options::{ShopFaults, ShopItem, ShopKind, ShopOptions},
    quotas::{CallQuota, CallsLeft},
};
use crate::{ShopError, clock::Millis, door::CallRefusal};

/// One kind of channel.
pub(crate) trait Dialect: Send {
    /// The rules for sending webhooks.
    fn manner(&self) -> &SendingRules;

    /// The webhooks of a change; none if only the API shows it.
    fn tell(&mut self, book: &OrderBook, change: ShopChange, now: Millis) -> Vec<WebhookDraft>;

    /// Applies what a change causes at a channel of this kind, and returns its webhooks.
    fn follow(
        &mut self,
        book: &mut OrderBook,
        change: ShopChange,
        now: Millis,
    ) -> Vec<WebhookDraft> {
        if let ShopChange::Shipped { order } = change {
            self.after_shipment(book, order);
        }
        self.tell(book, change, now)
    }

    /// The request of one try, with the current state.
    fn compose(&mut self, book: &OrderBook, notice: &WebhookDraft, try_: &Try<'_>) -> WireMessage;

    /// The request that a target must answer correctly before the first webhook.
    fn handshake(&self, _target: &Uri, _nonce: &str) -> Option<Handshake> {
        None
    }

    /// Whether the targets of the options get the webhooks of a topic.
    fn targets_get(&self, _topic: &str) -> bool {
        true
    }

    /// The request that the shop sends before it answers this call. [`ShopCall::is_proven`] then has the result.
    fn proof_for(&self, _book: &OrderBook, _call: &ShopCall) -> Option<Handshake> {
        None
    }

    /// The quota of a call whose body is not read yet.
    fn quota(&self, _call: &ShopCall) -> CallQuota {
        CallQuota::named("api")
    }

    /// Adds the headers that state a rate limit to the answer of a call within it.
    fn report_limit(&self, _response: &mut Answer, _left: CallsLeft) {}

    /// Answers one call of its API.
    fn answer(&mut self, book: &mut OrderBook, call: &ShopCall, now: Millis) -> Answer;

    /// The answer to a call that is refused before it is handled. Most often a proxy gives it, in a shape of its own.
    fn refused(&self, rejection: CallRefusal) -> Answer {
        call::page(rejection)
    }

    /// Makes all issued access tokens invalid.
    fn expire_tokens(&mut self) {}

    /// The seller withdraws or renews the application's authorisation.
    fn set_revoked(&mut self, _revoked: bool) {}

    /// Sets the faults that only this kind has.
    fn set_faults(&mut self, _faults: &ShopFaults) {}

    /// The largest body of a call, in bytes.
    fn body_bytes_max(&self) -> usize {
        1024 * 1024
    }

    /// Applies the effect of a shipment on the shown quantities.
    fn after_shipment(&self, _book: &mut OrderBook, _order: u64) {}

    /// The id of an order in payloads.
    fn order_name(&self, order: &ShopOrder) -> String {
        order.id.to_string()
    }

    /// The id of an order line in payloads.
    fn line_name(&self, _index: usize, line: &ShopOrderLine) -> String {
        line.id.to_string()
    }
}

/// Creates the dialect of a kind.
pub(super) fn of(options: &ShopOptions) -> Result<Box<dyn Dialect>, ShopError> {
    Ok(match options.kind {
        ShopKind::Shopify => Box::new(crate::shopify::ShopifyDialect::new(options)?),
        ShopKind::WooCommerce => Box::new(crate::woocommerce::WoocommerceShop::new(options)),
        ShopKind::Amazon => Box::new(crate::amazon::AmazonDialect::new(options)),
        ShopKind::Ebay => Box::new(crate::ebay::EbaySeller::new(options)),
        ShopKind::Walmart => Box::new(crate::walmart::WalmartSeller::new(options)),
        ShopKind::Odoo => Box::new(crate::odoo::OdooWarehouse::new(options)),
        ShopKind::Generic => Box::new(crate::generic::GenericShop::new(options)?),
    })
}

/// The rules of a kind for sending webhooks.
pub(crate) struct SendingRules {
    /// The timeout of an answer.
    pub(crate) answer_max: Duration,
    /// The statuses of a success.
    pub(crate) accepted: RangeInclusive<u16>,
    /// The pauses before the retries.
    pub(crate) waits: &'static [Duration],
    /// This many failures in a row disable the subscription.
    pub(crate) failures_max: Option<u32>,
    /// The status 410 disables it at once.
    pub(crate) gone_disables: bool,
    /// While a webhook waits, no other one with the same topic and subject is queued.
    pub(crate) coalesces: bool,
    /// Later reductions of an order.
    pub(crate) partial: Partial,
    /// Stock movements outside of orders.
    pub(crate) moves: &'static [super::MoveKind],
}

/// The ways in which an order can be reduced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Partial {
    /// None.
    No,
    /// Units, before the order is shipped.
    Units,
    /// Whole lines, before the order is shipped.
    Lines,
    /// Units, before or after they are shipped, with or without a restock.
    Refunds,
    /// As `Refunds`. Orders can also be edited and shipped in parts.
    Edits,
    /// No reductions. Orders are paid some time after they were placed, and may be shipped in two parts.
    Payments,
}

/// The last reported level of each item, for kinds that report every change of a level.
pub(crate) struct LevelsTold {
    levels: Vec<i64>,
    /// The number of changes in the book at the last report.
    change_count: u64,
}

impl LevelsTold {
    pub(crate) fn new(items: &[ShopItem]) -> Self {
        Self { levels: items.iter().map(|item| item.units).collect(), change_count: 0 }
    }

    /// Returns the items whose level has changed. They now count as reported.
    pub(crate) fn changed<'a>(&mut self, book: &'a OrderBook) -> Vec<&'a ShopItem> {
        let told = std::mem::replace(&mut self.change_count, book.index.change_count);
        let changed = book.changed_after(told).into_iter().filter_map(|index| {
            let item = book.items.get(index)?;
            let last = std::mem::replace(self.levels.get_mut(index)?, item.units);
            (last != item.units).then_some(item)
        });
        changed.collect()
    }
}

/// One webhook that will be sent.
#[derive(Clone, Debug)]
pub struct WebhookDraft {
    /// Identifies the webhook within this shop, and is the same in each run. Its id and its faults depend on it.
    pub(crate) key: String,
    /// A UUID that it gets when it is queued.
    pub(crate) id: String,
    /// The channel's name for the kind of event.
    pub topic: &'static str,
    /// The number of the order or movement.
    pub(crate) subject: u64,
    /// The id of the subject in payloads.
    pub(crate) reference: String,
    pub(crate) at_ms: Millis,
    /// Data that the dialect keeps for it.
    pub(crate) data: Value,
}

impl WebhookDraft {
    pub(crate) fn new(topic: &'static str, subject: u64, version: u32, at_ms: Millis) -> Self {
        let (key, reference) = (format!("{topic} {subject} {version}"), subject.to_string());
        let (id, data) = (String::new(), Value::Null);
        Self { key, id, topic, subject, reference, at_ms, data }
    }
}

/// One try of a webhook.
pub(crate) struct Try<'a> {
    /// The number of the try; 1 for the first.
    pub(crate) number: u32,
    /// The address of the shop itself.
    pub(crate) site: std::net::SocketAddr,
    pub(crate) now: Millis,
    /// `None` for a target of the options.
    pub(crate) subscription: Option<&'a super::ShopSubscription>,
}

impl<'a> Try<'a> {
    /// The key of its signature: the subscription's, or else the shop's own.
    pub(crate) fn secret(&self, own: &'a str) -> &'a str {
        self.subscription
            .map(|subscription| subscription.secret.as_str())
            .filter(|of| !of.is_empty())
            .unwrap_or(own)
    }
}

/// The request of one try.
#[derive(Clone, Debug, Default)]
pub(crate) struct WireMessage {
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
    /// The request is HTTP/1.0.
    pub(crate) old_http: bool,
}

impl WireMessage {
    pub(crate) fn json(headers: &[(&'static str, &str)], body: impl Into<Bytes>) -> Self {
        let mut headers = header_map(headers);
        headers
            .entry(hyper::header::CONTENT_TYPE)
            .or_insert(HeaderValue::from_static("application/json"));
        Self { headers, body: body.into(), old_http: false }
    }
}

/// A request that checks whether the target belongs to the seller.
pub(crate) struct Handshake {
    pub(crate) request: Request<Full<Bytes>>,
    /// Whether a status and the first bytes of a body pass the check.
    pub(crate) proves: Proof,
}

pub(crate) type Proof = Box<dyn Fn(StatusCode, &str) -> bool + Send + Sync>;

/// Headers by lower-case name. Invalid values are left out.
pub(crate) fn header_map(headers: &[(&'static str, &str)]) -> HeaderMap {
    let value = |value: &str| HeaderValue::from_str(value).ok();
    let pairs = headers.iter().filter_map(|(name, text)| Some((name, value(text)?)));
    pairs.map(|(name, value)| (HeaderName::from_static(name), value)).collect()
}
