//! Shares: the units of a split SKU that each listing was allotted and has not sold.
//!
//! Shares are replicated, as [`Listing::allocated`](crate::listing::Listing::allocated). After every command, the
//! shares of a SKU at one location add up to what is available there. A channel's own changes (a sale, a cancellation,
//! a reservation for it) come off its own share, so a sale costs no push elsewhere. Any other change is divided so that
//! shares come nearer to their targets, without needless moves. A receipt, a low share while others have too much, a
//! request, and a periodic rebalance bring shares to their targets.
//!
//! A move never takes units that may have been sold already. Moving a share does not raise a listing by itself: a raise
//! waits until the listing that gave up units has confirmed that it shows less ([`listing`](crate::listing)).

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::allocation::{ExposuresV1, ModeV1, PolicyV1, policy_of};
use crate::booking::BookingV1;
use crate::data::DataV1;
use crate::ledger::KindV1;
use crate::machine::{StateV1, WorkV1};
use crate::policy::{LOW_DEFAULT_PPM, Ppm, WHOLE_PPM, WeightsV1};
use crate::{Id, Millis, ReplyV1, limits};

/// The whole for weights that have bounds: they are billionths.
const SCALE: i128 = 1_000_000_000;

/// A listing that shares a SKU at a location.
#[derive(Clone, Debug, Default)]
pub(crate) struct PartV1 {
    pub(crate) channel: Id,
    /// Its target is proportional to this.
    pub(crate) weight: i128,
    /// Its share.
    pub(crate) allocated: i64,
    /// Units of its share that may have been sold already. No move takes them.
    kept: i64,
    velocity: u64,
    is_leaving: bool,
    is_told: bool,
}

/// Changes of a command that do not concern all shares alike.
#[derive(Debug, Default)]
pub(crate) struct PendingV1 {
    /// What channels did themselves: how much more is available of a SKU because of one.
    own: BTreeMap<(Id, Id), i64>,
    /// SKUs whose shares are brought to their targets.
    pub(crate) full: BTreeSet<Id>,
}

/// A walk over all SKUs after a change that concerns all of them. Each command does a part.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WalkV1 {
    /// The next bucket in the map of all SKUs.
    pub bucket: usize,
    /// When it began.
    pub began: Millis,
}

impl DataV1 {
    /// The listings that share a SKU, by location. The policy sets their weights; without one, they are 0.
    pub(crate) fn sharing(
        &self,
        sku: &str,
        policy: Option<&PolicyV1>,
    ) -> BTreeMap<&str, Vec<PartV1>> {
        let mut places: BTreeMap<&str, Vec<PartV1>> = BTreeMap::new();
        let listings = self.stock.get(sku).map(|stock| &stock.listings);
        for (name, listing) in listings.into_iter().flatten() {
            let Some(channel) = self.channels.get(name.as_str()) else { continue };
            let listing = listing.get();
            let leaving = channel.leaving;
            let doubtful = listing.unheard(self.now).saturating_add(listing.unresolved(self.now));
            let is_abandoned = leaving.is_some_and(|leaving| leaving.is_abandoned);
            places.entry(&channel.definition.location).or_default().push(PartV1 {
                channel: name.clone(),
                weight: 0,
                allocated: listing.allocated,
                kept: if is_abandoned { 0 } else { doubtful },
                velocity: listing.pace.velocity,
                is_leaving: listing.leaves || leaving.is_some(),
                is_told: channel.definition.pushes,
            });
        }
        if let Some(policy) = policy {
            for parts in places.values_mut() {
                weigh(policy, parts);
            }
        }
        places
    }
}

