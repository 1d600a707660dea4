//! `/v1/feeds`: warehouses and suppliers that send their levels again and again.
//!
//! `files` books or holds a file. `sources` takes files on the public listener, and fetches those at URLs. `urls`
//! seals these, and `attempts` keeps a fatal file from being read again.

mod attempts;
mod files;
mod sources;
mod urls;

use axum::Extension;
use axum::body::Body;
use axum::extract::State;
use axum::http::HeaderMap;
use sha2::{Digest as _, Sha256};
use state::Data;
use state::changes::{ChangeStep, FeedEvent, FeedSettings, FeedSource, StockFeed};
use state::limits::{DAY_MS, HOUR_MS, MINUTE_MS};
use state::people::{AccessRequest, CredentialId};

use crate::spool;
use context::changes::token;
use context::http::extract::{Json, Path, Query};
use context::http::route::{Route, routes};
use context::{AdminApi, Problem};
use files::FeedFile;
use inventory::feeds::{is_late, last_change, last_error};
use node::webhook::FEEDS;
use runtime::clock::rfc3339;
use schema::OpenEnum;
use schema::access::TokenDetails;
use schema::changes::DryRun;
use schema::feeds::{FeedDefinition, FeedDetails, FeedResult, FeedStatus, MissingLevels};
use schema::page::ListPage;
pub use sources::fetch_due;
pub use sources::uploaded;

pub const ROUTES: &[Route] = routes! {
    Read: list, get;
    Write: send, accept, reject;
    Admin: put, delete;
};

/// Characters of a feed's name, and bytes of its URL and of its options.
const NAME_LEN_MAX: usize = 64;
const TEXT_LEN_MAX: usize = 4_096;

fn find_feed(admin: &AdminApi, name: &str) -> Result<StockFeed, Problem> {
    let feed = admin.read().state().data().changes.feeds().get(name).cloned();
    feed.ok_or_else(|| {
        Problem::missing(format!("there is no feed {name:?}: see the list of feeds"))
    })
}

async fn commit_event(admin: &AdminApi, name: &str, event: FeedEvent) -> Result<(), Problem> {
    admin.step(ChangeStep::Feed(name.into(), event), None).await.map(drop)
}

fn feed_details(admin: &AdminApi, name: &str) -> Result<FeedDetails, Problem> {
    let feed = find_feed(admin, name)?;
    Ok(details(admin.read().state().data(), name, &feed))
}

fn details(data: &Data, name: &str, feed: &StockFeed) -> FeedDetails {
    let FeedSettings {
        source, every_ms, reading, zeroes_missing, creates_skus, is_trusted, ..
    } = &feed.settings;
    let last = feed.tried.unwrap_or(feed.since);
    let (status, trouble) = if let Some(held) = &feed.held {
        let fix = format!(
            "`stockraft feed accept {name}` shows it and books it, and `feed reject {name}` drops it"
        );
        (
            FeedStatus::Held,
            Some(format!("its file of {} is held: {}. {fix}", rfc3339(held.at), held.reason)),
        )
    } else if let Some(error) = last_error(name, feed) {
        (FeedStatus::Failing, Some(format!("its levels stay as they were: {error}")))
    } else if is_late(feed) {
        (
            FeedStatus::Late,
            Some(format!("no file has come since {}: ask its sender", rfc3339(last))),
        )
    } else {
        (
            if feed.tried.is_some() { FeedStatus::Ok } else { FeedStatus::New },
            feed.wrong_rows.clone(),
        )
    };
    let definition = FeedDefinition {
        url: urls::shown(source),
        every_s: every_ms.map(|ms| ms / 1_000),
        file: serde_urlencoded::from_str(reading).unwrap_or_default(),
        places: serde_urlencoded::from_str(reading).unwrap_or_default(),
        missing: Some(
            if *zeroes_missing { MissingLevels::Zero } else { MissingLevels::Keep }.into(),
        ),
        new_skus: *creates_skus,
        never_hold: *is_trusted,
        new_secret: false,
        private_redirects: feed.settings.follows_private_redirects,
    };
    let change = last_change(data, name).map(|(id, _)| id);
    let (name, tried) = (name.into(), feed.tried.map(rfc3339));
    FeedDetails {
        name,
        definition,
        upload_path: None,
        status: status.into(),
        trouble,
        tried,
        change,
    }
}

