//! The products as the shop shows them, and what a merchant does to them.
//!
//! [`ShopItem::sku`] says which goods an item is. Tests, customers and the warehouse use that name, and it never
//! changes. Payloads have the text of the item's [`Label`] instead.

use super::{OrderBook, ShopChange, index::PagedLists};
use crate::{ShopError, ShopItem, ShopOptions, clock::Millis};

/// The texts that a shop shows for a listing. An empty text means that there is none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Label {
    /// The SKU in payloads, without a place.
    pub sku: String,
    pub name: String,
    /// Its GTIN.
    pub barcode: String,
    /// The address of its picture.
    pub picture: String,
    /// Its unit cost, as a decimal number.
    pub cost: String,
}

impl Label {
    /// A label with this SKU, which is also its name.
    #[must_use]
    pub fn new(sku: &str) -> Self {
        Self { sku: sku.to_owned(), name: sku.to_owned(), ..Self::default() }
    }
}

/// The product of an item. The items of one listing at several places have equal ones.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "independent settings")]
pub struct ShopProduct {
    /// Its texts.
    pub label: Label,
    /// False if the shop keeps no quantity for it.
    pub is_tracked: bool,
    /// True if customers can buy more than it shows.
    pub allows_backorders: bool,
    /// True if it shows its units and cannot be bought. Only Shopify and eBay report that.
    pub is_blocked: bool,
    /// True if the shop no longer knows it. It then shows 0 units, and takes no quantity.
    pub is_deleted: bool,
    /// The time of its last change; 0 before the first. It grows with each one.
    pub changed_ms: Millis,
    /// The number of its changes.
    pub version: u32,
    /// Order lines with a lower id were sold before it was made anew.
    line_id_min: u64,
}

/// What happened to a product.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProductEvent {
    /// It was made anew.
    Created,
    /// Its label changed.
    Relabelled,
    /// Its tracking, its backorders or a block were switched on or off, or a call has set its quantity.
    Tracking,
    Deleted,
}

impl ShopProduct {
    pub(super) fn new(options: &ShopOptions, item: &ShopItem) -> Self {
        Self {
            label: options.label_of(item),
            is_tracked: !options.unmanaged.contains(&item.listing)
                && !options.bundles.contains_key(&item.listing),
            allows_backorders: false,
            is_blocked: false,
            is_deleted: false,
            changed_ms: 0,
            version: 0,
            line_id_min: 0,
        }
    }
}

impl ShopOptions {
    /// The label of an item at the start.
    #[must_use]
    pub fn label_of(&self, item: &ShopItem) -> Label {
        let given = self.labels.get(&item.listing).cloned();
        given.unwrap_or_else(|| Label::new(self.place_of(item).0))
    }
}

impl OrderBook {
    /// The product of an item, also a deleted one.
    #[must_use]
    pub fn product(&self, item: usize) -> Option<&ShopProduct> {
        self.catalogue.products.get(item)
    }

    /// The SKU of an item in payloads; empty if it has none.
    #[must_use]
    pub fn sku_text(&self, item: usize) -> &str {
        self.product(item).map_or("", |product| &product.label.sku)
    }

    /// Like [`sku_text`](Self::sku_text), but a variation without a SKU has that of its parent, if that is an item.
    pub(crate) fn sku_text_or_parents(&self, item: usize) -> &str {
        let own = self.sku_text(item);
        self.sku_text(if own.is_empty() { self.parent_item(item).unwrap_or(item) } else { item })
    }

    fn parent_item(&self, item: usize) -> Option<usize> {
        let parent = self.catalogue.parents.get(&self.items.get(item)?.listing)?;
        self.items_by_listing(*parent).next()
    }

    /// The items that are not deleted, at all places, with their indexes.
    pub fn listed(&self) -> impl Iterator<Item = (usize, &ShopItem, &ShopProduct)> {
        let all = self.items.iter().zip(&self.catalogue.products).enumerate();
        all.map(|(index, (item, product))| (index, item, product))
            .filter(|(.., product)| !product.is_deleted)
    }

    /// Like [`listed`](Self::listed), for one item.
    pub(crate) fn listed_at(&self, index: usize) -> Option<(usize, &ShopItem, &ShopProduct)> {
        let product = self.product(index).filter(|product| !product.is_deleted)?;
        Some((index, self.items.get(index)?, product))
    }

    /// The first item that a call means by a SKU text and a place. `None` is the first place.
    #[must_use]
    pub fn item_by_text(&self, text: &str, place: Option<&str>) -> Option<usize> {
        let mut named = self.items_by_text(text).filter_map(|index| self.listed_at(index));
        let found = named.find(|(_, item, _)| self.catalogue.place_of(item) == place);
        if text.is_empty() { None } else { found.map(|(index, ..)| index) }
    }

    /// Gives a product other texts.
    pub fn relabel(
        &mut self,
        name: &str,
        label: &Label,
        now: Millis,
    ) -> Result<ShopChange, ShopError> {
        let item = self.listed_item(name)?;
        let relabel = |_: &mut ShopItem, product: &mut ShopProduct| product.label = label.clone();
        Ok(self.change_product(item, ProductEvent::Relabelled, now, relabel))
    }

    /// Switches the tracking of a product. An untracked variation sells its parent's stock, if that is an item too.
    pub fn set_tracked(
        &mut self,
        name: &str,
        is_tracked: bool,
        now: Millis,
    ) -> Result<ShopChange, ShopError> {
        let item = self.listed_item(name)?;
        match self.parent_item(item) {
            Some(owner) if !is_tracked => self.catalogue.stock_owners.insert(item, owner),
            _ => self.catalogue.stock_owners.remove(&item),
        };
        Ok(self.change_product(item, ProductEvent::Tracking, now, |_, product| {
            product.is_tracked = is_tracked;
        }))
    }

