//! Parses an order of version 3 of the REST API. Webhooks and API answers have the same shape.

use std::iter;

use parsing::json::{self, Measure, Scalar};
use parsing::lines::OddLines;
use parsing::originals::{Originals, order_key, order_name};
use parsing::stage::Stage;
use parsing::{ParseResult, time};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;
use types::fact::Fact;
use types::limits::{HOUR_MS, LATE_MS};
use types::order::{
    History, ImagePrecision, LineImage, OrderStatus, OrderTraits, OriginalNumber, RemainingUnits,
    Removal, RemovalLine, UnpaidLine, UnpaidOrder,
};

use super::OrderSettings;
use super::bundle::is_bundle_line;

/// Words in the keys under which plugins note the number of an order that they copied: `_wpla_amazon_order_id`,
/// `_ebay_order_id`. Payment plugins note numbers of orders too, so the word "order" is not enough.
const SOURCES: [&str; 10] = [
    "amazon",
    "ebay",
    "walmart",
    "shopify",
    "etsy",
    "marketplace",
    "channel",
    "external",
    "remote",
    "source",
];

/// The default of the shop's setting "Hold stock".
const HOLD_MS: u64 = HOUR_MS;

/// The fields without a default are required, so that a product under an order's topic is not taken for an order.
#[derive(Deserialize)]
struct Order {
    id: u64,
    /// The number that the shop shows. Only a plugin makes it differ from the id.
    #[serde(default)]
    number: Value,
    status: String,
    date_modified_gmt: String,
    /// The time at which the order was last completed, whatever happened to it since.
    date_completed_gmt: Option<String>,
    #[serde(default)]
    date_created_gmt: Value,
    #[serde(default)]
    date_paid_gmt: Value,
    /// Random, and made once for each order. It opens the order's page in the shop, so only its hash is kept.
    #[serde(default, rename = "order_key")]
    key: Value,
    #[serde(default)]
    meta_data: Value,
    /// Each is read by itself.
    #[serde(deserialize_with = "json::lines")]
    line_items: Vec<IgnoredAny>,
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
///
/// A line gets `_reduced_stock` when the shop deducts it: at the payment (`wc_reduce_stock_levels`), or when an edited
/// order is saved (`wc_maybe_adjust_line_item_product_stock`). It is removed when the order is cancelled or pending
/// again. Goods whose stock the shop does not manage never have it.
pub(super) fn interpret(value: &Value, settings: &OrderSettings) -> Result<ParseResult, String> {
    let order: Order = json::shaped(value)?;
    let status = settings.meaning(&order.status);
    let version = stage_of(status).within_second(modified_ms(&order.date_modified_gmt)?);
    json::check_lines(order.line_items.len())?;
    let ReadLines { lines, ended, is_complete, is_reduced, undeducted, odd } =
        order.lines(value, status);
    let has_returns = lines.iter().any(|line| line.returned > 0);
    let was_completed = status == "completed" || order.date_completed_gmt.is_some();
    // `left` cannot date the shipment of a line with returns, so an old order would be deducted again.
    let is_undated = has_returns && order.date_completed_gmt.is_some();
    let may_be_history = status == "completed" && !is_reduced || is_undated;
    let traits = OrderTraits {
        placed: time_of(&order.date_created_gmt).unwrap_or(0),
        key: Some(order_key(order.key.as_str().unwrap_or_default())),
        status: match status {
            "trash" if is_reduced => OrderStatus::Discarded,
            "refunded" => OrderStatus::Plain,
            _ if stage_of(status) == Stage::Holds => OrderStatus::Awaited,
            _ => OrderStatus::Plain,
        },
        history: if may_be_history { order.history(version) } else { None },
        originals: order.originals(settings),
        name: order_name(&order.number, &order.id.to_string()),
        is_pending: stage_of(status) == Stage::Before,
        is_restocked: status == "cancelled" && !is_reduced || has_returns,
        has_unshipped_returns: has_returns && !was_completed,
        undeducted,
        // Other statuses say nothing about the parcel: a shipped order can be put on hold over its payment.
        precision: ImagePrecision::of_shipments(matches!(status, "processing" | "completed")),
        ..OrderTraits::default()
    };
    let id = order.id.to_string();
    let left = if status == "processing" {
        order.reopened(version, &lines, &traits.undeducted)
    } else {
        order.left(version, &lines)
    };
    let odd = odd.fact(&id)?;
    let ended =
        (!ended.is_empty()).then(|| Fact::Remaining { order: id.clone(), version, lines: ended });
    let image =
        Fact::Image { order: id, version, whole: is_complete, lines, traits: traits.boxed() };
    let held = order.held(value, version, settings);
    Ok(ParseResult::Facts(
        iter::once(image).chain(left).chain(ended).chain(held).chain(odd).collect(),
    ))
}

/// The lines of an order.
#[derive(Default)]
struct ReadLines {
    lines: Vec<LineImage>,
    /// The lines of a finished order that the image may still show as open.
    ended: Vec<RemainingUnits>,
    /// True if `lines` are all that have stock.
    is_complete: bool,
    /// True if the shop has taken units of some line off its stock.
    is_reduced: bool,
    /// The ids of the open lines that the shop has not deducted.
    undeducted: Vec<String>,
    odd: OddLines,
}

fn time_of(field: &Value) -> Option<u64> {
    time::utc(field.as_str()?).ok()
}

/// Metadata, each with a `key` and a `value`. It is a list, or an object if a PHP filter has left gaps in the list.
fn metadata(all: &Value) -> impl Iterator<Item = (&str, &Value)> {
    let (list, map) = (all.as_array(), all.as_object());
    let all = list.into_iter().flatten().chain(map.into_iter().flat_map(|map| map.values()));
    all.filter_map(|meta| meta.get("key")?.as_str().zip(meta.get("value")))
}

/// Parses an order from a webhook that uses version 1 of the REST API. It does not report units that were put back
/// into stock, so the order is fetched. Its `date_modified` is in UTC, like `date_modified_gmt` of later versions.
///
/// Returns `None` if this is not an order of version 1.
pub(super) fn of_version_1(order: &Value) -> Option<Result<ParseResult, String>> {
    #[derive(Deserialize)]
    struct Former {
        id: u64,
        date_modified: String,
        #[serde(deserialize_with = "json::lines")]
        line_items: Vec<Value>,
    }
    let has_both = order.get("date_modified_gmt").is_some();
    if has_both {
        return None;
    }
    let previous: Former = json::shaped(order).ok()?;
    // A shop sends no orders without lines.
    previous.line_items.first()?;
    let version =
        time::utc(&previous.date_modified).map_err(|reason| format!("date_modified: {reason}"));
    let reload = |version| Fact::Reload { order: previous.id.to_string(), version };
    Some(version.map(|version| ParseResult::Facts(vec![reload(version)])))
}

/// The time of the last change, if the order has one.
pub(super) fn changed_ms(order: &Value) -> Option<u64> {
    modified_ms(order.get("date_modified_gmt")?.as_str()?).ok()
}

/// Parses the field `date_modified_gmt` of an order or a product.
pub(super) fn modified_ms(text: &str) -> Result<u64, String> {
    time::utc(text).map_err(|reason| format!("date_modified_gmt: {reason}"))
}

impl Order {
    /// Reads the lines in the order's JSON.
    fn lines(&self, order: &Value, status: &str) -> ReadLines {
        let mut read = ReadLines { is_complete: true, ..ReadLines::default() };
        let has_ended =
            matches!(status, "completed" | "refunded") || stage_of(status) == Stage::After;
        for value in order.get("line_items").and_then(Value::as_array).into_iter().flatten() {
            let line = json::shaped::<Line>(value);
            // An order lists a bundle and also its parts. Only the parts have stock.
            if line.as_ref().is_ok_and(Line::is_bundle) {
                continue;
            }
            let reduced = line.as_ref().ok().and_then(|line| line.measure("_reduced_stock").ok());
            let is_reduced = reduced.is_some_and(|units| units.taken() > 0);
            read.is_reduced |= is_reduced;
            let id = value.get("id").and_then(Value::as_u64).map(|id| id.to_string());
            let image = line.and_then(|line| line.image(self, status));
            let image = read.odd.take(id.as_deref().unwrap_or("?"), image).flatten();
            let is_open = image.as_ref().is_none_or(|image| image.fulfilled < image.quantity);
            let ended = if has_ended && is_open { id } else { None };
            read.ended.extend(ended.map(|line| RemainingUnits { line, units: 0 }));
            if let Some(image) = &image
                && is_open
                && image.returned == 0
                && !is_reduced
            {
                read.undeducted.push(image.id.clone());
            }
            read.is_complete &= image.is_some();
            read.lines.extend(image);
        }
        read
    }

