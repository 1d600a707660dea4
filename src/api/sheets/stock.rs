//! Files of levels, and files of movements. The header says which.

use jiff::Timestamp;
use types::limits::QUANTITY_MAX;

use crate::columns::Field::{
    self, AsExported, Available, CountedAt, Location, OccurredAt, OnHand, Quantity, Sku,
};
use crate::columns::{Columns, QUANTITY, is_among, key};
use crate::exported::{ExportedLevel, ExportedRow};
use crate::number::Numbers;
use crate::shops::{NEW_COUNT, ODOO};
use crate::table::{Row, Table};
use crate::time::Times;
use crate::{Document, FileOptions, Hint, LineError, Reading, products, quoted, skus, wide};

/// The columns of an export of levels.
pub const LEVEL_COLUMNS: [&str; 15] = [
    "sku",
    "location",
    "on_hand",
    "committed",
    "reserved",
    "escrowed",
    "incoming",
    "available",
    "as_exported",
    "name",
    "barcode",
    "cost",
    "reorder_point",
    "discontinued",
    "details_as_exported",
];
pub(crate) const MOVEMENT_FIELDS: [Field; 10] = [
    Field::Id,
    Field::Kind,
    Sku,
    Quantity,
    Location,
    Field::ToLocation,
    Field::Channel,
    Field::Reference,
    Field::Reason,
    OccurredAt,
];
/// The fields of levels come first, up to `Kind`, which tells movements from them.
pub(crate) const FIELDS: [Field; 15] = [
    Sku,
    Location,
    OnHand,
    Available,
    CountedAt,
    Field::Lot,
    AsExported,
    Field::Kind,
    Quantity,
    Field::Id,
    Field::ToLocation,
    Field::Channel,
    Field::Reference,
    Field::Reason,
    OccurredAt,
];
/// Further columns of exports, as keys.
pub(crate) const EXPORTED: &str = "committed reserved escrowed incoming available index time delivery kit onhand hash bookedby asexported detailsasexported";
/// Headings of a file of goods that arrive.
const OF_RECEIPT: &str = "ordered qtyordered orderedqty received qtyreceived receivedqty arrived po ponumber purchaseorder";
/// The words with which a row of sums begins.
const SUMS: &str = "total totals totale subtotal grandtotal sum summe gesamt gesamtsumme zwischensumme somme totaal";

pub enum StockRows {
    /// Counted quantities.
    Levels(Levels),
    Movements(Vec<MovementRow>),
}

#[derive(Default)]
pub struct Levels {
    pub rows: Vec<LevelRow>,
    /// True if the quantities lack the units that are sold and not shipped.
    pub is_available: bool,
    /// True if several rows are the lots or shelves of one level.
    pub has_lots: bool,
    /// True if a location with a `/` lies inside the one before it.
    pub has_paths: bool,
}

/// The quantity of a SKU.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LevelRow {
    /// The line number in the file.
    pub line: u64,
    /// The SKU. It may have spaces around it.
    pub sku: String,
    /// The location, as the file calls it.
    pub location: Option<String>,
    /// The units. Only an export has fewer than 0.
    pub units: i64,
    /// When they were counted.
    pub counted_at: Option<u64>,
    /// Set for a row of our own export.
    pub exported: Option<Box<ExportedRow>>,
}

/// A movement, with the fields that a request has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MovementRow {
    pub line: u64,
    pub id: Option<String>,
    pub kind: String,
    pub sku: String,
    pub quantity: i64,
    pub location: Option<String>,
    pub to_location: Option<String>,
    pub channel: Option<String>,
    pub reference: Option<String>,
    pub reason: Option<String>,
    /// In RFC 3339.
    pub occurred_at: Option<String>,
}

/// Reads a file of levels or of movements.
pub fn read(
    document: Document<'_>,
    options: FileOptions<'_>,
    reading: &mut Reading,
) -> Result<StockRows, LineError> {
    let fields: &'static [Field] =
        if options.is_product_sheet { &products::FIELDS } else { &FIELDS };
    let mut table = Table::open(document, options, fields, reading)?;
    if products::has_details(&table.columns) {
        table.columns.read_elsewhere(&skus::DETAILS);
    }
    let columns = &table.columns;
    let has_level = columns.has(OnHand) || columns.has(Available);
    if has_movements(columns) {
        if !columns.has(Sku) || !columns.has(Quantity) {
            let reason = "movements need the columns kind, sku and quantity";
            return Err(columns.lacking(reason, "sku=Item,quantity=Units"));
        }
        table.columns.settle(&MOVEMENT_FIELDS, reading)?;
        table.columns.record_unused(EXPORTED, reading);
        return movements(&table, options, reading).map(StockRows::Movements);
    }
    if !has_level && columns.has(Sku) && !columns.has(Location) {
        let places = wide::columns(&table, options);
        if !places.is_empty() {
            if looks_like_receipt(columns) {
                return Err(columns.header_error(
                    "these may be goods that arrive. Receive them for one location at a time, or delete the \
                     purchase order's columns if this is all that is on hand",
                ));
            }
            return wide::levels(table, &places, options, reading).map(StockRows::Levels);
        }
    }
    if !has_level || !columns.has(Sku) && columns.shop.is_none() {
        let reason = "levels need the columns sku and on_hand, movements kind, sku and quantity";
        return Err(columns.lacking(reason, "sku=Item,on_hand=Units"));
    }
    check_is_no_receipt(columns)?;
    let is_available =
        !columns.has(OnHand) || columns.is_named(Available) && !columns.is_named(OnHand);
    let quantity = if is_available { Available } else { OnHand };
    let mut fields = vec![Sku, Location, quantity, CountedAt, Field::Lot];
    // A column that a person has chosen is a count of its own.
    if columns.has(AsExported) && columns.of(quantity) == columns.keyed(&key(quantity.name())) {
        fields.extend([AsExported, Available]);
    }
    table.columns.settle(&fields, reading)?;
    table.columns.record_unused(EXPORTED, reading);
    levels(&table, quantity, options, reading).map(StockRows::Levels)
}

