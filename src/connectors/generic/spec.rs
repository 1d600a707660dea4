//! The keys, checks and capabilities of the kind `generic`.

use std::time::Duration;

use parsing::signature::Scheme;

use super::quantities::AdapterClient;
use super::source::AdapterSource;
use super::{AdapterOrders, connect, parser};
use crate::api::ApiError;
use crate::kind::{
    ChannelKind, CheckoutSupport, KindSpec, PollSpec, QuickPolling, Role, SettingsSpec,
    WebhookDelay, WebhookSecret, WebhookSpec,
};
use crate::settings::{ChannelConfig, Secret, Verify};

/// Any other shop, by webhooks and an adapter.
pub const KIND: ChannelKind = ChannelKind(&SPEC);

static SPEC: KindSpec = KindSpec {
    name: "generic",
    label: "Another shop",
    role: Role::Adapter,
    settings: SettingsSpec {
        keys: &["verify", "ignore"],
        // Requests are signed with the channel's own secrets.
        api_needed: &[],
        api_optional: &["location_id", "rows_max"],
        api_version: None,
        api_retires: |_| None,
        needs_location_id: false,
        is_granted: |_| true,
        seller: |_| None,
        check_keys: |_| Vec::new(),
        prepare,
    },
    webhooks: WebhookSpec {
        secret: WebhookSecret::Standard,
        schemes: &["standard-webhooks", "stripe", "github", "basic", "token", "described"],
        scheme,
        issuer: None,
        challenge: None,
        topic_header: None,
        parse: |channel, headers, body| parser::parse(headers, body, &channel.meaning.generic),
        parse_queued: None,
        repeats_for_ms: 0,
        is_subscribed: false,
        delay: WebhookDelay::Unmeasured,
        reports_quantities: false,
    },
    polls: PollSpec {
        // An adapter's costs are unknown.
        quick: QuickPolling::WithoutWebhooks,
        lists_at_once: false,
        products: None,
        catalogue_age_max: Duration::ZERO,
        lists_current_quantities: false,
        calls_per_day: None,
        rests_after_look_up: false,
        // The error text says what an adapter has to do.
        advice: |error| {
            matches!(error, ApiError::Unauthorised(_) | ApiError::Unreadable(_)).then_some("")
        },
    },
    compares: true,
    applied_within: None,
    resells_shipped: false,
    lists_places: false,
    checkout: CheckoutSupport::Requests,
    backorders_advice: "Switch backorders off in the shop, so that its adapter reports sells_at_zero as false",
    id_prefix: None,
    guide: connect::GUIDE,
    consent: None,
    examine: |request| Box::pin(connect::examine(request)),
    source: |channel, _| Some(Box::new(AdapterSource(AdapterOrders::new(channel)?))),
    target: |channel| Some(Box::new(AdapterClient::new(channel)?)),
};

/// The error for an adapter whose requests cannot be signed.
const UNSIGNED: &str = "api: requests to it are signed as Standard Webhooks specify. Leave out verify, and set a secret that \
    both sides know: whsec_ and base64";

fn prepare(channel: &mut ChannelConfig) -> Vec<String> {
    channel.meaning.generic.ignore.clone_from(&channel.ignore);
    let is_standard = |verify: &Verify| verify.scheme == "standard-webhooks";
    let can_sign =
        channel.verify.as_ref().is_none_or(is_standard) && !channel.signing_keys().is_empty();
    if channel.api.is_some() && channel.secrets.iter().all(Secret::is_resolved) && !can_sign {
        return vec![UNSIGNED.into()];
    }
    Vec::new()
}

fn scheme(channel: &ChannelConfig, secrets: &[&str]) -> Result<Option<Scheme>, String> {
    let scheme = match &channel.verify {
        None => Scheme::standard_webhooks(secrets),
        Some(verify) => verify.shared_scheme(secrets),
    };
    scheme.map(Some)
}
