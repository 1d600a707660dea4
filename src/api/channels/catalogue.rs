//! `/v1/channels/{channel}/catalogue`: the listings that a channel has, and how they link themselves.

use axum::extract::State;
use axum::http::HeaderMap;
use state::Command;
use state::changes::ActionRequest;
use state::collections::buckets;
use state::links::catalogue::{
    CatalogueEntry, CatalogueRequest, EntrySet, Hindrance, LinkMode, LinkState, Presence, Tracking,
};
use state::links::names::NameSource;

use context::http::extract::{Json, Path, Query, RequestBody};
use context::http::view;
use context::{AdminApi, Problem};
use inventory::stock::skus::{full_id, kind_of};
use runtime::clock::rfc3339;
use schema::OpenEnum;
use schema::catalogue::{
    BackorderAnswer, BackorderIntent, CatalogueDetails, CatalogueListing, CatalogueQuery,
    CatalogueSettings, LinkStatus, Linking, StockTracking, Unlinks,
};
use schema::mapping::SkuListing;
use schema::page::{ListPage, Paging};

/// Entries of all channels that one page looks at, so that it holds the replica only briefly.
const SCANNED_MAX: usize = 50_000;

pub(crate) fn details(state: &state::State, channel: &str) -> CatalogueDetails {
    let (catalogue, counts) =
        (state.data().catalogues.of(channel), state.catalogue_counts(channel));
    let linking = match catalogue.mode {
        LinkMode::Manual => Linking::Manual,
        LinkMode::Match => Linking::Match,
        LinkMode::Create => Linking::Create,
    };
    CatalogueDetails {
        linking: linking.into(),
        read_at: catalogue.read.map(rfc3339),
        requested: catalogue.requested_at > catalogue.read.unwrap_or(0),
        listings: counts.listings,
        unlinked: counts.unlinked,
        created_skus: catalogue.created_skus,
        is_relinking: catalogue.sweep.is_some(),
        backorders: Some(intent(catalogue.backorders_intended)),
    }
}

fn intent(is_intended: Option<bool>) -> OpenEnum<BackorderIntent> {
    match is_intended {
        Some(true) => BackorderIntent::Intended,
        Some(false) => BackorderIntent::Unintended,
        None => BackorderIntent::Undecided,
    }
    .into()
}

pub(crate) fn mode(linking: &OpenEnum<Linking>) -> Result<LinkMode, Problem> {
    match linking.known() {
        Some(Linking::Manual) => Ok(LinkMode::Manual),
        Some(Linking::Match) => Ok(LinkMode::Match),
        Some(Linking::Create) => Ok(LinkMode::Create),
        None => Err(Problem::invalid_field("linking", "manual, match or create")),
    }
}

fn reason(entry: &CatalogueEntry, has_suggestions: bool) -> String {
    let LinkState::Open(reason) = &entry.link else {
        return "its link was undone, so it is not updated and may show 0: link it, or ignore (unlink) it"
            .into();
    };
    match reason {
        Hindrance::Draft => "it is a draft, and links itself once it is published",
        Hindrance::NoMatch if entry.text().is_none() && !has_suggestions => {
            "it has no SKU in the shop: give it one there, or link it"
        }
        Hindrance::Unreviewed => {
            "its SKU is unknown; its barcode is tried once the catalogue is read"
        }
        Hindrance::Manual => "listings of this shop are linked by hand",
        Hindrance::NoMatch if has_suggestions => {
            "its SKU is spelt differently: link it if the suggestion is right"
        }
        Hindrance::NoMatch => {
            "neither its SKU nor its barcode is known: import its stock, or link it"
        }
        Hindrance::SharedSku => "other listings have its SKU: link them if they are the same goods, or give each its own",
        Hindrance::OtherSku => {
            "its SKU in the shop differs from the linked one: link it to the right one"
        }
        Hindrance::Successor => "it replaces a listing that was unlinked: link it, or ignore (unlink) it",
        Hindrance::SharedBarcode => "its barcode is not unique: correct it, or link it",
        Hindrance::Parent => "it sells the stock of its product, which is not linked",
        Hindrance::Untracked => {
            "the shop does not track its stock: switch that on there, or ignore (unlink) it"
        }
        Hindrance::Refused(reason) => reason,
    }
    .into()
}

