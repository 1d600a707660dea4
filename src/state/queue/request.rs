//! Requests to the queue, and the answers.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::{Key, Millis};

use super::lane::Lane;
use super::settings::TopicSettings;
use super::{Message, MessageId};

/// A request to one topic. Many requests are committed together.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueRequest {
    /// Hashes of the `Idempotency-Key` and of the request, if it has a key.
    pub idempotency: Option<(Key, Key)>,
    pub topic: String,
    pub what: QueueRequestKind,
}

/// The kinds of requests. Appended only: the order of the variants is their encoding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum QueueRequestKind {
    /// Publishes messages. The first ones create the topic.
    Publish(Vec<Publish>),
    /// Leases messages to a worker.
    Lease {
        /// The worker's group. Its first lease creates it; it starts with the oldest message that is kept.
        group: String,
        /// The most messages to lease.
        max: u32,
        /// How long the leases last.
        lease_ms: Millis,
    },
    /// Finishes messages.
    Ack(Vec<LeaseId>),
    /// Reports messages that failed.
    Nack {
        leases: Vec<LeaseId>,
        /// When to try again; `None` for the topic's backoff.
        delay_ms: Option<Millis>,
        reason: String,
    },
    Extend {
        leases: Vec<LeaseId>,
        /// How long they last from now.
        lease_ms: Millis,
    },
    /// Creates the topic, or changes its settings.
    Put(TopicSettings),
    /// Deletes the topic and all that is in it.
    Delete,
    /// Creates a group at a position, or moves an existing one there.
    Begin { group: String, from: From },
    /// Deletes a group.
    Disband(String),
    /// Pauses the topic, or one key (by its hash), until it is resumed.
    Pause(Option<u64>),
    /// Undoes [`QueueRequestKind::Pause`].
    Resume(Option<u64>),
    /// Tries messages again that a group has given up.
    Redrive { group: String, messages: Vec<MessageId> },
    /// Forgets messages that a group has given up.
    Forget { group: String, messages: Vec<MessageId> },
    /// Deletes messages, for all groups.
    Remove(Vec<MessageId>),
    /// Creates a recurring message, or changes it.
    Schedule {
        name: String,
        /// The cron expression. The state only stores it for people: the node computes the times.
        cron: String,
        /// When it is due first.
        next: Millis,
        message: Publish,
    },
    /// Ends a recurring message.
    Unschedule(String),
    /// Publishes a recurring message that is due, once for that time. It is due again at `next`.
    Fire {
        name: String,
        /// The time for which it is published.
        at: Millis,
        /// When it is due next.
        next: Millis,
    },
    /// Creates the topic because a node's config file names it, unless that was done before.
    Seed(TopicSettings),
}

impl QueueRequestKind {
    /// The name of the request in the API.
    #[must_use]
    pub const fn verb(&self) -> &'static str {
        match self {
            Self::Publish(_) => "messages",
            Self::Lease { .. } => "lease",
            Self::Ack(_) => "ack",
            Self::Nack { .. } => "nack",
            Self::Extend { .. } => "extend",
            Self::Put(_) | Self::Seed(_) => "put",
            Self::Delete => "delete",
            Self::Begin { .. } => "begin",
            Self::Disband(_) => "disband",
            Self::Pause(_) => "pause",
            Self::Resume(_) => "resume",
            Self::Redrive { .. } => "redrive",
            Self::Forget { .. } => "forget",
            Self::Remove(_) => "remove",
            Self::Schedule { .. } => "schedule",
            Self::Unschedule(_) => "unschedule",
            Self::Fire { .. } => "fire",
        }
    }
}

/// A message to be published.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Publish {
    pub lane: Lane,
    /// Messages of one key are leased one after the other.
    pub key: Option<String>,
    /// The delay from now.
    pub delay_ms: Millis,
    /// Hash of topic and dedup id. A second message with the same hash changes nothing.
    pub dedup: Option<Key>,
    #[serde(with = "types::collections::bytes")]
    pub body: Vec<u8>,
}

/// The position at which a group begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum From {
    /// Before all messages that are kept.
    Earliest,
    /// After all messages.
    Latest,
    /// At the first message that was published at this time or later.
    Time(Millis),
    /// At the first message that came at this log index or later. All messages after it follow, whatever their index.
    Index(u64),
}

/// A lease of one message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseId {
    /// Number of the group.
    pub group: u32,
    pub message: MessageId,
    /// Log index of the lease.
    pub token: u64,
}

/// The response to a [`QueueRequest`]. Variants may only be appended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum QueueResponse {
    /// The result for each published message.
    Published(Vec<Published>),
    Leased(Vec<Leased>),
    /// For each lease: true if it was valid, false if it has expired.
    Done(Vec<bool>),
    /// The number of messages that were changed, or 1 for a change of a topic, group or schedule.
    Count(u64),
    /// The request cannot be done.
    Refused(QueueRejection),
}

/// The result of publishing one message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Published {
    /// It was published.
    New(MessageId),
    /// It was published before, under the same dedup id.
    Duplicate(MessageId),
    /// It will be published later. This is its number among the delayed messages.
    Delayed(u64),
}

/// A message that is leased to a worker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leased {
    /// The lease, which the worker names when it has finished.
    pub lease: LeaseId,
    /// Leases so far, this one included.
    pub attempts: u32,
    /// When the lease expires.
    pub until: Millis,
    /// The position of its body, and when it was published.
    pub message: Message,
}

/// Why a request is refused. Appended only.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum QueueRejection {
    UnknownTopic,
    UnknownGroup(String),
    UnknownSchedule(String),
    /// The topic keeps as many messages or bytes as it may. Nothing of this request was taken.
    Full {
        /// Messages in it.
        messages: u64,
        /// Bytes in it.
        bytes: u64,
    },
    /// A limit is reached. The text says which, such as `32 groups`.
    TooMany(String),
    /// The request is invalid, for this reason.
    Invalid(String),
    /// Another request had the same `Idempotency-Key`.
    KeyReused,
}
