//! Replaces the network by answers that were set before.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::error::Error;

use bytes::Bytes;
use http_body_util::Full;
use hyper::{HeaderMap, Request, Response, StatusCode};

#[path = "../../../../src/node/runtime/http/retry_after.rs"]
mod retry_after;

pub use retry_after::{millis, retry_after_ms, retry_after_within_ms};

/// More calls than any client makes for a few rows, however long it waits for a feed.
const CALLS_MAX: usize = 1_000;

/// The address of the APIs. Credentials must not be sent to any other address, whatever the APIs answer.
pub const BASE: &str = "127.0.0.1:1";

/// Headers with credentials, which only the channel may see.
const SECRET: [&str; 4] =
    ["authorization", "x-shopify-access-token", "x-amz-access-token", "wm_sec.access_token"];

thread_local! {
    static ANSWERS: RefCell<VecDeque<Answer>> = const { RefCell::new(VecDeque::new()) };
    static CALLS: Cell<usize> = const { Cell::new(0) };
}

#[derive(Clone, Debug)]
pub struct Answer {
    /// The status, or `None` if the connection ends without an answer.
    pub status: Option<StatusCode>,
    pub headers: HeaderMap,
    pub body: Bytes,
}

/// Sets the answers to the next calls of this thread. The last one is repeated.
pub fn answer(responses: impl IntoIterator<Item = Answer>) {
    ANSWERS.set(responses.into_iter().collect());
    CALLS.set(0);
}

/// Returns true if the host of a URL is that of [`BASE`].
#[must_use]
pub fn is_loopback(host: &str) -> bool {
    host == "127.0.0.1"
}

/// The HTTP client through which all calls go.
#[derive(Debug)]
pub struct Https;

/// The connection ended without an answer.
#[derive(Debug, thiserror::Error)]
#[error("the connection ended")]
pub struct Ended;

impl Ended {
    /// Returns true if nothing was sent.
    pub const fn is_connect(&self) -> bool {
        false
    }
}

pub const fn https() -> Https {
    Https
}

/// Returns true if a certificate was refused. These connections have none.
pub const fn is_untrusted(_: &Ended) -> bool {
    false
}

/// The text of an error.
pub fn root(error: &dyn Error) -> String {
    error.to_string()
}

impl Https {
    /// Gives the next answer.
    pub async fn request(
        &self,
        request: Request<Full<Bytes>>,
    ) -> Result<Response<Full<Bytes>>, Ended> {
        let is_ours = request.uri().authority().is_some_and(|authority| authority == BASE);
        let tells = SECRET.iter().any(|name| request.headers().contains_key(*name));
        assert!(is_ours || !tells, "a credential goes to {}", request.uri());
        CALLS.set(CALLS.get() + 1);
        assert!(CALLS.get() < CALLS_MAX, "a client asks without end");
        let reply = ANSWERS.with_borrow_mut(|responses| {
            if responses.len() > 1 { responses.pop_front() } else { responses.front().cloned() }
        });
        let Some(Answer { status: Some(status), headers, body }) = reply else {
            return Err(Ended);
        };
        let mut response = Response::new(Full::new(body));
        (*response.status_mut(), *response.headers_mut()) = (status, headers);
        Ok(response)
    }
}
