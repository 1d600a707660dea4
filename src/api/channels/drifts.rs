//! `/v1/drifts`: differences between channels and ledger that nothing explains, and an operator's decisions on them.

use axum::extract::State;
use axum::http::HeaderMap;
use state::Data;
use state::command::{RequestedChange, WriteOrigin};
use state::listing::ListingId;
use state::locations::Manager;
use state::sync::drift::{AskReason, ShopDecision};
use state::sync::edits::EditMode;

use super::erp;
use crate::http::extract::{Json, Path, Query};
use crate::http::view;
use crate::stock::location_kinds;
use crate::{AdminApi, Problem};
use runtime::clock::rfc3339;
use schema::channels::{
    Decided, DecidedDrifts, DriftDecision, DriftDetails, DriftFilter, DriftsDecision, EditTreatment,
};
use schema::page::{ListPage, Paging};
use schema::{Named as _, OpenEnum};

/// Missing units join the question only after their wait for orders.
const NEWER_DECREASE: &str =
    "A newer decrease in the shop is being checked, so these numbers may change.";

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

const fn reason_in_words(reason: AskReason) -> &'static str {
    match reason {
        AskReason::Implausible => "The number is very large.",
        AskReason::Partial => "The listing does not show the whole stock of one location.",
        AskReason::Managed => "Another system reports the stock of this location.",
        AskReason::Many => "Many listings changed at once.",
        AskReason::Program => "Another program seems to set this shop's quantities.",
        AskReason::Repeated => "The number has appeared before.",
        AskReason::Busy => "Orders or updates came close to the change.",
        AskReason::Unlogged => {
            "The shop logged no such edit. A restore, an import by SQL or a double deduction can cause this."
        }
    }
}

const fn origin_in_words(origin: WriteOrigin) -> &'static str {
    match origin {
        WriteOrigin::Person => "The shop reported a change by a person.",
        WriteOrigin::Import => "The shop reported a change by an import.",
        WriteOrigin::App => "The shop reported a change by another app.",
        WriteOrigin::Order | WriteOrigin::Stockraft | WriteOrigin::Unknown => {
            "The shop reported a change."
        }
    }
}

/// The drift of a listing or of an ERP's level, if it has one.
pub(crate) fn details(data: &Data, id: &ListingId) -> Option<DriftDetails> {
    let ListingId { key, sku } = id;
    let (drift, question) = (data.drifts.by_listing.get(id)?, data.question(id)?);
    let channel = key.channel();
    let listing = data.listing(channel, &key.name(sku));
    let sources = data
        .channels
        .get(channel)
        .zip(listing.as_ref())
        .map(|(channel, listing)| channel.sources_of(listing));
    let of_erp = key.location().and_then(|location| {
        let level = data.level(sku, location)?;
        Some(erp::drift_cause(&level, level.compared_with(channel)?, drift.units))
    });
    let reason = question.reason.map(reason_in_words).or(question.origin.map(origin_in_words));
    let is_overtaken = listing.as_ref().is_some_and(|listing| {
        let waiting = listing.discrepancy.unexplained().found();
        waiting.iter().any(|found| found.units < 0 && found.since > question.found_at)
    });
    let cause = if is_overtaken { Some(NEWER_DECREASE) } else { reason };
    let of_shop = key.location().is_none().then_some(&question);
    let refused_at = sources.filter(|_| of_shop.is_some() && question.if_accepted.is_none());
    let overwritten = listing.as_ref().filter(|listing| {
        let is_kept = drift.edit.kept > 0
            || listing.discrepancy.unexplained().edits().any(|found| found.note.is_kept);
        drift.units > 0 && !is_kept && listing.range.shown() < question.shown
    });
    let set_back_to = overwritten.and_then(|listing| listing.range.shown());
    let parts = data.stocked_parts(sku);
    let stocks = parts.iter().filter_map(|(part, _)| data.stock.get(part.as_str()));
    let location_count = stocks.map(|stock| stock.levels.len()).max().unwrap_or(0);
    Some(DriftDetails {
        id: question.number.to_string(),
        channel: channel.into(),
        sku: sku.to_string(),
        units: question.adjustment,
        since: rfc3339(drift.since),
        shown: question.shown,
        shown_at: Some(rfc3339(question.found_at)),
        on_sale: of_shop.map(|question| question.on_sale),
        if_accepted: of_shop.and_then(|question| question.if_accepted),
        if_rejected: of_shop.map(|question| question.if_rejected),
        master: refused_at.unwrap_or_default().iter().find_map(|at| master(data, sku, at)),
        pending: question.is_pending && question.origin != Some(WriteOrigin::Person),
        escalated: needs_attention(data, id),
        location: key.location().map(Into::into),
        cause: of_erp.or(cause.map(Into::into)),
        sells_from: sources.unwrap_or_default().to_vec(),
        location_count,
        available: sources.map(|sources| data.available_in(sku, sources)),
        withheld: of_shop.map_or(0, |question| question.withheld),
        withheld_total: sources.map_or(0, |sources| withheld_at(data, sku, sources)),
        set_back_to,
        followed: is_followed(data, id),
        listing: if key.is_first() { None } else { listing.map(|listing| listing.spec.id) },
    })
}

/// The units that all drifts of a SKU keep off sale at some locations.
fn withheld_at(data: &Data, sku: &str, sources: &[String]) -> i64 {
    let listings = data.stock.get(sku).into_iter().flat_map(|stock| stock.listings.packed());
    listings
        .filter(|(key, listing)| data.sources_of(key, listing) == sources)
        .map(|(key, _)| data.withheld(&key, sku))
        .sum()
}

/// The drifts of a SKU's listings in shops.
pub(crate) fn of_sku<'a>(data: &'a Data, sku: &'a str) -> impl Iterator<Item = DriftDetails> {
    let listings = data.stock.get(sku).into_iter().flat_map(|stock| stock.listings.packed());
    listings
        .filter(|(key, _)| key.location().is_none())
        .filter_map(move |(key, _)| details(data, &ListingId { key, sku: sku.into() }))
}

/// Returns true for the drift of a level that follows its ERP.
fn is_followed(data: &Data, ListingId { key, sku }: &ListingId) -> bool {
    key.location().is_some_and(|location| data.master_of(sku, location).is_some())
}

/// Returns true if a drift is an alert, or a part of one.
pub(crate) fn needs_attention(data: &Data, id: &ListingId) -> bool {
    match id.key.location() {
        Some(_) => !is_followed(data, id),
        None => data.question(id).is_some_and(|question| question.is_escalated),
    }
}

/// The channel or the feed that reports the stock of a SKU at a location.
fn master(data: &Data, sku: &str, location: &str) -> Option<String> {
    location_kinds::master(data, sku, location).or_else(|| {
        let (Manager::Channel(name) | Manager::Feed(name)) = data.manager_of(location)?;
        Some(name)
    })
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
