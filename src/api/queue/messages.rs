//! Messages: publish, lease, ack, nack and extend.

use std::time::{Duration, Instant};

use axum::Extension;
use axum::extract::State;
use axum::http::HeaderMap;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_json::value::RawValue;
use state::Key;
use state::command::origin::Lane;
use state::limits::{LEASE_MESSAGES_MAX, MESSAGE_BYTES_MAX};
use state::queue::request::{
    LeaseId, Leased, Publish, Published, QueueRejection, QueueRequest, QueueRequestKind,
    QueueResponse,
};
use utoipa::ToSchema;

use connectors::key;
use context::http::extract::{Json, Path, RequestBody};
use context::http::propose;
use context::{AdminApi, Problem};
use node::queue::client::{lease_id, message_id, parse_lease_id};
use runtime::clock::{now_ms, parse_rfc3339, rfc3339};
use runtime::http::Caller;
use schema::OpenEnum;
use schema::queue::{LeaseOutcome, MessagePriority, PublishOutcome};

/// The group of workers that name none.
pub(crate) const GROUP: &str = "default";
/// Longest time in seconds that a request may wait for messages.
const WAIT_S_MAX: u64 = 300;
/// Shortest pause between two checks of a waiting request.
const CHECK_INTERVAL_MIN: Duration = Duration::from_millis(20);
/// Longest pause between two checks: a rate limit may allow more although nothing changed.
const CHECK_INTERVAL_MAX: Duration = Duration::from_millis(250);

/// Messages to publish, all or none.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct PublishRequest {
    messages: Vec<NewMessage>,
}

/// A message to publish.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewMessage {
    /// Any JSON, up to 256 KiB.
    #[schema(value_type = Value)]
    body: Box<RawValue>,
    /// Messages with the same key are worked on in order.
    key: Option<String>,
    /// `urgent` or `normal` (the default). Up to eight urgent messages are leased before a normal one.
    #[schema(value_type = Option<String>)]
    priority: Option<OpenEnum<MessagePriority>>,
    /// Seconds until the message can be leased.
    delay_s: Option<f64>,
    /// The time from which the message can be leased, instead of a delay.
    at: Option<String>,
    /// A second message with the same id is ignored, for the topic's `dedup_s`.
    dedup_id: Option<String>,
}

/// The result for each message, in the order of the request.
#[derive(Serialize, ToSchema)]
pub(crate) struct Outcomes {
    results: Vec<PublishResult>,
    /// Log index of the request. A group can start there.
    index: u64,
}

/// The result for one message.
#[derive(Serialize, ToSchema)]
pub(crate) struct PublishResult {
    /// Its id in the topic; null while it is delayed.
    id: Option<String>,
    /// `published`, `duplicate` or `delayed`.
    #[schema(value_type = String)]
    outcome: OpenEnum<PublishOutcome>,
}

/// Publishes messages. The first ones create the topic, with default settings.
#[utoipa::path(post, path = "/v1/topics/{topic}/messages", operation_id = "publish",
    tag = "queue", params(("topic" = String, Path),
        ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    request_body = PublishRequest,
    responses((status = 200, body = Outcomes), (status = 409, body = Problem),
        (status = 422, body = Problem)))]
pub(crate) async fn publish(
    State(admin): State<AdminApi>,
    Path(topic): Path<String>,
    headers: HeaderMap,
    body: RequestBody,
) -> Result<Json<Outcomes>, Problem> {
    let PublishRequest { messages } = body.json_with_raw()?;
    let now = now_ms();
    let checked = messages.into_iter().enumerate().map(|(n, message)| {
        message.check(&topic, now).map_err(|problem| problem.at(&format!("messages[{n}]")))
    });
    let what = QueueRequestKind::Publish(checked.collect::<Result<_, _>>()?);
    let (index, response) =
        send_topic_request(&admin, &topic, propose::idempotency(&headers, &body.0)?, what).await?;
    let QueueResponse::Published(published) = response else { return Err(unexpected(&response)) };
    let results = published.into_iter().map(|published| match published {
        Published::New(id) => {
            PublishResult { id: Some(message_id(id)), outcome: PublishOutcome::Published.into() }
        }
        Published::Duplicate(id) => {
            PublishResult { id: Some(message_id(id)), outcome: PublishOutcome::Duplicate.into() }
        }
        Published::Delayed(_) => {
            PublishResult { id: None, outcome: PublishOutcome::Delayed.into() }
        }
    });
    Ok(Json(Outcomes { results: results.collect(), index }))
}

