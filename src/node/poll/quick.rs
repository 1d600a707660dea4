//! Quick polls make up for late webhooks. Each asks only for the changes since the poll before it, which is one call with
//! an empty answer while nothing happens. It moves no cursor and ends no wait: the next full poll finds what it misses.
//!
//! An ERP has [its own steps](super::erp). For a shop, a list of ids and times would not be cheaper. The call itself is
//! most of a shop's work, each change would need a second call, and two changes within one second would look like one.
//!
//! The times of changes are by the channel's clock. Each record proves that this clock has reached its time, which bounds
//! how far the clock is behind this node's.

use std::time::Duration;

use config::ChannelConfig;
use connectors::ChannelKind;
use connectors::api::ApiError;
use connectors::kind::{QuickPolling, WebhookDelay};
use runtime::Backoff;
use state::Millis;
use state::channel::Definition;
use state::limits::{DAY_MS, SECOND_MS};
use tokio::time::Instant;

use super::erp::ErpPolls;
use super::round::PollRound;
use super::streak::FailureStreak;
use super::{PollPause, Poller};
use crate::inbox::RecordStore;
use crate::metrics::{PollRate, Punctuality, WebhookPath, WebhookReport};
use crate::replica::cluster_view::ClusterView;

/// Quick polls keep an idle shop busy for at most 1/n of the time.
const IDLE_PARTS: u32 = 10;
/// The same for a shop that had a change within [`SELLS_FOR`].
const SELLING_PARTS: u32 = 4;
const SELLS_FOR: Duration = Duration::from_secs(300);
/// Polls of which the fastest says how fast the shop is. One slow answer says little.
const TIMED_MAX: usize = 3;
/// Quick polls use 1/n of the calls that `rate.per_second` allows.
const RATE_PARTS: u64 = 4;
/// The same for `rate.per_day`.
const DAY_PARTS: u64 = 10;
/// Least time between quick polls of a kind that has none by default, if it has no webhooks or unreadable ones.
const SCARCE: Duration = Duration::from_secs(60);
/// Time between the quick polls that notice when prompt webhooks stop.
const WATCHFUL: Duration = Duration::from_secs(30);
/// The same for a shop that reports its changes itself. On an idle shop, these polls also make the plugin send its status.
const WITH_EVENTS: Duration = Duration::from_secs(60);

/// The least overlap of a full poll that the state asks for, if the kind lists changes at once.
const SHORT_OVERLAP_MS: Millis = 30 * SECOND_MS;

/// The default time between quick polls of a kind; `None` if it has no cheap request for recent changes.
fn default_interval(kind: ChannelKind) -> Option<Duration> {
    match kind.polls.quick {
        QuickPolling::Every(interval) => Some(interval),
        QuickPolling::WithoutWebhooks | QuickPolling::Never => None,
    }
}

/// The time between the quick polls of a channel, if it has any.
fn quick_interval(channel: &ChannelConfig, has_polls_only: bool) -> Option<Duration> {
    let is_scarce = has_polls_only && channel.kind.polls.quick != QuickPolling::Never;
    let default_interval = default_interval(channel.kind).or(is_scarce.then_some(SCARCE));
    // An explicit `poll.every` decides how often the channel is polled, so it turns the default quick polls off.
    let default_interval = if channel.poll.every.is_none() { default_interval } else { None };
    channel
        .poll
        .quick
        .map(config::Millis::duration)
        .or(default_interval)
        .filter(|interval| !interval.is_zero())
}

/// The same while a lost node keeps its webhooks away.
fn outage_interval(channel: &ChannelConfig) -> Option<Duration> {
    let scarce = (channel.kind.polls.quick != QuickPolling::Never).then_some(SCARCE);
    let chosen = channel.poll.quick.map(config::Millis::duration);
    chosen.or(default_interval(channel.kind)).or(scarce).filter(|interval| !interval.is_zero())
}

/// The time between the polls of a channel while no webhook comes.
#[must_use]
pub fn without_webhooks(channel: &ChannelConfig, definition: &Definition) -> Duration {
    let every = channel.poll.every().duration();
    let min = AllowedCalls::of(definition).for_orders(channel.kind).interval_min();
    quick_interval(channel, true).map_or(every, |quick| quick.max(min).min(every))
}

/// The time within which a kind lists most changes.
pub(super) fn lists_within_ms(kind: ChannelKind) -> Millis {
    if kind.polls.lists_at_once { 3 * SECOND_MS } else { 30 * SECOND_MS }
}

