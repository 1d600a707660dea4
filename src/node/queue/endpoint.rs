//! Pushes a group's messages to an HTTP endpoint, signed as Standard Webhooks define.
//!
//! A message is leased, posted, and acknowledged once the endpoint has answered 2xx. Any other answer, or none, puts it
//! back until the topic's backoff is over, or until `Retry-After`. So each message arrives at least once, and always
//! under the same `webhook-id`, by which the endpoint recognises a repetition.

use std::sync::Arc;
use std::time::Duration;

use cluster::{Clock, Role};
use futures::future::join_all;
use hyper::StatusCode;
use state::State;
use state::queue::request::{LeaseId, Leased, QueueRequest, QueueRequestKind, QueueResponse};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::metrics::NodeMetrics;
use crate::push::home::home;
use crate::queue::client::TopicsClient;
use crate::queue::notice::body_of;
use crate::replica::cluster_view::{ClusterMember, ClusterView};
use crate::replica::history;
use config::EndpointConfig;
use connectors::api::{ApiCall, ChannelApi};
use runtime::Backoff;
use runtime::http::retry_after_within_ms;

/// How often this node checks for messages while nothing is applied.
const IDLE: Duration = Duration::from_secs(1);
/// How long it waits after a change, to handle further ones together.
const DEBOUNCE: Duration = Duration::from_millis(20);
/// How long this node may take to apply a committed entry.
const APPLY_TIMEOUT: Duration = Duration::from_secs(5);
/// How much longer a lease is than a post: time to read bodies, and to commit the outcome.
const LEASE_SLACK_MS: u64 = 30_000;
/// Failures in a row after which posts pause.
const FAILURES_MAX: u32 = 5;
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(300));
/// Longest delay that an answer can ask for.
const DELAY_MS_MAX: u32 = 24 * 60 * 60 * 1000;
/// Most bytes of an answer. Its body is not used.
const RESPONSE_BYTES_MAX: usize = 64 << 10;

/// Pushes to one endpoint.
pub struct Endpoint {
    /// The endpoint's address and signing keys.
    pub config: EndpointConfig,
    pub node: u64,
    /// The cluster, where messages are leased, and this node's history with their bodies.
    pub cluster: ClusterMember,
    /// Sends requests to the topics.
    pub topics: TopicsClient,
    /// This node's clock.
    pub clock: Clock,
    pub metrics: Arc<NodeMetrics>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum PostOutcome {
    /// The endpoint answered 2xx.
    Taken,
    /// Try again, after the delay if there is one. Holds the reason.
    Failed(Option<u64>, String),
    /// The endpoint answered 410: it wants no more messages.
    Gone,
    /// There is no body to post. The message was finished while the backup was written from which this cluster was
    /// restored.
    Lost,
}

/// Pauses posts to an endpoint after several failures in a row, and then allows one try.
#[derive(Debug, Default)]
struct Breaker {
    /// Failures in a row.
    failures: u32,
    /// No post is made before this time.
    until: Option<Instant>,
}

impl Breaker {
    /// How long to wait before the next try.
    fn pause(&self, now: Instant) -> Duration {
        self.until.map_or(Duration::ZERO, |until| until.saturating_duration_since(now))
    }

    /// The most messages that may be tried at once.
    const fn concurrency_max(&self, default: u32) -> u32 {
        if self.failures >= FAILURES_MAX { 1 } else { default }
    }

