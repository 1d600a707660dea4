//! The sales of the last week, and the value of the stock.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::channels::ChannelDetails;

/// The sales of the last days.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct SalesReport {
    /// The hours that `sold` covers: 168, or fewer if very much has moved.
    pub hours: u64,
    /// The sold units less the cancelled ones, by channel. A kit counts as its components.
    pub sold: BTreeMap<String, i64>,
    /// How often a level fell below 0 in the last 7 days, with backorders.
    pub shortfalls: u64,
}

/// The time of a valuation.
#[derive(Default, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ValueQuery {
    /// The stock at the end of this day, such as 2026-12-31; that of now if not given.
    pub day: Option<String>,
    /// The zone in which that day ends, such as `Europe/Berlin`; UTC if not given.
    pub time_zone: Option<String>,
}

/// The units on hand at the costs of that time, without a supplier's stock and goods that are not for sale.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct StockValue {
    /// A decimal number, in the currency of the costs.
    #[schema(example = "1250.50")]
    pub value: String,
    pub units: i64,
    /// Those of the units whose SKU has no cost. The value lacks them.
    pub units_without_cost: i64,
}

/// The sums of a list of stock. A kit counts as a SKU, and adds no units.
#[derive(Default, Deserialize, Serialize, ToSchema)]
pub struct StockTotals {
    pub skus: u64,
    /// Units at a supplier count only if its location is requested.
    pub on_hand: i64,
    /// The sellable units, or those available at the location.
    pub available: i64,
}

/// The figures of one shop, as the console and the command line show them.
#[derive(Serialize)]
pub struct ShopFigures {
    pub channel: String,
    pub sold: i64,
    /// The median time from a sale elsewhere to this shop's update, since the node started.
    pub usual_ms: Option<u64>,
    pub slowest_ms: Option<u64>,
    /// Checkouts that were refused. `None` if its checkout has never asked.
    pub oversells_prevented: Option<u64>,
}

impl SalesReport {
    #[must_use]
    pub fn of_shop(&self, shop: &ChannelDetails) -> ShopFigures {
        let updates = shop.classes.get("sale").filter(|times| times.count > 0);
        let checkout = shop.checkout.as_ref().filter(|checkout| checkout.heard_at.is_some());
        ShopFigures {
            channel: shop.name.clone(),
            sold: self.sold.get(&shop.name).copied().unwrap_or(0),
            usual_ms: updates.map(|times| times.p50_ms),
            slowest_ms: updates.map(|times| times.max_ms),
            oversells_prevented: checkout.map(|checkout| checkout.oversells_prevented),
        }
    }
}
