//! Indexes of a shop's items, so that a call costs no more in a large shop than in a small one.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::OnceLock,
};

use super::{OrderBook, ShopOrder};
use crate::{ShopItem, ShopOptions, clock::Millis, shop::places::split};

/// All items, also deleted ones, sorted by a key that may change.
struct ItemsBy<Key> {
    keys: Vec<Key>,
    sorted: BTreeSet<(Key, usize)>,
}

impl<Key: Ord + Clone> ItemsBy<Key> {
    fn new(items: &[ShopItem], key: impl Fn(&ShopItem) -> Key) -> Self {
        let keys: Vec<Key> = items.iter().map(key).collect();
        Self { sorted: keys.iter().cloned().zip(0..).collect(), keys }
    }

    fn set(&mut self, item: usize, key: Key) {
        let Some(old) = self.keys.get_mut(item) else { return };
        self.sorted.remove(&(std::mem::replace(old, key.clone()), item));
        self.sorted.insert((key, item));
    }

    fn with(&self, key: Key) -> impl Iterator<Item = usize> {
        self.sorted.range((key.clone(), 0)..=(key, usize::MAX)).map(|(_, item)| *item)
    }

    /// The items with this key or a greater one.
    fn since(&self, key: Key) -> BTreeSet<usize> {
        self.sorted.range((key, 0)..).map(|(_, item)| *item).collect()
    }
}

pub(crate) struct ItemIndex {
    /// By name, without the place.
    names: ItemsBy<String>,
    texts: ItemsBy<String>,
    listings: ItemsBy<u64>,
    parents: ItemsBy<Option<u64>>,
    edited: ItemsBy<Millis>,
    modified: ItemsBy<Millis>,
    /// By the number of their last change.
    changed: ItemsBy<u64>,
    /// The number of changes of all items.
    pub(crate) change_count: u64,
    pub(crate) places: BTreeSet<String>,
    /// The units that each listing has ever sold.
    pub(crate) sold: BTreeMap<u64, i64>,
    pub(crate) lists: PagedLists,
}

/// Lists that an API divides into pages. Each is made at its first use after a product was made, relabelled or deleted.
#[derive(Default)]
pub(crate) struct PagedLists {
    /// The items that the API lists by SKU.
    pub(crate) items: OnceLock<Vec<usize>>,
    /// The ids of products, in the API's order.
    pub(crate) products: OnceLock<Vec<u64>>,
    pub(crate) variations: OnceLock<Vec<u64>>,
}

impl ItemIndex {
    pub(super) fn new(options: &ShopOptions) -> Self {
        let items = &options.items;
        Self {
            names: ItemsBy::new(items, |item| split(&item.sku).0.to_owned()),
            texts: ItemsBy::new(items, |item| options.label_of(item).sku),
            listings: ItemsBy::new(items, |item| item.listing),
            parents: ItemsBy::new(items, |item| options.parents.get(&item.listing).copied()),
            edited: ItemsBy::new(items, |_| 0),
            modified: ItemsBy::new(items, |_| 0),
            changed: ItemsBy::new(items, |_| 0),
            change_count: 0,
            places: items.iter().filter_map(|item| split(&item.sku).1).map(str::to_owned).collect(),
            sold: BTreeMap::new(),
            lists: PagedLists::default(),
        }
    }
}

impl OrderBook {
    /// Must follow each change of an item's units or times.
    pub(super) fn index_stock(&mut self, item: usize) {
        let at = self.modified_ms(item);
        self.index.change_count += 1;
        self.index.changed.set(item, self.index.change_count);
        self.index.modified.set(item, at);
    }

    /// Must follow each change of an item's product.
    pub(super) fn index_product(&mut self, item: usize) {
        if let Some((own, product)) = self.items.get(item).zip(self.catalogue.products.get(item)) {
            self.index.texts.set(item, product.label.sku.clone());
            self.index.listings.set(item, own.listing);
            self.index.edited.set(item, product.changed_ms);
        }
        self.index_stock(item);
    }

    /// The items of a SKU at all places.
    pub(crate) fn items_of(&self, sku: &str) -> impl Iterator<Item = usize> {
        self.index.names.with(sku.to_owned())
    }

    /// The items that show this SKU, without deleted ones.
    pub(crate) fn items_by_text(&self, text: &str) -> impl Iterator<Item = usize> {
        self.index.texts.with(text.to_owned()).filter(move |item| !self.is_deleted(*item))
    }

    /// The items of a listing, also deleted ones.
    pub(crate) fn items_by_listing(&self, listing: u64) -> impl Iterator<Item = usize> {
        self.index.listings.with(listing)
    }

    /// The variations of a product, also deleted ones.
    pub(crate) fn variations_of(&self, parent: u64) -> impl Iterator<Item = usize> {
        self.index.parents.with(Some(parent))
    }

    /// The items whose product changed at or after a time, also deleted ones.
    pub(crate) fn edited_since(&self, at: Millis) -> BTreeSet<usize> {
        self.index.edited.since(at)
    }

    /// Like [`edited_since`](Self::edited_since), but a sale or a new quantity counts too.
    pub(crate) fn modified_since(&self, at: Millis) -> BTreeSet<usize> {
        self.index.modified.since(at)
    }

    /// The items that changed since [`ItemIndex::change_count`] had this value.
    pub(crate) fn changed_after(&self, count: u64) -> BTreeSet<usize> {
        self.index.changed.since(count + 1)
    }

    /// The orders that last changed at or after a time, sorted by that change.
    pub(crate) fn orders_since(&self, at: Option<Millis>) -> impl Iterator<Item = &ShopOrder> {
        self.modified_between((at.unwrap_or(Millis::MIN), 0), Millis::MAX)
    }
}
