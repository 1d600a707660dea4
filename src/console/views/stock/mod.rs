//! The page `stock`: all SKUs, with a search and filters. `sku` is the page of one, and `edit` has the actions of both.
//! `new`, `selected`, `off_sale` and `locations` are further pages, and `movements` records what is typed on them.

mod chart;
mod discontinue;
mod edit;
pub(super) mod locations;
mod movements;
mod new;
pub(super) mod off_sale;
mod picker;
mod selected;
mod shown;
mod sku;
mod variants;

use std::collections::BTreeSet;

use askama::Template;
use serde::Deserialize;
use types::limits::POLICY_SKUS_MAX;

use super::{Route, channels};
use crate::filters::{self, address};
use crate::reply::{self, Outcome, Rejection};
use crate::visit::Visit;
use client::calls;
use schema::export::ExportFilters;
use schema::page::{ListPage, PAGE_MAX};
use schema::report::StockTotals;
use schema::stock::{SkuFilters, StockDetails};

pub(super) const ROUTES: &[Route] = routes![
    page "stock" => list,
    page "stock/sku" => sku::page,
    page "stock/totals" => totals,
    page "stock/picker" => picker::suggest,
    page "stock/export" => export,
    page "stock/locations" => locations::page,
    page "stock/off-sale" => off_sale::page,
    page "stock/questions" => off_sale::questions,
    action "stock/off-sale" => off_sale::decide,
    action "stock/off-sale/undo" => off_sale::undo,
    page "stock/new" => new::page,
    page "stock/edit" => selected::edit_page,
    page "stock/transfer" => selected::transfer_page,
    action "stock/new" => new::add,
    action "stock/edit" => selected::edit,
    action "stock/transfer" => selected::transfer,
    action "stock/locations/kind" => locations::set_kind,
    action "stock/correct" => edit::correct,
    action "stock/describe" => edit::describe,
    action "stock/kit" => edit::kit,
    action "stock/rename" => edit::rename,
    action "stock/merge" => edit::merge,
    action "stock/discontinue" => discontinue::set,
    action "stock/archive" => edit::archive,
];

const ROWS: usize = 50;
const DEFAULT_ORDER: &str = "name";
/// Shops that get a column. The page of a SKU has all of its own.
const SHOPS_MAX: usize = 16;
/// The filters, with their labels.
const FILTERS: [(&str, &str); 6] = [
    ("", "All"),
    ("out", "Out of stock"),
    ("low", "Low"),
    ("oversold", "Oversold"),
    ("unlinked", "In no shop"),
    ("archived", "With archived"),
];

#[derive(Default, Deserialize)]
#[serde(default)]
struct PageParams {
    search: String,
    filter: String,
    location: String,
    sort: String,
    after: String,
}

fn given(text: &str) -> Option<String> {
    Some(text.trim().to_string()).filter(|text| !text.is_empty())
}

impl PageParams {
    fn address(&self, filter: &str, sort: &str, after: &str) -> String {
        let search = self.search.as_str();
        address(
            "stock",
            &[
                ("search", search),
                ("location", &self.location),
                ("filter", filter),
                ("sort", sort),
                ("after", after),
            ],
        )
    }

    /// The address of the export with the same filters.
    fn export_address(&self) -> String {
        let search = self.search.as_str();
        address(
            "stock/export",
            &[("search", search), ("location", &self.location), ("filter", &self.filter)],
        )
    }

    fn export_filters(&self) -> ExportFilters {
        let archived = self.filter == "archived";
        ExportFilters {
            search: given(&self.search),
            location: Some(self.location.clone()).filter(|at| !at.is_empty()),
            only: if archived { None } else { given(&self.filter).as_deref().map(Into::into) },
            archived,
        }
    }

    /// The address that sorts by a column, or turns its order around.
    fn sorted_by(&self, column: &str) -> String {
        let way = if self.direction(column) == Some("ascending") { "-" } else { "" };
        self.address(&self.filter, &format!("{way}{column}"), "")
    }

    /// The value of `aria-sort` for a column.
    fn direction(&self, column: &str) -> Option<&'static str> {
        let sort = if self.sort.is_empty() { DEFAULT_ORDER } else { &self.sort };
        let way = if sort.starts_with('-') { "descending" } else { "ascending" };
        (sort.trim_start_matches('-') == column).then_some(way)
    }
}

#[derive(Template)]
#[template(path = "stock/list.html")]
struct StockPage<'a> {
    visit: &'a Visit,
    wanted: PageParams,
    shops: Vec<String>,
    locations: BTreeSet<String>,
    skus: ListPage<StockDetails>,
}

