//! The page `count`: a count is typed, scanned or uploaded. `files` previews and books it.

use askama::Template;

use super::channels::master::Masters;
use super::{Route, files, stocktake};
use crate::filters;
use crate::reply::{self, Outcome};
use crate::visit::Visit;
use client::calls;
use schema::stocktakes::{StocktakeStatus, StocktakeSummary};

pub(super) const ROUTES: &[Route] = routes![
    page "count" => page,
    page "count/scans" => scans,
    page "count/stocktakes" => stocktake::list,
    page "count/stocktake" => stocktake::page,
    action "count/stocktake/open" => stocktake::open,
    action "count/stocktake/save" => stocktake::save,
    action "count/stocktake/clear" => stocktake::clear,
    action "count/stocktake/apply" => stocktake::apply,
    action "count/stocktake/cancel" => stocktake::cancel,
];

#[derive(Template)]
#[template(path = "count.html")]
struct CountPage<'a> {
    visit: &'a Visit,
    locations: Vec<String>,
    masters: Masters,
    /// The open stocktakes.
    stocktakes: Vec<StocktakeSummary>,
}

async fn page(visit: &Visit) -> Outcome {
    let locations = files::locations(visit).await?;
    let masters = Masters::of(visit, &locations).await?;
    let mut stocktakes = visit.fetch(calls::list_stocktakes()).await?.items;
    stocktakes.retain(|stocktake| stocktake.status == StocktakeStatus::Open);
    reply::page("Counts", &CountPage { visit, locations, masters, stocktakes })
}

/// Answers `scan.js`.
async fn scans(visit: &Visit) -> Outcome {
    visit.download(calls::look_up_scans().query(&visit.fields), "scans.json").await
}
