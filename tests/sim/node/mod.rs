//! A simulated node: the product's inbox, submitter, pushers, pollers and leader's tasks on a simulated disk and a
//! simulated consensus. It dies, and restarts from the data on its disk.

pub(crate) mod consensus;
pub(crate) mod disk;
pub(crate) mod follow;
pub(crate) mod replica;
mod watchers;

use std::sync::Arc;
use std::time::Duration;

use cluster::Clock;
use state::command::origin::Origin;
use tokio::sync::{Notify, watch};
use tokio::task::AbortHandle;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::market::SimShopApi;
use super::offers::StorefrontApi;
use super::world::{NODES, Sim, World};
use crate::node::consensus::{SNAPSHOT_EVERY, SimPeer};
use crate::node::disk::{Disk, Platter};
use crate::node::replica::{SimFrozen, SimReplica, SimSnapshot};
use crate::node::watchers::Watchers;
use config::{Ack, ChannelConfig, IngestConfig};
use connectors::key;
use connectors::{OrderSource, QuantityApi};
use node::escrow::{self, Escrow};
use node::inbox::accept::Intake;
use node::inbox::submit;
use node::inbox::{Inbox, InboxLimits};
use node::leader::chores;
use node::leader::velocity;
use node::metrics::NodeMetrics;
use node::poll::survey::Surveys;
use node::poll::{self, Poller};
use node::push::{self, Pusher};
use node::queue::client::TopicsClient;
use runtime::task;

/// Time from a snapshot's start until it is on the disk.
const SNAPSHOT_MS: u64 = 3_000;
const BOUNDS: InboxLimits =
    InboxLimits { waiting_bytes: 1 << 20, keep_ms: 24 * 60 * 60 * 1000, free_disk: 256 << 20 };

/// One node, up or down.
#[derive(Default)]
pub(super) struct SimNode {
    pub(super) up: bool,
    /// True if it cannot reach the others.
    pub(super) cut: bool,
    /// It applies nothing before this time.
    pub(super) lags_until: u64,
    /// Grows with each start.
    pub(super) boot: u64,
    /// How far its clock is ahead of the true time, in milliseconds.
    pub(super) clock_ahead: i64,
    pub(super) disk: Platter,
    pub(super) replica: SimReplica,
    /// The snapshot on its disk.
    pub(super) snapshot: Option<SimSnapshot>,
    /// The snapshot that is being written, and when that began.
    freezing: Option<(SimFrozen, u64)>,
    /// Accepts webhooks while it is up.
    pub(super) door: Option<SimDoor>,
    pub(super) inbox: Option<Inbox<Disk>>,
    /// Its quotas and reservations, while it is up.
    pub(super) escrow: Option<Escrow<SimPeer, Disk>>,
    /// Its client of the topics, while it is up.
    pub(super) topics: Option<TopicsClient>,
    /// Wakes it when an entry was committed.
    pub(super) agreed: Arc<Notify>,
    /// Wakes tasks when an entry was applied here.
    pub(super) watched: Vec<Watchers>,
    tasks: Vec<AbortHandle>,
}

/// Accepts the webhooks of a node.
#[derive(Clone)]
pub(super) struct SimDoor {
    /// Answers once a delivery is on the disk.
    pub(super) local: Intake<Disk>,
    /// Answers once a delivery is committed.
    pub(super) quorum: Intake<Disk>,
    pub(super) stop: CancellationToken,
}

/// How a node dies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Death {
    /// Only the process ends. Data that the system holds are kept.
    Process,
    /// The power fails. Data that were not synced may be lost.
    Power,
    /// The disk is destroyed.
    Disk,
}

impl SimNode {
    /// The time that its clock shows.
    pub(super) const fn clock(&self, now: u64) -> u64 {
        now.saturating_add_signed(self.clock_ahead)
    }
}

