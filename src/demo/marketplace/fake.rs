//! A server for tests. It answers as the test says, and records the requests.
#![expect(clippy::unwrap_used, clippy::missing_panics_doc, reason = "tests fail by panicking")]

use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{HeaderMap, Method, Request, Response};
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::Instant;

#[derive(Clone, Debug)]
pub struct FakeRequest {
    pub method: Method,
    /// The path and the query.
    pub target: String,
    pub headers: HeaderMap,
    pub body: Bytes,
}

impl FakeRequest {
    /// The value of a header; empty if there is none.
    #[must_use]
    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", |value| value.to_str().unwrap())
    }

    #[must_use]
    pub fn json(&self) -> serde_json::Value {
        serde_json::from_slice(&self.body).unwrap()
    }
}

/// The server. It ends when it is dropped.
pub struct Fake {
    pub url: String,
    asked: Arc<Mutex<Vec<FakeRequest>>>,
    _server: JoinSet<()>,
}

impl Fake {
    /// Starts a server on a port of its own.
    pub async fn start<F, R>(response: F) -> Self
    where
        F: Fn(FakeRequest) -> R + Clone + Send + 'static,
        R: Future<Output = Response<Full<Bytes>>> + Send + 'static,
    {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let asked = Arc::new(Mutex::new(Vec::new()));
        let mut server = JoinSet::new();
        server.spawn(serve(listener, response, Arc::clone(&asked)));
        Self { url, asked, _server: server }
    }

    /// Starts a server that answers every request in the same way.
    pub async fn always(status: u16, body: &'static str) -> Self {
        Self::start(move |_| async move { reply_with(status, body) }).await
    }

    /// All requests, in order.
    #[must_use]
    pub fn asked(&self) -> Vec<FakeRequest> {
        self.asked.lock().unwrap().clone()
    }
}

pub fn reply_with(status: u16, body: impl Into<Bytes>) -> Response<Full<Bytes>> {
    Response::builder().status(status).body(Full::new(body.into())).unwrap()
}

async fn serve<F, R>(listener: TcpListener, response: F, asked: Arc<Mutex<Vec<FakeRequest>>>)
where
    F: Fn(FakeRequest) -> R + Clone + Send + 'static,
    R: Future<Output = Response<Full<Bytes>>> + Send + 'static,
{
    let mut connections = JoinSet::new();
    while let Ok((stream, _)) = listener.accept().await {
        let (response, asked) = (response.clone(), Arc::clone(&asked));
        let service = service_fn(move |request: Request<Incoming>| {
            let (response, asked) = (response.clone(), Arc::clone(&asked));
            async move {
                let (head, body) = request.into_parts();
                let body = body.collect().await?.to_bytes();
                let target = head.uri.to_string();
                let one = FakeRequest { method: head.method, target, headers: head.headers, body };
                asked.lock().unwrap().push(one.clone());
                Ok::<_, hyper::Error>(response(one).await)
            }
        });
        connections.spawn(async move {
            let _ = http1::Builder::new().serve_connection(TokioIo::new(stream), service).await;
        });
    }
}

/// Panics if more calls arrived in any time than a bucket with this rate allows. On a busy machine, calls may arrive
/// late by up to `slack`.
pub fn check_rate(
    whose: &str,
    calls: &[Instant],
    (per_second, burst): (f64, f64),
    slack: Duration,
) {
    for (n, first) in calls.iter().enumerate() {
        for (count, last) in (1_u32..).zip(calls.iter().skip(n)) {
            let time = last.duration_since(*first) + slack;
            let most = time.as_secs_f64().mul_add(per_second, burst) + 0.01;
            assert!(
                f64::from(count) <= most,
                "{whose}: {count} calls in {time:?}, the first is number {n}"
            );
        }
    }
}
