//! Orders: the search for them, and their end by hand.

use std::fmt;

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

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
    /// Orders with this status, or `all`. If not given: `all` with a number, and `open` without one.
    pub status: Option<String>,
    /// Only orders whose delivery in an ERP waits for a person. They may have any status.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub waiting: bool,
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
    /// `open`, `unpaid`, `shipped`, `cancelled`, `written_off` (ended without a restock), `closed` (by a person), `history`
    /// (imported after it had ended), or `same_sale` (another order books its units).
    pub status: String,
    /// When it was placed. If its channel does not say, when it was first changed.
    pub placed: String,
    /// The units that it holds.
    pub open: i64,
    /// The SKUs of its lines.
    pub skus: Vec<String>,
    /// The orders of other channels that report the same sale.
    pub same_sale: Vec<OrderName>,
    /// A warning about the order, with its cure.
    pub note: Option<String>,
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

/// How to close an order.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct OrderClosing {
    /// The outcome of its open units. `shipped`: they leave the stock on hand now. `cancelled`: they can be sold again.
    /// `counted`: they have left, and a count has taken them off already. `booked`: a movement has freed them already.
    #[serde(rename = "as")]
    pub outcome: String,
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
