//! Lists derived from the topics, so that nothing has to search them: ready messages, busy keys, and timers.
//!
//! They are not replicated. A node that starts from a snapshot derives the same lists ([`QueueLists::of`]).

use alloc::collections::{BTreeMap, BTreeSet};

use types::limits::{CLOSED_KEYS_MAX, DEAD_KEEP_MS};
use types::{Id, Millis};

use super::lane::Lane;
use super::{Group, MessageId, Queue, StartedMessage, StartedState, Topic};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QueueLists {
    /// By number of the topic.
    pub(super) topics: BTreeMap<u32, OfTopic>,
    timers: BTreeSet<(Millis, Timer)>,
    /// When the oldest messages of each topic are to be dropped, or when its clean-up goes on.
    walks: BTreeSet<(Millis, u32)>,
}

/// The lists of one topic.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct OfTopic {
    pub(super) name: Id,
    /// When its oldest message is to be dropped, or when its clean-up goes on.
    pub(super) walks_at: Option<Millis>,
    /// By number of the group.
    pub(super) groups: BTreeMap<u32, GroupLists>,
}

/// The lists of one group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct GroupLists {
    pub(super) name: Id,
    pub(super) ready: BTreeSet<MessageId>,
    pub(super) leased: u32,
    pub(super) parked: usize,
    pub(super) keys: BTreeMap<u64, OfKey>,
}

/// The lists of one key in one group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct OfKey {
    /// The number of its started messages that do not wait for others: ready, leased, or to be tried again.
    pub(super) active: u32,
    /// Its ready messages.
    pub(super) ready: BTreeSet<MessageId>,
    /// Messages that wait for the key's active messages: urgent ones first, each lane in its order.
    pub(super) parked: BTreeSet<MessageId>,
}

/// Something that happens by itself at a set time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Timer {
    /// A lease expires, a message is tried again, or one that was given up is forgotten.
    Message { topic: u32, group: u32, message: MessageId },
    /// A delayed message is published.
    Delayed { topic: u32, number: u64 },
    /// The rate of a key allows one more lease.
    Key { topic: u32, group: u32, key: u64 },
}

impl QueueLists {
    /// Derives the lists of all topics.
    #[must_use]
    pub fn of(queue: &Queue) -> Self {
        let mut lists = Self::default();
        for (name, topic) in &queue.topics {
            lists.add_topic(name.clone(), topic);
        }
        for topic in queue.leaving.values() {
            lists.add_topic(Id::default(), topic);
            lists.walk_at(topic, Some(0));
        }
        lists
    }

    /// When the next timer or clean-up is due.
    #[must_use]
    pub fn wakes_at(&self) -> Option<Millis> {
        let timer = self.timers.first().map(|(at, _)| *at);
        let walk = self.walks.first().map(|(at, _)| *at);
        timer.into_iter().chain(walk).min()
    }

    /// Returns true if a lease request in a group would get something now, as far as these lists know. A group that
    /// does not exist yet would begin with all messages.
    #[must_use]
    pub fn is_ready(&self, topic: &Topic, group: &str, now: Millis) -> bool {
        let Some(group) = topic.groups.get(group) else {
            return !topic.paused && topic.urgent.messages.len() + topic.normal.messages.len() > 0;
        };
        let derived = self.topics.get(&topic.number).and_then(|t| t.groups.get(&group.number));
        let ready = derived.is_some_and(|d| !d.ready.is_empty());
        let open = derived.is_none_or(|d| d.leased < topic.settings.concurrency);
        let beyond = (group.urgent < topic.urgent.published
            || group.normal < topic.normal.published)
            && group.may_begin();
        !topic.paused
            && !group.has_void()
            && open
            && group.opens_at_us(&topic.settings) <= now.saturating_mul(1_000)
            && group.closed_keys.len() < CLOSED_KEYS_MAX
            && (ready || beyond)
    }

