//! The tokens and the access scopes of the app that calls a store.
//!
//! Source: shopify.dev, "Get API access tokens for Dev Dashboard apps", and the scopes that the reference of the GraphQL
//! Admin API names for each object.

use std::{collections::BTreeSet, time::Duration};

use serde_json::{Value, json};

use super::{graphql::Field, schema};
use crate::{
    clock::Millis,
    shop::{
        ShopOptions,
        call::{self, Answer, ShopCall},
        tokens::IssuedTokens,
    },
};

pub(super) const TOKEN_PATH: &str = "/admin/oauth/access_token";
pub(super) const CONSENT_PATH: &str = "/admin/oauth/authorize";
/// Shopify states a day less a second.
const TOKEN_LIFE: Duration = Duration::from_secs(86_399);
/// Each scope, with the fields that need it.
const SCOPES: [(&str, &[&str]); 8] = [
    ("read_orders", &["order", "orders"]),
    (
        "read_products",
        &["variant", "product", "productVariant", "productVariants", "bulkOperationRunQuery"],
    ),
    ("read_inventory", &["inventoryLevel"]),
    ("write_inventory", &["inventorySetQuantities"]),
    ("read_locations", &["locations"]),
    ("read_merchant_managed_fulfillment_orders", &["fulfillmentOrders"]),
    ("read_third_party_fulfillment_orders", &[]),
    ("read_fulfillments", &[]),
];

/// The credentials and rights of the app.
pub(super) struct AppAccess {
    client_id: String,
    client_secret: String,
    /// The token of an app from before 2026, which never expires.
    permanent_token: String,
    refresh_token: String,
    rotates_tokens: bool,
    is_foreign: bool,
    /// The code of the last consent, until it is used.
    code: Option<String>,
    pub(super) tokens: IssuedTokens<()>,
    missing_scopes: BTreeSet<String>,
}

impl AppAccess {
    pub(super) fn new(options: &ShopOptions) -> Self {
        Self {
            client_id: options.api_id.clone(),
            client_secret: options.secret.clone(),
            permanent_token: options.api_secret.clone(),
            refresh_token: options.refresh_token.clone(),
            rotates_tokens: options.rotates_tokens,
            is_foreign: options.is_foreign_app,
            code: None,
            tokens: IssuedTokens::new(options.token_life.unwrap_or(TOKEN_LIFE), options.seed),
            missing_scopes: options.missing_scopes.clone(),
        }
    }

    /// Exchanges the app's id and secret, with or without a refresh token, for a token.
    pub(super) fn issue(&mut self, call: &ShopCall, now: Millis) -> Answer {
        let is = |name, value: &str| call.form(name).as_deref() == Some(value);
        let refreshes = is("grant_type", "refresh_token");
        let code = call.form("code");
        if !refreshes && !is("grant_type", "client_credentials") && code.is_none() {
            return call::json(400, &json!({"error": "unsupported_grant_type"}));
        }
        if !is("client_id", &self.client_id) || !is("client_secret", &self.client_secret) {
            return call::json(400, &json!({"error": "invalid_client"}));
        }
        if code.is_some() && (self.code.take() != code || !is("expiring", "1")) {
            return call::titled(400, "400 - Oauth error invalid_request");
        } else if self.is_foreign && !refreshes && code.is_none() {
            return call::titled(400, "400 - Oauth error shop_not_permitted");
        }
        if refreshes && !is("refresh_token", &self.tokens.refresh_token(&self.refresh_token)) {
            return call::json(401, &json!({"error": "invalid_request"}));
        }
        let (token, seconds) = self.tokens.issue((), now);
        let scope = self.scopes().collect::<Vec<_>>().join(",");
        let mut body = json!({"access_token": token, "scope": scope, "expires_in": seconds});
        if refreshes && let Some(fields) = body.as_object_mut() {
            let next = self.tokens.use_refresh_token(&self.refresh_token, self.rotates_tokens);
            fields.insert("refresh_token".to_owned(), next.into());
        } else if code.is_some()
            && let Some(fields) = body.as_object_mut()
        {
            let current = self.tokens.refresh_token(&self.refresh_token);
            fields.insert("refresh_token".to_owned(), current.into());
        }
        call::json(200, &body)
    }

    /// The store's owner agrees at once, and the browser is sent to the app's redirect URL.
    pub(super) fn consent(&mut self, call: &ShopCall, now: Millis) -> Answer {
        let is_known =
            call.param("client_id") == Some(&self.client_id) && call.param("scope").is_some();
        let asked =
            if is_known { call.param("redirect_uri").zip(call.param("state")) } else { None };
        let Some((redirect, state)) = asked else {
            return call::titled(400, "400 - Oauth error invalid_request");
        };
        let code = self.code.insert(format!("{now:032x}"));
        let location = format!("{redirect}?code={code}&shop=example.myshopify.com&state={state}");
        let mut response = call::titled(302, "Found");
        response
            .headers_mut()
            .extend(location.parse().ok().map(|to| (hyper::header::LOCATION, to)));
        response
    }

    /// The scopes that the app was granted.
    pub(super) fn scopes(&self) -> impl Iterator<Item = &'static str> {
        SCOPES.into_iter().map(|(scope, _)| scope).filter(|scope| self.has(scope))
    }

    pub(super) fn has(&self, scope: &str) -> bool {
        !self.missing_scopes.contains(scope)
    }

    /// Returns true if a call carries a valid token.
    pub(super) fn admits(&self, call: &ShopCall, now: Millis) -> bool {
        call.header("x-shopify-access-token").is_some_and(|token| {
            token == self.permanent_token || self.tokens.grant(token, now).is_some()
        })
    }

    /// The error for the first field, at any depth, whose scope the app lacks.
    pub(super) fn denied(&self, fields: &[Field]) -> Option<Value> {
        fields.iter().find_map(|field| {
            let name = field.name.as_str();
            let mut missing =
                SCOPES.iter().filter(|(scope, _)| self.missing_scopes.contains(*scope));
            let Some((scope, _)) = missing.find(|(_, fields)| fields.contains(&name)) else {
                return self.denied(&field.fields);
            };
            let message =
                format!("Access denied for {name} field. Required access: `{scope}` access scope.");
            Some(schema::refusal("ACCESS_DENIED", &message, field))
        })
    }
}
