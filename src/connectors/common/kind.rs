//! The description of a kind of channel. Code outside a kind's folder asks it for a capability, and never for the name.
//!
//! No field has a default, so the compiler lists what a new kind has not decided.

use std::fmt;
use std::ops::Deref;
use std::sync::LazyLock;
use std::time::Duration;

use async_trait::async_trait;
use futures::future::BoxFuture;
use http::HeaderMap;
use parsing::signature::{Key, Scheme};
use parsing::{Parsed, Verified};
use serde::de::{self, Deserialize, Deserializer, VariantAccess as _};
use serde_json::Value;
use types::Millis;

use crate::api::ApiError;
use crate::connect::{Consent, Examination, Examined, KindGuide};
use crate::settings::{ApiConfig, ChannelConfig, is_on_loopback, nearest};
use crate::source::LedgerView;
use crate::{KINDS, OrderSource, QuantityApi};

/// Everything in which the kinds differ.
pub struct KindSpec {
    /// See [`ChannelKind::name`]. It is also the name of the kind's folder.
    pub(crate) name: &'static str,
    /// The name that merchants see.
    pub label: &'static str,
    pub role: Role,
    /// Its keys and their checks.
    pub settings: SettingsSpec,
    pub webhooks: WebhookSpec,
    pub polls: PollSpec,
    /// See [`ChannelKind::compares`].
    pub(crate) compares: bool,
    /// The deadline by which it shows a quantity that it has taken; `None` if it does so at once. See [`ChannelConfig::delay`].
    pub applied_within: Option<Duration>,
    /// True if it puts shipped units back on sale, until the next push.
    pub resells_shipped: bool,
    /// True if its API lists its locations.
    pub lists_places: bool,
    /// The way in which its checkout can ask before it sells.
    pub checkout: CheckoutSupport,
    /// How a merchant stops a listing from selling at 0; empty if none does.
    pub backorders_advice: &'static str,
    /// The prefix of a full id, if people may give the bare number in its place.
    pub(crate) id_prefix: Option<fn(IdOf) -> &'static str>,
    /// The instructions and questions of `channel connect`.
    pub guide: KindGuide,
    /// The page on which a seller grants the credentials, if there is one.
    pub consent: Option<Consent>,
    /// See [`crate::connect::examine`].
    pub(crate) examine: fn(Examined<'_>) -> BoxFuture<'_, Examination>,
    /// See [`ChannelConfig::source`].
    pub(crate) source: fn(&ChannelConfig, LedgerView) -> Option<Box<dyn OrderSource>>,
    /// See [`ChannelConfig::target`].
    pub(crate) target: fn(&ChannelConfig) -> Option<Box<dyn QuantityApi>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// A shop or a marketplace with an API of its own.
    Shop,
    /// A shop that has an API only if its owner writes an adapter.
    Adapter,
    /// The master of its own stock.
    Erp {
        /// The key that maps its locations to the ledger's.
        locations_key: &'static str,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CheckoutSupport {
    /// Its checkouts cannot be refused.
    None,
    /// The shop's own code sends the requests.
    Requests,
    /// The node's plugin sends them.
    Plugin,
}

/// The keys of a kind, and their checks. Each check returns its errors.
pub struct SettingsSpec {
    /// The kind-specific keys that this kind accepts.
    pub(crate) keys: &'static [&'static str],
    /// The required keys of `api`, besides `base_url`.
    pub(crate) api_needed: &'static [&'static str],
    /// The optional keys of `api`.
    pub(crate) api_optional: &'static [&'static str],
    /// The default of `api.version`, if the API has versions.
    pub(crate) api_version: Option<&'static str>,
    /// When the service retires a version, if that is announced.
    pub(crate) api_retires: fn(&str) -> Option<Millis>,
    /// True if each listing must name a location unless `api.location_id` does.
    pub needs_location_id: bool,
    /// Returns true if the credentials allow pushes.
    pub(crate) is_granted: fn(&ApiConfig) -> bool,
    /// Identifies the seller, for services whose sellers share one address. The value may be a secret.
    pub seller: fn(&ApiConfig) -> Option<&str>,
    /// Checks which keys are set, before the secrets are read.
    pub(crate) check_keys: fn(&ChannelConfig) -> Vec<String>,
    /// Checks the values and derives settings from them, after the secrets are read.
    pub(crate) prepare: fn(&mut ChannelConfig) -> Vec<String>,
}

