//! Channels, with their pushes, places and drifts.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::errors::CodedError;
use crate::{OpenEnum, named_enum};

/// A channel without its secrets, and its current state.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct ChannelDetails {
    pub name: String,
    #[serde(flatten)]
    pub definition: Defined,
    /// The ledger's locations of its places; null for a closed one.
    pub places: BTreeMap<String, Option<String>>,
    /// The locations of those of its places that show a sum.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub places_sell_from: BTreeMap<String, Vec<String>>,
    /// The node that pushes to it.
    pub owner: Option<u64>,
    /// Listings that wait for a push.
    pub backlog: usize,
    /// Pushes without a response yet.
    pub in_flight: usize,
    /// The 20 oldest pushes that the channel accepted but does not show yet. Only its owner lists them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unconfirmed: Vec<UnconfirmedPush>,
    /// Listings that wait for a push because of a sale.
    pub urgent: usize,
    /// When the first of them must be shown.
    pub next_deadline: Option<String>,
    /// Listings whose pushes the channel refuses: see `…/failures`.
    pub failing: usize,
    /// Listings that are not pushed, because the ledger never counted their SKU.
    pub uncounted: u64,
    /// Units that it shows fewer of than its orders explain. Other channels do not sell them meanwhile.
    pub missing: i64,
    /// Units that it holds for unpaid orders or has set aside. No channel sells them.
    #[serde(default)]
    pub held: i64,
    /// The units that are off sale, for the first 50 SKUs whose missing units wait without a time limit.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub off_sale: Vec<crate::off_sale::OffSaleUnits>,
    /// Only in the response to a release of units: the change whose undo takes them off sale again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub change: Option<u64>,
    /// Set while nothing is pushed to it.
    pub paused: Option<PauseReason>,
    /// Set while it is closed: its listings are to show 0.
    pub closed: Option<crate::manage::ClosureDetails>,
    /// When it last accepted a quantity; null before the first.
    pub last_push: Option<String>,
    pub rate: CallRate,
    /// Calls made today, as far as they were reported.
    pub calls_today: u64,
    /// State of the circuit breaker: `closed` (calls are allowed), `half-open` or `open`. Null if another node pushes
    /// to it.
    #[schema(value_type = Option<String>)]
    pub breaker: Option<OpenEnum<BreakerStatus>>,
    /// Quantities that the channel accepted since this node started.
    pub pushed: u64,
    /// Time from the receipt of a change to its confirmation, since this node started.
    pub window: Windows,
    /// In 99 of 100 cases the channel shows a change within this time, as its owner measured; null before that. `auto`
    /// buffers are computed from it.
    pub lag_ms: Option<u64>,
    /// Set while the channel is being removed: the number of listings that it still has.
    pub listings_left: Option<u64>,
    /// These times by class of change: `sale`, `return`, `adjustment`.
    pub classes: BTreeMap<String, Windows>,
    /// How late its webhooks are, and how often it is polled. Null if this node does not poll it.
    pub polls: Option<Polls>,
    /// Set for an ERP.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub erp: Option<ErpDetails>,
    /// Its catalogue.
    #[serde(default)]
    pub catalogue: Option<crate::catalogue::CatalogueDetails>,
    /// The protection of its checkout.
    #[serde(default)]
    pub checkout: Option<crate::checkout::CheckoutDetails>,
    /// Hints for operators: what a push does in this channel, and why it does not work.
    pub notes: Vec<String>,
    /// The conditions of the channel and of its listings, as `/v1/attention` has them. `notes` has a line for each.
    #[serde(default)]
    pub conditions: Vec<crate::attention::AttentionItem>,
}

/// A push that a channel accepted, and that its latest reading lacks.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct UnconfirmedPush {
    pub sku: String,
    /// The channel's id of the listing.
    pub listing: String,
    /// The quantity that was pushed.
    pub quantity: i64,
    /// The quantity in the latest reading.
    pub shown: i64,
}

/// The work of an ERP.
#[derive(Deserialize, Serialize, ToSchema)]
#[expect(clippy::struct_excessive_bools, reason = "each is a question of its own")]
pub struct ErpDetails {
    /// True if the orders of other channels become deliveries there.
    pub deliveries: bool,
    /// Orders whose delivery is still to be made or changed, counted up to 10,000.
    pub deliveries_due: usize,
    /// Orders whose delivery waits for a person, counted up to 10,000.
    pub deliveries_waiting: usize,
    /// True until a poll has read all quantities for the opening count.
    pub opening: bool,
    /// True if its database was restored. It is not read until a resync.
    #[serde(default)]
    pub restored: bool,
    /// True while a resync reads its orders and recreates its deliveries. `opening` follows.
    #[serde(default)]
    pub resyncing: bool,
    /// True if its quantities replace the stock on hand.
    #[serde(default)]
    pub master: bool,
}

