//! Waiting messages and dead letters: list, search, redrive, delete.

use axum::extract::State;
use axum::http::HeaderMap;
use serde_json::value::RawValue;
use state::Key;
use state::limits::REQUEST_MESSAGES_MAX;
use state::queue::request::QueueRequestKind;
use state::queue::{self, MessageId};

use super::bodies;
use super::messages::{GROUP, unknown};
use super::topics::{submit_counted, submit_counted_once};
use crate::queue::deliveries;
use context::http::extract::{Json, Path, Query, RequestBody};
use context::http::propose;
use context::{AdminApi, Problem};
use node::queue::client::{message_id, parse_message_id};
use node::replica::history::History;
use runtime::clock::{now_ms, rfc3339};
use schema::page::{ListPage, Paging};
use schema::queue::{
    Concerned, DELIVERIES_TOPIC, DeadDelivery, DeadLetterDetails, DeadLetterFilters,
    DeadLetterOrder, KeptMessage, MessageFilters, Redrive,
};

/// Most messages that one request examines.
const SCANNED_MAX: usize = 10_000;

/// Bytes of bodies after which a page ends.
pub(crate) const PAGE_BYTES_MAX: usize = 8 << 20;

/// Messages that are kept, urgent ones first, in order.
///
/// This includes messages that every group has finished. Nothing is leased. One request examines a limited number of
/// messages, so a page may be short or empty although more follow.
#[utoipa::path(get, path = "/v1/topics/{topic}/messages", operation_id = "list_messages",
    tag = "queue", params(("topic" = String, Path), Paging, MessageFilters),
    responses((status = 200, body = ListPage<KeptMessage>), (status = 404, body = Problem)))]
pub(crate) async fn messages(
    State(admin): State<AdminApi>,
    Path(topic): Path<String>,
    Query(paging): Query<Paging>,
    Query(filter): Query<MessageFilters>,
) -> Result<Json<ListPage<KeptMessage>>, Problem> {
    let after = after(&paging)?;
    let page = admin.read_state(move |frozen, history| {
        let topic = frozen.data.queue.topic(&topic).ok_or_else(|| unknown(&topic))?;
        let lanes = [&topic.urgent, &topic.normal];
        let ids = lanes.into_iter().flat_map(|lane| lane.messages.from(after));
        let ids = ids.map(|(id, message)| (MessageId(id), *message));
        let mut bodies = history.bodies();
        search(ids, paging.limit(), |id, message| {
            let (key, body) = bodies::read(&mut bodies, &message)?.unwrap_or_default();
            let taken = bodies::takes(&filter, key.as_deref(), &body);
            let enqueued_at = rfc3339(message.time);
            let body = bodies::written(&body);
            let waiting = || KeptMessage { id: message_id(id), key, body, enqueued_at };
            Ok(taken.then(|| (waiting(), message.bytes)))
        })
    });
    page.await.map(Json)
}

/// The message number with which a page begins.
fn after(paging: &Paging) -> Result<u64, Problem> {
    let Some(cursor) = &paging.cursor else { return Ok(0) };
    let id = parse_message_id(cursor);
    let id =
        id.ok_or_else(|| Problem::bad_request("send `next` of the page before").at("cursor"))?;
    Ok(id.0.saturating_add(1))
}

/// Returns the messages that `take` accepts, up to `limit`, or fewer if their bodies are large. `take` also returns the
/// bytes of each. The cursor continues after the last message that was examined.
fn search<M, T>(
    messages: impl Iterator<Item = (MessageId, M)>,
    limit: usize,
    mut take: impl FnMut(MessageId, M) -> Result<Option<(T, u32)>, Problem>,
) -> Result<ListPage<T>, Problem> {
    let mut items = Vec::new();
    let (mut last, mut retained) = (None, 0_usize);
    let mut messages = messages.peekable();
    for (id, message) in messages.by_ref().take(SCANNED_MAX) {
        if let Some((item, bytes)) = take(id, message)? {
            items.push(item);
            retained += usize::try_from(bytes).unwrap_or(PAGE_BYTES_MAX);
        }
        last = Some(id);
        if items.len() == limit || retained >= PAGE_BYTES_MAX {
            break;
        }
    }
    let next = if messages.peek().is_some() { last.map(message_id) } else { None };
    Ok(ListPage { items, next })
}

/// Returns true if the reason and the time match.
pub(crate) fn takes(which: &DeadLetterFilters, reason: &str, time: u64) -> bool {
    let latest = which.older_than_s.map(|s| now_ms().saturating_sub(s.saturating_mul(1_000)));
    which.reason.as_ref().is_none_or(|requested| reason.contains(requested))
        && latest.is_none_or(|latest| time <= latest)
}

/// Dead letters, with the body as it was published.
///
/// The topic `deliveries` lists deliveries that could not be applied. Search it by `reason`, `older_than_s`, `channel`
/// and `delivery`; other filters match none of them. A page may be short or empty although more follow.
#[utoipa::path(get, path = "/v1/topics/{topic}/dead", operation_id = "list_dead",
    tag = "queue", params(("topic" = String, Path), Paging, DeadLetterFilters, MessageFilters, DeadLetterOrder),
    responses((status = 200, body = ListPage<DeadItem>), (status = 404, body = Problem)))]
