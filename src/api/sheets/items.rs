//! Files that list products, such as those of a simulated shop.

use crate::columns::Field::{Quantity, Sku};
use crate::number::Numbers;
use crate::table::Table;
use crate::{Document, FileOptions, LineError, Reading};

/// A product.
pub struct ItemRow {
    pub sku: String,
    pub quantity: Option<i64>,
    /// The number of the product of which it is a variation.
    pub parent: Option<u64>,
}

/// Reads all rows, or returns the first error.
pub fn read(bytes: &[u8]) -> Result<Vec<ItemRow>, LineError> {
    let (mut reading, mut items) = (Reading::default(), Vec::new());
    let table =
        Table::open(Document::Text(bytes), FileOptions::default(), &[Sku, Quantity], &mut reading)?;
    table.rows(&mut reading, |row, _| {
        let quantity = row.text(Quantity).map(|cell| Numbers::default().integer("quantity", cell));
        let parent = row.under("parent").map(str::parse).transpose();
        items.push(ItemRow {
            sku: row.word(Sku).ok_or("sku is empty")?,
            quantity: quantity.transpose()?,
            parent: parent.map_err(|_| "parent is the number of a product")?,
        });
        Ok(())
    })?;
    reading.errors.into_iter().next().map_or(Ok(items), Err)
}
