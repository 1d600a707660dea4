//! The site around the shop: its permalinks, its settings, and the page on which the seller approves a key.
//!
//! Source: answers of `WooCommerce` 10.5.

use hyper::header::{HeaderValue, LOCATION};
use serde_json::{Value, json};

use super::api::found_fields;
use crate::{
    door::CallRefusal,
    shop::call::{self, Answer, ShopCall},
    shop::dialect::{Handshake, header_map},
    shopify::sign,
};

pub(super) const CONSENT: &str = "/wc-auth/v1/authorize";
const STATUSES: [&str; 8] = [
    "pending",
    "processing",
    "on-hold",
    "completed",
    "cancelled",
    "refunded",
    "failed",
    "checkout-draft",
];

/// The settings of a `WooCommerce` shop. They are reported, and only the permalinks change how it answers.
#[derive(Clone, Debug)]
pub struct WoocommerceOptions {
    /// The version of the plugin.
    pub version: String,
    /// Whether `/wp-json/` is a page, so that a call must name its route in `rest_route`.
    pub has_plain_permalinks: bool,
    /// The setting "Manage stock".
    pub manages_stock: bool,
    /// The setting "Hold stock".
    pub hold_minutes: u16,
    /// Whether WP-Cron is on.
    pub has_cron: bool,
    /// The order statuses of plugins.
    pub statuses: Vec<String>,
}

impl Default for WoocommerceOptions {
    fn default() -> Self {
        Self {
            version: "11.2.0".into(),
            has_plain_permalinks: false,
            manages_stock: true,
            hold_minutes: 60,
            has_cron: true,
            statuses: Vec::new(),
        }
    }
}

impl WoocommerceOptions {
    /// The path of a call as it is with pretty permalinks; `None` if the site takes it for a page.
    pub(super) fn routed(&self, call: &ShopCall) -> Option<String> {
        let named = call.param("rest_route").map(|route| format!("/wp-json{route}"));
        named.or_else(|| (!self.has_plain_permalinks).then(|| call.path.clone()))
    }

    /// The answer to a call that reads settings; `None` for other calls.
    pub(super) fn settings(&self, call: &ShopCall) -> Option<Answer> {
        let body: Value = match call.path.strip_prefix("/wp-json/wc/v3/")? {
            "system_status" => {
                let home = call.origin.replace("localhost", "127.0.0.1");
                json!({"environment": {"version": self.version, "home_url": home, "wp_cron": self.has_cron}})
            }
            "settings/products" => json!([
                {"id": "woocommerce_manage_stock", "value": if self.manages_stock { "yes" } else { "no" }},
                {"id": "woocommerce_hold_stock_minutes", "value": self.hold_minutes.to_string()},
            ]),
            "reports/orders/totals" => {
                let all = STATUSES.into_iter().chain(self.statuses.iter().map(String::as_str));
                all.map(|slug| json!({"slug": slug})).collect()
            }
            _ => return None,
        };
        Some(found_fields(call, body))
    }
}

pub(super) fn redirect(status: u16, target: &str) -> Answer {
    let mut response = call::page(CallRefusal::ServerError(status));
    response
        .headers_mut()
        .extend(HeaderValue::from_str(target).ok().map(|target| (LOCATION, target)));
    response
}

/// The request that posts the key, if a call opens the page for consent. The seller is logged in, and approves at once.
pub(super) fn posted_key(call: &ShopCall, key: &str, secret: &str) -> Option<Handshake> {
    let names = ["app_name", "scope", "user_id", "return_url", "callback_url"];
    let values = names.map(|name| call.param(name).filter(|value| !value.is_empty()));
    let [Some(_), Some(scope), Some(user), Some(_), Some(callback)] = values else { return None };
    let body = json!({
        "key_id": 1, "user_id": user, "consumer_key": key, "consumer_secret": secret, "key_permissions": scope,
    });
    let headers = header_map(&[("content-type", "application/json;charset=UTF-8")]);
    let request = sign::request(&callback.parse().ok()?, headers, body.to_string().into());
    Some(Handshake { request, proves: Box::new(|status, _| status == 200) })
}

/// Sends the browser on, if the callback has answered exactly 200.
pub(super) fn authorize(call: &ShopCall) -> Answer {
    let (back, user) =
        (call.param("return_url").unwrap_or_default(), call.param("user_id").unwrap_or_default());
    let joint = if back.contains('?') { '&' } else { '?' };
    if call.is_proven {
        redirect(302, &format!("{back}{joint}success=1&user_id={user}"))
    } else {
        call::page(CallRefusal::ServerError(401))
    }
}