impl StateV1 {
    /// Notes how a movement changes shares.
    pub(crate) fn note_share(&self, work: &mut WorkV1, booking: &BookingV1<'_>) {
        let BookingV1 { kind, channel, location, .. } = *booking;
        let sign = match kind {
            KindV1::Sale | KindV1::Hold | KindV1::Grant => -1,
            KindV1::Cancellation | KindV1::Return | KindV1::Release | KindV1::Surrender => 1,
            KindV1::Receipt => {
                for (sku, _) in booking.moves() {
                    work.shares.full.insert(sku.into());
                }
                return;
            }
            _ => return,
        };
        let here = |name: &&str| {
            let channel = self.data.channels.get(*name);
            channel.is_some_and(|channel| channel.definition.location == location)
        };
        let Some(channel) = channel.filter(here) else { return };
        let kit = (!booking.parts.is_empty()).then_some((booking.sku, booking.quantity));
        for (sku, units) in booking.moves().chain(kit) {
            let own = work.shares.own.entry((sku.into(), channel.into())).or_default();
            *own = own.saturating_add(sign * units);
        }
    }

    /// Makes the shares of a SKU add up to its available units.
    pub(crate) fn share_out(&mut self, work: &mut WorkV1, sku: &str) {
        let policy = policy_of(&self.data.policies, sku).filter(|p| p.mode == ModeV1::Split);
        // A SKU that is not split has no shares, unless a walk has yet to clear them.
        if policy.is_none() && self.data.walk.is_none() {
            return;
        }
        let low = policy.map_or(0, |policy| policy.low_share.unwrap_or(LOW_DEFAULT_PPM));
        let full = work.shares.full.contains(sku);
        let mut changes = Vec::new();
        for (location, mut parts) in self.data.sharing(sku, policy) {
            let before: Vec<i64> = parts.iter().map(|part| part.allocated).collect();
            for part in &mut parts {
                let own = work.shares.own.remove(&(sku.into(), part.channel.clone()));
                part.allocated = part.allocated.saturating_add(own.unwrap_or(0)).max(0);
            }
            settle(self.data.available(sku, location), &mut parts, full, low);
            let both = parts.into_iter().zip(before);
            changes.extend(both.filter(|(part, before)| part.allocated != *before));
        }
        for (part, _) in changes {
            let place = (part.channel, sku.into());
            self.change_listing(&place, |listing| listing.allocated = part.allocated);
        }
    }

    /// Updates the shares that a command is about to use, because a walk may not have reached them.
    pub(crate) fn share_out_early(&mut self, work: &mut WorkV1, skus: &[String]) {
        if self.data.walk.is_none() {
            return;
        }
        for sku in skus.iter().take(limits::INTENT_SKUS_MAX) {
            for related in self.data.kits.related(sku) {
                self.share_out(work, &related);
            }
        }
    }

    /// Brings the shares of these SKUs to their targets, or starts a walk that does so for all SKUs.
    pub(crate) fn rebalance(&mut self, work: &mut WorkV1, skus: Option<Vec<String>>) -> ReplyV1 {
        let Some(skus) = skus else {
            self.data.rebalanced = work.stamp.now;
            self.walk(work);
            return ReplyV1::Done;
        };
        if skus.len() > limits::WALKED_SKUS_MAX {
            return ReplyV1::Rejected("too many SKUs in one request".into());
        }
        if let Some(unknown) = skus.iter().find(|sku| self.data.stock.get(sku.as_str()).is_none()) {
            return ReplyV1::Rejected(alloc::format!("there is no SKU {unknown:?}"));
        }
        for sku in skus {
            work.shares.full.insert(sku.as_str().into());
            work.touch(&sku, None);
        }
        ReplyV1::Done
    }

    /// Starts a walk over all SKUs, and does its first part.
    pub(crate) fn walk(&mut self, work: &mut WorkV1) {
        self.data.walk = Some(WalkV1 { bucket: 0, began: work.stamp.now });
        self.walk_on(work);
    }

    /// Does the next part of a walk. It takes whole buckets, so a few more SKUs than [`limits::WALKED_SKUS_MAX`].
    /// Returns false if there was no walk.
    pub(crate) fn walk_on(&mut self, work: &mut WorkV1) -> bool {
        let Some(mut walk) = self.data.walk else { return false };
        let mut count = 0;
        while count < limits::WALKED_SKUS_MAX {
            let Some(skus) = self.data.stock.keys_in(walk.bucket) else {
                work.walked = true;
                return true;
            };
            for sku in skus {
                count += 1;
                work.shares.full.insert(sku.clone());
                work.touch(sku, None);
            }
            walk.bucket += 1;
        }
        self.data.walk = Some(walk);
        true
    }

