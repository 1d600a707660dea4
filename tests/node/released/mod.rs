//! Promise: after an upgrade, the data of release 0.1 give the same answers as before, on all nodes.
//!
//! `released/data.tgz` holds the data directories of three nodes of that release, and `released/answers.json` their
//! last answers. Their snapshots cover different log entries, and each log continues after its snapshot.

mod make;

use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::Command;

use base::clock;
use serde_json::Value;
use testkit::clock::faketime;
use testkit::{Cluster, Node, TOKEN, agree, orders, stockraft, until, until_true};

/// The paths that each node is asked for.
const PATHS: [&str; 14] = [
    "/v1/drifts",
    "/v1/listings",
    "/v1/locations",
    "/v1/notices",
    "/v1/orders/north/1000",
    "/v1/orders/north/1100",
    "/v1/policies",
    "/v1/reservations",
    "/v1/skus/SET",
    "/v1/stock/CUP",
    "/v1/stock/MUG",
    "/v1/stock/MUG/movements",
    "/v1/stock/TEE",
    "/v1/topics/labels/messages",
];
/// An order that one node had answered with 200 and that no other node had received.
const LEFT: u64 = 9_000;

fn file(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/node/released").join(name)
}

fn tar(arguments: &[&str], dir: &Path) {
    let done = Command::new("tar").args(arguments).current_dir(dir).status().unwrap();
    assert!(done.success(), "tar {arguments:?}");
}

/// Three nodes at the addresses that are in their log. Only one such cluster can run on a machine at a time.
fn plan(addresses: [&str; 2], faketime: &Path) -> Cluster {
    Cluster::plan(3, |node| {
        node.address = Ipv4Addr::new(127, 80, 0, u8::try_from(node.id).unwrap());
        node.ports = [7_700, 7_701, 7_702];
        node.with_clock(faketime);
        node.more = shops(addresses);
    })
}

/// The channels of two Shopify stores.
fn shops(addresses: [&str; 2]) -> String {
    let shop = |(address, name): (&str, &str)| {
        format!(
            "\n[[channel]]\nname = \"{name}\"\nkind = \"shopify\"\nsecrets = [\"secret of {name}\"]\n\
         rate = {{ per_second = 20, burst = 10 }}\n\
         api = {{ base_url = \"http://{address}\", token = \"token of {name}\", version = \"2026-04\", \
         location_id = \"gid://shopify/Location/1\" }}\n"
        )
    };
    addresses.into_iter().zip(["south", "west"]).map(shop).collect()
}

/// Fields that depend on the time of the request, or on rules that a release may change.
const PASSING: [&str; 10] = [
    "as_of",
    "available_to_sell",
    "deadline",
    "desired",
    "exposure",
    "overlap",
    "sent",
    "stale_since",
    "target",
    "warnings",
];

/// Fields that release 0.1 did not have.
const ADDED: [&str; 1] = ["uncounted"];

/// The answers of a node without the fields in [`PASSING`] and [`ADDED`].
async fn answers(node: &Node) -> Value {
    let mut answers = serde_json::Map::new();
    for path in PATHS {
        let mut answer = node.get(path).await;
        lasting(&mut answer);
        answers.insert(path.into(), answer);
    }
    answers.into()
}

fn lasting(answer: &mut Value) {
    match answer {
        Value::Object(fields) => {
            fields.retain(|name, _| {
                !PASSING.contains(&name.as_str()) && !ADDED.contains(&name.as_str())
            });
            fields.values_mut().for_each(lasting);
        }
        Value::Array(items) => items.iter_mut().for_each(lasting),
        _ => {}
    }
}

/// Waits for the addresses, which only one of all tests on this machine can use at a time.
async fn turn() -> TcpListener {
    until("the addresses are free", async || TcpListener::bind("127.80.0.9:7700").ok()).await
}