/// The subject of a page in an ERP.
#[derive(Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ErpPageQuery {
    /// The name of a transfer, or of its purchase order.
    pub reference: Option<String>,
    /// The SKU of a product.
    pub sku: Option<String>,
}

/// A page in an ERP.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct ErpPage {
    #[schema(example = "https://erp.example/web#model=product.product&id=93&view_type=form")]
    pub url: String,
}

/// How often a channel is polled, and why.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct Polls {
    /// Time between two polls, quick or full; 0 if polls are off.
    pub every_ms: u64,
    /// The reason for this time.
    pub reason: String,
    /// The median delay of the newest webhooks about orders; null if none came.
    pub webhook_delay_ms: Option<u64>,
    /// Authentic webhooks that could not be read, since this node started. Each starts a poll.
    pub unreadable_webhooks: u64,
}

/// Why nothing is pushed to a channel.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct PauseReason {
    pub since: String,
    /// When pushes are tried again automatically; null if an operator must resume the channel.
    pub until: Option<String>,
    pub why: String,
}

/// The rate limit for calls that set or read quantities.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct CallRate {
    /// Calls a second in the long run.
    pub per_second: f64,
    /// Calls at once after a pause.
    pub burst: u64,
    /// Calls that are allowed now; 0 while the channel has asked for a pause. Null if another node pushes to it.
    pub available: Option<f64>,
}

/// Times in milliseconds until a change is shown.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct Windows {
    pub count: u64,
    pub p50_ms: u64,
    pub p99_ms: u64,
    pub max_ms: u64,
    /// The share that was confirmed by its deadline, 0 to 1; null before the first.
    pub in_time: Option<f64>,
}

/// The definition of a channel.
#[derive(Deserialize, Serialize, ToSchema)]
#[expect(clippy::struct_excessive_bools, reason = "each is a question of its own")]
pub struct Defined {
    pub kind: String,
    /// The location that it sells from, unless it has `sells_from`. It cannot be changed.
    pub location: String,
    /// The locations whose sum it shows, the first choice for an order first. A `PUT` without this field keeps them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sells_from: Option<Vec<String>>,
    /// Who decides on quantities that are changed in its admin: `ask` (a person), `accept` or `overwrite`. A `PUT` without
    /// this field keeps it, and a new channel gets `ask`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub edits: Option<OpenEnum<EditTreatment>>,
    pub home: Option<u64>,
    /// True if quantities are pushed to it.
    pub pushes: bool,
    /// True if its orders can be fetched.
    #[serde(default)]
    pub fetches: bool,
    pub dedup_window_ms: u64,
    /// Thousandths of a call a second.
    pub rate_milli: u64,
    pub burst: u64,
    /// Calls a day; 0 for no limit. For eBay, those of the Trading API.
    #[serde(default)]
    pub per_day: u64,
    /// True if it accepts a quantity only while it still shows the expected one. This follows from its kind.
    #[serde(default)]
    pub compares: bool,
    /// Shadow mode: nothing is sent, and you only see what would be pushed.
    #[serde(default)]
    pub shadow: bool,
    /// Settings of its kind, without secrets.
    #[serde(default)]
    pub settings: BTreeMap<String, String>,
}

impl Defined {
    /// The locations that it sells from.
    #[must_use]
    pub fn sources(&self) -> &[String] {
        self.sells_from
            .as_deref()
            .filter(|sum| !sum.is_empty())
            .unwrap_or(std::slice::from_ref(&self.location))
    }
}

/// Why a channel is paused.
#[derive(Default, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PauseRequestBody {
    /// The reason, in your own words. It is shown with the channel.
    pub why: Option<String>,
}

/// The listings to push.
#[derive(Default, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PushRequest {
    /// Push this SKU at once. Without it, all listings of the channel are pushed, as its rate allows.
    pub sku: Option<String>,
    /// Put the units of `sku` that were missing by this time back on sale. Send `since` of an entry in `off_sale`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release_through: Option<String>,
    /// Instead of a push, stop waiting for the channel's orders after a restore. Send no other field with it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub end_restore_wait: bool,
}

