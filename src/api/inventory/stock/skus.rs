//! `/v1/skus`: the definition of a SKU.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use axum::extract::State;
use axum::http::HeaderMap;
use connectors::kind::IdOf;
use serde::Deserialize;
use state::Data;
use state::command::{ListingSpec, SkuSettings};
use state::limits::{ALSO_LEN_MAX, LISTING_SETTINGS_MAX, NAME_LEN_MAX};
use state::links::catalogue::Description;
use state::skus::SkuEdit;
use state::stock::escrow::Size;
use utoipa::IntoParams;

use context::http::extract::{Json, Path, Query};
use context::{AdminApi, Problem};
use schema::mapping::{Component, QuotaLimit, SkuDefinition, SkuListing};

fn quota_size(limit: QuotaLimit) -> Result<Size, Problem> {
    match (limit.max, limit.percent) {
        (Some(units), None) => Ok(Size::Units(units)),
        (None, Some(percent)) => Ok(Size::Percent(percent)),
        _ => Err(Problem::invalid_field("escrow", "send either max or percent")),
    }
}

const fn quota_limit(size: Size) -> QuotaLimit {
    match size {
        Size::Units(units) => QuotaLimit { max: Some(units), percent: None },
        Size::Percent(percent) => QuotaLimit { max: None, percent: Some(percent) },
    }
}

/// Converts a cost for the state, where a negative one removes it.
fn read_cost(text: &str) -> Result<i64, Problem> {
    if text.trim().is_empty() {
        return Ok(-1);
    }
    sheets::money("cost", text)
        .map_err(|reason| Problem::unprocessable("invalid", reason).with_named_field())
}

/// Converts a listing for the state. Some kinds' ids may be given as bare numbers.
#[must_use]
pub fn spec(listing: &SkuListing, kind: &str) -> ListingSpec {
    let settings = listing.settings.iter().map(|(key, value)| {
        let value = match key.as_str() {
            "variant_id" => prefixed_id(kind, IdOf::Variant, value),
            "location_id" => prefixed_id(kind, IdOf::Place, value),
            _ => value.clone(),
        };
        (key.clone(), value)
    });
    ListingSpec { id: prefixed_id(kind, IdOf::Listing, &listing.id), settings: settings.collect() }
}

/// Converts an id for the state. Some kinds' ids may be given as bare numbers.
#[must_use]
pub fn prefixed_id(kind: &str, what: IdOf, id: &str) -> String {
    let is_bare = id.bytes().all(|byte| byte.is_ascii_digit());
    let kind = if is_bare { connectors::ChannelKind::named(kind) } else { None };
    [kind.map_or("", |kind| kind.id_prefix(what)), id].concat()
}

/// Checks that a SKU and its listings have valid lengths.
pub fn check<'a>(
    sku: &String,
    listings: impl IntoIterator<Item = &'a SkuListing>,
) -> Result<(), String> {
    let long = |text: &String| text.is_empty() || text.len() > NAME_LEN_MAX;
    let wrong = |listed: &SkuListing| {
        let settings = &listed.settings;
        let is_wrong = |(name, value): (&String, &String)| match name.as_str() {
            ListingSpec::ALSO => value.len() > ALSO_LEN_MAX,
            _ => long(name) || long(value),
        };
        long(&listed.id) || settings.len() > LISTING_SETTINGS_MAX || settings.iter().any(is_wrong)
    };
    if long(sku) || listings.into_iter().any(wrong) {
        return Err(format!(
            "a SKU, an id and a setting have 1 to {NAME_LEN_MAX} bytes (`also` up to {ALSO_LEN_MAX}), \
             a listing at most {LISTING_SETTINGS_MAX} settings"
        ));
    }
    Ok(())
}

/// The definition of a SKU: its listings, components, limits and texts.
#[utoipa::path(get, path = "/v1/skus/{sku}", operation_id = "get_sku",
    tag = "mapping", params(("sku" = String, Path)),
    responses((status = 200, body = SkuDefinition), (status = 404, body = Problem)))]
pub(crate) async fn get(
    State(admin): State<AdminApi>,
    Path(sku): Path<String>,
) -> Result<Json<SkuDefinition>, Problem> {
    let definition = current_definition(&admin, &admin.sku(&sku));
    definition.map(Json).ok_or_else(|| Problem::missing(format!("there is no SKU {sku:?}")))
}

