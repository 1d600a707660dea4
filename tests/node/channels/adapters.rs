//! Promise: any shop can be connected by a page that its owner writes. `deploy/examples/adapter.py` is an example, and the
//! channel's status reports errors of such a page.

use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use bytes::Bytes;
use http_body_util::Full;
use hyper::Response;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use testkit::http::Http;
use testkit::{Cluster, Node, ports, senders, skip, until_true};
use tokio::net::TcpListener;

use crate::orders::search::run;
use crate::support::mugs::{channel, connect, receive, store};

const SECRET: &str = "whsec_YSBzZWNyZXQgdGhhdCBib3RoIHNpZGVzIGtub3c=";

/// The example adapter, with a shop in a database file.
struct Shop {
    port: u16,
    database: PathBuf,
    process: Option<Child>,
    /// The pairing code; empty for an unprotected checkout.
    pairing: String,
}

impl Shop {
    /// Starts the adapter. Its webhooks go to this port of the machine.
    fn start(&mut self, node: u16) {
        let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("deploy/examples/adapter.py");
        let mut command = Command::new("python3");
        command.arg(example).arg(self.port.to_string()).arg(&self.database).arg("MUG");
        command.env("ADAPTER_SECRET", SECRET);
        command.env("ADAPTER_PAIRING", &self.pairing).env("ADAPTER_CHECKOUT_WAIT_S", "60");
        command.env("ADAPTER_WEBHOOKS", format!("http://127.0.0.1:{node}/webhooks/webshop"));
        command.stdout(Stdio::null()).stderr(Stdio::null());
        self.process = Some(command.spawn().unwrap());
    }

    /// Kills the adapter with SIGKILL.
    fn kill(&mut self) {
        if let Some(mut process) = self.process.take() {
            process.kill().unwrap();
            process.wait().unwrap();
        }
    }

    async fn ask(&self, method: &str, path: &str, body: &Value) -> Option<Value> {
        let body = body.to_string().into();
        let response = Http::new().request(self.port, method, path, &[], body).await.ok()?;
        Some(response.json())
    }

    async fn shows(&self, mugs: i64) -> bool {
        self.ask("GET", "/", &json!({})).await == Some(json!({ "MUG": mugs }))
    }

    async fn buy(&self, mugs: i64) -> Value {
        self.ask("POST", "/buy", &json!({ "sku": "MUG", "quantity": mugs })).await.unwrap()
    }
}

impl Drop for Shop {
    fn drop(&mut self) {
        self.kill();
    }
}

fn webshop(url: &str) -> String {
    format!(
        "\n[[channel]]\nname = \"webshop\"\nkind = \"generic\"\nsecrets = [\"{SECRET}\"]\n\
         rate = {{ per_second = 20, burst = 10 }}\npoll = {{ every = \"1s\" }}\n\
         api = {{ base_url = \"{url}\" }}\n"
    )
}

async fn committed(node: &Node) -> i64 {
    node.get("/v1/stock/MUG").await["committed"].as_i64().unwrap()
}

