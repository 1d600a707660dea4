//! Operators. They put channels into shadow mode and limit their calls for a while, decide on drifts, and take leased
//! messages away from workers: they restart a group, delete it, or delete its topic.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster::codec;
use marketplace::random::Random;
use state::channel::Definition;
use state::command::origin::Lane;
use state::command::reply::StoredContent;
use state::limits::SWEPT_AT_ONCE_MAX;
use state::queue::request::{
    From, LeaseId, Publish, QueueRequest, QueueRequestKind, QueueResponse,
};
use state::{Command, Data, Effects};
use tokio::time::{sleep, timeout};

use super::heaps::AFTER;
use crate::faults::FaultKind;
use crate::node::consensus;
use crate::world::{NODES, Sim, World};

const LIMIT: Duration = Duration::from_secs(10);
const MINUTE: u64 = 60_000;
/// A topic that only operators use.
const TOPIC: &str = "scratch";
const GROUP: &str = "swept";
const KEYS: [Option<&str>; 3] = [None, Some("oak"), Some("pine")];
/// Messages in it at a time: more than one request can sweep.
const MESSAGES: usize = SWEPT_AT_ONCE_MAX + 100;
/// Calls that one owner may have made without reporting them yet.
const UNREPORTED_MAX: u64 = 12;

/// The view of the operators.
#[derive(Default)]
pub(crate) struct OperatorsView {
    /// Places of the bodies in their topic, by log index and number.
    bodies: BTreeSet<(u64, u32)>,
    /// Calls made to a channel beyond its daily limit: day in cluster time, epoch of the owner, and number.
    beyond: Vec<(u64, u64, u64)>,
}

impl OperatorsView {
    /// Records the places of an entry's bodies, and which of them it drops.
    pub(crate) fn kept(&mut self, index: u64, effects: &Effects) {
        for body in &effects.bodies {
            if matches!(&body.kept, StoredContent::Message { body, .. } if body == TOPIC.as_bytes())
            {
                self.bodies.insert((index, body.n));
            }
        }
        for place in &effects.dropped {
            self.bodies.remove(place);
        }
    }

    /// Checks that nothing is left of a deleted topic.
    pub(crate) fn at_rest(&self, data: &Data) -> Result<(), String> {
        let depth = data.queue.topic(TOPIC).map_or(0, state::queue::Topic::depth);
        match self.bodies.len() {
            0 if depth == 0 => Ok(()),
            bodies => {
                Err(format!("{bodies} bodies and {depth} messages of a deleted topic are left"))
            }
        }
    }
}

/// Operates from time to time, until faults stop. Then everything is reset.
pub(crate) async fn run(sim: Sim, seed: u64) {
    let mut dice = Random::new(seed ^ 0x6f70_6572_6174_6f72);
    loop {
        wait(&sim, 10 + dice.below(50)).await;
        if !sim.with(|world| world.faulty) {
            break;
        }
        let m = usize::try_from(dice.below(8)).unwrap_or(0);
        let lasts = 5 + dice.below(60);
        match dice.below(6) {
            0 => {
                define(&sim, m, |definition| definition.shadow = true).await;
                wait(&sim, lasts).await;
                define(&sim, m, |definition| definition.shadow = false).await;
            }
            1 | 2 => {
                let spent = sim.with(|world| spent(world, m));
                let per_day = spent + 1 + dice.below(40);
                define(&sim, m, |definition| definition.per_day = per_day).await;
                wait(&sim, 4 * lasts).await;
                define(&sim, m, |definition| definition.per_day = 0).await;
            }
            3 => decide(&sim, &mut dice).await,
            _ => work(&sim, &mut dice).await,
        }
    }
    // Wait for earlier requests that may still arrive.
    sleep(AFTER).await;
    let markets = sim.with(|world| world.markets.len());
    for m in 0..markets {
        let plainly = |definition: &mut Definition| {
            (definition.shadow, definition.per_day) = (false, 0);
        };
        while !define(&sim, m, plainly).await {
            sleep(Duration::from_secs(1)).await;
        }
    }
    while ask(&sim, QueueRequestKind::Delete).await.is_none() {
        sleep(Duration::from_secs(1)).await;
    }
}

