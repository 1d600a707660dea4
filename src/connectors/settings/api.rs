//! The address and credentials of a channel's API: which keys each kind accepts, and which it requires.

use std::path::Path;
use std::sync::Arc;

use serde::Deserialize;

use super::kind::ChannelKind;
use super::secret::Secret;
use super::tokens::TokenStore;
use super::url::check_base_url;
use super::values::Millis;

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
    /// Amazon: how long the next sale of a listing waits until Amazon shows an accepted quantity. Amazon and Walmart:
    /// how long readings may keep the old quantity after a confirmed one.
    pub applied_within: Option<Millis>,
    /// Walmart: the type of feed that sets many quantities, `inventory` or `MP_INVENTORY`.
    pub feed_type: Option<String>,
    /// Walmart: whether a push adds the units reserved for open orders, since Walmart subtracts them.
    pub adds_reserved: Option<bool>,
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

/// Types of feeds that set quantities.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FeedType {
    /// Version 1.4 of the specification: one ship node for each feed.
    Inventory,
    /// Version 1.5: each row names its ship node.
    MpInventory,
}

impl FeedType {
    /// Parses the name in the config, which is Walmart's.
    #[must_use]
    pub fn of(name: &str) -> Option<Self> {
        match name {
            "inventory" => Some(Self::Inventory),
            "MP_INVENTORY" => Some(Self::MpInventory),
            _ => None,
        }
    }

    /// The name in the config, which is Walmart's.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Inventory => "inventory",
            Self::MpInventory => "MP_INVENTORY",
        }
    }
}

/// The oldest supported version of Shopify's API. Earlier ones set quantities in another way.
const SHOPIFY_VERSION_MIN: &str = "2026-04";
/// The URL where Amazon issues tokens (Login with Amazon).
const AMAZON_TOKEN_URL: &str = "https://api.amazon.com/auth/o2/token";

/// The keys of a kind besides `base_url`: the required ones, and the optional ones.
const fn keys(kind: ChannelKind) -> (&'static [&'static str], &'static [&'static str]) {
    match kind {
        // Either `token`, or the application's id and secret.
        ChannelKind::Shopify => (
            &[],
            &[
                "token",
                "client_id",
                "client_secret",
                "refresh_token",
                "token_url",
                "version",
                "location_id",
            ],
        ),
        ChannelKind::Woocommerce => (&["consumer_key", "consumer_secret"], &["rows_max"]),
        ChannelKind::Amazon => {
            let needed =
                &["client_id", "client_secret", "refresh_token", "marketplaces", "seller_id"];
            (needed, &["token_url", "applied_within"])
        }
        ChannelKind::Ebay => (
            &["client_id", "client_secret"],
            &["refresh_token", "token_url", "rows_max", "alert_email"],
        ),
        ChannelKind::Walmart => (
            &["client_id", "client_secret"],
            &["token_url", "location_id", "feed_type", "adds_reserved", "applied_within"],
        ),
        ChannelKind::Odoo => (&["token"], &["database", "login", "location_id"]),
        // Requests are signed with the channel's own secrets.
        ChannelKind::Generic => (&[], &["location_id", "rows_max"]),
    }
}

impl ApiConfig {
    /// The time within which the channel usually shows a quantity that it has accepted.
    #[must_use]
    pub fn applied_within(&self) -> std::time::Duration {
        self.applied_within.unwrap_or(Millis(5_000)).duration()
    }

