//! `/v1/channels`.

pub(crate) mod allocation;
pub(crate) mod catalogue;
pub(crate) mod checkout;
pub(crate) mod connect;
pub(crate) mod drifts;
pub(crate) mod erp;
pub(crate) mod explain;
pub(crate) mod listings;
pub(crate) mod live;
pub(crate) mod manage;
pub(crate) mod places;
pub(crate) mod pushes;

use std::collections::BTreeMap;

use axum::extract::State;
use connectors::kind::Role;
use state::channel::Definition;
use state::channel::closing::Closure;
use state::limits::{DEDUP_WINDOW_MAX_MS, MINUTE_MS, NAME_LEN_MAX};
use state::{Command, Data};

use connectors::ChannelKind;
use connectors::settings::{CHANNEL_NAME_RULE, is_channel_name};
use context::http::extract::{Json, Path, Query, RequestBody};
use context::http::route::{Route, routes};
use context::{AdminApi, Problem};
use inventory::stock::locations;
use node::metrics::WrongQuantityTimes;
use node::replica::Replica;
use runtime::clock::rfc3339;
use schema::attention::AttentionItem;
use schema::channels::{CallRate, ChannelDetails, Defined, PauseReason, Polls, Windows};
use schema::manage::ClosureDetails;
use schema::page::{ListPage, Paging};
use types::errors;

pub(crate) const ROUTES: &[Route] = routes! {
    Read: list, get, pushes::failures, manage::missing, erp::differences, drifts::list,
        allocation::policies, explain::explain, places::get, listings::list, catalogue::get,
        catalogue::list, checkout::get, checkout::plugin::get, erp::page;
    Admin: checkout::pair;
    Write: places::put, listings::post, catalogue::put, catalogue::read, catalogue::unlink, put,
        pushes::pause, pushes::resume, manage::add, manage::edit, manage::close, manage::open,
        pushes::shadow, pushes::push, pushes::reconcile, pushes::switch, erp::count, drifts::accept,
        erp::resync,
        drifts::reject, allocation::put_policies, allocation::rebalance, allocation::remove,
        drifts::decide_all, catalogue::answer_backorders;
};

/// Most settings of one channel.
const SETTINGS_MAX: usize = 16;

/// The hint for a `generic` channel without an adapter.
const NO_ADAPTER: &str = "a generic channel has no API without an adapter: name its URL as api.base_url in the config file of each \
    node, and have the nodes reload it (SIGHUP)";

/// The fields that a definition must have.
const NEEDED: [&str; 6] = ["kind", "location", "pushes", "dedup_window_ms", "rate_milli", "burst"];

/// Parses a definition, and names all missing fields at once.
fn read_definition(body: &RequestBody) -> Result<Defined, Problem> {
    let sent: BTreeMap<String, serde_json::Value> = body.json()?;
    let missing: Vec<&str> =
        NEEDED.into_iter().filter(|member| !sent.contains_key(*member)).collect();
    if missing.is_empty() {
        return body.json_of_response::<_, ChannelDetails>();
    }
    let reason = format!(
        "missing: {}. A definition is replaced as a whole: GET the channel, and send back the answer with what you change. \
         `stockraft channel set` changes single settings",
        missing.join(", ")
    );
    let first = missing.first().copied().unwrap_or_default();
    Err(Problem::unprocessable("invalid_body", reason).with_field(first))
}

/// Checks the same rules as for a config file. `has_adapter` says whether this node's config names an API for the
/// channel.
fn check(defined: &Defined, has_adapter: bool) -> Result<(), Problem> {
    let kind = ChannelKind::parse(&defined.kind)
        .map_err(|reason| Problem::unprocessable("definition", reason).with_named_field())?;
    if !(1..=NAME_LEN_MAX).contains(&defined.location.len()) {
        return Err(wrong_definition("location", format!("between 1 and {NAME_LEN_MAX} bytes")));
    }
    let needs_adapter = kind.role == Role::Adapter && !has_adapter;
    for (name, requested) in [("pushes", defined.pushes), ("fetches", defined.fetches)] {
        if requested && needs_adapter {
            return Err(wrong_definition(name, NO_ADAPTER));
        }
    }
    if defined.rate_milli == 0 {
        return Err(wrong_definition("rate_milli", "1 or more"));
    }
    check_limits(Some(defined.burst), Some(defined.dedup_window_ms))?;
    let long = |text: &String| text.len() > NAME_LEN_MAX;
    if defined.settings.len() > SETTINGS_MAX
        || defined.settings.iter().any(|(name, value)| long(name) || long(value))
    {
        return Err(wrong_definition(
            "settings",
            format!("at most {SETTINGS_MAX}, of {NAME_LEN_MAX} bytes at the most"),
        ));
    }
    Ok(())
}

