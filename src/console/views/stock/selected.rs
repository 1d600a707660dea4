//! The pages `stock/edit` and `stock/transfer`: the products that a person has selected, at one location.

use askama::Template;
use serde::Deserialize;

use super::ROWS;
use super::edit::{conflict, current, low_at, read_low_at};
use super::movements::{OnHand, record};
use crate::filters::{self, address, counted, grouped, isolated};
use crate::reply::{self, Done, Outcome, Rejection};
use crate::views::files;
use crate::visit::{Visit, whole};
use client::calls;
use schema::mapping::SkuDefinition;
use schema::movements::{MovementInput, MovementType};
use schema::stock::StockDetails;

#[derive(Default, Deserialize)]
#[serde(default)]
struct Input {
    location: String,
    reason: Option<String>,
    to_location: String,
    reference: String,
}

#[derive(Template)]
#[template(path = "stock/selected.html")]
struct SelectedPage<'a> {
    visit: &'a Visit,
    is_transfer: bool,
    location: String,
    locations: Vec<String>,
    /// Each with its reorder point.
    products: Vec<(StockDetails, String)>,
}

impl SelectedPage<'_> {
    /// The other locations, without those where an ERP is the master of a product.
    fn destinations(&self) -> Vec<&String> {
        let is_own =
            |at: &str| self.products.iter().all(|(stock, _)| stock.master_at(at).is_none());
        self.locations.iter().filter(|at| **at != self.location && is_own(at)).collect()
    }

    /// The address of the same page for another location.
    fn at(&self, location: &str) -> String {
        let skus = self.products.iter().map(|(stock, _)| ("sku", stock.sku.as_str()));
        let fields: Vec<_> = skus.chain([("location", location)]).collect();
        address(if self.is_transfer { "stock/transfer" } else { "stock/edit" }, &fields)
    }
}

async fn page(visit: &Visit, is_transfer: bool) -> Outcome {
    let (Input { location, .. }, locations) = (visit.input()?, files::locations(visit).await?);
    let location = locations
        .iter()
        .find(|at| **at == location)
        .or(locations.first())
        .cloned()
        .unwrap_or_default();
    let mut products = Vec::new();
    for [sku] in rows(visit, ["sku"])? {
        let stock = visit.fetch(calls::get_stock(&sku)).await?;
        if !stock.is_kit && !stock.no_stock {
            products.push((stock, low_at(&visit.fetch(calls::get_sku(&sku)).await?)));
        }
    }
    if products.is_empty() {
        return Err(Rejection::new(
            "Select products under Stock first. Bundles have no stock of their own.",
        ));
    }
    let title = if is_transfer { "Transfer" } else { "Edit products" };
    reply::page(title, &SelectedPage { visit, is_transfer, location, locations, products })
}

fn rows<const N: usize>(visit: &Visit, names: [&str; N]) -> Result<Vec<[String; N]>, Rejection> {
    let rows = Some(visit.rows(names)).filter(|rows| rows.len() <= ROWS);
    rows.ok_or_else(|| Rejection::new(format!("Select at most {ROWS} products.")))
}

pub(super) async fn edit_page(visit: &Visit) -> Outcome {
    page(visit, false).await
}

pub(super) async fn transfer_page(visit: &Visit) -> Outcome {
    page(visit, true).await
}

/// Saves the cells that were changed, after all of them are checked.
pub(super) async fn edit(visit: &Visit) -> Outcome {
    let Input { location, reason, .. } = visit.input()?;
    let reason = reason.as_deref().unwrap_or("Edited together");
    let (mut movements, mut points) = (Vec::new(), Vec::new());
    for [sku, was, now] in rows(visit, ["sku", "was_low", "low"])? {
        if now != was {
            points.push((
                sku,
                SkuDefinition { low_at: Some(read_low_at(&now)?), ..SkuDefinition::default() },
            ));
        }
    }
    for [sku, from, to] in rows(visit, ["sku", "from", "to"])? {
        if to.trim() == from || to.trim().is_empty() {
            continue;
        }
        let (name, stock) = (isolated(&sku), current(visit, &sku).await?);
        let (typed, now) = (OnHand::read(&name, &to)?, stock.at(&location).on_hand);
        if let OnHand::Counted(units) = typed {
            if units == now {
                continue;
            }
            if now.to_string() != from && !visit.has("overwrite") {
                let cause = format!(
                    "{name} went to {} on hand while you were typing. Nothing was saved.",
                    grouped(now)
                );
                return Err(
                    conflict(cause).offer("Save mine anyway", visit.repeat_url("overwrite"))
                );
            }
        }
        movements.push(typed.adjustment(&stock, &location, reason));
    }
    let done = Done::new(format!(
        "Saved: {} and {}.",
        counted(movements.len(), "stock level"),
        counted(points.len(), "reorder point")
    ));
    if !movements.is_empty() {
        record(visit, movements).await??;
    }
    for (sku, definition) in points {
        visit.call(calls::put_sku(&sku, &definition)).await?;
    }
    Ok(done.then(address("stock", &[])).into())
}

pub(super) async fn transfer(visit: &Visit) -> Outcome {
    let Input { location, to_location, reference, .. } = visit.input()?;
    let mut movements = Vec::new();
    for [sku, units] in rows(visit, ["sku", "units"])? {
        if !matches!(units.trim(), "" | "0") {
            movements.push(MovementInput {
                kind: MovementType::Transfer.into(),
                quantity: Some(whole(&isolated(&sku), &units)?),
                sku,
                location: Some(location.clone()),
                to_location: Some(to_location.clone()),
                reference: Some(reference.trim().into()),
                ..MovementInput::default()
            });
        }
    }
    if movements.is_empty() {
        return Err(Rejection::new("Enter the units to send."));
    }
    record(visit, movements).await??;
    let done =
        Done::new(format!("{} is on its way to {}.", isolated(&reference), isolated(&to_location)));
    Ok(done.then(address("receive", &[])).into())
}