impl StockPage<'_> {
    /// Only a list that is sorted by name has the variants of a product together.
    fn rows(&self) -> Vec<variants::Row<'_>> {
        let mut rows = variants::rows(&self.skus.items, self.wanted.direction("name").is_some());
        let len = rows.len();
        for (index, (_, group, _)) in rows.iter_mut().enumerate() {
            let Some(group) = group else { continue };
            group.may_be_cut = index == 0 && !self.wanted.after.is_empty()
                || index + group.variants == len && self.skus.next.is_some();
        }
        rows
    }
}

async fn list(visit: &Visit) -> Outcome {
    let params: PageParams = visit.input()?;
    let ExportFilters { search, location, only, archived } = params.export_filters();
    let filters = SkuFilters {
        search,
        location,
        only,
        sort: given(&params.sort).or(Some(DEFAULT_ORDER.into())),
        cursor: Some(params.after.clone()).filter(|after| !after.is_empty()),
        limit: Some(ROWS),
        archived,
        ..SkuFilters::default()
    };
    let mut skus = visit.fetch(calls::list_stock().query(&filters)).await?;
    let named = locations::all(visit, true).await?.into_iter().map(|details| details.location);
    let stocked = skus.items.iter().flat_map(|stock| stock.locations.keys());
    let locations = named.chain(stocked.chain(&filters.location).cloned()).collect();
    if let Some(location) = &filters.location {
        for stock in &mut skus.items {
            (stock.total, stock.sellable) = (stock.at(location), None);
            stock.locations.retain(|at, _| at == location);
            // At the chosen location, a supplier's units are the units on hand.
            stock.location_kinds.retain(|at, role| at == location && role.read_only);
        }
    }
    let mut shops = channels::in_use(visit).await?;
    // The quantities of such an ERP are the column "On hand".
    shops.retain(|shop| shop.erp.is_none() || shop.definition.pushes);
    let shops = shops.into_iter().map(|shop| shop.name).take(SHOPS_MAX).collect();
    reply::page("Stock", &StockPage { visit, wanted: params, shops, locations, skus })
}

/// The SKUs on all pages of a list. It stops once they are too many for a rule.
pub(super) async fn listed_skus(visit: &Visit) -> Result<BTreeSet<String>, Rejection> {
    let ExportFilters { search, location, only, archived } =
        visit.input::<PageParams>()?.export_filters();
    let mut filters = SkuFilters {
        search,
        location,
        only,
        limit: Some(PAGE_MAX),
        archived,
        ..SkuFilters::default()
    };
    let mut skus = BTreeSet::new();
    loop {
        let page = visit.fetch(calls::list_stock().query(&filters)).await?;
        skus.extend(page.items.into_iter().map(|stock| stock.sku));
        filters.cursor = page.next;
        if filters.cursor.is_none() || skus.len() > POLICY_SKUS_MAX {
            break;
        }
    }
    if skus.is_empty() {
        return Err(Rejection::new("No product is in this list."));
    }
    Ok(skus)
}

#[derive(Template)]
#[template(path = "stock/totals.html")]
struct TotalsPart {
    totals: StockTotals,
}

/// The totals need a second pass over all SKUs, so the list does not wait for them.
async fn totals(visit: &Visit) -> Outcome {
    let params: PageParams = visit.input()?;
    let totals = visit.fetch(calls::report_totals().query(&params.export_filters())).await?;
    reply::parts(&TotalsPart { totals })
}

async fn export(visit: &Visit) -> Outcome {
    let params: PageParams = visit.input()?;
    let call = calls::export().query(&[("what", "products"), ("format", "xlsx")]);
    visit.download(call.query(&params.export_filters()), "stock.xlsx").await
}

/// The days that a SKU lasts, in few letters.
fn days_left(stock: &StockDetails) -> String {
    match stock.days_left {
        None => "–".into(),
        Some(days) if days >= 999.5 => "999+".into(),
        Some(days) if days > 0.0 && days < 1.0 => "<1".into(),
        Some(days) => format!("{days:.0}"),
    }
}

/// The letter that stands for a SKU without a picture.
fn initial(stock: &StockDetails) -> String {
    let name = stock.name.as_ref().unwrap_or(&stock.sku);
    name.chars()
        .filter(|letter| letter.is_alphanumeric())
        .take(1)
        .flat_map(char::to_uppercase)
        .collect()
}
