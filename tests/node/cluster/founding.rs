//! Promise: a cluster is founded once, and the client that requested it learns that it was.

use serde_json::{Value, json};
use testkit::{Cluster, Node, TOKEN, until};

// If members start late, the client's request times out before the cluster is founded. The idempotency key must be
// stored anyway. Otherwise the client's retry would be told that somebody else has founded the cluster.
#[tokio::test(flavor = "multi_thread")]
async fn who_founds_a_cluster_before_its_members_run_may_ask_again() {
    let mut cluster = Cluster::plan(3, |_| ());
    cluster.nodes[0].start().await;
    let members: Vec<Value> = cluster.nodes.iter().map(Node::member).collect();
    let founding = json!({ "members": members }).to_string();
    let authorization = format!("Bearer {TOKEN}");
    let headers = [("authorization", authorization.as_str()), ("idempotency-key", "found")];
    let found = async |node: &Node| {
        node.api("POST", "/cluster/init", &headers, founding.clone()).await.unwrap()
    };
    let early = found(&cluster.nodes[0]).await;
    assert_eq!(early.status, 503, "{}", early.text());
    for node in &mut cluster.nodes[1..] {
        node.start().await;
    }
    let again = until("the cluster is founded", async || {
        let again = found(&cluster.nodes[0]).await;
        (again.status != 503).then_some(again)
    })
    .await;
    assert_eq!(again.status, 200, "{}", again.text());
}
