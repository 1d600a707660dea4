//! The answer of a channel's API, and what its status means.

use bytes::Bytes;
use hyper::header::RETRY_AFTER;
use hyper::{HeaderMap, StatusCode};
use runtime::clock;
use runtime::http::retry_after_ms;
use serde::Deserializer;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::reason::reason;
use super::{ApiError, OUTAGE_PAUSE_MS_MAX};
use crate::settings::without_secrets;

/// The wait after a rate limit without a time.
const WAIT_MS: u64 = 2_000;
/// Most characters of a channel's own error text that are shown.
const QUOTED_MAX: usize = 200;
/// The start of a body that is looked at to describe it.
const DESCRIBED_BYTES_MAX: usize = 256 << 10;

/// An answer with any status.
#[derive(Clone, Debug)]
pub struct HttpResponse {
    pub status: StatusCode,
    pub headers: HeaderMap,
    /// The whole body.
    pub body: Bytes,
}

impl HttpResponse {
    /// The body, if the call succeeded.
    pub fn success(self) -> Result<Bytes, ApiError> {
        let status = self.status;
        if status.is_success() {
            return Ok(self.body);
        }
        Err(match status {
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => {
                ApiError::Unauthorised(super::Denial {
                    status: Some(status),
                    reason: self.complaint(),
                })
            }
            StatusCode::NOT_FOUND | StatusCode::GONE => ApiError::NotFound(reason(&self.body)),
            StatusCode::TOO_MANY_REQUESTS => ApiError::Limited { wait_ms: self.wait_ms() },
            StatusCode::SERVICE_UNAVAILABLE if self.headers.contains_key(RETRY_AFTER) => {
                ApiError::Unavailable { wait_ms: self.wait_ms().min(OUTAGE_PAUSE_MS_MAX) }
            }
            StatusCode::REQUEST_TIMEOUT | StatusCode::TOO_EARLY => {
                ApiError::Unreachable(self.complaint())
            }
            status if status.is_redirection() => {
                ApiError::Refused(format!("{status}: redirects are not followed"))
            }
            status if status.is_client_error() => ApiError::Refused(self.complaint()),
            _ => ApiError::Unreachable(self.complaint()),
        })
    }

    /// The parsed body, if the call succeeded.
    pub(crate) fn parsed<T: DeserializeOwned>(self) -> Result<T, ApiError> {
        parsing::json::read(&self.success()?).map_err(ApiError::Unreadable)
    }

    /// The body, or `None` if the API says that it does not know the record. A 404 without JSON does not come from the
    /// API itself but from something in front of it, and must not cause an order to be given up.
    pub fn body_if_found(self) -> Result<Option<Bytes>, ApiError> {
        let missing = matches!(self.status, StatusCode::NOT_FOUND | StatusCode::GONE);
        let own = || serde_json::from_slice(&self.body).is_ok_and(|value: Value| value.is_object());
        if missing && own() { Ok(None) } else { self.success().map(Some) }
    }

    /// The number in a header.
    pub(crate) fn number(&self, header: &str) -> Option<f64> {
        self.headers.get(header)?.to_str().ok()?.trim().parse().ok()
    }

    /// How long the channel asks us to wait.
    #[must_use]
    pub fn wait_ms(&self) -> u64 {
        retry_after_ms(&self.headers, clock::now_ms()).unwrap_or(WAIT_MS)
    }

    /// The status, and the service's own reason if the body has one.
    #[must_use]
    pub fn complaint(&self) -> String {
        let status = self.status;
        reason(&self.body)
            .map_or_else(|| status.to_string(), |reason| format!("{status}: {reason}"))
    }
}

/// Reads an error text of a service as [`quoted`] does. Null is an empty text.
pub(crate) fn foreign_text<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    parsing::json::or_default::<String, D>(from).map(|text| quoted(&text))
}

/// Says what a body is that should be JSON, without any secret of this process.
pub(crate) fn described(body: &[u8]) -> String {
    let start = String::from_utf8_lossy(body.get(..DESCRIBED_BYTES_MAX).unwrap_or(body));
    parsing::json::describe(without_secrets(&start).as_bytes())
}

/// A service's own text on one line, shortened, and without any secret of this process.
#[must_use]
pub fn quoted(text: &str) -> String {
    let text = without_secrets(text);
    let words: Vec<&str> = text.split_whitespace().take(QUOTED_MAX).collect();
    words.join(" ").chars().take(QUOTED_MAX).collect()
}
