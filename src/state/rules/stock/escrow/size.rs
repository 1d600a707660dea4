//! Sizes of quotas, and whether one is large enough for a request. Nothing here changes the state.
//!
//! A *quota* is stock set aside, or *in escrow*, so that a node can grant reservations without
//! reaching the cluster. Its *holder* is that node together with the quota journal on its disk.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use records::stock::escrow::DEMAND_PARTS;

use super::{Holder, QuotaGrant, QuotaVerdict, Size};
use crate::command::UnitsToHold;
use crate::command::reply::Lacking;
use crate::engine::Engine;
use crate::engine::data::Data;
use crate::limits::{
    GRANTS_MAX, QUANTITY_MAX, RESERVATION_LINES_MAX, RESERVATION_TTL_MAX_MS,
    RESERVATION_TTL_MIN_MS, RESERVATIONS_MAX,
};
use crate::stock::kits::Parts;
use crate::stock::reservation::ReservedLine;
use crate::{Amount, NodeId};

impl Data {
    /// The target size of each holder's quota of a SKU at a location. The units allowed in escrow are divided by recent
    /// demand; the largest remainders get the units that are left.
    fn targets(&self, sku: &str, location: &str, holders: &[Holder]) -> Vec<(Holder, i64)> {
        let total = i128::from(self.may_be_in_escrow(sku, location));
        let quotas = self.escrow.skus.get(sku).and_then(|shares| shares.quotas.get(location));
        let weight = |holder: &Holder| {
            let quota = quotas.and_then(|quotas| quotas.get(holder));
            // A holder without any demand gets a share too, because it may start to spend.
            i128::from(quota.map_or(0, |quota| quota.demand(self.now)).saturating_add(DEMAND_PARTS))
        };
        let weights: Vec<(Holder, i128)> =
            holders.iter().map(|holder| (*holder, weight(holder))).collect();
        let sum = weights.iter().map(|(_, weight)| weight).sum::<i128>().max(1);
        let share = |(holder, weight): &(Holder, i128)| {
            (*holder, total * weight / sum, total * weight % sum)
        };
        let mut shares: Vec<_> = weights.iter().map(share).collect();
        shares.sort_by_key(|(holder, _, rest)| (core::cmp::Reverse(*rest), *holder));
        let mut over = total - shares.iter().map(|(_, whole, _)| whole).sum::<i128>();
        let mut targets = Vec::new();
        for (holder, whole, _) in shares {
            let more = i128::from(over > 0);
            over -= more;
            targets.push((holder, i64::try_from(whole + more).unwrap_or(0)));
        }
        targets
    }

    /// Units of a SKU at a location that may lie in all quotas together.
    pub(super) fn may_be_in_escrow(&self, sku: &str, location: &str) -> i64 {
        let size = self.escrow.skus.get(sku).map_or_else(Size::default, |shares| shares.size);
        let level = self.stock.get(sku).and_then(|stock| stock.levels.get(location));
        let level = if self.is_reservable(location) { level } else { None };
        // A shortfall lowers what can be set aside.
        let there = level.map_or(0, |level| (level.available() + level.escrowed).max(0));
        match size {
            Size::Units(units) => units.min(there),
            Size::Percent(percent) => {
                there / 100 * i64::from(percent) + there % 100 * i64::from(percent) / 100
            }
        }
    }

    /// Units by which the quotas of a SKU at a location may grow: no more than are available.
    pub(super) fn grantable(&self, sku: &str, location: &str) -> i64 {
        let level = self.stock.get(sku).and_then(|stock| stock.levels.get(location));
        level.map_or(0, |level| {
            (self.may_be_in_escrow(sku, location) - level.escrowed).min(level.available())
        })
    }

    /// The holders among these nodes that may be granted quotas.
    fn holders(&self, nodes: &[NodeId]) -> Vec<Holder> {
        nodes.iter().filter_map(|node| self.escrow.current(*node)).collect()
    }

    /// Up to `GRANTS_MAX` grants that are due to these nodes. A holder with half of its target or less is topped up to
    /// the target.
    #[must_use]
    pub fn grants_due(&self, nodes: &[NodeId]) -> Vec<QuotaGrant> {
        let holders = self.holders(nodes);
        let mut due = Vec::new();
        for (sku, shares) in self.escrow.skus.iter().filter(|(_, shares)| shares.size.is_on()) {
            for location in self.stock.get(sku).into_iter().flat_map(|stock| stock.levels.keys()) {
                let quotas = shares.quotas.get(location.as_str());
                if self.grantable(sku, &location) < 1 {
                    continue;
                }
                for (holder, target) in self.targets(sku, &location, &holders) {
                    let left = quotas.and_then(|quotas| quotas.get(&holder)).map_or(0, |q| q.left);
                    if target > 0 && left <= target / 2 {
                        let (sku, location) = (sku.to_string(), location.to_string());
                        due.push(QuotaGrant { holder, sku, location, units: target - left });
                    }
                }
                if due.len() >= GRANTS_MAX {
                    due.truncate(GRANTS_MAX);
                    return due;
                }
            }
        }
        due
    }

