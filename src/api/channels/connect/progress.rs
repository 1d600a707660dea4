//! The steps of a connection, in words.

use axum::extract::State;
use config::ChannelConfig;
use connectors::kind::{CheckoutSupport, WebhookDelay};
use node::poll::survey::reads_low_stock;
use schema::attention::{AttentionItem, AttentionKind};
use schema::conditions::Code;
use schema::connect::{
    ConnectStage, ConnectionDetails, ConnectionStep, DelayFix, SaleDelay, ServiceLag,
};
use state::Data;
use state::channel::Channel;
use state::channel::connections::{Connection, Stage, SubscriptionCheck};

use context::http::extract::{Json, Path};
use context::wording::{counted, part_of};
use context::{AdminApi, Problem};
use runtime::text::grouped;
use schema::errors::decode;
use types::errors;

/// The settings of a connected channel without its credentials, and how far its steps are.
#[utoipa::path(get, path = "/v1/channels/{channel}/connection", operation_id = "get_connection", tag = "channels",
    params(("channel" = String, Path)), responses((status = 200, body = ConnectionDetails), (status = 404, body = Problem)))]
pub(super) async fn get(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
) -> Result<Json<ConnectionDetails>, Problem> {
    details(&admin, &name).map(Json)
}

pub(super) fn details(admin: &AdminApi, name: &str) -> Result<ConnectionDetails, Problem> {
    let config = admin.vault.channel(name).ok();
    let replica = admin.read();
    let (state, data) = (replica.state(), replica.state().data());
    let channel_state = data.connections.by_channel.get(name).zip(data.channels.get(name));
    let (connection, channel) =
        channel_state.ok_or_else(|| Problem::missing(errors::not_connected(name)))?;
    let mut conditions = attention::of_channel(admin, state, name);
    conditions.retain(|item| !is_step(item));
    let steps = steps(state, name, connection, channel, config.as_ref());
    let is_subscribed = steps.iter().any(|step| step.step == ConnectStage::Webhooks && step.done);
    let delay = match &config {
        Some(config) if is_subscribed => Some(delay(admin, data, connection, channel, config)),
        _ => None,
    };
    Ok(ConnectionDetails {
        kind: channel.definition.kind.clone(),
        settings: connection.settings.open.clone(),
        credentials: connection.settings.credential_keys.clone(),
        steps,
        delay,
        notes: conditions.iter().map(AttentionItem::note).collect(),
        conditions,
        checks: Vec::new(),
    })
}

/// How soon the channel's sales are recorded, by its settings and the state of its subscriptions.
fn delay(
    admin: &AdminApi,
    data: &Data,
    connection: &Connection,
    channel: &Channel,
    config: &ChannelConfig,
) -> SaleDelay {
    let (name, kind) = (config.name.as_str(), config.kind);
    let check = data.connections.watches.get(name).and_then(|watch| watch.subscriptions.as_ref());
    let has_events = data.protection(name).sends_events(runtime::clock::now_ms());
    let fix = if has_events {
        None
    } else if config.has_polls_only() {
        Some(if kind.has_queue() { DelayFix::AddQueue } else { DelayFix::AddWebhooks })
    } else if check.is_some_and(|check| check.working == 0 && check.trouble.is_some()) {
        Some(DelayFix::FixSubscriptions)
    } else {
        let is_late = kind.webhooks.delay == WebhookDelay::OftenLate;
        (is_late && kind.checkout == CheckoutSupport::Plugin).then_some(DelayFix::InstallPlugin)
    };
    let is_polled = fix.is_some() && connection.is_polled;
    let lag = if channel.definition.capabilities().lists_when_paid {
        Some(ServiceLag::UntilPaid)
    } else if is_polled {
        kind.has_queue().then_some(ServiceLag::Minutes)
    } else {
        (fix == Some(DelayFix::InstallPlugin)).then_some(ServiceLag::LateWebhooks)
    };
    let every = node::poll::without_webhooks(config, &channel.definition);
    let reconcile_every = admin.config.allocation.reconcile_every.0;
    SaleDelay {
        notified: fix.is_none(),
        poll_every_ms: is_polled.then(|| u64::try_from(every.as_millis()).unwrap_or(u64::MAX)),
        service_lag: lag.map(Into::into),
        reads_low_stock: reads_low_stock(config, &channel.definition, reconcile_every),
        shortened_by: fix.map(Into::into),
    }
}

/// Returns true for a condition that a step describes.
fn is_step(item: &AttentionItem) -> bool {
    item.is_of(AttentionKind::Watching)
        || matches!(
            item.code.known(),
            Some(
                Code::ListingsUnlinked
                    | Code::ListingsUncounted
                    | Code::PushRefused
                    | Code::SubscriptionsMissing
            )
        )
}

