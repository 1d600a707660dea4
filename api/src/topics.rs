//! Topics: their depth, settings and groups.

use std::collections::BTreeMap;

use axum::extract::State;
use axum::http::HeaderMap;
use serde::{Deserialize, Deserializer, Serialize};
use state::Key;
use state::queue::ask::{From as Begin, QueueAnswer, QueueRequestKind};
use state::queue::key_hash;
use state::queue::settings::{LeaseLimit, TopicSettings};
use utoipa::ToSchema;

use super::extract::{Json, Path, Query, RequestBody};
use super::messages::{unexpected, unknown};
use super::view::{ListPage, Paging};
use super::{AdminApi, Problem, propose};
use base::clock::{now_ms, parse_rfc3339, rfc3339};
use state::queue::backlog::GroupBacklog;

/// A topic.
#[derive(Serialize, ToSchema)]
pub(super) struct TopicDetails {
    name: String,
    /// Messages by status, over all groups. Without a group, all messages are ready.
    depth: Depth,
    /// Messages that are kept, including finished ones that can be replayed.
    messages: u64,
    /// Bytes of their bodies.
    bytes: u64,
    /// Messages published so far.
    published: u64,
    /// Unfinished messages that were dropped because the topic was full.
    dropped: u64,
    /// Messages a second during the last minute, as this node saw it.
    rates: Rates,
    /// Age of the oldest message that some group has not finished; null if there is none.
    oldest_age_s: Option<f64>,
    paused: bool,
    /// Number of paused keys.
    paused_keys: usize,
    groups: BTreeMap<String, GroupDetails>,
    schedules: BTreeMap<String, ScheduleDetails>,
    settings: Behaviour,
}

/// Messages by status.
#[derive(Clone, Copy, Default, Serialize, ToSchema)]
pub(super) struct Depth {
    ready: u64,
    /// Not published yet, or waiting for a retry.
    delayed: u64,
    leased: u64,
    dead: u64,
}

/// Messages a second.
#[derive(Clone, Copy, Default, Serialize, ToSchema)]
pub(super) struct Rates {
    published: f64,
    finished: f64,
}

/// A group of workers.
#[derive(Serialize, ToSchema)]
pub(super) struct GroupDetails {
    depth: Depth,
    /// Messages finished so far.
    finished: u64,
    oldest_age_s: Option<f64>,
}

/// A message that is published on a schedule.
#[derive(Serialize, ToSchema)]
pub(super) struct ScheduleDetails {
    cron: String,
    next: String,
}

/// The settings of a topic. Fields that a request leaves out keep their value, or get the default in a new topic.
#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
#[expect(clippy::option_option, reason = "no bound is not the same as none given")]
pub(super) struct Behaviour {
    /// Leases after which an unfinished message becomes a dead letter: 10 by default.
    attempts: Option<u32>,
    /// How long a message waits after its first failed attempt: 1000 by default. Each further attempt doubles the time,
    /// less a random part.
    backoff_ms: Option<u64>,
    /// The longest that it waits: 600000 by default.
    backoff_max_ms: Option<u64>,
    /// How long a message waits for a group before it becomes a dead letter: seven days by default.
    retention_s: Option<u64>,
    /// How long messages that every group has reached are kept for a replay: a day by default.
    replay_s: Option<u64>,
    /// How long a `dedup_id` is remembered: a day by default.
    dedup_s: Option<u64>,
    /// Most messages that are kept: 1000000 by default.
    messages_max: Option<u64>,
    /// Most bytes of bodies that are kept: 1 GiB by default.
    bytes_max: Option<u64>,
    /// True if a full topic drops its oldest messages. Otherwise it refuses new ones.
    drop_oldest: Option<bool>,
    /// Messages that one group may have leased at once.
    concurrency: Option<u32>,
    /// Messages with the same key that one group may have leased at once: 1 by default, which keeps their order.
    key_concurrency: Option<u32>,
    /// Limit on the leases of one group in a time; null for none.
    #[serde(deserialize_with = "given")]
    #[schema(value_type = Option<PerTime>)]
    rate: Option<Option<PerTime>>,
    /// Limit on the leases of one key in a time; null for none.
    #[serde(deserialize_with = "given")]
    #[schema(value_type = Option<PerTime>)]
    key_rate: Option<Option<PerTime>>,
}

/// Parses a field that may be null. Without this, null would count as a missing field.
fn given<'de, D: Deserializer<'de>, T: Deserialize<'de>>(value: D) -> Result<Option<T>, D::Error> {
    T::deserialize(value).map(Some)
}

