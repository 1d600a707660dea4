//! The items of a shop: their names, and whose stock each of them sells.

use std::collections::{BTreeMap, BTreeSet};

use super::{OrderBook, ShopProduct};
use crate::{ShopError, ShopItem, ShopOptions, shop::places::split};

/// Separates a SKU from the id of one of its listings.
const LISTING: char = '#';

/// The relations between the items of a shop. Items are named by their index.
pub(crate) struct Catalogue {
    /// The parent product of each variation, both by listing.
    pub(crate) parents: BTreeMap<u64, u64>,
    /// Listings whose units are tenths.
    pub(crate) in_tenths: BTreeSet<u64>,
    /// For each variation without stock of its own, the parent whose stock it sells.
    pub(super) stock_owners: BTreeMap<usize, usize>,
    /// The parts of each bundle, with their units.
    bundles: BTreeMap<usize, Vec<(usize, u32)>>,
    /// The product of each item.
    pub(super) products: Vec<ShopProduct>,
    has_places: bool,
}

impl Catalogue {
    pub(super) fn new(options: &ShopOptions) -> Self {
        let item = |listing: &u64| options.items.iter().position(|item| item.listing == *listing);
        let stock_owners = options.unmanaged.iter().filter_map(|variation| {
            Some((item(variation)?, item(options.parents.get(variation)?)?))
        });
        let bundles = options.bundles.iter().filter_map(|(bundle, parts)| {
            let parts = parts.iter().filter_map(|(part, units)| Some((item(part)?, *units)));
            Some((item(bundle)?, parts.collect()))
        });
        Self {
            parents: options.parents.clone(),
            in_tenths: options.in_tenths.clone(),
            stock_owners: stock_owners.collect(),
            bundles: bundles.collect(),
            products: options.items.iter().map(|item| ShopProduct::new(options, item)).collect(),
            has_places: options.kind.has_places(),
        }
    }

    /// The place of an item, if that is not the first.
    pub(crate) fn place_of<'a>(&self, item: &'a ShopItem) -> Option<&'a str> {
        if self.has_places { split(&item.sku).1 } else { None }
    }

    /// Passes the parent and the unit of a listing on to its successor.
    pub(super) fn replace_listing(&mut self, old: u64, new: u64) {
        if let Some(parent) = self.parents.remove(&old) {
            self.parents.insert(new, parent);
        }
        if self.in_tenths.remove(&old) {
            self.in_tenths.insert(new);
        }
    }

    /// The item whose stock an item sells: its parent, or itself.
    pub(crate) fn stock_of(&self, item: usize) -> usize {
        self.stock_owners.get(&item).copied().unwrap_or(item)
    }

    pub(crate) fn is_bundle(&self, item: usize) -> bool {
        self.bundles.contains_key(&item)
    }

    /// The order lines for units of an item: one for each part of a bundle, else one.
    pub(super) fn lines_of(&self, item: usize, units: u32) -> Vec<(usize, u32)> {
        let Some(parts) = self.bundles.get(&item) else { return vec![(item, units)] };
        parts.iter().map(|(part, each)| (*part, each.saturating_mul(units))).collect()
    }
}

impl OrderBook {
    /// The index of the item with this name.
    pub fn item_of(&self, name: &str) -> Result<usize, ShopError> {
        let further = || {
            let (sku, listing) = name.rsplit_once(LISTING)?;
            let listing: u64 = listing.parse().ok()?;
            self.items.iter().position(|item| item.listing == listing && item.sku == sku)
        };
        let is_named = |index: &usize| self.items.get(*index).is_some_and(|item| item.sku == name);
        let found = self.items_of(split(name).0).find(is_named).or_else(further);
        found.ok_or_else(|| ShopError::UnknownSku(name.to_owned()))
    }

    /// The units of an item that a customer can buy.
    #[must_use]
    pub fn on_sale(&self, item: usize) -> i64 {
        if self.is_deleted(item) {
            return 0;
        }
        let stock =
            |item| self.items.get(self.catalogue.stock_of(item)).map_or(0, |item| item.units);
        let Some(parts) = self.catalogue.bundles.get(&item) else { return stock(item) };
        parts.iter().map(|(part, each)| stock(*part) / i64::from(*each).max(1)).min().unwrap_or(0)
    }

    /// The units on sale of all items, by name.
    pub(crate) fn shown(&self) -> BTreeMap<String, i64> {
        let mut shown = BTreeMap::new();
        for (index, item) in self.items.iter().enumerate() {
            let name = if shown.contains_key(&item.sku) {
                format!("{}{LISTING}{}", item.sku, item.listing)
            } else {
                item.sku.clone()
            };
            shown.insert(name, self.on_sale(index).max(self.shown_min));
        }
        shown
    }
}