impl NewMessage {
    pub(crate) fn check(self, topic: &str, now: u64) -> Result<Publish, Problem> {
        let lane = match &self.priority {
            None | Some(OpenEnum::Known(MessagePriority::Normal)) => Lane::Normal,
            Some(OpenEnum::Known(MessagePriority::Urgent)) => Lane::Urgent,
            Some(OpenEnum::Unknown(other)) => {
                return Err(Problem::invalid_field(
                    "priority",
                    format!("{other:?} is neither urgent nor normal"),
                ));
            }
        };
        let delay_ms = match (self.delay_s, self.at) {
            (None, None) => 0,
            (Some(seconds), None) => millis("delay_s", seconds)?,
            (None, Some(at)) => parse_rfc3339(&at)
                .map_err(|reason| Problem::invalid_field("at", reason))?
                .saturating_sub(now),
            (Some(_), Some(_)) => {
                return Err(Problem::invalid_field("delay_s", "send either a delay or a time"));
            }
        };
        if self.dedup_id.as_deref() == Some("") {
            return Err(Problem::invalid_field("dedup_id", "at least one character"));
        }
        let dedup = self.dedup_id.map(|id| key(format!("dedup\0{topic}\0{id}").as_bytes()));
        let mut body = String::from(Box::<str>::from(self.body)).into_bytes();
        if body.len() > MESSAGE_BYTES_MAX {
            // It may fit without its white space.
            let tree = serde_json::from_slice::<Value>(&body);
            body = tree
                .and_then(|value| serde_json::to_vec(&value))
                .map_err(|e| Problem::invalid_field("body", e.to_string()))?;
        }
        // The limit is checked here, so that one message cannot fail a whole batch of requests.
        if body.len() > MESSAGE_BYTES_MAX {
            return Err(Problem::invalid_field(
                "body",
                format!("{MESSAGE_BYTES_MAX} bytes at the most"),
            ));
        }
        Ok(Publish { lane, key: self.key, delay_ms, dedup, body })
    }
}

/// Converts seconds of the API to milliseconds.
pub(crate) fn millis(name: &str, seconds: f64) -> Result<u64, Problem> {
    let time = Duration::try_from_secs_f64(seconds);
    let time =
        time.map_err(|_| Problem::invalid_field(name, "a number of seconds, not below zero"))?;
    u64::try_from(time.as_millis()).map_err(|_| Problem::invalid_field(name, "too long"))
}

/// A worker's request for messages.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct LeaseRequest {
    /// Name of the worker, for people who read logs.
    consumer: Option<String>,
    /// The group of workers that share the messages; `default` if not given. Every group sees every message. A new
    /// group starts with the oldest message that is kept.
    group: Option<String>,
    /// Most messages to lease: 1 if not given, up to 1000.
    max: Option<u32>,
    /// Seconds after which unfinished messages go to another worker: 30 if not given, 1 to 43200.
    lease_s: Option<f64>,
    /// Seconds to wait if there is no message: 0 if not given, up to 300.
    wait_s: Option<f64>,
}

/// Leased messages.
#[derive(Serialize, ToSchema)]
pub(crate) struct LeasedMessages {
    messages: Vec<LeasedMessage>,
}

