//! The queries to the GraphQL Admin API (2026-04 and later) for orders, and the parsers of their answers.
//!
//! A query may cost 1,000 points. Connections cost as much as they may return, and nested connections are multiplied.
//! Both queries stay below the limit by the simplest count: one point for an object, and two for a connection plus
//! its objects. So a page has few orders with few lines each. An order that does not fit gives a [`Fact::Reload`],
//! and [`ORDER_QUERY`] fetches it alone. Lists that do not fit into that answer either are read page by page
//! ([`NestedList`]).
//!
//! Two things differ from webhooks. The API says whether a variant is tracked now, not whether it was when it was
//! ordered. And a deleted variant is `null`, like that of a custom line. Neither gives anything back to stock (see
//! the parent module). An app without `read_all_orders` sees only the last 60 days.
//!
//! Sources: shopify.dev, GraphQL Admin API: `Order`, `LineItem`, `Refund`, `RefundLineItem` (its `id` is
//! nullable), `Fulfillment`, `FulfillmentStatus`; "GraphQL Admin API rate limits".

use std::collections::BTreeMap;

use parsing::poll::{PolledRecord, RecordsPage};
use parsing::{ParseResult, json, time};
use serde::Deserialize;
use serde_json::Value;
use types::fact::Fact;
use types::order::Removal;

use super::id_of;
use super::marks::Marks;
use super::order::{self, Assigned, Fulfillment, Item, Line, Order, Refund};

/// The fields of each kind of object in an order, without its lists.
macro_rules! fields {
    (line) => {
        "id sku quantity currentQuantity unfulfilledQuantity isGiftCard variant { id inventoryItem { tracked } }"
    };
    (refund) => {
        "id createdAt"
    };
    (refunded) => {
        "lineItem { id } quantity restockType location { id }"
    };
    (fulfillment) => {
        "id createdAt status location { id }"
    };
    (shipped) => {
        "lineItem { id } quantity"
    };
    (fulfillment_order) => {
        "id status assignedLocation { location { id } }"
    };
    (assigned) => {
        "lineItem { id } totalQuantity remainingQuantity"
    };
}

/// The start of a connection: its first nodes, and whether there are more.
macro_rules! first {
    ($name:literal, $first:literal, $($fields:expr),+) => {
        concat!(" ", $name, "(first: ", $first, ") { nodes { ", $($fields),+, " } pageInfo { hasNextPage } }")
    };
}

/// The fields of an order. The arguments limit how many objects of each list are returned.
macro_rules! order_fields {
    ($lines:literal, $refunds:literal, $refunded:literal, $fulfillments:literal, $fulfilled:literal) => {
        concat!(
            "id updatedAt test retailLocation { id }",
            " name createdAt processedAt closedAt cancelledAt cancelReason sourceName sourceIdentifier tags",
            " customAttributes { key value }",
            first!("lineItems", $lines, fields!(line)),
            concat!(" refunds(first: ", $refunds, ") { ", fields!(refund)),
            first!("refundLineItems", $refunded, fields!(refunded)),
            concat!(" } fulfillments(first: ", $fulfillments, ") { ", fields!(fulfillment)),
            first!("fulfillmentLineItems", $fulfilled, fields!(shipped)),
            " }",
        )
    };
}

/// One order, with the variable `id`: `gid://shopify/Order/5678901234567`. Costs less than 1,000 points.
pub const ORDER_QUERY: &str =
    concat!("query Order($id: ID!) { order(id: $id) { ", order_fields!(100, 5, 10, 5, 40), " } }");

/// All refunds and shipments of the order `id`, without their lines. These lists have no pages: `first` only cuts them.
pub const LISTS_QUERY: &str = concat!(
    "query Lists($id: ID!) { order(id: $id) { refunds { ",
    fields!(refund),
    " } fulfillments { ",
    fields!(fulfillment),
    " } } }"
);

/// The member that a client adds to an order whose refunds and shipments are those of [`LISTS_QUERY`].
pub const LISTS_ARE_COMPLETE: &str = "listsAreWhole";

/// The time of the last change of the order `id`.
pub const UPDATED_QUERY: &str = "query Updated($id: ID!) { order(id: $id) { updatedAt } }";

/// The order of the fulfillment order `id`.
pub const ORDER_OF_QUERY: &str =
    "query OrderOf($id: ID!) { fulfillmentOrder(id: $id) { order { id } } }";

