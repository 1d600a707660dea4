//! The page `count`: a count is typed, scanned or uploaded. `files` previews and books it.

use askama::Template;

use super::{Route, files};
use crate::reply::{self, Outcome};
use crate::visit::Visit;

pub(super) const ROUTES: &[Route] = routes![page "count" => page];

#[derive(Template)]
#[template(path = "count.html")]
struct CountPage<'a> {
    visit: &'a Visit,
    locations: Vec<String>,
}

async fn page(visit: &Visit) -> Outcome {
    reply::page("Count", &CountPage { visit, locations: files::locations(visit).await? })
}
