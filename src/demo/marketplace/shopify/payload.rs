//! Webhook bodies: orders, refunds, shipments, edits and levels in their REST shape.
//!
//! Ids are 64-bit integers greater than 2^53, which lose digits if a client parses them as floats. Money is a decimal
//! string. Times have the shop's offset.

use bytes::Bytes;
use serde::Serialize;
use serde_json::{Value, json};

pub use crate::shop::book::Restock;

/// A variant of a product, with its stock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProductVariant {
    /// The seller's SKU, which is the same in every shop.
    pub sku: String,
    /// The store's id of the variant. Order lines have it.
    pub variant_id: u64,
    /// The store's id of the inventory item. Pushes have it.
    pub inventory_item_id: u64,
    /// The quantity that the store shows.
    pub available: i64,
}

/// The body of `orders/create` and similar topics: the whole order in its current state.
#[derive(Clone, Debug, Serialize)]
pub struct OrderPayload {
    pub id: u64,
    /// The same id in the spelling of the Admin API.
    pub admin_graphql_api_id: String,
    /// The number that the customer sees, with a `#`.
    pub name: String,
    /// The number without the `#`.
    pub order_number: u64,
    /// The time of the order.
    pub created_at: String,
    /// The time of the last change.
    pub updated_at: String,
    /// The time of the cancellation.
    pub cancelled_at: Option<String>,
    /// The reason for the cancellation.
    pub cancel_reason: Option<&'static str>,
    /// Always null here.
    pub closed_at: Option<String>,
    /// True for a placed order.
    pub confirmed: bool,
    /// Always false here.
    pub test: bool,
    pub currency: &'static str,
    /// `paid`, `partially_refunded` or `refunded`.
    pub financial_status: &'static str,
    /// Null, `partial` or `fulfilled`.
    pub fulfillment_status: Option<&'static str>,
    /// Null for an order of the web shop.
    pub location_id: Option<u64>,
    /// The sales channel.
    pub source_name: &'static str,
    /// The order's number at that channel, if an app copied it from there.
    pub source_identifier: Option<String>,
    pub line_items: Vec<LineItem>,
    /// All shipments so far.
    pub fulfillments: Vec<FulfillmentPayload>,
    /// All refunds so far.
    pub refunds: Vec<RefundPayload>,
}

impl OrderPayload {
    /// A paid order of the web shop.
    #[must_use]
    pub fn new(id: u64, number: u64, created_at: String, line_items: Vec<LineItem>) -> Self {
        Self {
            id,
            admin_graphql_api_id: gid("Order", id),
            name: format!("#{number}"),
            order_number: number,
            updated_at: created_at.clone(),
            created_at,
            cancelled_at: None,
            cancel_reason: None,
            closed_at: None,
            confirmed: true,
            test: false,
            currency: "USD",
            financial_status: "paid",
            fulfillment_status: None,
            location_id: None,
            source_name: "web",
            source_identifier: None,
            line_items,
            fulfillments: Vec::new(),
            refunds: Vec::new(),
        }
    }

    /// The bytes that are signed and sent.
    #[must_use]
    pub fn body(&self) -> Bytes {
        bytes(self)
    }
}

/// One line of an order.
#[derive(Clone, Debug, Serialize)]
pub struct LineItem {
    pub id: u64,
    /// The same id in the spelling of the Admin API.
    pub admin_graphql_api_id: String,
    /// The product of the variant.
    pub product_id: u64,
    /// The ordered variant.
    pub variant_id: u64,
    /// The seller's SKU.
    pub sku: String,
    /// The name of the product.
    pub title: String,
    /// The name of the variant.
    pub variant_title: Option<String>,
    /// The ordered units, which never change. In a shipment, the shipped units.
    pub quantity: u32,
    /// The units after refunds and edits.
    pub current_quantity: u32,
    /// The units that are not shipped yet.
    pub fulfillable_quantity: u32,
    /// Null, `partial` or `fulfilled`.
    pub fulfillment_status: Option<&'static str>,
    pub fulfillment_service: &'static str,
    /// The service that counts the stock; null if none does.
    pub variant_inventory_management: Option<&'static str>,
    /// True for goods.
    pub requires_shipping: bool,
    /// Always false here.
    pub gift_card: bool,
    /// The price of one unit.
    pub price: String,
}

