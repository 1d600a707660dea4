//! The page `channels/places`: the stock location of each location of a shop, or warehouse of an ERP.

use std::collections::BTreeSet;

use askama::Template;
use connectors::kind::{ChannelKind, Role};
use serde::Deserialize;

use super::named;
use crate::filters::{self, isolated};
use crate::reply::{self, Done, Outcome, Refusal};
use crate::views::files;
use crate::visit::Visit;
use client::ApiCall;
use model::channels::{ChannelDetails, ChannelPlaces, PlaceListed, PlacesQuery};
use model::conditions::Code;
use model::connect::{ConnectRequest, ConnectStage, ConnectionDetails};
use model::locations::{LocationChoice, LocationEdit};

#[derive(Template)]
#[template(path = "channels/places.html")]
struct PlacesPage<'a> {
    visit: &'a Visit,
    shop: ChannelDetails,
    places: Vec<PlaceListed>,
    /// Why the shop has not listed its locations.
    failure: Option<String>,
    /// True for an ERP whose locations are mapped in a config file.
    is_in_file: bool,
    locations: Vec<String>,
}

impl PlacesPage<'_> {
    /// Returns true for the channel's default location, whose mapping is fixed.
    fn is_default(&self, place: &PlaceListed) -> bool {
        self.shop.definition.settings.get("location_id") == Some(&place.id)
    }

    fn sources(&self, place: &PlaceListed) -> Option<String> {
        if self.is_default(place) && self.shop.erp.is_none() {
            return Some(self.shop.definition.sources().join(" + "));
        }
        let sum = self.shop.places_sell_from.get(&place.id);
        sum.map(|sum| sum.join(" + ")).or_else(|| place.location.clone())
    }

    /// The locations that can be mapped, with the unmapped ones first.
    fn choices(&self) -> Vec<&PlaceListed> {
        let mut choices: Vec<_> = self.places.iter().filter(|of| !self.is_default(of)).collect();
        choices.sort_by_key(|place| place.location.is_some());
        choices
    }
}

pub(super) fn are_listed(kind: &str) -> bool {
    ChannelKind::named(kind).is_some_and(|kind| kind.lists_places)
}

pub(super) async fn page(visit: &Visit) -> Outcome {
    let shop = named(visit).await?;
    let path = |last| ApiCall::get(&["v1", "channels", &shop.name, last]);
    let query = PlacesQuery { listed: are_listed(&shop.definition.kind) };
    let (listed, failure) = match visit.fetch(path("places").query(&query)).await {
        Ok(ChannelPlaces { listed, .. }) => (listed.unwrap_or_default(), None),
        Err(refusal) => (Vec::new(), Some(refusal.text)),
    };
    let (is_in_file, locations) = if shop.erp.is_some() {
        let connection = visit.find::<ConnectionDetails>(path("connection")).await?;
        (connection.is_none(), files::locations(visit).await?)
    } else {
        (false, files::sources(visit).await?)
    };
    let places = rows(&shop, listed);
    reply::page("Locations", &PlacesPage { visit, shop, places, failure, is_in_file, locations })
}

/// The locations that are active, mapped or named by an order. An ERP's shelves count with their parent.
fn rows(shop: &ChannelDetails, mut places: Vec<PlaceListed>) -> Vec<PlaceListed> {
    let unknown = shop.conditions.iter().filter(|item| item.code == Code::PlaceUnknown);
    let mut used: BTreeSet<&String> =
        unknown.filter_map(|item| item.parameters.get("place")).chain(shop.places.keys()).collect();
    let names: BTreeSet<String> = places.iter().map(|place| place.name.clone()).collect();
    places.retain(|place| {
        let is_shelf = shop.erp.is_some()
            && place.name.rsplit_once('/').is_some_and(|(parent, _)| names.contains(parent));
        used.remove(&place.id)
            || place.location.is_some()
            || place.active != Some(false) && !is_shelf
    });
    places.extend(used.into_iter().map(|id| PlaceListed {
        id: id.clone(),
        name: format!("Location {}", id.rsplit('/').next().unwrap_or(id)),
        active: None,
        location: shop.places.get(id).cloned().flatten(),
    }));
    places
}

#[derive(Deserialize)]
struct MappingForm {
    place: String,
    /// None removes the mapping.
    location: Option<String>,
    /// A location to create, which is used instead of `location`.
    new: Option<String>,
}

pub(super) async fn map(visit: &Visit) -> Outcome {
    let (shop, MappingForm { place, location, new }) = (named(visit).await?, visit.input()?);
    let new = new.map(|name| name.trim().to_owned()).filter(|name| !name.is_empty());
    let known = crate::views::stock::locations::all(visit, true).await?;
    let existing = |name: &String| {
        known.iter().map(|of| &of.location).find(|of| of.to_lowercase() == name.to_lowercase())
    };
    let typed = new.as_ref().map(|name| existing(name).unwrap_or(name).clone());
    let location = typed.or(location).filter(|name| !name.is_empty());
    let role = ChannelKind::named(&shop.definition.kind).map(|kind| kind.role);
    let effect = if let Some(Role::Erp { locations_key }) = role {
        map_warehouse(visit, &shop.name, format!("{locations_key}.{place}"), location).await?
    } else {
        let effect = format!(
            "New orders there take stock from {}.",
            isolated(&location.clone().unwrap_or_else(|| shop.definition.sources().join(" + ")))
        );
        let places = ChannelPlaces { places: [(place, location)].into(), ..Default::default() };
        visit.call(ApiCall::put(&["v1", "channels", &shop.name, "places"]).body(&places)).await?;
        effect
    };
    if let Some(name) = new.filter(|name| existing(name).is_none()) {
        let edit = LocationEdit { kind: LocationChoice::Own.into() };
        visit.call(ApiCall::put(&["v1", "location-kinds", &name]).body(&edit)).await?;
    }
    Ok(Done::new(format!("Saved. {effect}")).into())
}

/// Sets the `key` of an ERP's warehouse, and starts its opening count. Returns the effect for the merchant.
async fn map_warehouse(
    visit: &Visit,
    erp: &str,
    key: String,
    location: Option<String>,
) -> Result<String, Refusal> {
    let path = |last| ["v1", "channels", erp, last];
    let before: ConnectionDetails = visit.fetch(ApiCall::get(&path("connection"))).await?;
    let is_counted = before.steps.iter().any(|of| of.step == ConnectStage::Opening && of.done);
    let former = before.settings.get(&key).filter(|former| Some(*former) != location.as_ref());
    if let Some(former) = former.filter(|_| is_counted && !visit.has("confirmed")) {
        let why = format!(
            "The stock of this warehouse is recorded at {}, and stays on sale there. Count that location \
             afterwards, or you may oversell.",
            isolated(former)
        );
        return Err(Refusal::new(why).offer("Change it anyway", visit.again("confirmed")));
    }
    let settings = [(key, location.clone().unwrap_or_default())].into();
    let request = ConnectRequest { kind: None, settings, linking: None };
    visit.call(ApiCall::put(&path("connection")).body(&request)).await?;
    let Some(location) = location else { return Ok("This warehouse is not read.".into()) };
    if is_counted && let Err(refusal) = visit.call(ApiCall::post(&path("count"))).await {
        return Ok(format!("Its quantities cannot be imported.\n{}", refusal.text));
    }
    Ok(format!(
        "This warehouse's stock counts at {}, for each shop that sells from there.",
        isolated(&location)
    ))
}
