//! Requests that the state decides: proposed once, answered once.

use std::time::Duration;

use axum::http::{HeaderMap, HeaderValue};
use cluster::Role;
use state::command::reply::{Lacking, RequestOutcome, RequestRejection};
use state::command::{ApiRequest, RequestedChange};
use state::limits::NAME_LEN_MAX;
use state::queue::request::QueueResponse;
use state::{Command, Key, Reply};

use super::access;
use crate::changes::history;
use crate::{AdminApi, Problem};
use connectors::key;
use node::escrow::Requester;

/// How often a step without a response is proposed, and the pause before the next try. A leader may be elected meanwhile.
const TRIES: u32 = 6;
const PAUSE: Duration = Duration::from_millis(500);

impl AdminApi {
    /// Sends a request to the cluster. With an `Idempotency-Key`, the first response is repeated for 24 hours, with the
    /// log index of the first time. `body` is the content of the request.
    pub async fn submit(
        &self,
        headers: &HeaderMap,
        body: &[u8],
        mut request: ApiRequest,
    ) -> Result<(u64, RequestOutcome), Problem> {
        if let Some(action) = self.action_key(headers)? {
            request = request.in_action(action);
        }
        let ((_, first), response) = self.submit_as(requester(headers, body)?, request).await?;
        Ok((first, response))
    }

    /// Like [`submit`](Self::submit), for a known sender. Returns the log indices of this time and of the first one.
    pub async fn submit_as(
        &self,
        Requester { idempotency, token }: Requester<'_>,
        request: ApiRequest,
    ) -> Result<((u64, u64), RequestOutcome), Problem> {
        let token = token.map(Into::into);
        let (here, reply) = self.propose(&Command::Request { idempotency, request, token }).await?;
        // The next request at this node must see the change.
        self.caught_up(here).await?;
        match reply {
            Reply::Answered { answer: RequestOutcome::Refused(refused), .. } => Err(refused.into()),
            Reply::Answered { index, answer } => {
                self.observe_change(index);
                Ok(((here, index), answer))
            }
            Reply::KeyReused => Err(Problem::key_reused()),
            other => Err(Problem::internal(format!("unexpected reply {other:?}"))),
        }
    }
}

impl AdminApi {
    /// Makes a change that has no result. With an `Idempotency-Key` it is made only once. `content` identifies the
    /// request, by its path and content.
    pub async fn change_once(
        &self,
        headers: &HeaderMap,
        content: &[&[u8]],
        change: RequestedChange,
    ) -> Result<(), Problem> {
        self.change_with_undo(headers, content, change).await.map(drop)
    }

    /// Like [`change_once`](Self::change_once). Returns the id of the change that the command began, if it began one.
    pub async fn change_with_undo(
        &self,
        headers: &HeaderMap,
        content: &[&[u8]],
        change: RequestedChange,
    ) -> Result<Option<u64>, Problem> {
        let in_action = history::setting_request(|| change.clone().into());
        let request = in_action.unwrap_or(ApiRequest::Change(change));
        let (index, outcome) = self.submit(headers, &content.join(&0), request).await?;
        match outcome {
            RequestOutcome::Changed(Ok(())) => {
                Ok(self.read().state().data().changes.by_id().contains_key(&index).then_some(index))
            }
            RequestOutcome::Changed(Err(reason)) => Err(Problem::unprocessable("rejected", reason)),
            other => Err(Problem::internal(format!("unexpected answer {other:?}"))),
        }
    }

    /// Runs an operation on the cluster itself, which is no command. With an `Idempotency-Key`, a success is not
    /// repeated. A failed operation may be tried again.
    pub async fn done_once(
        &self,
        headers: &HeaderMap,
        content: &[&[u8]],
        done: impl Future<Output = Result<(), Problem>>,
    ) -> Result<(), Problem> {
        let Some((key, content)) = idempotency(headers, &content.join(&0))? else {
            return done.await;
        };
        // Without a cluster, no earlier request can have been done.
        if self.raft.status().role != Role::Uninitialised {
            self.barrier().await?;
        }
        let before = self.read().state().data().responses.get(&key).map(|response| response.body);
        if let Some(before) = before {
            return if before == content { Ok(()) } else { Err(Problem::key_reused()) };
        }
        done.await?;
        let (idempotency, request) =
            (Some((key, content)), ApiRequest::Change(RequestedChange::Noted));
        if let Err(problem) =
            self.propose(&Command::Request { idempotency, request, token: None }).await
        {
            tracing::warn!(?problem, "what was done could not be noted under its Idempotency-Key");
        }
        Ok(())
    }
}

/// A redrive in chunks. Under an `Idempotency-Key`, each chunk has its own key, and so has the end marker. If the
/// request is repeated, finished chunks count with their stored results, and the rest runs unless the end was reached.
pub struct RedriveChunks<'a> {
    topic: &'a str,
    under: Option<(Key, Key)>,
    next: u64,
    /// How many messages the chunks affected.
    pub count: u64,
    /// True if an earlier request finished all chunks.
    pub ended: bool,
}