impl SettingsSpec {
    /// Returns true if the kind has this optional key, among those that only some kinds have.
    #[must_use]
    pub fn has_optional(&self, key: &str) -> bool {
        match key.split_once('.') {
            Some(("api", name)) => self.api_optional.contains(&name),
            Some((table, _)) => self.keys.contains(&table),
            None => self.keys.contains(&key),
        }
    }
}

pub struct WebhookSpec {
    /// The use of the channel's secret.
    pub secret: WebhookSecret,
    /// The values of `verify.scheme`, if it has that key.
    pub(crate) schemes: &'static [&'static str],
    pub(crate) scheme: NewScheme,
    /// The issuer of the keys of a [`Scheme::Issued`].
    pub issuer: Option<NewIssuer>,
    /// The response to a GET, if the sender checks an endpoint that way before it sends.
    pub challenge: Option<fn(Challenge<'_>) -> Option<Value>>,
    /// The header with the topic, unless the body has it.
    pub topic_header: Option<&'static str>,
    /// See [`crate::parse`].
    pub(crate) parse: fn(&ChannelConfig, &HeaderMap, Verified<'_>) -> Parsed,
    /// Parses a message of its queue, if it notifies a queue and not `webhook_url`.
    pub parse_queued: Option<fn(&[u8]) -> Parsed>,
    /// How long it may repeat a webhook, if that is longer than `ingest.dedup_window`; otherwise 0.
    pub(crate) repeats_for_ms: u64,
    /// True if the node subscribes at `webhook_url`. Otherwise a person enters the address at the channel.
    pub(crate) is_subscribed: bool,
    /// The delay to expect.
    pub delay: WebhookDelay,
    /// True if its subscriptions report each new quantity of a listing.
    pub reports_quantities: bool,
}

/// A sender's check that an endpoint is ours.
#[derive(Clone, Copy)]
pub struct Challenge<'a> {
    /// The query of its request.
    pub query: &'a str,
    /// The secret that the sender was given.
    pub secret: &'a str,
    /// The address as the sender has it.
    pub endpoint: &'a str,
}

/// Creates a channel's scheme from its secrets; `None` if it has no webhooks.
type NewScheme = fn(&ChannelConfig, &[&str]) -> Result<Option<Scheme>, String>;
/// Creates the issuer of a channel's keys; `None` if its API cannot be used.
type NewIssuer = fn(&ApiConfig) -> Option<Box<dyn KeyIssuer>>;

/// The use of a channel's secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WebhookSecret {
    /// Any text that both sides know.
    Text,
    /// The last segment of the webhooks' path.
    InPath,
    /// A key of Standard Webhooks, `whsec_` and base64, unless `verify` names another scheme.
    Standard,
    /// The channel has no secret.
    Unused,
}

/// The delay to expect of a kind's webhooks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WebhookDelay {
    /// Quick polls begin once webhooks are late.
    UsuallyPrompt,
    /// Quick polls run until webhooks prove prompt, and then less often.
    OftenLate,
    /// Polls list the very events that come as webhooks, so the log does not tell them apart.
    Unmeasured,
}

/// The API that has the public keys with which a channel signs.
#[async_trait]
pub trait KeyIssuer: Send + Sync {
    /// How long a key is used before it is fetched again.
    fn key_life(&self) -> Duration;

    /// Fetches a key; `None` if the issuer has none with this id.
    async fn key(&self, id: &str) -> Result<Option<Key>, String>;
}

pub struct PollSpec {
    /// Its quick polls, unless `poll.quick` is set.
    pub quick: QuickPolling,
    /// True if it lists a change as soon as it is made, so that polls need little overlap.
    pub lists_at_once: bool,
    /// The time between its polls of changed products, unless `poll.products` is set; `None` if it cannot list them.
    pub products: Option<Duration>,
    /// The age that its catalogue may have when it arrives. The first poll of changed products covers that time too.
    pub catalogue_age_max: Duration,
    /// True if the quantities on its catalogue's pages are current. For a listing at one place, such a quantity is that of
    /// [`read`](crate::QuantityApi::read) less the units that are set aside. Only one of the two may go below 0.
    pub lists_current_quantities: bool,
    /// The calls that the scarcest of the service's APIs allows in a day, for a channel without `rate.per_day`; `None` if it has no
    /// such limit. Orders are polled by another API.
    pub calls_per_day: Option<u64>,
    /// True if a listing that was just fetched is not fetched again for a while.
    pub rests_after_look_up: bool,
    /// The advice for a failed call, if it differs from the usual one. Empty if the error says it all.
    pub advice: fn(&ApiError) -> Option<&'static str>,
}

