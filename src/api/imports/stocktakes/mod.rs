//! `/v1/stocktakes`: a team's counts of one location. `review` has their lists and differences.

mod review;

use std::collections::BTreeSet;

use axum::extract::State;
use axum::http::HeaderMap;
use sheets::Reading;
use state::Data;
use state::changes::stocktakes::{IfCounted, ShelfCount, Stocktake, StocktakeRequest};
use state::command::ApiRequest;
use state::command::reply::RequestOutcome;
use state::limits::STOCKTAKE_BATCH_MAX;

use super::list::skus_of;
use super::run::Import;
use context::http::extract::{Json, Path, Query, RequestBody};
use context::http::route::{Route, routes};
use context::http::view;
use context::{AdminApi, Problem, changes};
use inventory::stock::locations::known_locations;
use schema::changes::{DryRun, ImportQuery, Imported};
use schema::page::{ListPage, Paging};
use schema::stocktakes::{
    ApplyStocktakeQuery, NewCounts, NewStocktake, SavedCounts, StocktakeDetails, StocktakeQuery,
    StocktakeSummary, StocktakeView,
};

pub const ROUTES: &[Route] = routes! {
    Read: list, get;
    Stock: open, count, clear, apply, cancel;
};

fn invalid(reason: impl Into<String>) -> Problem {
    Problem::unprocessable("invalid", reason)
}

fn find(data: &Data, id: u64) -> Result<&Stocktake, Problem> {
    let missing = || Problem::missing(format!("there is no stocktake {id}"));
    data.changes.stocktakes.get(&id).ok_or_else(missing)
}

fn summary(admin: &AdminApi, id: u64) -> Result<StocktakeSummary, Problem> {
    let replica = admin.read();
    let data = replica.state().data();
    Ok(review::summary(data, id, find(data, id)?))
}

/// The summary of a stocktake that another node may have just opened.
async fn current(admin: &AdminApi, id: u64) -> Result<StocktakeSummary, Problem> {
    admin.barrier().await?;
    summary(admin, id)
}

/// Commits a request, and returns its log index. `content` identifies it under an `Idempotency-Key`.
async fn submit(
    admin: &AdminApi,
    headers: &HeaderMap,
    content: &[&[u8]],
    request: StocktakeRequest,
) -> Result<u64, Problem> {
    match admin.submit(headers, &content.join(&0), ApiRequest::Stocktake(request)).await? {
        (index, RequestOutcome::Changed(Ok(()))) => Ok(index),
        (_, RequestOutcome::Changed(Err(reason))) => Err(Problem::conflict("refused", reason)),
        (_, other) => Err(Problem::internal(format!("unexpected reply {other:?}"))),
    }
}

/// The open and recent stocktakes, newest first.
#[utoipa::path(get, path = "/v1/stocktakes", operation_id = "list_stocktakes", tag = "changes",
    responses((status = 200, body = ListPage<StocktakeSummary>)))]
pub(super) async fn list(State(admin): State<AdminApi>) -> Json<ListPage<StocktakeSummary>> {
    let replica = admin.read();
    let data = replica.state().data();
    let all = data.changes.stocktakes.iter().rev();
    let items = all.map(|(id, stocktake)| review::summary(data, *id, stocktake)).collect();
    Json(ListPage { items, next: None })
}

/// The progress of a stocktake, with its uncounted SKUs, its counts or its differences.
#[utoipa::path(get, path = "/v1/stocktakes/{id}", operation_id = "get_stocktake", tag = "changes",
    params(("id" = u64, Path), StocktakeQuery, Paging),
    responses((status = 200, body = StocktakeDetails), (status = 404, body = Problem), (status = 422, body = Problem)))]
pub(super) async fn get(
    State(admin): State<AdminApi>,
    Path(id): Path<u64>,
    Query(StocktakeQuery { lines }): Query<StocktakeQuery>,
    Query(paging): Query<Paging>,
) -> Result<Json<StocktakeDetails>, Problem> {
    let wanted = lines.map_or(Some(StocktakeView::Uncounted), |lines| lines.known());
    let wanted = wanted
        .ok_or_else(|| Problem::invalid_field("lines", "uncounted, counted or differences"))?;
    let first = paging.cursor.as_deref().map_or(Ok(0), str::parse::<usize>);
    let first = first.map_err(|_| view::no_cursor())?;
    let page = first..first.saturating_add(paging.limit());
    let read =
        admin.read_state(move |frozen, history| review::details(frozen, history, id, wanted, page));
    read.await.map(Json)
}

