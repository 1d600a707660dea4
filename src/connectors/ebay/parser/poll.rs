//! Parses answers of `getOrders` and `getOrder` of the Fulfillment API.

use channels::json::{self, Scalar};
use channels::lines::OddLines;
use channels::poll::{PolledRecord, RecordsPage};
use channels::{ParseResult, reasons, time};
use serde::Deserialize;
use serde_json::Value;
use types::fact::Fact;
use types::order::{ImagePrecision, LineImage, OrderTraits};

use super::trading::{Specific, article_id};

/// Parses one page of `getOrders`. Pages are requested by time, so `next` is never set: the link in an answer counts
/// orders, and their positions change while pages are read.
///
/// The error says why the answer is no page of orders.
///
/// Source: eBay's `OpenAPI` document of the Fulfillment API, 1.20.
pub fn orders(body: &[u8]) -> Result<RecordsPage, String> {
    #[derive(Deserialize)]
    struct Answer {
        orders: Vec<Value>,
    }
    let Answer { orders } = json::read(body)?;
    Ok(RecordsPage::of_orders(&orders, None, interpret, changed_ms))
}

/// Parses one order that was requested by id. The error says why the answer is not an order.
pub fn order(body: &[u8]) -> Result<PolledRecord, String> {
    let response: Value = json::read(body)?;
    if response.get("orderId").is_none() {
        return Err("unexpected shape: no order".into());
    }
    Ok(PolledRecord::order(&response, interpret(&response)))
}

#[derive(Deserialize)]
struct Order {
    #[serde(rename = "orderId")]
    id: Scalar,
    #[serde(rename = "creationDate", default)]
    created: Value,
    #[serde(rename = "lastModifiedDate")]
    modified: String,
    #[serde(rename = "orderPaymentStatus")]
    payment: Option<String>,
    #[serde(rename = "cancelStatus")]
    cancel: Option<CancelStatus>,
    #[serde(rename = "lineItems", deserialize_with = "json::lines")]
    lines: Vec<Line>,
}

#[derive(Deserialize)]
struct CancelStatus {
    #[serde(rename = "cancelState")]
    state: Option<String>,
    /// Always empty in `getOrders`.
    #[serde(rename = "cancelRequests", default)]
    requests: Value,
}

impl CancelStatus {
    /// The fact about the reason of a cancelled order, if it needs one.
    fn reason(&self, order: &str, version: u64, lines: &[Line]) -> Option<Fact> {
        let Some(requests) = self.requests.as_array().filter(|requests| !requests.is_empty())
        else {
            return Some(Fact::ReasonOmitted { order: order.into(), version });
        };
        let request = requests
            .iter()
            .find(|request| request.get("cancelReason").is_some_and(reasons::is_out_of_stock))?;
        let requested = request.get("cancelRequestedDate").and_then(Value::as_str);
        let at = requested.and_then(|text| time::rfc3339(text).ok()).unwrap_or(version);
        let images = lines.iter().filter_map(|line| line.image(false).ok());
        reasons::out_of_stock(order, at, images.map(|line| (line.id, line.quantity)).collect())
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Line {
    #[serde(rename = "lineItemId")]
    id: Scalar,
    legacy_item_id: Option<Scalar>,
    legacy_variation_id: Option<Scalar>,
    #[serde(default)]
    variation_aspects: Value,
    sku: Option<String>,
    quantity: Scalar,
    #[serde(rename = "lineItemFulfillmentStatus")]
    fulfillment: Option<String>,
}

fn changed_ms(order: &Value) -> Option<u64> {
    time::rfc3339(order.get("lastModifiedDate")?.as_str()?).ok()
}

/// Returns the whole order. It needs no units once it is cancelled as a whole or its payment has failed. After a full
/// refund, the lines that were never begun need none either. A request to cancel or a partial refund moves no stock.
fn interpret(order: &Value) -> Result<ParseResult, String> {
    let order: Order = json::shaped(order)?;
    let version =
        time::rfc3339(&order.modified).map_err(|reason| format!("lastModifiedDate: {reason}"))?;
    json::check_lines(order.lines.len())?;
    let cancelled = order.cancel.filter(|cancel| cancel.state.as_deref() == Some("CANCELED"));
    let void = cancelled.is_some() || order.payment.as_deref() == Some("FAILED");
    let mut odd = OddLines::default();
    let is_refunded = order.payment.as_deref() == Some("FULLY_REFUNDED");
    let is_void =
        |line: &Line| void || is_refunded && line.fulfillment.as_deref() == Some("NOT_STARTED");
    let lines = order.lines.iter();
    let lines =
        lines.filter_map(|line| odd.take(&line.id.text(), line.image(is_void(line)))).collect();
    let id = order.id.id("orderId")?;
    let voided = order.lines.iter().filter(|line| is_void(line));
    let sizes =
        voided.filter_map(|line| line.image(false).ok()).map(|line| (line.id, line.quantity));
    // A line that is marked as not shipped again belongs to no fulfilment, which is the meaning of `NOT_STARTED`.
    let is_exact = |line: &Line| {
        !is_void(line) && matches!(line.fulfillment.as_deref(), Some("NOT_STARTED" | "FULFILLED"))
    };
    let precision = ImagePrecision::of_shipments(order.lines.iter().all(is_exact));
    let placed = time::placed(&order.created);
    let traits =
        OrderTraits { placed, cancelled: sizes.collect(), precision, ..OrderTraits::default() }
            .boxed();
    let image = Fact::Image { order: id.clone(), version, whole: odd.is_empty(), lines, traits };
    let reason = cancelled.and_then(|cancel| cancel.reason(&id, version, &order.lines));
    Ok(reasons::append(odd.add_to(&id, Ok(ParseResult::Facts(vec![image])))?, reason))
}

impl Line {
    fn image(&self, void: bool) -> Result<LineImage, String> {
        let ordered = self.quantity.units().map_err(|reason| format!("quantity: {reason}"))?;
        let quantity = if void { 0 } else { ordered };
        // If the status is in progress, some units were shipped, but the answer does not say how many.
        let shipped = self.fulfillment.as_deref() == Some("FULFILLED");
        Ok(LineImage {
            id: self.id.id("lineItemId")?,
            listing: self.listing()?,
            sku: json::sku(self.sku.as_deref())?,
            quantity,
            fulfilled: if shipped { quantity } else { 0 },
            returned: 0,
        })
    }

    /// The id that the catalogue has for the article. A variation without readable aspects is named by its number.
    fn listing(&self) -> Result<Option<String>, String> {
        let id = |id: &Option<Scalar>| -> Result<Option<String>, String> {
            let named = id.as_ref().filter(|id| !matches!(id.text().trim(), "" | "0"));
            named.map(|id| id.id("legacyItemId")).transpose()
        };
        let aspects: Vec<Specific> = json::shaped(&self.variation_aspects).unwrap_or_default();
        let listing = match (id(&self.legacy_item_id)?, id(&self.legacy_variation_id)?) {
            (Some(item), _) if !aspects.is_empty() => Some(article_id(&item, &aspects)),
            (Some(item), Some(variation)) => Some(format!("{item}/{variation}")),
            (item, _) => item,
        };
        listing.map(|listing| json::name("a listing", &listing)).transpose()
    }
}
