//! Topics: their depth, settings and groups.

use std::collections::BTreeMap;

use axum::extract::State;
use axum::http::HeaderMap;
use serde::Deserialize;
use state::Key;
use state::queue::key_hash;
use state::queue::request::{From as Begin, QueueRequestKind, QueueResponse};
use state::queue::settings::{LeaseLimit, TopicSettings};
use utoipa::ToSchema;

use super::messages::{send_topic_request, unexpected, unknown};
use context::http::extract::{Json, Path, Query, RequestBody};
use context::http::propose;
use context::{AdminApi, Problem};
use runtime::clock::{now_ms, parse_rfc3339, rfc3339};
use schema::page::{ListPage, Paging};
use schema::queue::{
    Behaviour, Concerned, Depth, GroupDetails, PauseRequest, PerTime, Rates, ScheduleDetails,
    TopicDetails,
};
use state::queue::backlog::GroupBacklog;

fn behaviour_of(settings: &TopicSettings) -> Behaviour {
    let per_time = |rate: LeaseLimit| PerTime { count: rate.count, per_ms: rate.per_ms };
    Behaviour {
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

/// The known settings, with those that a request gives in their place.
fn overlay(given: &Behaviour, settings: &TopicSettings) -> TopicSettings {
    let rate = |rate: PerTime| LeaseLimit { count: rate.count, per_ms: rate.per_ms };
    let ms = |seconds: u64| seconds.saturating_mul(1_000);
    TopicSettings {
        attempts: given.attempts.unwrap_or(settings.attempts),
        backoff_ms: given.backoff_ms.unwrap_or(settings.backoff_ms),
        backoff_max_ms: given.backoff_max_ms.unwrap_or(settings.backoff_max_ms),
        retention_ms: given.retention_s.map_or(settings.retention_ms, ms),
        replay_ms: given.replay_s.map_or(settings.replay_ms, ms),
        dedup_ms: given.dedup_s.map_or(settings.dedup_ms, ms),
        messages_max: given.messages_max.unwrap_or(settings.messages_max),
        bytes_max: given.bytes_max.unwrap_or(settings.bytes_max),
        drop_oldest: given.drop_oldest.unwrap_or(settings.drop_oldest),
        concurrency: given.concurrency.unwrap_or(settings.concurrency),
        key_concurrency: given.key_concurrency.unwrap_or(settings.key_concurrency),
        rate: given.rate.map_or(settings.rate, |limit| limit.map(rate)),
        key_rate: given.key_rate.map_or(settings.key_rate, |limit| limit.map(rate)),
    }
}

/// Topics by name.
#[utoipa::path(get, path = "/v1/topics", operation_id = "list_topics", tag = "queue",
    params(Paging), responses((status = 200, body = ListPage<TopicDetails>)))]
pub(crate) async fn list(
    State(admin): State<AdminApi>,
    Query(paging): Query<Paging>,
) -> Result<Json<ListPage<TopicDetails>>, Problem> {
    let replica = admin.read();
    let topics = &replica.state().data().queue.topics;
    let after = paging.cursor.as_deref();
    let mut left = topics.keys().filter(|name| after.is_none_or(|after| name.as_str() > after));
    let names: Vec<_> = left.by_ref().take(paging.limit()).collect();
    let next = if left.next().is_some() { names.last().map(ToString::to_string) } else { None };
    let items = names.iter().filter_map(|name| shown(&admin, &replica, name)).collect();
    Ok(Json(ListPage { items, next }))
}

/// One topic.
#[utoipa::path(get, path = "/v1/topics/{topic}", operation_id = "get_topic", tag = "queue",
    params(("topic" = String, Path)),
    responses((status = 200, body = TopicDetails), (status = 404, body = Problem)))]
pub(crate) async fn get(
    State(admin): State<AdminApi>,
    Path(topic): Path<String>,
) -> Result<Json<TopicDetails>, Problem> {
    let replica = admin.read();
    shown(&admin, &replica, &topic).ok_or_else(|| unknown(&topic)).map(Json)
}

