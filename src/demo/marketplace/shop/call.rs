//! A call of a channel's API, and helpers for its answer.

use base64::{Engine, engine::general_purpose::STANDARD};
use bytes::Bytes;
use http_body_util::Full;
use hyper::{
    HeaderMap, Method, Response, StatusCode, Uri,
    header::{
        AUTHORIZATION, CONTENT_LENGTH, CONTENT_TYPE, HOST, HeaderValue, RETRY_AFTER, USER_AGENT,
    },
};
use serde_json::Value;

pub(crate) use crate::door::Answer;
use crate::door::CallRefusal;

/// A call, parsed.
#[derive(Clone)]
pub(crate) struct ShopCall {
    pub(crate) method: Method,
    /// The path, not decoded.
    pub(crate) path: String,
    /// The query, decoded.
    pub(crate) query: Vec<(String, String)>,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
    /// `http://` and the requested host.
    pub(crate) origin: String,
    /// The request of `Dialect::proof_for` was answered correctly.
    pub(crate) is_proven: bool,
}

impl ShopCall {
    pub(crate) fn new(method: Method, uri: &Uri, headers: HeaderMap, body: Bytes) -> Self {
        let host = headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or("localhost");
        Self {
            method,
            path: uri.path().to_owned(),
            query: pairs(uri.query().unwrap_or_default()),
            origin: format!("http://{host}"),
            is_proven: false,
            headers,
            body,
        }
    }

    /// The first parameter with this name.
    pub(crate) fn param(&self, name: &str) -> Option<&str> {
        self.query.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
    }

    /// The values of a parameter that is separated by commas or repeated.
    pub(crate) fn list(&self, name: &str) -> Vec<&str> {
        let given = self.query.iter().filter(|(key, _)| key == name);
        given.flat_map(|(_, value)| value.split(',')).filter(|item| !item.is_empty()).collect()
    }

    /// A number in the query, or `default`. An error if it is not within `1..=max`.
    pub(crate) fn count(&self, name: &str, default: usize, max: usize) -> Result<usize, String> {
        let Some(text) = self.param(name) else { return Ok(default) };
        let count = text.parse().ok().filter(|count| (1..=max).contains(count));
        count.ok_or_else(|| format!("{name} must be between 1 and {max}"))
    }

    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).and_then(|value| value.to_str().ok())
    }

    /// The user and password of HTTP Basic.
    pub(crate) fn basic(&self) -> Option<(String, String)> {
        let text = self.authorization("basic")?;
        let text = String::from_utf8(STANDARD.decode(text).ok()?).ok()?;
        text.split_once(':').map(|(user, password)| (user.to_owned(), password.to_owned()))
    }

    pub(crate) fn bearer(&self) -> Option<&str> {
        self.authorization("bearer")
    }

    fn authorization(&self, wanted: &str) -> Option<&str> {
        let (scheme, value) = self.header(AUTHORIZATION.as_str())?.split_once(' ')?;
        scheme.eq_ignore_ascii_case(wanted).then_some(value.trim())
    }

    /// A field of a form.
    pub(crate) fn form(&self, name: &str) -> Option<String> {
        let text = std::str::from_utf8(&self.body).ok()?;
        pairs(text).into_iter().find(|(key, _)| key == name).map(|(_, value)| value)
    }
}

pub(crate) fn json(status: u16, body: &Value) -> Answer {
    let mut response = Response::new(Full::new(Bytes::from(body.to_string())));
    *response.status_mut() = StatusCode::from_u16(status).unwrap_or(StatusCode::OK);
    let kind = HeaderValue::from_static("application/json; charset=utf-8");
    response.headers_mut().insert(CONTENT_TYPE, kind);
    response
}

/// The refusal of a server in front of the channel: firewalls want an agent, and eBay's servers the length of a body.
pub(super) fn refuse_malformed(method: &Method, headers: &HeaderMap) -> Option<Answer> {
    let has_body = matches!(*method, Method::POST | Method::PUT | Method::PATCH);
    if !headers.contains_key(USER_AGENT) {
        Some(titled(403, "Forbidden: no User-Agent"))
    } else if has_body && !headers.contains_key(CONTENT_LENGTH) {
        Some(titled(411, "Length Required"))
    } else {
        None
    }
}

/// An error page.
pub(crate) fn titled(status: u16, title: &str) -> Answer {
    let text = format!("<html><head><title>{title}</title></head><body>{status}</body></html>");
    let mut response = Response::new(Full::new(Bytes::from(text)));
    *response.status_mut() = StatusCode::from_u16(status).unwrap_or(StatusCode::BAD_GATEWAY);
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("text/html"));
    response
}

/// The answer of a proxy in front of the channel.
pub(crate) fn page(rejection: CallRefusal) -> Answer {
    let (status, wait) = match rejection {
        CallRefusal::ServerError(status) => (status, None),
        CallRefusal::Throttled { retry_after } => (429, Some(retry_after)),
    };
    let mut response = titled(status, &status.to_string());
    if let Some(wait) = wait {
        response.headers_mut().insert(RETRY_AFTER, HeaderValue::from(wait));
    }
    response
}

/// The value of HTTP Basic.
pub(crate) fn basic(user: &str, password: &str) -> String {
    format!("Basic {}", STANDARD.encode(format!("{user}:{password}")))
}

fn pairs(text: &str) -> Vec<(String, String)> {
    let pairs = text.trim_start_matches('?').split('&').filter(|pair| !pair.is_empty());
    pairs
        .map(|pair| {
            let (key, value) = pair.split_once('=').unwrap_or((pair, ""));
            (decoded(key), decoded(value))
        })
        .collect()
}

/// Percent-decoding as in forms. Invalid escapes stay as they are.
pub(crate) fn decoded(text: &str) -> String {
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text.as_bytes();
    while let Some((first, after)) = rest.split_first() {
        let escape = (*first == b'%').then(|| after.get(..2)).flatten();
        let escaped = escape
            .and_then(|hex| std::str::from_utf8(hex).ok())
            .and_then(|hex| u8::from_str_radix(hex, 16).ok());
        bytes.push(escaped.unwrap_or(if *first == b'+' { b' ' } else { *first }));
        rest = if escaped.is_some() { after.get(2..).unwrap_or_default() } else { after };
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// If a filter were not decoded, it would find nothing, and polling would seem to work. A token with a plus would
    /// never be found.
    #[test]
    fn queries_are_decoded() {
        let text = "filter=lastmodifieddate%3A%5B2026..%5D&token=a%2Bb%3D&q=a+b%zz&empty&x=1%2";
        let expected = [
            ("filter", "lastmodifieddate:[2026..]"),
            ("token", "a+b="),
            ("q", "a b%zz"),
            ("empty", ""),
            ("x", "1%2"),
        ];
        assert_eq!(pairs(text), expected.map(|(key, value)| (key.into(), value.into())));
    }
}
