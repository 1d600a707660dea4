//! Requests to the queue, and the answers.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::settings::SettingsV1;
use super::{MessageIdV1, MessageV1};
use crate::origin::LaneV1;
use crate::{Key, Millis};

/// A request to one topic. Many requests are committed together.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AskV1 {
    /// Hashes of the `Idempotency-Key` and of the request, if it has a key.
    pub idempotency: Option<(Key, Key)>,
    /// The topic's name.
    pub topic: String,
    /// The request.
    pub what: WhatV1,
}

/// The kinds of requests. Appended only: the order of the variants is their encoding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WhatV1 {
    /// Publishes messages. The first ones create the topic.
    Publish(Vec<PublishV1>),
    /// Leases messages to a worker.
    Lease {
        /// The worker's group. The first lease creates it, before all messages that are kept.
        group: String,
        /// The most messages to lease.
        max: u32,
        /// How long the leases last.
        lease_ms: Millis,
    },
    /// Finishes messages.
    Ack(Vec<LeaseIdV1>),
    /// Reports messages that failed.
    Nack {
        /// The leases.
        leases: Vec<LeaseIdV1>,
        /// When to try again; `None` for the topic's backoff.
        delay_ms: Option<Millis>,
        /// The reason.
        reason: String,
    },
    /// Extends leases: they last this long from now.
    Extend {
        /// The leases.
        leases: Vec<LeaseIdV1>,
        /// How long.
        lease_ms: Millis,
    },
    /// Creates the topic, or changes its settings.
    Put(SettingsV1),
    /// Deletes the topic and all that is in it.
    Delete,
    /// Creates a group at a position, or moves an existing one there.
    Begin {
        /// The group.
        group: String,
        /// The position.
        from: FromV1,
    },
    /// Deletes a group.
    Disband(String),
    /// Pauses the topic, or one key (by its hash), until it is resumed.
    Pause(Option<u64>),
    /// Undoes [`What::Pause`].
    Resume(Option<u64>),
    /// Tries messages again that a group has given up.
    Redrive {
        /// The group.
        group: String,
        /// The messages.
        messages: Vec<MessageIdV1>,
    },
    /// Forgets messages that a group has given up.
    Forget {
        /// The group.
        group: String,
        /// The messages.
        messages: Vec<MessageIdV1>,
    },
    /// Deletes messages, for all groups.
    Remove(Vec<MessageIdV1>),
    /// Creates a recurring message, or changes it.
    Schedule {
        /// Its name.
        name: String,
        /// The cron expression, which is kept for people.
        cron: String,
        /// When it is due first.
        next: Millis,
        /// The message.
        message: PublishV1,
    },
    /// Ends a recurring message.
    Unschedule(String),
    /// Publishes a recurring message that is due, once for that time. It is due again at `next`.
    Fire {
        /// Its name.
        name: String,
        /// The time for which it is published.
        at: Millis,
        /// When it is due next.
        next: Millis,
    },
    /// Creates the topic because a node's config file names it, unless that was done before.
    Seed(SettingsV1),
}

/// A message to be published.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublishV1 {
    /// The lane.
    pub lane: LaneV1,
    /// Messages of one key are leased one after the other.
    pub key: Option<String>,
    /// The delay from now.
    pub delay_ms: Millis,
    /// Hash of topic and dedup id. A second message with the same hash changes nothing.
    pub dedup: Option<Key>,
    /// The body.
    #[serde(with = "crate::bytes")]
    pub body: Vec<u8>,
}

/// The position at which a group begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FromV1 {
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
pub struct LeaseIdV1 {
    /// Number of the group.
    pub group: u32,
    /// The message.
    pub message: MessageIdV1,
    /// Log index of the lease.
    pub token: u64,
}

/// The answer to an [`Ask`]. Appended only.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AnswerV1 {
    /// The result for each published message.
    Published(Vec<PublishedV1>),
    /// The leased messages.
    Leased(Vec<LeasedV1>),
    /// For each lease: true if it was valid, false if it has expired.
    Done(Vec<bool>),
    /// The number of messages or settings that it concerned.
    Count(u64),
    /// The request cannot be done.
    Refused(RefusedV1),
}

/// The result of publishing one message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PublishedV1 {
    /// It was published.
    New(MessageIdV1),
    /// It was published before, under the same dedup id.
    Duplicate(MessageIdV1),
    /// It will be published later. This is its number among the delayed messages.
    Delayed(u64),
}

/// A message that is leased to a worker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeasedV1 {
    /// The lease, which the worker names when it has finished.
    pub lease: LeaseIdV1,
    /// Leases so far, this one included.
    pub attempts: u32,
    /// When the lease expires.
    pub until: Millis,
    /// The position of its body, and when it was published.
    pub message: MessageV1,
}

/// Why a request is refused. Appended only.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RefusedV1 {
    /// There is no such topic.
    UnknownTopic,
    /// There is no such group.
    UnknownGroup(String),
    /// There is no such schedule.
    UnknownSchedule(String),
    /// The topic keeps as many messages or bytes as it may. Nothing of this request was taken.
    Full {
        /// Messages in it.
        messages: u64,
        /// Bytes in it.
        bytes: u64,
    },
    /// The limit for these is reached.
    TooMany(String),
    /// The request is invalid, for this reason.
    Invalid(String),
    /// Another request had the same `Idempotency-Key`.
    KeyReused,
}