/// Starts a node like a new process.
pub(super) fn start(sim: &Sim, n: usize) {
    let incarnation = sim.with(|world| {
        restore(world, n);
        let incarnation = world.dice.next_u64();
        let node = world.node(n);
        (node.up, node.boot) = (true, node.boot + 1);
        node.watched.clear();
        incarnation
    });
    let id = u64::try_from(n).unwrap_or(0) + 1;
    let origin = Origin { node: id, incarnation };
    let of_clock = sim.clone();
    let clock: Clock = Arc::new(move || of_clock.clock(n));
    let metrics = Arc::new(NodeMetrics::new());
    let disk = Disk { sim: sim.clone(), node: n };
    let opened = Inbox::over(disk, origin, BOUNDS, Arc::clone(&clock), Arc::clone(&metrics));
    let (inbox, writer) = match opened {
        Ok(opened) => opened,
        Err(error) => {
            sim.with(|world| world.breaks("I1", format!("node {id} does not start: {error}")));
            return;
        }
    };
    let stop = CancellationToken::new();
    let ingest = &sim.config().ingest;
    let removed = watch::channel(false).1;
    let local = Intake::new(inbox.clone(), ingest, removed.clone());
    let waits = IngestConfig { ack: Ack::Quorum, ..ingest.clone() };
    let quorum = Intake::new(inbox.clone(), &waits, removed.clone());
    let (of_node, on_time) = (inbox.clone(), Arc::clone(&clock));
    let escrow = Escrow::new(SimPeer::new(sim, n), of_node, on_time, removed, Arc::clone(&metrics));
    let process =
        SimProcess { sim, n, id, clock, metrics, intake: local.clone(), stop: stop.clone() };
    let mut tasks = process.run(inbox.clone());
    tasks.push(task::spawn(escrow.clone().run(stop.clone())).abort_handle());
    let sizes = escrow::grants::run(SimPeer::new(sim, n), stop.clone());
    tasks.push(task::spawn(sizes).abort_handle());
    let topics = TopicsClient::start(SimPeer::new(sim, n), &TaskTracker::new(), stop.clone());
    let of_writer = sim.clone();
    let written = async move {
        if writer.write_all().await.is_err() {
            // The process ends, and is started again.
            task::spawn(fall(of_writer, n, Death::Process, Duration::from_secs(5)));
        }
    };
    tasks.push(task::spawn(written).abort_handle());
    sim.with(|world| {
        let node = world.node(n);
        (node.door, node.inbox, node.tasks) =
            (Some(SimDoor { local, quorum, stop }), Some(inbox), tasks);
        node.topics = Some(topics);
        node.escrow = Some(escrow);
        world.elect();
    });
}

/// The shared parts of one process.
struct SimProcess<'a> {
    sim: &'a Sim,
    n: usize,
    id: u64,
    clock: Clock,
    metrics: Arc<NodeMetrics>,
    intake: Intake<Disk>,
    stop: CancellationToken,
}

impl SimProcess<'_> {
    /// Starts everything that runs beside the inbox.
    fn run(&self, inbox: Inbox<Disk>) -> Vec<AbortHandle> {
        let (sim, n, config) = (self.sim, self.n, self.sim.config());
        let (peer, stop) = (|| SimPeer::new(sim, n), || self.stop.clone());
        let outstanding = config.raft.segments_outstanding;
        let chores = chores::run(Arc::clone(&config), peer(), Arc::clone(&self.clock), stop());
        let eyes = (Arc::clone(&self.clock), Arc::clone(&self.metrics));
        let measuring = velocity::run(self.id, config.allocation, peer(), eyes, stop());
        let mut tasks = vec![
            task::spawn(measuring).abort_handle(),
            task::spawn(submit::run(inbox, peer(), outstanding, stop())).abort_handle(),
            task::spawn(chores).abort_handle(),
            task::spawn(follow::follow(sim.clone(), n)).abort_handle(),
        ];
        let with_api = config.channels.iter().filter(|channel| channel.api.is_some());
        let is_judged = sim.with(|world| world.storefronts.is_some());
        for (market, channel) in with_api.enumerate() {
            tasks.extend(if is_judged {
                self.connect(
                    channel,
                    StorefrontApi::new(sim, market),
                    StorefrontApi::for_audits(sim, market),
                    Surveys::every(config.allocation.reconcile_every.0),
                )
            } else {
                let client = SimShopApi { sim: sim.clone(), market };
                self.connect(channel, client.clone(), client, Surveys::default())
            });
        }
        tasks
    }

    /// Starts the poller and the pusher of a channel.
    fn connect(
        &self,
        channel: &ChannelConfig,
        client: impl QuantityApi + OrderSource + Clone,
        reader: impl QuantityApi,
        surveys: Surveys,
    ) -> [AbortHandle; 2] {
        let poller = Poller {
            channel: channel.clone(),
            source: Box::new(client.clone()),
            reader: Some(Box::new(reader)),
            surveys,
            node: self.id,
            cluster: SimPeer::new(self.sim, self.n),
            intake: self.intake.clone(),
            clock: Arc::clone(&self.clock),
            metrics: Arc::clone(&self.metrics),
        };
        let asking = task::spawn(poll::run(poller, self.stop.clone())).abort_handle();
        let (peer, metrics) = (SimPeer::new(self.sim, self.n), Arc::clone(&self.metrics));
        let pusher = Pusher::new(channel.clone(), Box::new(client), self.id, peer, metrics);
        let pushing = task::spawn(push::run(pusher, self.stop.clone())).abort_handle();
        [asking, pushing]
    }
}

