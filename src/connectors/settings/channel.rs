//! The channels of a config file.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use channels::signature::Scheme;
use channels::site::Sites;
use serde::Deserialize;
use state::limits::{DEDUP_WINDOW_MAX_MS, MINUTE_MS, NAME_LEN_MAX};

use super::api::ApiConfig;
use super::kind::ChannelKind;
use super::orders::OrdersConfig;
use super::secret::Secret;
use super::sources::{OdooConfig, PollConfig, SnsConfig, Sqs};
use super::url::{check_base_url, is_private};
use super::values::{Day, Millis};
use super::verify::Verify;

/// The error for an adapter whose requests cannot be signed.
const UNSIGNED: &str = "api: requests to it are signed as Standard Webhooks specify. Leave out verify, and set a secret that \
    both sides know: whsec_ and base64";

/// One sales channel.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ChannelConfig {
    /// Its name in URLs and in the API.
    pub name: String,
    /// The kind of marketplace.
    pub kind: ChannelKind,
    /// Any of them verifies a webhook, so that a secret can be rotated. eBay: the verification token of its challenge.
    /// Odoo: the last part of the webhook's path.
    #[serde(default)]
    pub secrets: Vec<Secret>,
    /// The node that pushes to the channel and polls it while it is alive. Without one, the voter with the lowest id.
    /// Another node stands in when it has been silent for some time.
    pub home: Option<u64>,
    /// The ledger's location whose stock its orders use: the first of `ledger.locations` by default.
    #[serde(default)]
    pub location: String,
    /// Several locations instead: it shows their sum, and an order takes the first one that can ship all of it.
    #[serde(default)]
    pub sells_from: Vec<String>,
    /// The address and credentials of its API. Without them nothing is pushed, fetched or polled.
    pub api: Option<ApiConfig>,
    /// True if quantities are pushed to the channel. With false, it only sends orders. By default all new channels get
    /// pushes, except ERPs.
    pub push: Option<bool>,
    /// The calls that the channel allows.
    #[serde(default)]
    pub rate: CallLimits,
    /// Shadow mode: pushes are only shown, and nothing is sent.
    #[serde(default)]
    pub shadow: bool,
    /// True if its API may be on a private network, for a test.
    #[serde(default)]
    pub test: bool,
    /// How long delivery keys are kept, if the sender repeats deliveries for longer than `ingest.dedup_window`.
    pub dedup_window: Option<Millis>,
    /// How the channel signs, if its kind has several ways: Walmart and generic channels.
    pub verify: Option<Verify>,
    /// Amazon: deliveries that come through SNS.
    pub sns: Option<SnsConfig>,
    /// Amazon: the queue from which deliveries are read.
    pub sqs: Option<Sqs>,
    /// eBay: the endpoint as it was registered there. The answer to eBay's challenge covers it.
    pub endpoint: Option<String>,
    /// The public address of the nodes, such as `https://hooks.example.com`. With it, the subscriptions of the channel's
    /// webhooks are made, and made anew when they are gone.
    pub webhook_url: Option<String>,
    /// The day on which a credential ends. It is announced 14 days before.
    pub credential_ends: Option<Day>,
    /// Odoo: which of its locations belong to the ledger, and which sales were copied from other channels.
    pub odoo: Option<OdooConfig>,
    /// `WooCommerce`: the shop's own statuses, and the metadata of copied orders.
    pub orders: Option<OrdersConfig>,
    /// Shopify and `WooCommerce`: the addresses under which the shop sends webhooks, besides `api.base_url`.
    #[serde(default)]
    pub sites: Vec<String>,
    /// How often its API is asked for changes.
    #[serde(default)]
    pub poll: PollConfig,
    /// Generic: types of deliveries that change no stock.
    #[serde(default)]
    pub ignore: Vec<String>,
    /// How the channel signs, derived from the keys above; `None` if it has no webhooks.
    #[serde(skip)]
    pub scheme: Option<Arc<Scheme>>,
    /// The settings of its parser, derived from the keys above.
    #[serde(skip)]
    pub meaning: Meaning,
    /// True if the cluster keeps it, and no file.
    #[serde(skip)]
    pub is_connected: bool,
    /// The version of its connection; 0 for a channel of a file.
    #[serde(skip)]
    pub connection_version: u64,
}

