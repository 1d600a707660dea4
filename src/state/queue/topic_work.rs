//! A topic that is being changed, and a group of it.

use alloc::vec::Vec;

use types::collections::dedup::Expiring;
use types::limits::{DEAD_KEEP_MS, GIVEN_UP_MAX, SWEPT_AT_ONCE_MAX};
use types::{Id, Key, Millis, Stamp};

use super::lane::Lane;
use super::lists::{GroupLists, QueueLists, Timer};
use super::{
    BodyStore, GivenUpMessage, Group, Message, MessageId, StartedMessage, StartedState, Topic,
};

/// A topic that a request changes, with the data outside the topic that change with it.
pub(super) struct TopicWork<'a> {
    pub(super) topic: &'a mut Topic,
    pub(super) lists: &'a mut QueueLists,
    pub(super) dedup: &'a mut Expiring<Key, (u32, MessageId, Millis)>,
    /// Messages of all topics.
    pub(super) messages: &'a mut u64,
    pub(super) bodies: &'a mut dyn BodyStore,
    /// See [`may_scan`].
    pub(super) scans_left: &'a mut usize,
    pub(super) stamp: Stamp,
    /// True if the topic was deleted.
    pub(super) leaving: bool,
}

/// A group that was taken out of its topic to be changed. [`TopicWork::put_group_back`] puts it back.
pub(super) struct GroupWork {
    /// Empty if the group was deleted.
    pub(super) name: Id,
    pub(super) group: Group,
    pub(super) derived: GroupLists,
    /// Messages that this group may have been the last to hold.
    finished: Vec<MessageId>,
}

/// Returns true if a request may scan one more message, and counts it: first against the request's `own` limit, then
/// against the limit that all requests of a command share.
pub(super) const fn may_scan(own: &mut usize, shared: &mut usize) -> bool {
    let left = if *own > 0 { own } else { shared };
    let may = *left > 0;
    *left = left.saturating_sub(1);
    may
}

