//! The keys of a channel. All kinds share one struct, so that the parser reports a wrong key or value with its line. Each
//! kind's spec says which keys it accepts, and checks their values.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use parsing::signature::Scheme;
use parsing::site::Sites;
use serde::Deserialize;
use types::channel::EditMode;
use types::limits::{DEDUP_WINDOW_MAX_MS, MINUTE_MS, NAME_LEN_MAX};

use super::api::ApiConfig;
use super::secret::Secret;
use super::sources::{PollConfig, SnsConfig, Sqs};
use super::url::{check_base_url, is_private};
use super::values::{Day, Millis};
use super::verify::Verify;
use crate::ChannelKind;
use crate::erp::ErpSettings;
use crate::kind::WebhookSecret;
use crate::odoo::OdooConfig;
use crate::woocommerce::OrdersConfig;
use types::errors::ErrorCode;

/// One sales channel.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ChannelConfig {
    /// Its name in URLs and in the API.
    pub name: String,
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
    /// Who decides on quantities that are changed in its admin.
    #[serde(default)]
    pub edits: EditMode,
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
    /// The time for which the node at `webhook_url` may be down before the subscriptions move; 0 for never.
    #[serde(default, deserialize_with = "super::sources::set_or_zero")]
    pub failover_after: Option<Millis>,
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

/// The settings that a kind derives from the keys.
#[derive(Clone, Debug, Default)]
pub struct Meaning {
    /// The meaning of Odoo's records.
    pub odoo: crate::odoo::parser::MoveSettings,
    /// The deliveries of a generic channel that change no stock.
    pub generic: crate::generic::parser::SenderSettings,
    /// The meaning of a `WooCommerce` shop's orders.
    pub woocommerce: crate::woocommerce::parser::OrderSettings,
    /// The sites whose webhooks are believed.
    pub sites: Sites,
    /// The settings of an ERP; empty for other channels.
    pub erp: ErpSettings,
}