/// Decides a drift, in favour of the channel or of the ledger.
async fn decide(sim: &Sim, dice: &mut Random) {
    let accept = dice.below(2) == 0;
    let proposed = sim.with(|world| {
        let drifts = world.log.head.state.data().drifts.by_listing.entries().iter();
        let drift = drifts.map(|(_, drift)| drift.number).min()?;
        Some((world.any(NODES), codec::encode(&Command::Decide { drift, accept })))
    });
    if let Some((n, command)) = proposed {
        // If there is no answer, the drift is still in the list.
        let _ = consensus::propose(sim, n, command, LIMIT).await;
    }
}

/// Answers all open questions with "my stock is right", because no edit of a run moves real stock.
pub(crate) fn reject_all(world: &mut World) {
    // An answer may end other questions, or renumber them.
    for _ in 0..world.log.head.state.data().drifts.by_listing.entries().len() {
        let open = world.log.head.state.data().drifts.by_listing.entries().iter();
        let Some(drift) = open.map(|(_, drift)| drift.number).min() else { break };
        let at_ms = world.now;
        world.commit(at_ms, codec::encode(&Command::Decide { drift, accept: false }));
    }
}

/// Waits for some minutes, or until faults stop.
async fn wait(sim: &Sim, minutes: u64) {
    for _ in 0..minutes {
        if !sim.with(|world| world.faulty) {
            break;
        }
        sleep(Duration::from_millis(MINUTE)).await;
    }
}

/// The calls of today, as far as they were reported.
fn spent(world: &mut World, m: usize) -> u64 {
    let name = world.market(m).name.clone();
    let data = world.log.head.state.data();
    data.channels.get(&name).map_or(0, |channel| channel.spent(data.now))
}

/// Changes the definition of a channel. Returns true if the request was answered.
async fn define(sim: &Sim, m: usize, change: impl FnOnce(&mut Definition)) -> bool {
    let proposed = sim.with(|world| {
        let name = world.market(m).name.clone();
        let channel = world.log.head.state.data().channels.get(&name)?;
        let mut definition = channel.definition.clone();
        change(&mut definition);
        let Definition { shadow, per_day, .. } = definition;
        if world.is_bound(&name) {
            // Differences that could not be pushed until now are corrected from now on.
            let now = world.agreed_now();
            for sku in world.market(m).unset.clone() {
                world.log.truth.late_all(&sku, now);
            }
        }
        world.tell(|| format!("{name} is to be in shadow: {shadow}; calls a day: {per_day}"));
        Some((world.any(NODES), codec::encode(&Command::PutChannel { name, definition })))
    });
    let Some((n, command)) = proposed else { return false };
    consensus::propose(sim, n, command, LIMIT).await.is_ok()
}

/// Sends a request to the topic. Returns the answer, and the log index at which it was given.
async fn ask(sim: &Sim, what: QueueRequestKind) -> Option<(u64, QueueResponse)> {
    let topics = sim.with(|world| {
        let n = world.any(NODES);
        world.node(n).topics.clone()
    });
    let ask = QueueRequest { idempotency: None, topic: TOPIC.into(), what };
    let answered = timeout(LIMIT, topics?.send_request(ask)).await.ok()?.ok();
    answered.filter(|_| !sim.with(|world| world.happens(FaultKind::AnswerLost)))
}

