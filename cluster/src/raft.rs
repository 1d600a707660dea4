//! Starts a node, and offers its functions to the rest of the process.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, RwLock};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{FutureExt, Stream};
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{InitializeError, RaftError};
use parking_lot::Mutex;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::backup::{Backup, Founder, RestoreAs};
use crate::config::{COMMAND_BYTES_MAX, ClusterConfig, PeerTls};
use crate::drain::Drain;
use crate::election;
use crate::error::{ChangeError, InitError, NodeStartError, ProposeError, RestoreError};
use crate::leader::Leader;
use crate::log::{Closed, RaftLog, Recovery};
use crate::machine::StateMachine;
use crate::machine::adapter::{AppliedProgress, RaftAdapter, blocking};
use crate::machine::files::Files;
use crate::machine::shared::SharedMachine;
use crate::purge::{self, LogHolds, LogRetention};
use crate::removal::{self, LeaderContact, MembershipStatus};
use crate::repair::Repairs;
use crate::route::LeaderRouter;
use crate::status::{NodeStatus, View, wait_for};
use crate::survivor::Outcasts;
use crate::transport::dial::Dialer;
use crate::transport::message::{Lead, LeaderRejection, Led, MemberChange, PeerReply, PeerRequest};
use crate::transport::network::Factory;
use crate::transport::outsiders::Outsiders;
use crate::transport::peers::Peers;
use crate::transport::serve::Server;
use crate::transport::session::Services;
use crate::transport::snapshot::Installer;
use crate::transport::tls::Tls;
use crate::types::{Blob, Core, Member, Metrics};

/// Timeout for a change of the members. It takes a few round trips, and a promotion needs two commits.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a member may take to keep keys.
const KEYS_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a shutdown waits for the node's own threads and tasks to end.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a start waits for a [slow](StateMachine::is_slow) replay. Connections wait meanwhile, and Shopify gives up after 5 seconds.
const REPLAY_WAIT: Duration = Duration::from_secs(3);
/// The time between two requests for one snapshot.
const SNAPSHOT_RETRY: Duration = Duration::from_secs(1);

/// A running node of the cluster. Cheap to clone. The node stops when all clones are dropped, or with
/// [`Raft::shutdown`].
#[derive(Clone)]
pub struct Raft(Arc<RaftInner>);

struct RaftInner {
    core: Core,
    router: LeaderRouter,
    drain: Arc<Drain>,
    view: View,
    status: watch::Receiver<NodeStatus>,
    progress: watch::Receiver<AppliedProgress>,
    listening: std::net::SocketAddr,
    stop: CancellationToken,
    tasks: TaskTracker,
    closed: Mutex<Option<Closed>>,
    installer: Installer,
    recovery: Recovery,
    repairs: Repairs,
    outcasts: Outcasts,
    config: ClusterConfig,
    tls: Option<Tls>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProposalReply {
    /// The index of the command in the log.
    pub index: u64,
    /// The state machine's reply.
    pub bytes: Vec<u8>,
}

impl Raft {
    /// Starts the node: opens its log, restores the state machine, and listens for peers.
    ///
    /// Others may read the machine under its lock, while this node writes to it one bounded batch at a time. Pass a
    /// new, empty machine: its state is restored from the snapshot and the log.
    pub async fn start<M: StateMachine>(
        config: ClusterConfig,
        machine: Arc<RwLock<M>>,
    ) -> Result<Self, NodeStartError> {
        Self::start_shared(config, machine).await
    }

    /// Boxed and free of the machine's type, so that the compiler builds openraft once, here, and not again in each crate
    /// that starts a node.
    fn start_shared(
        config: ClusterConfig,
        machine: Arc<dyn SharedMachine>,
    ) -> BoxFuture<'static, Result<Self, NodeStartError>> {
        let start = async move {
            config.validate()?;
            let id = config.member.id;
            let tls = config.tls.as_ref().map(|pem| Tls::new(pem, id)).transpose()?;
            let refused = |source| NodeStartError::Listen { address: config.listen, source };
            let listener = TcpListener::bind(config.listen).await.map_err(refused)?;
            let (log, closed) = open_log(&config).await?;
            let started = Self::start_here(config, machine, tls, listener, log).await;
            match &started {
                Ok(raft) => *raft.0.closed.lock() = Some(closed),
                // The operator may move the directory as soon as the error is reported.
                Err(_) => drop(tokio::time::timeout(CLOSE_TIMEOUT, closed.wait()).await),
            }
            started
        };
        start.boxed()
    }

