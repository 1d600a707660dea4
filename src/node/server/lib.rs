//! One node: it opens its stores, listens, and connects the parts with each other.
#![forbid(unsafe_code)]

mod allocator;
mod data_dir;
mod first_start;
mod parts;
mod snapshots;

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, RwLock};
use std::time::Duration;

use cluster::durable;
use cluster::{Clock, Raft, Role, Timing};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use api::AdminParts;
use config::{ChannelConfig, Config, Millis};
use connectors::api::ChannelApi;
use connectors::source::{CountedSince, HasPlaces, IsMaster, LedgerView};
use node::clock::ClockWatch;
use node::credentials::{ClusterKeys, Vault};
use node::escrow::{self, Escrow};
use node::handover::HandoverWatch;
use node::identity;
use node::inbox::accept::Intake;
use node::inbox::delivery::{WebhookAction, deliver};
use node::inbox::submit;
use node::inbox::{self, Inbox};
use node::listen::{self, Listener};
use node::members;
use node::metrics::NodeMetrics;
use node::poll::{self, Poller};
use node::push::{self, Pusher};
use node::queue::client::TopicsClient;
use node::queue::route::Router;
use node::replica::audit;
use node::replica::cluster_view;
use node::replica::cluster_view::ClusterView as _;
use node::replica::history;
use node::replica::{Replica, Shared};
use node::rotation::{self, RemovalRules};
use node::scrub::Scrubber;
use node::sqs::{self, Consumer, MessageHandler, MessageResult};
use node::tls::{ListenerTls, NodeTls};
use runtime::clock;
use runtime::http::Authorities;
use runtime::task;
use runtime::terminal::StopSignals;

use data_dir::DataDir;
pub use first_start::{FirstStart, OWNER_LINK};
pub use parts::NodeParts;
use snapshots::Snapshotter;

/// How long requests and tasks in progress may take at a stop. Leadership is handed over in any case.
const STOP: Duration = Duration::from_secs(10);
const _: () = assert!(
    STOP.as_secs() > listen::DRAIN.as_secs(),
    "answers in progress would be cut off without a word"
);
/// How long the handover of leadership may take.
const HAND_OVER: Duration = Duration::from_secs(2);
/// How long the log may take to come to rest, so that the last snapshot covers all of it.
const DRAIN: Duration = Duration::from_secs(3);

/// A running node.
pub struct Node {
    /// Address of the public listener, which takes webhooks.
    pub public: SocketAddr,
    /// Address of the API.
    pub admin: SocketAddr,
    raft: Raft,
    snapshotter: Snapshotter,
    tasks: TaskTracker,
    stop: CancellationToken,
    parts: Arc<NodeParts>,
    is_stopping: Arc<AtomicBool>,
    signals: StopSignals,
}

/// Why a node did not start. One line that says what to check.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The node cannot listen on an address.
    #[error("cannot listen for {what} on {address}: {source}{}", listen_fix(source))]
    Listen {
        /// Webhooks or the API.
        what: &'static str,
        address: SocketAddr,
        source: std::io::Error,
    },
    /// The data directory cannot be used.
    #[error("data_dir {dir}: {reason}")]
    DataDir { dir: String, reason: String },
    /// A certificate cannot be used.
    #[error("{0}")]
    Certificate(String),
    #[error("the inbox: {0}")]
    Inbox(#[from] durable::DbError),
    #[error("the history: {0}")]
    History(#[from] history::HistoryError),
    /// The node's Raft part does not start.
    #[error("{0}{cure}", cure = damage_fix(.0))]
    Cluster(#[from] cluster::NodeStartError),
}

/// The recovery steps for a log or a snapshot that cannot be read, to be appended to its error.
const fn damage_fix(error: &cluster::NodeStartError) -> &'static str {
    use cluster::NodeStartError::{Durable, Log, Restore, Snapshot};
    match error {
        Durable(durable::DbError::Corrupt { .. }) | Log(_) | Snapshot { .. } | Restore(_) => {
            ". If a file is damaged or missing and the other members have a leader, move `raft` and `state` out of the \
             data directory, and start again. For a single node, see docs/operate/damage.md"
        }
        _ => "",
    }
}

/// The suggested fix for a port that cannot be bound, to be appended to its error.
#[must_use]
pub fn listen_fix(error: &std::io::Error) -> &'static str {
    match error.kind() {
        std::io::ErrorKind::AddrInUse => ". `ss -ltnp` shows the process that has the port",
        std::io::ErrorKind::PermissionDenied => {
            ". A port below 1024 needs CAP_NET_BIND_SERVICE, as the package's unit has it"
        }
        std::io::ErrorKind::AddrNotAvailable => ". This machine has no such address",
        _ => "",
    }
}