/// The calls that a channel allows.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct AllowedCalls {
    pub(super) rate_milli: u64,
    /// 0 for no limit.
    pub(super) per_day: u64,
}

impl AllowedCalls {
    pub(super) const fn of(definition: &Definition) -> Self {
        Self { rate_milli: definition.rate_milli, per_day: definition.per_day }
    }

    /// The calls for orders, which may have an API of their own.
    pub(super) fn for_orders(self, kind: ChannelKind) -> Self {
        Self { per_day: if kind.polls.calls_per_day.is_some() { 0 } else { self.per_day }, ..self }
    }

    /// The least time between quick polls that leaves most calls to pushes.
    pub(super) fn interval_min(self) -> Duration {
        let by_rate = RATE_PARTS * SECOND_MS * 1_000 / self.rate_milli.max(1);
        let by_day = (DAY_PARTS * DAY_MS).checked_div(self.per_day).unwrap_or(0);
        Duration::from_millis(by_rate.max(by_day))
    }
}

/// The schedule of a channel's quick polls.
pub(super) struct QuickPolls {
    kind: ChannelKind,
    has_polls_only: bool,
    /// The time since which this poller knows the channel's `webhook_url`. An earlier webhook may have used another.
    address_since: Option<Millis>,
    /// Time between two quick polls while webhooks are late; `None` if only unreadable webhooks start one.
    interval: Option<Duration>,
    /// The same while webhooks go to a lost node, and while they may.
    while_broken: Option<Duration>,
    while_doubtful: Option<Duration>,
    /// The same while the channel refuses all subscriptions.
    while_unsubscribed: Option<Duration>,
    /// Time between two full polls; zero if all polls are off.
    every: Duration,
    overlap_ms: Millis,
    /// The quick poll in progress, and when its next page is requested.
    round: Option<(PollRound, Instant)>,
    /// When the last quick poll began, or the last one that was given up ended.
    last: Instant,
    /// When the last finished poll of either sort began, by this node's clock.
    read_until: Millis,
    /// The channel's clock is at most so far behind this node's. At most `overlap_ms`.
    behind_ms: Millis,
    /// How long the channel took for the last quick polls, newest first.
    took: [Duration; TIMED_MAX],
    /// When a quick poll last listed a change.
    changed: Option<Instant>,
    /// Least time between polls after failures; zero after an answer.
    after_failure: Duration,
    /// Least time between polls since the channel limited them. It shrinks with each answer.
    after_limit: Duration,
    /// Least time between polls that an ERP asks for, unless `poll.quick` is set.
    erp_interval_min: Duration,
    /// Unreadable webhooks before the last quick poll.
    unreadable: u64,
    /// The failed polls of either sort.
    pub(super) streak: FailureStreak,
}

impl QuickPolls {
    pub(super) fn new(channel: &ChannelConfig, now: Millis, unreadable: u64) -> Self {
        let poll = &channel.poll;
        Self {
            kind: channel.kind,
            has_polls_only: channel.has_polls_only(),
            address_since: channel.webhook_url.is_some().then_some(now),
            interval: quick_interval(channel, channel.has_polls_only()),
            while_unsubscribed: quick_interval(channel, true),
            while_broken: outage_interval(channel),
            while_doubtful: if poll.every.is_none() || poll.quick.is_some() {
                outage_interval(channel)
            } else {
                None
            },
            every: poll.every().duration(),
            overlap_ms: poll.overlap.0,
            round: None,
            last: Instant::now(),
            read_until: now,
            behind_ms: poll.overlap.0,
            took: [Duration::ZERO; TIMED_MAX],
            changed: None,
            after_failure: Duration::ZERO,
            after_limit: Duration::ZERO,
            erp_interval_min: Duration::ZERO,
            unreadable,
            streak: FailureStreak::default(),
        }
    }

    /// How often the channel is polled, and why.
    pub(super) fn poll_rate(
        &self,
        webhooks: WebhookReport,
        allowed: AllowedCalls,
        is_cut_off: bool,
    ) -> PollRate {
        let (interval, reason) = self.interval_now(webhooks, allowed);
        PollRate {
            every: interval.unwrap_or(self.every).min(self.every),
            reason,
            webhooks,
            is_cut_off,
        }
    }

