//! Leases under an `Idempotency-Key`: a repeated request gets the same leases.
//!
//! An answer is kept for a day, and may be about a thousand messages. Messages that are leased together are mostly
//! neighbours, so only runs of their numbers are kept, and the rest is looked up again. If an answer would need too
//! many runs, fewer messages are leased: `max` is only an upper limit.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::Millis;
use types::limits::GRANTED_RUNS_MAX;

use super::request::{LeaseId, Leased};
use super::{MessageId, Topic};

/// The leases of one request. Their token is the log index of the answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GrantedLeases {
    /// Number of the topic. A new topic of the same name has other messages.
    topic: u32,
    /// Number of the group.
    group: u32,
    /// When the leases expire.
    until: Millis,
    runs: Vec<Run>,
}

/// Neighbouring messages with the same number of attempts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Run {
    first: MessageId,
    count: u32,
    /// Leases so far, for each of the messages.
    attempts: u32,
}

/// Counts the runs of leased messages.
#[derive(Default)]
pub(super) struct Runs(Vec<Run>);

impl Runs {
    /// Returns true if one more message fits.
    pub(super) fn fits(&self, id: MessageId, attempts: u32) -> bool {
        self.0.len() < GRANTED_RUNS_MAX
            || self.0.last().is_some_and(|run| run.goes_on(id, attempts))
    }

    pub(super) fn push(&mut self, id: MessageId, attempts: u32) {
        match self.0.last_mut() {
            Some(run) if run.goes_on(id, attempts) => run.count += 1,
            _ => self.0.push(Run { first: id, count: 1, attempts }),
        }
    }
}

impl Run {
    fn goes_on(&self, id: MessageId, attempts: u32) -> bool {
        self.first.0 + u64::from(self.count) == id.0 && self.attempts == attempts
    }
}

impl GrantedLeases {
    /// Returns `None` if nothing was leased.
    #[must_use]
    pub fn of(topic: &Topic, leased: &[Leased]) -> Option<Self> {
        let first = leased.first()?;
        let mut runs = Runs::default();
        for leased in leased {
            runs.push(leased.lease.message, leased.attempts);
        }
        let (topic, group, until) = (topic.number, first.lease.group, first.until);
        Some(Self { topic, group, until, runs: runs.0 })
    }

    /// Returns the same leases. Messages that are gone since then are left out, because their bodies are gone too.
    #[must_use]
    pub fn repeat(&self, topic: &Topic, token: u64) -> Vec<Leased> {
        if topic.number != self.topic {
            return Vec::new();
        }
        let runs = self.runs.iter();
        let messages = runs.flat_map(|run| {
            (0..u64::from(run.count)).map(|n| (MessageId(run.first.0 + n), run.attempts))
        });
        let leased = messages.filter_map(|(id, attempts)| {
            let message = *topic.message(id)?;
            let lease = LeaseId { group: self.group, message: id, token };
            Some(Leased { lease, attempts, until: self.until, message })
        });
        leased.collect()
    }
}