/// Opens a stocktake of a location, or of some of its SKUs.
#[utoipa::path(post, path = "/v1/stocktakes", operation_id = "open_stocktake", tag = "changes",
    params(("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    request_body = NewStocktake,
    responses((status = 200, body = StocktakeSummary), (status = 422, body = Problem),
        (status = 409, description = "It overlaps an open one, a SKU is unknown, or the location is read-only", body = Problem)))]
pub(super) async fn open(
    State(admin): State<AdminApi>,
    headers: HeaderMap,
    body: RequestBody,
) -> Result<Json<StocktakeSummary>, Problem> {
    let NewStocktake { location, skus } = body.json()?;
    let known = admin.read_state(move |frozen, _| {
        let (data, default) = (&frozen.data, frozen.data.default_location());
        let name = data.location_named(location.as_deref().unwrap_or(default));
        if name == default || known_locations(data).contains(name) {
            Ok(name.to_owned())
        } else {
            Err(Problem::invalid_field("location", format!("there is no location {name:?}")))
        }
    });
    let request = StocktakeRequest::Open { location: known.await?, skus };
    let id = submit(&admin, &headers, &[b"open stocktake", &body.0], request).await?;
    summary(&admin, id).map(Json)
}

/// Reads the lines of a list.
fn shelves_of(data: &Data, counts: &NewCounts) -> Result<Vec<ShelfCount>, Problem> {
    let sku_of = |code: &String| match skus_of(data, code).as_slice() {
        [sku] => Ok(sku.clone()),
        [] => Err(invalid(format!("there is no SKU or barcode {code:?}"))),
        _ => Err(invalid(format!("several products have the barcode {code:?}; write the SKU"))),
    };
    let added = counts.add.iter().map(sku_of).collect::<Result<BTreeSet<_>, _>>()?;
    let replaced = counts.replace.iter().map(sku_of).collect::<Result<BTreeSet<_>, _>>()?;
    let mut reading = Reading::default();
    let is_code = |code: &str| !skus_of(data, code).is_empty();
    let read = sheets::list::read(counts.list.as_bytes(), &is_code, &mut reading);
    let lines = read.map_err(|error| invalid(error.reason).with_named_field())?;
    if let Some(error) = reading.errors.first() {
        return Err(invalid(format!("line {}: {}", error.line, error.reason)));
    } else if !(1..=STOCKTAKE_BATCH_MAX).contains(&lines.len()) {
        return Err(invalid(format!("the list needs 1 to {STOCKTAKE_BATCH_MAX} lines")));
    }
    let mut shelves = Vec::new();
    for line in lines {
        let sku = sku_of(&line.code)?;
        let if_counted = match (added.contains(&sku), replaced.contains(&sku)) {
            (false, false) => IfCounted::Reject,
            (true, false) => IfCounted::Add,
            (false, true) => IfCounted::Replace,
            (true, true) => return Err(invalid(format!("{sku:?} is in both add and replace"))),
        };
        let at = line.counted_at.map(|at| u64::try_from(at.as_millisecond()).unwrap_or(0));
        shelves.push(ShelfCount { sku, units: line.units, at, if_counted });
    }
    Ok(shelves)
}

/// Saves counts in a stocktake, all or none. No stock changes yet.
///
/// A SKU that has a count must be named in `add` or `replace`. A dry run returns those earlier counts.
#[utoipa::path(post, path = "/v1/stocktakes/{id}/counts", operation_id = "save_counts", tag = "changes",
    params(("id" = u64, Path), DryRun, ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    request_body = NewCounts,
    responses((status = 200, body = SavedCounts), (status = 404, body = Problem), (status = 422, body = Problem),
        (status = 409, description = "A SKU has a count or cannot be counted, or the stocktake has ended", body = Problem)))]