    async fn start_here(
        config: ClusterConfig,
        machine: Arc<dyn SharedMachine>,
        tls: Option<Tls>,
        listener: TcpListener,
        log: RaftLog,
    ) -> Result<Self, NodeStartError> {
        let (id, raft_config) = (config.member.id, Arc::new(config.openraft()?));
        let (listening, snapshots) = (listener.local_addr()?, config.dir.join("snapshots"));
        let files = Arc::new(open(move || Files::open(&snapshots)).await?);
        let outcasts = Outcasts::open(&config.dir)?;

        let (progress, applied) = watch::channel(AppliedProgress::default());
        let transfer = machine.transfer().map_err(|halt| NodeStartError::Restore(halt.0))?;
        let (stop, committed) = (CancellationToken::new(), log.committed());
        let (shared, snapshots) = (Arc::clone(&machine), Arc::clone(&files));
        let adapter = RaftAdapter::new(shared, snapshots, progress, committed, stop.clone())?;
        let installer = Installer::new(machine, Arc::clone(&transfer), Arc::clone(&files));
        let peers = Arc::new(peers(&config, tls.clone(), &stop));
        let (holds, recovery) = (LogHolds::default(), log.recovery());
        let repairs = Repairs::new(&log, &installer, &peers, &adapter);
        let factory =
            Factory::new(&config, Arc::clone(&peers), transfer, holds.clone(), recovery.clone());
        let core = Core::build(id, raft_config, factory, log, adapter).await;
        let core = core.map_err(|error| NodeStartError::Restore(error.to_string()))?;
        await_replay(applied.clone(), committed).await;

        let (clock, shared_peers) = (Arc::clone(&config.clock), Arc::clone(&peers));
        let leader = Arc::new(Leader::new(core.clone(), clock, applied.clone(), shared_peers));
        let services = Services {
            core: core.clone(),
            leader: Arc::clone(&leader),
            peers: Arc::clone(&peers),
            installer: installer.clone(),
            clock: Arc::clone(&config.clock),
            cluster_id: Arc::clone(&config.cluster_id),
            is_replaying: Arc::clone(&config.is_replaying),
            leader_contact: LeaderContact::new(),
            recovery: recovery.clone(),
            outcasts: outcasts.clone(),
            outsiders: Outsiders::new(config.removed_nodes.clone()),
            on_keys: config.on_keys.clone(),
        };
        let (tasks, standing) = (TaskTracker::new(), MembershipStatus::new());
        let beside = beside(&config, &services, holds, &standing);
        let view = View {
            region: config.member.region.clone(),
            peers: Arc::clone(&peers),
            removed: standing.removed.subscribe(),
            leader_contact: services.leader_contact.clone(),
        };
        Server::new(&peers.dialer, services, stop.clone(), tasks.clone()).spawn(listener);
        for task in beside {
            tasks.spawn(stop.clone().run_until_cancelled_owned(task));
        }
        let status = view.clone().follow(core.clone(), &tasks, &stop);
        core.run();
        Ok(Self(Arc::new(RaftInner {
            drain: Arc::clone(&leader.drain),
            router: LeaderRouter::new(core.clone(), leader, peers, standing.leader.subscribe()),
            core,
            view,
            status,
            progress: applied,
            listening,
            stop,
            tasks,
            closed: Mutex::new(None),
            installer,
            recovery,
            repairs,
            outcasts,
            config,
            tls,
        })))
    }

