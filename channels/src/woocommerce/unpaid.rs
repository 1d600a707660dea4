//! Units that a shop holds for an order that is not paid yet.
//!
//! The checkout reserves the units of a `pending` order without lowering `stock_quantity`, and offers them to nobody
//! else. An order that is typed into the admin or made by API reserves nothing. Source: `ReserveStock.php` and
//! `wc_reserve_stock_for_order` of the plugin.

use serde::Deserialize;
use serde_json::Value;
use state::command::Fact;
use state::held::{UnpaidLine, UnpaidOrder};
use state::limits::HOUR_MS;

use super::OrderSettings;
use crate::json::{self, Scalar};

/// The default of the shop's setting "Hold stock".
const HOLD_MS: u64 = HOUR_MS;

#[derive(Deserialize)]
struct Order {
    id: u64,
    status: String,
    created_via: Option<String>,
    line_items: Vec<Value>,
}

#[derive(Deserialize)]
struct Line {
    #[serde(default)]
    product_id: u64,
    #[serde(default)]
    variation_id: u64,
    quantity: Scalar,
    sku: Option<String>,
}

/// The hold of an order whose image has this version; `None` if it holds nothing. Odd lines hold nothing.
pub(super) fn held(order: &Value, version: u64, settings: &OrderSettings) -> Option<Fact> {
    let order: Order = json::shaped(order).ok()?;
    let is_checkout = !matches!(order.created_via.as_deref(), Some("admin" | "rest-api"));
    if order.status != "pending" || !is_checkout {
        return None;
    }
    let lines: Vec<UnpaidLine> = order.line_items.iter().filter_map(line).collect();
    let for_ms = settings.hold_ms.unwrap_or(HOLD_MS);
    let unpaid = UnpaidOrder { order: order.id.to_string(), version, for_ms, lines };
    (!unpaid.lines.is_empty()).then_some(Fact::Held(unpaid))
}

fn line(line: &Value) -> Option<UnpaidLine> {
    let line: Line = json::shaped(line).ok()?;
    let listing = [line.variation_id, line.product_id].into_iter().find(|id| *id != 0);
    Some(UnpaidLine {
        listing: listing.map(|id| id.to_string()),
        sku: json::sku(line.sku.as_deref()).ok()?,
        quantity: Some(line.quantity.measure().ok()?.taken()).filter(|units| *units > 0)?,
    })
}
