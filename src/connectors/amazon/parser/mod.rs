//! Parses notifications of Amazon's Selling Partner API, in any of their envelopes.
//!
//! SP-API delivers to SQS or to `EventBridge`. Rules of `EventBridge` may forward to SQS, or through SNS to HTTPS.
//! Field names are in `PascalCase` in most notifications and in `camelCase` in some, so both are read.
//!
//! The version of an order's image is the notification's `EventTime`, or `lastUpdatedTime` of an API answer. These
//! are two clocks of Amazon's, which may differ by the time that it takes to publish a notification.
//!
//! Sources: the JSON schemas of notifications and `orders_2026-01-01.json` in Amazon's
//! `selling-partner-api-models`; developer-docs.amazon.com, "Notification Type Values".

pub mod catalogue;
pub mod fba;
pub mod poll;
#[cfg(test)]
mod tests;

use parsing::json::{self, Scalar, dead, shaped};
use parsing::lines::OddLines;
use parsing::signature::sns;
use parsing::{ParseResult, Parsed, Verified, plain_id, time};
use serde::Deserialize;
use serde_json::Value;
use types::catalogue::CatalogueFact;
use types::fact::Fact;
use types::limits::DAY_MS;
use types::order::{AssignedUnits, History, LineImage, OrderTraits};

/// Notification types that say nothing about the merchant's own stock.
const NO_STOCK: [&str; 21] = [
    "ACCOUNT_STATUS_CHANGED",
    "ANY_OFFER_CHANGED",
    "B2B_ANY_OFFER_CHANGED",
    "BRANDED_ITEM_CONTENT_CHANGE",
    "DATA_KIOSK_QUERY_PROCESSING_FINISHED",
    "DETAIL_PAGE_TRAFFIC_EVENT",
    "EXTERNAL_FULFILLMENT_SHIPMENT_STATUS_CHANGE",
    // Amazon's own warehouses, with the same units repeated for each marketplace.
    "FBA_INVENTORY_AVAILABILITY_CHANGES",
    "FBA_OUTBOUND_SHIPMENT_STATUS",
    "FEE_PROMOTION",
    "FEED_PROCESSING_FINISHED",
    "FULFILLMENT_ORDER_STATUS",
    "ITEM_INVENTORY_EVENT_CHANGE",
    "ITEM_PRODUCT_TYPE_CHANGE",
    "ITEM_SALES_EVENT_CHANGE",
    "LISTINGS_ITEM_ISSUES_CHANGE",
    "PRICING_HEALTH",
    "PRODUCT_TYPE_DEFINITIONS_CHANGE",
    "REPORT_PROCESSING_FINISHED",
    "SHIPMENT_TRACKING_MILESTONE_CHANGED",
    "TRANSACTION_UPDATE",
];

/// Parses a verified SNS message: a notification, or a request to confirm the subscription of a topic.
#[must_use]
pub fn parse(body: Verified<'_>) -> Parsed {
    let envelope = match sns::envelope(body.bytes()) {
        Ok(envelope) => envelope,
        Err(reason) => return Parsed::new("", dead(&reason)),
    };
    match envelope.kind.as_ref() {
        "Notification" => {
            let parsed = notification(envelope.message.as_bytes());
            Parsed { id: parsed.id.or_else(|| plain_id(&envelope.message_id)), ..parsed }
        }
        "SubscriptionConfirmation" => Parsed::new(
            "SubscriptionConfirmation",
            match sns::subscribe_url(&envelope) {
                Some(url) => ParseResult::Confirm(url.to_string()),
                None => dead("the SubscribeURL is none of SNS"),
            },
        ),
        other => {
            let reason = "a subscription that ended; what it says to visit would begin it again";
            Parsed::new(other, ParseResult::Ignored(reason.into()))
        }
    }
}

/// Parses a notification from a queue. It may stand alone, in an `EventBridge` event or in an SNS message. The caller
/// must make sure that the bytes are authentic. Those of a queue are, because only the publisher may write to it.
#[must_use]
pub fn notification(message: &[u8]) -> Parsed {
    match json::read::<Value>(message).and_then(inner) {
        Ok(notification) => of_notification(&notification),
        Err(reason) => Parsed::new("", dead(&reason)),
    }
}

/// Takes the notification out of an envelope that has no signature of its own.
fn inner(mut message: Value) -> Result<Value, String> {
    if let Some(detail) = message.get_mut("detail") {
        return Ok(detail.take());
    }
    let text = message.get("Message").and_then(Value::as_str);
    match text.filter(|_| message.get("TopicArn").is_some()) {
        None => Ok(message),
        Some(text) => {
            let mut message: Value = json::read(text.as_bytes())?;
            Ok(message.get_mut("detail").map(Value::take).unwrap_or(message))
        }
    }
}

