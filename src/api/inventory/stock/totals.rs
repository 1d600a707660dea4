//! `/v1/report/totals`: the sums of a list of stock, over all of its pages.

use std::cell::RefCell;

use axum::extract::State;
use state::Data;
use state::locations::LocationKind;
use state::skus::SkuSearch;

use super::{check_lengths, is_excused, search, takes};
use context::http::extract::{Json, Query};
use context::{AdminApi, Problem};
use node::replica::Frozen;
use node::replica::history::History;
use schema::export::ExportFilters;
use schema::report::StockTotals;
use schema::stock::SkuFilters;

/// The number of SKUs that match the filters, and their units.
#[utoipa::path(get, path = "/v1/report/totals", operation_id = "report_totals", tag = "stock", params(ExportFilters),
    responses((status = 200, body = StockTotals),
        (status = 422, description = "the search is too long, or there is no such condition", body = Problem)))]
pub(crate) async fn get(
    State(admin): State<AdminApi>,
    Query(ExportFilters { search, location, only, archived }): Query<ExportFilters>,
) -> Result<Json<StockTotals>, Problem> {
    let filters = SkuFilters { location, only, search, archived, ..SkuFilters::default() };
    check_lengths(&filters)?;
    let (only, live) = (search::condition(&filters)?, admin.clone());
    let read = move |frozen: &Frozen, _: &History| {
        let (data, totals) = (&frozen.data, RefCell::new(StockTotals::default()));
        let location = filters.location.as_deref().map(|name| data.location_named(name));
        let each = SkuSearch {
            text: filters.search.as_deref().unwrap_or_default(),
            with_archived: archived || only.is_some_and(super::search::includes_archived),
            limit: 1,
            ..SkuSearch::default()
        };
        // The callback accepts nothing, so the search passes it every match and sorts none.
        let _ = data.search(&each, |sku| {
            if only.is_none_or(|only| search::holds(only, data, sku))
                && takes(&filters, data, sku)
                && !is_excused(&live, &filters, data, sku)
            {
                add(&mut totals.borrow_mut(), data, sku, location);
            }
            false
        });
        Ok(totals.into_inner())
    };
    admin.read_state(read).await.map(Json)
}

fn add(totals: &mut StockTotals, data: &Data, sku: &str, location: Option<&str>) {
    let Some(stock) = data.stock.get(sku) else { return };
    totals.skus += 1;
    if data.kits.components(sku).is_some() {
        return;
    }
    totals.available = totals.available.saturating_add(data.available_of(sku, stock, location));
    for (at, units) in stock.levels.texts().zip(stock.units()) {
        let is_supplier = data.location_kinds.stated.get(at) == Some(&LocationKind::Supplier);
        if location.map_or(!is_supplier, |requested| requested == at) {
            totals.on_hand = totals.on_hand.saturating_add(units.on_hand);
        }
    }
}