    /// Units of a holder's quotas that it does not need, by SKU and location. If a quota is above one and a half times
    /// its target, or the due grants lack units, all units above the target are returned. `taken` returns what
    /// the holder spent and this replica does not know yet.
    #[must_use]
    pub fn idle(
        &self,
        holder: Holder,
        nodes: &[NodeId],
        taken: impl Fn(&str, &str) -> i64,
    ) -> Vec<(String, String, i64)> {
        let holders = self.holders(nodes);
        let mut idle = Vec::new();
        for (sku, shares) in self.escrow.skus.iter() {
            for (location, quotas) in &shares.quotas {
                let quota = quotas.get(&holder).filter(|quota| quota.left > 0);
                let left = quota.map_or(0, |quota| quota.left - taken(sku, location));
                if left < 1 {
                    continue;
                }
                let targets = self.targets(sku, location, &holders);
                let target = targets.iter().find(|(candidate, _)| *candidate == holder);
                let target = target.map_or(0, |(_, target)| *target);
                let lacking = targets.iter().map(|(other, target)| {
                    let left = quotas.get(other).map_or(0, |quota| quota.left);
                    if left <= target / 2 { target - left } else { 0 }
                });
                let is_wanted = lacking.sum::<i64>() > self.grantable(sku, location).max(0);
                if left > target + if is_wanted { 0 } else { target / 2 } {
                    idle.push((sku.to_string(), location.to_string(), left - target));
                }
            }
        }
        idle
    }

    /// The units in all quotas of a holder, as far as this replica knows.
    #[must_use]
    pub fn quota_of(&self, holder: Holder) -> i64 {
        let shares = self.escrow.skus.iter().flat_map(|(_, shares)| shares.quotas.values());
        shares.filter_map(|quotas| quotas.get(&holder)).map(|quota| quota.left).sum()
    }
}

impl Engine {
    /// Decides whether a holder can grant a request from its quotas: all of its lines, each at one location. `taken`
    /// returns what the holder spent and this replica does not know yet.
    #[must_use]
    pub fn evaluate_in_escrow(
        &self,
        holder: Holder,
        request: &UnitsToHold,
        taken: impl Fn(&str, &str) -> i64,
    ) -> QuotaVerdict {
        let escrow = &self.data.escrow;
        let open = escrow.holders.get(&holder).is_some_and(|status| !status.closed);
        let channel = request.channel.as_ref();
        let sound = (1..=RESERVATION_LINES_MAX).contains(&request.lines.len())
            && (RESERVATION_TTL_MIN_MS..=RESERVATION_TTL_MAX_MS).contains(&request.ttl_ms)
            && request.lines.iter().all(|line| (1..=QUANTITY_MAX).contains(&line.quantity))
            && channel.is_none_or(|channel| self.data.channels.contains_key(channel))
            && self.holds.len() < RESERVATIONS_MAX;
        let on = |sku: &str| {
            let is_kit = self.data.kits.components(sku).is_some();
            !is_kit && escrow.skus.get(sku).is_some_and(|shares| shares.size.is_on())
        };
        // If the request is invalid, the cluster refuses it and says why.
        if !open || !sound || !request.lines.iter().all(|line| on(&line.sku)) {
            return QuotaVerdict::Elsewhere;
        }
        let mut here: BTreeMap<(&str, String), i64> = BTreeMap::new();
        let (mut lines, mut lacking) = (Vec::new(), Vec::new());
        for line in &request.lines {
            let parts = Parts::from([(line.sku.clone(), Amount::ONE)]);
            let mut max: Option<(i64, String)> = None;
            for location in self.locations(line, request.channel.as_deref(), &parts) {
                let key = (line.sku.as_str(), location);
                let left = escrow.left(holder, key.0, &key.1)
                    - taken(key.0, &key.1)
                    - here.get(&key).copied().unwrap_or(0);
                if max.as_ref().is_none_or(|(max, _)| left > *max) {
                    max = Some((left, key.1));
                }
                if left >= line.quantity {
                    break;
                }
            }
            let (left, location) = max.unwrap_or_default();
            if left >= line.quantity {
                *here.entry((&line.sku, location.clone())).or_default() += line.quantity;
                lines.push(ReservedLine {
                    sku: line.sku.clone(),
                    location,
                    parts: Parts::new(),
                    held: line.quantity,
                    confirmed: 0,
                });
            } else {
                lacking.push(Lacking {
                    sku: line.sku.clone(),
                    location: Some(location).filter(|location| !location.is_empty()),
                    requested: line.quantity,
                    available: left.max(0),
                });
            }
        }
        if lacking.is_empty() {
            QuotaVerdict::Granted(lines)
        } else {
            QuotaVerdict::Beyond(lacking)
        }
    }
}
