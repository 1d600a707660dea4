//! `/v1/documents`: purchase orders and transfers, and their lines. `actions` changes them.

pub(super) mod actions;
pub mod origins;
mod recalls;
pub mod transit;

use std::collections::BTreeSet;
use std::ops::Bound;

use axum::extract::State;
use jiff::civil::Date;
use serde::Serialize;
use serde::de::DeserializeOwned;
use sheets::name::folded;
use state::changes::documents::{Document, DocumentReader, Documents, Ending};
use state::{Data, Id};

use context::http::calendar::Calendar;
use context::http::extract::{Json, Query};
use context::http::view;
use context::{AdminApi, Problem};
use runtime::clock::{now_ms, rfc3339};
use schema::documents::{
    DocumentDetails, DocumentLineDetails, DocumentQuery, DocumentStatus, DocumentType,
    DocumentsQuery,
};
use schema::page::{ListPage, Paging};

/// Lines of a document whose levels are checked for a master.
const MASTER_LINES_MAX: usize = 100;
/// Open documents that are offered for a receipt.
const OFFERED_MAX: usize = 5;

/// A document with its stored reference. Letter case matters only if several differ by it.
fn find<'a>(all: &'a Documents, reference: &str) -> Option<(Id, &'a Document)> {
    if let Some(document) = all.get(reference) {
        return Some((reference.into(), &**document));
    }
    let mut entries = all.entries().iter();
    let (stored, document) = entries.find(|(own, _)| folded(own).eq(folded(reference.trim())))?;
    Some((stored.clone(), &**document))
}

fn missing(reference: &str) -> Problem {
    Problem::missing(format!("there is no order or transfer {reference:?}"))
}

/// Returns true if a document has open units after its due date.
#[must_use]
pub fn is_overdue(document: &Document, today: Option<Date>) -> bool {
    let due = document.header.terms.due.as_ref().and_then(|day| day.parse::<Date>().ok());
    document.open > 0 && due.zip(today).is_some_and(|(due, today)| due < today)
}

/// The other references under which these SKUs are incoming. Empty if `reference` itself expects any of them.
pub fn expecting<'a>(
    data: &Data,
    reference: &str,
    skus: impl Iterator<Item = &'a str>,
) -> Vec<String> {
    let mut others: BTreeSet<Id> = BTreeSet::new();
    for stock in skus.filter_map(|sku| data.stock.get(sku)) {
        for (location, level) in stock.levels.iter() {
            if data.check_writable(&location).is_ok() {
                others.extend(level.incoming.into_keys());
            }
        }
    }
    if others.contains(reference) {
        return Vec::new();
    }
    others.into_iter().filter(|other| !other.is_empty()).take(OFFERED_MAX).map(Into::into).collect()
}

/// The warning for goods that other references expect.
#[must_use]
pub fn expected_warning(references: &[String]) -> Option<String> {
    let names = references.join(", ");
    (!references.is_empty()).then(|| {
        format!("these goods are still expected under {names}: if they belong there, receive them under that reference instead")
    })
}

fn status(document: &Document, today: Option<Date>) -> DocumentStatus {
    match document.header.ending {
        _ if is_overdue(document, today) => DocumentStatus::Overdue,
        _ if document.open > 0 => DocumentStatus::Open,
        Some(Ending::Closed) => DocumentStatus::Closed,
        Some(Ending::Cancelled) => DocumentStatus::Cancelled,
        None => DocumentStatus::Completed,
    }
}

/// The ERP whose next poll would restore a document's open units.
fn keeping_erp(data: &Data, document: &Document) -> Option<String> {
    let channel = document.channel.as_ref()?;
    let mut followed = document.lines.keys().filter_map(|(sku, at)| data.level(sku, at)?.erp);
    followed.any(|erp| erp.channel == *channel).then(|| channel.to_string())
}

fn master(data: &Data, document: &Document) -> Option<String> {
    let mut first = document.lines.keys().take(MASTER_LINES_MAX);
    first.find_map(|(sku, at)| data.master_of(sku, at)).map(Into::into)
}

fn destinations(document: &Document) -> BTreeSet<&Id> {
    document.lines.keys().map(|(_, location)| location).collect()
}

