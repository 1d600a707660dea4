//! Files with the names, barcodes, pictures, reorder points and costs of SKUs, and files with the components of kits.

use types::catalogue::Description;
use types::limits::{KIT_UNITS_MAX, QUANTITY_MAX};
use types::text::trimmed;

use crate::columns::Field::{
    self, Barcode, Component, Cost, DetailsAsExported, Discontinued, Kit, LowAt, Name, Picture,
    Quantity, Sku,
};
use crate::columns::{is_among, key};
use crate::stock::Sums;
use crate::table::{Row, Table};
use crate::{Document, FileOptions, LineError, Reading, name, quoted};

pub(crate) const FIELDS: [Field; 8] =
    [Sku, Name, Barcode, Picture, LowAt, Cost, Discontinued, DetailsAsExported];
pub(crate) const DETAILS: [Field; 6] = [Name, Barcode, Picture, LowAt, Cost, Discontinued];
pub(crate) const KIT_FIELDS: [Field; 3] = [Kit, Component, Quantity];

/// The texts of a SKU.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescriptionRow {
    /// The line number in the file.
    pub line: u64,
    /// The SKU. It may have spaces around it.
    pub sku: String,
    /// Its texts. An empty cell says nothing.
    pub description: Description,
    /// Its reorder point.
    pub low_at: Option<i64>,
    /// Its unit cost, in ten-thousandths.
    pub cost: Option<i64>,
    /// True if it is never reordered.
    pub is_discontinued: Option<bool>,
    /// The meaning of its name.
    pub name_role: NameRole,
    /// The cell `details_as_exported` of our own export.
    pub as_exported: Option<String>,
}

/// The reason why a file has names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NameRole {
    /// A person chose the column, or it is that of our own export.
    Chosen,
    /// The heading says so, or the file has only texts.
    Found,
    /// They only help to read the file, such as the titles in a shop's export or in a list of costs.
    Label,
}

/// A component of a kit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ComponentRow {
    /// The line number in the file.
    pub line: u64,
    pub kit: String,
    pub component: String,
    /// Its units in one kit.
    pub quantity: i64,
}

/// Reads the texts of SKUs.
pub fn read(
    document: Document<'_>,
    options: FileOptions<'_>,
    reading: &mut Reading,
) -> Result<Vec<DescriptionRow>, LineError> {
    let mut table = Table::open(document, options, &FIELDS, reading)?;
    let columns = &table.columns;
    if !columns.has(Sku) || !DETAILS.into_iter().any(|field| columns.has(field)) {
        let reason =
            "the header needs sku, and one of name, barcode, picture, reorder_point and cost";
        return Err(columns.lacking(reason, "sku=Item,name=Text"));
    }
    let rows = descriptions(&mut table, options, false, reading)?;
    table.columns.record_unused("", reading);
    Ok(rows)
}

/// Reads yes as 1, and no as 0.
fn yes_or_no(cell: &str) -> Result<i64, String> {
    match key(cell).as_str() {
        word if is_among(word, "yes y true 1 x") => Ok(1),
        word if is_among(word, "no n false 0") => Ok(0),
        _ => Err(format!("discontinued: {} is neither yes nor no", quoted(cell))),
    }
}

/// The row's cost, or else its reorder point: the number that a totals row would add up.
fn summed(row: &Row<'_>) -> Option<i64> {
    let field = if row.columns.has(Cost) { Cost } else { LowAt };
    crate::number::money(field.name(), row.text(field)?).ok()
}

