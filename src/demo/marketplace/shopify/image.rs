//! The shop's orders and levels in the shape of webhooks.

use serde_json::Value;

use super::{
    UTC_OFFSET_MINUTES,
    locations::StoreLocations,
    payload::{
        EditPayload, FulfillmentPayload, InventoryLevel, LineItem, OrderPayload, ProductVariant,
        RefundLine, RefundPayload,
    },
    products::product_id,
    variant_id,
};
use crate::{
    clock::{Millis, shop_time},
    shop::{
        ShopItem,
        book::{self, ShopOrderLine, ShopOrderStatus},
        places::split,
    },
};

fn time(at: Millis) -> String {
    shop_time(at, UTC_OFFSET_MINUTES)
}

fn count(units: i64) -> u32 {
    u32::try_from(units).unwrap_or(0)
}

/// The shown quantity of an item at its location.
pub(super) fn level(item: &ShopItem, location_id: u64, at: Millis) -> InventoryLevel {
    InventoryLevel::new(&ProductVariant::of(item), location_id, time(at))
}

impl ProductVariant {
    /// The product variant of an item.
    #[must_use]
    pub fn of(item: &ShopItem) -> Self {
        Self {
            sku: split(&item.sku).0.to_owned(),
            variant_id: variant_id(item.listing),
            inventory_item_id: item.listing,
            available: item.units,
        }
    }
}

/// The whole order in its current state.
pub(super) fn order_image(order: &book::ShopOrder, locations: &StoreLocations) -> OrderPayload {
    let lines: Vec<LineItem> = order.lines.iter().map(line_item).collect();
    let refunds = order.refunds.chunk_by(|one, next| one.id == next.id);
    let location = |line: usize| {
        order.lines.get(line).map_or_else(|| locations.of(""), |line| locations.of(&line.sku))
    };
    let shipments = order.shipments.chunk_by(|one, next| one.id == next.id);
    // A fulfillment has one location. The ids after that of a shipment are free for it.
    let shipments = shipments.flat_map(|rows| {
        let parts = rows.chunk_by(|one, next| location(one.line) == location(next.line));
        parts.scan(0, |sent, part| {
            let id = rows.first()?.id + *sent;
            *sent += u64::try_from(part.len()).unwrap_or(0);
            Some((id, part))
        })
    });
    let fulfillments: Vec<FulfillmentPayload> = (1..)
        .zip(shipments)
        .filter_map(|(nth, (id, rows))| {
            let first = rows.first()?;
            let shipped = rows.iter().filter_map(|row| {
                Some(LineItem { quantity: count(row.quantity), ..lines.get(row.line)?.clone() })
            });
            let name = format!("#{}.{nth}", order.number);
            let (at, shipped) = (time(first.at_ms), shipped.collect());
            let from = location(first.line);
            Some(FulfillmentPayload::new(id, order.id, name, at, from, shipped))
        })
        .collect();
    let refunds: Vec<RefundPayload> = refunds
        .filter_map(|rows| {
            let first = rows.first()?;
            let refunded = rows.iter().zip(first.id + 1..).filter_map(|(row, id)| {
                let line = lines.get(row.line)?.clone();
                let to = location(row.line);
                Some(RefundLine::new(id, line, count(row.quantity), row.restock, to))
            });
            Some(RefundPayload::new(first.id, order.id, time(first.at_ms), refunded.collect()))
        })
        .collect();
    let is_cancelled = order.status == ShopOrderStatus::Cancelled;
    let is_left = order.lines.iter().any(|line| line.unshipped() > 0);
    OrderPayload {
        updated_at: time(order.modified_ms),
        // A cancelled order does not change any more.
        cancelled_at: is_cancelled.then(|| time(order.modified_ms)),
        cancel_reason: is_cancelled.then_some(if order.out_of_stock {
            "inventory"
        } else {
            "customer"
        }),
        financial_status: match (is_cancelled, refunds.is_empty()) {
            (true, _) => "refunded",
            (false, false) => "partially_refunded",
            (false, true) => "paid",
        },
        fulfillment_status: (!fulfillments.is_empty()).then_some(if is_left {
            "partial"
        } else {
            "fulfilled"
        }),
        location_id: order.over_counter.then(|| location(0)),
        source_name: match &order.copy_of {
            Some(original) => original.source.as_str(),
            None if order.over_counter => "pos",
            None => "web",
        },
        source_identifier: order.copy_of.as_ref().map(|original| original.number.clone()),
        fulfillments,
        refunds,
        ..OrderPayload::new(order.id, order.number, time(order.created_ms), lines)
    }
}

fn line_item(line: &ShopOrderLine) -> LineItem {
    let variant = ProductVariant {
        sku: line.sku_text.clone(),
        variant_id: variant_id(line.listing),
        inventory_item_id: line.listing,
        available: 0,
    };
    let status = if line.unshipped() > 0 { "partial" } else { "fulfilled" };
    LineItem {
        product_id: product_id(line.listing, line.parent),
        variant_inventory_management: line.is_tracked.then_some("shopify"),
        current_quantity: count(line.current()),
        fulfillable_quantity: count(line.unshipped()),
        fulfillment_status: (line.fulfilled > 0).then_some(status),
        ..LineItem::new(line.id, &variant, count(line.ordered))
    }
}

/// The last edit of an order, as in `orders/edited`.
pub(super) fn edit(order: &book::ShopOrder) -> Option<Value> {
    let edit = order.edits.last()?;
    let line = (order.lines.get(edit.line)?.id, count(edit.units.abs()));
    let (added, taken_out) =
        if edit.units > 0 { (vec![line], Vec::new()) } else { (Vec::new(), vec![line]) };
    let body = EditPayload {
        id: edit.id,
        order_id: order.id,
        committed_at: time(edit.at_ms),
        additions: added,
        removals: taken_out,
    };
    Some(body.to_json())
}
