//! The server of the queue: it checks the signature of a call, parses it, carries it out and answers.

use std::{io, sync::Arc};

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::{
    Method, Request, Response, StatusCode,
    body::Incoming,
    header::{CONTENT_TYPE, HeaderName, HeaderValue},
};
use serde_json::Value;
use tokio::{
    net::TcpListener,
    time::{Instant, sleep_until},
};

use super::{
    QueueInner, QueueState,
    action::{Action, ReceiveParameters},
    error::QueueError,
    sigv4::{self, Verifier},
};
use crate::{
    clock::{self, BothClocks},
    door::{Answer, CallFault, CallRefusal},
    options::Outage,
};

const BODY_BYTES_MAX: usize = 2 * 1024 * 1024;
const JSON: HeaderValue = HeaderValue::from_static("application/x-amz-json-1.0");
const REQUEST_ID: HeaderName = HeaderName::from_static("x-amzn-requestid");
const QUERY_ERROR: HeaderName = HeaderName::from_static("x-amzn-query-error");

/// Answers calls until the queue closes.
pub(super) async fn serve(inner: Arc<QueueInner>, listener: TcpListener) {
    let door = inner.door.clone();
    let handle = move |request| {
        let inner = Arc::clone(&inner);
        async move { handle(&inner, request).await }
    };
    door.serve(listener, handle).await;
}

async fn handle(inner: &QueueInner, request: Request<Incoming>) -> Result<Answer, io::Error> {
    let outage = inner.door.outage.borrow().clone();
    let (fault, id) = roll(inner, &outage);
    let refuse = |rejection| match rejection {
        CallRefusal::ServerError(status) => respond(Err(QueueError::Internal(status))),
        CallRefusal::Throttled { .. } => respond(Err(QueueError::RequestThrottled)),
    };
    let call = async { Ok(respond(call(inner, request).await)) };
    let mut response = inner.door.answer(outage, fault, refuse, call).await?;
    if let Ok(id) = HeaderValue::from_str(&id) {
        response.headers_mut().insert(REQUEST_ID, id);
    }
    Ok(response)
}

/// Chooses a random fault for this call, and creates its id.
fn roll(inner: &QueueInner, outage: &Outage) -> (Option<CallFault>, String) {
    let mut state = inner.lock();
    let QueueState { mishaps, faults, counts, .. } = &mut *state;
    let fault = CallFault::roll(mishaps, faults.server_error, faults.throttled, faults.answer_lost);
    counts.calls += 1;
    counts.outage_calls += u64::from(*outage != Outage::None || fault.is_some());
    (fault, mishaps.uuid())
}

async fn call(inner: &QueueInner, request: Request<Incoming>) -> Result<Value, QueueError> {
    let (parts, body) = request.into_parts();
    let body = Limited::new(body, BODY_BYTES_MAX).collect().await;
    let body = body.map_err(|_| QueueError::Serialization("the body is too large".to_owned()))?;
    let body = body.to_bytes();
    let options = &inner.options;
    let verifier =
        Verifier { credentials: &options.credentials, region: &options.region, service: "sqs" };
    let signed = sigv4::RequestToCheck {
        method: parts.method.as_str(),
        uri: &parts.uri,
        headers: &parts.headers,
        body: &body,
    };
    verifier.verify(&signed, clock::now_ms()).inspect_err(|_| {
        inner.lock().counts.unauthorized += 1;
    })?;
    let is_json = parts.headers.get(CONTENT_TYPE) == Some(&JSON);
    if parts.method != Method::POST || !is_json {
        return Err(QueueError::UnknownOperation);
    }
    let target = parts.headers.get("x-amz-target").and_then(|target| target.to_str().ok());
    match Action::read(options, target.unwrap_or_default(), &body)? {
        Action::Receive(ask) => receive(inner, &ask).await,
        action => inner.act(|state| state.answer(options, action, BothClocks::read())),
    }
}

/// Waits for messages up to the timeout of the call. If the client closes the connection, this future is dropped and
/// the wait ends.
async fn receive(inner: &QueueInner, ask: &ReceiveParameters) -> Result<Value, QueueError> {
    let deadline = Instant::now() + ask.wait;
    let mut changed = inner.changed.subscribe();
    let mut poll = None;
    loop {
        let (received, next) = {
            let mut state = inner.lock();
            let received = state.receive(&inner.options, ask, BothClocks::read())?;
            (received, state.messages.next_visible())
        };
        if let Some(received) = received {
            inner.changed.send_replace(());
            return Ok(received);
        }
        if Instant::now() >= deadline {
            return Ok(Value::Object(serde_json::Map::new()));
        }
        poll.get_or_insert_with(|| LongPoll::begin(inner));
        let next = next.map_or(deadline, |next| next.min(deadline));
        tokio::select! {
            // It fails only when the sender is gone, and the sender lives in `inner`.
            _ = changed.changed() => {}
            () = sleep_until(next) => {}
        }
    }
}

/// Counts a long poll until it ends in any way.
struct LongPoll<'a>(&'a QueueInner);

impl<'a> LongPoll<'a> {
    fn begin(inner: &'a QueueInner) -> Self {
        inner.act(|state| state.counts.polls += 1);
        Self(inner)
    }
}

impl Drop for LongPoll<'_> {
    fn drop(&mut self) {
        self.0.act(|state| state.counts.polls -= 1);
    }
}

fn respond(result: Result<Value, QueueError>) -> Answer {
    let (status, body, query_error) = match result {
        Ok(body) => (200, body, None),
        Err(error) => (error.status(), error.body(), error.query_error()),
    };
    let mut response = Response::new(Full::new(Bytes::from(body.to_string())));
    *response.status_mut() =
        StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    response.headers_mut().insert(CONTENT_TYPE, JSON);
    if let Some(query_error) = query_error {
        response.headers_mut().insert(QUERY_ERROR, query_error);
    }
    response
}
