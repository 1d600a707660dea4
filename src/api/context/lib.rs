//! The parts that all handlers of the admin API share: the node behind a request, and the helpers for HTTP.
//!
//! | module | holds |
//! | --- | --- |
//! | `http` | scopes, routes, parsing, proposals, views and errors |
//! | `access` | finds the token or the session of a request, and notes its use |
//! | `changes` | makes a request a change that can be undone |
//! | `readiness`, `keys` | the reasons why this node is not ready; the keys that need a person |
//! | `wording` | counts and stored reasons in texts for people |
#![forbid(unsafe_code)]

pub mod access;
pub mod changes;
pub mod http;
pub mod keys;
pub mod readiness;
pub mod wording;

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, RwLockReadGuard};
use std::time::Duration;

use axum::http::Extensions;
use cluster::{Raft, codec};
use state::{Command, Reply};
use tokio::sync::{Mutex, Notify, OwnedSemaphorePermit, Semaphore, watch};

use config::Config;
pub use http::problem::Problem;
use node::clock::ClockWatch;
use node::credentials::Vault;
use node::escrow::Escrow;
use node::inbox::Inbox;
use node::leader::chores::missing_channel_hint;
use node::metrics::NodeMetrics;
use node::queue::client::TopicsClient;
use node::replica::cluster_view::{ClusterMember, ClusterView as _};
use node::replica::history::History;
use node::replica::{Frozen, Replica, Shared};
use node::tls::NodeTls;

/// Timeout of a commit that a request waits for.
pub const AGREEMENT: Duration = Duration::from_secs(5);
/// Requests that read the whole state at once. Further ones wait, so that they do not take the processors from
/// webhooks.
const STATE_READS_MAX: usize = 4;
/// Files that are in memory at once. Further ones wait.
const IMPORTS_MAX: usize = 2;
/// Most bytes of a request's body.
pub const BODY_BYTES_MAX: usize = 4 << 20;

/// The state of the admin listener. It is one pointer, because the router clones it several times for each request.
#[derive(Clone)]
pub struct AdminApi(Arc<AdminParts>);

impl From<AdminParts> for AdminApi {
    fn from(parts: AdminParts) -> Self {
        Self(Arc::new(parts))
    }
}

impl std::ops::Deref for AdminApi {
    type Target = AdminParts;

    fn deref(&self) -> &AdminParts {
        &self.0
    }
}

/// The parts of a node that the API uses.
#[derive(Clone)]
pub struct AdminParts {
    pub config: Arc<Config>,
    pub replica: Shared,
    /// The log index of the replica, which can be read without waiting for its lock.
    pub applied: watch::Receiver<u64>,
    /// The log index up to which this node uses the cluster's settings.
    pub settings_applied: watch::Sender<u64>,
    /// Commits changes.
    pub raft: Raft,
    /// The inbox, which says whether webhooks can be made durable.
    pub inbox: Inbox,
    /// This node's quotas and reservations.
    pub escrow: Escrow,
    pub metrics: Arc<NodeMetrics>,
    pub topics: TopicsClient,
    /// The credentials of connected channels.
    pub vault: Vault,
    /// The node's certificates.
    pub tls: NodeTls,
    /// Judges jumps of the machine's clock.
    pub clock_watch: Arc<ClockWatch>,
    /// Limits on requests that run at once.
    pub turns: Turns,
    /// Stored tokens and last uses.
    pub access: Arc<access::AccessCache>,
    /// The data that each area of the API keeps between requests: see [`AdminApi::local`].
    pub locals: Arc<parking_lot::Mutex<Extensions>>,
    /// Notified for each request for a page of the console.
    pub console_visited: Arc<Notify>,
    /// Set a while before this node stops.
    pub is_stopping: Arc<AtomicBool>,
}

/// Limits on requests that run at once.
#[derive(Clone)]
pub struct Turns {
    /// Requests that read the whole state.
    state_reads: Arc<Semaphore>,
    /// Files that are read and imported.
    pub imports: Arc<Semaphore>,
    /// Requests that create the cluster.
    pub founding: Arc<Mutex<()>>,
}

impl Default for Turns {
    fn default() -> Self {
        let [state_reads, imports] =
            [STATE_READS_MAX, IMPORTS_MAX].map(|max| Arc::new(Semaphore::new(max)));
        Self { state_reads, imports, founding: Arc::default() }
    }
}

impl AdminApi {
    /// The same API under another config.
    #[must_use]
    pub fn with_config(&self, config: Arc<Config>) -> Self {
        AdminParts { config, ..AdminParts::clone(self) }.into()
    }

