//! The page `reorder`: the SKUs that run out next, and how many units to order.

use askama::Template;
use serde::Deserialize;

use super::Route;
use crate::filters;
use crate::reply::{Outcome, page};
use crate::visit::Visit;
use client::calls;
use schema::page::ListPage;
use schema::reorder::{DAYS_DEFAULT, ReorderExportQuery, ReorderLine, ReorderQuery};

pub(super) const ROUTES: &[Route] = routes![
    page "reorder" => list,
    page "reorder/export" => export,
    page "reorder/purchase" => super::purchase::page,
    action "reorder/purchase" => super::purchase::create,
];

#[derive(Deserialize)]
struct Input {
    days: Option<u32>,
    cursor: Option<String>,
}

#[derive(Template)]
#[template(path = "reorder.html")]
struct ReorderPage<'a> {
    visit: &'a Visit,
    days: u32,
    is_first: bool,
    list: ListPage<ReorderLine>,
}

impl ReorderPage<'_> {
    fn has_new(&self) -> bool {
        self.list.items.iter().any(|line| line.is_new)
    }

    /// The class of the cell with the day on which a SKU runs out.
    fn urgency(line: &ReorderLine) -> &'static str {
        match line.days_left {
            _ if line.available <= 0 => "bad",
            Some(days) if days < 14.0 => "warn",
            Some(_) => "",
            None => "soft",
        }
    }

    /// Units a day. Fractions of a large number would only be noise.
    fn pace(line: &ReorderLine) -> String {
        let sales = line.sales_per_day;
        if sales < 10.0 { sales.to_string() } else { filters::grouped(sales.round()) }
    }

    fn initial(line: &ReorderLine) -> char {
        line.name.as_ref().unwrap_or(&line.sku).chars().find(|c| c.is_alphanumeric()).unwrap_or(' ')
    }
}

async fn list(visit: &Visit) -> Outcome {
    let Input { days, cursor } = visit.input()?;
    let is_first = cursor.is_none();
    let query = ReorderQuery { days, time_zone: Some(visit.zone().into()), limit: None, cursor };
    let list = visit.fetch(calls::list_reorder().query(&query)).await?;
    page("Reorder", &ReorderPage { visit, days: days.unwrap_or(DAYS_DEFAULT), is_first, list })
}

async fn export(visit: &Visit) -> Outcome {
    let Input { days, .. } = visit.input()?;
    let query = ReorderExportQuery { days, time_zone: Some(visit.zone().into()), format: None };
    visit.download(calls::export_reorder().query(&query), "reorder.csv").await
}