impl Node {
    /// Starts a node. It answers webhooks with 503 until it is part of a cluster.
    ///
    /// While it opens its data, SIGTERM and SIGINT end the process at once. From its first response on, they end [`Self::run`].
    pub async fn start(config: Config) -> Result<Self, StartError> {
        let config = Arc::new(config);
        let (dir, data_dir) = (&config.node.data_dir, DataDir::claim(&config)?);
        let clock_watch = ClockWatch::open(dir);
        follow_outgoing(&config).map_err(StartError::Certificate)?;
        let tls = NodeTls::open(&config).map_err(StartError::Certificate)?;
        let public = listen("webhooks", config.listen.public, &tls.public)?;
        let api = listen("the API", config.listen.admin, &tls.admin)?;
        data_dir.upgrade().await?;
        let metrics = Arc::new(NodeMetrics::new());
        let (id, bounds) = (config.node.id, bounds(&config.ingest));
        let inbox = Inbox::open(&dir.join("inbox"), id, bounds, Arc::clone(&metrics))?;
        let replica = Replica::open(&dir.join("state"), Arc::clone(&metrics))?;
        let (applied, replica) = (replica.watch(), Arc::new(RwLock::new(replica)));
        let keys = data_dir.keys()?;
        let raft = take_part(&config, &replica, &metrics, Arc::clone(&keys), &tls).await?;
        let addresses = (public.socket.local_addr(), api.socket.local_addr());
        let (tasks, stopping) = (TaskTracker::new(), CancellationToken::new());
        let stop = || stopping.child_token();
        let outstanding = config.raft.segments_outstanding;
        let commit_seconds = metrics.commit_seconds.clone();
        let member = cluster_view::ClusterMember { raft: raft.clone(), replica, commit_seconds };
        let clock: Clock = Arc::new(clock::now_ms);
        task::spawn_in(&tasks, submit::run(inbox.clone(), member.clone(), outstanding, stop()));
        start_upkeep(&member, &clock_watch, &metrics, &tasks, &stopping);
        start_checks(&member, &inbox, &metrics, &tasks, &stopping);
        let snapshotter = Snapshotter::start(&config, member.clone(), &tasks, stop());
        task::spawn_in(&tasks, inbox::deferred::run(inbox.clone(), member.clone(), stop()));
        let (on_time, counts) = (Arc::clone(&clock), Arc::clone(&metrics));
        let escrow = Escrow::new(member.clone(), inbox.clone(), on_time, raft.removed(), counts);
        task::spawn_in(&tasks, escrow.clone().run(stop()));
        let admin = AdminParts {
            access: api::AccessCache::of(&member.replica),
            config: Arc::clone(&config),
            replica: Arc::clone(&member.replica),
            applied,
            raft: raft.clone(),
            inbox,
            escrow,
            metrics,
            vault: Vault::new(keys, member.clone()),
            topics: TopicsClient::start(member, &tasks, stop()),
            tls,
            clock_watch,
            settings_applied: tokio::sync::watch::Sender::new(0),
            turns: api::Turns::default(),
            locals: Arc::default(),
            console_visited: Arc::default(),
            is_stopping: Arc::default(),
        };
        task::spawn_in(&tasks, stop().run_until_cancelled_owned(enter_cluster(admin.clone())));
        let (is_stopping, signals) = (Arc::clone(&admin.is_stopping), StopSignals::catch());
        let parts = NodeParts::start(admin.into(), clock, public, api, tasks.clone(), stop()).await;
        let follow = Arc::clone(&parts).follow_connections();
        task::spawn_in(&tasks, stop().run_until_cancelled_owned(follow));
        tasks.close();
        Ok(Self {
            public: addresses.0.unwrap_or(config.listen.public),
            admin: addresses.1.unwrap_or(config.listen.admin),
            raft,
            snapshotter,
            tasks,
            stop: stopping,
            parts,
            is_stopping,
            signals,
        })
    }

    /// The parts of the node that read its config.
    #[must_use]
    pub fn parts(&self) -> Arc<NodeParts> {
        Arc::clone(&self.parts)
    }

    /// The node's Raft part.
    #[must_use]
    pub const fn raft(&self) -> &Raft {
        &self.raft
    }