/// A list within an order that has pages.
#[derive(Clone, Copy, Debug)]
pub struct NestedList {
    /// The field of the query that finds the list's object by its id.
    pub parent: &'static str,
    /// The list's field in that object.
    pub field: &'static str,
    nodes: &'static str,
}

impl NestedList {
    /// The lines of an order.
    pub const LINES: Self = Self { parent: "order", field: "lineItems", nodes: fields!(line) };
    /// The lines of a refund.
    pub const REFUNDED: Self =
        Self { parent: "refund", field: "refundLineItems", nodes: fields!(refunded) };
    /// The lines of a shipment.
    pub const SHIPPED: Self =
        Self { parent: "fulfillment", field: "fulfillmentLineItems", nodes: fields!(shipped) };
    /// The fulfillment orders of an order, without their lines.
    pub const FULFILLMENT_ORDERS: Self =
        Self { parent: "order", field: "fulfillmentOrders", nodes: fields!(fulfillment_order) };
    /// The lines of a fulfillment order.
    pub const ASSIGNED: Self =
        Self { parent: "fulfillmentOrder", field: "lineItems", nodes: fields!(assigned) };

    /// The query for one page, with the variables `id` and `after`. Costs at most 303 points.
    #[must_use]
    pub fn query(self) -> String {
        let Self { parent, field, nodes } = self;
        format!(
            "query Page($id: ID!, $after: String) {{ {parent}(id: $id) {{ {field}(first: 100, after: $after) {{ \
             nodes {{ {nodes} }} pageInfo {{ hasNextPage endCursor }} }} }} }}"
        )
    }
}

/// A page of orders, oldest change first, with the variables `query` (`updated_at:>='2026-11-20T15:00:00Z'`),
/// `first` (at most [`ORDERS_MAX`]) and `after` (`null`, or [`RecordsPage::next`] of the page before). Costs at most
/// 970 points.
pub const ORDERS_QUERY: &str = concat!(
    "query Orders($query: String!, $first: Int!, $after: String) { ",
    "orders(first: $first, after: $after, sortKey: UPDATED_AT, query: $query) { nodes { ",
    order_fields!(5, 3, 2, 3, 4),
    " } pageInfo { hasNextPage endCursor } } }"
);

/// Most orders on one page. More would cost too much.
pub const ORDERS_MAX: u32 = 11;

/// Requests the places from which orders are shipped. The variables are `ids` (of orders), `orders` and `lines`: the
/// most fulfillment orders of an order, and the most lines of each, as in [`ASSIGNED_OF_ORDER`] and
/// [`ASSIGNED_OF_PAGE`]. The query needs the scope `read_merchant_managed_fulfillment_orders`, so it is separate from
/// the others.
pub const ASSIGNED_QUERY: &str = concat!(
    "query Assigned($ids: [ID!]!, $orders: Int!, $lines: Int!) { nodes(ids: $ids) { ... on Order { id",
    first!(
        "fulfillmentOrders",
        "$orders",
        fields!(fulfillment_order),
        first!("lineItems", "$lines", fields!(assigned))
    ),
    " } } }"
);

/// Fulfillment orders and their lines for a single order. Costs 853 points.
pub const ASSIGNED_OF_ORDER: (u32, u32) = (10, 40);
/// Fulfillment orders and their lines for each order of a page. Costs 528 points.
pub const ASSIGNED_OF_PAGE: (u32, u32) = (3, 5);

/// The most refunds and the most fulfillments that [`ORDER_QUERY`] requests. A full list may be incomplete.
pub const ORDER_LIST_MAX: usize = 5;
/// The same for [`ORDERS_QUERY`].
const ORDERS_LIST_MAX: usize = 3;

/// Parses the answer to [`ORDER_QUERY`]. Returns `None` if the store does not know the order, or does not show orders
/// of that age to this app.
///
/// # Errors
/// If the answer reports errors instead of data, or has another shape.
pub fn order(body: &[u8]) -> Result<Option<PolledRecord>, String> {
    #[derive(Deserialize)]
    #[expect(clippy::option_option, reason = "absent, null and present are three things")]
    struct Data {
        #[serde(default, deserialize_with = "json::present")]
        order: Option<Option<Value>>,
    }
    let Data { order } = data(body)?;
    let order = order.ok_or("a response to another question")?;
    let too_large = |_, _| Err("the order is larger than one response".to_string());
    let interpret =
        |order: &Value| json::shaped::<Node>(order)?.parse_result(ORDER_LIST_MAX, too_large);
    Ok(order.map(|order| PolledRecord::order(&order, interpret(&order))))
}