/// The default of a kind's quick polls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QuickPolling {
    /// At this interval, while webhooks are late.
    Every(Duration),
    /// Seldom, and only for a channel without webhooks.
    WithoutWebhooks,
    /// Not at all.
    Never,
}

/// The thing that a channel's id stands for.
#[derive(Clone, Copy, Debug)]
pub enum IdOf {
    /// The item whose quantity is set.
    Listing,
    /// The variant that an order line names.
    Variant,
    /// A location of the channel.
    Place,
}

/// A kind of sales channel: an entry of [`KINDS`].
#[derive(Clone, Copy)]
pub struct ChannelKind(pub(crate) &'static KindSpec);

static NAMES: LazyLock<Vec<&str>> = LazyLock::new(|| KINDS.iter().map(|kind| kind.name).collect());

impl ChannelKind {
    /// The name in config files, in the API and in the replicated state.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.0.name
    }

    #[must_use]
    pub fn names() -> &'static [&'static str] {
        &NAMES
    }

    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        KINDS.iter().copied().find(|kind| kind.name == name)
    }

    /// The kind of this name, or an error that names the nearest one.
    pub fn parse(name: &str) -> Result<Self, String> {
        Self::named(name).ok_or_else(|| {
            let near = nearest(name, NAMES.iter().copied());
            let hint = near.map(|near| format!("; did you mean {near:?}?")).unwrap_or_default();
            format!("there is no kind {name:?}{hint}")
        })
    }

    /// True for an ERP, which is the master of its own stock: a new one is read, and not pushed to until somebody asks for it.
    #[must_use]
    pub fn is_master(self) -> bool {
        matches!(self.role, Role::Erp { .. })
    }

    /// True if a push names the quantity that it replaces, and the channel refuses it when it shows another one. A channel
    /// that is not pushed to has no adapter.
    #[must_use]
    pub fn compares(self, pushes: bool) -> bool {
        self.compares && (pushes || self.role != Role::Adapter)
    }

    /// True if it accepts a key that only some kinds have, such as `sns`.
    #[must_use]
    pub fn has_key(self, key: &str) -> bool {
        self.settings.keys.contains(&key)
    }

    /// True if it notifies a queue, and not `webhook_url`.
    #[must_use]
    pub fn has_queue(self) -> bool {
        self.webhooks.parse_queued.is_some()
    }

    /// The text that turns a bare number into a full id; empty if ids have one spelling.
    #[must_use]
    pub fn id_prefix(self, what: IdOf) -> &'static str {
        self.id_prefix.map_or("", |prefix| prefix(what))
    }
}

impl ChannelConfig {
    /// The version of its API, and when the service retires that. A service on this machine is a simulated one, and retires nothing.
    #[must_use]
    pub fn api_retirement(&self) -> Option<(&str, Millis)> {
        let api = self.api.as_ref().filter(|api| !is_on_loopback(&api.base_url))?;
        let version = api.version.as_deref()?;
        Some((version, (self.kind.settings.api_retires)(version)?))
    }

    /// Its API as a source of orders; `None` if it has no API, or one that cannot be used.
    #[must_use]
    pub fn source(&self) -> Option<Box<dyn OrderSource>> {
        self.source_with(LedgerView::default())
    }

    /// Like [`source`](Self::source), for polls whose records go to this ledger.
    #[must_use]
    pub fn source_with(&self, ledger: LedgerView) -> Option<Box<dyn OrderSource>> {
        (self.kind.source)(self, ledger)
    }

    /// Its API as a target of quantities; `None` if it has no API, or one that cannot be used.
    #[must_use]
    pub fn target(&self) -> Option<Box<dyn QuantityApi>> {
        (self.kind.target)(self)
    }
}

impl Deref for ChannelKind {
    type Target = KindSpec;

    fn deref(&self) -> &KindSpec {
        self.0
    }
}

impl PartialEq for ChannelKind {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl fmt::Display for ChannelKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

impl fmt::Debug for ChannelKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

/// Reads the name as the variant of an enum, so that its errors are worded like those of other choices.
impl<'de> Deserialize<'de> for ChannelKind {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_enum("ChannelKind", &NAMES, KindVisitor)
    }
}

struct KindVisitor;

impl<'de> de::Visitor<'de> for KindVisitor {
    type Value = ChannelKind;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a kind of channel")
    }

    fn visit_enum<A: de::EnumAccess<'de>>(self, data: A) -> Result<ChannelKind, A::Error> {
        let (name, variant) = data.variant::<String>()?;
        variant.unit_variant()?;
        ChannelKind::named(&name).ok_or_else(|| de::Error::unknown_variant(&name, &NAMES))
    }
}
