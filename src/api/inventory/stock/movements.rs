//! `POST /v1/movements`: changes of stock that do not come from a channel.

use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use state::command::reply::RequestOutcome;
use state::command::{MovementRequest, Movements, StockCount};
use state::ledger::{MovementKind, MovementRejection};
use state::limits::{NAME_LEN_MAX, REQUEST_MOVEMENTS_MAX};
use state::{Data, MovementOutcome};

use super::checks::{MovementChecks, ReceivedTransfers, implausible};
use super::documents::{expected_warning, expecting};
use super::location_kinds::{count_warning, master, master_warning};
use crate::orders;
use connectors::key;
use context::http::extract::{Json, Query, RequestBody};
use context::http::problem::named_field;
use context::{AdminApi, Problem};
use runtime::clock;
use schema::errors::decode_optional;
use schema::movements::{
    MovementInput, MovementResult, MovementResults, MovementStatus, MovementType, MovementsQuery,
    MovementsRequest, RejectionCode,
};

/// The reason for movements that were refused only because another one was.
const BATCH_REFUSED_REASON: &str = "another movement of the request was refused";
const ID_REUSED: &str = "another movement with this id was applied";

/// Records movements. Each id is applied once.
///
/// A rejected movement does not fail the request, unless it is `atomic`: check each result.
/// With an `Idempotency-Key`, the whole first response is repeated for 24 hours.
#[utoipa::path(post, path = "/v1/movements", operation_id = "book_movements",
    tag = "stock", request_body = MovementsRequest,
    params(MovementsQuery, ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    responses((status = 200, body = MovementResults), (status = 400, body = Problem),
        (status = 409, description = "atomic, and one was refused", body = MovementResults),
        (status = 422, description = "the key was used with another body; or `implausible`, with `unless_large`", body = Problem)))]
pub(crate) async fn post(
    State(admin): State<AdminApi>,
    Query(MovementsQuery { unless_large }): Query<MovementsQuery>,
    headers: HeaderMap,
    body: RequestBody,
) -> Result<Response, Problem> {
    let request: MovementsRequest = body.json()?;
    if request.movements.is_empty() || request.movements.len() > REQUEST_MOVEMENTS_MAX {
        let max = REQUEST_MOVEMENTS_MAX;
        return Err(Problem::bad_request(format!("send between 1 and {max}")).at("movements"));
    }
    let ids: Vec<String> = request.movements.iter().map(|requested| requested.id.clone()).collect();
    let main = admin.read().state().data().locations.first().cloned();
    let main = main.unwrap_or_else(|| "main".into());
    // The error of each movement that is invalid by itself.
    let mut wrong = Vec::with_capacity(ids.len());
    let mut movements = Vec::with_capacity(ids.len());
    // The SKU and the location of each count.
    let mut counts = Vec::with_capacity(ids.len());
    let mut checks = MovementChecks::new(&admin, &request.movements).await?;
    let mut transfers = ReceivedTransfers::new(&admin, &request.movements).await?;
    let mut notes = Vec::new();
    for requested in request.movements {
        let replica = admin.read();
        let data = replica.state().data();
        let awaited = awaited_at(&requested, data);
        let mut checked = check(requested, awaited.as_deref().unwrap_or(&main), data);
        let spelling = checked.as_mut().ok().and_then(|movement| checks.respell(movement));
        let note = checked.as_ref().ok().and_then(|movement| warning(data, movement));
        notes.push((transfers.check(data, &mut checked).or(note), spelling));
        if let Some(movement) = checked.as_ref().ok()
            && unless_large
        {
            checks.warnings.extend(implausible(data, movement));
        }
        let count = checked.as_ref().ok().filter(|checked| checked.count.is_some());
        counts.push(count.map(|count| (count.sku.clone(), count.location.clone())));
        wrong.push(checked.as_ref().err().cloned());
        movements.extend(checked);
    }
    if unless_large && !checks.warnings.is_empty() {
        return Err(Problem::implausible(&checks.warnings));
    }
    let atomic = request.atomic;
    if atomic && movements.len() < ids.len() {
        movements.clear();
    }
    let (index, outcomes) =
        record_movements(&admin, &headers, &body.0, Movements { atomic, movements }).await?;
    let mut outcomes = outcomes.into_iter();
    let mut became = |wrong: Option<String>| match wrong {
        Some(reason) => MovementOutcome::Rejected(reason),
        None => outcomes
            .next()
            .unwrap_or_else(|| MovementOutcome::Rejected(BATCH_REFUSED_REASON.into())),
    };
    let outcomes: Vec<MovementOutcome> = wrong.into_iter().map(&mut became).collect();
    let refused = |outcome: &MovementOutcome| {
        matches!(outcome, MovementOutcome::Rejected(_) | MovementOutcome::Conflict)
    };
    let status =
        if atomic && outcomes.iter().any(refused) { StatusCode::CONFLICT } else { StatusCode::OK };
    let mut results: Vec<_> =
        ids.into_iter().zip(outcomes).map(|(id, outcome)| result(id, outcome)).collect();
    let mut budget = orders::COUNTED_TOGETHER_MAX;
    for ((result, count), (managed, spelling)) in results.iter_mut().zip(counts).zip(notes) {
        let is_applied = result.outcome == MovementStatus::Applied;
        if is_applied && let Some((sku, location)) = count {
            result.open_orders =
                orders::counted(admin.read().state(), &sku, &location, &mut budget);
        }
        result.warning = if is_applied { managed.or(spelling) } else { spelling };
    }
    Ok((status, Json(MovementResults { results, index })).into_response())
}