    /// Resolves the secrets, and returns an error for each key that does not fit the kind.
    pub(super) fn check(&mut self, kind: ChannelKind, path: &Path, private: bool) -> Vec<String> {
        let mut faults = Vec::new();
        let (needed, allowed) = keys(kind);
        for (key, is_there) in self.present() {
            let is_known = needed.contains(&key) || allowed.contains(&key);
            if is_there && !is_known {
                faults.push(format!("api.{key}: kind \"{kind}\" has no such key"));
            } else if !is_there && needed.contains(&key) {
                faults.push(format!("api.{key}: kind \"{kind}\" needs it"));
            }
        }
        let has_app = self.client_id.is_some() && self.client_secret.is_some();
        if kind == ChannelKind::Shopify && self.token.is_none() && !has_app {
            faults.push(
                "api.token: kind \"shopify\" needs it, or client_id and client_secret".into(),
            );
        }
        if kind == ChannelKind::Shopify && self.refresh_token.is_some() && !has_app {
            faults.push("api.refresh_token: it needs client_id and client_secret".into());
        }
        for (key, secret) in self.secrets_mut() {
            if let Err(why) = secret.resolve(path, private) {
                faults.push(format!("api.{key}: {why}"));
            }
        }
        for (key, url) in
            [("base_url", Some(&self.base_url)), ("token_url", self.token_url.as_ref())]
        {
            if let Some(Err(why)) = url.map(|url| check_base_url(url)) {
                faults.push(format!("api.{key}: {why}"));
            }
        }
        if self.rows_max == Some(0) {
            faults.push("api.rows_max: at least 1".into());
        }
        if self.alert_email.as_ref().is_some_and(|email| !email.contains('@')) {
            faults.push("api.alert_email: an email address, like \"ops@shop.example\"".into());
        }
        if let Some(version) = &self.version {
            faults.extend(check_version(version));
        }
        if self.feed_type.as_deref().is_some_and(|name| FeedType::of(name).is_none()) {
            faults.push("api.feed_type: \"inventory\" or \"MP_INVENTORY\"".into());
        }
        faults
    }

    fn present(&self) -> [(&'static str, bool); 18] {
        [
            ("token", self.token.is_some()),
            ("version", self.version.is_some()),
            ("location_id", self.location_id.is_some()),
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

    /// How many quantities one call may set. `usual` is the limit of the kind's API.
    #[must_use]
    pub fn rows_max(&self, usual: usize) -> usize {
        self.rows_max.map_or(usual, |most| usize::from(most).clamp(1, usual))
    }

    /// The version of Shopify's API, which is a date.
    #[must_use]
    pub fn version(&self) -> &str {
        self.version.as_deref().unwrap_or(SHOPIFY_VERSION_MIN)
    }

    /// The URL that issues access tokens.
    #[must_use]
    pub fn token_url(&self, kind: ChannelKind) -> String {
        let base = self.base_url.trim_end_matches('/');
        let usual = || match kind {
            ChannelKind::Ebay => format!("{base}/identity/v1/oauth2/token"),
            ChannelKind::Walmart => format!("{base}/v3/token"),
            ChannelKind::Shopify => format!("{base}/admin/oauth/access_token"),
            ChannelKind::Amazon
            | ChannelKind::Woocommerce
            | ChannelKind::Odoo
            | ChannelKind::Generic => AMAZON_TOKEN_URL.into(),
        };
        self.token_url.clone().unwrap_or_else(usual)
    }
}

fn check_version(version: &str) -> Option<String> {
    // Versions that are dates in one format sort as text.
    if !is_year_month(version) {
        Some(format!("api.version: a year and month like {SHOPIFY_VERSION_MIN:?}"))
    } else if version < SHOPIFY_VERSION_MIN {
        Some(format!("api.version: {SHOPIFY_VERSION_MIN:?} or later"))
    } else {
        None
    }
}

fn is_year_month(text: &str) -> bool {
    let digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    text.split_once('-').is_some_and(|(year, month)| {
        let is_month = matches!(month.parse(), Ok(1..=12_u8));
        year.len() == 4 && digits(year) && month.len() == 2 && digits(month) && is_month
    })
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use crate::Config;

    // Apps of Shopify's made since 2026 have no token to write down; a channel with neither would be pushed to in vain.
    #[test]
    fn a_shopify_app_has_a_token_or_an_id_and_a_secret() {
        let faults = |keys: &str| {
            let text = format!(
                "[node]\nid = 1\nregion = \"eu\"\ndata_dir = \"data\"\n\
                 [[channel]]\nname = \"a\"\nkind = \"shopify\"\nsecrets = [\"file:/dev/null\"]\n\
                 api = {{ base_url = \"https://a.example\", {keys} }}\n"
            );
            let faults = Config::parse(&text, Path::new("F")).unwrap_err();
            let said = faults.all().iter().map(|fault| fault.message.clone());
            said.filter(|message| !message.contains("a secret has")).collect::<Vec<_>>().concat()
        };
        assert_eq!(faults("token = \"file:/dev/null\""), "");
        assert_eq!(faults("client_id = \"app\", client_secret = \"file:/dev/null\""), "");
        for missing in ["version = \"2026-04\"", "client_id = \"app\""] {
            assert!(faults(missing).contains("client_id and client_secret"), "{missing}");
        }
    }
}
