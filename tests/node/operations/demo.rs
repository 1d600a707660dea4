//! Promise: the demo keeps its guarantees, including pushes to the stores. It is the first thing that a new user
//! sees.

use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::process::Stdio;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use testkit::http::{Door, Http};
use testkit::within;

/// The headers for the API and for the demo's page.
const HEADERS: [(&str, &str); 3] = [
    ("authorization", "Bearer demo-token-0123456789abcdef"),
    ("content-type", "application/json"),
    ("stockraft-demo", "1"),
];

/// The first of the free ports for three nodes and the page. The nodes' ports are ten apart.
fn base_port() -> u16 {
    // A bound UDP port is a reservation, as in `testkit::ports`.
    let reserve = |port: u16| UdpSocket::bind(("127.0.0.1", port)).map(std::mem::forget).is_ok();
    let is_free = |port: u16| reserve(port) && TcpListener::bind(("127.0.0.1", port)).is_ok();
    let start = 21_000 + u16::try_from(std::process::id() % 300).unwrap_or(0) * 30;
    let mut bases = (start..32_000).step_by(30);
    let free = |base: &u16| (0..3).all(|node| (0..4).all(|port| is_free(base + node * 10 + port)));
    bases.find(free).expect("free ports")
}

#[test]
fn the_demo_kills_a_node_and_keeps_every_promise() {
    // The demo must end with another exit code or verdict if a delivery is lost or doubled by the kill, if replicas
    // differ, if a unit is sold twice, or if the stores receive no pushes.
    let demo = testkit::stockraft()
        .args(["demo", "--details", "--seconds", "12", "--rate", "25"])
        .args(["--base-port", &base_port().to_string()])
        .output()
        .unwrap();
    let said = String::from_utf8_lossy(&demo.stdout);
    let wrong = format!("{said}\n{}", String::from_utf8_lossy(&demo.stderr));
    assert!(demo.status.success(), "{wrong}");
    assert!(said.contains(" is killed (kill -9)"), "{wrong}");
    assert!(said.contains("TEE-SIGNED has one unit"), "{wrong}");
    assert!(said.contains("every promise was kept"), "{wrong}");
    let told = said.lines().find_map(|line| line.trim().strip_prefix("quantities told"));
    let told: Vec<&str> = told.unwrap_or_default().trim().split(", ").collect();
    let stores = ["shopify-eu", "shopify-us", "shopify-apac"];
    let others = ["woocommerce", "amazon", "ebay", "walmart", "odoo", "generic"];
    for channel in stores.into_iter().chain(others) {
        let rows =
            told.iter().find_map(|told| told.strip_prefix(channel)?.trim().parse::<u64>().ok());
        assert!(rows.unwrap_or(0) > 0, "{channel} was told nothing: {wrong}");
    }
    let count = |what: &str| {
        let line = said.lines().find_map(|line| line.trim().strip_prefix(what));
        line.and_then(|rest| rest.trim().parse::<u64>().ok()).unwrap_or(0)
    };
    assert_eq!(count("listings checked"), 13 * 9, "{wrong}");
    assert!(count("never sent") > 0, "nothing had to be asked for: {wrong}");
    assert!(count("order lines checked") > 100, "hardly anything was sold: {wrong}");
}

/// Waits until the JSON at a path meets a condition, and returns it.
async fn await_json(door: Door, path: &str, is_met: impl Fn(&Value) -> bool) -> Value {
    let (http, mut last) = (Http::new(), Value::Null);
    let met = within(Duration::from_secs(120), async || {
        last = http.request(door, "GET", path, &HEADERS, "".into()).await.ok()?.json();
        is_met(&last).then_some(())
    })
    .await;
    assert!(met.is_some(), "{path}: {last}");
    last
}

async fn post(door: Door, path: &str, headers: &[(&str, &str)], body: &Value) -> u16 {
    let response = Http::new().request(door, "POST", path, headers, body.to_string().into()).await;
    response.expect("a response").status
}

/// An evaluator leaves if the console opens empty, a button does nothing, or trying the console breaks a promise.
#[tokio::test]
async fn a_visitor_buys_races_kills_and_changes_stock_without_failing_the_verdict() {
    let port = base_port();
    let [api, page] = [1, 3].map(|n| Door(SocketAddr::from(([127, 0, 0, 1], port + n))));
    let demo = tokio::process::Command::from(testkit::stockraft())
        .args(["demo", "--calm", "--rate", "0", "--channels", "woocommerce,generic"])
        .args(["--base-port", &port.to_string()])
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let all_show = async |units: i64| {
        await_json(page, "/view", |view| {
            view["open"] == true
                && view["units"] == units
                && (0..5_usize).all(|n| view["shops"][n]["shown"] == units)
        })
        .await;
    };
    let empty = json!({});
    all_show(10).await;
    let checkout = "/v1/channels/generic/checkout";
    await_json(api, checkout, |found| found["oversells_prevented"] == 1).await;
    await_json(api, "/v1/stock/TEE-00", |stock| stock["cost"].is_string()).await;
    let attention = await_json(api, "/v1/attention", |found| {
        found["verification"]["verified"].as_u64() > Some(0)
    })
    .await;
    assert!(!attention.to_string().contains("dead_messages"), "{attention}");

    assert_eq!(post(page, "/actions/race", &[], &empty).await, 403);
    assert_eq!(post(page, "/actions/steal", &HEADERS, &empty).await, 404);
    for (action, units) in [("buy/shopify-us", 9), ("race", 0), ("receive", 10)] {
        assert_eq!(post(page, &format!("/actions/{action}"), &HEADERS, &empty).await, 202);
        all_show(units).await;
    }
    await_json(api, checkout, |found| found["oversells_prevented"] == 2).await;

    // The shelf follows the adjustment, and knows nothing of the sale.
    let movements = json!({ "movements": [
        { "id": "damaged", "kind": "adjustment", "sku": "TEE-SIGNED", "quantity": -3 },
        { "id": "by-phone", "kind": "sale", "sku": "TEE-00", "quantity": 40 },
    ] });
    assert_eq!(post(api, "/v1/movements", &HEADERS, &movements).await, 200);
    all_show(7).await;
    assert_eq!(post(page, "/actions/kill/us", &HEADERS, &empty).await, 202);
    await_json(page, "/view", |view| view["regions"][1]["runs"] == false).await;

    let process = Pid::from_raw(i32::try_from(demo.id().unwrap()).unwrap()).unwrap();
    kill_process(process, Signal::INT).unwrap();
    let output = demo.wait_with_output().await.unwrap();
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{said}");
    assert!(said.contains("orders, each counted once"), "{said}");
    assert!(said.contains("every other promise was kept"), "{said}");
}