fn details(
    data: &Data,
    reference: &str,
    document: &Document,
    today: Option<Date>,
) -> DocumentDetails {
    let kind = match document.origin {
        Some(_) => DocumentType::Transfer,
        None if document.is_unclassified => DocumentType::Unknown,
        None => DocumentType::PurchaseOrder,
    };
    DocumentDetails {
        reference: reference.into(),
        kind: kind.into(),
        status: status(document, today).into(),
        supplier: document.header.terms.supplier.clone(),
        due: document.header.terms.due.clone(),
        from_location: document.origin.as_ref().map(ToString::to_string),
        locations: destinations(document).into_iter().map(ToString::to_string).collect(),
        open: document.open,
        erp: keeping_erp(data, document),
        master: master(data, document),
        version: document.version,
        updated_at: rfc3339(document.updated_at),
    }
}

fn position<T: DeserializeOwned>(paging: &Paging) -> Result<Option<T>, Problem> {
    let Some(cursor) = &paging.cursor else { return Ok(None) };
    let bytes = hex::decode(cursor).map_err(|_| view::no_cursor())?;
    serde_json::from_slice(&bytes).map(Some).map_err(|_| view::no_cursor())
}

fn cursor(position: &impl Serialize) -> Option<String> {
    serde_json::to_vec(position).ok().map(hex::encode)
}

/// The purchase orders and transfers: overdue ones, open ones, and those that ended within a year, each newest first.
#[utoipa::path(get, path = "/v1/documents", operation_id = "list_documents", tag = "changes", params(DocumentsQuery, Paging),
    responses((status = 200, body = ListPage<DocumentDetails>), (status = 422, description = "An unknown zone", body = Problem)))]
pub(crate) async fn list(
    State(admin): State<AdminApi>,
    Query(query): Query<DocumentsQuery>,
    Query(paging): Query<Paging>,
) -> Result<Json<ListPage<DocumentDetails>>, Problem> {
    let today = Calendar::of(query.time_zone.as_deref())?.day(now_ms());
    let after: Option<(bool, bool, u64, Id)> = position(&paging)?;
    let page = admin.read_state(move |frozen, _| {
        let all = &frozen.data.changes.documents;
        let found: Vec<(Id, &Document)> = match &query.reference {
            Some(reference) => find(all, reference).into_iter().collect(),
            None => all.entries().iter().map(|(name, one)| (name.clone(), &**one)).collect(),
        };
        let mut ranked = Vec::new();
        for (reference, document) in found {
            let is_late = is_overdue(document, today);
            let rank = (!is_late, document.open == 0, u64::MAX - document.version, reference);
            if (is_late || !query.overdue) && Some(&rank) > after.as_ref() {
                ranked.push((rank, document));
            }
        }
        ranked.sort_unstable_by(|one, other| one.0.cmp(&other.0));
        let has_more = ranked.len() > paging.limit();
        ranked.truncate(paging.limit());
        let next = if has_more { ranked.last().and_then(|last| cursor(&last.0)) } else { None };
        let items = ranked.iter().map(|(rank, one)| details(&frozen.data, &rank.3, one, today));
        Ok(ListPage { items: items.collect(), next })
    });
    page.await.map(Json)
}

/// The lines of a purchase order or a transfer, by SKU and destination.
#[utoipa::path(get, path = "/v1/documents/lines", operation_id = "list_document_lines", tag = "changes", params(DocumentQuery, Paging),
    responses((status = 200, body = ListPage<DocumentLineDetails>), (status = 404, body = Problem)))]
pub(crate) async fn lines(
    State(admin): State<AdminApi>,
    Query(query): Query<DocumentQuery>,
    Query(paging): Query<Paging>,
) -> Result<Json<ListPage<DocumentLineDetails>>, Problem> {
    let start = position::<(Id, Id)>(&paging)?.map_or(Bound::Unbounded, Bound::Included);
    let page = admin.read_state(move |frozen, _| {
        let (data, all) = (&frozen.data, &frozen.data.changes.documents);
        let (reference, document) =
            find(all, &query.reference).ok_or_else(|| missing(&query.reference))?;
        let reader = DocumentReader::new(data, &reference, document);
        let mut items = Vec::new();
        for ((sku, location), _) in document.lines.range::<(Id, Id), _>((start, Bound::Unbounded)) {
            let progress = reader.progress(sku, location);
            if progress.ordered == 0 && progress.received == 0 {
                continue;
            }
            if items.len() == paging.limit() {
                return Ok(ListPage { items, next: cursor(&(sku, location)) });
            }
            items.push(DocumentLineDetails {
                sku: sku.to_string(),
                name: data.description(sku).name,
                location: location.to_string(),
                ordered: progress.ordered,
                arrived: progress.received,
                open: progress.open,
            });
        }
        Ok(ListPage { items, next: None })
    });
    page.await.map(Json)
}