    /// Allows or forbids sales of a product beyond its quantity.
    pub fn set_backorders(
        &mut self,
        name: &str,
        are_allowed: bool,
        now: Millis,
    ) -> Result<ShopChange, ShopError> {
        let item = self.listed_item(name)?;
        Ok(self.change_product(item, ProductEvent::Tracking, now, |_, product| {
            product.allows_backorders = are_allowed;
        }))
    }

    /// Blocks or unblocks the sales of a product.
    pub fn set_blocked(
        &mut self,
        name: &str,
        is_blocked: bool,
        now: Millis,
    ) -> Result<ShopChange, ShopError> {
        let item = self.listed_item(name)?;
        Ok(self.change_product(item, ProductEvent::Tracking, now, |_, product| {
            product.is_blocked = is_blocked;
        }))
    }

    pub(crate) fn is_blocked(&self, item: usize) -> bool {
        self.product(item).is_some_and(|product| product.is_blocked)
    }

    /// True if the stock that an item sells may fall below 0.
    pub(crate) fn allows_backorders(&self, item: usize) -> bool {
        self.product(self.catalogue.stock_of(item)).is_some_and(|product| product.allows_backorders)
    }

    /// When an item was last edited, sold, or given a quantity.
    pub(crate) fn modified_ms(&self, item: usize) -> Millis {
        let of_stock = self.extras.get(item).map_or(0, |extra| extra.changed_ms.max(extra.set_ms));
        self.product(item).map_or(0, |product| product.changed_ms).max(of_stock)
    }

    /// Deletes a product at all places. Its orders stay.
    pub fn delete_product(&mut self, name: &str, now: Millis) -> Result<ShopChange, ShopError> {
        let item = self.listed_item(name)?;
        let listing = self.items.get(item).map(|item| item.listing);
        if self.catalogue.parents.values().any(|parent| Some(*parent) == listing) {
            let reason = format!("{name:?} has variations, and cannot be deleted");
            return Err(ShopError::Options { field: "parents", reason });
        }
        for (at_place, extra) in self.items.iter().zip(&mut self.extras) {
            if Some(at_place.listing) == listing {
                extra.allotted -= at_place.units;
            }
        }
        Ok(self.change_product(item, ProductEvent::Deleted, now, |item, product| {
            (item.units, product.is_deleted) = (0, true);
        }))
    }

    /// Makes a deleted product anew, with a listing id that the shop has never had. The named item shows `units`, and
    /// its other places 0.
    pub fn create_product(
        &mut self,
        name: &str,
        units: i64,
        now: Millis,
    ) -> Result<ShopChange, ShopError> {
        let item = self.item_of(name)?;
        let deleted = self.product(item).filter(|product| product.is_deleted);
        let old = deleted.and(self.items.get(item)).map(|item| item.listing);
        let old = old.ok_or_else(|| ShopError::UnknownSku(name.to_owned()))?;
        let ids = self.items.iter().map(|item| &item.listing);
        let listing = ids.chain(self.catalogue.parents.values()).max().map_or(1, |id| id + 1);
        self.catalogue.replace_listing(old, listing);
        let line_id_min = self.next_id();
        let change = self.change_product(item, ProductEvent::Created, now, |item, product| {
            (item.listing, product.is_deleted, product.line_id_min) = (listing, false, line_id_min);
        });
        self.set(item, units - self.unpaid(item), now);
        Ok(change)
    }

    /// True if the product that took the stock of this order line still exists.
    pub(super) fn has_product_of(&self, item: usize, line_id: u64) -> bool {
        self.product(item).is_some_and(|own| !own.is_deleted && own.line_id_min <= line_id)
    }

    pub(crate) fn is_deleted(&self, item: usize) -> bool {
        self.product(item).is_some_and(|product| product.is_deleted)
    }

    fn listed_item(&self, name: &str) -> Result<usize, ShopError> {
        let item = Some(self.item_of(name)?).filter(|item| !self.is_deleted(*item));
        item.ok_or_else(|| ShopError::UnknownSku(name.to_owned()))
    }

    /// Reports a product that a call has saved, if a subscription wants `product.updated`.
    pub(crate) fn report_saved(&mut self, item: usize, now: Millis) {
        if self.subscriptions.wants("product.updated") {
            let change = self.change_product(item, ProductEvent::Tracking, now, |_, _| {});
            self.happened.push(change);
        }
    }

    /// Applies a change to the listing of an item, at all its places.
    fn change_product(
        &mut self,
        item: usize,
        event: ProductEvent,
        now: Millis,
        change: impl Fn(&mut ShopItem, &mut ShopProduct),
    ) -> ShopChange {
        let listing = self.items.get(item).map(|item| item.listing);
        let places: Vec<usize> =
            listing.into_iter().flat_map(|id| self.items_by_listing(id)).collect();
        for index in places {
            let found = self.items.get_mut(index).zip(self.catalogue.products.get_mut(index));
            let Some((at_place, product)) = found else { continue };
            change(at_place, product);
            product.changed_ms = now.max(product.changed_ms + 1);
            product.version += 1;
            self.index_product(index);
        }
        if event != ProductEvent::Tracking {
            self.index.lists = PagedLists::default();
        }
        ShopChange::Product { item, event }
    }
}