impl RedriveChunks<'_> {
    /// The hashes of the next chunk's key.
    fn key(&self) -> Option<(Key, Key)> {
        let (own, sent) = self.under?;
        Some((key(&[&own[..], &self.next.to_be_bytes()].concat()), sent))
    }

    /// The hashes under which the state stores the next chunk's response.
    fn idempotency_hashes(&self) -> Option<(Key, Key)> {
        self.key().map(|once| of_topic(once, self.topic, "redrive"))
    }

    /// Takes the key for a chunk, and moves on to the next one.
    pub fn take(&mut self) -> Option<(Key, Key)> {
        let taken = self.key();
        self.next += 1;
        taken
    }
}

impl AdminApi {
    /// Finds the chunks that were already done under this key.
    pub async fn chunks<'a>(
        &self,
        topic: &'a str,
        under: Option<(Key, Key)>,
    ) -> Result<RedriveChunks<'a>, Problem> {
        let mut chunks = RedriveChunks { topic, under, next: 0, count: 0, ended: false };
        if under.is_some() {
            self.barrier().await?;
        }
        let replica = self.read();
        let responses = &replica.state().data().responses;
        while let Some((key, sent)) = chunks.idempotency_hashes()
            && let Some(response) = responses.get(&key)
        {
            match &response.reply {
                _ if response.body != sent => return Err(Problem::key_reused()),
                Reply::Answered {
                    answer: RequestOutcome::Queue(QueueResponse::Count(count)),
                    ..
                } => {
                    chunks.count += count;
                    chunks.next += 1;
                }
                _ => {
                    chunks.ended = true;
                    break;
                }
            }
        }
        Ok(chunks)
    }

    /// Records that there are no more chunks. Returns how many messages they affected.
    pub async fn end(&self, chunks: RedriveChunks<'_>) -> Result<u64, Problem> {
        if let Some(idempotency) = chunks.idempotency_hashes()
            && !chunks.ended
        {
            let request = ApiRequest::Change(RequestedChange::Noted);
            self.propose(&Command::Request {
                idempotency: Some(idempotency),
                request,
                token: None,
            })
            .await?;
        }
        Ok(chunks.count)
    }
}

/// The sender of a request with this content.
pub fn requester<'a>(headers: &'a HeaderMap, body: &[u8]) -> Result<Requester<'a>, Problem> {
    let token = headers.get(access::ASKER).and_then(|name| str::from_utf8(name.as_bytes()).ok());
    Ok(Requester { idempotency: idempotency(headers, body)?, token })
}

/// Hashes of the client's key and of the content that was sent with it. A key belongs to a token's name, not to its
/// secret, so the secret can be rotated between two tries.
pub fn idempotency(headers: &HeaderMap, body: &[u8]) -> Result<Option<(Key, Key)>, Problem> {
    let Some(value) = headers.get("idempotency-key") else { return Ok(None) };
    let text = value.to_str().ok().filter(|text| (1..=NAME_LEN_MAX).contains(&text.len()));
    let text = text.ok_or_else(|| {
        Problem::bad_request(format!("Idempotency-Key: 1 to {NAME_LEN_MAX} printable characters"))
    })?;
    let asker = headers.get(access::ASKER).map_or(&[][..], HeaderValue::as_bytes);
    let own = [b"idempotency", asker, text.as_bytes()].join(&0);
    Ok(Some((key(&own), key(body))))
}

/// Adds the topic and the operation: one key may be sent with the same body to another topic, which is another request.
#[must_use]
pub fn of_topic((own, sent): (Key, Key), topic: &str, verb: &str) -> (Key, Key) {
    (own, key(&[&sent[..], verb.as_bytes(), b"\0", topic.as_bytes()].concat()))
}

impl From<RequestRejection> for Problem {
    fn from(refused: RequestRejection) -> Self {
        match refused {
            RequestRejection::People(reason) => reason.into(),
            RequestRejection::Invalid(reason) => {
                Self::unprocessable("invalid", reason).with_named_field()
            }
            RequestRejection::UnknownSku(sku) => Self::unprocessable(
                "unknown_sku",
                format!("there is no SKU {sku:?}; a receipt creates it"),
            ),
            RequestRejection::Insufficient(lacking) => {
                let each: Vec<String> = lacking.iter().map(lack).collect();
                Self::conflict("insufficient_stock", each.join("; "))
            }
            RequestRejection::TooMany => Self::conflict(
                "too_many_reservations",
                "the cluster keeps no more reservations; let some go".into(),
            ),
            RequestRejection::UnknownReservation => Self::missing(
                "there is no such reservation, or it ended more than a day ago".into(),
            ),
            RequestRejection::Ended(status) => Self::conflict(
                "reservation_ended",
                format!("nothing is held any more: the reservation is {}", status.name()),
            ),
            RequestRejection::MoreThanHeld { sku, held } => {
                Self::conflict("more_than_held", format!("{held} of {sku:?} are held"))
            }
        }
    }
}

#[must_use]
pub fn lack(lack: &Lacking) -> String {
    let Lacking { sku, requested, available, .. } = lack;
    let place = lack.location.as_ref().map(|place| format!(" at {place:?}")).unwrap_or_default();
    format!("{requested} of {sku:?} wanted, {available} available{place}")
}

/// Retries a request after transient errors, such as an election. This is safe because no step of a change counts
/// twice.
pub async fn patiently<T, F: Future<Output = Result<T, Problem>>>(
    request: impl Fn() -> F,
) -> Result<T, Problem> {
    for tries in 1..TRIES {
        match request().await {
            Err(problem) if problem.is_passing() => tokio::time::sleep(PAUSE * tries).await,
            outcome => return outcome,
        }
    }
    request().await
}