    /// Runs until a signal or `shutdown`, then stops in order: it accepts no new connections, finishes answers in progress, hands
    /// over leadership, applies its whole log, takes a snapshot and makes everything durable. Returns an error if the node could not continue by
    /// itself.
    pub async fn run(mut self, shutdown: impl Future<Output = ()>) -> Result<(), String> {
        let fatal = tokio::select! {
            () = shutdown => None,
            () = self.signals.received() => None,
            reason = self.raft.fatal() => Some(reason),
        };
        if fatal.is_none() {
            tracing::info!("stopping");
        }
        let stop_delay = self.parts.stop_delay();
        if fatal.is_none() && !stop_delay.is_zero() {
            self.is_stopping.store(true, Relaxed);
            tracing::info!(seconds = stop_delay.as_secs_f64(), "stopping after a delay");
            tokio::time::sleep(stop_delay).await;
        }
        // The snapshot gets the time that the other steps leave, so that a service manager's timeout need not allow for it.
        let deadline = tokio::time::Instant::now() + STOP + HAND_OVER;
        self.stop.cancel();
        if tokio::time::timeout(STOP, self.tasks.wait()).await.is_err() {
            tracing::warn!("some work was still going on after {} s", STOP.as_secs());
        }
        self.hand_over().await;
        if fatal.is_none() {
            self.raft.drain(DRAIN).await;
            self.snapshotter.take_at_stop(deadline).await;
        }
        self.raft.shutdown().await;
        fatal.map_or(Ok(()), Err)
    }
}

/// Makes this node the member that its files describe.
async fn enter_cluster(admin: AdminParts) {
    let (config, raft) = (Arc::clone(&admin.config), admin.raft.clone());
    let step = FirstStart::recorded(&config.node.data_dir);
    FirstStart::take(config.node.data_dir.clone(), raft.clone(), config.member()).await;
    if step == Some(FirstStart::Found) {
        first_start::invite_owner(admin.into()).await;
    }
    members::follow_address(raft, config.member()).await;
}

/// Starts the tasks of a member that need neither the config nor the inbox.
fn start_upkeep(
    member: &cluster_view::ClusterMember,
    clock_watch: &Arc<ClockWatch>,
    metrics: &Arc<NodeMetrics>,
    tasks: &TaskTracker,
    stopping: &CancellationToken,
) {
    let stop = || stopping.child_token();
    task::spawn_in(tasks, members::run(member.raft.clone(), Arc::clone(metrics), stop()));
    task::spawn_in(tasks, escrow::grants::run(member.clone(), stop()));
    task::spawn_in(tasks, stop().run_until_cancelled_owned(identity::name_cluster(member.clone())));
    task::spawn_in(
        tasks,
        stop().run_until_cancelled_owned(Arc::clone(clock_watch).run(member.clone())),
    );
}

/// The shared parts of all tasks that talk to a channel.
struct Sources<'a> {
    reconcile_every: u64,
    node: u64,
    member: &'a cluster_view::ClusterMember,
    clock: &'a Clock,
    intake: &'a Intake,
    metrics: &'a Arc<NodeMetrics>,
}

impl Sources<'_> {
    /// Starts the tasks that push to a channel, poll it and read its queue.
    fn start(
        &self,
        channel: &ChannelConfig,
        tasks: &TaskTracker,
        stop: &impl Fn() -> CancellationToken,
    ) {
        // The committed definition decides at any time whether anything is pushed.
        if channel.can_push() {
            self.push(channel, tasks, stop());
        }
        self.watch_handover(channel, tasks, stop());
        let ledger = LedgerView {
            counted_since: self.since(&channel.name),
            has_places: self.has_places(&channel.name),
            is_master: self.follows_stock(&channel.name),
        };
        if let Some(source) = channel.source_with(ledger) {
            let poller = Poller {
                channel: channel.clone(),
                source,
                reader: channel.can_push().then(|| channel.target()).flatten(),
                surveys: poll::survey::Surveys::every(self.reconcile_every),
                node: self.node,
                cluster: self.member.clone(),
                intake: self.intake.clone(),
                clock: Arc::clone(self.clock),
                metrics: Arc::clone(self.metrics),
            };
            task::spawn_in(tasks, poll::run(poller, stop()));
        }
        if let (Some(sqs), Some(parse)) = (&channel.sqs, channel.kind.webhooks.parse_queued) {
            let keeper =
                Keeper { channel: channel.name.clone(), parse, intake: self.intake.clone() };
            let settings = sqs::SqsSettings::of(&channel.name, sqs);
            match Consumer::new(settings, keeper, self.metrics.queue(&channel.name)) {
                Ok(consumer) => {
                    let ends = stop();
                    let consume = Box::pin(async move { consumer.run(&ends).await });
                    task::spawn_in(
                        tasks,
                        identity::when_active(self.member.clone(), stop(), consume),
                    );
                }
                Err(reason) => {
                    tracing::error!(
                        channel = channel.name,
                        why = reason,
                        "its queue cannot be used"
                    );
                }
            }
        }
    }
}

