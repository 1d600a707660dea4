//! The parts that all clients of channels' APIs share: a call is written, limited, sent and judged here.
//!
//! No redirect is followed: a credential is only sent to the host that the config names.
//!
//! An answer of a JSON API ([`ChannelApi::of_json`]) reaches its client without the text around the JSON, and only if its
//! tree fits into memory.
//!
//! | module | holds |
//! | --- | --- |
//! | `call` | one call before it is sent |
//! | `budget` | the service's quotas, which all callers share |
//! | `gate` | the check of rate and lease before each call |
//! | `meter`, `recording` | the calls of a channel on this node: their number, and a copy for a bug report |
//! | `timeout` | how long a call may take |
//! | `response` | the answer, and what its status means |
//! | `reason` | the service's own words in a failed response |
//! | `change` | the same for a call that changes something |

pub mod budget;
mod call;
mod change;
pub mod gate;
pub mod meter;
mod reason;
pub mod recording;
mod response;
mod timeout;

use std::time::Duration;

use bytes::Bytes;
use http_body_util::BodyExt as _;
use hyper::header::HeaderName;
use hyper::{Method, Request, StatusCode};
use parsing::json;
use runtime::http::{Https, https, is_untrusted, root};
use tokio::time::Instant;

use crate::settings::check_base_url;

pub use crate::settings::Credential;
pub use call::ApiCall;
pub use response::{HttpResponse, quoted};
pub(crate) use response::{described, foreign_text};
use timeout::GrowingTimeout;

/// The default limit of an answer in bytes: a page of two hundred orders, with room for shops whose extensions add much
/// to each.
pub(crate) const RESPONSE_BYTES_MAX: usize = 16 << 20;

/// The longest pause between calls during an outage, whatever the channel asks for. `WordPress` asks for ten minutes during
/// an update of seconds, and sells again right after it.
pub const OUTAGE_PAUSE_MS_MAX: u64 = 30_000;

/// The header with the epoch of a push. No channel needs it. A record of calls then shows which node made a call, and
/// whether one came too late.
const EPOCH: HeaderName = HeaderName::from_static("stockraft-epoch");

/// Why a channel's API gave no usable answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ApiError {
    /// The credentials are invalid, or do not allow this. An operator must fix it, so an early retry is useless.
    #[error("not authorised: {0}")]
    Unauthorised(Denial),
    /// Nothing is at this URL, and it was not the API that said so: the base URL is wrong, or the API is switched off.
    /// Retry slowly.
    #[error("nothing is found at this address{}", .0.as_ref().map(|why| format!(": {why}")).unwrap_or_default())]
    NotFound(Option<String>),
    /// Too many calls. Do not retry before the wait is over.
    #[error("the shop limits the rate; wait {wait_ms} ms")]
    Limited {
        /// Milliseconds, a minute at most.
        wait_ms: u64,
    },
    /// The channel is down for a while, as for maintenance, and did nothing.
    #[error("the shop is unavailable, as during maintenance; wait {wait_ms} ms")]
    Unavailable {
        /// Milliseconds, [`OUTAGE_PAUSE_MS_MAX`] at most.
        wait_ms: u64,
    },
    /// The channel refused this call, and will refuse it again.
    #[error("refused: {0}")]
    Refused(String),
    /// No answer, or a fault of the channel. Retry with growing pauses.
    #[error("no response: {0}")]
    Unreachable(String),
    /// The API answers, but does not match the config. An operator must fix that. No single record is at fault.
    #[error("{0}")]
    Unusable(String),
    /// The answer cannot be parsed. The same call would most likely return the same.
    #[error("the response cannot be read: {0}")]
    Unreadable(String),
}

/// The reason why credentials were not accepted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub struct Denial {
    /// 401 or 403, if the status of a response is the cause.
    pub status: Option<StatusCode>,
    pub reason: String,
}

impl ApiError {
    /// A denial that does not follow from a status.
    #[must_use]
    pub const fn unauthorised(reason: String) -> Self {
        Self::Unauthorised(Denial { status: None, reason })
    }

    /// Returns true if a grant was refused, and not the client. An OAuth issuer responds to a wrong client with 401.
    pub(crate) fn refuses_grant(&self) -> bool {
        matches!(self, Self::Unauthorised(denial) if denial.status != Some(StatusCode::UNAUTHORIZED))
    }

    /// Returns true if the same call is expected to succeed later.
    #[must_use]
    pub const fn passes(&self) -> bool {
        matches!(self, Self::Limited { .. } | Self::Unavailable { .. } | Self::Unreachable(_))
    }

    /// Returns true if a channel that is down may answer so. A maintenance page may have the status 200 or 404.
    #[must_use]
    pub const fn may_be_outage(&self) -> bool {
        matches!(
            self,
            Self::Unavailable { .. } | Self::Unreachable(_) | Self::NotFound(_) | Self::Unusable(_)
        )
    }

