//! Pins a release with its own program: data, answers, API, flags and metrics. `tests/released/README.md` has the
//! steps.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use marketplace::{ShopItem, ShopKind, ShopOptions, SimulatedShop, Warehouse};
use runtime::clock;
use serde_json::{Value, json};
use testkit::clock::faketime;
use testkit::{Cluster, Node, TOKEN, found, orders, until_true};

use super::offered::{BusyNode, flags};
use super::{LEFT, RELEASE_0_5, Release, merchant, plan, retain, tar, team, turn, warehouse};
use crate::support::api::send;

/// The release that is pinned.
const NEWEST: Release = RELEASE_0_5;
/// The seconds between the recorded answers and the clocks of the upgraded nodes. After this time, no update in
/// flight can explain a difference any more.
const LATER_S: i64 = 16 * 60;
const SKUS: [(&str, i64); 3] = [("CUP", 30), ("MUG", 70), ("TEE", 20)];

/// The paths that each node is asked for, besides those of reservations.
const PATHS: [&str; 13] = [
    "/v1/drifts",
    "/v1/listings",
    "/v1/locations",
    "/v1/notices",
    "/v1/orders/north/1000",
    "/v1/orders/north/1100",
    "/v1/policies",
    "/v1/skus/SET",
    "/v1/stock/CUP",
    "/v1/stock/MUG",
    "/v1/stock/MUG/movements",
    "/v1/stock/TEE",
    "/v1/topics/labels/messages",
];
/// Fields that depend on the time of the request, on a restore, or on rules that a release may change.
const PASSING: [&str; 13] = [
    "as_of",
    "available_to_sell",
    "days_left",
    "deadline",
    "desired",
    "exposure",
    "invited_until",
    "overlap",
    "sales_per_day",
    "sent",
    "stale_since",
    "target",
    "warnings",
];

fn file(name: &str) -> PathBuf {
    NEWEST.file(name)
}

fn program() -> PathBuf {
    std::env::var_os("RELEASED").expect("RELEASED names the program of the release").into()
}

/// The answers of a node without the fields in [`PASSING`].
async fn answers(node: &Node) -> Value {
    let reservations = node.list("/v1/reservations", 10).await;
    let ids = reservations.iter().map(|reservation| reservation["id"].as_str().unwrap());
    let paths = ids.map(|id| format!("/v1/reservations/{id}")).chain(PATHS.map(String::from));
    let mut responses = serde_json::Map::new();
    let of_work = merchant::PATHS.into_iter().chain(team::PATHS).chain(warehouse::PATHS);
    for path in paths.chain(of_work.map(String::from)) {
        let mut response = node.get(&path).await;
        retain(&mut response, &|name| !PASSING.contains(&name));
        responses.insert(path, response);
    }
    responses.into()
}

async fn store(name: &str) -> SimulatedShop {
    let items = (8_001..).zip(SKUS).map(|(listing, (sku, units))| ShopItem {
        sku: sku.into(),
        listing,
        units,
    });
    let options = ShopOptions {
        items: items.collect(),
        secret: format!("secret of {name}"),
        api_secret: format!("token of {name}"),
        location_id: 1,
        warehouse: Some(Warehouse::open(SKUS)),
        ..ShopOptions::new(name, ShopKind::Shopify)
    };
    SimulatedShop::start(options).await.unwrap()
}

async fn order(node: &Node, order: u64, sku: &str, quantity: u32) {
    let response = node.webhook(&orders::create(order, sku, quantity)).await.unwrap();
    assert_eq!(response.status, 200, "{}", response.text());
}

async fn snapshot(node: &Node) {
    send(node, "POST", "/cluster/snapshot", &json!({})).await;
    until_true("a snapshot", async || node.get("/cluster/status").await["snapshot"].is_u64()).await;
}

/// Waits until both stores show the desired quantities.
async fn pushed(node: &Node) {
    for (sku, _) in SKUS {
        until_true(&format!("the stores are told of {sku}"), async || {
            let stock = node.get(&format!("/v1/stock/{sku}")).await;
            let channels = stock["channels"].as_object().unwrap();
            channels.len() == 2 && channels.values().all(|value| value["shown"] == value["desired"])
        })
        .await;
    }
}