    /// Founds a cluster of these members, all of them voters. Call it once, on one node, which must be among them.
    pub async fn init(&self, members: Vec<Member>) -> Result<(), InitError> {
        let count = members.len();
        let members: BTreeMap<u64, Member> =
            members.into_iter().map(|member| (member.id, member)).collect();
        if members.len() != count || members.contains_key(&0) {
            let reason = "every member needs an id of its own, other than 0";
            return Err(InitError::Members(reason.to_owned()));
        }
        // Only record the founding if Raft will accept it. Otherwise the node would forget that its disk is new.
        let own = self.0.core.metrics().borrow_watched().id;
        if members.contains_key(&own) && matches!(self.0.core.is_initialized().await, Ok(false)) {
            self.0.recovery.founds();
        }
        match self.0.core.initialize(members).await {
            Ok(()) => Ok(()),
            Err(RaftError::APIError(InitializeError::NotAllowed(_))) => {
                Err(InitError::AlreadyInitialised)
            }
            Err(RaftError::APIError(InitializeError::NotInMembers(_))) => {
                Err(InitError::Members("this node is not among them".to_owned()))
            }
            Err(RaftError::APIError(InitializeError::InvalidMembership(error))) => {
                Err(InitError::Members(error.to_string()))
            }
            Err(RaftError::Fatal(error)) => Err(InitError::Stopped(error.to_string())),
        }
    }

    /// Proposes a command to the leader, wherever it is, and waits until the command is committed and applied.
    /// Returns the state machine's reply.
    ///
    /// Returns within `timeout`. After [`ProposeError::Unknown`] the command may still be applied later, so commands
    /// must be idempotent.
    ///
    /// Proposals of a node are committed in the order in which their futures were first polled, unless one must be
    /// repeated or fails.
    pub async fn propose(
        &self,
        command: Vec<u8>,
        timeout: Duration,
    ) -> Result<ProposalReply, ProposeError> {
        if command.len() > COMMAND_BYTES_MAX {
            let bytes = command.len();
            return Err(ProposeError::TooLarge { bytes, bytes_max: COMMAND_BYTES_MAX });
        } else if self.0.drain.begun.is_cancelled() {
            return Err(ProposeError::Unavailable("this node is stopping".to_owned()));
        }
        let command = crate::types::Blob::from(command);
        let lead = |timeout_ms| Lead::Propose { command: command.clone(), timeout_ms };
        // Tokio interrupts a task after a number of operations. Proposals that one task makes together would then
        // continue in another order.
        match tokio::task::unconstrained(self.0.router.lead(lead, timeout)).await {
            Ok(Led::Proposed { index, bytes }) => {
                Ok(ProposalReply { index, bytes: bytes.0.into() })
            }
            Ok(_) => Err(ProposeError::Unknown("the leader answered something else".to_owned())),
            Err(LeaderRejection::Unknown(reason)) => Err(ProposeError::Unknown(reason)),
            Err(rejection) => Err(ProposeError::Unavailable(rejection_reason(rejection))),
        }
    }

    /// Returns once this node's state machine has applied all entries that were committed before the call. Reads
    /// after that are linearizable. The result is the index of the last of those entries.
    pub async fn barrier(&self, timeout: Duration) -> Result<u64, ProposeError> {
        let until = tokio::time::Instant::now() + timeout;
        let index =
            match self.0.router.lead(|timeout_ms| Lead::Barrier { timeout_ms }, timeout).await {
                Ok(Led::Barrier { index }) => index,
                Ok(_) => return Err(ProposeError::Unavailable("a wrong answer".to_owned())),
                Err(rejection) => {
                    return Err(ProposeError::Unavailable(rejection_reason(rejection)));
                }
            };
        let mut progress = self.0.progress.clone();
        let applied = progress.wait_for(|progress| progress.index >= Some(index));
        match tokio::time::timeout_at(until, applied).await {
            Ok(Ok(_)) => Ok(index),
            Ok(Err(_)) => Err(ProposeError::Unavailable("the node has stopped".to_owned())),
            Err(_) => Err(ProposeError::Unavailable("this node is too far behind".to_owned())),
        }
    }

    /// The current status of the cluster, as this node sees it.
    #[must_use]
    pub fn status(&self) -> NodeStatus {
        self.0.view.status(&self.0.core.metrics().borrow_watched())
    }

    /// Gives bytes that must never be in the log to each other member, and returns the bytes of those that answer, by id.
    pub async fn exchange_keys(&self, own: Vec<u8>) -> Vec<(u64, Vec<u8>)> {
        let (status, own) = (self.status(), Blob::from(own));
        let query = async |member: &Member| {
            let peer = self.0.view.peers.find(member.id)?;
            match tokio::time::timeout(
                KEYS_TIMEOUT,
                peer.forward.call(PeerRequest::Keys(own.clone())),
            )
            .await
            {
                Ok(Ok(PeerReply::Keys(theirs))) => Some((member.id, theirs.0.to_vec())),
                _ => None,
            }
        };
        let others: Vec<_> = status
            .members
            .iter()
            .filter(|member_status| member_status.member.id != status.id)
            .map(|peer| query(&peer.member))
            .collect();
        futures::future::join_all(others).await.into_iter().flatten().collect()
    }