    fn count(&mut self, taken: bool, now: Instant) {
        if taken {
            *self = Self::default();
            return;
        }
        self.failures = self.failures.saturating_add(1);
        if let Some(beyond) = self.failures.checked_sub(FAILURES_MAX) {
            self.until = Some(now + BACKOFF.delay(beyond));
        }
    }
}

/// Pushes until `stop`, while this node is the endpoint's home, or until the endpoint wants no more.
pub async fn run(endpoint: Endpoint, stop: CancellationToken) {
    let pushed = endpoint.push();
    tokio::pin!(pushed);
    tokio::select! {
        () = stop.cancelled() => {}
        () = &mut pushed => {}
    }
}

/// Posts a test message, which is in no topic. Returns the reason unless the endpoint responds with 2xx.
pub async fn send_test(config: &EndpointConfig, id: &str, now_ms: u64) -> Result<(), String> {
    let body = serde_json::json!({ "type": "test", "topic": config.topic }).to_string();
    let call = signed_post(config, id, body.into_bytes(), now_ms);
    let api = client(config)?;
    let status = api.send(call).await.map_err(|error| error.to_string())?.status;
    if status.is_success() { Ok(()) } else { Err(format!("it responds with {status}")) }
}

fn client(config: &EndpointConfig) -> Result<ChannelApi, String> {
    Ok(ChannelApi::new(&config.url)?.bounded(RESPONSE_BYTES_MAX).lasting(config.timeout.duration()))
}

fn signed_post(config: &EndpointConfig, id: &str, body: Vec<u8>, now_ms: u64) -> ApiCall {
    ApiCall::post("").body("application/json", body).signed(config.key().as_slice(), id, now_ms)
}

impl Endpoint {
    async fn push(&self) {
        let name = &self.config.name;
        let api = match client(&self.config) {
            Ok(api) => api,
            Err(reason) => {
                return tracing::error!(endpoint = name, why = reason, "nothing is pushed to it");
            }
        };
        let mut breaker = Breaker::default();
        let mut changed = self.cluster.watch();
        let key = format!("endpoint.{name}");
        let setting = || self.cluster.read_state(|state| state.data().settings.get(&key).cloned());
        let mut followed = setting();
        loop {
            tokio::time::sleep(breaker.pause(Instant::now())).await;
            let ready = self.is_mine() && self.cluster.read_state(|state| self.is_ready(state));
            if !ready {
                if tokio::time::timeout(IDLE, changed.changed()).await.is_ok() {
                    tokio::time::sleep(DEBOUNCE).await;
                }
                continue;
            }
            let current = setting();
            if current != followed {
                // This task is probably about to be stopped, and a lease would recreate its deleted group.
                followed = current;
                tokio::time::sleep(APPLY_TIMEOUT).await;
                continue;
            }
            let Some(leased) = self.lease(breaker.concurrency_max(self.config.concurrency)).await
            else {
                tokio::time::sleep(IDLE).await;
                continue;
            };
            let outcomes = join_all(leased.iter().map(|leased| self.post(&api, leased))).await;
            for outcome in outcomes.iter().filter(|outcome| **outcome != PostOutcome::Lost) {
                let taken = *outcome == PostOutcome::Taken;
                breaker.count(taken, Instant::now());
                self.metrics.posted(name, taken);
            }
            self.settle(leased.iter().map(|leased| leased.lease).zip(&outcomes).collect()).await;
            if outcomes.contains(&PostOutcome::Gone) {
                let reason =
                    "it answered 410: nothing is sent to it until this server starts again";
                return tracing::error!(endpoint = name, "{reason}");
            }
        }
    }

    /// Returns true if this node is the endpoint's home, or if it leads while the home does not work. Two nodes
    /// that both push do no harm: leases exclude each other.
    fn is_mine(&self) -> bool {
        let status = self.cluster.status();
        let home = home(&status, self.config.home);
        let is_home = |status: &&cluster::MemberStatus| Some(status.member.id) == home;
        let works =
            status.members.iter().find(is_home).is_some_and(cluster::MemberStatus::is_working);
        home == Some(self.node) || (status.role == Role::Leader && !works)
    }

    /// Returns true if a lease would return a message. With one message at a time, the next one waits until the one
    /// before is finished or dead.
    fn is_ready(&self, state: &State) -> bool {
        let queue = &state.data().queue;
        let Some(topic) = queue.topic(&self.config.topic) else { return false };
        let in_order = || match topic.groups.get(self.config.group.as_str()) {
            Some(group) => {
                let [_, leased, retried, _] = state.queue().held(topic, group);
                leased + retried == 0
            }
            None => true,
        };
        state.queue().is_ready(topic, &self.config.group, (self.clock)())
            && (self.config.concurrency > 1 || in_order())
    }

    /// Leases some messages. Returns `None` if there are none, or if the request was not committed.
    async fn lease(&self, max: u32) -> Option<Vec<Leased>> {
        let lease_ms = self.config.timeout.0 + LEASE_SLACK_MS;
        let group = self.config.group.clone();
        let (index, response) =
            self.send_request(QueueRequestKind::Lease { group, max, lease_ms }).await?;
        match response {
            QueueResponse::Leased(leased) if !leased.is_empty() => {
                // The bodies are in this node's history once it has applied the entries that published them.
                tokio::time::timeout(APPLY_TIMEOUT, self.cluster.applied(index)).await.ok()?;
                Some(leased)
            }
            QueueResponse::Refused(reason) => {
                tracing::warn!(endpoint = self.config.name, why = ?reason, "nothing can be leased for it");
                None
            }
            _ => None,
        }
    }

