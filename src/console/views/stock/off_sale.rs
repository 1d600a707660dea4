//! The pages of all units that are off sale and of all open questions, and the answers for a selection of them.

use std::collections::BTreeMap;

use askama::Template;
use serde::Deserialize;

use super::ROWS;
use crate::filters::{self, address, counted};
use crate::reply::{self, Done, Outcome, Rejection};
use crate::views::changes::undoable;
use crate::views::channels;
use crate::visit::Visit;
use client::calls;
use schema::channels::{DriftDetails, DriftFilter, DriftsDecision, PushRequest};
use schema::page::{ListPage, Paging};
use schema::stock::{SkuFilters, StockCondition, StockDetails};

/// The reasons why an answer leaves out selected rows.
const SKIPPED: &str = "have changed, were already answered, or each needs an answer of its own";

#[derive(Template)]
#[template(path = "stock/off_sale_list.html")]
struct OffSalePage<'a> {
    visit: &'a Visit,
    skus: ListPage<StockDetails>,
    is_later: bool,
    may_accept: bool,
}

pub(super) async fn page(visit: &Visit) -> Outcome {
    let filters = SkuFilters {
        only: Some(StockCondition::OffSale.into()),
        cursor: visit.values("after").pop(),
        limit: Some(ROWS),
        ..SkuFilters::default()
    };
    let skus = visit.fetch(calls::list_stock().query(&filters)).await?;
    let mut drifts = skus.items.iter().flat_map(|stock| &stock.drifts);
    let may_accept = drifts.any(|drift| drift.withheld > 0 && drift.if_accepted.is_some());
    let is_later = filters.cursor.is_some();
    reply::page("Off sale", &OffSalePage { visit, skus, is_later, may_accept })
}

#[derive(Template)]
#[template(path = "stock/questions.html")]
struct QuestionsPage<'a> {
    visit: &'a Visit,
    drifts: Vec<DriftDetails>,
    has_more: bool,
    may_accept: bool,
}

/// Lists the oldest questions of each shop. In one list for all channels, an ERP's differences could displace them.
pub(super) async fn questions(visit: &Visit) -> Outcome {
    let (mut drifts, mut has_more) = (Vec::<DriftDetails>::new(), false);
    for shop in channels::all(visit).await? {
        let call = calls::list_drifts()
            .query(&DriftFilter { channel: Some(shop.name) })
            .query(&Paging { limit: Some(ROWS), cursor: None });
        let ListPage { mut items, next } = visit.fetch(call).await?;
        items.retain(|drift| drift.location.is_none());
        has_more |= next.is_some() && !items.is_empty();
        drifts.extend(items);
    }
    let may_accept = drifts.iter().any(|drift| drift.if_accepted.is_some());
    reply::page("Questions", &QuestionsPage { visit, drifts, has_more, may_accept })
}

/// The result of an answer about a shop's quantity.
pub(in crate::views) const fn answered(accept: bool) -> &'static str {
    if accept { "The shop's number is counted." } else { "Your stock stays as it is." }
}

/// Answers the selected questions, with one change for each shop. "My stock is right" also releases the selected units.
pub(super) async fn decide(visit: &Visit) -> Outcome {
    #[derive(Deserialize)]
    struct Input {
        accept: bool,
    }
    let Input { accept } = visit.input()?;
    let (drifts, waits) = (visit.values("drift"), visit.values("release"));
    let mut by_shop = BTreeMap::<&str, Vec<u64>>::new();
    for (id, shop) in drifts.iter().filter_map(|value| value.split_once(' ')) {
        by_shop.entry(shop).or_default().extend(id.parse::<u64>().ok());
    }
    let releases = if accept { BTreeMap::new() } else { latest_times(&waits) };
    if by_shop.is_empty() && releases.is_empty() {
        let what = if accept { "question" } else { "row" };
        return Err(Rejection::new(format!("Select at least one {what}.")));
    }
    let (mut changes, mut lines) = (Vec::new(), vec![answered(accept).to_string()]);
    let mut answers = 0_u64;
    for (shop, ids) in by_shop {
        let through = ids.iter().max().copied().unwrap_or_default().to_string();
        let only = Some(ids.iter().map(ToString::to_string).collect());
        let call = calls::decide_drifts(shop, &DriftsDecision { through, accept, only });
        if let Some(change) = visit.fetch(call).await?.change {
            answers += visit.fetch(calls::get_change(&change.to_string())).await?.rows;
            changes.push(change);
        }
    }
    if !drifts.is_empty() {
        lines.push(format!("Answered: {answers} of {}.", counted(drifts.len(), "question")));
    }
    if usize::try_from(answers).is_ok_and(|answers| answers < drifts.len()) {
        lines.push(format!("The others {SKIPPED}."));
    }
    for ((shop, sku), through) in releases {
        let call = calls::push_channel(shop, &PushRequest::release(sku, through));
        changes.extend(visit.fetch(call).await?.change);
    }
    if accept && !waits.is_empty() {
        lines.push("Units that wait for an order stay off sale.".into());
    }
    let done = Done::new(lines.join(" "));
    match changes[..] {
        // A refusal would leave outdated rows on the page.
        [] => Ok(Done::new(format!("Nothing was decided. The selected rows {SKIPPED}.")).into()),
        [change] => Ok(undoable(done, Some(change)).into()),
        _ => {
            let ids: Vec<_> = changes.iter().map(ToString::to_string).collect();
            Ok(done.undo(address("stock/off-sale/undo", &[("changes", &ids.join(","))])).into())
        }
    }
}

/// The latest selected time of each shop and SKU. A release includes the earlier units. Each value is `TIME SHOP SKU`.
fn latest_times(selected: &[String]) -> BTreeMap<(&str, &str), &str> {
    let mut latest = BTreeMap::new();
    for value in selected {
        if let Some((time, rest)) = value.split_once(' ')
            && let Some(listing) = rest.split_once(' ')
        {
            // Times in the API's format sort as text.
            let through = latest.entry(listing).or_insert(time);
            *through = time.max(*through);
        }
    }
    latest
}

/// Undoes the changes of one decision, the last one first.
pub(super) async fn undo(visit: &Visit) -> Outcome {
    let changes = visit.values("changes").pop().unwrap_or_default();
    let mut retained = 0;
    for id in changes.rsplit(',') {
        let undone = visit.fetch(calls::undo_change(id)).await?;
        retained += undone.change.undo.map_or(0, |undo| undo.kept);
    }
    let rest = (retained > 0).then(|| format!(" Not undone: {}.", counted(retained, "row")));
    Ok(Done::new(format!("Undone: your answers.{}", rest.unwrap_or_default())).into())
}

#[cfg(test)]
mod tests {
    // A release through the earlier time would leave selected units off sale, and a SKU may contain spaces.
    #[test]
    fn a_release_goes_through_the_latest_selected_time() {
        let selected = ["T2 woo MUG blue", "T1 woo MUG blue", "T1 ebay MUG blue"].map(String::from);
        let latest = Vec::from_iter(super::latest_times(&selected));
        assert_eq!(latest, [(("ebay", "MUG blue"), "T1"), (("woo", "MUG blue"), "T2")]);
    }
}