impl Sources<'_> {
    /// Returns a function that says since when the ledger counts the movements of a channel, by this node's replica.
    fn since(&self, channel: &str) -> CountedSince {
        let (member, channel) = (self.member.clone(), channel.to_string());
        Arc::new(move || member.read_state(|state| state.data().recorded_since(&channel)))
    }

    /// Returns a function that says whether a channel has several places, by this node's replica.
    fn has_places(&self, channel: &str) -> HasPlaces {
        let (member, channel) = (self.member.clone(), channel.to_string());
        Arc::new(move || {
            let has_places =
                |channel: &state::channel::Channel| !channel.places.locations.is_empty();
            member.read_state(|state| state.data().channels.get(&channel).is_some_and(has_places))
        })
    }

    /// Returns a function that says whether the ledger follows a channel's stock, by this node's replica.
    fn follows_stock(&self, channel: &str) -> IsMaster {
        let (member, channel) = (self.member.clone(), channel.to_string());
        Arc::new(move || member.read_state(|state| state.is_master(&channel)))
    }

    fn watch_handover(
        &self,
        channel: &ChannelConfig,
        tasks: &TaskTracker,
        stop: CancellationToken,
    ) {
        if let Some(Ok(api)) = channel.api.as_ref().map(|api| ChannelApi::new(&api.base_url)) {
            let metrics = Arc::clone(self.metrics);
            let watch = HandoverWatch::new(channel.name.clone(), self.member.clone(), metrics);
            task::spawn_in(tasks, watch.run(api, self.intake.clone(), stop));
        }
    }

    fn push(&self, channel: &ChannelConfig, tasks: &TaskTracker, stop: CancellationToken) {
        let Some(client) = channel.target() else {
            tracing::warn!(channel = channel.name, "nothing is pushed: its API cannot be asked");
            return;
        };
        let metrics = Arc::clone(self.metrics);
        let pusher = Pusher::new(channel.clone(), client, self.node, self.member.clone(), metrics);
        task::spawn_in(tasks, push::run(pusher, stop));
    }
}

/// Stores the messages of a channel's queue.
struct Keeper {
    channel: String,
    parse: fn(&[u8]) -> parsing::Parsed,
    intake: Intake,
}

impl MessageHandler for Keeper {
    fn is_ready(&self) -> bool {
        self.intake.is_ready()
    }

    async fn take(&self, body: &str) -> MessageResult {
        let raw = body.as_bytes();
        let parsed = (self.parse)(raw);
        let router = self.intake.router();
        match deliver(router, &self.channel, parsed, raw, clock::now_ms()) {
            WebhookAction::Ignored(_) | WebhookAction::Confirm(_) => MessageResult::Durable,
            WebhookAction::Delivery(delivery, _) => match self.intake.keep(*delivery).await {
                Ok(()) => MessageResult::Durable,
                Err(later) => {
                    tracing::warn!(channel = self.channel, %later, "a message stays in its queue");
                    MessageResult::Busy
                }
            },
        }
    }
}

impl Node {
    /// A leader that stops hands leadership to another voter, so that nobody waits for an election.
    async fn hand_over(&self) {
        let status = self.raft.status();
        let others = status.members.iter().filter(|peer| peer.voter && peer.reachable);
        let heir = others
            .filter(|member_status| member_status.member.id != status.id)
            .max_by_key(|k| k.matched);
        if status.role == Role::Leader
            && let Some(heir) = heir
        {
            let handed = self.raft.transfer_leadership(heir.member.id);
            if !matches!(tokio::time::timeout(HAND_OVER, handed).await, Ok(Ok(()))) {
                tracing::info!("the others will elect a leader by themselves");
            }
        }
    }
}