    /// A receiver of the status and all its changes.
    #[must_use]
    pub fn watch(&self) -> watch::Receiver<NodeStatus> {
        self.0.status.clone()
    }

    /// A receiver that is true while this node knows that it was removed; see [`NodeStatus::removed`].
    #[must_use]
    pub fn removed(&self) -> watch::Receiver<bool> {
        self.0.view.removed.clone()
    }

    /// Returns as soon as the state machine has applied the entry at `index`.
    pub async fn applied(&self, index: u64) {
        let mut progress = self.0.progress.clone();
        if progress.wait_for(|progress| progress.index >= Some(index)).await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    /// Adds a member without a vote. It then receives the log.
    pub async fn add_learner(&self, member: Member) -> Result<(), ChangeError> {
        self.change(MemberChange::AddLearner(member)).await
    }

    /// Replaces the addresses and the region of a member, which must answer at its new peer address.
    pub async fn update(&self, member: Member) -> Result<(), ChangeError> {
        self.change(MemberChange::Update(member)).await
    }

    /// Gives a learner a vote. Waits a moment for a learner that was just added. Refused if the learner is far behind
    /// or was never reached. This call, `demote` and `remove` are also refused if most voters would then be out of
    /// reach or far behind.
    pub async fn promote(&self, id: u64) -> Result<(), ChangeError> {
        self.change(MemberChange::Promote(id)).await
    }

    /// Takes away a voter's vote. The node stays as a learner.
    pub async fn demote(&self, id: u64) -> Result<(), ChangeError> {
        self.change(MemberChange::Demote(id)).await
    }

    /// Removes a member. Its id must not be used again.
    pub async fn remove(&self, id: u64) -> Result<(), ChangeError> {
        self.change(MemberChange::Remove(id)).await
    }

    /// Makes another voter the leader, and returns once it leads.
    pub async fn transfer_leadership(&self, to: u64) -> Result<(), ChangeError> {
        if self.status().leader == Some(to) {
            return Ok(());
        }
        self.change(MemberChange::Transfer(to)).await
    }

    /// Takes other certificates for all connections from now on; those that are there stay. An error changes nothing.
    pub fn renew_certificates(&self, pem: &PeerTls) -> Result<(), NodeStartError> {
        let Some(tls) = &self.0.tls else {
            return Err(NodeStartError::Tls(
                "this node was started without certificates".to_owned(),
            ));
        };
        tls.renew(pem, self.0.config.member.id)
    }

    /// Applies renewed certificates to open connections: this node connects again without losing a call, and disconnects
    /// the peers whose CA it has dropped.
    pub fn reconnect(&self) {
        self.0.view.peers.dialer.reconnects.send_replace(());
    }

    /// Builds a snapshot of what is applied now and returns its last index once it is durable.
    pub async fn snapshot(&self) -> Result<u64, NodeStartError> {
        let stopped = |error: &dyn std::fmt::Display| NodeStartError::Restore(error.to_string());
        let mut metrics = self.0.core.metrics();
        // Raft reports an entry as applied only after the machine has answered it.
        let reported = metrics.borrow_watched().last_applied.map(|id| id.index);
        let Some(applied) = reported.max(self.0.progress.borrow().index) else {
            return Err(NodeStartError::Restore("nothing was applied yet".to_owned()));
        };
        if !self.0.installer.files.has_room() {
            return Err(NodeStartError::Restore("the disk has no room for a snapshot".to_owned()));
        }
        let outcome = |metrics: &Metrics| match metrics.snapshot.filter(|id| id.index >= applied) {
            Some(built) => Some(Ok(built.index)),
            None => metrics.running_state.as_ref().err().map(|error| Err(stopped(error))),
        };
        loop {
            let triggered = self.0.core.trigger().snapshot().await;
            triggered.map_err(|error| stopped(&error))?;
            let ended = wait_for(&mut metrics, |metrics| outcome(metrics).is_some());
            // A snapshot that began earlier swallows the trigger, which is repeated after the timeout.
            let _ = tokio::time::timeout(SNAPSHOT_RETRY, ended).await;
            if let Some(outcome) = outcome(&metrics.borrow_watched()) {
                return outcome;
            }
        }
    }

    /// The bytes of disk that the next snapshot is taken to need.
    #[must_use]
    pub fn snapshot_bytes(&self) -> u64 {
        self.0.installer.files.next_bytes()
    }

    /// Writes everything that this node has applied to one file. Works without a majority.
    pub async fn backup(&self) -> Result<Backup, NodeStartError> {
        let Installer { files, transfer, .. } = &self.0.installer;
        transfer.check_complete().map_err(io::Error::other)?;
        self.snapshot().await?;
        let repairs = self.repairs();
        blocking(move || repairs.scrub_snapshot()).await?;
        let stored = files.newest();
        let stored =
            stored.ok_or_else(|| NodeStartError::Restore("its snapshot is gone".to_owned()))?;
        Ok(Backup { stored, transfer: Arc::clone(transfer) })
    }

    /// Founds a cluster of this node alone that continues from a backup. `plan` receives the members of the backed-up
    /// cluster, and its result goes to [`SnapshotTransfer::found`](crate::SnapshotTransfer::found).
    pub async fn restore(
        &self,
        chunks: impl Stream<Item = io::Result<Bytes>> + Unpin,
        role: RestoreAs,
        plan: impl FnOnce(&[Member]) -> Vec<u8>,
    ) -> Result<(), RestoreError> {
        self.founder().restore(chunks, role, plan).await
    }

    /// Returns one of these members of a backed-up cluster that still runs, and not as a node of this cluster.
    pub async fn still_running(&self, members: &[Member]) -> Option<u64> {
        self.founder().still_running(members).await
    }

    /// The clocks of the other members in reach, in milliseconds since 1970.
    #[must_use]
    pub fn peer_clocks(&self) -> Vec<u64> {
        let health = self
            .status()
            .members
            .into_iter()
            .map(|status| self.0.view.peers.health(status.member.id));
        let readings = health.filter(|health| health.reachable).filter_map(|health| health.clock);
        readings.filter_map(|reading| u64::try_from(reading.ahead_ms(0)).ok()).collect()
    }

    /// Makes this node the only member, without a majority, and returns the ids of the former others. They must never
    /// run with their data again. Refused while one of them answers.
    pub async fn go_on_alone(&self) -> Result<Vec<u64>, ChangeError> {
        self.founder().go_on_alone(&self.0.outcasts).await
    }

    /// The checks and repairs of this node's files.
    #[must_use]
    pub fn repairs(&self) -> Repairs {
        self.0.repairs.clone()
    }

    fn founder(&self) -> Founder<'_> {
        let RaftInner { config, core, installer, recovery, view, .. } = &*self.0;
        Founder { config, core, installer, recovery, peers: &view.peers }
    }

