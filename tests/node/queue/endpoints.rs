//! Promise: an endpoint gets every message of its topic, signed and in order, until it has accepted it. An endpoint
//! that wants no more messages gets none.

use std::convert::Infallible;
use std::fmt::Write as _;
use std::sync::{Arc, Mutex};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http_body_util::{BodyExt as _, Empty};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{HeaderMap, Method, Response};
use hyper_util::rt::TokioIo;
use parsing::signature::{Scheme, SignatureVerdict, SignedRequest, verify};
use runtime::clock;
use serde_json::{Value, json};
use testkit::{Cluster, Node, orders, unique, until, until_true};
use tokio::net::TcpListener;

use crate::support::command::{at, run};

/// A request to an endpoint, with the status that the endpoint answered.
#[derive(Clone, Debug)]
struct Posted {
    id: String,
    body: Value,
    genuine: bool,
    at_ms: u64,
    answer: u16,
}

/// An endpoint that gives the configured answers in turn, and 200 after that.
#[derive(Clone)]
struct Hook {
    port: u16,
    posted: Arc<Mutex<Vec<Posted>>>,
}

fn secret() -> String {
    format!("whsec_{}", STANDARD.encode([7; 32]))
}

impl Hook {
    async fn start(responses: &[u16]) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let hook = Self { port, posted: Arc::default() };
        let (served, responses) = (hook.clone(), Arc::<[u16]>::from(responses));
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let (hook, responses) = (served.clone(), Arc::clone(&responses));
                let service = service_fn(move |request| {
                    let (hook, responses) = (hook.clone(), Arc::clone(&responses));
                    async move { Ok::<_, Infallible>(hook.answer(request, &responses).await) }
                });
                tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
            }
        });
        hook
    }

    async fn answer(
        &self,
        request: hyper::Request<Incoming>,
        responses: &[u16],
    ) -> Response<Empty<Bytes>> {
        let (head, body) = request.into_parts();
        let body = body.collect().await.unwrap().to_bytes();
        let genuine = is_genuine(&head.headers, &body);
        let id = head.headers["webhook-id"].to_str().unwrap().to_string();
        let mut posted = self.posted.lock().unwrap();
        let reply = responses.get(posted.len()).copied().unwrap_or(200);
        let body = serde_json::from_slice(&body).unwrap();
        posted.push(Posted { id, body, genuine, at_ms: clock::now_ms(), answer: reply });
        let mut response = Response::builder().status(reply);
        if reply == 503 {
            response = response.header("retry-after", "2");
        }
        response.body(Empty::new()).unwrap()
    }

    fn posted(&self) -> Vec<Posted> {
        self.posted.lock().unwrap().clone()
    }

    fn taken(&self) -> Vec<Posted> {
        self.posted().into_iter().filter(|posted| posted.answer == 200).collect()
    }
}

/// Verifies the signature with this project's own implementation, which is tested against published vectors.
fn is_genuine(headers: &HeaderMap, body: &[u8]) -> bool {
    let scheme = Scheme::standard_webhooks(&[secret()]).unwrap();
    let request = SignedRequest {
        method: &Method::POST,
        target: "/",
        headers,
        body,
        now_ms: clock::now_ms(),
    };
    headers["content-type"] == "application/json"
        && matches!(verify(&scheme, &request, None), Ok(SignatureVerdict::Genuine(_)))
}

/// A node that sends these topics to these endpoints. Failed requests are soon repeated.
async fn node(endpoints: &[(&str, &str, &Hook)]) -> Cluster {
    let mut more = String::new();
    for name in ["orders.created", "stock.notices"] {
        let waits = "backoff = \"100ms\"\nbackoff_max = \"200ms\"";
        write!(more, "\n[[topic]]\nname = \"{name}\"\n{waits}\n").unwrap();
    }
    for (name, topic, hook) in endpoints {
        let (port, secret) = (hook.port, secret());
        write!(
            more,
            "\n[[endpoint]]\nname = \"{name}\"\ntopic = \"{topic}\"\nsecret = \"{secret}\"\n\
             url = \"http://127.0.0.1:{port}/hook\"\n"
        )
        .unwrap();
    }
    Cluster::start(1, |node| node.more.clone_from(&more)).await
}

/// Sells an order and waits until it is in the ledger, so that the messages about orders keep this order.
async fn sell(node: &Node) -> String {
    let order = 9_000_000_000_000_000 + unique() * 10;
    let response = node.webhook(&orders::create(order, "MUG", 1)).await.unwrap();
    assert_eq!(response.status, 200, "{}", response.text());
    let path = format!("/v1/orders/{}/{order}", testkit::CHANNEL);
    until("an order is in the ledger", async || node.try_get(&path).await).await;
    order.to_string()
}

