//! The page `reorder/purchase`: the suggestions of `reorder` become a purchase order.

use askama::Template;
use serde::Deserialize;

use super::channels::master::Masters;
use super::{files, receive};
use crate::filters::{self, address, isolated};
use crate::reply::{self, Outcome, Rejection};
use crate::visit::{Visit, whole};
use client::calls;
use schema::documents::{DocumentAction, DocumentLineInput, DocumentRequest};
use schema::page::ListPage;
use schema::reorder::{ReorderLine, ReorderQuery};

#[derive(Template)]
#[template(path = "purchase.html")]
struct PurchasePage<'a> {
    visit: &'a Visit,
    locations: Vec<String>,
    masters: Masters,
    list: ListPage<ReorderLine>,
}

#[derive(Deserialize)]
struct Purchase {
    reference: String,
    supplier: Option<String>,
    due: Option<String>,
    location: String,
}

pub(super) async fn page(visit: &Visit) -> Outcome {
    let query = ReorderQuery { limit: Some(files::ROWS_MAX), ..visit.input()? };
    let mut list = visit.fetch(calls::list_reorder().query(&query)).await?;
    list.items.retain(|line| line.to_order > 0);
    let locations = files::locations(visit).await?;
    let masters = Masters::of(visit, &locations).await?;
    reply::page("New purchase order", &PurchasePage { visit, locations, masters, list })
}

pub(super) async fn create(visit: &Visit) -> Outcome {
    let Purchase { reference, supplier, due, location } = visit.input()?;
    let mut lines = Vec::new();
    for [sku, units] in visit.rows(["sku", "units"]) {
        if !matches!(units.trim(), "" | "0") {
            let quantity = whole(&isolated(&sku), &units)?;
            lines.push(DocumentLineInput { sku, location: Some(location.clone()), quantity });
        }
    }
    if lines.is_empty() {
        return Err(Rejection::new("Enter the units to order."));
    }
    let page = address("receive", &[("reference", reference.trim())]);
    let action = DocumentAction::Create.into();
    let request =
        DocumentRequest { reference, action, lines, supplier, due, ..DocumentRequest::default() };
    Ok(receive::send(visit, &request).await?.then(page).into())
}
