//! A simulated consensus. It puts commands into one order and never loses a committed one. But leaders are lost,
//! proposals arrive late, overtake each other or get no answer, and nodes lag.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use cluster::clock::{Skew, VoterClock, evaluate};
use cluster::{
    COMMAND_BYTES_MAX, Member, MemberStatus, NodeStatus, ProposalReply, ProposeError, Role, codec,
};
use state::command::reply::StoredContent;
use state::ledger::Movement;
use state::machine::invariant::Sums;
use state::{Command, Effects, Stamp, State};
use tokio::sync::{Notify, oneshot, watch};
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};

use super::replica::{SimEntry, SimFrozen, SimReplica, SimSnapshot};
use super::watchers::Watchers;
use crate::actors::workers;
use crate::check::truth::Truth;
use crate::faults::FaultKind;
use crate::names;
use crate::world::{NODES, Sim, World};
use node::replica::cluster_view::ClusterView;
use node::replica::command::LoggedCommand;
use node::replica::history::Hash;
use runtime::task;

/// Replicas are compared as a whole at every entry whose index is a multiple of this.
pub(crate) const DIGEST_EVERY: u64 = 256;
/// Entries between two snapshots of a node.
pub(crate) const SNAPSHOT_EVERY: u64 = 512;
/// Replicas are compared where snapshots are taken.
const _: () = assert!(SNAPSHOT_EVERY.is_multiple_of(DIGEST_EVERY));
/// Most snapshots that nodes share.
const WRITTEN_MAX: usize = 4;
/// The time of a proposal to a near leader, if nothing fails.
const USUAL_WAY: Duration = Duration::from_millis(40);
/// Entries kept behind the oldest snapshot that a node may need.
const KEEP: u64 = 128;

/// The committed log, and the leader.
#[derive(Default)]
pub(crate) struct SimLog {
    entries: VecDeque<SimEntry>,
    /// The last entry that was purged.
    purged: u64,
    /// The state after the last entry.
    pub(crate) head: SimReplica,
    pub(crate) leader: Option<usize>,
    term: u64,
    /// Wakes proposals when there may be a new leader.
    routes: Arc<Notify>,
    /// Digests by index, for replicas that reach it later.
    digests: BTreeMap<u64, Hash>,
    /// Written snapshots by index. Equal replicas write equal snapshots.
    written: BTreeMap<u64, SimSnapshot>,
    /// The sums of all movements.
    pub(crate) sums: Sums,
    pub(crate) truth: Truth,
}

impl SimLog {
    /// The entry that a replica at this index applies next.
    pub(crate) fn after(&self, index: u64) -> Option<&SimEntry> {
        let at = self.entries.partition_point(|entry| entry.index <= index);
        self.entries.get(at)
    }

    /// Index of the last entry.
    pub(crate) fn last(&self) -> u64 {
        self.entries.back().map_or(0, |entry| entry.index)
    }

    /// The number of terms so far.
    pub(crate) const fn term(&self) -> u64 {
        self.term
    }

    /// Returns true if a node that has applied the log through this index can continue from the log.
    pub(crate) fn reaches_back_to(&self, index: u64) -> bool {
        index >= self.purged
    }

    /// Purges entries that no node needs any more.
    pub(crate) fn purge(&mut self, through: u64) {
        let keep = through.saturating_sub(KEEP);
        while self.entries.front().is_some_and(|entry| entry.index < keep) {
            self.purged = self.entries.pop_front().map_or(self.purged, |entry| entry.index);
        }
        self.digests = self.digests.split_off(&through.saturating_sub(8 * SNAPSHOT_EVERY));
    }

    /// Writes a replica's snapshot, or returns the one that an equal replica wrote.
    pub(crate) fn written(&mut self, frozen: &SimFrozen) -> SimSnapshot {
        let sim_snapshot =
            self.written.get(&frozen.index).filter(|snapshot| snapshot.chain == frozen.chain);
        if let Some(snapshot) = sim_snapshot {
            return snapshot.clone();
        }
        let snapshot = frozen.write();
        self.written.insert(snapshot.index, snapshot.clone());
        while self.written.len() > WRITTEN_MAX {
            self.written.pop_first();
        }
        snapshot
    }

    /// Compares a replica with the first one that reached this index.
    pub(crate) fn compare(&self, index: u64, digest: Hash) -> Result<(), String> {
        let known = self.digests.get(&index);
        let same = known.is_none_or(|known| *known == digest);
        if same { Ok(()) } else { Err(format!("another state at index {index}")) }
    }
}