    /// The numbers of a group's messages that are ready, leased, to be tried again, and parked.
    #[must_use]
    pub fn held(&self, topic: &Topic, group: &Group) -> [usize; 4] {
        let derived = self.topics.get(&topic.number).and_then(|t| t.groups.get(&group.number));
        let Some(derived) = derived else { return [0; 4] };
        let ready = derived.ready.len();
        let leased = usize::try_from(derived.leased).unwrap_or(usize::MAX);
        let parked = derived.parked;
        [ready, leased, group.held.len().saturating_sub(ready + leased + parked), parked]
    }

    pub(super) fn add_topic(&mut self, name: Id, topic: &Topic) {
        self.topics.insert(topic.number, OfTopic { name, ..OfTopic::default() });
        for (number, delayed) in topic.delayed.iter() {
            self.start(delayed.at, Timer::Delayed { topic: topic.number, number });
        }
        for (name, group) in &topic.groups {
            self.add_group(name.clone(), topic, group);
        }
        for group in topic.leaving.values() {
            self.add_group(Id::default(), topic, group);
        }
        self.walk_at(topic, topic.walks_at());
    }

    /// Removes the names of a deleted topic and of its groups, so that nobody finds them.
    pub(super) fn unname_topic(&mut self, topic: &Topic) {
        if let Some(of_topic) = self.topics.get_mut(&topic.number) {
            of_topic.name = Id::default();
            of_topic.groups.values_mut().for_each(|group| group.name = Id::default());
        }
        self.walk_at(topic, Some(0));
    }

    /// Removes the name of a deleted group.
    pub(super) fn unname_group(&mut self, topic: u32, group: u32) {
        let of_topic = self.topics.get_mut(&topic);
        if let Some(of_group) = of_topic.and_then(|of_topic| of_topic.groups.get_mut(&group)) {
            of_group.name = Id::default();
        }
    }

    /// Forgets a deleted group that is cleaned up.
    pub(super) fn forget_group(&mut self, topic: u32, group: u32) {
        if let Some(of_topic) = self.topics.get_mut(&topic) {
            of_topic.groups.remove(&group);
        }
    }

    pub(super) fn name_of(&self, number: u32) -> Option<Id> {
        self.topics.get(&number).map(|of_topic| of_topic.name.clone())
    }

    /// Forgets a deleted topic that is cleaned up.
    pub(super) fn forget_topic(&mut self, topic: &Topic) {
        self.walk_at(topic, None);
        self.topics.remove(&topic.number);
    }

    pub(super) fn add_group(&mut self, name: Id, topic: &Topic, group: &Group) {
        let mut of_group = GroupLists { name, ..GroupLists::default() };
        for (id, held) in group.held.iter() {
            let id = MessageId(id);
            if let Some(at) = held.wakes_at() {
                let group_key = (topic.number, group.number);
                self.start(
                    at,
                    Timer::Message { topic: group_key.0, group: group_key.1, message: id },
                );
            }
            let key = topic.message(id).map_or(0, |message| message.key);
            of_group.enter(id, held, key);
        }
        for (id, dead) in group.dead.iter() {
            self.start(dead.time + DEAD_KEEP_MS, Timer::of(topic, group, MessageId(id)));
        }
        for (key, until) in &group.closed_keys {
            let (topic, group) = (topic.number, group.number);
            self.start(*until, Timer::Key { topic, group, key: *key });
        }
        let of_topic = self.topics.entry(topic.number).or_default();
        of_topic.groups.insert(group.number, of_group);
    }

    pub(super) fn start(&mut self, at: Millis, timer: Timer) {
        self.timers.insert((at, timer));
    }

    pub(super) fn stop(&mut self, at: Millis, timer: Timer) {
        self.timers.remove(&(at, timer));
    }

    /// Takes the next timer that is due off the list.
    pub(super) fn due(&mut self, now: Millis) -> Option<Timer> {
        self.timers.first().filter(|(at, _)| *at <= now)?;
        self.timers.pop_first().map(|(_, timer)| timer)
    }

