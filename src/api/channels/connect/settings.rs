//! The settings that a request wants: those that the cluster has, then those of a consent, then the given ones.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use config::ChannelConfig;
use connectors::ChannelKind;
use connectors::connect::{Examination, KeyNeed};
use connectors::kind::WebhookSecret;
use connectors::settings::{CHANNEL_NAME_RULE, ChannelSettings, is_channel_name};
use schema::connect::ConnectRequest;
use state::channel::Definition;
use state::channel::connections::{Connection, Draft, SealedSettings};

use crate::channels::drifts::treatment;
use context::{AdminApi, Problem};
use schema::Named as _;

/// Keys that belong to the channel's definition, which `channel set` changes too.
const DEFINED: [&str; 7] = [
    "dedup_window",
    "edits",
    "home",
    "rate.burst",
    "rate.per_day",
    "rate.per_second",
    "sells_from",
];

/// The number of moves that a pairing outlasts.
const FORMER_SECRETS_MAX: usize = 4;

/// The settings of a channel that is being connected.
pub(super) struct RequestedConnection {
    pub(super) name: String,
    pub(super) kind: ChannelKind,
    pub(super) settings: ChannelSettings,
    /// True if a person chose the secret of its webhooks.
    pub(super) is_secret_given: bool,
    /// The definition that the cluster has.
    previous: Option<Definition>,
    is_push_given: bool,
    is_sum_given: bool,
    /// The settings of its connection, if it has one.
    pub(super) stored: ChannelSettings,
    /// A person's answer to whether a new address is that of the same shop.
    pub(super) shop_moved: Option<ShopMoved>,
    /// Why the stored credentials were discarded, if they were.
    dropped: Option<String>,
}

/// The values of `shop_moved`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ShopMoved {
    Yes,
    No,
    /// A doubtful address is rejected, so that a person can answer.
    Ask,
}

pub(super) fn wrong(reason: impl Into<String>) -> Problem {
    Problem::unprocessable("connection", reason)
}

pub(super) fn random() -> Result<[u8; 32], Problem> {
    let mut bytes = [0; 32];
    getrandom::fill(&mut bytes).map_err(|error| Problem::internal(error.to_string()))?;
    Ok(bytes)
}

impl RequestedConnection {
    /// Joins the settings, and makes sure that the cluster has a key for them.
    pub(super) async fn of(
        admin: &AdminApi,
        name: &str,
        request: ConnectRequest,
    ) -> Result<Self, Problem> {
        check_name(admin, name)?;
        admin.barrier().await?;
        admin.check_is_set_up()?;
        let (previous, connection, draft, location) = {
            let replica = admin.read();
            let (data, now) = (replica.state().data(), runtime::clock::now_ms());
            let draft = data.connections.drafts.get(name).filter(|draft| now < draft.until);
            let previous = data.channels.get(name).map(|channel| channel.definition.clone());
            (
                previous,
                data.connections.by_channel.get(name).cloned(),
                draft.cloned(),
                data.locations.first().cloned(),
            )
        };
        let kind = request
            .kind
            .or(previous.as_ref().map(|definition| definition.kind.clone()))
            .or(draft.as_ref().map(|draft| draft.kind.clone()));
        let kind = ChannelKind::parse(&kind.ok_or_else(|| wrong("kind: a new shop needs it"))?)
            .map_err(wrong)?;
        if let Some(other) = previous.as_ref().filter(|definition| definition.kind != kind.name()) {
            return Err(wrong(format!(
                "{name:?} is of kind {:?}: choose another name",
                other.kind
            )));
        }
        admin.vault.prepare().await.map_err(Problem::not_begun)?;
        let mut given: ChannelSettings =
            request.settings.iter().map(|(key, value)| (key, value.trim())).collect();
        if let Some(sum) = given.get("sells_from") {
            let sum: Vec<_> = ChannelSettings::items(sum).map(Into::into).collect();
            inventory::stock::locations::check_sum(admin, &sum).await?;
        }
        let was_secret_given =
            connection.as_ref().is_some_and(|connection| connection.is_secret_given);
        let is_secret_given = was_secret_given || given.get("secret").is_some();
        let settings = defaults(kind, previous.as_ref(), location);
        let mut requested = Self {
            name: name.into(),
            kind,
            settings,
            is_secret_given,
            previous,
            is_push_given: given.get("push").is_some(),
            is_sum_given: given.get("sells_from").is_some(),
            stored: ChannelSettings::default(),
            shop_moved: take_shop_moved(&mut given)?,
            dropped: None,
        };
        requested.join(admin, connection, draft.filter(|draft| draft.kind == kind.name()), given);
        requested.tidy_addresses()?;
        requested.settings = admin.vault.with_tokens(name, requested.settings);
        Ok(requested)
    }

