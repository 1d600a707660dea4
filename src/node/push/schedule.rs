//! Chooses what is pushed next, and how urgently. Sales come first, and among them SKUs with few units left and those
//! that sell fastest. Other changes get the rest of the rate and of the day's calls.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;

use parking_lot::Mutex;
use state::State;
use state::allocation::Exposures;
use state::command::origin::Lane;
use state::limits::{INTENT_SKUS_MAX, WINDOW_SALE_MS};
use state::listing::{Class, Listing, ListingKey};
use tokio::sync::watch;
use tokio::time::Instant;

use super::rate_limit::Urgency;
use super::{CHECK_INTERVAL, Pusher, address};
use crate::replica::cluster_view::ClusterView;

/// After this many rounds for sales, other changes go first once. Sales may never end, and one of them may be stuck.
const SALES_IN_A_ROW: usize = 4;
/// Most other changes in a batch of sales. A large batch takes a shop longer.
const BESIDE_SALES_MAX: usize = 10;
/// Most sets in one intent, if a call sets few rows at once.
const SETS_MAX: usize = 4;
/// SKUs with fewer units left than this go first: the next sale may be one too many.
const FEW: i64 = 3;
/// Most SKUs whose sales are counted. Beyond it all counts are halved, and those that reach 0 are dropped.
const COUNTED_MAX: usize = 10_000;
/// Most listings that are examined to find one that is not a sale. Later ones follow when these are done.
const SCANNED_MAX: usize = 1_000;
/// Sales after which all counts are halved, so that they reflect recent sales.
const COUNTS_MAX: u64 = 20_000;

/// Counts how often each SKU was recently pushed for a sale, to know which sell fastest.
#[derive(Default)]
pub(super) struct Tiers(Mutex<DueCounts>);

#[derive(Default)]
struct DueCounts {
    /// Recent pushes for a sale, by SKU.
    sales: BTreeMap<String, u64>,
    /// The sum of `sales`.
    all: u64,
    /// Smallest count among the fastest-selling fifth.
    fast: u64,
}

impl Tiers {
    fn sold<'a>(&self, skus: impl Iterator<Item = &'a String>) {
        let mut counts = self.0.lock();
        for sku in skus {
            *counts.sales.entry(sku.clone()).or_default() += 1;
            counts.all += 1;
        }
        if counts.sales.len() > COUNTED_MAX || counts.all > COUNTS_MAX {
            counts.sales.retain(|_, count| {
                *count /= 2;
                *count > 0
            });
            counts.all = counts.sales.values().sum();
        }
        let mut sorted: Vec<u64> = counts.sales.values().copied().collect();
        sorted.sort_unstable();
        counts.fast = sorted.get(sorted.len() * 4 / 5).copied().unwrap_or(0).max(2);
    }

    /// Up to `max` of the fastest-selling SKUs that are `requested`.
    fn fast(&self, max: usize, requested: impl Fn(&str) -> bool) -> Vec<String> {
        let counts = self.0.lock();
        let fast = counts.sales.iter().filter(|(_, count)| **count >= counts.fast);
        fast.map(|(sku, _)| sku).filter(|sku| requested(sku)).take(max).cloned().collect()
    }

    fn is_fast(&self, sku: &str) -> bool {
        let counts = self.0.lock();
        counts.sales.get(sku).is_some_and(|count| *count >= counts.fast)
    }
}

impl<A: ClusterView> Pusher<A> {
    /// Waits until a lane has something due, until `changed` or a timeout. Returns how urgent it is, if anything is
    /// due.
    pub(super) async fn something_is_due(
        &self,
        lane: Lane,
        mut changed: watch::Receiver<u64>,
    ) -> Option<Urgency> {
        let found = self.cluster.read_state(|state| self.next(state, lane));
        if found.is_some() {
            return found;
        }
        let nexts = self.retries.next().into_iter().chain(self.next_read_at());
        let until = nexts.fold(Instant::now() + CHECK_INTERVAL, Instant::min);
        // Both a change and the timeout lead to another look.
        let _ = tokio::time::timeout_at(until, changed.changed()).await;
        self.cluster.read_state(|state| self.next(state, lane))
    }

