//! How messages enter a topic, and how they leave it for good.

use alloc::string::String;
use alloc::vec::Vec;

use types::collections::buckets::hash_of;
use types::limits::{
    DEDUP_IDS_MAX, DELAY_MAX_MS, MESSAGE_BYTES_MAX, NAME_LEN_MAX, QUEUE_MESSAGES_MAX,
    REQUEST_MESSAGES_MAX,
};

use super::lane::Lane;
use super::request::{Publish, Published, QueueRejection};
use super::settings::TopicSettings;
use super::topic_work::{TopicWork, may_scan};
use super::{Delayed, Message, MessageId};

/// The most given-up messages that are forgotten to make room for a new one.
const FORGOTTEN_AT_ONCE_MAX: usize = 256;

/// Stores the bodies of messages outside the state.
pub trait BodyStore {
    /// Stores the key and body of a message, and returns their address.
    fn store(&mut self, key: Option<String>, body: Vec<u8>) -> BodyRef;
    /// Drops the body with this log index and number.
    fn release(&mut self, index: u64, n: u32);
}

/// A body of the current command.
#[derive(Clone, Copy)]
pub struct BodyRef {
    /// Its number within the command.
    pub n: u32,
    /// Its size, as it counts against the limits of a topic.
    pub bytes: usize,
}

