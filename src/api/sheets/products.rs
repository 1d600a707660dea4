//! The product sheet: a file with any columns of [`stock`] and of [`skus`].

use crate::columns::{Columns, Field};
use crate::skus::DescriptionRow;
use crate::table::Table;
use crate::{Document, FileOptions, LineError, Reading, skus, stock, wide};

/// The fields of both kinds of file. A person chooses among those up to `Kind`.
pub(crate) const FIELDS: [Field; 22] = [
    Field::Sku,
    Field::Location,
    Field::OnHand,
    Field::Available,
    Field::Name,
    Field::Barcode,
    Field::Picture,
    Field::Cost,
    Field::LowAt,
    Field::Discontinued,
    Field::CountedAt,
    Field::Lot,
    Field::AsExported,
    Field::DetailsAsExported,
    Field::Kind,
    Field::Quantity,
    Field::Id,
    Field::ToLocation,
    Field::Channel,
    Field::Reference,
    Field::Reason,
    Field::OccurredAt,
];

/// The details in a product sheet.
pub struct ProductSheet {
    /// The details of each row.
    pub rows: Vec<DescriptionRow>,
    /// True if [`stock::read`] must read the file too.
    pub has_stock: bool,
}

pub(crate) fn has_details(columns: &Columns) -> bool {
    columns.has(Field::Sku)
        && !stock::has_movements(columns)
        && skus::DETAILS.into_iter().any(|field| columns.has(field))
}

/// Reads the details of products, if the file has any.
pub fn read(
    document: Document<'_>,
    options: FileOptions<'_>,
    reading: &mut Reading,
) -> Result<ProductSheet, LineError> {
    let mut table = Table::open(document, options, &FIELDS, reading)?;
    let columns = &table.columns;
    if !has_details(columns) {
        return Ok(ProductSheet { rows: Vec::new(), has_stock: true });
    }
    let has_stock = columns.has(Field::OnHand)
        || columns.has(Field::Available)
        || !columns.has(Field::Location) && !wide::columns(&table, options).is_empty();
    let rows = skus::descriptions(&mut table, options, has_stock, reading)?;
    if !has_stock {
        table.columns.record_unused(stock::EXPORTED, reading);
    }
    Ok(ProductSheet { rows, has_stock })
}
