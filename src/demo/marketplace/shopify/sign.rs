//! A webhook as an HTTP request: headers, signature and body.

use base64::{Engine, engine::general_purpose::STANDARD};
use bytes::Bytes;
use hmac::{Hmac, KeyInit, Mac};
use http_body_util::Full;
use hyper::{
    HeaderMap, Method, Request, Uri,
    header::{CONTENT_TYPE, HOST, HeaderName, HeaderValue},
};
use serde::Serialize;
use sha2::Sha256;

use crate::ShopError;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
pub enum WebhookTopic {
    #[serde(rename = "orders/create")]
    OrdersCreate,
    /// An order was cancelled. The body is the whole order with its refunds.
    #[serde(rename = "orders/cancelled")]
    OrdersCancelled,
    /// A refund, with or without units.
    #[serde(rename = "refunds/create")]
    RefundsCreate,
    /// Any later change of an order. The body is the whole order.
    #[serde(rename = "orders/updated")]
    OrdersUpdated,
    /// The merchant edited an order's lines. The body is not an order.
    #[serde(rename = "orders/edited")]
    OrdersEdited,
    /// The last units of an order were shipped. The body is the whole order.
    #[serde(rename = "orders/fulfilled")]
    OrdersFulfilled,
    /// Some units of an order were shipped. The body is the whole order.
    #[serde(rename = "orders/partially_fulfilled")]
    OrdersPartiallyFulfilled,
    #[serde(rename = "fulfillments/create")]
    FulfillmentsCreate,
    /// The shown quantity of an item changed.
    #[serde(rename = "inventory_levels/update")]
    InventoryLevelsUpdate,
    #[serde(rename = "products/create")]
    ProductsCreate,
    /// A product or its variants changed.
    #[serde(rename = "products/update")]
    ProductsUpdate,
    #[serde(rename = "products/delete")]
    ProductsDelete,
    #[serde(rename = "inventory_items/create")]
    InventoryItemsCreate,
    /// The SKU or the tracking of an inventory item changed.
    #[serde(rename = "inventory_items/update")]
    InventoryItemsUpdate,
    #[serde(rename = "inventory_items/delete")]
    InventoryItemsDelete,
}

impl WebhookTopic {
    pub const ALL: [Self; 15] = [
        Self::OrdersCreate,
        Self::OrdersCancelled,
        Self::RefundsCreate,
        Self::OrdersUpdated,
        Self::OrdersEdited,
        Self::OrdersFulfilled,
        Self::OrdersPartiallyFulfilled,
        Self::FulfillmentsCreate,
        Self::InventoryLevelsUpdate,
        Self::ProductsCreate,
        Self::ProductsUpdate,
        Self::ProductsDelete,
        Self::InventoryItemsCreate,
        Self::InventoryItemsUpdate,
        Self::InventoryItemsDelete,
    ];

    /// The topic's name in the `X-Shopify-Topic` header.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::OrdersCreate => "orders/create",
            Self::OrdersCancelled => "orders/cancelled",
            Self::RefundsCreate => "refunds/create",
            Self::OrdersUpdated => "orders/updated",
            Self::OrdersEdited => "orders/edited",
            Self::OrdersFulfilled => "orders/fulfilled",
            Self::OrdersPartiallyFulfilled => "orders/partially_fulfilled",
            Self::FulfillmentsCreate => "fulfillments/create",
            Self::InventoryLevelsUpdate => "inventory_levels/update",
            Self::ProductsCreate => "products/create",
            Self::ProductsUpdate => "products/update",
            Self::ProductsDelete => "products/delete",
            Self::InventoryItemsCreate => "inventory_items/create",
            Self::InventoryItemsUpdate => "inventory_items/update",
            Self::InventoryItemsDelete => "inventory_items/delete",
        }
    }
}

/// One webhook: the signed body and the values of its headers.
#[derive(Clone, Debug)]
pub struct SignedWebhook {
    pub topic: WebhookTopic,
    pub shop_domain: String,
    /// The API version of its payload.
    pub api_version: String,
    /// The id of this delivery. Retries have the same id.
    pub webhook_id: String,
    /// The id of the event. All topics of one event share it.
    pub event_id: String,
    /// The time of the event in RFC 3339.
    pub triggered_at: String,
    /// The exact bytes that are signed.
    pub body: Bytes,
}

impl SignedWebhook {
    /// All headers of the delivery. The key of the signature is the text of `secret`.
    ///
    /// Fails if a value cannot be a header.
    pub fn headers(&self, secret: &str) -> Result<HeaderMap, ShopError> {
        let mut headers = HeaderMap::with_capacity(8);
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        let signature = signature(secret, &self.body);
        for (name, value) in [
            ("x-shopify-topic", self.topic.as_str()),
            ("x-shopify-hmac-sha256", &signature),
            ("x-shopify-shop-domain", &self.shop_domain),
            ("x-shopify-api-version", &self.api_version),
            ("x-shopify-webhook-id", &self.webhook_id),
            ("x-shopify-triggered-at", &self.triggered_at),
            ("x-shopify-event-id", &self.event_id),
        ] {
            let value =
                HeaderValue::from_str(value).map_err(|_| ShopError::Header(value.to_owned()))?;
            headers.insert(HeaderName::from_static(name), value);
        }
        Ok(headers)
    }

    /// The complete request to `target`.
    pub fn request(&self, target: &Uri, secret: &str) -> Result<Request<Full<Bytes>>, ShopError> {
        Ok(request(target, self.headers(secret)?, self.body.clone()))
    }
}

/// A POST of this body with these headers.
pub(crate) fn request(target: &Uri, headers: HeaderMap, body: Bytes) -> Request<Full<Bytes>> {
    let mut request = Request::new(Full::new(body));
    *request.method_mut() = Method::POST;
    *request.uri_mut() = target.clone();
    *request.headers_mut() = headers;
    if let Some(host) =
        target.authority().and_then(|authority| HeaderValue::from_str(authority.as_str()).ok())
    {
        request.headers_mut().insert(HOST, host);
    }
    request
}

/// The value of `X-Shopify-Hmac-SHA256`: the base64 of HMAC-SHA256 over the raw body. The key is the text of the
/// secret, even if that looks like hex.
#[must_use]
pub fn signature(secret: &str, body: &[u8]) -> String {
    let mut mac = keyed(secret);
    mac.update(body);
    STANDARD.encode(mac.finalize().into_bytes())
}

fn keyed(secret: &str) -> Hmac<Sha256> {
    Hmac::new_from_slice(secret.as_bytes()).expect("HMAC takes a key of any length")
}

/// Parses an absolute `http://` URL.
pub(crate) fn target(url: &str) -> Result<Uri, ShopError> {
    let wrong = || ShopError::Target(url.to_owned());
    let uri: Uri = url.parse().map_err(|_| wrong())?;
    if uri.scheme_str() == Some("http") && uri.authority().is_some() {
        Ok(uri)
    } else {
        Err(wrong())
    }
}
