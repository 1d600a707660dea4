//! `/v1/locations`: the order in which locations are used.

use std::collections::BTreeSet;

use axum::extract::State;
use state::Command;
use state::limits::{LOCATIONS_MAX, NAME_LEN_MAX};

use super::extract::Json;
use super::{AdminApi, Problem};
use model::stock::Locations;

/// The order of the locations.
#[utoipa::path(get, path = "/v1/locations", operation_id = "get_locations", tag = "stock",
    responses((status = 200, body = Locations)))]
pub(super) async fn get(State(admin): State<AdminApi>) -> Json<Locations> {
    Json(Locations { locations: admin.read().state().data().locations.clone() })
}

/// Replaces the order of the locations. No stock is moved.
#[utoipa::path(put, path = "/v1/locations", operation_id = "put_locations", tag = "stock",
    request_body = Locations,
    responses((status = 200, body = Locations), (status = 422, body = Problem)))]
pub(super) async fn put(
    State(admin): State<AdminApi>,
    Json(wanted): Json<Locations>,
) -> Result<Json<Locations>, Problem> {
    let Locations { locations } = &wanted;
    let length = |name: &String| (1..=NAME_LEN_MAX).contains(&name.len());
    let different: BTreeSet<&String> = locations.iter().collect();
    let why = if locations.len() > LOCATIONS_MAX {
        format!("locations: {LOCATIONS_MAX} at the most")
    } else if !locations.iter().all(length) {
        format!("locations: each has 1 to {NAME_LEN_MAX} bytes")
    } else if different.len() < locations.len() {
        "locations: one is named twice".into()
    } else {
        admin.change(&Command::PutLocations(locations.clone())).await?;
        return Ok(Json(wanted));
    };
    Err(Problem::unprocessable("invalid", why))
}