    /// The units that the checkout reserves for a `pending` order, without lowering `stock_quantity`. An order that is
    /// typed into the admin or made by API reserves nothing. Source: `ReserveStock.php` of the plugin.
    fn held(&self, order: &Value, version: u64, settings: &OrderSettings) -> Option<Fact> {
        let via = order.get("created_via").and_then(Value::as_str);
        if self.status != "pending" || matches!(via, Some("admin" | "rest-api")) {
            return None;
        }
        // The order holds the units that it will take once it is paid.
        let paid = self.lines(order, "processing").lines.into_iter();
        let lines = paid
            .filter(|line| line.quantity > 0)
            .map(|LineImage { listing, sku, quantity, .. }| UnpaidLine { listing, sku, quantity });
        let for_ms = settings.hold_ms.unwrap_or(HOLD_MS);
        let unpaid =
            UnpaidOrder { order: self.id.to_string(), version, for_ms, lines: lines.collect() };
        (!unpaid.lines.is_empty()).then_some(Fact::Held(unpaid))
    }

    /// The time at which the units left, for a completed order that has returns or, like an imported one, deducted no
    /// stock in the shop. An old order that is paid or completed now is not history.
    fn history(&self, version: u64) -> Option<History> {
        let completed = self.date_completed_gmt.as_deref().and_then(|text| time::utc(text).ok());
        let created =
            || if self.status == "completed" { time_of(&self.date_created_gmt) } else { None };
        let happened = completed.or_else(created)?.max(time_of(&self.date_paid_gmt).unwrap_or(0));
        Some(History { happened, imported: version, is_certain: false })
    }

