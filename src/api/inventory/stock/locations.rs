//! `/v1/locations`: the order in which locations are used. Also the locations that a channel may sell from.

use sheets::name::folded;
use std::collections::BTreeSet;

use axum::extract::State;
use state::channel::Channel;
use state::channel::Definition;
use state::limits::{LOCATIONS_MAX, NAME_LEN_MAX};
use state::links::names::composed;
use state::{Command, Data};

use context::http::extract::Json;
use context::{AdminApi, Problem};
use schema::stock::Locations;

/// The settings of a definition that name former default places, the latest first. Only release 0.5 added any.
pub const PREVIOUS_KEYS: [&str; 3] =
    ["former_location_1", "former_location_2", "former_location_3"];

/// Known locations that an error names.
const NAMED_MAX: usize = 20;

/// The order of the locations.
#[utoipa::path(get, path = "/v1/locations", operation_id = "get_locations", tag = "stock",
    responses((status = 200, body = Locations)))]
pub(crate) async fn get(State(admin): State<AdminApi>) -> Json<Locations> {
    Json(Locations { locations: admin.read().state().data().locations.clone() })
}

/// Replaces the order of the locations. No stock is moved.
#[utoipa::path(put, path = "/v1/locations", operation_id = "put_locations", tag = "stock",
    request_body = Locations,
    responses((status = 200, body = Locations), (status = 422, body = Problem)))]
pub(crate) async fn put(
    State(admin): State<AdminApi>,
    Json(request): Json<Locations>,
) -> Result<Json<Locations>, Problem> {
    let Locations { locations } = &request;
    let length = |name: &String| (1..=NAME_LEN_MAX).contains(&name.len());
    let different: BTreeSet<_> = locations.iter().map(|name| composed(name)).collect();
    let reason = if locations.len() > LOCATIONS_MAX {
        format!("{LOCATIONS_MAX} at the most")
    } else if !locations.iter().all(length) {
        format!("each has 1 to {NAME_LEN_MAX} bytes")
    } else if different.len() < locations.len() {
        "one is named twice".into()
    } else {
        admin.change(&Command::PutLocations(locations.clone())).await?;
        return Ok(Json(request));
    };
    Err(Problem::invalid_field("locations", reason))
}

/// The locations that have a level, or that a person or a channel names.
#[must_use]
pub fn known_locations(data: &Data) -> BTreeSet<String> {
    let stocked = data.stock.iter().flat_map(|(_, stock)| stock.levels.keys());
    let mut locations: BTreeSet<String> = named(data).collect();
    for location in stocked {
        if !locations.contains(location.as_str()) {
            locations.insert(location.into());
        }
    }
    locations.remove("");
    locations
}

/// The locations that a person or a channel names. A name may come twice.
pub(crate) fn named(data: &Data) -> impl Iterator<Item = String> {
    let sold = data.channels.values().flat_map(Channel::locations);
    let named = sold.chain(&data.locations).chain(data.location_kinds.names()).cloned();
    named.chain([data.default_location().into()]).filter(|name| !name.is_empty())
}

/// Refuses a `sells_from` that names a location twice, or one that the ledger does not know.
pub async fn check_sum(admin: &AdminApi, sum: &[String]) -> Result<(), Problem> {
    let wrong = |reason: String| Problem::unprocessable("sells_from", reason);
    state::allocation::sums::check_sum(sum).map_err(|reason| wrong(reason).with_named_field())?;
    if sum.is_empty() {
        return Ok(());
    }
    admin.barrier().await?;
    let sum = sum.to_vec();
    // A warehouse of an ERP may still be empty.
    let of_erps = crate::erp::warehouses(admin);
    let checked = admin.read_state(move |frozen, _| {
        let mut locations = known_locations(&frozen.data);
        locations.extend(
            of_erps.values().flatten().map(|at| frozen.data.location_named(at).to_string()),
        );
        let Some(unknown) =
            sum.iter().find(|at| !locations.contains(frozen.data.location_named(at)))
        else {
            return Ok(());
        };
        let some = locations
            .iter()
            .take(NAMED_MAX)
            .map(|at| format!("{at:?}"))
            .collect::<Vec<_>>()
            .join(", ");
        Err(wrong(format!(
            "there is no location {unknown:?}. Count stock there first, or name one of {some}"
        ))
        .at("sells_from"))
    });
    checked.await
}

/// Former default places that were never set to 0. They may hold a merchant's own quantities by now, so a person decides.
pub fn previous_places(definition: &Definition) -> impl Iterator<Item = &str> {
    PREVIOUS_KEYS.iter().filter_map(|key| definition.settings.get(*key).map(String::as_str))
}

/// A name without letter case and punctuation.
#[must_use]
pub fn name_key(name: &str) -> String {
    folded(name).filter(|letter| letter.is_alphanumeric()).collect()
}

/// A known location that differs from a name at most by letter case and punctuation.
#[must_use]
pub fn spelt_like<'a>(existing: &'a BTreeSet<String>, name: &str) -> Option<&'a String> {
    let own = name_key(name);
    existing.iter().find(|candidate| !own.is_empty() && name_key(candidate) == own)
}