    /// Adds the settings of the connection, of a draft, and the given ones.
    fn join(
        &mut self,
        admin: &AdminApi,
        connection: Option<Connection>,
        draft: Option<Draft>,
        given: ChannelSettings,
    ) {
        let name = self.name.clone();
        let open = |sealed: &SealedSettings| admin.vault.open(&name, sealed);
        // The service of a challenge knows the draft's secret, whichever settings follow.
        let is_challenged = connection.is_none() && self.kind.webhooks.challenge.is_some();
        let challenged = if is_challenged {
            draft.as_ref().and_then(|draft| open(&draft.settings))
        } else {
            None
        };
        self.stored = connection
            .as_ref()
            .and_then(|connection| open(&connection.settings))
            .unwrap_or_default();
        let draft = draft.filter(|draft| draft.awaits.is_none()).map(|draft| draft.settings);
        for sealed in connection.map(|connection| connection.settings).into_iter().chain(draft) {
            self.add(open(&sealed).unwrap_or_else(|| sealed.open.iter().collect()));
            if !admin.vault.keys.fits(&sealed.credentials) {
                self.dropped = Some("the cluster's key is missing".into());
            }
        }
        self.add(given);
        self.is_secret_given &= self.settings.get("secret").is_some();
        for key in ["secret", "webhook_url"] {
            if let Some(value) = challenged.as_ref().and_then(|settings| settings.get(key)) {
                self.settings.values.entry(key.into()).or_insert_with(|| value.into());
            }
        }
    }

    /// Takes the usual forms of the public address, and refuses a password in any address: it would not be encrypted.
    fn tidy_addresses(&mut self) -> Result<(), Problem> {
        // People paste the whole address of the webhooks too.
        if let Some(url) = self.settings.get("webhook_url") {
            let url = url.trim_end_matches('/');
            let url = url
                .strip_suffix(&format!("/webhooks/{}", self.name))
                .or(url.strip_suffix("/webhooks"))
                .unwrap_or(url);
            let scheme = if url.contains("://") { "" } else { "https://" };
            self.settings.set("webhook_url", [scheme, url].concat());
        }
        let has_user = |url: &str| {
            url.split("://")
                .last()
                .and_then(|rest| rest.split('/').next())
                .is_some_and(|host| host.contains('@'))
        };
        let found =
            self.settings.values.iter().find(|(key, url)| key.ends_with("_url") && has_user(url));
        found.map_or(Ok(()), |(key, _)| {
            Err(wrong(format!("{key}: an address must not have a user or a password")))
        })
    }

    /// Adds settings. No credential goes to another address than the one with which it was given.
    fn add(&mut self, more: ChannelSettings) {
        let moved = self.settings.other_address(&more);
        let is_credential = |key: &String| ChannelSettings::is_credential(key);
        if let Some(key) = moved
            && self.settings.values.keys().any(is_credential)
        {
            // The address of a queue gets only the credentials of the queue.
            let is_of_queue = |key: &str| key.starts_with("sqs.");
            self.settings
                .values
                .retain(|name, _| !is_credential(name) || is_of_queue(key) && !is_of_queue(name));
            self.dropped = Some(format!("{key} is new"));
        }
        if more
            .values
            .iter()
            .any(|(key, value)| is_credential(key) && self.settings.get(key) != Some(value))
        {
            self.settings.values.remove("credential_ends");
        }
        if more.get("secret").is_some_and(|secret| self.settings.get("secret") != Some(secret)) {
            self.settings.values.remove("former_secrets");
        }
        self.settings.values.extend(more.values);
        self.settings.values.retain(|_, value| !value.is_empty());
    }