/// All feeds.
#[utoipa::path(get, path = "/v1/feeds", operation_id = "list_feeds", tag = "changes",
    responses((status = 200, body = ListPage<FeedDetails>)))]
pub(super) async fn list(State(admin): State<AdminApi>) -> Json<ListPage<FeedDetails>> {
    let replica = admin.read();
    let data = replica.state().data();
    let items = data.changes.feeds().iter().map(|(name, feed)| details(data, name, feed)).collect();
    Json(ListPage { items, next: None })
}

/// One feed.
#[utoipa::path(get, path = "/v1/feeds/{feed}", operation_id = "get_feed", tag = "changes",
    params(("feed" = String, Path)), responses((status = 200, body = FeedDetails), (status = 404, body = Problem)))]
pub(super) async fn get(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
) -> Result<Json<FeedDetails>, Problem> {
    feed_details(&admin, &name).map(Json)
}

/// Checks all settings but the source.
fn settings(
    name: &str,
    requested: &FeedDefinition,
    source: FeedSource,
) -> Result<FeedSettings, Problem> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    if name.len() > NAME_LEN_MAX || !name.bytes().all(is_plain) {
        let reason = format!("a feed's name has up to {NAME_LEN_MAX} letters, digits, - and _");
        return Err(Problem::unprocessable("invalid", reason));
    }
    let default = requested.url.as_ref().map(|_| HOUR_MS);
    let every_ms = requested.every_s.map(|seconds| seconds.saturating_mul(1_000)).or(default);
    if every_ms.is_some_and(|every| !(MINUTE_MS..=31 * DAY_MS).contains(&every)) {
        return Err(Problem::invalid_field("every", "from a minute to 31 days"));
    }
    let zeroes_missing = match &requested.missing {
        None | Some(OpenEnum::Known(MissingLevels::Keep)) => false,
        Some(OpenEnum::Known(MissingLevels::Zero)) => true,
        Some(OpenEnum::Unknown(other)) => {
            let reason = format!("{other:?} is neither keep nor zero");
            return Err(Problem::invalid_field("missing", reason));
        }
    };
    let parts = [
        serde_urlencoded::to_string(&requested.file),
        serde_urlencoded::to_string(&requested.places),
    ];
    let reading = parts.map(Result::unwrap_or_default).join("&");
    if reading.len().max(requested.url.as_ref().map_or(0, String::len)) > TEXT_LEN_MAX {
        let reason = format!("the URL has at most {TEXT_LEN_MAX} bytes, and so have the options");
        return Err(Problem::unprocessable("invalid", reason));
    }
    let (creates_skus, is_trusted) = (requested.new_skus, requested.never_hold);
    Ok(FeedSettings {
        source,
        every_ms,
        reading,
        zeroes_missing,
        creates_skus,
        is_trusted,
        follows_private_redirects: requested.private_redirects,
    })
}

/// Sets a feed up, or replaces its settings. A feed without a URL gets an address to upload to, or keeps its own.
#[utoipa::path(put, path = "/v1/feeds/{feed}", operation_id = "put_feed", tag = "changes",
    params(("feed" = String, Path)), request_body = FeedDefinition,
    responses((status = 200, body = FeedDetails), (status = 422, body = Problem)))]
