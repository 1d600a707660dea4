//! A *survey* reads many quantities with spare calls, from the channel's list or in batches, and compares them with the
//! state. It commits only the names of listings that differ, and the pusher reads those again.
//!
//! So a survey decides nothing, and an outdated quantity costs one reading. It runs beside the pusher, and holds up no push.

mod early;
mod pass;
#[cfg(test)]
mod tests;

use std::sync::atomic::{AtomicU64, Ordering};

use config::ChannelConfig;
use connectors::api::budget::{Priority, with_priority};
use connectors::kind::QuickPolling;
use connectors::{OfferAddress, QuantityApi};
use futures::future::join_all;
use parking_lot::Mutex;
use state::channel::Definition;
use state::limits::{DAY_MS, MINUTE_MS, RECONCILED_AT_ONCE_MAX};
use state::listing::Listing;
use state::{Millis, State};
use tokio::time::{Duration, Instant, sleep, sleep_until};

use super::{IDLE, Poller};
use crate::inbox::RecordStore;
use crate::push::address;
use crate::replica::cluster_view::ClusterView;
use pass::SurveyPass;

/// Most units of a listing that is read often.
const LOW_UNITS_MAX: i64 = 3;
/// The time between its readings. The rest of a minute is for the pushes.
const LOW_EVERY_MS: Millis = 55_000;
/// How far a list of changes reaches back before the last survey, because clocks differ and changes are listed late.
const OVERLAP_MS: Millis = 2 * MINUTE_MS;
/// The longest stop of surveys that such a list makes up for. Drift checks find older changes.
const GAP_MS_MAX: Millis = 180 * MINUTE_MS;

/// Returns true if surveys make the scheduled drift checks of a channel. The pusher reads a small one by itself.
pub(crate) fn is_surveyed(state: &State, name: &str) -> bool {
    let listed = usize::try_from(state.counts(name).listed).unwrap_or(usize::MAX);
    listed > RECONCILED_AT_ONCE_MAX
        && state.data().channels.get(name).is_some_and(|channel| {
            channel.definition.fetches && !channel.definition.shows_on_hand()
        })
}

/// Returns true if a channel's listings with few units are read often while it is live, because its orders come late.
#[must_use]
pub fn reads_low_stock(
    config: &ChannelConfig,
    definition: &Definition,
    reconcile_every: Millis,
) -> bool {
    let has_only_slow_polls = config.kind.polls.quick == QuickPolling::Never
        && config.kind.webhooks.parse_queued.is_some()
        && config.sqs.is_none()
        && config.sns.is_none()
        && config.poll.every().0 > LOW_EVERY_MS;
    reconcile_every > 0
        && definition.pushes
        && definition.fetches
        && (has_only_slow_polls || definition.capabilities().lists_when_paid)
}

/// The surveys of one channel on this node. By default there are none.
#[derive(Default)]
pub struct Surveys {
    every: Millis,
    drift_checks: AtomicU64,
    /// The last day of the quota on which low stock took calls.
    low_day: Mutex<Option<u64>>,
}

impl Surveys {
    /// Surveys that check for drift at this interval; none at all for 0.
    #[must_use]
    pub fn every(every: Millis) -> Self {
        Self { every, ..Self::default() }
    }

    pub(super) fn drift_checks(&self) -> u64 {
        self.drift_checks.load(Ordering::Relaxed)
    }

    /// Returns true while less than half of a quota is used. Low stock adds a quarter, or it would displace the audits.
    pub(super) fn leaves_spare_calls(&self, used: DailyUse) -> bool {
        used.spent < used.all.div_ceil(2)
            || *self.low_day.lock() == Some(used.day) && used.leaves_reserve()
    }
}

/// The calls of a daily quota on one day.
#[derive(Clone, Copy)]
pub(super) struct DailyUse {
    day: u64,
    spent: u64,
    all: u64,
}

impl DailyUse {
    /// The last quarter is for pushes.
    const fn leaves_reserve(self) -> bool {
        self.spent < self.all - self.all / 4
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    /// Finds any difference.
    Drift,
    /// Finds sales of the last units before their orders arrive.
    LowStock,
}

impl Purpose {
    /// The survey uses 1/n of the calls per second that the channel allows.
    const fn rate_parts(self) -> u64 {
        match self {
            Self::Drift => 4,
            Self::LowStock => 2,
        }
    }

    /// The survey uses 1/n of a daily quota.
    const fn day_parts(self) -> u64 {
        match self {
            Self::Drift => 20,
            Self::LowStock => 3,
        }
    }

    fn covers(self, listing: &Listing) -> bool {
        listing.push.error().is_none()
            && match self {
                // Further readings would keep a listing with a timer from becoming certain.
                Self::Drift => listing.wakes_at().is_none(),
                Self::LowStock => [listing.expected(), listing.shown_min()]
                    .into_iter()
                    .flatten()
                    .any(|units| (1..=LOW_UNITS_MAX).contains(&units)),
            }
    }
}

/// Listings under a daily quota have their own schedule, so that the others do not wait for it.
#[derive(Clone, Copy)]
struct Survey {
    purpose: Purpose,
    takes_quota: bool,
}

impl<A: ClusterView, S: RecordStore> Poller<A, S> {
    /// Makes the surveys that are due, while this node is the channel's home.
    pub(super) async fn survey(&self) {
        let Some(reader) = self.reader.as_deref() else { return };
        if self.surveys.every == 0 {
            return;
        }
        let mut loops = Vec::new();
        for purpose in [Purpose::Drift, Purpose::LowStock] {
            for takes_quota in [false, true] {
                loops.push(self.repeat_survey(reader, Survey { purpose, takes_quota }));
            }
        }
        with_priority(Priority::Spare, join_all(loops)).await;
    }

