//! Orders: the search for them, their lines, their way to the other channels, and their end by hand.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::errors::CodedError;
use crate::movements::{BookedBy, MovementType};
use crate::{OpenEnum, named_enum};

/// Which orders to list.
#[derive(Default, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct OrderFilters {
    /// Orders of this channel.
    pub channel: Option<String>,
    /// Orders that have this number, show it to customers, had it, or name it as that of their original.
    pub number: Option<String>,
    /// Orders with a line of this SKU, or of a kit that contains it.
    pub sku: Option<String>,
    /// Orders with this number, with or without `#`, or with this SKU, in any letter case.
    pub search: Option<String>,
    /// `newest` or `oldest` first, by the time at which they were placed. If not given, the sequence has no meaning.
    #[param(value_type = Option<String>)]
    pub sort: Option<OpenEnum<OrderSort>>,
    /// Orders with this status, or `all`. If not given: `all` with a number or a search, and `open` otherwise.
    pub status: Option<String>,
    /// Only orders whose delivery in an ERP waits for a person. They may have any status.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub waiting: bool,
    /// Only orders with a shipment or a cancellation that the ERP has and the shop lacks, or the other way round. Their
    /// `note` says which. They may have any status.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub one_sided: bool,
    /// Orders that were placed at least so many seconds ago.
    pub older_than_s: Option<u64>,
    /// Orders that were placed at most so many seconds ago.
    pub newer_than_s: Option<u64>,
}

/// An order in a list.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct OrderSummary {
    pub channel: String,
    /// The channel's number. If a later order has that number, a `~` and a suffix follow it.
    pub order: String,
    /// The number that the channel shows to customers, without `#`, if that is not `order`.
    pub number: Option<String>,
    /// `open`, `unpaid`, `shipped`, `cancelled`, `written_off` (ended without a restock), `closed` (by a person), `history`
    /// (imported after it had ended), or `same_sale` (another order books its units).
    #[schema(value_type = String)]
    pub status: OpenEnum<OrderStatus>,
    /// When it was placed. If its channel does not say, when it was first changed.
    pub placed: String,
    /// The units that it holds.
    pub open: i64,
    /// Units of its SKUs that were sold ahead of stock, and wait for their goods.
    #[serde(default)]
    pub waits_for_goods: i64,
    /// The SKUs of its lines.
    pub skus: Vec<String>,
    /// The products of its first three SKUs.
    #[serde(default)]
    pub products: Vec<OrderedProduct>,
    /// The orders of other channels that report the same sale.
    pub same_sale: Vec<OrderName>,
    /// A warning about the order, with its cure.
    pub note: Option<String>,
}

/// A product of an order.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct OrderedProduct {
    pub sku: String,
    pub name: Option<String>,
    /// The ordered units.
    pub units: i64,
}

/// An order, merged from all its deliveries.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct OrderDetails {
    pub channel: String,
    #[serde(rename = "order")]
    pub id: String,
    pub lines: BTreeMap<String, OrderLineDetails>,
    /// When the ledger last received something about it.
    pub touched: String,
}

/// One line of the order, in whole units.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct OrderLineDetails {
    /// Null while no delivery named a SKU. The line then waits for a mapping.
    pub sku: Option<String>,
    /// The name of the product, or of the listing if the line has no SKU.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The location that ships most of it.
    pub location: String,
    /// Its committed and shipped units by location.
    #[serde(default)]
    pub locations: BTreeMap<String, i64>,
    /// The channel's own id of the ordered listing, if it named one.
    pub listing: Option<String>,
    pub ordered: i64,
    pub cancelled: i64,
    pub fulfilled: i64,
    pub returned: i64,
    pub not_restocked: i64,
    /// The units of `fulfilled` that were not shipped, but taken out of the order without a restock.
    pub written_off: i64,
    /// The units that the ledger has committed for the line.
    pub committed: i64,
}

/// The way of an order, from its sale to the other channels.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct OrderWay {
    #[serde(flatten)]
    pub summary: OrderSummary,
    /// The bookings of its units, oldest first.
    pub events: Vec<OrderEvent>,
    /// False if its SKUs have moved so often since that some bookings may be left out.
    pub complete: bool,
    /// The other channels that list its SKUs today, each with the progress of the first sale. Empty without a sale.
    pub channels: Vec<ToldChannel>,
}

