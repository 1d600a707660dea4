//! A cluster without Raft: its nodes share one state, which has the current rules.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use cluster::durable::{Db, RecordSize};
use cluster::{Clock, NodeStatus, ProposalReply, ProposeError, Role, codec};
use config::{ChannelConfig, IngestConfig};
use connectors::{OrderSource, QuantityApi, key};
use parking_lot::{Mutex, MutexGuard};
use state::command::origin::{Lane, Origin};
use state::command::reply::PushStep;
use state::command::{ApiRequest, Delivery, Fact, MovementRequest, Movements, Segment};
use state::ledger::MovementKind;
use state::{Command, Millis, NodeId, Reply, Stamp, State};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::CHANNEL;
use crate::inbox::accept::Intake;
use crate::inbox::{Inbox, InboxLimits, InboxPosition};
use crate::metrics::NodeMetrics;
use crate::poll::Poller;
use crate::push::{self, Pusher};
use crate::replica::cluster_view::ClusterView;

/// After this time the lease of a dead owner has expired, and another node claims the channel.
const TAKEN_OVER_MS: Millis = 60_000;

/// One node's view of the cluster.
#[derive(Clone)]
pub(crate) struct FakeCluster {
    pub(crate) id: NodeId,
    pub(crate) metrics: Arc<NodeMetrics>,
    /// It has its own lock, because a node may read the clock while it looks at the state.
    state: Arc<Mutex<State>>,
    shared: Arc<Mutex<SharedState>>,
    changed: watch::Sender<u64>,
}

/// The log and the clock that all nodes share, and the faults between the nodes.
pub(crate) struct SharedState {
    pub(crate) index: u64,
    began: Instant,
    /// The cluster's time at `began`. Raising it moves the clock ahead.
    pub(crate) began_ms: Millis,
    /// The time at which the cluster's clock stands still, because a leader's clock was ahead.
    pub(crate) frozen_at: Option<Millis>,
    /// The first voter leads.
    pub(crate) voters: RangeInclusive<NodeId>,
    /// The nodes whose proposals time out.
    pub(crate) cut: BTreeSet<NodeId>,
    /// The delay before a proposal is applied, and again before its reply.
    pub(crate) latency: Duration,
    /// The committed pushes of each SKU, in order.
    pub(crate) intended: BTreeMap<String, Vec<i64>>,
}

/// A real inbox, whose segments a test commits with [`FakeCluster::commit`].
pub(crate) struct FakeInbox {
    pub(crate) inbox: Inbox,
    _dir: tempfile::TempDir,
}

impl FakeCluster {
    /// An empty cluster of one node, whose clock starts at this time.
    pub(crate) fn new(began_ms: Millis) -> Self {
        let shared = SharedState {
            index: 0,
            began: Instant::now(),
            began_ms,
            frozen_at: None,
            voters: 1..=1,
            cut: BTreeSet::new(),
            latency: Duration::ZERO,
            intended: BTreeMap::new(),
        };
        let (state, shared) =
            (Arc::new(Mutex::new(State::current())), Arc::new(Mutex::new(shared)));
        Self { id: 1, metrics: Arc::default(), state, shared, changed: watch::Sender::new(0) }
    }

    /// The view of a node that has just started.
    pub(crate) fn node(&self, id: NodeId) -> Self {
        Self { id, metrics: Arc::default(), ..self.clone() }
    }

    /// Makes another node the only one, after the leases of the others have expired.
    pub(crate) fn fail_over(&mut self, id: NodeId) {
        *self = self.node(id);
        self.shared().voters = id..=id;
        self.shared().began_ms += TAKEN_OVER_MS;
        self.apply(Command::Tick);
    }

