//! Parses an adapter's listings: its answers to `catalogue.list` and `catalogue.get`, and the data of `product.changed`.

use parsing::catalogue::{CataloguePage, LookupResult, description};
use parsing::json::{self, Scalar};
use parsing::listings::{alone, page_of, with_id};
use parsing::time;
use serde::Deserialize;
use serde_json::Value;
use types::catalogue::{CatalogueItem, Product, Tracking};

/// Parses one page: `{"listings": […], "next": …}`. `None` is an answer without listings, as of an adapter that does not
/// know the request.
pub fn listings(body: &[u8]) -> Result<Option<CataloguePage>, String> {
    let response: Value = json::read(body)?;
    let Some(records) = response.get("listings").and_then(Value::as_array) else { return Ok(None) };
    let next: Option<Scalar> = json::shaped(response.get("next").unwrap_or(&Value::Null))?;
    let next = next.filter(|next| !next.text().is_empty()).map(|next| next.id("next"));
    let page = page_of(records, |record| product(record, 0).map(Some));
    Ok(Some(CataloguePage { next: next.transpose()?, ..page }))
}

/// Parses the answer to a request for `id`: `{"listings": […]}`, or `{"deleted": id}`. Listings that have neither this id
/// nor this SKU do not count.
pub fn listing(body: &[u8], id: &str) -> Result<LookupResult, String> {
    let response: Value = json::read(body)?;
    let is_requested = |object: &Value, member: &str| {
        let named = object.get(member).and_then(|named| json::shaped::<Scalar>(named).ok());
        named.is_some_and(|named| named.text().trim() == id)
    };
    let records = || response.get("listings").and_then(Value::as_array).into_iter().flatten();
    let named = |member| records().find(|record| is_requested(record, member));
    Ok(match named("listing").or_else(|| named("sku")) {
        Some(record) => LookupResult::Found(product(record, 0)?),
        None if is_requested(&response, "deleted") => LookupResult::Deleted,
        None => LookupResult::Unknown,
    })
}

/// Parses a listing. `sent_ms` is its version, unless it has `changed_at`.
pub(super) fn product(record: &Value, sent_ms: u64) -> Result<Product, String> {
    #[derive(Deserialize)]
    struct Row {
        listing: Scalar,
        sku: Option<Scalar>,
        name: Option<String>,
        barcode: Option<Scalar>,
        picture: Option<String>,
        quantity: Option<Scalar>,
        tracked: Option<bool>,
        sells_at_zero: Option<bool>,
        #[serde(default)]
        locations: Vec<Scalar>,
        changed_at: Option<String>,
    }
    let read: Row = json::shaped(record)?;
    let sku = read.sku.map(|sku| json::sku(Some(&sku.text()))).transpose()?;
    let barcode = read.barcode.as_ref().map(Scalar::text);
    let places = read.locations.iter().map(|place| place.id("a location"));
    let item = CatalogueItem {
        sku: sku.map(Option::unwrap_or_default),
        description: description(read.name.as_deref(), barcode.as_deref(), read.picture.as_deref()),
        places: places.collect::<Result<_, _>>()?,
        quantity: read.quantity.and_then(|units| units.whole().and_then(json::level).ok()),
        tracking: read.tracked.map(|is| if is { Tracking::Own } else { Tracking::Untracked }),
        sells_at_zero: read.sells_at_zero,
        ..with_id(read.listing.id("listing")?)
    };
    let version = read.changed_at.as_deref().map_or(Ok(sent_ms), time::rfc3339);
    Ok(Product {
        version: version.map_err(|reason| format!("changed_at: {reason}"))?,
        ..alone(item)
    })
}
