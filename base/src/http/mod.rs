//! Connections, errors and `Retry-After` for all HTTP clients of this process.

mod retry_after;

use bytes::Bytes;
use http_body_util::Full;
use hyper::body::Body;
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client as HttpClient;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;

pub use retry_after::{millis, retry_after_ms, retry_after_within_ms};

/// The HTTP client for all requests of this process: HTTPS, or HTTP if the URL says so.
pub type Https<B = Full<Bytes>> = HttpClient<HttpsConnector<HttpConnector>, B>;

/// Creates a client that trusts the same authorities as browsers.
pub fn https<B>() -> Result<Https<B>, rustls::Error>
where
    B: Body + Send,
    B::Data: Send,
{
    let connector = HttpsConnectorBuilder::new()
        .with_provider_and_webpki_roots(rustls::crypto::ring::default_provider())?
        .https_or_http()
        .enable_http1()
        .build();
    Ok(HttpClient::builder(TokioExecutor::new()).build(connector))
}

/// The innermost error, which says what the system reported.
pub fn root(error: &dyn std::error::Error) -> String {
    error.source().map_or_else(|| error.to_string(), root)
}
