//! Connects a channel of any kind: the keys to ask for, the seller's consent, the checks, and the subscriptions of its
//! webhooks. Each kind has its part in `<kind>/connect.rs`.

pub(crate) mod oauth;
pub(crate) mod pasted;

use futures::future::BoxFuture;
use types::Millis;

use crate::ChannelKind;
use crate::api::{ApiError, quoted};
use crate::places::ListedPlace;
use crate::settings::{CallLimits, ChannelConfig, ChannelSettings};

/// The advice if a check of the subscriptions fails.
pub(crate) const CHECK_WEBHOOKS: &str = "Check that the webhooks step reports none as missing";

/// The instructions and settings that connect a kind of channel.
pub struct KindGuide {
    /// Where to get the credentials, and which rights they need: one step a line.
    pub steps: &'static [&'static str],
    /// The keys to ask for, in order.
    pub keys: &'static [PromptedKey],
    /// The calls that the service allows.
    pub rate: CallLimits,
}

/// A key of [`ChannelSettings`] that a person is asked for.
pub struct PromptedKey {
    pub key: &'static str,
    /// Its name at the service, such as "Consumer key".
    pub label: &'static str,
    pub need: KeyNeed,
}

/// The source of a key's value, which also says if the key is required.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyNeed {
    /// The key is required.
    Needed,
    /// The key is optional, unless the checks report that it is needed.
    Optional,
    /// The key is required unless another one is given. The text names that other key.
    Unless(&'static str),
    /// The key has this default.
    Usually(&'static str),
    /// The key is required, and the seller's consent supplies it.
    ByConsent,
    /// Only the consent flow needs the key. It is not a config key, and is not stored.
    ForConsent,
    /// The key has one of these values. The first is the default.
    Choice(&'static [KeyChoice]),
}

/// A value that a person can choose for a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyChoice {
    pub value: &'static str,
    /// The word that a person chooses.
    pub word: &'static str,
    /// A description of the choice's effect.
    pub text: &'static str,
}

/// A page on which the seller grants the credentials.
#[derive(Clone, Copy)]
pub struct Consent {
    /// How the result comes back.
    pub returns: ConsentReturn,
    /// See [`consent_page`].
    pub(crate) page: fn(&ChannelSettings, &str, &str) -> Result<String, String>,
    /// See [`consented`].
    pub(crate) finish: for<'a> fn(&'a ChannelSettings, &'a str, &'a [u8]) -> Granted<'a>,
}

type Granted<'a> = BoxFuture<'a, Result<ChannelSettings, String>>;

/// How the result of a seller's consent comes back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConsentReturn {
    /// The shop posts it to a public address.
    Posted,
    /// The seller pastes the address at which the browser ends.
    Pasted,
}

/// The result of the checks of a channel.
#[derive(Debug, Default)]
pub struct Examination {
    /// The findings to show to the user, in order.
    pub findings: Vec<Finding>,
    /// Identifies the shop among those of its kind, whatever credentials and spelling of the address are used. `None`
    /// means that the address identifies it. It is not secret.
    pub account: Option<String>,
    /// The base URL to which the address redirects, if it does.
    pub redirect: Option<String>,
    /// Settings that the checks have found or corrected. They replace the given ones, and an empty one removes its key.
    pub found: ChannelSettings,
    /// The places of the channel that no setting names.
    pub other_places: Vec<ListedPlace>,
    /// When a credential ends, if the service says so.
    pub credential_ends: Option<Millis>,
    /// The life of `api.client_secret`, if the service limits it and does not say when it ends.
    pub secret_life_ms: Option<Millis>,
}

/// The result of one check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    pub verdict: Verdict,
    /// The result, in words.
    pub what: String,
    /// How to fix the problem; empty if there is none.
    pub cure: String,
}

/// The severity of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// All is well.
    Good,
    /// The channel works, with a limit.
    Warning,
    /// The channel cannot be connected.
    Fault,
}

impl Examination {
    /// Adds a finding that all is well.
    pub fn good(&mut self, what: impl Into<String>) {
        self.add(Verdict::Good, what.into(), String::new());
    }

    /// Adds a limit of the channel.
    pub fn warn(&mut self, what: impl Into<String>, fix: impl Into<String>) {
        self.add(Verdict::Warning, what.into(), fix.into());
    }

    /// Adds a reason why the channel cannot be connected.
    pub fn add_error(&mut self, what: impl Into<String>, fix: impl Into<String>) {
        self.add(Verdict::Fault, what.into(), fix.into());
    }

    fn add(&mut self, verdict: Verdict, what: String, cure: String) {
        self.findings.push(Finding { verdict, what, cure });
    }

    /// Adds the error for a failed call. `step` is the purpose of the call, such as "reading orders". `rights` is the
    /// fix to show if the call was not authorised.
    pub fn failed(&mut self, step: &str, error: &ApiError, rights: &str) {
        let fix = match error {
            ApiError::Unauthorised(_) => rights,
            ApiError::Limited { .. } | ApiError::Unavailable { .. } => "Try again in a minute",
            ApiError::Unreachable(_) => {
                "Check the address, and that this server can reach it. Then try again"
            }
            // The error's own text includes the fix.
            ApiError::Unusable(_) => "",
            ApiError::NotFound(_) | ApiError::Refused(_) | ApiError::Unreadable(_) => {
                "Check api.base_url"
            }
        };
        self.add_error(format!("{step} failed: {error}"), fix);
    }

