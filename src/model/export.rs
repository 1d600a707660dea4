//! The choice of an export.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// The data to export.
#[derive(Clone, Copy, Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum ExportKind {
    /// Quantities by SKU and location, sorted.
    #[default]
    Levels,
    /// Every movement, in the order of the log.
    Movements,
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
    /// `levels` (the default) or `movements`.
    #[serde(default)]
    #[param(inline)]
    pub what: ExportKind,
    /// `jsonl` (the default), `csv`, `plain-csv` or `xlsx`.
    #[serde(default)]
    #[param(inline)]
    pub format: ExportFormat,
}