pub(crate) fn has_movements(columns: &Columns) -> bool {
    let has_level = columns.has(OnHand) || columns.has(Available);
    columns.has(Field::Kind) && columns.shop.is_none() && (columns.has(Quantity) || !has_level)
}

fn looks_like_receipt(columns: &Columns) -> bool {
    columns.shop.is_none() && (columns.has(Field::Reference) || columns.keyed(OF_RECEIPT).is_some())
}

/// Rejects a file that may be a purchase order. Setting the levels to its quantities would lose the existing stock.
fn check_is_no_receipt(columns: &Columns) -> Result<(), LineError> {
    let is_bare = columns.of(OnHand) == columns.keyed(QUANTITY) && !columns.is_named(OnHand);
    if is_bare && columns.has(OnHand) && looks_like_receipt(columns) {
        return Err(columns.header_error(
            "the quantity may be of goods that arrive, or all that is on hand. Receive the file for the first, \
             and name the column for the second").with(Hint::Columns("on_hand=Qty".into())));
    }
    Ok(())
}

/// Tells rows of sums and remarks from those of SKUs.
pub(crate) struct Sums<'a> {
    options: FileOptions<'a>,
    /// The units of all rows so far, and of those since the last sum.
    all: i64,
    part: i64,
}

impl<'a> Sums<'a> {
    pub(crate) const fn new(options: FileOptions<'a>) -> Self {
        Self { options, all: 0, part: 0 }
    }

    /// The SKU of a row with these units; `None` if the row is left out.
    pub(crate) fn sku_of(
        &mut self,
        row: &Row<'_>,
        units: Result<Option<i64>, &String>,
        reading: &mut Reading,
    ) -> Result<Option<String>, String> {
        let (sku, known_units) = (row.sku()?, units.ok().flatten());
        let is_word = |cell: &str| is_among(&key(cell), SUMS);
        let is_sum = known_units.is_some_and(|units| units == self.all || units == self.part);
        let begins_as_sum = |cell: &str| cell.split([' ', ':']).next().is_some_and(is_word);
        let names_sum =
            |cell: &str| begins_as_sum(cell) || cell.rsplit(' ').next().is_some_and(is_word);
        // In an export of a ledger, each row that nobody has added is a SKU. So is each movement.
        let is_added = row.columns.has(AsExported) && row.text(AsExported).is_none();
        let is_sku = |sku| {
            row.columns.are_ours() && !is_added
                || row.text(Field::Kind).is_some()
                || self.options.is_sku.is_some_and(|is_sku| is_sku(sku))
        };
        let what = match &sku {
            Some(sku) if !(is_word(sku) || is_sum && names_sum(sku)) || is_sku(sku) => None,
            Some(_) => Some("of sums"),
            None if is_sum && self.all != 0 || row.filled().any(begins_as_sum) => Some("of sums"),
            None if row.columns.shop.is_some() || units == Ok(None) => Some("without a SKU"),
            None => return Err("sku: nothing stands here".into()),
        };
        if let Some(what) = what {
            self.part = 0;
            reading.leave_out(row.line, what);
            return Ok(None);
        }
        let more = known_units.unwrap_or(0);
        (self.all, self.part) = (self.all.saturating_add(more), self.part.saturating_add(more));
        Ok(sku)
    }
}