/// Restores a node's replica from its newest snapshot. The log follows.
fn restore(world: &mut World, n: usize) {
    let Some(snapshot) = world.node(n).snapshot.clone() else {
        world.node(n).replica = SimReplica::default();
        return;
    };
    match SimReplica::restore(&snapshot) {
        Ok(replica) => {
            // It is compared with the others at the next entry where replicas are compared.
            world.node(n).replica = replica;
            world.tally.reach("snapshot restored");
        }
        Err(how) => world.breaks("I11", format!("a snapshot cannot be read: {how}")),
    }
}

/// A node dies, and comes back after a while.
pub(super) async fn fall(sim: Sim, n: usize, death: Death, down: Duration) {
    let fell = sim.with(|world| {
        if !world.node(n).up {
            return false;
        }
        let pending = world.node(n).disk.pending();
        let survive = if death == Death::Process { pending } else { world.any(pending + 1) };
        let node = world.node(n);
        node.disk.crash(survive);
        if death == Death::Disk {
            (node.disk, node.snapshot) = (Platter::default(), None);
            let seen = &world.log.head.state.data().seen;
            world.book.disk_lost(n, |id| seen.get(&key(id.as_bytes())).is_some());
            world.granted.disk_lost(n, world.log.head.state.data());
        }
        let node = world.node(n);
        for task in node.tasks.drain(..) {
            task.abort();
        }
        if let Some(door) = node.door.take() {
            door.stop.cancel();
        }
        (node.up, node.cut, node.inbox, node.freezing) = (false, false, None, None);
        (node.topics, node.escrow) = (None, None);
        node.boot += 1;
        node.watched.clear();
        world.tally.reach("node down");
        true
    });
    if fell {
        elect_soon(&sim);
        sleep(down).await;
        start(&sim, n);
        if death == Death::Disk {
            crate::actors::escrow::say_destroyed(&sim, n);
        }
    }
}

/// Elects a leader after a while, if a majority has none.
pub(super) fn elect_soon(sim: &Sim) {
    let sim = sim.clone();
    task::spawn(async move {
        let after = sim.with(|world| world.between(1_000, 4_000));
        sleep(after).await;
        sim.with(World::elect);
    });
}

/// Records that a node applied an entry or installed a snapshot. Wakes its waiting tasks, and writes a snapshot when
/// one is due.
pub(super) fn applied(world: &mut World, n: usize) {
    let now = world.now;
    let node = world.node(n);
    let index = node.replica.index;
    for watched in &node.watched {
        watched.send(index);
    }
    let ready = |(_, began): &(SimFrozen, u64)| now >= began + SNAPSHOT_MS;
    if node.freezing.as_ref().is_some_and(ready)
        && let Some((frozen, _)) = node.freezing.take()
    {
        let snapshot = world.log.written(&frozen);
        world.node(n).snapshot = Some(snapshot);
        let oldest = (0..NODES).map(|n| world.node(n).snapshot.as_ref().map_or(0, |s| s.index));
        // The logs may be purged past one node, which then needs a snapshot.
        let mut snapshots: Vec<u64> = oldest.collect();
        snapshots.sort_unstable();
        let through = snapshots.get(1).copied().unwrap_or(0);
        world.log.purge(through);
    }
    let node = world.node(n);
    if index.is_multiple_of(SNAPSHOT_EVERY) {
        node.freezing = Some((node.replica.freeze(), now));
    }
}