    /// The time between quick polls, if there are any now, and its reason.
    fn interval_now(
        &self,
        webhooks: WebhookReport,
        allowed: AllowedCalls,
    ) -> (Option<Duration>, &'static str) {
        let WebhookReport { punctuality, path, has_events, is_unsubscribed, .. } = webhooks;
        let is_unproven = self
            .address_since
            .is_some_and(|since| webhooks.last_received_ms.is_none_or(|at| at < since));
        let delay = self.kind.webhooks.delay;
        let (requested, reason) = match (self.interval, punctuality) {
            _ if self.every.is_zero() => (None, "poll.every is 0"),
            (Some(interval), _) if has_events => {
                (Some(interval.max(WITH_EVENTS)), "the shop reports changes at once")
            }
            _ if is_unsubscribed && self.while_unsubscribed.is_some() => {
                (self.while_unsubscribed, "its webhooks cannot be subscribed to")
            }
            _ if path == WebhookPath::Broken && self.while_broken.is_some() => {
                (self.while_broken, "webhooks go to a lost server")
            }
            _ if path == WebhookPath::Doubtful && self.while_doubtful.is_some() => {
                (self.while_doubtful, "webhooks may go to a lost server")
            }
            (None, Punctuality::Late) if !self.has_polls_only => {
                (None, "webhooks are late: set poll.quick to poll sooner")
            }
            (None, _) => (None, "poll.every"),
            (interval, _) if self.has_polls_only => (interval, "it has no webhooks"),
            (interval, _) if self.kind.is_master() => (interval, "reservations have no webhook"),
            (interval, _) if delay == WebhookDelay::Unmeasured => (interval, "poll.quick"),
            (interval, Punctuality::Late) => (interval, "webhooks are late"),
            (interval, _) if self.kind.resells_shipped => (interval, "shipments have no webhook"),
            (interval, Punctuality::Unknown) if delay == WebhookDelay::OftenLate => {
                (interval, "webhooks have not proved prompt yet")
            }
            (interval, _) if is_unproven => (interval, "no webhook has arrived yet"),
            (interval, Punctuality::Prompt) if delay == WebhookDelay::OftenLate => {
                (interval.max(Some(WATCHFUL)), "webhooks are prompt")
            }
            (_, Punctuality::Prompt) => (None, "webhooks are prompt"),
            (_, Punctuality::Unknown) => (None, "poll.every"),
        };
        let Some(requested) = requested.filter(|requested| *requested < self.every) else {
            return (None, reason);
        };
        let (min, cause) = self.interval_min(allowed);
        if min > requested { (Some(min), cause) } else { (Some(requested), reason) }
    }

    /// The least time between quick polls that spares the channel, and its reason.
    fn interval_min(&self, allowed: AllowedCalls) -> (Duration, &'static str) {
        let sells = self.changed.is_some_and(|at| at.elapsed() < SELLS_FOR);
        let took = self.took.iter().min().copied().unwrap_or_default();
        let bounds = [
            (took * if sells { SELLING_PARTS } else { IDLE_PARTS }, "the shop responds slowly"),
            (allowed.interval_min(), "the shop's rate allows no more"),
            (self.erp_interval_min, "it is idle, and its tills take a second call"),
            (self.after_limit, "the shop limited the calls"),
            (self.after_failure, "the last poll failed"),
        ];
        bounds.into_iter().max_by_key(|(min, _)| *min).unwrap_or_default()
    }

    /// When the next page of a quick poll is requested, if at all.
    pub(super) fn due(&self, webhooks: WebhookReport, allowed: AllowedCalls) -> Option<Instant> {
        if let Some((_, due)) = &self.round {
            return Some(*due);
        }
        if webhooks.unreadable > self.unreadable && !self.every.is_zero() {
            let default_interval = self.interval.or(default_interval(self.kind)).unwrap_or(SCARCE);
            return Some(self.last + default_interval.max(self.interval_min(allowed).0));
        }
        self.interval_now(webhooks, allowed).0.map(|interval| self.last + interval)
    }

    /// The overlap that is enough for a full poll that the state asks for; `None` if it needs the whole. Each order on
    /// a page costs the channel time.
    pub(super) fn short_overlap_ms(&self) -> Option<Millis> {
        self.kind.polls.lists_at_once.then(|| self.behind_ms.max(SHORT_OVERLAP_MS))
    }

    /// Continues behind a finished full poll. Clocks drift and are set, so the channel's is measured anew.
    pub(super) fn follow(&mut self, full: &PollRound, now: Millis) {
        (self.behind_ms, self.after_failure) = (self.overlap_ms, Duration::ZERO);
        self.finished(full, now);
    }