    /// Updates the number of units of a SKU that may be oversold at the moment.
    pub(crate) fn note_overlap(&mut self, sku: &str, exposures: &mut ExposuresV1) {
        let Some(stock) = self.data.stock.get(sku) else { return };
        let before = stock.overlap;
        // The overlap of a kit is counted at its components.
        let kit = self.data.kits.components(sku).is_some();
        let now = if kit { 0 } else { self.data.overlap_of(sku, exposures) };
        if before == now {
            return;
        }
        self.stock_mut(sku).overlap = now;
        self.overlaps.change(before, now);
    }
}

/// SKUs and units that may be oversold at the moment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OverlapsV1 {
    /// SKUs of which more may still be sold than is available.
    pub skus: u64,
    /// Units that may be sold beyond what is available.
    pub units: i64,
}

impl OverlapsV1 {
    pub(crate) fn change(&mut self, before: i64, now: i64) {
        self.skus = self.skus + u64::from(now > 0) - u64::from(before > 0);
        self.units = self.units.saturating_add(now - before);
    }
}

/// Sets the weights of the parts.
fn weigh(policy: &PolicyV1, parts: &mut [PartV1]) {
    match &policy.weights {
        WeightsV1::Fixed(named) => {
            for part in parts.iter_mut().filter(|part| !part.is_leaving) {
                let weight = named.get(part.channel.as_str()).copied().unwrap_or_default();
                part.weight = if named.is_empty() { 1 } else { weight.into() };
            }
        }
        WeightsV1::Velocity => {
            let mut selling: Vec<&mut PartV1> =
                parts.iter_mut().filter(|part| !part.is_leaving).collect();
            let velocities: Vec<u64> = selling.iter().map(|part| part.velocity).collect();
            let bounds = (policy.floor.unwrap_or(0), policy.cap.unwrap_or(WHOLE_PPM));
            let weights = by_velocity(&velocities, bounds);
            selling.iter_mut().zip(weights).for_each(|(part, weight)| part.weight = weight);
        }
    }
    // A channel without pushes cannot be told to sell less, so it keeps its share.
    for part in parts.iter_mut().filter(|part| !part.is_told && part.weight > 0) {
        part.kept = part.allocated;
    }
}

/// Weights in proportion to velocities, none below the floor or above the cap. If the bounds leave no choice, or
/// nothing sells, all weights are equal.
fn by_velocity(velocities: &[u64], (floor, cap): (Ppm, Ppm)) -> Vec<i128> {
    let scaled = |part: Ppm| i128::from(part) * (SCALE / i128::from(WHOLE_PPM));
    let (floor, cap) = (scaled(floor), scaled(cap));
    let count = i128::try_from(velocities.len()).unwrap_or(i128::MAX);
    let nothing_sells = velocities.iter().all(|velocity| *velocity == 0);
    if nothing_sells || floor * count >= SCALE || cap * count <= SCALE {
        return alloc::vec![1; velocities.len()];
    }
    let mut fixed: Vec<Option<i128>> = alloc::vec![None; velocities.len()];
    loop {
        let rest = SCALE - fixed.iter().flatten().sum::<i128>();
        let free = || velocities.iter().zip(&fixed).filter(|(_, part)| part.is_none());
        let sum: i128 = free().map(|(velocity, _)| i128::from(*velocity)).sum();
        let open = i128::try_from(free().count()).unwrap_or(1).max(1);
        let part = |velocity: u64| {
            if sum == 0 { rest / open } else { i128::from(velocity) * rest / sum }
        };
        let parts: Vec<i128> = velocities
            .iter()
            .zip(&fixed)
            .map(|(velocity, fixed)| fixed.unwrap_or_else(|| part(*velocity)))
            .collect();
        let below: i128 = parts.iter().map(|part| (floor - part).max(0)).sum();
        let above: i128 = parts.iter().map(|part| (part - cap).max(0)).sum();
        if below == 0 && above == 0 {
            return parts;
        }
        // Fix the parts on the side that is further out of bounds. The others may still come back in.
        for (part, fixed) in parts.iter().zip(&mut fixed) {
            if below >= above && *part < floor {
                *fixed = Some(floor);
            } else if above > below && *part > cap {
                *fixed = Some(cap);
            }
        }
    }
}

