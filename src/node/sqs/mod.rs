//! A consumer of an Amazon SQS queue, which brings Amazon's notifications of orders.
//!
//! A message is deleted only after it was made durable here. Until then SQS keeps it and delivers it again. So every
//! message arrives at least once, and often twice: the receiver recognises it by its own id. SQS delivers the messages
//! of a standard queue in any order.
//!
//! `queue` makes the calls to SQS.

mod queue;

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use connectors::api::{ApiError, Credential};
use queue::{ReceivedMessage, SqsQueue};
use runtime::Backoff;

/// The pause after a failure.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(30));
/// Failed receives in a row, after which a transient error is reported. They span 4 to 8 seconds. The note ends only
/// with the next response, which may take all of [`WAIT`].
const FAILURES_MAX: u32 = 5;
/// Pause after an empty answer that comes at once, because each receive costs money.
const IDLE: Duration = Duration::from_secs(1);
/// How often the deletion of one batch is tried. After that its messages arrive again, and are recognised.
const DELETE_TRIES: u32 = 5;
/// How long SQS waits for messages before it returns none. It allows no more.
const WAIT: Duration = Duration::from_secs(20);
/// How often the same kind of fault is logged.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// The address and credentials of a queue.
#[derive(Clone, Debug)]
pub struct SqsSettings {
    /// The channel, for the log.
    pub channel: String,
    /// `https://sqs.{region}.amazonaws.com/{account}/{name}`.
    pub queue_url: String,
    /// The region that requests are signed for.
    pub region: String,
    /// The access key of a user that may receive and delete messages there and change their visibility.
    pub access_key_id: String,
    pub secret_access_key: Credential,
    /// The token of temporary credentials. When they expire, an operator must set new ones.
    pub session_token: Option<Credential>,
    /// Parallel receives. One handles some hundred messages a second.
    pub receivers: usize,
    /// How long SQS waits for messages before it returns none: whole seconds, 20 at most.
    pub wait: Duration,
    /// How long a received message is hidden from others: whole seconds, 12 h at most. Extended while the work takes
    /// longer than half of it.
    pub visibility: Duration,
}