/// Parses the answer to [`ORDERS_QUERY`].
///
/// # Errors
/// If the answer reports errors instead of data, or has another shape.
pub fn orders(body: &[u8]) -> Result<RecordsPage, String> {
    #[derive(Deserialize)]
    struct Data {
        orders: Connection<Value>,
    }
    let Data { orders: Connection { nodes, page_info } } = data(body)?;
    let next = match (page_info.has_next_page, page_info.end_cursor) {
        (true, None) => return Err("a next page without a cursor".to_string()),
        (has_next, cursor) => {
            if has_next {
                cursor
            } else {
                None
            }
        }
    };
    let reload = |order: u64, version| {
        Ok(ParseResult::Facts(vec![Fact::Reload { order: order.to_string(), version }]))
    };
    let interpret = |order: &Value| {
        let node: Node = json::shaped(order)?;
        let unrouted = node.is_unrouted().then(|| id_of("Order", &node.id)).transpose()?;
        let mut parse_result = node.parse_result(ORDERS_LIST_MAX, reload)?;
        if let ParseResult::Facts(facts) = &mut parse_result {
            facts.extend(unrouted.map(|id| Fact::Unplaced { order: id.to_string() }));
        }
        Ok(parse_result)
    };
    Ok(RecordsPage::of_orders(&nodes, next, interpret, changed_ms))
}

/// Returns true if the store was asked from where it ships this order, and has not decided that yet. A background job
/// routes each new order.
#[must_use]
pub fn is_unrouted(order: &Value) -> bool {
    json::shaped::<Node>(order).is_ok_and(|order| order.is_unrouted())
}

/// The ids of the orders in an answer to [`ORDER_QUERY`] or [`ORDERS_QUERY`].
#[must_use]
pub fn ids(body: &[u8]) -> Vec<String> {
    let response: Value = serde_json::from_slice(body).unwrap_or_default();
    let ids = listed(&response).into_iter().filter_map(|order| order.get("id")?.as_str());
    ids.map(ToString::to_string).collect()
}

/// Adds the places in the answer to [`ASSIGNED_QUERY`] to an answer to [`ORDER_QUERY`] or [`ORDERS_QUERY`].
///
/// # Errors
/// If the second answer reports errors instead of data, or has another shape.
pub fn with_assigned(body: &[u8], assigned: &[u8]) -> Result<Vec<u8>, String> {
    #[derive(Deserialize)]
    struct Data {
        nodes: Vec<Value>,
    }
    const MEMBER: &str = "fulfillmentOrders";
    let Data { nodes } = data(assigned)?;
    let mut response: Value = json::read(body)?;
    let orders = match response.pointer_mut("/data/orders/nodes") {
        Some(Value::Array(orders)) => orders.as_mut_slice(),
        _ => response.pointer_mut("/data/order").map(std::slice::from_mut).unwrap_or_default(),
    };
    for order in orders {
        let found = nodes.iter().find(|node| node.get("id") == order.get("id"));
        let assigned = found.and_then(|node| node.get(MEMBER)).cloned();
        if let (Some(order), Some(assigned)) = (order.as_object_mut(), assigned) {
            order.insert(MEMBER.into(), assigned);
        }
    }
    Ok(response.to_string().into_bytes())
}

fn listed(response: &Value) -> Vec<&Value> {
    match response.pointer("/data/orders/nodes").and_then(Value::as_array) {
        Some(orders) => orders.iter().collect(),
        None => response.pointer("/data/order").into_iter().collect(),
    }
}

fn changed_ms(order: &Value) -> Option<u64> {
    time::rfc3339(order.get("updatedAt")?.as_str()?).ok()
}

