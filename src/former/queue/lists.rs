//! Lists derived from the topics, so that nothing has to search them: ready messages, busy keys, and timers.
//!
//! They are not replicated. A node that starts from a snapshot derives the same lists ([`Lists::of`]).

use alloc::collections::{BTreeMap, BTreeSet};

use super::{GroupV1, HeldV1, MessageIdV1, PlaceV1, QueueV1, TopicV1};
use crate::limits::DEAD_KEEP_MS;
use crate::origin::LaneV1;
use crate::{Id, Millis};

/// All derived lists.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ListsV1 {
    /// By number of the topic.
    pub(super) topics: BTreeMap<u32, OfTopicV1>,
    timers: BTreeSet<(Millis, TimerV1)>,
    /// When the oldest messages of each topic are to be dropped, or when its clean-up goes on.
    walks: BTreeSet<(Millis, u32)>,
}

/// The lists of one topic.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct OfTopicV1 {
    pub(super) name: Id,
    /// When its oldest message is to be dropped, or when its clean-up goes on.
    pub(super) walks_at: Option<Millis>,
    /// By number of the group.
    pub(super) groups: BTreeMap<u32, OfGroupV1>,
}

/// The lists of one group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct OfGroupV1 {
    pub(super) name: Id,
    pub(super) ready: BTreeSet<MessageIdV1>,
    pub(super) leased: u32,
    pub(super) parked: usize,
    pub(super) keys: BTreeMap<u64, OfKeyV1>,
}

/// The lists of one key in one group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct OfKeyV1 {
    /// Its started messages that do not wait for others: ready, leased, or to be tried again.
    pub(super) active: u32,
    /// Its ready messages.
    pub(super) ready: BTreeSet<MessageIdV1>,
    /// Messages that wait for these: urgent ones first, each lane in its order.
    pub(super) parked: BTreeSet<MessageIdV1>,
}

/// Something that happens by itself at a set time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum TimerV1 {
    /// A lease expires, a message is tried again, or one that was given up is forgotten.
    Message { topic: u32, group: u32, message: MessageIdV1 },
    /// A delayed message is published.
    Delayed { topic: u32, number: u64 },
    /// The rate of a key allows one more lease.
    Key { topic: u32, group: u32, key: u64 },
}

