//! The record of a SKU: its levels, listings and settings.

pub mod escrow;
pub mod kits;
pub mod reservation;
pub mod returns;

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::collections::packed::Rare;
use crate::ledger::{Level, LevelUnits, Levels};
use crate::listing::{Listing, ListingKey};
use crate::skus::SkuStatus;
use crate::skus::texts::SkuTexts;
use crate::{Id, Millis, Packed, PackedMap};

/// One SKU: its quantities, and its listings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stock {
    /// Quantities by location.
    pub levels: Levels,
    /// Listings by channel, and by slot where a channel has several.
    pub listings: PackedMap<ListingKey, Listing>,
    /// Log index of its newest movement, from which the older ones are found; 0 before the first.
    pub newest: u64,
    /// Settings that most SKUs do not have.
    pub margins: Rare<Margins>,
    /// Units that may be oversold, as of the last change that concerned the SKU.
    pub overlap: i64,
    /// Its name, barcode and picture.
    #[serde(with = "formats::since_3")]
    pub texts: Option<Packed<SkuTexts>>,
    /// Whether it is sold, and has stock.
    #[serde(with = "formats::since_3")]
    pub status: SkuStatus,
    /// Its earlier unit costs, oldest first.
    #[serde(with = "formats::since_5")]
    pub past_costs: Option<Packed<Vec<PastCost>>>,
    /// The sum of the [velocities](crate::allocation::SalesVelocity::velocity) of its listings, lowered on their first
    /// day. Derived.
    #[serde(skip)]
    pub velocity: u64,
}

/// The backorder limit, the reorder point and the unit cost of a SKU.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Margins {
    /// How far below zero requests may take its available units at a location, for backorders and pre-orders.
    pub backorder: i64,
    /// A notice is given when the available units of all locations together fall to this or below.
    pub low_at: Option<i64>,
    /// The unit cost, in ten-thousandths of the seller's currency. A person or a file sets it.
    #[serde(with = "formats::since_4")]
    pub cost: Option<i64>,
    /// The unit cost that a shop reports.
    #[serde(with = "formats::since_4")]
    pub shop_cost: Option<ShopCost>,
}

impl Margins {
    /// The cost at which a unit is valued, in ten-thousandths. A person's or a file's cost overrides a shop's.
    #[must_use]
    pub fn unit_cost(&self) -> Option<i64> {
        self.cost.or(self.shop_cost.map(|cost| cost.amount))
    }
}

/// A unit cost that was replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PastCost {
    /// In ten-thousandths.
    pub amount: i64,
    /// The time of its replacement.
    pub until: Millis,
}

impl Stock {
    /// The unit cost at a time. A time without a cost has the next one that was set.
    #[must_use]
    pub fn cost_at(&self, time: Millis) -> Option<i64> {
        let past = self.past_costs.iter().flat_map(Packed::get).find(|cost| time < cost.until);
        past.map(|cost| cost.amount).or(self.margins.get().unit_cost())
    }

    /// Its reorder point, unless it is discontinued.
    #[must_use]
    pub fn reorder_point(&self) -> Option<i64> {
        if self.status.is_discontinued { None } else { self.margins.get().low_at }
    }

    /// Units that may still be sold, over all locations.
    #[must_use]
    pub fn available(&self) -> i64 {
        self.units().map(LevelUnits::available).fold(0, i64::saturating_add)
    }

    /// The units at each location, in the order of the locations.
    pub fn units(&self) -> impl Iterator<Item = LevelUnits> {
        self.levels.heads()
    }

    /// Returns true if its available units are below zero at some location.
    #[must_use]
    pub fn owes(&self) -> bool {
        self.units().any(|units| units.available() < 0)
    }

    /// The levels whose available units are below zero.
    pub fn owing(&self) -> impl Iterator<Item = (Id, Level)> {
        let levels = self.owes().then(|| self.levels.iter()).into_iter().flatten();
        levels.filter(|(_, level)| level.available() < 0)
    }

    /// Returns true if all its levels are zero.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.levels.values().all(|level| level.is_zero())
    }
}

impl Stock {
    /// Returns true if it was never counted, and has nothing on hand.
    #[must_use]
    pub fn is_blank(&self) -> bool {
        self.levels.values().all(|level| !level.is_counted && level.on_hand <= 0)
    }
}

/// The unit cost that a SKU has from a listing. It outlasts the link, until another listing replaces it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShopCost {
    /// In ten-thousandths.
    pub amount: i64,
    /// The rank of the listing's catalogue entry.
    pub source: u64,
}