fn steps(
    state: &state::State,
    name: &str,
    connection: &Connection,
    channel: &Channel,
    config: Option<&ChannelConfig>,
) -> Vec<ConnectionStep> {
    let data = state.data();
    let (reached, catalogue, counts) =
        (connection.stage, state.catalogue_counts(name), state.counts(name));
    let command = |step| match step {
        ConnectStage::Catalogue if catalogue.unlinked > 0 && reached > Stage::Catalogue => {
            Some(format!("listings {name} --unlinked"))
        }
        ConnectStage::Quantities if state.failures().count(name) > 0 => {
            Some(format!("status {name}"))
        }
        ConnectStage::Opening if reached < Stage::Done => {
            Some(format!("connect {name} --opening shop|ledger"))
        }
        ConnectStage::Live if channel.definition.shadow => Some(format!("live {name}")),
        _ => None,
    };
    let step = |step: ConnectStage, done, detail| {
        let command = command(step).map(|words| format!("stockraft channel {words}"));
        ConnectionStep { step: step.into(), done, detail, detail_codes: Vec::new(), command }
    };
    let unlinked = match catalogue.unlinked {
        unlinked if unlinked == 0 || reached == Stage::Catalogue => String::new(),
        unlinked => {
            format!("; {} without a link", grouped(unlinked))
        }
    };
    let orders = if !connection.is_polled {
        "it is not polled, so its open orders are unknown, and count as shipped".into()
    } else if reached > Stage::Orders {
        "the open orders are taken over".into()
    } else {
        format!("being read; {} recorded in all shops", grouped(data.orders.entries().len()))
    };
    let quantities = match (reached, state.failures().count(name)) {
        (Stage::Catalogue | Stage::Orders | Stage::Readings, _) => {
            format!("{} read", part_of(counts.listed - counts.unread, counts.listed))
        }
        (Stage::LateOrders(_) | Stage::Fetching, _) => {
            "read; asking for the orders that came meanwhile".into()
        }
        (_, 0) => "read".into(),
        (_, failing) => {
            format!("read, except {}", grouped(failing))
        }
    };
    let opening = match counts.uncounted {
        _ if reached < Stage::Done => "to be chosen".into(),
        0 => "chosen".into(),
        uncounted => format!(
            "{} keep their quantities until their SKUs are counted",
            counted(uncounted, "listing")
        ),
    };
    vec![
        step(
            ConnectStage::Catalogue,
            reached > Stage::Catalogue,
            counted(catalogue.listings, "listing") + &unlinked,
        ),
        step(ConnectStage::Orders, reached > Stage::Orders, orders),
        webhooks(data, name, connection, config),
        step(ConnectStage::Quantities, reached >= Stage::Opening, quantities),
        step(ConnectStage::Opening, reached == Stage::Done, opening),
        step(ConnectStage::Live, !channel.definition.shadow, live_detail(channel).into()),
    ]
}

const fn live_detail(channel: &Channel) -> &'static str {
    match (channel.definition.shadow, channel.definition.pushes) {
        (true, _) => "only watched, so nothing is sent to it",
        (false, true) => "its quantities are updated",
        (false, false) if channel.definition.fetches => "it is read, and gets no quantities",
        (false, false) => "its events are recorded",
    }
}

fn webhooks(
    data: &Data,
    name: &str,
    connection: &Connection,
    config: Option<&ChannelConfig>,
) -> ConnectionStep {
    let check = data.connections.watches.get(name).and_then(|watch| watch.subscriptions.as_ref());
    let (done, detail) = match (config, check) {
        (Some(config), _) if config.api.is_none() => (true, "it sends its own events".into()),
        (Some(config), _) if config.has_polls_only() && !connection.is_polled => (
            true,
            "no webhooks and no polls: unless you set up its webhooks yourself, no sale is recorded"
                .into(),
        ),
        (Some(config), _) if config.has_polls_only() => (true, "no webhooks".into()),
        (Some(_), Some(SubscriptionCheck { working: 0, trouble: Some(reason), .. }))
            if connection.is_polled =>
        {
            (true, format!("all are missing: {reason}"))
        }
        (_, Some(check)) if check.trouble.is_some() => (
            true,
            format!("some or all are missing: {}", check.trouble.as_deref().unwrap_or_default()),
        ),
        (_, Some(check)) if check.version == connection.version && check.working > 0 => {
            (true, counted(check.working, "subscription"))
        }
        (_, Some(check)) if check.version == connection.version => {
            (true, "the shop sends them by its own settings".into())
        }
        (Some(config), _) if config.webhook_url.is_none() && config.sqs.is_none() => {
            (true, "they come through SNS".into())
        }
        _ => (false, "being subscribed to".into()),
    };
    ConnectionStep {
        step: ConnectStage::Webhooks.into(),
        done,
        detail_codes: decode(&detail),
        detail,
        command: None,
    }
}