/// A count in a time.
#[derive(Clone, Copy, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct PerTime {
    count: u32,
    per_ms: u64,
}

impl Behaviour {
    fn of(settings: &TopicSettings) -> Self {
        let per_time = |rate: LeaseLimit| PerTime { count: rate.count, per_ms: rate.per_ms };
        Self {
            attempts: Some(settings.attempts),
            backoff_ms: Some(settings.backoff_ms),
            backoff_max_ms: Some(settings.backoff_max_ms),
            retention_s: Some(settings.retention_ms / 1_000),
            replay_s: Some(settings.replay_ms / 1_000),
            dedup_s: Some(settings.dedup_ms / 1_000),
            messages_max: Some(settings.messages_max),
            bytes_max: Some(settings.bytes_max),
            drop_oldest: Some(settings.drop_oldest),
            concurrency: Some(settings.concurrency),
            key_concurrency: Some(settings.key_concurrency),
            rate: Some(settings.rate.map(per_time)),
            key_rate: Some(settings.key_rate.map(per_time)),
        }
    }

    fn over(self, known: &TopicSettings) -> TopicSettings {
        let rate = |rate: PerTime| LeaseLimit { count: rate.count, per_ms: rate.per_ms };
        let ms = |seconds: u64| seconds.saturating_mul(1_000);
        TopicSettings {
            attempts: self.attempts.unwrap_or(known.attempts),
            backoff_ms: self.backoff_ms.unwrap_or(known.backoff_ms),
            backoff_max_ms: self.backoff_max_ms.unwrap_or(known.backoff_max_ms),
            retention_ms: self.retention_s.map_or(known.retention_ms, ms),
            replay_ms: self.replay_s.map_or(known.replay_ms, ms),
            dedup_ms: self.dedup_s.map_or(known.dedup_ms, ms),
            messages_max: self.messages_max.unwrap_or(known.messages_max),
            bytes_max: self.bytes_max.unwrap_or(known.bytes_max),
            drop_oldest: self.drop_oldest.unwrap_or(known.drop_oldest),
            concurrency: self.concurrency.unwrap_or(known.concurrency),
            key_concurrency: self.key_concurrency.unwrap_or(known.key_concurrency),
            rate: self.rate.map_or(known.rate, |given| given.map(rate)),
            key_rate: self.key_rate.map_or(known.key_rate, |given| given.map(rate)),
        }
    }
}

/// Topics by name.
#[utoipa::path(get, path = "/v1/topics", operation_id = "list_topics", tag = "queue",
    params(Paging), responses((status = 200, body = ListPage<TopicDetails>)))]
pub(super) async fn list(
    State(admin): State<AdminApi>,
    Query(paging): Query<Paging>,
) -> Result<Json<ListPage<TopicDetails>>, Problem> {
    let replica = admin.read();
    let topics = &replica.state().data().queue.topics;
    let after = paging.cursor.as_deref();
    let mut left = topics.keys().filter(|name| after.is_none_or(|after| name.as_str() > after));
    let names: Vec<_> = left.by_ref().take(paging.limit()).collect();
    let next = names.last().filter(|_| left.next().is_some()).map(ToString::to_string);
    let items = names.iter().filter_map(|name| admin.shown(&replica, name)).collect();
    Ok(Json(ListPage { items, next }))
}

/// One topic.
#[utoipa::path(get, path = "/v1/topics/{topic}", operation_id = "get_topic", tag = "queue",
    params(("topic" = String, Path)),
    responses((status = 200, body = TopicDetails), (status = 404, body = Problem)))]
pub(super) async fn get(
    State(admin): State<AdminApi>,
    Path(topic): Path<String>,
) -> Result<Json<TopicDetails>, Problem> {
    let replica = admin.read();
    admin.shown(&replica, &topic).ok_or_else(|| unknown(&topic)).map(Json)
}

