//! The page `receive`: the purchase orders and transfers, or one of them with its actions. `files` previews and books lists.

use askama::Template;
use serde::Deserialize;

use super::channels::master::Masters;
use super::{Route, changes, files};
use crate::filters::{self, isolated};
use crate::reply::{self, Done, Outcome, Rejection};
use crate::visit::{Visit, whole};
use client::calls;
use schema::documents::{
    DocumentAction, DocumentDetails, DocumentLineDetails, DocumentLineInput, DocumentQuery,
    DocumentRequest, DocumentResult, DocumentStatus, DocumentType, DocumentsQuery,
};
use schema::page::{ListPage, Paging};

pub(super) const ROUTES: &[Route] = routes![page "receive" => page, action "receive/act" => act];

const DOCUMENTS_MAX: usize = 15;
const LINES_MAX: usize = 50;

/// The fields that occur once. Each line of a document repeats `sku`, `location` and `units`.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Input {
    reference: String,
    /// The cursor of the documents, or of one document's lines.
    cursor: Option<String>,
    verb: String,
    version: Option<u64>,
    supplier: String,
    due: Option<String>,
}

#[derive(Template)]
#[template(path = "receive.html")]
struct ReceivePage<'a> {
    visit: &'a Visit,
    locations: Vec<String>,
    read_only: Vec<String>,
    masters: Masters,
    reference: String,
    /// The chosen document.
    order: Option<DocumentDetails>,
    lines: Vec<DocumentLineDetails>,
    /// The list, if no document is chosen.
    orders: Vec<DocumentDetails>,
    next_page: Option<String>,
}

impl ReceivePage<'_> {
    fn kind(order: &DocumentDetails) -> &'static str {
        match order.kind.known() {
            Some(DocumentType::PurchaseOrder) => "Purchase order",
            Some(DocumentType::Transfer) => "Transfer",
            _ => "Order or transfer",
        }
    }

    /// The class of a status.
    fn tone(order: &DocumentDetails) -> &'static str {
        match order.status.known() {
            Some(DocumentStatus::Overdue) => "warn",
            Some(DocumentStatus::Completed) => "good",
            _ => "",
        }
    }

    fn may_edit(&self, order: &DocumentDetails) -> bool {
        self.visit.may_move_stock() && order.erp.is_none() && order.master.is_none()
    }

    /// Returns false for a read-only destination, which reports its arrivals itself.
    fn may_receive(&self, order: &DocumentDetails) -> bool {
        self.visit.may_move_stock() && order.locations.iter().all(|at| !self.read_only.contains(at))
    }
}

async fn page(visit: &Visit) -> Outcome {
    let Input { reference, cursor, .. } = visit.input()?;
    let mut query =
        DocumentsQuery { time_zone: Some(visit.zone().into()), ..DocumentsQuery::default() };
    let (mut order, mut lines, mut orders, mut next_page) = (None, Vec::new(), Vec::new(), None);
    if visit.has("reference") {
        query.reference = Some(reference.clone());
        order = visit.fetch(calls::list_documents().query(&query)).await?.items.pop();
        if order.is_some() {
            let call = calls::list_document_lines()
                .query(&DocumentQuery { reference: reference.clone() })
                .query(&Paging { limit: Some(LINES_MAX), cursor });
            ListPage { items: lines, next: next_page } = visit.fetch(call).await?;
        }
    } else {
        let paging = Paging { limit: Some(DOCUMENTS_MAX), cursor };
        let call = calls::list_documents().query(&query).query(&paging);
        ListPage { items: orders, next: next_page } = visit.fetch(call).await?;
    }
    let locations = files::locations(visit).await?;
    let masters = Masters::of(visit, &locations).await?;
    let kinds = super::stock::locations::all(visit, true).await?;
    let read_only =
        kinds.into_iter().filter(|at| at.role.read_only).map(|at| at.location).collect();
    let page = ReceivePage {
        visit,
        locations,
        read_only,
        masters,
        reference,
        order,
        lines,
        orders,
        next_page,
    };
    reply::page("Purchasing", &page)
}

/// Sends an action on a document, and offers its undo.
pub(super) async fn send(visit: &Visit, request: &DocumentRequest) -> Result<Done, Rejection> {
    let DocumentResult { change, warning } = visit.fetch(calls::act_on_document(request)).await?;
    let done = Done::new(format!("{}: {}.", isolated(&change.name), change.summary));
    Ok(changes::undoable(done.warn(warning), Some(change.id)))
}

async fn act(visit: &Visit) -> Outcome {
    let Input { reference, verb, version, supplier, due, .. } = visit.input()?;
    let action = verb.as_str().into();
    let mut request = DocumentRequest { reference, action, version, ..DocumentRequest::default() };
    if request.action == DocumentAction::Edit {
        (request.supplier, request.due, request.clear_due) = (Some(supplier), due, true);
        for [sku, location, units] in visit.rows(["sku", "location", "units"]) {
            if !sku.trim().is_empty() {
                let quantity = whole(&isolated(&sku), &units)?;
                let location = Some(location).filter(|name| !name.is_empty());
                request.lines.push(DocumentLineInput { sku, location, quantity });
            }
        }
    }
    Ok(send(visit, &request).await?.into())
}
