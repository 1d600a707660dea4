//! The page `stock/new`: adds a product.

use askama::Template;
use serde::Deserialize;

use super::edit::{conflict, current, page_of};
use super::movements::{OnHand, record};
use crate::filters::isolated;
use crate::reply::{self, Done, Outcome, Rejection};
use crate::views::files;
use crate::visit::{Visit, whole};
use client::calls;
use schema::mapping::SkuDefinition;
use types::limits::QUANTITY_MAX;

#[derive(Template)]
#[template(path = "stock/new.html")]
struct NewPage {
    locations: Vec<String>,
}

#[derive(Deserialize)]
struct NewProduct {
    sku: String,
    name: Option<String>,
    barcode: Option<String>,
    on_hand: String,
    location: String,
}

pub(super) async fn page(visit: &Visit) -> Outcome {
    reply::page("Add a product", &NewPage { locations: files::locations(visit).await? })
}

pub(super) async fn add(visit: &Visit) -> Outcome {
    let NewProduct { sku, name, barcode, on_hand, location } = visit.input()?;
    let (sku, units) = (sku.trim(), whole("On hand", &on_hand)?);
    if !(0..=QUANTITY_MAX).contains(&units) {
        return Err(Rejection::new("On hand: write the units that are there, or 0."));
    }
    // A product without a level may be left from a try whose quantity was questioned.
    let details = visit.find(calls::get_stock(sku)).await?;
    if details.is_some_and(|details| {
        details.is_kit
            || !details.locations.is_empty()
            || !details.channels.is_empty()
            || details.name != name
    }) {
        return Err(conflict(format!("The SKU {} exists already.", isolated(sku))));
    }
    let definition = SkuDefinition { name, barcode, ..SkuDefinition::default() };
    visit.call(calls::put_sku(sku, &definition)).await?;
    let count =
        OnHand::Counted(units).adjustment(&current(visit, sku).await?, &location, "New product");
    record(visit, vec![count]).await??;
    Ok(Done::new(format!("{} is added.", isolated(sku))).then(page_of(sku)).into())
}