/// The settings that the parsers of some kinds need.
#[derive(Clone, Debug, Default)]
pub struct Meaning {
    /// The meaning of Odoo's records.
    pub odoo: channels::odoo::MoveSettings,
    /// The deliveries of a generic channel that change no stock.
    pub generic: channels::generic::SenderSettings,
    /// The meaning of a `WooCommerce` shop's orders.
    pub woocommerce: channels::woocommerce::OrderSettings,
    /// The sites whose webhooks are believed.
    pub sites: Sites,
}

/// The calls that a channel allows.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CallLimits {
    /// Calls a second in the long run.
    pub per_second: f64,
    /// Calls at once after a pause.
    pub burst: u64,
    /// Calls a day, from midnight UTC; 0 for no limit. The last fifth is reserved for sales.
    #[serde(default)]
    pub per_day: u64,
}

impl Default for CallLimits {
    fn default() -> Self {
        Self { per_second: 2.0, burst: 40, per_day: 0 }
    }
}

impl CallLimits {
    /// Thousandths of a call a second, because the state computes with integers.
    #[must_use]
    pub fn milli(self) -> Option<u64> {
        let milli = (self.per_second * 1000.0).round();
        let in_range = milli.is_finite() && (1.0..=1_000_000_000.0).contains(&milli);
        #[expect(
            clippy::as_conversions,
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "checked to be a whole number in range"
        )]
        in_range.then_some(milli as u64)
    }
}

impl ChannelConfig {
    /// The channel's definition for the cluster.
    #[must_use]
    pub fn definition(&self, dedup_window: u64) -> state::channel::Definition {
        let mut settings = BTreeMap::new();
        if let Some(api) = &self.api {
            settings.insert("base_url".into(), api.base_url.clone());
            if self.kind == ChannelKind::Shopify {
                settings.insert("version".into(), api.version().into());
            }
            if let Some(location) = &api.location_id {
                settings.insert("location_id".into(), location.clone());
            }
        }
        let own_window = || dedup_window.max(self.kind.repeats_for_ms());
        state::channel::Definition {
            kind: self.kind.name().into(),
            location: self.location.clone(),
            home: self.home,
            pushes: self.pushes(),
            fetches: self.api.is_some(),
            dedup_window_ms: self.dedup_window.map_or_else(own_window, |window| window.0),
            rate_milli: self.rate.milli().unwrap_or(1),
            burst: self.rate.burst.max(1),
            per_day: self.rate.per_day,
            compares: self.kind.compares(self.pushes()),
            shadow: self.shadow,
            settings,
            sells_from: self.sells_from.clone(),
        }
    }

    /// Marks it as one that the cluster keeps. Its secrets are their own values.
    pub(super) fn into_connected(mut self) -> Self {
        let api = self.api.iter_mut().flat_map(|api| api.secrets_mut().map(|(_, secret)| secret));
        let sqs = self.sqs.iter_mut().flat_map(|sqs| {
            std::iter::once(&mut sqs.secret_access_key).chain(&mut sqs.session_token)
        });
        self.secrets.iter_mut().chain(api).chain(sqs).for_each(Secret::take_literally);
        if self.kind == ChannelKind::Amazon {
            self.secrets.clear();
        }
        Self { is_connected: true, ..self }
    }

    /// The address to which the channel is to send its webhooks. That of Odoo ends with the secret, so never show it.
    #[must_use]
    pub fn webhook_address(&self) -> Option<String> {
        let (base, name) = (self.webhook_url.as_deref()?.trim_end_matches('/'), &self.name);
        Some(match self.secrets.first().filter(|_| self.kind == ChannelKind::Odoo) {
            Some(secret) => format!("{base}/webhooks/{name}/{}", secret.expose()),
            None => format!("{base}/webhooks/{name}"),
        })
    }

