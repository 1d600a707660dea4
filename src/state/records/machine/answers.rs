//! First answers to idempotency keys: a repeated request gets the same answer.
//!
//! Each kind of request has a table of its own, so that many requests of one kind evict only answers of that kind.
//! Workers finish thousands of messages a second. If that made the cluster forget the answer to a reservation, a
//! repeated request would reserve again.

use queue::request::QueueRequestKind;
use serde::{Deserialize, Serialize};

use crate::collections::Visitor;
use crate::collections::dedup::Expiring;
use crate::command::reply::Reply;
use crate::limits::{ANSWER_BYTES_MAX, ANSWER_KEEP_MS, ANSWERS_MAX, TOPIC_ANSWERS_MAX};
use crate::machine::tables::{LimitUse, TableUse};
use crate::{Key, Millis, Packed};

/// The first answer to an idempotency key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredResponse {
    /// Hash of the request.
    pub body: Key,
    pub reply: Reply,
    /// When it was given.
    pub time: Millis,
}

/// First answers by idempotency key, with a table for each kind of request.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct StoredResponses {
    requests: Table,
    topics: Table,
    leases: Table,
}

/// Answers to one kind of request.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Table {
    responses: Expiring<Key, Packed<StoredResponse>>,
    /// Bytes of all answers.
    bytes: u64,
}

impl Table {
    /// Keeps an answer under a new key. If there are too many answers, or too many bytes, the oldest are forgotten.
    fn keep(&mut self, key: Key, response: &StoredResponse, (max, bytes): (usize, u64)) {
        let expires = response.time + ANSWER_KEEP_MS;
        let response = Packed::new(response);
        let size = response.size();
        while self.bytes.saturating_add(size) > bytes
            && let Some((_, gone)) = self.responses.evict()
        {
            self.bytes = self.bytes.saturating_sub(gone.size());
        }
        let gone = self.responses.insert(key, response, expires, max);
        let gone = gone.map_or(0, |(_, gone)| gone.size());
        self.bytes = self.bytes.saturating_sub(gone).saturating_add(size);
    }

    fn expire(&mut self, now: Millis) {
        let gone = self.responses.expire(now, |_| 0);
        let gone: u64 = gone.iter().map(|(_, response)| response.size()).sum();
        self.bytes = self.bytes.saturating_sub(gone);
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestKind {
    /// About stock, reservations or the cluster.
    Request,
    /// About a topic, such as publishing.
    Topic,
    /// About leases and their outcomes. If such an answer is forgotten early, a repeated request does nothing twice.
    Lease,
}

impl RequestKind {
    /// The kind of a request to a topic.
    #[must_use]
    pub const fn of_topic_request(what: &QueueRequestKind) -> Self {
        match what {
            QueueRequestKind::Lease { .. }
            | QueueRequestKind::Ack(_)
            | QueueRequestKind::Nack { .. }
            | QueueRequestKind::Extend { .. } => Self::Lease,
            _ => Self::Topic,
        }
    }
}

impl StoredResponses {
    /// The first answer under a key, whatever the kind of request.
    #[must_use]
    pub fn get(&self, key: &Key) -> Option<StoredResponse> {
        let Self { requests, topics, leases } = self;
        [requests, topics, leases]
            .into_iter()
            .find_map(|table| table.responses.get(key))
            .map(Packed::get)
    }

    /// Keeps an answer for a day, or until there are too many of its kind.
    pub fn keep(&mut self, kind: RequestKind, key: Key, response: &StoredResponse) {
        let (table, max) = match kind {
            RequestKind::Request => (&mut self.requests, ANSWERS_MAX),
            RequestKind::Topic => (&mut self.topics, TOPIC_ANSWERS_MAX),
            RequestKind::Lease => (&mut self.leases, TOPIC_ANSWERS_MAX),
        };
        table.keep(key, response, (max, ANSWER_BYTES_MAX));
    }

    /// Counts the bytes of all answers again.
    pub fn recount_bytes(&mut self) {
        for table in [&mut self.requests, &mut self.topics, &mut self.leases] {
            table.bytes = table.responses.entries().iter().map(|(_, kept)| kept.size()).sum();
        }
    }

    /// Forgets old answers, a bounded number.
    pub fn expire(&mut self, now: Millis) {
        for table in [&mut self.requests, &mut self.topics, &mut self.leases] {
            table.expire(now);
        }
    }

    /// Answers that were forgotten early, and whose requests would be carried out again.
    #[must_use]
    pub const fn evicted(&self) -> u64 {
        self.requests.responses.evicted() + self.topics.responses.evicted()
    }

    /// The use of the tables whose forgotten answers have an effect.
    #[must_use]
    pub const fn tables(&self, effect: &'static str) -> [TableUse; 2] {
        [
            TableUse::of("idempotency_keys", &self.requests.responses, ANSWERS_MAX, effect),
            TableUse::of(
                "topic_idempotency_keys",
                &self.topics.responses,
                TOPIC_ANSWERS_MAX,
                effect,
            ),
        ]
    }

    /// The use of the other limits on answers.
    #[must_use]
    pub fn limits(&self) -> [LimitUse; 4] {
        let Self { requests, topics, leases } = self;
        [
            LimitUse::new("answer_bytes", requests.bytes, ANSWER_BYTES_MAX),
            LimitUse::new("topic_answer_bytes", topics.bytes, ANSWER_BYTES_MAX),
            LimitUse::new("lease_answer_bytes", leases.bytes, ANSWER_BYTES_MAX),
            LimitUse::new("lease_answers", leases.responses.entries().len(), TOPIC_ANSWERS_MAX),
        ]
    }

    /// Passes every part to a visitor.
    pub fn visit(&self, visitor: &mut impl Visitor) {
        let Self { requests, topics, leases } = self;
        for (name, table) in
            [("answers", requests), ("topic_answers", topics), ("lease_answers", leases)]
        {
            for (n, writes, entries) in table.responses.entries().buckets() {
                visitor.bucket(name, n, writes, &entries);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_answers_make_room_for_themselves() {
        // Half a million answers about a thousand messages each would need more memory than most nodes have.
        let key = |n: u64| {
            let mut key = Key::default();
            key[..8].copy_from_slice(&n.to_be_bytes());
            key
        };
        let mut table = Table::default();
        let keep = |table: &mut Table, n: u64, length: usize| {
            let reply = Reply::Rejected("x".repeat(length));
            table.keep(key(n), &StoredResponse { body: key(n), reply, time: n }, (20, 1_000));
            let sizes = table.responses.entries().iter().map(|(_, response)| response.size());
            assert_eq!(table.bytes, sizes.sum::<u64>());
            assert!(table.bytes <= 1_000 && table.responses.get(&key(n)).is_some());
        };
        (0..30).for_each(|n| keep(&mut table, n, 5));
        assert_eq!((table.responses.entries().len(), table.responses.evicted()), (20, 10));
        keep(&mut table, 30, 700);
        let left = table.responses.entries().len();
        assert!((2..20).contains(&left), "{left} are left");
        assert!(table.responses.get(&key(29)).is_some(), "the newest stay");
        table.expire(2 * ANSWER_KEEP_MS);
        assert_eq!((table.bytes, table.responses.entries().len()), (0, 0));
    }
}
