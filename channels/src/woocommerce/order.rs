//! Parses an order of version 3 of the REST API. Webhooks and API answers have the same shape.

use std::iter;

use serde::Deserialize;
use serde_json::Value;
use state::command::Fact;
use state::limits::LATE_MS;
use state::order::{LineImage, Removal, RemovalLine};

use super::bundle::is_bundle_line;
use crate::json::{self, Measure, Scalar};
use crate::stage::Stage;
use crate::{Understood, time};

/// These fields are required, so that a product under an order's topic is not taken for an order.
#[derive(Deserialize)]
struct Order {
    id: u64,
    status: String,
    date_modified_gmt: String,
    /// The time at which the order was last completed, whatever happened to it since.
    date_completed_gmt: Option<String>,
    #[serde(deserialize_with = "json::lines")]
    line_items: Vec<Line>,
}

#[derive(Deserialize)]
struct Line {
    id: u64,
    #[serde(default)]
    product_id: u64,
    #[serde(default)]
    variation_id: u64,
    quantity: Scalar,
    sku: Option<String>,
    /// The lines of a bundle's parts. The extension Product Bundles writes it into the line of the bundle.
    bundled_items: Option<Vec<Value>>,
    /// A list, or an object if a PHP filter has left gaps in the list.
    #[serde(default)]
    meta_data: Value,
}

/// Returns the whole order, with `date_modified_gmt` as its version, and the time at which its units left if that was
/// long before. The version has whole seconds. Of two images of the same second, the one at the later stage of the
/// order counts.
///
/// The order itself says which refunded units were put back into stock. Each line keeps a count,
/// `_restock_refunded_items`, which `wc_restock_refunded_items` writes before it sets the order's time of change. The
/// list of refunds (`/orders/{id}/refunds`) does not say whether units were put back, so it is not read.
/// `_reduced_stock` is read only at the end of an order. It is missing until the shop has reduced its stock, and for
/// goods whose stock the shop does not manage.
pub(super) fn understand(body: &Value) -> Result<Understood, String> {
    let order: Order = json::shaped(body)?;
    let stage = Stage::of(&order.status);
    let version = stage.within_second(modified_ms(&order.date_modified_gmt)?);
    json::check_lines(order.line_items.len())?;
    // An order lists a bundle and also its parts. Only the parts have stock.
    let lines = order.line_items.iter().filter(|line| !line.is_bundle());
    let lines = lines.map(|line| line.image(&order, stage));
    let lines = lines.collect::<Result<Vec<_>, _>>()?;
    let whole = lines.iter().all(Option::is_some);
    let lines: Vec<_> = lines.into_iter().flatten().collect();
    let left = order.left(version, &lines);
    let image = Fact::Image { order: order.id.to_string(), version, whole, lines };
    Ok(Understood::Facts(
        iter::once(image).chain(left).chain(super::unpaid::held(body, version)).collect(),
    ))
}

/// Parses an order from a webhook that uses version 1 of the REST API. It does not report units that were put back
/// into stock, so the order is fetched. Its `date_modified` is in UTC, like `date_modified_gmt` of later versions.
///
/// Returns `None` if this is not an order of version 1.
pub(super) fn of_version_1(order: &Value) -> Option<Result<Understood, String>> {
    #[derive(Deserialize)]
    struct Former {
        id: u64,
        date_modified: String,
        #[serde(deserialize_with = "json::lines")]
        line_items: Vec<Value>,
    }
    let has_both = order.get("date_modified_gmt").is_some();
    let former: Former = json::shaped(order).ok().filter(|_| !has_both)?;
    // A shop sends no orders without lines.
    former.line_items.first()?;
    let version = time::utc(&former.date_modified).map_err(|why| format!("date_modified: {why}"));
    let reload = |version| Fact::Reload { order: former.id.to_string(), version };
    Some(version.map(|version| Understood::Facts(vec![reload(version)])))
}

/// The time of the last change, if the order has one.
pub(super) fn changed_ms(order: &Value) -> Option<u64> {
    modified_ms(order.get("date_modified_gmt")?.as_str()?).ok()
}

/// Parses the field `date_modified_gmt` of an order or a product.
pub(super) fn modified_ms(text: &str) -> Result<u64, String> {
    time::utc(text).map_err(|why| format!("date_modified_gmt: {why}"))
}

