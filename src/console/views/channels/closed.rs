//! The banner that every page shows while a shop is closed.

use super::can_close;
use crate::reply::Rejection;
use crate::visit::Visit;
use client::calls;
use schema::attention::AttentionList;
use schema::catalogue::CatalogueQuery;
use schema::channels::ChannelDetails;
use schema::conditions::Code;
use schema::page::Paging;

/// Listings that are named for each cause.
const NAMES_MAX: usize = 3;

/// One shop in the banner.
pub(crate) struct ClosedShop {
    pub(crate) name: String,
    pub(crate) until: Option<String>,
    /// The listings that customers may still buy, in one phrase for each cause.
    pub(crate) on_sale: Vec<String>,
}

pub(crate) async fn shops(
    visit: &Visit,
    list: &AttentionList,
) -> Result<Vec<ClosedShop>, Rejection> {
    let mut closed = Vec::new();
    // Each open page asks every few seconds, so the usual case makes no further call.
    if list.counts.iter().all(|count| count.code != Code::ChannelClosed) {
        return Ok(closed);
    }
    for shop in super::all(visit).await? {
        let Some(closure) = &shop.closed else { continue };
        let (until, on_sale) = (closure.until.clone(), on_sale(visit, &shop).await?);
        closed.push(ClosedShop { name: shop.name, until, on_sale });
    }
    Ok(closed)
}

async fn on_sale(visit: &Visit, shop: &ChannelDetails) -> Result<Vec<String>, Rejection> {
    if !can_close(shop) || shop.paused.is_some() {
        return Ok(vec!["everything that it shows, because it is not updated".into()]);
    }
    let query = CatalogueQuery { backorders: true, ..CatalogueQuery::default() };
    let paging = Paging { limit: Some(NAMES_MAX + 1), cursor: None };
    let at_zero =
        visit.fetch(calls::list_catalogue(&shop.name).query(&query).query(&paging)).await?;
    let at_zero = at_zero.items.into_iter().filter_map(|listing| listing.name.or(listing.sku));
    let of_code = |code: Code| shop.conditions.iter().filter(move |item| item.code == code);
    let unlinked =
        of_code(Code::ClosedButSelling).filter_map(|item| item.parameters.get("products").cloned());
    let refused = of_code(Code::PushRefused).filter_map(|item| item.sku.clone());
    let phrases = [
        phrase(unlinked.collect(), "not linked or not tracked"),
        phrase(refused.collect(), "update refused"),
        phrase(at_zero.collect(), "backorders allowed"),
    ];
    Ok(phrases.into_iter().flatten().collect())
}

fn phrase(mut names: Vec<String>, cause: &str) -> Option<String> {
    let more = if names.len() > NAMES_MAX { ", and more" } else { "" };
    names.truncate(NAMES_MAX);
    (!names.is_empty()).then(|| format!("{}{more} ({cause})", names.join(", ")))
}