/// The data of an answer. Errors arrive with status 200, and data beside them is incomplete.
pub(super) fn data<T: for<'de> Deserialize<'de>>(body: &[u8]) -> Result<T, String> {
    #[derive(Deserialize)]
    struct Answer<T> {
        data: Option<T>,
        #[serde(default)]
        errors: Value,
    }
    let response: Answer<Value> = json::read(body)?;
    let failed = match &response.errors {
        Value::Null => false,
        Value::Array(errors) => !errors.is_empty(),
        _ => true,
    };
    if failed {
        let message = response.errors.pointer("/0/message").and_then(Value::as_str);
        return Err(format!(
            "the API responds: {}",
            json::shortened(message.unwrap_or("an error"))
        ));
    }
    let data = response.data.ok_or("a response without data")?;
    json::shaped(&data)
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Connection<T> {
    nodes: Vec<T>,
    page_info: PageInfo,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct PageInfo {
    has_next_page: bool,
    end_cursor: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Node {
    id: String,
    updated_at: String,
    test: bool,
    line_items: Connection<LineNode>,
    refunds: Vec<RefundNode>,
    fulfillments: Vec<FulfillmentNode>,
    /// See [`LISTS_ARE_COMPLETE`].
    #[serde(default)]
    lists_are_whole: bool,
    /// The location of a sale over the counter.
    retail_location: Option<Named>,
    /// The places that ship the order, if they were requested.
    fulfillment_orders: Option<Connection<FulfillmentOrderNode>>,
    #[serde(flatten)]
    marks: Marks,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct FulfillmentOrderNode {
    status: String,
    assigned_location: AssignedLocation,
    line_items: Connection<AssignedNode>,
}

#[derive(Deserialize)]
struct AssignedLocation {
    /// `None` if the location was deleted.
    location: Option<Named>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct AssignedNode {
    line_item: Named,
    total_quantity: i64,
    remaining_quantity: i64,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct LineNode {
    id: String,
    sku: Option<String>,
    quantity: i64,
    current_quantity: i64,
    unfulfilled_quantity: Option<i64>,
    is_gift_card: bool,
    variant: Option<VariantNode>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct VariantNode {
    id: String,
    inventory_item: Tracked,
}

#[derive(Deserialize)]
struct Tracked {
    tracked: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct RefundNode {
    id: String,
    created_at: Option<String>,
    refund_line_items: Connection<MovedNode>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct FulfillmentNode {
    id: String,
    created_at: String,
    status: String,
    /// The location that it left.
    location: Option<Named>,
    fulfillment_line_items: Connection<MovedNode>,
}

/// A line of a refund or of a fulfillment.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct MovedNode {
    line_item: Named,
    quantity: Option<i64>,
    restock_type: Option<String>,
    /// The location to which refunded units came back.
    location: Option<Named>,
}

#[derive(Deserialize)]
struct Named {
    id: String,
}

impl Node {
    fn is_unrouted(&self) -> bool {
        let is_tracked =
            |line: &LineNode| line.variant.as_ref().is_some_and(|node| node.inventory_item.tracked);
        self.fulfillment_orders.as_ref().is_some_and(|connection| connection.nodes.is_empty())
            && self.retail_location.is_none()
            && self.fulfillments.is_empty()
            && self.refunds.is_empty()
            && !self.test
            && self.line_items.nodes.iter().any(is_tracked)
    }

    /// Converts the order to facts. `larger` handles an order that did not fit into the answer.
    fn parse_result(
        self,
        list_max: usize,
        larger: impl FnOnce(u64, u64) -> Result<ParseResult, String>,
    ) -> Result<ParseResult, String> {
        let id = id_of("Order", &self.id)?;
        if self.test {
            return Ok(ParseResult::Ignored("a test order".to_string()));
        }
        let version = time::rfc3339(&self.updated_at)?;
        let is_full = self.refunds.len().max(self.fulfillments.len()) >= list_max;
        let goes_on = self.line_items.page_info.has_next_page
            || is_full && !self.lists_are_whole
            || self.refunds.iter().any(|refund| refund.refund_line_items.page_info.has_next_page)
            || self
                .fulfillments
                .iter()
                .any(|shipment| shipment.fulfillment_line_items.page_info.has_next_page);
        let assigned = self.fulfillment_orders.as_ref();
        let assigned_goes_on = assigned.is_some_and(|connection| {
            let goes_on = |node: &FulfillmentOrderNode| node.line_items.page_info.has_next_page;
            connection.page_info.has_next_page || connection.nodes.iter().any(goes_on)
        });
        if goes_on || assigned_goes_on {
            return larger(id, version);
        }
        let assigned = assigned.into_iter().flat_map(|connection| &connection.nodes);
        let assigned = assigned.map(FulfillmentOrderNode::read).collect::<Result<Vec<_>, _>>()?;
        let lines: Vec<Line> =
            self.line_items.nodes.into_iter().map(LineNode::line).collect::<Result<_, _>>()?;
        let items = lines.iter().map(|line| (line.item.line, line.item.clone())).collect();
        let refunds = self.refunds.into_iter().map(|refund| refund.read(version, &items));
        let fulfillments = self.fulfillments.into_iter().map(|shipment| shipment.read(&items));
        let order = Order {
            sold_at: self.retail_location.as_ref().map(Named::place).transpose()?,
            assigned: assigned.into_iter().flatten().collect(),
            id,
            version,
            marks: self.marks,
            refunds: Some(refunds.collect::<Result<_, _>>()?),
            fulfillments: fulfillments.collect::<Result<_, _>>()?,
            lines,
        };
        Ok(ParseResult::Facts(order.facts()?))
    }
}

impl Named {
    /// The number of the location that it names.
    fn place(&self) -> Result<u64, String> {
        id_of("Location", &self.id)
    }
}

impl FulfillmentOrderNode {
    /// The units of each line that this fulfillment order's location ships, including those already shipped. A closed
    /// fulfillment order counts only the shipped units.
    fn read(&self) -> Result<Vec<Assigned>, String> {
        let Some(location) = &self.assigned_location.location else { return Ok(Vec::new()) };
        let place = location.place()?;
        let has_ended = matches!(self.status.as_str(), "CLOSED" | "CANCELLED" | "INCOMPLETE");
        let lines = self.line_items.nodes.iter().map(|node| {
            let left = if has_ended { node.remaining_quantity } else { 0 };
            let units = (node.total_quantity - left).max(0);
            Ok(Assigned { line: id_of("LineItem", &node.line_item.id)?, place, units })
        });
        lines
            .filter(|assigned| !assigned.as_ref().is_ok_and(|assigned| assigned.units == 0))
            .collect()
    }
}

impl LineNode {
    fn line(self) -> Result<Line, String> {
        let variant = self.variant.as_ref();
        let tracked = variant.is_some_and(|variant| variant.inventory_item.tracked);
        let tracked = tracked && !self.is_gift_card;
        let item = Item {
            line: id_of("LineItem", &self.id)?,
            variant: variant.map(|variant| id_of("ProductVariant", &variant.id)).transpose()?,
            sku: Item::sku_of(self.sku.as_deref(), tracked)?,
            tracked,
            is_gift_card: self.is_gift_card,
        };
        let (current, open) = (Some(self.current_quantity), self.unfulfilled_quantity);
        Ok(Line { item, quantity: self.quantity, current, open })
    }
}

impl MovedNode {
    fn item(&self, items: &BTreeMap<u64, Item>) -> Result<Item, String> {
        let line = id_of("LineItem", &self.line_item.id)?;
        Ok(items.get(&line).cloned().unwrap_or(Item::unknown(line)))
    }

    fn quantity(&self) -> Result<i64, String> {
        self.quantity.ok_or_else(|| "a line without a quantity".to_string())
    }
}

impl RefundNode {
    fn read(self, version: u64, items: &BTreeMap<u64, Item>) -> Result<Refund, String> {
        let lines = self.refund_line_items.nodes.iter().map(|line| {
            let removal = order::removal(line.restock_type.as_deref().unwrap_or_default())?;
            Ok((line.item(items)?, line.quantity()?, removal))
        });
        let created = self.created_at.as_deref().map(time::rfc3339).transpose()?;
        let mut back_at = BTreeMap::new();
        for line in &self.refund_line_items.nodes {
            let removal = order::removal(line.restock_type.as_deref().unwrap_or_default())?;
            if let (Removal::Returned, Some(location)) = (removal, &line.location) {
                back_at.insert(id_of("LineItem", &line.line_item.id)?, location.place()?);
            }
        }
        Ok(Refund {
            back_at,
            id: id_of("Refund", &self.id)?,
            version: created.unwrap_or(version),
            lines: lines.collect::<Result<_, String>>()?,
        })
    }
}

impl FulfillmentNode {
    fn read(self, items: &BTreeMap<u64, Item>) -> Result<Fulfillment, String> {
        let lines = self.fulfillment_line_items.nodes.iter();
        let lines = lines.map(|line| Ok((line.item(items)?, line.quantity()?)));
        Ok(Fulfillment {
            left: self.location.as_ref().map(Named::place).transpose()?,
            id: id_of("Fulfillment", &self.id)?,
            version: time::rfc3339(&self.created_at)?,
            progress: order::progress(&self.status)?,
            lines: lines.collect::<Result<_, String>>()?,
        })
    }
}
