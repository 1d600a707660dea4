//! The cluster as the acting parts of a node see it: their own replica, and a way to propose commands.

use std::time::{Duration, Instant};

use cluster::{NodeStatus, ProposalReply, ProposeError, Raft, codec};
use prometheus_client::metrics::histogram::Histogram;
use state::{Command, Data, State};
use tokio::sync::watch;

use crate::replica::Shared;

/// One node's view of the cluster. Cheap to clone.
pub trait ClusterView: Clone + Send + Sync + 'static {
    /// Reads this node's replica, which may be behind the leader's. The replica is locked meanwhile.
    fn read_state<T>(&self, read: impl FnOnce(&State) -> T) -> T;

    /// Changes whenever something is applied here.
    fn watch(&self) -> watch::Receiver<u64>;

    /// The cluster's status, as this node knows it.
    fn status(&self) -> NodeStatus;

    /// Returns once this node has applied the log through an index.
    fn applied(&self, index: u64) -> impl Future<Output = ()> + Send;

    /// Proposes a command and waits for its commit; see [`Raft::propose`].
    fn propose(
        &self,
        command: &Command,
        timeout: Duration,
    ) -> impl Future<Output = Result<ProposalReply, ProposeError>> + Send;

    /// Proposes a command that is encoded already.
    fn propose_encoded(
        &self,
        command: Vec<u8>,
        timeout: Duration,
    ) -> impl Future<Output = Result<ProposalReply, ProposeError>> + Send {
        async move {
            let unreadable =
                |error: codec::CodecError| ProposeError::Unavailable(error.to_string());
            self.propose(&codec::decode(&command).map_err(unreadable)?, timeout).await
        }
    }
}

/// This node's Raft part, and its replica.
#[derive(Clone)]
pub struct ClusterMember {
    /// Commits commands.
    pub raft: Raft,
    pub replica: Shared,
    /// Measures the time from a proposal to its commit.
    pub commit_seconds: Histogram,
}

impl ClusterMember {
    /// Reads the [outline](crate::replica::Replica::outline) of this node's replica.
    pub fn read_outline<T>(&self, read: impl FnOnce(&Data) -> T) -> T {
        read(crate::replica::read(&self.replica).outline())
    }
}

impl ClusterView for ClusterMember {
    fn read_state<T>(&self, read: impl FnOnce(&State) -> T) -> T {
        read(crate::replica::read(&self.replica).state())
    }

    fn watch(&self) -> watch::Receiver<u64> {
        crate::replica::read(&self.replica).watch()
    }

    fn status(&self) -> NodeStatus {
        self.raft.status()
    }

    async fn applied(&self, index: u64) {
        self.raft.applied(index).await;
    }

    async fn propose(
        &self,
        command: &Command,
        timeout: Duration,
    ) -> Result<ProposalReply, ProposeError> {
        self.propose_encoded(codec::encode(command), timeout).await
    }

    async fn propose_encoded(
        &self,
        encoded: Vec<u8>,
        timeout: Duration,
    ) -> Result<ProposalReply, ProposeError> {
        let began = Instant::now();
        let reply = self.raft.propose(encoded, timeout).await?;
        self.commit_seconds.observe(began.elapsed().as_secs_f64());
        Ok(reply)
    }
}
