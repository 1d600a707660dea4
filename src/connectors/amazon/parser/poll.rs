//! Parses answers of `searchOrders` and `getOrder` of the Orders API 2026-01-01, requested with [`INCLUDED_DATA`].

use parsing::json::{self, Scalar, shaped};
use parsing::lines::OddLines;
use parsing::poll::{PolledRecord, RecordsPage};
use parsing::{ParseResult, reasons, time};
use serde::Deserialize;
use serde_json::Value;
use types::fact::Fact;
use types::order::{ImagePrecision, LineImage, OrderTraits};

use super::{counts, history, is_cancelled, sizes};

/// The value of `includedData` in requests. Without `FULFILLMENT`, an answer does not say who ships an order, nor
/// that the order was cancelled. Without `CANCELLATION`, it does not say that an item was.
pub const INCLUDED_DATA: &str = "FULFILLMENT,CANCELLATION";

/// Parses one page of orders; `next` is its pagination token. The error says why the answer is not a page.
pub fn orders(body: &[u8]) -> Result<RecordsPage, String> {
    #[derive(Deserialize)]
    struct Answer {
        orders: Vec<Value>,
        pagination: Option<Pagination>,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Pagination {
        next_token: Option<String>,
    }
    let Answer { orders, pagination } = json::read(body)?;
    let next = pagination.and_then(|pagination| pagination.next_token);
    let next = next.filter(|next| !next.is_empty());
    Ok(RecordsPage::of_orders(&orders, next, interpret, changed_ms))
}

/// Parses one order that was requested by id. The error says why the answer is not an order.
pub fn order(body: &[u8]) -> Result<PolledRecord, String> {
    PolledRecord::wrapped_order(body, interpret)
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Order {
    #[serde(rename = "orderId")]
    id: Scalar,
    #[serde(default)]
    created_time: Value,
    last_updated_time: String,
    fulfillment: Option<OrderFulfillment>,
    #[serde(rename = "orderItems", deserialize_with = "json::lines")]
    items: Vec<Item>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct OrderFulfillment {
    fulfillment_status: String,
    fulfilled_by: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Item {
    order_item_id: Scalar,
    quantity_ordered: Scalar,
    product: Option<Product>,
    fulfillment: Option<ItemFulfillment>,
    cancellation: Option<Cancellation>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Cancellation {
    /// Missing if there is only a `cancellationRequest`, which is a wish and not a cancellation.
    cancellation_execution: Option<Value>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Product {
    seller_sku: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ItemFulfillment {
    quantity_fulfilled: Option<Scalar>,
    quantity_unfulfilled: Option<Scalar>,
}

impl Item {
    /// The item's id and its cancelled units, if it was cancelled as out of stock. Amazon may lower the ordered
    /// quantity instead.
    fn unfound(&self, cancelled: bool) -> Option<(String, i64)> {
        let execution = self.cancellation.as_ref()?.cancellation_execution.as_ref()?;
        let line = self.image(cancelled).ok()?;
        let units = (self.quantity_ordered.units().ok()? - line.quantity).max(0);
        reasons::is_out_of_stock(execution.get("cancelReason")?).then_some((line.id, units))
    }

    /// The ordered units that are neither shipped nor still to be shipped; `None` if a number is missing.
    fn unexplained_units(&self) -> Option<i64> {
        let shipping = self.fulfillment.as_ref()?;
        let shipped = shipping.quantity_fulfilled.as_ref()?.units().ok()?;
        let open = shipping.quantity_unfulfilled.as_ref()?.units().ok()?;
        Some(self.quantity_ordered.units().ok()? - shipped - open)
    }

    fn image(&self, cancelled: bool) -> Result<LineImage, String> {
        let units = |count: &Option<Scalar>| count.as_ref().map(Scalar::units).transpose();
        let shipping = self.fulfillment.as_ref();
        let fulfilled =
            shipping.map_or(Ok(None), |fulfillment| units(&fulfillment.quantity_fulfilled))?;
        let unfulfilled =
            shipping.map_or(Ok(None), |fulfillment| units(&fulfillment.quantity_unfulfilled))?;
        let mut ordered = self.quantity_ordered.units()?;
        let executed = |cancellation: &Cancellation| cancellation.cancellation_execution.is_some();
        // If an item was cancelled alone, wholly or in part, it needs only the units that were shipped or are still
        // to be shipped. If the answer does not give those numbers, all its units are held: units that are held for
        // nothing can be freed later, but units that are sold twice cannot.
        if self.cancellation.as_ref().is_some_and(executed)
            && let (Some(fulfilled), Some(unfulfilled)) = (fulfilled, unfulfilled)
        {
            ordered = ordered.min(fulfilled + unfulfilled).max(fulfilled);
        }
        let (quantity, fulfilled) = counts(ordered, fulfilled.unwrap_or(0), cancelled);
        let sku = self.product.as_ref().and_then(|product| product.seller_sku.as_deref());
        Ok(LineImage {
            id: self.order_item_id.id("an orderItemId")?,
            listing: None,
            sku: json::sku(sku)?,
            quantity,
            fulfilled,
            returned: 0,
        })
    }
}

fn changed_ms(order: &Value) -> Option<u64> {
    time::rfc3339(order.get("lastUpdatedTime")?.as_str()?).ok()
}

fn interpret(order: &Value) -> Result<ParseResult, String> {
    let order: Order = shaped(order)?;
    let version = time::rfc3339(&order.last_updated_time)
        .map_err(|reason| format!("lastUpdatedTime: {reason}"))?;
    let fulfillment = order.fulfillment.ok_or("asked without includedData=FULFILLMENT")?;
    if fulfillment.fulfilled_by.as_deref() == Some("AMAZON") {
        return Ok(ParseResult::fulfilled(order.id.id("an orderId")?));
    }
    json::check_lines(order.items.len())?;
    let cancelled = is_cancelled(&fulfillment.fulfillment_status);
    let mut odd = OddLines::default();
    let mut line = |item: &Item| odd.take(&item.order_item_id.text(), item.image(cancelled));
    let read = order.items.iter().filter_map(|item| Some((line(item)?, &item.quantity_ordered)));
    let (lines, ordered): (Vec<LineImage>, Vec<&Scalar>) = read.unzip();
    let is_open =
        matches!(fulfillment.fulfillment_status.as_str(), "UNSHIPPED" | "PARTIALLY_SHIPPED");
    let is_exact = is_open && order.items.iter().all(|item| item.unexplained_units() == Some(0));
    let placed = time::placed(&order.created_time);
    let traits = OrderTraits {
        placed,
        history: history(placed, version, &lines),
        cancelled: sizes(&lines, ordered.into_iter()),
        precision: ImagePrecision::of_shipments(is_exact),
        ..OrderTraits::default()
    }
    .boxed();
    let id = order.id.id("an orderId")?;
    let image = Fact::Image { order: id.clone(), version, whole: false, lines, traits };
    let unfound = order.items.iter().filter_map(|item| item.unfound(cancelled)).collect();
    let reason = reasons::out_of_stock(&id, version, unfound);
    Ok(reasons::append(odd.add_to(&id, Ok(ParseResult::Facts(vec![image])))?, reason))
}