fn listing(state: &state::State, channel: &str, entry: &CatalogueEntry) -> CatalogueListing {
    let item = &entry.item;
    let name = state.data().names.firm(channel, &item.spec.id);
    let status = match (&entry.link, name.as_ref().map(|name| name.source)) {
        _ if matches!(entry.presence, Presence::Deleted(_)) => LinkStatus::Deleted,
        (LinkState::Excluded, _) => LinkStatus::Excluded,
        (LinkState::Open(_), None) => LinkStatus::Unlinked,
        (LinkState::Open(_), Some(_)) => LinkStatus::Doubtful,
        (LinkState::Linked, Some(NameSource::Set)) => LinkStatus::Set,
        (LinkState::Linked, _) => LinkStatus::Linked,
    };
    let suggestions = if name.is_none() { state.suggestions(entry) } else { Vec::new() };
    let has_reason = entry.needs_person()
        || matches!(entry.link, LinkState::Open(Hindrance::Parent | Hindrance::Draft));
    let filled = |text: &Option<String>| text.clone().filter(|text| !text.is_empty());
    let tracking = item.tracking.as_ref().map(|tracking| match tracking {
        Tracking::Own => StockTracking::Own,
        Tracking::Parent(_) => StockTracking::Parent,
        Tracking::Untracked => StockTracking::Untracked,
        Tracking::Marketplace => StockTracking::Marketplace,
    });
    CatalogueListing {
        channel: channel.into(),
        listed: SkuListing { id: item.spec.id.clone(), settings: item.spec.settings.clone() },
        channel_sku: filled(&item.sku),
        name: filled(&item.description.name),
        barcode: filled(&item.description.barcode),
        picture: filled(&item.description.picture),
        places: item.places.clone(),
        quantity: item.quantity,
        tracking: tracking.map(Into::into),
        backorders: entry
            .sells_at_zero()
            .then(|| intent(state.data().backorder_intent(channel, entry))),
        sku: name.map(|name| name.sku.to_string()),
        status: status.into(),
        reason: has_reason.then(|| reason(entry, !suggestions.is_empty())),
        suggestions: suggestions.iter().map(ToString::to_string).collect(),
    }
}

/// Returns true if one of a listing's texts contains a text in lower case.
fn has_text(CatalogueEntry { item, .. }: &CatalogueEntry, text: &str) -> bool {
    let texts = [&item.sku, &item.description.name, &item.description.barcode];
    texts.into_iter().flatten().chain([&item.spec.id]).any(|own| own.to_lowercase().contains(text))
}

/// The listings that a channel has, in no particular order. A page may be short, or empty, and not be the last.
#[utoipa::path(get, path = "/v1/channels/{channel}/catalogue/listings", operation_id = "list_catalogue",
    tag = "mapping", params(("channel" = String, Path), CatalogueQuery, Paging),
    responses((status = 200, body = ListPage<CatalogueListing>), (status = 404, body = Problem)))]
pub(crate) async fn list(
    State(admin): State<AdminApi>,
    Path(channel): Path<String>,
    Query(CatalogueQuery { unlinked, backorders, search }): Query<CatalogueQuery>,
    Query(paging): Query<Paging>,
) -> Result<Json<ListPage<CatalogueListing>>, Problem> {
    let after =
        paging.cursor.as_deref().map(str::parse).transpose().map_err(|_| view::no_cursor())?;
    let search = search.map(|text| text.trim().to_lowercase());
    let replica = admin.read();
    let state = replica.state();
    kind_of(state, &channel).map_err(|_| admin.no_channel(&channel))?;
    let mut all = state.data().catalogues.entries.ranked(after).map(|(_, key, entry)| (key, entry));
    let set = if unlinked { EntrySet::Unlinked(&channel) } else { EntrySet::EverSellingAtZero };
    let mut some = state.entries_in(set, after);
    let entries: &mut dyn Iterator<Item = _> =
        if unlinked || backorders { &mut some } else { &mut all };
    let (mut items, mut last) = (Vec::new(), None);
    for (scanned, (key, entry)) in entries.enumerate() {
        if items.len() == paging.limit() || scanned == SCANNED_MAX {
            let next = last.map(|key| buckets::rank_of(key).to_string());
            return Ok(Json(ListPage { items, next }));
        }
        last = Some(key);
        let entry = (key.channel == channel).then(|| entry.get());
        let entry = entry.filter(|entry| entry.presence != Presence::Unreported);
        let entry = entry.filter(|entry| !backorders || entry.sells_at_zero());
        let entry = entry.filter(|entry| search.as_ref().is_none_or(|text| has_text(entry, text)));
        items.extend(entry.map(|entry| listing(state, &channel, &entry)));
    }
    Ok(Json(ListPage { items, next: None }))
}

/// The state of a channel's catalogue.
#[utoipa::path(get, path = "/v1/channels/{channel}/catalogue", operation_id = "get_catalogue",
    tag = "mapping", params(("channel" = String, Path)),
    responses((status = 200, body = CatalogueDetails), (status = 404, body = Problem)))]
pub(crate) async fn get(
    State(admin): State<AdminApi>,
    Path(channel): Path<String>,
) -> Result<Json<CatalogueDetails>, Problem> {
    admin.check_channel(&channel)?;
    let replica = admin.read();
    Ok(Json(details(replica.state(), &channel)))
}

async fn request(
    admin: &AdminApi,
    channel: &str,
    request: CatalogueRequest,
) -> Result<Json<CatalogueDetails>, Problem> {
    admin.check_channel(channel)?;
    admin.change(&Command::Catalogue { channel: channel.into(), request }).await?;
    Ok(Json(details(admin.read().state(), channel)))
}

