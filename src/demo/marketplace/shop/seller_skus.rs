//! Listings whose id is their SKU, as at Amazon and Walmart. These marketplaces treat a renamed listing as a new one. A
//! listing without a SKU, or with the SKU of an earlier listing, cannot be addressed and is not listed.

use std::collections::BTreeSet;

use super::{
    ShopOptions,
    book::{OrderBook, ShopProduct},
    places::split,
};

/// The last reported SKU of each item; empty once it is deleted.
pub(crate) struct SkusTold(Vec<String>);

/// A SKU whose listing has changed.
pub(crate) struct SkuStatus {
    pub(crate) sku: String,
    pub(crate) is_listed: bool,
}

impl SkusTold {
    pub(crate) fn new(options: &ShopOptions) -> Self {
        Self(options.items.iter().map(|item| options.label_of(item).sku).collect())
    }

    /// Returns the SKU that a changed product had, and the one that it has. They now count as reported.
    pub(crate) fn changed(&mut self, book: &OrderBook, item: usize) -> Vec<SkuStatus> {
        let product = book.product(item).filter(|product| !product.is_deleted);
        let now = product.map(|product| product.label.sku.clone()).unwrap_or_default();
        let mut skus = BTreeSet::from([now.clone()]);
        for index in book.places_of(item) {
            skus.extend(self.0.get_mut(index).map(|told| std::mem::replace(told, now.clone())));
        }
        let status =
            |sku: String| SkuStatus { is_listed: book.item_by_text(&sku, None).is_some(), sku };
        skus.into_iter().filter(|sku| !sku.is_empty()).map(status).collect()
    }
}

impl OrderBook {
    /// The listings that a SKU names, each by its item at the first place.
    pub(crate) fn seller_items(&self) -> &[usize] {
        self.index
            .lists
            .items
            .get_or_init(|| {
                let mut known = BTreeSet::from([""]);
                let named = self.listed().filter_map(move |(index, item, product)| {
                    let is_named = split(&item.sku).1.is_none() && known.insert(&product.label.sku);
                    is_named.then_some(index)
                });
                named.collect()
            })
            .as_slice()
    }

    /// Those items with their products.
    pub(crate) fn seller_skus(&self) -> impl Iterator<Item = (usize, &ShopProduct)> {
        self.seller_items().iter().filter_map(move |index| Some((*index, self.product(*index)?)))
    }

    /// The items of an item's listing at all places.
    pub(crate) fn places_of(&self, item: usize) -> impl Iterator<Item = usize> {
        self.items.get(item).into_iter().flat_map(move |own| {
            let is_own = |index: &usize| {
                self.items.get(*index).is_some_and(|item| item.listing == own.listing)
            };
            self.items_of(split(&own.sku).0).filter(is_own)
        })
    }
}