    /// Replaces the secrets of its webhooks in a text, such as the error of a service that repeats their address.
    #[must_use]
    pub fn without_secrets(&self, text: &str) -> String {
        self.secrets.iter().fold(text.into(), |text, secret| text.replace(secret.expose(), "…"))
    }

    /// Returns true if only polls find its sales.
    #[must_use]
    pub fn has_polls_only(&self) -> bool {
        let is_told = if self.kind == ChannelKind::Amazon {
            self.sqs.is_some() || self.sns.is_some()
        } else {
            self.webhook_url.is_some()
        };
        self.is_connected && !is_told
    }

    /// Returns true if quantities are pushed to a new channel. Later the cluster's definition decides.
    #[must_use]
    pub fn pushes(&self) -> bool {
        self.can_push() && self.push.unwrap_or_else(|| !self.kind.is_master())
    }

    /// Returns true if this node can push to it, once the cluster's definition says so.
    #[must_use]
    pub fn can_push(&self) -> bool {
        // Without a seller's grant, eBay only returns public keys.
        let granted =
            |api: &ApiConfig| self.kind != ChannelKind::Ebay || api.refresh_token.is_some();
        self.push != Some(false) && self.api.as_ref().is_some_and(granted)
    }

    /// The keys that its secrets are. Public keys are left out, because they sign nothing.
    #[must_use]
    pub fn signing_keys(&self) -> Vec<Vec<u8>> {
        let secrets = self.secrets.iter().map(Secret::expose);
        let own = secrets.filter(|secret| !secret.starts_with("whpk_"));
        let decoded =
            own.map(|secret| STANDARD.decode(secret.strip_prefix("whsec_").unwrap_or(secret)));
        decoded.filter_map(Result::ok).filter(|key| !key.is_empty()).collect()
    }

    fn derive_endpoint(&mut self) {
        if self.kind == ChannelKind::Ebay && self.endpoint.is_none() {
            self.endpoint = self.webhook_address();
        }
    }

    /// Derives the meaning of its orders, and the sites that may send them.
    fn derive_order_settings(&mut self) -> Result<(), String> {
        self.meaning.sites = self.own_sites();
        self.meaning.woocommerce = self.orders.clone().unwrap_or_default().settings()?;
        Ok(())
    }

    /// The sites whose webhooks are believed. A Shopify store names itself by its `myshopify.com` domain, so another
    /// address of its API says nothing.
    fn own_sites(&self) -> Sites {
        let is_site = |url: &&str| match self.kind {
            ChannelKind::Shopify => url.contains(".myshopify.com"),
            kind => kind == ChannelKind::Woocommerce,
        };
        let api = self.api.as_ref().map(|api| api.base_url.as_str()).filter(is_site);
        Sites::new(self.sites.iter().map(String::as_str).chain(api))
    }

    /// Returns true if requests to its adapter can be signed.
    fn can_sign(&self) -> bool {
        let is_standard = |verify: &Verify| verify.scheme == "standard-webhooks";
        self.verify.as_ref().is_none_or(is_standard) && !self.signing_keys().is_empty()
    }

