//! `/v1/attention`: everything that waits for a person.
//!
//! This crate alone decides what is wrong. The console, the command line, the notes of a channel, `doctor`, mail, chat
//! and the gauges only show its list of [conditions](schema::conditions). The list is derived from this node's replica and
//! asks no other node, so it is there without a majority.
//!
//! | module | holds |
//! | --- | --- |
//! | `findings`, `items` | the list while it is made; its items and groups |
//! | `oversold`, `orders`, `drifts`, `goods`, `masters`, `doubled`, `letters`, `shops`, `pushes`, `waiting`, `servers` | the conditions that follow from the state |
//! | `local`, `faults`, `reports` | those that only one node sees; their way to the others; their stored form |
//! | `cut_off` | the channels whose orders no node can record |
//! | `disks` | the forecast of a full disk |
//! | `folding` | one alert for each fix |
//! | `hiding` | snoozing and dismissing |
//! | `notify` | mail and chat |
//! | `audits` | checks of the channels and of the ledger |
#![forbid(unsafe_code)]

pub mod audits;
mod cut_off;
mod digest;
mod disks;
mod doubled;
mod drifts;
mod faults;
pub(crate) mod findings;
mod folding;
mod goods;
mod hiding;
pub(crate) mod items;
mod letters;
mod local;
mod masters;
pub(crate) mod notices;
mod notify;
mod orders;
mod oversold;
mod pushes;
mod reports;
mod servers;
mod shops;
mod waiting;

use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::extract::State;
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use context::http::extract::{Json, Query};
use context::http::route::{Route, routes};
use context::{AdminApi, Problem};
pub(crate) use cut_off::{channel_faults, channels_lacking_orders};
pub(crate) use drifts::drift_condition;
use findings::Findings;
pub use notify::try_mail;
use schema::attention::{AttentionItem, AttentionList, AttentionQuery, TestMessage};

pub const ROUTES: &[Route] = routes! {
    Read: notices::list, list;
    Write: test, hiding::hide, hiding::unhide;
};

/// Items of each kind, if a request names no number, and at most.
pub const ITEMS_DEFAULT: usize = 20;
const ITEMS_MAX: usize = 500;
/// A list is shared for this many times as long as it took to make, so open pages take a bounded part of a processor.
const SHARED_FACTOR: u32 = 20;
const SHARED_MAX: Duration = Duration::from_secs(2);

/// The results that a node keeps between two lists.
#[derive(Default)]
struct AttentionCache {
    /// Locked while a list is made, so that requests that come meanwhile can share it.
    shared: tokio::sync::Mutex<Option<SharedList>>,
    open_orders: Mutex<orders::OpenOrders>,
    oversold: Mutex<oversold::TracedSkus>,
    /// The faults of this node. They are listed here also while they cannot be committed.
    own_errors: Mutex<faults::OwnErrors>,
    failures: Mutex<folding::FailureTimes>,
    filling_disks: Mutex<disks::DaysLeft>,
}

fn cache(admin: &AdminApi) -> Arc<AttentionCache> {
    admin.local()
}

struct SharedList {
    list: AttentionList,
    limit: usize,
    until: Instant,
}

/// Reports this node's faults, and audits the ledger and sends messages while it leads, until `stop`.
pub async fn run(admin: AdminApi, stop: CancellationToken) {
    tokio::join!(
        stop.run_until_cancelled(faults::report(&admin)),
        stop.run_until_cancelled(Box::pin(cut_off::watch(&admin))),
        stop.run_until_cancelled(folding::watch_failures(&admin)),
        stop.run_until_cancelled(disks::watch(&admin)),
        stop.run_until_cancelled(hiding::prune(&admin)),
        stop.run_until_cancelled(audits::ledger::run(&admin)),
        notify::run(&admin, &stop)
    );
}

