//! `/v1/reservations`: units held for a customer.
//!
//! If all SKUs use quotas, this node grants the reservation from its own. It asks the cluster only if they are too
//! small or cannot decide.

use std::time::Duration;

use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use state::command::reply::{Lacking, RequestOutcome};
use state::command::{ApiRequest, Confirm, HoldLine, UnitsToHold};
use state::limits::NAME_LEN_MAX;
use state::stock::reservation;

use context::http::extract::{Json, Path, Query, RequestBody};
use context::http::{propose, view};
use context::{AdminApi, Problem};
use node::escrow::{LocalResponse, ReservationChange};
use runtime::clock::rfc3339;
use schema::page::{ListPage, Paging};
use schema::reservations::{
    More, ReservationDetails, ReservationLine, ReserveRequest, UnitsToReserve, UnitsToSell,
};

/// How long to wait for a leader before it counts as unreachable.
const LEADER_TIMEOUT: Duration = Duration::from_secs(2);

fn details(id: String, reservation: &reservation::Reservation) -> ReservationDetails {
    let lines = reservation.lines.iter().map(|line| ReservationLine {
        sku: line.sku.clone(),
        location: line.location.clone(),
        held: line.held,
        confirmed: line.confirmed,
    });
    ReservationDetails {
        id,
        status: reservation.status.name().into(),
        lines: lines.collect(),
        channel: reservation.channel.clone(),
        reference: reservation.reference.clone(),
        created_at: rfc3339(reservation.created),
        expires_at: rfc3339(reservation.expires),
        ended_at: reservation.ended.map(rfc3339),
    }
}

fn check(admin: &AdminApi, request: ReserveRequest) -> Result<UnitsToHold, Problem> {
    let wrong = |reason: &str| Problem::unprocessable("invalid", reason);
    let mut lines: Vec<HoldLine> = request
        .lines
        .into_iter()
        .map(|UnitsToReserve { sku, quantity, location }| HoldLine { sku, quantity, location })
        .collect();
    match (request.sku, request.quantity) {
        (Some(sku), Some(quantity)) if lines.is_empty() => {
            lines.push(HoldLine { sku, quantity, location: request.location });
        }
        (None, None) if request.location.is_none() => {}
        _ => return Err(wrong("send either lines, or sku and quantity")),
    }
    for line in &mut lines {
        line.sku = admin.sku(&line.sku);
    }
    let texts = lines.iter().flat_map(|line| [Some(&line.sku), line.location.as_ref()]);
    let texts = texts.chain([request.channel.as_ref(), request.reference.as_ref()]).flatten();
    check_lengths(texts)?;
    let ttl_ms = request.ttl_s.saturating_mul(1000);
    let id = context::random_id()?;
    Ok(UnitsToHold { id, lines, channel: request.channel, ttl_ms, reference: request.reference })
}

fn check_lengths<'a>(mut texts: impl Iterator<Item = &'a String>) -> Result<(), Problem> {
    if texts.any(|text| text.is_empty() || text.len() > NAME_LEN_MAX) {
        let reason = format!("a SKU, location, channel or reference has 1 to {NAME_LEN_MAX} bytes");
        return Err(Problem::unprocessable("invalid", reason));
    }
    Ok(())
}

/// Asks the cluster, and returns the reservation as it is then.
async fn commit(
    admin: &AdminApi,
    headers: &HeaderMap,
    content: &[u8],
    request: ApiRequest,
) -> Result<Json<ReservationDetails>, Problem> {
    let response = admin.submit(headers, content, request).await;
    if response.as_ref().is_err_and(Problem::is_unknown) {
        admin.escrow.sent_away(propose::idempotency(headers, content)?);
    }
    match response?.1 {
        RequestOutcome::Reservation(id, reservation) => Ok(Json(details(id, &reservation))),
        other => Err(Problem::internal(format!("unexpected answer {other:?}"))),
    }
}

