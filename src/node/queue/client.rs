//! The node's client of the topics. Requests that many workers make at the same time are committed together.
//!
//! A thousand workers that each finish one message must not cause a thousand log entries. So requests that arrive while
//! earlier batches are being committed wait, and then go as one batch.

use std::collections::{HashMap, VecDeque};
use std::fmt::Write as _;
use std::sync::Arc;
use std::time::{Duration, Instant};

use cluster::{ProposeError, codec};
use parking_lot::Mutex;
use state::command::origin::Lane;
use state::limits::SWEPT_AT_ONCE_MAX;
use state::queue::request::{LeaseId, QueueRequest, QueueRequestKind, QueueResponse};
use state::queue::{MessageId, Topic};
use state::{Command, Reply};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::planted::{self, Bug};
use crate::replica::cluster_view::ClusterView;
use runtime::task;

/// Batches that are being committed at once.
const BATCHES: u32 = 4;
/// How long a batch that has room waits for the end of earlier ones. Each commit costs as much as dozens of requests.
const GATHER: Duration = Duration::from_millis(4);
/// Requests in one batch.
const REQUESTS_MAX: usize = 512;
/// Most messages that the requests of one batch concern, and most bytes of their bodies, not counting the last request.
const MESSAGES_MAX: usize = 4_096;
const BYTES_MAX: usize = 1 << 20;
/// Timeout of a commit.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);

/// How often the numbers of published and finished messages are recorded.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(5);
/// Recorded numbers that are kept: those of one minute.
const NOTES: usize = 12;

/// Sends requests to topics. Cheap to clone.
#[derive(Clone)]
pub struct TopicsClient {
    requests: mpsc::Sender<WaitingRequest>,
    notes: Arc<Mutex<Notes>>,
}

/// Messages published and finished by each time, by the topic's number. Oldest first.
type Notes = VecDeque<(Instant, HashMap<u32, (u64, u64)>)>;

/// Why a request has no answer.
#[derive(Clone, Debug, thiserror::Error)]
pub enum NoQueueResponse {
    /// The proposal failed, and the request may or may not have been carried out.
    #[error("{0}")]
    Proposal(Arc<ProposeError>),
    /// The node is stopping.
    #[error("this node is stopping")]
    Stopping,
    /// The state returned an unexpected reply.
    #[error("unexpected reply {0}")]
    Unexpected(String),
}

type QueueResult = Result<(u64, QueueResponse), NoQueueResponse>;

struct WaitingRequest {
    request: QueueRequest,
    responder: oneshot::Sender<QueueResult>,
}

impl TopicsClient {
    /// Starts to send requests to the cluster, until `stop`.
    pub fn start(cluster: impl ClusterView, tasks: &TaskTracker, stop: CancellationToken) -> Self {
        let (requests, waiting) = mpsc::channel(REQUESTS_MAX * 2);
        let notes: Arc<Mutex<Notes>> = Arc::default();
        task::spawn_in(tasks, record(cluster.clone(), Arc::clone(&notes), stop.clone()));
        task::spawn_in(tasks, carry(cluster, waiting, tasks.clone(), stop));
        Self { requests, notes }
    }

    /// Published and finished messages a second of a topic, during the last minute.
    #[must_use]
    pub fn rates(&self, topic: &Topic) -> (f64, f64) {
        let notes = self.notes.lock();
        let Some((then, by_topic)) = notes.front() else { return (0.0, 0.0) };
        let seconds = then.elapsed().as_secs_f64().max(1.0);
        let (published, finished) = by_topic.get(&topic.number).copied().unwrap_or_default();
        let now = totals(topic);
        let since = |now: u64, then: u64| {
            f64::from(u32::try_from(now.saturating_sub(then)).unwrap_or(u32::MAX)) / seconds
        };
        (since(now.0, published), since(now.1, finished))
    }

    /// Sends a request. Returns the answer, and the log index at which it was given.
    pub async fn send_request(&self, request: QueueRequest) -> QueueResult {
        let (responder, receiver) = oneshot::channel();
        let early = if planted::has(Bug::AckIsEarly) { done_already(&request) } else { None };
        let sent = self.requests.send(WaitingRequest { request, responder }).await;
        sent.map_err(|_| NoQueueResponse::Stopping)?;
        if let Some(early) = early {
            return Ok(early);
        }
        receiver.await.unwrap_or(Err(NoQueueResponse::Stopping))
    }
}