/// Reads the rows of a table that has details. With `has_stock`, it has quantities too.
pub(crate) fn descriptions(
    table: &mut Table<'_>,
    options: FileOptions<'_>,
    has_stock: bool,
    reading: &mut Reading,
) -> Result<Vec<DescriptionRow>, LineError> {
    let columns = &mut table.columns;
    columns.settle(&FIELDS, reading)?;
    let has_numbers = has_stock || columns.has(Cost) || columns.has(LowAt);
    let name_role = if columns.is_named(Name) || columns.has(DetailsAsExported) {
        NameRole::Chosen
    } else if columns.shop.is_some() || has_numbers && columns.of(Name) != columns.keyed("name") {
        NameRole::Label
    } else {
        NameRole::Found
    };
    // A number that nobody asked for does not stop an import of texts.
    let has_texts = [Name, Barcode, Picture].into_iter().any(|field| columns.has(field));
    let needed: Vec<Field> = [LowAt, Cost, Discontinued]
        .into_iter()
        .filter(|field| !has_texts || columns.is_named(*field))
        .collect();
    let (numbers, mut rows) = (table.numbers(&[LowAt], reading), Vec::new());
    let mut sums = Sums::new(options);
    table.rows(reading, |row, reading| {
        let Some(sku) = row.sku()? else {
            reading.leave_out(row.line, "without a SKU");
            return Ok(());
        };
        // If the file has quantities, those identify the totals rows instead.
        if has_numbers && !has_stock && sums.sku_of(row, Ok(summed(row)), reading)?.is_none() {
            return Ok(());
        }
        let barcode = row.word(Barcode);
        barcode.as_deref().map(|cell| name::check("barcode", cell)).transpose()?;
        let barcode = barcode.map(|cell| name::without_decimals(&cell).unwrap_or(&cell).into());
        // WooCommerce lists all pictures of a product in one cell.
        let picture = row.text(Picture).and_then(|all| all.split(", ").next()).map(Into::into);
        let description = Description { name: row.word(Name), barcode, picture };
        description.check()?;
        let mut number =
            |field, read: &dyn Fn(&str) -> Result<i64, String>| match row.text(field).map(read) {
                Some(Err(reason)) if !needed.contains(&field) => {
                    reading.assume(format!("a cell of line {} is left out: {reason}", row.line));
                    Ok(None)
                }
                read => read.transpose(),
            };
        let low_at = number(LowAt, &|cell| match numbers.integer("reorder_point", cell)? {
            units @ 0..=QUANTITY_MAX => Ok(units),
            _ => Err(format!("reorder_point: between 0 and {QUANTITY_MAX}")),
        })?;
        let cost = number(Cost, &|cell| crate::number::money("cost", cell))?;
        let is_discontinued = number(Discontinued, &yes_or_no)?.map(|answer| answer == 1);
        let as_exported = row.text(DetailsAsExported).map(String::from);
        rows.push(DescriptionRow {
            line: row.line,
            sku,
            description,
            low_at,
            cost,
            is_discontinued,
            name_role,
            as_exported,
        });
        Ok(())
    })?;
    Ok(rows)
}

/// Reads the components of kits.
pub fn read_kits(
    document: Document<'_>,
    options: FileOptions<'_>,
    reading: &mut Reading,
) -> Result<Vec<ComponentRow>, LineError> {
    let mut table = Table::open(document, options, &KIT_FIELDS, reading)?;
    let columns = &mut table.columns;
    if !KIT_FIELDS.into_iter().all(|field| columns.has(field)) {
        let reason = "a file of bundles needs the columns bundle, component and quantity";
        return Err(columns.lacking(reason, "kit=Set,component=Item,quantity=Units"));
    }
    columns.settle(&KIT_FIELDS, reading)?;
    columns.record_unused("", reading);
    let (numbers, mut rows) = (table.numbers(&[Quantity], reading), Vec::new());
    table.rows(reading, |row, _| {
        let sku = |field: Field| -> Result<String, String> {
            let cell = row.exact(field).ok_or_else(|| format!("{} is empty", field.name()))?;
            if row.text(field) == Some(trimmed(cell)) {
                name::check(field.name(), trimmed(cell))?;
            }
            Ok(cell.into())
        };
        let (kit, component) = (sku(Kit)?, sku(Component)?);
        let quantity =
            numbers.integer("quantity", row.text(Quantity).ok_or("quantity is empty")?)?;
        if !(1..=KIT_UNITS_MAX).contains(&quantity) {
            return Err(format!("quantity: between 1 and {KIT_UNITS_MAX}"));
        }
        rows.push(ComponentRow { line: row.line, kit, component, quantity });
        Ok(())
    })?;
    Ok(rows)
}
