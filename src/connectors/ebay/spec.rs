//! The keys, checks and capabilities of the kind `ebay`.

use std::time::Duration;

use async_trait::async_trait;
use parsing::signature::Key;
use serde_json::{Value, json};
use types::limits::DAY_MS;

use super::parser::signature::{self, EbayKey};
use super::quantities::EbayClient;
use super::source::EbaySource;
use super::{Ebay, EbaySettings, connect, parser};
use crate::connect::{Consent, ConsentReturn};
use crate::kind::{
    Challenge, ChannelKind, CheckoutSupport, KeyIssuer, KindSpec, PollSpec, QuickPolling, Role,
    SettingsSpec, WebhookDelay, WebhookSecret, WebhookSpec,
};
use crate::settings::{ChannelConfig, Secret};

/// An eBay seller.
pub const KIND: ChannelKind = ChannelKind(&SPEC);

static SPEC: KindSpec = KindSpec {
    name: "ebay",
    label: "eBay",
    role: Role::Shop,
    settings: SettingsSpec {
        keys: &["endpoint"],
        api_needed: &["client_id", "client_secret"],
        api_optional: &["refresh_token", "token_url", "rows_max", "alert_email"],
        api_version: None,
        api_retires: |_| None,
        needs_location_id: false,
        // Without a seller's grant, eBay only returns public keys.
        is_granted: |api| api.refresh_token.is_some(),
        seller: |api| api.refresh_token.as_ref().map(Secret::expose),
        check_keys,
        prepare,
    },
    webhooks: WebhookSpec {
        secret: WebhookSecret::Text,
        schemes: &[],
        scheme: |_, _| Ok(Some(signature::scheme())),
        issuer: Some(|api| Some(Box::new(Ebay::new(&EbaySettings::of(api)?).ok()?))),
        challenge: Some(challenge),
        topic_header: None,
        parse: |_, headers, body| parser::parse(headers, body),
        parse_queued: None,
        // eBay names no limit.
        repeats_for_ms: 30 * DAY_MS,
        is_subscribed: true,
        delay: WebhookDelay::UsuallyPrompt,
        reports_quantities: false,
    },
    polls: PollSpec {
        quick: QuickPolling::Every(Duration::from_secs(30)),
        lists_at_once: false,
        // 288 of the 5,000 calls that the Trading API allows in a day.
        products: Some(Duration::from_secs(300)),
        catalogue_age_max: Duration::ZERO,
        lists_current_quantities: true,
        calls_per_day: Some(5_000),
        rests_after_look_up: false,
        advice: |_| None,
    },
    compares: false,
    applied_within: None,
    resells_shipped: false,
    lists_places: false,
    checkout: CheckoutSupport::None,
    backorders_advice: "",
    id_prefix: None,
    guide: connect::GUIDE,
    consent: Some(Consent {
        returns: ConsentReturn::Pasted,
        page: |settings, state, _| connect::consent_page(settings, state),
        finish: |settings, state, result| Box::pin(connect::consented(settings, state, result)),
    }),
    examine: |request| Box::pin(connect::examine(request)),
    source: |channel, _| {
        let settings = EbaySettings::of(channel.api.as_ref()?)?;
        Some(Box::new(EbaySource(Ebay::new(&settings).ok()?)))
    },
    target: |channel| Some(Box::new(EbayClient::new(channel)?)),
};

fn check_keys(channel: &ChannelConfig) -> Vec<String> {
    if channel.api.is_none() {
        vec!["needs api: the keys that eBay signs with are fetched from it".into()]
    } else if channel.endpoint.is_none() && channel.webhook_url.is_none() && !channel.is_connected {
        vec!["needs endpoint: the URL as registered, which its challenge covers".into()]
    } else {
        Vec::new()
    }
}

fn prepare(channel: &mut ChannelConfig) -> Vec<String> {
    channel.endpoint = channel.endpoint.take().or_else(|| channel.webhook_address());
    let email = channel.api.as_ref().and_then(|api| api.alert_email.as_ref());
    if email.is_some_and(|email| !email.contains('@')) {
        return vec!["api.alert_email: an email address, like \"ops@shop.example\"".into()];
    }
    Vec::new()
}

fn challenge(Challenge { query, secret, endpoint }: Challenge<'_>) -> Option<Value> {
    let code = query.split('&').find_map(|pair| pair.strip_prefix("challenge_code="))?;
    let is_plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.' | '~');
    if code.is_empty() || code.len() > 256 || !code.chars().all(is_plain) {
        return None;
    }
    Some(json!({ "challengeResponse": signature::challenge(code, secret, endpoint) }))
}

#[async_trait]
impl KeyIssuer for Ebay {
    /// eBay asks for an hour.
    fn key_life(&self) -> Duration {
        Duration::from_secs(3600)
    }

    async fn key(&self, id: &str) -> Result<Option<Key>, String> {
        let record = self.public_key(id).await.map_err(|error| error.to_string())?;
        record.map(|record| EbayKey::parse(&record)).transpose()
    }
}
