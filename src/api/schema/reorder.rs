//! The SKUs that run out next, and the units to order.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::export::ExportFormat;

/// The days that an order must last, if the request names none.
pub const DAYS_DEFAULT: u32 = 30;

/// One page of the SKUs that run out next.
#[derive(Default, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ReorderQuery {
    /// The days that the stock must last, from now: 30 if not given, at most 366.
    pub days: Option<u32>,
    /// The zone in which days begin, such as `Europe/Berlin` or `-05:00`; UTC if not given.
    pub time_zone: Option<String>,
    /// Items a page: 100 if not given, at most 1000.
    pub limit: Option<usize>,
    /// `next` of the previous page.
    pub cursor: Option<String>,
}

/// A file of the SKUs that must be ordered.
#[derive(Default, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ReorderExportQuery {
    /// The days that the stock must last, from now: 30 if not given, at most 366.
    pub days: Option<u32>,
    /// The zone in which days begin, such as `Europe/Berlin` or `-05:00`; UTC if not given.
    pub time_zone: Option<String>,
    /// `csv` (the default), `plain-csv`, `xlsx` or `jsonl`.
    #[param(inline)]
    pub format: Option<ExportFormat>,
}

/// A SKU that runs out. Its quantities are those of all locations whose stock can be sold.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct ReorderLine {
    pub sku: String,
    pub name: Option<String>,
    /// The address of its picture.
    pub picture: Option<String>,
    pub available: i64,
    /// The available units by location, if it has several.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub locations: BTreeMap<String, i64>,
    pub incoming: i64,
    /// The incoming units that are past their due date. They do not count for `days_left` and `to_order`.
    #[serde(default)]
    pub overdue: i64,
    /// Units that were sold ahead of stock. `available` is lower by them, so they count as gone.
    #[serde(default)]
    pub preordered: i64,
    /// Units that its listings, and those of its kits, sell a day, as last measured.
    pub sales_per_day: f64,
    /// True if that pace is uncertain, because a listing that sells was linked less than 7 days ago.
    pub is_new: bool,
    /// Days that the available and the incoming units last; null if it has some, and does not sell.
    pub days_left: Option<f64>,
    /// The day on which they are gone.
    #[schema(example = "2027-01-09")]
    pub runs_out: Option<String>,
    /// Further units that it needs to last the requested days, and to be above its `low_at`.
    pub to_order: i64,
}
