//! Parses answers of `GET /v3/orders` and `/v3/orders/{purchaseOrderId}`.

use std::collections::BTreeMap;

use parsing::json::{self, Scalar};
use parsing::lines::OddLines;
use parsing::poll::{PolledRecord, RecordsPage};
use parsing::{ParseResult, reasons};
use serde::Deserialize;
use serde_json::Value;
use types::fact::Fact;
use types::order::AssignedUnits;

use super::order::{Line, images, is_sellers, time_ms};

/// Parses one page of orders. `next` is the query string of the next page as Walmart gives it, including the question
/// mark. The newest change is taken from the lines. An order does not give its own time of change, which is never
/// older than that.
///
/// The error says why the answer is not a page of orders.
///
/// Source: Walmart's `OpenAPI` document of orders.
pub fn orders(body: &[u8]) -> Result<RecordsPage, String> {
    #[derive(Deserialize)]
    struct Answer {
        list: List,
    }
    #[derive(Deserialize)]
    struct List {
        meta: Meta,
        elements: Option<Elements>,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Meta {
        next_cursor: Option<String>,
    }
    #[derive(Deserialize)]
    struct Elements {
        order: Option<Vec<Value>>,
    }
    let Answer { list } = json::read(body)?;
    let next = list.meta.next_cursor.filter(|next| !next.is_empty());
    let orders = list.elements.and_then(|elements| elements.order).unwrap_or_default();
    Ok(RecordsPage::of_orders(&orders, next, interpret, changed_ms))
}

/// Parses one order that was requested by id. The error says why the answer is not an order.
pub fn order(body: &[u8]) -> Result<PolledRecord, String> {
    PolledRecord::wrapped_order(body, interpret)
}

#[derive(Deserialize)]
struct Order {
    #[serde(rename = "purchaseOrderId")]
    id: Scalar,
    #[serde(rename = "orderDate", default)]
    date: Value,
    #[serde(rename = "orderLines")]
    lines: OrderLines,
    #[serde(rename = "shipNode")]
    ship_node: Option<ShipNode>,
}

#[derive(Deserialize)]
struct ShipNode {
    #[serde(rename = "type")]
    kind: Option<String>,
    /// The node's number, as inventories have it.
    id: Option<Scalar>,
}

#[derive(Deserialize)]
struct OrderLines {
    #[serde(rename = "orderLine", deserialize_with = "json::lines")]
    list: Vec<OrderLine>,
}

#[derive(Deserialize)]
struct OrderLine {
    #[serde(rename = "lineNumber")]
    number: Scalar,
    item: Item,
    #[serde(rename = "orderLineQuantity")]
    quantity: Quantity,
    #[serde(rename = "statusDate")]
    status_date: Scalar,
    #[serde(rename = "orderLineStatuses")]
    statuses: Statuses,
}

#[derive(Deserialize)]
struct Item {
    sku: Option<String>,
}

#[derive(Deserialize)]
struct Quantity {
    amount: Scalar,
}

#[derive(Deserialize)]
struct Statuses {
    #[serde(rename = "orderLineStatus")]
    list: Vec<Status>,
}

#[derive(Deserialize)]
struct Status {
    #[serde(rename = "status")]
    name: String,
    #[serde(rename = "statusQuantity")]
    quantity: Option<Quantity>,
    #[serde(rename = "cancellationReason", default)]
    reason: Value,
}

fn changed_ms(order: &Value) -> Option<u64> {
    let lines = order.get("orderLines")?.get("orderLine")?.as_array()?;
    let dates = lines.iter().filter_map(|line| line.get("statusDate"));
    dates.filter_map(|date| time_ms(&json::shaped(date).ok()?).ok()).max()
}

fn interpret(order: &Value) -> Result<ParseResult, String> {
    let order: Order = json::shaped(order)?;
    let ship_node = order.ship_node.as_ref();
    if !is_sellers(ship_node.and_then(|node| node.kind.as_deref())) {
        return Ok(ParseResult::fulfilled(order.id.id("purchaseOrderId")?));
    }
    let mut odd = OddLines::default();
    let lines = order.lines.list.iter();
    let lines: Vec<Line> =
        lines.filter_map(|line| odd.take_part(&line.number.text(), line.line())).collect();
    let id = order.id.id("purchaseOrderId")?;
    let place = ship_node.and_then(|node| node.id.as_ref()).map(|id| id.id("shipNode")).transpose();
    let assigned = place?.and_then(|place| assigned(&id, &place, &lines));
    let mut parse_result = odd.add_to(&id, images(&id, &order.date, lines))?;
    if let ParseResult::Facts(facts) = &mut parse_result {
        facts.extend(assigned);
        facts.extend(out_of_stock(&id, &order.lines.list));
    }
    Ok(parse_result)
}

/// The units that the seller cancelled for lack of stock. Walmart sends no webhook for a seller's cancellation.
fn out_of_stock(order: &str, lines: &[OrderLine]) -> Option<Fact> {
    let (mut unfound, mut version) = (BTreeMap::<String, i64>::new(), 0);
    for line in lines {
        let parts = line.statuses.list.iter().filter(|part| reasons::is_out_of_stock(&part.reason));
        let is_named = parts.clone().next().is_some();
        let is_cancelled = |read: &Line| read.cancelled > 0 || is_named && read.ordered == 0;
        if let Some(read) = line.with_parts(parts).ok().filter(is_cancelled) {
            version = read.version.max(version);
            *unfound.entry(read.id).or_default() += read.cancelled.min(read.ordered);
        }
    }
    reasons::out_of_stock(order, version, unfound.into_iter().collect())
}

/// The ship node that ships an order.
fn assigned(order: &str, place: &str, lines: &[Line]) -> Option<Fact> {
    let version = lines.iter().map(|line| line.version).max()?;
    let units = lines.iter().map(|line| AssignedUnits {
        line: line.id.clone(),
        place: place.into(),
        units: line.ordered,
    });
    Some(Fact::Assigned { order: order.into(), version, units: units.collect() })
}

impl OrderLine {
    fn line(&self) -> Result<Line, String> {
        self.with_parts(self.statuses.list.iter())
    }

    fn with_parts<'a>(&self, parts: impl Iterator<Item = &'a Status>) -> Result<Line, String> {
        let ordered = self.quantity.units()?;
        let mut line = Line {
            id: self.number.id("lineNumber")?,
            sku: json::sku(self.item.sku.as_deref())?,
            ordered,
            cancelled: 0,
            shipped: 0,
            version: time_ms(&self.status_date)
                .map_err(|reason| format!("statusDate: {reason}"))?,
        };
        for part in parts {
            // A status without a quantity applies to the whole line.
            let units = part.quantity.as_ref().map_or(Ok(ordered), Quantity::units)?;
            line.part(&part.name, units);
        }
        Ok(line)
    }
}

impl Quantity {
    fn units(&self) -> Result<i64, String> {
        self.amount.units().map_err(|reason| format!("amount: {reason}"))
    }
}
