//! Parses a product or a variation of version 3 of the REST API.

use parsing::ParseResult;
use parsing::json::{self, Measure, Scalar};
use serde::Deserialize;
use serde_json::Value;
use types::fact::Fact;
use types::limits::QUANTITY_MAX;

use super::bundle::is_bundle_type;
use super::catalogue::ProductRow;
use super::order::modified_ms;

#[derive(Deserialize)]
struct Product {
    id: u64,
    #[serde(rename = "type")]
    kind: Option<String>,
    sku: Option<String>,
    date_modified_gmt: String,
    /// `true`, `false`, or `"parent"` for a variation that sells its parent's stock. The field is required, so that
    /// an order under a product's topic is not taken for a product.
    manage_stock: Value,
    stock_quantity: Option<Scalar>,
}

/// The whole units of a `stock_quantity`. A negative quantity counts units that were sold on backorder, and 0 are shown.
/// A remaining part of a unit, as of a roll or a sack, cannot be sold as a whole one.
pub(super) fn shown_units(shown: &Scalar) -> Result<i64, String> {
    let is_owed = shown.text().trim().starts_with('-');
    // A barcode that was typed as a quantity must be read, or it would stay on sale.
    if shown.whole().is_ok_and(|units| units > QUANTITY_MAX) {
        return Ok(QUANTITY_MAX);
    }
    if is_owed { Ok(0) } else { shown.measure().map(Measure::whole) }
}

/// Returns the product's SKU, the quantity that it shows if it has its own stock, and its news for the catalogue.
pub(super) fn interpret(product: &Value) -> Result<ParseResult, String> {
    if product.get("date_modified_gmt").is_none() && product.get("in_stock").is_some() {
        return Err(
            "the webhook has version 1 of the REST API: set it to \"WP REST API Integration v3\""
                .into(),
        );
    }
    let news = ProductRow::of(product).map(|row| row.news()).unwrap_or_default();
    let product: Product = json::shaped(product)?;
    if product.kind.as_deref().is_some_and(is_bundle_type) {
        return Ok(ParseResult::Ignored("a bundle has no stock of its own: its parts do".into()));
    }
    let version = modified_ms(&product.date_modified_gmt)?;
    let listing = product.id.to_string();
    let sku = super::sku(product.sku.as_deref())?;
    let mut facts = Vec::new();
    if let Some(sku) = sku.clone() {
        facts.push(Fact::Listed { listing: listing.clone(), sku, version });
    }
    if let (Value::Bool(true), Some(shown)) = (&product.manage_stock, &product.stock_quantity) {
        let quantity = shown_units(shown).map_err(|reason| format!("stock_quantity: {reason}"))?;
        facts.push(Fact::Shown { listing, sku, location: None, quantity, version });
    }
    facts.extend(news.into_iter().map(Fact::Catalogue));
    if facts.is_empty() {
        return Ok(ParseResult::Ignored("it names no SKU and has no stock of its own".into()));
    }
    Ok(ParseResult::Facts(facts))
}