/// A leased message.
#[derive(Serialize, ToSchema)]
pub(crate) struct LeasedMessage {
    /// Send this lease when the message is finished. Older leases of the message are no longer valid.
    lease: String,
    id: String,
    #[schema(value_type = Value)]
    body: Box<RawValue>,
    key: Option<String>,
    /// How often it was leased, this time included.
    attempts: u32,
    enqueued_at: String,
    leased_until: String,
}

/// Leases messages to a worker.
///
/// No other worker of its group gets them until the lease expires. A repetition with the same `Idempotency-Key` returns
/// the same leases, expired or not. An empty response is not stored, so a repetition may lease messages. The request may
/// end before `wait_s` if the node stops or needs the connection for others.
#[utoipa::path(post, path = "/v1/topics/{topic}/lease", operation_id = "lease",
    tag = "queue", params(("topic" = String, Path),
        ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    request_body = LeaseRequest,
    responses((status = 200, body = LeasedMessages), (status = 404, body = Problem),
        (status = 422, body = Problem)))]
pub(crate) async fn lease(
    State(admin): State<AdminApi>,
    Extension(Caller { leave_signal, .. }): Extension<Caller>,
    Path(topic): Path<String>,
    headers: HeaderMap,
    body: RequestBody,
) -> Result<Json<LeasedMessages>, Problem> {
    let request: LeaseRequest = body.json()?;
    let idempotency = propose::idempotency(&headers, &body.0)?;
    let group = request.group.unwrap_or_else(|| GROUP.into());
    let max = request.max.unwrap_or(1);
    if !(1..=LEASE_MESSAGES_MAX).contains(&max) {
        return Err(Problem::invalid_field("max", format!("1 to {LEASE_MESSAGES_MAX}")));
    }
    let lease_ms = millis("lease_s", request.lease_s.unwrap_or(30.0))?;
    let wait_ms = millis("wait_s", request.wait_s.unwrap_or(0.0))?;
    if wait_ms > WAIT_S_MAX * 1_000 {
        return Err(Problem::invalid_field("wait_s", format!("0 to {WAIT_S_MAX}")));
    }
    tracing::debug!(topic, group, consumer = request.consumer, "a worker asks");
    let until = Instant::now() + Duration::from_millis(wait_ms);
    let mut applied = admin.applied.clone();
    if is_ready(&admin, &topic, &group) != Some(true) {
        // A message that was published at any node before this request must be found.
        admin.barrier().await?;
    }
    // A repeated request may have an answer already, whatever the topic holds now.
    let mut again = idempotency.is_some();
    loop {
        let ready = is_ready(&admin, &topic, &group).ok_or_else(|| unknown(&topic))?;
        if ready || std::mem::take(&mut again) {
            let what = QueueRequestKind::Lease { group: group.clone(), max, lease_ms };
            let (_, response) = send_topic_request(&admin, &topic, idempotency, what).await?;
            let QueueResponse::Leased(leased) = response else { return Err(unexpected(&response)) };
            // A repeated request whose messages are gone must not wait for new ones.
            if !leased.is_empty() || idempotency.is_some_and(|(key, _)| has_responded(&admin, &key))
            {
                return leased_messages(&admin, &topic, leased).await.map(Json);
            }
        }
        let left = until.saturating_duration_since(Instant::now());
        if left.is_zero() || leave_signal.is_cancelled() {
            return Ok(Json(LeasedMessages { messages: Vec::new() }));
        }
        applied.mark_unchanged();
        let changed = tokio::time::timeout(left.min(CHECK_INTERVAL_MAX), applied.changed());
        let _ = leave_signal.run_until_cancelled(changed).await;
        tokio::time::sleep(CHECK_INTERVAL_MIN.min(left)).await;
    }
}

/// Leases.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Leases {
    leases: Vec<String>,
}

/// Leases of failed messages.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NackRequest {
    leases: Vec<String>,
    /// Seconds until the next try; by the topic's backoff if not given.
    delay_s: Option<f64>,
    /// The reason. It is shown if the message becomes a dead letter.
    #[serde(default)]
    reason: String,
}

