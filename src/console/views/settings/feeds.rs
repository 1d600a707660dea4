//! The page `settings/feeds`: suppliers and warehouses that send their stock regularly.

use askama::Template;
use serde::Deserialize;

use super::{SecretPart, remove_if_sure};
use crate::filters;
use crate::reply::{self, Done, Outcome, Rejection};
use crate::views::stock::locations;
use crate::visit::Visit;
use client::calls;
use schema::changes::LocationQuery;
use schema::feeds::{FeedDefinition, FeedDetails, FeedOutcome, FeedResult, FeedStatus};
use schema::locations::{LocationChoice, LocationEdit};
use schema::page::ListPage;

#[derive(Template)]
#[template(path = "settings/feeds.html")]
struct FeedsPage<'a> {
    visit: &'a Visit,
    feeds: ListPage<FeedDetails>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Input {
    feed: String,
    url: Option<String>,
    location: Option<String>,
    hours: Option<u16>,
    is_supplier: bool,
    private_redirects: bool,
}

pub(super) async fn page(visit: &Visit) -> Outcome {
    reply::page("Feeds", &FeedsPage { visit, feeds: visit.fetch(calls::list_feeds()).await? })
}

pub(super) async fn add(visit: &Visit) -> Outcome {
    let Input { feed, url, location, hours, is_supplier, private_redirects } = visit.input()?;
    let location = location.as_ref().unwrap_or(&feed).trim();
    if visit.find(calls::get_feed(feed.trim())).await?.is_some() {
        return Err(Rejection::new("This name is taken. Choose another."));
    }
    let is_known = locations::all(visit, false)
        .await?
        .iter()
        .any(|details| details.location.to_lowercase() == location.to_lowercase());
    if is_known && !visit.has("sure") {
        // `Visit::repeat_url` would put the feed's URL, which may have a password, into an address.
        return Err(Rejection::new(
            "This location exists. Name a new one, or tick “Replace the stock”.",
        ));
    }
    let places = LocationQuery { location: Some(location.into()), locations: None };
    let definition = FeedDefinition {
        url,
        every_s: hours.map(|hours| u64::from(hours) * 3600),
        places,
        private_redirects,
        ..FeedDefinition::default()
    };
    let added = visit.fetch(calls::put_feed(feed.trim(), &definition)).await?;
    if is_supplier && !is_known {
        let kind = LocationEdit { kind: LocationChoice::Supplier.into() };
        visit.call(calls::put_location_kind(location, &kind)).await?;
    }
    let Some(path) = added.upload_path else {
        return Ok(Done::new("The feed is added. Its first file is being fetched.").into());
    };
    let secret = visit.public_url() + &path;
    reply::parts(&SecretPart { title: "The address for uploads", secret: &secret })
}

pub(super) async fn fetch(visit: &Visit) -> Outcome {
    let Input { feed, .. } = visit.input()?;
    let FeedResult { status, .. } = visit.fetch(calls::send_feed_file(&feed)).await?;
    let text = match status.known() {
        Some(FeedOutcome::Held) => "The file changes a lot, so it waits for your decision.",
        Some(FeedOutcome::Same) => "The file has not changed.",
        _ => "The file is applied.",
    };
    Ok(Done::new(text).into())
}

pub(super) async fn remove(visit: &Visit) -> Outcome {
    let Input { feed, .. } = visit.input()?;
    remove_if_sure(visit, &format!("feed {feed}"), calls::delete_feed(&feed)).await
}