/// The answer to an ack if all its leases were valid.
fn done_already(request: &QueueRequest) -> Option<(u64, QueueResponse)> {
    let QueueRequestKind::Ack(leases) = &request.what else { return None };
    let newest = leases.iter().map(|lease| lease.token).max()?;
    Some((newest, QueueResponse::Done(vec![true; leases.len()])))
}

fn totals(topic: &Topic) -> (u64, u64) {
    let finished = topic.groups.values().map(|group| group.finished).sum();
    (topic.urgent.published + topic.normal.published, finished)
}

async fn record(cluster: impl ClusterView, notes: Arc<Mutex<Notes>>, stop: CancellationToken) {
    let mut every = tokio::time::interval(SAMPLE_INTERVAL);
    loop {
        tokio::select! {
            biased;
            () = stop.cancelled() => return,
            _ = every.tick() => {}
        }
        let by_topic = cluster.read_state(|state| {
            let topics = state.data().queue.topics.values();
            topics.map(|topic| (topic.number, totals(topic))).collect()
        });
        let mut notes = notes.lock();
        notes.push_back((Instant::now(), by_topic));
        if notes.len() > NOTES {
            notes.pop_front();
        }
    }
}

async fn carry(
    cluster: impl ClusterView,
    mut waiting: mpsc::Receiver<WaitingRequest>,
    tasks: TaskTracker,
    stop: CancellationToken,
) {
    let permits = Arc::new(Semaphore::new(usize::try_from(BATCHES).unwrap_or(1)));
    loop {
        // Take the permit first, so that all requests that arrive meanwhile join the batch.
        let Ok(permit) = Arc::clone(&permits).acquire_owned().await else { return };
        let first = tokio::select! {
            biased;
            () = stop.cancelled() => return,
            first = waiting.recv() => first,
        };
        let Some(first) = first else { return };
        let mut batch = RequestBatch::default();
        batch.add(first);
        batch.fill(&mut waiting);
        if batch.has_room() {
            drop(tokio::time::timeout(GATHER, permits.acquire_many(BATCHES - 1)).await);
            batch.fill(&mut waiting);
        }
        task::spawn_in(&tasks, propose(cluster.clone(), batch.requests, permit));
    }
}

#[derive(Default)]
struct RequestBatch {
    requests: Vec<WaitingRequest>,
    messages: usize,
    bytes: usize,
}

impl RequestBatch {
    fn add(&mut self, request: WaitingRequest) {
        let (messages, bytes) = size(&request.request.what);
        (self.messages, self.bytes) = (self.messages + messages, self.bytes + bytes);
        self.requests.push(request);
    }

    const fn has_room(&self) -> bool {
        self.requests.len() < REQUESTS_MAX && self.messages < MESSAGES_MAX && self.bytes < BYTES_MAX
    }

    fn fill(&mut self, waiting: &mut mpsc::Receiver<WaitingRequest>) {
        while self.has_room()
            && let Ok(next) = waiting.try_recv()
        {
            self.add(next);
        }
    }
}

/// The messages that a request concerns, and the bytes of their bodies.
fn size(what: &QueueRequestKind) -> (usize, usize) {
    match what {
        QueueRequestKind::Publish(messages) => {
            (messages.len(), messages.iter().map(|message| message.body.len()).sum())
        }
        QueueRequestKind::Lease { max, .. } => (usize::try_from(*max).unwrap_or(usize::MAX), 0),
        QueueRequestKind::Ack(leases)
        | QueueRequestKind::Nack { leases, .. }
        | QueueRequestKind::Extend { leases, .. } => (leases.len(), 0),
        QueueRequestKind::Redrive { messages, .. }
        | QueueRequestKind::Forget { messages, .. }
        | QueueRequestKind::Remove(messages) => (messages.len(), 0),
        // These requests leave further messages to sweep, which cost this much at once.
        QueueRequestKind::Put(_)
        | QueueRequestKind::Begin { .. }
        | QueueRequestKind::Disband(_)
        | QueueRequestKind::Resume(_) => (SWEPT_AT_ONCE_MAX, 0),
        _ => (1, 0),
    }
}

