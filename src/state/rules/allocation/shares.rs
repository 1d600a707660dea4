//! Shares: the units of a split SKU that each listing was allotted and has not sold.
//!
//! A *split* SKU gives each listing its own part of the stock. The *target* of a share is the part
//! that the policy's weights give it. A *sum* is a list of locations shown as one quantity. A
//! *walk* is a pass over all SKUs, spread over commands, that brings shares to their targets.
//!
//! Shares are replicated, as [`Listing::allocated`](crate::listing::Listing::allocated). After every command, the
//! shares of a SKU at one location, or at those that sums join, add up to its part of what is free there. A channel's own changes (a sale, a cancellation,
//! a reservation for it) come off its own share, so a sale costs no push elsewhere. Any other change is divided so that
//! shares come nearer to their targets, without needless moves. A receipt, a low share while others have too much, a
//! request, and a periodic rebalance bring shares to their targets.
//!
//! A move never takes units that may have been sold already. Moving a share does not raise a listing by itself: a raise
//! waits until the listing that gave up units has confirmed that it shows less ([`listing`](crate::listing)).

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use crate::allocation::policy::{LOW_DEFAULT_PPM, Ppm, WHOLE_PPM, Weights};
use crate::allocation::sums::{Supplies, fair_parts, fitted, narrow, supplies};
use crate::allocation::{Exposures, Mode, Policy};
use crate::engine::data::Data;
use crate::engine::work::PendingShares;
use crate::engine::{Engine, Work};
use crate::listing::{ListingId, ListingKey, sku_of};
use crate::{Id, Reply, limits};

pub use records::allocation::SkuWalk;

/// The value that stands for 100% in weights with a floor and a cap: they are in billionths.
const SCALE: i128 = 1_000_000_000;

/// A listing that shares a SKU.
#[derive(Clone, Debug, Default)]
pub(crate) struct SharingListing<'a> {
    pub(crate) key: ListingKey,
    /// The locations that it sells from.
    pub(crate) sources: &'a [String],
    /// Its target is proportional to this.
    pub(crate) weight: i128,
    /// Its share.
    pub(crate) allocated: i64,
    /// Units of its share that may have been sold already. No move takes them.
    retained: i64,
    /// The units among these that are missing on the channel, and count as sold.
    missing: i64,
    velocity: u64,
    /// Its automatic buffer.
    pub(super) buffer: i64,
    /// True if the others get its share, because it is leaving or closed, or nobody buys there.
    gives_up: bool,
    /// False if the channel gets no pushes, so that it cannot be told to show less.
    pub(super) receives_pushes: bool,
}

impl SharingListing<'_> {
    /// Its share after its own changes.
    pub(super) fn share_after(&self, sku: &str, pending: &PendingShares) -> i64 {
        self.allocated.saturating_add(pending.own_change(sku, &self.key)).max(0)
    }
}

impl Data {
    /// The listings that share a SKU, in groups that have no location in common. The policy sets their weights; without
    /// one, they are 0.
    pub(crate) fn sharing(
        &self,
        sku: &str,
        policy: Option<&Policy>,
    ) -> Vec<Vec<SharingListing<'_>>> {
        let mut all = Vec::new();
        for (key, listing) in
            self.stock.get(sku).into_iter().flat_map(|stock| stock.listings.iter())
        {
            let Some(channel) = self.channels.get(key.channel()) else { continue };
            let leaving = channel.leaving;
            let is_abandoned = leaving.is_some_and(|leaving| leaving.is_abandoned);
            let sells_nothing = channel.definition.shows_on_hand();
            let is_on_trial = self.is_on_trial(key.channel());
            let (retained, missing) = if is_abandoned || sells_nothing || is_on_trial {
                (0, 0)
            } else {
                let overwritten = listing.discrepancy.unexplained().overwritten();
                (listing.missing() + listing.doubtful(), listing.missing() - overwritten)
            };
            all.push(SharingListing {
                key,
                sources: channel.sources_of(&listing),
                weight: 0,
                allocated: listing.allocated,
                retained,
                missing,
                velocity: listing.velocity.velocity,
                buffer: listing.velocity.buffer,
                gives_up: listing.removing
                    || leaving.is_some()
                    || channel.closed.is_some()
                    || is_on_trial
                    || sells_nothing,
                receives_pushes: channel.definition.pushes,
            });
        }
        let mut groups = grouped(all);
        if let Some(policy) = policy {
            for parts in &mut groups {
                weigh(policy, parts);
            }
        }
        groups
    }

    /// The units that a group shares at each of its locations.
    pub(crate) fn supplies_of(&self, sku: &str, parts: &[SharingListing<'_>]) -> Supplies {
        supplies(parts.iter().map(|part| part.sources), |at, is_first| {
            self.own_supply(sku, at, is_first).into()
        })
    }

    /// The current target of a listing's share, by the listing's [name](ListingKey::name) on its channel.
    #[must_use]
    pub fn target(&self, channel: &str, name: &str) -> Option<i64> {
        let (key, sku) = ListingKey::parse(channel, name);
        let policy = self.policy_of(sku)?;
        self.sharing(sku, Some(policy)).into_iter().find_map(|parts| {
            let at = parts.iter().position(|part| part.key == key)?;
            targets_in(&self.supplies_of(sku, &parts), &parts).get(at).copied()
        })
    }
}

