//! Promise: `verify` proves that all replicas are equal, or names the difference.

use cluster::durable::WriteBatch;
use node::replica::history::{self, History};
use serde_json::json;
use testkit::{Cluster, TOKEN, steady, stockraft, unlocked, until};

/// Runs the command. Returns its exit code and its output.
fn verify(cluster: &Cluster, n: usize) -> (Option<i32>, String) {
    let node = format!("http://127.0.0.1:{}", cluster.nodes[n].ports[1]);
    let arguments = ["cluster", "verify", "--node", &node, "--token", TOKEN];
    let done = stockraft().args(arguments).output().unwrap();
    (done.status.code(), String::from_utf8(done.stdout).unwrap())
}

// A line that a bug or a person put into one node's history explains numbers that never existed. A check that trusts
// earlier sums, or the node that is asked, does not find it.
#[tokio::test(flavor = "multi_thread")]
async fn a_planted_movement_is_found_and_its_node_named() {
    let mut cluster = Cluster::start(3, steady).await;
    for n in 0..5 {
        let receipt = json!({ "movements": [
            { "id": format!("r{n}"), "kind": "receipt", "sku": format!("SKU-{}", n % 2), "quantity": 3 },
        ] });
        assert_eq!(cluster.nodes[n % 3].post("/v1/movements", &receipt).await.status, 200);
    }
    cluster.settle().await;
    let (code, said) = verify(&cluster, 0);
    assert_eq!(code, Some(0), "{said}");
    let verdict = cluster.nodes[1].get("/cluster/verify").await;
    assert_eq!(verdict["ok"], true, "{verdict}");
    for node in verdict["nodes"].as_array().unwrap() {
        assert_eq!((&node["movements"], &node["fault"]), (&json!(5), &json!(null)), "{verdict}");
    }

    // The changed entry must be older than a snapshot, because the entries that are still in the log are written
    // again at the next start.
    assert_eq!(cluster.nodes[1].post("/cluster/snapshot", &json!({})).await.status, 200);
    until("a snapshot", async || {
        cluster.nodes[1].get("/cluster/status").await["snapshot"].as_u64()
    })
    .await;
    cluster.nodes[1].stop().await;
    let index = plant(&cluster.nodes[1].data_dir.join("state/history.1"));
    cluster.nodes[1].start().await;
    cluster.settle().await;
    let verdict = until("all nodes report", async || {
        let verdict = cluster.nodes[2].try_get("/cluster/verify?wait_s=20").await?;
        let nodes = verdict["nodes"].as_array().unwrap();
        nodes.iter().all(|node| node["reported"] == true).then_some(verdict)
    })
    .await;
    assert_eq!(verdict["ok"], false, "{verdict}");
    for node in verdict["nodes"].as_array().unwrap() {
        let fault = node["fault"].as_str().unwrap_or_default();
        let is_named =
            fault.contains(&format!("log index {index}, line 1: receipt 3 of \"SKU-0\""));
        assert_eq!(is_named, node["id"] == 2, "{verdict}");
        assert!(is_named || fault.is_empty(), "{verdict}");
    }

    // The node then fetches the history from a peer.
    until("a repair", async || cluster.nodes[1].log().find("a store was repaired")).await;
    assert_eq!(cluster.nodes[2].get("/cluster/verify").await["ok"], true);
    // A replayed checkpoint would start the next repair early.
    assert_eq!(cluster.nodes[1].post("/cluster/snapshot", &json!({})).await.status, 200);
    cluster.nodes[1].stop().await;
    plant(&cluster.nodes[1].data_dir.join("state/history.1"));
    cluster.nodes[1].start().await;
    cluster.settle().await;
    let (code, said) = verify(&cluster, 0);
    assert_eq!(code, Some(1), "{said}");
    assert!(said.contains("the history is broken"), "{said}");
}

/// Repeats the first movement of a history in the same entry. Returns the entry's log index.
fn plant(dir: &std::path::Path) -> u64 {
    let history = unlocked(|| History::open(dir)).unwrap();
    let (index, ..) = history.all(u64::MAX).next().unwrap().unwrap();
    let mut lines = history.lines(index).unwrap().unwrap();
    lines.0.push(lines.0[0].clone());
    let mut batch = WriteBatch::default();
    history::put_lines(&mut batch, index, &lines);
    history.write(batch).unwrap();
    history.make_durable().unwrap();
    index
}
