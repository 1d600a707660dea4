//! Parses the bodies of Shopify's webhooks.
//!
//! Bodies have the shape of Shopify's REST resources, with 64-bit ids and times with the shop's offset. Any field may
//! be missing, because a subscription may leave fields out.

use std::collections::BTreeMap;

use parsing::json::{self, dead, shortened};
use parsing::{ParseResult, Verified, time};
use serde::Deserialize;
use serde_json::Value;
use types::fact::Fact;
use types::order::Removal;

use super::marks::Marks;
use super::order::{self, Fulfillment, Item, Line, Order, Refund};
use super::{gid, id_of, product, redact};

/// Parses a delivery of this topic.
#[must_use]
pub(super) fn parse(topic: &str, body: Verified<'_>) -> ParseResult {
    let body = body.bytes();
    let parsed = match topic {
        "orders/create" => order(body, true),
        "orders/updated"
        | "orders/cancelled"
        | "orders/paid"
        | "orders/fulfilled"
        | "orders/partially_fulfilled" => order(body, false),
        "orders/edited" => edit(body),
        "refunds/create" => refund(body),
        "fulfillments/create" | "fulfillments/update" => fulfillment(body),
        "fulfillment_orders/order_routing_complete" | "fulfillment_orders/moved" => routed(body),
        "inventory_levels/update" | "inventory_levels/connect" => level(body),
        "inventory_items/create" => product::item(body, true),
        "inventory_items/update" => product::item(body, false),
        "inventory_items/delete" => product::deleted("InventoryItem", body),
        "products/create" | "products/update" => product::product(body),
        "products/delete" => product::deleted("Product", body),
        // Only archived, cancelled and test orders can be deleted. A cancelled order has already reported what went
        // back to stock, and the body holds only the id.
        "orders/delete" => ignored("a deleted order changes no stock"),
        "inventory_levels/disconnect" => ignored("a place stopped stocking an item"),
        "app/uninstalled" | "customers/data_request" => ignored("this topic changes no stock"),
        "customers/redact" => redact::customer(body),
        "shop/redact" => redact::shop(body),
        "" => Err("the X-Shopify-Topic header is missing".to_string()),
        other => Err(format!("the topic {:?} is unknown", shortened(other))),
    };
    parsed.unwrap_or_else(|reason| dead(&reason))
}

#[expect(clippy::unnecessary_wraps, reason = "an arm of a match whose other arms can fail")]
fn ignored(reason: &str) -> Result<ParseResult, String> {
    Ok(ParseResult::Ignored(reason.to_string()))
}

/// Checks that the body is of the topic's kind. Someone who has a signed body could send it under another topic.
pub(super) fn check(kind: &str, named: Option<&str>) -> Result<(), String> {
    named.map_or(Ok(()), |named| id_of(kind, named).map(|_| ()))
}

fn when(what: &str, text: &str) -> Result<u64, String> {
    time::rfc3339(text).map_err(|reason| format!("{what}: {reason}"))
}

/// The time of a change that moves no stock. If the subscription leaves it out it is 0, older than all others.
pub(super) fn reported_at(what: &str, text: Option<&str>) -> Result<u64, String> {
    text.map_or(Ok(0), |text| when(what, text))
}

#[derive(Deserialize)]
struct OrderBody {
    id: u64,
    admin_graphql_api_id: Option<String>,
    /// An order has no such field. A fulfillment has one, and otherwise looks much like an order.
    order_id: Option<u64>,
    updated_at: String,
    /// The place where the order was sold over the counter.
    location_id: Option<u64>,
    #[serde(default)]
    test: bool,
    #[serde(deserialize_with = "json::lines")]
    line_items: Vec<LineBody>,
    refunds: Option<Vec<RefundBody>>,
    #[serde(default)]
    fulfillments: Vec<FulfillmentBody>,
    // The fields of `Marks`. If that were flattened, serde would keep a copy of all unknown fields.
    #[serde(default)]
    name: Value,
    #[serde(default)]
    created_at: Value,
    #[serde(default)]
    processed_at: Value,
    #[serde(default)]
    closed_at: Value,
    #[serde(default)]
    cancelled_at: Value,
    #[serde(default)]
    cancel_reason: Value,
    #[serde(default)]
    source_name: Value,
    #[serde(default)]
    source_identifier: Value,
    #[serde(default)]
    tags: Value,
    #[serde(default)]
    note_attributes: Value,
}

#[derive(Deserialize)]
#[expect(clippy::option_option, reason = "absent, null and present are three things")]
struct LineBody {
    id: u64,
    #[serde(default, deserialize_with = "json::present")]
    variant_id: Option<Option<u64>>,
    sku: Option<String>,
    quantity: i64,
    current_quantity: Option<i64>,
    fulfillable_quantity: Option<i64>,
    #[serde(default)]
    gift_card: bool,
    /// The service that keeps the stock of the item, or `null` if none does.
    #[serde(default, deserialize_with = "json::present")]
    variant_inventory_management: Option<Option<String>>,
}

