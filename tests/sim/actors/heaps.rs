//! Topics with more messages than one command can sweep. They are filled and worked on, and then deleted, restarted at
//! another position or left to expire, in parts and with any fault in between.
//!
//! Only one operator at a time uses a topic, so the result is known: no earlier lease is valid, a group that restarts
//! begins at its new position, and a new topic of the same name knows nothing of the old one. At the end, only kept
//! messages have bodies.

use std::collections::BTreeSet;
use std::time::Duration;

use marketplace::random::Random;
use state::command::origin::Lane;
use state::command::reply::StoredContent;
use state::limits::DAY_MS;
use state::queue::MessageId;
use state::queue::request::{
    From, LeaseId, Leased, Publish, QueueRejection, QueueRequestKind, QueueResponse,
};
use state::queue::settings::TopicSettings;
use state::{Data, Effects};
use tokio::time::sleep;

use super::workers::{SimClient, TRIES};
use crate::world::{NODES, Sim, World};
use connectors::key;
use runtime::task;

const TOPICS: [&str; 2] = ["heap.a", "heap.b"];
const GROUP: &str = "crew";
/// More messages than one command sweeps and drops.
const MANY: u64 = 700;
/// How many a worker leases at once.
const LEASED: u32 = 150;
const LEASE_MS: u64 = 300_000;
/// Longer than a request may be on its way. A request without an answer may still reach the topic until then.
pub(crate) const AFTER: Duration = Duration::from_secs(600);
/// How the body of a message in a heap begins.
const MARK: &[u8] = b"heap";

/// The simulator's view of all heaps.
#[derive(Default)]
pub(crate) struct Heaps {
    /// Topics that an operator uses.
    taken: BTreeSet<&'static str>,
    /// Places of message bodies.
    bodies: BTreeSet<(u64, u32)>,
    /// Places of dropped message bodies.
    gone: BTreeSet<(u64, u32)>,
    /// The first violation.
    wrong: Option<String>,
}

impl Heaps {
    /// Records the bodies of an entry, and those that it drops.
    pub(crate) fn kept(&mut self, index: u64, effects: &Effects) {
        for body in &effects.bodies {
            if let StoredContent::Message { body: bytes, .. } = &body.kept
                && bytes.starts_with(MARK)
            {
                self.bodies.insert((index, body.n));
            }
        }
        for place in &effects.dropped {
            if self.bodies.remove(place) {
                self.gone.insert(*place);
            } else if self.gone.contains(place) {
                self.wrong = Some(format!("body {place:?} was dropped again at {index}"));
            }
        }
    }

    /// Checks that no work is left, and that exactly the kept messages have bodies.
    pub(crate) fn at_rest(&self, data: &Data) -> Result<(), String> {
        if let Some(wrong) = &self.wrong {
            return Err(wrong.clone());
        }
        let queue = &data.queue;
        if let Some(left) = queue.leaving.values().next() {
            return Err(format!("{} messages of a deleted topic are left", left.depth()));
        }
        let mut places = BTreeSet::new();
        for topic in TOPICS.iter().filter_map(|name| queue.topic(name)) {
            if !topic.leaving.is_empty() {
                return Err(format!("a deleted group of topic {} is left", topic.number));
            }
            let lanes = topic.urgent.messages.iter().chain(topic.normal.messages.iter());
            places.extend(lanes.map(|(_, message)| (message.index, message.n)));
        }
        if places == self.bodies {
            return Ok(());
        }
        let (kept, bodies) = (places.len(), self.bodies.len());
        Err(format!("of heaps {kept} messages are kept, and {bodies} bodies"))
    }
}

/// An operator makes a heap, unless all topics are in use.
pub(crate) fn act(sim: &Sim, dice: &mut Random) {
    let n = usize::try_from(dice.below(2)).unwrap_or(0);
    let Some(topic) = TOPICS.get(n).copied() else { return };
    let (node, how, seed) =
        (usize::try_from(dice.below(3)).unwrap_or(0), dice.below(5), dice.below(1 << 40));
    if !sim.with(|world| world.jobs.heaps.taken.insert(topic)) {
        return;
    }
    let of_task = sim.clone();
    sim.busy(async move {
        let operator = Operator { sim: &of_task, topic, node: node % NODES, seed };
        let told = operator.heap(how).await;
        let pause = of_task.with(|world| match told {
            Ok(Some(done)) => {
                world.tally.reach(done);
                Duration::ZERO
            }
            Ok(None) => {
                world.tally.reach("heap given up");
                AFTER
            }
            Err(how) => {
                world.breaks("I7", how);
                AFTER
            }
        });
        let of_task = of_task.clone();
        task::spawn(async move {
            sleep(pause).await;
            of_task.with(|world| world.jobs.heaps.taken.remove(topic));
        });
    });
}

/// The operator of one topic.
struct Operator<'a> {
    sim: &'a Sim,
    topic: &'static str,
    node: usize,
    seed: u64,
}

/// `None` if a request had no answer. An error is a broken promise.
type Told<T> = Result<Option<T>, String>;

