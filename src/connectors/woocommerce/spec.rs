//! The keys, checks and capabilities of the kind `woocommerce`.

use std::future::ready;
use std::time::Duration;

use parsing::site::Sites;

use super::quantities::WoocommerceClient;
use super::source::WoocommerceSource;
use super::{WoocommerceOrders, WoocommerceSettings, connect, parser};
use crate::api::ApiError;
use crate::connect::{Consent, ConsentReturn};
use crate::kind::{
    ChannelKind, CheckoutSupport, KindSpec, PollSpec, QuickPolling, Role, SettingsSpec,
    WebhookDelay, WebhookSecret, WebhookSpec,
};
use crate::settings::ChannelConfig;

/// A `WooCommerce` store.
pub const KIND: ChannelKind = ChannelKind(&SPEC);

static SPEC: KindSpec = KindSpec {
    name: "woocommerce",
    label: "WooCommerce",
    role: Role::Shop,
    settings: SettingsSpec {
        keys: &["orders", "sites"],
        api_needed: &["consumer_key", "consumer_secret"],
        api_optional: &["rows_max"],
        api_version: None,
        api_retires: |_| None,
        needs_location_id: false,
        is_granted: |_| true,
        seller: |_| None,
        check_keys: |_| Vec::new(),
        prepare,
    },
    webhooks: WebhookSpec {
        secret: WebhookSecret::Text,
        schemes: &[],
        scheme: |_, secrets| parser::signature::scheme(secrets).map(Some),
        issuer: None,
        challenge: None,
        topic_header: Some("x-wc-webhook-topic"),
        parse: |channel, headers, body| parser::parse(headers, body, &channel.meaning.woocommerce),
        parse_queued: None,
        repeats_for_ms: 0,
        // WooCommerce queues its webhooks by default, and switches them off after failures.
        is_subscribed: true,
        delay: WebhookDelay::OftenLate,
        reports_quantities: true,
    },
    polls: PollSpec {
        quick: QuickPolling::Every(Duration::from_secs(2)),
        lists_at_once: true,
        products: Some(Duration::from_secs(20)),
        catalogue_age_max: Duration::ZERO,
        lists_current_quantities: true,
        calls_per_day: None,
        // Each push to a variation comes back as a webhook that asks for its product.
        rests_after_look_up: true,
        advice,
    },
    compares: false,
    applied_within: None,
    resells_shipped: false,
    lists_places: false,
    checkout: CheckoutSupport::Plugin,
    backorders_advice: "Edit the product or variation, and set \"Allow backorders?\" to \"Do not allow\"",
    id_prefix: None,
    guide: connect::GUIDE,
    consent: Some(Consent {
        returns: ConsentReturn::Posted,
        page: connect::consent_page,
        finish: |_, state, result| Box::pin(ready(connect::consented(state, result))),
    }),
    examine: |request| Box::pin(connect::examine(request)),
    source: |channel, _| {
        let settings = WoocommerceSettings::of(channel.api.as_ref()?)?;
        let orders = WoocommerceOrders::new(settings).ok()?;
        Some(Box::new(WoocommerceSource(orders, channel.meaning.woocommerce.clone())))
    },
    target: |channel| Some(Box::new(WoocommerceClient::new(channel)?)),
};

fn prepare(channel: &mut ChannelConfig) -> Vec<String> {
    let sites = channel.sites.iter().chain(channel.api.iter().map(|api| &api.base_url));
    channel.meaning.sites = Sites::new(&["x-wc-webhook-source"], sites.map(String::as_str));
    match channel.orders.clone().unwrap_or_default().settings() {
        Ok(settings) => channel.meaning.woocommerce = settings,
        Err(reason) => return vec![reason],
    }
    Vec::new()
}

fn advice(error: &ApiError) -> Option<&'static str> {
    match error {
        ApiError::NotFound(_) => {
            Some("Check api.base_url, and that the site's permalinks are not \"Plain\"")
        }
        ApiError::Refused(_) => Some(
            "If the site redirects, set api.base_url to the address that it redirects to, and check that its permalinks are not \"Plain\"",
        ),
        _ => None,
    }
}
