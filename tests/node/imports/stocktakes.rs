//! Promise: a team's counts add up, outlast a restart, and are applied once while goods move.

use serde_json::{Value, json};
use testkit::{Cluster, Node, TOKEN, until_true};

use crate::imports::files::{done, run};

/// Runs a command that must succeed.
fn cli(node: &Node, command: &str) -> Value {
    done(node, &command.split(' ').collect::<Vec<_>>())
}

/// Sends a request that must succeed. Its path is also its idempotency key.
async fn post(node: &Node, path: &str, body: &'static str) {
    let authorization = format!("Bearer {TOKEN}");
    let headers = [("authorization", authorization.as_str()), ("idempotency-key", path)];
    let response = node.api("POST", path, &headers, body).await.unwrap();
    assert_eq!(response.status, 200, "{path}: {}", response.text());
}

fn stock(node: &Node) -> String {
    let levels = crate::imports::files::on_hand(node);
    levels.iter().map(|(sku, _, units)| format!("{sku}={units}")).collect::<Vec<_>>().join(" ")
}

async fn check_bad_requests(node: &Node, counts: &str) {
    for (path, body, status) in [
        ("/v1/stocktakes", json!({}), 409),
        ("/v1/stocktakes", json!({ "location": "moon" }), 422),
        ("/v1/stocktakes/1/counts", json!({ "list": "CUP 1" }), 404),
        (counts, json!({ "list": "" }), 422),
        (counts, json!({ "list": "CUP 1\nVASE 1" }), 422),
        (counts, json!({ "list": "CUP -1" }), 422),
        (counts, json!({ "list": "CUP 1 @2001-01-01T00:00:00Z" }), 409),
        (counts, json!({ "list": "MUG 1", "add": ["MUG"], "replace": ["MUG"] }), 422),
    ] {
        assert_eq!(node.send("POST", path, Some(&body)).await.unwrap().status, status, "{body}");
    }
}

// Two people who count 60 and 40 would leave 40.
#[tokio::test(flavor = "multi_thread")]
async fn two_shelves_add_up_across_a_restart() {
    let mut cluster = Cluster::start(1, |_| ()).await;
    let node = &mut cluster.nodes[0];
    post(node, "/v1/imports/stock?list=true", "sku,on_hand\nMUG,100\nCUP,9\nMUG,3\n").await;
    post(node, "/v1/imports/skus", "sku,cost\nMUG,2.50\n").await;
    let id = cli(node, "stocktake open")["id"].to_string();
    let path = format!("/v1/stocktakes/{id}");
    let counts = format!("{path}/counts");
    cli(node, &format!("stocktake count {id} MUG 60"));
    node.kill();
    node.start().await;
    until_true("the node is ready", async || node.call("GET", "/readyz", None).await.is_ok()).await;

    let second = run(node, &["stocktake", "count", &id, "MUG", "40"]);
    assert!(second.code == Some(1) && second.err.contains("add or replace"), "{}", second.err);
    check_bad_requests(node, &counts).await;
    for _ in 0..2 {
        post(node, &counts, r#"{"list": "MUG 40", "add": ["MUG"]}"#).await;
    }
    assert_eq!(cli(node, &format!("stocktake show {id}"))["lines"][0]["sku"], "CUP");
    cli(node, "stock receive MUG 5");

    cli(node, &format!("stocktake count {id} CUP 4"));
    cli(node, "stock receive CUP 2");
    cli(node, &format!("stocktake count {id} CUP 5 --add"));
    let review = node.get(&format!("{path}?lines=differences&limit=1")).await;
    assert!(review["lines"][0]["warning"].to_string().contains("moved between"), "{review}");
    assert_eq!([&review["totals"]["value"], &review["next"]], ["-7.50", "1"]);
    cli(node, &format!("stocktake clear {id} CUP"));
    let outdated = format!("{path}/apply?revision={}", review["stocktake"]["revision"]);
    assert_eq!(node.send("POST", &outdated, None).await.unwrap().status, 422);
    assert_eq!(stock(node), "CUP=11 MUG=108");

    let apply = format!("{path}/apply");
    let (one, other) =
        tokio::join!(node.call("POST", &apply, None), node.call("POST", &apply, None));
    let change = one.unwrap()["change"].clone();
    assert_eq!(other.unwrap()["change"], change);
    assert_eq!(cli(node, &format!("stocktake apply {id} --yes"))["change"], change);
    assert_eq!(stock(node), "CUP=11 MUG=105");
    assert_eq!(cli(node, "stocktake list")["items"][0]["applied_value"], "-7.50");

    cli(node, &format!("change undo {change} --yes"));
    assert_eq!(cli(node, &format!("stocktake cancel {id}"))["status"], "cancelled");
    assert_eq!(stock(node), "CUP=11 MUG=108");
}