/// Asks the cluster for units that this node's quotas lack. Rejects the reservation if no leader can be reached.
async fn beyond(
    admin: &AdminApi,
    headers: &HeaderMap,
    content: &[u8],
    (hold, lacking): (UnitsToHold, Vec<Lacking>),
) -> Result<Json<ReservationDetails>, Problem> {
    // A request that was sent to an unreachable leader may still be granted, so it could not be refused. First make
    // sure that the leader answers, by a call that changes nothing.
    let reached =
        admin.raft.status().leader.is_some() && admin.raft.barrier(LEADER_TIMEOUT).await.is_ok();
    if reached {
        let response = commit(admin, headers, content, ApiRequest::Hold(hold)).await;
        if !response.as_ref().is_err_and(Problem::is_not_begun) {
            return response;
        }
    }
    let each: Vec<String> = lacking.iter().map(propose::lack).collect();
    let quota = "in this region's quota, and the cluster cannot be reached";
    Err(Problem::conflict("insufficient_stock", format!("{} {quota}", each.join("; "))))
}

/// Asks this node first if it manages the reservation itself, then the cluster.
async fn change(
    admin: &AdminApi,
    headers: &HeaderMap,
    content: &[u8],
    change: ReservationChange,
) -> Result<Json<ReservationDetails>, Problem> {
    match admin.escrow.change(&change, propose::requester(headers, content)?).await? {
        LocalResponse::Elsewhere | LocalResponse::Beyond(_) => {
            let request = match change {
                ReservationChange::Confirm(request) => ApiRequest::Confirm(request),
                ReservationChange::Release(id) => ApiRequest::Release(id),
                ReservationChange::Extend(id, ttl_ms) => ApiRequest::Extend(id, ttl_ms),
            };
            commit(admin, headers, content, request).await
        }
        other => shown(other),
    }
}

/// Converts this node's own response.
fn shown(local: LocalResponse) -> Result<Json<ReservationDetails>, Problem> {
    match local {
        LocalResponse::Reservation(id, reservation) => Ok(Json(details(id, &reservation))),
        LocalResponse::Refused(refused) => Err(refused.into()),
        LocalResponse::KeyReused => Err(Problem::key_reused()),
        LocalResponse::Elsewhere | LocalResponse::Beyond(_) => {
            Err(Problem::internal("nobody was asked".into()))
        }
    }
}

/// Holds units until they are confirmed or released, or the reservation expires.
///
/// A reservation is only granted if it can be kept: by a commit of the cluster or, if all SKUs use quotas, by this
/// node's quotas alone.
#[utoipa::path(post, path = "/v1/reservations", operation_id = "create_reservation",
    tag = "reservations", request_body = ReserveRequest,
    params(("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    responses((status = 201, body = ReservationDetails), (status = 400, body = Problem),
        (status = 409, description = "insufficient_stock", body = Problem),
        (status = 422, body = Problem), (status = 503, body = Problem)))]
pub(crate) async fn post(
    State(admin): State<AdminApi>,
    headers: HeaderMap,
    body: RequestBody,
) -> Result<Response, Problem> {
    let hold = check(&admin, body.json()?)?;
    let granted = match admin.escrow.hold(&hold, propose::requester(&headers, &body.0)?).await? {
        LocalResponse::Elsewhere => commit(&admin, &headers, &body.0, ApiRequest::Hold(hold)).await,
        LocalResponse::Beyond(lacking) => beyond(&admin, &headers, &body.0, (hold, lacking)).await,
        local => shown(local),
    };
    let granted = granted?;
    Ok((StatusCode::CREATED, granted).into_response())
}

/// Sells all or a part of the held units. The rest stays held.
#[utoipa::path(post, path = "/v1/reservations/{id}/confirm", operation_id = "confirm_reservation",
    tag = "reservations", request_body = Option<UnitsToSell>,
    params(("id" = String, Path), ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    responses((status = 200, body = ReservationDetails), (status = 404, body = Problem),
        (status = 409, description = "reservation_ended, more_than_held", body = Problem),
        (status = 422, body = Problem), (status = 503, body = Problem)))]
