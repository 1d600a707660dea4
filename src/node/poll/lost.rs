//! Polls the time that this node's damaged inbox may have lost.
//!
//! The node does so itself, because the channel's home does not know of the loss. The cursor of the full polls does not move.

use runtime::Backoff;
use state::channel::connections::Stage;
use state::limits::HOUR_MS;
use tokio::time::sleep;

use super::round::PollRound;
use super::{CHECK_INTERVAL, Poller, RETRY_DELAY, RETRY_DELAY_MAX};
use crate::inbox::RecordStore;
use crate::replica::cluster_view::ClusterView;

/// A webhook may have come this long after the change that it told.
const WEBHOOK_DELAY_MS: u64 = HOUR_MS;

impl<A: ClusterView, S: RecordStore> Poller<A, S> {
    /// Returns once the channel has listed all orders that changed since the loss began.
    pub(super) async fn poll_lost(&self) {
        let (name, damage) = (&self.channel.name, &self.metrics.fitness.damage);
        let loss = damage.lock().inbox_loss.filter(|loss| loss.is_recent((self.clock)()));
        let Some(loss) = loss else { return };
        let since = loop {
            let stored = self.cluster.read_state(|state| {
                state
                    .data()
                    .channels
                    .get(name)
                    .map(|channel| (channel.definition.fetches, channel.since))
            });
            match stored {
                Some((false, _)) => return,
                Some((true, since)) if self.stage() != Stage::Catalogue => break since,
                _ => sleep(CHECK_INTERVAL).await,
            }
        };
        let from = loss.from.saturating_sub(WEBHOOK_DELAY_MS).max(since);
        let begin = || PollRound::new(from, self.channel.poll.overlap.0, (self.clock)());
        let (mut round, mut failures) = (begin(), 0);
        loop {
            let page = self.source.changes(round.from, round.page.as_deref()).await;
            match self.keep_page(&mut round, page).await {
                Ok(true) => break,
                Ok(false) => sleep(round.pause()).await,
                Err(reason) => {
                    self.failed(&reason, "the poll for lost webhooks is tried again later");
                    if !reason.passes() {
                        round = begin();
                    }
                    sleep(reason.pause(Backoff::new(RETRY_DELAY, RETRY_DELAY_MAX).delay(failures)))
                        .await;
                    failures += 1;
                }
            }
        }
        damage.lock().polled.insert(name.clone());
    }
}
