//! `/v1/channels/{channel}/places`: the ledger's locations of a channel's places.

use std::collections::BTreeMap;

use axum::extract::State;
use state::Command;
use state::channel::Definition;
use state::limits::{NAME_LEN_MAX, PLACES_MAX};

use connectors::kind::IdOf;
use connectors::places::ListedPlace;
use context::http::extract::{Json, Path, Query};
use context::{AdminApi, Problem};
use inventory::stock::locations;
use inventory::stock::locations::{PREVIOUS_KEYS, previous_places};
use inventory::stock::skus::prefixed_id;
use schema::channels::{ChannelPlaces, PlaceListed, PlacesQuery};

/// Keeps the [`previous_places`] in a definition that replaces `old`.
pub(super) fn keep_previous(old: &Definition, new: &mut Definition) {
    let own = new.settings.get("location_id");
    let own = own.map(|place| prefixed_id(&new.kind, IdOf::Place, place));
    let places = previous_places(old).filter(|place| Some(*place) != own.as_deref());
    new.settings.extend(
        PREVIOUS_KEYS.into_iter().zip(places).map(|(key, place)| (key.into(), place.into())),
    );
}

/// The locations of a channel's places. On request, also the places that the channel lists.
#[utoipa::path(get, path = "/v1/channels/{channel}/places", operation_id = "get_places",
    tag = "channels", params(("channel" = String, Path), PlacesQuery),
    responses((status = 200, body = ChannelPlaces), (status = 404, body = Problem),
        (status = 409, body = Problem)))]
pub(crate) async fn get(
    State(admin): State<AdminApi>,
    Path(channel): Path<String>,
    Query(PlacesQuery { listed }): Query<PlacesQuery>,
) -> Result<Json<ChannelPlaces>, Problem> {
    let channel_state = {
        let replica = admin.read();
        let channel_state = replica.state().data().channels.get(&channel).cloned();
        channel_state.ok_or_else(|| admin.no_channel(&channel))?
    };
    let listed =
        if listed { Some(fetch_places(&admin, &channel, &channel_state).await?) } else { None };
    Ok(Json(ChannelPlaces { listed, ..details(&channel_state) }))
}

/// Asks the channel for its places, and adds the ledger's locations.
async fn fetch_places(
    admin: &AdminApi,
    name: &str,
    channel_state: &state::channel::Channel,
) -> Result<Vec<PlaceListed>, Problem> {
    let newest = inventory::erp::config(admin, name);
    let (running, configured) = (admin.config.channel(name), newest.as_ref());
    let source =
        running.or(configured).and_then(config::ChannelConfig::source).ok_or_else(|| {
            let reason =
                "this server has no API credentials for the shop, so it cannot list its locations";
            Problem::conflict("no_api", reason.into())
        })?;
    let places = source.places().await.map_err(|error| {
        Problem::conflict("channel", format!("{name:?} does not list its locations: {error}"))
    })?;
    // The config has the locations of an ERP.
    let in_config = configured.map(|channel| &channel.meaning.erp.locations);
    let location = |id: &String| {
        let named = id.parse().ok().and_then(|id: u64| in_config?.get(&id).cloned());
        let own = channel_state.definition.settings.get("location_id") == Some(id);
        let own = if own { channel_state.sources_at(None).first().cloned() } else { None };
        let mapped = channel_state.places.locations.get(id).cloned();
        mapped.or(named).or(own).filter(|location| !location.is_empty())
    };
    let view = |place: ListedPlace| {
        let location = location(&place.id);
        PlaceListed { id: place.id, name: place.name, active: place.is_active, location }
    };
    Ok(places.into_iter().map(view).collect())
}

/// Sets the ledger's locations of a channel's places.
///
/// An order that names a place takes units from its location. A listing whose `location_id` is a place shows the
/// quantity at its location, or the sum of its `sells_from`. A closed place shows nothing.
#[utoipa::path(put, path = "/v1/channels/{channel}/places", operation_id = "put_places",
    tag = "channels", params(("channel" = String, Path)), request_body = ChannelPlaces,
    responses((status = 200, body = ChannelPlaces), (status = 422, body = Problem)))]
pub(crate) async fn put(
    State(admin): State<AdminApi>,
    Path(channel): Path<String>,
    Json(ChannelPlaces { mut places, sells_from, .. }): Json<ChannelPlaces>,
) -> Result<Json<ChannelPlaces>, Problem> {
    for (place, sum) in &sells_from {
        locations::check_sum(&admin, sum).await?;
        places.extend(sum.first().map(|first| (place.clone(), Some(first.clone()))));
    }
    let is_name = |text: &String| (1..=NAME_LEN_MAX).contains(&text.len());
    let is_good = |(place, location): (&String, &Option<String>)| {
        is_name(place) && location.as_ref().is_none_or(is_name)
    };
    if places.len() > PLACES_MAX || !places.iter().all(is_good) {
        let reason = format!("at most {PLACES_MAX}, each name with 1 to {NAME_LEN_MAX} bytes");
        return Err(Problem::unprocessable("too_long", reason).at("places"));
    }
    let channel_state = || {
        admin
            .read()
            .state()
            .data()
            .channels
            .get(&channel)
            .cloned()
            .ok_or_else(|| admin.no_channel(&channel))
    };
    let before = channel_state()?;
    let (mut named, mut sums) = (BTreeMap::new(), BTreeMap::new());
    for (place, location) in places {
        let id = prefixed_id(&before.definition.kind, IdOf::Place, &place);
        // A client that knows no sums sends back the first location.
        let retained = before.places.sums.get(&id).filter(|sum| sum.first() == location.as_ref());
        let sum = sells_from.get(&place).or(retained).filter(|sum| sum.len() > 1);
        sums.extend(sum.map(|sum| (id.clone(), sum.clone())));
        named.insert(id, location);
    }
    admin.change(&Command::PutPlaces { channel: channel.clone(), places: named, sums }).await?;
    Ok(Json(details(&channel_state()?)))
}

fn details(channel: &state::channel::Channel) -> ChannelPlaces {
    ChannelPlaces {
        places: of(&channel.places.locations),
        sells_from: channel.places.sums.clone(),
        listed: None,
    }
}

/// Places with their locations; null for a closed one.
pub(crate) fn of(locations: &BTreeMap<String, String>) -> BTreeMap<String, Option<String>> {
    let location = |at: &String| Some(at.clone()).filter(|at| !at.is_empty());
    locations.iter().map(|(place, at)| (place.clone(), location(at))).collect()
}