impl Order {
    /// Reports when the units left, if the order was changed long after that. The channel may not have been known at
    /// that time, or the order may have been forgotten since. Lines with returned units are left out, because nothing
    /// says when those units came back.
    fn left(&self, version: u64, lines: &[LineImage]) -> Option<Fact> {
        let completed = time::utc(self.date_completed_gmt.as_deref()?).ok()?;
        let left = lines.iter().filter(|line| line.fulfilled > 0 && line.returned == 0);
        let lines = left.map(|line| RemovalLine {
            id: "completed".into(),
            line: line.id.clone(),
            listing: line.listing.clone(),
            sku: line.sku.clone(),
            quantity: line.fulfilled,
            removal: Removal::Fulfilled,
        });
        let lines: Vec<_> = lines.collect();
        let is_long_ago = completed.saturating_add(LATE_MS) < version && !lines.is_empty();
        let order = self.id.to_string();
        is_long_ago.then_some(Fact::Removals { order, version: completed, lines })
    }
}

impl Stage {
    /// `WooCommerce` itself holds units of orders that are on hold, processing or completed. A refund alone puts
    /// nothing back. Plugins may add statuses that are unknown here. They count as holding: units that are held for
    /// nothing can be freed later, but units that are sold twice cannot.
    fn of(status: &str) -> Self {
        match status {
            "pending" | "checkout-draft" | "auto-draft" => Self::Before,
            "failed" | "cancelled" | "trash" => Self::After,
            _ => Self::Holds,
        }
    }
}

impl Line {
    fn is_bundle(&self) -> bool {
        let is_listed = self.bundled_items.as_ref().is_some_and(|items| !items.is_empty());
        let says_so = |meta: &Value| {
            let key = meta.get("key").and_then(Value::as_str);
            key.zip(meta.get("value")).is_some_and(|(key, value)| is_bundle_line(key, value))
        };
        is_listed || self.metadata().any(says_so)
    }

    /// The line's metadata, each with a `key` and a `value`.
    fn metadata(&self) -> impl Iterator<Item = &Value> {
        let (list, map) = (self.meta_data.as_array(), self.meta_data.as_object());
        list.into_iter().flatten().chain(map.into_iter().flat_map(|map| map.values()))
    }

    /// Units that were put back into stock count as shipped and returned, whatever happens to the order. Once the
    /// order is cancelled it needs no units, and all units that had left have come back, including those.
    ///
    /// Returns `None` if money was refunded for units that the shop does not count. Either it never counted them, or
    /// the order was cancelled first. The last known state of the line then stays.
    ///
    /// For goods that are sold by length or weight, a part of a unit takes a whole unit from the shelf, and comes
    /// back only with the rest of the line. So the quantity on sale is sometimes too low but never too high.
    fn image(&self, order: &Order, stage: Stage) -> Result<Option<LineImage>, String> {
        let sold = self.quantity.measure().map_err(|why| format!("quantity: {why}"))?;
        let back = self.measure("_restock_refunded_items")?;
        let (ordered, reduced) = (sold.taken(), self.measure("_reduced_stock")?.taken());
        let returned = if back == sold { ordered } else { back.whole() };
        let (status, completed) = (order.status.as_str(), order.date_completed_gmt.is_some());
        // A refund of money alone brings no units back, and neither does the trash, where old orders are put away. A
        // cancellation does, even of a completed order. It also removes `_reduced_stock` from the line, and the money
        // may be refunded after it.
        let left = match status {
            "completed" => true,
            "refunded" => completed,
            "trash" => completed && reduced > 0,
            _ => false,
        };
        if status == "refunded" && reduced == 0 && returned < ordered {
            return Ok(None);
        }
        let quantity = if left || stage == Stage::Holds { ordered } else { 0 };
        let fulfilled = if left { quantity } else { returned };
        let listing = [self.variation_id, self.product_id].into_iter().find(|id| *id != 0);
        Ok(Some(LineImage {
            id: self.id.to_string(),
            listing: listing.map(|id| id.to_string()),
            sku: json::sku(self.sku.as_deref())?,
            quantity,
            fulfilled,
            returned,
        }))
    }

    /// A quantity in the metadata of the line, or 0 if it is missing.
    fn measure(&self, key: &str) -> Result<Measure, String> {
        let is_it = |meta: &&Value| meta.get("key").and_then(Value::as_str) == Some(key);
        let meta = self.metadata().find(is_it);
        match meta.and_then(|meta| meta.get("value")) {
            None | Some(Value::Null) => Ok(Measure::default()),
            Some(Value::String(text)) if text.is_empty() => Ok(Measure::default()),
            Some(value) => json::shaped::<Scalar>(value)
                .and_then(|quantity| quantity.measure())
                .map_err(|why| format!("{key}: {why}")),
        }
    }
}
