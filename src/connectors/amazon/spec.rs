//! The keys, checks and capabilities of the kind `amazon`.

use std::time::Duration;

use parsing::signature::Scheme;
use types::limits::DAY_MS;

use super::orders::AmazonOrders;
use super::quantities::AmazonClient;
use super::source::AmazonSource;
use super::{AmazonSettings, connect, parser};
use crate::api::ApiError;
use crate::kind::{
    ChannelKind, CheckoutSupport, KindSpec, PollSpec, QuickPolling, Role, SettingsSpec,
    WebhookDelay, WebhookSecret, WebhookSpec,
};
use crate::settings::ChannelConfig;

/// An Amazon seller.
pub const KIND: ChannelKind = ChannelKind(&SPEC);

static SPEC: KindSpec = KindSpec {
    name: "amazon",
    label: "Amazon",
    role: Role::Shop,
    settings: SettingsSpec {
        keys: &["sns", "sqs"],
        api_needed: &["client_id", "client_secret", "refresh_token", "marketplaces", "seller_id"],
        api_optional: &["token_url", "applied_within"],
        api_version: None,
        api_retires: |_| None,
        needs_location_id: false,
        is_granted: |_| true,
        seller: |api| api.seller_id.as_deref(),
        check_keys,
        prepare: |_| Vec::new(),
    },
    webhooks: WebhookSpec {
        secret: WebhookSecret::Unused,
        schemes: &[],
        scheme: |channel, _| {
            let sns = channel.sns.as_ref();
            sns.map(|sns| Scheme::sns(&sns.topics, sns.max_age.0, sns.sha1)).transpose()
        },
        issuer: None,
        challenge: None,
        topic_header: None,
        parse: |_, _, body| parser::parse(body),
        parse_queued: Some(parser::notification),
        // SQS keeps a message for up to 14 days.
        repeats_for_ms: 15 * DAY_MS,
        is_subscribed: false,
        delay: WebhookDelay::UsuallyPrompt,
        reports_quantities: false,
    },
    polls: PollSpec {
        // Full polls take most of the searches that Amazon allows.
        quick: QuickPolling::Never,
        lists_at_once: false,
        products: Some(Duration::from_secs(60)),
        catalogue_age_max: Duration::from_secs(6 * 3_600),
        lists_current_quantities: false,
        calls_per_day: None,
        rests_after_look_up: false,
        advice: |error| {
            matches!(error, ApiError::Unauthorised(_)).then_some(
                "If the secret has expired, rotate it in the application's LWA credentials, and enter the new one. Otherwise \
                 check the application's roles",
            )
        },
    },
    compares: false,
    // Sellers report a few minutes (amzn/selling-partner-api-docs, issue 2167). No promise of Amazon is known, so this has a margin.
    applied_within: Some(Duration::from_secs(900)),
    resells_shipped: false,
    lists_places: true,
    checkout: CheckoutSupport::None,
    backorders_advice: "",
    id_prefix: None,
    guide: connect::GUIDE,
    consent: None,
    examine: |request| Box::pin(connect::examine(request)),
    source: |channel, _| {
        let settings = AmazonSettings::of(channel.api.as_ref()?)?;
        Some(Box::new(AmazonSource(AmazonOrders::new(&settings).ok()?)))
    },
    target: |channel| {
        let api = channel.api.as_ref()?;
        let client = AmazonClient::new(&AmazonSettings::of(api)?).ok()?;
        Some(Box::new(client.lagging(channel.delay()?)))
    },
};

fn check_keys(channel: &ChannelConfig) -> Vec<String> {
    if channel.sns.is_none() && channel.sqs.is_none() && !channel.is_connected {
        vec!["needs sns or sqs: where its notifications come from".into()]
    } else if channel.secrets.is_empty() {
        Vec::new()
    } else {
        vec!["secrets: Amazon signs with its own certificates".into()]
    }
}
