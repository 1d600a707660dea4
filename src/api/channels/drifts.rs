//! `/v1/drifts`: differences between channels and ledger that nothing explains, and an operator's decisions on them.

use std::collections::BTreeSet;
use std::time::Duration;

use axum::extract::State;
use axum::http::HeaderMap;
use futures::future::try_join_all;
use state::command::reply::RequestOutcome;
use state::command::{ApiRequest, RequestedChange, WriteOrigin};
use state::listing::{EditUncertainty, ListingId, ListingKey};
use state::sync::drift::{Drift, ShopDecision};
use state::sync::edits::EditMode;
use state::{Command, Data, Id};

use super::erp;
use crate::http::extract::{Json, Path, Query};
use crate::http::propose::requester;
use crate::http::view;
use crate::stock::location_kinds::{master, master_warning};
use crate::{AdminApi, Problem};
use base::clock::rfc3339;
use model::channels::{
    Decided, DecidedDrifts, DriftDecision, DriftDetails, DriftFilter, DriftsDecision, EditTreatment,
};
use model::page::{ListPage, Paging};
use model::{Named as _, OpenEnum};
use node::escrow::Requester;

/// How long a channel may take to be read before its drift is accepted.
const READ_WITHIN: Duration = Duration::from_secs(20);
/// The decisions of a selection that are proposed at once.
const DECISIONS_AT_ONCE: usize = 64;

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

const fn uncertainty_in_words(uncertainty: EditUncertainty) -> &'static str {
    match uncertainty {
        EditUncertainty::Implausible => "The number is very large.",
        EditUncertainty::Partial => "The listing does not show the whole stock of one location.",
        EditUncertainty::Managed => "An ERP or a feed manages this location.",
        EditUncertainty::Received => {
            "The same units were also received elsewhere. Accept them only as a second delivery."
        }
        EditUncertainty::Many => "Many listings changed at once.",
        EditUncertainty::Repeated => "The number has appeared before.",
        EditUncertainty::Orders => "The difference cannot be told apart from recent orders.",
        EditUncertainty::LatePush => "The shop did not confirm an earlier update.",
        EditUncertainty::DeductedTwice => "A plugin may have deducted an order twice.",
        EditUncertainty::Busy => "Orders arrived during the edit, so check its size.",
        EditUncertainty::Unlogged => {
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

pub(crate) fn details(data: &Data, key: &ListingKey, sku: &str, drift: &Drift) -> DriftDetails {
    let channel = key.channel();
    let listing = data.listing(channel, &key.name(&sku.into()));
    let sources = data
        .channels
        .get(channel)
        .zip(listing.as_ref())
        .map(|(channel, listing)| channel.sources_of(listing));
    let of_erp = key.location().and_then(|location| {
        let level = data.level(sku, location)?;
        Some(erp::drift_cause(&level, level.compared_with(channel)?, drift.units))
    });
    let accepts = data.edit_mode(channel) == EditMode::Accept;
    let uncertainty = drift
        .edits
        .uncertainty
        .filter(|uncertainty| accepts || *uncertainty == EditUncertainty::Implausible);
    let cause = uncertainty.map(uncertainty_in_words).or(drift.edits.origin.map(origin_in_words));
    DriftDetails {
        id: drift.number.to_string(),
        channel: channel.into(),
        sku: sku.into(),
        units: drift.adjustment(),
        since: rfc3339(drift.since),
        location: key.location().map(Into::into),
        cause: of_erp.or(cause.map(Into::into)),
        sells_from: sources.unwrap_or_default().to_vec(),
        available: sources.map(|sources| data.available_in(sku, sources)),
        withheld: data.withheld(key, sku),
        followed: is_followed(data, key, sku),
        listing: if key.is_first() { None } else { listing.map(|listing| listing.spec.id) },
    }
}

/// Returns true for the drift of a level that follows its ERP.
pub(crate) fn is_followed(data: &Data, key: &ListingKey, sku: &str) -> bool {
    key.location().is_some_and(|location| data.master_of(sku, location).is_some())
}

/// The master at each location that a shop's listing sells from.
fn masters(data: &Data, id: &ListingId) -> Vec<Option<String>> {
    let listing = data.listing(id.key.channel(), &id.key.name(&id.sku));
    let listed = data.channels.get(id.key.channel()).zip(listing.as_ref());
    let sources = listed.map(|(channel, listing)| channel.sources_of(listing));
    sources.unwrap_or_default().iter().map(|at| master(data, &id.sku, at)).collect()
}

/// Returns true if a shop's edit needs no decision: it was set back, and an ERP would replace it anyway.
pub(crate) fn is_reverted(data: &Data, id: &ListingId) -> bool {
    let ListingId { key, sku } = id;
    if key.location().is_some() || data.withheld(key, sku) > 0 || data.kept(key, sku) > 0 {
        return false;
    }
    let masters = masters(data, id);
    !masters.is_empty() && masters.iter().all(Option::is_some)
}

/// The warning for accepting the shops' drifts that `is_accepted` selects.
fn warning(admin: &AdminApi, is_accepted: impl Fn(&ListingId, &Drift) -> bool) -> Option<String> {
    let replica = admin.read();
    let data = replica.state().data();
    let drifts = data.drifts.by_listing().entries().iter();
    let accepted =
        drifts.filter(|(id, drift)| id.key.location().is_none() && is_accepted(id, drift));
    let erp = accepted.flat_map(|(id, _)| masters(data, id)).flatten().next();
    erp.as_deref().map(master_warning)
}

/// Drifts without a decision, oldest first.
///
/// A shop already got the ledger's quantity again, less the withheld units. An ERP keeps its own.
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
        let drifts = frozen.data.drifts.by_listing().entries().iter();
        let drifts = drifts.filter(|(ListingId { key, .. }, _)| {
            channel.as_ref().is_none_or(|name| name == key.channel())
        });
        let mut found: Vec<_> = drifts.filter(|(_, drift)| drift.number > after).collect();
        found.sort_unstable_by_key(|(_, drift)| drift.number);
        let more = found.len() > limit;
        found.truncate(limit);
        let next =
            if more { found.last().map(|(_, drift)| drift.number.to_string()) } else { None };
        let items = found
            .into_iter()
            .map(|(ListingId { key, sku }, drift)| details(&frozen.data, key, sku, drift));
        Ok(ListPage { items: items.collect(), next })
    });
    page.await.map(Json)
}