impl World {
    /// Returns true if a node is up and not cut off.
    fn is_connected(&self, n: usize) -> bool {
        let node = self.node_ref(n);
        node.up && !node.cut
    }

    /// Nodes that are up and not cut off.
    pub(crate) fn connected(&self) -> Vec<usize> {
        (0..NODES).filter(|n| self.is_connected(*n)).collect()
    }

    /// The leader, if it can reach a majority.
    pub(crate) fn leader(&self) -> Option<usize> {
        let connected = (0..NODES).filter(|n| self.is_connected(*n)).count();
        self.log.leader.filter(|n| connected * 2 > NODES && self.is_connected(*n))
    }

    /// The node that would get a proposal from this one.
    fn route(&self, from: usize) -> Option<usize> {
        if self.is_connected(from) { self.leader() } else { None }
    }

    /// Elects a leader if a connected majority has none.
    pub(crate) fn elect(&mut self) {
        let connected = self.connected();
        self.log.routes.notify_waiters();
        if self.leader().is_some() || connected.len() * 2 <= NODES {
            return;
        }
        let n = self.any(connected.len());
        self.lead(connected.get(n).copied());
    }

    fn lead(&mut self, leader: Option<usize>) {
        self.log.leader = leader;
        self.log.term += 1;
        // The entry that Raft itself writes for a new term.
        self.log.head.index += 1;
        self.nodes().iter().for_each(|node| node.agreed.notify_one());
        self.note(&self.log.term.to_be_bytes());
        self.tally.reach("election");
    }

    /// The cluster's judgement of a leader's clock.
    fn skew(&self, leader: usize) -> Option<Skew> {
        let own = self.nodes().get(leader).map_or(0, |node| node.clock_ahead);
        let (connected, others) = (self.connected(), self.nodes().iter().enumerate());
        evaluate(others.filter(|(n, _)| *n != leader).map(|(n, node)| VoterClock {
            voter: u64::try_from(n).unwrap_or(0),
            ahead_ms: node.clock_ahead - own,
            reachable: connected.contains(&n),
        }))
    }

    /// Commits a command, if this node still leads and its clock is good enough for stamps.
    pub(crate) fn agree(
        &mut self,
        leader: usize,
        command: Vec<u8>,
    ) -> Result<ProposalReply, ProposeError> {
        let unavailable = |reason: &str| Err(ProposeError::Unavailable(reason.into()));
        if self.leader() != Some(leader) {
            return unavailable("another leads");
        }
        if let Some(skew) = self.skew(leader) {
            self.tally.reach("a leader's clock may not stamp");
            if let Some(best) = skew.best {
                self.lead(usize::try_from(best).ok());
            }
            return unavailable("the leader's clock is off");
        }
        let now = self.now;
        let clock = self.node(leader).clock(now);
        let at_ms = clock.max(self.log.head.state.data().now);
        Ok(self.commit(at_ms, command))
    }