pub(super) async fn put(
    State(admin): State<AdminApi>,
    Extension(asker): Extension<TokenDetails>,
    Path(name): Path<String>,
    Json(request): Json<FeedDefinition>,
) -> Result<Json<FeedDetails>, Problem> {
    admin.barrier().await?;
    admin.check_is_set_up()?;
    let mut upload_path = None;
    let source =
        match (&request.url, find_feed(&admin, &name).ok().map(|feed| feed.settings.source)) {
            (Some(_), Some(source)) if request.url == urls::shown(&source) => source,
            (Some(url), _) => {
                outbound::feed::request(url.trim()).map_err(|reason| {
                    Problem::unprocessable("invalid", reason).with_field("url")
                })?;
                urls::seal(&admin, &name, url.trim()).await?
            }
            (None, Some(source)) if source.accepts_uploads() && !request.new_secret => source,
            (None, _) => {
                let secret = context::random_id()?.replace('-', "");
                upload_path = Some(format!("{FEEDS}{name}/{secret}"));
                FeedSource::Upload(Sha256::digest(secret).into())
            }
        };
    commit_event(&admin, &name, FeedEvent::Put(settings(&name, &request, source)?)).await?;
    if upload_path.is_some() {
        let created = AccessRequest::Created(CredentialId::Feed(name.clone()), None);
        // The address already works, and an error would lose its secret.
        let _ = context::access::commit(&admin, Some(&asker.name), created).await;
    }
    Ok(Json(FeedDetails { upload_path, ..feed_details(&admin, &name)? }))
}

/// Removes a feed. Its levels stay as they are.
#[utoipa::path(delete, path = "/v1/feeds/{feed}", operation_id = "delete_feed", tag = "changes",
    params(("feed" = String, Path)), responses((status = 200, body = FeedDetails), (status = 404, body = Problem)))]
pub(super) async fn delete(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
) -> Result<Json<FeedDetails>, Problem> {
    let details = feed_details(&admin, &name)?;
    commit_event(&admin, &name, FeedEvent::Remove).await?;
    Ok(Json(FeedDetails { status: "removed".into(), trouble: None, ..details }))
}

/// Takes a file as if the feed had sent it. Without a body, the feed's URL is fetched now.
#[utoipa::path(post, path = "/v1/feeds/{feed}/files", operation_id = "send_feed_file", tag = "changes",
    params(("feed" = String, Path), DryRun),
    request_body(content = Option<Vec<u8>>, content_type = "application/octet-stream"),
    responses((status = 200, body = FeedResult), (status = 404, body = Problem), (status = 422, body = Problem)))]
pub(super) async fn send(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
    Query(DryRun { dry_run }): Query<DryRun>,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<FeedResult>, Problem> {
    let feed = find_feed(&admin, &name)?;
    let import = files::import(&admin, &name, &feed, dry_run, token(&headers)?).await?;
    let bytes = spool::upload(&admin.config, body).await?;
    let is_fetched = bytes.is_empty() && urls::shown(&feed.settings.source).is_some();
    if !dry_run {
        attempts::begin(&admin, &name, (!is_fetched).then(|| connectors::key(&bytes))).await?;
    }
    let file = if is_fetched {
        sources::fetch(&admin, &name, &feed.settings).await
    } else {
        Ok(FeedFile { bytes, counted_at: None })
    };
    files::take(&admin, import, &feed, file, dry_run).await.map(Json)
}

/// Applies the file that is held, as of the time at which it came.
#[utoipa::path(post, path = "/v1/feeds/{feed}/accept", operation_id = "accept_feed_file", tag = "changes",
    params(("feed" = String, Path), DryRun),
    responses((status = 200, body = FeedResult), (status = 404, body = Problem), (status = 422, body = Problem)))]
pub(super) async fn accept(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
    Query(DryRun { dry_run }): Query<DryRun>,
    headers: HeaderMap,
) -> Result<Json<FeedResult>, Problem> {
    admin.barrier().await?;
    files::accept(&admin, &name, dry_run, token(&headers)?).await.map(Json)
}

/// Drops the file that is held. If the same one comes again, it is left out.
#[utoipa::path(post, path = "/v1/feeds/{feed}/reject", operation_id = "reject_feed_file", tag = "changes",
    params(("feed" = String, Path)), responses((status = 200, body = FeedDetails), (status = 404, body = Problem)))]
pub(super) async fn reject(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
) -> Result<Json<FeedDetails>, Problem> {
    find_feed(&admin, &name)?;
    commit_event(&admin, &name, FeedEvent::Rejected).await?;
    feed_details(&admin, &name).map(Json)
}
