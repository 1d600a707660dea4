//! The keys, checks and capabilities of the kind `odoo`.

use std::time::Duration;

use parsing::signature::Scheme;

use super::parser::{self, MoveSettings};
use super::quantities::OdooStockClient;
use super::source::OdooSource;
use super::{Odoo, OdooConfig, OdooErp, OdooSettings, connect};
use crate::erp::ErpSettings;
use crate::kind::{
    ChannelKind, CheckoutSupport, KindSpec, PollSpec, QuickPolling, Role, SettingsSpec,
    WebhookDelay, WebhookSecret, WebhookSpec,
};
use crate::settings::ChannelConfig;

/// An Odoo database.
pub const KIND: ChannelKind = ChannelKind(&SPEC);

static SPEC: KindSpec = KindSpec {
    name: "odoo",
    label: "Odoo",
    role: Role::Erp { locations_key: "odoo.locations" },
    settings: SettingsSpec {
        keys: &["odoo"],
        api_needed: &["token"],
        api_optional: &["database", "login", "location_id"],
        api_version: None,
        api_retires: |_| None,
        needs_location_id: false,
        is_granted: |_| true,
        seller: |_| None,
        check_keys,
        prepare,
    },
    webhooks: WebhookSpec {
        secret: WebhookSecret::InPath,
        schemes: &[],
        scheme: |_, secrets| Scheme::path_secret(secrets).map(Some),
        issuer: None,
        challenge: None,
        topic_header: None,
        parse: |channel, headers, body| parser::parse(headers, body, &channel.meaning.odoo),
        parse_queued: None,
        repeats_for_ms: 0,
        is_subscribed: true,
        delay: WebhookDelay::UsuallyPrompt,
        reports_quantities: false,
    },
    polls: PollSpec {
        quick: QuickPolling::Every(Duration::from_millis(2_500)),
        lists_at_once: false,
        products: Some(Duration::from_secs(20)),
        catalogue_age_max: Duration::ZERO,
        lists_current_quantities: false,
        calls_per_day: None,
        rests_after_look_up: false,
        advice: |_| None,
    },
    compares: false,
    applied_within: None,
    resells_shipped: false,
    lists_places: true,
    checkout: CheckoutSupport::None,
    backorders_advice: "",
    id_prefix: None,
    guide: connect::GUIDE,
    consent: None,
    examine: |request| Box::pin(connect::examine(request)),
    source: |channel, ledger| {
        let settings = OdooSettings::of(channel.api.as_ref()?)?;
        let erp = OdooErp::new(
            Odoo::new(settings).ok()?.with_master(ledger.is_master),
            channel.meaning.odoo.clone(),
        );
        Some(Box::new(OdooSource(OdooErp { counted_since: ledger.counted_since, ..erp })))
    },
    target: |channel| Some(Box::new(OdooStockClient::new(channel)?)),
};

fn is_polled(channel: &ChannelConfig) -> bool {
    channel.api.is_some() && channel.poll.every().0 > 0
}

fn check_keys(channel: &ChannelConfig) -> Vec<String> {
    match &channel.odoo {
        Some(odoo) => odoo.errors(is_polled(channel), channel.push == Some(true)),
        None => vec!["needs odoo.locations: which of its locations hold your stock".into()],
    }
}

fn prepare(channel: &mut ChannelConfig) -> Vec<String> {
    let settings = match channel.odoo.as_ref().map(OdooConfig::settings) {
        Some(Ok(settings)) => settings,
        Some(Err(reason)) => return vec![reason],
        None => return Vec::new(),
    };
    let (fetches, polled) = (channel.api.is_some(), is_polled(channel));
    // Only versions before 19 need the login.
    let early = channel.api.as_ref().is_some_and(|api| api.login.is_some());
    channel.meaning.erp = ErpSettings {
        locations: settings.locations.clone(),
        delivers: settings.deliveries,
        is_polled: polled,
        has_early_webhooks: early,
    };
    channel.meaning.odoo = MoveSettings { fetches, polled, early, ..settings };
    Vec::new()
}
