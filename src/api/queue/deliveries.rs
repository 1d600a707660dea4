//! The dead letters of the topic `deliveries`: webhooks that could not be applied.

use std::collections::BTreeSet;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use state::Key;
use state::command::reply::{RequestOutcome, StoredContent};
use state::command::{ApiRequest, Letter};
use state::machine::data::DeadLetter;
use state::queue::request::QueueResponse;

use crate::queue::bodies;
use crate::queue::dead_letters::{self, PAGE_BYTES_MAX};
use connectors::reparse;
use context::http::extract::Json;
use context::http::{propose, view};
use context::{AdminApi, Problem};
use node::escrow::Requester;
use node::replica::Frozen;
use node::replica::history::{Bodies, History};
use runtime::clock::rfc3339;
use schema::page::{ListPage, Paging};
use schema::queue::{
    DELIVERIES_TOPIC, DeadDelivery, DeadLetterFilters, DeadLetterOrder, MessageFilters, Redrive,
};

/// Dead letters applied again by one command. An order has up to a thousand lines.
const LETTERS: usize = 50;

/// Deliveries that could not be applied, with their bodies.
pub(crate) async fn dead(
    admin: &AdminApi,
    paging: Paging,
    which: DeadLetterFilters,
    filter: MessageFilters,
    order: DeadLetterOrder,
) -> Result<Json<ListPage<DeadDelivery>>, Problem> {
    let after = paging.cursor.as_deref().map(view::parse_position).transpose()?;
    let takes = move |letter: &DeadLetter| takes(&which, &filter, letter);
    admin
        .read_state(move |frozen, history| {
            letters(frozen, history, takes, order, after, paging.limit())
        })
        .await
        .map(Json)
}

fn takes(which: &DeadLetterFilters, filter: &MessageFilters, letter: &DeadLetter) -> bool {
    dead_letters::takes(which, &letter.reason, letter.time) && bodies::takes_letter(filter, letter)
}

/// The dead letters after an id. Returns fewer than `limit` if their bodies are large.
fn letters(
    frozen: &Frozen,
    history: &History,
    takes: impl Fn(&DeadLetter) -> bool,
    DeadLetterOrder { newest_first }: DeadLetterOrder,
    after: Option<(u64, u32)>,
    limit: usize,
) -> Result<ListPage<DeadDelivery>, Problem> {
    let letters = frozen.data.dead.entries().iter();
    let follows = |id, after| if newest_first { id < after } else { id > after };
    let letters = letters.filter(|(id, _)| after.is_none_or(|after| follows(**id, after)));
    let mut letters: Vec<_> = letters.filter(|(_, letter)| takes(letter)).collect();
    letters.sort_unstable_by_key(|(id, _)| *id);
    if newest_first {
        letters.reverse();
    }
    let mut bodies = history.bodies();
    let mut items = Vec::new();
    let mut bytes = 0;
    for ((index, n), letter) in &letters {
        if items.len() == limit || bytes >= PAGE_BYTES_MAX {
            break;
        }
        let (body, base64, parse_result) = body(&mut bodies, *index, *n)?;
        bytes += [&body, &parse_result].into_iter().flatten().map(String::len).sum::<usize>();
        items.push(DeadDelivery {
            id: format!("{index}.{n}"),
            reason: letter.reason.clone(),
            attempts: letter.attempts,
            channel: letter.channel.clone(),
            topic: letter.topic.clone(),
            delivery: letter.delivery.clone(),
            received: rfc3339(letter.received),
            time: rfc3339(letter.time),
            body,
            base64,
            understood: parse_result,
        });
    }
    let next =
        if items.len() < letters.len() { items.last().map(|last| last.id.clone()) } else { None };
    Ok(ListPage { items, next })
}

fn body(
    bodies: &mut Bodies,
    index: u64,
    n: u32,
) -> Result<(Option<String>, bool, Option<String>), Problem> {
    let stored = bodies.get(index, n).map_err(|error| Problem::internal(error.to_string()))?;
    Ok(match stored {
        None
        | Some(
            StoredContent::Message { .. } | StoredContent::Notice(_) | StoredContent::Ledger(_),
        ) => (None, false, None),
        Some(StoredContent::Facts(facts)) => (None, false, Some(format!("{facts:?}"))),
        Some(StoredContent::Body(bytes)) => match String::from_utf8(bytes) {
            Ok(text) => (Some(text), false, None),
            Err(error) => (Some(STANDARD.encode(error.as_bytes())), true, None),
        },
    })
}