fn shown(admin: &AdminApi, replica: &node::replica::Replica, name: &str) -> Option<TopicDetails> {
    let state = replica.state();
    let topic = state.data().queue.topic(name)?;
    let now = now_ms();
    let age = |ms: Option<u64>| {
        ms.map(|time| std::time::Duration::from_millis(now.saturating_sub(time)).as_secs_f64())
    };
    let mut groups = BTreeMap::new();
    let mut depth = Depth { delayed: count(topic.delayed.len()), ..Depth::default() };
    let mut oldest = None;
    for (group, group_state) in &topic.groups {
        let GroupBacklog { ready, delayed, leased, dead, since } =
            GroupBacklog::of(state.queue(), topic, group_state);
        let of_group = Depth { ready, delayed, leased, dead };
        depth.add(of_group);
        oldest = [oldest, since].into_iter().flatten().min();
        let finished = group_state.finished;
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
    let (published, finished) = admin.topics.rates(topic);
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
        settings: behaviour_of(&topic.settings),
    })
}

fn count(n: usize) -> u64 {
    u64::try_from(n).unwrap_or(u64::MAX)
}

/// Creates a topic, or changes its settings.
#[utoipa::path(put, path = "/v1/topics/{topic}", operation_id = "put_topic", tag = "queue",
    params(("topic" = String, Path)), request_body = Behaviour,
    responses((status = 200, body = TopicDetails), (status = 422, body = Problem)))]
pub(crate) async fn put(
    State(admin): State<AdminApi>,
    Path(topic): Path<String>,
    Json(behaviour): Json<Behaviour>,
) -> Result<Json<TopicDetails>, Problem> {
    // Include changes that were made at another node before.
    admin.barrier().await?;
    let topic_settings =
        admin.read().state().data().queue.topic(&topic).map(|t| t.settings.clone());
    let settings = overlay(&behaviour, &topic_settings.unwrap_or_default());
    send_topic_request(&admin, &topic, None, QueueRequestKind::Put(settings)).await?;
    get(State(admin), Path(topic)).await
}

/// Deletes a topic with all its messages.
#[utoipa::path(delete, path = "/v1/topics/{topic}", operation_id = "delete_topic", tag = "queue",
    params(("topic" = String, Path)),
    responses((status = 200, body = Concerned), (status = 404, body = Problem)))]
pub(crate) async fn delete(
    State(admin): State<AdminApi>,
    Path(topic): Path<String>,
) -> Result<Json<Concerned>, Problem> {
    submit_counted(&admin, &topic, QueueRequestKind::Delete)
        .await
        .map(|messages| Json(Concerned { messages }))
}

/// Sends a request whose result is a number.
pub(crate) async fn submit_counted(
    admin: &AdminApi,
    topic: &str,
    what: QueueRequestKind,
) -> Result<u64, Problem> {
    submit_counted_once(admin, topic, None, what).await
}

/// Sends a request whose result is a number, with an `Idempotency-Key`.
pub(crate) async fn submit_counted_once(
    admin: &AdminApi,
    topic: &str,
    idempotency: Option<(Key, Key)>,
    what: QueueRequestKind,
) -> Result<u64, Problem> {
    match send_topic_request(admin, topic, idempotency, what).await? {
        (_, QueueResponse::Count(count)) => Ok(count),
        (_, other) => Err(unexpected(&other)),
    }
}

/// Pauses a topic, or one key: nothing is leased until it is resumed.
///
/// Existing leases stay valid, and messages can still be published.
#[utoipa::path(post, path = "/v1/topics/{topic}/pause", operation_id = "pause_topic",
    tag = "queue", params(("topic" = String, Path),
        ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    request_body = PauseRequest,
    responses((status = 200, body = TopicDetails), (status = 404, body = Problem)))]