/// Records movements in the cluster, if there are any.
async fn record_movements(
    admin: &AdminApi,
    headers: &HeaderMap,
    content: &[u8],
    movements: Movements,
) -> Result<(u64, Vec<MovementOutcome>), Problem> {
    if movements.movements.is_empty() {
        return Ok((admin.read().index(), Vec::new()));
    }
    let request = state::command::ApiRequest::Movements(movements);
    match admin.submit(headers, content, request).await? {
        (index, RequestOutcome::Movements(outcomes)) => Ok((index, outcomes)),
        (_, response) => Err(Problem::internal(format!("unexpected answer {response:?}"))),
    }
}

/// The warning for a movement of stock that another system manages.
fn warning(data: &Data, movement: &MovementRequest) -> Option<String> {
    use MovementKind::{Adjustment, Incoming, Receipt, Return, Transfer};
    let MovementRequest { kind, sku, location, to_location, count, .. } = movement;
    if !matches!(kind, Adjustment | Incoming | Receipt | Return | Transfer) {
        return None;
    }
    match std::iter::once(location).chain(to_location).find_map(|at| master(data, sku, at)) {
        Some(erp) => Some(master_warning(&erp)),
        None if count.is_some() => count_warning(data, location),
        None if *kind == Receipt => {
            let reference = movement.reference.as_deref().unwrap_or_default();
            expected_warning(&expecting(data, reference, std::iter::once(sku.as_str())))
        }
        None => None,
    }
}

/// The only location that expects the goods of a receipt under its reference.
fn awaited_at(input: &MovementInput, data: &Data) -> Option<state::Id> {
    let reference = input.reference.as_deref()?;
    if input.kind.name() != MovementKind::Receipt.name() {
        return None;
    }
    let levels = data.stock.get(data.sku_named(&input.sku))?.levels.iter();
    let mut all = levels.filter(|(at, level)| {
        level.incoming.contains_key(reference) && data.check_writable(at).is_ok()
    });
    let (at, _) = all.next()?;
    all.next().is_none().then_some(at)
}