pub(super) fn check_limits(
    burst: Option<u64>,
    dedup_window_ms: Option<u64>,
) -> Result<(), Problem> {
    if burst == Some(0) {
        return Err(wrong_definition("burst", "1 or more"));
    }
    if dedup_window_ms.is_some_and(|window| !(MINUTE_MS..=DEDUP_WINDOW_MAX_MS).contains(&window)) {
        return Err(wrong_definition("dedup_window_ms", "between a minute and 90 days"));
    }
    Ok(())
}

fn wrong_definition(field: &str, reason: impl Into<String>) -> Problem {
    Problem::unprocessable("definition", reason).at(field)
}

fn to_api(d: Definition) -> Defined {
    let Definition {
        kind,
        location,
        home,
        pushes,
        fetches,
        dedup_window_ms,
        rate_milli,
        burst,
        per_day,
        compares,
        shadow,
        settings,
        sells_from,
        edits,
        was_overwriting: _,
    } = d;
    Defined {
        edits: Some(drifts::treatment(edits).into()),
        sells_from: Some(sells_from),
        kind,
        location,
        home,
        pushes,
        fetches,
        dedup_window_ms,
        rate_milli,
        burst,
        per_day,
        compares,
        shadow,
        settings,
    }
}

fn to_state(d: Defined) -> Result<Definition, Problem> {
    let compares = ChannelKind::named(&d.kind).is_some_and(|kind| kind.compares(d.pushes));
    let Defined {
        kind,
        location,
        home,
        pushes,
        fetches,
        dedup_window_ms,
        rate_milli,
        burst,
        per_day,
        compares: _,
        shadow,
        settings,
        sells_from,
        edits,
    } = d;
    Ok(Definition {
        edits: edits.as_ref().map(drifts::mode).transpose()?.unwrap_or_default(),
        was_overwriting: false,
        sells_from: sells_from.unwrap_or_default(),
        kind,
        location,
        home,
        pushes,
        fetches,
        dedup_window_ms,
        rate_milli,
        burst,
        per_day,
        compares,
        shadow,
        settings,
    })
}

pub(super) fn view(admin: &AdminApi, replica: &Replica, name: &str) -> Option<ChannelDetails> {
    let channel = replica.state().data().channels.get(name)?;
    let window = windows(&admin.metrics.window(name));
    let classes = admin.metrics.windows(name).into_iter();
    let state = replica.state();
    let now = state.data().now;
    let paused = if channel.is_paused(now) { channel.paused.as_ref() } else { None };
    let next = state.due().of(name).next().map(|(deadline, _)| deadline);
    let conditions = attention::of_channel(admin, state, name);
    Some(ChannelDetails {
        name: name.into(),
        definition: to_api(channel.definition.clone()),
        places: places::of(&channel.places.locations),
        places_sell_from: channel.places.sums.clone(),
        owner: channel.owner.map(|owner| owner.node),
        backlog: state.due().count(name),
        in_flight: state.flights().count(name),
        unconfirmed: pushes::unconfirmed(admin, state.data(), name),
        urgent: state.urgent().count(name),
        next_deadline: next.map(rfc3339),
        failing: state.failures().count(name),
        uncounted: state.counts(name).uncounted,
        missing: state.counts(name).missing,
        held: state.counts(name).held,
        off_sale: inventory::stock::off_sale::of_channel(state, name),
        change: None,
        paused: paused.map(|paused| PauseReason {
            since: rfc3339(paused.since),
            until: paused.until.map(rfc3339),
            why: paused.reason.clone(),
        }),
        closed: channel.closed.map(|closure| ClosureDetails {
            since: rfc3339(closure.since),
            until: closure.until.map(rfc3339),
        }),
        last_push: channel.pushed.map(rfc3339),
        rate: call_rate(&channel.definition, admin.metrics.allowed(name)),
        calls_today: channel.spent(now),
        breaker: admin.metrics.breaker_of(name).map(|breaker| breaker.name().into()),
        pushed: window.count,
        window,
        lag_ms: channel.lag.map(|lag| lag.p99_ms),
        listings_left: channel.leaving.map(|_| state.counts(name).listed),
        classes: classes.map(|(class, window)| (class.into(), windows(&window))).collect(),
        polls: admin.metrics.poll_rate_of(name).map(|pace| Polls {
            every_ms: u64::try_from(pace.every.as_millis()).unwrap_or(u64::MAX),
            reason: pace.reason.into(),
            webhook_delay_ms: pace.webhooks.delay_ms,
            unreadable_webhooks: pace.webhooks.unreadable,
        }),
        erp: inventory::erp::details(state, name, channel),
        catalogue: Some(crate::channels::catalogue::details(state, name)),
        checkout: checkout::details(state.data(), name),
        notes: conditions.iter().map(AttentionItem::note).collect(),
        conditions,
    })
}

