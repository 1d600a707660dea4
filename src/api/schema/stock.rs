//! Quantities of SKUs, their locations, and shortfalls.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::locations::{LocationRole, LocationType};
use crate::{OpenEnum, named_enum};

/// Quantities of one SKU.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct StockDetails {
    pub sku: String,
    pub name: Option<String>,
    pub barcode: Option<String>,
    /// The address of its picture.
    pub picture: Option<String>,
    /// True if lists hide it, and its listings show 0.
    #[serde(default)]
    pub archived: bool,
    /// True if it is never suggested for reordering.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub discontinued: Option<bool>,
    /// The cost at which a unit is valued, such as 12.50: its own, or else a shop's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cost: Option<String>,
    /// True if it has no stock, as a service or a download.
    #[serde(default)]
    pub no_stock: bool,
    /// The SKUs that were renamed to it or merged into it, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub former_names: Vec<String>,
    /// True if it consists of other SKUs.
    #[serde(default)]
    pub is_kit: bool,
    /// The kits that contain it, however deep: at most 100.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub in_kits: Vec<String>,
    /// Units that its listings, and those of its kits, sell a day, as last measured.
    pub sales_per_day: Option<f64>,
    /// The available units that can be sold. It lacks those at locations that are not for sale, and those of a supplier or
    /// a manager from which no shop sells.
    pub sellable: Option<i64>,
    /// Days that the sellable units last at that pace; null if it does not sell.
    pub days_left: Option<f64>,
    #[serde(flatten)]
    pub total: UnitsByKind,
    /// The quantities at each location.
    pub locations: BTreeMap<String, UnitsByKind>,
    /// Its locations that are not simply the seller's own.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub location_kinds: BTreeMap<String, LocationRole>,
    /// The parts of `escrowed` that each node may still reserve alone, by location and node.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(value_type = BTreeMap<String, BTreeMap<String, i64>>)]
    pub quotas: BTreeMap<String, BTreeMap<u64, i64>>,
    /// The ERP whose quantity replaces the stock on hand, by location.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub masters: BTreeMap<String, String>,
    /// The parts of `reserved` that an ERP does not call free. Left out if there are none, and at a past time for a
    /// location that has changed since.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub blocked: Vec<BlockedUnits>,
    /// Missing units, units that drifts withhold, drafts, and units that were cancelled as out of stock. Left out if there
    /// are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub off_sale: Vec<crate::off_sale::OffSaleUnits>,
    /// The drifts of its listings in shops. Left out if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub drifts: Vec<crate::channels::DriftDetails>,
    /// The allocation, the pushes and the shown quantity of each channel.
    pub channels: BTreeMap<String, ListingDetails>,
    /// Further listings, if the SKU has several on a channel.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub more_listings: BTreeMap<String, Vec<ListingDetails>>,
    /// Units that were sold and are not there: `available` below zero, added up over all locations, less `preordered`.
    pub shortfall: i64,
    /// The part of `shortfall` that listings which allow backorders have sold. Left out if it is 0, for a kit, and for a past time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backordered: Option<i64>,
    /// True if `shortfall` is no oversell, because a shop may have stock that the ledger has not counted yet. Otherwise left out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub awaits_count: Option<bool>,
    /// Units that were sold ahead of stock as a policy allows, and wait for their goods.
    #[serde(default)]
    pub preordered: i64,
    /// Units that could be sold now and are not there: the difference between what all channels may still sell and what
    /// is available. This is the risk of shared stock.
    pub overlap: i64,
    pub as_of: AsOf,
}

impl StockDetails {
    /// The units that can be sold.
    #[must_use]
    pub fn for_sale(&self) -> i64 {
        self.sellable.unwrap_or(self.total.available)
    }

    /// The part of `on_hand` that is at suppliers.
    #[must_use]
    pub fn at_suppliers(&self) -> i64 {
        let suppliers =
            self.location_kinds.iter().filter(|(_, role)| role.kind == LocationType::Supplier);
        suppliers.map(|(location, _)| self.at(location).on_hand).sum()
    }

    /// The rest of `on_hand`.
    #[must_use]
    pub fn own_on_hand(&self) -> i64 {
        self.total.on_hand - self.at_suppliers()
    }

    /// Its units at a location.
    #[must_use]
    pub fn at(&self, location: &str) -> UnitsByKind {
        self.locations.get(location).cloned().unwrap_or_default()
    }

    /// Returns true if it has stock at a location where counts are refused.
    #[must_use]
    pub fn has_read_only(&self) -> bool {
        self.location_kinds.values().any(|role| role.read_only)
    }

