//! Adds up the movements of a ledger by order line, so that they can be compared with the orders that were sent.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::Node;

/// One line of an order at a channel.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct OrderLine {
    /// The channel's name.
    pub channel: String,
    /// The reference of the line's movements, or their SKU if the channel is compared by SKU.
    pub reference: String,
}

/// The units that were booked for one order line, by kind of movement.
#[derive(Clone, Debug, Default)]
pub struct Booked(pub BTreeMap<String, i64>);

impl Booked {
    /// The units of one kind of movement.
    pub fn of(&self, kind: &str) -> i64 {
        self.0.get(kind).copied().unwrap_or(0)
    }

    /// The units that the customer waits for.
    pub fn committed(&self) -> i64 {
        self.of("sale") - self.of("cancellation") - self.of("fulfilment")
    }

    /// The units that left the shelf and did not come back.
    pub fn shipped(&self) -> i64 {
        self.of("fulfilment") - self.of("return")
    }
}

/// The movements of these SKUs, by SKU and newest first.
pub async fn movements(
    node: &Node,
    skus: impl IntoIterator<Item = impl AsRef<str>>,
) -> Result<Vec<Value>, String> {
    let mut movements = Vec::new();
    for sku in skus {
        let path = format!("/v1/stock/{}/movements", sku.as_ref());
        // With an odd page size, pages also end within entries.
        movements.extend(node.try_list(&path, 337).await?);
    }
    Ok(movements)
}

/// Adds up the movements that have a channel. `is_by_sku` is true for a channel whose lines are compared by SKU.
pub fn by_order_line(
    movements: &[Value],
    is_by_sku: impl Fn(&str) -> bool,
) -> Result<BTreeMap<OrderLine, Booked>, String> {
    let mut lines: BTreeMap<OrderLine, Booked> = BTreeMap::new();
    for movement in movements {
        let lacks = |name: &str| format!("a movement has no {name}: {movement}");
        let text = |name: &str| movement[name].as_str().ok_or_else(|| lacks(name));
        let Some(channel) = movement["channel"].as_str() else { continue };
        let reference = if is_by_sku(channel) { None } else { movement["reference"].as_str() };
        let reference = reference.map_or_else(|| text("sku"), Ok)?;
        let line = OrderLine { channel: channel.into(), reference: reference.into() };
        let units = lines.entry(line).or_default().0.entry(text("kind")?.into()).or_default();
        *units += movement["quantity"].as_i64().ok_or_else(|| lacks("quantity"))?;
    }
    Ok(lines)
}
