//! The job that finds a channel's orders. Each step fetches the orders that wait for it, and then reads one page of the
//! [full](super::full) or the [quick](super::quick) poll.

use std::collections::BTreeMap;
use std::time::Duration;

use connectors::api::budget::{self, Priority, Work};
use connectors::kind::WebhookDelay;
use state::channel::connections::Stage;
use tokio::time::Instant;

use super::deleted::DeletedOrdersWalk;
use super::erp::ErpPolls;
use super::fetch::Tried;
use super::full::{ClusterTime, FullPolls};
use super::quick::QuickPolls;
use super::schedule::{Job, Next};
use super::streak::FailureStreak;
use super::{CHECK_INTERVAL, IDLE, PollPause, Poller, fault};
use crate::inbox::RecordStore;
use crate::metrics::notes::{ChannelWork, NoteKind};
use crate::replica::cluster_view::ClusterView;

/// The shortest time between two preparations of the client on a node that does not poll.
const PREPARE_INTERVAL_MIN: Duration = Duration::from_secs(60);

struct OrderPolls {
    time: ClusterTime,
    full: FullPolls,
    quick: QuickPolls,
    erp: Option<ErpPolls>,
    tried: BTreeMap<String, Tried>,
    deleted: DeletedOrdersWalk,
    /// The last drift check before the newest full poll.
    reconciled: u64,
    /// When a node that stands by prepares its client again.
    prepare_at: Instant,
    /// When the next check for disabled webhooks is due.
    silenced_at: Instant,
}

impl<A: ClusterView, S: RecordStore> Job<A, S> for OrderPolls {
    fn observe(&mut self, poller: &Poller<A, S>) {
        self.time.follow(poller.cluster.read_state(|state| state.data().now));
    }

    fn runs_here(&self, poller: &Poller<A, S>) -> bool {
        poller.is_mine() && poller.stage() != Stage::Catalogue && poller.database().is_followed()
    }

    async fn step(&mut self, poller: &Poller<A, S>) -> Next {
        poller.fetch(&mut self.tried).await;
        poller.prepare_erp(&mut self.erp);
        let (name, full, quick) = (poller.channel.name.as_str(), &mut self.full, &mut self.quick);
        let webhooks = poller.webhooks();
        let allowed = poller.allowed_calls().for_orders(poller.channel.kind);
        let is_cut_off = poller.is_cut_off(&quick.streak);
        poller.metrics.set_poll_rate(name, Some(quick.poll_rate(webhooks, allowed, is_cut_off)));
        let poll_due_at =
            poller.cluster.read_state(|state| state.poll_due_at(name, full.last_poll_at));
        let drift_check = (poller.reconciled() > self.reconciled).then(Instant::now);
        let unread = self.erp.as_ref().is_some_and(ErpPolls::needs_full_poll).then(Instant::now);
        let early_at = drift_check.or(unread).or(poll_due_at.map(|at| self.time.reaches(at)));
        // Early polls have no bound of their own, and would leave no calls to audits.
        let full_at = full.due(poller.within_quota(early_at, Priority::Spare));
        let retry_at = if full.round.is_none() { quick.streak.retry_at } else { None };
        let full_at = full_at.into_iter().chain(retry_at).min();
        let full_at = poller.within_quota(full_at, Priority::Sale);
        let quick_at = poller.within_quota(quick.due(webhooks, allowed), Priority::Sale);
        // The poll that has waited longer goes first, so that the pages of one do not keep the other out.
        let next = full_at.into_iter().chain(quick_at).min();
        if next.is_none_or(|at| at > Instant::now()) {
            return self.rest(next);
        }
        let is_finished = if next == full_at {
            // A poll in progress finds the orders that a drift check asks for.
            self.reconciled = poller.reconciled();
            let may_be_short = full.is_early() && drift_check.is_none();
            if let Some(overlap) = quick.short_overlap_ms()
                && may_be_short
            {
                full.begin_short(poller.begin(self.time.now()).shortened(overlap));
            }
            if let Some(erp) = &mut self.erp {
                erp.is_all_requested |= early_at.is_some_and(|at| at <= Instant::now());
            }
            poller.poll_fully(self).await
        } else {
            poller.poll_quickly(quick, self.erp.as_mut(), webhooks, self.time.now()).await
        };
        if is_finished {
            poller.record_silenced(&mut self.silenced_at).await;
        }
        Next::Now
    }

    /// Drops the status of this node's polls, and keeps its client ready for webhooks.
    async fn stand_by(&mut self, poller: &Poller<A, S>) -> Next {
        (self.quick.streak, self.erp) = (FailureStreak::default(), None);
        let name = poller.channel.name.as_str();
        poller.metrics.set_poll_rate(name, None);
        poller.note_vanished(0);
        if Instant::now() >= self.prepare_at {
            self.prepare_at =
                Instant::now() + poller.channel.poll.every().duration().max(PREPARE_INTERVAL_MIN);
            if let Err(error) = poller.source.prepare().await {
                tracing::debug!(channel = name, %error, "it is asked again later");
            }
        }
        Next::OnChangeBetween { earliest: None, latest: Instant::now() + IDLE }
    }
}

