//! The kinds of locations.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::{OpenEnum, named_enum};

named_enum! {
    LocationType { Own = "own", Managed = "managed", Supplier = "supplier", NotForSale = "not_for_sale" }
}

named_enum! {
    /// The kinds that a person can set.
    LocationChoice { Own = "own", Supplier = "supplier", NotForSale = "not_for_sale", Automatic = "automatic" }
}

/// The options of the list of locations.
#[derive(Default, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct LocationsQuery {
    /// Reads no stock, which is quicker. The locations that no setting, channel or feed names are left out.
    #[serde(default)]
    pub brief: bool,
}

/// The kind and the manager of a location.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct LocationRole {
    /// `own`, `managed` (a channel or a feed reports its levels), `supplier` or `not_for_sale`.
    #[schema(value_type = String, example = "managed")]
    pub kind: OpenEnum<LocationType>,
    /// The channel that reports its levels.
    pub channel: Option<String>,
    /// The feed that reports its levels.
    pub feed: Option<String>,
    /// True if counts, corrections and receipts are refused there.
    pub read_only: bool,
    /// True if its stock counts as stock that can be sold.
    pub for_sale: bool,
}

/// A location.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct LocationDetails {
    #[schema(example = "amazon/fba-eu")]
    pub location: String,
    #[serde(flatten)]
    pub role: LocationRole,
    /// True if a person has set its kind.
    pub is_set: bool,
    /// The shops that sell from it.
    pub shops: Vec<String>,
    /// The available units of all SKUs; null with `brief`.
    pub available: Option<i64>,
    /// When a read-only location was last read.
    #[schema(example = "2026-11-20T10:00:02.120Z")]
    pub read_at: Option<String>,
    /// True if that was more than an hour ago, or if a supplier's feed is overdue. Its units are then not offered.
    pub outdated: bool,
    /// The listings that have units there, and are linked to no SKU that can have stock.
    pub unlinked_listings: u64,
}

/// The new kind of a location.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct LocationEdit {
    /// `own`, `supplier`, `not_for_sale`, or `automatic`: `managed` while a channel or a feed reports its levels, and else `own`.
    #[schema(value_type = String, example = "supplier")]
    pub kind: OpenEnum<LocationChoice>,
}