    /// Returns true if counts are refused at a location.
    #[must_use]
    pub fn is_read_only(&self, location: &str) -> bool {
        self.location_kinds.get(location).is_some_and(|role| role.read_only)
    }

    /// The ERP that is the master of its stock at a location.
    #[must_use]
    pub fn master_at(&self, location: &str) -> Option<&String> {
        self.masters.get(location)
    }

    /// Returns true if it has stock only where an ERP is the master.
    #[must_use]
    pub fn has_only_masters(&self) -> bool {
        !self.locations.is_empty() && self.locations.keys().all(|at| self.masters.contains_key(at))
    }

    /// The shortfall without backorders; 0 before the first count.
    #[must_use]
    pub fn oversold(&self) -> i64 {
        if self.awaits_count == Some(true) {
            0
        } else {
            self.shortfall - self.backordered.unwrap_or(0)
        }
    }
}

/// Units that are off sale because an ERP does not call them free.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct BlockedUnits {
    pub location: String,
    /// The ERP.
    pub channel: String,
    pub units: i64,
    /// `reserved` (or promised) without a sales order, `expired`, `archived`, `other` (parts of units, and further reservations), or
    /// `unexplained`: the ERP has fewer units, or an order that the ledger does not count.
    #[schema(value_type = String)]
    pub reason: OpenEnum<BlockedReason>,
    /// The ERP's name of the document for which they are reserved or promised.
    pub reference: Option<String>,
}

named_enum! { BlockedReason {
    Reserved = "reserved", Expired = "expired", Archived = "archived", Other = "other", Unexplained = "unexplained"
} }

/// Quantities, in whole units.
#[derive(Clone, Default, Deserialize, Serialize, ToSchema)]
pub struct UnitsByKind {
    pub on_hand: i64,
    pub committed: i64,
    pub reserved: i64,
    /// Units that are assigned to nodes as quotas and not reserved yet.
    pub escrowed: i64,
    pub incoming: i64,
    pub available: i64,
}

impl UnitsByKind {
    /// Adds the quantities of another location.
    pub const fn add(&mut self, other: &Self) {
        self.on_hand += other.on_hand;
        self.committed += other.committed;
        self.reserved += other.reserved;
        self.escrowed += other.escrowed;
        self.incoming += other.incoming;
        self.available += other.available;
    }
}

/// One listing of a SKU.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct ListingDetails {
    /// The channel's own id, if this is a further listing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub listing: Option<String>,
    pub allocated: i64,
    pub buffer: i64,
    pub available_to_sell: i64,
    pub desired: i64,
    pub sent: Option<i64>,
    pub confirmed: Option<i64>,
    pub observed: Option<i64>,
    /// The quantity that the channel shows, as far as known; null until the first reading.
    pub shown: Option<i64>,
    /// Since when it shows a wrong quantity; null while it is correct.
    pub stale_since: Option<String>,
    /// When it must show the correct quantity at the latest, if it does not yet.
    pub deadline: Option<String>,
    /// The most units that may still be sold from it without being known here yet; null until the first reading.
    pub exposure: Option<i64>,
    /// The share that it should have, if the SKU's stock is split.
    pub target: Option<i64>,
    /// Units sold an hour, as last measured.
    pub velocity_per_hour: f64,
    /// True if the listing was removed from the SKU. It is lowered to 0, and deleted once nothing can be sold from it.
    pub leaves: bool,
    /// True if nothing is pushed, because the channel showed units of a SKU that the ledger never counted.
    pub uncounted: bool,
    /// Why the channel takes no push, if it does not.
    pub fault: Option<String>,
    /// The quantity that would have been pushed last, if the channel is in shadow mode.
    pub shadow: Option<i64>,
}

/// How current a reading is.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct AsOf {
    /// Log index of the last command in this node's replica. For a past time: of the newest movement included.
    pub index: u64,
    /// Cluster time of that command. For a past time: the requested time.
    pub time: String,
    /// Age of the reading in milliseconds, not below zero: this node's clock minus `time`. It grows while nothing is
    /// committed.
    pub age_ms: u64,
}

/// How current a reading must be.
#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Consistency {
    /// The newest state that this node knows; `as_of` says which that is.
    #[default]
    Local,
    /// Everything that was committed before the request.
    Linearizable,
}

#[derive(Default, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct StockQuery {
    /// How current: `local` (the default) or `linearizable`.
    #[serde(default)]
    #[param(inline)]
    pub consistency: Consistency,
    /// The quantities at a past time: RFC 3339, with `+` written as `%2B`. Channels are left out. A kit is computed
    /// with the components that it has today.
    pub at: Option<String>,
}

