//! `POST /v1/movements`: changes of stock that do not come from a channel.

use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use serde::{Deserialize, Serialize};
use state::MovementOutcome;
use state::command::{MovementRequest, Movements, StockCount};
use state::ledger::MovementKind;
use state::limits::{NAME_LEN_MAX, REQUEST_MOVEMENTS_MAX};
use state::reply::AnsweredRequest;
use utoipa::ToSchema;

use super::extract::{Json, RequestBody};
use super::{AdminApi, Problem};
use base::clock;
use connectors::key;

/// The reason for movements that were refused only because another one was.
const OTHERS: &str = "another movement of the request was refused";

/// Movements to book together.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct MovementsRequest {
    movements: Vec<MovementInput>,
    /// Book all or none.
    #[serde(default)]
    atomic: bool,
}

/// One movement.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MovementInput {
    /// Your own id. A second movement with the same id changes nothing.
    id: String,
    /// `sale`, `cancellation`, `fulfilment`, `return`, `receipt`, `incoming`, `transfer` or `adjustment`.
    kind: String,
    sku: String,
    /// Whole units. Only an adjustment may be negative.
    quantity: Option<i64>,
    /// For an adjustment, instead of a quantity: the units that were counted. Needs `as_of`.
    #[serde(skip_serializing_if = "Option::is_none")]
    count: Option<i64>,
    /// The log index of the reading that the count is based on, from its `as_of`. If the SKU has moved at the location
    /// since, the count is rejected.
    #[serde(skip_serializing_if = "Option::is_none")]
    as_of: Option<u64>,
    /// The first configured location if not given, which is `main` by default.
    location: Option<String>,
    channel: Option<String>,
    /// The destination of a transfer.
    to_location: Option<String>,
    reference: Option<String>,
    reason: Option<String>,
    /// When it happened, if not now.
    occurred_at: Option<String>,
}

/// The result for each movement, in order.
#[derive(Serialize, ToSchema)]
pub(super) struct MovementResults {
    results: Vec<MovementResult>,
    /// Log index of the request. If no movement was valid: the last one that this node knows.
    index: u64,
}

/// The result for one movement.
#[derive(Serialize, ToSchema)]
pub(super) struct MovementResult {
    id: String,
    /// `applied`, `duplicate`, `conflict` or `rejected`.
    #[serde(rename = "outcome")]
    became: &'static str,
    /// The reason, if it was rejected.
    #[serde(skip_serializing_if = "Option::is_none")]
    why: Option<String>,
}

/// Books movements. Each id is applied once.
///
/// With an `Idempotency-Key`, the whole first answer is repeated for 24 hours.
#[utoipa::path(post, path = "/v1/movements", operation_id = "book_movements",
    tag = "stock", request_body = MovementsRequest,
    params(("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    responses((status = 200, body = MovementResults), (status = 400, body = Problem),
        (status = 409, description = "atomic, and one was refused", body = MovementResults),
        (status = 422, description = "the key was used with another body", body = Problem)))]
pub(super) async fn post(
    State(admin): State<AdminApi>,
    headers: HeaderMap,
    body: RequestBody,
) -> Result<Response, Problem> {
    let request: MovementsRequest = body.json()?;
    if request.movements.is_empty() || request.movements.len() > REQUEST_MOVEMENTS_MAX {
        let most = REQUEST_MOVEMENTS_MAX;
        return Err(Problem::bad_request(format!("movements: send between 1 and {most}")));
    }
    let ids: Vec<String> = request.movements.iter().map(|asked| asked.id.clone()).collect();
    let main = admin.read().state().data().locations.first().cloned();
    let main = main.unwrap_or_else(|| "main".into());
    // The error of each movement that is invalid by itself.
    let mut wrong = Vec::with_capacity(ids.len());
    let mut movements = Vec::with_capacity(ids.len());
    for asked in request.movements {
        let checked = asked.check(&main);
        wrong.push(checked.as_ref().err().cloned());
        movements.extend(checked);
    }
    let atomic = request.atomic;
    if atomic && movements.len() < ids.len() {
        movements.clear();
    }
    let (index, outcomes) = admin.book(&headers, &body.0, Movements { atomic, movements }).await?;
    let mut outcomes = outcomes.into_iter();
    let mut became = |wrong: Option<String>| match wrong {
        Some(why) => MovementOutcome::Rejected(why),
        None => outcomes.next().unwrap_or_else(|| MovementOutcome::Rejected(OTHERS.into())),
    };
    let outcomes: Vec<MovementOutcome> = wrong.into_iter().map(&mut became).collect();
    let refused = |outcome: &MovementOutcome| {
        matches!(outcome, MovementOutcome::Rejected(_) | MovementOutcome::Conflict)
    };
    let status =
        if atomic && outcomes.iter().any(refused) { StatusCode::CONFLICT } else { StatusCode::OK };
    let results = ids.into_iter().zip(outcomes).map(MovementResult::new).collect();
    Ok((status, Json(MovementResults { results, index })).into_response())
}