pub(crate) async fn pause(
    State(admin): State<AdminApi>,
    Path(topic): Path<String>,
    headers: HeaderMap,
    body: RequestBody,
) -> Result<Json<TopicDetails>, Problem> {
    let key = which(&body)?;
    let idempotency = propose::idempotency(&headers, &body.0)?;
    submit_counted_once(&admin, &topic, idempotency, QueueRequestKind::Pause(key)).await?;
    get(State(admin), Path(topic)).await
}

/// Resumes a topic or a key.
#[utoipa::path(post, path = "/v1/topics/{topic}/resume", operation_id = "resume_topic",
    tag = "queue", params(("topic" = String, Path),
        ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    request_body = PauseRequest,
    responses((status = 200, body = TopicDetails), (status = 404, body = Problem)))]
pub(crate) async fn resume(
    State(admin): State<AdminApi>,
    Path(topic): Path<String>,
    headers: HeaderMap,
    body: RequestBody,
) -> Result<Json<TopicDetails>, Problem> {
    let key = which(&body)?;
    let idempotency = propose::idempotency(&headers, &body.0)?;
    submit_counted_once(&admin, &topic, idempotency, QueueRequestKind::Resume(key)).await?;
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
pub(crate) struct Start {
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
pub(crate) async fn begin(
    State(admin): State<AdminApi>,
    Path((topic, group)): Path<(String, String)>,
    Json(Start { from }): Json<Start>,
) -> Result<Json<TopicDetails>, Problem> {
    let wrong =
        || Problem::invalid_field("from", "earliest, latest, an RFC 3339 time, or a log index");
    let from = match (from.as_str(), from.as_u64()) {
        (Some("earliest"), _) => Begin::Earliest,
        (Some("latest"), _) => Begin::Latest,
        (Some(time), _) => Begin::Time(parse_rfc3339(time).map_err(|_| wrong())?),
        (None, Some(index)) => Begin::Index(index),
        (None, None) => return Err(wrong()),
    };
    submit_counted(&admin, &topic, QueueRequestKind::Begin { group, from }).await?;
    get(State(admin), Path(topic)).await
}

/// Deletes a group. Messages that other groups have not finished stay.
#[utoipa::path(delete, path = "/v1/topics/{topic}/groups/{group}", operation_id = "delete_group",
    tag = "queue", params(("topic" = String, Path), ("group" = String, Path)),
    responses((status = 200, body = TopicDetails), (status = 404, body = Problem)))]
pub(crate) async fn disband(
    State(admin): State<AdminApi>,
    Path((topic, group)): Path<(String, String)>,
) -> Result<Json<TopicDetails>, Problem> {
    submit_counted(&admin, &topic, QueueRequestKind::Disband(group)).await?;
    get(State(admin), Path(topic)).await
}

#[cfg(test)]
mod tests {
    use super::*;

    // If a change of the attempts dropped the rate limit, an ERP that allows ten calls a second would be flooded.
    #[test]
    fn what_is_not_given_stays() {
        let rate = |count| Some(LeaseLimit { count, per_ms: 1_000 });
        let topic_settings =
            TopicSettings { rate: rate(10), key_rate: rate(2), ..TopicSettings::default() };
        let over = |said: &str| overlay(&serde_json::from_str(said).unwrap(), &topic_settings);
        for (said, settings) in [
            ("{}", topic_settings.clone()),
            (r#"{"attempts": 5}"#, TopicSettings { attempts: 5, ..topic_settings.clone() }),
            (r#"{"rate": null}"#, TopicSettings { rate: None, ..topic_settings.clone() }),
            (
                r#"{"key_rate": {"count": 3, "per_ms": 1000}}"#,
                TopicSettings { key_rate: rate(3), ..topic_settings.clone() },
            ),
        ] {
            assert_eq!(over(said), settings, "{said}");
        }
        let shown = serde_json::to_string(&behaviour_of(&topic_settings)).unwrap();
        assert_eq!(over(&shown), topic_settings);
    }
}