    /// Names the keys that are missing, and makes a secret for the webhooks.
    pub(super) fn complete(&mut self) -> Result<(), Problem> {
        let keys = self.kind.guide.keys;
        for prompted in keys.iter().filter(|key| key.need == KeyNeed::ForConsent) {
            self.settings.values.remove(prompted.key);
        }
        let needed =
            keys.iter().filter(|key| matches!(key.need, KeyNeed::Needed | KeyNeed::ByConsent));
        let missing = needed.filter(|key| self.settings.get(key.key).is_none());
        let mut errors: Vec<_> =
            missing.map(|key| format!("{} is missing: {}", key.key, key.label)).collect();
        let has_none = !self.settings.values.keys().any(|key| ChannelSettings::is_credential(key));
        if (has_none || !errors.is_empty())
            && let Some(reason) = self.dropped.as_ref()
        {
            errors.insert(0, format!("{reason}, so the credentials must be given again"));
        }
        if self.settings.get("shadow").is_some() {
            errors.push("shadow: this is not a connection setting. Go live, or return to shadow mode, after connecting".into());
        }
        self.secret()?;
        if errors.is_empty() { Ok(()) } else { Err(wrong(errors.join("\n"))) }
    }

    /// The secret of the webhooks. Makes one if there is none.
    pub(super) fn secret(&mut self) -> Result<String, Problem> {
        let secret = match (self.settings.get("secret"), self.kind.webhooks.secret) {
            (Some(secret), _) => secret.into(),
            (None, WebhookSecret::Standard) => format!("whsec_{}", STANDARD.encode(random()?)),
            (None, WebhookSecret::Text | WebhookSecret::InPath | WebhookSecret::Unused) => {
                hex::encode(random()?)
            }
        };
        self.settings.set("secret", &secret);
        Ok(secret)
    }

    /// Keeps accepting the secrets from before a move, because the plugin's key derives from one. They are sent nowhere.
    /// A new secret that a person chose ends the pairing, as it does without a move.
    pub(super) fn keep_pairing(&mut self) {
        let replaced =
            self.stored.get("secret").filter(|secret| self.settings.get("secret") != Some(*secret));
        if self.is_secret_given && replaced.is_some() {
            return;
        }
        let older = self.stored.get("former_secrets").unwrap_or_default().lines();
        let all: Vec<&str> = replaced.into_iter().chain(older).take(FORMER_SECRETS_MAX).collect();
        if !all.is_empty() {
            self.settings.set("former_secrets", all.join("\n"));
        }
    }

    /// The text that identifies the examined shop among all connections.
    pub(super) fn account(&self, exam: &Examination, address: &str) -> String {
        format!("{} {}", self.kind, exam.account.as_deref().unwrap_or(address))
    }

    /// Takes the settings that the checks have found, and returns the channel.
    pub(super) fn take(&mut self, exam: &Examination) -> Result<ChannelConfig, Problem> {
        let day = |at| runtime::clock::rfc3339(at).split('T').next().unwrap_or_default().to_owned();
        let by_life =
            if self.settings.get("credential_ends").is_none() { exam.secret_life_ms } else { None };
        // The age of a secret that the cluster has already is unknown.
        let by_life = by_life.and_then(|life_ms| {
            if self.stored.get("api.client_secret") == self.settings.get("api.client_secret") {
                self.stored.get("credential_ends").map(Into::into)
            } else {
                Some(day(runtime::clock::now_ms() + life_ms))
            }
        });
        if let Some(ends) = exam.credential_ends.map(day).or(by_life) {
            self.settings.set("credential_ends", ends);
        }
        self.settings.values.extend(exam.found.values.clone());
        self.settings.values.retain(|_, value| !value.is_empty());
        self.settings.channel(&self.name, self.kind).map_err(|errors| wrong(errors.join("\n")))
    }

