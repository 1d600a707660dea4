//! The history of a queue, for the checker of a test.

use std::{sync::Arc, time::Duration};

use crate::clock::Millis;

/// One event of a message. Events are never dropped, so the history grows with every receive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessageEvent {
    pub at_ms: Millis,
    pub message_id: String,
    pub what: MessageEventKind,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MessageEventKind {
    /// A consumer received it.
    Received {
        /// The number of receives, with this one.
        count: u32,
        body: Arc<str>,
    },
    /// The consumer hides it for this time, which is not scaled.
    Hidden(Duration),
    Deleted,
    /// The consumer deleted it, and a copy is left: see [`QueueFaults::twice`](super::QueueFaults::twice).
    DeleteMissed,
    /// The delete was answered with a success, but its handle was not the newest. The message still exists.
    DeleteIgnored,
}

/// Counters, and the number of messages by state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QueueCounts {
    /// Messages that a receive can return.
    pub visible: usize,
    /// Messages received and hidden.
    pub in_flight: usize,
    /// Messages that are not visible yet for the first time.
    pub delayed: usize,
    /// Long polls that are waiting.
    pub polls: usize,
    /// Receives of messages. A message may count several times.
    pub received: u64,
    pub deleted: u64,
    /// Messages that were dropped because of their age.
    pub expired: u64,
    /// Calls with any answer.
    pub calls: u64,
    /// Calls whose signature was refused.
    pub unauthorized: u64,
    /// Calls during an outage or with a fault.
    pub outage_calls: u64,
}

impl QueueCounts {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.visible + self.in_flight + self.delayed == 0
    }
}
