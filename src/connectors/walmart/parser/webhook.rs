//! Parses orders in webhooks.

use parsing::ParseResult;
use parsing::json::{self, Scalar};
use parsing::lines::OddLines;
use serde::Deserialize;
use serde_json::Value;
use types::fact::Fact;

use super::Source;
use super::order::{Line, images, is_sellers, time_ms};

#[derive(Deserialize)]
struct Order {
    #[serde(rename = "purchaseOrderId")]
    id: Scalar,
    #[serde(rename = "orderDate", default)]
    date: Value,
    #[serde(rename = "shipNodeType")]
    ship_node_type: Option<String>,
    #[serde(rename = "orderLines", deserialize_with = "json::lines")]
    lines: Vec<OrderLine>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct OrderLine {
    line_number: Scalar,
    sku: Option<String>,
    quantity: Quantity,
    status: String,
    status_date: Option<Scalar>,
    ship_node_type: Option<String>,
}

/// `measurementValue` is documented as a number in a string.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Quantity {
    measurement_value: Scalar,
}

/// Parses an event about an order: its lines, each with its own status. An intent to cancel is only a request, and
/// frees nothing until the line's status changes.
pub(super) fn order(source: &Source, payload: &Value) -> Result<ParseResult, String> {
    let order = payload.get("order").filter(|order| order.is_object()).unwrap_or(payload);
    let order: Order = json::shaped(order)?;
    let id = order.id.id("purchaseOrderId")?;
    let kind = order.ship_node_type.as_deref();
    let is_ours = |line: &&OrderLine| is_sellers(line.ship_node_type.as_deref().or(kind));
    if !order.lines.is_empty() && !order.lines.iter().any(|line| is_ours(&line)) {
        return Ok(ParseResult::fulfilled(id));
    }
    let mut odd = OddLines::default();
    let lines = order.lines.iter().filter(is_ours);
    let lines = lines
        .filter_map(|line| odd.take_part(&line.line_number.text(), line.line(source)))
        .collect();
    odd.add_to(&id, images(&id, &order.date, lines))
}

/// A new order. Only the API says which ship node ships it.
pub(super) fn created(source: &Source, payload: &Value) -> Result<ParseResult, String> {
    let mut parse_result = order(source, payload)?;
    if let ParseResult::Facts(facts) = &mut parse_result {
        facts.extend(order_id(facts).map(|order| Fact::Unplaced { order }));
    }
    Ok(parse_result)
}

/// An event that says by its name that something was cancelled. If none of its lines says so, the name
/// may be right and the lines old: then the order must be fetched.
pub(super) fn cancelled(source: &Source, payload: &Value) -> Result<ParseResult, String> {
    let mut parse_result = order(source, payload)?;
    if let ParseResult::Facts(facts) = &mut parse_result {
        let is_cancelled = facts.iter().any(|fact| match fact {
            Fact::Image { lines, .. } => lines.iter().any(|line| line.quantity == 0),
            _ => false,
        });
        if let Some(order) = order_id(facts)
            && !is_cancelled
        {
            facts.push(Fact::Reload { order, version: source.time_ms()? });
        }
    }
    Ok(parse_result)
}

/// The id of the order that facts are about.
fn order_id(facts: &[Fact]) -> Option<String> {
    facts.iter().find_map(|fact| match fact {
        Fact::Image { order, .. } => Some(order.clone()),
        _ => None,
    })
}

impl OrderLine {
    fn line(&self, source: &Source) -> Result<Line, String> {
        let ordered = self.quantity.measurement_value.units();
        let ordered = ordered.map_err(|reason| format!("measurementValue: {reason}"))?;
        // A line without a time gets that of the event, which is never older.
        let version = self.status_date.as_ref().map_or_else(|| source.time_ms(), time_ms);
        let mut line = Line {
            id: self.line_number.id("lineNumber")?,
            sku: json::sku(self.sku.as_deref())?,
            ordered,
            cancelled: 0,
            shipped: 0,
            version: version.map_err(|reason| format!("statusDate: {reason}"))?,
        };
        line.part(&self.status, ordered);
        Ok(line)
    }
}
