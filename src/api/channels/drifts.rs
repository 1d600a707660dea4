//! `/v1/drifts`: differences between channels and ledger that nothing explains, and an operator's decisions on them.

use axum::extract::State;
use axum::http::HeaderMap;
use state::command::RequestedChange;
use state::listing::ListingId;
use state::sync::drift::ShopDecision;
use state::sync::edits::EditMode;

use super::erp;
use context::http::extract::{Json, Path, Query};
use context::http::view;
use context::{AdminApi, Problem};
use inventory::drifts::details;
use schema::channels::{
    Decided, DecidedDrifts, DriftDecision, DriftDetails, DriftFilter, DriftsDecision, EditTreatment,
};
use schema::page::{ListPage, Paging};
use schema::{Named as _, OpenEnum};

fn number(id: &str) -> Result<u64, Problem> {
    id.parse().map_err(|_| Problem::missing(format!("there is no drift {id:?}")))
}

pub(super) const fn treatment(mode: EditMode) -> EditTreatment {
    match mode {
        EditMode::Accept => EditTreatment::Accept,
        EditMode::Ask => EditTreatment::Ask,
        EditMode::Overwrite => EditTreatment::Overwrite,
    }
}

pub(super) fn mode(treatment: &OpenEnum<EditTreatment>) -> Result<EditMode, Problem> {
    match treatment.known() {
        Some(EditTreatment::Accept) => Ok(EditMode::Accept),
        Some(EditTreatment::Ask) => Ok(EditMode::Ask),
        Some(EditTreatment::Overwrite) => Ok(EditMode::Overwrite),
        None => Err(Problem::unprocessable("definition", "accept, ask or overwrite").at("edits")),
    }
}

/// Drifts without a decision, oldest first.
///
/// Units that a shop lacks stay off sale on all channels meanwhile. An ERP keeps its own quantity.
#[utoipa::path(get, path = "/v1/drifts", operation_id = "list_drifts",
    tag = "channels", params(Paging, DriftFilter), responses((status = 200, body = ListPage<DriftDetails>)))]
pub(crate) async fn list(
    State(admin): State<AdminApi>,
    Query(paging): Query<Paging>,
    Query(DriftFilter { channel }): Query<DriftFilter>,
) -> Result<Json<ListPage<DriftDetails>>, Problem> {
    let limit = paging.limit();
    let after = paging.cursor.as_deref().map(str::parse::<u64>).transpose();
    let after = after.map_err(|_| view::no_cursor())?.unwrap_or(0);
    let page = admin.read_state(move |frozen, _| {
        let drifts = frozen.data.drifts.by_listing.entries().iter();
        let drifts = drifts.filter(|(ListingId { key, .. }, _)| {
            channel.as_ref().is_none_or(|name| name == key.channel())
        });
        let mut found: Vec<_> = drifts.filter(|(_, drift)| drift.number > after).collect();
        found.sort_unstable_by_key(|(_, drift)| drift.number);
        let more = found.len() > limit;
        found.truncate(limit);
        let next =
            if more { found.last().map(|(_, drift)| drift.number.to_string()) } else { None };
        let items = found.into_iter().filter_map(|(id, _)| details(&frozen.data, id));
        Ok(ListPage { items: items.collect(), next })
    });
    page.await.map(Json)
}

async fn decide(
    admin: &AdminApi,
    headers: &HeaderMap,
    id: String,
    accept: bool,
) -> Result<Json<Decided>, Problem> {
    let drift = number(&id)?;
    let status = if accept { DriftDecision::Accepted } else { DriftDecision::Rejected };
    let content = [b"drift", id.as_bytes(), status.name().as_bytes()];
    let decision = RequestedChange::Decide { drift, accept };
    let change = admin.change_with_undo(headers, &content, decision).await?;
    Ok(Json(Decided { id, status: status.into(), change, warning: None }))
}

/// Accepts a drift: the channel was correct.
///
/// A shop's quantity becomes a count at `shown_at`, so later sales and receipts stay. The stock of an ERP is polled again,
/// and the ledger takes the quantity that it has then.
#[utoipa::path(post, path = "/v1/drifts/{id}/accept", operation_id = "accept_drift",
    tag = "channels", params(("id" = String, Path),
        ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    responses((status = 200, body = Decided), (status = 404, body = Problem),
        (status = 422, description = "it was decided on, has changed since, or cannot be accepted", body = Problem),
        (status = 503, description = "the ERP cannot be read now", body = Problem)))]
pub(crate) async fn accept(
    State(admin): State<AdminApi>,
    Path(id): Path<String>,
    headers: HeaderMap,
) -> Result<Json<Decided>, Problem> {
    let number = number(&id)?;
    admin.barrier().await?;
    let listing_id = {
        let replica = admin.read();
        let mut drifts = replica.state().data().drifts.by_listing.entries().iter();
        drifts.find(|(_, drift)| drift.number == number).map(|(listing_id, _)| listing_id.clone())
    };
    let decided = decide(&admin, &headers, id, true).await?;
    if let Some(ListingId { key, sku }) = listing_id
        && let Some(location) = key.location()
    {
        erp::taken(&admin, key.channel(), &sku, location).await?;
    }
    Ok(decided)
}

/// Rejects a drift: the ledger is correct. Nothing is moved, and withheld units go back on sale.
///
/// A level that follows an ERP gets its replaced quantity back. It keeps that difference, and stays listed as a drift.
#[utoipa::path(post, path = "/v1/drifts/{id}/reject", operation_id = "reject_drift",
    tag = "channels", params(("id" = String, Path),
        ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    responses((status = 200, body = Decided), (status = 404, body = Problem),
        (status = 422, description = "it was decided on, or has changed since", body = Problem)))]
pub(crate) async fn reject(
    State(admin): State<AdminApi>,
    Path(id): Path<String>,
    headers: HeaderMap,
) -> Result<Json<Decided>, Problem> {
    decide(&admin, &headers, id, false).await
}

/// Accepts or rejects all drifts of a shop, or a selection of them.
///
/// The decision is one change, which can be undone. Accepting leaves out the drifts that are implausibly large or have no
/// `if_accepted`. Of an ERP, `only` can select the levels that follow it.
#[utoipa::path(post, path = "/v1/channels/{channel}/drifts", operation_id = "decide_drifts",
    tag = "channels", params(("channel" = String, Path),
        ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    request_body = DriftsDecision,
    responses((status = 200, body = DecidedDrifts), (status = 404, body = Problem), (status = 422, body = Problem)))]
pub(crate) async fn decide_all(
    State(admin): State<AdminApi>,
    Path(channel): Path<String>,
    headers: HeaderMap,
    Json(DriftsDecision { through, accept, only }): Json<DriftsDecision>,
) -> Result<Json<DecidedDrifts>, Problem> {
    admin.check_channel(&channel)?;
    let selection = only.as_ref().map(|ids| format!("\0{}", ids.join(","))).unwrap_or_default();
    let content = format!("drifts\0{channel}\0{through}\0{accept}{selection}");
    let decision = RequestedChange::DecideAll(ShopDecision {
        channel: channel.clone(),
        through: number(&through)?,
        accept,
        only: only.map(|ids| ids.iter().map(|id| number(id)).collect()).transpose()?,
    });
    let change = admin.change_with_undo(&headers, &[content.as_bytes()], decision).await?;
    let left = admin.read().state().data().drifts.of_shop(&channel).count();
    Ok(Json(DecidedDrifts { left, change, changes: Vec::from_iter(change), warning: None }))
}
