//! Units that are in stock and off sale, with their reasons.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{OpenEnum, named_enum};

/// Units that stay off sale until an order, a count or a person explains them.
#[derive(Clone, PartialEq, Eq, Deserialize, Serialize, ToSchema)]
pub struct OffSaleUnits {
    pub sku: String,
    /// The channel that lacks or holds the units.
    pub channel: Option<String>,
    /// The location to count, after a cancellation for lack of stock.
    pub location: Option<String>,
    pub units: i64,
    /// `orders_unread`, `order_awaited`, `poll_awaited`, `possible_sale`, `reported_sale`, `draft`, `transferred`, `undeducted`, `out_of_stock` or `drift`.
    #[schema(value_type = String)]
    pub reason: OpenEnum<OffSaleReason>,
    /// When a reading found the units missing. To release them, send it as `release_through` of a push.
    pub since: Option<String>,
    /// The units that this release frees, including earlier ones of the SKU and channel. Null if none is offered.
    pub releasable: Option<i64>,
    /// The id of the drift that withholds the units. A decision on it ends that, and no release does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drift: Option<String>,
}

named_enum! { OffSaleReason {
    OrdersUnread = "orders_unread", OrderAwaited = "order_awaited", PollAwaited = "poll_awaited",
    PossibleSale = "possible_sale", ReportedSale = "reported_sale", Draft = "draft", OutOfStock = "out_of_stock",
    Transferred = "transferred", Undeducted = "undeducted", Drift = "drift"
} }

impl OffSaleUnits {
    /// The channel or the location.
    #[must_use]
    pub fn place(&self) -> &str {
        self.channel.as_deref().or(self.location.as_deref()).unwrap_or_default()
    }

    /// The reason in words.
    #[must_use]
    pub fn why(&self) -> &str {
        let Some(reason) = self.reason.known() else { return self.reason.name() };
        match reason {
            OffSaleReason::OrdersUnread => {
                "possibly sold, and the shop's orders could not be checked"
            }
            OffSaleReason::OrderAwaited => "gone from the shop, and an order may still arrive",
            OffSaleReason::PollAwaited => {
                "probably unsold, but the shop's orders were not checked yet"
            }
            OffSaleReason::PossibleSale => "either an unpaid purchase or an edit in the shop",
            OffSaleReason::ReportedSale => "sold, and the shop has listed no paid order yet",
            OffSaleReason::Draft => {
                "committed in the shop without an order, as for a draft order or a transfer"
            }
            OffSaleReason::Transferred => {
                "reserved in the shop and then gone, probably by a transfer"
            }
            OffSaleReason::Undeducted => "added to an order, and not deducted by the shop yet",
            OffSaleReason::Drift => "lowered in the shop without an order, and not decided on",
            OffSaleReason::OutOfStock => "cancelled as out of stock, and not counted since",
        }
    }
}

/// The time through which each SKU is released, to free all releasable units of one channel's list.
#[must_use]
pub fn releases(shown: &[OffSaleUnits]) -> BTreeMap<&str, &str> {
    // The entries of a SKU are oldest first, so its last one stays.
    let releasable = shown.iter().filter(|entry| entry.releasable.is_some());
    releasable.filter_map(|entry| Some((entry.sku.as_str(), entry.since.as_deref()?))).collect()
}