impl SqsSettings {
    /// Reads the settings from the config.
    #[must_use]
    pub fn of(channel: &str, sqs: &connectors::settings::Sqs) -> Self {
        Self {
            channel: channel.into(),
            queue_url: sqs.queue_url.clone(),
            region: sqs.region.clone(),
            access_key_id: sqs.access_key_id.clone(),
            secret_access_key: (&sqs.secret_access_key).into(),
            session_token: sqs.session_token.as_ref().map(Into::into),
            receivers: sqs.receivers,
            wait: WAIT,
            visibility: sqs.visibility.duration(),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageResult {
    /// It is durable, or need not be, so it is deleted from the queue.
    Durable,
    /// It cannot be made durable now. It stays in the queue, and arrives again when its visibility ends.
    Busy,
}

pub trait MessageHandler: Send + Sync {
    /// Returns false while no message could be made durable.
    fn is_ready(&self) -> bool;

    /// Handles the body of one message. Called for several at once. It may take long: the message stays hidden
    /// meanwhile. A message that can never be parsed must be stored as a dead letter and counts as `Durable` then.
    /// Otherwise it arrives until the queue gives it up.
    fn take(&self, body: &str) -> impl Future<Output = MessageResult> + Send;
}

/// The counters of a consumer. Clones count together.
#[derive(Clone, Default)]
pub struct ConsumerCounts {
    /// Messages received, repetitions included.
    pub received: Counter,
    pub deleted: Counter,
    /// Messages left in the queue because nothing could be made durable.
    pub busy: Counter,
    /// Times that a message was hidden for longer.
    pub extended: Counter,
    /// Messages that are durable and could not be deleted. They arrive again.
    pub undeleted: Counter,
    pub failures: Counter,
    /// Gets the reason why nothing is received, and `None` once that has ended.
    pub note: Option<Arc<dyn Fn(Option<String>) + Send + Sync>>,
}

/// Reads one queue.
pub struct Consumer<T> {
    queue: SqsQueue,
    settings: SqsSettings,
    taker: T,
    counts: ConsumerCounts,
    /// When a fault of credentials, and when another fault, was last logged.
    warned: Mutex<[Option<Instant>; 2]>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum MessageStatus {
    Open,
    Durable,
    Busy,
    Deleted,
}

impl<T: MessageHandler> Consumer<T> {
    /// Creates a consumer that receives nothing yet. The error says what is wrong with the settings.
    pub fn new(settings: SqsSettings, taker: T, counts: ConsumerCounts) -> Result<Self, String> {
        let queue = SqsQueue::new(&settings)?;
        Ok(Self { queue, settings, taker, counts, warned: Mutex::default() })
    }

    /// Receives until `stop`, then finishes the received messages and returns. A receive in progress is cancelled, and
    /// its messages arrive again when their visibility ends.
    pub async fn run(&self, stop: &CancellationToken) {
        let receivers = self.settings.receivers.max(1);
        join_all((0..receivers).map(|_| self.receive(stop))).await;
        self.record(None);
    }

    fn record(&self, error: Option<&ApiError>) {
        if let Some(note) = &self.counts.note {
            note(error.map(ToString::to_string));
        }
    }

    async fn receive(&self, stop: &CancellationToken) {
        let (mut failures, mut failed_receives) = (0, 0);
        loop {
            // A received message is hidden from the nodes that could store it.
            while !self.taker.is_ready() && !stop.is_cancelled() {
                stop.run_until_cancelled(tokio::time::sleep(IDLE)).await;
            }
            let requested_at = Instant::now();
            let received = tokio::select! {
                biased;
                () = stop.cancelled() => return,
                received = self.queue.receive() => received,
            };
            failed_receives =
                if received.is_ok() { 0 } else { FAILURES_MAX.min(failed_receives + 1) };
            let is_lasting = |error: &&ApiError| !error.passes() || failed_receives == FAILURES_MAX;
            self.record(received.as_ref().err().filter(is_lasting));
            let wait = match received {
                Ok(messages) if messages.is_empty() => {
                    failures = 0;
                    IDLE.saturating_sub(requested_at.elapsed())
                }
                Ok(messages) if self.work(&messages).await => {
                    failures = 0;
                    Duration::ZERO
                }
                Ok(_) => {
                    failures += 1;
                    pause(failures)
                }
                Err(error) => {
                    failures += 1;
                    self.failed(&error, "receive");
                    pause(failures).max(Duration::from_millis(error.wait_ms()))
                }
            };
            tokio::select! {
                () = stop.cancelled() => return,
                () = tokio::time::sleep(wait) => {}
            }
        }
    }

    /// Handles messages, all at once, and deletes those that became durable. Returns true if all did.
    async fn work(&self, messages: &[ReceivedMessage]) -> bool {
        self.counts.received.inc_by(count(messages.len()));
        let fates = Mutex::new(vec![MessageStatus::Open; messages.len()]);
        let taking = async {
            let each = messages.iter().enumerate();
            let mut taking: FuturesUnordered<_> = each
                .map(|(at, message)| async move { (at, self.taker.take(&message.body).await) })
                .collect();
            while let Some((at, taken)) = taking.next().await {
                set(
                    &fates,
                    at,
                    if taken == MessageResult::Durable {
                        MessageStatus::Durable
                    } else {
                        MessageStatus::Busy
                    },
                );
            }
        };
        tokio::select! {
            () = taking => {}
            () = self.keep_hidden(messages, &fates) => {}
        }
        self.delete(messages, &fates).await;
        let busy = of_fate(messages, &fates, MessageStatus::Busy).len();
        self.counts.busy.inc_by(count(busy));
        busy == 0
    }

    /// Deletes durable messages and hides the others for longer, each time that half of the visibility is over. Runs
    /// until it is dropped, which does no harm, because repeated calls change nothing.
    async fn keep_hidden(&self, messages: &[ReceivedMessage], fates: &Mutex<Vec<MessageStatus>>) {
        let half = self.settings.visibility / 2;
        let mut next = half;
        loop {
            tokio::time::sleep(next).await;
            let open = of_fate(messages, fates, MessageStatus::Open);
            let outcome = self.queue.hide(&open).await;
            let outcome =
                outcome.inspect_err(|error| self.failed(error, "hide")).unwrap_or_default();
            self.counts.extended.inc_by(count(outcome.done.len()));
            for code in outcome.lost.values() {
                tracing::debug!(
                    channel = self.settings.channel,
                    code,
                    "a message is no longer hidden"
                );
            }
            // Retry a failed call while there is time.
            let all = outcome.done.len() + outcome.lost.len() >= open.len();
            next = if all { half } else { half / 4 };
            self.delete_once(messages, fates).await;
        }
    }

    /// Deletes durable messages, with several tries if needed.
    async fn delete(&self, messages: &[ReceivedMessage], fates: &Mutex<Vec<MessageStatus>>) {
        for tried in 1..=DELETE_TRIES {
            self.delete_once(messages, fates).await;
            if of_fate(messages, fates, MessageStatus::Durable).is_empty() {
                return;
            }
            if tried < DELETE_TRIES {
                tokio::time::sleep(pause(tried)).await;
            }
        }
        self.counts.undeleted.inc_by(count(of_fate(messages, fates, MessageStatus::Durable).len()));
    }

    async fn delete_once(&self, messages: &[ReceivedMessage], fates: &Mutex<Vec<MessageStatus>>) {
        let durable = of_fate(messages, fates, MessageStatus::Durable);
        if durable.is_empty() {
            return;
        }
        let outcome = self.queue.delete(&durable).await;
        let outcome = outcome.inspect_err(|error| self.failed(error, "delete")).unwrap_or_default();
        // Only the messages of this request: a wrong answer must not affect another message.
        for (at, _) in durable {
            if outcome.done.contains(&at) {
                set(fates, at, MessageStatus::Deleted);
                self.counts.deleted.inc();
            } else if let Some(code) = outcome.lost.get(&at) {
                tracing::debug!(
                    channel = self.settings.channel,
                    code,
                    "a message cannot be deleted"
                );
                set(fates, at, MessageStatus::Deleted);
                self.counts.undeleted.inc();
            }
        }
    }

    /// Counts a failure, and logs it unless one of its kind was logged within the minute.
    fn failed(&self, error: &ApiError, call: &str) {
        self.counts.failures.inc();
        let final_one = matches!(error, ApiError::Unauthorised(_) | ApiError::Refused(_));
        let mut warned = self.warned.lock();
        let [denied, other] = &mut *warned;
        if !is_due(if final_one { denied } else { other }, Instant::now()) {
            return;
        }
        let channel = &self.settings.channel;
        if final_one {
            tracing::error!(fault = "sqs_denied", channel, call, %error,
                "the queue refuses us; its messages wait until somebody mends it");
        } else {
            tracing::warn!(channel, call, %error, "the queue cannot be reached");
        }
    }
}

/// Returns true if a fault may be logged again, and records that it was.
fn is_due(last: &mut Option<Instant>, now: Instant) -> bool {
    let due = last.is_none_or(|last| now.duration_since(last) >= LOG_INTERVAL);
    if due {
        *last = Some(now);
    }
    due
}

/// The pause after this many failures. Half of it is random, so that nodes that failed together do not retry together.
fn pause(failures: u32) -> Duration {
    let full_delay = BACKOFF.delay(failures.saturating_sub(1));
    let random = u64::from(getrandom::u32().unwrap_or_default());
    let half = u64::try_from(full_delay.as_millis() / 2).unwrap_or(u64::MAX).max(1);
    Duration::from_millis(half + random % half)
}

fn of_fate<'a>(
    messages: &'a [ReceivedMessage],
    fates: &Mutex<Vec<MessageStatus>>,
    requested: MessageStatus,
) -> Vec<(usize, &'a ReceivedMessage)> {
    let fates = fates.lock();
    let with_fates = messages.iter().enumerate().zip(fates.iter());
    with_fates.filter(|(_, fate)| **fate == requested).map(|(message, _)| message).collect()
}

fn set(fates: &Mutex<Vec<MessageStatus>>, at: usize, fate: MessageStatus) {
    if let Some(status) = fates.lock().get_mut(at) {
        *status = fate;
    }
}

fn count(number: usize) -> u64 {
    u64::try_from(number).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests;
