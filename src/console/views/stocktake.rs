//! The pages of stocktakes: several people count one location, and one of them applies the differences.

use askama::Template;
use axum::http::StatusCode;
use serde::Deserialize;

use super::channels::master::Masters;
use super::{changes, files};
use crate::filters::{self, address, counted, grouped, isolated, sentence};
use crate::reply::{self, Done, Outcome, Rejection};
use crate::visit::Visit;
use client::calls;
use schema::changes::DryRun;
use schema::errors::worded_each;
use schema::page::Paging;
use schema::stocktakes::{
    ApplyStocktakeQuery, NewCounts, NewStocktake, StocktakeDetails, StocktakeLine, StocktakeQuery,
    StocktakeStatus, StocktakeSummary,
};

#[derive(Deserialize)]
struct Input {
    id: u64,
    /// The list of the page, and its cursor.
    lines: Option<String>,
    after: Option<String>,
    revision: Option<u64>,
    #[serde(default)]
    sku: String,
    #[serde(default)]
    list: String,
    /// The time at which each line of the list was written, in Unix milliseconds with commas between them.
    #[serde(default)]
    line_times: String,
}

fn page_of(id: u64, lines: &str) -> String {
    address("count/stocktake", &[("id", &id.to_string()), ("lines", lines)])
}

/// A decimal number with its digits in groups.
fn money(value: &str) -> String {
    let (whole, cents) = value.split_once('.').unwrap_or((value, "00"));
    format!("{}.{cents}", grouped(whole))
}

#[derive(Template)]
#[template(path = "stocktakes/list.html")]
struct ListPage<'a> {
    visit: &'a Visit,
    stocktakes: Vec<StocktakeSummary>,
    locations: Vec<String>,
    /// The products that were selected in the stock list.
    skus: Vec<String>,
}

pub(super) async fn list(visit: &Visit) -> Outcome {
    let mut locations = files::locations(visit).await?;
    let masters = Masters::of(visit, &locations).await?;
    locations.retain(|location| !masters.locations.values().any(|own| own.contains(location)));
    let chosen = visit.values("location");
    locations.sort_by_key(|location| !chosen.contains(location));
    let stocktakes = visit.fetch(calls::list_stocktakes()).await?.items;
    reply::page("Stocktakes", &ListPage { visit, stocktakes, locations, skus: visit.values("sku") })
}

pub(super) async fn open(visit: &Visit) -> Outcome {
    let new = NewStocktake { location: visit.values("location").pop(), skus: visit.values("sku") };
    let opened = visit.fetch(calls::open_stocktake(&new)).await?;
    let done = Done::new("The stocktake is open. Your team finds it under Count.");
    Ok(done.then(page_of(opened.id, "")).into())
}

#[derive(Template)]
#[template(path = "stocktakes/page.html")]
struct StocktakePage<'a> {
    visit: &'a Visit,
    id: u64,
    /// The name of the list that is shown.
    view: String,
    details: StocktakeDetails,
}

pub(super) async fn page(visit: &Visit) -> Outcome {
    let Input { id, lines, after, .. } = visit.input()?;
    let view = lines.unwrap_or_else(|| "uncounted".into());
    let call =
        calls::get_stocktake(id).query(&StocktakeQuery { lines: Some(view.as_str().into()) });
    let details = visit.fetch(call.query(&Paging { limit: None, cursor: after })).await?;
    reply::page("Stocktake", &StocktakePage { visit, id, view, details })
}

#[derive(Template)]
#[template(path = "stocktakes/question.html")]
struct QuestionPart {
    earlier: Vec<StocktakeLine>,
}

/// Saves a list, or asks "add or replace" for each of its products that has a count.
pub(super) async fn save(visit: &Visit) -> Outcome {
    let Input { id, list, line_times, .. } = visit.input()?;
    let dated = files::dated_lines(&list, &line_times).map(|(dated, _)| dated);
    let mut counts = NewCounts { list: dated.unwrap_or(list), ..NewCounts::default() };
    for (name, choice) in &visit.fields {
        let chosen = if choice == "add" { &mut counts.add } else { &mut counts.replace };
        chosen.extend(name.strip_prefix("choice.").map(String::from));
    }
    let rejection = match visit.fetch(calls::save_counts(id, &counts)).await {
        Ok(saved) => {
            let text = match saved.lines.as_slice() {
                [only] => {
                    format!("{} of {}", grouped(only.counted.unwrap_or(0)), isolated(&only.sku))
                }
                all => counted(all.len(), "product"),
            };
            return Ok(Done::new(format!("Saved: {text}.")).into());
        }
        Err(rejection) if rejection.status == StatusCode::CONFLICT => rejection,
        Err(rejection) => return Err(rejection),
    };
    let call = calls::save_counts(id, &counts).query(&DryRun { dry_run: true });
    let earlier = visit.fetch(call).await?.lines;
    if earlier
        .iter()
        .all(|line| counts.add.contains(&line.sku) || counts.replace.contains(&line.sku))
    {
        return Err(rejection);
    }
    reply::parts(&QuestionPart { earlier })
}

pub(super) async fn clear(visit: &Visit) -> Outcome {
    let Input { id, sku, .. } = visit.input()?;
    visit.call(calls::clear_count(id, &sku)).await?;
    Ok(Done::new(format!("{} is uncounted again.", isolated(&sku))).into())
}

pub(super) async fn apply(visit: &Visit) -> Outcome {
    let Input { id, revision, .. } = visit.input()?;
    let call = calls::apply_stocktake(id).query(&ApplyStocktakeQuery { revision, dry_run: false });
    let imported = visit.fetch(call).await?;
    let left_out = worded_each(&imported.faults, &imported.faults_codes).join("\n");
    if imported.change.is_none() {
        return Err(Rejection::new(format!("No count can be applied.\n{left_out}")));
    }
    let mut text = match &imported.preview {
        Some(preview) if imported.imported > 0 => {
            format!("Applied: {}", sentence(&preview.summary))
        }
        _ => "This stocktake is applied already.".into(),
    };
    if imported.refused > 0 {
        text = format!("{text}\nLeft out: {}.\n{left_out}", counted(imported.refused, "count"));
    }
    Ok(changes::undoable(Done::new(text), imported.change).then(page_of(id, "counted")).into())
}

pub(super) async fn cancel(visit: &Visit) -> Outcome {
    let Input { id, .. } = visit.input()?;
    visit.call(calls::cancel_stocktake(id)).await?;
    Ok(Done::new("The stocktake is cancelled. No stock has changed.")
        .then(page_of(id, "counted"))
        .into())
}