    /// Errors for keys that the kind requires and that are missing, or that it cannot use.
    fn check_kind(&self) -> Vec<String> {
        use ChannelKind::{Amazon, Ebay, Generic, Odoo, Shopify, Walmart, Woocommerce};
        let (mut faults, kind) = (Vec::new(), self.kind);
        let own = [
            ("verify", self.verify.is_some(), &[Walmart, Generic][..]),
            ("sns", self.sns.is_some(), &[Amazon]),
            ("sqs", self.sqs.is_some(), &[Amazon]),
            ("endpoint", self.endpoint.is_some(), &[Ebay]),
            ("odoo", self.odoo.is_some(), &[Odoo]),
            ("ignore", !self.ignore.is_empty(), &[Generic]),
            ("orders", self.orders.is_some(), &[Woocommerce]),
            ("sites", !self.sites.is_empty(), &[Shopify, Woocommerce]),
        ];
        for (key, is_there, kinds) in own {
            if is_there && !kinds.contains(&kind) {
                faults.push(format!("{key}: kind \"{kind}\" has no such key"));
            }
        }
        let has_refresh_token = self.api.as_ref().is_some_and(|api| api.refresh_token.is_some());
        if kind == Shopify && has_refresh_token && !self.is_connected {
            faults.push("api.refresh_token: Shopify's changes at each use, so only `channel connect` can keep it".into());
        }
        if let Some(Err(why)) = self.webhook_url.as_deref().map(check_base_url) {
            faults.push(format!("webhook_url: {why}"));
        }
        match kind {
            Amazon if self.sns.is_none() && self.sqs.is_none() && !self.is_connected => {
                faults.push("needs sns or sqs: where its notifications come from".into());
            }
            Amazon if !self.secrets.is_empty() => {
                faults.push("secrets: Amazon signs with its own certificates".into());
            }
            Amazon => {}
            _ if self.secrets.is_empty() => {
                faults.push("needs secrets: webhooks are always verified".into());
            }
            Ebay if self.api.is_none() => {
                faults.push("needs api: the keys that eBay signs with are fetched from it".into());
            }
            Ebay if self.endpoint.is_none() && !self.is_connected => {
                faults.push(
                    "needs endpoint: the URL as registered, which its challenge covers".into(),
                );
            }
            Odoo if self.odoo.is_none() => {
                faults.push("needs odoo.locations: which of its locations are the ledger's".into());
            }
            Odoo => {
                let is_polled = self.api.is_some() && self.poll.every().0 > 0;
                let odoo = self.odoo.iter();
                faults
                    .extend(odoo.flat_map(|odoo| odoo.faults(is_polled, self.push == Some(true))));
            }
            _ => {}
        }
        faults
    }
}

/// The rule for the names of channels.
pub const CHANNEL_NAME_RULE: &str = "a name has 1 to 64 letters, digits, - and _";

/// Returns true if a name keeps [`CHANNEL_NAME_RULE`].
#[must_use]
pub fn is_channel_name(name: &str) -> bool {
    let plain = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
    (1..=64).contains(&name.len()) && name.chars().all(plain)
}

pub(super) fn check(
    channels: &mut [ChannelConfig],
    path: &Path,
    private: bool,
    fault: &mut impl FnMut(&str, String),
) {
    let mut names = BTreeSet::new();
    for channel in channels {
        let name = channel.name.clone();
        let quoted = format!("\"{name}\"");
        let mut at_channel =
            |message: String| fault(&quoted, format!("channel {name:?}: {message}"));
        if !is_channel_name(&name) {
            at_channel(CHANNEL_NAME_RULE.into());
        }
        if !names.insert(name.clone()) {
            at_channel("there are two of this name".into());
        }
        if channel.location.len() > NAME_LEN_MAX {
            at_channel(format!("location: at most {NAME_LEN_MAX} bytes"));
        }
        channel.definition(0).check_sum().err().into_iter().for_each(&mut at_channel);
        check_ranges(channel, &mut at_channel);
        channel.derive_endpoint();
        channel.check_kind().into_iter().for_each(&mut at_channel);
        let mut unresolved = false;
        for secret in &mut channel.secrets {
            if let Err(why) = secret.resolve(path, private) {
                at_channel(why);
                unresolved = true;
            }
        }
        if let Some(api) = &mut channel.api {
            api.check(channel.kind, path, private).into_iter().for_each(&mut at_channel);
            if !channel.test && is_private(&api.base_url) {
                at_channel(
                    "api.base_url: this is an address of a private network; `test = true` allows it"
                        .into(),
                );
            }
        }
        if let Some(sqs) = &mut channel.sqs {
            sqs.check(path, private).into_iter().for_each(&mut at_channel);
        }
        match channel.odoo.as_ref().map(OdooConfig::settings) {
            Some(Ok(settings)) => {
                let polled = channel.api.is_some() && channel.poll.every().0 > 0;
                // Only versions before 19 need the login.
                let early = channel.api.as_ref().is_some_and(|api| api.login.is_some());
                let fetches = channel.api.is_some();
                channel.meaning.odoo =
                    channels::odoo::MoveSettings { fetches, polled, early, ..settings };
            }
            Some(Err(why)) => at_channel(why),
            None => {}
        }
        channel.derive_order_settings().unwrap_or_else(&mut at_channel);
        channel.meaning.generic.ignore.clone_from(&channel.ignore);
        if !unresolved {
            let is_adapter = channel.kind == ChannelKind::Generic && channel.api.is_some();
            if is_adapter && !channel.can_sign() {
                at_channel(UNSIGNED.into());
            }
            match super::verify::scheme(channel) {
                Ok(scheme) => channel.scheme = scheme.map(Arc::new),
                Err(why) => at_channel(why),
            }
        }
    }
}

