//! Where the files of feeds come from: uploads to the public listener, and URLs that the leader fetches.

use std::time::Duration;

use axum::response::IntoResponse as _;
use cluster::Role;
use hyper::{Method, Request, StatusCode};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use state::changes::{FeedSettings, FeedSource, StockFeed};
use state::limits::{CHANGE_KEEP_MS, DAY_MS, MINUTE_MS};
use state::people::CredentialId;
use subtle::ConstantTimeEq as _;

use super::files::{self, FeedFile};
use super::{attempts, find_feed, urls};
use crate::spool;
use context::{AdminApi, Problem};
use inventory::feeds::ATTEMPT_MS_MAX;
use node::listen::ClientBody;
use node::webhook::FEEDS;
use runtime::clock::{now_ms, rfc3339};
use runtime::http::Caller;
use runtime::reach::Reach;
use schema::changes::StockImportQuery;
use schema::feeds::FeedOutcome;

/// How often the leader looks for a feed that is due.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// The longest pause after a file that could not be had.
const RETRY_MS: u64 = 5 * MINUTE_MS;
/// How long a file may take to be fetched.
const FETCH_TIMEOUT: Duration = Duration::from_secs(300);

/// Takes the files that are sent to `/feeds/{name}/{secret}`. The sender hears of its file, and nothing of the ledger.
pub async fn uploaded(admin: AdminApi, request: Request<ClientBody>) -> (StatusCode, Value) {
    Box::pin(take_upload(&admin, request)).await.unwrap_or_else(|problem| {
        let error = json!({ "error": problem.detail() });
        (problem.into_response().status(), error)
    })
}

async fn take_upload(
    admin: &AdminApi,
    request: Request<ClientBody>,
) -> Result<(StatusCode, Value), Problem> {
    let (head, body) = request.into_parts();
    let path = head.uri.path().strip_prefix(FEEDS).and_then(|path| path.split_once('/'));
    let (name, secret) = path.unwrap_or_default();
    let is_right = |feed: &StockFeed| match &feed.settings.source {
        FeedSource::Upload(expected) => expected.ct_eq(Sha256::digest(secret).as_slice()).into(),
        FeedSource::Url(_) | FeedSource::SealedUrl { .. } => false,
    };
    let feed = find_feed(admin, name).ok().filter(is_right);
    let feed = feed.ok_or_else(|| Problem::missing("there is no feed with this address".into()))?;
    Caller::prove(&head.extensions);
    admin.access.uses.record(CredentialId::Feed(name.into()));
    if !matches!(head.method, Method::POST | Method::PUT) {
        return Ok((
            StatusCode::METHOD_NOT_ALLOWED,
            json!({ "error": "send the file as the body of a POST or a PUT" }),
        ));
    }
    let query: StockImportQuery = serde_urlencoded::from_str(head.uri.query().unwrap_or_default())
        .map_err(|error| Problem::bad_request(error.to_string()).with_named_field())?;
    let import = files::import(admin, name, &feed, false, None).await?;
    let received = spool::upload(&admin.config, body).await;
    if let Ok(bytes) = &received {
        let upload = Some(connectors::key(bytes));
        if !attempts::may_begin(admin, &find_feed(admin, name)?, upload) {
            let reason =
                "an earlier attempt to read this file has not ended; send it later, or split it";
            return Err(Problem::not_begun(reason.into()));
        }
        attempts::begin(admin, name, upload).await?;
    }
    let file = received.map(|bytes| FeedFile { bytes, counted_at: query.counted_at });
    let result = files::take(admin, import, &feed, file, false).await?;
    let status =
        if result.status == FeedOutcome::Held { StatusCode::ACCEPTED } else { StatusCode::OK };
    let (rows, bad) =
        result.import.map_or((0, 0), |import| (import.rows, import.bad + import.refused));
    Ok((status, json!({ "status": result.status, "rows": rows, "bad": bad })))
}

/// Fetches a file. It was counted when it was last changed, if its server says when.
pub(super) async fn fetch(
    admin: &AdminApi,
    name: &str,
    settings: &FeedSettings,
) -> Result<FeedFile, Problem> {
    let fetched =
        tokio::time::timeout(FETCH_TIMEOUT, Box::pin(download(admin, name, settings))).await;
    let fetched =
        fetched.unwrap_or_else(|_| Err(format!("it took more than {} s", FETCH_TIMEOUT.as_secs())));
    fetched.map_err(|reason| {
        let url = urls::shown(&settings.source).unwrap_or_default();
        Problem::unprocessable("not_fetched", format!("{url} cannot be fetched: {reason}"))
    })
}

async fn download(
    admin: &AdminApi,
    name: &str,
    settings: &FeedSettings,
) -> Result<FeedFile, String> {
    let url = urls::open(admin, name, &settings.source).await?;
    let redirects =
        if settings.follows_private_redirects { Reach::Anywhere } else { Reach::Public };
    let (mut body, changed) = outbound::feed::get(url, redirects).await?;
    let now = now_ms();
    if changed.is_some_and(|at| at + CHANGE_KEEP_MS - DAY_MS < now) {
        return Err("its file was last changed three months ago or more".into());
    }
    let bytes = spool::receive(&admin.config, &mut body)
        .await
        .map_err(|problem| problem.detail().to_string())?;
    Ok(FeedFile { bytes, counted_at: changed.filter(|at| *at <= now).map(rfc3339) })
}

/// The feed with a URL that has been due for the longest time. A requested audit makes each one due.
fn due(admin: &AdminApi) -> Option<(String, StockFeed)> {
    let replica = admin.read();
    let data = replica.state().data();
    let due_at = |feed: &StockFeed| {
        let every = feed.settings.every_ms?;
        if matches!(feed.settings.source, FeedSource::Upload(_)) {
            return None;
        }
        let pause = if feed.error.is_some() { every.min(RETRY_MS) } else { every };
        let tried = if data.owes_file(feed) { None } else { feed.tried };
        let retry = feed.attempts.map_or(0, |open| open.began + ATTEMPT_MS_MAX);
        let at = tried.map_or(0, |tried| tried + pause).max(retry);
        (at <= now_ms() && attempts::may_begin(admin, feed, None)).then_some(at)
    };
    let feeds = data.changes.feeds().iter();
    let due = feeds.filter_map(|(name, feed)| Some((due_at(feed)?, name, feed)));
    due.min_by_key(|(at, ..)| *at).map(|(_, name, feed)| (name.clone(), feed.clone()))
}

/// Fetches the files that are due, one at a time, while this node leads. `newest` returns the API under the current config.
pub async fn fetch_due(newest: impl Fn() -> AdminApi) {
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let admin = newest();
        if let Err(problem) = Box::pin(urls::upkeep(&admin)).await {
            tracing::warn!(why = problem.detail(), "the URL of a feed is not sealed yet");
        }
        let Some((name, feed)) = due(&admin) else { continue };
        if admin.raft.status().role != Role::Leader {
            continue;
        }
        let taken = async {
            let import = files::import(&admin, &name, &feed, false, None).await?;
            // A new leader may only now have applied the attempt of the former one.
            if find_feed(&admin, &name)? != feed {
                return Ok(());
            }
            attempts::begin(&admin, &name, None).await?;
            let file = fetch(&admin, &name, &feed.settings).await;
            files::take(&admin, import, &feed, file, false).await.map(drop)
        };
        if let Err(problem) = Box::pin(taken).await {
            tracing::warn!(
                feed = name,
                why = problem.detail(),
                "the file of a feed was not booked"
            );
        }
    }
}