/// Leases to extend.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Longer {
    leases: Vec<String>,
    /// Seconds from now: 1 to 43200.
    lease_s: f64,
}

/// The result for each lease, in the order of the request.
#[derive(Serialize, ToSchema)]
pub(crate) struct Results {
    results: Vec<LeaseResult>,
}

/// The result for one lease.
#[derive(Serialize, ToSchema)]
pub(crate) struct LeaseResult {
    lease: String,
    /// `done`, or `gone`: the lease has expired or does not belong to this topic, and nothing was changed.
    #[schema(value_type = String)]
    outcome: OpenEnum<LeaseOutcome>,
}

/// Marks messages as finished.
#[utoipa::path(post, path = "/v1/topics/{topic}/ack", operation_id = "ack",
    tag = "queue", params(("topic" = String, Path),
        ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    request_body = Leases,
    responses((status = 200, body = Results), (status = 404, body = Problem)))]
pub(crate) async fn ack(
    State(admin): State<AdminApi>,
    Path(topic): Path<String>,
    headers: HeaderMap,
    body: RequestBody,
) -> Result<Json<Results>, Problem> {
    let Leases { leases } = body.json()?;
    with_leases(
        &admin,
        &topic,
        propose::idempotency(&headers, &body.0)?,
        leases,
        QueueRequestKind::Ack,
    )
    .await
}

/// Marks messages as failed. They are retried, or become dead letters after the topic's number of attempts.
#[utoipa::path(post, path = "/v1/topics/{topic}/nack", operation_id = "nack",
    tag = "queue", params(("topic" = String, Path),
        ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    request_body = NackRequest,
    responses((status = 200, body = Results), (status = 404, body = Problem),
        (status = 422, body = Problem)))]
pub(crate) async fn nack(
    State(admin): State<AdminApi>,
    Path(topic): Path<String>,
    headers: HeaderMap,
    body: RequestBody,
) -> Result<Json<Results>, Problem> {
    let NackRequest { leases, delay_s, reason } = body.json()?;
    let delay_ms = delay_s.map(|seconds| millis("delay_s", seconds)).transpose()?;
    let idempotency = propose::idempotency(&headers, &body.0)?;
    let what = |leases| QueueRequestKind::Nack { leases, delay_ms, reason };
    with_leases(&admin, &topic, idempotency, leases, what).await
}

/// Extends leases, for messages that take longer.
#[utoipa::path(post, path = "/v1/topics/{topic}/extend", operation_id = "extend_leases",
    tag = "queue", params(("topic" = String, Path),
        ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    request_body = Longer,
    responses((status = 200, body = Results), (status = 404, body = Problem),
        (status = 422, body = Problem)))]
pub(crate) async fn extend(
    State(admin): State<AdminApi>,
    Path(topic): Path<String>,
    headers: HeaderMap,
    body: RequestBody,
) -> Result<Json<Results>, Problem> {
    let Longer { leases, lease_s } = body.json()?;
    let lease_ms = millis("lease_s", lease_s)?;
    let idempotency = propose::idempotency(&headers, &body.0)?;
    let what = |leases| QueueRequestKind::Extend { leases, lease_ms };
    with_leases(&admin, &topic, idempotency, leases, what).await
}

/// Sends a request to a topic. Returns once this node has applied it, so that the next request here sees its
/// effect.
pub(crate) async fn send_topic_request(
    admin: &AdminApi,
    topic: &str,
    idempotency: Option<(Key, Key)>,
    what: QueueRequestKind,
) -> Result<(u64, QueueResponse), Problem> {
    let idempotency = idempotency.map(|once| propose::of_topic(once, topic, what.verb()));
    let request = QueueRequest { idempotency, topic: topic.into(), what };
    let (index, response) = admin.topics.send_request(request).await?;
    admin.caught_up(index).await?;
    match response {
        QueueResponse::Refused(QueueRejection::UnknownTopic) => Err(unknown(topic)),
        QueueResponse::Refused(refused) => Err(refused.into()),
        response => Ok((index, response)),
    }
}