pub(crate) async fn dead(
    State(admin): State<AdminApi>,
    Path(topic): Path<String>,
    Query(paging): Query<Paging>,
    Query(which): Query<DeadLetterFilters>,
    Query(filter): Query<MessageFilters>,
    Query(order): Query<DeadLetterOrder>,
) -> Result<Json<ListPage<DeadItem>>, Problem> {
    if topic == DELIVERIES_TOPIC {
        let Json(ListPage { items, next }) =
            deliveries::dead(&admin, paging, which, filter, order).await?;
        return Ok(Json(ListPage {
            items: items.into_iter().map(DeadItem::Delivery).collect(),
            next,
        }));
    }
    if order.newest_first {
        return Err(Problem::bad_request("only the topic `deliveries` takes it").at("newest_first"));
    }
    let after = after(&paging)?;
    let page = admin.read_state(move |frozen, history| {
        let topic = frozen.data.queue.topic(&topic).ok_or_else(|| unknown(&topic))?;
        found(history, topic, (&which, &filter), (after, paging.limit()), |found| {
            let DeadLetterWithBody { id, dead, message, key, body } = found;
            let item = DeadLetterDetails {
                id: message_id(id),
                reason: dead.reason.to_string(),
                attempts: dead.attempts,
                time: rfc3339(dead.time),
                enqueued_at: rfc3339(message.time),
                key,
                body,
            };
            (DeadItem::Message(item), message.bytes)
        })
    });
    page.await.map(Json)
}

/// A message that a group has given up, or in the topic `deliveries` a webhook that could not be applied.
#[derive(serde::Serialize, utoipa::ToSchema)]
#[serde(untagged)]
pub(crate) enum DeadItem {
    Message(DeadLetterDetails),
    Delivery(DeadDelivery),
}

struct DeadLetterWithBody<'a> {
    id: MessageId,
    dead: &'a queue::GivenUpMessage,
    message: &'a queue::Message,
    key: Option<String>,
    body: Box<RawValue>,
}

fn found<T>(
    history: &History,
    topic: &queue::Topic,
    (which, filter): (&DeadLetterFilters, &MessageFilters),
    (after, limit): (u64, usize),
    made: impl Fn(DeadLetterWithBody<'_>) -> (T, u32),
) -> Result<ListPage<T>, Problem> {
    let group = topic.groups.get(which.group.as_deref().unwrap_or(GROUP));
    // The default group may not exist yet.
    let named = which.group.as_deref().filter(|name| *name != GROUP);
    if group.is_none()
        && let Some(name) = named
    {
        return Err(Problem::missing(format!("there is no group {name:?}")));
    }
    let dead = group.into_iter().flat_map(|group| group.dead.from(after));
    let dead = dead.map(|(id, dead)| (MessageId(id), dead));
    let mut bodies = history.bodies();
    search(dead, limit, |id, dead| {
        let message = if takes(which, &dead.reason, dead.time) { topic.message(id) } else { None };
        let Some(message) = message else { return Ok(None) };
        let (key, body) = bodies::read(&mut bodies, message)?.unwrap_or_default();
        let taken = bodies::takes(filter, key.as_deref(), &body);
        let body = bodies::written(&body);
        Ok(taken.then(|| made(DeadLetterWithBody { id, dead, message, key, body })))
    })
}

/// The members of [`Redrive`].
const REDRIVE: [&str; 10] = [
    "ids",
    "group",
    "reason",
    "older_than_s",
    "text",
    "order",
    "sku",
    "channel",
    "delivery",
    "key",
];

/// Tries dead letters again, with a new count of attempts.
///
/// In the topic `deliveries`, the parsed content is applied again.
#[utoipa::path(post, path = "/v1/topics/{topic}/dead/redrive", operation_id = "redrive",
    tag = "queue", params(("topic" = String, Path),
        ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    request_body = Redrive,
    responses((status = 200, body = Concerned), (status = 404, body = Problem)))]
pub(crate) async fn redrive(
    State(admin): State<AdminApi>,
    Path(topic): Path<String>,
    headers: HeaderMap,
    body: RequestBody,
) -> Result<Json<Concerned>, Problem> {
    let idempotency = propose::idempotency(&headers, &body.0)?;
    let request: Redrive =
        if body.0.is_empty() { Redrive::default() } else { body.json_of(&REDRIVE)? };
    if topic == DELIVERIES_TOPIC {
        let messages = deliveries::redrive(&admin, &request, idempotency).await?;
        return Ok(Json(Concerned { messages }));
    }
    let group = request.which.group.clone().unwrap_or_else(|| GROUP.into());
    if let Some(ids) = &request.ids {
        let wrong = || Problem::invalid_field("ids", "ids of what was given up");
        let ids: Option<Vec<_>> = ids.iter().map(|id| parse_message_id(id)).collect();
        let messages = ids.filter(|ids| ids.len() <= REQUEST_MESSAGES_MAX).ok_or_else(wrong)?;
        let what = QueueRequestKind::Redrive { group, messages };
        let messages = submit_counted_once(&admin, &topic, idempotency, what).await?;
        return Ok(Json(Concerned { messages }));
    }
    let messages = redrive_group(&admin, &topic, &group, &request, idempotency).await?;
    Ok(Json(Concerned { messages }))
}