async fn propose(
    cluster: impl ClusterView,
    batch: Vec<WaitingRequest>,
    permit: OwnedSemaphorePermit,
) {
    let (requests, responses): (Vec<QueueRequest>, Vec<_>) =
        batch.into_iter().map(|waiting| (waiting.request, waiting.responder)).unzip();
    let command = codec::encode_sized(&Command::Queue(requests));
    let proposed = cluster.propose_encoded(command, COMMIT_TIMEOUT).await;
    drop(permit);
    let replied = proposed.map_err(|error| NoQueueResponse::Proposal(Arc::new(error)));
    let replied = replied.and_then(|reply| match codec::decode(&reply.bytes) {
        Ok(Reply::Queue(results)) if results.len() == responses.len() => Ok((reply.index, results)),
        other => Err(NoQueueResponse::Unexpected(format!("{other:?}"))),
    });
    match replied {
        // A client that has left does not wait for its answer.
        Ok((index, results)) => {
            for (response, result) in responses.into_iter().zip(results) {
                let _ = response.send(Ok((index, result)));
            }
        }
        Err(error) => {
            for response in responses {
                let _ = response.send(Err(error.clone()));
            }
        }
    }
}

/// A message's id in the API: `u7` is the seventh urgent message, `n7` the seventh normal one.
#[must_use]
pub fn message_id(id: MessageId) -> String {
    let lane = if id.lane() == Lane::Urgent { 'u' } else { 'n' };
    format!("{lane}{}", id.position())
}

/// Parses a message's id.
#[must_use]
pub fn parse_message_id(text: &str) -> Option<MessageId> {
    let (lane, position) = text.split_at_checked(1)?;
    let lane = match lane {
        "u" => Lane::Urgent,
        "n" => Lane::Normal,
        _ => return None,
    };
    let position = position.parse().ok().filter(|position| *position < 1 << 63)?;
    Some(MessageId::new(lane, position))
}

/// A lease's id in the API: topic, group, message and token, so that no lease fits another topic.
#[must_use]
pub fn lease_id(topic: u32, lease: &LeaseId) -> String {
    let mut text = format!("{topic}.{}.{}.", lease.group, message_id(lease.message));
    // Writing to a `String` cannot fail.
    let _ = write!(text, "{}", lease.token);
    text
}

/// Parses a lease's id, if it belongs to this topic.
#[must_use]
pub fn parse_lease_id(topic: u32, text: &str) -> Option<LeaseId> {
    let mut parts = text.split('.');
    let of_topic: u32 = parts.next()?.parse().ok()?;
    let group = parts.next()?.parse().ok()?;
    let message = parse_message_id(parts.next()?)?;
    let token = parts.next()?.parse().ok()?;
    (parts.next().is_none() && of_topic == topic).then_some(LeaseId { group, message, token })
}

#[cfg(test)]
mod tests {
    use super::*;

    // A lease that fits another topic, or another message, would finish a message that nobody worked on.
    #[test]
    fn ids_name_one_thing() {
        for (lane, text) in [(Lane::Urgent, "u7"), (Lane::Normal, "n7")] {
            let message = MessageId::new(lane, 7);
            assert_eq!(message_id(message), text);
            assert_eq!(parse_message_id(text), Some(message));
            let lease = LeaseId { group: 2, message, token: 99 };
            let written = lease_id(3, &lease);
            assert_eq!(parse_lease_id(3, &written), Some(lease));
            assert_eq!(parse_lease_id(4, &written), None);
        }
        for wrong in ["", "7", "x7", "n", "n-1", "n9223372036854775808", "ü7"] {
            assert_eq!(parse_message_id(wrong), None, "{wrong:?}");
        }
        for wrong in ["", "3.2.n7", "3.2.n7.99.1", "3.2.7.99", "a.2.n7.9"] {
            assert_eq!(parse_lease_id(3, wrong), None, "{wrong:?}");
        }
    }
}
