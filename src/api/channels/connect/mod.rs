//! `/v1/channels/{channel}/connection`: checks a channel, and hands its settings and credentials to the cluster.
//!
//! | module | holds |
//! | --- | --- |
//! | `settings` | joins the given settings with those that the cluster has |
//! | `address` | tries the public address |
//! | `moving` | recognises a shop at a new address |
//! | `consent` | credentials that a seller grants on the service's own page |
//! | `challenge` | the check of the public address that a service makes before it enables credentials |
//! | `test` | the test of a channel against its service |
//! | `progress` | the steps of a connection, in words |
//! | `opening` | the opening count |
//! | `share` | a share of split stock |
//! | `key` | export and import of the cluster's key |

mod address;
pub(crate) mod challenge;
pub(crate) mod consent;
mod key;
mod moving;
pub(crate) mod opening;
mod progress;
mod settings;
pub(crate) mod share;
pub(crate) mod test;

use std::time::Duration;

use axum::extract::State;
use config::ChannelConfig;
use connectors::ChannelKind;
use connectors::api::budget::interactive;
use connectors::api::meter::{measured, outside_budget};
use connectors::connect::{self, ConsentReturn, Examination, KeyNeed, Subscribing, Verdict};
use connectors::kind::Role;
use connectors::settings::ChannelSettings;
use schema::connect::{CheckResult, ConnectRequest, ConnectionDetails, KindDetails, KindKey};
use state::Command;
use state::allocation::policy::Policy;
use state::channel::connections::{ConnectionEvent, NewConnection};

use super::catalogue;
use context::http::extract::{Json, Path, RequestBody};
use context::http::route::{Route, routes};
use context::{AdminApi, Problem};
use inventory::changes::preview::rehearse;
use schema::errors::decode;
use settings::RequestedConnection;

pub(crate) const ROUTES: &[Route] = routes! {
    Read: kind, progress::get, opening::get, test::get;
    Write: opening::post, share::post;
    Admin: put, challenge::begin, test::begin, test::recording, consent::begin, consent::get, consent::pasted, key::export, key::import;
};

/// How long the checks of a channel may take together.
const CHECKS_TIMEOUT: Duration = Duration::from_secs(90);

/// Where to get the credentials of a kind of channel, and the settings to ask for.
#[utoipa::path(get, path = "/v1/kinds/{kind}", operation_id = "get_kind", tag = "channels",
    params(("kind" = String, Path)), responses((status = 200, body = KindDetails), (status = 404, body = Problem)))]
async fn kind(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
) -> Result<Json<KindDetails>, Problem> {
    let kind = ChannelKind::parse(&name).map_err(Problem::missing)?;
    let key = |prompted: &connect::PromptedKey| {
        let (need, usually) = match prompted.need {
            KeyNeed::Needed => ("needed", None),
            KeyNeed::Optional | KeyNeed::Unless(_) | KeyNeed::Choice(_) => ("optional", None),
            KeyNeed::Usually(value) => ("optional", Some(value.into())),
            KeyNeed::ByConsent => ("by_consent", None),
            KeyNeed::ForConsent => ("for_consent", None),
        };
        let credential = ChannelSettings::is_credential(prompted.key);
        let choices = if let KeyNeed::Choice(all) = prompted.need { all } else { &[] };
        let choices = choices.iter().map(|choice| schema::connect::KindChoice {
            value: choice.value.into(),
            word: choice.word.into(),
            text: choice.text.into(),
        });
        KindKey {
            choices: choices.collect(),
            key: prompted.key.into(),
            label: prompted.label.into(),
            need: need.into(),
            needed_without: if let KeyNeed::Unless(other) = prompted.need {
                Some(other.into())
            } else {
                None
            },
            usually,
            credential,
        }
    };
    let consent = kind
        .consent
        .map(|page| if page.returns == ConsentReturn::Posted { "posted" } else { "pasted" });
    let guide = &kind.guide;
    let (steps, keys) = (
        guide.steps.iter().map(ToString::to_string).collect(),
        guide.keys.iter().map(key).collect(),
    );
    let challenge = kind.webhooks.challenge.is_some();
    let (consent, public_url) = (consent.map(String::from), admin.config.public_https_url());
    Ok(Json(KindDetails { kind: name, steps, challenge, keys, consent, public_url }))
}

