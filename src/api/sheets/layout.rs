//! The headings and first rows of a file, so that a person can choose its columns.

use crate::columns::Field;
use crate::table::Table;
use crate::{Document, FileOptions, LineError, listings, products, receipt, skus, stock};

/// Rows and columns of a layout, and the characters of a cell.
const ROWS_MAX: usize = 3;
const COLUMNS_MAX: usize = 100;
const CELL_LEN_MAX: usize = 60;

#[derive(Clone, Copy)]
pub enum FileKind {
    /// Levels or movements.
    Stock,
    /// Goods that are ordered, or have arrived.
    Receipt,
    /// A mapping.
    Listings,
    /// Names, barcodes and pictures.
    Skus,
    /// Components of kits.
    Kits,
    /// Stock, details of SKUs, or both.
    Products,
}

/// The beginning of a table.
#[derive(Debug, PartialEq, Eq)]
pub struct Layout {
    /// True if a row was recognised as the header. Otherwise the headings are a guess.
    pub has_header: bool,
    /// The first headings.
    pub headings: Vec<String>,
    /// The first rows, with long cells cut.
    pub rows: Vec<Vec<String>>,
    /// The fields of the kind of file.
    pub fields: Vec<FieldColumn>,
}

/// A field, and the heading of its column.
#[derive(Debug, PartialEq, Eq)]
pub struct FieldColumn {
    /// Its name in [`FileOptions::columns`].
    pub field: &'static str,
    /// `None` if it has no column.
    pub heading: Option<String>,
}

/// Finds the table in a document, even if it lacks columns.
pub fn read(
    document: Document<'_>,
    options: FileOptions<'_>,
    kind: FileKind,
) -> Result<Layout, LineError> {
    let all: &'static [Field] = match kind {
        FileKind::Stock => &stock::FIELDS,
        FileKind::Receipt => &receipt::FIELDS,
        FileKind::Listings => &listings::FIELDS,
        FileKind::Skus => &skus::FIELDS,
        FileKind::Kits => &skus::KIT_FIELDS,
        FileKind::Products => &products::FIELDS,
    };
    let table = Table::find(document, options, all)?;
    let columns = &table.columns;
    let fields = match kind {
        FileKind::Stock | FileKind::Products if columns.has(Field::Kind) => &stock::MOVEMENT_FIELDS,
        FileKind::Stock | FileKind::Products => {
            all.split_inclusive(|field| *field == Field::Kind).next().unwrap_or(all)
        }
        _ => all,
    };
    let headings: Vec<String> = columns.names.iter().take(COLUMNS_MAX).cloned().collect();
    let field = |field: &Field| FieldColumn {
        field: field.name(),
        heading: columns.of(*field).and_then(|column| columns.names.get(column)).cloned(),
    };
    let cut = |row: csv::StringRecord| {
        let cell =
            |column| row.get(column).unwrap_or_default().chars().take(CELL_LEN_MAX).collect();
        (0..headings.len()).map(cell).collect()
    };
    Ok(Layout {
        has_header: columns.is_header(),
        rows: table.first_rows(ROWS_MAX).into_iter().map(cut).collect(),
        fields: fields.iter().map(field).collect(),
        headings,
    })
}
