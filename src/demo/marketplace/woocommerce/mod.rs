//! `WooCommerce`: a shop that sends each webhook once.
//!
//! The payload of a queued webhook is built when it is sent. There are no retries, so a failed webhook is lost. The
//! seventh failure in a row disables the hook. The delivery id depends on the second of sending, so two deliveries can
//! have the same id. Before a hook is active, it sends a form with its own number, and the answer must have the status
//! 200.
//!
//! A real shop has a hook for each topic. So do those that are made through the API here. The hooks of the targets share one
//! state: they are active, fail and are disabled together.
//!
//! Quantities are set by `products/batch` and by `products/{parent}/variations/batch`. There is no comparison, so the
//! last call wins.
//!
//! An unpaid order is `pending`. It holds its units, and lowers `stock_quantity` only when it is paid.
//!
//! `missing_scopes` may name `write`, for a key that can only read, and `manage_woocommerce`, for a user who may see neither
//! settings nor webhooks.
//!
//! Source: the plugin's own code, `class-wc-webhook.php`, `wc-webhook-functions.php` and its REST
//! controllers of products.

mod api;
mod catalogue;
mod payload;
mod products;
mod site;
mod webhooks;

use std::{collections::BTreeSet, time::Duration};

use bytes::Bytes;
use http_body_util::Full;
use hyper::{
    HeaderMap, Method, StatusCode, Uri,
    header::{CONNECTION, CONTENT_TYPE, HeaderValue, USER_AGENT},
};
use serde_json::json;
use sha2::{Digest, Sha256};

use crate::{
    clock::Millis,
    shop::{
        ShopOptions,
        book::{OrderBook, ProductEvent, ShopChange},
        call::{Answer, ShopCall},
        dialect::{Dialect, Handshake, Partial, SendingRules, Try, WebhookDraft, WireMessage},
    },
    shopify::sign,
    wire::hex,
};

pub use site::WoocommerceOptions;

/// The number of the hook for `order.created`. The others follow.
pub const HOOK_ID: u64 = 12;

const USER: &str = "WooCommerce/11.2.0 Hookshot (WordPress/6.9)";

const MANNER: SendingRules = SendingRules {
    answer_max: Duration::from_secs(60),
    accepted: 200..=302,
    waits: &[],
    // The plugin checks the count before it increases it.
    failures_max: Some(7),
    gone_disables: false,
    coalesces: true,
    partial: Partial::Refunds,
    moves: &[],
};

pub(crate) struct WoocommerceShop {
    /// The key of the signature: the secret with its HTML entities decoded, as the plugin does.
    secret: String,
    key: String,
    key_secret: String,
    missing_scopes: BTreeSet<String>,
    site: WoocommerceOptions,
}

impl WoocommerceShop {
    pub(crate) fn new(options: &ShopOptions) -> Self {
        Self {
            secret: unescaped(&options.secret),
            key: options.api_id.clone(),
            key_secret: options.api_secret.clone(),
            missing_scopes: options.missing_scopes.clone(),
            site: options.woocommerce.clone(),
        }
    }
}

impl Dialect for WoocommerceShop {
    fn manner(&self) -> &SendingRules {
        &MANNER
    }

    fn tell(&mut self, book: &OrderBook, change: ShopChange, now: Millis) -> Vec<WebhookDraft> {
        let (topic, id) = match change {
            ShopChange::Placed { order } => ("order.created", order),
            ShopChange::Paid { order }
            | ShopChange::Cancelled { order }
            | ShopChange::Reduced { order, .. }
            | ShopChange::Edited { order }
            | ShopChange::Shipped { order } => ("order.updated", order),
            ShopChange::Trashed { order } => ("order.deleted", order),
            ShopChange::Product { item, event } => return product_webhooks(book, item, event, now),
            ShopChange::Moved { .. }
            | ShopChange::CancelRequested { .. }
            | ShopChange::QuantitiesSet => return Vec::new(),
        };
        let order = book.orders.get(&id).into_iter();
        order.map(|order| WebhookDraft::new(topic, id, order.version, order.modified_ms)).collect()
    }

    fn compose(&mut self, book: &OrderBook, notice: &WebhookDraft, try_: &Try<'_>) -> WireMessage {
        let (resource, event) = notice.topic.split_once('.').unwrap_or(("", ""));
        let id = notice.subject;
        let body = match (resource, event) {
            (_, "deleted") => None,
            ("order", _) => book.orders.get(&id).map(payload::order),
            // A product that was deleted since is in the trash.
            _ => catalogue::Posts::of(book).document(id).or_else(|| {
                let at = payload::time(try_.now, 0);
                Some(json!({"id": id, "status": "trash", "manage_stock": false, "date_modified_gmt": at}))
            }),
        };
        let body = body.unwrap_or_else(|| json!({"id": id}));
        let body = Bytes::from(payload::php_json(&body));
        let hook = HOOK_ID
            + if resource == "order" { 0 } else { 3 }
            + match event {
                "created" => 0,
                "updated" => 1,
                _ => 2,
            };
        let hook = try_.subscription.map_or(hook, |own| own.id);
        let mut message = WireMessage::json(
            &[
                ("x-wc-webhook-source", &format!("http://{}/", try_.site)),
                ("x-wc-webhook-topic", notice.topic),
                ("x-wc-webhook-resource", resource),
                ("x-wc-webhook-event", event),
                ("x-wc-webhook-signature", &sign::signature(try_.secret(&self.secret), &body)),
                ("x-wc-webhook-id", &hook.to_string()),
                ("x-wc-webhook-delivery-id", &delivery_id(hook, try_.now)),
                ("user-agent", USER),
                ("connection", "close"),
            ],
            body,
        );
        message.old_http = true;
        message
    }

