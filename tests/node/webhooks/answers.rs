//! Promise: each request gets exactly the answer that senders and clients may rely on.

use std::collections::BTreeSet;

use marketplace::shopify::sign;
use serde_json::{Value, json};
use testkit::http::{Answer, Http};
use testkit::orders::{self, Webhook};
use testkit::{CHANNEL, Cluster, Node, READER, SECRET, TOKEN, WRITER, raw, steady, unique, until};

use crate::support::share_node;

async fn alone() -> Cluster {
    Cluster::start(1, |_| ()).await
}

fn order_id() -> u64 {
    9_000_000_000_000_000 + unique() * 10
}

/// Sends a body to a path of the public port.
async fn send(
    node: &Node,
    method: &str,
    path: &str,
    headers: &[(&str, &str)],
    body: &str,
) -> Answer {
    let body = body.to_string().into();
    Http::new().request(node.ports[0], method, path, headers, body).await.unwrap()
}

async fn applied(node: &Node, order: u64) -> Value {
    let path = format!("/v1/orders/{CHANNEL}/{order}");
    until("an order is in the ledger", async || node.try_get(&path).await).await
}

// The status decides whether a sender stops, retries or disables its webhook. So if a request has several faults, the
// same one must always be reported. And nothing may be stored before the signature is verified.
async fn faults_of_a_webhook_are_answered_in_order(node: &Node) {
    let (good, unknown) = (format!("/webhooks/{CHANNEL}"), "/webhooks/nowhere");
    let huge = "9".repeat((1 << 20) + 1);
    let encoded = ("content-encoding", "gzip");
    // Each request also has all the faults that are checked later.
    for (method, path, headers, body, expected) in [
        ("GET", unknown, &[encoded][..], &huge, 405),
        ("PUT", &good, &[encoded], &huge, 405),
        ("POST", unknown, &[encoded], &huge, 404),
        ("POST", "/elsewhere", &[], &huge, 404),
        ("POST", &good, &[encoded], &huge, 413),
        ("POST", &good, &[encoded], &"{}".to_string(), 415),
        ("POST", &good, &[("content-encoding", "identity")], &"{}".to_string(), 401),
    ] {
        // The node may refuse a request before the whole body is sent, which a plain HTTP client reports as a
        // failure.
        let length = ("content-length", body.len().to_string());
        let headers = headers.iter().map(|(name, value)| (*name, (*value).to_string()));
        let headers: Vec<_> = headers.chain([length]).collect();
        let request = raw::request(method, path, &headers, body);
        let (status, response) = raw::send(node.ports[0], request.as_bytes()).await;
        assert_eq!(status, expected, "{method} {path} {headers:?}: {response}");
    }
    // Without a length, the received bytes are counted.
    let head = format!(
        "POST {good} HTTP/1.1\r\nhost: x\r\nconnection: close\r\ntransfer-encoding: chunked\r\n\r\n"
    );
    let request = [head.as_bytes(), &raw::chunked(huge.as_bytes())].concat();
    let (status, response) = raw::send(node.ports[0], &request).await;
    assert_eq!(status, 413, "{response}");
    // Headers with too many bytes, and too many headers.
    let long = vec![("x-long", "y".repeat(70_000))];
    let many = vec![("x-many", "y".to_string()); 200];
    for headers in [long, many] {
        let request = raw::request("POST", &good, &headers, "");
        let (status, response) = raw::send(node.ports[0], request.as_bytes()).await;
        assert_eq!(status, 431, "{response}");
    }
    let status = node.get("/cluster/status").await;
    assert_eq!((&status["accepted"], &status["deliveries"]), (&json!(0), &json!(0)), "{status}");
}

// Otherwise a sender to a removed channel would be told for ever to try again.
#[tokio::test(flavor = "multi_thread")]
async fn a_channel_that_was_removed_is_not_found() {
    let cluster = alone().await;
    let node = &cluster.nodes[0];
    let path = format!("/v1/channels/{CHANNEL}");
    assert_eq!(with_token(node, "DELETE", &path, TOKEN, "").await.json()["removed"], true);
    let response = node.webhook(&orders::create(order_id(), "MUG", 1)).await.unwrap();
    assert_eq!(response.status, 404, "{}", response.text());
}