    /// Waits until the urgent lane has something due and a call is allowed. Quantities are computed only then, so that they
    /// do not grow old while waiting. `None` if the caller should look again.
    pub(super) async fn wait_for_a_call(&self, changed: watch::Receiver<u64>) -> Option<Urgency> {
        let urgency = self.something_is_due(Lane::Urgent, changed).await?;
        tokio::select! {
            biased;
            () = self.sale_is_due(), if urgency == Urgency::Slow => None,
            () = self.rate_limiter.ready(urgency) => Some(urgency),
        }
    }

    /// Like [`wait_for_a_call`](Self::wait_for_a_call), without waiting. A sale is due even if its call has to wait.
    pub(super) fn due_now(&self) -> Option<Urgency> {
        let urgency = self.cluster.read_state(|state| self.next(state, Lane::Urgent))?;
        (urgency == Urgency::Quick || self.rate_limiter.closed_until(urgency).is_none())
            .then_some(urgency)
    }

    /// Returns when a sale must be pushed to the channel.
    async fn sale_is_due(&self) {
        let mut changed = self.cluster.watch();
        loop {
            changed.borrow_and_update();
            let is_due =
                |state: &State| self.sales(state).next().is_some() || self.accepted_is_sold(state);
            if self.cluster.read_state(is_due) {
                return;
            }
            // Both a change and the timeout lead to another look.
            let _ = tokio::time::timeout(CHECK_INTERVAL, changed.changed()).await;
        }
    }

