//! Finds the SKU that a text stands for, despite spaces, HTML entities or another Unicode spelling.

mod spellings;

use crate::machine::data::Data;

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
}
