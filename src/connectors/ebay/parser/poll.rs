//! Parses answers of `getOrders` and `getOrder` of the Fulfillment API.

use parsing::json::{self, Scalar};
use parsing::lines::OddLines;
use parsing::poll::{PolledRecord, RecordsPage};
use parsing::{ParseResult, reasons, time};
use serde::Deserialize;
use serde_json::Value;
use types::fact::Fact;
use types::order::{ImagePrecision, LineImage, OrderTraits, RemainingUnits};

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
    /// The fact about the reason of a cancelled order, if it needs one. `units` has its cancelled lines.
    fn reason(&self, order: &str, version: u64, units: Vec<(String, i64)>) -> Option<Fact> {
        let Some(requests) = self.requests.as_array().filter(|requests| !requests.is_empty())
        else {
            return Some(Fact::ReasonOmitted { order: order.into(), version });
        };
        let request = requests
            .iter()
            .find(|request| request.get("cancelReason").is_some_and(reasons::is_out_of_stock))?;
        let requested = request.get("cancelRequestedDate").and_then(Value::as_str);
        let at = requested.and_then(|text| time::rfc3339(text).ok()).unwrap_or(version);
        reasons::out_of_stock(order, at, units)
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

/// Returns the whole order. Its unshipped lines need no units once it is cancelled as a whole or its payment has failed.
///
/// After a full refund they are written off: eBay reports no restock, and the parcel may have left without being marked as
/// shipped. A request to cancel or a partial refund moves no stock.
fn interpret(order: &Value) -> Result<ParseResult, String> {
    let order: Order = json::shaped(order)?;
    let version =
        time::rfc3339(&order.modified).map_err(|reason| format!("lastModifiedDate: {reason}"))?;
    json::check_lines(order.lines.len())?;
    let cancel_state = order.cancel.as_ref().and_then(|cancel| cancel.state.as_deref());
    let is_cancelled = cancel_state == Some("CANCELED");
    let void = is_cancelled || order.payment.as_deref() == Some("FAILED");
    let is_void = |line: &&Line| void && !line.is_shipped();
    let mut odd = OddLines::default();
    let lines = order.lines.iter();
    let lines: Vec<LineImage> =
        lines.filter_map(|line| odd.take(&line.id.text(), line.image(is_void(&line)))).collect();
    let id = order.id.id("orderId")?;
    let voided = order.lines.iter().filter(is_void).filter_map(|line| line.image(false).ok());
    let sizes: Vec<(String, i64)> = voided.map(|line| (line.id, line.quantity)).collect();
    let cancel = order.cancel.as_ref().filter(|_| is_cancelled);
    let reason = cancel.and_then(|cancel| cancel.reason(&id, version, sizes.clone()));
    // The refund may arrive while the cancellation is still in progress.
    let is_refunded =
        order.payment.as_deref() == Some("FULLY_REFUNDED") && cancel_state != Some("IN_PROGRESS");
    let ended = lines.iter().filter(|line| is_refunded && line.fulfilled < line.quantity);
    let ended: Vec<_> =
        ended.map(|line| RemainingUnits { line: line.id.clone(), units: 0 }).collect();
    let ended =
        (!ended.is_empty()).then(|| Fact::Remaining { order: id.clone(), version, lines: ended });
    // A line that is marked as not shipped again belongs to no fulfilment, which is the meaning of `NOT_STARTED`.
    let is_exact = |line: &Line| {
        line.is_shipped() || !void && line.fulfillment.as_deref() == Some("NOT_STARTED")
    };
    let traits = OrderTraits {
        placed: time::placed(&order.created),
        cancelled: sizes.into_iter().filter(|(_, units)| *units > 0).collect(),
        precision: ImagePrecision::of_shipments(order.lines.iter().all(is_exact)),
        ..OrderTraits::default()
    }
    .boxed();
    let image = Fact::Image { order: id.clone(), version, whole: odd.is_empty(), lines, traits };
    let facts = ParseResult::Facts(std::iter::once(image).chain(ended).collect());
    Ok(reasons::append(odd.add_to(&id, Ok(facts))?, reason))
}

impl Line {
    /// If the status is in progress, some units were shipped, but the answer does not say how many.
    fn is_shipped(&self) -> bool {
        self.fulfillment.as_deref() == Some("FULFILLED")
    }

    fn image(&self, void: bool) -> Result<LineImage, String> {
        let ordered = self.quantity.units().map_err(|reason| format!("quantity: {reason}"))?;
        let quantity = if void { 0 } else { ordered };
        Ok(LineImage {
            id: self.id.id("lineItemId")?,
            listing: self.listing()?,
            sku: json::sku(self.sku.as_deref())?,
            quantity,
            fulfilled: if self.is_shipped() { quantity } else { 0 },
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