/// Sets how far the listings of a channel link themselves. Links that exist stay.
///
/// You can send back the response of a `GET`: its other fields are ignored.
#[utoipa::path(put, path = "/v1/channels/{channel}/catalogue", operation_id = "put_catalogue",
    tag = "mapping", params(("channel" = String, Path)), request_body = CatalogueSettings,
    responses((status = 200, body = CatalogueDetails), (status = 404, body = Problem), (status = 422, body = Problem)))]
pub(crate) async fn put(
    State(admin): State<AdminApi>,
    Path(channel): Path<String>,
    body: RequestBody,
) -> Result<Json<CatalogueDetails>, Problem> {
    let CatalogueSettings { linking } = body.json_of_response::<_, CatalogueDetails>()?;
    request(&admin, &channel, CatalogueRequest::Mode(mode(&linking)?)).await
}

/// Has the catalogue read now. `requested` is false again once that has ended.
#[utoipa::path(post, path = "/v1/channels/{channel}/catalogue/read", operation_id = "read_catalogue",
    tag = "mapping", params(("channel" = String, Path)),
    responses((status = 200, body = CatalogueDetails), (status = 404, body = Problem), (status = 409, body = Problem)))]
pub(crate) async fn read(
    State(admin): State<AdminApi>,
    Path(channel): Path<String>,
) -> Result<Json<CatalogueDetails>, Problem> {
    if admin
        .read()
        .state()
        .data()
        .channels
        .get(&channel)
        .is_some_and(|channel| !channel.definition.fetches)
    {
        return Err(Problem::conflict(
            "no_api",
            format!("{channel:?} has no API that can be asked"),
        ));
    }
    request(&admin, &channel, CatalogueRequest::Read).await
}

/// Removes the links of listings, all or none. They do not link themselves again.
#[utoipa::path(post, path = "/v1/channels/{channel}/unlink", operation_id = "unlink_listings",
    tag = "mapping", params(("channel" = String, Path)),
    request_body = Unlinks,
    responses((status = 200, body = CatalogueDetails), (status = 404, body = Problem), (status = 422, body = Problem)))]
pub(crate) async fn unlink(
    State(admin): State<AdminApi>,
    Path(channel): Path<String>,
    headers: HeaderMap,
    Json(Unlinks { ids, abandon }): Json<Unlinks>,
) -> Result<Json<CatalogueDetails>, Problem> {
    let ids = full_ids(&admin, &channel, &ids)?;
    let Some(key) = admin.action_key(&headers)? else {
        return request(&admin, &channel, CatalogueRequest::Unlink { ids, abandon }).await;
    };
    admin.check_channel(&channel)?;
    let action = ActionRequest::Unlink { channel: channel.clone(), ids, abandon };
    admin.submit_action(&headers, key, action).await?;
    Ok(Json(details(admin.read().state(), &channel)))
}

/// Converts the ids of a request to their stored form. It stops one id past the limit, which is enough for the state to
/// reject the request.
fn full_ids(admin: &AdminApi, channel: &str, ids: &[String]) -> Result<Vec<String>, Problem> {
    let replica = admin.read();
    let kind = kind_of(replica.state(), channel).map_err(|_| admin.no_channel(channel))?;
    let ids = ids.iter().take(state::limits::LISTING_ROWS_MAX + 1);
    Ok(ids.map(|id| full_id(replica.state(), channel, &kind, id)).collect())
}

/// Says whether listings are meant to keep selling at 0.
///
/// Their sales below 0 count as oversold only if they are `unintended`. The setting in the shop stays as it is.
#[utoipa::path(post, path = "/v1/channels/{channel}/backorders", operation_id = "answer_backorders",
    tag = "mapping", params(("channel" = String, Path)), request_body = BackorderAnswer,
    responses((status = 200, body = CatalogueDetails), (status = 404, body = Problem), (status = 422, body = Problem)))]
pub(crate) async fn answer_backorders(
    State(admin): State<AdminApi>,
    Path(channel): Path<String>,
    Json(BackorderAnswer { ids, answer }): Json<BackorderAnswer>,
) -> Result<Json<CatalogueDetails>, Problem> {
    let intended = match answer.known() {
        Some(BackorderIntent::Intended) => Some(true),
        Some(BackorderIntent::Unintended) => Some(false),
        Some(BackorderIntent::Undecided) => None,
        None => {
            return Err(Problem::invalid_field("answer", "intended, unintended or undecided"));
        }
    };
    if ids.as_ref().is_some_and(Vec::is_empty) {
        return Err(Problem::invalid_field(
            "ids",
            "name a listing, or leave it out to answer for all",
        ));
    }
    let ids = full_ids(&admin, &channel, &ids.unwrap_or_default())?;
    request(&admin, &channel, CatalogueRequest::Backorders { ids, intended }).await
}
