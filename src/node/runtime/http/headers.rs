//! The headers that every outgoing request has.

use hyper::body::Body;
use hyper::header::{CONTENT_LENGTH, HeaderValue, USER_AGENT};
use hyper::{Method, Request};

/// Product and version, in the form that Amazon prescribes.
const AGENT: &str = concat!("stockraft/", env!("CARGO_PKG_VERSION"), " (Language=Rust)");

/// Adds the headers without which some servers refuse a request: firewalls want an agent, and eBay wants the length of an empty
/// body, which hyper leaves out.
pub(super) fn complete<B: Body>(request: &mut Request<B>) {
    let has_body = matches!(*request.method(), Method::POST | Method::PUT | Method::PATCH);
    let length = if has_body { request.body().size_hint().exact() } else { None };
    let headers = request.headers_mut();
    headers.entry(USER_AGENT).or_insert(HeaderValue::from_static(AGENT));
    if let Some(length) = length {
        headers.entry(CONTENT_LENGTH).or_insert(length.into());
    }
}
