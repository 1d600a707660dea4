//! Parses the stock at Walmart's warehouses (WFS), and at the ship nodes of third parties.
//!
//! Source: Walmart's OAS document of inventory, and its page "WFS Get Inventory (New)".

use parsing::json;
use parsing::managed::{ManagedLevel, ManagedPage};
use serde_json::Value;

fn text<'a>(value: &'a Value, path: &str) -> Option<&'a str> {
    value.pointer(path)?.as_str()
}

/// Parses a response of `GET /v3/wfs/inventory` that began at `offset`. `next` is the next offset.
pub fn wfs(body: &[u8], offset: usize) -> Result<ManagedPage, String> {
    let response: Value = json::read(body)?;
    let rows = response.pointer("/payload/inventory").and_then(Value::as_array);
    let total = response.pointer("/headers/totalCount").and_then(Value::as_u64);
    let total = total.and_then(|total| usize::try_from(total).ok());
    let rows = rows.map(Vec::as_slice).or((total == Some(0)).then_some(&[]));
    let rows = rows.ok_or("payload.inventory is missing")?;
    let end = offset.saturating_add(rows.len());
    let has_more = !rows.is_empty() && total.is_none_or(|total| end < total);
    ManagedPage::of_rows(rows, has_more.then(|| end.to_string()), |row| {
        let free = row.pointer("/inventoryData/availableUnits")?;
        let free = if free.is_null() { Some(0) } else { free.as_i64() };
        ManagedLevel::new(text(row, "/itemInformation/sku"), None, free)
    })
}

/// Parses a response of `GET /v3/inventories` or `/v3/inventories/{sku}`, for one ship node.
pub fn ship_node(body: &[u8], node: &str) -> Result<ManagedPage, String> {
    let response: Value = json::read(body)?;
    let listed = response.pointer("/elements/inventories").and_then(Value::as_array);
    let single = response.get("sku").map(|_| std::slice::from_ref(&response));
    let rows = listed.map(Vec::as_slice).or(single).ok_or("elements.inventories is missing")?;
    ManagedPage::of_rows(rows, text(&response, "/meta/nextCursor").map(Into::into), |row| {
        let mut nodes = row.get("nodes").and_then(Value::as_array).into_iter().flatten();
        let here = nodes.find(|stock| text(stock, "/shipNode") == Some(node));
        let free = here.map_or(Some(0), |stock| {
            parsing::json::whole_units(stock.pointer("/availToSellQty/amount")?.as_f64()?)
        });
        ManagedLevel::new(text(row, "/sku"), None, free)
    })
}
