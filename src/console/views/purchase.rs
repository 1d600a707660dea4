//! The page `reorder/purchase`: the suggestions of `reorder` become a purchase order.

use askama::Template;
use serde::Deserialize;
use serde_json::json;

use super::channels::master::Masters;
use super::{changes, files};
use crate::filters::{self, address, isolated};
use crate::reply::{self, Done, Outcome, Rejection};
use crate::visit::{Visit, whole};
use client::calls;
use model::changes::{Imported, ReceiptQuery};
use model::page::ListPage;
use model::reorder::{ReorderLine, ReorderQuery};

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
    let (reference, mut rows) = (reference.trim(), Vec::new());
    for [sku, units] in visit.rows(["sku", "units"]) {
        if !matches!(units.trim(), "" | "0") {
            rows.push(
                json!({ "sku": sku, "expected": whole(&isolated(&sku), &units)? }).to_string(),
            );
        }
    }
    if rows.is_empty() {
        return Err(Rejection::new("Enter the units to order."));
    } else if visit.find(calls::get_receipt(reference)).await?.is_some() {
        return Err(Rejection::new("A purchase order has this number already. Choose another."));
    }
    let query =
        ReceiptQuery { reference: reference.into(), supplier, due, ..ReceiptQuery::default() };
    let call = calls::import_receipt()
        .query(&query)
        .query(&[("name", reference), ("location", &location)]);
    let Imported { change, .. } = visit.upload(call, rows.join("\n").into()).await?;
    let done =
        Done::new(format!("{} is created, and its units count as incoming.", isolated(reference)));
    Ok(changes::undoable(done, change).then(address("receive", &[("reference", reference)])).into())
}