/// Redrives all dead letters that match a filter, page by page.
async fn redrive_group(
    admin: &AdminApi,
    topic: &str,
    group: &str,
    request: &Redrive,
    idempotency: Option<(Key, Key)>,
) -> Result<u64, Problem> {
    let mut chunks = admin.chunks(topic, idempotency).await?;
    let mut after = (!chunks.ended).then_some(0);
    while let Some(from) = after {
        let page = dead_letters_of(admin, topic, request, from).await?;
        let next = page.next.and_then(|next| parse_message_id(&next));
        after = next.map(|next| next.0.saturating_add(1));
        let messages = page.items;
        if !messages.is_empty() {
            let what = QueueRequestKind::Redrive { group: group.into(), messages };
            chunks.count += submit_counted_once(admin, topic, chunks.take(), what).await?;
        }
    }
    admin.end(chunks).await
}

/// The requested dead letters, from a number on.
async fn dead_letters_of(
    admin: &AdminApi,
    topic: &str,
    request: &Redrive,
    from: u64,
) -> Result<ListPage<MessageId>, Problem> {
    let (topic, which, filter) = (topic.to_string(), request.which.clone(), request.filter.clone());
    admin
        .read_state(move |frozen, history| {
            let topic = frozen.data.queue.topic(&topic).ok_or_else(|| unknown(&topic))?;
            let page = (from, REQUEST_MESSAGES_MAX);
            found(history, topic, (&which, &filter), page, |found| (found.id, 0))
        })
        .await
}

/// Deletes a dead letter. It is not tried again.
#[utoipa::path(delete, path = "/v1/topics/{topic}/dead/{id}", operation_id = "delete_dead",
    tag = "queue", params(("topic" = String, Path), ("id" = String, Path), DeadLetterFilters),
    responses((status = 200, body = Concerned), (status = 404, body = Problem)))]
pub(crate) async fn forget(
    State(admin): State<AdminApi>,
    Path((topic, id)): Path<(String, String)>,
    Query(which): Query<DeadLetterFilters>,
) -> Result<Json<Concerned>, Problem> {
    let missing = || Problem::missing(format!("no message {id:?} was given up"));
    let forgotten = if topic == DELIVERIES_TOPIC {
        deliveries::forget(&admin, &id).await?
    } else {
        let message = parse_message_id(&id).ok_or_else(missing)?;
        let group = which.group.unwrap_or_else(|| GROUP.into());
        submit_counted(&admin, &topic, QueueRequestKind::Forget { group, messages: vec![message] })
            .await?
    };
    match forgotten {
        0 => Err(missing()),
        messages => Ok(Json(Concerned { messages })),
    }
}

/// Deletes a message for all groups. A worker that has leased it finds its lease gone.
#[utoipa::path(delete, path = "/v1/topics/{topic}/messages/{id}", operation_id = "delete_message",
    tag = "queue", params(("topic" = String, Path), ("id" = String, Path)),
    responses((status = 200, body = Concerned), (status = 404, body = Problem)))]
pub(crate) async fn remove(
    State(admin): State<AdminApi>,
    Path((topic, id)): Path<(String, String)>,
) -> Result<Json<Concerned>, Problem> {
    let missing = || Problem::missing(format!("there is no message {id:?}"));
    let message = parse_message_id(&id).ok_or_else(missing)?;
    match submit_counted(&admin, &topic, QueueRequestKind::Remove(vec![message])).await? {
        0 => Err(missing()),
        messages => Ok(Json(Concerned { messages })),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // A cursor with the highest possible number must not stop the node.
    #[test]
    fn a_cursor_may_be_any_id() {
        let after = |cursor: &str| {
            after(&serde_json::from_value(serde_json::json!({ "cursor": cursor })).unwrap())
        };
        assert_eq!(after("u7").unwrap(), 8);
        assert_eq!(after("n9223372036854775807").unwrap(), u64::MAX);
        assert!(after("n9223372036854775808").is_err());
    }

    // A thousand bodies of 256 KiB would be in memory at once, as JSON.
    #[test]
    fn a_page_ends_where_its_bodies_are_large() {
        let messages = || (1..=100).map(|n| (MessageId(n), ()));
        let page = |bytes| search(messages(), 50, |id, ()| Ok(Some((id, bytes)))).unwrap();
        assert_eq!((page(10).items.len(), page(10).next), (50, Some("u50".into())));
        let large = page(1 << 20);
        assert_eq!((large.items.len(), large.next), (8, Some("u8".into())));
    }
}
