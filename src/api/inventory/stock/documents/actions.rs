//! `/v1/documents/actions`: resolves the names in an action, and lets the state decide it.

use std::collections::{BTreeMap, BTreeSet};

use axum::extract::State;
use axum::http::HeaderMap;
use state::changes::documents::{Document, DocumentCommand, DocumentUnits, DocumentVerb, Ending};
use state::changes::{ChangeStep, PurchaseTerms};
use state::limits::{NAME_LEN_MAX, RECEIPT_LINES_MAX};
use state::{Data, Id, Key};

use super::origins::departures;
use super::transit::Transit;
use super::{destinations, find, keeping_erp, master, missing, recalls};
use crate::changes;
use crate::stock::location_kinds::master_warning;
use crate::stock::locations::{known_locations, spelt_like};
use context::changes::begun;
use context::http::extract::{Json, RequestBody};
use context::http::propose::idempotency;
use context::{AdminApi, Problem};
use node::replica::history::History;
use schema::documents::{DocumentAction, DocumentRequest, DocumentResult};

fn invalid(reason: &str) -> Problem {
    Problem::unprocessable("invalid", reason)
}

/// Creates, edits, receives, closes or cancels a purchase order or a transfer. That is one change, which can be undone.
///
/// Nothing is changed if a line is refused. A transfer cannot receive more than is in transit.
#[utoipa::path(post, path = "/v1/documents/actions", operation_id = "act_on_document", tag = "changes",
    request_body = DocumentRequest,
    params(("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    responses((status = 200, body = DocumentResult), (status = 400, body = Problem), (status = 404, body = Problem),
        (status = 422, description = "A line is refused, nothing is open, or the document has another version", body = Problem)))]
pub(crate) async fn post(
    State(admin): State<AdminApi>,
    headers: HeaderMap,
    body: RequestBody,
) -> Result<Json<DocumentResult>, Problem> {
    let request: DocumentRequest = body.json()?;
    let digest = match idempotency(&headers, &body.0)? {
        Some((key, content)) => connectors::key(&[key, content].concat()),
        None => connectors::key(context::random_id()?.as_bytes()),
    };
    admin.barrier().await?;
    let planned =
        admin.read_state(move |frozen, history| plan(&frozen.data, history, &request, digest));
    let (command, warning) = planned.await?;
    let token = context::changes::token(&headers)?;
    let id = begun(&admin.step(ChangeStep::Document(Box::new(command)), token).await?)?;
    let change = changes::find(admin.read().state().data(), &id.to_string(), None)?;
    Ok(Json(DocumentResult { change, warning }))
}

/// Checks the parts of a request that need no state.
fn verb_of(request: &DocumentRequest) -> Result<DocumentVerb, Problem> {
    let verb = match request.action.known() {
        Some(DocumentAction::Create) => DocumentVerb::Create,
        Some(DocumentAction::Edit) => DocumentVerb::Edit,
        Some(DocumentAction::Receive) => DocumentVerb::Receive,
        Some(DocumentAction::Close) => DocumentVerb::End(Ending::Closed),
        Some(DocumentAction::Cancel) => DocumentVerb::End(Ending::Cancelled),
        None => {
            return Err(Problem::invalid_field(
                "action",
                "write create, edit, receive, close or cancel",
            ));
        }
    };
    let (is_new, lines) = (verb == DocumentVerb::Create, &request.lines);
    let (field, reason) = if is_new && !(1..=NAME_LEN_MAX).contains(&request.reference.trim().len())
    {
        ("reference", format!("1 to {NAME_LEN_MAX} bytes"))
    } else if request.supplier.as_ref().is_some_and(|name| name.len() > NAME_LEN_MAX) {
        ("supplier", format!("at most {NAME_LEN_MAX} bytes"))
    } else if lines.len() > RECEIPT_LINES_MAX || is_new && lines.iter().all(|one| one.quantity == 0)
    {
        ("lines", format!("give 1 to {RECEIPT_LINES_MAX} with a quantity"))
    } else if matches!(verb, DocumentVerb::End(_)) && !lines.is_empty() {
        ("lines", "this action ends all lines; edit the document to end some".into())
    } else {
        return Ok(verb);
    };
    Err(Problem::invalid_field(field, reason))
}