    /// Appends a command to the log, and applies it to the head.
    pub(crate) fn commit(&mut self, at_ms: u64, command: Vec<u8>) -> ProposalReply {
        let index = self.log.head.index + 1;
        self.note(&command);
        let Ok(meant) = codec::decode::<Command>(&command) else {
            self.breaks("I6", "a command cannot be read");
            return ProposalReply { index, bytes: Vec::new() };
        };
        self.tally.reach(names::of_command(&meant));
        if let Some(fronts) = &mut self.storefronts {
            fronts.note_audit(self.now, &meant, self.log.head.state.data());
        }
        let known = match meant {
            Command::Intend { .. } | Command::Request { .. } | Command::Settle { .. } => {
                Some(meant.clone())
            }
            _ => None,
        };
        let claim = match &meant {
            Command::Claim { channel, node } => Some((channel.clone(), *node)),
            _ => None,
        };
        let asks = if let Command::Queue(asks) = &meant { asks.clone() } else { Vec::new() };
        // The nodes read segments in place, and must get the same result.
        let (reply, effects) =
            self.log.head.apply(Stamp { index, now: at_ms }, LoggedCommand::Other(meant));
        self.tally.reach(names::of_reply(&reply));
        if matches!(reply, state::Reply::Claimed { .. })
            && let Some((channel, node)) = claim
        {
            let channel = self.log.head.state.data().channels.get(&channel);
            if channel.is_some_and(|channel| channel.definition.home != Some(node)) {
                self.tally.reach("another node stood in");
            }
        }
        self.jobs.kept(index, &effects);
        self.desk.kept(index, &effects);
        if let state::Reply::Queue(responses) = &reply {
            for part in &workers::reached(&asks, responses) {
                self.tally.reach(part);
            }
        }
        if self.story.is_some()
            && let Ok(command) = codec::decode::<Command>(&command)
        {
            for line in names::in_words(&command, &reply) {
                self.tell(|| format!("agreed {index}: {line}"));
            }
            self.tell_movements(index, &effects);
        }
        let bytes = codec::encode(&reply);
        self.note(&bytes);
        match &mut self.storefronts {
            Some(fronts) => fronts.note_committed(self.now, &effects.movements),
            None => self.account(&effects),
        }
        if let Some(command) = known.filter(|_| self.storefronts.is_none()) {
            let parts = names::of_parts(&command, &reply);
            for part in parts {
                self.tally.reach(part);
            }
            self.remember(&command, &reply, index);
        }
        let (command, agreed) = (command.into(), self.now);
        let (reply, chain) = (bytes.clone().into(), self.log.head.chain);
        self.log.entries.push_back(SimEntry { index, at_ms, command, agreed, reply, chain });
        if index.is_multiple_of(DIGEST_EVERY) {
            let digest = self.log.head.digest();
            self.log.digests.insert(index, digest);
            self.note(&digest);
        }
        self.nodes().iter().for_each(|node| node.agreed.notify_one());
        ProposalReply { index, bytes }
    }

    /// Adds the movements of an entry to the story.
    fn tell_movements(&mut self, index: u64, effects: &Effects) {
        for Movement { kind, sku, quantity, location, reference, available, .. } in
            &effects.movements
        {
            let (kind, order) = (kind.name(), reference.as_deref().unwrap_or("none"));
            let left = format!("{available} left, order {order}");
            self.tell(|| {
                format!("agreed {index}: {kind} of {quantity} {sku} at {location}, {left}")
            });
        }
    }

    fn account(&mut self, effects: &Effects) {
        for movement in &effects.movements {
            self.log.sums.add(movement);
            self.tally.reach(movement.kind.name());
            if movement.reason.as_deref() == Some("expired") {
                self.tally.reach("hold expired");
            }
            let now = self.log.head.state.data().now;
            self.log.truth.moved(movement, now);
            self.misdated(movement);
        }
        if effects.bodies.iter().any(|body| !matches!(body.kept, StoredContent::Ledger(_))) {
            self.tally.reach("dead letter");
        }
        for _ in 0..effects.duplicates {
            self.tally.reach("duplicate");
        }
        for _ in &effects.confirmed {
            self.tally.reach("listing confirmed");
        }
    }
}

/// The fate of a proposal.
enum ProposalFate {
    Fine,
    Lost,
    Discarded,
    Unanswered,
}

/// One node's part in the consensus.
#[derive(Clone)]
pub(crate) struct SimPeer {
    sim: Sim,
    node: usize,
    applied: Watchers,
}

impl SimPeer {
    pub(crate) fn new(sim: &Sim, node: usize) -> Self {
        let applied = Watchers::default();
        sim.with(|world| world.node(node).watched.push(applied.clone()));
        Self { sim: sim.clone(), node, applied }
    }
}

impl ClusterView for SimPeer {
    fn read_state<T>(&self, look: impl FnOnce(&State) -> T) -> T {
        self.sim.peek(|world| look(&world.node_ref(self.node).replica.state))
    }

    fn watch(&self) -> watch::Receiver<u64> {
        self.applied.subscribe()
    }

    fn status(&self) -> NodeStatus {
        self.sim.peek(|world| status(world, self.node))
    }

    async fn applied(&self, index: u64) {
        let mut applied = self.applied.subscribe();
        while self.sim.with(|world| world.node(self.node).replica.index) < index {
            if applied.changed().await.is_err() {
                return;
            }
        }
    }

    async fn propose(
        &self,
        command: &Command,
        limit: Duration,
    ) -> Result<ProposalReply, ProposeError> {
        self.propose_encoded(codec::encode(command), limit).await
    }

    async fn propose_encoded(&self, command: Vec<u8>, limit: Duration) -> Answer {
        let bytes = command.len();
        if bytes > COMMAND_BYTES_MAX {
            return Err(ProposeError::TooLarge { bytes, bytes_max: COMMAND_BYTES_MAX });
        }
        propose(&self.sim, self.node, command, limit).await
    }
}