/// The calls that a channel allows.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CallLimits {
    /// Calls a second in the long run.
    pub per_second: f64,
    /// Calls at once after a pause.
    pub burst: u64,
    /// Calls a day; 0 for no limit. For eBay, those of the Trading API. The last fifth is reserved for sales.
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
    pub fn definition(&self, dedup_window: u64) -> types::channel::Definition {
        let mut settings = BTreeMap::new();
        if let Some(api) = &self.api {
            settings.insert("base_url".into(), api.base_url.clone());
            if let Some(default) = self.kind.settings.api_version {
                settings.insert("version".into(), api.version.as_deref().unwrap_or(default).into());
            }
            if let Some(location) = &api.location_id {
                settings.insert("location_id".into(), location.clone());
            }
        }
        let own_window = || dedup_window.max(self.kind.webhooks.repeats_for_ms);
        types::channel::Definition {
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
            edits: self.edits,
            was_overwriting: false,
        }
    }

    /// Marks it as one that the cluster keeps. Its secrets are their own values.
    pub(super) fn into_connected(mut self) -> Self {
        let api = self.api.iter_mut().flat_map(|api| api.secrets_mut().map(|(_, secret)| secret));
        let sqs = self.sqs.iter_mut().flat_map(|sqs| {
            std::iter::once(&mut sqs.secret_access_key).chain(&mut sqs.session_token)
        });
        self.secrets.iter_mut().chain(api).chain(sqs).for_each(Secret::take_literally);
        if self.kind.webhooks.secret == WebhookSecret::Unused {
            self.secrets.clear();
        }
        Self { is_connected: true, ..self }
    }

    /// The address to which the channel is to send its webhooks. It may end with the secret, so never show it.
    #[must_use]
    pub fn webhook_address(&self) -> Option<String> {
        let (base, name) = (self.webhook_url.as_deref()?.trim_end_matches('/'), &self.name);
        Some(match self.secrets.first() {
            Some(secret) if self.kind.webhooks.secret == WebhookSecret::InPath => {
                format!("{base}/webhooks/{name}/{}", secret.expose())
            }
            _ => format!("{base}/webhooks/{name}"),
        })
    }

    /// Returns true if the node can move its subscriptions to another address.
    #[must_use]
    pub fn has_movable_webhooks(&self) -> bool {
        self.kind.webhooks.is_subscribed
            && (self.endpoint.is_none() || self.endpoint == self.webhook_address())
    }

    /// The same channel with another `webhook_url`.
    #[must_use]
    pub fn at_address(&self, url: &str) -> Self {
        let mut moved = Self { webhook_url: Some(url.into()), ..self.clone() };
        if self.endpoint.is_some() && moved.webhook_url != self.webhook_url {
            moved.endpoint = moved.webhook_address();
        }
        moved
    }

    /// Replaces the secrets of its webhooks in a text, such as the error of a service that repeats their address.
    #[must_use]
    pub fn without_secrets(&self, text: &str) -> String {
        self.secrets.iter().fold(text.into(), |text, secret| text.replace(secret.expose(), "…"))
    }

    /// Returns true if only polls find its sales.
    #[must_use]
    pub fn has_polls_only(&self) -> bool {
        let is_told = if self.kind.has_queue() {
            self.sqs.is_some() || self.sns.is_some()
        } else {
            self.webhook_url.is_some()
        };
        self.is_connected && self.api.is_some() && !is_told
    }

    /// Returns true if quantities are pushed to a new channel. Later the cluster's definition decides.
    #[must_use]
    pub fn pushes(&self) -> bool {
        self.can_push() && self.push.unwrap_or_else(|| !self.kind.is_master())
    }

    /// Returns true if this node can push to it, once the cluster's definition says so.
    #[must_use]
    pub fn can_push(&self) -> bool {
        self.push != Some(false) && self.api.as_ref().is_some_and(self.kind.settings.is_granted)
    }

    /// The HMAC keys, decoded from the channel's secrets. Public keys are left out, because they cannot sign.
    #[must_use]
    pub fn signing_keys(&self) -> Vec<Vec<u8>> {
        let secrets = self.secrets.iter().map(Secret::expose);
        let own = secrets.filter(|secret| !secret.starts_with("whpk_"));
        let decoded =
            own.map(|secret| STANDARD.decode(secret.strip_prefix("whsec_").unwrap_or(secret)));
        decoded.filter_map(Result::ok).filter(|key| !key.is_empty()).collect()
    }

    /// The ledger's locations that the settings of an ERP name, also before they are checked.
    pub fn erp_locations(&self) -> impl Iterator<Item = &String> {
        self.odoo.iter().flat_map(|odoo| odoo.locations.values())
    }

    /// The flat settings that say what the locations of an ERP stand for.
    #[must_use]
    pub fn erp_settings(&self) -> Vec<(String, String)> {
        let Some(odoo) = &self.odoo else { return Vec::new() };
        let customers: Vec<String> = odoo.customers.iter().map(ToString::to_string).collect();
        let places = odoo.locations.iter();
        let places = places.map(|(id, name)| (format!("odoo.locations.{id}"), name.clone()));
        places.chain([("odoo.customers".into(), customers.join(","))]).collect()
    }

    /// Each key that only some kinds have, and whether it is set.
    pub(crate) fn present(&self) -> [(&'static str, bool); 8] {
        [
            ("verify", self.verify.is_some()),
            ("sns", self.sns.is_some()),
            ("sqs", self.sqs.is_some()),
            ("endpoint", self.endpoint.is_some()),
            ("odoo", self.odoo.is_some()),
            ("ignore", !self.ignore.is_empty()),
            ("orders", self.orders.is_some()),
            ("sites", !self.sites.is_empty()),
        ]
    }

    /// How it signs; `None` if it has no webhooks.
    fn derive_scheme(&self) -> Result<Option<Scheme>, String> {
        let webhooks = &self.kind.webhooks;
        if self.kind.has_key("verify")
            && let Some(verify) = self.verify.as_ref()
        {
            verify.check(self.kind, webhooks.schemes)?;
        }
        let secrets: Vec<&str> = self.secrets.iter().map(Secret::expose).collect();
        (webhooks.scheme)(self, &secrets).map_err(|reason| format!("how it signs: {reason}"))
    }

    /// Errors for keys that the kind requires and that are missing, or that it cannot use.
    fn check_kind(&self) -> Vec<String> {
        let (mut errors, kind) = (Vec::new(), self.kind);
        for (key, is_there) in self.present() {
            if is_there && !kind.has_key(key) {
                errors.push(format!("{key}: kind \"{kind}\" has no such key"));
            }
        }
        if let Some(Err(reason)) = self.webhook_url.as_deref().map(check_base_url) {
            errors.push(format!("webhook_url: {reason}"));
        }
        if self.secrets.is_empty() && kind.webhooks.secret != WebhookSecret::Unused {
            errors.push("needs secrets: webhooks are always verified".into());
        } else {
            errors.extend((kind.settings.check_keys)(self));
        }
        errors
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

/// Checks channels, reads their secrets and derives their settings. `path` is that of their file, and `private` says whether
/// only its owner can read it. `error` gets a text that finds the line of an error, and the error.
pub fn check_channels(
    channels: &mut [ChannelConfig],
    path: &Path,
    private: bool,
    error: &mut dyn FnMut(&str, String),
) {
    let mut names = BTreeSet::new();
    for channel in channels {
        let name = channel.name.clone();
        let quoted = format!("\"{name}\"");
        let mut at_channel =
            |message: String| error(&quoted, format!("channel {name:?}: {message}"));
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
        channel.check_kind().into_iter().for_each(&mut at_channel);
        let mut unresolved = false;
        for secret in &mut channel.secrets {
            if let Err(reason) = secret.resolve(path, private) {
                at_channel(reason);
                unresolved = true;
            }
        }
        if let Some(api) = &mut channel.api {
            api.check(channel.kind, path, private).into_iter().for_each(&mut at_channel);
            if !channel.test && is_private(&api.base_url) {
                at_channel(format!("api.base_url: {}", ErrorCode::PrivateAddress.text()));
            }
        }
        if let Some(sqs) = &mut channel.sqs {
            sqs.check(path, private).into_iter().for_each(&mut at_channel);
        }
        (channel.kind.settings.prepare)(channel).into_iter().for_each(&mut at_channel);
        if !unresolved {
            match channel.derive_scheme() {
                Ok(scheme) => channel.scheme = scheme.map(Arc::new),
                Err(reason) => at_channel(reason),
            }
        }
    }
}

fn check_ranges(channel: &ChannelConfig, error: &mut impl FnMut(String)) {
    if channel.rate.burst == 0 {
        error("rate.burst must be at least 1".into());
    }
    let window = channel.dedup_window.map(|window| window.0);
    if window.is_some_and(|window| !(MINUTE_MS..=DEDUP_WINDOW_MAX_MS).contains(&window)) {
        error("dedup_window must be between 1m and 90d".into());
    }
    if channel.rate.milli().is_none() {
        error("rate.per_second must be between 0.001 and 1000000".into());
    }
}
