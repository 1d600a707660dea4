//! The view of producers and workers: what they published, which leases they got, and how they were answered. Topics
//! are checked against it (I7).

use std::collections::{BTreeMap, BTreeSet};
use std::iter;

use cluster::codec;
use state::command::origin::Lane;
use state::command::reply::StoredContent;
use state::queue::MessageId;
use state::queue::request::{From, LeaseId, Leased, Published, QueueRequest, QueueRequestKind};
use state::queue::settings::TopicSettings;
use state::{Command, Data, Effects};

use crate::actors::heaps::Heaps;

pub(crate) const TOPIC: &str = "jobs";
pub(crate) const GROUPS: [&str; 2] = ["erp", "mail"];

/// The settings of the topic. Failed messages are retried soon, and soon given up.
pub(crate) fn settings() -> TopicSettings {
    TopicSettings {
        attempts: 4,
        backoff_ms: 2_000,
        backoff_max_ms: 60_000,
        replay_ms: 60_000,
        ..TopicSettings::default()
    }
}

/// The command that creates the topic and its groups.
pub(crate) fn opening() -> Vec<u8> {
    let begin =
        |group: &&str| QueueRequestKind::Begin { group: (*group).into(), from: From::Earliest };
    let whats = iter::once(QueueRequestKind::Put(settings())).chain(GROUPS.iter().map(begin));
    let asks = whats.map(|what| QueueRequest { idempotency: None, topic: TOPIC.into(), what });
    codec::encode(&Command::Queue(asks.collect()))
}

/// A published job.
#[derive(Default)]
struct SimJob {
    /// True if its publication was answered.
    promised: bool,
    /// Most messages with this job. A repetition without an id may add one.
    copies_max: usize,
    /// Its known messages.
    copies: BTreeSet<MessageId>,
}

/// The view that the workers of one group have of a message.
#[derive(Default)]
struct WorkersView {
    /// By log index of the lease.
    leases: BTreeMap<u64, Lease>,
    finished: Option<Finished>,
    /// True if an ack had no answer, so that the message may be finished.
    doubtful: bool,
    /// True if an operator retried the message. Its attempts count from zero, and it loses its position in its key's
    /// order.
    redriven: bool,
}

/// A lease, as its worker knows it.
struct Lease {
    attempts: u32,
    /// Cluster time of its end.
    until: u64,
    /// True if the worker has given it back, or tried to.
    released: bool,
}

/// A worker was told that a message is finished.
#[derive(Clone, Copy)]
struct Finished {
    /// The lease whose ack got that response.
    by: u64,
    answered: AnswerPlace,
}

/// The place of a job's body in a node's history.
struct BodyPlace {
    job: u64,
    /// Log index at which it was dropped.
    dropped: Option<u64>,
}

/// The view of all producers and workers.
#[derive(Default)]
#[expect(clippy::struct_field_names, reason = "it is jobs that it has")]
pub(crate) struct Jobs {
    /// By number, which is the body.
    jobs: BTreeMap<u64, SimJob>,
    /// By log index and number.
    bodies: BTreeMap<(u64, u32), BodyPlace>,
    /// By group and message.
    views: BTreeMap<(usize, MessageId), WorkersView>,
    /// The messages of a key in the order of their leases, by group, key and lane, and by log index of the lease.
    turns: BTreeMap<(usize, u64, u8), BTreeMap<u64, MessageId>>,
    /// Other topics with many messages.
    pub(crate) heaps: Heaps,
}

/// Facts about an answer.
#[derive(Clone, Copy)]
pub(crate) struct AnswerPlace {
    /// Log index of its commit.
    pub(crate) index: u64,
    /// True if the request was sent once. A repeated one may have been carried out before.
    pub(crate) at_once: bool,
}

impl Jobs {
    /// Records the places of an entry's bodies, and which of them it drops.
    pub(crate) fn kept(&mut self, index: u64, effects: &Effects) {
        self.heaps.kept(index, effects);
        for body in &effects.bodies {
            let StoredContent::Message { body: bytes, .. } = &body.kept else { continue };
            let job = std::str::from_utf8(bytes).ok().and_then(|text| text.parse().ok());
            if let Some(job) = job {
                self.bodies.insert((index, body.n), BodyPlace { job, dropped: None });
            }
        }
        for place in &effects.dropped {
            if let Some(body) = self.bodies.get_mut(place) {
                body.dropped = Some(index);
            }
        }
    }

    /// Records a request to publish a job. Without an id, each repetition may count.
    pub(crate) fn asked(&mut self, number: u64, has_id: bool) {
        let job = self.jobs.entry(number).or_default();
        job.copies_max = if has_id { 1 } else { job.copies_max + 1 };
    }

    /// Records the answer to the publication of a job.
    pub(crate) fn published(&mut self, number: u64, published: Published) -> Result<(), String> {
        self.jobs.entry(number).or_default().promised = true;
        match published {
            // A delayed message has no id yet.
            Published::New(id) | Published::Duplicate(id) if id.position() > 0 => {
                self.copy(number, id)
            }
            _ => Ok(()),
        }
    }