    /// Prepares a stop, so that the next [`Raft::snapshot`] covers the whole log. Returns once this node has applied all its
    /// entries, or after `timeout`. Only [`Raft::shutdown`] ends this state.
    ///
    /// From the call on, this node refuses proposals and stands for no election. It takes a leader's entries only as long as
    /// those in flight need that, and never after the call has returned. A node that still leads makes way for another.
    pub async fn drain(&self, timeout: Duration) {
        self.0.drain.run(timeout).boxed().await;
    }

    /// Stops the node: accepts no more calls and ends those in progress. Returns once everything that was reported as
    /// durable is on disk and the directory can be opened again.
    pub async fn shutdown(self) {
        self.0.stop.cancel();
        let _ = self.0.core.shutdown().await;
        self.0.tasks.close();
        let closed = self.0.closed.lock().take();
        let end = async {
            self.0.tasks.wait().await;
            if let Some(closed) = closed {
                closed.wait().await;
            }
        };
        if tokio::time::timeout(CLOSE_TIMEOUT, end).await.is_err() {
            tracing::warn!("the node's tasks did not end in time");
        }
    }

    /// Resolves with the reason when Raft has ended: the state machine halted, a file could not be read, or the node
    /// was shut down. The process must then end.
    pub fn fatal(&self) -> impl Future<Output = String> + Send + use<> {
        let mut metrics = self.0.core.metrics();
        async move {
            wait_for(&mut metrics, |metrics| metrics.running_state.is_err()).await;
            match &metrics.borrow_watched().running_state {
                Err(error) => error.to_string(),
                Ok(()) => "raft stopped".to_owned(),
            }
        }
    }

