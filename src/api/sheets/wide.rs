//! Levels in a table that has a column for each location.

use crate::columns::Field;
use crate::shops::SHOPIFY;
use crate::stock::{LevelRow, Levels, Sums, check_units};
use crate::table::Table;
use crate::time::Times;
use crate::{FileOptions, LineError, ROWS_MAX, Reading, quoted};

/// A column of units, and the file's name of their location.
pub(crate) struct LocationColumn {
    index: usize,
    location: String,
}

/// The columns whose heading is a location, alone or beside a word for stock: `Berlin`, `Qty (Berlin)`.
pub(crate) fn columns(table: &Table<'_>, options: FileOptions<'_>) -> Vec<LocationColumn> {
    /// Words of the longest heading that is taken apart.
    const WORDS_MAX: usize = 8;
    let Some(is_location) = options.is_location else { return Vec::new() };
    let location = |heading: &String| {
        if is_location(heading) {
            return Some(heading.clone());
        }
        let gaps = heading.match_indices([' ', '_']).take(WORDS_MAX);
        let halves = gaps.map(|(at, _)| heading.split_at(at));
        let mut pairs = halves.flat_map(|(left, right)| [(left, right), (right, left)]);
        let found = pairs.find(|(word, name)| Field::OnHand.is_called(word) && is_location(name));
        found.map(|(_, name)| name.trim_matches([' ', '_', '(', ')', '-', ':']).into())
    };
    let free = table.columns.names.iter().enumerate().filter(|(n, _)| !table.columns.is_used(*n));
    free.filter_map(|(index, heading)| Some(LocationColumn { index, location: location(heading)? }))
        .collect()
}

/// Reads a level from each filled cell of these columns.
pub(crate) fn levels(
    mut table: Table<'_>,
    columns: &[LocationColumn],
    options: FileOptions<'_>,
    reading: &mut Reading,
) -> Result<Levels, LineError> {
    table.columns.settle(&[Field::Sku, Field::CountedAt, Field::Lot], reading)?;
    let indexes: Vec<usize> = columns.iter().map(|column| column.index).collect();
    let (numbers, mut times) = (table.numbers_in(&indexes, reading), Times::new(options.time_zone));
    table.survey(&[Field::CountedAt], |cell| times.see(cell));
    table.columns.assign(Field::Quantity, indexes);
    let names: Vec<String> = columns.iter().map(|column| quoted(&column.location)).collect();
    reading.assume(format!("it has a column for each location: {}", names.join(", ")));
    table.columns.record_unused("", reading);
    let (shop, mut rows, mut sums) = (table.columns.shop, Vec::new(), Sums::new(options));
    table.rows(reading, |row, reading| {
        let filled = columns.iter().filter_map(|column| Some((column, row.at(column.index)?)));
        let cells: Result<Vec<_>, String> = filled
            .filter(|(_, cell)| !cell.eq_ignore_ascii_case("not stocked"))
            .map(|(column, cell)| Ok((&column.location, numbers.integer(&column.location, cell)?)))
            .collect();
        let total = cells
            .as_ref()
            .map(|all| all.iter().map(|(_, units)| *units).reduce(i64::saturating_add));
        let Some(sku) = sums.sku_of(row, total, reading)? else { return Ok(()) };
        let cells = cells?;
        cells.iter().try_for_each(|(name, units)| check_units(name, *units, shop.is_some()))?;
        let counted_at =
            row.text(Field::CountedAt).map(|cell| times.read("counted_at", cell, reading));
        let (line, counted_at) = (row.line, counted_at.transpose()?);
        if cells.is_empty() {
            reading.leave_out(line, "without a quantity, which is not 0");
        } else if cells.len() < columns.len() {
            reading.assume("an empty cell is not 0: its level stays".into());
        }
        reading.unread.extend((cells.len() < columns.len()).then(|| sku.clone()));
        let room = (ROWS_MAX + 1).saturating_sub(rows.len());
        rows.extend(cells.into_iter().take(room).map(|(location, units)| LevelRow {
            line,
            sku: sku.clone(),
            location: Some(location.clone()),
            units,
            counted_at,
            exported: None,
        }));
        Ok(())
    })?;
    if let Some(beyond) = rows.get(ROWS_MAX) {
        return Err(LineError::new(
            beyond.line,
            format!("more than {ROWS_MAX} levels; split the file"),
        ));
    }
    // Shopify's export of available units has this form.
    let is_available = reading.shop == Some(SHOPIFY);
    Ok(Levels { rows, is_available, has_lots: table.columns.has(Field::Lot), ..Levels::default() })
}