#[derive(Deserialize)]
struct RefundBody {
    id: u64,
    admin_graphql_api_id: Option<String>,
    order_id: Option<u64>,
    created_at: String,
    refund_line_items: Vec<RefundLineBody>,
}

#[derive(Deserialize)]
struct RefundLineBody {
    line_item_id: u64,
    /// The place to which the units came back.
    location_id: Option<u64>,
    quantity: i64,
    restock_type: String,
    line_item: Option<LineBody>,
}

#[derive(Deserialize)]
struct FulfillmentBody {
    id: u64,
    admin_graphql_api_id: Option<String>,
    order_id: Option<u64>,
    status: String,
    created_at: String,
    /// The place from which the shipment left.
    location_id: Option<u64>,
    line_items: Vec<LineBody>,
}

/// The lines of an order, for the refunds and shipments in it.
type Items = BTreeMap<u64, Item>;

/// An order. Only the API tells from which place one will be shipped that was not sold over the counter.
fn order(body: &[u8], is_new: bool) -> Result<ParseResult, String> {
    let order: OrderBody = json::read(body)?;
    check("Order", order.admin_graphql_api_id.as_deref())?;
    if order.order_id.is_some() {
        return Err("the body is not an order".to_string());
    }
    if order.test {
        return ignored("a test order");
    }
    json::check_lines(order.line_items.len())?;
    let items = order.line_items.iter().map(|line| Ok((line.id, line.item()?)));
    let items: Items = items.collect::<Result<_, String>>()?;
    let of_this = |id: Option<u64>, what: &str| match id {
        Some(id) if id != order.id => {
            Err(format!("a {what} of order {id} stands in order {}", order.id))
        }
        _ => Ok(()),
    };
    let refunds = order.refunds.map(|refunds| {
        let refunds = refunds.into_iter().map(|refund| {
            of_this(refund.order_id, "refund")?;
            refund.read(&items)
        });
        refunds.collect::<Result<_, String>>()
    });
    let is_unplaced = is_new && order.location_id.is_none() && order.fulfillments.is_empty();
    let fulfillments = order.fulfillments.into_iter().map(|fulfillment| {
        of_this(fulfillment.order_id, "fulfillment")?;
        fulfillment.read(&items)
    });
    let order = Order {
        id: order.id,
        sold_at: order.location_id,
        assigned: Vec::new(),
        marks: Marks {
            name: order.name,
            created_at: order.created_at,
            processed_at: order.processed_at,
            closed_at: order.closed_at,
            cancelled_at: order.cancelled_at,
            cancel_reason: order.cancel_reason,
            source_name: order.source_name,
            source_identifier: order.source_identifier,
            tags: order.tags,
            custom_attributes: order.note_attributes,
        },
        version: when("updated_at", &order.updated_at)?,
        refunds: refunds.transpose()?,
        fulfillments: fulfillments.collect::<Result<_, String>>()?,
        lines: order.line_items.iter().map(LineBody::line).collect::<Result<_, _>>()?,
    };
    let unplaced = order.id.to_string();
    let has_goods = order.lines.iter().any(|line| line.item.tracked);
    let mut facts = order.facts()?;
    facts.extend((is_unplaced && has_goods).then_some(Fact::Unplaced { order: unplaced }));
    Ok(ParseResult::Facts(facts))
}

fn refund(body: &[u8]) -> Result<ParseResult, String> {
    let refund: RefundBody = json::read(body)?;
    check("Refund", refund.admin_graphql_api_id.as_deref())?;
    let order = refund.order_id.ok_or("a refund without order_id")?;
    let refund = refund.read(&Items::new())?;
    let places = order::places(refund.places());
    // The refund of a cancellation may arrive before its order, which has the reason.
    let cancels = refund.lines.iter().any(|(_, _, removal)| *removal == Removal::Cancelled);
    let reason =
        cancels.then(|| Fact::ReasonOmitted { order: order.to_string(), version: refund.version });
    match refund.fact(order)? {
        Some(fact) => {
            Ok(ParseResult::Facts(places.into_iter().chain([fact]).chain(reason).collect()))
        }
        None => ignored("a refund of nothing that is kept in stock"),
    }
}

fn fulfillment(body: &[u8]) -> Result<ParseResult, String> {
    let fulfillment: FulfillmentBody = json::read(body)?;
    check("Fulfillment", fulfillment.admin_graphql_api_id.as_deref())?;
    let order = fulfillment.order_id.ok_or("a fulfillment without order_id")?;
    let fulfillment = fulfillment.read(&Items::new())?;
    let places = order::places(fulfillment.places());
    match fulfillment.fact(order)? {
        Some(fact) => Ok(ParseResult::Facts(places.into_iter().chain([fact]).collect())),
        None => ignored("nothing that is kept in stock was shipped"),
    }
}

