//! Parses items: answers of `GET /v3/items`, and the report `ITEM`. Neither has quantities. A retired item counts as
//! deleted.
//!
//! Source: Walmart's OAS document of items, and its page "Request an item report".

use parsing::catalogue::{CataloguePage, LookupResult, description};
use parsing::json::{self, Scalar};
use parsing::listings::{alone, named_by_sku, page_of};
use parsing::report::{ReportLayout, ReportRow};
use serde::Deserialize;
use serde_json::Value;
use types::catalogue::{CatalogueItem, Product, Tracking};

/// The report of all items.
pub const REPORT: ReportLayout =
    ReportLayout { separator: b',', sku: &["sku"], complete, is_inactive };
const RETIRED: &str = "RETIRED";
/// The status of an item that Walmart cannot publish. `UNPUBLISHED` also follows from the seller's own dates, and from a
/// lack of stock, so it proves no fault.
const SYSTEM_PROBLEM: &str = "SYSTEM_PROBLEM";

/// One page of the list of items.
#[derive(Debug, PartialEq, Eq)]
pub struct ItemsPage {
    /// Its listings. `next` is Walmart's cursor, which is the same for all pages.
    pub page: CataloguePage,
    /// The number of its records, with those that were left out.
    pub records: usize,
    /// The number of records on all pages, if Walmart says it.
    pub total: Option<usize>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Answer {
    #[serde(rename = "ItemResponse")]
    items: Vec<Value>,
    total_items: Option<usize>,
    next_cursor: Option<String>,
}

/// Parses an answer of `GET /v3/items`.
pub fn items(body: &[u8]) -> Result<ItemsPage, String> {
    let Answer { items, total_items, next_cursor } = json::read(body)?;
    let next = next_cursor.filter(|cursor| !cursor.is_empty());
    let inactive = items.iter().filter_map(blocked_sku).map(Into::into).collect();
    let page = CataloguePage { inactive, next, ..page_of(&items, product) };
    Ok(ItemsPage { page, records: items.len(), total: total_items })
}

/// Parses an answer of `GET /v3/items/{sku}`. Some SKUs, such as `count`, name another call, whose answer has no item.
pub fn item(body: &[u8], sku: &str) -> Result<LookupResult, String> {
    let response: Value = json::read(body)?;
    let records = records_of(&response);
    let mut found = LookupResult::Unknown;
    for record in records.iter().filter(|record| record.get("sku").is_some_and(|own| own == sku)) {
        match product(record)? {
            Some(product) => return Ok(LookupResult::Found(product)),
            None => found = LookupResult::Deleted,
        }
    }
    Ok(found)
}

/// Parses a response of `GET /v3/items/{sku}`, and returns true if Walmart cannot publish the item.
pub fn has_system_problem(body: &[u8], sku: &str) -> Result<bool, String> {
    let response: Value = json::read(body)?;
    Ok(records_of(&response).iter().any(|record| blocked_sku(record) == Some(sku)))
}

fn records_of(response: &Value) -> &[Value] {
    match response.get("ItemResponse") {
        Some(Value::Array(records)) => records.as_slice(),
        record => record.map(std::slice::from_ref).unwrap_or_default(),
    }
}

fn blocked_sku(record: &Value) -> Option<&str> {
    let text = |key: &str| record.get(key).and_then(Value::as_str);
    let is_blocked = text("publishedStatus") == Some(SYSTEM_PROBLEM)
        && text("lifecycleStatus") == Some("ACTIVE");
    if is_blocked { text("sku") } else { None }
}

fn is_inactive(row: &ReportRow<'_>) -> bool {
    row.text(&["publish status"]).as_deref() == Some(SYSTEM_PROBLEM)
}

fn product(record: &Value) -> Result<Option<Product>, String> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Item {
        sku: Scalar,
        product_name: Option<String>,
        gtin: Option<Scalar>,
        upc: Option<Scalar>,
        lifecycle_status: Option<String>,
    }
    let item: Item = json::shaped(record)?;
    if item.lifecycle_status.as_deref() == Some(RETIRED) {
        return Ok(None);
    }
    let barcode = item.gtin.iter().chain(&item.upc).map(Scalar::text).find(|code| !code.is_empty());
    let description = description(item.product_name.as_deref(), barcode.as_deref(), None);
    Ok(Some(alone(CatalogueItem { description, ..named_by_sku(&item.sku.text())? })))
}

fn complete(row: &ReportRow<'_>, item: CatalogueItem) -> Option<CatalogueItem> {
    let cell = |heading| row.text(&[heading]).filter(|text| !text.is_empty());
    if cell("lifecycle status").as_deref() == Some(RETIRED) {
        return None;
    }
    let (name, picture) = (cell("product name"), cell("primary image url"));
    let barcode = cell("gtin").or_else(|| cell("upc"));
    // The seller ships an item that is only `WFS Eligible`.
    let tracking = cell("fulfillment type").map(|kind| match kind.to_lowercase().as_str() {
        "walmart fulfilled" | "wfs fulfilled" | "wfs" => Tracking::Marketplace,
        _ => Tracking::Own,
    });
    let description = description(name.as_deref(), barcode.as_deref(), picture.as_deref());
    Some(CatalogueItem { description, tracking, ..item })
}