    async fn repeat_survey(&self, reader: &dyn QuantityApi, survey: Survey) {
        let Survey { purpose, takes_quota } = survey;
        let is_low = purpose == Purpose::LowStock;
        let every = if is_low { LOW_EVERY_MS } else { self.surveys.every };
        let (mut began, mut interval) = (Instant::now(), every.min(LOW_EVERY_MS));
        let mut listed_at = (self.clock)();
        let mut surveyed_at = listed_at;
        loop {
            let scheduled = async {
                sleep_until(began + Duration::from_millis(interval)).await;
                while !self.is_survey_due(survey, interval.max(every)) {
                    sleep(IDLE).await;
                }
            };
            tokio::select! {
                biased;
                () = scheduled => {}
                () = self.drifts_spread(survey, surveyed_at), if !is_low && !takes_quota => {}
            }
            began = Instant::now();
            let now = (self.clock)();
            surveyed_at = now;
            let quota = self.daily_use();
            let mut addresses = self.addresses(move |listing| purpose.covers(listing)).await;
            addresses
                .retain(|one| (quota.is_some() && reader.takes_daily_quota(one)) == takes_quota);
            if !is_low && !addresses.is_empty() {
                self.surveys.drift_checks.fetch_add(1, Ordering::Relaxed);
            }
            let from = listed_at.clamp(now.saturating_sub(GAP_MS_MAX), now);
            let since_ms = is_low.then_some(from.saturating_sub(OVERLAP_MS));
            let mut pass = SurveyPass::new(self, reader, survey);
            let calls = Box::pin(pass.run(addresses, since_ms)).await;
            if !pass.lacks_list {
                listed_at = now;
            }
            interval = every;
            if let Some(DailyUse { day, all, .. }) = quota.filter(|_| takes_quota) {
                interval = every.max((calls * purpose.day_parts() * DAY_MS / all).min(DAY_MS));
                if is_low && calls > 0 {
                    *self.surveys.low_day.lock() = Some(day);
                }
            }
        }
    }

    fn is_survey_due(&self, survey: Survey, interval: Millis) -> bool {
        let (config, now) = (&self.channel, (self.clock)());
        let is_due = self.cluster.read_state(|state| {
            state.data().channels.get(&config.name).is_some_and(|channel| match survey.purpose {
                // A complete audit counts as a check, and so does a requested one.
                Purpose::Drift => {
                    // The pusher's own check rests once a quarter of a daily quota is spent, which low stock alone does.
                    let is_resting =
                        channel.reading.is_some() && self.surveys.low_day.lock().is_some();
                    (is_surveyed(state, &config.name) || is_resting)
                        && channel.reconciled.saturating_add(interval) <= now
                }
                Purpose::LowStock => {
                    reads_low_stock(config, &channel.definition, self.surveys.every)
                }
            })
        });
        is_due && self.may_survey(survey)
    }

    fn may_survey(&self, Survey { purpose, takes_quota }: Survey) -> bool {
        let is_live = self.cluster.read_state(|state| {
            state.data().channels.get(&self.channel.name).is_some_and(|channel| {
                channel.definition.receives_pushes()
                    && channel.leaving.is_none()
                    && !channel.is_paused(state.data().now)
            })
        });
        let has_calls = |used: DailyUse| match purpose {
            Purpose::Drift => self.surveys.leaves_spare_calls(used),
            Purpose::LowStock => used.leaves_reserve(),
        };
        is_live && (!takes_quota || self.daily_use().is_some_and(has_calls)) && self.is_mine()
    }

    /// Today's use of the daily quota, if the channel has one.
    pub(super) fn daily_use(&self) -> Option<DailyUse> {
        let meter = self.metrics.meter(&self.channel.name);
        self.cluster.read_state(|state| {
            let (channel, now) = (state.data().channels.get(&self.channel.name)?, state.data().now);
            let day = channel.quota_day(now);
            let spent = channel.spent(now).saturating_add(meter.unreported(day));
            let per_day = Some(channel.definition.per_day).filter(|calls| *calls > 0);
            Some(DailyUse { day, spent, all: per_day.or(self.channel.kind.polls.calls_per_day)? })
        })
    }

    /// The addresses of some of the channel's listings. The replica is not locked meanwhile.
    pub(super) async fn addresses(
        &self,
        is_meant: impl Fn(&Listing) -> bool + Send,
    ) -> Vec<OfferAddress> {
        let all = self.cluster.read_state(|state| state.data().stock.clone());
        let mut addresses = Vec::new();
        for (sku, stock) in all.iter() {
            for (key, listing) in stock.listings.packed() {
                if key.channel() == self.channel.name {
                    let listing = listing.get();
                    if is_meant(&listing) {
                        addresses.push(address(&self.channel, &key.name(sku), listing.spec));
                    }
                }
            }
            tokio::task::coop::consume_budget().await;
        }
        addresses
    }
}
