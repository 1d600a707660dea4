//! The kinds of locations, and the systems that manage them.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::Millis;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LocationKind {
    /// The seller's own stock.
    Own,
    /// A channel or a feed reports its levels.
    Managed,
    /// A supplier's stock.
    Supplier,
    /// Damaged or returned goods.
    NotForSale,
}

/// The system that reports the levels of a location.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Manager {
    /// An ERP or a marketplace, by the name of its channel.
    Channel(String),
    /// A feed, by its name.
    Feed(String),
}

/// The locations that are not simply the seller's own.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LocationKinds {
    /// The kinds that a person has set.
    pub stated: BTreeMap<String, LocationKind>,
    /// The ERP or feed that last reported each location. It may have been removed since.
    pub reporters: BTreeMap<String, Manager>,
    /// The read-only locations.
    pub mirrors: BTreeMap<String, Mirror>,
    /// The times at which a new kind added a location to the stock value or removed it, oldest first.
    #[serde(with = "formats::since_5")]
    pub revaluations: Vec<(Millis, String)>,
}

impl LocationKinds {
    /// Returns true if the units at a location belonged to the stock value at a time.
    #[must_use]
    pub fn is_valued(&self, location: &str, time: Millis) -> bool {
        let kind = self.stated.get(location);
        let today = !matches!(kind, Some(LocationKind::Supplier | LocationKind::NotForSale));
        let later = self.revaluations.iter().rev().take_while(|(at, _)| time < *at);
        later.fold(today, |is_valued, (_, name)| is_valued != (name == location))
    }

    /// Returns true if no location has a stated kind, a reporter or a mirror.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.stated.is_empty() && self.reporters.is_empty() && self.mirrors.is_empty()
    }

    /// The names of all these locations. A name may come twice.
    pub fn names(&self) -> impl Iterator<Item = &String> {
        self.stated.keys().chain(self.reporters.keys()).chain(self.mirrors.keys())
    }
}

/// A read-only location.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mirror {
    /// The channel that reports it.
    pub channel: String,
    /// When its newest reading ended.
    pub read_at: Millis,
    /// The listings of that reading that have units, and no SKU that can have stock.
    pub unlinked: u64,
    /// True once that reading is too old. Its units are then not offered.
    pub is_outdated: bool,
    /// The free units by SKU, where the ledger keeps more on hand because they are committed.
    pub fewer: BTreeMap<String, i64>,
}
