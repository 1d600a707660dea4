//! The HTTP client: one request, one answer, whatever its status. A request is never repeated.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Body as _;
use hyper::header::{CONTENT_LENGTH, HeaderValue, USER_AGENT};
use hyper::{HeaderMap, Request};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use runtime::http::root;
use serde_json::Value;

/// Timeout for one answer.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);

/// The address of a listener. A bare port number means loopback.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Door(pub SocketAddr);

impl From<u16> for Door {
    fn from(port: u16) -> Self {
        Self((Ipv4Addr::LOCALHOST, port).into())
    }
}

impl From<SocketAddr> for Door {
    fn from(address: SocketAddr) -> Self {
        Self(address)
    }
}

/// Reusable connections to any nodes.
#[derive(Clone)]
pub struct Http {
    client: Client<HttpConnector, Full<Bytes>>,
    patience: Duration,
}

#[derive(Clone, Debug)]
pub struct Answer {
    pub status: u16,
    pub headers: HeaderMap,
    pub body: Bytes,
}

impl Answer {
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    /// The body as JSON, for tests.
    ///
    /// # Panics
    /// If the body is not JSON.
    #[expect(clippy::panic, reason = "only tests call this")]
    pub fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_else(|_| panic!("no JSON: {}", self.text()))
    }

    /// The value of a header, or nothing if there is none.
    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", |value| value.to_str().unwrap_or("(not ASCII)"))
    }
}

impl Default for Http {
    fn default() -> Self {
        Self::new()
    }
}

impl Http {
    /// A client with a timeout of 20 s for an answer.
    pub fn new() -> Self {
        Self::patient(RESPONSE_TIMEOUT)
    }

    /// A client with a given timeout for an answer.
    pub fn patient(patience: Duration) -> Self {
        let mut connector = HttpConnector::new();
        connector.set_nodelay(true);
        // Each request is sent only once, because the tests count how often it arrives.
        let mut builder = Client::builder(TokioExecutor::new());
        Self { client: builder.retry_canceled_requests(false).build(connector), patience }
    }

    /// Sends one request. Returns an error if no complete answer came.
    pub async fn request(
        &self,
        to: impl Into<Door>,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: Bytes,
    ) -> Result<Answer, String> {
        let Door(address) = to.into();
        let mut request = Request::builder().method(method).uri(format!("http://{address}{path}"));
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let request = request.body(Full::new(body)).map_err(|error| error.to_string())?;
        let late = |_| format!("no answer in {} s", self.patience.as_secs());
        tokio::time::timeout(self.patience, self.exchange(request)).await.map_err(late)?
    }

    /// Sends a request to any URL, without a timeout. Returns an error if the connection is refused or breaks.
    pub async fn exchange(&self, mut request: Request<Full<Bytes>>) -> Result<Answer, String> {
        // The simulated shops refuse a request without these headers.
        let length = request.body().size_hint().lower();
        if !request.method().is_safe() {
            request.headers_mut().entry(CONTENT_LENGTH).or_insert(length.into());
        }
        request.headers_mut().entry(USER_AGENT).or_insert(HeaderValue::from_static("testkit"));
        let response = self.client.request(request).await.map_err(|error| root(&error))?;
        let (head, body) = response.into_parts();
        let body = body.collect().await.map_err(|error| root(&error))?.to_bytes();
        Ok(Answer { status: head.status.as_u16(), headers: head.headers, body })
    }
}