// Merchants' engineers copy the example. An error in it would oversell in every shop that is based on it.
#[tokio::test(flavor = "multi_thread")]
async fn the_example_connects_a_shop() {
    if skip::lacks(&["python3"]) {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let [port, nobody, _] = ports();
    let mut shop = Shop {
        port,
        database: dir.path().join("webshop.db"),
        process: None,
        pairing: String::new(),
    };
    let other = store(5).await;
    let mut cluster = Cluster::start(1, |node| {
        let adapter = webshop(&format!("http://127.0.0.1:{port}/stockraft"));
        node.more = format!("{}{adapter}", channel(&other));
    })
    .await;
    let node = &mut cluster.nodes[0];
    shop.start(node.ports[0]);
    connect(node, &other).await;
    let listing = json!({ "sku": "MUG", "channel": "webshop", "id": "MUG" });
    assert_eq!(node.post("/v1/listings", &json!({ "listings": [listing] })).await.status, 200);
    receive(node, "second", 5).await;
    until_true("the shop shows what was received", async || shop.shows(10).await).await;

    assert_eq!(shop.buy(2).await, json!({ "order": 1 }));
    assert!(shop.shows(8).await, "a shop takes its own sales off");
    until_true("the ledger follows", async || committed(node).await == 2).await;
    until_true("the other shop is lowered", async || other.available("MUG") == Some(8)).await;
    assert!(shop.buy(9).await["error"].is_string());

    // From now on its webhooks are lost, so only polls report its orders.
    shop.kill();
    receive(node, "third", 3).await;
    until_true("the other shop is told", async || other.available("MUG") == Some(11)).await;
    until_true("the status names the cause", async || {
        let notes = node.get("/v1/channels/webshop").await["notes"].to_string();
        notes.contains("quantities cannot be set or read")
    })
    .await;
    shop.start(nobody);
    until_true("the shop is told once it is back", async || shop.shows(11).await).await;
    until_true("nothing is wrong any more", async || {
        node.get("/v1/channels/webshop").await["notes"] == json!([])
    })
    .await;
    assert_eq!(shop.buy(1).await, json!({ "order": 2 }));
    until_true("a poll finds the order", async || committed(node).await == 3).await;
    until_true("the other shop is lowered", async || other.available("MUG") == Some(10)).await;

    // Orders wait in the shop while the node is down.
    node.kill();
    assert_eq!(shop.buy(4).await, json!({ "order": 3 }));
    node.start().await;
    until_true("the order is found", async || committed(node).await == 7).await;
    until_true("both show the same", async || {
        other.available("MUG") == Some(6) && shop.shows(6).await
    })
    .await;
    node.stop().await;
    other.shutdown().await;
}

// The example would leave units committed for ever, and a test would pass without reading an event.
#[tokio::test(flavor = "multi_thread")]
async fn the_example_ships_cancels_and_refunds() {
    if skip::lacks(&["python3"]) {
        return;
    }
    let (dir, [port, ..]) = (tempfile::tempdir().unwrap(), ports());
    let adapter = webshop(&format!("http://127.0.0.1:{port}/stockraft"));
    let cluster = Cluster::start(1, |node| node.more.clone_from(&adapter)).await;
    let (node, database) = (&cluster.nodes[0], dir.path().join("webshop.db"));
    let mut shop = Shop { port, database, process: None, pairing: String::new() };
    shop.start(node.ports[0]);
    receive(node, "first", 10).await;
    let listing = json!({ "sku": "MUG", "channel": "webshop", "id": "MUG" });
    assert_eq!(node.post("/v1/listings", &json!({ "listings": [listing] })).await.status, 200);
    until_true("the shop shows what was received", async || shop.shows(10).await).await;
    let test = async || run(node, &["channel", "test", "webshop"]).await;
    assert!(test().await.unwrap().contains("no recent order"));
    shop.buy(3).await;
    for (path, quantity, on_hand, open) in [
        ("/ship", 2, 8, 1),
        ("/void", 2, 10, 3),
        ("/cancel", 1, 10, 2),
        ("/ship", 2, 8, 0),
        ("/refund", 1, 9, 0),
    ] {
        shop.ask("POST", path, &json!({ "order": 1, "quantity": quantity })).await.unwrap();
        until_true(path, async || {
            let stock = node.get("/v1/stock/MUG").await;
            stock["on_hand"] == on_hand && stock["committed"] == open
        })
        .await;
    }
    assert!(test().await.unwrap().contains("1 record"));
    let edit = "import sqlite3, sys; sqlite3.connect(sys.argv[1]).executescript('UPDATE orders SET returned = 0')";
    let edited = Command::new("python3").args(["-c", edit]).arg(&shop.database).status();
    assert!(edited.unwrap().success());
    assert!(test().await.unwrap_err().contains("without a new timestamp"));
}

// The simplest integration would need a config file on each node, and a second sender would count as the first.
#[tokio::test(flavor = "multi_thread")]
async fn a_sender_connects_without_an_adapter() {
    let cluster = Cluster::with_tables(1, "").await;
    let (node, secret) = (&cluster.nodes[0], format!("secret={}", testkit::SECRET));
    for name in ["wms-github", "till"] {
        let command = ["channel", "connect", name, "--kind", "generic"];
        let settings = ["--set", secret.as_str(), "--set", "verify.scheme=github", "--yes"];
        let output = run(node, &[command, settings].concat()).await.unwrap();
        assert!(output.contains("its events are recorded"), "{output}");
    }
    receive(node, "first", 1).await;
    let data =
        json!({ "order": 1, "version": 1, "lines": [{ "id": 1, "sku": "MUG", "quantity": 1 }] });
    let now = runtime::clock::rfc3339(runtime::clock::now_ms());
    let body = json!({ "type": "order.updated", "timestamp": now, "data": data }).to_string();
    until_true("its order is recorded", async || {
        senders::named("wms-github").sign(&[], body.as_bytes()).to(node).await.status < 300
            && committed(node).await == 1
    })
    .await;
}

// The example would sell a unit that is gone, keep a refused order, or stop selling without a node.
#[tokio::test(flavor = "multi_thread")]
async fn the_example_asks_before_it_sells() {
    if skip::lacks(&["python3"]) {
        return;
    }
    let (dir, [port, ..]) = (tempfile::tempdir().unwrap(), ports());
    let adapter = webshop(&format!("http://127.0.0.1:{port}/stockraft"));
    let mut cluster = Cluster::start(1, |node| node.more.clone_from(&adapter)).await;
    let node = &mut cluster.nodes[0];
    let pairing = run(node, &["channel", "checkout", "webshop", "--pair"]).await.unwrap();
    let mut shop = Shop { port, database: dir.path().join("webshop.db"), process: None, pairing };
    shop.start(node.ports[0]);
    receive(node, "first", 3).await;
    let listing = json!({ "sku": "MUG", "channel": "webshop", "id": "MUG" });
    assert_eq!(node.post("/v1/listings", &json!({ "listings": [listing] })).await.status, 200);
    until_true("the shop shows what was received", async || shop.shows(3).await).await;
    run(node, &["channel", "pause", "webshop"]).await.unwrap();
    let reservation = json!({ "lines": [{ "sku": "MUG", "quantity": 2 }], "ttl_s": 3600 });
    node.call("POST", "/v1/reservations", Some(&reservation)).await.unwrap();

    assert_eq!(shop.buy(2).await, json!({ "error": "out of stock" }));
    assert_eq!(shop.buy(1).await, json!({ "order": 2 }));
    until_true("the ledger follows", async || committed(node).await == 1).await;
    assert_eq!(node.get("/v1/channels/webshop").await["held"], 0);
    node.kill();
    assert_eq!(shop.buy(2).await, json!({ "order": 3 }));
}

// A login page is answered with 200. If it were taken for an adapter's answer, the shop would seem never to change.
#[tokio::test(flavor = "multi_thread")]
async fn a_page_that_is_no_adapter_is_called_so() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let server = tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let service = service_fn(|_: hyper::Request<Incoming>| async {
                let page = Bytes::from_static(b"<!doctype html><title>Log in</title>");
                Ok::<_, Infallible>(Response::new(Full::new(page)))
            });
            tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
        }
    });
    let mut cluster = Cluster::start(1, |node| node.more = webshop(&url)).await;
    let node = &mut cluster.nodes[0];
    let listing = json!({ "sku": "MUG", "channel": "webshop", "id": "MUG" });
    assert_eq!(node.post("/v1/listings", &json!({ "listings": [listing] })).await.status, 200);
    receive(node, "first", 5).await;
    until_true("the status says what it is", async || {
        let status = node.get("/v1/channels/webshop").await;
        let notes = status["notes"].as_array().unwrap().iter().filter_map(Value::as_str);
        let about = |what: &str| {
            notes.clone().any(|note| note.contains(what) && note.contains("a web page"))
        };
        about("quantities cannot be") && about("cannot be asked what changed")
    })
    .await;
    node.stop().await;
    server.abort();
}