    /// The pause that the channel asks for; 0 if it names none.
    #[must_use]
    pub const fn wait_ms(&self) -> u64 {
        match self {
            Self::Limited { wait_ms } | Self::Unavailable { wait_ms } => *wait_ms,
            _ => 0,
        }
    }
}

/// Why a call has no answer at all. For a change, the caller needs to know whether it may have been carried out.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoResponse {
    /// The call cannot be written as a request.
    #[error("no request: {0}")]
    Invalid(String),
    /// There was no connection, so nothing was sent.
    #[error("{0}")]
    Unsent(String),
    /// The server's certificate is not valid, so nothing was sent.
    #[error("{0}")]
    Untrusted(String),
    /// The call was sent, perhaps in part, and no answer came.
    #[error("{0}")]
    Unanswered(String),
    /// The answer exceeds its limit.
    #[error("the response is longer than {0} bytes")]
    TooLong(usize),
    /// The answer would take too much memory.
    #[error("the response is too large: {0}")]
    TooLarge(String),
    /// The status says success, but the body is something else than JSON.
    #[error(
        "the response is no JSON: {0}. An error of a plugin, a login, a firewall or a cache may respond in place of the \
         API. Check api.base_url and the shop's error log"
    )]
    NoJson(String),
}

impl NoResponse {
    /// Returns true if the network may be the cause.
    const fn is_unreachable(&self) -> bool {
        matches!(self, Self::Unsent(_) | Self::Untrusted(_) | Self::Unanswered(_))
    }
}

impl From<NoResponse> for ApiError {
    fn from(broken: NoResponse) -> Self {
        match broken {
            NoResponse::Invalid(reason) => Self::Refused(reason),
            NoResponse::Unsent(reason)
            | NoResponse::Untrusted(reason)
            | NoResponse::Unanswered(reason) => Self::Unreachable(reason),
            NoResponse::TooLong(_) | NoResponse::TooLarge(_) => {
                Self::Unreadable(broken.to_string())
            }
            NoResponse::NoJson(_) => Self::Unusable(broken.to_string()),
        }
    }
}

/// One page of changes, for APIs whose body does not name the next page.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangesPage {
    /// The page as the API wrote it.
    pub body: Bytes,
    /// How to request the next page; `None` after the last.
    pub next: Option<String>,
}

/// An API at one address.
pub struct ChannelApi {
    http: Https,
    base: String,
    response_bytes_max: usize,
    /// A fixed timeout. Without it, `GET` and the other methods each have one that grows.
    timeout: Option<Duration>,
    get_timeout: GrowingTimeout,
    other_timeout: GrowingTimeout,
    is_json: bool,
}

impl ChannelApi {
    /// Creates a client for a base URL: as [`check_base_url`] allows it, with or without a path, without a query. The error
    /// does not repeat the URL.
    pub fn new(base_url: &str) -> Result<Self, String> {
        check_base_url(base_url)?;
        Ok(Self::unchecked(base_url))
    }

    /// Like [`new`](Self::new), for an API that answers JSON. The body of each answer is then safe to parse.
    pub fn of_json(base_url: &str) -> Result<Self, String> {
        Ok(Self { is_json: true, ..Self::new(base_url)? })
    }

    /// Like [`new`](Self::new), but http is allowed for any host. Only for content that is verified otherwise, or
    /// that does not leave the machine's link.
    #[must_use]
    pub fn unchecked(base_url: &str) -> Self {
        Self {
            http: https(),
            base: base_url.trim_end_matches('/').into(),
            response_bytes_max: RESPONSE_BYTES_MAX,
            timeout: None,
            get_timeout: GrowingTimeout::default(),
            other_timeout: GrowingTimeout::default(),
            is_json: false,
        }
    }

    /// Sets another limit for the bytes of an answer.
    #[must_use]
    pub fn bounded(mut self, response_bytes_max: usize) -> Self {
        self.response_bytes_max = response_bytes_max;
        self
    }

    /// Sets a fixed timeout, from the connection to the last byte of the answer.
    #[must_use]
    pub fn lasting(mut self, timeout: Duration) -> Self {
        self.timeout = Some(timeout);
        self
    }

    /// Sends a call once its [`budget`] and the [`gate`] allow it. The answer may have any status: [`HttpResponse::success`] and
    /// [`HttpResponse::body_if_found`] judge it.
    pub async fn send(&self, call: ApiCall) -> Result<HttpResponse, NoResponse> {
        self.send_timed(call).await.0
    }

