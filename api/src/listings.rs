//! `/v1/listings`: the SKUs that the channels' own ids stand for.

use std::collections::BTreeMap;

use axum::extract::State;
use axum::http::HeaderMap;
use serde::{Deserialize, Serialize};
use state::Id;
use state::command::RequestedChange;
use state::limits::LISTING_ROWS_MAX;
use state::names::NameSource;
use utoipa::{IntoParams, ToSchema};

use super::extract::{Json, Query, RequestBody};
use super::skus::{SkuListing, check};
use super::view::{ListPage, first};
use super::{AdminApi, Problem};
use base::clock::rfc3339;
use node::replica::Frozen;

/// A channel's id, and the SKU that it stands for.
#[derive(Serialize, ToSchema)]
pub(super) struct ListedName {
    channel: String,
    /// The channel's own id of a listing, a variant or a product, or its spelling of a SKU.
    id: String,
    sku: String,
    /// `set` by a person, or `learned` from a delivery that named both.
    source: &'static str,
    /// When it was learned, by the channel's clock.
    learned: Option<String>,
}

/// Which ids to list.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct ListingsQuery {
    /// Only ids of this channel; all if not given.
    channel: Option<String>,
    /// Items a page: 100 if not given, at most 1000.
    limit: Option<usize>,
    /// `next` of the previous page.
    cursor: Option<String>,
}

/// The SKUs that the channels' own ids stand for, by channel and id.
#[utoipa::path(get, path = "/v1/listings", operation_id = "list_listings",
    tag = "mapping", params(ListingsQuery), responses((status = 200, body = ListPage<ListedName>)))]
pub(super) async fn list(
    State(admin): State<AdminApi>,
    Query(wanted): Query<ListingsQuery>,
) -> Result<Json<ListPage<ListedName>>, Problem> {
    let ListingsQuery { channel, limit, cursor } = wanted;
    let after = cursor.map(|cursor| {
        let place = cursor.split_once('/').map(|(channel, id)| (channel.into(), id.into()));
        place.ok_or_else(|| Problem::bad_request("cursor: send `next` of the page before"))
    });
    let after: Option<(Id, Id)> = after.transpose()?;
    let limit = super::view::limit(limit);
    let read = move |frozen: &Frozen, _: &_| {
        let names = frozen.data.names.names();
        let of_channel =
            |place: &&(Id, Id)| channel.as_ref().is_none_or(|channel| place.0 == *channel);
        let places = names.iter().map(|(place, _)| place).filter(of_channel);
        let (places, more) = first(places, after.as_ref(), limit);
        let next = places.last().filter(|_| more).map(|(channel, id)| format!("{channel}/{id}"));
        let item = |place: &(Id, Id)| {
            let name = names.get(place)?;
            let (source, learned) = match name.source {
                NameSource::Set => ("set", None),
                NameSource::Learned(at) => ("learned", Some(rfc3339(at))),
            };
            let (channel, id, sku) =
                (place.0.to_string(), place.1.to_string(), name.sku.to_string());
            Some(ListedName { channel, id, sku, source, learned })
        };
        Ok(ListPage { items: places.into_iter().filter_map(item).collect(), next })
    };
    admin.look(read).await.map(Json)
}

/// Listings to add or change.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Listings {
    /// At most 1,000.
    listings: Vec<ListingRow>,
}

/// One listing of one SKU.
#[derive(Deserialize, Serialize, ToSchema)]
pub(super) struct ListingRow {
    /// The SKU. A new one is created with no stock.
    sku: String,
    channel: String,
    #[serde(flatten)]
    listed: SkuListing,
}

/// The number of listings that were saved.
#[derive(Serialize, ToSchema)]
pub(super) struct SavedListings {
    listings: usize,
}

/// Adds or changes listings, all or none. Listings that are not named stay.
///
/// Several ids of one SKU on one channel are several listings there. A single one with another id replaces the first.
/// Order lines that waited for one of the listings are applied.
#[utoipa::path(post, path = "/v1/listings", operation_id = "post_listings", tag = "mapping",
    params(("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    request_body = Listings,
    responses((status = 200, body = SavedListings), (status = 422, body = Problem)))]
pub(super) async fn post(
    State(admin): State<AdminApi>,
    headers: HeaderMap,
    body: RequestBody,
) -> Result<Json<SavedListings>, Problem> {
    let asked: Listings = body.json()?;
    if asked.listings.len() > LISTING_ROWS_MAX {
        let why = format!("listings: {LISTING_ROWS_MAX} at the most in one request");
        return Err(Problem::unprocessable("too_many", why));
    }
    for (n, row) in asked.listings.iter().enumerate() {
        check(&row.sku, [&row.listed])
            .map_err(|why| Problem::unprocessable("too_long", format!("listings[{n}]: {why}")))?;
    }
    let taken = SavedListings { listings: asked.listings.len() };
    let kinds: BTreeMap<String, String> = {
        let replica = admin.read();
        let channels = &replica.state().data().channels;
        channels.iter().map(|(name, known)| (name.clone(), known.definition.kind.clone())).collect()
    };
    let rows = asked.listings.into_iter().map(|ListingRow { sku, channel, listed }| {
        let kind = kinds.get(&channel).map_or("", String::as_str);
        let spec = listed.spec(kind);
        (sku, channel, spec)
    });
    let change = RequestedChange::List(rows.collect());
    admin.change_once(&headers, &[b"listings", &body.0], change).await?;
    Ok(Json(taken))
}