    /// Numbers that the order may have on the channel from which it was copied.
    fn originals(&self, settings: &OrderSettings) -> Vec<OriginalNumber> {
        let mut found = Originals::default();
        let is_named = |key: &str| settings.original_keys.iter().any(|candidate| candidate == key);
        for (key, value) in metadata(&self.meta_data).filter(|(key, _)| is_named(key)) {
            found.add(key, value);
        }
        for (key, value) in metadata(&self.meta_data) {
            let lower = key.to_ascii_lowercase();
            let is_marked =
                SOURCES.iter().any(|word| lower.contains(word)) && !lower.contains("attribution");
            found.add_named(key, value, is_marked);
        }
        found.0
    }

    /// Reports when the units left, if the order was changed long after that. The channel may not have been known at
    /// that time, or the order may have been forgotten since. Lines with returned units are left out, because nothing
    /// says when those units came back.
    fn left(&self, version: u64, lines: &[LineImage]) -> Option<Fact> {
        let completed = time::utc(self.date_completed_gmt.as_deref()?).ok()?;
        let left = lines.iter().filter(|line| line.fulfilled > 0 && line.returned == 0);
        let lines: Vec<_> = left.map(|line| completion(line, line.fulfilled)).collect();
        let is_long_ago = completed.saturating_add(LATE_MS) < version && !lines.is_empty();
        let order = self.id.to_string();
        is_long_ago.then_some(Fact::Removals { order, version: completed, lines })
    }

