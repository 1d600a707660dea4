//! First answers to idempotency keys: a repeated request gets the same answer.
//!
//! Each kind of request has a table of its own, so that many requests of one kind evict only answers of that kind.
//! Workers finish thousands of messages a second. If that made the cluster forget the answer to a reservation, a
//! repeated request would reserve again.

use serde::{Deserialize, Serialize};

use crate::dedup::ExpiringV1;
use crate::limits::{ANSWER_BYTES_MAX, ANSWER_KEEP_MS, ANSWERS_MAX, TOPIC_ANSWERS_MAX};
use crate::queue::ask::WhatV1;
use crate::{Key, Millis, PackedV1, ReplyV1};

/// The first answer to an idempotency key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnswerV1 {
    /// Hash of the request.
    pub body: Key,
    /// The answer.
    pub reply: ReplyV1,
    /// When it was given.
    pub time: Millis,
}

/// First answers by idempotency key, with a table for each kind of request.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct AnswersV1 {
    requests: TableV1,
    topics: TableV1,
    leases: TableV1,
}

/// Answers to one kind of request.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct TableV1 {
    answers: ExpiringV1<Key, PackedV1<AnswerV1>>,
    /// Bytes of all answers.
    bytes: u64,
}

impl TableV1 {
    /// Keeps an answer under a new key. If there are too many answers, or too many bytes, the oldest are forgotten.
    fn keep(&mut self, key: Key, answer: &AnswerV1, (most, bytes): (usize, u64)) {
        let expires = answer.time + ANSWER_KEEP_MS;
        let answer = PackedV1::new(answer);
        let size = answer.size();
        while self.bytes.saturating_add(size) > bytes
            && let Some((_, gone)) = self.answers.evict()
        {
            self.bytes = self.bytes.saturating_sub(gone.size());
        }
        let gone = self.answers.insert(key, answer, expires, most);
        let gone = gone.map_or(0, |(_, gone)| gone.size());
        self.bytes = self.bytes.saturating_sub(gone).saturating_add(size);
    }

    fn expire(&mut self, now: Millis) {
        let gone = self.answers.expire(now, |_| 0);
        let gone: u64 = gone.iter().map(|(_, answer)| answer.size()).sum();
        self.bytes = self.bytes.saturating_sub(gone);
    }
}

/// The kinds of requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OfV1 {
    /// About stock, reservations or the cluster.
    Request,
    /// About a topic, such as publishing.
    Topic,
    /// About leases and their outcomes. If such an answer is forgotten early, a repeated request does nothing twice.
    Lease,
}

impl OfV1 {
    /// The kind of a request to a topic.
    pub(crate) const fn what(what: &WhatV1) -> Self {
        match what {
            WhatV1::Lease { .. } | WhatV1::Ack(_) | WhatV1::Nack { .. } | WhatV1::Extend { .. } => {
                Self::Lease
            }
            _ => Self::Topic,
        }
    }
}

impl AnswersV1 {
    /// The first answer under a key, whatever the kind of request.
    #[must_use]
    pub fn get(&self, key: &Key) -> Option<AnswerV1> {
        let Self { requests, topics, leases } = self;
        [requests, topics, leases]
            .into_iter()
            .find_map(|table| table.answers.get(key))
            .map(PackedV1::get)
    }

    /// Keeps an answer for a day, or until there are too many of its kind.
    pub(crate) fn keep(&mut self, of: OfV1, key: Key, answer: &AnswerV1) {
        let (table, most) = match of {
            OfV1::Request => (&mut self.requests, ANSWERS_MAX),
            OfV1::Topic => (&mut self.topics, TOPIC_ANSWERS_MAX),
            OfV1::Lease => (&mut self.leases, TOPIC_ANSWERS_MAX),
        };
        table.keep(key, answer, (most, ANSWER_BYTES_MAX));
    }

    /// Forgets old answers, a bounded number.
    pub(crate) fn expire(&mut self, now: Millis) {
        for table in [&mut self.requests, &mut self.topics, &mut self.leases] {
            table.expire(now);
        }
    }
}