    pub(crate) fn shared(&self) -> MutexGuard<'_, SharedState> {
        self.shared.lock()
    }

    pub(crate) fn now(&self) -> Millis {
        let shared = self.shared();
        let elapsed = u64::try_from(shared.began.elapsed().as_millis()).unwrap();
        shared.frozen_at.unwrap_or(shared.began_ms + elapsed)
    }

    /// Commits a command at once, and returns its index and its reply.
    pub(crate) fn apply(&self, command: Command) -> (u64, Reply) {
        let now = self.now();
        let (mut state, mut shared) = (self.state.lock(), self.shared());
        shared.index += 1;
        let index = shared.index;
        let (reply, _) = state.apply(Stamp { index, now }, command);
        if let Reply::Intended(intended) = &reply {
            for next in intended {
                if let PushStep::Push { quantity, .. } = next.step {
                    shared.intended.entry(next.sku.clone()).or_default().push(quantity);
                }
            }
        }
        self.changed.send_replace(index);
        (index, reply)
    }

    /// A new movement at the location `main`.
    pub(crate) fn movement(&self, kind: MovementKind, sku: &str, quantity: i64) -> MovementRequest {
        let id = format!("{sku} at {}", self.shared().index);
        MovementRequest::new(key(id.as_bytes()), id, kind, sku, quantity, "main")
    }

    /// Commits movements.
    pub(crate) fn record(&self, movements: &[MovementRequest]) {
        for chunk in movements.chunks(1_000) {
            let request =
                ApiRequest::Movements(Movements { atomic: false, movements: chunk.to_vec() });
            let (_, reply) =
                self.apply(Command::Request { idempotency: None, request, token: None });
            assert!(matches!(reply, Reply::Answered { .. }), "{reply:?}");
        }
    }

    /// Commits a webhook, without an inbox.
    pub(crate) fn deliver(&self, fact: Fact) {
        let (origin, lane, now) = (Origin { node: 9, incarnation: 1 }, Lane::Urgent, self.now());
        let sequence = self.read_state(|state| state.data().origins.last(origin, lane)) + 1;
        let deliveries = vec![Delivery {
            key: key(&sequence.to_be_bytes()),
            channel: CHANNEL.into(),
            received_ms: now,
            facts: vec![fact],
            ..Delivery::default()
        }];
        let segment = Segment { origin, lane, sequence, durable_ms: now, deliveries };
        assert_eq!(self.apply(Command::Segment(segment)).1, Reply::Applied);
    }

    /// Commits the waiting segments of one lane of an inbox.
    pub(crate) fn commit(&self, FakeInbox { inbox, .. }: &FakeInbox, lane: Lane) {
        for sequence in inbox.last_committed(lane) + 1..=inbox.last_written(lane) {
            let (origin, position) = (inbox.origin(), InboxPosition { lane, sequence });
            let deliveries = inbox.read(position).unwrap().unwrap().deliveries;
            self.metrics.webhook_delays.committed(&deliveries);
            let segment = Segment { origin, lane, sequence, durable_ms: 0, deliveries };
            self.apply(Command::Segment(segment));
            inbox.mark_committed(position);
        }
    }

    /// Lets the cluster's time pass once a second if something waits for it, as the leader does.
    pub(crate) async fn tick(self) {
        loop {
            sleep(Duration::from_secs(1)).await;
            if self.read_state(State::wakes_at).is_some_and(|at| at <= self.now()) {
                self.apply(Command::Tick);
            }
        }
    }

    pub(crate) fn start_pusher(
        &self,
        channel: ChannelConfig,
        client: Box<dyn QuantityApi>,
        stop: CancellationToken,
    ) -> JoinHandle<()> {
        let pusher = Pusher::new(channel, client, self.id, self.clone(), Arc::clone(&self.metrics));
        tokio::spawn(push::run(pusher, stop))
    }

    /// A poller that does not run yet, and the inbox that it writes to.
    pub(crate) fn poller(
        &self,
        channel: ChannelConfig,
        source: Box<dyn OrderSource>,
    ) -> (Poller<Self>, FakeInbox) {
        let dir = tempfile::tempdir().unwrap();
        let db = Db::open(dir.path(), RecordSize::Medium).unwrap();
        let limits = InboxLimits { waiting_bytes: 1 << 20, keep_ms: 1 << 30, free_disk: 0 };
        let (this, origin) = (self.clone(), Origin { node: self.id, incarnation: 1 });
        let clock: Clock = Arc::new(move || this.now());
        let metrics = Arc::clone(&self.metrics);
        let (inbox, writer) = Inbox::over(db, origin, limits, Arc::clone(&clock), metrics).unwrap();
        tokio::spawn(writer.write_all());
        let poller = Poller {
            reader: None,
            surveys: crate::poll::survey::Surveys::default(),
            channel,
            source,
            node: self.id,
            cluster: self.clone(),
            intake: Intake::new(inbox.clone(), &IngestConfig::default(), watch::channel(false).1),
            clock,
            metrics: Arc::clone(&self.metrics),
        };
        (poller, FakeInbox { inbox, _dir: dir })
    }
}

impl ClusterView for FakeCluster {
    fn read_state<T>(&self, read: impl FnOnce(&State) -> T) -> T {
        read(&self.state.lock())
    }

    fn watch(&self) -> watch::Receiver<u64> {
        self.changed.subscribe()
    }

    fn status(&self) -> NodeStatus {
        let voters = self.shared().voters.clone();
        let role = if *voters.start() == self.id { Role::Leader } else { Role::Follower };
        status_at_once(self.id, role, voters)
    }

    async fn applied(&self, _: u64) {}

    async fn propose(
        &self,
        command: &Command,
        timeout: Duration,
    ) -> Result<ProposalReply, ProposeError> {
        let latency = self.shared().latency;
        sleep(latency).await;
        if self.shared().cut.contains(&self.id) {
            sleep(timeout).await;
            return Err(ProposeError::Unavailable("cut off".into()));
        }
        let (index, reply) = self.apply(command.clone());
        sleep(latency).await;
        Ok(ProposalReply { index, bytes: codec::encode(&reply) })
    }
}

/// The status of a cluster that applies each proposal at once and whose members all respond.
pub(crate) fn status_at_once(id: u64, role: Role, voters: impl Iterator<Item = u64>) -> NodeStatus {
    let member = |id: u64| cluster::MemberStatus {
        member: cluster::Member {
            id,
            region: String::new(),
            peer: String::new(),
            admin: String::new(),
        },
        voter: true,
        is_replaying: false,
        matched: None,
        lag: None,
        reachable: true,
        failure: None,
    };
    NodeStatus {
        id,
        region: String::new(),
        role,
        leader: (role == Role::Leader).then_some(id),
        term: 1,
        last_log: None,
        committed: None,
        leader_committed: None,
        applied: None,
        snapshot: None,
        purged: None,
        removed: false,
        members: voters.map(member).collect(),
    }
}