fn targets(available: i64, parts: &[PartV1]) -> Vec<i64> {
    let weights: Vec<i128> = parts.iter().map(|part| part.weight).collect();
    portion(available.max(0), &weights)
}

/// Divides units in proportion to weights. The largest remainders get the units that are left, so that the parts add
/// up; among equal remainders, the first wins. No part exceeds its weight if the weights add up to at least `units`.
pub(crate) fn portion(units: i64, weights: &[i128]) -> Vec<i64> {
    let total: i128 = weights.iter().sum();
    if total <= 0 || units <= 0 {
        return alloc::vec![0; weights.len()];
    }
    let units = i128::from(units);
    let mut parts: Vec<i128> = weights.iter().map(|weight| units * weight / total).collect();
    let left_over = units - parts.iter().sum::<i128>();
    let remainder = |n: usize| weights.get(n).map_or(0, |weight| -(units * weight % total));
    let mut by_remainder: Vec<(i128, usize)> =
        (0..weights.len()).map(|n| (remainder(n), n)).collect();
    by_remainder.sort_unstable();
    for (_, n) in by_remainder.iter().take(usize::try_from(left_over).unwrap_or(0)) {
        if let Some(part) = parts.get_mut(*n) {
            *part += 1;
        }
    }
    parts.into_iter().map(|part| i64::try_from(part).unwrap_or(i64::MAX)).collect()
}

/// Makes shares add up to what is available, with the smallest change. If `full` is set or a share is low, brings them
/// all the way to their targets.
fn settle(available: i64, parts: &mut [PartV1], full: bool, low: Ppm) {
    let targets = targets(available, parts);
    let total: i64 = targets.iter().sum();
    let held: i64 = parts.iter().map(|part| part.allocated).fold(0, i64::saturating_add);
    let spare = |part: &PartV1, target: i64| (part.allocated - target.max(part.kept)).max(0);
    let with = || parts.iter().zip(targets.iter().copied());
    let movable: Vec<i64> = with().map(|(part, target)| spare(part, target)).collect();
    let all_movable: i64 = movable.iter().sum();
    let is_low = |(part, target): (&PartV1, i64)| {
        i128::from(part.allocated) * i128::from(WHOLE_PPM) < i128::from(target) * i128::from(low)
    };
    let full = full || all_movable > 0 && with().any(is_low);
    let more = total - held;
    // Units taken from parts that have too much, first those that were surely not sold there.
    let taken = if full { all_movable.max(-more) } else { (-more).max(0) };
    let first = taken.min(all_movable);
    take(parts, &movable, first);
    let excess: Vec<i64> =
        parts.iter().zip(&targets).map(|(part, target)| (part.allocated - target).max(0)).collect();
    take(parts, &excess, taken - first);
    let missing: Vec<i128> = parts
        .iter()
        .zip(&targets)
        .map(|(part, target)| i128::from((target - part.allocated).max(0)))
        .collect();
    let given = portion(more + taken, &missing);
    parts.iter_mut().zip(given).for_each(|(part, units)| part.allocated += units);
}

fn take(parts: &mut [PartV1], from: &[i64], units: i64) {
    let from: Vec<i128> = from.iter().map(|units| i128::from(*units)).collect();
    let taken = portion(units, &from);
    parts.iter_mut().zip(taken).for_each(|(part, units)| part.allocated -= units);
}
