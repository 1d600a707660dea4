//! The shop's stock in the terms of the Admin API.

use super::locations::StoreLocations;
use crate::shop::book::OrderBook;

/// One store's stock at its locations.
pub(super) struct StoreStock<'a> {
    pub(super) book: &'a mut OrderBook,
    pub(super) locations: &'a StoreLocations,
    /// The name of the quantity that includes held units.
    pub(super) held_as: &'a str,
    /// The address at which the store was called.
    pub(super) origin: &'a str,
}

impl StoreStock<'_> {
    /// A quantity of an item by its name in the Admin API.
    ///
    /// Source: the object `InventoryQuantity` in the reference of the GraphQL Admin API. Shopify's changelog of
    /// 5 August 2026 moves draft orders and transfers from `reserved` to `committed`.
    pub(super) fn quantity(&self, item: usize, name: &str) -> Option<i64> {
        let (on_hand, promised) = self.book.shelf(item)?;
        let held = self.book.extras.get(item)?.held;
        let included = if name == self.held_as { held } else { 0 };
        match name {
            "available" => Some(on_hand - promised),
            "committed" => Some(promised - held + included),
            "reserved" => Some(included),
            "on_hand" => Some(on_hand),
            _ => None,
        }
    }
}