    /// Voids the shipment that [`left`](Self::left) may have reported, for an order that is processing again. Such an order
    /// keeps its date of completion (`maybe_set_date_completed`).
    fn reopened(&self, version: u64, lines: &[LineImage], undeducted: &[String]) -> Option<Fact> {
        time::utc(self.date_completed_gmt.as_deref()?).ok()?;
        let deducted = lines.iter().filter(|line| !undeducted.contains(&line.id));
        let lines: Vec<_> = deducted.map(|line| completion(line, 0)).collect();
        (!lines.is_empty()).then(|| Fact::Removals { order: self.id.to_string(), version, lines })
    }
}

/// The shipment of a line at the completion of its order.
fn completion(line: &LineImage, quantity: i64) -> RemovalLine {
    RemovalLine {
        id: "completed".into(),
        line: line.id.clone(),
        listing: line.listing.clone(),
        sku: line.sku.clone(),
        quantity,
        removal: Removal::Fulfilled,
    }
}

/// `WooCommerce` itself holds units of orders that are on hold, processing or completed. A refund alone puts
/// nothing back. Plugins may add statuses that the settings do not name. They count as holding: units that are held for
/// nothing can be freed later, but units that are sold twice cannot.
fn stage_of(status: &str) -> Stage {
    match status {
        "pending" | "checkout-draft" | "auto-draft" => Stage::Before,
        "failed" | "cancelled" | "trash" => Stage::After,
        _ => Stage::Holds,
    }
}

impl Line {
    fn is_bundle(&self) -> bool {
        let is_listed = self.bundled_items.as_ref().is_some_and(|items| !items.is_empty());
        is_listed || metadata(&self.meta_data).any(|(key, value)| is_bundle_line(key, value))
    }

    /// Units that were put back into stock count as shipped and returned, whatever happens to the order. Once the
    /// order is cancelled it needs no units, and all units that had left have come back, including those.
    ///
    /// Returns `None` if money was refunded for units that the shop does not count. Either it never counted them, or
    /// the order was cancelled first. The last known quantity of the line then stays, and what is
    /// open of it is written off.
    ///
    /// For goods that are sold by length or weight, a part of a unit takes a whole unit from the shelf, and comes
    /// back only with the rest of the line. So the quantity on sale is sometimes too low but never too high.
    fn image(&self, order: &Order, status: &str) -> Result<Option<LineImage>, String> {
        let sold = self.quantity.measure().map_err(|reason| format!("quantity: {reason}"))?;
        let back = self.measure("_restock_refunded_items")?;
        let (ordered, reduced) = (sold.taken(), self.measure("_reduced_stock")?.taken());
        let returned = if back == sold { ordered } else { back.whole() };
        let completed = order.date_completed_gmt.is_some();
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
        let quantity = if left || stage_of(status) == Stage::Holds { ordered } else { 0 };
        let fulfilled = if left { quantity } else { returned };
        let listing = [self.variation_id, self.product_id].into_iter().find(|id| *id != 0);
        Ok(Some(LineImage {
            id: self.id.to_string(),
            listing: listing.map(|id| id.to_string()),
            sku: super::sku(self.sku.as_deref())?,
            quantity,
            fulfilled,
            returned,
        }))
    }

    /// A quantity in the metadata of the line, or 0 if it is missing.
    fn measure(&self, key: &str) -> Result<Measure, String> {
        match metadata(&self.meta_data).find(|(name, _)| *name == key).map(|(_, value)| value) {
            None | Some(Value::Null) => Ok(Measure::default()),
            Some(Value::String(text)) if text.is_empty() => Ok(Measure::default()),
            Some(value) => json::shaped::<Scalar>(value)
                .and_then(|quantity| quantity.measure())
                .map_err(|reason| format!("{key}: {reason}")),
        }
    }
}
