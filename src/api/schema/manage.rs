//! Adding, changing, closing and removing a channel, and going live.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::OpenEnum;
use crate::channels::{ChannelDetails, EditTreatment};
use crate::export::ExportFormat;
use crate::orders::ClosingOutcome;

/// The channels of a node's config file that the cluster lacks.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct MissingChannels {
    pub missing: Vec<String>,
}

/// Settings of a channel to change. The others stay as they are.
#[derive(Default, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ChannelEdit {
    /// Calls a second in the long run, from 0.001 up.
    pub per_second: Option<f64>,
    /// Calls at once after a pause.
    pub burst: Option<u64>,
    /// Calls a day; 0 for no limit. For eBay, those of the Trading API.
    pub per_day: Option<u64>,
    /// The node that pushes to it and polls it.
    pub home: Option<u64>,
    /// True to leave that to the voter with the lowest id.
    #[serde(default)]
    pub no_home: bool,
    /// How long the keys of its deliveries are kept.
    pub dedup_window_ms: Option<u64>,
    /// True if its orders are fetched and polled.
    pub fetches: Option<bool>,
    /// The locations whose sum it shows, the first choice for an order first. Without any, it sells from its `location`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sells_from: Option<Vec<String>>,
    /// Who decides on quantities that are changed in its admin: `ask` (a person), `accept` or `overwrite`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub edits: Option<OpenEnum<EditTreatment>>,
}

/// How long a channel is closed.
#[derive(Default, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CloseRequest {
    /// When it opens by itself: RFC 3339, or a day, which means its beginning. Without it, an operator must open it.
    pub until: Option<String>,
    /// The zone of a time that names none: `Europe/Berlin` or `+01:00`. UTC if not given.
    pub time_zone: Option<String>,
}

/// The time for which a channel sells nothing.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct ClosureDetails {
    pub since: String,
    /// When it opens by itself; null if an operator must open it.
    pub until: Option<String>,
}

/// How a channel is removed.
#[derive(Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ChannelRemoval {
    /// Remove the channel at once, whatever it still shows. Later sales there arrive as orders of an unknown channel,
    /// if at all.
    #[serde(default)]
    pub abandon: bool,
    /// Close its open orders now, as `shipped`, `cancelled`, `counted` or `booked`. An order with a copy on another channel is
    /// left to that channel. If not given, they keep their units. It also works for a channel that is removed already.
    #[param(value_type = Option<String>)]
    pub open_orders: Option<OpenEnum<ClosingOutcome>>,
}

/// How far the removal of a channel is.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct RemovalProgress {
    /// True once the channel is removed.
    pub removed: bool,
    /// Listings that it still has. Each is deleted once it is known to show nothing.
    pub listings_left: u64,
    /// The open orders that could not be closed; null without `open_orders`.
    pub orders_left: Option<u64>,
}

/// A channel after a request to go live.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct LiveChannel {
    #[serde(flatten)]
    pub channel: ChannelDetails,
    /// The id of the change. Null for a dry run, and if the channel was live before.
    pub change: Option<u64>,
    /// Null if the channel was live before.
    pub preview: Option<LivePreview>,
}

/// The effect of going live on a channel's listings. Each listing counts in one figure.
#[derive(Default, Deserialize, Serialize, ToSchema)]
pub struct LivePreview {
    /// All of it in a sentence.
    pub summary: String,
    /// Why the change is large; empty if it is not.
    pub large: Vec<String>,
    pub raised: u64,
    /// Listings that are lowered and stay on sale.
    pub lowered: u64,
    pub to_zero: u64,
    pub unchanged: u64,
    /// Listings that were not read yet. Each is read first, and may then get another quantity.
    pub unread: u64,
    /// Listings that keep their quantity, because the ledger never counted their SKU.
    pub uncounted: u64,
    /// The `split` policies, by their `sku`, that give the channel no share. `POST …/share` gives it one.
    #[serde(default)]
    pub without_share: Vec<String>,
    /// The time of the oldest reading that these figures use.
    pub oldest_reading: Option<String>,
    /// The largest differences, the largest first.
    pub largest: Vec<ListingDifference>,
}

/// The quantity that a listing shows, and the one that it gets.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct ListingDifference {
    pub sku: String,
    /// The name of the SKU's product.
    pub name: Option<String>,
    /// The channel's own id of the listing.
    pub listing: String,
    pub before: i64,
    pub after: i64,
}

/// Which quantities of a channel to export.
#[derive(Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ChannelExportQuery {
    /// The change that made it live; the newest one if not given.
    pub change: Option<u64>,
    /// `csv` (the default), `plain-csv`, `jsonl` or `xlsx`.
    #[param(inline)]
    pub format: Option<ExportFormat>,
}
