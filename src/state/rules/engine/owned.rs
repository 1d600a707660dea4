//! The tables that `engine` owns, and the changes that other areas may make to them.

use records::machine::answers::{RequestKind, StoredResponse, StoredResponses};
use records::machine::summaries::{Subject, Summaries, Summary};
use records::order::{Order, OrderId};

use crate::engine::ownership::{GuardedData, owns};
use crate::queue::Queue;
use crate::{Key, Millis};

owns! {
    now_mut => now: Millis,
    summaries_mut => summaries: Summaries,
    queue_mut => queue: Queue,
    responses_mut => responses: StoredResponses,
}

impl GuardedData {
    /// Sets the cluster time, and forgets the responses that have expired by then.
    pub(crate) fn advance_time(&mut self, now: Millis) {
        *self.now_mut() = now;
        self.responses_mut().expire(now);
    }

    /// Drops the summary of an older order that had the same id.
    pub(crate) fn release_summary<'a>(
        &mut self,
        order_id: &'a OrderId,
        lines: impl Iterator<Item = &'a str>,
        placed: Millis,
    ) {
        self.summaries_mut().give_way(order_id, lines, placed);
    }

    /// Stores a response under its idempotency key.
    pub(crate) fn keep_response(&mut self, kind: RequestKind, key: Key, response: &StoredResponse) {
        self.responses_mut().keep(kind, key, response);
    }

    /// Drops the summary of a requested movement.
    pub(crate) fn forget_movement_summary(&mut self, key: &Key) {
        self.summaries_mut().entries.remove(&Subject::Requested(key).hash());
    }

    /// Stores the summaries of an order that leaves its table.
    pub(crate) fn put_order_summary(&mut self, order_id: &OrderId, order: &Order, now: Millis) {
        self.summaries_mut().put_order(order_id, order, now);
    }

    /// Stores the summary of a movement whose id leaves its table.
    pub(crate) fn put_summary(&mut self, subject: Subject<'_>, summary: Summary, now: Millis) {
        self.summaries_mut().put(subject, summary, now);
    }
}