    fn copy(&mut self, number: u64, id: MessageId) -> Result<(), String> {
        let job = self.jobs.entry(number).or_default();
        job.copies.insert(id);
        let (copies, most) = (job.copies.len(), job.copies_max);
        if copies <= most {
            Ok(())
        } else {
            Err(format!("job {number} is {copies} of {most} messages"))
        }
    }

    /// Records a lease of a message for `ms` milliseconds.
    pub(crate) fn leased(&mut self, group: usize, got: &Leased, ms: u64) -> Result<(), String> {
        let (id, token) = (got.lease.message, got.lease.token);
        let name = name(group, id);
        let body = self.bodies.get(&(got.message.index, got.message.n));
        let body = body.filter(|body| body.dropped.is_none_or(|at| at >= token));
        let job = body.map(|body| body.job).ok_or_else(|| format!("{name} has lost its body"))?;
        self.copy(job, id)?;
        let view = self.views.entry((group, id)).or_default();
        if let Some(Finished { answered, .. }) = view.finished
            && token > answered.index
        {
            return Err(format!(
                "{name} was finished by {}, and comes again at {token}",
                answered.index
            ));
        }
        let before = view.leases.range(..token).next_back();
        let after = view.leases.range(token + 1..).next();
        let began = got.until.saturating_sub(ms);
        if before.is_some_and(|(_, lease)| !lease.released && began < lease.until) {
            return Err(format!("{name} is with two workers at {token}"));
        }
        let grows = before.is_none_or(|(_, lease)| lease.attempts < got.attempts)
            && after.is_none_or(|(_, lease)| lease.attempts > got.attempts);
        if got.attempts > settings().attempts || got.attempts == 0 || !(grows || view.redriven) {
            return Err(format!("{name} is tried for the {}. time at {token}", got.attempts));
        }
        let lease = Lease { attempts: got.attempts, until: got.until, released: false };
        view.leases.insert(token, lease);
        if got.message.key != 0 && !view.redriven {
            let lane = u8::from(id.lane() == Lane::Normal);
            let turns = self.turns.entry((group, got.message.key, lane)).or_default();
            turns.insert(token, id);
        }
        Ok(())
    }

    /// Records that a worker gives a message back in any way. From now on another worker may get it.
    pub(crate) fn releases(&mut self, group: usize, lease: &LeaseId) {
        let view = self.views.entry((group, lease.message)).or_default();
        if let Some(lease) = view.leases.get_mut(&lease.token) {
            lease.released = true;
        }
    }

    /// Records an ack without an answer.
    pub(crate) fn doubts(&mut self, group: usize, lease: &LeaseId) {
        self.views.entry((group, lease.message)).or_default().doubtful = true;
    }

    /// Records that a worker's request for its lease was accepted. `is_ack` is true if that finishes the message.
    pub(crate) fn done(
        &mut self,
        group: usize,
        lease: &LeaseId,
        answered: AnswerPlace,
        is_ack: bool,
    ) -> Result<(), String> {
        let (token, index) = (lease.token, answered.index);
        let view = self.views.entry((group, lease.message)).or_default();
        let name = name(group, lease.message);
        let newer = view.leases.range(token + 1..).map(|(newer, _)| *newer).find(|at| *at < index);
        if answered.at_once
            && let Some(newer) = newer
        {
            return Err(format!("{name}: lease {token} counted at {index}, {newer} is newer"));
        }
        if let Some(before) = view.finished
            && ((is_ack && before.by != token)
                || (answered.at_once && before.answered.index < index))
        {
            let by = before.by;
            return Err(format!("{name} was finished under lease {by}, and {token} counted too"));
        }
        if is_ack {
            view.finished = Some(Finished { by: token, answered });
            if let Some((again, _)) = view.leases.range(index + 1..).next() {
                return Err(format!("{name} was finished at {index}, and came again at {again}"));
            }
        }
        Ok(())
    }

    /// Records the answer that a lease has expired, and the cluster time of that answer.
    pub(crate) fn gone(
        &mut self,
        group: usize,
        lease: &LeaseId,
        answered: AnswerPlace,
        now: u64,
    ) -> Result<(), String> {
        let view = self.views.entry((group, lease.message)).or_default();
        let known = view.leases.get(&lease.token).filter(|lease| now < lease.until);
        match known {
            Some(known) if answered.at_once => {
                let name = name(group, lease.message);
                let (token, index, until) = (lease.token, answered.index, known.until);
                Err(format!("{name}: lease {token} is gone at {index}, before {until}"))
            }
            _ => Ok(()),
        }
    }

    /// Records that an operator retries a message.
    pub(crate) fn redrives(&mut self, group: usize, id: MessageId) {
        self.views.entry((group, id)).or_default().redriven = true;
    }

