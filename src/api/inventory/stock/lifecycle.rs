//! `/v1/skus/{sku}/…` renames, merges and archives a SKU, and `/v1/kits` lists the kits.

use axum::extract::State;
use axum::http::HeaderMap;
use state::command::reply::RequestOutcome;
use state::command::{ApiRequest, SkuSettings};
use state::skus::{SkuEdit, SkuMerge};

use super::skus;
use crate::stock::shown;
use context::http::extract::{Json, Path, Query};
use context::http::view;
use context::{AdminApi, Problem};
use schema::mapping::{KitDetails, MergeRequest, RenameRequest};
use schema::page::{ListPage, Paging};
use schema::stock::StockDetails;

/// The quantities of the SKU that a text names.
fn details(admin: &AdminApi, sku: &str) -> Result<Json<StockDetails>, Problem> {
    let replica = admin.read();
    let data = replica.state().data();
    let found = shown::stock(data, replica.index(), data.sku_named(sku));
    found.map(Json).ok_or_else(|| Problem::missing(format!("there is no SKU {sku:?}")))
}

async fn submit_merge(
    admin: &AdminApi,
    headers: &HeaderMap,
    request: SkuMerge,
) -> Result<Json<StockDetails>, Problem> {
    admin.barrier().await?;
    details(admin, &request.from).map(drop)?;
    let (content, into) = (format!("{request:?}"), request.into.clone());
    match admin.submit(headers, content.as_bytes(), ApiRequest::MergeSku(request)).await?.1 {
        RequestOutcome::Changed(Ok(())) => details(admin, &into),
        RequestOutcome::Changed(Err(reason)) => Err(Problem::unprocessable("rejected", reason)),
        other => Err(Problem::internal(format!("unexpected answer {other:?}"))),
    }
}

async fn set_archived(
    admin: &AdminApi,
    headers: &HeaderMap,
    sku: &str,
    is_archived: bool,
) -> Result<Json<StockDetails>, Problem> {
    admin.barrier().await?;
    let sku = details(admin, sku)?.0.sku;
    let edit = SkuEdit { is_archived: Some(is_archived), ..SkuEdit::default() };
    let settings = SkuSettings { edit, ..SkuSettings::default() };
    admin.edit_sku(headers, &sku, settings).await?;
    details(admin, &sku)
}

/// Renames a SKU.
///
/// Its stock, orders, reservations, kits, listings, policy and history follow. The old name stands for the new one until
/// another SKU is renamed to it.
#[utoipa::path(post, path = "/v1/skus/{sku}/rename", operation_id = "rename_sku", tag = "mapping",
    params(("sku" = String, Path), ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    request_body = RenameRequest,
    responses((status = 200, body = StockDetails), (status = 404, body = Problem),
        (status = 422, description = "It cannot be renamed, and nothing was changed", body = Problem)))]
pub(crate) async fn rename(
    State(admin): State<AdminApi>,
    Path(from): Path<String>,
    headers: HeaderMap,
    Json(RenameRequest { to }): Json<RenameRequest>,
) -> Result<Json<StockDetails>, Problem> {
    submit_merge(&admin, &headers, SkuMerge { from, into: to, is_rename: true }).await
}

/// Merges a SKU into another, for good.
///
/// The other SKU gets its stock, orders, reservations, listings and history, and takes its place in kits. The old name
/// stands for the other SKU.
#[utoipa::path(post, path = "/v1/skus/{sku}/merge", operation_id = "merge_sku", tag = "mapping",
    params(("sku" = String, Path), ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    request_body = MergeRequest,
    responses((status = 200, body = StockDetails), (status = 404, body = Problem),
        (status = 422, description = "They cannot be merged, and nothing was changed", body = Problem)))]
pub(crate) async fn merge(
    State(admin): State<AdminApi>,
    Path(from): Path<String>,
    headers: HeaderMap,
    Json(MergeRequest { into }): Json<MergeRequest>,
) -> Result<Json<StockDetails>, Problem> {
    submit_merge(&admin, &headers, SkuMerge { from, into, is_rename: false }).await
}

/// Archives a SKU: its listings go to 0, it cannot be reserved, and lists hide it. Its sales are still recorded.
#[utoipa::path(post, path = "/v1/skus/{sku}/archive", operation_id = "archive_sku", tag = "mapping",
    params(("sku" = String, Path)),
    responses((status = 200, body = StockDetails), (status = 404, body = Problem),
        (status = 422, description = "A kit sells it, or it has quotas", body = Problem)))]
pub(crate) async fn archive(
    State(admin): State<AdminApi>,
    Path(sku): Path<String>,
    headers: HeaderMap,
) -> Result<Json<StockDetails>, Problem> {
    set_archived(&admin, &headers, &sku, true).await
}

/// Offers an archived SKU again.
#[utoipa::path(post, path = "/v1/skus/{sku}/unarchive", operation_id = "unarchive_sku", tag = "mapping",
    params(("sku" = String, Path)),
    responses((status = 200, body = StockDetails), (status = 404, body = Problem)))]
pub(crate) async fn unarchive(
    State(admin): State<AdminApi>,
    Path(sku): Path<String>,
    headers: HeaderMap,
) -> Result<Json<StockDetails>, Problem> {
    set_archived(&admin, &headers, &sku, false).await
}

/// The kits with their components, by name.
#[utoipa::path(get, path = "/v1/kits", operation_id = "list_kits", tag = "mapping", params(Paging),
    responses((status = 200, body = ListPage<KitDetails>)))]
pub(crate) async fn kits(
    State(admin): State<AdminApi>,
    Query(paging): Query<Paging>,
) -> Result<Json<ListPage<KitDetails>>, Problem> {
    let page = admin.read_state(move |frozen, _| {
        let all = frozen.data.kits.recipes().iter().map(|(kit, _)| kit);
        let (kits, more) = view::first(all, paging.cursor.as_ref(), paging.limit());
        let next = if more { kits.last().map(|kit| (*kit).clone()) } else { None };
        let details = |kit: &String| KitDetails {
            kit: kit.clone(),
            components: skus::components(&frozen.data, kit),
        };
        Ok(ListPage { items: kits.into_iter().map(details).collect(), next })
    });
    page.await.map(Json)
}