/// The command for a request, and its warning.
fn plan(
    data: &Data,
    history: &History,
    request: &DocumentRequest,
    digest: Key,
) -> Result<(DocumentCommand, Option<String>), Problem> {
    let (verb, all, new) = (verb_of(request)?, &data.changes.documents, Document::default());
    let (reference, document) = match find(all, &request.reference) {
        Some(found) => found,
        None if verb == DocumentVerb::Create => (request.reference.trim().into(), &new),
        None => return Err(missing(&request.reference)),
    };
    let is_receipt = verb == DocumentVerb::Receive;
    if !is_receipt && let Some(erp) = keeping_erp(data, document) {
        let reason = format!("{erp} keeps {reference:?}: change it there");
        return Err(Problem::unprocessable("rejected", reason));
    }
    let due = request.due.as_deref().map(str::parse::<jiff::civil::Date>).transpose();
    let due = due.map_err(|_| Problem::invalid_field("due", "write a day, such as 2027-01-31"))?;
    let due = due.map(|day| day.to_string()).or(request.clear_due.then(String::new));
    let locations = known_locations(data);
    let lines = lines(data, document, request, &locations)?;
    let surplus = lines.iter().find(|line| {
        is_receipt && line.units > data.incoming(&line.sku, &line.location, &reference)
    });
    let surplus = surplus.map(|DocumentUnits { sku, location, .. }| {
        format!("more of {sku:?} arrived than was expected at {location:?}")
    });
    let origin = request.from_location.as_ref().map(|name| location(&locations, name));
    let command = DocumentCommand {
        departures: departures(data, history, &reference, document)?,
        reference: reference.into(),
        verb,
        digest,
        version: request.version,
        terms: PurchaseTerms { supplier: request.supplier.clone(), due },
        origin: origin.transpose()?,
        lines,
    };
    recalls::check(data, history, document, &command)?;
    let doubt = check_arrivals(data, history, document, &command)?;
    Ok((command, master(data, document).map(|erp| master_warning(&erp)).or(doubt).or(surplus)))
}

/// Refuses a receipt of units that were put back, and returns the first warning.
fn check_arrivals(
    data: &Data,
    history: &History,
    document: &Document,
    command: &DocumentCommand,
) -> Result<Option<String>, Problem> {
    let DocumentCommand { reference, lines, verb, digest, .. } = command;
    // A repeated request would be compared with its own result.
    let mut earlier = data.changes.by_id().values();
    if *verb != DocumentVerb::Receive || earlier.any(|change| change.header.digest == *digest) {
        return Ok(None);
    }
    let mut arriving: BTreeMap<&str, i64> = BTreeMap::new();
    for line in lines {
        let sum = arriving.entry(line.sku.as_str()).or_default();
        *sum = sum.saturating_add(line.units);
    }
    if lines.is_empty() {
        let skus = document.lines.keys().map(|(sku, _)| sku.as_str());
        arriving.extend(skus.map(|sku| (sku, data.in_transit(reference, sku))));
    }
    let mut warning = None;
    for (sku, units) in arriving {
        let Some(mut transit) = Transit::of(data, history, reference, sku) else { continue };
        let checked = transit.receive(units, lines.is_empty());
        warning = warning.or(checked.map_err(|reason| Problem::unprocessable("rejected", reason))?);
    }
    Ok(warning)
}

/// A known location, in the ledger's spelling.
fn location(known: &BTreeSet<String>, name: &str) -> Result<String, Problem> {
    if known.contains(name) {
        return Ok(name.into());
    }
    let unknown = || invalid(&format!("there is no location {name:?}: add it first"));
    spelt_like(known, name).cloned().ok_or_else(unknown)
}

/// The lines of a request, each with its destination.
fn lines(
    data: &Data,
    document: &Document,
    request: &DocumentRequest,
    locations: &BTreeSet<String>,
) -> Result<Vec<DocumentUnits>, Problem> {
    let all: Vec<&Id> = destinations(document).into_iter().collect();
    let mut lines = Vec::new();
    for line in &request.lines {
        let sku = data.sku_named(&line.sku);
        let own: Vec<&Id> = document.lines_of(sku).map(|(at, _)| at).collect();
        let candidates = if own.is_empty() { all.as_slice() } else { own.as_slice() };
        let location = match (&line.location, candidates) {
            (Some(name), _) => location(locations, name)?,
            (None, []) => data.default_location().into(),
            (None, [only]) => only.as_str().into(),
            (None, _) => {
                return Err(invalid(&format!("{sku:?} needs one of the locations {candidates:?}")));
            }
        };
        lines.push(DocumentUnits { sku: sku.into(), location, units: line.quantity });
    }
    Ok(lines)
}
