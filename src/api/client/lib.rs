//! A client of a node's API, for the command line and the console.
//!
//! A function of [`calls`] creates an [`ApiCall`]. [`ApiClient::fetch`] sends it over HTTP, and reads the response into a type of
//! the crate `schema`. The console passes the same calls to the API's router. [`ApiClient::call`] sends and returns plain JSON.
#![forbid(unsafe_code)]
#![expect(clippy::indexing_slicing, reason = "JSON indexed by name is null where nothing is")]

pub mod calls;
mod decode;
mod nodes;
mod request;
mod response;

use std::io::{self, Read};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{StreamExt as _, stream};
use http_body_util::{BodyExt, Full, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper::header::{AUTHORIZATION, CONTENT_TYPE};
use hyper::{Method, Request, Response, StatusCode};
use serde::de::DeserializeOwned;
use serde_json::Value;

use runtime::clock::now_ms;
use runtime::http::{Https, https, retry_after_ms, root};

pub use decode::read;
use nodes::Nodes;
pub use request::{ApiCall, ApiRequest, RawFile};
pub use response::ApiResponse;

const TIMEOUT: Duration = Duration::from_secs(30);
/// Bytes of a file that are read at once.
const CHUNK_BYTES: usize = 64 * 1024;

/// A client of the API at one node, or at the best of several.
#[derive(Clone)]
pub struct ApiClient {
    http: Https,
    nodes: Arc<Nodes>,
    token: String,
    timeout: Duration,
    change_key: Option<String>,
}

#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The node cannot be reached, or the answer broke off.
    #[error("{node}: {reason}")]
    Unreachable {
        /// The node's URL.
        node: String,
        reason: String,
    },
    /// The node refused the request.
    #[error("{node}: {status}: {detail}")]
    Refused {
        /// The node's URL.
        node: String,
        status: StatusCode,
        /// The reason, in the node's words.
        detail: String,
        /// When to ask again, if the node says so.
        retry_after: Option<Duration>,
        /// The problem document, or null if the response is not JSON.
        problem: Box<Value>,
    },
    /// The request succeeded, and the answer is not what this release expects.
    #[error(
        "{node}: the request succeeded, but its answer cannot be read: {reason}. Check that this is the admin listener of \
         a node, and use the stockraft command of that node's release"
    )]
    Unreadable {
        /// The node's URL.
        node: String,
        /// The part of the answer that does not fit.
        reason: String,
    },
    /// The URL is invalid.
    #[error("{0}")]
    Setup(String),
}

impl ApiClient {
    /// Creates a client of the nodes at some URLs, with an admin token. An address without a scheme means `http://`.
    pub fn new(nodes: &[impl AsRef<str>], token: &str) -> Result<Self, ClientError> {
        let nodes =
            Nodes::new(nodes).ok_or_else(|| ClientError::Setup("no node is named".into()))?;
        Ok(Self {
            http: https(),
            nodes: Arc::new(nodes),
            token: token.into(),
            timeout: TIMEOUT,
            change_key: None,
        })
    }

    /// The URL of the node that is asked.
    #[must_use]
    pub fn node(&self) -> String {
        self.nodes.current().into()
    }

    /// The URLs of all nodes.
    #[must_use]
    pub fn nodes(&self) -> &[String] {
        &self.nodes.urls
    }

    /// Chooses the node to ask, unless one is chosen.
    async fn choose(&self) -> Result<(), ClientError> {
        let none = |reason| ClientError::Unreachable { node: self.nodes.urls.join(", "), reason };
        self.nodes.choose(&self.http).await.map_err(none)
    }

    /// Returns true if the node is ready and reaches a leader. This needs no scope.
    pub async fn is_ready(&self) -> Result<bool, ClientError> {
        let response = self.in_time(self.send(Method::GET, "/readyz?leader", None)).await?;
        Ok(response.status().is_success())
    }

    /// Makes its writes one change, which is listed and can be undone.
    #[must_use]
    pub fn with_change_key(self, key: String) -> Self {
        Self { change_key: Some(key), ..self }
    }

    /// Extends the timeout of answers by `longer`.
    #[must_use]
    pub fn patient(self, longer: Duration) -> Self {
        Self { timeout: self.timeout.saturating_add(longer), ..self }
    }

    /// Sends a request, and reads the answer as a `T`. Fields that `T` lacks are ignored.
    pub async fn fetch<T: DeserializeOwned>(&self, call: &ApiCall<T>) -> Result<T, ClientError> {
        self.decode(&self.fetch_json(call).await?)
    }

    /// Like [`fetch`](Self::fetch), and keeps the JSON with the fields that `T` lacks.
    pub async fn send_request<T: DeserializeOwned>(
        &self,
        call: &ApiCall<T>,
    ) -> Result<ApiResponse<T>, ClientError> {
        self.json_response(self.fetch_json(call).await?)
    }