impl AdminApi {
    fn shown(&self, replica: &node::replica::Replica, name: &str) -> Option<TopicDetails> {
        let state = replica.state();
        let topic = state.data().queue.topic(name)?;
        let now = now_ms();
        let age = |ms: Option<u64>| {
            ms.map(|time| std::time::Duration::from_millis(now.saturating_sub(time)).as_secs_f64())
        };
        let mut groups = BTreeMap::new();
        let mut depth = Depth { delayed: count(topic.delayed.len()), ..Depth::default() };
        let mut oldest = None;
        for (group, known) in &topic.groups {
            let GroupBacklog { ready, delayed, leased, dead, since } =
                GroupBacklog::of(state, topic, known);
            let of_group = Depth { ready, delayed, leased, dead };
            depth.add(of_group);
            oldest = [oldest, since].into_iter().flatten().min();
            let finished = known.finished;
            let shown = GroupDetails { depth: of_group, finished, oldest_age_s: age(since) };
            groups.insert(group.to_string(), shown);
        }
        if topic.groups.is_empty() {
            depth.ready = topic.depth() - depth.delayed;
            let first = [&topic.urgent, &topic.normal].map(|lane| lane.messages.iter().next());
            oldest = first.into_iter().flatten().map(|(_, message)| message.time).min();
        }
        let schedules = topic.schedules.iter().map(|(name, schedule)| {
            let (cron, next) = (schedule.cron.clone(), rfc3339(schedule.next));
            (name.clone(), ScheduleDetails { cron, next })
        });
        let (published, finished) = self.topics.rates(topic);
        Some(TopicDetails {
            name: name.into(),
            depth,
            messages: topic.depth(),
            bytes: topic.bytes,
            published: topic.urgent.published + topic.normal.published,
            dropped: topic.dropped,
            rates: Rates { published, finished },
            oldest_age_s: age(oldest),
            paused: topic.paused,
            paused_keys: topic.paused_keys.len(),
            groups,
            schedules: schedules.collect(),
            settings: Behaviour::of(&topic.settings),
        })
    }
}

impl Depth {
    const fn add(&mut self, other: Self) {
        self.ready += other.ready;
        self.delayed += other.delayed;
        self.leased += other.leased;
        self.dead += other.dead;
    }
}

fn count(n: usize) -> u64 {
    u64::try_from(n).unwrap_or(u64::MAX)
}

/// Creates a topic, or changes its settings.
#[utoipa::path(put, path = "/v1/topics/{topic}", operation_id = "put_topic", tag = "queue",
    params(("topic" = String, Path)), request_body = Behaviour,
    responses((status = 200, body = TopicDetails), (status = 422, body = Problem)))]
pub(super) async fn put(
    State(admin): State<AdminApi>,
    Path(topic): Path<String>,
    Json(behaviour): Json<Behaviour>,
) -> Result<Json<TopicDetails>, Problem> {
    // Include changes that were made at another node before.
    admin.barrier().await?;
    let known = admin.read().state().data().queue.topic(&topic).map(|t| t.settings.clone());
    let settings = behaviour.over(&known.unwrap_or_default());
    admin.ask_topic(&topic, None, QueueRequestKind::Put(settings)).await?;
    get(State(admin), Path(topic)).await
}

/// The number of messages that were affected.
#[derive(Serialize, ToSchema)]
pub(super) struct Concerned {
    pub(super) messages: u64,
}

/// Deletes a topic with all its messages.
#[utoipa::path(delete, path = "/v1/topics/{topic}", operation_id = "delete_topic", tag = "queue",
    params(("topic" = String, Path)),
    responses((status = 200, body = Concerned), (status = 404, body = Problem)))]
pub(super) async fn delete(
    State(admin): State<AdminApi>,
    Path(topic): Path<String>,
) -> Result<Json<Concerned>, Problem> {
    admin.count(&topic, QueueRequestKind::Delete).await.map(|messages| Json(Concerned { messages }))
}

impl AdminApi {
    /// Sends a request whose result is a number.
    pub(super) async fn count(&self, topic: &str, what: QueueRequestKind) -> Result<u64, Problem> {
        self.count_once(topic, None, what).await
    }

    /// Sends a request whose result is a number, with an `Idempotency-Key`.
    pub(super) async fn count_once(
        &self,
        topic: &str,
        idempotency: Option<(Key, Key)>,
        what: QueueRequestKind,
    ) -> Result<u64, Problem> {
        match self.ask_topic(topic, idempotency, what).await? {
            (_, QueueAnswer::Count(count)) => Ok(count),
            (_, other) => Err(unexpected(&other)),
        }
    }
}

/// The messages to pause or resume.
#[derive(Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub(super) struct PauseRequest {
    /// Only messages with this key; the whole topic if not given.
    key: Option<String>,
}

/// Pauses a topic, or one key: nothing is leased until it is resumed.
///
/// Existing leases stay valid, and messages can still be published.
#[utoipa::path(post, path = "/v1/topics/{topic}/pause", operation_id = "pause_topic",
    tag = "queue", params(("topic" = String, Path),
        ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    request_body = PauseRequest,
    responses((status = 200, body = TopicDetails), (status = 404, body = Problem)))]