impl TopicWork<'_> {
    /// Publishes messages: all of them, or none.
    pub(super) fn publish(
        &mut self,
        messages: Vec<Publish>,
    ) -> Result<Vec<Published>, QueueRejection> {
        if messages.len() > REQUEST_MESSAGES_MAX {
            let max = alloc::format!("messages: {REQUEST_MESSAGES_MAX} at the most");
            return Err(QueueRejection::Invalid(max));
        }
        messages.iter().try_for_each(check)?;
        let new = messages.iter().filter(|message| self.find_duplicate(message).is_none());
        let bytes = new.clone().map(|message| message.body.len()).sum();
        if !self.make_room(new.count(), bytes, self.topic.settings.drop_oldest) {
            // Some messages may have been dropped although that was not enough.
            self.time_walk();
            let (messages, bytes) = (self.topic.depth(), self.topic.bytes);
            return Err(QueueRejection::Full { messages, bytes });
        }
        let published = messages.into_iter().map(|message| self.publish_one(message)).collect();
        self.time_walk();
        Ok(published)
    }

    /// Publishes a message that no client requested, such as one about a delivery. A full topic drops other messages to
    /// make room for it. Returns true if it was accepted.
    pub(super) fn offer(&mut self, message: &Publish, body: BodyRef) -> bool {
        if self.find_duplicate(message).is_some() {
            return false;
        }
        let is_accepted = check(message).is_ok() && self.make_room_at_any_price(body.bytes);
        if is_accepted {
            self.take_in(message, body);
        } else {
            self.topic.dropped += 1;
        }
        self.time_walk();
        is_accepted
    }

    /// Makes room for one more message. If need be, dead letters are forgotten too: a worker that fails must not keep
    /// new messages from the others.
    fn make_room_at_any_price(&mut self, bytes: usize) -> bool {
        for _ in 0..FORGOTTEN_AT_ONCE_MAX {
            if self.make_room(1, bytes, true) {
                return true;
            }
            if !self.forget_first_given_up() {
                return false;
            }
            self.topic.dropped += 1;
        }
        false
    }

    fn publish_one(&mut self, mut message: Publish) -> Published {
        if let Some(id) = self.find_duplicate(&message) {
            return Published::Duplicate(id);
        }
        let body = self.bodies.store(message.key.clone(), core::mem::take(&mut message.body));
        self.take_in(&message, body)
    }

    fn find_duplicate(&self, message: &Publish) -> Option<MessageId> {
        // Expired ids may still be stored.
        let (topic, id, expires) = self.dedup.get(&message.dedup?)?;
        (*topic == self.topic.number && *expires > self.stamp.now).then_some(*id)
    }

    fn take_in(&mut self, request: &Publish, body: BodyRef) -> Published {
        let now = self.stamp.now;
        let bytes = u32::try_from(body.bytes).unwrap_or(u32::MAX);
        let key = request.key.as_deref().map_or(0, key_hash);
        self.topic.bytes += u64::from(bytes);
        *self.messages += 1;
        let message = Message { index: self.stamp.index, n: body.n, bytes, key, time: now };
        let (published, id) = if request.delay_ms == 0 {
            let id = self.append(request.lane, message);
            (Published::New(id), id)
        } else {
            self.topic.delays += 1;
            let (number, at) = (self.topic.delays, now + request.delay_ms);
            let lane = request.lane;
            self.topic.delayed.insert(number, Delayed { at, lane, message });
            self.lists.start(at, super::lists::Timer::Delayed { topic: self.topic.number, number });
            (Published::Delayed(number), MessageId::default())
        };
        if let Some(dedup) = request.dedup {
            let expires = now + self.topic.settings.dedup_ms;
            self.dedup.insert(dedup, (self.topic.number, id, expires), expires, DEDUP_IDS_MAX);
        }
        published
    }

    fn append(&mut self, lane: Lane, message: Message) -> MessageId {
        let of_lane = self.topic.lane_mut(lane);
        of_lane.published += 1;
        let id = MessageId::new(lane, of_lane.published);
        of_lane.messages.insert(id.0, message);
        id
    }

    pub(super) fn drop_delayed(&mut self, number: u64) {
        if let Some(delayed) = self.topic.delayed.remove(number) {
            let timer = super::lists::Timer::Delayed { topic: self.topic.number, number };
            self.lists.stop(delayed.at, timer);
            self.drop_body(delayed.message);
        }
    }

    /// Publishes a delayed message, because its time has come.
    pub(super) fn appear(&mut self, number: u64) {
        if let Some(delayed) = self.topic.delayed.remove(number) {
            let message = Message { time: self.stamp.now, ..delayed.message };
            self.append(delayed.lane, message);
            self.time_walk();
        }
    }

    /// Makes room for more messages. Messages that every group has reached are dropped first, however young. Others are
    /// dropped only with `at_any_price`, and only if that is enough. If more must be dropped than may be scanned, the
    /// topic takes the new messages all the same, and later requests drop the rest.
    fn make_room(&mut self, count: usize, bytes: usize, at_any_price: bool) -> bool {
        let mut scans_left = count;
        let count = u64::try_from(count).unwrap_or(u64::MAX);
        let bytes = u64::try_from(bytes).unwrap_or(u64::MAX);
        let TopicSettings { messages_max, bytes_max, .. } = self.topic.settings;
        if count > messages_max || bytes > bytes_max {
            return count == 0;
        }
        loop {
            let excess = (
                (self.topic.depth() + count)
                    .saturating_sub(messages_max)
                    .max((*self.messages + count).saturating_sub(QUEUE_MESSAGES_MAX)),
                (self.topic.bytes + bytes).saturating_sub(bytes_max),
            );
            if excess == (0, 0) {
                return true;
            }
            let oldest = |lane| self.topic.oldest(lane).map(|(id, _)| id);
            let mut both = [Lane::Urgent, Lane::Normal].into_iter().filter_map(oldest);
            let Some(id) = both.find(|id| self.topic.is_passed(*id)) else {
                return at_any_price && self.drop_unseen(excess, scans_left);
            };
            if !may_scan(&mut scans_left, self.scans_left) {
                return true;
            }
            self.pass_by(id);
        }
    }

    /// Drops the oldest messages until `count` of them and `bytes` are gone, or as many as may be scanned. Drops none
    /// if that is not possible.
    fn drop_unseen(&mut self, (mut count, mut bytes): (u64, u64), mut scans_left: usize) -> bool {
        let beyond = |lane| MessageId::new(lane, self.topic.lane(lane).floor + 1).0;
        let [mut urgent, mut normal] = [Lane::Urgent, Lane::Normal]
            .map(|lane| self.topic.lane(lane).messages.from(beyond(lane)).peekable());
        let mut chosen = Vec::new();
        while (count > 0 || bytes > 0) && may_scan(&mut scans_left, self.scans_left) {
            let next = match (urgent.peek(), normal.peek()) {
                (Some((_, first)), Some((_, second))) if first.time > second.time => normal.next(),
                (Some(_), _) => urgent.next(),
                _ => normal.next(),
            };
            let Some((id, message)) = next else { return false };
            let id = MessageId(id);
            chosen.push(id);
            // Messages that a group holds stay.
            if !self.topic.all_groups().any(|group| group.pins(id)) {
                count = count.saturating_sub(1);
                bytes = bytes.saturating_sub(message.bytes.into());
            }
        }
        drop((urgent, normal));
        for id in chosen {
            self.topic.dropped += u64::from(!self.topic.is_passed(id));
            self.pass_by(id);
        }
        true
    }

    /// Moves all groups past a message, so that it is kept only while a group holds it.
    pub(super) fn pass_by(&mut self, id: MessageId) {
        for group in self.topic.groups.values_mut() {
            let at = group.at_mut(id.lane());
            *at = (*at).max(id.position());
        }
        let of_lane = self.topic.lane_mut(id.lane());
        of_lane.floor = of_lane.floor.max(id.position());
        self.settle(id);
    }
}

/// The hash that stands for a message's key. Never 0.
#[must_use]
pub fn key_hash(key: &str) -> u64 {
    hash_of(key).max(1)
}

pub(super) fn check(message: &Publish) -> Result<(), QueueRejection> {
    let wrong = if message.body.len() > MESSAGE_BYTES_MAX {
        alloc::format!("body: {MESSAGE_BYTES_MAX} bytes at the most")
    } else if message.delay_ms > DELAY_MAX_MS {
        alloc::format!("delay_s: {} at the most", DELAY_MAX_MS / 1_000)
    } else if message.key.as_ref().is_some_and(|key| !(1..=NAME_LEN_MAX).contains(&key.len())) {
        alloc::format!("key: 1 to {NAME_LEN_MAX} bytes")
    } else {
        String::new()
    };
    if wrong.is_empty() { Ok(()) } else { Err(QueueRejection::Invalid(wrong)) }
}