impl PushRequest {
    /// The request that releases the units of a SKU that were missing by a time.
    #[must_use]
    pub fn release(sku: &str, through: &str) -> Self {
        Self {
            sku: Some(sku.into()),
            release_through: Some(through.into()),
            end_restore_wait: false,
        }
    }
}

/// A listing whose pushes the channel refuses.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct RefusedListing {
    pub sku: String,
    /// The channel's own id of it.
    pub listing: String,
    pub reason: String,
    /// The codes of `reason`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reason_codes: Vec<CodedError>,
    /// True if its link was removed, and it cannot be lowered to 0.
    #[serde(default)]
    pub leaving: bool,
    /// The next step for the operator.
    pub cure: String,
    pub since: String,
}

/// Places of a channel, such as a warehouse and a shop.
#[derive(Default, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ChannelPlaces {
    /// The ledger's location by the channel's own id of a place (for Shopify, `gid://shopify/Location/…` or its
    /// number); null closes a place. Places that a request does not name stay as they are.
    pub places: BTreeMap<String, Option<String>>,
    /// The stock locations of each channel location that shows a sum; `places` has the first of each. A sum ends with a list of one location,
    /// or with another location in `places`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub sells_from: BTreeMap<String, Vec<String>>,
    /// The places that the channel lists, if the request asks for them. Ignored in a `PUT`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub listed: Option<Vec<PlaceListed>>,
}

/// A place as the channel lists it.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct PlaceListed {
    /// The channel's own id.
    pub id: String,
    /// The name of the place in the channel.
    pub name: String,
    /// Whether the place is in use in the channel; null if the channel does not say.
    pub active: Option<bool>,
    /// The ledger's location; null for a closed place and for one without a location.
    pub location: Option<String>,
}

/// The query of a request for places.
#[derive(Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct PlacesQuery {
    /// Also asks the channel which places it has.
    #[serde(default)]
    pub listed: bool,
}

/// A question: a quantity that a channel showed, and that its orders do not explain.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
pub struct DriftDetails {
    /// It changes when the units change.
    pub id: String,
    pub channel: String,
    pub sku: String,
    /// The channel's own id, if it was a further listing of the SKU.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub listing: Option<String>,
    /// The change of the stock if the drift is accepted.
    pub units: i64,
    /// When a reading found the difference.
    pub since: String,
    /// The quantity that the shop showed at `shown_at`. Null for an ERP, and for some drifts of earlier releases.
    #[serde(default)]
    pub shown: Option<i64>,
    /// The time of that reading. Accepting the drift is a count at this time.
    #[serde(default)]
    pub shown_at: Option<String>,
    /// The units that are on sale now at the listing's locations, before policies. Null for an ERP.
    #[serde(default)]
    pub on_sale: Option<i64>,
    /// The same after accepting. Null for an ERP, beside a `master`, and for a kit's surplus. A shop's drift without it can
    /// only be rejected.
    #[serde(default)]
    pub if_accepted: Option<i64>,
    /// The same after rejecting. Null for an ERP.
    #[serde(default)]
    pub if_rejected: Option<i64>,
    /// The channel or the feed whose quantity wins over the shop's. If the shop is right, count the product there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub master: Option<String>,
    /// True for a surplus that a restock may still explain, so not for a number that a person wrote. It can be decided on
    /// already.
    #[serde(default)]
    pub pending: bool,
    /// True if it needs a person's attention. Others appear only on the product's page, on Home and in the digest.
    #[serde(default)]
    pub escalated: bool,
    /// The ledger's location, if it is a difference from the stock on hand in an ERP.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub location: Option<String>,
    /// The likely cause of such a difference, with its fix. For a shop, the reason why its edit was not accepted, or
    /// that a newer decrease still waits for orders.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// The locations that a shop's listing sells from.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sells_from: Vec<String>,
    /// The number of locations where the SKU has a level. For a kit, the highest number among its components.
    #[serde(default)]
    pub location_count: usize,
    /// The units that are available at `sells_from`. Accepting the drift adds its `units`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub available: Option<i64>,
    /// Missing units that stay off sale on all channels until the decision, beyond those of older drifts.
    #[serde(default)]
    pub withheld: i64,
    /// The sum of `withheld` over the SKU's drifts about the same locations.
    #[serde(default)]
    pub withheld_total: i64,
    /// The quantity that the shop shows now, once its surplus was set back. Null while the shop keeps the surplus.
    #[serde(default)]
    pub set_back_to: Option<i64>,
    /// True if the level follows the ERP, so that a decision is optional.
    #[serde(default)]
    pub followed: bool,
}

