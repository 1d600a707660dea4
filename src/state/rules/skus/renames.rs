//! Looks up the current name of a SKU that was renamed or merged.

use alloc::vec::Vec;

use crate::Data;

pub use records::skus::renames::{PreviousSku, Renames};

impl Data {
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
