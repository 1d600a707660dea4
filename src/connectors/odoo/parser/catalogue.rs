//! Parses lists of `product.product`. An archived product counts as deleted.
//!
//! Each variant stands alone: the ids of templates are numbers too, and would be taken for those of variants.

use parsing::catalogue::{CataloguePage, description, unit_cost};
use parsing::json;
use parsing::listings::{alone, page_of, with_id};
use serde_json::Value;
use types::catalogue::{CatalogueItem, Product, Tracking};

use super::{id, is_storable, text, when};

/// The fields of a product, beside the one that says whether it is storable. `qty_available` is left out, because Odoo
/// computes it from all quants and open moves.
pub const FIELDS: [&str; 5] = ["default_code", "barcode", "display_name", "active", "write_date"];
/// The field with the unit cost, in the user's default company. Not every user may read it.
pub const COST: &str = "standard_price";

/// Parses products with [`FIELDS`], and `is_storable` (`type` until Odoo 17). `picture` gives the address of a product's
/// picture by its id.
pub fn products(
    body: &[u8],
    picture: impl Fn(u64) -> Option<String>,
) -> Result<CataloguePage, String> {
    Ok(page_of(&json::read::<Vec<Value>>(body)?, |record| product(record, &picture)))
}

fn product(
    record: &Value,
    picture: impl Fn(u64) -> Option<String>,
) -> Result<Option<Product>, String> {
    let id = id(record)?;
    if record.get("active") == Some(&Value::Bool(false)) {
        return Ok(None);
    }
    let field = |name| record.get(name).map(|_| text(record, name).unwrap_or_default());
    let code = field("default_code");
    let prefix = format!("[{}] ", code.unwrap_or_default());
    let name = field("display_name").map(|name| name.strip_prefix(&prefix).unwrap_or(name));
    let sku = json::sku(code).map_err(|reason| format!("product {id}: {reason}"))?;
    let tracking = if is_storable(record) { Tracking::Own } else { Tracking::Untracked };
    let item = CatalogueItem {
        sku: code.map(|_| sku.unwrap_or_default()),
        description: description(name, field("barcode"), picture(id).as_deref()),
        tracking: field("is_storable").or_else(|| field("type")).map(|_| tracking),
        cost: record.get(COST).and_then(unit_cost),
        ..with_id(id.to_string())
    };
    Ok(Some(Product { version: when(record, "write_date")?.unwrap_or(0), ..alone(item) }))
}
