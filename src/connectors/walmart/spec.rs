//! The keys, checks and capabilities of the kind `walmart`.

use std::time::Duration;

use parsing::signature::Scheme;

use super::orders::WalmartOrders;
use super::quantities::WalmartClient;
use super::source::WalmartSource;
use super::{FeedType, WalmartSettings, connect, parser};
use crate::kind::{
    ChannelKind, CheckoutSupport, KindSpec, PollSpec, QuickPolling, Role, SettingsSpec,
    WebhookDelay, WebhookSecret, WebhookSpec,
};
use crate::settings::ChannelConfig;

/// A seller on Walmart's marketplace.
pub const KIND: ChannelKind = ChannelKind(&SPEC);

static SPEC: KindSpec = KindSpec {
    name: "walmart",
    label: "Walmart",
    role: Role::Shop,
    settings: SettingsSpec {
        keys: &["verify"],
        api_needed: &["client_id", "client_secret"],
        api_optional: &[
            "token_url",
            "location_id",
            "feed_type",
            "adds_reserved",
            "deducts_shipped",
            "applied_within",
        ],
        api_version: None,
        api_retires: |_| None,
        needs_location_id: false,
        is_granted: |_| true,
        seller: |api| api.client_id.as_deref(),
        check_keys: |_| Vec::new(),
        prepare,
    },
    webhooks: WebhookSpec {
        secret: WebhookSecret::Text,
        schemes: &["basic", "token", "signature", "described"],
        scheme,
        issuer: None,
        challenge: None,
        topic_header: None,
        parse: |_, headers, body| parser::parse(headers, body),
        parse_queued: None,
        repeats_for_ms: 0,
        is_subscribed: true,
        delay: WebhookDelay::UsuallyPrompt,
        reports_quantities: false,
    },
    polls: PollSpec {
        quick: QuickPolling::Every(Duration::from_secs(30)),
        lists_at_once: false,
        products: None,
        catalogue_age_max: Duration::ZERO,
        lists_current_quantities: false,
        calls_per_day: None,
        rests_after_look_up: false,
        advice: |_| None,
    },
    compares: false,
    // A seller measured about a minute, and once more than 90 seconds.
    applied_within: Some(Duration::from_secs(180)),
    resells_shipped: true,
    lists_places: true,
    checkout: CheckoutSupport::None,
    backorders_advice: "",
    id_prefix: None,
    guide: connect::GUIDE,
    consent: None,
    examine: |request| Box::pin(connect::examine(request)),
    source: |channel, _| {
        let settings = WalmartSettings::of(channel.api.as_ref()?)?;
        Some(Box::new(WalmartSource(WalmartOrders::new(&settings).ok()?)))
    },
    target: |channel| {
        let api = channel.api.as_ref()?;
        let client = WalmartClient::new(&WalmartSettings::of(api)?).ok()?;
        Some(Box::new(client.lagging(channel.delay()?)))
    },
};

fn prepare(channel: &mut ChannelConfig) -> Vec<String> {
    let feed_type = channel.api.as_ref().and_then(|api| api.feed_type.as_deref());
    if feed_type.is_some_and(|name| FeedType::of(name).is_none()) {
        return vec!["api.feed_type: \"inventory\" or \"MP_INVENTORY\"".into()];
    }
    Vec::new()
}

fn scheme(channel: &ChannelConfig, secrets: &[&str]) -> Result<Option<Scheme>, String> {
    let scheme = match &channel.verify {
        None => Scheme::basic(None, &channel.name, secrets),
        Some(verify) if verify.scheme == "signature" => {
            parser::signature::scheme(secrets, verify.tolerance_ms())
        }
        Some(verify) => verify.shared_scheme(secrets),
    };
    scheme.map(Some)
}