impl OrderPolls {
    /// Rests until a poll is due at `poll_at`, an order may be fetched again, or the state has changed.
    fn rest(&self, poll_at: Option<Instant>) -> Next {
        let now = Instant::now();
        let until = poll_at.map_or(now + IDLE, |at| at.min(now + IDLE));
        Next::OnChangeBetween {
            earliest: Some(until.min(now + CHECK_INTERVAL)),
            latest: self.tried.values().map(|tried| tried.next).fold(until, Instant::min),
        }
    }
}

impl<A: ClusterView, S: RecordStore> Poller<A, S> {
    pub(super) async fn poll_orders(&self) {
        let is_timed = self.channel.kind.webhooks.delay != WebhookDelay::Unmeasured;
        self.metrics.webhook_delays.watch(&self.channel.name, is_timed);
        let mut polls = OrderPolls {
            time: ClusterTime::new(self.cluster.read_state(|state| state.data().now)),
            full: FullPolls::new(self.channel.poll.every().duration()),
            quick: QuickPolls::new(&self.channel, (self.clock)(), self.webhooks().unreadable),
            erp: None,
            tried: BTreeMap::new(),
            deleted: DeletedOrdersWalk::new(),
            reconciled: self.reconciled(),
            prepare_at: Instant::now(),
            silenced_at: Instant::now(),
        };
        self.schedule(&mut polls).await;
    }

    /// Puts a poll off until its quota allows it. A wait within the call would hold up the fetches of orders.
    fn within_quota(&self, due: Option<Instant>, priority: Priority) -> Option<Instant> {
        let due = due?;
        if self.read_channel(|channel| channel.cursor).flatten().is_some() {
            self.metrics.meter(&self.channel.name).budget().inherit();
        }
        Some(budget::closed_until(Work::Polls, priority).map_or(due, |until| until.max(due)))
    }

    /// Reads one page of a full poll, and schedules the next. Returns true if the poll is finished.
    async fn poll_fully(&self, polls: &mut OrderPolls) -> bool {
        let OrderPolls { time, full, quick, erp, deleted, .. } = polls;
        let cluster_now = time.now();
        full.round.get_or_insert_with(|| self.begin(cluster_now)).writes.until = full.writes_until;
        let polled = if let Some((erp, polls)) = self.source.erp().zip(erp.as_mut())
            && let Some(mut round) = full.round.take()
        {
            let page = Box::pin(self.next_erp_page(erp, polls, &mut round)).await;
            self.after_page(&mut full.round, round, page)
        } else {
            self.poll(&mut full.round, cluster_now).await
        };
        let (finished, mut done) = match polled {
            Ok(finished) => (finished, Ok(())),
            Err(reason) => {
                quick.streak.extend(&reason, (self.clock)());
                (None, Err(reason))
            }
        };
        if let Some(round) = &finished {
            quick.follow(round, (self.clock)());
            self.record_pages(None);
            done = self.find_deleted(deleted).await;
            Box::pin(self.follow_kits()).await;
        }
        if let Err(reason) = &done {
            self.failed(reason, "a poll broke off, and is tried again later");
        }
        if let Some(note) = full.round.as_ref().and_then(|round| round.pages.record()) {
            self.record_pages(Some(&note));
        }
        let delays = full.round.as_ref().map_or(deleted.failures, |round| round.delays);
        self.record_error(&done, delays, &quick.streak);
        full.schedule(finished.as_ref());
        finished.is_some()
    }

    /// Shows operators why nothing comes from the channel, if somebody has to fix that.
    pub(super) fn record_error(
        &self,
        done: &Result<(), PollPause>,
        delays: u32,
        streak: &FailureStreak,
    ) {
        let reason = match done {
            Ok(()) => {
                let locations = self.source.locations().map(|text| NoteKind::Locations.with(text));
                self.note(ChannelWork::Locations, locations);
                None
            }
            // `Later` is an error of this node, not of the channel. `Restored` has a condition of its own.
            Err(PollPause::Later(_) | PollPause::Restored) => return,
            Err(PollPause::Endless(reason)) => return self.record_pages(Some(reason)),
            Err(PollPause::Api(error))
                if !streak.is_lasting && fault::may_pass_soon(error, delays) =>
            {
                return;
            }
            Err(PollPause::Api(error)) => match fault::note(self.channel.kind, error, delays) {
                None => return,
                reason => reason,
            },
        };
        self.note(ChannelWork::Polls, reason);
    }

    /// Sets the note about a poll with too many pages. It stays until a poll ends.
    fn record_pages(&self, note: Option<&str>) {
        let note = note.map(|reason| NoteKind::EndlessPages.with(reason));
        self.note(ChannelWork::Pages, note);
    }
}