    async fn change(&self, change: MemberChange) -> Result<(), ChangeError> {
        let lead = |timeout_ms| Lead::Change { change: change.clone(), timeout_ms };
        match self.0.router.lead(lead, CHANGE_TIMEOUT).await {
            Ok(_) => Ok(()),
            Err(LeaderRejection::Refused(reason)) => Err(ChangeError::Refused(reason)),
            Err(LeaderRejection::Unknown(reason)) => Err(ChangeError::Unknown(reason)),
            Err(rejection) => Err(ChangeError::Unavailable(rejection_reason(rejection))),
        }
    }
}

impl Drop for RaftInner {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

impl std::fmt::Debug for Raft {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Raft").field(&self.0.listening).finish()
    }
}

fn rejection_reason(rejection: LeaderRejection) -> String {
    match rejection {
        LeaderRejection::NotLeader => "there is no leader".to_owned(),
        LeaderRejection::Unavailable(reason)
        | LeaderRejection::Refused(reason)
        | LeaderRejection::Unknown(reason) => reason,
    }
}

/// The tasks that run beside Raft: they purge its log, hold elections early, and notice a removal.
fn beside(
    config: &ClusterConfig,
    services: &Services,
    holds: LogHolds,
    standing: &MembershipStatus,
) -> [BoxFuture<'static, ()>; 3] {
    let Services { core, peers, leader_contact, recovery, .. } = services;
    let heartbeat = Duration::from_millis(config.timing.heartbeat_ms);
    let silence = Duration::from_millis(config.timing.election_ms_max);
    let shared_peers = || Arc::clone(peers);
    let draining = services.leader.drain.begun.clone();
    [
        purge::run(core.clone(), shared_peers(), holds, LogRetention::of(config)).boxed(),
        election::run(
            core.clone(),
            recovery.clone(),
            shared_peers(),
            leader_contact,
            heartbeat,
            draining,
        )
        .boxed(),
        removal::run(
            core.clone(),
            shared_peers(),
            leader_contact.clone(),
            silence,
            standing.clone(),
        )
        .boxed(),
    ]
}

fn peers(config: &ClusterConfig, tls: Option<Tls>, stop: &CancellationToken) -> Peers {
    let heartbeat = Duration::from_millis(config.timing.heartbeat_ms);
    let dialer = Dialer {
        id: config.member.id,
        tls,
        routes: config.routes.clone(),
        reconnects: watch::Sender::new(()),
        is_shut_out: false.into(),
        cluster_id: Arc::clone(&config.cluster_id),
    };
    Peers::new(Arc::new(dialer), heartbeat, stop.clone())
}

/// Waits until the machine has applied the log up to an index, but no longer than [`REPLAY_WAIT`].
async fn await_replay(mut applied: watch::Receiver<AppliedProgress>, committed: Option<u64>) {
    let replayed = applied.wait_for(|progress| progress.index >= committed);
    drop(tokio::time::timeout(REPLAY_WAIT, replayed).await);
}

async fn open_log(config: &ClusterConfig) -> Result<(RaftLog, Closed), NodeStartError> {
    let (dir, id) = (config.dir.clone(), config.member.id);
    if dir.join("snapshots").exists() && !dir.join("log").exists() {
        return Err(NodeStartError::Log("its directory is missing".to_owned()));
    }
    let (log, closed) = open(move || RaftLog::open(&dir.join("log"), id)).await?;
    if let Some(observer) = config.on_sync.clone() {
        log.observe_syncs(observer);
    }
    Ok((log, closed))
}

/// Opens a store on a thread that may block, because this may be slow.
async fn open<T: Send + 'static>(
    store: impl FnOnce() -> Result<T, NodeStartError> + Send + 'static,
) -> Result<T, NodeStartError> {
    let opened = tokio::task::spawn_blocking(store).await;
    opened.map_err(|error| NodeStartError::Restore(error.to_string()))?
}