fn levels(
    table: &Table<'_>,
    quantity: Field,
    options: FileOptions<'_>,
    reading: &mut Reading,
) -> Result<Levels, LineError> {
    let (numbers, mut times) =
        (table.numbers(&[OnHand, Available], reading), Times::new(options.time_zone));
    table.survey(&[CountedAt], |cell| times.see(cell));
    let (shop, name) = (table.columns.shop, quantity.name());
    let (mut rows, mut sums) = (Vec::new(), Sums::new(options));
    table.rows(reading, |row, reading| {
        if let Some(what) = shop.and_then(|shop| (shop.is_no_stock)(row)) {
            reading.leave_out(row.line, what);
            return Ok(());
        }
        let new = if shop.is_some() && !row.columns.is_named(quantity) {
            row.under(NEW_COUNT)
        } else {
            None
        };
        let units = new.or(row.text(quantity)).map(|cell| numbers.integer(name, cell)).transpose();
        let Some(sku) = sums.sku_of(row, units.as_ref().copied(), reading)? else { return Ok(()) };
        let Some(units) = units? else {
            reading.leave_out(row.line, "without a quantity, which is not 0");
            reading.unread.push(sku);
            return Ok(());
        };
        let exported = exported(row, numbers)?;
        check_units(name, units, shop.is_some() || exported.is_some())?;
        let counted_at = row.text(CountedAt).map(|cell| times.read("counted_at", cell, reading));
        let (line, location, counted_at) = (row.line, row.word(Location), counted_at.transpose()?);
        rows.push(LevelRow { line, sku, location, units, counted_at, exported });
        Ok(())
    })?;
    let has_paths = reading.shop == Some(ODOO);
    let has_lots = has_paths || table.columns.has(Field::Lot);
    Ok(Levels { rows, is_available: quantity == Available, has_lots, has_paths })
}

/// Refuses units that cannot be counted.
pub fn check_units(name: &str, units: i64, may_be_negative: bool) -> Result<(), String> {
    if units < 0 && !may_be_negative {
        Err(format!("{name}: nothing below zero can be counted; import 0, or an adjustment"))
    } else if units.unsigned_abs() > QUANTITY_MAX.unsigned_abs() {
        Err(format!("{name}: {QUANTITY_MAX} at the most"))
    } else {
        Ok(())
    }
}

fn exported(row: &Row<'_>, numbers: Numbers) -> Result<Option<Box<ExportedRow>>, String> {
    let Some(cell) = row.text(AsExported) else { return Ok(None) };
    let original = ExportedLevel::parse(cell).ok_or_else(|| {
        format!(
            "as_exported: {} was changed; empty the cell to set this level anyway",
            quoted(cell)
        )
    })?;
    let edited = |field: Field, before: i64| {
        let units = row.text(field).map(|cell| numbers.integer(field.name(), cell)).transpose();
        units.map(|units| units.filter(|units| *units != before))
    };
    let (on_hand, available) =
        (edited(OnHand, original.on_hand)?, edited(Available, original.available)?);
    Ok(Some(Box::new(ExportedRow { original, on_hand, available })))
}

fn movements(
    table: &Table<'_>,
    options: FileOptions<'_>,
    reading: &mut Reading,
) -> Result<Vec<MovementRow>, LineError> {
    let (numbers, mut times) = (table.numbers(&[Quantity], reading), Times::new(options.time_zone));
    table.survey(&[OccurredAt], |cell| times.see(cell));
    let (mut rows, mut sums) = (Vec::new(), Sums::new(options));
    table.rows(reading, |row, reading| {
        let units = row.text(Quantity).map(|cell| numbers.integer("quantity", cell)).transpose();
        let kind = row.text(Field::Kind).map(str::to_lowercase);
        if row.filled().count() == 1 && units == Ok(None) {
            reading.leave_out(row.line, "with a remark only");
            return Ok(());
        }
        let Some(sku) = sums.sku_of(row, units.as_ref().copied(), reading)? else { return Ok(()) };
        let kind = kind.ok_or("kind: nothing stands here")?.replace("fulfillment", "fulfilment");
        if is_among(&kind, "hold release grant surrender") {
            reading.leave_out(row.line, "of reservations and escrow");
            return Ok(());
        }
        let quantity = units?.ok_or("quantity: nothing stands here")?;
        // An exported movement without a time of its own happened when it was committed.
        let time = row.text(OccurredAt).or(row.under("time"));
        // The id of a movement stands for its content, so a time that needs no change keeps its form.
        let mut exact = |cell: &str| -> Result<String, String> {
            let ms = i64::try_from(times.read("occurred_at", cell, reading)?).unwrap_or(0);
            let written = Timestamp::from_millisecond(ms).unwrap_or_default().to_string();
            Ok(if cell.parse::<Timestamp>().is_ok() { cell.into() } else { written })
        };
        let text = |field| row.exact(field).map(String::from);
        rows.push(MovementRow {
            line: row.line,
            id: text(Field::Id),
            kind,
            sku,
            quantity,
            location: row.word(Location),
            to_location: row.word(Field::ToLocation),
            channel: row.word(Field::Channel),
            reference: text(Field::Reference),
            reason: text(Field::Reason),
            occurred_at: time.map(&mut exact).transpose()?,
        });
        Ok(())
    })?;
    Ok(rows)
}
