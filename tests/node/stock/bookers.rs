//! Promise: a movement says who booked it, in the API, the command and the export.

use serde_json::{Value, json};

use testkit::{CHANNEL, Cluster, Node, TOKEN, WRITER, orders, stockraft, until_true};

/// Runs a command that must succeed, and returns its output.
async fn run(node: &Node, token: &str, arguments: &[&str]) -> String {
    let url = format!("http://127.0.0.1:{}", node.ports[1]);
    let mut command = stockraft();
    command.args(arguments).args(["--node", &url, "--token", token]);
    let output = tokio::task::spawn_blocking(move || command.output().unwrap()).await.unwrap();
    assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// The bookers of the mug's movements of one kind, newest first.
async fn bookers(node: &Node, kind: &str) -> Vec<Value> {
    let movements = node.list("/v1/stock/MUG/movements", 100).await;
    let of_kind = movements.iter().filter(|movement| movement["kind"] == kind);
    of_kind.map(|movement| movement["booked_by"].clone()).collect()
}

// Without the booker, nobody can tell which person or program made a wrong correction.
#[tokio::test(flavor = "multi_thread")]
async fn a_movement_names_its_token_or_channel() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    run(node, TOKEN, &["stock", "receive", "MUG", "30", "--reference", "PO-7"]).await;
    run(node, WRITER, &["stock", "adjust", "MUG", "-2", "--reason", "broken\n\u{1b}[2J"]).await;
    assert_eq!(node.webhook(&orders::create(1, "MUG", 1)).await.unwrap().status, 200);
    until_true("the order is booked", async || !bookers(node, "sale").await.is_empty()).await;
    run(node, WRITER, &["reservation", "create", "MUG=1"]).await;

    let authorization = format!("Bearer {TOKEN}");
    let headers = [("authorization", authorization.as_str())];
    let quota = json!({ "escrow": { "max": 4 } }).to_string();
    assert_eq!(node.api("PUT", "/v1/skus/MUG", &headers, quota).await.unwrap().status, 200);
    until_true("the node has a quota", async || node.get("/v1/stock/MUG").await["escrowed"] == 4)
        .await;
    run(node, TOKEN, &["reservation", "create", "MUG=1"]).await;
    until_true("both holds are booked", async || bookers(node, "hold").await.len() == 2).await;

    assert_eq!(bookers(node, "receipt").await, [json!({ "token": "all" })]);
    assert_eq!(bookers(node, "adjustment").await, [json!({ "token": "writer" })]);
    assert_eq!(bookers(node, "sale").await, [json!({ "channel": CHANNEL })]);
    assert_eq!(
        bookers(node, "hold").await,
        [json!({ "token": "all" }), json!({ "token": "writer" })]
    );
    assert!(bookers(node, "grant").await.iter().all(Value::is_null));

    let table = run(node, TOKEN, &["stock", "movements", "MUG"]).await;
    let lines: Vec<String> =
        table.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
    for end in [
        "delivery booked_by reference reason",
        "token:all PO-7 -",
        "token:writer - broken\u{fffd}\u{fffd}[2J",
    ] {
        assert!(lines.iter().any(|line| line.ends_with(end)), "{end}: {table}");
    }
    assert!(table.contains("channel:north"), "{table}");

    // An export with bookers can still be imported.
    let dir = tempfile::tempdir().unwrap();
    for (name, booker) in
        [("all.csv", ",token:all\r\n"), ("all.jsonl", r#""booked_by":{"token":"all"}}"#)]
    {
        let path = dir.path().join(name);
        let file = path.to_str().unwrap();
        run(node, TOKEN, &["stock", "export", file, "--what", "movements"]).await;
        let text = std::fs::read_to_string(file).unwrap();
        assert!(text.contains(booker), "{text}");
        run(node, TOKEN, &["stock", "import", file, "--dry-run"]).await;
    }
}
