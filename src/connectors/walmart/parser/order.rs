//! Order lines in a common form for webhooks and API answers.

use std::collections::BTreeMap;

use parsing::json::{self, Scalar};
use parsing::{ParseResult, time};
use serde_json::Value;
use types::fact::Fact;
use types::order::{LineImage, OrderTraits};

/// One line. A webhook gives one status for the line, and the API one for each part of its units.
pub(super) struct Line {
    pub(super) id: String,
    pub(super) sku: Option<String>,
    pub(super) ordered: i64,
    pub(super) cancelled: i64,
    pub(super) shipped: i64,
    /// The time at which its status was set. It serves as the line's version, because an order has no time of change.
    pub(super) version: u64,
}

impl Line {
    /// Records that some units of the line have this status. Webhooks and the API write it in different cases.
    /// Refunded units count as shipped, because only shipped units are refunded. Units with an unknown status are
    /// held.
    pub(super) fn part(&mut self, status: &str, units: i64) {
        match status.to_ascii_lowercase().as_str() {
            "cancelled" | "canceled" => self.cancelled += units,
            "shipped" | "delivered" | "refund" | "refunded" => self.shipped += units,
            _ => {}
        }
    }

    fn image(self) -> LineImage {
        let quantity = (self.ordered - self.cancelled).max(0);
        LineImage {
            id: self.id,
            listing: None,
            sku: self.sku,
            quantity,
            fulfilled: self.shipped.min(quantity),
            returned: 0,
        }
    }
}

/// Converts the lines that leave the seller's stock to images, one for each version, newest first: the first image of an
/// old order marks all up to its version as past. No image is whole, because lines are never removed but cancelled. Parts of a
/// line that are reported separately are added up. `date` is the order's `orderDate`.
pub(super) fn images(order: &str, date: &Value, lines: Vec<Line>) -> Result<ParseResult, String> {
    json::check_lines(lines.len())?;
    let mut merged: BTreeMap<String, Line> = BTreeMap::new();
    for line in lines {
        match merged.get_mut(&line.id) {
            None => drop(merged.insert(line.id.clone(), line)),
            Some(existing) => {
                existing.ordered += line.ordered;
                existing.cancelled += line.cancelled;
                existing.shipped += line.shipped;
                existing.version = existing.version.max(line.version);
                existing.sku = existing.sku.take().or(line.sku);
            }
        }
    }
    let mut versions: BTreeMap<u64, (Vec<LineImage>, OrderTraits)> = BTreeMap::new();
    for line in merged.into_values() {
        json::quantity(line.ordered)?;
        let (lines, traits) = versions.entry(line.version).or_default();
        if (1..=line.cancelled).contains(&line.ordered) {
            traits.cancelled.push((line.id.clone(), line.ordered));
        }
        lines.push(line.image());
    }
    let placed = json::shaped(date).and_then(|date| time_ms(&date)).unwrap_or(0);
    let image = |(version, (lines, traits))| {
        let (order, traits) = (order.to_string(), OrderTraits { placed, ..traits }.boxed());
        Fact::Image { order, version, whole: false, lines, traits }
    };
    if versions.is_empty() {
        return Ok(ParseResult::Ignored("none of its lines leaves the seller's stock".into()));
    }
    Ok(ParseResult::Facts(versions.into_iter().rev().map(image).collect()))
}

/// Returns true if the goods leave the seller's own stock. Walmart's warehouses (`WFSFulfilled`) and those of third
/// parties (`3PLFulfilled`) are not counted here. Without a type the seller ships, which is also the API's default.
pub(super) fn is_sellers(ship_node_type: Option<&str>) -> bool {
    ship_node_type.is_none_or(|kind| kind.eq_ignore_ascii_case("SellerFulfilled"))
}

/// Parses a time: RFC 3339 in webhooks, milliseconds since the Unix epoch in the API.
pub(super) fn time_ms(time: &Scalar) -> Result<u64, String> {
    let text = time.text();
    text.parse()
        .or_else(|_| time::rfc3339(&text))
        .or_else(|reason| time::utc(&text).map_err(|_| reason))
}