impl Engine {
    /// Makes the shares of a SKU add up to its free units.
    pub(crate) fn share_out(&mut self, work: &mut Work, sku: &str) {
        let policy = self.data.policy_of(sku).filter(|p| p.mode == Mode::Split);
        // A SKU that is not split has no shares, unless a walk has yet to clear them.
        if policy.is_none() && self.data.walk.is_none() {
            return;
        }
        let low = policy.map_or(0, |policy| policy.low_share.unwrap_or(LOW_DEFAULT_PPM));
        let full = work.shares.full.contains(sku);
        let mut changes = Vec::new();
        for mut parts in self.data.sharing(sku, policy) {
            let before: Vec<i64> = parts.iter().map(|part| part.allocated).collect();
            for part in &mut parts {
                let own = work.shares.take_own_change(sku, &part.key);
                part.allocated = part.allocated.saturating_add(own).max(0);
            }
            let supplies = self.data.supplies_of(sku, &parts);
            if have_same_locations(&parts) {
                settle_unsold(narrow(supplies.values().sum()), &mut parts, full, low);
            } else {
                settle_overlapping(&supplies, &mut parts, full, low);
            }
            let moved =
                parts.into_iter().zip(before).filter(|(part, before)| part.allocated != *before);
            changes.extend(moved.map(|(part, _)| (part.key, part.allocated)));
        }
        for (key, allocated) in changes {
            self.change_listing(&ListingId { key, sku: sku.into() }, |listing| {
                listing.allocated = allocated;
            });
        }
    }

    /// Updates the shares that a command is about to use, because a walk may not have reached them.
    pub(crate) fn share_out_early(&mut self, work: &mut Work, skus: &[String]) {
        if self.data.walk.is_none() {
            return;
        }
        for sku in skus.iter().take(limits::INTENT_SKUS_MAX) {
            for related in self.data.kits.related(sku_of(sku)) {
                self.share_out(work, &related);
            }
        }
    }

    /// Brings the shares of these SKUs to their targets, or starts a walk that does so for all SKUs.
    pub fn rebalance(&mut self, work: &mut Work, skus: Option<Vec<String>>) -> Reply {
        let Some(skus) = skus else {
            *self.data.rebalanced_mut() = work.stamp.now;
            self.walk(work);
            return Reply::Done;
        };
        if skus.len() > limits::WALKED_SKUS_MAX {
            return Reply::Rejected("too many SKUs in one request".into());
        }
        if let Some(unknown) = skus.iter().find(|sku| self.data.stock.get(sku.as_str()).is_none()) {
            return Reply::Rejected(alloc::format!("there is no SKU {unknown:?}"));
        }
        for sku in skus {
            work.shares.full.insert(sku.as_str().into());
            work.touch(&sku, None);
        }
        Reply::Done
    }

    /// Starts a walk over all SKUs, and does its first part.
    pub(crate) fn walk(&mut self, work: &mut Work) {
        *self.data.walk_mut() = Some(SkuWalk { bucket: 0, began: work.stamp.now });
        self.continue_sku_walk(work);
    }