/// Converts a movement to a request for the state, with `main` as the default location. The error says what is
/// wrong with it.
pub fn check(mut input: MovementInput, main: &str, data: &Data) -> Result<MovementRequest, String> {
    // The hash below must not depend on the spelling.
    if input.kind.name() == "fulfillment" {
        input.kind = MovementType::Fulfilment.into();
    }
    let kind = MovementKind::NAMES
        .iter()
        .find(|(name, _)| *name == input.kind.name())
        .map(|(_, kind)| *kind);
    let kind = kind.ok_or_else(|| {
        let names: Vec<&str> = MovementKind::NAMES.iter().map(|(name, _)| *name).collect();
        format!("kind: {:?} is none of {}", input.kind, names.join(", "))
    })?;
    let sku = data.sku_named(&input.sku).to_string();
    let texts = [
        ("id", Some(&input.id)),
        ("sku", Some(&sku)),
        ("location", input.location.as_ref()),
        ("channel", input.channel.as_ref()),
        ("to_location", input.to_location.as_ref()),
        ("reference", input.reference.as_ref()),
        ("reason", input.reason.as_ref()),
    ];
    for (name, text) in texts {
        if text.is_some_and(|text| text.is_empty() || text.len() > NAME_LEN_MAX) {
            return Err(format!("{name}: between 1 and {NAME_LEN_MAX} bytes"));
        }
    }
    let occurred_ms = input
        .occurred_at
        .as_deref()
        .map(clock::parse_rfc3339)
        .transpose()
        .map_err(|reason| format!("occurred_at: {reason}"))?;
    let (quantity, count) = match (input.quantity, input.count, input.as_of) {
        (Some(quantity), None, None) => (quantity, None),
        (None, Some(units), Some(index)) => (0, Some(StockCount { units, index })),
        _ => return Err("quantity: send either a quantity, or count and as_of".into()),
    };
    let body = serde_json::to_vec(&input).map_err(|error| error.to_string())?;
    Ok(MovementRequest {
        key: key(format!("movement\0{}", input.id).as_bytes()),
        body: key(&body),
        id: input.id,
        kind,
        sku,
        quantity,
        count,
        location: data.location_named(input.location.as_deref().unwrap_or(main)).into(),
        to_location: input.to_location,
        channel: input.channel,
        reference: input.reference,
        reason: input.reason,
        occurred_ms,
    })
}

/// The code and the field of a rejection. The state stores only its text, which never changes.
fn decode_rejection(reason: &str) -> (RejectionCode, Option<String>) {
    use RejectionCode as Code;
    let starts = [
        (BATCH_REFUSED_REASON, Code::OtherRejected, None),
        (ID_REUSED, Code::IdReused, Some("id")),
        ("there is no SKU", Code::UnknownSku, Some("sku")),
        ("there is no channel", Code::UnknownChannel, Some("channel")),
        ("stale: it was counted later", Code::StaleCount, Some("occurred_at")),
        ("stale:", Code::StaleCount, Some("as_of")),
        ("a count is", Code::Invalid, Some("count")),
        (MovementRejection::Quantity.reason(), Code::Invalid, Some("quantity")),
        (MovementRejection::NoDestination.reason(), Code::Invalid, Some("to_location")),
        (MovementRejection::Kit.reason(), Code::NoOwnStock, Some("sku")),
        (MovementRejection::Stockless.reason(), Code::NoOwnStock, Some("sku")),
        (MovementRejection::NotCommitted.reason(), Code::MoreThanCommitted, Some("quantity")),
        (MovementRejection::NotIncoming.reason(), Code::MoreThanIncoming, Some("quantity")),
        (MovementRejection::NotInTransit.reason(), Code::MoreThanIncoming, Some("quantity")),
        (MovementRejection::OutOfBounds.reason(), Code::LimitReached, Some("quantity")),
        (MovementRejection::TooManyIncoming.reason(), Code::LimitReached, Some("reference")),
    ];
    if let Some((_, code, field)) = starts.into_iter().find(|row| reason.starts_with(row.0)) {
        return (code, field.map(String::from));
    }
    if reason.ends_with("reports its levels") {
        return (Code::ReadOnlyLocation, Some("location".into()));
    }
    let field = named_field(reason);
    (if field.is_some() { Code::Invalid } else { Code::Rejected }, field)
}

fn result(id: String, outcome: MovementOutcome) -> MovementResult {
    let (word, reason) = match outcome {
        MovementOutcome::Applied => (MovementStatus::Applied, None),
        MovementOutcome::Duplicate => (MovementStatus::Duplicate, None),
        MovementOutcome::Conflict => (MovementStatus::Conflict, Some(ID_REUSED.into())),
        MovementOutcome::Rejected(reason) => (MovementStatus::Rejected, Some(reason)),
    };
    let why_codes = decode_optional(reason.as_deref());
    let (code, field) = reason.as_deref().map(decode_rejection).unzip();
    MovementResult {
        id,
        outcome: word.into(),
        code: code.map(Into::into),
        field: field.flatten(),
        why: reason,
        why_codes,
        open_orders: None,
        warning: None,
    }
}
