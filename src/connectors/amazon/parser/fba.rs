//! Parses responses of `getInventorySummaries`, requested with `details=true`.
//!
//! Source: `fbaInventory.json` in Amazon's `selling-partner-api-models`.

use parsing::json;
use parsing::managed::{ManagedLevel, ManagedPage};
use serde_json::Value;

/// Parses one page. Inbound, reserved and unfulfillable units are not free.
pub fn summaries(body: &[u8]) -> Result<ManagedPage, String> {
    let response: Value = json::read(body)?;
    let rows = response.pointer("/payload/inventorySummaries").and_then(Value::as_array);
    let next = response.pointer("/pagination/nextToken").and_then(Value::as_str);
    ManagedPage::of_rows(
        rows.ok_or("inventorySummaries is missing")?,
        next.map(Into::into),
        |row| {
            let [sku, goods] =
                ["sellerSku", "fnSku"].map(|name| row.get(name).and_then(Value::as_str));
            let free = row.get("inventoryDetails")?.get("fulfillableQuantity");
            ManagedLevel::new(sku, goods, free.map_or(Some(0), Value::as_i64))
        },
    )
}
