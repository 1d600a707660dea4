//! Copies the unit cost that a shop reports for a product (a *listing*) to the linked SKU.
//!
//! A SKU follows the first of its listings that had a cost, so two shops never overwrite each
//! other. It stores that listing's *rank*: the hash of its channel and id.

use super::{CatalogueEntry, Presence};
use crate::collections::buckets::rank_of;
use crate::engine::Engine;
use crate::names::ItemId;

pub use records::stock::ShopCost;

impl Engine {
    /// Takes the cost of a listing for its SKU, unless the SKU follows another listing that is still linked.
    pub(super) fn follow_cost(&mut self, key: &ItemId, entry: &CatalogueEntry, sku: &str) {
        let Some(amount) = entry.item.cost else { return };
        if entry.parent().is_some() {
            return;
        }
        let cost = ShopCost { amount, source: rank_of(key) };
        let current = self.data.stock.get(sku).and_then(|stock| stock.margins.get().shop_cost);
        let may_set = current.is_none_or(|current| {
            current.source == cost.source || !self.is_cost_source(current.source, sku)
        });
        if may_set && current != Some(cost) {
            self.change_cost(sku, |own| own.shop_cost = Some(cost));
        }
    }

    /// Returns true if the listing of this rank can still report the cost of a SKU.
    fn is_cost_source(&self, rank: u64, sku: &str) -> bool {
        self.data.catalogues.entries.at_rank(rank).is_some_and(
            |(ItemId { channel, id }, packed)| {
                let entry = packed.get();
                entry.presence == Presence::Listed
                    && entry.parent().is_none()
                    && self.data.channels.contains_key(channel.as_str())
                    && self.data.names.firm(channel, id).is_some_and(|name| name.sku == sku)
            },
        )
    }
}
