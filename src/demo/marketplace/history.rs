//! The records of a simulated shop, for the checker of a test.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use serde::Serialize;

use crate::clock::Millis;

/// A call that arrived, with any result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Arrival {
    pub at: Instant,
    /// The epoch in the header `stockraft-epoch`, if the call has it.
    pub epoch: Option<u64>,
}

/// The state of a webhook.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum WebhookProgress {
    /// More attempts will follow.
    Pending,
    /// An attempt was answered with 2xx.
    Acknowledged,
    /// All attempts failed.
    GivenUp,
}

/// One request of a webhook.
#[derive(Clone, Debug, Serialize)]
pub struct Attempt {
    /// The start time.
    pub at_ms: Millis,
    /// The URL.
    pub target: String,
    /// The number of the retry; 0 for the first attempt.
    pub retry: u32,
    /// True for the second of two requests that were sent at once.
    pub duplicate: bool,
    pub took: Duration,
    pub outcome: RequestOutcome,
}

/// The result of one request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum RequestOutcome {
    /// There was an answer with any status.
    Answered {
        status: u16,
        /// The first bytes of the body.
        body: String,
    },
    /// No answer within the time limit.
    TimedOut,
    /// There was no connection, or it was closed early.
    Failed(String),
}

impl RequestOutcome {
    /// True for any 2xx. A redirect is a failure.
    #[must_use]
    pub fn is_success(&self) -> bool {
        matches!(self, Self::Answered { status: 200..=299, .. })
    }
}

/// One quantity that the shop received.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ReceivedPush {
    /// When the call arrived.
    pub at_ms: Millis,
    pub sku: String,
    /// The quantity that the shop showed before.
    pub from: i64,
    /// The quantity in the call.
    pub to: i64,
    /// True if the shop applied it.
    pub applied: bool,
}

/// The expected numbers of a correct ledger for one SKU or one order line of this shop.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Expected {
    /// Sold units, without those that were cancelled before they were shipped. Shipped units are included.
    pub committed: i64,
    /// Units that were shipped, sent back and put on the shelf.
    pub returned: i64,
    /// Units that were shipped or written off.
    pub fulfilled: i64,
}

impl Expected {
    /// Units that customers still wait for.
    #[must_use]
    pub const fn open(&self) -> i64 {
        self.committed - self.fulfilled
    }

    /// The change of on hand.
    #[must_use]
    pub const fn on_hand(&self) -> i64 {
        self.returned - self.fulfilled
    }
}

/// By order line: `{order}/{line}`, in the spelling of the channel's payloads.
pub type ExpectedByLine = BTreeMap<String, Expected>;
