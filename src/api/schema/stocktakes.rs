//! Stocktakes: counts that a team collects, reviews and applies once.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::{OpenEnum, named_enum};

named_enum! {
    StocktakeStatus { Open = "open", Applying = "applying", Applied = "applied", Cancelled = "cancelled" }
}

named_enum! {
    /// The lists of a stocktake.
    StocktakeView { Uncounted = "uncounted", Counted = "counted", Differences = "differences" }
}

/// The scope of a new stocktake.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewStocktake {
    /// The first configured location if not given.
    pub location: Option<String>,
    /// The SKUs to count; empty for the whole location. Kits and SKUs without stock are left out.
    #[serde(default)]
    pub skus: Vec<String>,
}

/// A stocktake, without its lines.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct StocktakeSummary {
    pub id: u64,
    pub location: String,
    /// `open`, `applying`, `applied` or `cancelled`. If it stays `applying`, apply it again.
    #[schema(value_type = String)]
    pub status: OpenEnum<StocktakeStatus>,
    /// True if it covers selected SKUs, and not the whole location.
    pub is_selection: bool,
    pub opened_by: Option<String>,
    pub opened_at: String,
    /// A number that rises with each count.
    pub revision: u64,
    /// The change that has applied it.
    pub change: Option<u64>,
    /// The value of the applied differences, as a decimal number. A loss is negative.
    pub applied_value: Option<String>,
}

/// The choice of a stocktake's lines.
#[derive(Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct StocktakeQuery {
    /// `uncounted` (the default) by SKU, `counted` with the newest first, or `differences` with the largest value first.
    #[param(value_type = Option<String>)]
    pub lines: Option<OpenEnum<StocktakeView>>,
}

/// A stocktake with its progress, and one page of its lines.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct StocktakeDetails {
    pub stocktake: StocktakeSummary,
    /// The number of SKUs with a count.
    pub counted: u64,
    /// The number of SKUs without a count. Their stock stays as it is.
    pub uncounted: u64,
    /// The totals of all differences, if these are requested and the stocktake is open.
    pub totals: Option<StocktakeTotals>,
    pub lines: Vec<StocktakeLine>,
    /// Send this as `cursor` to get the next page. Null on the last page.
    pub next: Option<String>,
}

/// The sum of a stocktake's differences.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct StocktakeTotals {
    pub units_found: i64,
    pub units_missing: i64,
    /// The value at today's costs, as a decimal number. A loss is negative.
    #[schema(example = "-12.50")]
    pub value: String,
    /// The SKUs that differ and have no cost. The value lacks them.
    pub without_cost: u64,
}

/// A SKU of a stocktake.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct StocktakeLine {
    pub sku: String,
    /// The name of the SKU's product.
    pub name: Option<String>,
    /// The counted units; null if it is uncounted.
    pub counted: Option<i64>,
    /// The last person or token that counted it.
    pub counted_by: Option<String>,
    pub counted_at: Option<String>,
    /// In the list of differences: the units that applying adds to the stock.
    pub difference: Option<i64>,
    /// The value of the difference, as a decimal number.
    pub value: Option<String>,
    /// In the list of differences: a reason to count it again.
    pub warning: Option<String>,
}

/// Counts for a stocktake.
#[derive(Default, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewCounts {
    /// A SKU or a barcode in each line, with a quantity or for one unit. A line may end with ` @` and the time of its count.
    /// Lines of one SKU are added up.
    #[schema(example = "MUG-01 60")]
    pub list: String,
    /// The SKUs or barcodes whose units are added to an earlier count.
    #[serde(default)]
    pub add: Vec<String>,
    /// The SKUs or barcodes whose units replace an earlier count.
    #[serde(default)]
    pub replace: Vec<String>,
}

/// The counts that a stocktake has of the SKUs in a list.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct SavedCounts {
    pub lines: Vec<StocktakeLine>,
}

/// The conditions for applying a stocktake.
#[derive(Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ApplyStocktakeQuery {
    /// The revision that was reviewed. Nothing is applied if somebody has counted since.
    pub revision: Option<u64>,
    /// Only say what it would do.
    #[serde(default)]
    pub dry_run: bool,
}
