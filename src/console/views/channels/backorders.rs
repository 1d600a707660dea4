//! The listings of a shop that keep selling at 0, and whether that is intended.

use askama::Template;
use serde::Deserialize;

use super::{link, named};
use crate::filters;
use crate::reply::{self, Done, Outcome};
use crate::visit::Visit;
use client::calls;
use schema::OpenEnum;
use schema::catalogue::{BackorderAnswer, BackorderIntent, CatalogueListing, CatalogueQuery};
use schema::page::ListPage;

#[derive(Template)]
#[template(path = "channels/backorders.html")]
struct BackordersPage {
    channel: String,
    /// The answer for the whole shop.
    of_shop: &'static str,
    listings: ListPage<CatalogueListing>,
    may_write: bool,
}

fn label(intent: Option<&OpenEnum<BackorderIntent>>) -> &'static str {
    match intent.and_then(OpenEnum::known) {
        Some(BackorderIntent::Intended) => "Intended",
        Some(BackorderIntent::Unintended) => "Not intended",
        Some(BackorderIntent::Undecided) | None => "Not answered",
    }
}

impl BackordersPage {
    fn answer_of(listing: &CatalogueListing) -> &'static str {
        label(listing.backorders.as_ref())
    }
}

pub(super) async fn page(visit: &Visit) -> Outcome {
    let shop = named(visit).await?;
    let query = CatalogueQuery { backorders: true, ..CatalogueQuery::default() };
    let listings = link::listings(visit, &shop.name, &query, visit.values("after").pop()).await?;
    let of_shop = label(shop.catalogue.and_then(|details| details.backorders).as_ref());
    reply::page(
        "Backorders",
        &BackordersPage { channel: shop.name, of_shop, listings, may_write: visit.may_write() },
    )
}

pub(super) async fn answer(visit: &Visit) -> Outcome {
    #[derive(Deserialize)]
    struct Input {
        channel: String,
        id: Option<String>,
        answer: OpenEnum<BackorderIntent>,
    }
    let Input { channel, id, answer } = visit.input()?;
    let done = Done::new(match answer.known() {
        Some(BackorderIntent::Intended) => "Saved. These sales below 0 count as backorders.",
        Some(BackorderIntent::Unintended) => "Saved. Now switch backorders off in the shop.",
        Some(BackorderIntent::Undecided) | None => "The answer is cleared.",
    });
    let answer = BackorderAnswer { ids: id.map(|id| vec![id]), answer };
    visit.call(calls::answer_backorders(&channel, &answer)).await?;
    Ok(done.into())
}
