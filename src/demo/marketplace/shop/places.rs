//! Several places of one shop, such as a warehouse and a counter.
//!
//! The stock of a SKU at another place than the first is an item of its own: `MUG` is the stock at the first place, and
//! `MUG@2` that at the place `2`. Payloads and calls have the SKU and the place as separate fields.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    book::OrderBook,
    options::{ShopItem, ShopKind, ShopOptions},
};
use crate::{ShopError, odoo, walmart};

/// Separates a SKU from the id of a place.
const AT: char = '@';

/// The SKU of an item as in payloads, and its place if that is not the first.
pub(crate) fn split(item: &str) -> (&str, Option<&str>) {
    item.rsplit_once(AT).map_or((item, None), |(sku, place)| (sku, Some(place)))
}

/// The name of the item for a SKU at a place. `None` is the first place.
pub(crate) fn item_at(sku: &str, place: Option<&str>) -> String {
    place.map_or_else(|| sku.to_owned(), |place| format!("{sku}{AT}{place}"))
}

impl ShopKind {
    /// Whether a channel of this kind can have several places.
    #[must_use]
    pub const fn has_places(self) -> bool {
        matches!(self, Self::Shopify | Self::Amazon | Self::Walmart | Self::Odoo)
    }
}

impl ShopOptions {
    /// Adds each item at another place, with as many units as at the first. Fails if shops of this kind have only one
    /// place.
    pub fn add_place(&mut self, place: &str) -> Result<(), ShopError> {
        if !self.kind.has_places() {
            let reason = format!("shops of the kind {} have one place", self.kind.as_str());
            return Err(ShopError::Options { field: "items", reason });
        }
        let firsts = self.items.iter().filter(|item| self.place_of(item).1.is_none());
        let there =
            firsts.map(|item| ShopItem { sku: item_at(&item.sku, Some(place)), ..item.clone() });
        let there: Vec<ShopItem> = there.collect();
        self.items.extend(there);
        self.check_places()
    }

    /// The ids of its places, without the first.
    #[must_use]
    pub fn places(&self) -> BTreeSet<&str> {
        self.items.iter().filter_map(|item| self.place_of(item).1).collect()
    }

    /// The SKU of an item as in payloads, and its place if that is not the first.
    #[must_use]
    pub fn place_of<'a>(&self, item: &'a ShopItem) -> (&'a str, Option<&'a str>) {
        if self.kind.has_places() { split(&item.sku) } else { (&item.sku, None) }
    }

    /// The id of the first place. Amazon has none for it.
    #[must_use]
    pub fn own_place(&self) -> Option<String> {
        match self.kind {
            ShopKind::Shopify => Some(self.location_id.to_string()),
            ShopKind::Walmart => Some(walmart::SHIP_NODE.to_owned()),
            ShopKind::Odoo => Some(odoo::STOCK.to_string()),
            _ => None,
        }
    }

    /// Checks that each item at another place also exists at the first one, with the same listing.
    pub(super) fn check_places(&self) -> Result<(), ShopError> {
        let firsts = self.items.iter().filter(|item| self.place_of(item).1.is_none());
        let firsts: BTreeMap<&str, u64> =
            firsts.map(|item| (item.sku.as_str(), item.listing)).collect();
        let own = self.own_place();
        let mut known = BTreeSet::new();
        let is_odoos = |place: &str| {
            self.kind == ShopKind::Odoo && odoo::LOCATIONS.iter().any(|id| id.to_string() == place)
        };
        let has_numbers = matches!(self.kind, ShopKind::Shopify | ShopKind::Odoo);
        for item in &self.items {
            let (sku, Some(place)) = self.place_of(item) else { continue };
            let reason = match firsts.get(sku) {
                None => format!("{:?} needs an item {sku:?} at the shop's first place", item.sku),
                Some(listing) if *listing != item.listing => {
                    format!("{:?} needs the listing {listing} of {sku:?}", item.sku)
                }
                _ if place.is_empty() => format!("{:?}: the id of the place is empty", item.sku),
                _ if has_numbers && place.parse::<u64>().is_err() => {
                    format!("{:?}: places of this kind are numbers", item.sku)
                }
                _ if Some(place) == own.as_deref() || is_odoos(place) => {
                    format!("{:?}: the shop has this place already", item.sku)
                }
                _ if !known.insert(&item.sku) => format!("{:?} is named twice", item.sku),
                _ => continue,
            };
            return Err(ShopError::Options { field: "items", reason });
        }
        Ok(())
    }
}

impl OrderBook {
    /// The places of all items, without the first.
    pub(crate) fn places(&self) -> BTreeSet<&str> {
        self.index.places.iter().map(String::as_str).collect()
    }

    /// Keeps only the items at the place of the first one, because Walmart splits other orders.
    pub(super) fn keep_one_place(&self, basket: &mut Vec<(usize, u32)>) {
        let place = |index: usize| self.items.get(index).and_then(|item| split(&item.sku).1);
        let first = basket.first().and_then(|(index, _)| place(*index));
        basket.retain(|(index, _)| place(*index) == first);
    }
}