/// Makes the list, with up to `limit` items of each kind: about one channel, or about everything.
pub async fn make(
    admin: &AdminApi,
    limit: usize,
    channel: Option<&str>,
) -> Result<AttentionList, Problem> {
    let (status, cache) = (admin.raft.status(), cache(admin));
    let standing = local::standing_of_node(admin);
    // The derived lists are no part of a frozen state, so they are read under the lock.
    let (mut found, short, [open, one_sided], recipients) = {
        let replica = admin.read();
        let (state, data) = (replica.state(), replica.state().data());
        let recipients = notify::details(&admin.config.notify, &data.attention);
        let mut found = Findings::new(limit, data);
        found.channel = channel.map(Into::into);
        servers::alarm(&mut found, &status, data);
        servers::members(&mut found, &status, data);
        servers::keys(&mut found, admin, &status, state);
        servers::topics(&mut found, state);
        servers::tables(&mut found, &state.tables());
        servers::recipients(&mut found, &recipients, data);
        for condition in faults::reported(admin, &status, data, None, standing) {
            found.add(condition);
        }
        for name in data.channels.keys().filter(|name| channel.is_none_or(|only| only == *name)) {
            shops::list(&mut found, admin, &status, state, name);
        }
        orders::deliveries(&mut found, state);
        orders::differing(&mut found, state);
        let short: Vec<_> = state.short().iter().cloned().collect();
        let ranks = [orders::open_ranks(state), orders::one_sided_ranks(state)];
        (found, short, ranks, recipients)
    };
    let (live, warehouses) = (admin.clone(), inventory::erp::warehouses(admin));
    let mut views = audits::overview::views(admin, admin.read().state());
    views.retain(|view| channel.is_none() || view.channel.as_deref() == channel);
    let verification = Some(audits::overview::overview(&views).verification);
    let made = admin.read_state(move |frozen, history| {
        let data = &frozen.data;
        let traced = cache.oversold.lock().list(&mut found, &live, data, history, &short);
        let covered = traced.and_then(|()| oversold::covered(&live, data, history));
        let covered = covered.map_err(|error| Problem::internal(error.to_string()))?;
        cache.open_orders.lock().list(&mut found, data, &open);
        orders::one_sided(&mut found, data, &one_sided);
        drifts::list(&mut found, data);
        masters::unrecorded_shipments(&mut found, data);
        goods::list(&mut found, data, &warehouses);
        audits::conditions::list(&mut found, data, &views);
        let open = drifts::open(data, found.channel.as_deref());
        Ok((found, covered, letters::sort(data), open))
    });
    let (mut found, covered, letters, (open_drifts, newest_drifts)) = made.await?;
    found.failures.clone_from(&self::cache(admin).failures.lock());
    letters::list(&mut found, admin.read().state(), &letters);
    Ok(AttentionList {
        covered,
        recipients,
        verification,
        open_drifts,
        newest_drifts,
        ..found.into_list()
    })
}

/// The part of the list that is about the sync of a channel. It is cheap enough for each request for the channel.
#[must_use]
pub fn of_channel(admin: &AdminApi, state: &state::State, name: &str) -> Vec<AttentionItem> {
    let mut found = Findings::new(ITEMS_DEFAULT, state.data());
    shops::list(&mut found, admin, &admin.raft.status(), state, name);
    let mut views = audits::overview::views(admin, state);
    views.retain(|view| view.channel.as_deref() == Some(name));
    audits::conditions::list(&mut found, state.data(), &views);
    found.take_items().into_iter().map(|(_, item)| item).collect()
}

/// Everything that waits for a person, the most urgent first.
///
/// Each item has a code, a sentence and a fix. The node responds from its own replica, also without a majority.
#[utoipa::path(get, path = "/v1/attention", operation_id = "list_attention", tag = "stock",
    params(AttentionQuery), responses((status = 200, body = AttentionList), (status = 404, body = Problem)))]
async fn list(
    State(admin): State<AdminApi>,
    Query(query): Query<AttentionQuery>,
) -> Result<Json<AttentionList>, Problem> {
    let limit = query.limit.unwrap_or(ITEMS_DEFAULT).clamp(1, ITEMS_MAX);
    let Some(name) = query.channel else {
        return shared(&admin, limit, query.recent).await.map(Json);
    };
    if !admin.read().state().data().channels.contains_key(&name) {
        return Err(Problem::missing(format!("there is no channel {name:?}")));
    }
    make(&admin, limit, Some(&name)).await.map(Json)
}

/// Makes the list, or takes one that was made for another request if a `recent` one will do.
pub async fn shared(
    admin: &AdminApi,
    limit: usize,
    recent: bool,
) -> Result<AttentionList, Problem> {
    let cache = cache(admin);
    let mut shared = cache.shared.lock().await;
    let began = Instant::now();
    let serves = |shared: &&SharedList| recent && shared.limit == limit && began < shared.until;
    if let Some(shared) = shared.as_ref().filter(serves) {
        return Ok(shared.list.clone());
    }
    let list = make(admin, limit, None).await?;
    let until = Instant::now() + (began.elapsed() * SHARED_FACTOR).min(SHARED_MAX);
    *shared = Some(SharedList { list: list.clone(), limit, until });
    Ok(list)
}

/// Sends a test message to the email addresses and chats from Settings and from this node's config.
///
/// A recipient that did not accept it has a `failure`.
#[utoipa::path(post, path = "/v1/attention/test", operation_id = "send_test_message", tag = "stock",
    responses((status = 200, body = TestMessage),
        (status = 422, description = "Neither Settings nor the config names a recipient", body = Problem)))]
async fn test(State(admin): State<AdminApi>) -> Result<Json<TestMessage>, Problem> {
    let recipients = Box::pin(notify::test(&admin)).await;
    if recipients.is_empty() {
        let reason = "nobody is notified: set up mail or a chat under Settings, or in the section [notify] of each config file";
        return Err(Problem::unprocessable("no_recipient", reason));
    }
    Ok(Json(TestMessage { recipients }))
}