impl LineItem {
    /// A line of `quantity` units, none of them refunded.
    #[must_use]
    pub fn new(id: u64, item: &ProductVariant, quantity: u32) -> Self {
        let cents = price_cents(item.variant_id);
        Self {
            id,
            admin_graphql_api_id: gid("LineItem", id),
            product_id: item.variant_id >> 1,
            variant_id: item.variant_id,
            sku: item.sku.clone(),
            title: item.sku.clone(),
            variant_title: None,
            quantity,
            current_quantity: quantity,
            fulfillable_quantity: quantity,
            fulfillment_status: None,
            fulfillment_service: "manual",
            variant_inventory_management: Some("shopify"),
            requires_shipping: true,
            gift_card: false,
            price: format!("{}.{:02}", cents / 100, cents % 100),
        }
    }
}

/// The body of `refunds/create`, and an entry of an order's `refunds`.
#[derive(Clone, Debug, Serialize)]
pub struct RefundPayload {
    pub id: u64,
    /// The same id in the spelling of the Admin API.
    pub admin_graphql_api_id: String,
    pub order_id: u64,
    /// The time of the refund.
    pub created_at: String,
    /// The time of the payment.
    pub processed_at: String,
    /// The merchant's note. Always null here.
    pub note: Option<String>,
    /// The user. Always null here.
    pub user_id: Option<u64>,
    /// True if any line puts units back on sale.
    pub restock: bool,
    pub refund_line_items: Vec<RefundLine>,
    /// Payments. Always empty here.
    pub transactions: Vec<()>,
    /// Differences by rounding. Always empty here.
    pub order_adjustments: Vec<()>,
}

impl RefundPayload {
    /// A refund of these lines.
    #[must_use]
    pub fn new(id: u64, order_id: u64, created_at: String, lines: Vec<RefundLine>) -> Self {
        Self {
            id,
            admin_graphql_api_id: gid("Refund", id),
            order_id,
            processed_at: created_at.clone(),
            created_at,
            note: None,
            user_id: None,
            restock: lines.iter().any(|line| line.restock_type.puts_back()),
            refund_line_items: lines,
            transactions: Vec::new(),
            order_adjustments: Vec::new(),
        }
    }

    /// The bytes that are signed and sent.
    #[must_use]
    pub fn body(&self) -> Bytes {
        bytes(self)
    }
}

/// One line of a refund.
#[derive(Clone, Debug, Serialize)]
pub struct RefundLine {
    pub id: u64,
    /// The order line.
    pub line_item_id: u64,
    /// The location that gets the units; null if they are not restocked.
    pub location_id: Option<u64>,
    /// The refunded units.
    pub quantity: u32,
    /// Where the units go.
    pub restock_type: Restock,
    /// The price of the units.
    pub subtotal: f64,
    /// The tax. Always 0 here.
    pub total_tax: f64,
    /// The order line after the refund.
    pub line_item: LineItem,
}

impl RefundLine {
    /// A refund of `quantity` units of `line_item`. The line must already be in its state after the refund.
    #[must_use]
    pub fn new(
        id: u64,
        line_item: LineItem,
        quantity: u32,
        restock_type: Restock,
        location_id: u64,
    ) -> Self {
        let cents = quantity.saturating_mul(price_cents(line_item.variant_id));
        Self {
            id,
            line_item_id: line_item.id,
            location_id: restock_type.puts_back().then_some(location_id),
            quantity,
            restock_type,
            subtotal: f64::from(cents) / 100.0,
            total_tax: 0.0,
            line_item,
        }
    }
}

/// The body of `fulfillments/create`, and an entry of an order's `fulfillments`.
#[derive(Clone, Debug, Serialize)]
pub struct FulfillmentPayload {
    pub id: u64,
    /// The same id in the spelling of the Admin API.
    pub admin_graphql_api_id: String,
    pub order_id: u64,
    /// Its name: `#1001.1` is the first of the order.
    pub name: String,
    /// `success`: the shipment has left.
    pub status: &'static str,
    /// The time of the shipment.
    pub created_at: String,
    /// The time of the last change.
    pub updated_at: String,
    /// The location that it left.
    pub location_id: u64,
    /// The fulfillment service.
    pub service: &'static str,
    /// The carrier's status. Always null here.
    pub shipment_status: Option<&'static str>,
    /// The carrier. Always null here.
    pub tracking_company: Option<String>,
    /// The shipped lines. The `quantity` of each is that of this shipment.
    pub line_items: Vec<LineItem>,
}