/// Connects a channel for all nodes, or changes its settings.
///
/// The node first checks the address, the permissions and the shop's settings, which may take 90 seconds. A new channel begins
/// in shadow mode, and the cluster goes on with its steps by itself. The credentials are encrypted, and no route shows them.
#[utoipa::path(put, path = "/v1/channels/{channel}/connection", operation_id = "connect_channel", tag = "channels",
    params(("channel" = String, Path)), request_body = ConnectRequest,
    responses((status = 200, body = ConnectionDetails),
        (status = 409, description = "This node's config file has the channel or its shop", body = Problem),
        (status = 422, description = "It cannot be connected: one line for each cause, with its fix", body = Problem)))]
async fn put(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
    body: RequestBody,
) -> Result<Json<ConnectionDetails>, Problem> {
    let request = body.json_of_response::<ConnectRequest, ConnectionDetails>()?;
    let linking = request.linking.as_ref().map(catalogue::mode).transpose()?;
    let mut requested = RequestedConnection::of(&admin, &name, request).await?;
    requested.complete()?;
    let (mut exam, is_moved) = examine(&admin, &mut requested).await?;
    if let Some(channel) = admin.read().state().data().channels.get(&name) {
        exam.other_places.retain(|place| !channel.places.locations.contains_key(&place.id));
    }
    let mut checks = checks(&name, requested.kind, &exam, &requested.settings)?;
    checks.extend(check_policies(&admin, &name));
    let channel = requested.take(&exam)?;
    checks.extend(check_warehouses(&admin, &channel));
    let address = channel.api.as_ref().map(|api| api.base_url.as_str()).unwrap_or_default();
    check_file(&admin, &channel, address)?;
    let stored_url = requested.stored.get("webhook_url");
    checks.extend(Box::pin(address::check(&admin, &channel, stored_url)).await?);
    let new = NewConnection {
        definition: requested.definition(&channel, admin.config.ingest.dedup_window.0),
        account: requested.account(&exam, address),
        is_polled: channel.api.is_some() && channel.poll.every().0 > 0,
        is_secret_given: requested.is_secret_given,
        refresh_token: node::credentials::refresh_token(&requested.settings),
        settings: requested.seal(&admin)?,
        linking,
        is_moved,
    };
    let target = |channel: &ChannelConfig| {
        (channel.webhook_address(), channel.sqs.as_ref().map(|sqs| sqs.queue_url.clone()))
    };
    let command =
        Command::Connection { channel: name.clone(), event: ConnectionEvent::Connect(new.into()) };
    // Some services allow one subscription for a topic, so the former ones go first.
    if let Some(previous) =
        admin.vault.channel(&name).ok().filter(|config| target(config) != target(&channel))
    {
        let tried = command.clone();
        rehearse(&admin, |rehearsal| rehearsal.apply(tried)).await?;
        unsubscribe(subscribed(&admin, Some(&previous))).await;
    }
    admin.change(&command).await?;
    Ok(Json(ConnectionDetails { checks, ..progress::details(&admin, &name)? }))
}

/// Checks the shop within the time limit. Also returns true if it is the channel's shop at a new address.
async fn examine(
    admin: &AdminApi,
    requested: &mut RequestedConnection,
) -> Result<(Examination, bool), Problem> {
    let meter = admin.metrics.meter(&requested.name);
    let examined = Box::pin(async move {
        let mut exam = connect::examine(
            &requested.name,
            requested.kind,
            &requested.settings,
            requested.is_secret_given,
        )
        .await;
        let is_moved = Box::pin(moving::check(admin, requested, &mut exam)).await?;
        Ok::<_, Problem>((exam, is_moved))
    });
    let examined = measured(meter, interactive(outside_budget(examined)));
    tokio::time::timeout(CHECKS_TIMEOUT, examined).await.map_err(|_| {
        settings::wrong("the shop responds too slowly for its checks: try again later")
    })?
}

