//! Leases under an `Idempotency-Key`: a repeated request gets the same leases.
//!
//! An answer is kept for a day, and may be about a thousand messages. Messages that are leased together are mostly
//! neighbours, so only runs of their numbers are kept, and the rest is looked up again. An answer ends before it needs
//! too many runs; that is allowed, because `max` is only an upper limit.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::ask::{AnswerV1, LeaseIdV1, LeasedV1, RefusedV1};
use super::{MessageIdV1, TopicV1};
use crate::answers::{AnswerV1 as Known, OfV1};
use crate::limits::GRANTED_RUNS_MAX;
use crate::machine::{StateV1, WorkV1};
use crate::reply::{AnsweredV1, ReplyV1};
use crate::{Key, Millis};

/// The leases of one request. Their token is the log index of the answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GrantedV1 {
    /// Number of the topic. A new topic of the same name has other messages.
    topic: u32,
    /// Number of the group.
    group: u32,
    until: Millis,
    runs: Vec<RunV1>,
}

/// Neighbouring messages with the same number of attempts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct RunV1 {
    first: MessageIdV1,
    count: u32,
    attempts: u32,
}

/// Counts the runs of leased messages.
#[derive(Default)]
pub(super) struct RunsV1(Vec<RunV1>);

impl RunsV1 {
    /// Returns true if one more message fits.
    pub(super) fn fits(&self, id: MessageIdV1, attempts: u32) -> bool {
        self.0.len() < GRANTED_RUNS_MAX
            || self.0.last().is_some_and(|run| run.goes_on(id, attempts))
    }

    pub(super) fn push(&mut self, id: MessageIdV1, attempts: u32) {
        match self.0.last_mut() {
            Some(run) if run.goes_on(id, attempts) => run.count += 1,
            _ => self.0.push(RunV1 { first: id, count: 1, attempts }),
        }
    }
}

impl RunV1 {
    fn goes_on(&self, id: MessageIdV1, attempts: u32) -> bool {
        self.first.0 + u64::from(self.count) == id.0 && self.attempts == attempts
    }
}

impl StateV1 {
    /// Leases messages, once per idempotency key. An answer without leases is not kept: nothing was done, so a retry
    /// may lease messages.
    pub(super) fn lease_once(
        &mut self,
        work: &mut WorkV1,
        (key, body): (Key, Key),
        name: &str,
        (group, max, lease_ms): (&str, u32, Millis),
    ) -> AnswerV1 {
        if let Some(known) = self.data.answers.get(&key) {
            return match &known.reply {
                ReplyV1::Answered { index, answer: AnsweredV1::Granted(granted) }
                    if known.body == body =>
                {
                    let topic = self.data.queue.topic(name);
                    AnswerV1::Leased(
                        topic.map_or_else(Vec::new, |topic| granted.again(topic, *index)),
                    )
                }
                _ => AnswerV1::Refused(RefusedV1::KeyReused),
            };
        }
        let desk = self.desk(work, name).ok_or(RefusedV1::UnknownTopic);
        let leased = match desk.and_then(|mut desk| desk.lease(group, max, lease_ms, true)) {
            Ok(leased) => leased,
            Err(refused) => return AnswerV1::Refused(refused),
        };
        if let Some(topic) = self.data.queue.topic(name)
            && let Some(granted) = GrantedV1::of(topic, &leased)
        {
            let (index, time) = (work.stamp.index, work.stamp.now);
            let reply = ReplyV1::Answered { index, answer: AnsweredV1::Granted(granted) };
            self.data.answers.keep(OfV1::Lease, key, &Known { body, reply, time });
        }
        AnswerV1::Leased(leased)
    }
}

impl GrantedV1 {
    fn of(topic: &TopicV1, leased: &[LeasedV1]) -> Option<Self> {
        let first = leased.first()?;
        let mut runs = RunsV1::default();
        for of in leased {
            runs.push(of.lease.message, of.attempts);
        }
        let (topic, group, until) = (topic.number, first.lease.group, first.until);
        Some(Self { topic, group, until, runs: runs.0 })
    }

    /// Returns the same leases. Messages that are gone since then are left out, because their bodies are gone too.
    fn again(&self, topic: &TopicV1, token: u64) -> Vec<LeasedV1> {
        let runs = self.runs.iter().filter(|_| topic.number == self.topic);
        let messages = runs.flat_map(|run| {
            (0..u64::from(run.count)).map(|n| (MessageIdV1(run.first.0 + n), run.attempts))
        });
        let leased = messages.filter_map(|(id, attempts)| {
            let message = *topic.message(id)?;
            let lease = LeaseIdV1 { group: self.group, message: id, token };
            Some(LeasedV1 { lease, attempts, until: self.until, message })
        });
        leased.collect()
    }
}
