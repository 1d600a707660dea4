//! `/v1/policies`, `/v1/allocations`, and the removal of a channel: how stock is divided between channels.

use std::collections::BTreeMap;

use axum::extract::State;
use axum::http::HeaderMap;
use serde::{Deserialize, Serialize};
use state::allocation::Mode;
use state::allocation::policy::{Buffer, Policy};
use state::command::RequestedChange;
use state::limits::WALKED_SKUS_MAX;
use state::order::CloseAs;
use state::{Command, Data, Reply};
use utoipa::ToSchema;

use context::http::extract::{Json, Path, Query, RequestBody};
use context::wording::part_of;
use context::{AdminApi, Problem};
use inventory::orders;
use runtime::text::grouped;
use schema::changes::{DryRun, Preview};
use schema::manage::{ChannelRemoval, RemovalProgress};

/// Most listings that are compared with their buffers for one response.
const SCANNED_MAX: usize = 100_000;

/// How SKUs are allocated to channels.
#[derive(Serialize, ToSchema)]
#[expect(clippy::struct_field_names, reason = "the contract's name")]
pub(crate) struct Policies {
    /// Log index at which they were set; 0 before the first.
    version: u64,
    policies: Vec<config::PolicyConfig>,
    /// Hints about settings that are allowed but often a mistake.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
    /// After a `PUT` that changed them: the id of that change.
    #[serde(skip_serializing_if = "Option::is_none")]
    change: Option<u64>,
    /// After a `PUT`: what they do, or would do.
    #[serde(skip_serializing_if = "Option::is_none")]
    preview: Option<Preview>,
}

/// New allocation policies. You can send back a response unchanged.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewPolicies {
    policies: Vec<config::PolicyConfig>,
    /// The version that you want to replace. If it has changed since, the response is 409. Without it, any version is
    /// replaced.
    version: Option<u64>,
    /// Ignored.
    #[serde(default, rename = "warnings")]
    #[schema(value_type = Option<Vec<String>>)]
    _warnings: serde::de::IgnoredAny,
    /// Ignored.
    #[serde(default, rename = "change")]
    #[schema(value_type = Option<u64>)]
    _change: serde::de::IgnoredAny,
    /// Ignored.
    #[serde(default, rename = "preview")]
    #[schema(value_type = Option<Preview>)]
    _preview: serde::de::IgnoredAny,
}

/// Allocation policies, in order.
#[utoipa::path(get, path = "/v1/policies", operation_id = "get_policies",
    tag = "channels", responses((status = 200, body = Policies)))]
pub(crate) async fn policies(State(admin): State<AdminApi>) -> Result<Json<Policies>, Problem> {
    current_policies(&admin).await.map(Json)
}

async fn current_policies(admin: &AdminApi) -> Result<Policies, Problem> {
    let read = |data: &Data| Policies {
        version: data.policies_version,
        policies: data.policies.iter().map(Into::into).collect(),
        warnings: warnings(data),
        change: None,
        preview: None,
    };
    admin.read_state(move |frozen, _| Ok(read(&frozen.data))).await
}

/// Replaces the allocation policies. Quantities are pushed accordingly.
///
/// That is a change, which has a preview and can be undone.
#[utoipa::path(put, path = "/v1/policies", operation_id = "put_policies",
    tag = "channels", params(DryRun), request_body = NewPolicies,
    responses((status = 200, body = Policies),
        (status = 409, description = "They were changed meanwhile", body = Problem),
        (status = 422, body = Problem)))]
pub(crate) async fn put_policies(
    State(admin): State<AdminApi>,
    Query(DryRun { dry_run }): Query<DryRun>,
    headers: HeaderMap,
    Json(request): Json<NewPolicies>,
) -> Result<Json<Policies>, Problem> {
    let NewPolicies { policies, version: replaces, .. } = request;
    let rules = policies.iter().map(Into::into).collect();
    let done = imports::policies(&admin, &headers, rules, replaces, dry_run).await?;
    let mut response = current_policies(&admin).await?;
    if dry_run {
        (response.policies, response.warnings) = (policies, Vec::new());
    }
    Ok(Json(Policies { change: done.change, preview: done.preview, ..response }))
}