fn write_lines(path: &Path, lines: BTreeSet<String>) {
    std::fs::write(path, lines.into_iter().map(|line| line + "\n").collect::<String>()).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "it pins a new release"]
async fn pin_what_is_offered() {
    write_lines(&file("flags.txt"), flags(&program(), &[]));
    let node = BusyNode::start(&program()).await;
    // Failed calls have been counted by then. Check the result against the page on monitoring.
    tokio::time::sleep(Duration::from_secs(10)).await;
    write_lines(&file("metrics.txt"), node.metrics().await);

    let cluster = Cluster::start(1, |node| node.program = program()).await;
    let document = cluster.nodes[0].get("/openapi.json").await;
    std::fs::write(file("openapi.json"), format!("{document:#}\n")).unwrap();
    assert!(Command::new("gzip").arg("-9nf").arg(file("openapi.json")).status().unwrap().success());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "it pins a new release"]
async fn pin_data() {
    let _turn = turn().await;
    let (south, west) = (store("south").await, store("west").await);
    let addresses = [&south, &west].map(|store| store.address().to_string());
    let mut cluster = plan(addresses.each_ref().map(String::as_str), &faketime().unwrap());
    for node in &mut cluster.nodes {
        node.program = program();
        node.start().await;
    }
    found(&cluster.nodes.iter().collect::<Vec<_>>()).await;
    let _east = merchant::begin(&cluster.nodes[0]).await;
    begin(&cluster, &south, &west).await;
    let mut credentials = team::begin(&cluster.nodes[0]).await;
    grant_quotas(&cluster.nodes[0]).await;
    snapshot(&cluster.nodes[0]).await;
    credentials["second_factor"] = warehouse::begin(&cluster.nodes[0]).await;
    sell(&cluster, &south).await;
    snapshot(&cluster.nodes[1]).await;
    // The third node has no snapshot and replays its log from the first entry.
    warehouse::count_second_shelf(&cluster.nodes[0]).await;
    end(&cluster, &south, &west).await;
    cluster.settle().await;

    let clock_ms = clock::now_ms() + u64::try_from(LATER_S).unwrap() * 1_000;
    let responses = answers(&cluster.nodes[0]).await;
    let known = json!({ "clock_ms": clock_ms, "answers": responses, "credentials": credentials });
    let known = serde_json::to_string_pretty(&known).unwrap();
    std::fs::write(file("answers.json"), known + "\n").unwrap();
    let url = format!("http://{}", cluster.nodes[0].admin().0);
    let mut backup = Command::new(program());
    backup.args(["cluster", "backup"]).arg(file("backup")).args(["--node", &url, "--token", TOKEN]);
    assert!(backup.status().unwrap().success());
    // Two nodes are gone, so the first can only store what it receives.
    cluster.nodes[2].kill();
    cluster.nodes[1].kill();
    order(&cluster.nodes[0], LEFT, "LEFT", 2).await;
    reserve_seat(&cluster.nodes[0]).await;
    cluster.nodes[0].kill();
    let dir = cluster.nodes[0].dir.parent().unwrap();
    let packed = file("data.tgz");
    let data = ["node-1/data", "node-2/data", "node-3/data"];
    tar(&[&["-czf", packed.to_str().unwrap()], &data[..]].concat(), dir);
}

/// Listings on both stores, read once; a policy that splits them; a kit, a reservation and a message.
async fn begin(cluster: &Cluster, south: &SimulatedShop, west: &SimulatedShop) {
    let node = &cluster.nodes[0];
    // Receipts come first: a listing that is read before any stock is known waits for a count.
    for (sku, quantity) in SKUS.into_iter().chain([("LEFT", 5)]) {
        let receipt = json!({ "id": format!("first {sku}"), "kind": "receipt", "sku": sku, "quantity": quantity });
        send(node, "POST", "/v1/movements", &json!({ "movements": [receipt] })).await;
    }
    let mut listings = Vec::new();
    for (n, (sku, _)) in (1..).zip(SKUS) {
        for store in [south, west] {
            let id = (8_000 + n).to_string();
            listings.push(json!({ "sku": sku, "channel": store.options().name, "id": id }));
        }
    }
    send(node, "POST", "/v1/listings", &json!({ "listings": listings })).await;
    let split =
        json!({ "sku": "*", "mode": "split", "weights": { "south": 2, "west": 1, "east": 1 } });
    send(node, "PUT", "/v1/policies", &json!({ "policies": [split] })).await;
    let parts =
        json!({ "components": [{ "sku": "MUG", "quantity": 1 }, { "sku": "CUP", "quantity": 1 }] });
    send(node, "PUT", "/v1/skus/SET", &parts).await;
    let held = json!({ "lines": [{ "sku": "CUP", "quantity": 3 }], "ttl_s": 2_000_000 });
    send(node, "POST", "/v1/reservations", &held).await;
    let message = json!({ "messages": [{ "body": { "order": "1000" }, "key": "1000" }] });
    send(node, "POST", "/v1/topics/labels/messages", &message).await;
    pushed(node).await;
}

