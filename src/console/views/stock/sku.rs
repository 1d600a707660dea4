//! The page of one SKU.

use askama::Template;
use serde::Deserialize;

use super::chart::Chart;
use super::shown::Shown;
use crate::filters;
use crate::reply::{self, Outcome};
use crate::views::changes::{self, ChangeLink};
use crate::views::channels;
use crate::visit::Visit;
use client::calls;
use schema::explain::ExplainQuery;
use schema::mapping::SkuDefinition;
use schema::movements::{MovementDetails, MovementType};
use schema::off_sale::OffSaleUnits;
use schema::page::{ListPage, Paging};
use schema::stock::{BlockedReason, DaysQuery, StockDetails};

const MOVEMENTS: usize = 25;
/// Listings that are explained, and locations that are shown.
const LISTINGS_MAX: usize = 40;
const LOCATIONS_MAX: usize = 100;

#[derive(Deserialize)]
struct PageParams {
    sku: String,
    /// The cursor of the history.
    older: Option<String>,
}

#[derive(Template)]
#[template(path = "stock/sku.html")]
struct SkuPage<'a> {
    visit: &'a Visit,
    stock: &'a StockDetails,
    definition: SkuDefinition,
    listings: Vec<Shown>,
    off_sale: Vec<OffSaleUnits>,
    chart: Chart,
    history: ListPage<MovementDetails>,
    /// The change of each movement.
    links: Vec<Option<ChangeLink>>,
    is_older: bool,
}

impl SkuPage<'_> {
    fn rows(&self) -> Vec<(&MovementDetails, Option<&ChangeLink>)> {
        self.history.items.iter().zip(self.links.iter().map(Option::as_ref)).collect()
    }
}

pub(super) async fn page(visit: &Visit) -> Outcome {
    let PageParams { sku, older } = visit.input()?;
    let stock = visit.fetch(calls::get_stock(&sku)).await?;
    let sku = &stock.sku;
    let shops = channels::all(visit).await?;
    let further =
        stock.more_listings.iter().flat_map(|(shop, all)| all.iter().map(move |one| (shop, one)));
    let mut listings = Vec::new();
    for (shop, listing) in
        stock.channels.iter().chain(further).take(LISTINGS_MAX).collect::<Vec<_>>()
    {
        let query = ExplainQuery { listing: listing.listing.clone() };
        let explained = visit.find(calls::explain(shop, sku).query(&query)).await?;
        let shop = shops.iter().find(|details| details.name == *shop);
        listings.extend(explained.map(|explained| Shown::new(explained, &stock, shop)));
    }
    let days = DaysQuery { days: Some(30), time_zone: Some(visit.zone().into()) };
    let days = visit.fetch(calls::get_stock_days(sku).query(&days)).await?;
    let paging = Paging { limit: Some(MOVEMENTS), cursor: older };
    let mut history = visit.fetch(calls::list_movements(sku).query(&paging)).await?;
    let links = changes::links(visit, &mut history.items).await?;
    let page = SkuPage {
        visit,
        definition: visit.fetch(calls::get_sku(sku)).await?,
        history,
        links,
        is_older: paging.cursor.is_some(),
        chart: Chart::new(&days.days),
        stock: &stock,
        off_sale: off_sale(&stock, &listings),
        listings,
    };
    reply::page(stock.name.as_ref().unwrap_or(sku), &page)
}

/// The SKU's own units that are off sale, except those of its questions. Then those of its bundles and components.
fn off_sale(stock: &StockDetails, listings: &[Shown]) -> Vec<OffSaleUnits> {
    let mut all = stock.off_sale.clone();
    all.retain(|entry| entry.drift.is_none());
    for entry in listings.iter().flat_map(|shown| &shown.explained.off_sale) {
        if entry.sku != stock.sku && !all.contains(entry) {
            all.push(entry.clone());
        }
    }
    all
}

/// The kind of a movement, in a merchant's words.
fn happened(movement: &MovementDetails) -> &str {
    match movement.kind.known() {
        Some(MovementType::Sale) => "Sold",
        Some(MovementType::Cancellation) => "Cancelled",
        Some(MovementType::Fulfilment) => "Shipped",
        Some(MovementType::Return) => "Returned",
        Some(MovementType::Receipt) => "Received",
        Some(MovementType::Incoming) => "Ordered",
        Some(MovementType::Transfer) => "Moved",
        Some(MovementType::Adjustment) if movement.quantity < 0 => "Corrected down",
        Some(MovementType::Adjustment) if movement.quantity > 0 => "Corrected up",
        Some(MovementType::Adjustment) => "Counted, no difference",
        Some(MovementType::Hold) => "Reserved",
        Some(MovementType::Release) => "Released",
        Some(MovementType::Grant) => "Set aside for a region",
        Some(MovementType::Surrender) => "Taken back from a region",
        None => movement.kind.name(),
    }
}
