//! The locations of a store, and the fulfillment orders of an order.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::{payload::gid, stock::StoreStock};
use crate::shop::{
    ShopItem, ShopOptions,
    book::{ShopOrder, ShopOrderStatus},
    places::split,
};

/// The items of a store by location.
pub(super) struct StoreLocations {
    /// The location of items without a place.
    pub(super) own: u64,
    /// Items by the id of their inventory item and of their location.
    items: BTreeMap<(u64, u64), usize>,
}

impl StoreLocations {
    pub(super) fn new(options: &ShopOptions) -> Self {
        let mut locations = Self { own: options.location_id, items: BTreeMap::new() };
        locations.stock(options.items.iter().enumerate());
        locations
    }

    /// Replaces the items that exist.
    pub(super) fn stock<'a>(&mut self, items: impl Iterator<Item = (usize, &'a ShopItem)>) {
        self.items =
            items.map(|(index, item)| ((item.listing, self.of(&item.sku)), index)).collect();
    }

    /// The locations that stock an inventory item, each with its item.
    pub(super) fn places_of(&self, id: u64) -> impl Iterator<Item = (u64, usize)> + Clone {
        self.items.range((id, 0)..=(id, u64::MAX)).map(|((_, location), item)| (*location, *item))
    }

    /// The location of an item.
    pub(super) fn of(&self, item: &str) -> u64 {
        split(item).1.and_then(|place| place.parse().ok()).unwrap_or(self.own)
    }

    /// The item for an inventory item at a location.
    pub(super) fn item_at(&self, inventory_item_id: u64, location: u64) -> Option<usize> {
        self.items.get(&(inventory_item_id, location)).copied()
    }

    /// The item for an inventory item at the first location.
    pub(super) fn item_of(&self, inventory_item_id: u64) -> Option<usize> {
        self.item_at(inventory_item_id, self.own)
    }

    /// All locations, in the shape of the Admin API.
    pub(super) fn list(&self) -> Value {
        let locations: BTreeSet<u64> =
            self.items.keys().map(|(_, location)| *location).chain([self.own]).collect();
        let locations = locations.into_iter().map(|id| {
            json!({"id": gid("Location", id), "name": format!("Location {id}"), "isActive": true,
                "fulfillsOnlineOrders": id == self.own})
        });
        locations.collect()
    }
}

/// The fulfillment orders of an order: one for each location that ships lines of it.
pub(super) fn fulfillment_orders(order: &ShopOrder, stock: &StoreStock<'_>) -> Value {
    let mut by_location: BTreeMap<u64, Vec<Value>> = BTreeMap::new();
    for line in &order.lines {
        by_location.entry(stock.locations.of(&line.sku)).or_default().push(json!({
            "id": gid("FulfillmentOrderLineItem", line.id),
            "totalQuantity": line.wanted() - line.lost,
            "remainingQuantity": line.unshipped(),
            "lineItem": {"id": gid("LineItem", line.id)},
        }));
    }
    let status = match order.status {
        ShopOrderStatus::Open => "OPEN",
        ShopOrderStatus::Shipped => "CLOSED",
        ShopOrderStatus::Cancelled => "CANCELLED",
    };
    let orders = by_location.into_iter().map(|(location, lines)| {
        json!({
            "id": gid("FulfillmentOrder", order.id ^ location),
            "status": status,
            "order": {"id": gid("Order", order.id)},
            "assignedLocation": {"location": {"id": gid("Location", location)}},
            "lineItems": lines,
        })
    });
    orders.collect()
}
