//! Reads the stock of a *master*, an ERP or a marketplace's warehouse, for a requested audit of any channel.
//!
//! The reading takes the usual path into the ledger. Its outcome is committed behind it, and the audits wait for that.

use std::time::Duration;

use connectors::erp::Erp;
use state::audit::{AuditEvent, MasterReading};
use state::limits::MINUTE_MS;
use state::{Command, Millis, State};
use tokio::time::{Instant, timeout};

use super::RETRY_MS;
use crate::inbox::RecordStore;
use crate::metrics::notes::ChannelWork;
use crate::poll::schedule::{Job, Next};
use crate::poll::{IDLE, PROPOSE_TIMEOUT, PollPause, Poller};
use crate::replica::cluster_view::ClusterView;

/// The longest wait for the readings. An audit without progress is overdue a minute later.
const WAIT_MS_MAX: Millis = 4 * MINUTE_MS;

/// Returns true while requested audits wait for the reading of a master.
#[must_use]
pub fn awaits_masters(state: &State, now: Millis) -> bool {
    let audits = &state.data().audits;
    audits.ledger.is_requested()
        && now < audits.requested_at + WAIT_MS_MAX
        && !state.unread_masters().is_empty()
}

struct ErpReadings<'a> {
    erp: &'a dyn Erp,
    /// When a reading that has failed is repeated.
    retry_at: Instant,
}

impl<A: ClusterView, S: RecordStore> Job<A, S> for ErpReadings<'_> {
    async fn step(&mut self, poller: &Poller<A, S>) -> Next {
        let (requested_at, last) = (poller.reading_requested_at(), poller.last_reading());
        let is_retry = requested_at > 0 && last.error.is_some() && self.retry_at <= Instant::now();
        if last.requested_at < requested_at || is_retry {
            let read = Box::pin(poller.read_all_stock(self.erp)).await;
            let is_held =
                poller.metrics.notes.of(&poller.channel.name).contains_key(&ChannelWork::Stock);
            let error = match read {
                Ok(()) => is_held.then(|| "some of its stock has vanished".to_owned()),
                Err(reason) => Some(reason.to_string()),
            };
            poller.report_reading(requested_at, error).await;
            self.retry_at = Instant::now() + Duration::from_millis(RETRY_MS);
        }
        Next::OnChange(IDLE)
    }
}

impl<A: ClusterView, S: RecordStore> Poller<A, S> {
    /// The time of the last request for an audit; 0 if there was none, or if the channel is no master.
    pub(in crate::poll) fn reading_requested_at(&self) -> Millis {
        self.cluster.read_state(|state| {
            let is_master = state.is_polled_master(&self.channel.name);
            if is_master { state.data().audits.requested_at } else { 0 }
        })
    }

    fn last_reading(&self) -> MasterReading {
        let name = self.channel.name.as_str();
        self.cluster.read_state(|state| state.data().audits.of(Some(name)).reading)
    }

    /// Commits the outcome of the first reading after a request, and the end of its failure.
    pub(in crate::poll) async fn report_reading(
        &self,
        requested_at: Millis,
        error: Option<String>,
    ) {
        let last = self.last_reading();
        let has_recovered = last.error.is_some() && error.is_none();
        if requested_at <= last.requested_at && !has_recovered {
            return;
        }
        let is_committed = timeout(PROPOSE_TIMEOUT, self.intake.wait_committed()).await.is_ok();
        let error =
            error.or_else(|| (!is_committed).then(|| "its stock is not recorded yet".into()));
        let error = error.map(|error| self.public_reason(&error));
        let event = AuditEvent::MasterRead(MasterReading { requested_at, error });
        let command = Command::Audit { channel: Some(self.channel.name.clone()), event };
        match self.cluster.propose(&command, PROPOSE_TIMEOUT).await {
            Ok(reply) => self.cluster.applied(reply.index).await,
            Err(error) => tracing::debug!(%error, "the next reading of the stock is reported"),
        }
    }

    /// Reads an ERP after each request, and again after a failure, while this node is its home.
    pub(super) async fn read_erp_on_request(&self) {
        let Some(erp) = self.source.erp() else { return };
        self.schedule(&mut ErpReadings { erp, retry_at: Instant::now() }).await;
    }

    /// Makes a full poll that shares no memory with the regular ones.
    async fn read_all_stock(&self, erp: &dyn Erp) -> Result<(), PollPause> {
        let mut polls = None;
        self.prepare_erp(&mut polls);
        let Some(mut polls) = polls else { return Ok(()) };
        let mut round = self.begin(self.cluster.read_state(|state| state.data().now));
        while self.database().is_followed() {
            if Box::pin(self.next_erp_page(erp, &mut polls, &mut round)).await? {
                return Ok(());
            }
        }
        Err(PollPause::Restored)
    }
}
