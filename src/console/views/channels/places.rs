//! The page `channels/places`: the stock location of each location of a shop, or warehouse of an ERP.

use std::collections::BTreeSet;

use askama::Template;
use connectors::kind::{ChannelKind, Role};
use serde::Deserialize;

use super::named;
use crate::filters::{self, isolated};
use crate::reply::{self, Done, Outcome, Rejection};
use crate::views::files;
use crate::visit::Visit;
use client::calls;
use schema::channels::{ChannelDetails, ChannelPlaces, PlaceListed, PlacesQuery};
use schema::conditions::Code;
use schema::connect::{ConnectRequest, ConnectStage};
use schema::locations::{LocationChoice, LocationEdit};

const NO_LOCATION: &str = "Choose one of your locations, or name a new one.";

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

    /// Marks the location that an alert is about. Only this page has the shop's name for it.
    fn warning(&self, place: &PlaceListed) -> Option<&'static str> {
        let mut items = self.shop.conditions.iter();
        let item = items.find(|item| item.parameters.get("place") == Some(&place.id))?;
        Some(if item.code == Code::PlaceUnknown { "has orders" } else { "no longer updated" })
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
        let mut choices: Vec<_> =
            self.places.iter().filter(|listed| !self.is_default(listed)).collect();
        choices.sort_by_key(|place| place.location.is_some());
        choices
    }
}

pub(super) fn are_listed(kind: &str) -> bool {
    ChannelKind::named(kind).is_some_and(|kind| kind.lists_places)
}

pub(super) async fn page(visit: &Visit) -> Outcome {
    let shop = named(visit).await?;
    let query = PlacesQuery { listed: are_listed(&shop.definition.kind) };
    let (listed, failure) = match visit.fetch(calls::get_places(&shop.name).query(&query)).await {
        Ok(ChannelPlaces { listed, .. }) => (listed.unwrap_or_default(), None),
        Err(rejection) => (Vec::new(), Some(rejection.text)),
    };
    let (is_in_file, locations) = if shop.erp.is_some() {
        let connection = visit.find(calls::get_connection(&shop.name)).await?;
        (connection.is_none(), files::locations(visit).await?)
    } else {
        (false, files::sources(visit).await?)
    };
    let places = rows(&shop, listed);
    reply::page("Locations", &PlacesPage { visit, shop, places, failure, is_in_file, locations })
}

/// The locations that are active, mapped or named by an alert. An ERP's shelves count with their parent.
fn rows(shop: &ChannelDetails, mut places: Vec<PlaceListed>) -> Vec<PlaceListed> {
    let alerted = shop.conditions.iter().filter_map(|item| item.parameters.get("place"));
    let mut used: BTreeSet<&String> = alerted.chain(shop.places.keys()).collect();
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
    location: Option<String>,
    /// A location to create, which is used instead of `location`.
    new: Option<String>,
    /// True to remove the mapping of a warehouse.
    #[serde(default)]
    remove: bool,
}

impl MappingForm {
    fn new_location(&self) -> Option<&str> {
        self.new.as_deref().map(str::trim).filter(|name| !name.is_empty())
    }

    /// The chosen location. Creates it if it is new.
    async fn chosen(&self, visit: &Visit) -> Result<String, Rejection> {
        let Some(name) = self.new_location() else {
            return self.location.clone().ok_or_else(|| Rejection::new(NO_LOCATION));
        };
        let mut locations = crate::views::stock::locations::all(visit, true).await?.into_iter();
        if let Some(same) =
            locations.find(|details| details.location.to_lowercase() == name.to_lowercase())
        {
            return Ok(same.location);
        }
        let edit = LocationEdit { kind: LocationChoice::Own.into() };
        visit.call(calls::put_location_kind(name, &edit)).await?;
        Ok(name.into())
    }
}

pub(super) async fn map(visit: &Visit) -> Outcome {
    let (shop, form) = (named(visit).await?, visit.input::<MappingForm>()?);
    let role = ChannelKind::named(&shop.definition.kind).map(|kind| kind.role);
    if let Some(Role::Erp { locations_key }) = role {
        let key = format!("{locations_key}.{}", form.place);
        return map_warehouse(visit, &shop.name, key, &form).await;
    }
    let location = form.chosen(visit).await?;
    let done = Done::new(format!("New orders there take stock from {}.", isolated(&location)));
    let places =
        ChannelPlaces { places: [(form.place, Some(location))].into(), ..Default::default() };
    visit.call(calls::put_places(&shop.name, &places)).await?;
    Ok(done.into())
}

/// Sets the `key` of an ERP's warehouse, and resynchronises. A count alone would miss the warehouse's open orders.
async fn map_warehouse(visit: &Visit, erp: &str, key: String, form: &MappingForm) -> Outcome {
    let before = visit.fetch(calls::get_connection(erp)).await?;
    if before.steps.iter().any(|step| step.step == ConnectStage::Opening && !step.done) {
        return Err(Rejection::new(format!(
            "Choose the opening count first, in the connection of {erp}."
        )));
    } else if !form.remove && form.location.is_none() && form.new_location().is_none() {
        return Err(Rejection::new(NO_LOCATION));
    } else if !visit.has("confirmed") {
        let left = before.settings.get(&key).map(|previous| {
            format!(
                "\nThis warehouse's stock may also stay on sale at {}: count there afterwards.",
                isolated(previous)
            )
        });
        let reason = format!(
            "The quantities of {erp} will replace yours at all its locations. Make sure that it has all shipments \
             of your shops.{}",
            left.unwrap_or_default()
        );
        return Err(Rejection::new(reason).offer("Save and import", visit.repeat_url("confirmed")));
    }
    let location = if form.remove { String::new() } else { form.chosen(visit).await? };
    let request = ConnectRequest { kind: None, settings: [(key, location)].into(), linking: None };
    visit.call(calls::connect_channel(erp, &request)).await?;
    visit.call(calls::resync_channel(erp)).await.map_err(|mut rejection| {
        rejection.text.insert_str(
            0,
            "The mapping is saved, but the import has not started. Save it again.\n",
        );
        rejection
    })?;
    Ok(Done::new(format!("Saved. The orders and stock of {erp} arrive within a few minutes."))
        .into())
}