    async fn send_request(&self, what: QueueRequestKind) -> Option<(u64, QueueResponse)> {
        let request = QueueRequest { idempotency: None, topic: self.config.topic.clone(), what };
        self.topics.send_request(request).await.ok()
    }

    async fn post(&self, api: &ChannelApi, leased: &Leased) -> PostOutcome {
        let body = match self.body(leased) {
            Ok(Some(body)) => body,
            Ok(None) => return PostOutcome::Lost,
            Err(error) => return PostOutcome::Failed(None, format!("it cannot be read: {error}")),
        };
        let number = self.cluster.read_state(|state| {
            state.data().queue.topic(&self.config.topic).map_or(0, |topic| topic.number)
        });
        // The log index makes the id unique: a cluster that was restored from a backup assigns some numbers again, and
        // receivers know them.
        let id = format!("msg_{number}_{:x}_{:x}", leased.lease.message.0, leased.message.index);
        match api.send(signed_post(&self.config, &id, body, (self.clock)())).await {
            Err(broken) => PostOutcome::Failed(None, broken.to_string()),
            Ok(response) if response.status.is_success() => PostOutcome::Taken,
            Ok(response) if response.status == StatusCode::GONE => PostOutcome::Gone,
            Ok(response) => {
                let now = (self.clock)();
                let delay = retry_after_within_ms(&response.headers, now, DELAY_MS_MAX);
                PostOutcome::Failed(delay, response.status.to_string())
            }
        }
    }

    fn body(&self, leased: &Leased) -> Result<Option<Vec<u8>>, history::HistoryError> {
        let position = (leased.message.index, leased.message.n);
        let replica = crate::replica::read(&self.cluster.replica);
        let history = replica.history();
        drop(replica);
        let stored = history.bodies().get(position.0, position.1)?;
        Ok(stored.and_then(|stored| body_of(stored, position)))
    }

    /// Commits outcomes. A message whose outcome is not committed before its lease ends is pushed again.
    async fn settle(&self, outcomes: Vec<(LeaseId, &PostOutcome)>) {
        let (mut taken, mut requests) = (Vec::new(), Vec::new());
        for (lease, outcome) in outcomes {
            let (delay_ms, reason) = match outcome {
                PostOutcome::Taken => {
                    taken.push(lease);
                    continue;
                }
                PostOutcome::Failed(delay, reason) => (*delay, reason.clone()),
                PostOutcome::Gone => (None, StatusCode::GONE.to_string()),
                // Waiting would not bring the body back.
                PostOutcome::Lost => (Some(0), "its body is not kept any more".into()),
            };
            tracing::warn!(endpoint = self.config.name, reason, "a message was not taken");
            requests.push(QueueRequestKind::Nack { leases: vec![lease], delay_ms, reason });
        }
        requests.extend((!taken.is_empty()).then_some(QueueRequestKind::Ack(taken)));
        let until = Instant::now() + Duration::from_millis(LEASE_SLACK_MS);
        for what in requests {
            while self.send_request(what.clone()).await.is_none() && Instant::now() < until {
                tokio::time::sleep(IDLE).await;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // An endpoint that is down would be called as fast as its messages arrive, or never again.
    #[test]
    fn an_endpoint_that_fails_is_left_alone_longer_and_longer_and_tried_once() {
        let now = Instant::now();
        let mut breaker = Breaker::default();
        for _ in 1..FAILURES_MAX {
            breaker.count(false, now);
            assert_eq!((breaker.pause(now), breaker.concurrency_max(8)), (Duration::ZERO, 8));
        }
        let mut pauses = Vec::new();
        for _ in 0..12 {
            breaker.count(false, now);
            assert_eq!(breaker.concurrency_max(8), 1);
            pauses.push(breaker.pause(now));
        }
        assert_eq!(pauses.first_chunk(), Some(&[1, 2, 4].map(Duration::from_secs)));
        assert_eq!(pauses.last(), Some(&BACKOFF.max));
        assert_eq!(breaker.pause(now + BACKOFF.max), Duration::ZERO);
        breaker.count(true, now);
        assert_eq!((breaker.pause(now), breaker.concurrency_max(8)), (Duration::ZERO, 8));
    }
}