/// Hints about settings that are allowed but often a mistake.
fn warnings(data: &Data) -> Vec<String> {
    if data.policies.is_empty() {
        return Vec::new();
    }
    let name = |n: usize| {
        let sku = data.policies.get(n).map_or("", |policy| policy.sku.as_str());
        format!("rule {} ({sku:?})", n + 1)
    };
    let mut taken = vec![0_u64; data.policies.len()];
    let mut too_large = vec![(0_u64, None); data.policies.len()];
    let mut scanned = 0;
    for (sku, stock) in data.stock.iter() {
        let Some(n) = data.policies.iter().position(|p| p.applies_to(sku)) else {
            continue;
        };
        if let Some(taken) = taken.get_mut(n) {
            *taken += 1;
        }
        let Some(policy) = data.policies.get(n).filter(|policy| policy.mode == Mode::Split) else {
            continue;
        };
        for (key, listing) in stock.listings.packed() {
            let Some((channel, _)) = data.channels.get_key_value(key.channel()) else { continue };
            let Some(Buffer::Units(units)) = policy.buffers.of(channel) else { continue };
            scanned += 1;
            if scanned > SCANNED_MAX {
                break;
            }
            let share = listing.get().allocated;
            if let Some((count, example)) = too_large.get_mut(n).filter(|_| units > share) {
                *count += 1;
                example.get_or_insert((channel, sku, units, share));
            }
        }
    }
    let mut warnings = Vec::new();
    for (n, _) in taken.iter().enumerate().filter(|(_, taken)| **taken == 0) {
        let matched = |sku: &str| data.policies.get(n).is_some_and(|policy| policy.applies_to(sku));
        let hidden = data.stock.iter().any(|(sku, _)| matched(sku));
        let reason = if hidden { "that none before it matches" } else { "that there is" };
        warnings.push(format!("{}: it matches no SKU {reason}", name(n)));
    }
    for (n, (count, example)) in too_large.into_iter().enumerate() {
        if let Some((channel, sku, units, share)) = example {
            warnings.push(format!(
                "{}: in {} listings the buffer is larger than the share, so they show 0: {sku:?} at {channel}, \
                 {units} of {share}",
                name(n),
                grouped(count)
            ));
        }
    }
    for (n, policy) in data.policies.iter().enumerate() {
        if taken.get(n) > Some(&0) && preorders_only_kits(data, policy) {
            let reason = "it matches only bundles, which follow the preorders of their components";
            warnings.push(format!("{}: {reason}", name(n)));
        }
        if let Some(channel) = never_shown(data, policy) {
            warnings.push(format!("{}: end_at is not below max, so {channel} shows 0", name(n)));
        }
    }
    for ((n, channel), Closed { stocked, closed }) in closed(data) {
        if closed * 2 > stocked {
            let (rule, part) = (name(n), part_of(closed, stocked));
            warnings.push(format!("{rule}: {channel} shows 0 for {part} listings that have stock"));
        }
    }
    warnings
}

/// Returns true if a policy allows pre-orders, and no SKU with stock of its own matches it.
fn preorders_only_kits(data: &Data, policy: &Policy) -> bool {
    let mut matched = data.stock.iter().filter(|(sku, _)| policy.applies_to(sku));
    policy.preorders.entries().next().is_some()
        && matched.all(|(sku, _)| data.kits.components(sku).is_some())
}

/// The number of listings with available stock, and how many of them may not show any.
#[derive(Default)]
struct Closed {
    stocked: u64,
    closed: u64,
}

/// Counts the stocked and the closed listings, by policy and channel.
fn closed(data: &Data) -> BTreeMap<(usize, &str), Closed> {
    let mut counts: BTreeMap<_, Closed> = BTreeMap::new();
    let skus = data.stock.iter().filter_map(|(sku, stock)| {
        let (n, policy) = of_sku(data, sku).filter(|(_, policy)| may_close(data, policy))?;
        Some(stock.listings.iter().map(move |listing| (sku, n, policy, listing)))
    });
    for (sku, n, policy, (key, listing)) in skus.flatten().take(SCANNED_MAX) {
        let channel = data
            .channels
            .get_key_value(key.channel())
            .filter(|(_, channel)| !channel.definition.shows_on_hand());
        let Some((name, channel)) = channel else { continue };
        let available = data.available_in(sku, channel.sources_of(&listing));
        let share = if policy.mode == Mode::Split { listing.allocated } else { available };
        if available > 0 {
            let count = counts.entry((n, name.as_str())).or_default();
            count.stocked += 1;
            count.closed +=
                u64::from(policy.shown_of(key.channel(), share, listing.velocity.buffer).1 == 0);
        }
    }
    counts
}

/// Returns true if a policy can show 0 for a SKU with stock. The listings of other policies need no unpacking.
fn may_close(data: &Data, policy: &Policy) -> bool {
    if policy.mode == Mode::Split {
        // Shares are not final during a walk.
        return data.walk.is_none();
    }
    policy.buffers.entries().next().is_some()
        || policy.end_at.entries().next().is_some()
        || policy.max.entries().any(|(_, max)| max == 0)
}

fn never_shown<'a>(data: &'a Data, policy: &Policy) -> Option<&'a str> {
    let mut channels = data.channels.keys().map(String::as_str);
    channels.find(|channel| {
        let (end, max) = (policy.end_at.of(channel), policy.max.of(channel));
        end.zip(max).is_some_and(|(end, max)| end >= max)
    })
}