fn current_definition(admin: &AdminApi, sku: &str) -> Option<SkuDefinition> {
    let replica = admin.read();
    let data = replica.state().data();
    let stock = data.stock.get(sku)?;
    let mut listings: BTreeMap<String, SkuListing> = BTreeMap::new();
    let mut more: BTreeMap<String, Vec<SkuListing>> = BTreeMap::new();
    let mut leaving: Vec<String> = Vec::new();
    for (key, listing) in stock.listings.iter() {
        let channel = key.channel().to_string();
        let ListingSpec { id, settings } = listing.spec;
        let listed = SkuListing { id, settings };
        if listing.removing {
            leaving.push(channel);
            continue;
        }
        match listings.entry(channel) {
            Entry::Vacant(first) => drop(first.insert(listed)),
            Entry::Occupied(first) => more.entry(first.key().clone()).or_default().push(listed),
        }
    }
    leaving.dedup();
    let Description { name, barcode, picture } = data.description(sku);
    Some(SkuDefinition {
        listings: Some(listings),
        more_listings: (!more.is_empty()).then_some(more),
        leaving,
        components: Some(components(data, sku)),
        name,
        barcode,
        picture,
        no_stock: stock.status.is_stockless.then_some(true),
        archived: stock.status.is_archived.then_some(true),
        discontinued: stock.status.is_discontinued.then_some(true),
        cost: stock.margins.get().cost.map(sheets::money_text),
        backorder: Some(stock.margins.get().backorder),
        low_at: stock.margins.get().low_at,
        escrow: data.escrow.skus().get(sku).map(|shares| quota_limit(shares.size)),
    })
}

/// The components of a kit; none for another SKU.
pub(crate) fn components(data: &Data, sku: &str) -> Vec<Component> {
    let components = data.kits.components(sku).into_iter().flatten();
    let component = |(sku, each): &(String, state::Amount)| Component {
        exact_quantity: if each.is_whole() { None } else { parsing::json::number(*each).as_f64() },
        ..Component::new(sku.clone(), each.ceil())
    };
    components.map(component).collect()
}

/// How removed listings are handled.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct Left {
    /// Delete removed listings at once, whatever they still show. Use this if they have already ended, or if nothing is
    /// pushed to them.
    #[serde(default)]
    abandon: bool,
}

/// Sets the definition of a SKU. A new SKU is created with no stock.
///
/// From now on, quantities are pushed to its listings.
#[utoipa::path(put, path = "/v1/skus/{sku}", operation_id = "put_sku",
    tag = "mapping", params(("sku" = String, Path), Left),
    request_body = SkuDefinition, responses((status = 200, body = SkuDefinition), (status = 422, body = Problem)))]
pub(crate) async fn put(
    State(admin): State<AdminApi>,
    Path(sku): Path<String>,
    Query(Left { abandon }): Query<Left>,
    headers: HeaderMap,
    Json(request): Json<SkuDefinition>,
) -> Result<Json<SkuDefinition>, Problem> {
    let sku = admin.sku(&sku);
    let more = request.more_listings.iter().flat_map(BTreeMap::values).flatten();
    check(&sku, request.listings.iter().flat_map(BTreeMap::values).chain(more))
        .map_err(|reason| Problem::unprocessable("too_long", reason))?;
    let kind = |channel: &String| {
        let replica = admin.read();
        let channel = replica.state().data().channels.get(channel);
        channel.map(|channel| channel.definition.kind.clone()).unwrap_or_default()
    };
    let listings = request.listings.map(|listings| {
        let specs = listings.iter().map(|(name, listed)| (name.clone(), spec(listed, &kind(name))));
        specs.collect()
    });
    let more = request.more_listings.map(|more| {
        let specs = more.iter().map(|(name, listed)| {
            let kind = kind(name);
            (name.clone(), listed.iter().map(|listed| spec(listed, &kind)).collect())
        });
        specs.collect()
    });
    let components = request.components.map(|parts| {
        let existing =
            admin.read().state().data().kits.components(&sku).cloned().unwrap_or_default();
        let exact = |Component { sku, quantity, .. }| {
            let sku = admin.sku(&sku);
            let same = existing.iter().find(|(part, each)| *part == sku && each.ceil() == quantity);
            same.cloned().unwrap_or((sku, quantity.into()))
        };
        parts.into_iter().map(exact).collect()
    });
    let description =
        Description { name: request.name, barcode: request.barcode, picture: request.picture };
    let settings = SkuSettings {
        edit: SkuEdit {
            description,
            is_stockless: request.no_stock,
            is_archived: request.archived,
            is_discontinued: request.discontinued,
            cost: request.cost.as_deref().map(read_cost).transpose()?,
        },
        listings,
        more,
        components,
        backorder: request.backorder,
        low_at: request.low_at,
        escrow: request.escrow.map(quota_size).transpose()?,
        abandon,
    };
    admin.edit_sku(&headers, &sku, settings).await?;
    let definition = current_definition(&admin, &sku);
    definition.map(Json).ok_or_else(|| Problem::internal(format!("{sku:?} is gone again")))
}

/// The kind of a channel that exists.
pub fn kind_of(state: &state::State, channel: &str) -> Result<String, Problem> {
    let kind = state.data().channels.get(channel).map(|channel| channel.definition.kind.clone());
    kind.ok_or_else(|| Problem::missing(format!("there is no channel {channel:?}")))
}

/// An id as the state has it. It may be given as the bare number of a listing or a variant.
#[must_use]
pub fn full_id(state: &state::State, channel: &str, kind: &str, id: &str) -> String {
    let [item, variant] =
        [IdOf::Listing, IdOf::Variant].map(|what| prefixed_id(kind, what, id.trim()));
    let is_known = |id: &str| state.entry_named(channel, id).is_some();
    if !is_known(&item) && is_known(&variant) { variant } else { item }
}
