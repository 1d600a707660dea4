//! Builds the listings of channels that have one id for each, and do not group them into products.

use std::collections::BTreeMap;

use serde_json::Value;
use types::catalogue::{CatalogueItem, ListingSpec, Product};
use types::limits::NAME_LEN_MAX;

use crate::catalogue::CataloguePage;
use crate::json;

/// A listing whose id is its SKU, with any spaces around it.
pub fn named_by_sku(text: &str) -> Result<CatalogueItem, String> {
    let sku = json::sku(Some(text))?.ok_or("it has no SKU")?;
    Ok(CatalogueItem { sku: Some(sku), ..with_id(json::name("a SKU", text)?) })
}

/// A listing of which only the id is known.
#[must_use]
pub fn with_id(id: String) -> CatalogueItem {
    let spec = ListingSpec { id, settings: BTreeMap::new() };
    CatalogueItem { spec, ..CatalogueItem::default() }
}

/// A listing that is not grouped with others.
#[must_use]
pub fn alone(item: CatalogueItem) -> Product {
    Product { items: vec![item], ..Product::default() }
}

/// A page of JSON records. A record that `read` makes `None` of is left out.
pub fn page_of(
    records: &[Value],
    read: impl Fn(&Value) -> Result<Option<Product>, String>,
) -> CataloguePage {
    let mut page = CataloguePage::default();
    for (number, record) in (1_usize..).zip(records) {
        match read(record) {
            Ok(product) => page.products.extend(product),
            Err(reason) => {
                let reason: String = reason.chars().take(NAME_LEN_MAX).collect();
                page.unreadable.push(format!("record {number} of a page: {reason}"));
            }
        }
    }
    page
}