impl FulfillmentPayload {
    /// A shipment of these lines.
    #[must_use]
    pub fn new(
        id: u64,
        order_id: u64,
        name: String,
        created_at: String,
        location_id: u64,
        line_items: Vec<LineItem>,
    ) -> Self {
        Self {
            id,
            admin_graphql_api_id: gid("Fulfillment", id),
            order_id,
            name,
            status: "success",
            updated_at: created_at.clone(),
            created_at,
            location_id,
            service: "manual",
            shipment_status: None,
            tracking_company: None,
            line_items,
        }
    }

    /// The bytes that are signed and sent.
    #[must_use]
    pub fn body(&self) -> Bytes {
        bytes(self)
    }
}

/// An edit of an order's lines by the merchant.
#[derive(Clone, Debug)]
pub struct EditPayload {
    pub id: u64,
    pub order_id: u64,
    /// The time at which it began and was committed.
    pub committed_at: String,
    /// The id and the units of each added line.
    pub additions: Vec<(u64, u32)>,
    /// The id of each line that was reduced, and the units that were taken out.
    pub removals: Vec<(u64, u32)>,
}

impl EditPayload {
    /// The bytes that are signed and sent for `orders/edited`. They contain no SKU.
    #[must_use]
    pub fn body(&self) -> Bytes {
        bytes(&self.to_json())
    }

    pub(crate) fn to_json(&self) -> Value {
        let deltas = |lines: &[(u64, u32)]| -> Value {
            lines.iter().map(|(id, delta)| json!({"id": id, "delta": delta})).collect()
        };
        json!({"order_edit": {
            "id": self.id,
            "app_id": null,
            "created_at": self.committed_at,
            "committed_at": self.committed_at,
            "notify_customer": false,
            "order_id": self.order_id,
            "staff_note": "",
            "user_id": null,
            "line_items": {
                "additions": deltas(&self.additions),
                "removals": deltas(&self.removals),
            },
            "discounts": {"line_item": {"additions": [], "removals": []}},
            "shipping_lines": {"additions": [], "removals": []},
        }})
    }
}

/// The body of `inventory_levels/update`.
#[derive(Clone, Debug, Serialize)]
pub struct InventoryLevel {
    /// The inventory item.
    pub inventory_item_id: u64,
    pub location_id: u64,
    /// The quantity that is shown there.
    pub available: i64,
    /// The time of the change.
    pub updated_at: String,
    /// The id of the level in the spelling of the Admin API.
    pub admin_graphql_api_id: String,
}

impl InventoryLevel {
    /// The level of one item at one location.
    #[must_use]
    pub fn new(item: &ProductVariant, location_id: u64, updated_at: String) -> Self {
        let inventory_item_id = item.inventory_item_id;
        Self {
            inventory_item_id,
            location_id,
            available: item.available,
            updated_at,
            admin_graphql_api_id: level_gid(inventory_item_id, location_id),
        }
    }

    /// The bytes that are signed and sent.
    #[must_use]
    pub fn body(&self) -> Bytes {
        bytes(self)
    }
}

/// The id of a level in the Admin API, where a level has no number.
#[must_use]
pub fn level_gid(inventory_item_id: u64, location_id: u64) -> String {
    format!("{}?inventory_item_id={inventory_item_id}", gid("InventoryLevel", location_id))
}

/// An id in the spelling of the Admin API.
#[must_use]
pub fn gid(kind: &str, id: u64) -> String {
    format!("gid://shopify/{kind}/{id}")
}

/// The number in an id of the Admin API, if the id is of this kind.
#[must_use]
pub fn parse_gid(kind: &str, text: &str) -> Option<u64> {
    let id = text.strip_prefix("gid://shopify/")?.strip_prefix(kind)?.strip_prefix('/')?;
    id.bytes().all(|byte| byte.is_ascii_digit()).then(|| id.parse().ok()).flatten()
}

/// A price between 5.00 and 54.99 that depends only on the variant.
fn price_cents(variant_id: u64) -> u32 {
    500 + u32::try_from(variant_id % 5000).unwrap_or(0)
}

/// These types have no maps with other keys than strings, so they always serialise.
fn bytes<T: Serialize>(value: &T) -> Bytes {
    serde_json::to_vec(value).map(Bytes::from).unwrap_or_default()
}