impl ListsV1 {
    /// Derives the lists of all topics.
    #[must_use]
    pub fn of(queue: &QueueV1) -> Self {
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

    pub(super) fn add_topic(&mut self, name: Id, topic: &TopicV1) {
        self.topics.insert(topic.number, OfTopicV1 { name, ..OfTopicV1::default() });
        for (number, delayed) in topic.delayed.iter() {
            self.start(delayed.at, TimerV1::Delayed { topic: topic.number, number });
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
    pub(super) fn unname_topic(&mut self, topic: &TopicV1) {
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
    pub(super) fn forget_topic(&mut self, topic: &TopicV1) {
        self.walk_at(topic, None);
        self.topics.remove(&topic.number);
    }

    pub(super) fn add_group(&mut self, name: Id, topic: &TopicV1, group: &GroupV1) {
        let mut of_group = OfGroupV1 { name, ..OfGroupV1::default() };
        for (id, held) in group.held.iter() {
            let id = MessageIdV1(id);
            if let Some(at) = held.wakes_at() {
                let of = (topic.number, group.number);
                self.start(at, TimerV1::Message { topic: of.0, group: of.1, message: id });
            }
            let key = topic.message(id).map_or(0, |message| message.key);
            of_group.enter(id, held, key);
        }
        for (id, dead) in group.dead.iter() {
            self.start(dead.time + DEAD_KEEP_MS, TimerV1::of(topic, group, MessageIdV1(id)));
        }
        for (key, until) in &group.closed_keys {
            let (topic, group) = (topic.number, group.number);
            self.start(*until, TimerV1::Key { topic, group, key: *key });
        }
        let of_topic = self.topics.entry(topic.number).or_default();
        of_topic.groups.insert(group.number, of_group);
    }

    pub(super) fn start(&mut self, at: Millis, timer: TimerV1) {
        self.timers.insert((at, timer));
    }

    pub(super) fn stop(&mut self, at: Millis, timer: TimerV1) {
        self.timers.remove(&(at, timer));
    }

    /// Takes the next timer that is due off the list.
    pub(super) fn due(&mut self, now: Millis) -> Option<TimerV1> {
        self.timers.first().filter(|(at, _)| *at <= now)?;
        self.timers.pop_first().map(|(_, timer)| timer)
    }

    /// The next topic that has old messages to drop, or something to clean up.
    pub(super) fn due_walk(&self, now: Millis) -> Option<u32> {
        self.walks.first().filter(|(at, _)| *at <= now).map(|(_, topic)| *topic)
    }

    /// Sets when a topic is cleaned up next.
    pub(super) fn walk_at(&mut self, topic: &TopicV1, at: Option<Millis>) {
        let of_topic = self.topics.entry(topic.number).or_default();
        if let Some(before) = core::mem::replace(&mut of_topic.walks_at, at) {
            self.walks.remove(&(before, topic.number));
        }
        if let Some(at) = at {
            self.walks.insert((at, topic.number));
        }
    }
}

impl TimerV1 {
    pub(super) const fn of(topic: &TopicV1, group: &GroupV1, message: MessageIdV1) -> Self {
        Self::Message { topic: topic.number, group: group.number, message }
    }
}

impl OfGroupV1 {
    /// Adds a started message.
    pub(super) fn enter(&mut self, id: MessageIdV1, held: &HeldV1, key: u64) {
        match held.place {
            PlaceV1::Ready => drop(self.ready.insert(id)),
            PlaceV1::Leased { .. } => self.leased += 1,
            PlaceV1::Retry { .. } | PlaceV1::Parked => {}
        }
        if key == 0 {
            return;
        }
        let of_key = self.keys.entry(key).or_default();
        if held.place == PlaceV1::Parked {
            of_key.parked.insert(id);
            self.parked += 1;
            return;
        }
        of_key.active += 1;
        if held.place == PlaceV1::Ready {
            of_key.ready.insert(id);
        }
    }

    /// Removes a started message.
    pub(super) fn leave(&mut self, id: MessageIdV1, held: &HeldV1, key: u64) {
        match held.place {
            PlaceV1::Ready => drop(self.ready.remove(&id)),
            PlaceV1::Leased { .. } => self.leased -= 1,
            PlaceV1::Retry { .. } | PlaceV1::Parked => {}
        }
        let Some(of_key) = self.keys.get_mut(&key) else { return };
        if held.place == PlaceV1::Parked {
            of_key.parked.remove(&id);
            self.parked -= 1;
        } else {
            of_key.active -= 1;
            of_key.ready.remove(&id);
        }
        if *of_key == OfKeyV1::default() {
            self.keys.remove(&key);
        }
    }
}

impl HeldV1 {
    /// When it moves on by itself.
    pub(super) const fn wakes_at(&self) -> Option<Millis> {
        match self.place {
            PlaceV1::Leased { until, .. } => Some(until),
            PlaceV1::Retry { at } => Some(at),
            PlaceV1::Ready | PlaceV1::Parked => None,
        }
    }
}

impl TopicV1 {
    /// When the topic is to be cleaned up: at once if a clean-up is not finished. Otherwise when its oldest message may
    /// be dropped. A message that every group has reached is kept for replays, and any other one for the retention
    /// time.
    pub(super) fn walks_at(&self) -> Option<Millis> {
        if !self.leaving.is_empty() || self.groups.values().any(GroupV1::is_swept) {
            return Some(0);
        }
        let oldest = [LaneV1::Urgent, LaneV1::Normal].into_iter().filter_map(|lane| {
            let (id, message) = self.oldest(lane)?;
            Some(message.time + self.keeps(id))
        });
        oldest.min()
    }

    /// The oldest message of a lane that is not kept only because a group holds it.
    pub(super) fn oldest(&self, lane: LaneV1) -> Option<(MessageIdV1, super::MessageV1)> {
        let of_lane = self.lane(lane);
        let above = MessageIdV1::new(lane, of_lane.floor + 1);
        let (id, message) = of_lane.messages.from(above.0).next()?;
        Some((MessageIdV1(id), *message))
    }

    /// Returns true if every group has reached a message, and there is a group.
    pub(super) fn is_passed(&self, id: MessageIdV1) -> bool {
        let mut groups = self.groups.values();
        !self.groups.is_empty() && groups.all(|group| group.at(id.lane()) >= id.place())
    }

    /// How long a message is kept after its publication.
    pub(super) fn keeps(&self, id: MessageIdV1) -> Millis {
        let Self { settings, .. } = self;
        if self.is_passed(id) { settings.replay_ms } else { settings.retention_ms }
    }
}