pub(crate) async fn confirm(
    State(admin): State<AdminApi>,
    Path(id): Path<String>,
    headers: HeaderMap,
    body: RequestBody,
) -> Result<Json<ReservationDetails>, Problem> {
    let part: UnitsToSell = body.json_or_default()?;
    check_lengths(part.reference.iter())?;
    let lines = part
        .lines
        .map(|lines| lines.into_iter().map(|l| (admin.sku(&l.sku), l.quantity)).collect());
    let content = content_of(&id, "confirm", &body);
    let request = ReservationChange::Confirm(Confirm { id, lines, reference: part.reference });
    change(&admin, &headers, &content, request).await
}

/// Releases the units that are still held. A repetition changes nothing.
#[utoipa::path(post, path = "/v1/reservations/{id}/release", operation_id = "release_reservation",
    tag = "reservations",
    params(("id" = String, Path), ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    responses((status = 200, body = ReservationDetails), (status = 404, body = Problem),
        (status = 409, description = "reservation_ended", body = Problem),
        (status = 503, body = Problem)))]
pub(crate) async fn release(
    State(admin): State<AdminApi>,
    Path(id): Path<String>,
    headers: HeaderMap,
    body: RequestBody,
) -> Result<Json<ReservationDetails>, Problem> {
    let content = content_of(&id, "release", &body);
    change(&admin, &headers, &content, ReservationChange::Release(id)).await
}

/// Holds the units for this long from now.
#[utoipa::path(post, path = "/v1/reservations/{id}/extend", operation_id = "extend_reservation",
    tag = "reservations", request_body = More,
    params(("id" = String, Path), ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    responses((status = 200, body = ReservationDetails), (status = 404, body = Problem),
        (status = 409, description = "reservation_ended", body = Problem),
        (status = 422, body = Problem), (status = 503, body = Problem)))]
pub(crate) async fn extend(
    State(admin): State<AdminApi>,
    Path(id): Path<String>,
    headers: HeaderMap,
    body: RequestBody,
) -> Result<Json<ReservationDetails>, Problem> {
    let More { ttl_s } = body.json()?;
    let content = content_of(&id, "extend", &body);
    change(&admin, &headers, &content, ReservationChange::Extend(id, ttl_s.saturating_mul(1000)))
        .await
}

/// The content that belongs to an idempotency key: the operation and its body.
fn content_of(id: &str, what: &str, body: &RequestBody) -> Vec<u8> {
    [id.as_bytes(), b"\0", what.as_bytes(), b"\0", &body.0[..]].concat()
}

/// One reservation. It is kept for a day after its end.
#[utoipa::path(get, path = "/v1/reservations/{id}", operation_id = "get_reservation",
    tag = "reservations", params(("id" = String, Path)),
    responses((status = 200, body = ReservationDetails), (status = 404, body = Problem)))]
pub(crate) async fn get(
    State(admin): State<AdminApi>,
    Path(id): Path<String>,
) -> Result<Json<ReservationDetails>, Problem> {
    let here = admin.escrow.get(&id);
    let committed = || admin.read().state().data().reservations.get(&id).cloned();
    let reservation = here.or_else(committed);
    let reservation = reservation.ok_or_else(|| {
        Problem::from(state::command::reply::RequestRejection::UnknownReservation)
    })?;
    Ok(Json(details(id, &reservation)))
}

/// All known reservations, by id.
#[utoipa::path(get, path = "/v1/reservations", operation_id = "list_reservations",
    tag = "reservations", params(Paging),
    responses((status = 200, body = ListPage<ReservationDetails>)))]
pub(crate) async fn list(
    State(admin): State<AdminApi>,
    Query(paging): Query<Paging>,
) -> Result<Json<ListPage<ReservationDetails>>, Problem> {
    let page = admin.read_state(move |frozen, _| {
        let reservations = frozen.data.reservations.entries();
        let ids = reservations.iter().map(|(id, _)| id);
        let (ids, more) = view::first(ids, paging.cursor.as_ref(), paging.limit());
        let next = if more { ids.last().map(|id| (*id).clone()) } else { None };
        let items =
            ids.iter().filter_map(|id| Some(details((*id).clone(), reservations.get(*id)?)));
        Ok(ListPage { items: items.collect(), next })
    });
    Ok(Json(page.await?))
}