impl Operator<'_> {
    /// Fills the topic, works on it, takes its messages away, and checks what remains.
    async fn heap(&self, how: u64) -> Told<&'static str> {
        if !self.fill(MANY).await {
            return Ok(None);
        }
        let Some(first) = self.lease().await else { return Ok(None) };
        let Some(second) = self.lease().await else { return Ok(None) };
        // A message may only be leased again once its first lease has expired.
        let both = |leased: &&Leased| {
            let before = first.iter().find(|before| before.lease.message == leased.lease.message);
            before.is_some_and(|before| leased.until < before.until + LEASE_MS)
        };
        if second.iter().any(|leased| both(&leased)) {
            return Err(format!("two workers have one message of {}", self.topic));
        }
        let leases: Vec<LeaseId> = first.iter().map(|leased| leased.lease).collect();
        let (finished, rest) = leases.split_at(leases.len() / 2);
        if self.surely(QueueRequestKind::Ack(finished.to_vec())).await.is_none() {
            return Ok(None);
        }
        let group = GROUP.to_string();
        let (what, done) = match how {
            0 => (QueueRequestKind::Delete, "heap deleted"),
            1 => (QueueRequestKind::Disband(group), "heap without its group"),
            2 => (QueueRequestKind::Begin { group, from: From::Earliest }, "heap begun again"),
            3 => (QueueRequestKind::Begin { group, from: From::Latest }, "heap left behind"),
            _ => {
                let old =
                    TopicSettings { retention_ms: 1_000, replay_ms: 0, ..TopicSettings::default() };
                (QueueRequestKind::Put(old), "heap grown old")
            }
        };
        let is_delete = matches!(what, QueueRequestKind::Delete);
        // A group keeps its leased messages if only later ones are skipped or expire.
        let stays = matches!(
            what,
            QueueRequestKind::Put(_) | QueueRequestKind::Begin { from: From::Latest, .. }
        );
        if self.surely(what).await.is_none() {
            return Ok(None);
        }
        let late: Vec<LeaseId> =
            rest.iter().copied().chain(second.iter().map(|l| l.lease)).collect();
        let Some(response) = self.surely(QueueRequestKind::Ack(late.clone())).await else {
            return Ok(None);
        };
        if stays {
            return Ok(Some(done));
        }
        if let QueueResponse::Done(counted) = response {
            let counted = late.iter().zip(counted).filter(|(_, counted)| *counted);
            // A message that was only kept because of its lease stays away when a group restarts.
            let wrong = counted.filter(|(lease, _)| how < 2 || self.comes_again(lease.message));
            if let Some((LeaseId { message, token, .. }, _)) = wrong.into_iter().next() {
                let name = node::queue::client::message_id(*message);
                let topic = self.topic;
                return Err(format!("{done}: lease {token} of {name} of {topic} counted after it"));
            }
        }
        self.begun_anew(is_delete).await.map(|seen| seen.map(|()| done))
    }

    /// Checks the messages that a worker gets after that.
    async fn begun_anew(&self, is_delete: bool) -> Told<()> {
        if is_delete && !self.fill(3).await {
            return Ok(None);
        }
        for _ in 0..TRIES {
            self.pause().await;
            let Some(leased) = self.lease().await else { return Ok(None) };
            let Some(first) = leased.first() else { continue };
            let name = node::queue::client::message_id(first.lease.message);
            let again =
                |leased: &Leased| leased.attempts > 1 && self.comes_again(leased.lease.message);
            if leased.iter().any(again) {
                return Err(format!("{name} of {} is tried again, and was begun anew", self.topic));
            }
            if is_delete && (name != "n1" || leased.len() > 3) {
                return Err(format!("{name} of {} comes from before it was deleted", self.topic));
            }
            let got = leased.iter().map(|leased| leased.lease).collect();
            return Ok(self.surely(QueueRequestKind::Ack(got)).await.map(|_| ()));
        }
        Ok(Some(()))
    }

    /// Returns true if a message is kept for groups that start with the earliest.
    fn comes_again(&self, id: MessageId) -> bool {
        self.sim.with(|world| {
            let topic = world.log.head.state.data().queue.topic(self.topic);
            topic.is_some_and(|topic| topic.lane(id.lane()).floor < id.position())
        })
    }

    async fn fill(&self, count: u64) -> bool {
        // Messages that every group has reached expire before the run ends. The others do not.
        let roomy = TopicSettings {
            replay_ms: 600_000,
            retention_ms: 60 * DAY_MS,
            ..TopicSettings::default()
        };
        if self.surely(QueueRequestKind::Put(roomy)).await.is_none() {
            return false;
        }
        let message = |n: u64| {
            let lane = if n % 7 == 6 && count > 9 { Lane::Urgent } else { Lane::Normal };
            // Some messages wait for others with the same key.
            let key = (n % 3 == 2 && count > 9).then(|| "k".to_string());
            let body = [MARK, n.to_string().as_bytes()].concat();
            Publish { lane, key, delay_ms: 0, dedup: None, body }
        };
        let what = QueueRequestKind::Publish((0..count).map(message).collect());
        matches!(self.surely(what).await, Some(QueueResponse::Published(_)))
    }

    async fn lease(&self) -> Option<Vec<Leased>> {
        let what = QueueRequestKind::Lease { group: GROUP.into(), max: LEASED, lease_ms: LEASE_MS };
        match self.surely(what).await? {
            QueueResponse::Leased(leased) => Some(leased),
            QueueResponse::Refused(QueueRejection::UnknownTopic) => Some(Vec::new()),
            _ => None,
        }
    }

    /// Repeats a request with the same id until it is answered.
    async fn surely(&self, what: QueueRequestKind) -> Option<QueueResponse> {
        self.pause().await;
        let Self { sim, topic, node, .. } = *self;
        let serial = sim.with(|world| world.book.serial());
        let id = key(format!("heap {} {serial}", self.seed).as_bytes());
        let client = SimClient { sim, topic, node, idempotency: Some((id, id)), tries: TRIES };
        client.ask(&what, |_| {}).await.map(|(_, response)| response)
    }

    async fn pause(&self) {
        let pause = self.sim.with(|world: &mut World| world.between(50, 8_000));
        sleep(pause).await;
    }
}