impl LineBody {
    fn item(&self) -> Result<Item, String> {
        let tracked = match &self.variant_inventory_management {
            Some(management) => management.is_some(),
            // The subscription left out the field. A custom line can still be recognised, because it has no variant.
            None => self.variant_id != Some(None),
        };
        let tracked = tracked && !self.gift_card;
        Ok(Item {
            line: self.id,
            variant: self.variant_id.flatten(),
            sku: Item::sku_of(self.sku.as_deref(), tracked)?,
            tracked,
            is_gift_card: self.gift_card,
        })
    }

    fn line(&self) -> Result<Line, String> {
        let item = self.item()?;
        let (current, open) = (self.current_quantity, self.fulfillable_quantity);
        Ok(Line { item, quantity: self.quantity, current, open })
    }
}

impl RefundBody {
    fn read(self, items: &Items) -> Result<Refund, String> {
        let is_back = |line: &&RefundLineBody| {
            order::removal(&line.restock_type).is_ok_and(|removal| removal == Removal::Returned)
        };
        let back = self.refund_line_items.iter().filter(is_back);
        let back_at =
            back.filter_map(|line| Some((line.line_item_id, line.location_id?))).collect();
        let lines = self.refund_line_items.into_iter().map(|line| {
            let item = match (items.get(&line.line_item_id), &line.line_item) {
                (Some(item), _) => item.clone(),
                (None, Some(own)) => own.item()?,
                (None, None) => Item::unknown(line.line_item_id),
            };
            Ok((item, line.quantity, order::removal(&line.restock_type)?))
        });
        Ok(Refund {
            id: self.id,
            version: when("created_at", &self.created_at)?,
            lines: lines.collect::<Result<_, String>>()?,
            back_at,
        })
    }
}

impl FulfillmentBody {
    fn read(self, items: &Items) -> Result<Fulfillment, String> {
        let lines = self.line_items.into_iter().map(|line| {
            let item = items.get(&line.id).cloned().map_or_else(|| line.item(), Ok);
            Ok((item?, line.quantity))
        });
        Ok(Fulfillment {
            id: self.id,
            version: when("created_at", &self.created_at)?,
            left: self.location_id,
            progress: order::progress(&self.status)?,
            lines: lines.collect::<Result<_, String>>()?,
        })
    }
}

/// An edit names lines only by id, without SKUs, so the order must be fetched.
fn edit(body: &[u8]) -> Result<ParseResult, String> {
    #[derive(Deserialize)]
    struct Body {
        order_edit: Edit,
    }
    #[derive(Deserialize)]
    struct Edit {
        order_id: u64,
        committed_at: Option<String>,
        created_at: Option<String>,
    }
    let Body { order_edit: edit } = json::read(body)?;
    let at = edit.committed_at.or(edit.created_at);
    let version = reported_at("committed_at", at.as_deref())?;
    Ok(ParseResult::Facts(vec![Fact::Reload { order: edit.order_id.to_string(), version }]))
}

/// A fulfillment order has a new location. The body names neither its order nor all its lines, so the order is fetched
/// by the id of the fulfillment order.
fn routed(body: &[u8]) -> Result<ParseResult, String> {
    #[derive(Deserialize)]
    struct Body {
        #[serde(alias = "moved_fulfillment_order")]
        fulfillment_order: FulfillmentOrder,
    }
    #[derive(Deserialize)]
    struct FulfillmentOrder {
        id: json::Scalar,
    }
    let Body { fulfillment_order } = json::read(body)?;
    let id = fulfillment_order.id.text();
    let id = id.parse().or_else(|_| id_of("FulfillmentOrder", &id))?;
    Ok(ParseResult::Facts(vec![Fact::Reload { order: gid("FulfillmentOrder", id), version: 0 }]))
}

/// The quantity of one item at one place. `available` is `null` if the item is not tracked, and negative if more was
/// sold than was there.
fn level(body: &[u8]) -> Result<ParseResult, String> {
    #[derive(Deserialize)]
    struct Body {
        admin_graphql_api_id: Option<String>,
        inventory_item_id: u64,
        location_id: u64,
        available: Option<i64>,
        updated_at: Option<String>,
    }
    let level: Body = json::read(body)?;
    check("InventoryLevel", level.admin_graphql_api_id.as_deref())?;
    let version = reported_at("updated_at", level.updated_at.as_deref())?;
    let Some(quantity) = level.available else {
        return ignored("an item that is not tracked");
    };
    Ok(ParseResult::Facts(vec![Fact::Shown {
        listing: gid("InventoryItem", level.inventory_item_id),
        sku: None,
        location: Some(gid("Location", level.location_id)),
        quantity: json::level(quantity)?,
        version,
    }]))
}
