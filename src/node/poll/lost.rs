//! Polls the time that this node's damaged inbox may have lost.
//!
//! The node does so itself, because the channel's home does not know of the loss. The cursor of the full polls does not move.

use state::channel::connections::Stage;
use state::limits::HOUR_MS;

use super::round::PollRound;
use super::schedule::{Job, Next, Retries};
use super::{CHECK_INTERVAL, Poller, RETRY_DELAY, RETRY_DELAY_MAX};
use crate::inbox::RecordStore;
use crate::replica::cluster_view::ClusterView;

/// The longest delay between a change and its webhook.
const WEBHOOK_DELAY_MS: u64 = HOUR_MS;

struct LostPoll {
    /// The time of the earliest change that a lost webhook may have reported.
    from: u64,
    /// `None` until the channel may be polled.
    round: Option<PollRound>,
    retries: Retries,
}

impl<A: ClusterView, S: RecordStore> Job<A, S> for LostPoll {
    fn runs_here(&self, _: &Poller<A, S>) -> bool {
        true
    }

    async fn step(&mut self, poller: &Poller<A, S>) -> Next {
        let begin = |from| PollRound::new(from, poller.channel.poll.overlap.0, (poller.clock)());
        let Some(round) = &mut self.round else {
            return match poller.read_channel(|channel| (channel.definition.fetches, channel.since))
            {
                Some((false, _)) => Next::Never,
                Some((true, since)) if poller.stage() != Stage::Catalogue => {
                    self.round = Some(begin(self.from.max(since)));
                    Next::Now
                }
                _ => Next::After(CHECK_INTERVAL),
            };
        };
        let page = poller.source.changes(round.from, round.pages.page()).await;
        match poller.keep_page(round, page).await {
            Ok(true) => {
                poller.metrics.fitness.damage.lock().polled.insert(poller.channel.name.clone());
                Next::Never
            }
            Ok(false) => Next::After(round.pause()),
            Err(reason) => {
                poller.failed(&reason, "the poll for lost webhooks is tried again later");
                if !reason.passes() {
                    *round = begin(round.since);
                }
                Next::After(reason.pause(self.retries.failed()))
            }
        }
    }
}

impl<A: ClusterView, S: RecordStore> Poller<A, S> {
    /// Returns once the channel has listed all orders that changed since the loss began.
    pub(super) async fn poll_lost(&self) {
        let loss = self.metrics.fitness.damage.lock().inbox_loss;
        let Some(loss) = loss.filter(|loss| loss.is_recent((self.clock)())) else { return };
        let from = loss.from.saturating_sub(WEBHOOK_DELAY_MS);
        let retries = Retries::new(RETRY_DELAY, RETRY_DELAY_MAX);
        self.schedule(&mut LostPoll { from, round: None, retries }).await;
    }
}
