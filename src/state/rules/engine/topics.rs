//! Connects the [queue] to the engine: idempotency keys, and message bodies as [`Effects`](crate::Effects).

use alloc::vec::Vec;

use records::machine::answers::{RequestKind, StoredResponse};

use crate::command::reply::{BodyToKeep, RequestOutcome, StoredContent};
use crate::engine::{Engine, Work};
use crate::queue::QueueWork;
use crate::queue::repeat::GrantedLeases;
use crate::queue::request::{
    Publish, QueueRejection, QueueRequest, QueueRequestKind, QueueResponse,
};
use crate::{Key, Millis, Reply};

impl Engine {
    pub(crate) fn topics<'a>(&'a mut self, work: &'a mut Work) -> QueueWork<'a> {
        let Work { effects: bodies, scans_left, stamp, .. } = work;
        let (queue, lists) = (self.data.queue_mut(), &mut self.lists);
        QueueWork { queue, lists, bodies, scans_left, stamp: *stamp }
    }

    /// Publishes a message of a delivery or of the state itself, in the same step.
    pub(crate) fn offer(
        &mut self,
        work: &mut Work,
        topic: &str,
        message: &Publish,
        content: StoredContent,
    ) {
        let body = work.effects.next_body(&content);
        if self.topics(work).offer(topic, message, body) {
            work.effects.bodies.push(BodyToKeep { n: body.n, kept: content });
        }
    }

    /// Answers requests that were committed together, one after the other.
    pub fn handle_queue_request(&mut self, work: &mut Work, requests: Vec<QueueRequest>) -> Reply {
        let responses = requests.into_iter().map(|request| {
            let QueueRequest { idempotency, topic, what } = request;
            if let (Some(once), QueueRequestKind::Lease { group, max, lease_ms }) =
                (idempotency, &what)
            {
                return self.lease_once(work, once, &topic, (group, *max, *lease_ms));
            }
            let reply = self.once(
                work,
                RequestKind::of_topic_request(&what),
                idempotency,
                |state, work| {
                    let response = state
                        .topics(work)
                        .handle_request(&topic, what)
                        .unwrap_or_else(QueueResponse::Refused);
                    RequestOutcome::Queue(response)
                },
            );
            match reply {
                Reply::Answered { answer: RequestOutcome::Queue(response), .. } => response,
                _ => QueueResponse::Refused(QueueRejection::KeyReused),
            }
        });
        Reply::Queue(responses.collect())
    }

    /// Leases messages, once per idempotency key. An answer without leases is not kept: nothing was done, so a retry
    /// may lease messages.
    fn lease_once(
        &mut self,
        work: &mut Work,
        (key, body): (Key, Key),
        name: &str,
        (group, max, lease_ms): (&str, u32, Millis),
    ) -> QueueResponse {
        if let Some(response) = self.data.responses.get(&key) {
            return match &response.reply {
                Reply::Answered { index, answer: RequestOutcome::Granted(granted) }
                    if response.body == body =>
                {
                    let topic = self.data.queue.topic(name);
                    QueueResponse::Leased(
                        topic.map_or_else(Vec::new, |topic| granted.repeat(topic, *index)),
                    )
                }
                _ => QueueResponse::Refused(QueueRejection::KeyReused),
            };
        }
        let leased = match self.topics(work).lease_repeatably(name, group, max, lease_ms) {
            Ok(leased) => leased,
            Err(refused) => return QueueResponse::Refused(refused),
        };
        if let Some(topic) = self.data.queue.topic(name)
            && let Some(granted) = GrantedLeases::of(topic, &leased)
        {
            let (index, time) = (work.stamp.index, work.stamp.now);
            let reply = Reply::Answered { index, answer: RequestOutcome::Granted(granted) };
            self.data.responses_mut().keep(
                RequestKind::Lease,
                key,
                &StoredResponse { body, reply, time },
            );
        }
        QueueResponse::Leased(leased)
    }
}
