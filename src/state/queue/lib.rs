//! Topics: messages for external workers. Each message is leased to one worker at a time, and kept until every group of
//! workers has finished it.
//!
//! A topic has two lanes of messages, each in the order of publication. A group reads each lane up to an offset
//! ([`Group::at`]). Messages after the offset need no state for the group. Only messages that it has started and not
//! finished are [stored one by one](StartedMessage): leased, waiting for a retry, or waiting for an earlier message with the same
//! key. So a topic with millions of messages takes one small record for each, whatever the number of groups.
//!
//! Bodies are stored outside the state, by log index and number; see [`BodyStore`].
//!
//! | module | holds |
//! | --- | --- |
//! | `request` | requests and answers |
//! | `dispatch` | the entry points: requests, offered messages and timers |
//! | `topic_work` | a topic that is being changed, and a group of it |
//! | `publish` | how messages enter a topic, and how they leave it for good |
//! | `lane` | the two priorities |
//! | `lease` | leases and their outcomes |
//! | `repeat` | repeated answers to leases under an idempotency key |
//! | `manage` | what an operator can do |
//! | `sweep` | clean-up that is too much for one command |
//! | `lists` | derived lists: ready messages, busy keys, timers |
//! | `backlog` | how many messages each group still has to handle |
//! | `settings` | how a topic behaves |
//! | `pages` | a map by number that is cheap to clone |
#![no_std]
#![forbid(unsafe_code)]
#![deny(clippy::float_arithmetic)]

extern crate alloc;

pub mod backlog;
mod dispatch;
pub mod lane;
mod lease;
pub mod lists;
mod manage;
pub mod pages;
mod publish;
pub mod repeat;
pub mod request;
pub mod settings;
mod sweep;
mod topic_work;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::collections::Visitor;
use types::collections::dedup::Expiring;
use types::{Id, Key, Millis};

pub use dispatch::QueueWork;
use lane::Lane;
use pages::{Paged, Pages};
pub use publish::key_hash;
pub use publish::{BodyRef, BodyStore};
use settings::TopicSettings;

/// All topics.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Queue {
    /// Topics by name.
    pub topics: BTreeMap<Id, Arc<Topic>>,
    /// Deleted topics by number, until their messages are gone too.
    pub leaving: BTreeMap<u32, Arc<Topic>>,
    /// Topics created so far. Numbers are never reused.
    pub made: u32,
    /// Topics that were created because a node's config file names them. Each is created once, so that a deleted one
    /// does not come back.
    pub seeded: BTreeSet<Id>,
    /// Messages of all topics, deleted topics included.
    pub messages: u64,
    /// Messages by the hash of topic and dedup id. Each has the number of its topic, so that a new topic of the same
    /// name does not know them.
    pub dedup: Expiring<Key, (u32, MessageId, Millis)>,
}

/// The number of a message in its topic. Urgent messages come first, then the others; each lane is in the order of
/// publication.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct MessageId(pub u64);

/// Set in the numbers of messages that are not urgent.
const NORMAL: u64 = 1 << 63;

impl MessageId {
    /// The message at a place in a lane, counted from 1.
    #[must_use]
    pub const fn new(lane: Lane, position: u64) -> Self {
        match lane {
            Lane::Urgent => Self(position & !NORMAL),
            Lane::Normal => Self(position | NORMAL),
        }
    }

    #[must_use]
    pub const fn lane(self) -> Lane {
        if self.0 & NORMAL == 0 { Lane::Urgent } else { Lane::Normal }
    }