    fn finished(&mut self, round: &PollRound, now: Millis) {
        self.streak = FailureStreak::default();
        self.read_until = self.read_until.max(round.began).min(now);
        if let Some(newest) = round.newest {
            self.behind_ms = self.behind_ms.min(now.saturating_sub(newest));
        }
    }

    fn begin(&mut self, now: Millis, unreadable: u64) -> PollRound {
        (self.last, self.unreadable) = (Instant::now(), unreadable);
        let since = self.read_until.saturating_sub(self.behind_ms);
        PollRound::new(since, lists_within_ms(self.kind), now)
    }

    fn succeeded(&mut self, round: &PollRound, now: Millis) {
        self.finished(round, now);
        self.took.rotate_right(1);
        self.took[0] = round.took;
        self.changed = round.newest.map(|_| Instant::now()).or(self.changed);
        self.after_failure = Duration::ZERO;
        self.after_limit = self.after_limit * 19 / 20;
    }

    fn failed(&mut self, reason: &PollPause) {
        let backoff = Backoff::new(self.interval.unwrap_or(SCARCE), self.every);
        let is_limited = matches!(reason, PollPause::Api(ApiError::Limited { .. }));
        let pause = if is_limited { &mut self.after_limit } else { &mut self.after_failure };
        *pause = reason.pause(backoff.after(*pause));
        self.last = Instant::now();
    }
}

impl<A: ClusterView, S: RecordStore> Poller<A, S> {
    /// Reads one page of a quick poll. A poll that fails is given up: the next one asks for the same changes.
    /// After a rate limit, it resumes at its page instead. Returns true if the poll is finished.
    pub(super) async fn poll_quickly(
        &self,
        polls: &mut QuickPolls,
        erp_polls: Option<&mut ErpPolls>,
        webhooks: WebhookReport,
        cluster_now: Millis,
    ) -> bool {
        let mut round = match polls.round.take() {
            Some((round, _)) => round,
            None => polls.begin((self.clock)(), webhooks.unreadable),
        };
        let stored = if let Some((erp, erp_polls)) = self.source.erp().zip(erp_polls) {
            round.committed = cluster_now;
            let outcome = Box::pin(self.poll_erp(erp, erp_polls, &mut round)).await;
            if self.channel.poll.quick.is_none() {
                polls.erp_interval_min = erp_polls.interval_min();
            }
            outcome.map(|()| true)
        } else {
            let requested_at = Instant::now();
            let page = self.source.recent_changes(round.from, round.pages.page()).await;
            round.took += requested_at.elapsed();
            self.keep_page(&mut round, page).await
        };
        let was_lasting = polls.streak.is_lasting;
        match &stored {
            Ok(true) => polls.succeeded(&round, (self.clock)()),
            Ok(false) => {
                let due = Instant::now() + round.pause();
                polls.round = Some((round, due));
            }
            Err(reason) => {
                self.failed(reason, "a quick poll broke off");
                polls.failed(reason);
                polls.streak.extend(reason, (self.clock)());
                if !round.pages.is_first()
                    && matches!(reason, PollPause::Api(ApiError::Limited { .. }))
                {
                    polls.round = Some((round, Instant::now() + polls.after_limit));
                }
            }
        }
        let is_finished = matches!(stored, Ok(true));
        // Raises stop and resume with the streak, so its note cannot wait for the next full poll.
        if polls.streak.is_lasting != was_lasting {
            self.record_error(&stored.map(|_| ()), 0, &polls.streak);
        }
        is_finished
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // An address that receives nothing made sales wait five minutes, which is worse than having none.
    #[test]
    fn polls_are_quick_until_a_webhook_arrives_at_the_address() {
        let settings = "name = 'shop'\nkind = 'shopify'\nwebhook_url = 'https://hooks.example'";
        let channel: ChannelConfig = toml::from_str(settings).unwrap();
        let polls = QuickPolls::new(&channel, 1_000, 0);
        let allowed = AllowedCalls { rate_milli: 2_000, per_day: 0 };
        for (last_received_ms, seconds) in [(None, 10), (Some(999), 10), (Some(1_001), 300)] {
            let webhooks = WebhookReport { last_received_ms, ..WebhookReport::default() };
            assert_eq!(polls.poll_rate(webhooks, allowed, false).every.as_secs(), seconds);
        }
    }
}