/// Applies dead letters again, by their parsed content or by parsing the stored body again. Letters that cannot be
/// parsed or applied now either stay.
pub(crate) async fn redrive(
    admin: &AdminApi,
    request: &Redrive,
    idempotency: Option<(Key, Key)>,
) -> Result<u64, Problem> {
    let mut chunks = admin.chunks(DELIVERIES_TOPIC, idempotency).await?;
    if chunks.ended {
        return Ok(chunks.count);
    }
    for some in requested_letters(admin, request).await?.chunks(LETTERS) {
        loop {
            let letters = parsed_letters(admin, some.to_vec()).await?;
            if letters.is_empty() {
                break;
            }
            match concerned(admin, chunks.take(), letters).await? {
                RetryResult::Done(count) => {
                    chunks.count += count;
                    break;
                }
                // Another request did this chunk under the same key, so use its count.
                RetryResult::DoneBefore(count) => chunks.count += count,
                RetryResult::Ended => return Ok(chunks.count),
            }
        }
    }
    admin.end(chunks).await
}

/// The requested letters, oldest first.
async fn requested_letters(
    admin: &AdminApi,
    request: &Redrive,
) -> Result<Vec<(u64, u32)>, Problem> {
    let wrong = || Problem::invalid_field("ids", "ids of dead letters");
    let ids =
        request.ids.as_ref().map(|ids| ids.iter().map(|id| view::parse_position(id)).collect());
    let ids: Option<BTreeSet<(u64, u32)>> = ids.transpose().map_err(|_: Problem| wrong())?;
    let (which, filter) = (request.which.clone(), request.filter.clone());
    let found = admin.read_state(move |frozen, _| {
        let letters = frozen.data.dead.entries().iter();
        let requested = letters.filter(|(id, letter)| match &ids {
            Some(ids) => ids.contains(id),
            None => takes(&which, &filter, letter),
        });
        let mut letter_ids: Vec<_> = requested.map(|(id, _)| *id).collect();
        letter_ids.sort_unstable();
        Ok(letter_ids)
    });
    found.await
}

/// The letters that still exist and can be parsed.
async fn parsed_letters(
    admin: &AdminApi,
    letter_ids: Vec<(u64, u32)>,
) -> Result<Vec<Letter>, Problem> {
    let config = Arc::clone(&admin.config);
    let found = admin.read_state(move |frozen, history| {
        let (mut letters, mut bodies) = (Vec::new(), history.bodies());
        for letter_id in letter_ids {
            let Some(letter) = frozen.data.dead.get(&letter_id) else { continue };
            let stored = bodies.get(letter_id.0, letter_id.1);
            let facts = match stored.map_err(|error| Problem::internal(error.to_string()))? {
                Some(StoredContent::Facts(facts)) => Some(facts),
                Some(StoredContent::Body(body)) => config
                    .channel(&letter.channel)
                    .and_then(|channel| reparse(channel, &letter.topic, &body)),
                None
                | Some(
                    StoredContent::Message { .. }
                    | StoredContent::Notice(_)
                    | StoredContent::Ledger(_),
                ) => None,
            };
            letters.extend(facts.map(|facts| (letter_id, Some(facts))));
        }
        Ok(letters)
    });
    found.await
}

/// Deletes a dead letter.
pub(crate) async fn forget(admin: &AdminApi, id: &str) -> Result<u64, Problem> {
    let letter_id = view::parse_position(id);
    let letter_id =
        letter_id.map_err(|_| Problem::missing(format!("there is no dead letter {id:?}")))?;
    match concerned(admin, None, vec![(letter_id, None)]).await? {
        RetryResult::Done(count) | RetryResult::DoneBefore(count) => Ok(count),
        RetryResult::Ended => Ok(0),
    }
}

/// The result of a request about dead letters.
enum RetryResult {
    /// This many letters were changed.
    Done(u64),
    /// A request under the same key was done before, and changed this many letters.
    DoneBefore(u64),
    /// Another request under the same key has finished all chunks.
    Ended,
}

async fn concerned(
    admin: &AdminApi,
    once: Option<(Key, Key)>,
    letters: Vec<Letter>,
) -> Result<RetryResult, Problem> {
    let idempotency = once.map(|once| propose::of_topic(once, DELIVERIES_TOPIC, "redrive"));
    match admin
        .submit_as(Requester { idempotency, token: None }, ApiRequest::Letters(letters))
        .await?
    {
        ((here, first), RequestOutcome::Queue(QueueResponse::Count(count))) if here == first => {
            Ok(RetryResult::Done(count))
        }
        (_, RequestOutcome::Queue(QueueResponse::Count(count))) => {
            Ok(RetryResult::DoneBefore(count))
        }
        (_, RequestOutcome::Changed(_)) => Ok(RetryResult::Ended),
        (_, other) => Err(Problem::internal(format!("unexpected answer {other:?}"))),
    }
}