pub(super) async fn count(
    State(admin): State<AdminApi>,
    Path(id): Path<u64>,
    Query(DryRun { dry_run }): Query<DryRun>,
    headers: HeaderMap,
    body: RequestBody,
) -> Result<Json<SavedCounts>, Problem> {
    let counts: NewCounts = body.json()?;
    current(&admin, id).await?;
    let shelves = admin.read_state(move |frozen, _| shelves_of(&frozen.data, &counts)).await?;
    let skus: BTreeSet<String> = shelves.iter().map(|shelf| shelf.sku.clone()).collect();
    if !dry_run {
        let request = StocktakeRequest::Count { stocktake: id, shelves };
        submit(&admin, &headers, &[b"count", &id.to_be_bytes(), &body.0], request).await?;
    }
    let saved = admin.read_state(move |frozen, _| {
        let stocktake = find(&frozen.data, id)?;
        let lines = skus.iter().map(|sku| review::line(&frozen.data, stocktake, sku));
        Ok(SavedCounts { lines: lines.filter(|line| line.counted.is_some()).collect() })
    });
    saved.await.map(Json)
}

/// Makes a SKU of a stocktake uncounted again.
#[utoipa::path(delete, path = "/v1/stocktakes/{id}/counts/{sku}", operation_id = "clear_count", tag = "changes",
    params(("id" = u64, Path), ("sku" = String, Path)),
    responses((status = 200, body = StocktakeSummary), (status = 404, body = Problem), (status = 409, body = Problem)))]
pub(super) async fn clear(
    State(admin): State<AdminApi>,
    Path((id, sku)): Path<(u64, String)>,
    headers: HeaderMap,
) -> Result<Json<StocktakeSummary>, Problem> {
    current(&admin, id).await?;
    let request = StocktakeRequest::Clear { stocktake: id, sku: sku.clone() };
    submit(&admin, &headers, &[b"clear count", &id.to_be_bytes(), sku.as_bytes()], request).await?;
    summary(&admin, id).map(Json)
}

/// Applies the counts of a stocktake as one change.
///
/// Movements after each count come on top of it, and uncounted SKUs stay as they are. A second request only finishes the same
/// change. The undo of that change opens the stocktake again.
#[utoipa::path(post, path = "/v1/stocktakes/{id}/apply", operation_id = "apply_stocktake", tag = "changes",
    params(("id" = u64, Path), ApplyStocktakeQuery),
    responses((status = 200, body = Imported), (status = 404, body = Problem),
        (status = 422, description = "It is cancelled, has no counts, or has another revision", body = Problem)))]
pub(super) async fn apply(
    State(admin): State<AdminApi>,
    Path(id): Path<u64>,
    Query(ApplyStocktakeQuery { revision, dry_run }): Query<ApplyStocktakeQuery>,
    headers: HeaderMap,
) -> Result<Json<Imported>, Problem> {
    let name = Some(format!("Stocktake at {}", current(&admin, id).await?.location));
    let query = ImportQuery { name, dry_run, ..ImportQuery::default() };
    let import = Import::new(&admin, query, changes::token(&headers)?).await?;
    let plan = admin
        .read_state(move |frozen, history| review::plan(frozen, history, id, revision))
        .await?;
    let imported = import.run(move |_| Ok(plan)).await?;
    Ok(Json(Imported { change: summary(&admin, id)?.change, ..imported }))
}

/// Ends a stocktake without changing any stock.
#[utoipa::path(post, path = "/v1/stocktakes/{id}/cancel", operation_id = "cancel_stocktake", tag = "changes",
    params(("id" = u64, Path)),
    responses((status = 200, body = StocktakeSummary), (status = 404, body = Problem),
        (status = 409, description = "It has ended already", body = Problem)))]
pub(super) async fn cancel(
    State(admin): State<AdminApi>,
    Path(id): Path<u64>,
    headers: HeaderMap,
) -> Result<Json<StocktakeSummary>, Problem> {
    current(&admin, id).await?;
    let request = StocktakeRequest::Cancel { stocktake: id };
    submit(&admin, &headers, &[b"cancel stocktake", &id.to_be_bytes()], request).await?;
    summary(&admin, id).map(Json)
}