/// Returns true if a group could lease a message; `None` if there is no such topic.
fn is_ready(admin: &AdminApi, topic: &str, group: &str) -> Option<bool> {
    let replica = admin.read();
    let topic = replica.state().data().queue.topic(topic)?;
    Some(replica.state().queue().is_ready(topic, group, now_ms()))
}

/// Returns true if the response to this key is stored.
fn has_responded(admin: &AdminApi, key: &Key) -> bool {
    admin.read().state().data().responses.get(key).is_some()
}

/// Leased messages with their bodies. A message whose body is gone or unreadable is left out, and its lease
/// expires.
async fn leased_messages(
    admin: &AdminApi,
    topic: &str,
    leased: Vec<Leased>,
) -> Result<LeasedMessages, Problem> {
    let (history, number) = {
        let replica = admin.read();
        (replica.history(), replica.state().data().queue.topic(topic).map(|topic| topic.number))
    };
    let number = number.ok_or_else(|| unknown(topic))?;
    let (mut bodies, is_single) = (history.bodies(), leased.len() <= 1);
    let read = move || {
        let messages = leased.into_iter().filter_map(|leased| {
            let (key, body) = super::bodies::read_text(&mut bodies, &leased.message)?;
            Some(LeasedMessage {
                lease: lease_id(number, &leased.lease),
                id: message_id(leased.lease.message),
                body,
                key,
                attempts: leased.attempts,
                enqueued_at: rfc3339(leased.message.time),
                leased_until: rfc3339(leased.until),
            })
        });
        LeasedMessages { messages: messages.collect() }
    };
    // Reading one record inline is faster than waking another thread.
    if is_single {
        return Ok(read());
    }
    let done = runtime::task::blocking(read).await;
    done.map_err(|error| Problem::internal(error.to_string()))
}

/// Sends a request about leases. A lease that does not belong to this topic counts as expired.
async fn with_leases(
    admin: &AdminApi,
    topic: &str,
    idempotency: Option<(Key, Key)>,
    leases: Vec<String>,
    what: impl FnOnce(Vec<LeaseId>) -> QueueRequestKind,
) -> Result<Json<Results>, Problem> {
    let max = usize::try_from(LEASE_MESSAGES_MAX).unwrap_or(usize::MAX);
    if leases.is_empty() || leases.len() > max {
        return Err(Problem::invalid_field("leases", format!("1 to {max}")));
    }
    let number = match admin.read().state().data().queue.topic(topic) {
        Some(topic) => topic.number,
        None => return Err(unknown(topic)),
    };
    let parsed: Vec<Option<LeaseId>> =
        leases.iter().map(|lease| parse_lease_id(number, lease)).collect();
    let ids: Vec<LeaseId> = parsed.iter().flatten().copied().collect();
    let mut done = Vec::new();
    if !ids.is_empty() {
        let (_, response) = send_topic_request(admin, topic, idempotency, what(ids)).await?;
        let QueueResponse::Done(finished) = response else { return Err(unexpected(&response)) };
        done = finished;
    }
    let mut done = done.into_iter();
    let results = leases.into_iter().zip(parsed).map(|(lease, parsed)| {
        let done = parsed.is_some() && done.next() == Some(true);
        LeaseResult {
            lease,
            outcome: if done { LeaseOutcome::Done } else { LeaseOutcome::Gone }.into(),
        }
    });
    Ok(Json(Results { results: results.collect() }))
}

pub(crate) fn unknown(topic: &str) -> Problem {
    Problem::missing(format!("there is no topic {topic:?}; the first message makes it"))
}

pub(crate) fn unexpected(response: &QueueResponse) -> Problem {
    Problem::internal(format!("unexpected answer {response:?}"))
}
