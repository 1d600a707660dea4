//! The page `count`: a count is typed, scanned or uploaded. `files` previews and books it.

use askama::Template;

use super::channels::master::Masters;
use super::{Route, files};
use crate::filters;
use crate::reply::{self, Outcome};
use crate::visit::Visit;
use client::calls;

pub(super) const ROUTES: &[Route] = routes![page "count" => page, page "count/scans" => scans];

#[derive(Template)]
#[template(path = "count.html")]
struct CountPage<'a> {
    visit: &'a Visit,
    locations: Vec<String>,
    masters: Masters,
}

async fn page(visit: &Visit) -> Outcome {
    let locations = files::locations(visit).await?;
    let masters = Masters::of(visit, &locations).await?;
    reply::page("Count", &CountPage { visit, locations, masters })
}

/// Answers `scan.js`.
async fn scans(visit: &Visit) -> Outcome {
    visit.download(calls::look_up_scans().query(&visit.fields()), "scans.json").await
}