    fn handshake(&self, target: &Uri, _nonce: &str) -> Option<Handshake> {
        let mut headers = HeaderMap::new();
        let form = HeaderValue::from_static("application/x-www-form-urlencoded");
        headers.insert(CONTENT_TYPE, form);
        headers.insert(USER_AGENT, HeaderValue::from_static("WordPress/6.9; https://shop.example"));
        headers.insert(CONNECTION, HeaderValue::from_static("close"));
        let request = sign::request(target, headers, Bytes::from(format!("webhook_id={HOOK_ID}")));
        let request: hyper::Request<Full<Bytes>> = request;
        Some(Handshake { request, proves: Box::new(|status, _| status == StatusCode::OK) })
    }

    fn proof_for(&self, _book: &OrderBook, call: &ShopCall) -> Option<Handshake> {
        let is_consent = self.site.routed(call)? == site::CONSENT;
        is_consent.then(|| site::posted_key(call, &self.key, &self.key_secret))?
    }

    fn answer(&mut self, book: &mut OrderBook, call: &ShopCall, now: Millis) -> Answer {
        let Some(path) = self.site.routed(call) else {
            return site::redirect(301, &format!("{}{}/", call.origin, call.path));
        };
        if path == site::CONSENT {
            return site::authorize(call);
        }
        // The plugin looks for a key only in calls with such a path.
        let reads_key = call.path.contains("/wp-json/wc/");
        let call = &ShopCall { path, ..call.clone() };
        let by_query = || {
            let (key, secret) = (call.param("consumer_key"), call.param("consumer_secret"));
            Some((key?.to_owned(), secret?.to_owned()))
        };
        let user = if reads_key { call.basic().or_else(by_query) } else { None };
        let known = user.is_some_and(|(key, secret)| key == self.key && secret == self.key_secret);
        if known && call.method != Method::GET && self.missing_scopes.contains("write") {
            let message = "The API key provided does not have write permissions.";
            return api::error(401, "woocommerce_rest_authentication_error", message);
        }
        let settings = self.site.settings(call);
        if settings.is_some() || call.path.starts_with(webhooks::BASE) {
            if !known || self.missing_scopes.contains("manage_woocommerce") {
                let status = if known { 403 } else { 401 };
                return api::error(
                    status,
                    "woocommerce_rest_cannot_view",
                    "Sorry, you cannot list resources.",
                );
            }
            return settings.unwrap_or_else(|| webhooks::answer(book, call));
        }
        if products::are_asked(call) {
            return products::answer(book, call, (known, now));
        }
        api::answer(book, call, known)
    }
}

/// The webhooks for a change of a product. That of a variation also saves its parent. A variation is deleted without the
/// trash, which no topic reports.
fn product_webhooks(
    book: &OrderBook,
    item: usize,
    event: ProductEvent,
    now: Millis,
) -> Vec<WebhookDraft> {
    let Some((item, product)) = book.items.get(item).zip(book.product(item)) else {
        return Vec::new();
    };
    let parent = book.catalogue.parents.get(&item.listing);
    let topic = match event {
        ProductEvent::Created => Some("product.created"),
        ProductEvent::Relabelled | ProductEvent::Tracking => Some("product.updated"),
        ProductEvent::Deleted => parent.is_none().then_some("product.deleted"),
    };
    let own = topic.map(|topic| WebhookDraft::new(topic, item.listing, product.version, now));
    let of_parent = parent.map(|parent| WebhookDraft {
        key: format!("parent of {} {}", item.listing, product.version),
        ..WebhookDraft::new("product.updated", *parent, 0, now)
    });
    own.into_iter().chain(of_parent).collect()
}

/// `wp_hash` of the hook and the second. Two deliveries of one hook in the same second have the same id.
fn delivery_id(hook: u64, now: Millis) -> String {
    let digest = Sha256::digest(format!("{hook}{}", now.div_euclid(1000)));
    hex(digest.get(..16).unwrap_or_default())
}

/// `wp_specialchars_decode(…, ENT_QUOTES)`.
fn unescaped(secret: &str) -> String {
    let entities =
        [("&quot;", "\""), ("&#039;", "'"), ("&#x27;", "'"), ("&lt;", "<"), ("&gt;", ">")];
    let text = entities.iter().fold(secret.to_owned(), |text, (from, to)| text.replace(from, to));
    text.replace("&amp;", "&")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// With a unique id, a test would not notice that the real one is not unique.
    #[test]
    fn deliveries_of_one_second_share_an_id() {
        assert_eq!(delivery_id(12, 1_795_186_800_001), delivery_id(12, 1_795_186_800_999));
        assert_ne!(delivery_id(12, 1_795_186_800_999), delivery_id(12, 1_795_186_801_000));
        assert_ne!(delivery_id(12, 0), delivery_id(13, 0));
        assert_eq!(delivery_id(12, 0).len(), 32);
    }

    /// The key of the signature may differ from the secret that the shop's admin page shows.
    #[test]
    fn the_secret_is_decoded_once() {
        assert_eq!(unescaped("a&amp;b&quot;c&#039;d&lt;e&gt;f"), "a&b\"c'd<e>f");
        assert_eq!(unescaped("&amp;lt;"), "&lt;");
        assert_eq!(unescaped("plain_-9"), "plain_-9");
    }
}