    /// The result of a call that only feeds a warning or a hint. Its failure is a warning too, and never stops connecting.
    pub(crate) fn optional<T>(
        &mut self,
        step: &str,
        result: Result<T, ApiError>,
        fix: &str,
    ) -> Option<T> {
        result.map_err(|error| self.warn(format!("{step} failed: {error}"), fix)).ok()
    }

    /// Builds the channel from the given settings and those found so far. Adds each validation error as a finding.
    pub fn channel(
        &mut self,
        name: &str,
        kind: ChannelKind,
        given: &ChannelSettings,
    ) -> Option<ChannelConfig> {
        let mut all = given.clone();
        all.values.extend(self.found.values.clone());
        all.values.retain(|_, value| !value.is_empty());
        let channel = all.channel(name, kind);
        channel
            .map_err(|errors| errors.into_iter().for_each(|error| self.add_error(error, "")))
            .ok()
    }

    /// Makes the active place with this id `api.location_id`, and lists the other active ones.
    pub(crate) fn choose_place(&mut self, mut places: Vec<ListedPlace>, id: Option<&str>) {
        places.retain(|place| place.is_active != Some(false));
        let Some(at) = places.iter().position(|place| Some(place.id.as_str()) == id) else {
            let choices: Vec<_> = places
                .iter()
                .take(10)
                .map(|place| format!("{} ({})", place.id, quoted(&place.name)))
                .collect();
            let what = id.map_or("no location fulfils online orders".into(), |id| {
                format!("{id} is no active location")
            });
            return self
                .add_error(what, format!("Set api.location_id to one of: {}", choices.join(", ")));
        };
        let own = places.remove(at);
        self.good(format!(
            "quantities are set at {:?} (api.location_id {})",
            quoted(&own.name),
            own.id
        ));
        self.found.set("api.location_id", own.id);
        self.other_places = places;
    }

    /// Removes a `webhook_url` on this machine, with a warning, unless the service is on this machine too.
    pub(crate) fn check_webhook_url(&mut self, channel: &ChannelConfig) {
        let is_local =
            |url: &str| url.starts_with("http://") && crate::settings::is_on_loopback(url);
        let is_simulated = channel.api.as_ref().is_some_and(|api| is_local(&api.base_url));
        if channel.webhook_url.as_deref().is_some_and(is_local) && !is_simulated {
            self.warn(
                "webhooks cannot reach this machine, so only polls find sales",
                "Give a public https address as webhook_url",
            );
            self.found.set("webhook_url", "");
        }
    }

    /// Returns true if the channel cannot be connected.
    #[must_use]
    pub fn has_errors(&self) -> bool {
        self.findings.iter().any(|finding| finding.verdict == Verdict::Fault)
    }
}

/// The subscriptions of a channel's webhooks, by the channel's names of their topics.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Subscriptions {
    /// Those that were in order.
    pub found: Vec<String>,
    /// Those that were missing or switched off, and work now.
    pub made: Vec<String>,
    /// Why the other subscriptions cannot be created, and how to fix that.
    pub missing: Option<String>,
}

impl Subscriptions {
    /// No subscription can be made, for this reason.
    pub(crate) fn impossible(reason: impl Into<String>) -> Self {
        Self { missing: Some(reason.into()), ..Self::default() }
    }

    /// Adds a topic that works now.
    pub(crate) fn add(&mut self, topic: &str, was_working: bool) {
        if was_working { &mut self.found } else { &mut self.made }.push(topic.into());
    }
}

/// An operation on a channel's subscriptions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subscribing {
    /// Creates the missing subscriptions, and enables the others.
    Repair,
    /// Like `Repair`, and also sets the channel's secret, which may be new, on every subscription.
    Renew,
    /// Deletes the subscriptions.
    End,
    /// Deletes the subscriptions that `Repair` can recreate at another address. Those that were created by hand stay.
    Leave,
}

impl Subscribing {
    /// Returns true if the operation deletes subscriptions and creates none.
    pub(crate) const fn deletes(self) -> bool {
        matches!(self, Self::End | Self::Leave)
    }
}

fn consent(kind: ChannelKind) -> Result<Consent, String> {
    kind.consent.ok_or_else(|| format!("kind \"{kind}\" has no page for consent"))
}

/// The address of the page on which the seller consents. `state` is a random text that the result must repeat, and
/// `callback` the address to which it is posted.
pub fn consent_page(
    kind: ChannelKind,
    settings: &ChannelSettings,
    state: &str,
    callback: &str,
) -> Result<String, String> {
    (consent(kind)?.page)(settings, state, callback)
}

/// The settings that the result of a consent gives: the body that was posted, or the address that was pasted.
pub async fn consented(
    kind: ChannelKind,
    settings: &ChannelSettings,
    state: &str,
    result: &[u8],
) -> Result<ChannelSettings, String> {
    (consent(kind)?.finish)(settings, state, result).await
}

/// Checks the address, the version, the rights and the shop's settings, and finds the settings that a person need not
/// give. Changes nothing at the channel.
///
/// The settings have each needed key of the guide, `location`, and a `secret`. `is_secret_given` says whether a person
/// chose that, and so knows it.
pub async fn examine(
    name: &str,
    kind: ChannelKind,
    settings: &ChannelSettings,
    is_secret_given: bool,
) -> Examination {
    (kind.examine)(Examined { name, settings, is_secret_given }).await
}

/// The arguments of [`examine`].
#[derive(Clone, Copy)]
pub(crate) struct Examined<'a> {
    pub name: &'a str,
    pub settings: &'a ChannelSettings,
    pub is_secret_given: bool,
}

#[cfg(test)]
mod shop_tests;