impl AdminApi {
    /// Books movements in the cluster, if there are any.
    async fn book(
        &self,
        headers: &HeaderMap,
        content: &[u8],
        movements: Movements,
    ) -> Result<(u64, Vec<MovementOutcome>), Problem> {
        if movements.movements.is_empty() {
            return Ok((self.read().index(), Vec::new()));
        }
        let asked = state::command::ApiRequest::Movements(movements);
        match self.ask(headers, content, asked).await? {
            (index, AnsweredRequest::Movements(outcomes)) => Ok((index, outcomes)),
            (_, answer) => Err(Problem::internal(format!("unexpected answer {answer:?}"))),
        }
    }
}

impl MovementInput {
    /// Converts it to a request for the state, with `main` as the default location. The error says what is wrong with
    /// it.
    pub fn check(self, main: &str) -> Result<MovementRequest, String> {
        let kind =
            MovementKind::NAMES.iter().find(|(name, _)| *name == self.kind).map(|(_, kind)| *kind);
        let kind = kind.ok_or_else(|| {
            let names: Vec<&str> = MovementKind::NAMES.iter().map(|(name, _)| *name).collect();
            format!("kind: {:?} is none of {}", self.kind, names.join(", "))
        })?;
        let texts = [
            ("id", Some(&self.id)),
            ("sku", Some(&self.sku)),
            ("location", self.location.as_ref()),
            ("channel", self.channel.as_ref()),
            ("to_location", self.to_location.as_ref()),
            ("reference", self.reference.as_ref()),
            ("reason", self.reason.as_ref()),
        ];
        for (name, text) in texts {
            if text.is_some_and(|text| text.is_empty() || text.len() > NAME_LEN_MAX) {
                return Err(format!("{name}: between 1 and {NAME_LEN_MAX} bytes"));
            }
        }
        let occurred_ms = self
            .occurred_at
            .as_deref()
            .map(clock::parse_rfc3339)
            .transpose()
            .map_err(|why| format!("occurred_at: {why}"))?;
        let (quantity, count) = match (self.quantity, self.count, self.as_of) {
            (Some(quantity), None, None) => (quantity, None),
            (None, Some(units), Some(index)) => (0, Some(StockCount { units, index })),
            _ => return Err("quantity: send either a quantity, or count and as_of".into()),
        };
        let body = serde_json::to_vec(&self).map_err(|error| error.to_string())?;
        Ok(MovementRequest {
            key: key(format!("movement\0{}", self.id).as_bytes()),
            body: key(&body),
            id: self.id,
            kind,
            sku: self.sku,
            quantity,
            count,
            location: self.location.unwrap_or_else(|| main.to_string()),
            to_location: self.to_location,
            channel: self.channel,
            reference: self.reference,
            reason: self.reason,
            occurred_ms,
        })
    }
}

impl MovementResult {
    fn new((id, outcome): (String, MovementOutcome)) -> Self {
        let (became, why) = match outcome {
            MovementOutcome::Applied => ("applied", None),
            MovementOutcome::Duplicate => ("duplicate", None),
            MovementOutcome::Conflict => {
                ("conflict", Some("another movement with this id was applied".into()))
            }
            MovementOutcome::Rejected(why) => ("rejected", Some(why)),
        };
        Self { id, became, why }
    }
}