// The answer must not show how close a guessed signature was.
async fn every_wrong_signature_is_answered_the_same(node: &Node) {
    let order = order_id();
    let webhook = orders::create(order, "MUG", 1);
    let body = String::from_utf8(webhook.body.to_vec()).unwrap();
    let right = sign::signature(SECRET, body.as_bytes());
    let forged = sign::signature("another secret entirely", body.as_bytes());
    let claims = [None, Some(""), Some("?"), Some("AAAA"), Some(&right[..40]), Some(&forged)];
    let mut responses = Vec::new();
    for claim in claims {
        let mut headers = vec![("x-shopify-topic", "orders/create"), ("x-shopify-webhook-id", "w")];
        headers.extend(claim.map(|claim| ("x-shopify-hmac-sha256", claim)));
        let response = send(node, "POST", &format!("/webhooks/{CHANNEL}"), &headers, &body).await;
        responses.push((response.status, response.body, response.headers.len()));
    }
    assert_eq!(responses[0].0, 401);
    assert!(responses.iter().all(|response| *response == responses[0]), "{responses:?}");
    assert_eq!(node.get("/cluster/status").await["accepted"], 0);
}

// A sale that cannot be understood is still a sale. If it were dropped, it would be lost. If it were refused for
// days, the sender would disable the webhook.
#[tokio::test(flavor = "multi_thread")]
async fn authentic_webhooks_are_answered_2xx_and_kept() {
    let cluster = alone().await;
    let node = &cluster.nodes[0];
    let order = order_id();
    let webhook = orders::create(order, "MUG", 3);
    let id = format!("{CHANNEL}:{}", webhook.id);
    for _ in 0..3 {
        let response = node.webhook(&webhook).await.unwrap();
        assert_eq!(response.status, 200, "{}", response.text());
        assert_eq!(response.json(), json!({ "accepted": true, "id": id }));
    }
    // No stock of this SKU was received. The sale creates it with a shortfall.
    let known = applied(node, order).await;
    let line = &known["lines"][orders::line_id(order).to_string()];
    assert_eq!(
        (&line["sku"], &line["ordered"], &line["committed"]),
        (&json!("MUG"), &json!(3), &json!(3))
    );
    let stock = node.get("/v1/stock/MUG?consistency=linearizable").await;
    assert_eq!((&stock["available"], &stock["shortfall"]), (&json!(-3), &json!(3)), "{stock}");
    assert_eq!(node.list("/v1/stock/MUG/movements", 10).await.len(), 1);

    let shown = Webhook::new("shop/redact", "shown", r#"{"id": 4}"#);
    let response = node.webhook(&shown).await.unwrap();
    assert_eq!(response.status, 200);
    assert!(response.json()["ignored"].is_string(), "{}", response.text());

    let bodies =
        ["this is no JSON", r#"{"id": 5, "updated_at": "2026-11-20T10:00:00Z"}"#, "\u{1f4e6}"];
    for (n, body) in bodies.iter().enumerate() {
        let dead = Webhook::new("orders/create", format!("dead-{n}"), body.to_string());
        let response = node.webhook(&dead).await.unwrap();
        assert_eq!(response.status, 202, "{}", response.text());
        assert!(response.json()["dead_letter"].is_string(), "{}", response.text());
        assert_eq!(response.json()["accepted"], true);
    }
    let letters = until("the dead letters are listed", async || {
        let letters = node.list("/v1/topics/deliveries/dead", 2).await;
        (letters.len() == bodies.len()).then_some(letters)
    })
    .await;
    for body in bodies {
        assert!(letters.iter().any(|letter| letter["body"] == body), "{body}: {letters:?}");
    }

    // One id with two bodies: neither may be dropped silently.
    let mut other = orders::create(order + 1, "MUG", 1);
    other.id = webhook.id;
    assert_eq!(node.webhook(&other).await.unwrap().status, 200);
    until("the conflict is listed", async || {
        let letters = node.list("/v1/topics/deliveries/dead", 100).await;
        letters
            .iter()
            .any(|letter| letter["reason"].as_str().unwrap().contains("conflict"))
            .then_some(())
    })
    .await;
}

// A node that belongs to no cluster must not answer 200 for deliveries that may never be committed.
#[tokio::test(flavor = "multi_thread")]
async fn before_there_is_a_cluster_senders_are_told_to_come_back() {
    let mut cluster = Cluster::plan(1, |_| ());
    cluster.nodes[0].start().await;
    let node = &cluster.nodes[0];
    let webhook = orders::create(order_id(), "MUG", 1);
    let response = node.webhook(&webhook).await.unwrap();
    assert_eq!(response.status, 503, "{}", response.text());
    assert!(response.header("retry-after").parse::<u32>().is_ok_and(|seconds| seconds > 0));
    let ready = node.api("GET", "/readyz", &[], "").await.unwrap();
    assert_eq!(ready.status, 503);
    assert!(!ready.json()["reasons"].as_array().unwrap().is_empty(), "{}", ready.text());
    for port in [node.ports[0], node.ports[1]] {
        let alive = Http::new().request(port, "GET", "/healthz", &[], "".into()).await.unwrap();
        assert_eq!(alive.status, 200, "the process lives");
    }
    // If the request to found the cluster gets no answer, the client repeats it.
    let authorization = format!("Bearer {TOKEN}");
    let headers = [("authorization", authorization.as_str()), ("idempotency-key", "found")];
    for _ in 0..2 {
        let founded = node.api("POST", "/cluster/init", &headers, "{}").await.unwrap();
        assert_eq!(founded.status, 200, "{}", founded.text());
    }
    assert_eq!(node.webhook(&webhook).await.unwrap().status, 200);
    let again = node.post("/cluster/init", &json!({})).await;
    assert_eq!(again.status, 409, "a cluster is founded once: {}", again.text());
}

async fn with_token(node: &Node, method: &str, path: &str, token: &str, body: &str) -> Answer {
    let authorization = format!("Bearer {token}");
    let headers = [("authorization", authorization.as_str()), ("content-type", "application/json")];
    node.api(method, path, &headers, body.to_string()).await.unwrap()
}

fn assert_problem(response: &Answer, status: u16) {
    assert_eq!(response.status, status, "{}", response.text());
    assert_eq!(response.header("content-type"), "application/problem+json", "{}", response.text());
    let problem = response.json();
    assert_eq!(problem["status"], status, "{problem}");
    for field in ["type", "title", "detail"] {
        assert!(problem[field].as_str().is_some_and(|text| !text.is_empty()), "{problem}");
    }
}

/// Routes that the API's document must have.
const DESCRIBED: &[&str] = &[
    "/v1/stock",
    "/v1/stock/{sku}",
    "/v1/movements",
    "/v1/shortfalls",
    "/v1/notices",
    "/v1/locations",
    "/v1/export",
    "/v1/reservations",
    "/v1/reservations/{id}",
    "/v1/reservations/{id}/confirm",
    "/v1/reservations/{id}/release",
    "/v1/reservations/{id}/extend",
    "/v1/orders/{channel}/{order}",
    "/v1/topics/{topic}/dead",
    "/v1/skus/{sku}",
    "/v1/policies",
    "/v1/explain/{channel}/{sku}",
    "/v1/allocations/rebalance",
    "/v1/channels",
    "/v1/channels/{channel}",
    "/v1/channels/{channel}/places",
    "/v1/drifts",
    "/v1/drifts/{id}/accept",
    "/cluster/status",
    "/cluster/init",
    "/cluster/members",
    "/cluster/members/{id}/promote",
    "/cluster/members/{id}/demote",
    "/cluster/members/{id}",
    "/cluster/transfer-leadership",
    "/cluster/snapshot",
    "/metrics",
    "/readyz",
];

// A route without a check of the token would let anyone change stock. And an error in another format would break
// every client.
#[tokio::test(flavor = "multi_thread")]
async fn the_api_is_closed_and_says_no_in_one_shape() {
    let cluster = alone().await;
    let node = &cluster.nodes[0];
    let api = node.api("GET", "/openapi.json", &[], "").await.unwrap();
    let api = api.json();
    let open = BTreeSet::from(["/", "/docs", "/healthz", "/readyz", "/openapi.json"]);
    let mut routes = 0;
    for (path, methods) in api["paths"].as_object().unwrap() {
        let concrete = path.replace("{id}", "7").replace(['{', '}'], "");
        for method in methods.as_object().unwrap().keys().map(|method| method.to_uppercase()) {
            routes += 1;
            let response = node.api(&method, &concrete, &[], "").await.unwrap();
            if open.contains(path.as_str()) {
                assert_eq!(response.status, 200, "{method} {path}");
            } else if (method.as_str(), path.as_str()) == ("POST", "/v1/session") {
                // A sign-in has a password instead of a token.
                let guess = r#"{"name": "Ann", "password": "a wrong password"}"#;
                assert_problem(&node.api(&method, path, &[], guess).await.unwrap(), 401);
            } else if path != "/cluster/join" {
                assert_problem(&response, 401);
                assert_eq!(response.header("www-authenticate"), "Bearer");
                let wrong = with_token(node, &method, &concrete, "a wrong token", "").await;
                assert_problem(&wrong, 401);
            }
        }
    }
    assert!(routes >= 25, "only {routes} routes are described");
    for path in DESCRIBED {
        assert!(api["paths"][path].is_object(), "{path} is not described");
    }
    let booking = r#"{"movements": [{"id": "m", "kind": "receipt", "sku": "A", "quantity": 1}]}"#;
    assert_problem(&with_token(node, "POST", "/v1/movements", READER, booking).await, 403);
    assert_problem(&with_token(node, "GET", "/v1/stock", WRITER, "").await, 403);
    assert_problem(&with_token(node, "POST", "/cluster/snapshot", WRITER, "").await, 403);
    assert_problem(&with_token(node, "POST", "/cluster/snapshot", READER, "").await, 403);
    assert_eq!(with_token(node, "GET", "/v1/stock", READER, "").await.status, 200);
    assert_eq!(with_token(node, "POST", "/v1/movements", WRITER, booking).await.status, 200);
    assert_problem(&with_token(node, "GET", "/nothing/here", TOKEN, "").await, 404);
    assert_problem(&with_token(node, "GET", "/v1/stock/NO-SUCH", TOKEN, "").await, 404);
    assert_problem(&with_token(node, "DELETE", "/v1/stock", TOKEN, "").await, 405);
}

// If stock is wrong, somebody changed it. Without a name in the log, nobody can find out who.
#[tokio::test(flavor = "multi_thread")]
async fn who_changes_something_is_in_the_log() {
    let cluster = alone().await;
    let node = &cluster.nodes[0];
    let locations = r#"{"locations": ["main"]}"#;
    assert_eq!(with_token(node, "PUT", "/v1/locations", WRITER, locations).await.status, 200);
    assert_eq!(with_token(node, "GET", "/v1/stock", READER, "").await.status, 200);
    let log = node.log();
    let line = log.lines().find(|line| line.contains("/v1/locations")).unwrap_or_default();
    for part in ["writer", "PUT", "200", "127.0.0.1"] {
        assert!(line.contains(part), "{part}: {line:?}");
    }
    assert!(!log.contains("/v1/stock") && !log.contains(WRITER), "{log}");
}

// A malformed body must be refused with a problem document too, whichever part of it is wrong.
async fn requests_that_cannot_be_understood_change_nothing(node: &Node) {
    let long = "*".repeat(257);
    let glob = json!({ "policies": [{ "sku": long, "mode": "shared" }] }).to_string();
    let settings = json!({
        "kind": "generic", "location": "main", "pushes": false, "dedup_window_ms": 60_000, "rate_milli": 1,
        "burst": 1, "settings": { "base_url": long },
    });
    let settings = settings.to_string();
    for (method, path, body) in [
        ("PUT", "/v1/policies", glob.as_str()),
        ("PUT", "/v1/channels/x", settings.as_str()),
        ("POST", "/v1/movements", "no JSON"),
        ("POST", "/v1/movements", r#"{"movements": []}"#),
        ("POST", "/v1/movements", r#"{"movements": [], "atomc": true}"#),
        (
            "POST",
            "/v1/movements",
            r#"{"movements": [{"id": "m", "kind": "receipt", "sku": "A", "quantity": 1.5}]}"#,
        ),
        ("PUT", "/v1/skus/A", "no JSON"),
        ("PUT", "/v1/policies", "{}"),
        ("PUT", "/v1/channels/x", "[]"),
        ("POST", "/cluster/members", r#"{"id": "seven"}"#),
        ("POST", "/cluster/transfer-leadership", "{}"),
        ("GET", "/v1/stock?limit=many", ""),
        ("GET", "/v1/stock?limti=1", ""),
        ("GET", "/v1/topics/orders.created/dead?limit=1&raeson=x", ""),
        ("DELETE", "/v1/channels/x?abandn=true", ""),
        ("PUT", "/v1/skus/A?abandn=true", "{}"),
        ("GET", "/v1/stock/A?consistency=perfect", ""),
        ("GET", "/v1/stock/A?at=yesterday", ""),
        ("GET", "/v1/export?what=all", ""),
        ("GET", "/v1/export?format=xml", ""),
        ("GET", "/v1/notices?cursor=first", ""),
        ("GET", "/v1/drifts?cursor=first", ""),
        ("PUT", "/v1/locations", r#"{"locations": "main"}"#),
        ("POST", "/cluster/members/seven/promote", ""),
    ] {
        let response = with_token(node, method, path, TOKEN, body).await;
        assert!(
            [400, 422].contains(&response.status),
            "{method} {path} {body}: {}",
            response.text()
        );
        assert_problem(&response, response.status);
    }
    assert_eq!(node.list("/v1/stock", 10).await, Vec::<Value>::new());
}

async fn book(node: &Node, key: Option<&str>, body: &Value) -> (u16, Value) {
    let authorization = format!("Bearer {TOKEN}");
    let mut headers = vec![("authorization", authorization.as_str())];
    headers.extend(key.map(|key| ("idempotency-key", key)));
    let response = node.api("POST", "/v1/movements", &headers, body.to_string()).await.unwrap();
    (response.status, response.json())
}

fn outcomes(response: &Value) -> Vec<&str> {
    let results = response["results"].as_array().unwrap();
    results.iter().map(|result| result["outcome"].as_str().unwrap()).collect()
}

// A client that got no answer repeats the request. The repetition must change nothing and return the same answer.
#[tokio::test(flavor = "multi_thread")]
async fn movements_are_applied_once_each_and_together_when_asked() {
    let cluster = alone().await;
    let node = &cluster.nodes[0];
    let movement = |id: &str, kind: &str, sku: &str, quantity: i64| json!({ "id": id, "kind": kind, "sku": sku, "quantity": quantity });
    let receipt = json!({ "movements": [movement("m1", "receipt", "CUP", 10)] });
    let (status, first) = book(node, Some("key-1"), &receipt).await;
    assert_eq!((status, outcomes(&first)), (200, vec!["applied"]));
    let (status, again) = book(node, Some("key-1"), &receipt).await;
    assert_eq!((status, &again["results"]), (200, &first["results"]), "the first answer again");
    let other = json!({ "movements": [movement("m2", "receipt", "CUP", 10)] });
    let (status, problem) = book(node, Some("key-1"), &other).await;
    assert_eq!(status, 422, "{problem}");

    let mixed = json!({ "movements": [
        movement("m1", "receipt", "CUP", 10),
        movement("m1", "receipt", "CUP", 11),
        movement("m3", "sale", "NO-SUCH", 1),
        movement("m4", "sale", "CUP", 4),
        movement("gift", "gift", "CUP", 1),
        movement("m5", "adjustment", "CUP", -1),
        movement("", "receipt", "CUP", 1),
    ] });
    let (status, response) = book(node, None, &mixed).await;
    let expected =
        ["duplicate", "conflict", "rejected", "applied", "rejected", "applied", "rejected"];
    assert_eq!((status, outcomes(&response)), (200, expected.to_vec()), "{response}");
    let reason = response["results"][4]["why"].as_str().unwrap();
    assert!(reason.contains("\"gift\" is none of sale"), "{response}");
    let stock = node.get("/v1/stock/CUP?consistency=linearizable").await;
    let numbers =
        ["on_hand", "committed", "available", "shortfall"].map(|name| stock[name].as_i64());
    assert_eq!(numbers, [Some(9), Some(4), Some(5), Some(0)], "{stock}");

    for refused in [movement("m7", "sale", "NO-SUCH", 1), movement("m7", "gift", "CUP", 1)] {
        let all = json!({ "atomic": true, "movements": [movement("m6", "receipt", "CUP", 100), refused] });
        let (status, response) = book(node, None, &all).await;
        assert_eq!((status, outcomes(&response)), (409, vec!["rejected"; 2]), "{response}");
    }
    let after = node.get("/v1/stock/CUP?consistency=linearizable").await;
    assert_eq!(after["on_hand"], 9, "all or none: {after}");
    let fits = json!({ "atomic": true, "movements": [
        movement("m6", "receipt", "CUP", 100), movement("m8", "sale", "CUP", 1),
    ] });
    let (status, response) = book(node, None, &fits).await;
    assert_eq!((status, outcomes(&response)), (200, vec!["applied", "applied"]));

    let mut transfer = movement("m9", "transfer", "CUP", 5);
    transfer["to_location"] = json!("shop");
    transfer["reference"] = json!("T-1");
    book(node, None, &json!({ "movements": [transfer] })).await;
    let stock = node.get("/v1/stock/CUP").await;
    assert_eq!(stock["locations"]["main"]["on_hand"], 104, "{stock}");
    assert_eq!(stock["locations"]["shop"]["incoming"], 5, "{stock}");
    let lines = node.list("/v1/stock/CUP/movements", 2).await;
    let indexes: Vec<u64> = lines.iter().map(|line| line["index"].as_u64().unwrap()).collect();
    assert!(indexes.is_sorted_by(|a, b| a >= b), "newest first: {indexes:?}");
    assert_eq!(lines.len(), 6, "{lines:?}");
}

// A read on a follower right after a write on another node may return old data, unless it waits.
#[tokio::test(flavor = "multi_thread")]
async fn a_linearizable_read_shows_what_was_answered_anywhere() {
    let cluster = Cluster::start(3, steady).await;
    for n in 0..30 {
        let (here, there) = (&cluster.nodes[n % 3], &cluster.nodes[(n + 1) % 3]);
        let id = format!("r-{n}");
        let receipt = json!({ "id": id, "kind": "receipt", "sku": "PEN", "quantity": 1 });
        let (status, _) = book(here, None, &json!({ "movements": [receipt] })).await;
        assert_eq!(status, 200);
        let stock = there.get("/v1/stock/PEN?consistency=linearizable").await;
        assert_eq!(stock["on_hand"].as_u64(), Some(u64::try_from(n).unwrap() + 1));
    }
}

// Deployments stop nodes all the time. A node must finish its work, end cleanly, and report its health.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_shows_its_health_and_ends_when_it_is_told_to() {
    let mut cluster = alone().await;
    let node = &cluster.nodes[0];
    assert_eq!(node.webhook(&orders::create(order_id(), "MUG", 1)).await.unwrap().status, 200);
    let ready = node.api("GET", "/readyz?leader", &[], "").await.unwrap();
    assert_eq!((ready.status, &ready.json()["ready"]), (200, &json!(true)));
    let metrics = with_token(node, "GET", "/metrics", READER, "").await;
    assert_eq!(metrics.status, 200);
    let text = metrics.text();
    assert!(!text.contains(SECRET) && !text.contains(TOKEN), "a secret is in the metrics");
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        let (name, value) = line.rsplit_once(' ').unwrap();
        let is_ours = name.starts_with("stockraft_") || name.starts_with("process_");
        assert!(is_ours && value.parse::<f64>().is_ok(), "{line}");
    }
    let channel = node.get(&format!("/v1/channels/{CHANNEL}")).await;
    assert!(!channel.to_string().contains(SECRET), "a secret is shown: {channel}");
    let rate = json!({ "per_second": 2.0, "burst": 40, "available": null });
    assert_eq!((&channel["rate"], &channel["last_push"]), (&rate, &json!(null)), "nobody pushes");

    let ended = cluster.nodes[0].stop().await;
    assert_eq!(ended.code(), Some(0), "{}", cluster.nodes[0].log());
    assert!(!cluster.nodes[0].log().contains(SECRET), "a secret is logged");
    cluster.nodes[0].start().await;
    let path = "/v1/stock/MUG?consistency=linearizable";
    // The node leads again after an election.
    let stock = until("it knows its stock", async || cluster.nodes[0].try_get(path).await).await;
    assert_eq!(stock["committed"], 1, "what was agreed on is there: {stock}");
}

// A worker that waits for messages must not hold up a deployment, and must not be disconnected without an answer.
#[tokio::test(flavor = "multi_thread")]
async fn who_waits_for_messages_is_answered_when_the_node_stops() {
    let says = ("STOCKRAFT_LOG".to_string(), "info,stockraft_api=debug".to_string());
    let mut cluster = Cluster::start(1, |node| node.env.push(says.clone())).await;
    let node = &cluster.nodes[0];
    assert_eq!(with_token(node, "PUT", "/v1/topics/jobs", TOKEN, "{}").await.status, 200);
    let door = node.admin();
    let waits = tokio::spawn(async move {
        let authorization = format!("Bearer {TOKEN}");
        let headers = [("authorization", authorization.as_str())];
        let wanted = json!({ "wait_s": 60 }).to_string().into();
        Http::new().request(door, "POST", "/v1/topics/jobs/lease", &headers, wanted).await
    });
    until("the worker waits", async || node.log().contains("a worker asks").then_some(())).await;
    assert_eq!(cluster.nodes[0].stop().await.code(), Some(0));
    let response = waits.await.unwrap().unwrap();
    assert_eq!((response.status, response.json()), (200, json!({ "messages": [] })));
}

share_node! { bad_requests_to_one_node:
    faults_of_a_webhook_are_answered_in_order,
    every_wrong_signature_is_answered_the_same,
    requests_that_cannot_be_understood_change_nothing,
}
