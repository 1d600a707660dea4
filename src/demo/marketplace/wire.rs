//! The HTTP client of all simulated services, and the answers that they record.

use std::{fmt::Write, time::Duration};

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::{Response, body::Incoming};
use hyper_util::{
    client::legacy::{Client, connect::HttpConnector},
    rt::TokioExecutor,
};

use crate::history::RequestOutcome;

const CONNECT_MAX: Duration = Duration::from_secs(1);
/// Most bytes of an answer that are read. Fewer are kept.
const ANSWER_BYTES_MAX: usize = 64 * 1024;
const ANSWER_CHARS_KEPT: usize = 512;

pub(crate) type HttpClient = Client<HttpConnector, Full<Bytes>>;

pub(crate) fn client() -> HttpClient {
    let mut connector = HttpConnector::new();
    connector.set_connect_timeout(Some(CONNECT_MAX));
    connector.set_nodelay(true);
    Client::builder(TokioExecutor::new()).http1_title_case_headers(true).build(connector)
}

/// Reads the whole answer, and keeps the start of its body.
pub(crate) async fn answered(response: Response<Incoming>) -> RequestOutcome {
    let status = response.status().as_u16();
    let body = Limited::new(response.into_body(), ANSWER_BYTES_MAX).collect().await;
    let body = body.map(http_body_util::Collected::to_bytes).unwrap_or_default();
    let body = String::from_utf8_lossy(&body).chars().take(ANSWER_CHARS_KEPT).collect();
    RequestOutcome::Answered { status, body }
}

/// An error with its causes, because the outermost error says little.
pub(crate) fn in_full(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(inner) = cause {
        text = format!("{text}: {inner}");
        cause = inner.source();
    }
    text
}

/// Lower-case hex.
#[must_use]
pub fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::with_capacity(64), |mut text, byte| {
        // Writing to a string cannot fail.
        let _ = write!(text, "{byte:02x}");
        text
    })
}
