//! The log of a shop's webhooks, and its counters.

use std::collections::VecDeque;

use serde::Serialize;

use crate::{
    clock::Millis,
    history::{Attempt, WebhookProgress},
};

#[derive(Clone, Debug, Serialize)]
pub struct SentWebhook {
    /// The shop's own id of it. Not every kind sends one.
    pub id: String,
    pub topic: &'static str,
    /// The id of the order or movement in payloads.
    pub reference: String,
    /// The time of the event.
    pub at_ms: Millis,
    pub progress: WebhookProgress,
    /// It is never sent, because of a fault.
    pub dropped: bool,
    /// All requests that were sent, in the order of their answers. The outcome has the answer even if the sender did
    /// not see it.
    pub attempts: Vec<Attempt>,
}

/// Counters. Each webhook counts once, and each request is an attempt.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Stats {
    pub orders: u64,
    pub units_sold: u64,
    pub cancellations: u64,
    /// Reductions of orders.
    pub reductions: u64,
    /// Lines that were added to orders, and units that were taken out.
    pub edits: u64,
    pub shipments: u64,
    /// Receipts, transfers and scraps.
    pub moves: u64,
    pub webhooks: u64,
    pub webhooks_pending: u64,
    /// Webhooks that are never sent, because of a fault.
    pub dropped: u64,
    /// Webhooks that were not queued because there was no subscription.
    pub unsubscribed: u64,
    /// Webhooks that were not queued because the same one was already waiting.
    pub coalesced: u64,
    /// Requests, with duplicates and retries, without handshakes.
    pub attempts: u64,
    pub retries: u64,
    pub duplicates: u64,
    /// Answers that were lost because of a fault.
    pub answers_lost: u64,
    pub acknowledged: u64,
    pub given_up: u64,
    pub handshakes: u64,
    pub handshakes_failed: u64,
    /// Calls of the API with valid credentials.
    pub calls: u64,
    pub unauthorized: u64,
    /// Calls that the rate limit refused.
    pub throttled: u64,
    /// Calls that set quantities.
    pub pushes: u64,
    /// Quantities that they set.
    pub rows: u64,
    /// Quantities that they did not set, with any status.
    pub rows_refused: u64,
    /// Calls refused because a quantity that they compared had changed (Shopify).
    pub stale: u64,
    /// Calls answered from an idempotency key seen before (Shopify).
    pub replayed: u64,
    /// Feeds that it received (Amazon).
    pub feeds: u64,
    /// Calls that read quantities.
    pub reads: u64,
    /// Calls with a fault.
    pub call_faults: u64,
    /// Cancellations, refunds and shipments that random customers will still request.
    pub changes_due: u64,
}

/// The newest webhooks.
pub(super) struct WebhookLog {
    max: usize,
    /// The number of the oldest one.
    first: u64,
    deliveries: VecDeque<SentWebhook>,
}

impl WebhookLog {
    pub(super) fn new(max: usize) -> Self {
        Self { max, first: 0, deliveries: VecDeque::new() }
    }

    /// Adds a webhook and returns its number.
    pub(super) fn push(&mut self, delivery: SentWebhook) -> u64 {
        if self.deliveries.len() >= self.max {
            self.deliveries.pop_front();
            self.first += 1;
        }
        self.deliveries.push_back(delivery);
        self.first + u64::try_from(self.deliveries.len()).unwrap_or(u64::MAX) - 1
    }

    pub(super) fn get_mut(&mut self, number: u64) -> Option<&mut SentWebhook> {
        let place = usize::try_from(number.checked_sub(self.first)?).ok()?;
        self.deliveries.get_mut(place)
    }

    pub(super) fn all(&self) -> Vec<SentWebhook> {
        self.deliveries.iter().cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// If numbers changed when the oldest webhook is dropped, an answer would be recorded with another webhook.
    #[test]
    fn numbers_stay_when_the_oldest_are_forgotten() {
        let delivery = |reference: &str| SentWebhook {
            id: String::new(),
            topic: "order.created",
            reference: reference.to_owned(),
            at_ms: 0,
            progress: WebhookProgress::Pending,
            dropped: false,
            attempts: Vec::new(),
        };
        let mut log = WebhookLog::new(2);
        let numbers = ["a", "b", "c"].map(|name| log.push(delivery(name)));
        assert_eq!(numbers, [0, 1, 2]);
        let mut names = numbers.map(|n| log.get_mut(n).map(|found| found.reference.clone()));
        assert_eq!(names.each_mut().map(Option::take), [None, Some("b".into()), Some("c".into())]);
    }
}