    /// The next topic that has old messages to drop, or something to clean up.
    pub(super) fn due_walk(&self, now: Millis) -> Option<u32> {
        self.walks.first().filter(|(at, _)| *at <= now).map(|(_, topic)| *topic)
    }

    /// Sets when a topic is cleaned up next.
    pub(super) fn walk_at(&mut self, topic: &Topic, at: Option<Millis>) {
        let of_topic = self.topics.entry(topic.number).or_default();
        if let Some(before) = core::mem::replace(&mut of_topic.walks_at, at) {
            self.walks.remove(&(before, topic.number));
        }
        if let Some(at) = at {
            self.walks.insert((at, topic.number));
        }
    }
}

impl Timer {
    pub(super) const fn of(topic: &Topic, group: &Group, message: MessageId) -> Self {
        Self::Message { topic: topic.number, group: group.number, message }
    }
}

impl GroupLists {
    /// Adds a started message.
    pub(super) fn enter(&mut self, id: MessageId, held: &StartedMessage, key: u64) {
        match held.state {
            StartedState::Ready => drop(self.ready.insert(id)),
            StartedState::Leased { .. } => self.leased += 1,
            StartedState::Retry { .. } | StartedState::Parked => {}
        }
        if key == 0 {
            return;
        }
        let of_key = self.keys.entry(key).or_default();
        if held.state == StartedState::Parked {
            of_key.parked.insert(id);
            self.parked += 1;
            return;
        }
        of_key.active += 1;
        if held.state == StartedState::Ready {
            of_key.ready.insert(id);
        }
    }

    /// Removes a started message.
    pub(super) fn leave(&mut self, id: MessageId, held: &StartedMessage, key: u64) {
        match held.state {
            StartedState::Ready => drop(self.ready.remove(&id)),
            StartedState::Leased { .. } => self.leased -= 1,
            StartedState::Retry { .. } | StartedState::Parked => {}
        }
        let Some(of_key) = self.keys.get_mut(&key) else { return };
        if held.state == StartedState::Parked {
            of_key.parked.remove(&id);
            self.parked -= 1;
        } else {
            of_key.active -= 1;
            of_key.ready.remove(&id);
        }
        if *of_key == OfKey::default() {
            self.keys.remove(&key);
        }
    }
}

impl StartedMessage {
    /// When it moves on by itself.
    pub(super) const fn wakes_at(&self) -> Option<Millis> {
        match self.state {
            StartedState::Leased { until, .. } => Some(until),
            StartedState::Retry { at } => Some(at),
            StartedState::Ready | StartedState::Parked => None,
        }
    }
}

impl Topic {
    /// When the topic is to be cleaned up: at once if a clean-up is not finished. Otherwise when its oldest message may
    /// be dropped. A message that every group has reached is kept for replays, and any other one for the retention
    /// time.
    pub(super) fn walks_at(&self) -> Option<Millis> {
        if !self.leaving.is_empty() || self.groups.values().any(Group::is_swept) {
            return Some(0);
        }
        let oldest = [Lane::Urgent, Lane::Normal].into_iter().filter_map(|lane| {
            let (id, message) = self.oldest(lane)?;
            Some(message.time + self.keeps(id))
        });
        oldest.min()
    }

    /// The oldest message of a lane that is not kept only because a group holds it.
    pub(super) fn oldest(&self, lane: Lane) -> Option<(MessageId, super::Message)> {
        let of_lane = self.lane(lane);
        let above = MessageId::new(lane, of_lane.floor + 1);
        let (id, message) = of_lane.messages.from(above.0).next()?;
        Some((MessageId(id), *message))
    }

    /// Returns true if every group has reached a message, and there is a group.
    pub(super) fn is_passed(&self, id: MessageId) -> bool {
        let mut groups = self.groups.values();
        !self.groups.is_empty() && groups.all(|group| group.at(id.lane()) >= id.position())
    }

    /// How long a message is kept after its publication.
    pub(super) fn keeps(&self, id: MessageId) -> Millis {
        let Self { settings, .. } = self;
        if self.is_passed(id) { settings.replay_ms } else { settings.retention_ms }
    }
}
