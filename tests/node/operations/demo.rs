//! Promise: the demo keeps its guarantees, including pushes to the stores. It is the first thing that a new user
//! sees. `tests/console/demo.test.js` tests it with a visitor.

use std::net::{TcpListener, UdpSocket};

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
        // The default is too few products for feeds.
        .args(["--products", "24"])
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
    assert_eq!(count("listings checked"), 25 * 9, "{wrong}");
    assert!(count("never sent") > 0, "nothing had to be asked for: {wrong}");
    assert!(count("order lines checked") > 100, "hardly anything was sold: {wrong}");
}
