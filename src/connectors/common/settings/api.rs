//! The address and credentials of a channel's API. Each kind's spec lists the keys that it accepts.

use std::path::Path;
use std::sync::Arc;

use serde::Deserialize;

use super::secret::Secret;
use super::tokens::TokenStore;
use super::url::check_base_url;
use super::values::Millis;
use crate::ChannelKind;

/// The address and credentials of a channel's API. The keys depend on the channel's kind.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ApiConfig {
    /// The URL: `https://{shop}.myshopify.com`. Generic: the URL of the adapter.
    pub base_url: String,
    /// Shopify: the access token. Odoo: the API key.
    pub token: Option<Secret>,
    /// Shopify: the version of its API, which is a date.
    pub version: Option<String>,
    /// Shopify, Odoo, Walmart, generic: the location whose quantity is set, for listings whose mapping names none.
    /// `gid://shopify/Location/…`, or the id of a `stock.location` or of a ship node.
    pub location_id: Option<String>,
    /// Shopify: false if `location_id` is not meant to sell online. Audits then report no blocked listings.
    pub sells_online: Option<bool>,
    /// `WooCommerce`: the consumer key, `ck_…`.
    pub consumer_key: Option<Secret>,
    /// `WooCommerce`: the consumer secret, `cs_…`.
    pub consumer_secret: Option<Secret>,
    /// Amazon, eBay, Walmart, Shopify: the application's id. For Shopify apps created since 2026, in place of a token.
    pub client_id: Option<String>,
    /// Amazon, eBay, Walmart, Shopify: the application's secret.
    pub client_secret: Option<Secret>,
    /// Amazon, eBay, Shopify: the token that the seller granted to the application.
    pub refresh_token: Option<Secret>,
    /// Amazon, eBay, Walmart, Shopify: the URL that issues access tokens, if not the usual one.
    pub token_url: Option<String>,
    /// Amazon: the marketplaces whose orders are read.
    #[serde(default)]
    pub marketplaces: Vec<String>,
    /// Amazon: the merchant token, which identifies the seller's listings.
    pub seller_id: Option<String>,
    /// Amazon and Walmart: how long the service may take to show a quantity.
    pub applied_within: Option<Millis>,
    /// Walmart: the type of feed that sets many quantities, `inventory` or `MP_INVENTORY`.
    pub feed_type: Option<String>,
    /// Walmart: whether a push adds the units reserved for open orders, since Walmart subtracts them.
    pub adds_reserved: Option<bool>,
    /// Walmart: whether shipped units stay off sale. If unset, readings after shipments decide.
    pub deducts_shipped: Option<bool>,
    /// Odoo: the database, if its host has several.
    pub database: Option<String>,
    /// Odoo 15 to 18: the login of the user who owns the API key in `token`.
    pub login: Option<String>,
    /// `WooCommerce`, eBay, generic: the most quantities that one call may set, if fewer than usual.
    pub rows_max: Option<u16>,
    /// eBay: the address for its alerts about notifications, if the application has none yet.
    pub alert_email: Option<String>,
    /// Keeps a refresh token that changes at each use. Only a channel that the cluster keeps has one.
    #[serde(skip)]
    pub tokens: Option<Arc<dyn TokenStore>>,
}

impl ApiConfig {
    /// How long the next sale of a listing waits for an accepted quantity. The rest of the sale's window is for its own calls.
    #[must_use]
    pub fn sale_waits(&self) -> std::time::Duration {
        let max = Millis(types::limits::WINDOW_SALE_MS * 3 / 5);
        self.applied_within.unwrap_or(max).duration().min(max.duration())
    }

    /// Resolves the secrets, and returns an error for each key that does not fit the kind.
    pub(super) fn check(&mut self, kind: ChannelKind, path: &Path, private: bool) -> Vec<String> {
        let mut errors = Vec::new();
        let (needed, allowed) = (kind.settings.api_needed, kind.settings.api_optional);
        for (key, is_there) in self.present() {
            let is_known = needed.contains(&key) || allowed.contains(&key);
            if is_there && !is_known {
                errors.push(format!("api.{key}: kind \"{kind}\" has no such key"));
            } else if !is_there && needed.contains(&key) {
                errors.push(format!("api.{key}: kind \"{kind}\" needs it"));
            }
        }
        for (key, secret) in self.secrets_mut() {
            if let Err(reason) = secret.resolve(path, private) {
                errors.push(format!("api.{key}: {reason}"));
            }
        }
        for (key, url) in
            [("base_url", Some(&self.base_url)), ("token_url", self.token_url.as_ref())]
        {
            if let Some(Err(reason)) = url.map(|url| check_base_url(url)) {
                errors.push(format!("api.{key}: {reason}"));
            }
        }
        if self.rows_max == Some(0) {
            errors.push("api.rows_max: at least 1".into());
        }
        errors
    }

    /// Each key besides `base_url`, and whether it is set.
    pub(crate) fn present(&self) -> [(&'static str, bool); 20] {
        [
            ("token", self.token.is_some()),
            ("version", self.version.is_some()),
            ("location_id", self.location_id.is_some()),
            ("sells_online", self.sells_online.is_some()),
            ("consumer_key", self.consumer_key.is_some()),
            ("consumer_secret", self.consumer_secret.is_some()),
            ("client_id", self.client_id.is_some()),
            ("client_secret", self.client_secret.is_some()),
            ("refresh_token", self.refresh_token.is_some()),
            ("token_url", self.token_url.is_some()),
            ("marketplaces", !self.marketplaces.is_empty()),
            ("seller_id", self.seller_id.is_some()),
            ("applied_within", self.applied_within.is_some()),
            ("feed_type", self.feed_type.is_some()),
            ("adds_reserved", self.adds_reserved.is_some()),
            ("deducts_shipped", self.deducts_shipped.is_some()),
            ("database", self.database.is_some()),
            ("login", self.login.is_some()),
            ("rows_max", self.rows_max.is_some()),
            ("alert_email", self.alert_email.is_some()),
        ]
    }

    pub(super) fn secrets_mut(&mut self) -> impl Iterator<Item = (&'static str, &mut Secret)> {
        let all = [
            ("token", &mut self.token),
            ("consumer_key", &mut self.consumer_key),
            ("consumer_secret", &mut self.consumer_secret),
            ("client_secret", &mut self.client_secret),
            ("refresh_token", &mut self.refresh_token),
        ];
        all.into_iter().filter_map(|(key, secret)| Some((key, secret.as_mut()?)))
    }

    /// How many quantities one call may set. `default` is the limit of the kind's API.
    #[must_use]
    pub fn rows_max(&self, default: usize) -> usize {
        self.rows_max.map_or(default, |max| usize::from(max).clamp(1, default))
    }

    /// The URL that issues access tokens, which is usually at this path of the API.
    pub(crate) fn token_url(&self, path: &str) -> String {
        self.token_url
            .clone()
            .unwrap_or_else(|| [self.base_url.trim_end_matches('/'), path].concat())
    }
}