    /// Its place in the lane.
    #[must_use]
    pub const fn position(self) -> u64 {
        self.0 & !NORMAL
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Topic {
    /// Its number among all topics ever created. Never reused.
    pub number: u32,
    pub settings: TopicSettings,
    /// True while nothing is leased.
    pub paused: bool,
    /// Hashes of paused keys: no message with such a key is leased.
    pub paused_keys: BTreeSet<u64>,
    /// Published messages, by lane.
    pub urgent: MessageLane,
    /// See [`urgent`](Self::urgent).
    pub normal: MessageLane,
    /// Messages that will be published later, by number.
    pub delayed: Pages<Delayed>,
    /// Messages that were delayed so far. Numbers are never reused.
    pub delays: u64,
    /// Recurring messages, by name.
    pub schedules: BTreeMap<String, Schedule>,
    /// Groups of workers, by name.
    pub groups: BTreeMap<Id, Group>,
    /// Deleted groups by number, until they are cleaned up. Everything in them is void.
    pub leaving: BTreeMap<u32, Group>,
    /// Groups created so far. Numbers are never reused.
    pub groups_made: u32,
    /// Bytes of all bodies.
    pub bytes: u64,
    /// Messages that were dropped to make room, before they were finished.
    pub dropped: u64,
}

/// The part of a topic that belongs to one lane.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct MessageLane {
    /// Messages by their number ([`MessageId`]).
    pub messages: Pages<Message>,
    /// Messages published so far, which is the place of the last one.
    pub published: u64,
    /// Messages up to this place are kept only while a group holds them.
    pub floor: u64,
}

/// The metadata of a message. The body is stored outside the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    /// Log index of the command that contained the body.
    pub index: u64,
    /// Number of the body within that command.
    pub n: u32,
    /// Bytes of the body.
    pub bytes: u32,
    /// Hash of its key; 0 without a key. Two keys with the same hash are kept in one order, which does no harm.
    pub key: u64,
    /// When it was published.
    pub time: Millis,
}

/// A message that will be published later.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delayed {
    /// When it will be published.
    pub at: Millis,
    pub lane: Lane,
    pub message: Message,
}

/// A recurring message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schedule {
    /// The cron expression, as the operator wrote it. Only the node can read it.
    pub cron: String,
    /// When it is due next.
    pub next: Millis,
    pub message: request::Publish,
}

/// A group of workers that share the messages of a topic.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Group {
    /// Its number within the topic.
    pub number: u32,
    /// Log index of the last command that moved the group to a position. It leases nothing more in that command,
    /// because the leases from before the move have the same token.
    pub begun: u64,
    /// Its offset in the urgent lane: the last place that it has reached.
    pub urgent: u64,
    /// Its offset in the normal lane.
    pub normal: u64,
    /// Messages that it has started and not finished. Those after its offsets are void: they were started before the
    /// group was moved back.
    pub held: Pages<StartedMessage>,
    /// Messages that it has given up.
    pub dead: Pages<GivenUpMessage>,
    /// Urgent messages leased since the last normal one.
    pub urgent_run: u32,
    /// The time up to which its leases so far use up the rate, in microseconds; see [`opens_at_us`](Self::opens_at_us).
    pub spent_until_us: u64,
    /// Keys that have used up their rate, and until when.
    pub closed_keys: BTreeMap<u64, Millis>,
    /// Keys from this one on are still to be checked, because the limits of keys were changed.
    pub review: Option<u64>,
    /// Messages that it has finished so far.
    pub finished: u64,
}

/// A message that a group has started and not finished.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StartedMessage {
    /// Leases so far.
    pub attempts: u32,
    pub state: StartedState,
}

/// The state of a started message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StartedState {
    /// Ready to be leased.
    Ready,
    /// Leased to a worker.
    Leased {
        /// Log index of the lease. An older lease is refused.
        token: u64,
        /// When the lease expires.
        until: Millis,
    },
    /// Waiting for the next try.
    Retry {
        /// When the next try may begin.
        at: Millis,
    },
    /// Waiting for an earlier message with its key.
    Parked,
}

/// A message that a group has given up.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GivenUpMessage {
    /// Leases before it was given up.
    pub attempts: u32,
    /// The reason: that of the last worker, or the cluster's.
    pub reason: Id,
    /// When it was given up.
    pub time: Millis,
}

impl Paged for Message {
    /// The log index, by which a group can find its first message.
    fn rank(&self) -> u64 {
        self.index
    }
}

impl Paged for Delayed {}
impl Paged for StartedMessage {}
impl Paged for GivenUpMessage {}

impl Queue {
    #[must_use]
    pub fn topic(&self, name: &str) -> Option<&Topic> {
        self.topics.get(name).map(Arc::as_ref)
    }

