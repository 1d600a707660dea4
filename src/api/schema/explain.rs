//! The computation of the quantity that a channel shows.

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::openapi::Ref;
use utoipa::{IntoParams, ToSchema};

use crate::errors::CodedError;
use crate::movements::MovementDetails;
use crate::stock::{AsOf, UnitsByKind};

/// Which listing, if the SKU has several on the channel.
#[derive(Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ExplainQuery {
    /// The channel's own id of the listing; the first one if not given.
    pub listing: Option<String>,
}

/// How a quantity is computed.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct Explained {
    pub channel: String,
    pub sku: String,
    /// The channel's own id of the listing.
    pub listing: String,
    /// The name of the listing in the channel's catalogue.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub listing_name: Option<String>,
    /// Other listings of the SKU on the channel.
    pub other_listings: Vec<String>,
    /// The location that the channel sells from; of a sum, the first one.
    pub location: String,
    /// All locations that it sells from.
    #[serde(default)]
    pub sells_from: Vec<String>,
    /// The computation step by step, from the stock to the target.
    pub steps: Vec<ComputationStep>,
    /// The units of the same stock that are off sale, also at other channels and in bundles.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub off_sale: Vec<crate::off_sale::OffSaleUnits>,
    /// The reason why the channel is not raised to its target, if there is one.
    pub not_raised: Option<String>,
    /// The codes of `not_raised`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_raised_codes: Vec<CodedError>,
    /// The reason why the channel shows more than its target, if it does.
    #[serde(default)]
    pub not_lowered: Option<String>,
    /// The codes of `not_lowered`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_lowered_codes: Vec<CodedError>,
    /// The stock of each SKU that one unit consists of, at these locations together.
    pub parts: Vec<KitPart>,
    pub policy: Option<Matched>,
    /// Other listings that sell the same stock.
    pub others: Vec<Exposed>,
    /// The target: what the channel should show now.
    pub desired: i64,
    /// The quantity that the channel shows, as far as known.
    pub shown: Option<i64>,
    /// The quantity of the last push.
    pub sent: Option<i64>,
    pub confirmed: Option<At>,
    pub observed: Option<At>,
    /// The quantity that the channel last reported by itself, with its own time.
    pub told: Option<At>,
    /// The most units that may still be sold from it without being known here yet.
    pub exposure: Option<i64>,
    pub stale_since: Option<String>,
    pub deadline: Option<String>,
    pub fault: Option<String>,
    /// Units sold an hour, as last measured.
    pub velocity_per_hour: f64,
    /// When that was measured; null before the first time.
    pub measured_at: Option<String>,
    /// Units sold since the listing was mapped.
    pub sold: u64,
    /// In 99 of 100 cases the channel shows a change within this time.
    pub lag_ms: u64,
    /// False while this is only the promised time for a sale, because nothing was measured yet.
    pub lag_measured: bool,
    /// The newest movements of the SKUs that it sells, newest first.
    pub movements: Vec<MovementDetails>,
    pub as_of: AsOf,
}

/// One step of the computation.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct ComputationStep {
    pub what: String,
    pub units: Option<i64>,
    pub why: String,
}

/// A SKU that one unit consists of.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct KitPart {
    pub sku: String,
    /// Units of it in one unit, rounded up.
    pub each: i64,
    #[serde(flatten)]
    pub quantities: UnitsByKind,
}

/// The policy that applies.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct Matched {
    /// Its position among the policies, from 0.
    pub place: usize,
    /// Log index at which the policies were set.
    pub version: u64,
    // It stays JSON, so that a client can show a policy with modes and settings of a later release.
    #[schema(schema_with = policy_schema)]
    pub policy: Box<RawValue>,
}

/// The routes of the policies add this schema to the document.
fn policy_schema() -> Ref {
    Ref::from_schema_name("PolicyConfig")
}

/// Another listing of the same stock.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct Exposed {
    pub sku: String,
    pub channel: String,
    /// The channel's own id of it.
    pub listing: String,
    /// Units of the stock in one unit of the listing, rounded up.
    pub each: i64,
    /// Units of the listing that may still be sold; null while that is unknown.
    pub exposure: Option<i64>,
}

/// A quantity and its time.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct At {
    pub quantity: i64,
    pub time: String,
}