    /// Sales that must be pushed to the channel, except those that it has just refused.
    fn sales<'a>(&'a self, state: &'a State) -> impl Iterator<Item = (u64, &'a str)> {
        let sales = state.urgent().of(&self.channel.name);
        sales.filter(|(_, sku)| self.may_call(state, sku, Urgency::Quick))
    }

    fn next(&self, state: &State, lane: Lane) -> Option<Urgency> {
        let name = self.channel.name.as_str();
        let channel = state.data().channels.get(name)?;
        let definition = &channel.definition;
        self.rate_limiter.allow(definition.rate_milli, definition.burst);
        let slow = self.left_today(state)? == Urgency::Slow && !self.awaits_links(state);
        match lane {
            Lane::Urgent if self.sales(state).next().is_some() => Some(Urgency::Quick),
            Lane::Urgent if slow && !self.slow_due(state, 1).is_empty() => Some(Urgency::Slow),
            Lane::Normal if slow && self.many_are_due(state) => Some(Urgency::Slow),
            Lane::Urgent | Lane::Normal => None,
        }
    }

    /// The pushes that may still use calls today: `Slow` for all, `Quick` for sales only. `None` if no calls are left
    /// or the channel is paused, and while its default place is being changed.
    pub(super) fn left_today(&self, state: &State) -> Option<Urgency> {
        let channel = state.data().channels.get(&self.channel.name)?;
        // A quantity of another default place would pass for an edit.
        let own = self.channel.api.as_ref().and_then(|api| api.location_id.as_ref());
        let places = own.zip(channel.places.pushed_to.as_ref()).filter(|_| channel.sells());
        if channel.is_paused(state.data().now) || places.is_some_and(|(own, stored)| own != stored)
        {
            return None;
        }
        // With several quotas, each listing's own quota is checked later.
        if self.has_several_quotas() { Some(Urgency::Slow) } else { self.left_of_quota(state) }
    }

    pub(super) fn has_several_quotas(&self) -> bool {
        self.channel.kind.polls.calls_per_day.is_some()
    }

    /// The calls of today that this node has not reported yet.
    pub(super) fn unreported_calls(&self, state: &State) -> u64 {
        let channel = state.data().channels.get(&self.channel.name);
        channel.map_or(0, |channel| self.meter.unreported(channel.quota_day(state.data().now)))
    }

    /// Returns true if a listing does not rest after a failure, and its quota has calls of this urgency.
    pub(super) fn may_call(&self, state: &State, sku: &str, urgency: Urgency) -> bool {
        let is_left = || {
            self.left_of_quota(state).is_some_and(|left| left == Urgency::Slow || left == urgency)
        };
        let has_own_quota = || {
            let listing = state.data().listing(&self.channel.name, sku);
            let address = listing.map(|listing| address(&self.channel, sku, listing.spec));
            address.is_some_and(|address| !self.client.takes_daily_quota(&address))
        };
        let target = || Some(state.data().allocation(&self.channel.name, sku)?.desired);
        let rests = self.retries.rests(sku) && !self.retries.is_lowered(sku, target);
        !rests && (!self.has_several_quotas() || is_left() || has_own_quota())
    }

    /// The pushes for which the daily quota has calls.
    fn left_of_quota(&self, state: &State) -> Option<Urgency> {
        let channel = state.data().channels.get(&self.channel.name)?;
        let spent = channel.spent(state.data().now).saturating_add(self.unreported_calls(state));
        let allowed = [(Class::Return, Urgency::Slow), (Class::Sale, Urgency::Quick)].into_iter();
        allowed
            .filter(|(class, _)| channel.definition.allows(*class, spent))
            .map(|(_, urgency)| urgency)
            .next()
    }

    /// The SKUs that the urgent lane takes next.
    pub(super) fn due(&self, urgency: Urgency) -> Vec<String> {
        let calls = self.client.calls();
        let (rows, each) = (calls.rows_max.max(1), calls.calls_a_set.max(1));
        let sales = self.sales_in_a_row.fetch_add(1, Ordering::Relaxed);
        let is_their_turn = urgency == Urgency::Slow || sales == SALES_IN_A_ROW;
        if is_their_turn {
            self.sales_in_a_row.store(0, Ordering::Relaxed);
        }
        let others = self.cluster.read_state(|state| {
            let room = if is_their_turn {
                rows.min(INTENT_SKUS_MAX)
            } else if each < rows {
                // A further row of a batch costs no call.
                rows.saturating_sub(state.urgent().count(&self.channel.name)).min(BESIDE_SALES_MAX)
            } else {
                0
            };
            let may = room > 0 && self.left_today(state) == Some(Urgency::Slow);
            let mut others = if may { self.slow_due(state, room) } else { Vec::new() };
            // A row that has failed might make the sales in its call fail too.
            others.retain(|sku| is_their_turn || !self.retries.has_failed(sku));
            others
        });
        if urgency == Urgency::Slow {
            return self
                .cluster
                .read_state(|state| self.large_reading(state, &others))
                .unwrap_or(others);
        } else if others.len() == rows {
            return others;
        }
        let max =
            (rows * (self.rate_limiter.at_once() / each).clamp(1, SETS_MAX)).min(INTENT_SKUS_MAX);
        let mut found = self.cluster.read_state(|state| {
            let (data, name) = (state.data(), self.channel.name.as_str());
            let mut exposures = Exposures::default();
            let due = self.sales(state).take(2 * max + self.retries.count());
            let ranked = due.map(|(deadline, sku)| {
                let (key, plain) = ListingKey::parse(name, sku);
                let allocation = data.listing(name, sku).and_then(|listing| {
                    data.allocation_of((&key, plain), &listing, &mut exposures)
                });
                let left = allocation.map_or(0, |allocation| allocation.available_to_sell);
                let behind = self.retries.behind(sku);
                // A listing that has failed may need a call of its own, which it gets only as the first.
                let is_slow = !self.tiers.is_fast(sku) && !self.retries.has_failed(sku);
                (behind, left >= FEW, is_slow, deadline, sku.to_string())
            });
            ranked.collect::<Vec<_>>()
        });
        found.sort_unstable();
        found.truncate(max.saturating_sub(others.len()));
        let other_count = others.len();
        let skus = self
            .retries
            .together(others.into_iter().chain(found.into_iter().map(|(.., sku)| sku)).collect());
        self.tiers.sold(skus.iter().skip(other_count));
        skus
    }

    /// More listings than `next`, if all of them only wait for a reading and one call reads them.
    fn large_reading(&self, state: &State, next: &[String]) -> Option<Vec<String>> {
        let batch = |sku: &String| {
            let listing = state.data().listing(&self.channel.name, sku)?;
            let is_reading = state.must_be_read(sku, &listing)
                && listing.by_orders().is_none()
                && !self.retries.has_failed(sku);
            self.client
                .large_batch(&address(&self.channel, sku, listing.spec))
                .filter(|_| is_reading)
        };
        let max = next.iter().try_fold(INTENT_SKUS_MAX, |max, sku| Some(max.min(batch(sku)?)))?;
        let mut skus = self.slow_due(state, max);
        skus.retain(|sku| batch(sku).is_some());
        (skus.len() > next.len()).then_some(skus)
    }

    /// Changes other than sales: overdue ones, those of the fastest-selling SKUs, then the others by their deadline. If a
    /// feed takes the slower SKUs, the urgent lane only takes those of them that must be read first.
    fn slow_due(&self, state: &State, max: usize) -> Vec<String> {
        // Once a quota is used up, the search passes all listings that wait for it.
        let is_short =
            self.has_several_quotas() && self.left_of_quota(state) != Some(Urgency::Slow);
        if is_short && Instant::now() < *self.others_from.lock() {
            return Vec::new();
        }
        let found = self.search_slow(state, max);
        if is_short && found.is_empty() {
            *self.others_from.lock() = Instant::now() + CHECK_INTERVAL;
        }
        found
    }

    fn search_slow(&self, state: &State, max: usize) -> Vec<String> {
        let name = self.channel.name.as_str();
        if state.due().count(name) == state.urgent().count(name) {
            return Vec::new();
        }
        let fast = self.tiers.fast(max, |sku| {
            let due = state.data().listing(name, sku).filter(Listing::is_due);
            due.and_then(|listing| listing.push.stale())
                .is_some_and(|stale| stale.class != Class::Sale)
                && self.may_call(state, sku, Urgency::Slow)
        });
        let by_feed = self.many_are_due(state);
        let due = state.due().of(name).filter(|(_, sku)| self.may_call(state, sku, Urgency::Slow));
        let due = due.take(SCANNED_MAX).filter(|(_, sku)| {
            let by_feed = by_feed && self.may_feed(state, sku);
            self.stale_class(state, sku)
                .is_some_and(|(sale, is_known)| !(sale || by_feed && is_known))
        });
        let (deadlines, mut slow): (Vec<u64>, Vec<&str>) =
            due.take(max + self.retries.count()).unzip();
        let overdue = deadlines.partition_point(|deadline| *deadline < state.data().now);
        slow.splice(overdue..overdue, fast.iter().map(String::as_str));
        let mut taken = BTreeSet::new();
        slow.retain(|sku| taken.insert(*sku));
        slow.sort_by_key(|sku| self.retries.behind(sku));
        self.retries.together(slow.into_iter().take(max).map(ToString::to_string).collect())
    }

    /// Returns whether a listing waits because of a sale, and whether it can be pushed without a reading first.
    fn stale_class(&self, state: &State, sku: &str) -> Option<(bool, bool)> {
        let listing = state.data().listing(&self.channel.name, sku)?;
        let sale = listing.push.stale()?.class == Class::Sale;
        let unread = state.must_be_read(sku, &listing);
        Some((sale, !unread))
    }

    /// Returns true if a listing may go by feed. A row includes unshipped units, so it would undo a shipment on its way.
    fn may_feed(&self, state: &State, sku: &str) -> bool {
        let may_ship = self.channel.kind.resells_shipped
            && state
                .data()
                .listing(&self.channel.name, sku)
                .is_some_and(|listing| listing.range.unshipped() > 0);
        !may_ship && !self.tiers.is_fast(sku)
    }

    fn many_are_due(&self, state: &State) -> bool {
        let name = self.channel.name.as_str();
        let calls = self.client.calls();
        let from = *self.feeds_from.lock();
        if Instant::now() < from {
            return false;
        }
        // Do not count listings whose quantity is unknown. They are read first, and rarely need a push afterwards.
        let slow = || {
            let due =
                state.due().of(name).filter(|(_, sku)| self.may_feed(state, sku)).take(SCANNED_MAX);
            let due = due.filter_map(|(_, sku)| state.data().listing(name, sku));
            let sure =
                due.filter(|listing| listing.range.shown().is_some() && !listing.range.must_read());
            let slow =
                sure.filter(|listing| listing.push.stale().is_some_and(|s| s.class != Class::Sale));
            slow.take(calls.feed_rows_min).count()
        };
        let count = state.due().count(name) - state.urgent().count(name);
        calls.feed_rows_max > 0
            && (count >= calls.feed_rows_min && slow() >= calls.feed_rows_min
                || state.urgent().count(name) > self.in_a_window(state))
    }

    /// Rows that single calls can set within the time allowed for a sale.
    fn in_a_window(&self, state: &State) -> usize {
        let channel = state.data().channels.get(&self.channel.name);
        let rate_milli = channel.map_or(0, |channel| channel.definition.rate_milli);
        let in_time = usize::try_from(rate_milli.saturating_mul(WINDOW_SALE_MS) / 1_000_000);
        let calls = self.client.calls();
        let rows = in_time.unwrap_or(usize::MAX).saturating_mul(calls.rows_max);
        (rows / calls.calls_a_set.max(1)).max(calls.feed_rows_min)
    }

    /// The SKUs of the next feed: changes other than sales, and sales that cannot be pushed in time by single calls. The
    /// fastest-selling SKUs are left to single calls.
    pub(super) fn bulk_due(&self, max: usize) -> Vec<String> {
        let max = max.min(INTENT_SKUS_MAX);
        self.cluster.read_state(|state| {
            let name = self.channel.name.as_str();
            let tail = state.urgent().of(name).skip(self.in_a_window(state)).map(|(_, sku)| sku);
            let slow = state.due().of(name).map(|(_, sku)| sku);
            let slow = slow.filter(|sku| {
                self.stale_class(state, sku).is_some_and(|(sale, is_known)| !sale && is_known)
            });
            tail.chain(slow)
                .filter(|sku| self.may_feed(state, sku))
                .take(max)
                .map(ToString::to_string)
                .collect()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // In a feed with the long tail, the few SKUs that sell every minute would wait.
    #[test]
    fn the_fastest_fifth_are_those_that_sold_most_of_late() {
        let tiers = Tiers::default();
        let skus: Vec<String> = (0..10).map(|n| format!("SKU-{n}")).collect();
        tiers.sold(skus.iter());
        assert!(!skus.iter().any(|sku| tiers.is_fast(sku)));
        for _ in 0..5 {
            tiers.sold(skus.iter().take(2));
        }
        let fast: Vec<bool> = skus.iter().map(|sku| tiers.is_fast(sku)).collect();
        assert_eq!(fast.iter().filter(|fast| **fast).count(), 2);
        assert!(fast.iter().take(2).all(|fast| *fast));
        // Old sales are forgotten, and the number of counts stays bounded.
        let many: Vec<String> = (0..=COUNTED_MAX).map(|n| format!("OTHER-{n}")).collect();
        tiers.sold(many.iter());
        assert!(tiers.0.lock().sales.len() <= COUNTED_MAX);
    }
}
