//! The export of levels, each with the details of its product.

use std::io;

use serde::Serialize;
use sheets::exported::ExportedLevel;
use sheets::stock::LEVEL_COLUMNS;
use state::Data;
use state::ledger::Level;
use state::skus::{SkuPosition, SkuSearch};

use super::ExportChunks;
use super::rows::{Cell, RowWriter};
use crate::stock::{check_lengths, details, is_excused, search, takes};
use context::{AdminApi, Problem};
use schema::export::{ExportFilters, ExportFormat, ExportKind, ExportQuery};
use schema::stock::{SkuFilters, StockCondition};

/// The number of columns of levels in `plain-csv`. Programs may rely on it.
const PLAIN_COLUMNS: usize = 8;

/// The quantities of one SKU at one location.
#[derive(Serialize)]
struct Quantities {
    on_hand: i64,
    committed: i64,
    reserved: i64,
    escrowed: i64,
    incoming: i64,
    available: i64,
    as_exported: String,
}

impl Quantities {
    fn new(level: &Level, at: u64, checksum: u32) -> Self {
        let Level { on_hand, committed, reserved, escrowed, .. } = *level;
        let (incoming, available) = (level.incoming(), level.available());
        let as_exported = ExportedLevel { on_hand, available, at, checksum }.to_string();
        Self { on_hand, committed, reserved, escrowed, incoming, available, as_exported }
    }
}

#[derive(Serialize)]
struct LevelRow<'a> {
    sku: &'a str,
    location: String,
    #[serde(flatten)]
    quantities: Option<Quantities>,
    name: Option<String>,
    barcode: Option<String>,
    cost: Option<String>,
    reorder_point: Option<i64>,
    discontinued: Option<String>,
    details_as_exported: String,
}

impl<'a> LevelRow<'a> {
    /// The row of a product, without quantities.
    fn new(data: &Data, sku: &'a str, location: &str) -> Self {
        let mut product = details::current(data, sku);
        product.description.picture = None;
        product.is_discontinued.take_if(|is| !*is);
        let cells = details::cells(&product);
        let details_as_exported = details::fingerprints(data, sku, &cells);
        let [name, barcode, _, cost, _, discontinued] = cells;
        Self {
            sku,
            location: location.into(),
            quantities: None,
            name,
            barcode,
            cost,
            reorder_point: product.low_at,
            discontinued,
            details_as_exported,
        }
    }

    /// Its first cells, in the order of [`LEVEL_COLUMNS`].
    fn cells(&self, columns: usize) -> Vec<Cell<'_>> {
        let number = |units: i64| Cell::Number(units.into());
        let mut cells = vec![Cell::Name(self.sku), Cell::Name(&self.location)];
        if let Some(all) = &self.quantities {
            let units = [
                all.on_hand,
                all.committed,
                all.reserved,
                all.escrowed,
                all.incoming,
                all.available,
            ];
            cells.extend(units.map(number));
            cells.push(Cell::Own(&all.as_exported));
        }
        cells.resize(PLAIN_COLUMNS + 1, Cell::Own(""));
        cells.extend([
            Cell::Name(self.name.as_deref().unwrap_or_default()),
            Cell::Name(self.barcode.as_deref().unwrap_or_default()),
            self.cost.as_deref().map_or(Cell::Own(""), Cell::Decimal),
            self.reorder_point.map_or(Cell::Own(""), number),
            Cell::Own(self.discontinued.as_deref().unwrap_or_default()),
            Cell::Own(&self.details_as_exported),
        ]);
        cells.truncate(columns);
        cells
    }
}

/// A checked request for levels or products.
pub(super) struct LevelExport {
    admin: AdminApi,
    format: ExportFormat,
    is_of_products: bool,
    filters: SkuFilters,
    only: Option<StockCondition>,
}

impl LevelExport {
    pub(super) fn new(
        admin: &AdminApi,
        request: ExportQuery,
        filters: ExportFilters,
    ) -> Result<Self, Problem> {
        let ExportFilters { search, location, only, archived } = filters;
        let filters = SkuFilters { location, only, search, archived, ..SkuFilters::default() };
        check_lengths(&filters)?;
        let only = search::condition(&filters)?;
        let is_of_products = matches!(request.what, ExportKind::Products);
        Ok(Self { admin: admin.clone(), format: request.format, is_of_products, filters, only })
    }

    /// The SKUs that match the filters, sorted.
    fn skus(&self, data: &Data) -> Vec<SkuPosition> {
        let filters = &self.filters;
        let all = SkuSearch {
            text: filters.search.as_deref().unwrap_or_default(),
            with_archived: filters.archived
                || !self.is_of_products
                || self.only.is_some_and(crate::stock::search::includes_archived),
            limit: usize::MAX,
            ..SkuSearch::default()
        };
        data.search(&all, |sku| {
            self.only.is_none_or(|only| search::holds(only, data, sku))
                && takes(filters, data, sku)
                && !is_excused(&self.admin, filters, data, sku)
        })
    }

    pub(super) fn write(&self, data: &Data, out: &mut ExportChunks) -> io::Result<()> {
        let is_plain = matches!(self.format, ExportFormat::PlainCsv) && !self.is_of_products;
        let all: &'static [&'static str] = &LEVEL_COLUMNS;
        let columns = if is_plain { all.split_at(PLAIN_COLUMNS).0 } else { all };
        let (mut rows, now) =
            (RowWriter::new(self.format, columns, out)?, runtime::clock::now_ms());
        let only_at = self.filters.location.as_deref().map(|name| data.location_named(name));
        for SkuPosition { sku, .. } in self.skus(data) {
            let Some(stock) = data.stock.get(&sku) else { continue };
            let mut row = LevelRow::new(data, &sku, only_at.unwrap_or(data.default_location()));
            for (location, level) in stock.levels.iter() {
                if only_at.is_none_or(|at| at == location.as_str()) {
                    let checksum = details::checksum(data, &sku, &location);
                    row.quantities = Some(Quantities::new(&level, now, checksum));
                    row.location = location.to_string();
                    rows.put(&row, &row.cells(columns.len()))?;
                }
            }
            if self.is_of_products && row.quantities.is_none() {
                rows.put(&row, &row.cells(columns.len()))?;
            }
        }
        rows.finish()
    }
}