    /// This node's only value of type `T`, such as a cache. It is created at first use, and outlasts a reload of the config.
    #[must_use]
    pub fn local<T: Default + Send + Sync + 'static>(&self) -> Arc<T> {
        Arc::clone(self.locals.lock().get_or_insert_default::<Arc<T>>())
    }

    /// Locks this node's replica for reading.
    pub fn read(&self) -> RwLockReadGuard<'_, Replica> {
        node::replica::read(&self.replica)
    }

    /// Reads the current state on a thread of its own, which may take long: commands are applied meanwhile.
    pub async fn read_state<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Frozen, &History) -> Result<T, Problem> + Send + 'static,
    ) -> Result<T, Problem> {
        let (turn, frozen, history) = self.begin_state_read().await;
        let done = runtime::task::blocking(move || {
            // Keep the permit to the end of the work, even if the client has left.
            let _turn = turn;
            work(&frozen, &history)
        });
        done.await?
    }

    /// The part of [`read_state`](Self::read_state) that is compiled once.
    async fn begin_state_read(&self) -> (Option<OwnedSemaphorePermit>, Frozen, History) {
        let turn = Arc::clone(&self.turns.state_reads).acquire_owned().await.ok();
        let replica = self.read();
        (turn, replica.freeze(), replica.history())
    }

    /// The SKU that a text in a request names: see [`state::Data::sku_named`].
    #[must_use]
    pub fn sku(&self, text: &str) -> String {
        self.read().state().data().sku_named(text).into()
    }

    /// This node as a member of its cluster.
    #[must_use]
    pub fn member(&self) -> ClusterMember {
        ClusterMember {
            raft: self.raft.clone(),
            replica: Arc::clone(&self.replica),
            commit_seconds: self.metrics.commit_seconds.clone(),
        }
    }

    /// Proposes a command and waits for the reply.
    pub async fn propose(&self, command: &Command) -> Result<(u64, Reply), Problem> {
        self.check_replay()?;
        let reply = self.member().propose(command, AGREEMENT).await;
        let reply = reply.map_err(|error| self.raft_problem(error))?;
        let decoded = codec::decode(&reply.bytes)
            .map_err(|error| Problem::internal(format!("the reply cannot be read: {error}")))?;
        Ok((reply.index, decoded))
    }

    /// Proposes a change that has no result except success or rejection.
    pub async fn change(&self, command: &Command) -> Result<(), Problem> {
        if let Some(committed) = self.change_in_action(command) {
            return committed.await;
        }
        let (index, reply) = self.propose(command).await?;
        match reply {
            Reply::Done => self.caught_up(index).await,
            Reply::Rejected(reason) => Err(Problem::unprocessable("rejected", reason)),
            other => Err(Problem::internal(format!("unexpected reply {other:?}"))),
        }
    }

    /// Waits until this node's replica has applied an entry, so that the next request here sees the change.
    pub async fn caught_up(&self, index: u64) -> Result<(), Problem> {
        let mut applied = self.applied.clone();
        let come = tokio::time::timeout(AGREEMENT, applied.wait_for(|at| *at >= index)).await;
        match come {
            Ok(Ok(_)) => Ok(()),
            _ => Err(Problem::unavailable("the change is agreed on, not here yet".into())),
        }
    }

    /// Waits until this node's replica has applied everything that was committed before now.
    pub async fn barrier(&self) -> Result<(), Problem> {
        self.raft.barrier(AGREEMENT).await.map_err(|error| self.raft_problem(error))?;
        Ok(())
    }

    /// The problem of a failed proposal or barrier. It names the members of another release if they may be the cause.
    fn raft_problem(&self, error: impl Into<Problem>) -> Problem {
        let problem = error.into();
        match readiness::release_obstacle(&self.raft.status()) {
            Some(cause) if problem.is_passing() => problem.with_cause(&cause),
            _ => problem,
        }
    }

    /// Refuses work on the state while it lacks entries or migrations of an earlier release.
    fn check_replay(&self) -> Result<(), Problem> {
        if self.read().is_replaying() {
            return Err(Problem::not_begun(node::identity::IS_REPLAYING.into()));
        }
        Ok(())
    }

    /// The error for a channel that the cluster lacks. It names the fix if this node's config file has the channel.
    #[must_use]
    pub fn no_channel(&self, name: &str) -> Problem {
        let in_file = self.config.channel(name).filter(|channel| !channel.is_connected);
        let fix = in_file.map(|_| format!(": {}", missing_channel_hint(name))).unwrap_or_default();
        Problem::missing(format!("there is no channel {name:?}{fix}"))
    }

    /// Refuses a channel that the cluster lacks.
    pub fn check_channel(&self, name: &str) -> Result<(), Problem> {
        let is_known = self.read().state().data().channels.contains_key(name);
        if is_known { Ok(()) } else { Err(self.no_channel(name)) }
    }

    /// Refuses a request that needs the channels and locations with which a cluster begins.
    pub fn check_is_set_up(&self) -> Result<(), Problem> {
        if self.read().state().data().seeded {
            Ok(())
        } else {
            Err(Problem::not_begun("this server is not set up yet".into()))
        }
    }
}

/// A random id (UUID version 4).
pub fn random_id() -> Result<String, Problem> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|error| Problem::internal(error.to_string()))?;
    Ok(uuid::Builder::from_random_bytes(bytes).into_uuid().to_string())
}
