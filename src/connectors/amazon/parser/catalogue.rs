//! Parses listings: the report `GET_MERCHANT_LISTINGS_ALL_DATA`, and answers of `getListingsItem` and
//! `searchListingsItems`.
//!
//! The report is requested with English headings. Those of other languages are read too, since Amazon only calls that a
//! preference. Its columns differ between marketplaces and accounts.

use parsing::catalogue::{CataloguePage, description};
use parsing::json;
use parsing::listings::{alone, named_by_sku, page_of};
use parsing::report::{ReportLayout, ReportRow};
use serde::Deserialize;
use serde_json::Value;
use types::catalogue::{CatalogueItem, Product, Tracking};

/// The value of `includedData` in a request for a listing.
pub const INCLUDED_DATA: &str = "summaries,attributes,fulfillmentAvailability";
/// The value of `includedData` in a request for [`is_suppressed`].
pub const STATUS_DATA: &str = "summaries,issues,fulfillmentAvailability";
/// The report of all listings.
pub const REPORT: ReportLayout = ReportLayout { separator: b'\t', sku: SKU, complete, is_inactive };

const SKU: &[&str] = &[
    "seller-sku",
    "händler-sku",
    "sku-vendeur",
    "sku venditore",
    "sku del vendedor",
    "出品者sku",
    "卖家 sku",
];
const NAME: &[&str] = &[
    "item-name",
    "artikelbezeichnung",
    "nom-produit",
    "nome dell'articolo",
    "título del producto",
    "商品名",
    "商品名称",
];
const CODE: &[&str] = &[
    "product-id",
    "produkt-id",
    "id-produit",
    "identificativo del prodotto",
    "identificador del producto",
    "商品id",
];
const QUANTITY: &[&str] =
    &["quantity", "menge", "quantité", "quantità", "cantidad", "在庫数", "数量"];
const FULFILLER: &[&str] = &[
    "fulfillment-channel",
    "fulfilment-channel",
    "versender",
    "canal-traitement",
    "canale di gestione",
    "canal de gestión logística",
    "フルフィルメント・チャンネル",
    "配送渠道",
];

#[expect(clippy::unnecessary_wraps, reason = "other reports leave rows out")]
fn complete(row: &ReportRow<'_>, item: CatalogueItem) -> Option<CatalogueItem> {
    // The report has an ASIN in place of the barcode and no picture for most listings, which `getListingsItem` may know.
    let barcode = row.text(CODE).filter(|code| is_barcode(code));
    let picture = row.text(&["image-url"]).filter(|url| !url.is_empty());
    let quantity = row.text(QUANTITY).and_then(|units| units.trim().parse().ok());
    let fulfiller = row.text(FULFILLER).filter(|code| !code.is_empty());
    Some(CatalogueItem {
        description: description(row.text(NAME).as_deref(), barcode.as_deref(), picture.as_deref()),
        quantity: quantity.and_then(|units| json::level(units).ok()),
        tracking: fulfiller.map(|code| tracking(is_amazons(&code))),
        ..item
    })
}

fn is_inactive(row: &ReportRow<'_>) -> bool {
    row.text(&["status"]).is_some_and(|status| status == "Inactive")
}

/// Parses a response of `getListingsItem`, and returns true if Amazon has taken the listing off sale. A missing `BUYABLE`
/// alone proves nothing: the seller may have closed the listing, or it may just have been restocked.
///
/// Source: `IssueEnforcementAction` in the model of the Listings Items API 2021-08-01.
pub fn is_suppressed(body: &[u8]) -> Result<bool, String> {
    fn list<'a>(value: &'a Value, path: &str) -> &'a [Value] {
        value.pointer(path).and_then(Value::as_array).map(Vec::as_slice).unwrap_or_default()
    }
    let item: Value = json::read(body)?;
    let is_buyable = list(&item, "/summaries/0/status").iter().any(|status| status == "BUYABLE");
    let is_enforced = list(&item, "/issues")
        .iter()
        .flat_map(|issue| list(issue, "/enforcements/actions"))
        .filter_map(|action| action.get("action")?.as_str())
        .any(|action| matches!(action, "LISTING_SUPPRESSED" | "CATALOG_ITEM_REMOVED"));
    Ok(is_enforced && !is_buyable)
}

/// Returns true for the digits of a GTIN, EAN, UPC or ISBN. An ASIN begins with a letter, unless it is an ISBN.
fn is_barcode(code: &str) -> bool {
    code.len() >= 8 && code.trim_end_matches('X').bytes().all(|byte| byte.is_ascii_digit())
}

fn is_amazons(fulfillment_channel: &str) -> bool {
    fulfillment_channel.starts_with("AMAZON")
}

const fn tracking(is_amazons: bool) -> Tracking {
    if is_amazons { Tracking::Marketplace } else { Tracking::Own }
}

/// Parses an answer of `getListingsItem`, requested with [`INCLUDED_DATA`].
pub fn listing(body: &[u8]) -> Result<Product, String> {
    product(&json::read(body)?)
}

/// Parses an answer of `searchListingsItems`, requested with [`INCLUDED_DATA`]. `next` is Amazon's token.
pub fn listings(body: &[u8]) -> Result<CataloguePage, String> {
    #[derive(Deserialize)]
    struct Results {
        items: Vec<Value>,
        #[serde(default)]
        pagination: Value,
    }
    let Results { items, pagination } = json::read(body)?;
    let next = pagination.get("nextToken").and_then(Value::as_str).filter(|next| !next.is_empty());
    let page = page_of(&items, |item| product(item).map(Some));
    Ok(CataloguePage { next: next.map(Into::into), ..page })
}

fn product(item: &Value) -> Result<Product, String> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Listing {
        sku: String,
        #[serde(default)]
        summaries: Value,
        #[serde(default)]
        attributes: Value,
        #[serde(default)]
        fulfillment_availability: Vec<Availability>,
    }
    #[derive(Deserialize)]
    struct Availability {
        #[serde(rename = "fulfillmentChannelCode")]
        code: String,
        quantity: Option<i64>,
    }
    let listing: Listing = json::shaped(item)?;
    let summary = |path| listing.summaries.pointer(path).and_then(Value::as_str);
    let barcode = listing.attributes.pointer("/externally_assigned_product_identifier/0/value");
    let barcode = barcode.and_then(Value::as_str).filter(|code| is_barcode(code));
    let stocks = &listing.fulfillment_availability;
    let sources = stocks
        .iter()
        .filter(|stock| !matches!(stock.code.as_str(), "" | "DEFAULT") && !is_amazons(&stock.code));
    let places = sources.map(|stock| json::name("a supply source", &stock.code));
    let quantity = stocks.iter().filter_map(|stock| stock.quantity).reduce(i64::saturating_add);
    let is_fulfilled = stocks.iter().any(|stock| is_amazons(&stock.code));
    let updated = summary("/0/lastUpdatedDate").and_then(|at| parsing::time::rfc3339(at).ok());
    let product = alone(CatalogueItem {
        description: description(summary("/0/itemName"), barcode, summary("/0/mainImage/link")),
        places: places.collect::<Result<_, _>>()?,
        quantity: quantity.and_then(|units| json::level(units).ok()),
        tracking: (!stocks.is_empty()).then(|| tracking(is_fulfilled)),
        ..named_by_sku(&listing.sku)?
    });
    Ok(Product { version: updated.unwrap_or(0), ..product })
}
