//! Files of goods that are ordered, or have arrived.

use types::limits::QUANTITY_MAX;

use crate::columns::Field::{self, Arrived, Expected, Location, Reference, Sku};
use crate::columns::{QUANTITY, key};
use crate::stock::Sums;
use crate::table::Table;
use crate::{Document, FileOptions, Hint, LineError, Reading, quoted};

pub(crate) const FIELDS: [Field; 6] = [Sku, Location, Expected, Arrived, Reference, Field::Kind];

/// A line of a purchase order. It has at least one quantity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReceiptRow {
    /// The line number in the file.
    pub line: u64,
    /// The SKU. It may have spaces around it.
    pub sku: String,
    /// The location, as the file calls it.
    pub location: Option<String>,
    /// The units that were ordered.
    pub expected: Option<i64>,
    /// The units that have arrived.
    pub arrived: Option<i64>,
}

/// Reads the goods of a reference.
pub fn read(
    document: Document<'_>,
    options: FileOptions<'_>,
    reference: &str,
    reading: &mut Reading,
) -> Result<Vec<ReceiptRow>, LineError> {
    let mut table = Table::open(document, options, &FIELDS, reading)?;
    let columns = &mut table.columns;
    if !columns.has(Sku) || !columns.has(Arrived) && !columns.has(Expected) {
        let reason = "a receipt needs the columns sku and arrived, or sku and expected";
        return Err(columns.lacking(reason, "sku=Item,arrived=Units"));
    }
    // Beside the received units, a plain quantity is the ordered one.
    let ordered =
        columns.keyed(QUANTITY).filter(|n| !columns.has(Expected) && !columns.is_used(*n));
    let ordered = if columns.is_named(Arrived) { None } else { ordered };
    columns.settle(&FIELDS, reading)?;
    columns.record_unused(if ordered.is_some() { QUANTITY } else { "" }, reading);
    let numbers = table.numbers(&[Expected, Arrived], reading);
    let (mut rows, mut sums) = (Vec::new(), Sums::new(options));
    table.rows(reading, |row, reading| {
        let units = |field: Field, cell: Option<&str>| -> Result<Option<i64>, String> {
            let units = cell.map(|cell| numbers.integer(field.name(), cell)).transpose()?;
            match units.filter(|units| !(0..=QUANTITY_MAX).contains(units)) {
                Some(_) => Err(format!("{}: between 0 and {QUANTITY_MAX}", field.name())),
                None => Ok(units),
            }
        };
        let expected = units(Expected, row.text(Expected).or(ordered.and_then(|n| row.at(n))));
        let arrived = units(Arrived, row.text(Arrived));
        let summed = if row.columns.has(Arrived) { &arrived } else { &expected };
        let Some(sku) = sums.sku_of(row, summed.as_ref().copied(), reading)? else { return Ok(()) };
        if let Some(kind) = row.text(Field::Kind).filter(|kind| key(kind) != "receipt") {
            return Err(format!(
                "kind: {} is no receipt; import such a file as a stock import",
                quoted(kind)
            ));
        }
        if let Some(other) = row.word(Reference).filter(|other| key(other) != key(reference)) {
            reading.hints.insert(Hint::Columns("reference=".into()));
            return Err(format!(
                "reference: {} is not {}. If the column means something else, leave it out",
                quoted(&other),
                quoted(reference)
            ));
        }
        match (expected?, arrived?) {
            (None, None) => {
                reading.leave_out(row.line, "without a quantity, which is not 0");
                reading.unread.push(sku);
            }
            (expected, arrived) => {
                rows.push(ReceiptRow {
                    line: row.line,
                    sku,
                    location: row.word(Location),
                    expected,
                    arrived,
                });
            }
        }
        Ok(())
    })?;
    Ok(rows)
}