/// Filters for SKUs. A SKU must match all that are given.
#[derive(Default, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct SkuFilters {
    /// SKUs that match the pattern: `*` stands for any characters, `?` for one.
    pub sku: Option<String>,
    /// SKUs that have stock at this location, had some, or expect some.
    pub location: Option<String>,
    /// SKUs with fewer available units than this, at the location if one is given.
    pub below: Option<i64>,
    /// SKUs of which more was sold than is there, at the location if one is given.
    #[serde(default)]
    pub shortfall: bool,
    /// SKUs in one condition, whatever the location: `out` (nothing is sellable), `low` (something is sellable, but at
    /// most its `low_at`, or for under 14 days), `oversold` (it has a shortfall beyond backorders), `unlinked` (it has no listing, and is in no
    /// kit) or `off_sale` (it has entries in `off_sale`).
    #[param(value_type = Option<String>)]
    pub only: Option<OpenEnum<StockCondition>>,
    /// Words that must all be in the SKU, its name or its barcode, in any letter case.
    pub search: Option<String>,
    /// The order: `sku` (the default), `name`, `quantity` (sellable units, or those available at the location), `sales` (a
    /// day) or `days` (of stock left). With `-` before it, the highest comes first.
    pub sort: Option<String>,
    /// Archived SKUs too. Those with a shortfall are listed with `shortfall` or `only=oversold` in any case.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub archived: bool,
    /// Items a page: 100 if not given, at most 1000.
    pub limit: Option<usize>,
    /// `next` of the previous page.
    pub cursor: Option<String>,
}

/// The days of a SKU to show.
#[derive(Default, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct DaysQuery {
    /// The number of days, today included: 30 if not given, at most 366.
    pub days: Option<u32>,
    /// The zone in which days begin, such as `Europe/Berlin` or `-05:00`; UTC if not given.
    pub time_zone: Option<String>,
}

/// Stock and sales of one SKU by day.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct StockDays {
    /// The days, oldest first. The last one is today.
    pub days: Vec<StockDay>,
    /// False if earlier days are missing, because too many movements were recorded since.
    pub complete: bool,
}

/// One day of a SKU, over all locations.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct StockDay {
    #[schema(example = "2026-12-26")]
    pub day: String,
    /// Units on hand at its end. A kit has none.
    pub on_hand: i64,
    /// Units available at its end.
    pub available: i64,
    /// Sold units that were recorded on it, less cancelled ones. Those sold in bundles count too.
    pub sold: i64,
}

/// Locations, in the order in which stock is taken from them.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Locations {
    /// A movement without a location uses the first one. A reservation without a location tries them in this order,
    /// then all others that have stock. You can use locations that are not listed here.
    pub locations: Vec<String>,
}

/// Units that are missing at one location.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct Shortfall {
    pub sku: String,
    pub location: String,
    /// Missing units: sold or reserved, and not there.
    pub units: i64,
    /// The orders that wait for them: the newest sales that are not completely shipped, newest first.
    pub orders: Vec<OwedUnits>,
    /// Missing units without a known sale: after a correction below zero, for example, or if the sale is older than the
    /// movements that were read.
    pub untraced: i64,
}

/// The orders of a SKU at a location that were sold ahead of stock.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct PreorderQueue {
    pub sku: String,
    pub location: String,
    /// Units that wait for their goods.
    pub waiting: i64,
    /// Further units for which no goods are expected, as after a cancelled or short delivery. They are a shortfall.
    pub lacking: i64,
    pub incoming: i64,
    /// The orders in the sequence in which receipts serve them: the oldest first. Their units add up to fewer if there are
    /// reservations or sales without an order.
    pub orders: Vec<Preorder>,
}

/// An order that waits for goods.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct Preorder {
    pub channel: String,
    pub order: String,
    /// The number that the channel shows to customers, if that is not `order`.
    pub number: Option<String>,
    pub placed: String,
    /// Its units that wait for their goods.
    pub waiting: i64,
    /// Its units for which no goods are expected.
    pub lacking: i64,
}

/// An order, a sale through the API or a reservation that waits for units.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct OwedUnits {
    pub channel: Option<String>,
    /// The channel's id of the order.
    pub order: Option<String>,
    /// The channel's id of the order line.
    pub line: Option<String>,
    /// The reservation's id, if the units are reserved.
    pub reservation: Option<String>,
    pub reference: Option<String>,
    /// The delivery that brought it, or the id of the request.
    pub delivery: String,
    /// Units that it waits for.
    pub quantity: i64,
    /// Those of them that are missing.
    pub missing: i64,
    /// When it was committed.
    pub time: String,
}

named_enum! { StockCondition { Out = "out", Low = "low", Oversold = "oversold", Unlinked = "unlinked", OffSale = "off_sale" } }