impl TopicWork<'_> {
    /// Takes a group out of the topic.
    pub(super) fn take_group(&mut self, name: &str) -> Option<GroupWork> {
        let number = self.topic.groups.get(name)?.number;
        self.take_group_by_number(number)
    }

    /// Takes a group out by its number, also a deleted one.
    pub(super) fn take_group_by_number(&mut self, number: u32) -> Option<GroupWork> {
        let of_topic = self.lists.topics.get_mut(&self.topic.number)?;
        let derived = of_topic.groups.get_mut(&number)?;
        let name = derived.name.clone();
        let stored = if name.is_empty() {
            self.topic.leaving.get_mut(&number)?
        } else {
            self.topic.groups.get_mut(&name)?
        };
        let (group, derived) = (core::mem::take(stored), core::mem::take(derived));
        Some(GroupWork { name, group, derived, finished: Vec::new() })
    }

    /// Puts a group back. Messages that no group holds any more are dropped, unless they are kept for replays.
    pub(super) fn put_group_back(&mut self, work: GroupWork) {
        let GroupWork { name, group, derived, finished } = work;
        let (number, reviewed) = (group.number, group.review.is_some());
        if let Some(of_topic) = self.lists.topics.get_mut(&self.topic.number) {
            of_topic.groups.insert(number, derived);
        }
        if name.is_empty() {
            self.topic.leaving.insert(number, group);
        } else {
            self.topic.groups.insert(name, group);
        }
        for id in finished {
            self.settle(id);
        }
        if reviewed {
            self.time_walk();
        }
    }

    /// Drops a message that was kept only for the groups that held it, if none does any more. Returns true if it was
    /// dropped.
    pub(super) fn settle(&mut self, id: MessageId) -> bool {
        let retained = id.position() > self.topic.lane(id.lane()).floor;
        if !retained && !self.topic.all_groups().any(|group| group.pins(id)) {
            return self.drop_message(id);
        }
        false
    }

    /// Drops a message and its body. Returns false if there was none.
    pub(super) fn drop_message(&mut self, id: MessageId) -> bool {
        let message = self.topic.lane_mut(id.lane()).messages.remove(id.0);
        message.map(|message| self.drop_body(message)).is_some()
    }

    pub(super) fn drop_body(&mut self, message: Message) {
        self.topic.bytes = self.topic.bytes.saturating_sub(message.bytes.into());
        *self.messages = self.messages.saturating_sub(1);
        self.bodies.release(message.index, message.n);
    }

    /// Sets the state of a message that a group has started.
    pub(super) fn put(&mut self, work: &mut GroupWork, id: MessageId, held: StartedMessage) {
        self.unlist(work, id);
        work.derived.enter(id, &held, self.key_of(id));
        if let Some(at) = held.wakes_at() {
            self.lists.start(at, Timer::of(self.topic, &work.group, id));
        }
        work.group.held.insert(id.0, held);
    }

    /// Removes a message from those that a group has started.
    pub(super) fn take(&mut self, work: &mut GroupWork, id: MessageId) -> Option<StartedMessage> {
        self.unlist(work, id);
        work.group.held.remove(id.0)
    }

    fn unlist(&mut self, work: &mut GroupWork, id: MessageId) {
        let Some(held) = work.group.held.get(id.0) else { return };
        work.derived.leave(id, held, self.key_of(id));
        if let Some(at) = held.wakes_at() {
            self.lists.stop(at, Timer::of(self.topic, &work.group, id));
        }
    }

    pub(super) fn key_of(&self, id: MessageId) -> u64 {
        self.topic.message(id).map_or(0, |message| message.key)
    }

    /// Makes a message ready, unless earlier ones of its key or a limit of the key are in the way. Then it waits.
    pub(super) fn enqueue(&mut self, work: &mut GroupWork, id: MessageId, attempts: u32) {
        match self.key_of(id) {
            0 => self.put(work, id, StartedMessage { attempts, state: StartedState::Ready }),
            key => {
                self.put(work, id, StartedMessage { attempts, state: StartedState::Parked });
                self.unpark(work, key);
            }
        }
    }

    /// Makes as many messages of a key ready as its limits allow, and returns how many. If there are very many, the
    /// rest is left to a review.
    pub(super) fn unpark(&mut self, work: &mut GroupWork, key: u64) -> usize {
        let mut unparked = 0;
        if key == 0 || self.is_closed(work, key) {
            return unparked;
        }
        // If a key has a rate, each lease closes it, so a second ready message would have to be put back.
        let only_one = self.topic.settings.key_rate.is_some();
        while let Some(of_key) = work.derived.keys.get(&key)
            && of_key.active < self.topic.settings.key_concurrency
            && (of_key.ready.is_empty() || !only_one)
            && let Some(id) = of_key.parked.first().copied()
            && let Some(held) = work.group.held.get(id.0).copied()
        {
            if unparked == SWEPT_AT_ONCE_MAX {
                work.group.recheck_from(key);
                break;
            }
            self.put(work, id, StartedMessage { state: StartedState::Ready, ..held });
            unparked += 1;
        }
        unparked
    }

    /// Returns true if no message of a key may be leased at the moment.
    pub(super) fn is_closed(&self, work: &GroupWork, key: u64) -> bool {
        self.topic.paused_keys.contains(&key) || work.group.closed_keys.contains_key(&key)
    }

    /// Finishes a message for a group.
    pub(super) fn finish(&mut self, work: &mut GroupWork, id: MessageId) {
        let key = self.key_of(id);
        self.take(work, id);
        work.finished.push(id);
        self.unpark(work, key);
    }

    /// Gives a message up for a group. If there are too many of these, the oldest is forgotten.
    pub(super) fn give_up(
        &mut self,
        work: &mut GroupWork,
        id: MessageId,
        attempts: u32,
        reason: &str,
    ) {
        let key = self.key_of(id);
        self.take(work, id);
        let time = self.stamp.now;
        work.group.dead.insert(id.0, GivenUpMessage { attempts, reason: reason.into(), time });
        self.lists.start(time + DEAD_KEEP_MS, Timer::of(self.topic, &work.group, id));
        if work.group.dead.len() > GIVEN_UP_MAX
            && let Some(oldest) = work.group.first_given_up()
        {
            self.forget(work, oldest);
            self.topic.dropped += 1;
        }
        self.unpark(work, key);
    }

    /// Forgets a message that was given up. Returns false if it was not.
    pub(super) fn forget(&mut self, work: &mut GroupWork, id: MessageId) -> bool {
        let Some(dead) = work.group.dead.remove(id.0) else { return false };
        self.lists.stop(dead.time + DEAD_KEEP_MS, Timer::of(self.topic, &work.group, id));
        work.finished.push(id);
        true
    }

    /// Forgets the message that was given up first by any group. Returns false if there is none.
    pub(super) fn forget_first_given_up(&mut self) -> bool {
        let first = |(name, group): (&Id, &Group)| {
            let id = group.first_given_up()?;
            Some((group.dead.get(id.0)?.time, name.clone(), id))
        };
        let Some((_, name, id)) = self.topic.groups.iter().filter_map(first).min() else {
            return false;
        };
        let Some(mut work) = self.take_group(&name) else { return false };
        let is_gone = self.forget(&mut work, id);
        self.put_group_back(work);
        is_gone
    }

    /// Updates when the oldest messages of the topic are to be dropped.
    pub(super) fn time_walk(&mut self) {
        let at = if self.leaving { Some(0) } else { self.topic.walks_at() };
        self.lists.walk_at(self.topic, at);
    }
}

impl Group {
    /// The lowest message that it has given up in each lane; of these two, the one that was given up earlier.
    fn first_given_up(&self) -> Option<MessageId> {
        let first = |lane| self.dead.from(MessageId::new(lane, 0).0).next();
        let firsts = [Lane::Normal, Lane::Urgent].into_iter().filter_map(first);
        firsts.min_by_key(|(_, dead)| dead.time).map(|(id, _)| MessageId(id))
    }
}