/// Starts the tasks that check this node's replica and its files.
fn start_checks(
    member: &cluster_view::ClusterMember,
    inbox: &Inbox,
    metrics: &Arc<NodeMetrics>,
    tasks: &TaskTracker,
    stop: &CancellationToken,
) {
    let (cluster, inbox, metrics) = (member.clone(), inbox.clone(), Arc::clone(metrics));
    let scrubber = Scrubber { cluster, inbox, metrics, requested: Arc::default() };
    let (id, scrub) = (member.status().id, Arc::clone(&scrubber.requested));
    task::spawn_in(tasks, audit::run(id, member.clone(), scrub, stop.child_token()));
    task::spawn_in(tasks, stop.child_token().run_until_cancelled_owned(scrubber.run()));
}

/// How much of the disk the inbox may use.
const fn bounds(ingest: &config::IngestConfig) -> inbox::InboxLimits {
    inbox::InboxLimits {
        waiting_bytes: ingest.inbox_max.0,
        keep_ms: ingest.inbox_keep.0,
        free_disk: ingest.min_free_disk.0,
    }
}

/// Starts the node's Raft part.
async fn take_part(
    config: &Config,
    replica: &Shared,
    metrics: &NodeMetrics,
    keys: Arc<ClusterKeys>,
    tls: &NodeTls,
) -> Result<Raft, StartError> {
    let on_sync = Some(metrics.syncs("log"));
    let on_keys = Some(rotation::key_exchange(config, Arc::clone(replica), keys));
    identity::restrict_effects(replica);
    let cluster_id = identity::cluster_id(replica);
    let cluster_config = cluster::ClusterConfig {
        cluster_id,
        is_replaying: node::replica::read(replica).replay_flag(),
        on_sync,
        on_keys,
        removed_nodes: Some(Arc::new(RemovalRules(Arc::clone(replica)))),
        tls: tls.peer(),
        ..cluster_config(config)
    };
    Ok(Raft::start(cluster_config, Arc::clone(replica)).await?)
}

/// Creates the router, which decides what messages deliveries publish. It looks up orders and links in this node's replica.
fn router(config: &Config, replica: &Shared) -> Router {
    let (orders, links) = (Arc::clone(replica), Arc::clone(replica));
    let router = Router::new(config, move |order_id, line| {
        let replica = node::replica::read(&orders);
        replica.state().data().recognised_order(order_id, line)
    });
    router.with_links(move |channel, listing, sku| {
        let replica = node::replica::read(&links);
        replica.state().data().names.resolve(channel, listing, sku)
    })
}

fn listen(
    what: &'static str,
    address: SocketAddr,
    tls: &ListenerTls,
) -> Result<Listener, StartError> {
    listen::on(address, tls.clone()).map_err(|source| StartError::Listen { what, address, source })
}

/// Reads the authorities that a config adds to the system's.
pub fn outgoing_authorities(config: &Config) -> Result<Authorities, String> {
    let own = config.outgoing.ca.as_deref().map(Authorities::read).transpose();
    own.map(Option::unwrap_or_default).map_err(|reason| format!("outgoing.ca: {reason}"))
}

/// Has all outgoing calls of this process follow a config.
fn follow_outgoing(config: &Config) -> Result<(), String> {
    outgoing_authorities(config)?.trust();
    connectors::settings::allow_plain_http(&config.outgoing.plain_http);
    Ok(())
}

/// The time after which a silent leader is replaced. Without a setting, it is about two seconds with the default
/// heartbeat, and longer if the leader is far away.
fn timing(raft: &config::RaftConfig) -> Timing {
    let heartbeat_ms = raft.heartbeat.0;
    let (election_ms_min, election_ms_max) = match raft.election {
        Some(Millis(set)) => (set, set.saturating_mul(2)),
        // With shorter times, a busy machine would cause elections.
        None => ((heartbeat_ms + heartbeat_ms / 5).max(600), (2 * heartbeat_ms).max(1_000)),
    };
    Timing { heartbeat_ms, election_ms_min, election_ms_max }
}

fn cluster_config(config: &Config) -> cluster::ClusterConfig {
    let raft = &config.raft;
    cluster::ClusterConfig {
        timing: timing(raft),
        snapshot_every: raft.snapshot_every,
        keep_log: raft.keep_log,
        append_window_bytes: raft.append_window.as_len(),
        ..cluster::ClusterConfig::new(
            config.member(),
            config.node.data_dir.join("raft"),
            config.listen.peer,
            Arc::new(clock::now_ms),
        )
    }
}