/// The results of the checks, or an error that lists all failures.
fn checks(
    name: &str,
    kind: ChannelKind,
    exam: &Examination,
    settings: &ChannelSettings,
) -> Result<Vec<CheckResult>, Problem> {
    let hidden = |text: &str| settings.without_credentials(text);
    if exam.has_errors() {
        let errors = exam.findings.iter().filter(|finding| finding.verdict == Verdict::Fault);
        let line = |finding: &connect::Finding| {
            let (what, fix) = (finding.what.trim_end_matches('.'), &finding.cure);
            hidden(&if fix.is_empty() { what.into() } else { format!("{what}. {fix}") })
        };
        return Err(Problem::unprocessable(
            "connection",
            errors.map(line).collect::<Vec<_>>().join("\n"),
        ));
    }
    let found = exam.findings.iter().map(|finding| CheckResult {
        what: hidden(&finding.what),
        what_codes: decode(&hidden(&finding.what)),
        cure: (finding.verdict == Verdict::Warning).then(|| hidden(&finding.cure)),
        command: None,
    });
    let places = exam.other_places.iter().take(10).map(|place| {
        let id = &place.id;
        let command = if let Role::Erp { locations_key } = kind.role {
            format!("stockraft channel connect {name} --set {locations_key}.{id}=LOCATION")
        } else {
            format!("stockraft channel place {name} {id} LOCATION")
        };
        CheckResult {
            what: format!("its location {:?} is not mapped", place.name),
            what_codes: Vec::new(),
            cure: Some("To include its stock, map it to one of your locations".into()),
            command: Some(command),
        }
    });
    Ok(found.chain(places).collect())
}

/// Warns if a policy has values for single channels, and none for this one.
fn check_policies(admin: &AdminApi, name: &str) -> Option<CheckResult> {
    let lacks = |policy: &&Policy| {
        policy.channels().next().is_some() && policy.channels().all(|channel| channel != name)
    };
    let replica = admin.read();
    let sku = &replica.state().data().policies.iter().find(lacks)?.sku;
    Some(CheckResult {
        what: format!(
            "the rule for {sku:?} has safety stock, limits or shares for other shops, and none for this one"
        ),
        what_codes: Vec::new(),
        cure: Some(format!("Check whether {name} needs its own")),
        command: None,
    })
}

/// Warns if the warehouses of a connected ERP change. Its stored orders have only the units of the former ones.
fn check_warehouses(admin: &AdminApi, channel: &ChannelConfig) -> Option<CheckResult> {
    let previous = admin.vault.channel(&channel.name).ok()?;
    (previous.meaning.erp.locations != channel.meaning.erp.locations).then(|| CheckResult {
        what: "its warehouses change, and its open orders were read with the former ones".into(),
        what_codes: Vec::new(),
        cure: Some("Resynchronise it, which replaces the stock on hand with its own".into()),
        command: Some(format!("stockraft channel resync {}", channel.name)),
    })
}

/// Refuses a shop that this node's config file has under another name.
fn check_file(admin: &AdminApi, channel: &ChannelConfig, address: &str) -> Result<(), Problem> {
    // The sellers of a marketplace share its address.
    let seller = |channel: &ChannelConfig| {
        let api = channel.api.as_ref()?;
        Some((
            (channel.kind.settings.seller)(api).map(String::from),
            api.marketplaces.clone(),
            api.database.clone(),
        ))
    };
    let is_same = |config: &&ChannelConfig| {
        let is_there = config
            .api
            .as_ref()
            .is_some_and(|api| api.base_url.trim_end_matches('/') == address.trim_end_matches('/'));
        let is_known = admin.read().state().data().channels.contains_key(&config.name);
        !config.is_connected
            && is_known
            && config.kind == channel.kind
            && is_there
            && seller(config) == seller(channel)
    };
    admin.config.channels.iter().find(is_same).map_or(Ok(()), |other| {
        let reason = format!(
            "the config file has this shop as {:?}, and each of its sales would count twice",
            other.name
        );
        Err(Problem::conflict("in_file", reason))
    })
}

/// A connected channel, once for each address at which it may have subscriptions.
pub(crate) fn subscribed(admin: &AdminApi, channel: Option<&ChannelConfig>) -> Vec<ChannelConfig> {
    let Some(channel) = channel.filter(|channel| channel.is_connected) else { return Vec::new() };
    let replica = admin.read();
    let watch = replica.state().data().connections.watches.get(&channel.name);
    let others = watch
        .into_iter()
        .flat_map(|watch| watch.route.moved.iter().map(|moved| &moved.to).chain(&watch.route.left));
    others.map(|url| channel.at_address(url)).chain([channel.clone()]).collect()
}

/// Deletes those subscriptions, as far as the channel lets it.
pub(crate) async fn unsubscribe(subscribed: Vec<ChannelConfig>) {
    let Some(source) = subscribed.first().and_then(ChannelConfig::source) else { return };
    for channel in subscribed {
        if let Err(error) = source.subscribe(&channel, Subscribing::End).await {
            let reason = channel.without_secrets(&error.to_string());
            tracing::warn!(
                channel = channel.name,
                why = reason,
                "its former webhooks stay: delete them there"
            );
        }
    }
}
