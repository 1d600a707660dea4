//! The edits in a shop's admin: who decides on them, and those that wait for a decision.

use askama::Template;

use super::named;
use crate::filters::{self, address};
use crate::reply::{self, Done, Outcome, Rejection};
use crate::views::stock::locations;
use crate::visit::Visit;
use client::calls;
use schema::channels::{ChannelDetails, DriftDetails, DriftFilter};
use schema::manage::ChannelEdit;
use schema::page::{ListPage, PAGE_MAX, Paging};

#[derive(Template)]
#[template(path = "channels/edits.html")]
struct EditsPage<'a> {
    visit: &'a Visit,
    channel: String,
    edits: String,
    masters: Vec<String>,
    drifts: ListPage<DriftDetails>,
    may_accept: bool,
}

pub(super) async fn page(visit: &Visit) -> Outcome {
    let shop = named(visit).await?;
    let call = calls::list_drifts()
        .query(&DriftFilter { channel: Some(shop.name.clone()) })
        .query(&Paging { limit: Some(PAGE_MAX), cursor: None });
    let (drifts, masters) = (visit.fetch(call).await?, masters(visit, &shop).await?);
    let may_accept = drifts.items.iter().any(|drift| drift.if_accepted.is_some());
    let edits = shop.definition.edits.unwrap_or_default().to_string();
    let page = EditsPage { visit, channel: shop.name, edits, masters, drifts, may_accept };
    reply::page("Edits", &page)
}

/// The systems that report a shop's stock. Empty if any of its locations has none.
async fn masters(visit: &Visit, shop: &ChannelDetails) -> Result<Vec<String>, Rejection> {
    let mut sold = locations::all(visit, true).await?;
    sold.retain(|location| location.shops.contains(&shop.name));
    let managers = sold.into_iter().map(|location| location.role.channel.or(location.role.feed));
    let mut masters = managers.collect::<Option<Vec<_>>>().unwrap_or_default();
    // An ERP that gets quantities follows the stock here.
    let channels = super::all(visit).await?;
    let mut followers = channels.iter().filter(|erp| erp.erp.is_some() && erp.definition.pushes);
    if followers.any(|erp| masters.contains(&erp.name)) {
        return Ok(Vec::new());
    }
    masters.sort_unstable();
    masters.dedup();
    Ok(masters)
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