    /// Sends a request, and returns the answer's JSON. The future is boxed, so that callers do not compile it again.
    #[must_use]
    pub fn fetch_json<'a>(
        &'a self,
        call: &'a ApiRequest,
    ) -> BoxFuture<'a, Result<Value, ClientError>> {
        Box::pin(async { self.call(call.method.clone(), call.target()?, call.body.as_ref()).await })
    }

    /// Reads the JSON of an answer as a `T`, and keeps it.
    pub fn json_response<T: DeserializeOwned>(
        &self,
        json: Value,
    ) -> Result<ApiResponse<T>, ClientError> {
        Ok(ApiResponse { value: self.decode(&json)?, json })
    }

    /// Reads the JSON of an answer as a `T`, as [`fetch`](Self::fetch) does.
    fn decode<T: DeserializeOwned>(&self, json: &Value) -> Result<T, ClientError> {
        let read = if json.is_null() { Err("it is no JSON".into()) } else { read(json) };
        read.map_err(|reason| ClientError::Unreadable { node: self.node(), reason })
    }

    /// Sends a request. Returns the answer's JSON if it succeeded.
    pub async fn call(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Value, ClientError> {
        let exchange = async { self.read(self.send(method, path, body).await?).await };
        self.in_time(exchange).await
    }

    /// Posts a large body from a reader. Returns the answer's JSON if it succeeded.
    pub async fn upload(
        &self,
        call: &ApiRequest,
        from: impl Read + Send + 'static,
    ) -> Result<Value, ClientError> {
        let chunks = stream::try_unfold(from, |mut from| async {
            let read = runtime::task::blocking(move || {
                let mut chunk = vec![0; CHUNK_BYTES];
                let read = from.read(&mut chunk)?;
                chunk.truncate(read);
                Ok((Frame::data(Bytes::from(chunk)), (read > 0).then_some(from)))
            });
            let (chunk, rest) = read.await.map_err(io::Error::other).flatten()?;
            Ok::<_, io::Error>(rest.map(|rest| (chunk, rest)))
        });
        self.choose().await?;
        let request = self.request(call.method.clone(), call.target()?, "application/octet-stream");
        let request = request.body(StreamBody::new(chunks.boxed())).map_err(|e| self.setup(&e))?;
        let exchange = async {
            let response = https().request(request).await;
            self.read(response.map_err(|error| self.failed(root(&error)))?).await
        };
        self.in_time(exchange).await
    }

    /// The answer's JSON if it was a success.
    async fn read(&self, response: Response<Incoming>) -> Result<Value, ClientError> {
        let status = response.status();
        let retry_after = retry_after_ms(response.headers(), now_ms());
        let body = response.into_body().collect().await;
        let body = body.map_err(|error| self.failed(root(&error)))?.to_bytes();
        let reply: Value = serde_json::from_slice(&body).unwrap_or(Value::Null);
        if status.is_success() {
            return Ok(reply);
        }
        let detail = reply["detail"].as_str().unwrap_or_default().to_string();
        let retry_after = retry_after.map(Duration::from_millis);
        Err(ClientError::Refused {
            node: self.node(),
            status,
            detail,
            retry_after,
            problem: Box::new(reply),
        })
    }

    /// Requests a large answer, which is then read in pieces.
    pub async fn download(&self, call: &ApiCall<RawFile>) -> Result<Download, ClientError> {
        let path = call.target()?;
        let response = self.in_time(self.send(Method::GET, path, None)).await?;
        if response.status().is_success() {
            return Ok(Download { client: self.clone(), response });
        }
        // Request it once more as a whole, to get the reason.
        self.call(Method::GET, path, None).await?;
        Err(self.failed("it answered no and then yes; try again".into()))
    }

    async fn send(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Response<Incoming>, ClientError> {
        self.choose().await?;
        let body = Full::from(body.map(Value::to_string).unwrap_or_default());
        let request = self.request(method, path, "application/json").body(body);
        let request = request.map_err(|error| self.setup(&error))?;
        self.http.request(request).await.map_err(|error| self.failed(root(&error)))
    }

    fn request(&self, method: Method, path: &str, kind: &str) -> hyper::http::request::Builder {
        let mut request = Request::builder();
        if let Some(key) = &self.change_key {
            request = request.header(schema::changes::CHANGE_KEY, key);
        }
        request
            .method(method)
            .uri(format!("{}{path}", self.node()))
            .header(AUTHORIZATION, format!("Bearer {}", self.token))
            .header(CONTENT_TYPE, kind)
    }

    fn setup(&self, reason: &dyn std::fmt::Display) -> ClientError {
        ClientError::Setup(format!("{}: {reason}", self.node()))
    }

    async fn in_time<T>(
        &self,
        work: impl Future<Output = Result<T, ClientError>>,
    ) -> Result<T, ClientError> {
        let late = |_| self.failed(format!("no answer in {} s", self.timeout.as_secs()));
        tokio::time::timeout(self.timeout, work).await.map_err(late)?
    }

    fn failed(&self, reason: String) -> ClientError {
        let node = self.node();
        // A request that is repeated may find a better node.
        self.nodes.forget();
        ClientError::Unreachable { node, reason }
    }
}

/// A large answer that is still arriving.
pub struct Download {
    client: ApiClient,
    response: Response<Incoming>,
}

impl Download {
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        self.response.headers().get(name)?.to_str().ok()
    }

    /// The next piece; `None` at the end. An error if the answer breaks off before.
    pub async fn next(&mut self) -> Result<Option<Bytes>, ClientError> {
        let Self { client, response } = self;
        let frame = async {
            let frame = response.body_mut().frame().await.transpose();
            frame.map_err(|error| client.failed(root(&error)))
        };
        let frame = client.in_time(frame).await?;
        // Any other frame holds trailers, which are not used.
        Ok(frame.and_then(|frame| frame.into_data().ok()))
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    use super::*;

    // A client that is told to come back without a time would ask at once, and get the same answer.
    #[tokio::test]
    async fn a_refusal_says_when_to_ask_again() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let node = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            assert!(stream.read(&mut [0; 1024]).await.unwrap() > 0);
            let response = "HTTP/1.1 503 Service Unavailable\r\nretry-after: 2\r\n\
                          content-length: 0\r\n\r\n";
            stream.write_all(response.as_bytes()).await.unwrap();
        });
        let client = ApiClient::new(&[node], "token").unwrap();
        match client.call(Method::GET, "/", None).await {
            Err(ClientError::Refused { retry_after, .. }) => {
                assert_eq!(retry_after, Some(Duration::from_secs(2)));
            }
            other => panic!("{other:?}"),
        }
    }
}