    /// Does the next part of a walk. It takes whole buckets, so a few more SKUs than [`limits::WALKED_SKUS_MAX`].
    pub fn continue_sku_walk(&mut self, work: &mut Work) {
        let Some(mut walk) = self.data.walk else { return };
        let has_removals = !self.data.removed_channels.is_empty()
            || self.data.channels.values().any(|channel| channel.leaving.is_some());
        let mut count = 0;
        while count < limits::WALKED_SKUS_MAX {
            let Some(skus) = self.data.stock.keys_in(walk.bucket) else {
                work.walked = true;
                return;
            };
            for sku in skus.cloned().collect::<Vec<_>>() {
                count += 1;
                if has_removals {
                    self.end_levels_of_removed_erps(work, &sku);
                }
                work.touch(&sku, None);
                work.shares.full.insert(sku);
            }
            walk.bucket += 1;
        }
        *self.data.walk_mut() = Some(walk);
    }

    /// Updates the number of units of a SKU that may be oversold at the moment.
    pub(crate) fn record_overlap(&mut self, sku: &str, exposures: &mut Exposures) {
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

/// Groups listings by location. A sum joins the groups of its locations.
fn grouped(all: Vec<SharingListing<'_>>) -> Vec<Vec<SharingListing<'_>>> {
    // The location that stands for the group of each location of a sum.
    let mut leaders: BTreeMap<&String, &String> = BTreeMap::new();
    for part in &all {
        let [first, _, ..] = part.sources else { continue };
        let joined: Vec<&String> =
            part.sources.iter().map(|at| *leaders.entry(at).or_insert(at)).collect();
        leaders
            .values_mut()
            .filter(|leader| joined.contains(leader))
            .for_each(|leader| *leader = first);
    }
    let mut groups: BTreeMap<Option<&String>, Vec<SharingListing<'_>>> = BTreeMap::new();
    for part in all {
        let leader = part.sources.first().map(|first| leaders.get(first).copied().unwrap_or(first));
        groups.entry(leader).or_default().push(part);
    }
    groups.into_values().collect()
}

pub(crate) fn have_same_locations(parts: &[SharingListing<'_>]) -> bool {
    let first = parts.first().map(|part| part.sources).unwrap_or_default();
    let is_same = |sources: &[String]| {
        sources.len() == first.len() && sources.iter().all(|at| first.contains(at))
    };
    parts.iter().all(|part| is_same(part.sources))
}

fn weigh(policy: &Policy, parts: &mut [SharingListing]) {
    match &policy.weights {
        Weights::Fixed(named) => {
            // The listings of a channel divide its weight.
            let channels = parts.iter().filter(|part| !part.gives_up);
            let channels: Vec<Id> = channels.map(|part| part.key.channel().into()).collect();
            let is_plain = channels.windows(2).all(|pair| pair.first() != pair.last());
            for part in parts.iter_mut().filter(|part| !part.gives_up) {
                let channel = part.key.channel();
                let weight = named.get(channel).copied().unwrap_or_default();
                part.weight = if named.is_empty() { 1 } else { weight.into() };
                if !is_plain {
                    let together =
                        channels.iter().filter(|candidate| *candidate == channel).count();
                    part.weight *= SCALE / i128::try_from(together).unwrap_or(SCALE);
                }
            }
        }
        Weights::Velocity => {
            let mut selling: Vec<&mut SharingListing> =
                parts.iter_mut().filter(|part| !part.gives_up).collect();
            let velocities: Vec<u64> = selling.iter().map(|part| part.velocity).collect();
            let bounds = (policy.floor.unwrap_or(0), policy.cap.unwrap_or(WHOLE_PPM));
            let weights = by_velocity(&velocities, bounds);
            selling.iter_mut().zip(weights).for_each(|(part, weight)| part.weight = weight);
        }
    }
    // A channel without pushes cannot be told to sell less, so it keeps its share.
    for part in parts.iter_mut().filter(|part| !part.receives_pushes && part.weight > 0) {
        part.retained = part.allocated;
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

fn targets(available: i64, parts: &[SharingListing]) -> Vec<i64> {
    let weights: Vec<i128> = parts.iter().map(|part| part.weight).collect();
    portion(available.max(0), &weights)
}

/// The targets of a group, whose listings may sell from different locations.
pub(crate) fn targets_in(supplies: &Supplies, parts: &[SharingListing<'_>]) -> Vec<i64> {
    fair_parts(supplies, &parts.iter().map(|part| (part.sources, part.weight)).collect::<Vec<_>>())
}

/// Returns true if a share is low while another has units to spare.
fn is_uneven(parts: &[SharingListing<'_>], targets: &[i64], low: Ppm) -> bool {
    let with = || parts.iter().zip(targets.iter().copied());
    let is_low = |(part, target): (&SharingListing<'_>, i64)| {
        i128::from(part.allocated) * i128::from(WHOLE_PPM) < i128::from(target) * i128::from(low)
    };
    with().any(|(part, target)| part.allocated > target.max(part.retained)) && with().any(is_low)
}

/// Like [`settle`], for listings whose locations overlap in part. A share keeps the units up to its target first, then
/// those that may be sold already, and then the rest. Shares below their targets get what is left.
fn settle_overlapping(supplies: &Supplies, parts: &mut [SharingListing<'_>], full: bool, low: Ppm) {
    let targets = targets_in(supplies, parts);
    let full = full || is_uneven(parts, &targets, low);
    let rounds = parts.iter().zip(targets).map(|(part, target)| {
        let SharingListing { allocated, retained, .. } = *part;
        (
            part.sources,
            [
                allocated.min(target),
                allocated.min(retained),
                if full { 0 } else { allocated },
                target,
            ],
        )
    });
    let shares = fitted(supplies, &rounds.collect::<Vec<_>>());
    parts.iter_mut().zip(shares).for_each(|(part, share)| part.allocated = share);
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

/// Like [`settle`], but leaves the missing units out. Their order may take an hour, or never come, and a listing that they
/// have emptied needs a new share meanwhile.
fn settle_unsold(mut available: i64, parts: &mut [SharingListing], full: bool, low: Ppm) {
    if parts.iter().all(|part| part.weight == 0) {
        available = 0;
    }
    for part in parts.iter_mut() {
        part.missing = part.missing.min(available).min(part.allocated).max(0);
        available -= part.missing;
        part.allocated -= part.missing;
        part.retained -= part.missing;
    }
    settle(available, parts, full, low);
    for part in parts {
        part.allocated += part.missing;
    }
}

/// Makes shares add up to what is available, with the smallest change. If `full` is set or a share is low, brings them
/// all the way to their targets.
fn settle(available: i64, parts: &mut [SharingListing], full: bool, low: Ppm) {
    let targets = targets(available, parts);
    let total: i64 = targets.iter().sum();
    let held: i64 = parts.iter().map(|part| part.allocated).fold(0, i64::saturating_add);
    let spare =
        |part: &SharingListing, target: i64| (part.allocated - target.max(part.retained)).max(0);
    let with = || parts.iter().zip(targets.iter().copied());
    let movable: Vec<i64> = with().map(|(part, target)| spare(part, target)).collect();
    let all_movable: i64 = movable.iter().sum();
    let full = full || is_uneven(parts, &targets, low);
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

fn take(parts: &mut [SharingListing], from: &[i64], units: i64) {
    let from: Vec<i128> = from.iter().map(|units| i128::from(*units)).collect();
    let taken = portion(units, &from);
    parts.iter_mut().zip(taken).for_each(|(part, units)| part.allocated -= units);
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn shares_add_up_to_the_unit() {
        // Rounding could hand out a unit twice, or lose it.
        assert_eq!(portion(100, &[40, 30, 20, 10]), [40, 30, 20, 10]);
        for units in 0..500 {
            assert_eq!(
                portion(units, &[40, 30, 20, 10]).iter().sum::<i64>(),
                units,
                "{units} units"
            );
        }
        assert_eq!(portion(-5, &[40, 30]), [0, 0]);
        assert_eq!(portion(7, &[0, 0]), [0, 0]);
        assert_eq!(portion(i64::MAX, &[i128::from(u32::MAX), 1]).iter().sum::<i64>(), i64::MAX);
    }

    #[test]
    fn parts_by_velocity_keep_their_bounds() {
        // Without a floor, a channel that has sold nothing would never get stock. Without a cap, one that sold
        // everything would get all of it.
        let part = |velocities: &[u64], floor: Ppm, cap: Ppm| {
            let parts = by_velocity(velocities, (floor, cap));
            let all: i128 = parts.iter().sum();
            parts.iter().map(|part| part * 1_000 / all).collect::<Vec<_>>()
        };
        assert_eq!(part(&[30, 10], 0, WHOLE_PPM), [750, 250]);
        assert_eq!(part(&[30, 10, 0], 100_000, WHOLE_PPM), [675, 225, 100]);
        assert_eq!(part(&[98, 1, 1], 50_000, 600_000), [600, 200, 200]);
        assert_eq!(part(&[98, 2, 0], 50_000, 600_000), [600, 350, 50]);
        assert_eq!(part(&[0, 0], 0, WHOLE_PPM), [500, 500]);
        // Bounds that leave no choice.
        assert_eq!(part(&[9, 1, 1], 400_000, WHOLE_PPM), [333, 333, 333]);
        assert_eq!(part(&[9, 1, 1], 0, 200_000), [333, 333, 333]);
        assert_eq!(part(&[u64::MAX, u64::MAX], 0, WHOLE_PPM), [500, 500]);
        assert!(by_velocity(&[], (0, WHOLE_PPM)).is_empty());
    }

    fn part() -> impl Strategy<Value = SharingListing<'static>> {
        let parts = (0..5i128, 0..40i64, 0..10i64);
        parts.prop_map(|(weight, allocated, retained)| SharingListing {
            weight,
            allocated,
            retained,
            ..SharingListing::default()
        })
    }

    proptest! {
        #[test]
        fn what_must_not_move_does_not(
            parts in proptest::collection::vec(part(), 1..6),
            available in -5..120i64,
            (full, low) in (any::<bool>(), 0..=WHOLE_PPM),
        ) {
            // A needless move costs two pushes. A move of units that were sold would take a channel's share below zero.
            let mut after = parts.clone();
            settle(available, &mut after, full, low);
            let anybody = parts.iter().any(|part| part.weight > 0);
            let total = if anybody { available.max(0) } else { 0 };
            let sum = |parts: &[SharingListing]| parts.iter().map(|part| part.allocated).sum::<i64>();
            prop_assert_eq!(sum(&after), total);
            let targets = targets(available, &parts);
            let down = |(a, b): (&SharingListing, &SharingListing)| (a.allocated - b.allocated).max(0);
            let up = |(a, b): (&SharingListing, &SharingListing)| (b.allocated - a.allocated).max(0);
            let taken: i64 = parts.iter().zip(&after).map(down).sum();
            let given: i64 = parts.iter().zip(&after).map(up).sum();
            let is_low = |(part, target): (&SharingListing, &i64)| {
                i128::from(part.allocated) * 1_000_000 < i128::from(*target) * i128::from(low)
            };
            if !full && !parts.iter().zip(&targets).any(is_low) {
                // Only the units of the change itself move.
                let more = total - sum(&parts);
                prop_assert_eq!((taken, given), ((-more).max(0), more.max(0)));
            }
            for ((before, after), target) in parts.iter().zip(&after).zip(&targets) {
                prop_assert!(after.allocated >= 0);
                // No share moves past its target.
                let (low, high) = (before.allocated.min(*target), before.allocated.max(*target));
                prop_assert!((low..=high).contains(&after.allocated), "{before:?} to {after:?} of {target}");
                if total >= sum(&parts) {
                    prop_assert!(after.allocated >= before.allocated.min(before.retained));
                }
            }
            // A second call moves nothing.
            let mut again = after.clone();
            settle(available, &mut again, full, low);
            let shares = |parts: &[SharingListing]| parts.iter().map(|part| part.allocated).collect::<Vec<_>>();
            prop_assert_eq!(shares(&again), shares(&after));
        }
    }
}
