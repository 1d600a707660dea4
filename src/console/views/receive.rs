//! The page `receive`: goods that are ordered or have arrived, by purchase order. `files` previews and books them.

use askama::Template;
use serde::Deserialize;

use super::{Route, files};
use crate::filters;
use crate::reply::{self, Outcome};
use crate::visit::Visit;
use client::ApiCall;
use model::changes::{ReceiptDetails, ReceiptSummary};
use model::page::{ListPage, Paging};

pub(super) const ROUTES: &[Route] = routes![page "receive" => page];

const ORDERS: usize = 15;

#[derive(Deserialize)]
struct Wanted {
    #[serde(default)]
    reference: String,
    older: Option<String>,
}

#[derive(Template)]
#[template(path = "receive.html")]
struct ReceivePage<'a> {
    visit: &'a Visit,
    locations: Vec<String>,
    reference: String,
    order: Option<ReceiptDetails>,
    orders: ListPage<ReceiptSummary>,
}

async fn page(visit: &Visit) -> Outcome {
    let Wanted { reference, older } = visit.input()?;
    let paging = Paging { limit: Some(ORDERS), cursor: older };
    let page = ReceivePage {
        visit,
        locations: files::locations(visit).await?,
        order: visit.find(ApiCall::get(&["v1", "receipts", &reference])).await?,
        orders: visit.fetch(ApiCall::get(&["v1", "receipts"]).query(&paging)).await?,
        reference,
    };
    reply::page("Receive", &page)
}