/// Which shares to rebalance.
#[derive(Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct RebalanceQuery {
    /// These SKUs, at most 1000; all if not given.
    skus: Option<Vec<String>>,
}

/// The progress of a rebalance.
#[derive(Serialize, ToSchema)]
pub(crate) struct Rebalanced {
    /// True while some SKUs were not handled yet: each command handles a thousand.
    pending: bool,
}

/// Moves the channels' shares to their targets.
///
/// Only the necessary units are moved, and none that may have been sold. A repetition changes nothing.
#[utoipa::path(post, path = "/v1/allocations/rebalance", operation_id = "rebalance",
    tag = "channels", params(("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    request_body = RebalanceQuery,
    responses((status = 200, body = Rebalanced), (status = 422, body = Problem)))]
pub(crate) async fn rebalance(
    State(admin): State<AdminApi>,
    headers: HeaderMap,
    body: RequestBody,
) -> Result<Json<Rebalanced>, Problem> {
    let which: RebalanceQuery = body.json_or_default()?;
    if which.skus.as_ref().is_some_and(|skus| skus.len() > WALKED_SKUS_MAX) {
        let reason = format!("at most {WALKED_SKUS_MAX}; without them all are meant");
        return Err(Problem::unprocessable("too_many", reason).at("skus"));
    }
    let skus = which.skus.map(|skus| skus.iter().map(|sku| admin.sku(sku)).collect());
    let change = RequestedChange::Rebalance(skus);
    admin.change_once(&headers, &[b"rebalance", &body.0], change).await?;
    let pending = admin.read().state().data().walk.is_some();
    Ok(Json(Rebalanced { pending }))
}

/// Removes a channel.
///
/// Its share goes to the others, and its listings are lowered to 0. What it shows still counts until nothing can be
/// sold from any of them. Then the channel is deleted. A `PUT` or `…/add` before that keeps the channel. If a shop
/// cannot be lowered, it stays until the call is repeated with `abandon`.
#[utoipa::path(delete, path = "/v1/channels/{channel}", operation_id = "delete_channel",
    tag = "channels", params(("channel" = String, Path), ChannelRemoval),
    responses((status = 200, body = RemovalProgress), (status = 400, body = Problem), (status = 404, body = Problem),
        (status = 409, description = "Nothing is pushed to it, and it may still show something", body = Problem)))]
pub(crate) async fn remove(
    State(admin): State<AdminApi>,
    Path(channel): Path<String>,
    Query(ChannelRemoval { abandon, open_orders }): Query<ChannelRemoval>,
    headers: HeaderMap,
) -> Result<Json<RemovalProgress>, Problem> {
    let outcome = open_orders
        .map(|choice| orders::named("open_orders", choice.name(), &CloseAs::NAMES))
        .transpose()?;
    let is_previous = admin.read().state().data().removed_channels.contains(&channel);
    match admin.check_channel(&channel) {
        Ok(()) => begin_removal(&admin, &channel, abandon).await?,
        Err(_) if is_previous && outcome.is_some() => {}
        Err(unknown) => return Err(unknown),
    }
    let orders_left = match outcome {
        Some(outcome) => Some(orders::close_all(&admin, headers, &channel, outcome).await?),
        None => None,
    };
    let replica = admin.read();
    let removed = !replica.state().data().channels.contains_key(&channel);
    Ok(Json(RemovalProgress {
        removed,
        listings_left: replica.state().counts(&channel).listed,
        orders_left,
    }))
}

async fn begin_removal(admin: &AdminApi, channel: &str, abandon: bool) -> Result<(), Problem> {
    let subscribed = super::connect::subscribed(admin, admin.config.channel(channel));
    let copies = subscribed.iter().cloned().map(config::ChannelConfig::with_copied_tokens);
    let copies = futures::future::join_all(copies).await;
    let command = Command::RemoveChannel { channel: channel.into(), abandon };
    let (index, reply) = admin.propose(&command).await?;
    match reply {
        Reply::Done => admin.caught_up(index).await?,
        Reply::Rejected(reason) => return Err(Problem::conflict("still_shown", reason)),
        other => return Err(Problem::internal(format!("unexpected reply {other:?}"))),
    }
    let removed = admin.check_channel(channel).is_err();
    // Removing the channel deletes its tokens, so the copies are used then. Until then, its pushes share the tokens.
    runtime::task::detached(super::connect::unsubscribe(if removed { copies } else { subscribed }));
    Ok(())
}

/// The policy of a SKU, and its position.
pub(crate) fn of_sku<'a>(data: &'a Data, sku: &str) -> Option<(usize, &'a Policy)> {
    let policy = data.policy_of(sku)?;
    let at = data.policies.iter().position(|candidate| std::ptr::eq(candidate, policy))?;
    Some((at, policy))
}