    /// Passes every part to a visitor. Large parts are passed in pages, each under the numbers of its topic and group.
    pub fn visit(&self, visitor: &mut impl Visitor) {
        let topics = self.topics.values().chain(self.leaving.values());
        for topic in topics {
            let position = |group: u32, page: u64| {
                u128::from(topic.number) << 96 | u128::from(group) << 64 | u128::from(page)
            };
            for lane in [&topic.urgent, &topic.normal] {
                for (page, written, entries) in lane.messages.pages() {
                    visitor.bucket("messages", position(0, page), written, &entries);
                }
                visitor.part("lanes", &(topic.number, lane.published, lane.floor));
            }
            for (page, written, entries) in topic.delayed.pages() {
                visitor.bucket("delayed", position(0, page), written, &entries);
            }
            let leaving = topic.leaving.values().map(|group| ("", group));
            let groups = topic.groups.iter().map(|(name, group)| (name.as_str(), group));
            for (name, group) in groups.chain(leaving) {
                for (page, written, entries) in group.held.pages() {
                    visitor.bucket("held", position(group.number, page), written, &entries);
                }
                for (page, written, entries) in group.dead.pages() {
                    visitor.bucket("given_up", position(group.number, page), written, &entries);
                }
                let marks =
                    (group.number, group.begun, group.urgent, group.normal, group.urgent_run);
                let rates =
                    (group.spent_until_us, &group.closed_keys, group.review, group.finished);
                visitor.part("groups", &(topic.number, name, marks, rates));
            }
            let numbers = (topic.number, topic.delays, topic.groups_made);
            let counts = (topic.bytes, topic.dropped, topic.paused, &topic.paused_keys);
            visitor.part("topics", &(numbers, counts, &topic.settings, &topic.schedules));
        }
        for (n, writes, entries) in self.dedup.entries().buckets() {
            visitor.bucket("message_ids", n, writes, &entries);
        }
        let names: Vec<_> = self.topics.iter().map(|(name, topic)| (name, topic.number)).collect();
        visitor.part("queue", &(names, self.made, &self.seeded, self.messages));
    }
}

impl Topic {
    #[must_use]
    pub const fn lane(&self, lane: Lane) -> &MessageLane {
        match lane {
            Lane::Urgent => &self.urgent,
            Lane::Normal => &self.normal,
        }
    }

    const fn lane_mut(&mut self, lane: Lane) -> &mut MessageLane {
        match lane {
            Lane::Urgent => &mut self.urgent,
            Lane::Normal => &mut self.normal,
        }
    }

    /// A published message, if it still exists.
    #[must_use]
    pub fn message(&self, id: MessageId) -> Option<&Message> {
        self.lane(id.lane()).messages.get(id.0)
    }

    /// The number of messages that are kept, delayed ones included.
    #[must_use]
    pub fn depth(&self) -> u64 {
        let retained = self.urgent.messages.len() + self.normal.messages.len() + self.delayed.len();
        u64::try_from(retained).unwrap_or(u64::MAX)
    }

    /// All groups, deleted ones included.
    pub fn all_groups(&self) -> impl Iterator<Item = &Group> {
        self.groups.values().chain(self.leaving.values())
    }

    /// The number of messages that a group has not reached yet.
    #[must_use]
    pub fn ahead(&self, group: &Group) -> usize {
        let ahead = |lane| {
            let beyond = MessageId::new(lane, group.at(lane) + 1);
            self.lane(lane).messages.count_from(beyond.0)
        };
        ahead(Lane::Urgent) + ahead(Lane::Normal)
    }
}

impl Group {
    /// The group's offset in a lane: the last place that it has reached.
    #[must_use]
    pub const fn at(&self, lane: Lane) -> u64 {
        match lane {
            Lane::Urgent => self.urgent,
            Lane::Normal => self.normal,
        }
    }

    const fn at_mut(&mut self, lane: Lane) -> &mut u64 {
        match lane {
            Lane::Urgent => &mut self.urgent,
            Lane::Normal => &mut self.normal,
        }
    }

    /// Returns true if it has started a message or given it up, so that the message must be kept.
    fn pins(&self, id: MessageId) -> bool {
        self.held.get(id.0).is_some() || self.dead.get(id.0).is_some()
    }
}

/// Returns true if a text may be a name: it needs no escaping in a URL, a shell or a metric's label.
#[must_use]
pub fn is_name(name: &str) -> bool {
    let allowed = |c: u8| c.is_ascii_alphanumeric() || b"._-:".contains(&c);
    (1..=128).contains(&name.len()) && name.bytes().all(allowed) && !name.bytes().all(|c| c == b'.')
}

fn name_rule(what: &str) -> String {
    alloc::format!("{what}: 1 to 128 letters, digits, '.', '_', '-' and ':'")
}
