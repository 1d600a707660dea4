//! Accepts every delivery: webhooks, queue messages and polled records. It makes a delivery durable, and waits for its
//! commit if the config asks for that.

use std::time::Duration;

use cluster::durable::Db;
use state::command::origin::Lane;
use state::command::{Delivery, Fact};
use tokio::sync::watch;

use crate::inbox::{Inbox, InboxError, InboxPosition, RecordStore};
use crate::planted::{self, Bug};
use crate::queue::route::Router;
use config::Ack;

/// Stores deliveries as the config says. Cheap to clone.
#[derive(Clone)]
pub struct Intake<S = Db> {
    inbox: Inbox<S>,
    ack: Ack,
    quorum_timeout: Duration,
    removed: watch::Receiver<bool>,
    router: Router,
}

/// Why a delivery cannot be accepted now. Its sender must retry.
#[derive(Debug, thiserror::Error)]
pub enum AcceptError {
    /// It cannot be made durable.
    #[error(transparent)]
    Busy(#[from] InboxError),
    /// It is durable on this node, but was not committed in time.
    #[error("the cluster did not agree in time")]
    NotAgreed,
    /// This node was removed from the cluster, so its proposals are no longer committed.
    #[error("this node was removed from the cluster")]
    Removed,
}

impl<S: RecordStore> Intake<S> {
    /// Creates an intake that publishes no messages. It refuses deliveries once `removed` is true.
    #[must_use]
    pub fn new(
        inbox: Inbox<S>,
        ingest: &config::IngestConfig,
        removed: watch::Receiver<bool>,
    ) -> Self {
        let quorum_timeout = ingest.quorum_timeout.duration();
        Self { inbox, ack: ingest.ack, quorum_timeout, removed, router: Router::default() }
    }

    /// Sets the router, which says what deliveries publish.
    #[must_use]
    pub fn publishing(self, router: Router) -> Self {
        Self { router, ..self }
    }

    /// The router, which says what deliveries publish.
    #[must_use]
    pub const fn router(&self) -> &Router {
        &self.router
    }

    /// Returns true if a delivery could be stored now.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        !*self.removed.borrow() && self.inbox.ready().is_ok()
    }

    /// Makes a delivery durable. Once this returns, it will be applied exactly once, whatever crashes.
    pub async fn keep(&self, delivery: Delivery) -> Result<(), AcceptError> {
        self.keep_in(lane(&delivery), delivery).await
    }

    /// Like [`keep`](Self::keep), for answers of a channel's API and for markers such as "poll finished". All of them
    /// use one lane, so a marker is committed only after its data, even if this node's disk is lost in between.
    pub async fn keep_in_order(&self, delivery: Delivery) -> Result<(), AcceptError> {
        self.keep_in(Lane::Urgent, delivery).await
    }

    /// Waits until all that [`keep_in_order`](Self::keep_in_order) has stored is committed.
    pub async fn wait_committed(&self) {
        let sequence = self.inbox.last_written(Lane::Urgent);
        self.inbox.wait_committed(InboxPosition { lane: Lane::Urgent, sequence }).await;
    }

    async fn keep_in(&self, lane: Lane, delivery: Delivery) -> Result<(), AcceptError> {
        if *self.removed.borrow() {
            return Err(AcceptError::Removed);
        }
        let position = self.inbox.accept(lane, delivery).await?;
        if self.ack == Ack::Quorum && !planted::has(Bug::AnsweredBeforeAgreed) {
            let committed =
                tokio::time::timeout(self.quorum_timeout, self.inbox.wait_committed(position))
                    .await;
            committed.map_err(|_| AcceptError::NotAgreed)?;
        }
        Ok(())
    }
}

/// Sales use the urgent lane, which is proposed first.
fn lane(delivery: &Delivery) -> Lane {
    let is_urgent = |fact: &Fact| matches!(fact, Fact::Image { .. });
    if delivery.facts.iter().any(is_urgent) { Lane::Urgent } else { Lane::Normal }
}