impl DriftDetails {
    /// The quantity that the channel showed, in words. Without a number, the difference stands in.
    #[must_use]
    pub fn showed(&self) -> String {
        self.shown.map_or_else(|| self.difference(), |shown| shown.to_string())
    }

    /// The difference in words, such as `5 fewer`.
    #[must_use]
    pub fn difference(&self) -> String {
        format!("{} {}", self.units.unsigned_abs(), if self.units > 0 { "more" } else { "fewer" })
    }

    /// The time of that quantity.
    #[must_use]
    pub fn time(&self) -> &str {
        self.shown_at.as_deref().unwrap_or(&self.since)
    }

    /// Returns true if another drift keeps units off sale after this one is rejected.
    #[must_use]
    pub fn leaves_units_withheld(&self) -> bool {
        self.withheld_total > self.withheld
            && self.if_rejected < self.on_sale.map(|units| units + self.withheld_total)
    }

    /// The stock that a person counts if the shop is right, and its drift cannot be accepted.
    #[must_use]
    pub fn to_count(&self) -> Option<String> {
        let in_master = |master| format!("the product in {master}");
        (self.on_sale.is_some() && self.if_accepted.is_none())
            .then(|| self.master.as_ref().map_or_else(|| "the bundle's parts".into(), in_master))
    }
}

/// A choice of drifts.
#[derive(Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct DriftFilter {
    /// Only those of this channel.
    pub channel: Option<String>,
}

/// A decision on the drifts of a shop.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DriftsDecision {
    /// The id of the newest drift that you have seen. Later and changed ones stay.
    pub through: String,
    /// True if the shop was correct.
    pub accept: bool,
    /// The ids of the drifts to decide. By default, all up to `through` are decided.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub only: Option<Vec<String>>,
}

/// The result of a decision on the drifts of a shop.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct DecidedDrifts {
    /// The shop's drifts that still wait for a decision.
    pub left: usize,
    /// The change that the decision made. Its undo brings the drifts back. Null if nothing was decided.
    pub change: Option<u64>,
    /// The same as a list.
    #[serde(default)]
    pub changes: Vec<u64>,
    /// Never set: a shop's drift cannot be accepted beside a master.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

/// Stock of which an ERP has another quantity on hand or free than the ledger, or whose count in the ERP is not taken yet.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct StockDifference {
    pub sku: String,
    pub location: String,
    /// Units on hand in the ledger.
    pub ledger: i64,
    /// Units on hand in the ERP, at the last poll.
    pub erp: i64,
    /// Since when polls find this difference.
    pub since: String,
    /// `counting`: the ledger takes the ERP's quantity within some polls. `undecided`: no push overwrites it.
    /// `overruled`: the ledger's quantity counts, and is pushed if pushes are on. `reserved`: both have the same units on
    /// hand, and the ERP has reserved some for an order that the ledger does not count. `shipped`: shops have shipped units
    /// that the ERP still has, and these stay deducted.
    #[schema(value_type = String)]
    pub status: OpenEnum<DifferenceStatus>,
    /// The likely cause, with its fix.
    pub cause: String,
    /// The change of the ledger's units once the ERP becomes their master.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub change: Option<i64>,
    /// The id of its drift, if one is listed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drift: Option<String>,
}

/// Whether quantities are pushed to a channel.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PushSwitch {
    pub pushes: bool,
    /// Also overwrites the quantities in an ERP that differ from the ledger's.
    #[serde(default)]
    pub overwrite: bool,
}

/// A decision.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct Decided {
    pub id: String,
    /// `accepted`: the ledger was adjusted. `rejected`: it stays as it is.
    #[schema(value_type = String)]
    pub status: OpenEnum<DriftDecision>,
    /// The change that a decision on a shop's drift made. Its undo brings the drift back.
    #[serde(default)]
    pub change: Option<u64>,
    /// Never set: a shop's drift cannot be accepted beside a master.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

named_enum! { BreakerStatus { Closed = "closed", HalfOpen = "half-open", Open = "open" } }
named_enum! { DifferenceStatus { Counting = "counting", Undecided = "undecided", Overruled = "overruled", Reserved = "reserved", Shipped = "shipped" } }
named_enum! { EditTreatment { Accept = "accept", Ask = "ask", Overwrite = "overwrite" } }
named_enum! { DriftDecision { Accepted = "accepted", Rejected = "rejected" } }
