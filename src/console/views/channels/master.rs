//! An ERP as the master of its stock: the links to its pages, and the differences from its quantities.

use std::collections::BTreeMap;

use askama::Template;
use axum::response::{IntoResponse, Redirect};
use serde::Deserialize;

use super::Named;
use crate::filters;
use crate::reply::{self, Done, Outcome, Rejection, Reply};
use crate::visit::Visit;
use client::calls;
use schema::channels::{DriftDetails, DriftFilter, DriftsDecision, ErpPageQuery, StockDifference};
use schema::page::{ListPage, PAGE_MAX, Paging};

/// The masters of the locations that a form offers.
pub(in crate::views) struct Masters {
    /// The locations of each ERP.
    pub(in crate::views) locations: BTreeMap<String, Vec<String>>,
    /// True if the form has no other location.
    pub(in crate::views) has_all: bool,
}

impl Masters {
    pub(in crate::views) async fn of(visit: &Visit, offered: &[String]) -> Result<Self, Rejection> {
        let mut locations = BTreeMap::<String, Vec<String>>::new();
        for details in crate::views::stock::locations::all(visit, true).await? {
            if offered.contains(&details.location)
                && let Some(name) = details.role.channel
            {
                let channel = visit.find(calls::get_channel(&name)).await?;
                if channel.and_then(|channel| channel.erp).is_some_and(|erp| erp.master) {
                    locations.entry(name).or_default().push(details.location);
                }
            }
        }
        let has_all = !offered.is_empty() && locations.values().flatten().count() == offered.len();
        Ok(Self { locations, has_all })
    }
}

/// Leads to a document or a product in the ERP.
pub(super) async fn open(visit: &Visit) -> Outcome {
    let (Named { channel }, query) = (visit.input()?, visit.input::<ErpPageQuery>()?);
    let page = visit.fetch(calls::get_erp_page(&channel).query(&query)).await?;
    Ok(Reply::File(Redirect::to(&page.url).into_response()))
}

#[derive(Template)]
#[template(path = "channels/differences.html")]
struct DifferencesPage {
    channel: String,
    /// The drifts of the levels that follow the ERP.
    drifts: ListPage<DriftDetails>,
    differences: ListPage<StockDifference>,
    may_write: bool,
}

pub(super) async fn differences(visit: &Visit) -> Outcome {
    #[derive(Deserialize)]
    struct Input {
        channel: String,
        /// The cursors of the drifts and of the differences.
        newer: Option<String>,
        after: Option<String>,
    }
    let Input { channel, newer, after } = visit.input()?;
    let paging = |cursor| Paging { limit: Some(PAGE_MAX), cursor };
    let call = calls::list_drifts().query(&DriftFilter { channel: Some(channel.clone()) });
    let mut drifts = visit.fetch(call.query(&paging(newer))).await?;
    drifts.items.retain(|drift| drift.followed);
    let differences = visit.fetch(calls::list_differences(&channel).query(&paging(after))).await?;
    let may_write = visit.may_write();
    reply::page("Differences", &DifferencesPage { channel, drifts, differences, may_write })
}

pub(super) async fn decide(visit: &Visit) -> Outcome {
    #[derive(Deserialize)]
    struct Input {
        channel: String,
        through: String,
        accept: bool,
    }
    let Input { channel, through, accept } = visit.input()?;
    let selected = visit.values("drift");
    if selected.is_empty() {
        return Err(Rejection::new("Select at least one product."));
    }
    let decision = DriftsDecision { through, accept, only: Some(selected) };
    visit.call(calls::decide_drifts(&channel, &decision)).await?;
    let verdict = if accept { "accepted" } else { "rejected" };
    Ok(Done::new(format!("The quantities of {channel} are {verdict}.")).into())
}
