//! The details of a product as the cells of a sheet.
//!
//! An export has a fingerprint of each filled cell. An import skips the cells that still match, so an old sheet takes back
//! no later edit.

use sha2::{Digest as _, Sha256};
use sheets::money_text;
use state::Data;
use state::changes::SkuRow;
use state::links::names::{composed, trimmed};

/// The names of the details, in the order of [`cells`].
pub(crate) const FIELDS: [&str; 6] =
    ["name", "barcode", "picture", "cost", "reorder_point", "discontinued"];

/// The details that a SKU has now.
pub(crate) fn current(data: &Data, sku: &str) -> SkuRow {
    let stock = data.stock.get(sku);
    let margins = stock.map(|stock| stock.margins.get()).unwrap_or_default();
    SkuRow {
        description: data.description(sku),
        low_at: margins.low_at,
        cost: margins.unit_cost(),
        is_discontinued: Some(stock.is_some_and(|stock| stock.status.is_discontinued)),
        ..SkuRow::default()
    }
}

/// The details of a row as texts.
pub fn cells(row: &SkuRow) -> [Option<String>; 6] {
    [
        row.description.name.clone(),
        row.description.barcode.clone(),
        row.description.picture.clone(),
        row.cost.map(money_text),
        row.low_at.map(|units| units.to_string()),
        row.is_discontinued.map(|is| String::from(if is { "yes" } else { "no" })),
    ]
}

/// The checksum of a row of this cluster's export. A row of another cluster, or one that was copied for another level,
/// does not match it.
pub fn checksum(data: &Data, sku: &str, location: &str) -> u32 {
    let cluster = Sha256::new().chain_update(data.identity.id.unwrap_or_default());
    let hash = cluster
        .chain_update(&*composed(trimmed(sku)))
        .chain_update([0])
        .chain_update(location)
        .finalize();
    hash.first_chunk().copied().map_or(0, u32::from_le_bytes)
}

fn fingerprint(data: &Data, sku: &str, field: &str, cell: &str) -> String {
    format!("#{:08x}", checksum(data, sku, &format!("{field}={}", cell.trim())))
}

/// The cell `details_as_exported` for the exported cells of a SKU.
pub(crate) fn fingerprints(data: &Data, sku: &str, cells: &[Option<String>; 6]) -> String {
    let all = FIELDS.into_iter().zip(cells);
    all.filter_map(|(field, cell)| Some(fingerprint(data, sku, field, cell.as_ref()?))).collect()
}

/// Removes the details for whose field and cell `is_known` returns true.
fn remove(row: &mut SkuRow, is_known: impl Fn(&str, &str) -> bool) {
    let mut all = FIELDS.into_iter().zip(cells(row));
    let [name, barcode, picture, cost, low_at, status]: [bool; 6] = std::array::from_fn(|_| {
        all.next().is_some_and(|(field, cell)| cell.is_some_and(|cell| is_known(field, &cell)))
    });
    row.description.name.take_if(|_| name);
    row.description.barcode.take_if(|_| barcode);
    row.description.picture.take_if(|_| picture);
    row.cost.take_if(|_| cost);
    row.low_at.take_if(|_| low_at);
    row.is_discontinued.take_if(|_| status);
}

/// Removes the details that were not edited since their export. `sku` is the name in the file.
pub fn remove_exported(data: &Data, row: &mut SkuRow, sku: &str, as_exported: &str) {
    remove(row, |field, cell| as_exported.contains(&fingerprint(data, sku, field, cell)));
}

/// Removes the details that the SKU has already, so that they keep following their shop.
pub fn remove_current(data: &Data, row: &mut SkuRow) {
    let now = cells(&current(data, &row.sku));
    remove(row, |field, cell| {
        FIELDS
            .into_iter()
            .zip(&now)
            .any(|(name, now)| name == field && now.as_deref() == Some(cell))
    });
}

/// Adds the details of another row of the same SKU. Returns the first field on which they disagree instead.
pub fn merge(row: &mut SkuRow, other: SkuRow) -> Result<(), &'static str> {
    for ((field, one), another) in FIELDS.into_iter().zip(cells(row)).zip(cells(&other)) {
        if one.is_some() && another.is_some() && one != another {
            return Err(field);
        }
    }
    let texts = &mut row.description;
    texts.name = texts.name.take().or(other.description.name);
    texts.barcode = texts.barcode.take().or(other.description.barcode);
    texts.picture = texts.picture.take().or(other.description.picture);
    row.cost = row.cost.or(other.cost);
    row.low_at = row.low_at.or(other.low_at);
    row.is_discontinued = row.is_discontinued.or(other.is_discontinued);
    Ok(())
}
