//! The listings of a shop, and their links to SKUs.

use askama::Template;
use serde::Deserialize;

use super::named;
use crate::filters::{self, counted, isolated};
use crate::reply::{self, Done, Outcome, Rejection};
use crate::views::changes;
use crate::visit::Visit;
use client::calls;
use schema::catalogue::{CatalogueListing, CatalogueQuery, Link, LinkStatus, Links, Unlinks};
use schema::channels::ChannelDetails;
use schema::page::{ListPage, Paging};
use schema::problem::RequestOption;

const ROWS: usize = 50;

#[derive(Deserialize)]
struct PageParams {
    /// True for the listings that need nobody too.
    #[serde(default)]
    all: bool,
    #[serde(default)]
    search: String,
    after: Option<String>,
}

#[derive(Template)]
#[template(path = "channels/link.html")]
struct LinkPage<'a> {
    visit: &'a Visit,
    shop: ChannelDetails,
    all: bool,
    search: String,
    listings: ListPage<CatalogueListing>,
}

pub(super) async fn page(visit: &Visit) -> Outcome {
    let (PageParams { all, search, after }, shop) = (visit.input()?, named(visit).await?);
    let query = CatalogueQuery {
        unlinked: !all,
        backorders: false,
        search: Some(search.clone()).filter(|text| !text.is_empty()),
    };
    let listings = listings(visit, &shop.name, &query, after).await?;
    reply::page("Link listings", &LinkPage { visit, shop, all, search, listings })
}

/// The next page of a shop's listings that is not empty, by name.
pub(super) async fn listings(
    visit: &Visit,
    channel: &str,
    query: &CatalogueQuery,
    after: Option<String>,
) -> Result<ListPage<CatalogueListing>, Rejection> {
    let call = calls::list_catalogue(channel).query(query);
    let mut listings = ListPage { items: Vec::new(), next: after };
    // The API looks at a part of a large catalogue for each page.
    loop {
        listings = visit
            .fetch(call.clone().query(&Paging { limit: Some(ROWS), cursor: listings.next }))
            .await?;
        if !listings.items.is_empty() || listings.next.is_none() {
            break;
        }
    }
    listings.items.sort_by(|one: &CatalogueListing, other| one.name.cmp(&other.name));
    Ok(listings)
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Linking {
    /// One listing gets the SKU of the form.
    #[default]
    One,
    /// Each listing with one suggestion gets that.
    Suggested,
    /// Each listing without a suggestion gets a new SKU.
    New,
    /// One listing gets no quantities, and keeps its own.
    Ignore,
    /// The catalogue is read again.
    Read,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct LinkForm {
    channel: String,
    how: Linking,
    id: String,
    sku: String,
    new_skus: bool,
}

pub(super) async fn link(visit: &Visit) -> Outcome {
    let LinkForm { channel, how, id, sku, new_skus } = visit.input()?;
    let links = match how {
        Linking::One if sku.trim().is_empty() => {
            return Err(Rejection::new("Write the SKU that this listing sells."));
        }
        Linking::One => {
            Links { links: vec![Link { id, sku: sku.clone() }], suggested: false, new_skus }
        }
        Linking::Suggested => Links { suggested: true, ..Links::default() },
        Linking::New => Links { new_skus: true, ..Links::default() },
        Linking::Ignore => {
            let unlinks = Unlinks { ids: vec![id], abandon: true };
            visit.call(calls::unlink_listings(&channel, &unlinks)).await?;
            return Ok(Done::new(
                "The listing keeps its own quantity. You can link it under “All listings”.",
            )
            .into());
        }
        Linking::Read => {
            visit.call(calls::read_catalogue(&channel)).await?;
            return Ok(Done::new("The shop's products are being read.").into());
        }
    };
    let linked = visit.fetch(calls::link_listings(&channel, Some(&links))).await;
    let linked = linked.map_err(|rejection| {
        if rejection.options.contains(&RequestOption::NewSkus) {
            rejection.offer("Create unknown SKUs", visit.repeat_url("new_skus"))
        } else {
            rejection
        }
    })?;
    let text = match how {
        Linking::One => format!("The listing sells {} now.", isolated(&sku)),
        Linking::New if linked.rows == 0 => {
            let reason = "No SKU was created. That needs a listing with its own SKU in the shop, and without a suggestion. \
                       Give these listings SKUs in the shop, or write one beside each of them here.";
            return Err(Rejection::new(reason));
        }
        Linking::Suggested if linked.rows == 0 => {
            let reason = "No listing has a clear suggestion. Choose a product beside each listing.";
            return Err(Rejection::new(reason));
        }
        _ => format!("Linked: {}.", counted(linked.rows, "listing")),
    };
    Ok(changes::undoable(Done::new(text), linked.change).into())
}
