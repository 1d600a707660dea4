//! Shared parts of clients that send rows one by one, or wait for a feed.

use std::time::Duration;

use serde::de::DeserializeOwned;
use tokio::time::{Instant, sleep};
use types::limits::{FEED_KEEP_MS, SECOND_MS};

use super::outcome::{PushError, RowOutcome, TimedResponse};

/// Returns true if an id can be part of a path. Any other would lead to another resource, and no channel has such ids.
#[must_use]
pub fn is_id(id: &str) -> bool {
    !matches!(id, "" | "." | "..")
}

/// The reason for an invalid id.
pub const NO_ID: &str = "the listing's id is none: map the SKU to a listing";

/// The results of rows that are sent one by one, until an error concerns more than one row. `None` is a row that was
/// accepted and may not be shown yet.
#[derive(Debug, Default)]
pub struct OneByOne {
    /// The results of the rows that were sent.
    pub outcomes: Vec<Option<RowOutcome>>,
    /// How long the channel asks us to wait before the next call.
    pub wait: Duration,
}

impl OneByOne {
    /// Records the result of the next row. Returns false if no further rows may be sent. Returns an error if the whole
    /// call failed and nothing was done.
    pub fn record(
        &mut self,
        result: Result<Option<RowOutcome>, PushError>,
    ) -> Result<bool, PushError> {
        let error = match result {
            Ok(outcome) => {
                self.outcomes.push(outcome);
                return Ok(true);
            }
            // The channel could not recognise a repetition, so the row is read and not sent again.
            Err(PushError::Unknown(reason)) => {
                tracing::debug!(why = reason, "a row has no response");
                self.outcomes.push(Some(RowOutcome::Unknown));
                return Ok(false);
            }
            Err(error) => error,
        };
        if self.outcomes.is_empty() {
            return Err(error);
        }
        self.wait = self.wait.max(wait_of(&error));
        Ok(false)
    }

    /// All results. Rows that were not sent are unchanged.
    #[must_use]
    pub fn into_results(self, rows: usize) -> TimedResponse<Vec<RowOutcome>> {
        let sent = self.outcomes.into_iter().map(|outcome| outcome.unwrap_or(RowOutcome::Accepted));
        let mut value: Vec<RowOutcome> = sent.collect();
        value.resize(rows, RowOutcome::Untouched);
        TimedResponse { value, wait: self.wait }
    }
}

/// Fewest rows that are worth a feed, which saves calls but takes minutes.
pub const FEED_ROWS_MIN: usize = 20;

/// How long to wait for the channel's work, and with which pauses.
#[derive(Clone, Copy, Debug)]
pub struct FeedTimeouts {
    pub first: Duration,
    pub max: Duration,
    pub total: Duration,
}

const _: () = assert!(
    FeedTimeouts::FEED.total.as_secs() * SECOND_MS < FEED_KEEP_MS,
    "a feed would be waited for when nobody counts with it any more"
);

impl FeedTimeouts {
    /// The timeouts for a feed. If the feed overwrites a sale, the sold units stay on sale until the feed's end is
    /// noticed.
    pub const FEED: Self = Self {
        first: Duration::from_secs(1),
        max: Duration::from_secs(10),
        total: Duration::from_secs(1_200),
    };

    /// Starts to wait.
    #[must_use]
    pub fn begin(self) -> Pauses {
        Pauses { next: self.first, max: self.max, ends: Instant::now() + self.total }
    }

    /// Requests the status of a feed until it is final; `None` if the time is over before. `request` returns `None` if the
    /// channel does not find the feed, which may happen to a new one.
    pub(crate) async fn final_status<S, F>(
        self,
        feed: &str,
        request: impl Fn() -> F,
        is_final: fn(&S) -> bool,
    ) -> Option<S>
    where
        F: Future<Output = Result<Option<TimedResponse<S>>, PushError>>,
    {
        let (mut pauses, mut wait) = (self.begin(), Duration::ZERO);
        while pauses.pause(wait).await {
            match request().await {
                Ok(Some(status)) if is_final(&status.value) => return Some(status.value),
                Ok(Some(status)) => wait = status.wait,
                Ok(None) => {}
                Err(error) => {
                    wait = wait_of(&error);
                    tracing::debug!(feed, %error, "a feed is asked for again");
                }
            }
        }
        None
    }
}

/// Pauses that grow, until the total time is over.
pub struct Pauses {
    next: Duration,
    max: Duration,
    ends: Instant,
}

impl Pauses {
    /// Waits for the next pause, at least `min`. Returns false once the total time is over.
    pub async fn pause(&mut self, min: Duration) -> bool {
        let left = self.ends.saturating_duration_since(Instant::now());
        sleep(self.next.max(min).min(left)).await;
        self.next = (self.next * 3 / 2).min(self.max);
        !left.is_zero()
    }
}

/// Parses an answer. If it cannot be parsed, it is unknown what was done.
pub fn read<T: DeserializeOwned>(body: &[u8]) -> Result<T, PushError> {
    let unreadable = |error| PushError::Unknown(format!("the response cannot be read: {error}"));
    parsing::json::read(body).map_err(unreadable)
}

/// How long to wait after a failed reading.
#[must_use]
pub fn wait_of(error: &PushError) -> Duration {
    match error {
        PushError::Limited { wait_ms } | PushError::Unavailable { wait_ms } => {
            Duration::from_millis(*wait_ms)
        }
        _ => Duration::ZERO,
    }
}