pub(super) async fn pause(
    State(admin): State<AdminApi>,
    Path(topic): Path<String>,
    headers: HeaderMap,
    body: RequestBody,
) -> Result<Json<TopicDetails>, Problem> {
    let key = which(&body)?;
    let idempotency = propose::idempotency(&headers, &body.0)?;
    admin.count_once(&topic, idempotency, QueueRequestKind::Pause(key)).await?;
    get(State(admin), Path(topic)).await
}

/// Resumes a topic or a key.
#[utoipa::path(post, path = "/v1/topics/{topic}/resume", operation_id = "resume_topic",
    tag = "queue", params(("topic" = String, Path),
        ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    request_body = PauseRequest,
    responses((status = 200, body = TopicDetails), (status = 404, body = Problem)))]
pub(super) async fn resume(
    State(admin): State<AdminApi>,
    Path(topic): Path<String>,
    headers: HeaderMap,
    body: RequestBody,
) -> Result<Json<TopicDetails>, Problem> {
    let key = which(&body)?;
    let idempotency = propose::idempotency(&headers, &body.0)?;
    admin.count_once(&topic, idempotency, QueueRequestKind::Resume(key)).await?;
    get(State(admin), Path(topic)).await
}

/// Parses the body, which may be left out.
fn which(body: &RequestBody) -> Result<Option<u64>, Problem> {
    let PauseRequest { key } = body.json_or_default()?;
    Ok(key.as_deref().map(key_hash))
}

/// The start of a group.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Start {
    /// `earliest`, `latest`, a time, or a log index.
    from: serde_json::Value,
}

/// Creates a group that starts at a position, or moves an existing group there.
///
/// Messages after the position are delivered again, even if the group has finished them.
#[utoipa::path(put, path = "/v1/topics/{topic}/groups/{group}", operation_id = "put_group",
    tag = "queue", params(("topic" = String, Path), ("group" = String, Path)),
    request_body = Start,
    responses((status = 200, body = TopicDetails), (status = 404, body = Problem),
        (status = 422, body = Problem)))]
pub(super) async fn begin(
    State(admin): State<AdminApi>,
    Path((topic, group)): Path<(String, String)>,
    Json(Start { from }): Json<Start>,
) -> Result<Json<TopicDetails>, Problem> {
    let wrong = || {
        let what = "from: earliest, latest, an RFC 3339 time, or a log index";
        Problem::unprocessable("invalid", what)
    };
    let from = match (from.as_str(), from.as_u64()) {
        (Some("earliest"), _) => Begin::Earliest,
        (Some("latest"), _) => Begin::Latest,
        (Some(time), _) => Begin::Time(parse_rfc3339(time).map_err(|_| wrong())?),
        (None, Some(index)) => Begin::Index(index),
        (None, None) => return Err(wrong()),
    };
    admin.count(&topic, QueueRequestKind::Begin { group, from }).await?;
    get(State(admin), Path(topic)).await
}

/// Deletes a group. Messages that other groups have not finished stay.
#[utoipa::path(delete, path = "/v1/topics/{topic}/groups/{group}", operation_id = "delete_group",
    tag = "queue", params(("topic" = String, Path), ("group" = String, Path)),
    responses((status = 200, body = TopicDetails), (status = 404, body = Problem)))]
pub(super) async fn disband(
    State(admin): State<AdminApi>,
    Path((topic, group)): Path<(String, String)>,
) -> Result<Json<TopicDetails>, Problem> {
    admin.count(&topic, QueueRequestKind::Disband(group)).await?;
    get(State(admin), Path(topic)).await
}

#[cfg(test)]
mod tests {
    use super::*;

    // If a change of the attempts dropped the rate limit, an ERP that allows ten calls a second would be flooded.
    #[test]
    fn what_is_not_given_stays() {
        let rate = |count| Some(LeaseLimit { count, per_ms: 1_000 });
        let known = TopicSettings { rate: rate(10), key_rate: rate(2), ..TopicSettings::default() };
        let over = |said: &str| serde_json::from_str::<Behaviour>(said).unwrap().over(&known);
        for (said, settings) in [
            ("{}", known.clone()),
            (r#"{"attempts": 5}"#, TopicSettings { attempts: 5, ..known.clone() }),
            (r#"{"rate": null}"#, TopicSettings { rate: None, ..known.clone() }),
            (
                r#"{"key_rate": {"count": 3, "per_ms": 1000}}"#,
                TopicSettings { key_rate: rate(3), ..known.clone() },
            ),
        ] {
            assert_eq!(over(said), settings, "{said}");
        }
        let shown = serde_json::to_string(&Behaviour::of(&known)).unwrap();
        assert_eq!(over(&shown), known);
    }
}