    /// The definition of the channel. `channel pushes` may have switched the pushes of a known one.
    pub(super) fn definition(&self, channel: &ChannelConfig, dedup_window_ms: u64) -> Definition {
        let mut new = channel.definition(dedup_window_ms);
        if let Some(previous) = &self.previous {
            crate::channels::places::keep_previous(previous, &mut new);
        }
        if !self.is_sum_given
            && let Some(previous) = self.previous.as_ref()
        {
            new.sells_from.clone_from(&previous.sells_from);
        }
        let previous =
            self.previous.as_ref().filter(|definition| definition.fetches && !self.is_push_given);
        previous.map_or(new.clone(), |definition| Definition {
            pushes: definition.pushes,
            compares: definition.compares,
            ..new
        })
    }

    pub(super) fn seal(&self, admin: &AdminApi) -> Result<SealedSettings, Problem> {
        let mut stored = self.settings.clone();
        stored.values.retain(|key, _| !DEFINED.contains(&key.as_str()));
        admin
            .vault
            .seal(&self.name, &stored)
            .ok_or_else(|| Problem::internal("the credentials cannot be encrypted".into()))
    }
}

/// Removes the answer about a move, which counts for one request and is never stored.
fn take_shop_moved(given: &mut ChannelSettings) -> Result<Option<ShopMoved>, Problem> {
    match given.values.remove("shop_moved").as_deref() {
        None | Some("") => Ok(None),
        Some("yes" | "true") => Ok(Some(ShopMoved::Yes)),
        Some("no" | "false") => Ok(Some(ShopMoved::No)),
        Some("ask") => Ok(Some(ShopMoved::Ask)),
        Some(_) => Err(wrong("shop_moved: write yes, no or ask")),
    }
}

/// The kind's usual settings, and those of a definition that the cluster has.
fn defaults(
    kind: ChannelKind,
    previous: Option<&Definition>,
    location: Option<String>,
) -> ChannelSettings {
    let (keys, rate) = (kind.guide.keys, kind.guide.rate);
    let defaults = keys.iter().filter_map(|key| {
        if let KeyNeed::Usually(value) = key.need { Some((key.key, value)) } else { None }
    });
    let mut settings: ChannelSettings = defaults.collect();
    let per_second = previous.map_or(rate.per_second.to_string(), |definition| {
        format!("{}.{:03}", definition.rate_milli / 1_000, definition.rate_milli % 1_000)
    });
    settings.set("rate.per_second", per_second);
    settings
        .set("rate.burst", previous.map_or(rate.burst, |definition| definition.burst).to_string());
    settings.set(
        "rate.per_day",
        previous.map_or(rate.per_day, |definition| definition.per_day).to_string(),
    );
    settings.set("edits", previous.map_or("", |definition| treatment(definition.edits).name()));
    let place = previous.and_then(|definition| definition.settings.get("location_id"));
    settings.set("api.location_id", place.cloned().unwrap_or_default());
    settings.set(
        "location",
        previous.map(|definition| definition.location.clone()).or(location).unwrap_or_default(),
    );
    settings.set(
        "home",
        previous
            .and_then(|definition| definition.home)
            .map(|id| id.to_string())
            .unwrap_or_default(),
    );
    settings.set(
        "dedup_window",
        previous.map(|definition| format!("{}ms", definition.dedup_window_ms)).unwrap_or_default(),
    );
    settings
}

fn check_name(admin: &AdminApi, name: &str) -> Result<(), Problem> {
    if !is_channel_name(name) {
        return Err(Problem::unprocessable("name", CHANNEL_NAME_RULE));
    } else if admin.config.channel(name).is_some_and(|channel| !channel.is_connected) {
        let reason = format!(
            "this server's config file has {name:?}: choose another name, or take it out of each server's file first"
        );
        return Err(Problem::conflict("in_file", reason));
    }
    Ok(())
}
