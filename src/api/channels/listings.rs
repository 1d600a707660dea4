//! `/v1/listings`: the SKUs that the channels' own ids stand for.

use std::collections::BTreeMap;

use axum::extract::State;
use axum::http::HeaderMap;
use state::command::RequestedChange;
use state::limits::LISTING_ROWS_MAX;
use state::links::names::{ItemId, NameSource};

use context::http::extract::{Json, Query, RequestBody};
use context::http::view::first;
use context::{AdminApi, Problem};
use inventory::stock::skus::{check, spec};
use node::replica::Frozen;
use runtime::clock::rfc3339;
use schema::mapping::{LinkSource, ListedName, ListingRow, Listings, ListingsQuery, SavedListings};
use schema::page::ListPage;

/// The SKUs that the channels' own ids stand for, by channel and id.
#[utoipa::path(get, path = "/v1/listings", operation_id = "list_listings",
    tag = "mapping", params(ListingsQuery), responses((status = 200, body = ListPage<ListedName>)))]
pub(crate) async fn list(
    State(admin): State<AdminApi>,
    Query(request): Query<ListingsQuery>,
) -> Result<Json<ListPage<ListedName>>, Problem> {
    let ListingsQuery { channel, limit, cursor } = request;
    let after = cursor.map(|cursor| {
        let position = cursor.split_once('/').map(|(channel, id)| ItemId::new(channel, id));
        position.ok_or_else(|| Problem::bad_request("send `next` of the page before").at("cursor"))
    });
    let after: Option<ItemId> = after.transpose()?;
    let limit = schema::page::page_size(limit);
    let read = move |frozen: &Frozen, _: &_| {
        let names = frozen.data.names.names();
        let of_channel =
            |position: &ItemId| channel.as_ref().is_none_or(|channel| position.channel == *channel);
        let positions = names.ids().filter(of_channel);
        let (positions, more) = first(positions, after, limit);
        let next = if more {
            positions.last().map(|ItemId { channel, id }| format!("{channel}/{id}"))
        } else {
            None
        };
        let item = |position: ItemId| {
            let name = names.get(&position.channel, &position.id)?;
            let (source, learned) = match name.source {
                NameSource::Set => (LinkSource::Set, None),
                NameSource::Linked => (LinkSource::Linked, None),
                NameSource::Learned(at) => (LinkSource::Learned, Some(rfc3339(at))),
            };
            let (channel, id, sku) =
                (position.channel.to_string(), position.id.to_string(), name.sku.to_string());
            Some(ListedName { channel, id, sku, source: source.into(), learned })
        };
        Ok(ListPage { items: positions.into_iter().filter_map(item).collect(), next })
    };
    admin.read_state(read).await.map(Json)
}

/// Adds or changes listings, all or none. Listings that are not named stay.
///
/// Several ids of one SKU on one channel are several listings there. A single one with another id replaces the first.
/// Order lines that waited for one of the listings are applied.
#[utoipa::path(post, path = "/v1/listings", operation_id = "post_listings", tag = "mapping",
    params(("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    request_body = Listings,
    responses((status = 200, body = SavedListings), (status = 422, body = Problem)))]
pub(crate) async fn post(
    State(admin): State<AdminApi>,
    headers: HeaderMap,
    body: RequestBody,
) -> Result<Json<SavedListings>, Problem> {
    let mut request: Listings = body.json()?;
    if request.listings.len() > LISTING_ROWS_MAX {
        let reason = format!("{LISTING_ROWS_MAX} at the most in one request");
        return Err(Problem::unprocessable("too_many", reason).at("listings"));
    }
    for (n, row) in request.listings.iter_mut().enumerate() {
        row.sku = admin.sku(&row.sku);
        check(&row.sku, [&row.listed]).map_err(|reason| {
            Problem::unprocessable("too_long", reason).at(&format!("listings[{n}]"))
        })?;
    }
    let taken = SavedListings { listings: request.listings.len() };
    let kinds: BTreeMap<String, String> = {
        let replica = admin.read();
        let channels = &replica.state().data().channels;
        channels
            .iter()
            .map(|(name, channel)| (name.clone(), channel.definition.kind.clone()))
            .collect()
    };
    let rows = request.listings.into_iter().map(|ListingRow { sku, channel, listed }| {
        let kind = kinds.get(&channel).map_or("", String::as_str);
        (sku, channel, spec(&listed, kind))
    });
    let change = RequestedChange::List(rows.collect());
    admin.change_once(&headers, &[b"listings", &body.0], change).await?;
    Ok(Json(taken))
}