    /// Like [`send`](Self::send). Also returns the time that the channel took, without the waits before the call.
    pub async fn send_timed(&self, call: ApiCall) -> (Result<HttpResponse, NoResponse>, Duration) {
        // The gate checks the lease, so it comes after this wait.
        let admission = match budget::admit(&call).await {
            Ok(admission) => admission,
            Err(wait) => return (Ok(budget::refusal(wait)), Duration::ZERO),
        };
        let (expected, exchange) = (call.version.clone(), meter::begin(&call));
        let request = match self.permitted(call).await {
            Ok(request) => request,
            Err(unsent) => return (Err(unsent), Duration::ZERO),
        };
        let is_get = request.method() == Method::GET;
        let growing = if is_get { &self.get_timeout } else { &self.other_timeout };
        // A write never gets a shorter timeout than a read.
        let timeout = self.timeout.unwrap_or_else(|| growing.get().max(self.get_timeout.get()));
        let sent = Instant::now();
        let response = match tokio::time::timeout(timeout, self.exchange(request)).await {
            Ok(Ok(response)) => {
                growing.record_response(sent.elapsed());
                if self.is_json { only_json(response) } else { Ok(response) }
            }
            Ok(Err(broken)) => Err(broken),
            Err(_) => {
                growing.missed(timeout);
                Err(NoResponse::Unanswered(format!("no response in {} s", timeout.as_secs_f32())))
            }
        };
        meter::record_unanswered(response.as_ref().is_err_and(NoResponse::is_unreachable));
        if let Ok(response) = &response {
            meter::record_version(expected, &response.headers);
            if let Some(admission) = admission {
                admission.settle(response);
            }
        }
        if let Some(exchange) = exchange {
            meter::record(exchange.ended(&response, sent.elapsed()));
        }
        (response, sent.elapsed())
    }

    /// Returns true if the host responds, with any status. The request has no credentials, so it uses no quota of the account.
    pub async fn responds(&self) -> bool {
        !self.send(ApiCall::get("/robots.txt")).await.is_err_and(|error| error.is_unreachable())
    }

    /// The request of a call, once the [`gate`] allows it.
    async fn permitted(&self, call: ApiCall) -> Result<Request<call::Body>, NoResponse> {
        if !call.is_harmless {
            gate::allow_effect()?;
        }
        let quota = call.quota;
        let mut request = call.request(&self.base)?;
        if let Some(epoch) = gate::pass_for(quota).await? {
            request.headers_mut().insert(EPOCH, epoch.into());
        }
        Ok(request)
    }

    async fn exchange(&self, request: Request<call::Body>) -> Result<HttpResponse, NoResponse> {
        let response = self.http.request(request).await.map_err(|error| {
            let reason = root(&error);
            if is_untrusted(&error) {
                NoResponse::Untrusted(reason)
            } else if error.is_connect() {
                NoResponse::Unsent(reason)
            } else {
                NoResponse::Unanswered(reason)
            }
        })?;
        let (head, mut body) = response.into_parts();
        // Each piece is copied at once. A list of pieces of one byte each would take many times the limit.
        let mut bytes = Vec::new();
        while let Some(frame) = body.frame().await {
            let frame = frame.map_err(|error| NoResponse::Unanswered(root(&error)))?;
            let Ok(chunk) = frame.into_data() else { continue };
            if bytes.len() + chunk.len() > self.response_bytes_max {
                return Err(NoResponse::TooLong(self.response_bytes_max));
            }
            bytes.extend_from_slice(&chunk);
        }
        Ok(HttpResponse { status: head.status, headers: head.headers, body: bytes.into() })
    }

    /// Returns the query of the next page that an answer names, if it is on this API and this path.
    ///
    /// The next page may be given as a URL, as a path with a query, or as a query alone. Only its query is ever used,
    /// so that no answer can send a credential elsewhere. Another host or path is still an error, because it would be
    /// other data.
    pub fn next_query<'a>(&self, path: &str, next: &'a str) -> Result<&'a str, ApiError> {
        let foreign = || ApiError::Unreadable("the next page is at another address".into());
        let (at, query) = next.split_once('?').ok_or_else(foreign)?;
        let own = format!("{}{path}", self.base);
        let own_path =
            own.split_once("://").and_then(|(_, rest)| rest.find('/').map(|at| &rest[at..]));
        if at.is_empty() || at == own || Some(at) == own_path { Ok(query) } else { Err(foreign()) }
    }
}

/// Cuts the body of an answer down to its JSON. An error needs no JSON: its status says enough.
fn only_json(mut response: HttpResponse) -> Result<HttpResponse, NoResponse> {
    match json::find(&response.body) {
        Some(found) => response.body = response.body.slice(found),
        None if response.status.is_success() && response.status != StatusCode::NO_CONTENT => {
            return Err(NoResponse::NoJson(described(&response.body)));
        }
        None => {}
    }
    json::check_values(&response.body, json::VALUES_MAX).map_err(NoResponse::TooLarge)?;
    Ok(response)
}

/// Refuses a page with more records than were asked for.
pub fn check_page(records: usize, requested: usize) -> Result<(), ApiError> {
    if records > requested {
        return Err(ApiError::Unusable(format!(
            "a page has {records} records, and at most {requested} were asked for. A plugin, an adapter or a proxy may \
             ignore the size of a page"
        )));
    }
    Ok(())
}

#[cfg(test)]
mod tests;
