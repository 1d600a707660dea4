//! The choice of an export.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::OpenEnum;
use crate::stock::StockCondition;

/// The data to export.
#[derive(Clone, Copy, Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum ExportKind {
    /// Quantities by SKU and location, sorted.
    #[default]
    Levels,
    /// Every movement, in the order of the log.
    Movements,
    /// The levels of the products that lists show, and a row without quantities for each product that has none.
    Products,
}

/// The file format.
#[derive(Clone, Copy, Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum ExportFormat {
    /// One JSON object a line.
    #[default]
    Jsonl,
    /// RFC 4180 in UTF-8, with a header. A text that a spreadsheet would change has an apostrophe before it.
    Csv,
    /// The same without these apostrophes, for programs.
    #[serde(rename = "plain-csv")]
    PlainCsv,
    /// An Excel workbook.
    Xlsx,
}

#[derive(Clone, Copy, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ExportQuery {
    /// `levels` (the default), `movements` or `products`.
    #[serde(default)]
    #[param(inline)]
    pub what: ExportKind,
    /// `jsonl` (the default), `csv`, `plain-csv` or `xlsx`.
    #[serde(default)]
    #[param(inline)]
    pub format: ExportFormat,
}

/// The filters of an export of levels or products, as in the list of stock.
#[derive(Default, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ExportFilters {
    /// Words that must all be in the SKU, its name or its barcode.
    pub search: Option<String>,
    /// Only the levels at this location.
    pub location: Option<String>,
    /// SKUs in one condition: `out`, `low`, `oversold` or `unlinked`.
    #[param(value_type = Option<String>)]
    pub only: Option<OpenEnum<StockCondition>>,
    /// Archived products too. An export of levels always has them.
    #[serde(default)]
    pub archived: bool,
}
