//! The edits in a shop's admin: their treatment, and those that wait for a decision.

use askama::Template;
use serde::Deserialize;

use super::named;
use crate::filters::{self, address, counted};
use crate::reply::{self, Done, Outcome, Rejection};
use crate::visit::Visit;
use client::calls;
use model::channels::{DecidedDrifts, DriftDetails, DriftFilter, DriftsDecision};
use model::manage::ChannelEdit;
use model::page::{ListPage, PAGE_MAX, Paging};

#[derive(Template)]
#[template(path = "channels/edits.html")]
struct EditsPage {
    channel: String,
    edits: String,
    drifts: ListPage<DriftDetails>,
    may_write: bool,
}

pub(super) async fn page(visit: &Visit) -> Outcome {
    let shop = named(visit).await?;
    let call = calls::list_drifts()
        .query(&DriftFilter { channel: Some(shop.name.clone()) })
        .query(&Paging { limit: Some(PAGE_MAX), cursor: None });
    let (drifts, may_write) = (visit.fetch(call).await?, visit.may_write());
    let edits = shop.definition.edits.unwrap_or_default().to_string();
    reply::page("Edits", &EditsPage { channel: shop.name, edits, drifts, may_write })
}

pub(super) async fn choose(visit: &Visit) -> Outcome {
    let shop = named(visit).await?;
    let edits = visit.values("set.edits").pop().unwrap_or_default();
    let edit = ChannelEdit { edits: Some(edits.as_str().into()), ..ChannelEdit::default() };
    visit.call(calls::edit_channel(&shop.name, &edit)).await?;
    let before = shop.definition.edits.unwrap_or_default();
    let undo = address("channels/edits", &[("channel", &shop.name), ("set.edits", before.name())]);
    Ok(Done::new(format!("Saved. This applies to the next edits in {}.", shop.name))
        .undo(undo)
        .into())
}

pub(super) async fn decide(visit: &Visit) -> Outcome {
    #[derive(Deserialize)]
    struct Input {
        channel: String,
        through: String,
        accept: bool,
        /// The number of edits that the page showed.
        rows: usize,
    }
    let Input { channel, through, accept, rows } = visit.input()?;
    let selected = visit.values("drift");
    if selected.is_empty() {
        return Err(Rejection::new("Select at least one edit."));
    }
    // A whole page, such as that of an import, becomes one change with one undo.
    let only = (selected.len() != rows).then_some(selected);
    let call = calls::decide_drifts(&channel, &DriftsDecision { through, accept, only });
    let DecidedDrifts { left, change, changes, warning } = visit.fetch(call).await?;
    let done =
        if changes.is_empty() { "The stock stays as it is." } else { "The edits are recorded." };
    let left = (left > 0).then(|| format!(" Still to decide: {}.", counted(left, "edit")));
    let done = Done::new(format!("{done}{}", left.unwrap_or_default())).warn(warning);
    Ok(crate::views::changes::undoable(done, change).into())
}