// A merchant may have a warehouse that only sends webhooks. Its share of the stock must not wait for a push that
// never happens.
#[tokio::test(flavor = "multi_thread")]
async fn a_channel_without_an_adapter_is_told_nothing() {
    let mut cluster = Cluster::start(1, |node| {
        node.more = format!(
            "\n[[channel]]\nname = \"wms\"\nkind = \"generic\"\nsecrets = [\"{SECRET}\"]\n"
        );
    })
    .await;
    let node = &mut cluster.nodes[0];
    let mut definition = node.get("/v1/channels/wms").await;
    for what in ["pushes", "fetches", "compares"] {
        assert_eq!(definition[what], false, "{what}");
    }
    assert_eq!(definition["notes"], json!([]));
    let members = ["kind", "location", "dedup_window_ms", "rate_milli", "burst"];
    definition.as_object_mut().unwrap().retain(|member, _| members.contains(&member.as_str()));
    definition["pushes"] = json!(true);
    let put =
        async |node: &Node| node.send("PUT", "/v1/channels/wms", Some(&definition)).await.unwrap();
    let refused = put(node).await;
    assert!(refused.status == 422 && refused.text().contains("api.base_url"), "{}", refused.text());

    // An adapter that is added later is used once the channel's definition says so.
    node.stop().await;
    let nobody = ports()[0];
    node.more = format!("{}api = {{ base_url = \"http://127.0.0.1:{nobody}\" }}\n", node.more);
    node.start().await;
    let notes = node.get("/v1/channels/wms").await["notes"].to_string();
    assert!(notes.contains("--fetches on"), "{notes}");
    until_true("it is asked", async || put(node).await.status == 200).await;
    let known = node.get("/v1/channels/wms").await;
    assert_eq!((&known["pushes"], &known["compares"]), (&json!(true), &json!(true)));
    node.stop().await;
}

// The alert about dead letters would stay for good, although the config says by now that they mean nothing.
#[tokio::test(flavor = "multi_thread")]
async fn a_redrive_drops_the_letters_whose_type_is_ignored() {
    let wms = senders::named("wms-github");
    let table = format!(
        "\n[[channel]]\nname = \"wms-github\"\nkind = \"generic\"\nsecrets = [\"{}\"]\n\
         verify = {{ scheme = \"github\" }}\n",
        testkit::SECRET
    );
    let mut cluster = Cluster::with_tables(1, &table).await;
    let node = &mut cluster.nodes[0];
    for kind in ["ping", "pong"] {
        let body = json!({ "type": kind, "id": kind, "data": {} }).to_string();
        assert_eq!(wms.sign(&[], body.as_bytes()).to(node).await.status, 202);
    }
    let dead = async |node: &Node| {
        node.get("/v1/topics/deliveries/dead").await["items"].as_array().unwrap().len()
    };
    until_true("both are dead letters", async || dead(node).await == 2).await;
    node.stop().await;
    node.more += "ignore = [\"ping\"]\n";
    node.start().await;
    until_true("only the other one is left", async || {
        let _ = node.call("POST", "/v1/topics/deliveries/dead/redrive", Some(&json!({}))).await;
        dead(node).await == 1
    })
    .await;
}
