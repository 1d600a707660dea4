//! Quotas: units from which a node grants reservations without the cluster.
//!
//! *Escrow* sets available units aside in quotas, so that a node can reserve them even while it
//! reaches no other node. A quota's *holder* is a node together with the journal on its disk, whose
//! id is `book`. A node with a new disk is a new holder. A holder reports what it has spent
//! afterwards, as events with serial numbers.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::sync::Arc;

use serde::{Deserialize, Serialize};
use types::quota::Holder;

use crate::collections::buckets::Buckets;
use crate::limits::{DEMAND_HALF_LIFE_MS, QUANTITY_MAX};
use crate::{Id, Millis, NodeId};

/// Demand is counted in these fractions of a unit, so that halving does not round it to 0 at once.
pub const DEMAND_PARTS: u64 = 16;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HolderStatus {
    /// Log index of its first event.
    pub opened: u64,
    /// Serial of its newest event.
    pub serial: u64,
    /// True once it was declared destroyed: it is granted nothing more.
    pub closed: bool,
}

/// How much of a SKU may lie in quotas, at each location.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Size {
    /// A number of units; 0 turns escrow off.
    Units(i64),
    /// A percentage of the units that are available or already in quotas.
    Percent(u8),
}

impl Default for Size {
    fn default() -> Self {
        Self::Units(0)
    }
}

impl Size {
    /// Returns true if there is any escrow.
    #[must_use]
    pub const fn is_on(self) -> bool {
        !matches!(self, Self::Units(0) | Self::Percent(0))
    }

    /// Returns true for 0 to `QUANTITY_MAX` units, or at most 100 percent.
    #[must_use]
    pub const fn is_possible(self) -> bool {
        match self {
            Self::Units(units) => units >= 0 && units <= QUANTITY_MAX,
            Self::Percent(percent) => percent <= 100,
        }
    }
}

/// A holder's quota of a SKU at a location.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quota {
    /// Units left in it.
    pub left: i64,
    /// Units spent recently, in parts of a unit. Halved every [`DEMAND_HALF_LIFE_MS`].
    pub demand: u64,
    /// The time that `demand` refers to. It moves on by whole half-lives.
    pub since: Millis,
}

impl Quota {
    /// The recent demand, halved for each half-life that has passed by `now`.
    #[must_use]
    pub fn demand(&self, now: Millis) -> u64 {
        let halvings = now.saturating_sub(self.since) / DEMAND_HALF_LIFE_MS;
        self.demand.checked_shr(u32::try_from(halvings).unwrap_or(u32::MAX)).unwrap_or(0)
    }

    /// Adds requested units to the decayed demand.
    pub fn record_demand(&mut self, units: i64, now: Millis) {
        let demand = self.demand(now);
        let halvings = now.saturating_sub(self.since) / DEMAND_HALF_LIFE_MS;
        let requested = u64::try_from(units).unwrap_or(0).saturating_mul(DEMAND_PARTS);
        self.since += halvings * DEMAND_HALF_LIFE_MS;
        self.demand = demand.saturating_add(requested);
    }
}

/// The quotas of one SKU.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shares {
    /// How much of the SKU may lie in them.
    pub size: Size,
    /// By location and holder.
    pub quotas: BTreeMap<Id, BTreeMap<Holder, Quota>>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Quotas {
    /// By SKU.
    pub skus: Buckets<Id, Arc<Shares>>,
    /// All holders that reported an event.
    pub holders: BTreeMap<Holder, HolderStatus>,
    /// The next bucket of `skus` to search for quotas of closed holders, which are returned step by step; `None` once
    /// all are returned.
    pub comes_back: Option<usize>,
}

/// Units to add to a holder's quota.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuotaGrant {
    pub holder: Holder,
    pub sku: String,
    pub location: String,
    /// The units. Fewer are granted if fewer are available or allowed.
    pub units: i64,
}

impl Quotas {
    /// Quotas by SKU.
    #[must_use]
    pub const fn skus(&self) -> &Buckets<Id, Arc<Shares>> {
        &self.skus
    }

    /// All holders that reported an event.
    #[must_use]
    pub const fn holders(&self) -> &BTreeMap<Holder, HolderStatus> {
        &self.holders
    }

    /// Returns true while quotas of destroyed holders are still being returned.
    #[must_use]
    pub const fn is_coming_back(&self) -> bool {
        self.comes_back.is_some()
    }

    /// Units left in a holder's quota of a SKU at a location.
    #[must_use]
    pub fn left(&self, holder: Holder, sku: &str, location: &str) -> i64 {
        let quota_of = |shares: &Arc<Shares>| Some(shares.quotas.get(location)?.get(&holder)?.left);
        self.skus.get(sku).and_then(quota_of).unwrap_or(0)
    }

    /// The holder that a node is at the moment: its newest journal that is not closed.
    #[must_use]
    pub fn current(&self, node: NodeId) -> Option<Holder> {
        let journals = Holder { node, book: 0 }..=Holder { node, book: u64::MAX };
        let open = self.holders.range(journals).filter(|(_, standing)| !standing.closed);
        open.max_by_key(|(_, standing)| standing.opened).map(|(holder, _)| *holder)
    }

    /// The quota of a holder for a SKU at a location, if it has one.
    pub fn quota_mut(&mut self, holder: Holder, sku: &str, location: &str) -> Option<&mut Quota> {
        let shares = Arc::make_mut(self.skus.get_mut(sku)?);
        shares.quotas.get_mut(location)?.get_mut(&holder)
    }

    /// Removes empty quotas of holders that get no more, and SKUs that have no escrow any more.
    pub fn tidy(&mut self, sku: &str) {
        let Some(shares) = self.skus.get_mut(sku) else { return };
        let shares = Arc::make_mut(shares);
        let holders = &self.holders;
        let open = |holder: &Holder| holders.get(holder).is_some_and(|status| !status.closed);
        let on = shares.size.is_on();
        for quotas in shares.quotas.values_mut() {
            quotas.retain(|holder, quota| quota.left > 0 || (on && open(holder)));
        }
        shares.quotas.retain(|_, quotas| !quotas.is_empty());
        if !on && shares.quotas.is_empty() {
            self.skus.remove(sku);
        }
    }
}
