//! Promise: a jump of the clock does no lasting harm, and a node that was off for a year works again.

use std::fs;

use jiff::fmt::rfc2822::DateTimePrinter;
use runtime::clock::{now_ms, parse_rfc3339};
use serde_json::json;
use testkit::clock::faketime;
use testkit::{Cluster, Node, orders, unique, until, until_true};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::support::command::{at, run};
use crate::support::mugs;

const DAY_S: i64 = 86_400;
const YEAR_S: i64 = 365 * DAY_S;

/// Commits something, and returns true if its time is so many seconds ahead of the real one.
async fn stamps(node: &Node, ahead_s: i64) -> bool {
    let expected = |slack_s: i64| now_ms().saturating_add_signed((ahead_s + slack_s) * 1_000);
    let (earliest, time) = (expected(-30), stamp(node).await);
    (earliest..expected(30)).contains(&time)
}

/// Commits something, and returns the cluster time.
async fn stamp(node: &Node) -> u64 {
    let receipt =
        json!({ "id": unique().to_string(), "kind": "receipt", "sku": "CUP", "quantity": 1 });
    let body = json!({ "movements": [receipt] });
    until("a receipt is committed", async || {
        node.call("POST", "/v1/movements", Some(&body)).await.ok()?;
        let stock = node.try_get("/v1/stock/CUP?consistency=linearizable").await?;
        parse_rfc3339(stock["as_of"]["time"].as_str()?).ok()
    })
    .await
}

async fn reserve(node: &Node, quantity: u64, ttl_s: i64) {
    let body = json!({ "sku": "MUG", "quantity": quantity, "ttl_s": ttl_s });
    node.call("POST", "/v1/reservations", Some(&body)).await.unwrap();
}

async fn has(node: &Node, state: &str, units: u64) {
    until_true(&format!("{units} are {state}"), async || {
        node.get("/v1/stock/MUG").await[state] == units
    })
    .await;
}

/// Starts a node again with another clock, as if its machine had booted.
async fn reboot(node: &mut Node, clock_s: i64) {
    node.kill();
    let file = node.data_dir.join("clock.json");
    let mark = fs::read_to_string(&file).unwrap();
    fs::write(file, mark.replace(r#""boot_id":""#, r#""boot_id":"former-"#)).unwrap();
    node.set_clock(clock_s);
    node.start().await;
}

// Seconds with a clock that is ahead would end all reservations, forget the ids of movements, and make each later order
// too old.
#[tokio::test(flavor = "multi_thread")]
async fn the_only_node_keeps_its_time_through_jumps() {
    let Some(faketime) = faketime() else { return };
    let mut cluster = Cluster::start(1, |node| node.with_guarded_clock(&faketime)).await;
    let node = &mut cluster.nodes[0];
    mugs::receive(node, "once", 10).await;
    reserve(node, 3, DAY_S / 2).await;
    for seconds in [60, -60, DAY_S, -DAY_S, -YEAR_S, YEAR_S] {
        node.jump_clock(seconds).await;
        assert!(stamps(node, 0).await, "{seconds} s while it runs");
        node.kill();
        node.start().await;
        assert!(stamps(node, 0).await, "{seconds} s at its start");
    }
    run(&mut at(node, "doctor")).ends(1, "jumped 365 days ahead");
    for seconds in [DAY_S, -YEAR_S, YEAR_S] {
        reboot(node, seconds).await;
        assert!(stamp(node).await < now_ms() + 30_000, "{seconds} s after a boot");
    }

    node.jump_clock(0).await;
    until_true("the time is right, and no condition is left", async || {
        stamps(node, 0).await && !node.get("/cluster/health").await.to_string().contains("clock")
    })
    .await;
    mugs::receive(node, "once", 10).await;
    assert_eq!(node.webhook(&orders::create(1, "MUG", 1)).await.unwrap().status, 200);
    reserve(node, 2, 1).await;
    for (state, units) in [("on_hand", 10), ("committed", 1), ("reserved", 3)] {
        has(node, state, units).await;
    }
}

// All machines may follow the same wrong time server, so their clocks prove nothing to each other.
#[tokio::test(flavor = "multi_thread")]
async fn after_a_year_one_confirmation_serves_all_nodes() {
    let Some(faketime) = faketime() else { return };
    let mut cluster = Cluster::start(2, |node| node.with_guarded_clock(&faketime)).await;
    for node in &mut cluster.nodes {
        reboot(node, YEAR_S).await;
    }
    assert!(stamp(&cluster.nodes[0]).await < now_ms() + 30_000);
    let follower = &cluster.nodes[1 - cluster.leader().await];
    run(&mut at(follower, "cluster confirm-clock")).ends(0, "done");
    until_true("the leader follows", async || stamps(follower, YEAR_S).await).await;
}

// A node that was off for a year would wait for a person, although each response of a shop has the date.
#[tokio::test(flavor = "multi_thread")]
async fn after_a_year_a_shop_on_another_machine_confirms_the_clock() {
    let Some(faketime) = faketime() else { return };
    let mut cluster = Cluster::plan(1, |node| node.with_guarded_clock(&faketime));
    // A connection to 127.0.0.2 comes from 127.0.0.1.
    for (host, confirms) in [("127.0.0.1", false), ("127.0.0.2", true)] {
        let shop = tokio::net::TcpListener::bind((host, 0)).await.unwrap();
        let address = shop.local_addr().unwrap();
        cluster.nodes[0].more = format!(
            "[[channel]]\nname = \"south\"\nkind = \"shopify\"\nsecrets = [\"of-the-store\"]\n\
             api = {{ base_url = \"http://{address}\", token = \"of-the-app\", version = \"2026-04\", \
             location_id = \"gid://shopify/Location/1\" }}\n"
        );
        let served = tokio::spawn(serve_next_year(shop));
        if !cluster.nodes[0].runs() {
            cluster.found().await;
        }
        let node = &mut cluster.nodes[0];
        node.kill();
        fs::remove_file(node.dir.join("node.log")).unwrap();
        reboot(node, YEAR_S).await;
        until_true("the shop has responded", async || node.log().contains("a poll broke off"))
            .await;
        assert_eq!(stamps(node, YEAR_S).await, confirms, "{host}");
        served.abort();
    }
}

/// Refuses each request, with the date of next year.
async fn serve_next_year(shop: tokio::net::TcpListener) {
    while let Ok((mut link, _)) = shop.accept().await {
        tokio::spawn(async move {
            link.read_u8().await?;
            let seconds = i64::try_from(now_ms() / 1_000).unwrap() + YEAR_S;
            let time = jiff::Timestamp::from_second(seconds).unwrap();
            let date = DateTimePrinter::new().timestamp_to_rfc9110_string(&time).unwrap();
            let head = format!(
                "HTTP/1.1 500 Down\r\ndate: {date}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n"
            );
            link.write_all(head.as_bytes()).await?;
            link.read_to_end(&mut Vec::new()).await
        });
    }
}

// After a wrong time was confirmed, no reservation or lease would end for a day, and nobody would learn why.
#[tokio::test(flavor = "multi_thread")]
async fn cluster_time_that_is_ahead_keeps_running_and_is_named() {
    let Some(faketime) = faketime() else { return };
    let cluster = Cluster::start(1, |node| node.with_guarded_clock(&faketime)).await;
    let node = &cluster.nodes[0];
    node.move_clock(DAY_S).await;
    mugs::receive(node, "first", 10).await;
    node.move_clock(0).await;
    reserve(node, 2, 1).await;
    has(node, "reserved", 0).await;
    run(&mut at(node, "doctor")).ends(1, "24 hours behind the servers");
}
