//! The plan for a product sheet: its quantities and its details become one change.

use std::collections::HashSet;

use sheets::products::ProductSheet;
use sheets::{FileOptions, Hint, LineError, Reading};
use state::Data;
use state::changes::{ChangeHeader, ChangeKind};

use super::chunks::{Plan, PlannedRows};
use super::names::Locations;
use super::upload::Upload;
use super::{skus, stock};
use context::Problem;
use inventory::stock::details;
use schema::changes::{LocationQuery, StockImportQuery};

pub(super) fn plan(
    data: &Data,
    mut file: Upload,
    location_query: &LocationQuery,
    options: &StockImportQuery,
) -> Result<Plan, Problem> {
    file.is_product_sheet = true;
    let mut reading = Reading::default();
    let is_location = Locations::new(data, location_query, &mut reading)?.matcher();
    let is_known = |sku: &str| data.stock.get(sku).is_some();
    let form =
        FileOptions { is_sku: Some(&is_known), is_location: Some(&is_location), ..file.options() };
    let sheet = sheets::products::read(file.document(), form, &mut reading);
    let ProductSheet { rows, has_stock } = sheet.map_err(|error| file.rejection(&error))?;
    let (valid, mut rows) = (rows.len(), skus::described(data, rows, &mut reading));
    rows.retain_mut(|lined| {
        details::remove_current(data, &mut lined.row);
        details::cells(&lined.row).iter().any(Option::is_some)
    });
    if !has_stock {
        if !options.skip_bad {
            reading.hints.insert(Hint::SkipBad);
            file.check(&mut reading, valid, "; correct them")?;
        }
        let rows = PlannedRows::Skus(ChangeKind::Skus, rows);
        return Ok(Plan { reading, ..Plan::new(rows, file.digest(&ChangeKind::Skus)) });
    }
    let mut plan = stock::plan(data, &file, location_query, options, None)?;
    // A wrong detail, such as a rounded barcode, does not stop a count.
    for LineError { line, reason, .. } in &reading.errors {
        plan.reading.assume(format!("the details of line {line} are left out: {reason}"));
    }
    for note in reading.assumed {
        plan.reading.assume(note);
    }
    let PlannedRows::Levels { rows: levels, .. } = &plan.rows else { return Ok(plan) };
    // A row that the quantities leave out, such as that of a sum, creates no SKU.
    let counted: HashSet<&String> = levels.iter().map(|lined| &lined.row.sku).collect();
    rows.retain(|lined| is_known(&lined.row.sku) || counted.contains(&lined.row.sku));
    let header = ChangeHeader { digest: plan.digest, ..ChangeHeader::default() };
    // The quantities of a repeated file are not set again, but its details may still be missing.
    let is_repeated = data.changes.last_like(&header).is_some_and(|(_, last)| last.is_finished());
    if levels.is_empty() || is_repeated && !rows.is_empty() {
        plan.rows = PlannedRows::Skus(ChangeKind::Skus, rows);
    } else {
        plan.details = rows;
    }
    Ok(plan)
}
