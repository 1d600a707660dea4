//! `/v1/location-kinds`: who manages each location, and whether its stock is for sale.

use std::collections::BTreeMap;

use axum::extract::State;
use state::limits::NAME_LEN_MAX;
use state::locations::{LocationKind, Manager};
use state::{Command, Data};

use super::locations;
use context::http::extract::{Json, Path, Query};
use context::http::view;
use context::{AdminApi, Problem};
use runtime::clock::rfc3339;
use schema::cluster::Confirmation;
use schema::locations::{
    LocationChoice, LocationDetails, LocationEdit, LocationRole, LocationType, LocationsQuery,
};
use schema::page::ListPage;

pub(crate) fn role(data: &Data, location: &str) -> LocationRole {
    let kind = match data.location_kind(location) {
        LocationKind::Own => LocationType::Own,
        LocationKind::Managed => LocationType::Managed,
        LocationKind::Supplier => LocationType::Supplier,
        LocationKind::NotForSale => LocationType::NotForSale,
    };
    let (channel, feed) = match data.manager_of(location) {
        Some(Manager::Channel(name)) => (Some(name), None),
        Some(Manager::Feed(name)) => (None, Some(name)),
        None => (None, None),
    };
    let read_only = data.check_writable(location).is_err();
    LocationRole {
        kind: kind.into(),
        channel,
        feed,
        read_only,
        for_sale: data.is_for_sale(location),
    }
}

/// The ERP that is the master of a SKU's stock at a location, or of one of its components.
pub(crate) fn master(data: &Data, sku: &str, location: &str) -> Option<String> {
    let location = data.location_named(location);
    data.stocked_parts(sku)
        .iter()
        .find_map(|(part, _)| data.master_of(part, location))
        .map(Into::into)
}

/// The warning for a change of stock that has a master.
pub(crate) fn master_warning(erp: &str) -> String {
    format!(
        "{erp} is the master of this stock, so its quantity will replace yours: record the change in {erp}"
    )
}

/// The warning for a count at a location whose levels another system reports.
pub(crate) fn count_warning(data: &Data, location: &str) -> Option<String> {
    Some(match data.manager_of(location)? {
        Manager::Feed(feed) => {
            format!("the feed {feed:?} manages {location:?}: its next file replaces this count")
        }
        Manager::Channel(erp) if data.channels.get(&erp)?.definition.receives_pushes() => {
            return None;
        }
        Manager::Channel(erp) => {
            format!("{erp:?} manages {location:?}: count there too, or the two will differ")
        }
    })
}

/// All locations, with their kinds.
#[utoipa::path(get, path = "/v1/location-kinds", operation_id = "list_location_kinds", tag = "stock",
    params(LocationsQuery), responses((status = 200, body = ListPage<LocationDetails>)))]
pub(crate) async fn list(
    State(admin): State<AdminApi>,
    Query(LocationsQuery { brief }): Query<LocationsQuery>,
) -> Result<Json<ListPage<LocationDetails>>, Problem> {
    let read = admin.read_state(move |frozen, _| {
        let data = &frozen.data;
        let mut units: BTreeMap<String, i64> = locations::named(data).map(|at| (at, 0)).collect();
        let stocks = data.stock.iter().take(if brief { 0 } else { usize::MAX });
        for (location, level) in stocks.flat_map(|(_, stock)| stock.levels.iter()) {
            let sum = units.entry(location.into()).or_default();
            *sum = sum.saturating_add(level.available());
        }
        let details = |(location, available): (String, i64)| {
            let mirror = data.location_kinds.mirrors.get(&location);
            LocationDetails {
                role: role(data, &location),
                is_set: data.location_kinds.stated.contains_key(&location),
                shops: data.shops_at(&location).cloned().collect(),
                available: (!brief).then_some(available),
                read_at: mirror.map(|mirror| rfc3339(mirror.read_at)),
                outdated: data.is_outdated_location(&location),
                unlinked_listings: mirror.map_or(0, |mirror| mirror.unlinked),
                location,
            }
        };
        Ok(ListPage { items: units.into_iter().map(details).collect(), next: None })
    });
    read.await.map(Json)
}

/// Sets the kind of a location, which may be new. No stock is moved.
///
/// A location that a shop sells from cannot become `not_for_sale`. A read-only location takes a kind only while it is outdated,
/// and is then no longer read-only.
#[utoipa::path(put, path = "/v1/location-kinds/{location}", operation_id = "put_location_kind",
    tag = "stock", params(("location" = String, Path)), request_body = LocationEdit,
    responses((status = 200, body = Confirmation), (status = 422, body = Problem)))]
pub(crate) async fn put(
    State(admin): State<AdminApi>,
    Path(location): Path<String>,
    Json(LocationEdit { kind }): Json<LocationEdit>,
) -> Result<Json<Confirmation>, Problem> {
    let kind = match kind.known() {
        Some(LocationChoice::Own) => Some(LocationKind::Own),
        Some(LocationChoice::Supplier) => Some(LocationKind::Supplier),
        Some(LocationChoice::NotForSale) => Some(LocationKind::NotForSale),
        Some(LocationChoice::Automatic) => None,
        None => {
            return Err(Problem::invalid_field("kind", "own, supplier, not_for_sale or automatic"));
        }
    };
    if !(1..=NAME_LEN_MAX).contains(&location.len()) {
        return Err(Problem::invalid_field(
            "location",
            format!("between 1 and {NAME_LEN_MAX} bytes"),
        ));
    }
    admin.change(&Command::PutLocationKind { location, kind }).await?;
    Ok(view::DONE)
}