    /// Returns the work that the topic still has; `Ok` if there is none.
    pub(crate) fn quiet(data: &Data) -> Result<(), String> {
        let Some(topic) = data.queue.topic(TOPIC) else { return Ok(()) };
        let waits = |group| topic.ahead(group) + group.held.len();
        match topic.delayed.len() + topic.groups.values().map(waits).sum::<usize>() {
            0 => Ok(()),
            waiting => Err(format!("{waiting} messages wait for their workers")),
        }
    }

    /// Checks the topic once everything is at rest. Each promised message is finished, or was given up after the
    /// allowed number of attempts, and no other message is left.
    pub(crate) fn at_rest(&mut self, data: &Data) -> Result<(), String> {
        self.heaps.at_rest(data)?;
        let topic = data.queue.topic(TOPIC).ok_or("there is no topic")?;
        let mut dead = BTreeSet::new();
        for (n, group) in GROUPS.iter().enumerate() {
            let known = topic.groups.get(*group).ok_or("there is no group")?;
            for (id, given_up) in known.dead.iter() {
                let id = MessageId(id);
                dead.insert((n, id));
                if given_up.attempts != settings().attempts {
                    let attempts = given_up.attempts;
                    return Err(format!("{} was given up after {attempts}", name(n, id)));
                }
                let message = topic.message(id).ok_or("what is dead is gone")?;
                let body = self.bodies.get(&(message.index, message.n));
                let body = body.filter(|body| body.dropped.is_none());
                let job = body.ok_or_else(|| format!("{} has no body", name(n, id)))?.job;
                self.copy(job, id)?;
            }
            let of_group = || self.views.iter().filter(|((group, _), _)| *group == n);
            let finished = count(of_group().filter(|(_, view)| view.finished.is_some()));
            let most =
                count(of_group().filter(|(_, view)| view.finished.is_some() || view.doubtful));
            if !(finished..=most).contains(&known.finished) {
                let counted = known.finished;
                return Err(format!("{group} finished {finished} to {most}, not {counted}"));
            }
        }
        self.kept_its_promises(&dead)?;
        self.in_turn()?;
        let left: BTreeSet<MessageId> = dead.iter().map(|(_, id)| *id).collect();
        let bodies = count(self.bodies.values().filter(|body| body.dropped.is_none()));
        if (topic.depth(), bodies) == (count(left.iter()), count(left.iter())) {
            return Ok(());
        }
        let (left, depth) = (left.len(), topic.depth());
        Err(format!("{left} messages are left, {depth} are kept, and {bodies} bodies"))
    }

    fn kept_its_promises(&self, dead: &BTreeSet<(usize, MessageId)>) -> Result<(), String> {
        for (number, job) in self.jobs.iter().filter(|(_, job)| job.promised) {
            if job.copies.is_empty() {
                return Err(format!("job {number} was published, and never came"));
            }
        }
        let copies = self.jobs.values().flat_map(|job| &job.copies);
        for id in copies {
            for n in 0..GROUPS.len() {
                let view = self.views.get(&(n, *id));
                let finished = view.is_some_and(|view| view.finished.is_some());
                let doubtful = view.is_some_and(|view| view.doubtful);
                match (finished, dead.contains(&(n, *id))) {
                    (true, true) => {
                        return Err(format!("{} was finished, and given up", name(n, *id)));
                    }
                    (false, false) if !doubtful => {
                        return Err(format!("{} was never finished", name(n, *id)));
                    }
                    _ => {}
                }
            }
        }
        Ok(())
    }

    /// The messages of a key were leased in order, each after the one before it was finished.
    fn in_turn(&self) -> Result<(), String> {
        for ((group, ..), turns) in &self.turns {
            for ((_, first), (token, second)) in turns.iter().zip(turns.iter().skip(1)) {
                let view = self.views.get(&(*group, *first)).filter(|view| !view.redriven);
                let finished = view.and_then(|view| view.finished);
                let late =
                    finished.is_some_and(|f| f.answered.at_once && f.answered.index > *token);
                if first > second || (first < second && late) {
                    let (first, second) = (name(*group, *first), name(*group, *second));
                    return Err(format!(
                        "{second} of the same key was leased before {first} was done"
                    ));
                }
            }
        }
        Ok(())
    }

    /// The number of the topic's dead letters, in all groups.
    pub(crate) fn given_up(data: &Data) -> usize {
        let groups = data.queue.topic(TOPIC).into_iter().flat_map(|topic| topic.groups.values());
        groups.map(|group| group.dead.len()).sum()
    }
}

fn name(group: usize, id: MessageId) -> String {
    let group = GROUPS.get(group).copied().unwrap_or_default();
    format!("message {} of {group}", node::queue::client::message_id(id))
}

fn count(of: impl Iterator) -> u64 {
    u64::try_from(of.count()).unwrap_or(u64::MAX)
}