/// The movements of one kind that were booked together for an order.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct OrderEvent {
    /// `sale`, `cancellation`, `fulfilment`, `return`, or another kind of movement.
    #[schema(value_type = String)]
    pub kind: OpenEnum<MovementType>,
    /// When a node received the report, by its own clock; null if no delivery caused it.
    pub received: Option<String>,
    /// When it was booked.
    pub time: String,
    /// The units by SKU. A kit counts as its components.
    pub units: BTreeMap<String, i64>,
    /// The delivery that caused it, or the id of the request.
    pub delivery: String,
    pub reason: Option<String>,
    pub booked_by: Option<BookedBy>,
}

/// The progress of a sale at another channel. Of several listings, the one that is furthest behind counts.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct ToldChannel {
    pub channel: String,
    /// `shown`, `unchanged` (it needed no push), `waiting`, `uncounted`, `refused`, `paused`, `shadow`, or `not_pushed`
    /// (pushes are off).
    #[schema(value_type = String)]
    pub status: OpenEnum<UpdateStatus>,
    /// If it is shown: when the channel confirmed the update.
    pub shown_by: Option<String>,
    /// True if that update is not on record, and `shown_by` may be the time of a later one.
    #[serde(default)]
    pub moved_again: bool,
    /// The cause of a refusal or a pause.
    pub why: Option<String>,
    /// The codes of `why`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub why_codes: Vec<CodedError>,
}

/// An order of a channel.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct OrderName {
    pub channel: String,
    pub order: String,
}

impl fmt::Display for OrderName {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "{} {}", self.channel, self.order)
    }
}

/// Goods that came back from an order.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ReturnRequest {
    pub sku: String,
    /// Units that go back on sale, at the location that shipped them.
    #[serde(default)]
    pub sellable: u32,
    /// Units that go to the location for damaged goods, which is not for sale.
    #[serde(default)]
    pub damaged: u32,
}

/// The returns of one SKU of an order.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct ReturnDetails {
    pub sku: String,
    pub name: Option<String>,
    pub shipped: i64,
    /// The units that a channel has restocked.
    pub restocked: i64,
    /// The units that people have taken as sellable, and as damaged.
    pub sellable: i64,
    pub damaged: i64,
    /// The ERP that is the master of this stock. Record the return there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub master: Option<String>,
    /// Set for the SKU that was just taken back, if that ERP's quantity will replace the return.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
    /// The name of the order's delivery order in an ERP.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub document: Option<String>,
}

/// How to close an order.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct OrderClosing {
    /// The outcome of its open units. `shipped`: they leave the stock on hand now. `cancelled`: they can be sold again.
    /// `counted`: they have left, and a count has taken them off already. `booked`: a movement has freed them already.
    #[serde(rename = "as")]
    #[schema(value_type = String)]
    pub outcome: OpenEnum<ClosingOutcome>,
}

/// The open orders behind a count. Their units count as still on the shelf, so they are not on sale.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct CountedOrders {
    /// The committed units at the location.
    pub committed: i64,
    /// Orders that hold these units. Their units add up to fewer if there are many orders, or sales without an order.
    pub orders: Vec<CountedOrder>,
}

/// An open order behind a count.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct CountedOrder {
    pub channel: String,
    pub order: String,
    /// The units of the counted SKU that it holds at the location.
    pub units: i64,
    pub placed: String,
}

named_enum! { OrderSort { Newest = "newest", Oldest = "oldest" } }
named_enum! {
    OrderStatus {
        Open = "open", Unpaid = "unpaid", Shipped = "shipped", Cancelled = "cancelled",
        WrittenOff = "written_off", Closed = "closed", History = "history", SameSale = "same_sale",
    }
}
named_enum! {
    UpdateStatus {
        Shown = "shown", Unchanged = "unchanged", Waiting = "waiting", Uncounted = "uncounted",
        Refused = "refused", Paused = "paused", Shadow = "shadow", NotPushed = "not_pushed",
    }
}
named_enum! {
    ClosingOutcome {
        Shipped = "shipped", Cancelled = "cancelled", Counted = "counted", Booked = "booked",
    }
}
