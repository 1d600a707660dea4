//! The names of SKUs and locations, and the SKUs behind the channels' ids.
//!
//! A text finds its SKU despite spaces, HTML entities, another Unicode spelling or a rename.

mod owned;
mod spellings;

use alloc::vec::Vec;

use records::skus::renames::PreviousSku;
use records::stock::Stock;

use crate::engine::Engine;
use crate::engine::data::Data;

pub(crate) use records::links::names::is_number;
pub use records::links::names::table::NameTable;
pub use records::links::names::{ItemId, NameSource, NamedSku, Names, SpacedSku, Waiter};
pub use types::text::{composed, decoded, trimmed};

impl Data {
    /// The SKU that a text in a file or a request names: a stored one with just these spaces, or that of its trimmed name.
    #[must_use]
    pub fn sku_named<'a>(&'a self, text: &'a str) -> &'a str {
        let name = trimmed(text);
        let is_stored = name.len() < text.len() && self.stock.get(text).is_some();
        if is_stored { text } else { self.names.stored(name) }
    }

    /// The SKU that a name stands for today: itself, unless it was renamed or merged.
    #[must_use]
    pub fn current_sku<'a>(&'a self, name: &'a str) -> &'a str {
        self.names.renames.current(name)
    }

    /// The names under which the history has the movements of a SKU, its own first.
    #[must_use]
    pub fn history_names(&self, sku: &str) -> Vec<PreviousSku> {
        let own = self.stock.get(sku).map(|stock| PreviousSku {
            name: sku.into(),
            newest: stock.newest,
            sides: None,
        });
        own.into_iter()
            .chain(self.names.renames.previous_names(sku).iter().rev().cloned())
            .collect()
    }
}

impl Engine {
    /// The stock of a SKU, to be changed. Creates the SKU if it is new.
    pub(crate) fn stock_mut(&mut self, sku: &str) -> &mut Stock {
        if self.data.stock.get(sku).is_none() {
            self.record_new_sku(sku);
        }
        self.data.sku_entry(sku.into())
    }
}