/// A closure in words, with its end.
pub(super) fn closed_until(name: &str, closure: Closure) -> String {
    closure.until.map_or_else(
        || errors::channel_closed(name),
        |end| format!("closed until {}", rfc3339(end)),
    )
}

/// The hint while a restore waits for orders.
pub(super) fn awaited(data: &Data) -> Option<String> {
    let restored = data.awaits_orders()?;
    let channels: Vec<&str> = restored.awaited.iter().map(String::as_str).collect();
    Some(format!(
        "a backup was restored: nothing is raised until the orders since are polled from {}",
        channels.join(", ")
    ))
}

/// Fractions of available calls are rounded down to thousandths.
fn call_rate(definition: &Definition, available: Option<f64>) -> CallRate {
    CallRate {
        per_second: exact(definition.rate_milli) / 1_000.0,
        burst: definition.burst,
        available: available.map(|calls| (calls * 1_000.0).floor() / 1_000.0),
    }
}

/// A count as a float. It is exact for all numbers shown here.
fn exact(n: u64) -> f64 {
    u32::try_from(n).map_or(f64::from(u32::MAX), f64::from)
}

fn windows(window: &WrongQuantityTimes) -> Windows {
    let count = window.histogram.len();
    Windows {
        count,
        p50_ms: window.histogram.value_at_quantile(0.5),
        p99_ms: window.histogram.value_at_quantile(0.99),
        max_ms: window.histogram.max(),
        in_time: (count > 0).then(|| exact(window.in_time) / exact(count)),
    }
}

/// All channels, by name.
#[utoipa::path(get, path = "/v1/channels", operation_id = "list_channels",
    tag = "channels", params(Paging), responses((status = 200, body = ListPage<ChannelDetails>)))]
pub(super) async fn list(
    State(admin): State<AdminApi>,
    Query(paging): Query<Paging>,
) -> Json<ListPage<ChannelDetails>> {
    let (limit, after) = (paging.limit(), paging.cursor.unwrap_or_default());
    let replica = admin.read();
    let names = replica.state().data().channels.keys();
    let mut names = names.filter(|name| **name > after).peekable();
    let items: Vec<ChannelDetails> =
        names.by_ref().take(limit).filter_map(|name| view(&admin, &replica, name)).collect();
    let next = names.peek().and_then(|_| items.last()).map(|last| last.name.clone());
    Json(ListPage { items, next })
}

/// One channel.
#[utoipa::path(get, path = "/v1/channels/{channel}", operation_id = "get_channel",
    tag = "channels",     params(("channel" = String, Path)),
    responses((status = 200, body = ChannelDetails), (status = 404, body = Problem)))]
pub(super) async fn get(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
) -> Result<Json<ChannelDetails>, Problem> {
    let channel = view(&admin, &admin.read(), &name);
    channel.map(Json).ok_or_else(|| admin.no_channel(&name))
}

/// Adds or changes a channel. Its secrets stay in the nodes' own config files.
///
/// You can send back the response of a `GET`: its fields that are no part of the definition are ignored.
#[utoipa::path(put, path = "/v1/channels/{channel}", operation_id = "put_channel",
    tag = "channels",     params(("channel" = String, Path)), request_body = Defined,
    responses((status = 200, body = Defined), (status = 422, body = Problem)))]
pub(super) async fn put(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
    body: RequestBody,
) -> Result<Json<Defined>, Problem> {
    if !is_channel_name(&name) {
        return Err(Problem::unprocessable("name", CHANNEL_NAME_RULE));
    }
    let mut defined = read_definition(&body)?;
    let existing =
        admin.read().state().data().channels.get(&name).map(|channel| channel.definition.clone());
    defined.edits = defined
        .edits
        .or(existing.as_ref().map(|definition| drifts::treatment(definition.edits).into()));
    match &defined.sells_from {
        None => defined.sells_from = existing.map(|definition| definition.sells_from),
        Some(sum) => locations::check_sum(&admin, sum).await?,
    }
    let has_adapter = admin.config.channel(&name).is_some_and(|channel| channel.api.is_some());
    check(&defined, has_adapter)?;
    let definition = to_state(defined)?;
    let command = Command::PutChannel { name, definition: definition.clone() };
    admin.change(&command).await?;
    Ok(Json(to_api(definition)))
}
