//! Notices that a channel is *cut off*: its polls keep failing, and no order arrives by another way.

use std::time::Duration;

use connectors::api::{ApiError, OUTAGE_PAUSE_MS_MAX};
use state::Millis;
use state::limits::MINUTE_MS;
use tokio::time::Instant;

use super::{PollPause, Poller};
use crate::inbox::RecordStore;
use crate::replica::cluster_view::ClusterView;

/// The time between two failures that makes a streak lasting.
const LASTING_AFTER: Duration = Duration::from_secs(20);
/// The time from a failure to an extra full poll. A poll that retries by itself comes first.
const RETRY_AFTER: Duration = Duration::from_millis(OUTAGE_PAUSE_MS_MAX + 5_000);
/// How long an order that arrives during a streak proves that webhooks work.
const ORDER_PROVES_MS: Millis = 5 * MINUTE_MS;

/// The failures since the last finished poll, quick or full.
#[derive(Default)]
pub(super) struct FailureStreak {
    /// The time of the first one, also by this node's clock.
    first: Option<(Instant, Millis)>,
    pub(super) is_lasting: bool,
    /// When a poll confirms the failure, or looks for the end of an outage.
    pub(super) retry_at: Option<Instant>,
}

impl FailureStreak {
    /// Counts a failed poll. A rate limit and endless pages only delay orders, and do not count.
    pub(super) fn extend(&mut self, reason: &PollPause, now: Millis) {
        self.retry_at = None;
        let may_end_soon = match reason {
            PollPause::Api(ApiError::Limited { .. })
            | PollPause::Endless(_)
            | PollPause::Restored => return,
            PollPause::Api(error) => error.may_be_outage(),
            PollPause::Later(_) => true,
        };
        let (first, _) = *self.first.get_or_insert_with(|| (Instant::now(), now));
        self.is_lasting = first.elapsed() >= LASTING_AFTER;
        if may_end_soon || !self.is_lasting {
            self.retry_at = Some(Instant::now() + reason.pause(Duration::ZERO).max(RETRY_AFTER));
        }
    }
}

impl<A: ClusterView, S: RecordStore> Poller<A, S> {
    /// Returns true if the channel is cut off. If the state already marks it as cut off, one failure is enough.
    pub(super) fn is_cut_off(&self, streak: &FailureStreak) -> bool {
        let Some((_, since)) = streak.first else { return false };
        let name = self.channel.name.as_str();
        let is_known =
            self.cluster.read_state(|state| state.data().attention.cut_off.contains(name));
        let recent = since.max((self.clock)().saturating_sub(ORDER_PROVES_MS));
        (streak.is_lasting || is_known) && self.metrics.webhook_delays.last_order_ms(name) <= recent
    }
}