#[derive(Deserialize)]
struct Notification {
    #[serde(rename = "NotificationType", alias = "notificationType")]
    kind: String,
    #[serde(rename = "EventTime", alias = "eventTime")]
    event_time: Option<String>,
    #[serde(rename = "Payload", alias = "payload", default)]
    payload: Value,
    #[serde(rename = "NotificationMetadata", alias = "notificationMetadata")]
    metadata: Option<Metadata>,
}

#[derive(Deserialize)]
struct Metadata {
    #[serde(rename = "NotificationId", alias = "notificationId")]
    id: Option<String>,
}

fn of_notification(value: &Value) -> Parsed {
    let read: Notification = match shaped(value) {
        Ok(read) => read,
        Err(reason) => return Parsed::new("", dead(&reason)),
    };
    let parse_result = parse_result(&read).unwrap_or_else(|reason| dead(&reason));
    let id = read.metadata.as_ref().and_then(|metadata| metadata.id.as_deref());
    Parsed {
        id: id.and_then(plain_id),
        // A notification may arrive twice, through a queue and through a topic, in different envelopes.
        essence: Some(value.to_string().into_bytes()),
        ..Parsed::new(&read.kind, parse_result)
    }
}

fn parse_result(read: &Notification) -> Result<ParseResult, String> {
    let version = || {
        let text = read.event_time.as_deref().ok_or("EventTime is missing")?;
        time::rfc3339(text).map_err(|reason| format!("EventTime: {reason}"))
    };
    match read.kind.as_str() {
        "ORDER_CHANGE" => order(&read.payload, version()?),
        "LISTINGS_ITEM_MFN_QUANTITY_CHANGE" => shown(&read.payload, version()?),
        "LISTINGS_ITEM_STATUS_CHANGE" => outdated(&read.payload),
        kind if NO_STOCK.contains(&kind) => {
            Ok(ParseResult::Ignored("this notification changes no stock of the merchant's".into()))
        }
        kind => Err(format!("the notification type {:?} is unknown", json::shortened(kind))),
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct OrderChange {
    amazon_order_id: Scalar,
    #[serde(rename = "OrderChangeType")]
    cause: Option<String>,
    summary: Summary,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Summary {
    order_status: String,
    #[serde(default)]
    purchase_date: Value,
    fulfillment_type: Option<String>,
    #[serde(deserialize_with = "json::lines")]
    order_items: Vec<Item>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Item {
    order_item_id: Scalar,
    #[serde(rename = "SellerSKU")]
    seller_sku: Option<String>,
    /// The seller's location that ships it, where the seller has several.
    supply_source_id: Option<String>,
    quantity: Scalar,
    quantity_shipped: Option<Scalar>,
}

/// An order holds its units as soon as it is placed, because Amazon lowers its own quantity then. So a pending order
/// counts too. A buyer's request to cancel (`IsBuyerRequestedCancel`) frees nothing yet. A notification about one
/// item holds only that item, so the image is never whole.
fn order(payload: &Value, version: u64) -> Result<ParseResult, String> {
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct Payload {
        order_change_notification: OrderChange,
    }
    let Payload { order_change_notification: OrderChange { amazon_order_id, cause, summary } } =
        shaped(payload)?;
    if summary.fulfillment_type.as_deref() == Some("AFN") {
        return Ok(ParseResult::fulfilled(amazon_order_id.id("an AmazonOrderId")?));
    }
    json::check_lines(summary.order_items.len())?;
    let cancelled = is_cancelled(&summary.order_status);
    let line = |item: &Item| -> Result<LineImage, String> {
        let shipped = item.quantity_shipped.as_ref().map_or(Ok(0), Scalar::units)?;
        let (quantity, fulfilled) = counts(item.quantity.units()?, shipped, cancelled);
        Ok(LineImage {
            id: item.order_item_id.id("an OrderItemId")?,
            listing: None,
            sku: json::sku(item.seller_sku.as_deref())?,
            quantity,
            fulfilled,
            returned: 0,
        })
    };
    let mut odd = OddLines::default();
    let items = summary.order_items.iter();
    let read =
        items.filter_map(|item| Some((odd.take(&item.order_item_id.text(), line(item))?, item)));
    let (lines, items): (Vec<LineImage>, Vec<&Item>) = read.unzip();
    let order = amazon_order_id.id("an AmazonOrderId")?;
    let mut units = Vec::new();
    for (line, item) in lines.iter().zip(&items) {
        let Some(source) = item.supply_source_id.as_deref().filter(|id| !id.is_empty()) else {
            continue;
        };
        let place = json::name("a SupplySourceId", source)?;
        units.push(AssignedUnits { line: line.id.clone(), place, units: line.quantity });
    }
    let assigned =
        (!units.is_empty()).then(|| Fact::Assigned { order: order.clone(), version, units });
    let odd = odd.fact(&order)?;
    let placed = time::placed(&summary.purchase_date);
    // An order whose status changes to shipped has shipped just now.
    let history = match cause.as_deref() {
        None | Some("OrderStatusChange") => None,
        Some(_) => history(placed, version, &lines),
    };
    let sizes = sizes(&lines, items.iter().map(|item| &item.quantity));
    let traits =
        OrderTraits { placed, history, cancelled: sizes, ..OrderTraits::default() }.boxed();
    let reason = cancelled.then(|| Fact::ReasonOmitted { order: order.clone(), version });
    let image = Fact::Image { order, version, whole: false, lines, traits };
    Ok(ParseResult::Facts(
        std::iter::once(image).chain(assigned).chain(odd).chain(reason).collect(),
    ))
}

/// Marks a shipped order that the first poll may have left out. The state takes it for history only if it has never seen the
/// order, and the order is older than the channel's connection or than a month.
fn history(placed: u64, version: u64, lines: &[LineImage]) -> Option<History> {
    let is_shipped = lines.iter().all(|line| line.fulfilled == line.quantity)
        && lines.iter().any(|line| line.fulfilled > 0);
    let signs = History { happened: placed, imported: version, is_certain: false };
    (is_shipped && placed > 0 && version.saturating_sub(placed) > DAY_MS).then_some(signs)
}

/// The units that wholly cancelled lines once had, where Amazon still says so. `ordered` has the ordered quantity of each line.
fn sizes<'a>(lines: &[LineImage], ordered: impl Iterator<Item = &'a Scalar>) -> Vec<(String, i64)> {
    let size = |(line, ordered): (&LineImage, &Scalar)| match (line.quantity, ordered.units()) {
        (0, Ok(units @ 1..)) => Some((line.id.clone(), units)),
        _ => None,
    };
    lines.iter().zip(ordered).filter_map(size).collect()
}

/// The number of units that an item needs from stock, and how many of them were shipped. Shipped units stay gone,
/// even if the order is cancelled, and its ordered quantity is 0 from then on.
fn counts(ordered: i64, shipped: i64, cancelled: bool) -> (i64, i64) {
    match (cancelled, ordered) {
        (true, 0) => (shipped, shipped),
        (true, _) => (shipped.min(ordered), shipped.min(ordered)),
        (false, _) => (ordered, shipped.min(ordered)),
    }
}

/// The status is `Canceled` in notifications and in the old orders API, and `CANCELLED` in the new one.
fn is_cancelled(status: &str) -> bool {
    status.eq_ignore_ascii_case("canceled") || status.eq_ignore_ascii_case("cancelled")
}

/// A listing was made or deleted, or its status changed. It is fetched in each case, because another marketplace may
/// still have it.
fn outdated(payload: &Value) -> Result<ParseResult, String> {
    #[derive(Deserialize)]
    struct StatusChange {
        #[serde(rename = "Sku", alias = "sku")]
        sku: Scalar,
    }
    let id = parsing::listings::named_by_sku(&shaped::<StatusChange>(payload)?.sku.text())?.spec.id;
    Ok(ParseResult::Facts(vec![Fact::Catalogue(CatalogueFact::Outdated { id })]))
}

/// Parses a report of the quantity that Amazon shows. Our own updates are reported too.
fn shown(payload: &Value, version: u64) -> Result<ParseResult, String> {
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct Shown {
        fulfillment_channel_code: Option<String>,
        sku: Scalar,
        quantity: Scalar,
    }
    let read: Shown = shaped(payload)?;
    let place = read.fulfillment_channel_code.filter(|code| !code.is_empty() && code != "DEFAULT");
    if place.as_ref().is_some_and(|code| code.starts_with("AMAZON")) {
        return Ok(ParseResult::Ignored("a quantity of Amazon's own warehouses".into()));
    }
    let sku = read.sku.id("a Sku")?;
    Ok(ParseResult::Facts(vec![Fact::Shown {
        listing: sku.clone(),
        sku: Some(sku),
        location: place
            .map(|code| parsing::json::name("a FulfillmentChannelCode", &code))
            .transpose()?,
        quantity: read.quantity.units()?,
        version,
    }]))
}