/// Reads the listing of a drift again, so that the state can refuse a number that the channel no longer shows.
async fn reread(admin: &AdminApi, key: &ListingKey, sku: &Id) -> Result<(), Problem> {
    let (channel, name) = (key.channel().to_string(), key.name(sku).to_string());
    let is_pushed = |channel: &state::channel::Channel| channel.definition.pushes;
    if !admin.read().state().data().channels.get(&channel).is_some_and(is_pushed) {
        return Ok(());
    }
    // The next result may be that of a call from before this request.
    let listing = admin.read().state().data().listing(&channel, &name);
    if listing
        .is_some_and(|listing| listing.push.in_flight().is_some() || listing.push.stale().is_some())
    {
        await_next_result(admin, &channel, &name).await?;
    }
    await_next_result(admin, &channel, &name).await
}

/// Requests a reading of a listing, and returns at the next result of a reading or a push.
async fn await_next_result(admin: &AdminApi, channel: &str, name: &str) -> Result<(), Problem> {
    let mut changed = admin.read().watch();
    let listing = || admin.read().state().data().listing(channel, name);
    let known_at = listing().map(|listing| listing.known_at());
    admin.propose(&Command::Read { channel: channel.into(), listing: name.into() }).await?;
    let read = async {
        while listing().is_some_and(|listing| Some(listing.known_at()) == known_at) {
            changed.changed().await.ok()?;
        }
        Some(())
    };
    tokio::time::timeout(READ_WITHIN, read).await.ok().flatten().ok_or_else(|| {
        Problem::unavailable(format!(
            "{channel} could not be read, so nothing was recorded: its status says why. Try \
             again later, or count the stock"
        ))
    })
}

async fn decide(
    admin: &AdminApi,
    headers: &HeaderMap,
    id: String,
    accept: bool,
) -> Result<Json<Decided>, Problem> {
    let drift = number(&id)?;
    let warning = warning(admin, |_, listed| accept && listed.number == drift);
    let change = RequestedChange::Decide { drift, accept };
    let status = if accept { DriftDecision::Accepted } else { DriftDecision::Rejected };
    admin
        .change_once(headers, &[b"drift", id.as_bytes(), status.name().as_bytes()], change)
        .await?;
    Ok(Json(Decided { id, status: status.into(), warning }))
}

/// Accepts a drift: the channel was correct, and the ledger's stock at its location is adjusted by the drift's units.
///
/// The listing is read again first. If it shows yet another difference, nothing is recorded. The stock of an ERP is polled
/// again, and the ledger takes the quantity that it has then.
#[utoipa::path(post, path = "/v1/drifts/{id}/accept", operation_id = "accept_drift",
    tag = "channels", params(("id" = String, Path),
        ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    responses((status = 200, body = Decided), (status = 404, body = Problem),
        (status = 422, description = "it was decided on, or has changed since", body = Problem),
        (status = 503, description = "the channel cannot be read now", body = Problem)))]
