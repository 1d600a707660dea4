//! The page `stock`.

use askama::Template;

use super::Route;
use crate::reply::{self, Outcome};
use crate::visit::Visit;

pub(super) const ROUTES: &[Route] = routes![page "stock" => list];

#[derive(Template)]
#[template(ext = "html", source = "<h1>Stock</h1>")]
struct StockPage;

async fn list(_: &Visit) -> Outcome {
    reply::page("Stock", &StockPage)
}