/// Publishes many messages, leases many of them, and takes them away from their worker.
async fn work(sim: &Sim, dice: &mut Random) {
    let messages = (0..MESSAGES).map(|_| {
        let key = usize::try_from(dice.below(9)).ok().and_then(|n| *KEYS.get(n)?);
        let lane = if dice.below(4) == 0 { Lane::Urgent } else { Lane::Normal };
        let body = TOPIC.as_bytes().to_vec();
        Publish { lane, key: key.map(ToString::to_string), delay_ms: 0, dedup: None, body }
    });
    ask(sim, QueueRequestKind::Publish(messages.collect())).await;
    let begun = lease(sim).await;
    let (failed, finished) = begun.split_at(begun.len() / 4);
    let (few, _) = finished.split_at(finished.len() / 2);
    let reason = String::from("it failed");
    ask(sim, QueueRequestKind::Nack { leases: failed.to_vec(), delay_ms: Some(0), reason }).await;
    ask(sim, QueueRequestKind::Ack(few.to_vec())).await;
    let rest = lease(sim).await;
    let (what, name) = match dice.below(4) {
        0 => (
            QueueRequestKind::Begin { group: GROUP.into(), from: From::Earliest },
            "group begun anew",
        ),
        1 => (QueueRequestKind::Disband(GROUP.into()), "group disbanded"),
        2 => (QueueRequestKind::Delete, "topic deleted"),
        _ => (
            QueueRequestKind::Begin { group: GROUP.into(), from: From::Latest },
            "group begun at the end",
        ),
    };
    let valid = matches!(what, QueueRequestKind::Begin { from: From::Latest, .. });
    let Some((taken, QueueResponse::Count(_))) = ask(sim, what).await else { return };
    sim.with(|world| world.tally.reach(name));
    // The former workers continue, but their leases are no longer valid.
    if let Some((index, QueueResponse::Done(done))) = ask(sim, QueueRequestKind::Ack(rest)).await {
        let counted = done.iter().filter(|done| **done).count();
        sim.with(|world| match counted {
            0 => world.tally.reach("lease refused after a sweep"),
            _ if valid => {}
            _ => {
                let how = format!("{name} at {taken}, and {counted} leases counted at {index}");
                world.breaks("I7", how);
            }
        });
    }
}

async fn lease(sim: &Sim) -> Vec<LeaseId> {
    let max = u32::try_from(MESSAGES).unwrap_or(u32::MAX);
    let what = QueueRequestKind::Lease { group: GROUP.into(), max, lease_ms: 600_000 };
    match ask(sim, what).await {
        Some((_, QueueResponse::Leased(leased))) => {
            leased.into_iter().map(|got| got.lease).collect()
        }
        _ => Vec::new(),
    }
}

impl World {
    /// Checks each call of a node to a channel: once the daily limit is used up, only calls that the owner had not
    /// reported yet may exceed it.
    pub(crate) fn called(&mut self, m: usize) {
        let name = self.market(m).name.clone();
        let data = self.log.head.state.data();
        let (now, channel) = (data.now, data.channels.get(&name));
        let Some(channel) = channel else { return };
        let (bound, spent) = (channel.definition.per_day, channel.spent(now));
        let epoch = channel.owner.map_or(0, |owner| owner.epoch);
        let day = channel.quota_day(now);
        if bound == 0 {
            return;
        }
        self.tally.reach("call under a day's bound");
        if spent < bound {
            return;
        }
        let beyond = &mut self.desk.beyond;
        let at = beyond.iter().position(|of| (of.0, of.1) == (day, epoch));
        let count = if let Some(of) = at.and_then(|at| beyond.get_mut(at)) {
            of.2 += 1;
            of.2
        } else {
            beyond.push((day, epoch, 1));
            1
        };
        self.tally.reach("call beyond a day's bound");
        if count > UNREPORTED_MAX {
            let how =
                format!("{name} was called {count} times beyond {bound} a day, {spent} told of");
            self.breaks("I8", how);
        }
    }

    /// Checks that no push is committed for a channel in shadow mode.
    pub(crate) fn in_shadow(&mut self, channel: &str, pushes: bool) {
        let known = self.log.head.state.data().channels.get(channel);
        if !known.is_some_and(|channel| channel.definition.shadow) {
            return;
        }
        self.tally.reach("intent in shadow");
        if pushes {
            self.breaks("I8", format!("{channel} is in shadow, and is to be told a quantity"));
        }
    }
}
