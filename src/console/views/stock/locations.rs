//! The page `stock/locations`: the kind of each location.

use askama::Template;
use serde::Deserialize;

use crate::filters::{self, isolated};
use crate::reply::{self, Done, Outcome, Rejection};
use crate::views::channels;
use crate::visit::Visit;
use client::calls;
use schema::OpenEnum;
use schema::locations::{
    LocationChoice, LocationDetails, LocationEdit, LocationRole, LocationType, LocationsQuery,
};

/// The kinds that a person can set, with their labels.
const CHOICES: [(&str, &str); 4] = [
    ("automatic", "Automatic"),
    ("own", "Own stock"),
    ("supplier", "Supplier"),
    ("not_for_sale", "Not for sale"),
];

#[derive(Template)]
#[template(path = "stock/locations.html")]
struct LocationsPage<'a> {
    visit: &'a Visit,
    locations: Vec<LocationDetails>,
}

impl LocationsPage<'_> {
    fn is_chosen(location: &LocationDetails, choice: &str) -> bool {
        choice == if location.is_set { location.role.kind.name() } else { "automatic" }
    }
}

/// The kind of a location, in a merchant's words.
pub(super) fn label(role: &LocationRole) -> String {
    let manager = role.channel.as_ref().or(role.feed.as_ref());
    match (role.kind.known(), manager) {
        (Some(LocationType::Own), _) => "Own stock".into(),
        (Some(LocationType::Supplier), _) => "Supplier".into(),
        (Some(LocationType::NotForSale), _) => "Not for sale".into(),
        (_, Some(manager)) => format!("Managed by {manager}"),
        (_, None) => role.kind.to_string(),
    }
}

pub(in crate::views) async fn all(
    visit: &Visit,
    brief: bool,
) -> Result<Vec<LocationDetails>, Rejection> {
    Ok(visit.fetch(calls::list_location_kinds().query(&LocationsQuery { brief })).await?.items)
}

pub(super) async fn page(visit: &Visit) -> Outcome {
    let (mut locations, shops) = (all(visit, false).await?, channels::in_use(visit).await?);
    for location in &mut locations {
        location.shops.retain(|name| shops.iter().any(|shop| shop.name == *name));
    }
    reply::page("Locations", &LocationsPage { visit, locations })
}

pub(super) async fn set_kind(visit: &Visit) -> Outcome {
    #[derive(Deserialize)]
    struct Input {
        location: String,
        kind: OpenEnum<LocationChoice>,
    }
    let Input { location, kind } = visit.input()?;
    let location = Some(location).filter(|name| !name.trim().is_empty());
    let location = location.ok_or_else(|| Rejection::new("Enter the name of the location."))?;
    visit.call(calls::put_location_kind(&location, &LocationEdit { kind })).await?;
    Ok(Done::new(format!("The location {} is saved.", isolated(&location))).into())
}
