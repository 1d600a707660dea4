//! What a merchant does to the catalogue. Items are named by [`ShopItem::sku`], whatever the shop shows.

use super::{Label, ShopItem, ShopProduct, SimulatedShop};
use crate::ShopError;

impl SimulatedShop {
    /// An item and its product as they are now.
    #[must_use]
    pub fn product(&self, sku: &str) -> Option<(ShopItem, ShopProduct)> {
        let book = &self.inner.lock().book;
        let item = book.item_of(sku).ok()?;
        Some((book.items.get(item)?.clone(), book.product(item)?.clone()))
    }

    /// Gives a product another SKU text. An empty one takes its SKU away.
    pub fn rename(&self, sku: &str, text: &str) -> Result<(), ShopError> {
        let (_, product) = self.product(sku).ok_or_else(|| ShopError::UnknownSku(sku.into()))?;
        self.relabel(sku, &Label { sku: text.to_owned(), ..product.label })
    }

    /// Gives a product other texts. Orders keep those of their sale.
    pub fn relabel(&self, sku: &str, label: &Label) -> Result<(), ShopError> {
        self.inner.transact(|state, now| Ok(((), state.book.relabel(sku, label, now)?)))
    }

    /// Switches the tracking of a product's stock.
    pub fn set_tracked(&self, sku: &str, is_tracked: bool) -> Result<(), ShopError> {
        self.inner.transact(|state, now| Ok(((), state.book.set_tracked(sku, is_tracked, now)?)))
    }

    /// Allows or forbids sales of a product beyond its quantity.
    pub fn set_backorders(&self, sku: &str, are_allowed: bool) -> Result<(), ShopError> {
        self.inner
            .transact(|state, now| Ok(((), state.book.set_backorders(sku, are_allowed, now)?)))
    }

    /// Blocks or unblocks the sales of a product. Its quantity stays.
    pub fn set_blocked(&self, sku: &str, is_blocked: bool) -> Result<(), ShopError> {
        self.inner.transact(|state, now| Ok(((), state.book.set_blocked(sku, is_blocked, now)?)))
    }

    /// Deletes a product. Its orders stay, and their cancellation puts nothing on sale.
    pub fn delete_product(&self, sku: &str) -> Result<(), ShopError> {
        self.inner.transact(|state, now| Ok(((), state.book.delete_product(sku, now)?)))
    }

    /// Deletes a product if it exists, and makes it anew with the same label, other ids and these units.
    pub fn remake(&self, sku: &str, units: i64) -> Result<(), ShopError> {
        if self.product(sku).is_none_or(|(_, product)| !product.is_deleted) {
            self.delete_product(sku)?;
        }
        self.inner.transact(|state, now| Ok(((), state.book.create_product(sku, units, now)?)))
    }
}
