//! A receiver of webhooks, and a caller of APIs, for shops of every kind.

use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use base64::{Engine, engine::general_purpose::STANDARD};
use bytes::Bytes;
use driver::http::Http;
use http_body_util::{BodyExt, Full};
use hyper::{Request, Response, StatusCode, Version, header::HeaderMap, server::conn::http1};
use hyper_util::rt::TokioIo;
use marketplace::{ShopOptions, SimulatedShop};
use serde_json::Value;
use sha2::{Digest, Sha256};
use tokio::net::{TcpListener, TcpSocket};

/// The timeout of every wait, so that a test that hangs fails and does not block the run.
const PATIENCE: Duration = Duration::from_secs(30);

pub(crate) async fn soon<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(PATIENCE, future).await.expect("it takes too long")
}

pub(crate) async fn start(options: ShopOptions) -> SimulatedShop {
    SimulatedShop::start(options).await.unwrap()
}

/// A URL that refuses connections. No other test can get its port while the socket lives.
pub(crate) fn refusing_url() -> (String, TcpSocket) {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    (format!("http://{}/", socket.local_addr().unwrap()), socket)
}

/// One request as it arrived.
#[derive(Clone, Debug)]
pub(crate) struct Seen {
    pub(crate) at: Instant,
    pub(crate) method: String,
    /// Path and query.
    pub(crate) path: String,
    pub(crate) version: Version,
    pub(crate) headers: BTreeMap<String, String>,
    pub(crate) body: Bytes,
    /// The status of the receiver's response.
    pub(crate) answered: u16,
}

impl Seen {
    pub(crate) fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap()
    }

    pub(crate) fn header(&self, name: &str) -> &str {
        self.headers.get(name).unwrap_or_else(|| panic!("no {name} in {self:?}"))
    }
}

/// A receiver's response: the status and the body.
pub(crate) struct Reply(pub(crate) u16, pub(crate) String);

impl From<u16> for Reply {
    fn from(status: u16) -> Self {
        Self(status, format!("said {status}"))
    }
}

type Answers = dyn Fn(usize, &Seen) -> Reply + Send + Sync;

/// A server that records requests. The test chooses the response to each.
pub(crate) struct Receiver {
    pub(crate) url: String,
    seen: Arc<Mutex<Vec<Seen>>>,
}

impl Receiver {
    pub(crate) async fn open<R: Into<Reply>>(
        response: impl Fn(usize, &Seen) -> R + Send + Sync + 'static,
    ) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/hooks/north", listener.local_addr().unwrap());
        let receiver = Self { url, seen: Arc::default() };
        let response: Arc<Answers> = Arc::new(move |nth, seen| response(nth, seen).into());
        let seen = Arc::clone(&receiver.seen);
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let (seen, response) = (Arc::clone(&seen), Arc::clone(&response));
                let service = hyper::service::service_fn(move |request: Request<_>| {
                    let (seen, response) = (Arc::clone(&seen), Arc::clone(&response));
                    async move { take(request, &seen, &*response).await }
                });
                tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
            }
        });
        receiver
    }

    /// All requests so far.
    pub(crate) fn seen(&self) -> Vec<Seen> {
        self.seen.lock().unwrap().clone()
    }
}

async fn take(
    request: Request<hyper::body::Incoming>,
    seen: &Mutex<Vec<Seen>>,
    reply: &Answers,
) -> Result<Response<Full<Bytes>>, Infallible> {
    let (parts, body) = request.into_parts();
    let text = |value: &hyper::header::HeaderValue| value.to_str().unwrap().to_owned();
    let mut arrived = Seen {
        at: Instant::now(),
        method: parts.method.to_string(),
        path: parts.uri.to_string(),
        version: parts.version,
        headers: parts.headers.iter().map(|(k, v)| (k.to_string(), text(v))).collect(),
        body: body.collect().await.unwrap().to_bytes(),
        answered: 0,
    };
    let Reply(status, body) = {
        let mut seen = seen.lock().unwrap();
        let reply = reply(seen.len(), &arrived);
        arrived.answered = reply.0;
        seen.push(arrived);
        reply
    };
    let mut response = Response::new(Full::new(Bytes::from(body)));
    *response.status_mut() = StatusCode::from_u16(status).unwrap();
    // A sender that follows a redirect comes back with this path.
    response.headers_mut().insert("location", "/elsewhere".parse().unwrap());
    Ok(response)
}

/// An answer of a sender's API.
#[derive(Debug)]
pub(crate) struct Answered {
    pub(crate) status: u16,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Value,
}

/// Calls a sender's API; an error is a broken connection.
pub(crate) async fn call(
    method: &str,
    url: &str,
    headers: &[(&str, &str)],
    body: &str,
) -> Result<Answered, String> {
    let request = Request::builder().method(method).uri(url);
    let request = headers.iter().fold(request, |request, (k, v)| request.header(*k, *v));
    send(request.body(Full::new(Bytes::from(body.to_owned()))).unwrap()).await
}

/// Sends a request whose response is JSON; an error is a broken or refused connection.
pub(crate) async fn send(request: Request<Full<Bytes>>) -> Result<Answered, String> {
    let response = soon(Http::new().exchange(request)).await?;
    Ok(Answered { status: response.status, body: response.json(), headers: response.headers })
}

/// The value of `Authorization` with the shop's API id and secret.
pub(crate) fn basic(shop: &SimulatedShop) -> String {
    let ShopOptions { api_id, api_secret, .. } = shop.options();
    format!("Basic {}", STANDARD.encode(format!("{api_id}:{api_secret}")))
}

/// HMAC-SHA256 implemented from its definition, so that the signing library is not checked against itself.
pub(crate) fn hmac_sha256(key: &[u8], message: &[u8]) -> Vec<u8> {
    let mut block = [0_u8; 64];
    if key.len() > 64 {
        block[..32].copy_from_slice(&Sha256::digest(key));
    } else {
        block[..key.len()].copy_from_slice(key);
    }
    let pad = |with: u8| block.map(|byte| byte ^ with).to_vec();
    let inner = Sha256::digest([pad(0x36), message.to_vec()].concat());
    Sha256::digest([pad(0x5c), inner.to_vec()].concat()).to_vec()
}

pub(crate) fn distinct<T: Ord>(values: impl IntoIterator<Item = T>) -> usize {
    values.into_iter().collect::<BTreeSet<_>>().len()
}
