//! The keys, checks and capabilities of the kind `shopify`.

use std::time::Duration;

use parsing::site::Sites;

use super::client::ShopifyClient;
use super::orders::ShopifyOrders;
use super::source::ShopifySource;
use super::{ShopifySettings, connect, parser};
use types::Millis;

use super::consent;
use crate::connect::{Consent, ConsentReturn};
use crate::kind::{
    ChannelKind, CheckoutSupport, IdOf, KindSpec, PollSpec, QuickPolling, Role, SettingsSpec,
    WebhookDelay, WebhookSecret, WebhookSpec,
};
use crate::settings::ChannelConfig;

/// A Shopify store.
pub const KIND: ChannelKind = ChannelKind(&SPEC);

static SPEC: KindSpec = KindSpec {
    name: "shopify",
    label: "Shopify",
    role: Role::Shop,
    settings: SettingsSpec {
        keys: &["sites"],
        // Either `token`, or the application's id and secret.
        api_needed: &[],
        api_optional: &[
            "token",
            "client_id",
            "client_secret",
            "refresh_token",
            "token_url",
            "version",
            "location_id",
            "sells_online",
        ],
        api_version: Some(VERSION),
        api_retires: retires,
        needs_location_id: true,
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
        topic_header: Some("x-shopify-topic"),
        parse: |_, headers, body| parser::parse(headers, body),
        parse_queued: None,
        repeats_for_ms: 0,
        is_subscribed: true,
        delay: WebhookDelay::UsuallyPrompt,
        reports_quantities: true,
    },
    polls: PollSpec {
        // Polls and pushes spend the same points.
        quick: QuickPolling::Every(Duration::from_secs(10)),
        lists_at_once: false,
        products: Some(Duration::from_secs(20)),
        catalogue_age_max: Duration::ZERO,
        lists_current_quantities: true,
        calls_per_day: None,
        rests_after_look_up: false,
        advice: connect::advice,
    },
    compares: true,
    applied_within: None,
    resells_shipped: false,
    lists_places: true,
    checkout: CheckoutSupport::None,
    backorders_advice: "Edit the variant, and clear \"Continue selling when out of stock\"",
    id_prefix: Some(|what| match what {
        IdOf::Listing => "gid://shopify/InventoryItem/",
        IdOf::Variant => "gid://shopify/ProductVariant/",
        IdOf::Place => "gid://shopify/Location/",
    }),
    guide: connect::GUIDE,
    consent: Some(Consent {
        returns: ConsentReturn::Pasted,
        page: |settings, state, _| consent::page(settings, state),
        finish: |settings, state, result| Box::pin(consent::finish(settings, state, result)),
    }),
    examine: |request| Box::pin(connect::examine(request)),
    source: |channel, ledger| {
        let api = channel.api.as_ref()?;
        let mut orders = ShopifyOrders::new(ShopifySettings::of(api)?).ok()?;
        if api.sells_online.unwrap_or(true) {
            orders.main_location =
                api.location_id.as_deref().and_then(|id| id.rsplit('/').next()?.parse().ok());
        }
        Some(Box::new(ShopifySource(orders.placed(ledger.has_places))))
    },
    target: |channel| Some(Box::new(ShopifyClient::new(channel)?)),
};

fn prepare(channel: &mut ChannelConfig) -> Vec<String> {
    // Webhooks identify a store by its `myshopify.com` domain, so any other API address cannot be matched against them.
    let own =
        channel.api.iter().map(|api| &api.base_url).filter(|url| url.contains(".myshopify.com"));
    let sites = channel.sites.iter().chain(own).map(String::as_str);
    channel.meaning.sites = Sites::new(&["x-shopify-shop-domain", "shopify-shop-domain"], sites);
    let mut errors = Vec::new();
    let Some(api) = &channel.api else { return errors };
    if api.refresh_token.is_some() && !channel.is_connected {
        errors.push("api.refresh_token: Shopify's changes at each use, so only `channel connect` can keep it".into());
    }
    let has_app = api.client_id.is_some() && api.client_secret.is_some();
    if api.token.is_none() && !has_app {
        errors.push("api.token: kind \"shopify\" needs it, or client_id and client_secret".into());
    }
    if api.refresh_token.is_some() && !has_app {
        errors.push("api.refresh_token: it needs client_id and client_secret".into());
    }
    errors.extend(api.version.as_deref().and_then(check_version));
    errors
}

/// The oldest supported version of Shopify's API. Earlier ones set quantities in another way.
const VERSION_MIN: &str = "2026-04";
/// The default version.
pub(super) const VERSION: &str = "2026-10";

/// A version is served until the 16th of its month in the next year. Source: "About Shopify API versioning" at shopify.dev.
fn retires(version: &str) -> Option<Millis> {
    let (year, month) = version.split_once('-')?;
    parsing::time::rfc3339(&format!("{}-{month}-16T15:00:00Z", year.parse::<u16>().ok()? + 1)).ok()
}

fn check_version(version: &str) -> Option<String> {
    // Versions that are dates in one format sort as text.
    if !is_year_month(version) {
        Some(format!("api.version: a year and month like {VERSION_MIN:?}"))
    } else if version < VERSION_MIN {
        Some(format!("api.version: {VERSION_MIN:?} or later"))
    } else {
        None
    }
}

fn is_year_month(text: &str) -> bool {
    let digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    text.split_once('-').is_some_and(|(year, month)| {
        let is_month = matches!(month.parse(), Ok(1..=12_u8));
        year.len() == 4 && digits(year) && month.len() == 2 && digits(month) && is_month
    })
}