/// The recorded answers, and the offset in seconds that sets a clock to shortly after them.
fn known() -> (Value, i64) {
    let known = std::fs::read(file("answers.json")).unwrap();
    let known: Value = serde_json::from_slice(&known).unwrap();
    let later = known["clock_ms"].as_i64().unwrap() - i64::try_from(clock::now_ms()).unwrap();
    (known["answers"].clone(), later / 1000 + 5)
}

async fn says(node: &Node, known: &Value) {
    let told = answers(node).await;
    for (path, answer) in known.as_object().unwrap() {
        assert_eq!(&told[path], answer, "{path} of node {}", node.id);
    }
}

// A seller who upgrades has months of sales and counts in the ledger. If a quantity changes then, or three nodes
// disagree, nobody can say any more which number is right.
#[tokio::test(flavor = "multi_thread")]
async fn three_nodes_of_release_0_1_are_upgraded_and_agree() {
    let Some(faketime) = faketime() else { return };
    let (_turn, (known, later_s)) = (turn().await, known());
    // The stores are gone: nothing listens at this address.
    let mut cluster = plan(["127.0.0.1:9"; 2], &faketime);
    for node in &mut cluster.nodes {
        let (packed, data) = (file("data.tgz"), format!("node-{}/data", node.id));
        tar(&["-xzf", packed.to_str().unwrap(), &data], node.dir.parent().unwrap());
        node.set_clock(later_s);
    }
    // The first node accepts webhooks before there is a majority.
    cluster.nodes[0].start().await;
    let early = orders::create(LEFT + 100, "LEFT", 1);
    assert_eq!(cluster.nodes[0].webhook(&early).await.unwrap().status, 200);
    for node in &mut cluster.nodes[1..] {
        node.start().await;
    }
    for node in &cluster.nodes {
        until_true("a node is ready", async || {
            let answer = node.api("GET", "/readyz?leader", &[], "").await;
            answer.is_ok_and(|answer| answer.status == 200)
        })
        .await;
    }
    for node in &cluster.nodes {
        says(node, &known).await;
    }
    let nodes: Vec<&Node> = cluster.nodes.iter().collect();
    until_true("the order that was left over is committed, and the early one", async || {
        nodes[2].get("/v1/stock/LEFT").await["committed"] == 3
    })
    .await;
    agree(&nodes).await;

    let sold = orders::create(LEFT + 200, "MUG", 1);
    assert_eq!(nodes[1].webhook(&sold).await.unwrap().status, 200);
    let committed = known["/v1/stock/MUG"]["committed"].as_i64().unwrap();
    until_true("a new order is committed", async || {
        nodes[0].get("/v1/stock/MUG").await["committed"] == committed + 1
    })
    .await;
    let verdict = until("all nodes report", async || {
        let verdict = nodes[0].try_get("/cluster/verify?wait_s=20").await?;
        let nodes = verdict["nodes"].as_array().unwrap();
        nodes.iter().all(|node| node["reported"] == true).then_some(verdict)
    })
    .await;
    assert_eq!(verdict["ok"], true, "{verdict}");
}

// If all disks are lost, only a backup is left, and it may be older than the program.
#[tokio::test(flavor = "multi_thread")]
async fn a_backup_of_release_0_1_is_restored() {
    let Some(faketime) = faketime() else { return };
    let (_turn, (known, later_s)) = (turn().await, known());
    let mut cluster = Cluster::plan(1, |node| {
        node.with_clock(&faketime);
        node.set_clock(later_s);
        node.more = shops(["127.0.0.1:9"; 2]);
    });
    let node = &mut cluster.nodes[0];
    node.start().await;
    let url = format!("http://{}", node.admin().0);
    let mut restore = stockraft();
    restore.args(["cluster", "restore"]).arg(file("backup"));
    let done = restore.args(["--node", &url, "--token", TOKEN]).output().unwrap();
    assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
    says(node, &known).await;
    let verdict = node.get("/cluster/verify").await;
    assert_eq!(verdict["ok"], true, "{verdict}");
}