// A shipper would ship the wrong goods if it missed an order, got an older message after a newer one, or could not
// recognise a repetition. And if it could not verify the sender, it would ship for anyone.
#[tokio::test(flavor = "multi_thread")]
async fn every_message_comes_signed_in_order_and_until_it_is_taken() {
    let hook = Hook::start(&[500, 503, 200, 302, 404]).await;
    let notices = Hook::start(&[]).await;
    let endpoints = [("shipper", "orders.created", &hook), ("alarm", "stock.notices", &notices)];
    let cluster = node(&endpoints).await;
    let node = &cluster.nodes[0];
    let mut sold = Vec::new();
    for _ in 0..4 {
        sold.push(sell(node).await);
    }
    until_true("all are taken", async || hook.taken().len() >= sold.len()).await;
    let posted = hook.posted();
    assert!(posted.iter().all(|posted| posted.genuine), "{posted:?}");
    let order = |posted: &Posted| posted.body["order"].as_str().unwrap().to_string();
    assert_eq!(hook.taken().iter().map(order).collect::<Vec<_>>(), sold);
    // The second message is sent only after the first has succeeded, and so on.
    let tried: Vec<String> = posted.iter().map(order).collect();
    let (first, second) = (sold[0].clone(), sold[1].clone());
    assert_eq!(tried[..5], [&first, &first, &first, &second, &second].map(Clone::clone));
    assert_eq!((&posted[0].id, &posted[3].id), (&posted[2].id, &posted[4].id));
    assert_ne!(posted[2].id, posted[3].id);
    // Retry-After was 2 s, and the backoff is at most 200 ms.
    let waited = posted[2].at_ms - posted[1].at_ms;
    assert!(waited >= 1_900, "it came back after {waited} ms");
    assert_eq!(posted.len(), sold.len() + 4);

    // No stock was received, so the first sale causes a shortfall.
    until_true("a notice is taken", async || !notices.taken().is_empty()).await;
    let notice = &notices.taken()[0];
    assert!(notice.genuine, "{notice:?}");
    assert_eq!((&notice.body["event"], &notice.body["sku"]), (&"shortfall".into(), &"MUG".into()));
    let metrics = node.api("GET", "/metrics", &[("authorization", &bearer())], "").await.unwrap();
    let line = "stockraft_endpoint_posts_total{endpoint=\"shipper\",outcome=\"failed\"} 4";
    assert!(metrics.text().contains(line), "{}", metrics.text());
}

fn bearer() -> String {
    format!("Bearer {}", testkit::TOKEN)
}

// An endpoint that was removed must not get requests for ever, and other endpoints must not suffer because of it.
#[tokio::test(flavor = "multi_thread")]
async fn an_endpoint_that_is_gone_is_left_alone() {
    let (gone, other) = (Hook::start(&[410]).await, Hook::start(&[]).await);
    let endpoints = [("gone", "orders.created", &gone), ("other", "orders.created", &other)];
    let cluster = node(&endpoints).await;
    let node = &cluster.nodes[0];
    sell(node).await;
    until_true("it was asked", async || !gone.posted().is_empty()).await;
    until_true("that is said", async || node.log().contains("it answered 410")).await;
    for _ in 0..3 {
        sell(node).await;
    }
    until_true("the other takes all", async || other.taken().len() == 4).await;
    assert_eq!(gone.posted().len(), 1);
}

// An endpoint that is stored at another node than its home would get nothing, or keep its old URL.
#[tokio::test(flavor = "multi_thread")]
async fn a_stored_endpoint_is_tested_and_follows_its_setting() {
    let (old, new) = (Hook::start(&[500]).await, Hook::start(&[]).await);
    let url = |hook: &Hook| format!("http://127.0.0.1:{}/hook", hook.port);
    let cluster = Cluster::start(2, testkit::steady).await;
    let node = &cluster.nodes[1];
    let setting = |words: &str| run(&mut at(node, &format!("setting {words}")));
    let edit = json!({ "values": { "url": url(&old), "topic": "orders.created" } });
    let saved = until("the endpoint is stored", async || {
        node.call("PUT", "/v1/settings/endpoint.shipper", Some(&edit)).await.ok()
    })
    .await;
    assert!(saved["token"].as_str().unwrap().starts_with("whsec_"));
    assert!(!setting("list").said.contains("whsec_"));
    for (words, reason) in [
        ("test endpoint.shipper", "responds with 500"),
        ("test endpoint.other", "no such endpoint"),
        ("set endpoint.shipper concurrency=0", "between 1 and"),
        ("set endpoint.shipper url=/hook", "names no host"),
    ] {
        setting(words).ends(1, reason);
    }
    let order = sell(node).await;
    until_true("the order is posted", async || !old.taken().is_empty()).await;
    assert_eq!(old.taken()[0].body["order"], order);

    // A new group starts with the oldest message.
    let values = format!("url={} secret={} group=again timeout=20s", url(&new), secret());
    setting(&format!("set endpoint.shipper {values}")).ends(0, "saved");
    until_true("the new URL is used", async || !new.taken().is_empty()).await;
    setting("test endpoint.shipper").ends(0, "accepted");
    let posted = new.posted();
    assert!(posted.iter().all(|posted| posted.genuine), "{posted:?}");
    assert_eq!(posted[1].body, json!({ "type": "test", "topic": "orders.created" }));
    setting("remove endpoint.shipper").ends(0, "removed");
    setting("test endpoint.shipper").ends(1, "no such endpoint");
}

// The group would keep each later message, and report a backlog that nobody reads.
#[tokio::test(flavor = "multi_thread")]
async fn a_removed_endpoint_takes_only_its_own_group() {
    let hook = Hook::start(&[]).await;
    let cluster = Cluster::start(1, |_| ()).await;
    let (node, url) = (&cluster.nodes[0], format!("http://127.0.0.1:{}/hook", hook.port));
    for (name, group) in [("shipper", ""), ("helper", "packers")] {
        let edit = json!({ "values": { "url": url, "topic": "orders.created", "group": group } });
        let path = format!("/v1/settings/endpoint.{name}");
        until("the endpoint is stored", async || node.call("PUT", &path, Some(&edit)).await.ok())
            .await;
    }
    sell(node).await;
    until_true("both groups exist", async || hook.taken().len() >= 2).await;
    for (words, expected) in [
        ("set endpoint.shipper timeout=20s", [true, true]),
        ("remove endpoint.helper", [true, true]),
        ("remove endpoint.shipper", [false, true]),
    ] {
        run(&mut at(node, &format!("setting {words}"))).ends(0, "");
        let topic = node.get("/v1/topics/orders.created").await.to_string();
        assert_eq!(["shipper", "packers"].map(|group| topic.contains(group)), expected, "{topic}");
    }
}