pub(crate) async fn accept(
    State(admin): State<AdminApi>,
    Path(id): Path<String>,
    headers: HeaderMap,
) -> Result<Json<Decided>, Problem> {
    let number = number(&id)?;
    admin.barrier().await?;
    let listing_id = {
        let replica = admin.read();
        let mut drifts = replica.state().data().drifts.by_listing().entries().iter();
        drifts.find(|(_, drift)| drift.number == number).map(|(listing_id, _)| listing_id.clone())
    };
    let Some(ListingId { key, sku }) = listing_id else {
        return decide(&admin, &headers, id, true).await;
    };
    if let Some(location) = key.location() {
        let decided = decide(&admin, &headers, id, true).await?;
        return erp::taken(&admin, key.channel(), &sku, location).await.map(|()| decided);
    }
    reread(&admin, &key, &sku).await?;
    decide(&admin, &headers, id, true).await
}

/// Rejects a drift: the ledger is correct, and nothing is moved.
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

/// Decides the selected drifts among those that `decision` covers. Returns the log index of each decision.
async fn decide_selected(
    admin: &AdminApi,
    headers: &HeaderMap,
    decision: &ShopDecision,
    selected: &BTreeSet<u64>,
) -> Result<Vec<u64>, Problem> {
    let (token, accept) = (requester(headers, &[])?.token, decision.accept);
    admin.barrier().await?;
    let mut open = Vec::new();
    {
        let replica = admin.read();
        let data = replica.state().data();
        for (ListingId { key, sku }, drift) in data.drifts.by_listing().entries().iter() {
            let stays = drift.number > decision.through
                || key.channel() != decision.channel
                || (key.location().is_some() && !is_followed(data, key, sku))
                || (accept && drift.edits.uncertainty == Some(EditUncertainty::Implausible));
            if selected.contains(&drift.number) && !stays {
                open.push(drift.number);
            }
        }
    }
    let mut indices = Vec::new();
    for chunk in open.chunks(DECISIONS_AT_ONCE) {
        let mut proposals = Vec::new();
        for &drift in chunk {
            // A drift's number is decided only once, so it needs no idempotency key.
            let request = ApiRequest::Change(RequestedChange::Decide { drift, accept });
            proposals.push(admin.submit_as(Requester { idempotency: None, token }, request));
        }
        let outcomes = try_join_all(proposals).await?;
        indices.extend(outcomes.into_iter().map(|((index, _), _)| index));
    }
    Ok(indices)
}

/// Accepts or rejects all drifts of a shop, or a selection of them.
///
/// The adjustments are one change, which can be undone. With `only`, each is a change of its own, and a repeated request
/// does not name these again. The listings are not read again. A drift stays if it is implausibly large, is of a kit, or if
/// its listing has shown yet another difference. Of an ERP, `only` can select the levels that follow it.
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
    let content = format!("drifts\0{channel}\0{through}\0{accept}");
    let decision = ShopDecision { channel: channel.clone(), through: number(&through)?, accept };
    let warning = warning(&admin, |id, drift| {
        accept
            && id.key.channel() == channel
            && drift.number <= decision.through
            && only.as_ref().is_none_or(|ids| ids.contains(&drift.number.to_string()))
    });
    let mut changes = Vec::new();
    if let Some(ids) = only {
        let selected = ids.iter().map(|id| number(id)).collect::<Result<BTreeSet<_>, _>>()?;
        let content = format!("{content}\0{}", ids.join(","));
        let work = Box::pin(async {
            changes = decide_selected(&admin, &headers, &decision, &selected).await?;
            Ok::<(), Problem>(())
        });
        admin.done_once(&headers, &[content.as_bytes()], work).await?;
    } else {
        let request = ApiRequest::Change(RequestedChange::DecideAll(decision));
        let (index, response) = admin.submit(&headers, content.as_bytes(), request).await?;
        if let RequestOutcome::Changed(Err(reason)) = response {
            return Err(Problem::unprocessable("rejected", reason));
        }
        changes.push(index);
    }
    admin.barrier().await?;
    let replica = admin.read();
    let data = replica.state().data();
    changes.retain(|index| data.changes.by_id().contains_key(index));
    let change = if changes.len() == 1 { changes.first().copied() } else { None };
    Ok(Json(DecidedDrifts {
        left: data.drifts.of_shop(&channel).count(),
        change,
        changes,
        warning,
    }))
}