/// Proposes a command at a node.
pub(crate) async fn propose(sim: &Sim, n: usize, command: Vec<u8>, limit: Duration) -> Answer {
    let (done, response) = oneshot::channel();
    let until = Instant::now() + limit;
    // The proposal continues even if the node that sent it dies.
    task::spawn(travel(sim.clone(), n, command, until, done));
    match timeout(limit, response).await {
        Ok(Ok(response)) => response,
        Ok(Err(_)) | Err(_) => Err(ProposeError::Unknown("not agreed on in time".into())),
    }
}

type Answer = Result<ProposalReply, ProposeError>;

async fn travel(
    sim: Sim,
    from: usize,
    command: Vec<u8>,
    until: Instant,
    done: oneshot::Sender<Answer>,
) {
    let boot = sim.with(|world| world.node(from).boot);
    let leader = loop {
        if let Some(leader) = sim.with(|world| world.route(from)) {
            break leader;
        }
        let changed = sim.with(|world| Arc::clone(&world.log.routes));
        if timeout_at(until, changed.notified()).await.is_err() {
            let _ = done.send(Err(ProposeError::Unavailable("there is no leader".into())));
            return;
        }
        if sim.with(|world| world.node(from).boot != boot) {
            return;
        }
    };
    let (fate, there, back) = sim.with(|world| fate(world, from == leader));
    sleep(there).await;
    let discarded = || ProposeError::Unknown("the leader was lost".into());
    let response = match fate {
        ProposalFate::Lost => return,
        ProposalFate::Discarded => Err(discarded()),
        ProposalFate::Fine | ProposalFate::Unanswered => {
            sim.with(|world| world.agree(leader, command))
        }
    };
    if matches!(fate, ProposalFate::Unanswered) {
        // Nobody answers. The sender notices it at its timeout, or when the connection breaks.
        if sim.with(|world| world.dice.below(2)) == 0 {
            sleep_until(until).await;
        }
        let _ = done.send(Err(ProposeError::Unknown("the connection was lost".into())));
        return;
    }
    sleep(back).await;
    let _ = done.send(response);
}

fn fate(world: &mut World, local: bool) -> (ProposalFate, Duration, Duration) {
    // Proposals over the same distance arrive in order, unless something fails.
    let one_way = world.distance / 2;
    let mut there = match (local, one_way.is_zero()) {
        (true, _) => Duration::ZERO,
        // Runs that judge offers use a constant delay, so that proposals stay in order as on a normal connection.
        (false, true) if world.storefronts.is_some() => USUAL_WAY,
        (false, true) => world.between(20, 60),
        (false, false) => one_way,
    };
    // The time until a majority has stored it.
    let mut back = world.distance + world.between(25, 120);
    if world.happens(FaultKind::ProposalLate) {
        // It arrives later than others, after its sender's timeout, or after the death of the node that sent it.
        there += if world.dice.below(4) == 0 {
            world.between(10_000, 120_000)
        } else {
            world.between(200, 9_000)
        };
    }
    if !local {
        back += one_way + world.between(20, 60);
    }
    let fate = if world.happens(FaultKind::ProposalLost) {
        ProposalFate::Lost
    } else if world.happens(FaultKind::ProposalDiscarded) {
        ProposalFate::Discarded
    } else if world.happens(FaultKind::ProposalUnanswered) {
        ProposalFate::Unanswered
    } else {
        ProposalFate::Fine
    };
    (fate, there, back)
}

fn status(world: &World, own: usize) -> NodeStatus {
    let leader = world.route(own);
    let id = |n: usize| u64::try_from(n).unwrap_or(0) + 1;
    let members = (0..NODES).map(|n| MemberStatus {
        member: Member {
            id: id(n),
            region: String::new(),
            peer: String::new(),
            admin: String::new(),
        },
        voter: true,
        is_replaying: false,
        matched: None,
        lag: None,
        reachable: n == own || (world.is_connected(n) && world.is_connected(own)),
        failure: None,
    });
    let applied = world.nodes().get(own).map(|node| node.replica.index);
    NodeStatus {
        id: id(own),
        region: String::new(),
        role: if leader == Some(own) { Role::Leader } else { Role::Follower },
        leader: leader.map(id),
        term: world.log.term,
        last_log: applied,
        committed: applied,
        leader_committed: applied,
        applied,
        snapshot: None,
        purged: None,
        removed: false,
        members: members.collect(),
    }
}