async fn reserve_seat(node: &Node) {
    let seat = json!({ "sku": "SEAT", "quantity": 1, "ttl_s": 2_000_000 });
    send(node, "POST", "/v1/reservations", &seat).await;
}

/// Gives the nodes quotas of seats, and reserves a seat from the quota of this node.
async fn grant_quotas(node: &Node) {
    let receipt = json!({ "id": "seats", "kind": "receipt", "sku": "SEAT", "quantity": 90 });
    send(node, "POST", "/v1/movements", &json!({ "movements": [receipt] })).await;
    send(node, "PUT", "/v1/skus/SEAT", &json!({ "escrow": { "max": 30 } })).await;
    until_true("the quotas", async || node.get("/v1/stock/SEAT").await["escrowed"] == 30).await;
    reserve_seat(node).await;
}

/// Orders to all nodes, and an edit in a store by hand that somebody accepts.
async fn sell(cluster: &Cluster, south: &SimulatedShop) {
    for (n, node) in (0..).zip(&cluster.nodes) {
        for number in 0..3 {
            order(node, 1_000 + 100 * n + 10 * number, "MUG", 1).await;
        }
    }
    cluster.settle().await;
    let node = &cluster.nodes[0];
    pushed(node).await;
    let edits = ["CUP", "MUG"].map(|sku| (sku, south.available(sku).unwrap() - 6));
    for (sku, units) in edits {
        south.set_available(sku, units).unwrap();
    }
    send(node, "POST", "/v1/channels/south/reconcile", &json!({})).await;
    for (sku, units) in edits {
        until_true("the edits are read", async || {
            node.get(&format!("/v1/stock/{sku}")).await["channels"]["south"]["observed"] == units
        })
        .await;
    }
    for node in &cluster.nodes {
        node.set_clock(LATER_S);
    }
    until_true("both edits are found", async || {
        // A difference becomes a drift only if it is still there when the store is read again.
        send(node, "POST", "/v1/channels/south/reconcile", &json!({})).await;
        tokio::time::sleep(Duration::from_secs(1)).await;
        node.list("/v1/drifts", 10).await.len() == 2
    })
    .await;
    pushed(node).await;
}

/// What the first entries behind all snapshots are: an accepted drift, another policy, more orders, a cancellation, and a
/// listing and a channel that leave while their store is away.
async fn end(cluster: &Cluster, south: &SimulatedShop, west: &SimulatedShop) {
    let node = &cluster.nodes[0];
    let drifts = node.list("/v1/drifts", 10).await;
    let of_mugs = drifts.iter().find(|drift| drift["sku"] == "MUG").unwrap();
    let accept = format!("/v1/drifts/{}/accept", of_mugs["id"].as_str().unwrap());
    send(node, "POST", &accept, &json!({})).await;
    let split = json!({ "sku": "*", "mode": "split", "weights": { "south": 1, "west": 1, "east": 1 }, "buffers": { "west": 1 } });
    send(node, "PUT", "/v1/policies", &json!({ "policies": [split] })).await;
    for (n, node) in (0..).zip(&cluster.nodes) {
        order(node, 2_000 + 100 * n, "TEE", 2).await;
    }
    let cancelled = orders::refund(1_100, "MUG", 1, 1);
    assert_eq!(node.webhook(&cancelled).await.unwrap().status, 200);
    cluster.settle().await;
    south.shutdown().await;
    west.shutdown().await;
    let listed = json!({ "listings": { "south": { "id": "8003" } } });
    let left = send(node, "PUT", "/v1/skus/TEE", &listed).await;
    assert_eq!(left["leaving"], json!(["west"]), "{left}");
}