fn check_ranges(channel: &ChannelConfig, fault: &mut impl FnMut(String)) {
    if channel.rate.burst == 0 {
        fault("rate.burst must be at least 1".into());
    }
    let window = channel.dedup_window.map(|window| window.0);
    if window.is_some_and(|window| !(MINUTE_MS..=DEDUP_WINDOW_MAX_MS).contains(&window)) {
        fault("dedup_window must be between 1m and 90d".into());
    }
    if channel.rate.milli().is_none() {
        fault("rate.per_second must be between 0.001 and 1000000".into());
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;
    use std::os::unix::fs::OpenOptionsExt as _;
    use std::path::Path;

    use crate::Config;

    const SECRET: &str = "a-secret-of-a-test-that-is-long-enough";

    fn faults(api: &str) -> Vec<String> {
        faults_of("shopify", &format!("api = {{ token = \"file:/dev/null\", {api} }}"))
    }

    fn faults_of(kind: &str, keys: &str) -> Vec<String> {
        let text = format!(
            "[node]\nid = 1\nregion = \"eu\"\ndata_dir = \"data\"\n\
             [[channel]]\nname = \"a\"\nkind = \"{kind}\"\nsecrets = [\"file:/dev/null\"]\n{keys}\n"
        );
        let faults = Config::parse(&text, Path::new("F")).unwrap_err();
        let said = faults.all().iter().map(|fault| fault.message.clone());
        said.filter(|message| !message.contains("a secret has")).collect()
    }

    // With an older version every push would fail. A host whose name begins like loopback may be anywhere, and the
    // token would be sent there in clear text.
    #[test]
    fn an_api_that_cannot_be_pushed_to_is_a_fault() {
        let url = |url: &str| format!("base_url = \"{url}\", location_id = \"gid://l/1\"");
        for good in
            ["https://a.example", "http://127.0.0.1:9", "http://[::1]:9", "http://localhost"]
        {
            assert_eq!(faults(&url(good)), Vec::<String>::new(), "{good}");
        }
        let evil =
            ["http://127.0.0.1.evil.example.com", "http://localhost.example", "http://10.0.0.1"];
        for bad in evil.iter().chain(&["ftp://localhost", "https://", "no url"]) {
            let said = faults(&url(bad)).concat();
            assert!(said.contains("api.base_url: "), "{bad}: {said}");
        }
        let said = faults("base_url = \"http://u:pass-word@a.example\"").concat();
        assert!(said.contains("api.base_url: ") && !said.contains("pass-word"), "{said}");
        let version = |version: &str| {
            let good = url("https://a.example");
            faults(&format!("{good}, version = \"{version}\"")).concat()
        };
        assert_eq!(version("2026-07") + &version("2031-01"), "");
        assert!(version("2026-01").contains("or later"));
        for bad in ["unstable", "2026-13", "2026-7", "20260-07", "2026-+7"] {
            assert!(version(bad).contains("a year and month"), "{bad}");
        }
    }

    // An Odoo manages its own stock, and a push there changes a company's books. A cluster that already pushes to one
    // must continue, although its nodes' config files never had `push`.
    #[test]
    fn an_erp_is_pushed_to_only_where_somebody_says_so() {
        let told = |kind: &str, keys: &str| {
            let text = format!(
                "[node]\nid = 1\nregion = \"eu\"\ndata_dir = \"data\"\n\
                 [[channel]]\nname = \"a\"\nkind = \"{kind}\"\nsecrets = [\"{SECRET}\"]\n{keys}\n"
            );
            let dir = tempfile::tempdir().unwrap();
            let path = dir.path().join("node.toml");
            let mut file = std::fs::File::options();
            let mut file = file.create_new(true).write(true).mode(0o600).open(&path).unwrap();
            file.write_all(text.as_bytes()).unwrap();
            let config = Config::load(&path).unwrap_or_else(|faults| panic!("{faults}"));
            let channel = &config.channels[0];
            (channel.definition(0).pushes, channel.can_push())
        };
        let odoo = format!(
            "odoo = {{ locations = {{ 5 = \"main\" }} }}\n\
             api = {{ base_url = \"https://a.example\", token = \"{SECRET}\" }}"
        );
        assert_eq!(told("odoo", &odoo), (false, true));
        assert_eq!(told("odoo", &format!("push = true\n{odoo}")), (true, true));
        assert_eq!(told("odoo", &format!("push = false\n{odoo}")), (false, false));
        let shop = format!("api = {{ base_url = \"https://a.example\", token = \"{SECRET}\" }}");
        assert_eq!(told("shopify", &shop), (true, true));
    }

    // An adapter that cannot verify the sender would accept quantities from anybody, or from nobody.
    #[test]
    fn requests_to_an_adapter_are_signed() {
        let said = |secret: &str, keys: &str| {
            let text = format!(
                "[node]\nid = 1\nregion = \"eu\"\ndata_dir = \"data\"\n\
                 [[channel]]\nname = \"a\"\nkind = \"generic\"\nsecrets = [\"file:secret\"]\n{keys}\n"
            );
            let dir = tempfile::tempdir().unwrap();
            std::fs::write(dir.path().join("secret"), secret).unwrap();
            let path = dir.path().join("node.toml");
            Config::parse(&text, &path).map(|config| config.channels[0].definition(0)).map_err(
                |faults| faults.all().iter().map(|fault| fault.message.clone()).collect::<String>(),
            )
        };
        let (shared, public) = (
            "whsec_YSBzZWNyZXQgb2YgYSB0ZXN0IDAxMjM0",
            "whpk_AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=",
        );
        let api = "api = { base_url = \"https://shop.example/stockraft\" }";
        let of = |definition: state::channel::Definition| {
            (definition.pushes, definition.fetches, definition.compares)
        };
        assert_eq!(said(shared, api).map(of), Ok((true, true, true)));
        assert_eq!(said(shared, &format!("push = false\n{api}")).map(of), Ok((false, true, false)));
        assert_eq!(said(shared, "").map(of), Ok((false, false, false)));
        assert_eq!(said(public, "").map(of), Ok((false, false, false)));
        assert!(said(public, api).unwrap_err().contains("whsec_"));
        let github = format!("verify = {{ scheme = \"github\" }}\n{api}");
        assert!(said(shared, &github).unwrap_err().contains("Leave out verify"));
        let token = "api = { base_url = \"https://a.example\", token = \"file:secret\" }";
        assert!(said(shared, token).unwrap_err().contains("has no such key"));
    }

    // Odoo's webhooks do not say to whose sale a move belongs. Without polls, its shipped units would stay in stock.
    #[test]
    fn mirrored_sales_without_polls_are_a_fault() {
        let said = |mirrored: &str, keys: &str| {
            let odoo = format!("{{ locations = {{ 8 = \"main\" }}, mirrored = {{ {mirrored} }} }}");
            faults_of("odoo", &format!("odoo = {odoo}\n{keys}")).concat()
        };
        let api = "api = { base_url = \"https://a.example\", token = \"file:/dev/null\" }\n";
        let never = format!("{api}poll = {{ every = \"0s\" }}");
        let marked = "client_order_ref = \"SHOP-\"";
        assert_eq!(said("", "") + &said("", &never) + &said(marked, api), "");
        assert!(said(marked, "").contains("needs api and polls"));
        assert!(said(marked, &never).contains("needs api and polls"));
        assert!(said("\"partner_id.name\" = \"Shop\"", api).contains("no field"));
    }
}
