//! Stock that a marketplace keeps for the seller (FBA, WFS). It changes only when a test sets it.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::shop::call::ShopCall;

/// The free units by seller SKU.
pub(crate) type WarehousedStock = BTreeMap<String, i64>;

/// Rows of one page of FBA stock.
const FBA_PAGE: usize = 50;

fn page<'a>(
    stock: &'a WarehousedStock,
    sku: Option<&'a str>,
    offset: Option<&str>,
    limit: usize,
) -> (Vec<(&'a String, &'a i64)>, usize, usize) {
    let found: Vec<_> = stock.iter().filter(|(own, _)| sku.is_none_or(|sku| sku == *own)).collect();
    let (offset, total) = (offset.and_then(|text| text.parse().ok()).unwrap_or(0), found.len());
    (found.into_iter().skip(offset).take(limit).collect(), offset, total)
}

/// The response of `getInventorySummaries`; `None` if a required parameter is missing. Source: Amazon's model `fbaInventory`.
pub(crate) fn fba(stock: &WarehousedStock, call: &ShopCall) -> Option<Value> {
    let marketplace =
        call.param("granularityId").filter(|id| call.param("marketplaceIds") == Some(id))?;
    call.param("granularityType").filter(|kind| *kind == "Marketplace")?;
    let (rows, offset, total) =
        page(stock, call.param("sellerSku"), call.param("nextToken"), FBA_PAGE);
    let summary = |(sku, units): (&String, &i64)| {
        let details = json!({"fulfillableQuantity": units, "inboundShippedQuantity": 3});
        let details = (call.param("details") == Some("true")).then_some(details);
        json!({"sellerSku": sku, "fnSku": format!("X00{sku}"), "totalQuantity": units + 3, "inventoryDetails": details})
    };
    let summaries: Vec<_> = rows.into_iter().map(summary).collect();
    let next =
        (offset + FBA_PAGE < total).then(|| json!({"nextToken": (offset + FBA_PAGE).to_string()}));
    let granularity = json!({"granularityType": "Marketplace", "granularityId": marketplace});
    Some(
        json!({"payload": {"granularity": granularity, "inventorySummaries": summaries}, "pagination": next}),
    )
}

/// The response of `GET /v3/wfs/inventory`. Source: Walmart's page "WFS Get Inventory (New)".
pub(crate) fn wfs(stock: &WarehousedStock, call: &ShopCall) -> Value {
    let limit = call.param("limit").and_then(|text| text.parse().ok()).unwrap_or(10);
    let (rows, offset, total) = page(stock, call.param("sku"), call.param("offset"), limit);
    let row = |(sku, units): (&String, &i64)| json!({"itemInformation": {"sku": sku}, "inventoryData": {"availableUnits": units, "onhandUnits": units + 1}});
    let inventory: Vec<_> = rows.into_iter().map(row).collect();
    json!({"headers": {"totalCount": total, "limit": limit, "offset": offset}, "payload": {"inventory": inventory}})
}
